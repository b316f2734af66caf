//! Failures of a restore or a recovery.

use super::{Case, after, nothing};
use crate::cli::backups::wrap;
use crate::support::{Bench, one_service};

const RECOVER: &[&str] = &["restore --all backups --yes"];

fn with_upload() -> Bench {
    let bench = one_service(
        "persist = ['media/']\nfiles = [{ path = 'v', content = 'v1' }]\nmigrate = ['true']\napply = ['true']",
    );
    let bench = after(bench, &["push --all"]);
    bench.file("m/current/services/app/media/upload", "mine");
    bench
}

fn lost_after_backup(directories: &[&str]) -> Bench {
    let bench = after(with_upload(), &["backup --all backups"]);
    for directory in directories {
        std::fs::remove_dir_all(bench.path(directory)).unwrap();
    }
    bench
}

pub(super) const CASES: &[Case] = &[
    Case {
        name: "a restore lacks a migration",
        arrange: || {
            let bench = after(with_upload(), &["backup app file"]);
            bench.edit("'v1'", "'v2'");
            after(bench, &["push --all"])
        },
        reported_by: &["restore app file --yes"],
        repair: nothing,
    },
    Case {
        name: "a restore of the mesh fails",
        arrange: || {
            let mut bench = lost_after_backup(&["m"]);
            wrap(&mut bench, "tar", "exit 2");
            bench
        },
        reported_by: RECOVER,
        repair: |bench, _| std::fs::remove_file(bench.path("bin/tar")).unwrap(),
    },
    Case {
        name: "a restore of the mesh finds another store",
        arrange: || after(lost_after_backup(&["m", ".grid"]), &["push --all"]),
        reported_by: RECOVER,
        repair: nothing,
    },
];
