//! `dependencies`, and builds that keep a cache. The bed `dependencies` has real package managers.

use std::os::unix::fs::PermissionsExt as _;

use crate::support::{Bench, one_service};

const DIRECTORY: &str = "m/current/services/app";

/// The installer copies `list` to `vendor`, and logs its run. It is killed while the file `interrupt` exists.
fn with_installer() -> Bench {
    let bench = one_service("");
    let installer = format!(
        "echo $FLAVOUR >>{0}/log; mkdir vendor; ! test -e {0}/interrupt || kill -9 $$; cat $(cat list) >vendor/lib",
        bench.mesh.display()
    );
    bench.edit(
        "node = \"m\"",
        &format!(
            "node = \"m\"\nfiles = [{{ path = '.', source = 'app/' }}]\nenv.MODE = 'one'\ncheck = ['test', '-s', 'vendor/lib']\nlimits.check = '1s'\n\
             dependencies = {{ inputs = ['list'], output = 'vendor', env.FLAVOUR = 'plain', build = ['sh', '-ec', '{installer}'] }}"
        ),
    );
    bench.file("app/list", "list");
    bench.file("app/code", "v1");
    bench
}

fn push(bench: &Bench) -> usize {
    bench.grid(&["push", "m"]).exits(0);
    bench.read("log").lines().count()
}

fn builds(bench: &Bench) -> usize {
    let entries = std::fs::read_dir(bench.path("m/dependencies")).unwrap();
    entries
        .filter(|entry| entry.as_ref().unwrap().file_type().unwrap().is_dir())
        .count()
}

#[test]
fn only_a_change_of_the_key_runs_the_installer() {
    let bench = with_installer();
    assert_eq!(push(&bench), 1);
    bench.file("app/code", "v2");
    assert_eq!(push(&bench), 1);
    bench.edit("'one'", "'two'");
    assert_eq!(push(&bench), 1);
    bench.file("app/list", "list list");
    assert_eq!(push(&bench), 2);
    assert_eq!(
        bench.read(&format!("{DIRECTORY}/vendor/lib")),
        "list listlist list"
    );
    bench.grid(&["rollback", "app"]).exits(0);
    assert_eq!(bench.read(&format!("{DIRECTORY}/vendor/lib")), "list");
    bench.grid(&["rollback", "app", "--end"]).exits(0);
    bench.edit("'plain'", "'other'");
    assert_eq!(push(&bench), 3);
    assert_eq!(bench.read("log"), "plain\nplain\nother\n");
    let before = bench
        .path(&format!("{DIRECTORY}/vendor"))
        .canonicalize()
        .unwrap();
    bench.edit("output =", "revision = 2, output =");
    assert_eq!(push(&bench), 4);
    assert_ne!(
        bench
            .path(&format!("{DIRECTORY}/vendor"))
            .canonicalize()
            .unwrap(),
        before
    );
    // Those of the running version and of the one before it.
    assert_eq!(builds(&bench), 2);
    assert_eq!(
        before.join("lib").metadata().unwrap().permissions().mode() & 0o222,
        0
    );
}

#[test]
fn a_forgotten_input_fails() {
    let bench = with_installer();
    bench.file("app/list", "code");
    bench
        .grid(&["push", "m"])
        .exits(4)
        .prints("failed at dependencies")
        .prints("code: No such file");
    bench.edit("['list']", "['list', 'typo']");
    assert!(
        bench
            .grid(&["check"])
            .all()
            .contains("the input typo is not among")
    );
}

#[test]
fn an_interrupted_or_deleted_build_is_made_again() {
    slow!();
    let bench = with_installer();
    bench.file("interrupt", "");
    bench.grid(&["push", "m"]).exits(4);
    std::fs::remove_file(bench.path("interrupt")).unwrap();
    assert_eq!((push(&bench), builds(&bench)), (2, 1));
    std::fs::rename(bench.path("m/dependencies"), bench.path("deleted")).unwrap();
    assert_eq!(push(&bench), 3);
    assert_eq!(bench.read(&format!("{DIRECTORY}/vendor/lib")), "list");
}

#[test]
fn a_delivered_output_is_refused() {
    let bench = with_installer();
    bench.file("app/vendor/lib", "from the controller");
    assert!(
        bench
            .grid(&["check"])
            .all()
            .contains("add vendor to `exclude`")
    );
}

#[test]
fn make_does_not_ship_the_objects_of_a_rejected_version() {
    let bench = one_service(
        "files = [{ path = '.', source = 'app/' }]\nbuild = ['make']\ncheck = ['grep', '-q', 'good', 'program']\nlimits.check = '1s'",
    );
    bench.file(
        "app/Makefile",
        "program: $(GRID_CACHE)/object\n\tcp $< $@\n$(GRID_CACHE)/object: source\n\tcp $< $@\n",
    );
    for (source, other, code) in [("good", "1", 0), ("bad", "1", 4), ("good", "2", 0)] {
        bench.file("app/source", source);
        bench.file("app/other", other);
        bench.grid(&["push", "m"]).exits(code);
    }
    assert_eq!(bench.read(&format!("{DIRECTORY}/program")), "good");
}
