//! Stores and exports that belong to another mesh or environment.

use super::contract::{Fixture, says};
use crate::support::one_service;
use grid::testing::types::crypto::generate_age_key;

const KEY: &str = "m/current/services/app/key";

/// A mesh with a generated secret, whose staging environment has the same names but another root.
pub fn with_secret() -> Fixture {
    let bench = one_service(
        "files = [{ path = 'key', template = 'key.j2' }]\n[secrets.session]\ngenerate = 32",
    );
    bench.file("key.j2", "{{ secrets.session }}");
    bench.file("env/staging.toml", "nodes.m.root = 's'");
    Fixture { bench, url: None }
}

#[test]
fn an_export_of_another_environment_is_refused_even_with_force() {
    let f = with_secret();
    f.grid("push --all").exits(0);
    f.grid("store export production").exits(0);
    let refusal = "the export belongs to the base declaration of mesh shop, not to environment staging of mesh shop";
    says(f.grid("--env staging store import production"), 8, refusal);
    f.grid("--env staging push --all").exits(0);
    says(
        f.grid("--env staging store import production --force"),
        8,
        refusal,
    );
    f.grid("--env staging status --exit-code").exits(0);
    assert_ne!(f.bench.read(KEY), f.bench.read(&format!("s{}", &KEY[1..])));

    f.grid("--env staging store export staging").exits(0);
    f.bench.file("mesh.d/broken.toml", "[nodes");
    says(
        f.grid("store import staging --force"),
        8,
        "belongs to environment staging",
    );
    f.grid("--env staging store import staging").exits(0);
}

#[test]
fn every_command_refuses_the_store_of_another_environment() {
    let f = with_secret();
    f.grid("push --all").exits(0);
    f.grid("store export production").exits(0);
    f.grid("--env staging push --all").exits(0);
    for line in [
        "push --all",
        "push --all --take-over",
        "plan",
        "status",
        "rotate --secret session",
        "history",
        "unlock",
        "store check",
        "store compact",
        "store export backup",
        "store migrate ../elsewhere",
        "store import production --force",
    ] {
        let seen = f.with(&[("GRID_STORE", ".grid/environments/staging")], line);
        says(seen, 8, "it belongs to environment staging of mesh shop");
    }
    f.grid("--env staging status --exit-code").exits(0);
}

#[test]
fn another_mesh_can_neither_use_a_store_nor_change_its_recipients() {
    let f = with_secret();
    f.grid("push --all").exits(0);
    f.grid("store export backup").exits(0);
    let declaration = f.bench.read("mesh.toml");
    let key = generate_age_key().to_public();
    f.bench.edit(
        "name = \"shop\"",
        &format!("name = 'blog'\nrecipients = [{{ name = 'eve', key = '{key}' }}]"),
    );
    for line in ["store check", "store export other", "store import backup"] {
        says(
            f.grid(line),
            8,
            "of mesh shop, not to the base declaration of mesh blog",
        );
    }
    says(f.grid("push --all"), 3, "the mesh was renamed");
    f.grid("rotate --secret session").exits(0);
    assert_eq!(f.reader().profile().unwrap().recipients.len(), 1);

    f.bench.edit("[nodes.m]", "[nodes.n]");
    f.bench.edit("node = \"m\"", "node = 'n'");
    for line in ["status", "rotate --secret session"] {
        says(f.grid(line), 8, "of mesh shop");
    }
    f.bench.file("mesh.toml", &declaration);
    f.grid("store check").exits(0);
}

#[test]
fn a_renamed_environment_adopts_its_store_or_export() {
    let f = with_secret();
    f.grid("--env staging push --all").exits(0);
    f.grid("--env staging store export backup").exits(0);
    for name in ["qa", "test"] {
        f.bench
            .copy("env/staging.toml", &format!("env/{name}.toml"));
    }
    f.bench
        .copy(".grid/environments/staging", ".grid/environments/qa");
    says(f.grid("--env qa status"), 8, "`grid store adopt --env qa`");
    f.grid("--env qa store adopt").exits(0);
    f.grid("--env qa status --exit-code").exits(0);
    says(f.grid("--env test store import backup"), 8, "add `--adopt`");
    f.grid("--env test store import backup --adopt").exits(0);
    f.grid("--env test status --exit-code").exits(0);
}
