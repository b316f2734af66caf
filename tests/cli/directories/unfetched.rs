//! Checkouts with an empty submodule, or with a Git LFS pointer in place of a file.

use std::fs;

use super::DEPLOYED;
use crate::support::{Bench, Seen, one_service};

const FETCH: &str = "git submodule update --init --recursive";
const APP: &str = "files = [{ path = '.', source = 'app/' }]";

pub(super) fn pointer(digit: char) -> String {
    let oid = digit.to_string().repeat(64);
    format!("version https://git-lfs.github.com/spec/v1\noid sha256:{oid}\nsize 4096\n")
}

pub(super) fn git(bench: &Bench, directory: &str, arguments: &str) {
    let output = bench
        .around("git")
        .current_dir(bench.path(directory))
        .args(["-c", "user.name=test", "-c", "user.email=test@example.org"])
        .args(["-c", "protocol.file.allow=always"])
        .args(arguments.split(' '))
        .output()
        .unwrap();
    assert!(output.status.success(), "{arguments}: {output:?}");
}

#[track_caller]
fn assert_no_warning(seen: Seen) {
    let text = seen.exits(0).all();
    assert!(!text.contains("the checkout has"), "{text}");
}

/// A deployed application whose submodule `app/lib` is empty by now.
fn after_emptying(keys: &str) -> Bench {
    let bench = one_service(keys);
    bench.file(".gitmodules", "[submodule \"lib\"]\n\tpath = app/lib\n");
    bench.file("app/main", "v1");
    bench.file("app/lib/src/code", "library");
    bench.file(
        "list.j2",
        "{% for it in accounts %}{{ it.username }}{% endfor %}",
    );
    assert_no_warning(bench.grid(&["push", "m"]));
    fs::remove_dir_all(bench.path("app/lib/src")).unwrap();
    bench
}

#[test]
fn a_clone_without_its_submodule_is_refused_until_it_fetches_or_removes_it() {
    require!("git");
    let bench = one_service("files = [{ path = '.', source = 'app/' }]");
    let root = format!("root = {:?}", bench.path("m"));
    let mesh = bench.read("mesh.toml").replace("root = \"m\"", &root);
    bench.file("laptop/ops/mesh.toml", &mesh);
    bench.file("laptop/ops/app/main", "v1");
    bench.file("library/code", "library");
    for repository in ["library", "laptop"] {
        for command in ["init -b main", "add .", "commit -m first"] {
            git(&bench, repository, command);
        }
    }
    // git quotes this path in `.gitmodules`.
    let library = bench.path("library");
    git(
        &bench,
        "laptop",
        &format!("submodule add {} ops/app/c#/lib", library.display()),
    );
    git(&bench, "laptop", "commit -m library");
    git(&bench, "", "clone laptop ci");
    let grid = |clone: &str, command: &[&str]| {
        let directory = format!("{clone}/ops");
        let arguments = [&["--mesh", &directory], command].concat();
        bench.grid_with(("GRID_STORE", "store"), &arguments)
    };
    let deployed = |path| bench.read(&format!("{DEPLOYED}/{path}"));
    assert_no_warning(grid("laptop", &["push", "m"]));

    bench.file("ci/ops/app/main", "v2");
    grid("ci", &["check"])
        .exits(0)
        .prints("app/c#/lib")
        .prints(FETCH);
    for command in [
        &["plan"][..],
        &["push", "--behind"],
        &["push", "m", "--dry-run"],
    ] {
        let refused = grid("ci", command).exits(4);
        refused
            .prints("the submodule app/c#/lib is empty")
            .prints(FETCH);
    }
    assert_eq!(
        [deployed("main"), deployed("c#/lib/code")],
        ["v1", "library"]
    );

    git(&bench, "ci/ops", FETCH.strip_prefix("git ").unwrap());
    assert_no_warning(grid("ci", &["push", "--behind"]));
    assert_eq!(
        [deployed("main"), deployed("c#/lib/code")],
        ["v2", "library"]
    );

    git(&bench, "ci", "rm ops/app/c#/lib");
    assert_no_warning(grid("ci", &["push", "--behind"]));
    assert_eq!(deployed("c#/lib/code"), "");
}

