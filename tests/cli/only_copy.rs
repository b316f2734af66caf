//! Data, secrets and output that grid must not lose or expose without saying so.

use crate::support::{Bench, one_service};

#[test]
fn raw_output_is_unchanged_and_altered_output_is_reported() {
    let bench = one_service("");
    let bytes: Vec<_> = (0..300_000_u32)
        .map(|n| (n * 7 % 251) as u8)
        .chain([b'x'; 70_000])
        .collect();
    std::fs::write(bench.path("dump"), &bytes).unwrap();
    let script = format!(
        "cat {}; echo warning >&2; exit $0",
        bench.path("dump").display()
    );
    let raw = bench
        .grid(&["exec", "--raw", "m", "--", "sh", "-c", &script, "0"])
        .exits(0);
    assert!(raw.raw() == bytes);
    assert!(raw.stderr().contains("warning\n"));
    bench
        .grid(&["exec", "--raw", "m", "--", "sh", "-c", &script, "3"])
        .exits(4);
    for script in [
        "head -c 70000 /dev/zero | tr '\\0' x",
        "tar -cz mesh.toml",
        "printf 'a\\033b\\n'",
    ] {
        let script = format!("cd {} && {script}", bench.path("").display());
        bench
            .grid(&["exec", "m", "--", "sh", "-c", &script])
            .exits(0)
            .prints("--raw passes");
    }
    assert_eq!(
        bench.grid(&["exec", "m", "--", "echo", "plain"]).all(),
        "$ grid exec m -- echo plain\nm | plain\n"
    );
}

/// `apply` lets the old process save by rename in its own directory, and then starts the new one.
#[test]
fn a_file_that_is_saved_by_rename_on_stop_reaches_the_next_version() {
    let bench = one_service(
        "persist = ['dump.rdb']\nfiles = [{ path = 'v', content = '0' }]\napply = ['sh', 'SCRIPT']",
    );
    let (script, last) = (bench.path("apply.sh"), bench.path("last"));
    bench.edit("SCRIPT", script.to_str().unwrap());
    bench.file(
        "apply.sh",
        &format!(
            "l={}\n! [ -f $l ] || (cd $(cat $l) && {{ cat dump.rdb; cat v; }} >new; mv new dump.rdb)\npwd -P >$l\ncat dump.rdb >$l.read || :",
            last.display()
        ),
    );
    bench.grid(&["push", "--all"]).exits(0);
    for (version, saved) in [(1, "0"), (2, "01"), (3, "012")] {
        bench.edit(&format!("'{}'", version - 1), &format!("'{version}'"));
        bench.grid(&["push", "--behind"]).exits(0);
        assert_eq!(bench.read("last.read"), saved);
        assert_eq!(bench.read("m/data/app/dump.rdb"), saved);
    }
}

fn with_seeded_media() -> Bench {
    let bench = one_service(
        "persist = ['media/']\napply = ['true']\nfiles = [{ path = '.', source = 'app/' }]",
    );
    for name in ["index", "media/logo", "media/old"] {
        bench.file(&format!("app/{name}"), "1");
    }
    bench.grid(&["push", "--all"]).exits(0);
    bench.file("m/current/services/app/media/upload", "mine");
    bench
}

#[test]
fn a_deletion_below_persist_is_reported_as_not_arriving() {
    let bench = with_seeded_media();
    bench.file("app/media/logo", "2");
    std::fs::remove_file(bench.path("app/media/old")).unwrap();
    for command in [&["diff"][..], &["plan"], &["push", "--behind"]] {
        bench
            .grid(command)
            .exits(0)
            .prints("the deletion of media/old of app will not arrive");
    }
    assert_eq!(bench.read("m/current/services/app/media/logo"), "2");
    assert_eq!(bench.read("m/current/services/app/media/old"), "1");
}

#[test]
fn a_path_that_leaves_persist_is_planned_and_leaves_no_drift() {
    let bench = with_seeded_media();
    bench.edit("persist = ['media/']", "");
    bench
        .grid(&["plan"])
        .exits(0)
        .prints("files in media/ would leave `persist`")
        .prints("restart app");
    bench
        .grid(&["push", "--behind", "--accept-data", "app"])
        .exits(0);
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    assert!(!bench.path("m/current/services/app/media").is_symlink());
    assert_eq!(bench.read("m/data/app/media/upload"), "mine");
}

