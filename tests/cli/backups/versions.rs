//! Restored data that another version has migrated.

use super::mesh::lose;
use super::{SECOND_MACHINE, json};
use crate::support::{Bench, one_service};

const RESTORE: [&str; 4] = ["restore", "app", "app.age", "--yes"];
const MISMATCH: &str = "the schema may not match the code of app";

/// Version 1 on two machines. The file `log` gets a line for each migration and start.
pub(super) fn deployed() -> Bench {
    let bench = one_service(&format!(
        "persist = ['db/']\nfiles = [{{ path = 'version', content = 'v1' }}]\n\
         migrate = ['sh', '-c', 'test ! -e LOG.broken && echo migrate $(cat version) >>LOG']\n\
         apply = ['sh', '-c', 'touch db/rows; echo start $(cat version) >>LOG']\n{SECOND_MACHINE}"
    ));
    bench.file(
        "mesh.toml",
        &bench
            .read("mesh.toml")
            .replace("LOG", bench.path("log").to_str().unwrap()),
    );
    bench.grid(&["assign", "app", "m", "n"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

pub(super) fn upgrade(bench: &Bench, from: &str, to: &str) {
    bench.edit(&format!("'{from}'"), &format!("'{to}'"));
    bench.grid(&["push", "--all"]).exits(0);
    bench.file("log", "");
}

#[test]
fn an_older_backup_is_named_until_a_migration_or_a_rollback() {
    let bench = deployed();
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    bench.grid(&RESTORE).exits(0);
    upgrade(&bench, "v1", "v2");
    for command in [
        &RESTORE[..],
        &["push", "--all"],
        &["push", "--behind"],
        &["plan"],
    ] {
        bench
            .grid(command)
            .exits(4)
            .prints(MISMATCH)
            .prints("--migrate app")
            .prints("`grid rollback app --to 1`");
    }
    let status = json(
        "status",
        bench.grid(&["status", "--json", "--exit-code"]).exits(6),
    );
    assert_eq!(status["data"][0]["state"], "unmigrated");
    assert!(!bench.read("log").contains("migrate"));

    // A backup of the restored data is as old as that data.
    bench.grid(&["backup", "app", "app.age", "--yes"]).exits(0);
    bench
        .grid(&["push", "--behind", "--migrate", "app"])
        .exits(0);
    assert_eq!(bench.read("log").matches("migrate").count(), 2);
    bench.grid(&RESTORE).exits(4);
    bench.grid(&["rollback", "app"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(bench.read("log").matches("migrate").count(), 2);
    bench.grid(&["rollback", "app", "--end"]).exits(0);
    upgrade(&bench, "v2", "v3");
}

#[test]
fn the_advised_rollback_delivers_the_version_of_the_backup() {
    let bench = deployed();
    upgrade(&bench, "v1", "v2");
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    let follow_advice = || {
        bench
            .grid(&RESTORE)
            .exits(4)
            .prints("`grid rollback app --to 2`");
        bench.grid(&["rollback", "app", "--to", "2"]).exits(0);
        assert_eq!(bench.read("m/current/services/app/version"), "v2");
    };
    // A plain rollback would pass over the undone version, and then stop short of it.
    bench.grid(&["rollback", "app"]).exits(0);
    bench.grid(&["rollback", "app", "--end"]).exits(0);
    upgrade(&bench, "v2", "v3");
    follow_advice();
    bench.grid(&["rollback", "app", "--end"]).exits(0);
    upgrade(&bench, "v3", "v4");
    upgrade(&bench, "v4", "v5");
    follow_advice();
}

#[test]
fn another_environment_compares_the_code() {
    slow!();
    let bench = deployed();
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    bench.file("env/staging.toml", "mesh.name = 'staging'\nnodes.m.root = 's'\nnodes.n.root = 't'\nservices.app.check = ['true']\n");
    let staging = |command: &[&str]| bench.grid(&[&["--env", "staging"], command].concat());
    staging(&["push", "--all"]).exits(0);
    staging(&RESTORE).exits(0);
    bench.edit("'v1'", "'v2'");
    staging(&["push", "--all"]).exits(0);
    // No push of this environment is known to match.
    let output = staging(&RESTORE).exits(4).prints(MISMATCH).all();
    assert!(!output.contains("grid rollback"), "{output}");
}

#[test]
fn an_older_store_starts_no_version_but_the_target() {
    let bench = deployed();
    bench.grid(&["store", "export", "store.grid"]).exits(0);
    upgrade(&bench, "v1", "v2");
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    lose(&bench, &["m", "n", ".grid"]);
    bench.grid(&["store", "import", "store.grid"]).exits(0);
    bench.grid(&["push", "--all"]).exits(4);
    bench.grid(&RESTORE).exits(0);
    bench.file("log.broken", "");
    bench.grid(&["push", "--behind"]).exits(4);
    std::fs::remove_file(bench.path("log.broken")).unwrap();
    bench.grid(&["push", "--resume"]).exits(0);
    assert_eq!(bench.read("log"), "migrate v2\nstart v2\n".repeat(2));
}

#[test]
fn a_recovery_leaves_a_newer_checkout_to_the_next_push() {
    slow!();
    let bench = deployed();
    bench.grid(&["backup", "--all", "safe"]).exits(0);
    upgrade(&bench, "v1", "v2");
    lose(&bench, &["m", "n", ".grid"]);
    bench.grid(&["restore", "--all", "safe", "--yes"]).exits(0);
    assert_eq!(bench.read("log"), "start v1\n".repeat(2));
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(bench.read("log").matches("migrate v2").count(), 2);
}

#[test]
fn a_recovery_with_a_newer_store_causes_no_migration() {
    slow!();
    let bench = deployed();
    bench.grid(&["backup", "--all", "safe"]).exits(0);
    upgrade(&bench, "v1", "v2");
    lose(&bench, &["m", "n"]);
    bench
        .grid(&["restore", "--all", "safe", "--yes"])
        .exits(4)
        .prints(MISMATCH);
    assert!(!bench.read("log").contains("migrate"));
}