/// The text of `seen` between `before` and the next `end`.
fn printed(seen: &Seen, before: &str, end: char) -> String {
    let text = seen.all();
    let (_, rest) = text.rsplit_once(before).unwrap();
    rest.split(end).next().unwrap().to_owned()
}

#[test]
fn the_printed_command_fetches_in_a_separate_clone_and_despite_update_none() {
    require!("git");
    for (top, skipping_file) in [
        ("app", None),
        (".", Some(".gitmodules")),
        ("app", Some(".git/config")),
    ] {
        let bench = one_service(APP);
        bench.file("app/main", "v1");
        bench.file("library/code", "library");
        for command in ["init -b main", "add .", "commit -m first"] {
            git(&bench, "library", command);
        }
        let path = if top == "app" { "lib" } else { "app/lib" };
        git(&bench, top, "init -b main");
        git(
            &bench,
            top,
            &format!("submodule add {} {path}", bench.path("library").display()),
        );
        assert_no_warning(bench.grid(&["push", "m"]));
        git(&bench, top, &format!("submodule deinit -f {path}"));
        if let Some(file) = skipping_file {
            git(
                &bench,
                top,
                &format!("config -f {file} submodule.{path}.update none"),
            );
        }
        let refused = bench.command(&["push", "m"]).output().unwrap();
        assert_eq!(refused.status.code(), Some(4));
        let error = String::from_utf8(refused.stderr).unwrap();
        git(
            &bench,
            "",
            error
                .split('`')
                .nth(1)
                .unwrap()
                .strip_prefix("git ")
                .unwrap(),
        );
        assert_no_warning(bench.grid(&["push", "m"]));
        assert_eq!(bench.read(&format!("{DEPLOYED}/lib/code")), "library");
    }
}

#[test]
fn the_printed_pattern_excludes_the_submodule_of_a_removed_source() {
    for name in ["lib", "vendor/[old] lib"] {
        let second = format!(", {{ path = 'www/{name}/dist', source = 'built/' }}");
        let bench = one_service(&format!(
            "files = [{{ path = 'www', source = 'app/' }}{second}]"
        ));
        bench.file(
            ".gitmodules",
            &format!("[submodule \"lib\"]\n\tpath = app/{name}\n"),
        );
        bench.file("app/main", "v1");
        bench.file("built/code", "built");
        fs::create_dir_all(bench.path(&format!("app/{name}"))).unwrap();
        bench.grid(&["push", "m"]).exits(0);
        bench.edit(&second, "");
        let pattern = printed(&bench.grid(&["push", "m"]).exits(4), "add \"", '"');
        bench.edit("'app/'", &format!("'app/', exclude = [\"{pattern}\"]"));
        assert_no_warning(bench.grid(&["push", "m"]));
    }
}

#[test]
fn an_empty_submodule_does_not_keep_a_revoked_account_open() {
    let bench = after_emptying(&format!(
        "{APP}\nconsumes = ['db']\n[services.db]\nnode = 'm'\nprovides = {{ kind = 'custom', port = 1, \
         template = 'list.j2', load = ['true'], check = ['true'] }}"
    ));
    let code = bench.path("app/lib/src");
    for is_rolled_back in [false, true] {
        if is_rolled_back {
            bench.file("app/main", "broken");
            bench.grid(&["push", "m"]).exits(0);
            bench.grid(&["rollback", "app"]).exits(0);
            fs::remove_dir_all(&code).unwrap();
        }
        bench.grid(&["push", "m"]).exits(4);
        bench.grid(&["revoke", "db/app", "--yes"]).exits(0);
        bench.grid(&["push", "--behind"]).exits(0).prints("-app");
        assert!(!bench.path(DEPLOYED).exists());

        bench.grid(&["issue", "db/app"]).exits(0);
        bench.grid(&["push", "--behind"]).exits(4).prints(FETCH);
        bench.file("app/lib/src/code", "library");
        bench.grid(&["push", "--behind"]).exits(0);
        assert_eq!(bench.read(&format!("{DEPLOYED}/main")), "v1");
    }
}

