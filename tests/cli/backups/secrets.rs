//! Restored data whose generated secret has changed since the backup.

use super::mesh::{RECOVER, lose, save};
use super::with_data;
use crate::support::Bench;

const CHANGED: &str = "the secret key has changed since the backup";

/// Only another service reads the secret `other`.
fn deployed() -> Bench {
    with_data(
        "env.KEY = '{{ secrets.key }}'\n\
         [services.blog]\nnode = 'm'\nenv.KEY = '{{ secrets.other }}'\napply = ['true']\n\
         [secrets.key]\ngenerate = 32\n[secrets.other]\ngenerate = 32",
    )
}

fn rotate(bench: &Bench, secret: &str) {
    bench.grid(&["rotate", "--secret", secret]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
}

#[test]
fn a_restore_names_the_changed_secret_and_the_export_that_has_it() {
    let bench = deployed();
    let key = bench.grid(&[
        "exec",
        "m",
        "--service",
        "app",
        "--",
        "sh",
        "-c",
        "printf %s $KEY >media/key",
    ]);
    key.exits(0);
    let directory = save(&bench, 0);
    let archive = format!("{directory}/app.age");
    let restore = |file: &str| bench.grid(&["restore", "app", file, "--yes"]);
    rotate(&bench, "other");
    restore(&archive).exits(0);

    rotate(&bench, "key");
    super::write(&bench, "m", "second");
    let export = format!("the store export {directory}/store.grid has its former value");
    let output = restore(&archive)
        .exits(4)
        .prints(CHANGED)
        .prints(&export)
        .all();
    assert!(!output.contains("grid push"), "{output}");
    super::assert_data(&bench, "m", "first");
    bench.copy(&archive, "safe/app.age");
    restore("safe/app.age").exits(4).prints(&export);
    bench.file("a/b/app.age", "");
    bench.copy(&archive, "a/b/app.age");
    restore("a/b/app.age").exits(4).prints("no store export");
    lose(&bench, &["m"]);
    bench
        .grid(&RECOVER)
        .exits(4)
        .prints(CHANGED)
        .prints(&export);

    // The manual's way to get the value back.
    bench.file("scratch/mesh.toml", &bench.read("mesh.toml"));
    let scratch = |command: &[&str]| bench.grid(&[&["--mesh", "scratch"], command].concat());
    scratch(&["store", "import", &format!("{directory}/store.grid")]).exits(0);
    scratch(&["compose", "m", "--out", "out", "--show-secrets"]).exits(0);
    let key = bench.read("m/data/app/media/key");
    let has_key = |(path, bytes): &(std::path::PathBuf, Vec<u8>)| {
        path.starts_with(bench.path("out")) && String::from_utf8_lossy(bytes).contains(&key)
    };
    assert!(key.len() == 43 && bench.everything().iter().any(has_key));
    bench.edit(
        "[secrets.key]\ngenerate = 32",
        "[secrets.key]\nstored = true",
    );
    bench
        .grid_reading(key.as_bytes(), &["secret", "set", "key"])
        .exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    restore(&archive).exits(0);
}

#[test]
fn the_archive_of_another_environment_is_not_compared() {
    let bench = deployed();
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    bench.file(
        "env/staging.toml",
        "mesh.name = 'staging'\nnodes.m.root = 's'\nnodes.n.root = 't'\n",
    );
    let staging = |command: &[&str]| bench.grid(&[&["--env", "staging"], command].concat());
    staging(&["push", "--all"]).exits(0);
    staging(&["restore", "app", "app.age", "--yes"]).exits(0);
}

#[test]
fn the_secret_of_a_consumer_is_compared_too() {
    let bench = deployed();
    bench.file("list", "");
    bench.edit("[services.blog]", "provides = { kind = 'custom', port = 1, template = 'list', load = ['true'], check = ['true'] }\n[services.blog]\nconsumes = ['app']");
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    rotate(&bench, "other");
    bench
        .grid(&["restore", "app", "app.age", "--yes"])
        .exits(4)
        .prints("the secret other has changed");
}
