//! Edits that would take a service away from its files. Beds cover databases and brokers.

use crate::support::{Bench, one_service};

const ACCEPT: [&str; 4] = ["push", "--behind", "--accept-data", "app"];

/// `app` runs its second version, beside `other`.
fn deployed(persist: &str) -> Bench {
    let bench = one_service(&format!(
        "persist = {persist}\napply = ['true']\nenv = {{ KEY = '{{{{ secrets.key }}}}' }}\n\
         files = [{{ path = 'version', content = 'v1' }}, {{ path = 'uploads/.keep', content = '' }}]\n\
         [services.other]\nnode = 'm'\nfiles = [{{ path = 'version', content = 'o1' }}]\n\
         [secrets.key]\ngenerate = 48"
    ));
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("'v1'", "'v2'");
    bench.grid(&["push", "--behind"]).exits(0);
    bench
}

fn of_app(path: &str) -> String {
    format!("m/current/services/app/{path}")
}

/// A third version, which renames `uploads/`, waits.
fn waiting() -> Bench {
    let bench = deployed("['uploads/']");
    bench.file(&of_app("uploads/photo"), "mine");
    bench.edit("['uploads/']", "['media/']");
    bench.edit("'v2'", "'v3'");
    bench.edit("'o1'", "'o2'");
    bench
        .grid(&["plan"])
        .exits(0)
        .prints("will wait if files in uploads/ would leave `persist`");
    bench
        .grid(&["push", "--behind"])
        .exits(4)
        .prints("m has uploads/photo")
        .prints(r#"`persist = ["media/", "uploads/"]`"#)
        .prints("--accept-data app");
    assert_runs(&bench, "v2");
    bench
}

#[track_caller]
fn assert_runs(bench: &Bench, version: &str) {
    assert_eq!(bench.read(&of_app("version")), version);
    assert_eq!(bench.read(&of_app("uploads/photo")), "mine");
}

#[test]
fn a_renamed_path_waits_until_the_printed_list_keeps_it() {
    let bench = waiting();
    assert_eq!(bench.read("m/current/services/other/version"), "o2");
    bench.grid(&["plan"]).exits(4).prints("uploads/photo");
    bench.grid(&["status"]).prints("uploads/photo");
    bench.grid(&["push", "--all"]).exits(4);
    assert_runs(&bench, "v2");

    bench.edit("['media/']", r#"["media/", "uploads/"]"#);
    assert!(!bench.grid(&["status"]).all().contains("uploads/photo"));
    bench.grid(&["push", "--behind"]).exits(0);
    assert_runs(&bench, "v3");

    // Only the delivered `.keep` remains.
    let [old, new] = ["uploads/photo", "media/photo"].map(|path| bench.path(&of_app(path)));
    std::fs::rename(old, new).unwrap();
    bench.edit(r#", "uploads/""#, "");
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(bench.read(&of_app("media/photo")), "mine");
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

#[test]
fn rotations_and_rollbacks_arrive_without_the_edit_that_waits() {
    let bench = waiting();
    for (push, code) in [("--behind", 4), ("--keep-versions", 0)] {
        let before = bench.read(&of_app("app.env"));
        bench.grid(&["rotate", "--secret", "key"]).exits(0);
        bench.grid(&["push", push]).exits(code);
        assert_ne!(bench.read(&of_app("app.env")), before);
        assert_runs(&bench, "v2");
    }
    bench.grid(&["rollback", "app"]).exits(0);
    assert_runs(&bench, "v1");
    bench.grid(&["push", "--behind"]).exits(4);
    assert_runs(&bench, "v1");
    assert!(!bench.path("m/data/app/media").exists());
}

#[test]
fn a_recovery_during_the_wait_restores_the_deployed_version_and_its_files() {
    for lost in [&["m"][..], &["m", ".grid"]] {
        let bench = waiting();
        bench.grid(&["backup", "--all", "backups"]).exits(0);
        for directory in lost {
            std::fs::remove_dir_all(bench.path(directory)).unwrap();
        }
        bench
            .grid(&["restore", "--all", "backups", "--yes"])
            .exits(0)
            .prints("keeps its deployed version");
        assert_runs(&bench, "v2");
        bench
            .grid(&["push", "--behind"])
            .exits(4)
            .prints("m has uploads/photo");
        assert_runs(&bench, "v2");
        bench.edit("['media/']", "['media/', 'uploads/']");
        bench.grid(&["push", "--behind"]).exits(0);
        assert_runs(&bench, "v3");
    }
}

/// `app` runs on `m` and `n`, and has a file on `m`.
fn on_two_machines(policy: &str) -> Bench {
    let bench = one_service(&format!(
        "persist = ['uploads/']\napply = ['true']\nfiles = [{{ path = 'version', content = 'v2' }}]\n{policy}\n\
         [nodes.n]\ncourier = 'local'\nroot = 'n'"
    ));
    bench.edit("node = \"m\"", "nodes = ['m', 'n']");
    bench.grid(&["push", "--all"]).exits(0);
    bench.file(&of_app("uploads/photo"), "mine");
    bench
}

#[test]
fn a_machine_waits_for_its_lost_files_until_it_is_unassigned() {
    let bench = on_two_machines("");
    std::fs::remove_dir_all(bench.path("m")).unwrap();
    bench.grid(&["push", "--all"]).exits(4);
    bench.grid(&["push", "--keep-versions"]).exits(0);
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("is empty on m");
    bench.edit("['m', 'n']", "['n']");
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["backup", "--all", "backups"]).exits(0);
}

#[test]
fn a_recovery_during_the_wait_starts_the_service_beside_a_surviving_machine() {
    for policy in ["", "rollout = { waves = [1] }"] {
        let bench = deployed("['uploads/']");
        bench.edit("node = \"m\"", &format!("nodes = ['m', 'n']\n{policy}"));
        bench.edit(
            "[nodes.m]",
            "[nodes.n]\ncourier = 'local'\nroot = 'n'\n[nodes.m]",
        );
        bench.grid(&["push", "--all"]).exits(0);
        bench.file(&of_app("uploads/photo"), "mine");
        bench.edit("['uploads/']", "['media/']");
        bench.edit("'v2'", "'v3'");
        bench.grid(&["push", "--all"]).exits(4);
        bench.grid(&["backup", "--all", "backups"]).exits(0);
        std::fs::remove_dir_all(bench.path("m")).unwrap();
        bench
            .grid(&["restore", "--all", "backups", "--yes"])
            .exits(0);
        assert_runs(&bench, "v2");
    }
}

#[test]
fn pushes_between_a_loss_and_its_recovery_keep_the_edit_waiting() {
    for nodes in ["['m']", "['m', 'n']"] {
        let bench = on_two_machines("");
        bench.edit("['m', 'n']", nodes);
        bench.grid(&["push", "--all"]).exits(0);
        bench.edit("['uploads/']", "['media/']");
        bench.edit("'v2'", "'v3'");
        bench.grid(&["push", "--all"]).exits(4);
        bench.grid(&["backup", "--all", "backups"]).exits(0);
        std::fs::remove_dir_all(bench.path("m")).unwrap();
        bench.grid(&["push", "--all"]).exits(4);
        for _ in 0..2 {
            let push = bench.grid(&["push", "--all"]);
            push.exits(4).prints("grid restore --all");
        }
        bench
            .grid(&["restore", "--all", "backups", "--yes"])
            .exits(0);
        assert_runs(&bench, "v2");
    }
}

#[test]
fn a_service_returns_from_a_revocation_without_the_edit_that_waits() {
    let waves = "rollout = { waves = [1] }";
    for (policy, is_edited_first) in [("", true), (waves, true), ("", false)] {
        let bench = deployed("['uploads/']");
        bench.file("list", "");
        bench.edit(
            "[services.other]",
            &format!(
                "consumes.db.test_login = false\n{policy}\n[services.db]\nnode = 'm'\n\
                 provides = {{ kind = 'custom', port = 1, template = 'list', load = ['true'], check = ['true'] }}\n\
                 [services.other]"
            ),
        );
        bench.grid(&["push", "--all"]).exits(0);
        bench.file(&of_app("uploads/photo"), "mine");
        let edit = || bench.edit("persist = ['uploads/']", "# edited");
        bench.edit("'v2'", "'v3'");
        if is_edited_first {
            edit();
            bench.grid(&["push", "--all"]).exits(4);
        }
        bench.grid(&["revoke", "db/app", "--yes"]).exits(0);
        bench.grid(&["push", "--keep-versions"]).exits(0);
        if !is_edited_first {
            bench.grid(&["push", "--all"]).exits(0);
            edit();
        }
        bench.grid(&["issue", "db/app"]).exits(0);
        for _ in 0..2 {
            let push = bench.grid(&["push", "--all"]).exits(4);
            let push = push.prints(r#"`persist = ["uploads/"]`"#);
            assert!(!push.prints("m has uploads/photo").all().contains("lost"));
            assert_runs(&bench, "v2");
        }
        bench.edit("# edited", "persist = ['uploads/']");
        bench.grid(&["push", "--all"]).exits(0);
        assert_runs(&bench, "v3");
    }
}

#[test]
fn a_recovery_keeps_the_path_that_an_unpushed_edit_drops() {
    let bench = deployed("['uploads/']");
    bench.file(&of_app("uploads/photo"), "mine");
    bench.grid(&["backup", "--all", "backups"]).exits(0);
    bench.edit("['uploads/']", "['media/']");
    bench.edit("'v2'", "'v3'");
    std::fs::remove_dir_all(bench.path("m")).unwrap();
    bench
        .grid(&["restore", "--all", "backups", "--yes"])
        .exits(0);
    assert_runs(&bench, "v2");
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("uploads/photo");
}

#[test]
fn a_rollback_that_is_the_first_to_meet_the_edit_keeps_the_files() {
    let bench = deployed("['uploads/']");
    bench.file(&of_app("uploads/photo"), "mine");
    bench.edit("persist = ['uploads/']", "");
    bench
        .grid(&["rollback", "app"])
        .exits(0)
        .prints("`persist` of app");
    assert_runs(&bench, "v1");
}

#[test]
fn a_kept_version_keeps_a_path_that_is_still_empty() {
    for (command, version, code) in [
        (["push", "--keep-versions"], "'v3'", 0),
        (["rollback", "app"], "'v3'", 0),
        (["push", "--all"], "'${REFUSED}'", 4),
    ] {
        let bench = deployed("['uploads/']");
        bench.edit("['uploads/']", "['media/']");
        bench.edit("'v2'", "'v3'");
        bench.edit("KEY =", &format!("VERSION = {version}, KEY ="));
        bench.grid(&command).exits(code);
        bench.file(&of_app("uploads/photo"), "mine");
        assert_eq!(bench.read("m/data/app/uploads/photo"), "mine");
    }
}

#[test]
fn a_path_that_is_still_empty_stays_until_the_rollback_ends() {
    let bench = deployed("['uploads/']");
    bench.edit("['uploads/']", "['media/']");
    bench.edit("'v2'", "'v3'");
    bench.grid(&["rollback", "app"]).exits(0);
    let push = || bench.grid(&["push", "--all"]);
    push().exits(4).prints("until its rollback ends");
    assert!(bench.path(&of_app("uploads")).is_symlink());
    bench.grid(&["rollback", "app", "--end"]).exits(0);
    push().exits(0);
    assert!(!bench.path(&of_app("uploads")).is_symlink());
}

#[test]
fn an_accepted_edit_is_not_questioned_again() {
    let bench = waiting();
    bench.edit("apply =", "test = ['false']\napply =");
    bench.grid(&ACCEPT).exits(4);
    assert_runs(&bench, "v2");
    bench.edit("test = ['false']", "");
    bench
        .grid(&["plan"])
        .exits(0)
        .prints("leave uploads of app behind in ");
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(bench.read(&of_app("version")), "v3");
    assert_eq!(bench.read("m/data/app/uploads/photo"), "mine");

    // The order does not cover the next edit.
    bench.edit("['media/']", "['uploads/']");
    bench.grid(&["push", "--behind"]).exits(0);
    bench.edit("['uploads/']", "['media/']");
    bench.grid(&["push", "--behind"]).exits(4);
    assert_runs(&bench, "v3");
}

#[test]
fn a_delivered_file_counts_once_the_application_has_changed_it() {
    let bench = deployed("['uploads/']");
    bench.file(&of_app("uploads/.keep"), "changed");
    bench.edit("persist = ['uploads/']", "");
    bench
        .grid(&["push", "--behind"])
        .exits(4)
        .prints("m has uploads/.keep");
}

#[test]
fn a_removed_service_leaves_and_its_files_stay() {
    let bench = waiting();
    bench.edit("[services.app]\nnode = \"m\"", "[services.app]");
    bench.grid(&["push", "--behind"]).exits(0);
    assert!(!bench.path(&of_app("version")).exists());
    assert_eq!(bench.read("m/data/app/uploads/photo"), "mine");
}

#[test]
fn a_new_service_with_the_path_of_a_removed_one_waits_for_its_files() {
    for is_accepted in [false, true] {
        let bench = deployed("['uploads/']");
        bench.file(&of_app("uploads/photo"), "mine");
        bench.edit("[services.app]", "[services.shop]");
        bench.edit("'o1'", "'o2'");
        for _ in 0..2 {
            bench
                .grid(&["push", "--behind"])
                .exits(4)
                .prints("new service, push with `--accept-data shop`; if it is app under another name, `renamed_from = \"app\"`")
                .prints("next: if shop needs none of that data, run `grid push --behind --accept-data shop`");
        }
        assert_runs(&bench, "v2");
        assert_eq!(bench.read("m/current/services/other/version"), "o2");
        bench.grid(&["rollback", "other"]);
        assert_eq!(bench.read("m/current/services/other/version"), "o1");
        assert!(!bench.path("m/current/services/shop").exists());
        let holder = if is_accepted {
            bench
                .grid(&["push", "--behind", "--accept-data", "shop"])
                .exits(0);
            "app"
        } else {
            bench.edit("[services.shop]", "[services.shop]\nrenamed_from = 'app'");
            bench.grid(&["move", "--yes"]).exits(0);
            "shop"
        };
        assert_eq!(bench.read("m/current/services/shop/version"), "v2");
        assert_eq!(
            bench.read(&format!("m/data/{holder}/uploads/photo")),
            "mine"
        );
    }
}

/// `app` runs on m, and its provider on n.
fn consumer_with_uploads(more: &str) -> Bench {
    let bench = one_service(&format!(
        "persist = ['uploads/']\nconsumes.db.test_login = false\n\
         [nodes.n]\ncourier = 'local'\nroot = 'n'\naddress = 'data'\n[services.db]\nnode = 'n'\n\
         provides = {{ kind = 'custom', port = 1, template = 'list', load = ['true'], check = ['true'] }}\n{more}"
    ));
    bench.file("list", "");
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

#[test]
fn a_name_that_returns_to_the_declaration_is_a_new_service() {
    let bench = consumer_with_uploads("");
    bench.grid(&["rotate", "db/app"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("[services.app]", "[services.shop]");
    bench.grid(&["push", "--all"]).exits(0);
    let photo = "m/current/services/shop/uploads/photo";
    bench.file(photo, "mine");
    bench.grid(&["backup", "--all", "backups"]).exits(0);
    bench.edit("[services.shop]", "[services.app]");
    let recovery = bench.grid(&["restore", "--all", "backups", "--yes"]);
    recovery.exits(4).prints("shop keeps the live data");
    let push = bench.grid(&["push", "--all"]).exits(4);
    push.prints("`renamed_from = \"shop\"`");
    assert_eq!(bench.read(photo), "mine");
}

#[test]
fn a_service_that_takes_the_name_of_an_unassigned_one_waits_for_its_files() {
    let shop = "[services.shop]\nnodes = ['m']\npersist = ['uploads/']\n";
    let unassigned = shop.replace("'m'", "");
    let bench = consumer_with_uploads(shop);
    bench.edit(shop, &unassigned);
    bench.grid(&["push", "--all"]).exits(0);
    bench.file(&of_app("uploads/photo"), "mine");
    bench.edit(&unassigned, "");
    bench.edit("[services.app]", "[services.shop]");
    let push = bench.grid(&["push", "--all"]).exits(4);
    push.prints("`renamed_from = \"app\"`");
    assert_eq!(bench.read(&of_app("uploads/photo")), "mine");
}

#[test]
fn a_revoked_or_lost_service_is_not_taken_for_the_successor_of_a_removed_one() {
    let blog = "[services.blog]\nnode = 'n'\npersist = ['uploads/']\n";
    for event in [
        "revoked",
        "issued",
        "lost",
        "lost, pushed",
        "lost, forgotten",
    ] {
        let bench = consumer_with_uploads(blog);
        bench.file(&of_app("uploads/photo"), "mine");
        bench.file("n/current/services/blog/uploads/post", "other");
        if event.starts_with("lost") {
            bench.grid(&["backup", "--all", "backups"]).exits(0);
            std::fs::remove_dir_all(bench.path("m")).unwrap();
            if event == "lost, pushed" {
                bench.grid(&["push", "--all"]).exits(4);
            }
            bench.edit(blog, "");
            match event {
                "lost, pushed" => _ = bench.grid(&["push", "--all"]).exits(4),
                "lost, forgotten" => _ = bench.grid(&["forget", "m", "--yes"]).exits(0),
                _ => {}
            }
            let recovery = ["restore", "--all", "backups", "--yes"];
            let result = bench.grid(&recovery);
            // Only that push has removed `blog`.
            if event == "lost, pushed" {
                result.exits(4).prints("failed to restore blog");
            } else {
                result.exits(0);
            }
            assert_eq!(bench.read(&of_app("uploads/photo")), "mine");
        } else {
            bench.grid(&["revoke", "db/app", "--yes"]).exits(0);
            bench.grid(&["push", "--all"]).exits(0);
            bench.edit(blog, "");
            if event == "revoked" {
                bench.grid(&["push", "--all"]).exits(0);
            }
            bench.grid(&["issue", "db/app"]).exits(0);
        }
        bench.grid(&["push", "--all"]).exits(0);
        assert_eq!(bench.read(&of_app("uploads/photo")), "mine", "{event}");
        assert_eq!(bench.read("n/data/blog/uploads/post"), "other", "{event}");
        assert!(!bench.path("n/current/services/blog").exists(), "{event}");
    }
}

#[test]
fn a_new_service_starts_if_the_removed_one_has_no_files_or_other_paths() {
    for path in ["uploads/", "media/"] {
        let bench = deployed("['uploads/']");
        if path == "media/" {
            bench.file(&of_app("uploads/photo"), "mine");
        }
        bench.edit("[services.app]", "[services.shop]");
        bench.edit("['uploads/']", &format!("['{path}']"));
        bench.grid(&["push", "--behind"]).exits(0);
        assert!(!bench.path(&of_app("version")).exists());
    }
}

#[test]
fn a_renamed_service_that_drops_a_path_does_not_replace_the_old_one() {
    let bench = deployed("['uploads/']");
    bench.file(&of_app("uploads/photo"), "mine");
    bench.edit("[services.app]", "[services.shop]\nrenamed_from = 'app'");
    bench.edit("['uploads/']", "['media/']");
    bench
        .grid(&["move", "--yes"])
        .exits(4)
        .prints("uploads/photo");
    assert_runs(&bench, "v2");
}

/// An edit of the first path in a list.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Edit {
    Add,
    Widen,
    Narrow,
    Rename,
    Remove,
}

impl Edit {
    const ALL: [Self; 5] = [
        Self::Add,
        Self::Widen,
        Self::Narrow,
        Self::Rename,
        Self::Remove,
    ];

    fn apply(self, paths: &[String], step: usize) -> Vec<String> {
        let (first, rest) = paths.split_first().unwrap();
        let new = match self {
            Self::Add => vec![format!("top/added-{step}/dir"), first.clone()],
            Self::Widen => vec![first.rsplit_once('/').unwrap().0.to_owned()],
            Self::Narrow => vec![format!("{first}/inner")],
            Self::Rename => vec![format!("top/renamed-{step}/dir")],
            Self::Remove => Vec::new(),
        };
        let others = rest
            .iter()
            .filter(|path| !new.iter().any(|outer| path.starts_with(outer)));
        new.iter().chain(others).cloned().collect()
    }
}

/// One service for each pair of edits.
struct Case {
    name: String,
    edits: [Edit; 2],
    declared: Vec<String>,
    /// The list that the machine should have.
    deployed: Vec<String>,
    version: usize,
    files: Vec<String>,
}

impl Case {
    fn path(&self, path: &str) -> String {
        format!("m/current/services/{}/{path}", self.name)
    }

    fn loses_files(&self) -> bool {
        let is_kept = |file: &String| {
            let mut declared = self.declared.iter();
            declared.any(|path| file.starts_with(&format!("{path}/")))
        };
        !self.files.iter().all(is_kept)
    }
}

fn push_cases(bench: &Bench, cases: &mut [Case], version: usize) {
    let mut text = "mesh.name = 'shop'\nnodes.m = { courier = 'local', root = 'm' }\n".to_owned();
    for case in cases.iter() {
        let persist: Vec<_> = case
            .declared
            .iter()
            .map(|path| format!("{path}/"))
            .collect();
        text += &format!(
            "[services.{}]\nnode = 'm'\npersist = {persist:?}\napply = ['true']\n\
             files = [{{ path = 'version', content = '{version}' }}]\n",
            case.name
        );
    }
    bench.file("mesh.toml", &text);
    let code = if cases.iter().any(Case::loses_files) {
        4
    } else {
        0
    };
    let output = bench.grid(&["push", "--all"]).exits(code).all();
    for case in cases {
        let context = format!("{:?} in push {version}:\n{output}", case.edits);
        let waits = output.contains(&format!("--accept-data {}`", case.name));
        assert_eq!(waits, case.loses_files(), "{context}");
        if !waits {
            (case.deployed, case.version) = (case.declared.clone(), version);
        }
        let running = bench.read(&case.path("version"));
        assert_eq!(running, case.version.to_string(), "{context}");
        for file in &case.files {
            assert_eq!(bench.read(&case.path(file)), *file, "{context}");
        }
    }
}

/// Before each push, the application writes to `places` in the path that the next edit concerns.
fn check_pairs(is_one_push: bool, places: [&[&str]; 2]) {
    let pairs = Edit::ALL.map(|first| Edit::ALL.map(|second| [first, second]));
    let case = |(index, edits): (usize, &[Edit; 2])| Case {
        name: format!("app{index}"),
        edits: *edits,
        declared: vec!["top/var/uploads".to_owned(), "top/lib/other".to_owned()],
        deployed: Vec::new(),
        version: 0,
        files: Vec::new(),
    };
    let mut cases: Vec<_> = pairs.as_flattened().iter().enumerate().map(case).collect();
    let bench = one_service("");
    push_cases(&bench, &mut cases, 0);
    for (step, places) in places.into_iter().enumerate() {
        for case in &mut cases {
            for place in places {
                let file = format!("{}/{place}-{step}", case.deployed[0]);
                bench.file(&case.path(&file), &file);
                case.files.push(file);
            }
            case.declared = case.edits[step].apply(&case.declared, step);
        }
        if !is_one_push || step == 1 {
            push_cases(&bench, &mut cases, step + 1);
        }
    }
}

const NOWHERE: &[&str] = &[];
const EVERYWHERE: &[&str] = &["file", "inner/file"];
/// These survive a narrowing.
const INNER: &[&str] = &["inner/file"];

#[test]
fn no_pair_of_edits_in_one_push_hides_a_file() {
    check_pairs(true, [EVERYWHERE, NOWHERE]);
}

#[test]
fn no_pair_of_edits_in_two_pushes_hides_a_file() {
    check_pairs(false, [NOWHERE, EVERYWHERE]);
}

#[test]
fn no_pair_of_edits_hides_a_file_wherever_the_files_are() {
    slow!();
    for places in [NOWHERE, INNER] {
        check_pairs(true, [places, NOWHERE]);
        check_pairs(false, [places, NOWHERE]);
    }
    check_pairs(false, [EVERYWHERE, INNER]);
}