#[test]
fn a_recovery_from_an_incomplete_checkout_starts_the_stored_version() {
    for (policy, has_pointer) in [("", false), ("rollout = { waves = [1] }", true)] {
        let bench = after_emptying(&format!("{APP}\npersist = ['data/']\n{policy}"));
        if has_pointer {
            bench.file("app/lib/src/code", &pointer('a'));
        }
        bench.file(&format!("{DEPLOYED}/data/order"), "paid");
        bench.grid(&["backup", "--all", "backups"]).exits(0);
        fs::remove_dir_all(bench.path("m")).unwrap();
        let recovery = bench.grid(&["restore", "--all", "backups", "--yes"]);
        recovery.exits(0);
        let deployed = |path| bench.read(&format!("{DEPLOYED}/{path}"));
        assert_eq!(
            ["lib/src/code", "data/order"].map(deployed),
            ["library", "paid"]
        );
        bench.file("app/lib/src/code", "library");
        bench.grid(&["push", "m"]).exits(0);
    }
}

#[test]
fn a_gap_holds_its_service_and_those_that_would_wait_with_it() {
    let service = |name: &str, rest: &str| {
        format!("\n[services.{name}]\nfiles = [{{ path = 'main', source = '{name}' }}]\n{rest}")
    };
    let others = [
        service("beside", "node = 'm'"),
        service("follower", "node = 'n'\nfollows = 'app'"),
        service("apart", "node = 'n'"),
    ];
    let keys = format!(
        "{APP}\n[nodes.n]\ncourier = 'local'\nroot = 'n'{}",
        others.concat()
    );
    for (main, expected) in [("v1", ["v2", "v1", "v2"]), ("v2", ["v1", "v1", "v2"])] {
        let bench = one_service(&keys);
        let write = |version| {
            ["beside", "follower", "apart"]
                .map(|name| bench.file(name, &format!("{name} {version}")))
        };
        let running = || {
            [
                "m/current/services/beside",
                "n/current/services/follower",
                "n/current/services/apart",
            ]
            .map(|directory| {
                bench
                    .read(&format!("{directory}/main"))
                    .split_once(' ')
                    .unwrap()
                    .1
                    .to_owned()
            })
        };
        bench.file(".gitmodules", "[submodule \"lib\"]\n\tpath = app/lib\n");
        bench.file("app/main", "v1");
        bench.file("app/lib/code", "library");
        write("v1");
        bench.grid(&["push", "--all"]).exits(0);
        fs::remove_file(bench.path("app/lib/code")).unwrap();
        bench.file("app/main", main);
        write("v2");
        bench.grid(&["push", "--behind"]).exits(4).prints(FETCH);
        assert_eq!(running(), expected);
        assert_eq!(bench.read(&format!("{DEPLOYED}/main")), "v1");
        bench.file("app/lib/code", "library");
        bench.grid(&["push", "--behind"]).exits(0);
        assert_eq!(running(), ["v2"; 3]);
    }
}

#[test]
fn an_excluded_submodule_is_deleted_without_a_warning() {
    for pattern in ["/lib", "lib/*"] {
        let bench = after_emptying(APP);
        bench.edit("'app/'", &format!("'app/', exclude = ['{pattern}']"));
        assert_no_warning(bench.grid(&["push", "m"]));
        assert!(!bench.path(DEPLOYED).join("lib").exists());
    }
}

