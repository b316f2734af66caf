//! The library's entry points honour the keys that `Mesh` lacks.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use camino::Utf8PathBuf;
use grid::Push;
use grid::cli::exit::Exit;
use grid::cli::sources::FsSources;
use grid::compose::sources::Sources as _;
use grid::push::{Event, Verdict};
use grid::store::IdentityError;

use crate::support::Bench;

const MESH: &str = r#"
[mesh]
name = "shop"
[vars]
greeting = "hello"
[nodes]
a = { courier = "local", root = "a" }
b = { courier = "local", root = "b" }
[services.app]
nodes = ["a", "b"]
files = [{ path = "greeting", template = "greeting.j2" }]
migrate = ["sh", "-c", "echo migrated >>'LOG'"]
rollout = { waves = [1] }
"#;

fn bench() -> Bench {
    let bench = Bench::new(MESH);
    bench.edit("LOG", path(&bench, "log").as_str());
    bench.file("greeting.j2", "{{ vars.greeting }}");
    bench
}

fn path(bench: &Bench, path: &str) -> Utf8PathBuf {
    bench.path(path).try_into().unwrap()
}

fn push(bench: &Bench) -> Push {
    Push::new(path(bench, ".")).identity(path(bench, "../config/grid/identity.txt"))
}

#[test]
fn push_applies_variables_migrations_and_waves_and_shares_the_store() {
    let bench = bench();
    let mut rounds = Vec::new();
    let report = push(&bench).run(|event| {
        if let Event::Sending { round, .. } = event {
            rounds.push(*round);
        }
    });
    assert_eq!(report.unwrap().verdict(), Verdict::Done);
    assert_eq!(rounds, [0, 1]);
    assert_eq!(bench.read("log"), "migrated\n");
    assert_eq!(bench.read("b/current/services/app/greeting"), "hello");
    bench.grid(&["status", "--exit-code"]).exits(0);
    bench.grid(&["history"]).prints("push --behind");
}

#[test]
fn push_sends_nothing_to_an_unknown_machine_or_after_a_stop() {
    let bench = bench();
    let unknown = push(&bench).machines(["c"]).run(|_| {});
    assert_eq!(unknown.unwrap_err().exit, Exit::Usage);
    let stopped = push(&bench).stop_on(Arc::new(AtomicBool::new(true)));
    assert_eq!(stopped.run(|_| {}).unwrap().verdict(), Verdict::Interrupted);
    assert!(!bench.path("a/current").exists());
}

#[test]
fn sources_for_a_declaration_carry_all_its_settings() {
    let bench = bench();
    let loaded = grid::mesh::load(&path(&bench, ".")).unwrap();
    let no_identity = Box::new(|| Err(IdentityError::NoHome));
    let sources = FsSources::for_declaration(path(&bench, "."), &loaded, no_identity);
    assert!(Arc::ptr_eq(&sources.policies(), &loaded.policies));
    assert!(Arc::ptr_eq(&sources.variables(), &loaded.variables()));
    assert!(Arc::ptr_eq(&sources.extensions(), &loaded.extensions()));
}
