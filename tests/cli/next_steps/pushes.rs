//! Failures that a push or `status` reports.

use super::{Case, after, edited, nothing};
use crate::support::{Bench, all_current, kill_a_push_of_cygnus, one_service, with_billing};

const PUSH_AND_STATUS: &[&str] = &["push --all", "status"];

/// Two machines with a service whose `command` fails while the file `broken` exists and its version is 2.
fn failing(command: &str, more: &str, is_deployed: bool) -> Bench {
    let bench = one_service(&format!(
        "{more}\nfiles = [{{ path = 'v', content = '1' }}]\nCOMMAND\n[nodes.n]\ncourier = 'local'\nroot = 'n'"
    ));
    bench.edit("node = \"m\"", "nodes = ['m', 'n']");
    let script = format!(
        "! test -e {} || grep -q 1 {{release}}/v",
        bench.path("broken").display()
    );
    bench.edit("COMMAND", &format!("{command} = ['sh', '-c', '{script}']"));
    let bench = after(bench, if is_deployed { &["push --all"] } else { &[] });
    bench.edit("content = '1'", "content = '2'");
    bench.file("broken", "");
    bench
}

/// A new secret restarts the service, whose `apply` fails while the file `broken` exists.
fn halted_restart() -> Bench {
    let bench = one_service(&format!(
        "{WAVES}\nfiles = [{{ path = 'key', template = 'key.j2' }}]\nAPPLY\n[secrets.key]\ngenerate = 32"
    ));
    let script = format!(
        "! test -e {} || cmp key {}",
        bench.path("broken").display(),
        bench.path("first").display()
    );
    bench.edit("APPLY", &format!("apply = ['sh', '-c', '{script}']"));
    bench.file("key.j2", "{{ secrets.key }}");
    let bench = after(bench, &["push --all", "rotate --secret key"]);
    bench.file("first", &bench.read("m/current/services/app/key"));
    bench.file("broken", "");
    bench
}

fn mend(bench: &Bench, alternative: &str) {
    if !alternative.contains("grid rollback") {
        std::fs::remove_file(bench.path("broken")).unwrap();
    }
}

fn without(path: &str) -> Bench {
    let bench = all_current();
    std::fs::remove_dir_all(bench.path(path)).unwrap();
    bench
}

/// Takes a held machine out of the declaration where the alternative is to forget it.
fn retire_borealis(bench: &Bench, alternative: &str) {
    if alternative.contains("remove it from mesh.toml") {
        let text = bench.read("mesh.toml");
        let (before, rest) = text.split_once("[nodes.borealis]").unwrap();
        let rest = &rest[rest.find("[nodes.cygnus]").unwrap()..];
        bench.file(
            "mesh.toml",
            &format!("{before}{rest}").replace("node = \"borealis\"\n", ""),
        );
    }
}

const WAVES: &str = "rollout = { waves = [1] }";
const CYGNUS: &str = "[nodes.cygnus]\nroot = \"machines/cygnus/grid\"\n";

