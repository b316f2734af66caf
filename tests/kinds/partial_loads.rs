//! A load that fails for some accounts, with a custom provider that reports as the built-in kinds do.

use crate::support::Bench;

/// `db` loads every account except those in the file `bad`. `shop` is on another machine and `side` is beside `db`.
fn mesh() -> Bench {
    let bench = Bench::new("");
    let directory = bench.path("");
    let directory = directory.to_str().unwrap();
    bench.file("bad", "");
    bench.file(
        "list.j2",
        "{% for a in accounts %}{{ a.username }}\n{% endfor %}",
    );
    bench.file(
        "load",
        &format!(
            "cd '{directory}'; tee listed | grep -vxFf bad >accounts; echo load >>loads\n\
             echo 'grid-note: the disk is slow'\n\
             ! sed 's/.*/grid-failed: & the account & is broken/' bad | grep .\n"
        ),
    );
    bench.file(
        "mesh.toml",
        &format!(
            r#"[mesh]
name = "prod"
[nodes.atlas]
courier = "local"
root = "machines/atlas"
[nodes.borealis]
courier = "local"
root = "machines/borealis"
[services.db]
node = "atlas"
provides = {{ kind = "custom", port = 1, template = "list.j2", load = ["sh", "{directory}/load"], check = ["cmp", "-", "{directory}/accounts"] }}
[services.shop]
node = "borealis"
consumes = ["db"]
[services.side]
node = "atlas"
consumes = ["db"]
files = [{{ path = "version", content = "one" }}]
"#
        ),
    );
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

fn user(bench: &Bench, node: &str, service: &str) -> String {
    bench.read(&format!(
        "machines/{node}/current/services/{service}/bindings/db/username"
    ))
}

#[test]
fn a_failed_account_waits_while_the_others_finish_their_rotation() {
    let bench = mesh();
    bench.file("bad", "prod.shop.2\n");
    bench.grid(&["rotate", "--all"]).exits(0);
    bench.edit("\"one\"", "\"two\"");
    let output = bench.grid(&["push", "--behind"]).exits(4).all();
    assert!(
        output.contains("the account prod.shop.2 is broken"),
        "{output}"
    );
    assert!(
        output.contains("the release is active") && !output.contains("grid-"),
        "{output}"
    );
    assert_eq!(
        output.matches("db: the disk is slow").count(),
        1,
        "{output}"
    );
    assert_eq!(bench.read("accounts"), "prod.shop.1\nprod.side.2\n");
    assert_eq!(user(&bench, "borealis", "shop"), "prod.shop.1");
    assert_eq!(
        bench.read("machines/atlas/current/services/side/version"),
        "two"
    );
    assert!(!bench.grid(&["status"]).all().contains("uncertain"));

    bench.file("loads", "");
    bench.grid(&["push", "--behind"]).exits(4);
    assert_eq!(bench.read("loads"), "load\n");
    assert_eq!(user(&bench, "borealis", "shop"), "prod.shop.1");

    bench.file("bad", "");
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(bench.read("accounts"), "prod.shop.2\nprod.side.2\n");
    assert_eq!(user(&bench, "borealis", "shop"), "prod.shop.2");
}

#[test]
fn a_failed_account_that_was_loaded_before_blocks_nothing() {
    let bench = mesh();
    bench.file("bad", "prod.side.1\n");
    bench.edit("\"one\"", "\"two\"");
    bench.grid(&["rotate", "db/shop"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(4);
    assert_eq!(user(&bench, "borealis", "shop"), "prod.shop.2");
    assert_eq!(
        bench.read("machines/atlas/current/services/side/version"),
        "two"
    );
}

#[test]
fn a_consumer_beside_its_provider_is_not_given_a_failed_account() {
    let bench = mesh();
    bench.file("bad", "prod.side.2\n");
    bench.grid(&["rotate", "db/side"]).exits(0);
    bench.grid(&["revoke", "db/shop"]).exits(0);
    let output = bench.grid(&["push", "--behind"]).exits(4).all();
    assert!(
        output.contains("the account prod.side.2 is broken"),
        "{output}"
    );
    assert_eq!(user(&bench, "atlas", "side"), "prod.side.1");
    assert_eq!(bench.read("accounts"), "prod.side.1\n");
    assert!(!output.contains("may still be open"), "{output}");

    bench.file("bad", "");
    bench.grid(&["push", "atlas"]).exits(0);
    assert_eq!(bench.read("accounts"), "prod.side.2\n");
}

#[test]
fn a_partial_load_is_not_acknowledged_after_a_lost_receipt() {
    let bench = mesh();
    bench.file("bad", "prod.shop.2\n");
    bench.grid(&["rotate", "db/shop"]).exits(0);
    // The check kills the controller once, after the load.
    let script = format!(
        "cd '{}'; [ ! -e pid ] || {{ kill -KILL $(cat pid); rm pid; }}",
        bench.path("").display()
    );
    bench.edit(
        "files = [",
        &format!("check = [\"sh\", \"-c\", \"{script}\"]\nfiles = ["),
    );
    let mut push = bench.around("sh");
    let grid = env!("CARGO_BIN_EXE_grid");
    push.args(["-c", "echo $$ >pid; exec \"$0\" push --behind", grid]);
    assert_eq!(push.output().unwrap().status.code(), None);
    bench.grid(&["push", "--behind"]).exits(4);
    assert_eq!(user(&bench, "borealis", "shop"), "prod.shop.1");
}

#[test]
fn a_provider_does_not_leave_while_an_account_fails_to_close() {
    let bench = mesh();
    bench.file("bad", "prod.shop.1\n");
    let declaration = bench.read("mesh.toml");
    bench.file(
        "mesh.toml",
        declaration.split("[services.db]").next().unwrap(),
    );
    let output = bench.grid(&["push", "--behind"]).exits(4).all();
    assert!(
        output.contains("the account prod.shop.1 is broken"),
        "{output}"
    );
    assert!(bench.path("machines/atlas/current/services/db").exists());
}

#[test]
fn a_push_names_the_accounts_that_it_could_not_close() {
    let bench = mesh();
    bench.grid(&["revoke", "db/shop"]).exits(0);
    bench.file("load", "exit 1");
    let output = bench.grid(&["push", "--behind"]).exits(4).all();
    assert!(
        output.contains("db/shop (generation 1) may still be open on atlas"),
        "{output}"
    );
}