#[test]
fn a_submodule_is_protected_at_an_absolute_path_and_with_a_partial_exclusion() {
    let partly = "files = [{ path = 'x', source = 'app', exclude = ['lib/*', '!lib/src'] }]";
    after_emptying(partly)
        .grid(&["push", "m"])
        .exits(4)
        .prints("x/lib/src/code");

    let target = tempfile::tempdir().unwrap();
    let bench = after_emptying(&format!(
        "files = [{{ path = {:?}, source = 'app' }}]",
        target.path()
    ));
    bench.file("app/lib/.git", "gitdir: ../../.git/modules/lib");
    bench.grid(&["push", "m"]).exits(4).prints(FETCH);
    assert!(target.path().join("lib/src/code").exists());
}

#[test]
fn another_source_may_delete_its_own_files_below_an_empty_submodule() {
    let bench = one_service(
        "files = [{ path = '.', source = 'app/' }, { path = 'ui/dist', source = 'built/' }]",
    );
    bench.file(".gitmodules", "[submodule \"ui\"]\n\tpath = app/ui\n");
    bench.file("app/main", "v1");
    fs::create_dir(bench.path("app/ui")).unwrap();
    bench.file("built/first.js", "first");
    bench.grid(&["push", "m"]).exits(0);
    fs::remove_dir_all(bench.path("built")).unwrap();
    bench.file("out/second.js", "second");
    bench.edit("'built/'", "'out/'");
    bench.grid(&["push", "m"]).exits(0).prints(FETCH);
    assert!(!bench.path(DEPLOYED).join("ui/dist/first.js").exists());

    // The submodule's own files beside that directory stay protected.
    bench.file("app/ui/logo", "logo");
    bench.grid(&["push", "m"]).exits(0);
    fs::remove_file(bench.path("app/ui/logo")).unwrap();
    bench.grid(&["push", "m"]).exits(4).prints("ui/logo");
}

#[test]
fn a_source_for_the_whole_directory_of_a_submodule_leaves_it_protected() {
    let bench = after_emptying(APP);
    bench.file("overrides/settings", "local");
    bench.edit(
        "source = 'app/' }",
        "source = 'app/' }, { path = 'lib', source = 'overrides/' }",
    );
    bench.grid(&["push", "m"]).exits(4).prints("lib/src/code");
}

#[test]
fn a_submodule_is_protected_after_its_source_is_renamed() {
    let bench = after_emptying(APP);
    fs::rename(bench.path("app"), bench.path("web")).unwrap();
    bench.edit("'app/'", "'web/'");
    bench.file(".gitmodules", "[submodule \"lib\"]\n\tpath = web/lib\n");
    bench.grid(&["push", "m"]).exits(4).prints("lib/src/code");
}

#[test]
fn a_submodule_is_protected_after_its_source_has_moved() {
    let bench = one_service("files = [{ path = '.', source = 'app/src/' }]");
    bench.file(".gitmodules", "[submodule \"lib\"]\n\tpath = app/src/lib\n");
    bench.file("app/src/lib/code", "code");
    bench.file("app/main", "v1");
    bench.grid(&["push", "m"]).exits(0);
    fs::remove_dir_all(bench.path("app/src")).unwrap();
    fs::create_dir(bench.path("app/lib")).unwrap();
    bench.file(".gitmodules", "[submodule \"lib\"]\n\tpath = app/lib\n");
    bench.edit("'app/src/'", "'app/'");
    bench.grid(&["push", "m"]).exits(4).prints("lib/code");
}