#[rustfmt::skip]
pub(super) const CASES: &[Case] = &[
    Case {
        name: "data on another machine",
        arrange: || {
            let bench = one_service("persist = ['media/']\napply = ['true']\n[nodes.n]\ncourier = 'local'\nroot = 'n'");
            let bench = after(bench, &["push --all"]);
            bench.file("m/current/services/app/media/upload", "mine");
            after(bench, &["backup app file", "assign app n"])
        },
        reported_by: &["push --all"],
        repair: nothing,
    },
    Case { name: "first rollout fails its test", arrange: || failing("test", WAVES, false), reported_by: &["push --all", "status", "push --behind", "status"], repair: mend },
    Case { name: "first rollout fails its check", arrange: || failing("check", WAVES, false), reported_by: PUSH_AND_STATUS, repair: mend },
    Case { name: "later rollout fails its check", arrange: || failing("check", WAVES, true), reported_by: &["push --all", "status", "push --behind"], repair: mend },
    Case { name: "a restart halts", arrange: halted_restart, reported_by: &["push --all", "status"], repair: mend },
    Case { name: "first migration fails", arrange: || failing("migrate", "", false), reported_by: PUSH_AND_STATUS, repair: mend },
    Case { name: "later migration fails", arrange: || failing("migrate", "", true), reported_by: PUSH_AND_STATUS, repair: mend },
    Case { name: "test fails", arrange: || failing("test", "", false), reported_by: &["push --all --json", "status"], repair: mend },
    Case { name: "apply fails", arrange: || failing("apply", "", true), reported_by: &["push --all", "status", "push n"], repair: mend },
    Case {
        name: "check fails on a current machine",
        arrange: || {
            let bench = failing("check", "", false);
            mend(&bench, "");
            let bench = after(bench, &["push --all"]);
            bench.file("broken", "");
            bench
        },
        reported_by: PUSH_AND_STATUS,
        repair: mend,
    },
    Case {
        name: "a template fails",
        arrange: || {
            let bench = edited("source = \"notice.txt\"", "template = \"notice.txt\"");
            bench.file("notice.txt", "{{ typo }}");
            bench
        },
        reported_by: PUSH_AND_STATUS,
        repair: |bench, _| bench.file("notice.txt", "fixed"),
    },
    Case { name: "rounds run out", arrange: with_billing, reported_by: &["push borealis --max-rounds 0", "status"], repair: nothing },
    Case {
        name: "a push was killed",
        arrange: || {
            let bench = all_current();
            kill_a_push_of_cygnus(&bench);
            bench
        },
        reported_by: &["status"],
        repair: nothing,
    },
    Case { name: "a provider is unassigned", arrange: || after(with_billing(), &["unassign accounts"]), reported_by: &["push --all"], repair: nothing },
    Case { name: "an unassigned provider is in use", arrange: || after(all_current(), &["unassign accounts --yes"]), reported_by: &["status"], repair: nothing },
    Case { name: "an account is revoked", arrange: || after(all_current(), &["revoke accounts/billing --yes"]), reported_by: PUSH_AND_STATUS, repair: nothing },
    Case { name: "a hold keeps an old secret", arrange: || after(all_current(), &["hold borealis repair", "rotate --all"]), reported_by: &["push borealis", "status"], repair: retire_borealis },
    Case { name: "a hold blocks a move", arrange: || after(all_current(), &["hold cygnus repair", "unassign notice", "assign notice atlas"]), reported_by: &["push --behind"], repair: nothing },
    Case { name: "the store is lost", arrange: || without(".grid"), reported_by: &["push cygnus", "status"], repair: nothing },
    Case { name: "a machine is emptied", arrange: || without("machines/cygnus"), reported_by: &["status --probe"], repair: nothing },
    Case {
        name: "the store is an old copy",
        arrange: || {
            let bench = all_current();
            bench.copy(".grid", "old");
            bench.file("notice.txt", "newer");
            let bench = after(bench, &["push cygnus"]);
            bench.copy("old", ".grid");
            bench
        },
        reported_by: &["push cygnus", "status"],
        repair: nothing,
    },
    Case {
        name: "a file has drifted",
        arrange: || {
            let bench = all_current();
            bench.file("machines/cygnus/grid/current/services/notice/notice.txt", "edited");
            bench
        },
        reported_by: &["status --probe"],
        repair: nothing,
    },
    Case {
        name: "a file was set aside",
        arrange: || {
            let bench = all_current();
            bench.file("machines/cygnus/grid/current/services/notice/upload", "data");
            bench.file("notice.txt", "newer");
            after(bench, &["push cygnus --accept-data notice"])
        },
        reported_by: &["status --probe"],
        repair: nothing,
    },
    Case {
        name: "a machine is renamed",
        arrange: || {
            let bench = edited("[nodes.cygnus]", "[nodes.draco]");
            bench.edit("node = \"cygnus\"", "node = \"draco\"");
            bench
        },
        reported_by: &["status", "push draco"],
        repair: nothing,
    },
    Case {
        name: "a machine is undeclared",
        arrange: || {
            let bench = edited(CYGNUS, "");
            bench.edit("node = \"cygnus\"\n", "");
            bench
        },
        reported_by: PUSH_AND_STATUS,
        repair: nothing,
    },
    Case { name: "a root has moved", arrange: || edited("machines/cygnus/grid", "machines/other/grid"), reported_by: &["status", "push cygnus", "status"], repair: nothing },
    Case {
        name: "an earlier `remove` fails",
        arrange: || after(edited("[services.notice]\n", "[services.notice]\nremove = ['false']\n"), &["push cygnus", "unassign notice"]),
        reported_by: &["push cygnus"],
        repair: |bench, alternative| {
            if alternative.starts_with("fix") {
                super::run(bench, "forget cygnus --service notice --yes").exits(0);
            }
        },
    },
    Case {
        name: "`current` is no link",
        arrange: || {
            let bench = all_current();
            std::fs::remove_file(bench.path("machines/cygnus/grid/current")).unwrap();
            bench.file("machines/cygnus/grid/current/file", "");
            bench
        },
        reported_by: &["push cygnus"],
        repair: |bench, _| std::fs::remove_dir_all(bench.path("machines/cygnus/grid/current")).unwrap(),
    },
    Case {
        name: "the mesh is renamed",
        arrange: || edited("name = \"try\"", "name = \"new\""),
        reported_by: &["push --all", "unassign notice"],
        repair: |bench, _| bench.edit("name = \"new\"", "name = \"try\""),
    },
    Case { name: "a history entry is missing", arrange: all_current, reported_by: &["history 99"], repair: nothing },
    Case {
        name: "the identity is missing",
        arrange: || {
            let bench = with_billing();
            std::fs::remove_dir_all(bench.path("../config/grid")).unwrap();
            bench
        },
        reported_by: &["push --all"],
        repair: nothing,
    },
];
