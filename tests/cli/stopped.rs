//! The declaration of `stopped`. The bed `queues` stops a real worker.

use crate::support::Bench;

const PROCESSES: &str = "run.web = ['serve']\nrun.worker = ['work']\n\
                         run.cleanup = { command = ['clean'], schedule = 'daily' }";

fn declare(keys: &str) -> Bench {
    let bench = Bench::bare();
    let head = "mesh.name = 'shop'\n[nodes.box]\n[services.app]\nnode = 'box'";
    bench.file("mesh.toml", &format!("{head}\n{keys}\n"));
    bench
}

#[test]
fn an_unknown_name_is_an_error() {
    for (processes, name, hint) in [
        (PROCESSES, "wroker", "did you mean \"worker\"?"),
        (PROCESSES, "mailer", "its `run` has cleanup, web"),
        ("units = ['nginx']", "nginx", "only the entries of `run`"),
    ] {
        declare(&format!("{processes}\nstopped = ['{name}']"))
            .grid(&["check"])
            .exits(3)
            .prints(&format!("app has no process {name}"))
            .prints(hint);
    }
}

#[test]
fn a_process_with_clients_cannot_be_stopped() {
    for (keys, message) in [
        (
            "web = { domains = ['shop.example'], https = false }",
            "`grid maintenance app on`",
        ),
        (
            "provides = { kind = 'custom', port = 7700 }",
            "`provides` needs it",
        ),
        (
            "image = { name = 'registry.example/shop:1', port = 80 }",
            "`image.port` needs it",
        ),
    ] {
        let bench = declare(&format!("{PROCESSES}\n{keys}\nstopped = ['web']"));
        bench.grid(&["check"]).exits(3).prints(message);
        bench.edit("['web']", "['worker', 'cleanup']");
        bench.grid(&["check"]).exits(0);
    }
}

#[test]
fn a_provider_keeps_the_daemon_that_may_be_its_server() {
    let callee = "provides = { kind = 'custom', port = 7700 }\nrun.indexer = ['index']";
    let packaged = "provides.kind = 'postgresql'\npackages = ['postgresql']";
    for (provider, keys, code) in [
        (callee, "run.api = ['api']\nstopped = ['indexer']", 0),
        (callee, "run.api = ['api']\nstopped = ['api', 'indexer']", 3),
        (
            callee,
            "run.api = { command = ['api'], socket = 7700 }\nstopped = ['api']",
            3,
        ),
        (
            packaged,
            "run.exporter = ['export']\nstopped = ['exporter']",
            0,
        ),
    ] {
        declare(&format!("{provider}\n{keys}"))
            .grid(&["check"])
            .exits(code);
    }
}

#[test]
fn a_release_has_no_unit_of_a_stopped_daemon_and_no_timer_of_a_stopped_schedule() {
    let bench = declare(&format!("{PROCESSES}\nstopped = ['worker', 'cleanup']"));
    let release = bench.grid(&["compose", "box"]).exits(0).all();
    for (unit, is_present) in [
        ("web.service", true),
        ("worker.service", false),
        ("cleanup.service", true),
        ("cleanup.timer", false),
    ] {
        assert_eq!(release.contains(unit), is_present, "{unit}: {release}");
    }
}

#[test]
fn a_stopped_singleton_is_not_reported_as_missing() {
    let bench =
        declare("run.beat = { command = ['beat'], everywhere = false }\nstopped = ['beat']");
    let plan = bench.grid(&["plan"]).exits(0).all();
    assert!(!plan.contains("warning"), "{plan}");
}

#[test]
fn the_error_of_grid_stop_names_the_key() {
    declare(PROCESSES)
        .grid(&["stop", "app"])
        .exits(2)
        .prints("`stopped = [")
        .prints("docs/tasks/maintenance.md");
}