#[test]
fn a_push_that_deletes_nothing_only_warns() {
    let bench = one_service(APP);
    bench.file("app/main", "v1");
    bench.file("app/logo.png", &pointer('a'));
    fs::create_dir(bench.path("app/lib")).unwrap();
    fs::create_dir(bench.path("app/tmp")).unwrap();
    bench.file(
        ".gitmodules",
        "[submodule \"lib\"]\r\nPath=app/lib ; vendored\r\n",
    );
    for command in [&["check"][..], &["plan"], &["push", "m"]] {
        let seen = bench.grid(command).exits(0);
        let seen = seen.prints(&format!("app/lib; run `{FETCH}`"));
        let text = seen
            .prints("app/logo.png; run `git lfs install --local && git lfs pull`")
            .all();
        assert!(!text.contains("app/tmp"), "{text}");
    }
    bench.file("app/logo.png", &pointer('b'));
    bench.grid(&["push", "m"]).exits(0).prints("git lfs pull");
}

#[test]
fn excluded_files_of_a_build_do_not_hide_an_unfetched_submodule() {
    let keys = "files = [{ path = '.', source = 'app/', exclude = ['*.o'] }]";
    for leftover in ["app/lib/code.o", "app/lib/build/debug/code.o"] {
        let bench = after_emptying(keys);
        fs::create_dir(bench.path(".git")).unwrap();
        bench.file(leftover, "object");
        bench.grid(&["push", "m"]).exits(4).prints(FETCH);
        assert_eq!(bench.read(&format!("{DEPLOYED}/lib/src/code")), "library");

        // A fetched submodule may have only excluded files.
        bench.file("app/lib/.git", "gitdir: ../../.git/modules/lib\n");
        assert_no_warning(bench.grid(&["push", "m"]));
    }
}

