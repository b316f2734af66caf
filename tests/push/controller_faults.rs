//! Controller faults: a full disk, a clock set back, an outdated store and unusual names. Nothing is lost, and the next
//! push converges or prints the recovery command. Needs root and faketime.

use std::collections::BTreeSet;

use crate::support::delivery::mount::Mount;
use crate::support::{Bench, a_push_that_applies, go_on, three_machines, told};

/// Every secret that was minted, as the store has it.
fn secrets(bench: &Bench, store: &str) -> BTreeSet<String> {
    let shown = bench
        .grid_with(
            ("GRID_STORE", store),
            &["provisions", "--show-secrets", "--json"],
        )
        .exits(0);
    let view: serde_json::Value = serde_json::from_slice(shown.raw()).unwrap();
    let all = view["provisions"].as_array().unwrap().iter();
    all.flat_map(|provision| provision["generations"].as_array().unwrap().clone())
        .filter_map(|generation| generation["secret"].as_str().map(str::to_owned))
        .collect()
}

#[test]
fn older_store_copy_is_fenced_and_newest_still_pushes() {
    let bench = three_machines();
    let copy = |from: &str, to: &str| bench.copy(from, to);
    bench.grid(&["push", "--all"]).exits(0);
    copy(".grid", "older");
    // The newest one grants an account, of which the older one knows nothing.
    bench.grid(&["assign", "billing", "borealis"]).exits(0);
    bench.grid(&["push", "borealis"]).exits(0);
    copy(".grid", "newest");
    let machines = || {
        let all = bench.everything().into_iter();
        let all = all.filter(|(path, _)| path.to_str().unwrap().contains("/machines/"));
        all.filter(|(path, _)| !path.to_str().unwrap().contains("/lock/"))
            .collect::<Vec<_>>()
    };
    let before = machines();
    copy("older", ".grid");
    let fenced = bench.grid(&["push", "atlas", "borealis"]).exits(8);
    let told = fenced.all();
    for says in [
        "fenced: the machine has a release from a later push (2) by another copy of this store",
        "a release from push 2, which this copy of the store has no record of",
        "push from the newest copy. Or run `grid push atlas borealis --take-over`",
    ] {
        assert!(told.contains(says), "{says}: {told}");
    }
    let names = |all: &[(std::path::PathBuf, Vec<u8>)]| -> Vec<String> {
        all.iter()
            .map(|(path, _)| path.display().to_string())
            .collect()
    };
    let log = |path: &std::path::Path| path.ends_with("log");
    assert_eq!(names(&machines()), names(&before));
    for ((path, now), (_, was)) in machines().iter().zip(&before) {
        assert!(now == was || log(path), "{} changed", path.display());
    }
    // And so it is as long as that one is in use.
    bench.grid(&["push", "--behind"]).exits(8);
    copy("newest", ".grid");
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

#[test]
fn full_controller_disk_is_reported_and_loses_no_minted_secret() {
    require!("root");
    let mut hit = (0, 0);
    for leaving in [0, 8, 64, 520, 640, 800, 1100, 1600, 2200] {
        let bench = three_machines();
        let disk = Mount::new(&bench.path("disk"), 12 * 1024);
        let store = disk.at.join("store");
        let store = store.to_str().unwrap();
        let grid = |arguments: &[&str]| bench.grid_with(("GRID_STORE", store), arguments);
        grid(&["push", "--all"]).exits(0);
        let before = secrets(&bench, store);
        bench.edit(
            "[services.billing]\n",
            "[services.billing]\nnode = \"borealis\"\n",
        );
        disk.fill(leaving);
        let pushed = grid(&["push", "borealis"]);
        match pushed.code() {
            0 => hit.1 += 1,
            1 => {
                let told = pushed.stderr();
                assert_eq!(
                    told.matches("No space left on device").count(),
                    1,
                    "{leaving}: {told}"
                );
                assert!(told.contains("free disk space"), "{leaving}: {told}");
                hit.0 += 1;
            }
            other => panic!("{leaving}: exit {other}: {}", pushed.all()),
        }
        disk.empty();
        let minted = secrets(&bench, store);
        assert!(minted.is_superset(&before), "{leaving}");
        grid(&["push", "borealis"]).exits(0);
        grid(&["status", "--exit-code"]).exits(0);
        let after = secrets(&bench, store);
        assert!(after.is_superset(&minted), "{leaving}: a secret is lost");
        assert_eq!(after.len(), before.len() + 1, "{leaving}");
    }
    assert!(hit.0 > 0 && hit.1 > 0, "full and not full: {hit:?}");
}

#[test]
fn controller_disk_filling_during_push_is_recovered_by_next_push() {
    require!("root");
    let bench = three_machines();
    let disk = Mount::new(&bench.path("disk"), 4 * 1024);
    let store = disk.at.join("store");
    let filler = disk.at.join("filler");
    let grid =
        |arguments: &[&str]| bench.grid_with(("GRID_STORE", store.to_str().unwrap()), arguments);
    grid(&["push", "--all"]).exits(0);
    bench.edit(
        "[services.billing]\n",
        "[services.billing]\nnode = \"borealis\"\n",
    );
    // Its account is minted and stored, and its provider told; the store cannot keep that.
    let script = bench.read("accounts.sh");
    let fills = format!(
        "load)\n\tcat /dev/zero >'{}' 2>/dev/null || :\n",
        filler.display()
    );
    bench.file("accounts.sh", &script.replacen("load)", &fills, 1));
    let full = grid(&["push", "borealis"]).exits(1);
    let told = full.all();
    assert!(told.contains("No space left on device"), "{told}");
    assert!(told.contains("grid push --behind"), "{told}");
    disk.empty();
    let minted = secrets(&bench, store.to_str().unwrap());
    assert_eq!(
        minted.len(),
        1,
        "the account was stored before anybody heard of it"
    );
    bench.file("accounts.sh", &script);
    let pushed = grid(&["push", "--behind"]).exits(0);
    assert!(pushed.stdout().contains("settled"), "{}", pushed.all());
    assert_eq!(secrets(&bench, store.to_str().unwrap()), minted);
    grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn store_creation_on_full_disk_fails_and_retry_succeeds() {
    require!("root");
    let bench = three_machines();
    let disk = Mount::new(&bench.path("disk"), 4 * 1024);
    disk.fill(0);
    let store = disk.at.join("store");
    let push = || bench.grid_with(("GRID_STORE", store.to_str().unwrap()), &["push", "--all"]);
    for _ in 0..2 {
        let full = push().exits(1);
        assert!(
            full.all().contains("No space left on device"),
            "{}",
            full.all()
        );
    }
    disk.empty();
    push().exits(0);
}

#[test]
fn store_on_full_disk_is_readable() {
    require!("root");
    let bench = three_machines();
    let disk = Mount::new(&bench.path("disk"), 12 * 1024);
    let store = disk.at.join("store");
    let grid =
        |arguments: &[&str]| bench.grid_with(("GRID_STORE", store.to_str().unwrap()), arguments);
    grid(&["push", "--all"]).exits(0);
    // The database keeps where it was, the first time that it is opened after a push.
    grid(&["status"]).exits(0);
    disk.fill(0);
    for _ in 0..2 {
        grid(&["status", "--exit-code"]).exits(0);
        grid(&["history"]).exits(0);
    }
}

#[test]
fn init_on_full_disk_leaves_no_partial_file() {
    require!("root");
    let bench = Bench::bare();
    let disk = Mount::new(&bench.path("disk"), 1024);
    let at = |name: &str| disk.at.join(name).to_str().unwrap().to_owned();
    let (mesh, identity) = (at("mesh"), at("identity.txt"));
    let init = |mesh: &str| bench.grid_with(("GRID_IDENTITY", &identity), &["init", mesh]);
    disk.fill(0);
    for (mesh, file) in [
        (mesh.as_str(), disk.at.join("mesh/mesh.toml")),
        ("elsewhere", disk.at.join("identity.txt")),
    ] {
        let full = init(mesh).exits(1).all();
        assert!(full.contains("No space left on device"), "{full}");
        assert!(!file.exists(), "{full}");
    }
    disk.empty();
    let made = init(&mesh).exits(0).all();
    assert!(!made.contains("kept"), "{made}");
    bench.grid(&["--mesh", &mesh, "check"]).exits(0);
}

#[test]
fn clock_jumps_do_not_block_push() {
    slow!();
    require!("faketime");
    let bench = three_machines();
    let years = bench.grid_at("+1500d", &["push", "--all"]).exits(0);
    assert!(
        years.stdout().contains("3 machines sent"),
        "{}",
        years.all()
    );
    // The clock goes back, by years; accounts are minted and granted, and one rotated.
    bench.edit(
        "[services.billing]\n",
        "[services.billing]\nnode = \"borealis\"\n",
    );
    bench.grid(&["push", "borealis"]).exits(0);
    bench
        .grid_at("-4000d", &["rotate", "accounts/billing"])
        .exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    // The journal is in the order in which it was written, whatever its clocks said, and its chain holds.
    let history = bench.grid(&["history", "--json"]).exits(0);
    let view: serde_json::Value = serde_json::from_slice(history.raw()).unwrap();
    let entries = view["entries"].as_array().unwrap();
    let numbers: Vec<u64> = entries
        .iter()
        .map(|e| e["number"].as_u64().unwrap())
        .collect();
    let mut sorted = numbers.clone();
    sorted.sort_unstable();
    let mut back = sorted.clone();
    back.reverse();
    assert!(numbers == sorted || numbers == back, "{numbers:?}");
    // A store of this instant, and the lock of one who died in the future.
    let holder =
        r#"{"who":"eva@far","host":"far","pid":1,"since":"2099-01-01T00:00:00Z","what":"push 9"}"#;
    bench.file(".grid/lock", holder);
    bench.grid(&["push", "--all"]).exits(0);
    // A hold ends by the clock as it is now.
    bench
        .grid(&["hold", "cygnus", "moved", "--until", "2999-01-01"])
        .exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid_at("+365000d", &["push", "cygnus"]).exits(0);
}

#[test]
fn a_name_with_a_newline_is_refused_where_it_is_declared() {
    let bench =
        Bench::new("[mesh]\nname = \"try\"\n\n[nodes.atlas]\ncourier = \"local\"\nroot = \"m\"\n");
    let mesh = bench.read("mesh.toml");
    let files =
        |line: &str| format!("[services.a]\nnode = \"atlas\"\n[[services.a.files]]\n{line}\n");
    let cases = [
        files("path = \"a\\nb\"\ncontent = \"x\""),
        files("path = \"/etc/a\\nb\"\ncontent = \"x\""),
        files("path = \"a\"\nsource = \"a\\nb\""),
        files("path = \"a\"\ncontent = \"x\"\nowner = \"a\\nb\""),
        "[services.\"a\\nb\"]\nnode = \"atlas\"\n".to_owned(),
        "[nodes.\"a\\nb\"]\ncourier = \"local\"\n".to_owned(),
        "[nodes.zeus]\naddress = \"a\\nb\"\n".to_owned(),
        "[nodes.zeus]\nuser = \"a\\nb\"\n".to_owned(),
        "[nodes.zeus]\nroot = \"/var/a\\nb\"\n".to_owned(),
        "[nodes.zeus]\ntags = [\"a\\nb\"]\n".to_owned(),
    ];
    bench.file("a\nb", "a file of that name");
    for case in cases {
        bench.file("mesh.toml", &format!("{mesh}\n{case}"));
        let wrong = bench.grid(&["check"]).exits(3).all();
        assert!(wrong.contains("\\n"), "{case}: {wrong}");
        bench.grid(&["push", "--all"]).exits(3);
    }
    // Text is text: a command, a content and a reason may have lines.
    bench.file(
        "mesh.toml",
        &format!("{mesh}\n{}\n[services.b]\nnode = \"atlas\"\napply = [\"sh\", \"-c\", \"true\\ntrue\"]\n", files("path = \"a\"\ncontent = \"x\\ny\"")),
    );
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(bench.read("m/current/services/a/a"), "x\ny");
}

#[test]
fn mesh_directory_with_special_characters_works() {
    let bench = Bench::new("[mesh]\nname = \"any\"\n");
    let odd = bench.path("-rf it's \"odd\" ü $HOME");
    std::fs::create_dir(&odd).unwrap();
    let text = "[mesh]\nname = \"try\"\n\n[nodes.atlas]\ncourier = \"local\"\nroot = \"m\"\n\n[services.a]\nnode = \"atlas\"\n\n[[services.a.files]]\npath = \"a\"\nsource = \"the file\"\n";
    std::fs::write(odd.join("mesh.toml"), text).unwrap();
    std::fs::write(odd.join("the file"), "x".repeat(70_000)).unwrap();
    let push = ["--mesh", odd.to_str().unwrap(), "push", "--all"];
    bench.grid(&push).exits(0);
    let file = odd.join("m/current/services/a/a");
    assert_eq!(std::fs::metadata(file).unwrap().len(), 70_000);
    bench.grid(&push).exits(0);
}

/// A reader keeps the store for the moment that it reads; one that was stopped in it (Ctrl-Z, a debugger) keeps it for ever.
#[test]
fn store_locked_during_push_is_reported_and_next_push_converges() {
    let bench = three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    let push = a_push_that_applies(&bench);
    let store = std::fs::File::open(bench.path(".grid/transaction")).unwrap();
    store.lock().unwrap();
    go_on(&bench);
    let pushed = bench.seen(push.wait_with_output().unwrap(), &["push", "cygnus"]);
    let status = bench.grid(&["status"]).exits(1);
    drop(store);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
    insta::assert_snapshot!(told(&[pushed, status]), @"
    $ grid push cygnus
    try  push 2  maria@lap3
    round 0  cygnus    named    command of notice changed: apply      sent [TIME] s, applied notice
    ! error: timed out after 10 s waiting for the store at ./.grid, which is in use by another process: try again
    [exit 1]
    $ grid status
    ! error: timed out after 10 s waiting for the store at ./.grid, which is in use by another process: try again
    [exit 1]
    ");
}

/// A source may be larger than memory.
#[test]
fn large_source_is_streamed() {
    slow!();
    let bench = three_machines();
    let large = std::fs::File::create(bench.path("notice.txt")).unwrap();
    large.set_len(300 << 20).unwrap();
    let push = a_push_that_applies(&bench);
    // All of it has been hashed and sent by now.
    let status = std::fs::read_to_string(format!("/proc/{}/status", push.id())).unwrap();
    go_on(&bench);
    assert!(push.wait_with_output().unwrap().status.success());
    let sent = bench.path("machines/cygnus/grid/current/services/notice/notice.txt");
    assert_eq!(std::fs::metadata(sent).unwrap().len(), 300 << 20);
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let peak = peak.unwrap().trim().trim_end_matches(" kB");
    assert!(peak.parse::<u64>().unwrap() < 150 << 10, "{peak} KiB");
}

#[test]
fn superseded_declaration_is_refused_without_older_flag() {
    require!("git");
    let bench = Bench::new("");
    let at = |path: &str| bench.path(path).display().to_string();
    let git = |folder: &str, arguments: &[&str]| {
        let mut git = bench.around("git");
        git.args([
            "-c",
            "user.name=maria",
            "-c",
            "user.email=maria@example.org",
        ]);
        let status = git.args(["-C", &at(folder)]).args(arguments).status();
        assert!(status.unwrap().success(), "{arguments:?}");
    };
    let says = |content: &str| {
        let text = format!(
            "[mesh]\nname = \"ops\"\n[nodes.atlas]\ncourier = \"local\"\nroot = \"{}\"\n[services.notice]\nnode = \"atlas\"\n\
             files = [{{ path = \"notice\", content = \"{content}\" }}]\n",
            at("machine")
        );
        bench.file("ops/mesh.toml", &text);
    };
    let commit = |content: &str| {
        says(content);
        git("ops", &["add", "mesh.toml"]);
        git("ops", &["commit", "-qm", content]);
    };
    // All clones share one store, as operators and the jobs of a CI runner do.
    let push = |folder: &str, more: &[&str]| {
        let arguments = [&["--mesh", folder, "push", "atlas"], more].concat();
        bench.grid_with(("GRID_STORE", &at("store")), &arguments)
    };
    let notice = || bench.read("machine/current/services/notice/notice");
    std::fs::create_dir(bench.path("ops")).unwrap();
    git("ops", &["init", "-qb", "main"]);
    commit("one");
    push("ops", &[]).exits(0);
    git("", &["clone", "-q", "ops", "job"]);
    // Each push keeps what it was made of.
    says("not committed");
    push("ops", &[]).exits(0);
    let head = std::fs::read_to_string(bench.path("ops/.git/refs/heads/main")).unwrap();
    let history = |push: &str| {
        let arguments = ["--mesh", "ops", "history", push];
        let seen = bench.grid_with(("GRID_STORE", &at("store")), &arguments);
        seen.exits(0).stdout()
    };
    let from = format!("commit {}", head.trim());
    assert!(
        history("1").contains(&format!("{from}\n")),
        "{}",
        history("1")
    );
    let changed = format!("{from}, with changes\n");
    assert!(history("2").contains(&changed), "{}", history("2"));
    let shallow = format!("file://{}", at("job"));
    git("", &["clone", "-q", "--depth", "1", &shallow, "shallow"]);
    commit("two");
    push("ops", &[]).exits(0);

    git("", &["clone", "-q", "ops", "old"]);
    git("old", &["checkout", "-q", "HEAD~1"]);
    for (folder, why) in [
        ("job", "which is missing from this checkout"),
        ("old", "which is newer than this checkout"),
        ("shallow", "which is missing from this checkout"),
    ] {
        for more in [&[][..], &["--dry-run"]] {
            let refused = push(folder, more).exits(7).all();
            assert!(refused.contains(why), "{refused}");
            assert!(refused.contains("`--older`"), "{refused}");
        }
        // What is behind here is so only by a declaration that is not to be pushed.
        let status = ["--mesh", folder, "status"];
        let told = bench.grid_with(("GRID_STORE", &at("store")), &status);
        let told = told.exits(0).stderr();
        assert!(told.contains(why), "{told}");
        assert!(!told.contains("grid push --behind"), "{told}");
    }
    assert_eq!(notice(), "two");
    push("job", &["--older"]).exits(0);
    assert_eq!(notice(), "one");
    git("job", &["pull", "-q"]);
    push("job", &[]).exits(0);
    assert_eq!(notice(), "two");
    // Who takes a change back by hand means it.
    says("one");
    push("ops", &[]).exits(0);
    assert_eq!(notice(), "one");
}
