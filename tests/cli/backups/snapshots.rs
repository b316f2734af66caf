//! Machines that return to a snapshot, and clones of their disks.

use super::mesh::lose;
use super::versions::{deployed, upgrade};
use super::{assert_data, with_data, write};
use crate::support::Bench;

#[test]
fn a_machine_that_returned_to_a_snapshot_may_lack_a_migration() {
    let bench = deployed();
    bench.copy("m", "snapshot");
    upgrade(&bench, "v1", "v2");
    bench.copy("snapshot", "m");
    bench.grid(&["push", "m"]).exits(8);
    bench
        .grid(&["backup", "--all", "safe", "--keep", "1"])
        .exits(4)
        .prints("`grid push m --take-over` accepts its data");
    bench
        .grid(&["push", "m", "--take-over"])
        .exits(4)
        .prints("m has returned from push 2 to push 1")
        .prints("--migrate app");
    bench
        .grid(&["status", "--probe", "--exit-code"])
        .exits(6)
        .prints("the schema may not match the code of app");
    bench
        .grid(&["push", "--behind", "--migrate", "app"])
        .exits(0);
    assert!(bench.read("log").contains("migrate v2"));
    bench.grid(&["backup", "--all", "safe"]).exits(0);
}

#[test]
fn a_snapshot_from_after_the_last_migration_needs_none() {
    slow!();
    let bench = deployed();
    bench.copy("m", "snapshot");
    bench.edit("[nodes.n]", "[services.other]\nnode = 'm'\n[nodes.n]");
    bench.grid(&["push", "--all"]).exits(0);
    bench.copy("snapshot", "m");
    bench
        .grid(&["push", "m", "--take-over"])
        .exits(0)
        .prints("m has returned");
}

/// The machine m is declared at a copy of its root, and the original has taken another write.
fn cloned() -> Bench {
    let bench = with_data("");
    bench.copy("m", "clone");
    // A real clone has the same paths.
    for entry in [("media", "media"), ("var/my db", "var%2Fmy db")] {
        let link = bench.path(&format!("clone/current/services/app/{}", entry.0));
        std::fs::remove_file(&link).unwrap();
        std::os::unix::fs::symlink(bench.path(&format!("clone/data/app/{}", entry.1)), link)
            .unwrap();
    }
    write(&bench, "m", "second");
    assert_data(&bench, "clone", "first");
    bench.edit("root = \"m\"", "root = 'clone'");
    bench
}

#[test]
fn a_move_copies_the_later_files_to_a_clone() {
    for pushes_first in [false, true] {
        let bench = cloned();
        bench.grid(&["plan"]).prints("look at the former address");
        if pushes_first {
            bench
                .grid(&["push", "--all"])
                .exits(4)
                .prints("is an outdated copy")
                .prints("`grid move app`");
        }
        bench.grid(&["move", "--yes"]).exits(0);
        assert_data(&bench, "clone", "second");
        assert!(bench.path("m/paused/app").exists());
        bench.grid(&["push", "--all"]).exits(0);
    }
}

#[test]
fn the_original_of_a_clone_is_reported_until_it_is_forgotten() {
    let bench = cloned();
    bench.edit("root = 'clone'", "root = 'clone'\naddress = '127.0.0.9'");
    bench.grid(&["move", "--yes"]).exits(0);
    assert_data(&bench, "clone", "second");
    bench.grid(&["status"]).prints("--left-behind");
    bench
        .grid(&["forget", "m", "--left-behind", "--yes"])
        .exits(0);
    assert!(!bench.grid(&["status"]).all().contains("--left-behind"));
}

#[test]
fn a_clone_is_used_with_a_warning_if_the_original_is_gone() {
    let bench = cloned();
    lose(&bench, &["m"]);
    bench
        .grid(&["push", "--all"])
        .exits(0)
        .prints("is a clone, it may lack the last writes to app");
    assert_data(&bench, "clone", "first");
}

#[test]
fn a_new_address_of_the_same_disk_copies_nothing() {
    let bench = with_data("");
    bench.edit("root = \"m\"", "root = 'm'\naddress = '127.0.0.9'");
    let seen = bench.grid(&["move", "--yes"]).exits(0);
    assert!(
        !seen.all().contains("copying") && !seen.all().contains("clone"),
        "{}",
        seen.all()
    );
    assert_data(&bench, "m", "first");
}