#[test]
fn an_empty_submodule_blocks_no_hold_or_unassignment() {
    let bench = after_emptying(APP);
    bench.grid(&["hold", "m", "repair"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0).prints(FETCH);
    bench.grid(&["unhold", "m"]).exits(0);

    bench.grid(&["unassign", "app"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    assert!(!bench.path(DEPLOYED).exists());
}

#[test]
fn a_rollback_from_an_incomplete_checkout_lasts_in_a_complete_one() {
    for command in [&["rollback", "app"][..], &["rollback", "app", "--flush"]] {
        let bench = after_emptying(APP);
        bench.file("app/lib/src/code", "broken");
        bench.grid(&["push", "m"]).exits(0);
        fs::remove_dir_all(bench.path("app/lib/src")).unwrap();
        bench.grid(command).exits(0);
        bench.file("app/lib/src/code", "broken");
        bench.grid(&["push", "m"]).exits(0);
        assert_eq!(bench.read(&format!("{DEPLOYED}/lib/src/code")), "library");
    }
}

#[test]
fn an_incomplete_checkout_does_not_end_the_rollback_of_a_version_that_added_the_file() {
    for is_pointer in [false, true] {
        let bench = one_service(APP);
        bench.file("app/main", "v1");
        bench.grid(&["push", "m"]).exits(0);
        bench.file(".gitmodules", "[submodule \"lib\"]\n\tpath = app/lib\n");
        bench.file("app/lib/code", "library");
        bench.file("app/main", "broken");
        bench.grid(&["push", "m"]).exits(0);
        bench.grid(&["rollback", "app"]).exits(0);

        if is_pointer {
            bench.file("app/lib/code", &pointer('a'));
        } else {
            fs::remove_file(bench.path("app/lib/code")).unwrap();
        }
        let refused = bench.grid(&["push", "m"]).exits(4);
        refused.prints("app was rolled back");
        assert_eq!(bench.read(&format!("{DEPLOYED}/main")), "v1");
    }
}

#[test]
fn a_pointer_replaces_no_deployed_file() {
    let crlf = pointer('a').replace('\n', "\r\n");
    for (entry, text) in [
        ("path = '.', source = 'app/'", pointer('a')),
        ("path = 'model', source = 'app/model'", crlf),
        ("path = 'model', template = 'app/model'", pointer('a')),
    ] {
        let bench = one_service(&format!("files = [{{ {entry} }}]"));
        bench.file("app/model", "weights");
        assert_no_warning(bench.grid(&["push", "m"]));
        bench.file("app/model", &text);
        bench
            .grid(&["check"])
            .exits(0)
            .prints("app/model; run `git lfs install --local && git lfs pull`");
        for command in [&["plan"][..], &["push", "m"]] {
            let refused = bench.grid(command).exits(4);
            refused.prints("app/model is a Git LFS pointer, and would replace model on m");
        }
        assert_eq!(bench.read(&format!("{DEPLOYED}/model")), "weights");
    }
}

#[test]
fn a_template_includes_no_pointer() {
    let bench = one_service("files = [{ path = 'rules', template = 'rules.j2' }]");
    bench.file("rules.j2", "{% include 'list' %}");
    bench.file("list", "deny");
    bench.grid(&["push", "m"]).exits(0);
    bench.file("list", &pointer('a'));
    let text = bench.grid(&["push", "m"]).all();
    assert!(text.contains("the file is a Git LFS pointer"), "{text}");
    assert!(text.contains("git lfs pull"), "{text}");
    bench.grid(&["check"]).exits(3).prints("git lfs pull");
    assert_eq!(bench.read(&format!("{DEPLOYED}/rules")), "deny");
}

#[test]
fn an_excluded_pointer_and_a_text_about_pointers_are_not_reported() {
    let bench = one_service("files = [{ path = '.', source = 'app/', exclude = ['*.psd'] }]");
    bench.file("app/logo.psd", &pointer('a'));
    bench.file(
        "app/notes",
        &(pointer('a') + "is the format of a pointer\n"),
    );
    assert_no_warning(bench.grid(&["check"]));
    assert_no_warning(bench.grid(&["push", "m"]));
}

#[test]
fn a_pointer_in_a_submodule_or_as_the_site_binary_names_its_command() {
    let bench = one_service(&format!(
        "{APP}\n[signals]\nmanaged = true\nbinary = 'grid'"
    ));
    bench.file("grid", &pointer('a'));
    bench.file("app/lib/.git", "gitdir: ../../.git/modules/lib");
    bench.file("app/lib/model", &pointer('b'));
    bench
        .grid(&["check"])
        .exits(0)
        .prints("grid; run `git lfs install --local && git lfs pull`")
        .prints("app/lib/model; run `git submodule foreach --recursive 'git lfs install --local && git lfs pull'`");
}

#[test]
fn a_build_context_is_checked_apart_from_its_ignored_paths() {
    let bench = one_service("image = { build = 'app', network = 'host' }");
    bench.file("app/Dockerfile", "FROM scratch\nCOPY . .\n");
    bench.file("app/model", &pointer('a'));
    fs::create_dir(bench.path("app/lib")).unwrap();
    bench.file(".gitmodules", "[submodule \"lib\"]\n\tpath = app/lib\n");
    let grid = |command| bench.grid_with(("GRID_ENGINE", "missing"), &[command]);
    for command in ["check", "plan"] {
        let seen = grid(command)
            .exits(0)
            .prints(&format!("app/lib; run `{FETCH}`"));
        seen.prints("app/model; run `git lfs install --local && git lfs pull`");
    }
    bench.file("app/.dockerignore", "model\nlib/*\n");
    assert_no_warning(grid("check"));
}

#[test]
fn the_error_of_a_source_inside_an_empty_submodule_names_the_command() {
    for keys in [
        "files = [{ path = '.', source = 'lib/' }]",
        "files = [{ path = '.', source = 'lib/dist/' }]",
        "files = [{ path = 'a', template = 'lib/a.j2' }]",
        "image = { build = 'lib' }",
    ] {
        let bench = one_service(keys);
        fs::create_dir(bench.path("lib")).unwrap();
        bench.file(".gitmodules", "[submodule \"lib\"]\n\tpath = lib\n");
        bench.grid(&["check"]).exits(3).prints(FETCH);
    }
}