#[test]
fn an_export_replaces_only_an_earlier_one_of_its_store() {
    let bench = one_service("");
    bench.file("env/staging.toml", "nodes.m.root = 's'\n");
    let export = ["store", "export", "backup"];
    for _ in 0..2 {
        bench.grid(&["push", "--all"]).exits(0);
        bench.grid(&export).exits(0);
    }
    let before = std::fs::read(bench.path("backup")).unwrap();
    bench.grid(&["--env", "staging", "push", "--all"]).exits(0);
    bench
        .grid(&["--env", "staging", "store", "export", "backup"])
        .exits(2)
        .prints("export of another or a newer store");
    assert!(std::fs::read(bench.path("backup")).unwrap() == before);
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["store", "export", "newer"]).exits(0);
    bench
        .grid(&["store", "import", "backup", "--force"])
        .exits(0);
    bench.grid(&["store", "export", "newer"]).exits(2);
    bench.grid(&["store", "export", "newer", "--yes"]).exits(0);
}

const KEY: &str = "env = { KEY = '{{ secrets.key }}' }\n[secrets.key]\ngenerate = 48";

#[test]
fn a_secret_in_the_output_of_a_build_is_named() {
    let bench = one_service(&format!(
        "build = ['sh', '-c', 'mkdir out; echo \"k=$KEY\" >out/config.js; echo >out/clean']\n{KEY}"
    ));
    let output = bench
        .grid(&["push", "--all"])
        .exits(0)
        .prints("copied a secret into out/config.js")
        .all();
    assert_eq!(output.matches("copied a secret").count(), 1, "{output}");
}

#[test]
fn a_take_over_keeps_the_secrets_of_the_lost_store_and_a_rotation_does_not() {
    // A variable that is exactly the secret would be adopted.
    let bench = one_service(&KEY.replace("'{{", "'base64:{{"));
    let holders = |text: &str| {
        bench
            .everything()
            .iter()
            .filter(|(_, bytes)| bytes == text.as_bytes())
            .count()
    };
    bench.grid(&["push", "--all"]).exits(0);
    let lost = bench.read("m/current/services/app/app.env");
    std::fs::remove_dir_all(bench.path(".grid")).unwrap();
    bench
        .grid(&["push", "--all", "--take-over"])
        .exits(0)
        .prints("cannot reproduce");
    let own = bench.read("m/current/services/app/app.env");
    bench.grid(&["rotate", "--secret", "key"]).exits(0);
    bench.grid(&["push", "--all", "--take-over"]).exits(0);
    assert_eq!((holders(&lost), holders(&own)), (1, 0));
}

#[test]
fn commands_before_the_activation_cannot_change_the_running_files() {
    for key in ["setup", "test", "migrate"] {
        for changes_files in [false, true] {
            let bench = one_service(&format!(
                "files = [{{ path = 'shared', content = 'old' }}, {{ path = 'v', content = '1' }}]\npersist = ['data/']\n{key} = ['true']"
            ));
            bench.grid(&["push", "--all"]).exits(0);
            bench.edit(
                "['true']",
                "['sh', '-c', 'echo new >>shared; touch stray data/kept; false']",
            );
            if changes_files {
                bench.edit("'1'", "'2'");
            }
            bench.grid(&["push", "--behind"]).exits(4);
            assert_eq!(bench.read("m/current/services/app/shared"), "old", "{key}");
            assert!(
                !bench.path("m/current/services/app/stray").exists(),
                "{key}"
            );
            assert_eq!(bench.path("m/data/app/data/kept").exists(), key != "setup");
        }
    }
}

#[test]
fn a_path_that_stays_for_a_rollback_leaves_no_machine_behind() {
    let bench = one_service(
        "persist = ['uploads/']\napply = ['true']\nfiles = [{ path = 'version', content = 'v1' }]",
    );
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("'v1'", "'v2'");
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("['uploads/']", "['media/']");
    bench.grid(&["rollback", "app"]).exits(0);
    let push = bench.grid(&["push", "--all"]).exits(0);
    push.prints("until its rollback ends");
    bench.grid(&["status", "--exit-code"]).exits(0);
    bench.edit("'v2'", "'v3'");
    bench.grid(&["status", "--exit-code"]).exits(6);
}
