//! The order of the parts of a backup, and the commands that must not start during a pause.
//! The bed `backups` has a real database, and `running-work` a real job.

use super::interruptions::kill_at;
use super::{SECOND_MACHINE, with_data, wrap};
use crate::support::{Bench, one_service};

const STOP: [&str; 5] = ["backup", "--all", "safe", "--stop", "--yes"];

/// `app` runs on two machines and writes to `rows`, `blog` has no database, and `shop` fails to start again.
/// The file `log` gets a line for each dump: its directory, which for a file is that of its service, and the paused services.
fn deployed() -> Bench {
    let mut bench = one_service(&format!(
        "persist = ['media/']\nconsumes = ['rows']\napply = ['true']\n{SECOND_MACHINE}\n\
         [services.blog]\nnode = 'm'\npersist = ['media/', 'posts.sqlite3', 'var/']\napply = ['true']\n\
         [services.rows]\nnode = 'm'\npersist = ['tables/']\napply = ['true']\n\
         provides = {{ kind = 'custom', port = 1, template = 'list', load = ['true'], check = ['true'] }}\n\
         [services.shop]\nnode = 'm'\npersist = ['media/']\nconsumes = ['rows']\n\
         apply = ['test', '!', '-e', 'media/broken']"
    ));
    bench.file("list", "");
    bench.grid(&["assign", "app", "m", "n"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    bench.file("m/current/services/blog/posts.sqlite3", "rows");
    let script = format!(
        r#"case $1 in -c*) (part=${{PWD#*/data/}}; cd '{}'
echo "$part:" $(find m n -path '*/paused/*' | sed 's,/paused,,' | sort) >>log) ;; esac; exec "$real" "$@""#,
        bench.path("").display()
    );
    wrap(&mut bench, "tar", &script);
    bench
}

fn dumps(bench: &Bench) -> Vec<String> {
    let mut lines: Vec<_> = bench.read("log").lines().map(str::to_owned).collect();
    bench.file("log", "");
    lines.dedup();
    lines
}

#[track_caller]
fn assert_nothing_is_paused(bench: &Bench) {
    for mark in ["m/paused/app", "n/paused/app", "m/paused/shop"] {
        assert!(!bench.path(mark).exists(), "{mark}");
    }
}

#[test]
fn databases_come_first_and_their_writers_stay_stopped_until_their_files_are_saved() {
    let bench = deployed();
    bench.grid(&["backup", "--all", "safe"]).exits(0);
    assert_eq!(
        dumps(&bench),
        [
            "rows/tables:",
            "app/media:",
            "blog:",
            "blog/var:",
            "blog/media:",
            "shop/media:"
        ]
    );

    bench.file("m/data/shop/media/broken", "");
    bench
        .grid(&STOP)
        .exits(4)
        .prints("shop failed to start again on m");
    assert_eq!(
        dumps(&bench),
        [
            "rows/tables: m/app m/rows m/shop n/app",
            "app/media: m/app m/shop n/app",
            "shop/media: m/shop",
            "blog: m/blog",
            "blog/var: m/blog",
            "blog/media: m/blog"
        ]
    );
    assert_nothing_is_paused(&bench);
}

#[test]
fn the_writers_start_again_after_a_failed_dump_or_a_killed_backup() {
    let mut bench = deployed();
    kill_at(&bench, &STOP, "shutting the writers of rows");
    assert!(bench.path("n/paused/app").exists() && bench.path("m/paused/shop").exists());
    bench.grid(&["push", "--behind"]).exits(0);
    assert_nothing_is_paused(&bench);

    let script = r#"case $PWD in */rows/*) exit 2 ;; esac; exec "$real" "$@""#;
    wrap(&mut bench, "tar", script);
    bench
        .grid(&STOP)
        .exits(4)
        .prints("tables/ on m is left out")
        .prints("backed up media/ on m, media/ on n");
    assert_nothing_is_paused(&bench);
}

#[test]
fn no_command_starts_during_a_pause_or_on_a_retired_copy() {
    let bench = with_data("");
    let write = ["--", "touch", "media/invoice"];
    for phase in ["verifying", "retiring"] {
        kill_at(&bench, &["move", "app", "n", "--yes"], phase);
        for command in [
            &["run", "app", "--node", "m"][..],
            &["exec", "m", "--service", "app"],
        ] {
            bench
                .grid(&[command, &write].concat())
                .exits(4)
                .prints("has paused app");
        }
        bench.grid(&["exec", "m", "--", "true"]).exits(0);
    }
    assert!(!bench.path("m/data/app/media/invoice").exists());
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&[&["run", "app"][..], &write].concat()).exits(0);
    assert!(bench.path("n/data/app/media/invoice").exists());
}
