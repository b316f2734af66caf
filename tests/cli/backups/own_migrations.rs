//! Each machine migrates the data that it has in `persist`.

use crate::support::{Bench, one_service};

/// Version 1 on `m` and `n`. A migration appends its version to `db/schema`, and the start needs that.
fn deployed() -> Bench {
    let machines =
        ["added", "n"].map(|name| format!("[nodes.{name}]\ncourier = 'local'\nroot = '{name}'\n"));
    let bench = one_service(&format!(
        "persist = ['db/']\nfiles = [{{ path = 'version', content = 'v1' }}]\n\
         migrate = ['sh', '-c', 'test ! -e db/broken && cat version >>db/schema']\n\
         apply = ['grep', '-qf', 'version', 'db/schema']\n{}",
        machines.concat()
    ));
    bench.grid(&["assign", "app", "m", "n"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

fn schemas(bench: &Bench) -> [String; 2] {
    ["m", "n"].map(|root| bench.read(&format!("{root}/data/app/db/schema")))
}

#[test]
fn a_version_and_a_repeated_migration_reach_each_machine_and_a_rollback_none() {
    let bench = deployed();
    assert_eq!(schemas(&bench), ["v1", "v1"]);
    bench.edit("'v1'", "'v2'");
    let plan = bench.grid(&["plan"]).exits(0).all();
    assert_eq!(plan.matches("migrate app").count(), 2, "{plan}");
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(schemas(&bench), ["v1v2", "v1v2"]);
    bench
        .grid(&["push", "--behind", "--migrate", "app"])
        .exits(0);
    assert_eq!(schemas(&bench), ["v1v2v2", "v1v2v2"]);
    bench.grid(&["rollback", "app"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(schemas(&bench), ["v1v2v2", "v1v2v2"]);
}

#[test]
fn a_failure_halts_the_rollout_and_a_machine_on_hold_catches_up() {
    let bench = deployed();
    bench.file("n/data/app/db/broken", "");
    bench.edit("'v1'", "'v2'");
    bench.grid(&["push", "--all"]).exits(4).prints("--resume");
    assert_eq!(bench.read("n/current/services/app/version"), "v1");
    std::fs::remove_file(bench.path("n/data/app/db/broken")).unwrap();
    bench.grid(&["push", "--resume"]).exits(0);
    assert_eq!(schemas(&bench), ["v1v2", "v1v2"]);

    bench.edit("root = 'n'", "root = 'n'\nhold = 'repair'");
    bench.edit("'v2'", "'v3'");
    bench.grid(&["push", "--behind"]).exits(0);
    bench.edit("hold = 'repair'", "");
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(schemas(&bench), ["v1v2v3", "v1v2v3"]);
}

#[test]
fn an_added_machine_migrates_before_it_starts_and_moved_data_does_not() {
    let bench = deployed();
    bench.grid(&["assign", "app", "m", "added"]).exits(0);
    bench.grid(&["move", "--yes"]).exits(0);
    assert_eq!(bench.read("added/data/app/db/schema"), "v1");

    std::fs::remove_dir_all(bench.path("n/data/app")).unwrap();
    bench.file("n/data/app/db/broken", "");
    bench.grid(&["assign", "app", "m", "n", "added"]).exits(0);
    for _ in 0..2 {
        bench.grid(&["push", "--behind"]).exits(4);
        assert!(!bench.path("n/current/services/app").exists());
    }
    std::fs::remove_file(bench.path("n/data/app/db/broken")).unwrap();
    bench.grid(&["push", "--resume"]).exits(0);
    assert_eq!(schemas(&bench), ["v1", "v1"]);
    bench.grid(&["status", "--exit-code"]).exits(0);
}
