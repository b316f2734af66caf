//! Secrets declared with `generate`.

use crate::support::{Bench, one_service};

#[test]
fn a_secret_is_minted_once_and_changes_only_by_rotation() {
    let bench = one_service(
        "files = [{ path = 'key', template = 'key.j2' }]\napply = ['cat', 'key']\n[secrets.app-key]\ngenerate = 32",
    );
    bench.file("key.j2", "{{ secrets['app-key'] }}");
    let push = || {
        let output = bench.grid(&["push", "m", "-v"]).exits(0).all();
        let key = bench.read("m/current/services/app/key");
        assert!(
            !output.contains(&key) && !key.contains("minted"),
            "{output}"
        );
        assert!(
            key.chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
        );
        key
    };
    bench.grid(&["status", "--exit-code"]).exits(6);
    bench.grid(&["push", "m", "--dry-run"]).exits(0);
    let first = push();
    assert_eq!(first.len(), 43);
    for (path, bytes) in bench.everything() {
        let has_key = String::from_utf8_lossy(&bytes).contains(&first);
        assert!(!has_key || path.starts_with(bench.path("m")), "{path:?}");
    }
    bench.edit("32", "48");
    assert_eq!(push(), first);
    bench
        .grid(&["rotate", "--secret", "app-key"])
        .exits(0)
        .prints("behind now: m");
    assert_eq!(push().len(), 64);
}

#[test]
fn invalid_generate_settings_and_rotations_are_rejected() {
    let bench = one_service("[secrets.token]\nenv = 'TOKEN'");
    bench
        .grid(&["rotate", "--secret", "token"])
        .exits(2)
        .prints("not declared with `generate`");
    bench
        .grid(&["rotate", "--secret", "tokn"])
        .exits(2)
        .prints("did you mean token?");
    bench.edit("env =", "generate = 0\nenv =");
    bench.grid(&["check"]).exits(3).prints("exactly one of");
    bench.edit("env = 'TOKEN'", "");
    bench.grid(&["check"]).exits(3).prints("from 16 to 1024");
}

#[test]
fn a_take_over_adopts_a_secret_that_its_store_has_never_delivered() {
    let bench = one_service(
        "env = { KEY = '{{ secrets.key }}', SALT = \"{{secrets['app-salt']}}\" }\n\
         files = [{ path = 'copy', template = 'copy.j2' }]\n\
         [secrets]\nkey.generate = 32\napp-salt.generate = 16",
    );
    bench.file("copy.j2", "{{ secrets.key }}");
    let delivered =
        || ["app.env", "copy"].map(|file| bench.read(&format!("m/current/services/app/{file}")));
    bench.grid(&["push", "--all"]).exits(0);
    let first = delivered();
    std::fs::remove_dir_all(bench.path(".grid")).unwrap();

    // This push mints other values before the fence refuses it.
    assert_ne!(bench.grid(&["push", "--all"]).code(), 0);
    let preview = bench
        .grid(&["push", "--all", "--take-over", "--dry-run"])
        .all();
    assert!(preview.contains("unless a machine has it"), "{preview}");
    let take_over = bench.grid(&["push", "--all", "--take-over", "-v"]).exits(0);
    let output = take_over.prints("`grid rotate --secret app-salt`").all();
    assert!(
        !output.contains(&first[1]) && !output.contains("this store's value"),
        "{output}"
    );
    assert_eq!(delivered(), first);
    bench.grid(&["status", "--exit-code"]).exits(0);

    bench.grid(&["rotate", "--secret", "key"]).exits(0);
    let output = bench.grid(&["push", "--all", "--take-over"]).exits(0).all();
    assert!(!output.contains("adopted"), "{output}");
    assert_ne!(delivered()[1], first[1]);
}

const KEY: &str = "env.KEY = '{{ secrets.key }}'\n[secrets]\nkey.generate = 32\n";

fn key_on(bench: &Bench, root: &str) -> String {
    bench.read(&format!("{root}/current/services/app/app.env"))
}

#[test]
fn a_take_over_adopts_neither_a_literal_nor_from_its_own_release_nor_after_a_rotation() {
    for (earlier, loses_store, rotates) in [
        ("'changeme'", true, false),
        ("'{{ secrets.old }}'", false, false),
        ("'{{ secrets.old }}'", true, true),
    ] {
        let bench = one_service(&format!(
            "env.KEY = {earlier}\n[secrets]\nold.generate = 32\n"
        ));
        bench.grid(&["push", "--all"]).exits(0);
        let before = key_on(&bench, "m");
        bench.edit(earlier, "'{{ secrets.key }}'");
        bench.edit("old.generate", "key.generate");
        if loses_store {
            std::fs::remove_dir_all(bench.path(".grid")).unwrap();
        }
        if rotates {
            bench.grid(&["push", "--all"]).exits(8);
            bench.grid(&["rotate", "--secret", "key"]).exits(0);
        }
        bench.grid(&["push", "--all", "--take-over"]).exits(0);
        assert_ne!(key_on(&bench, "m"), before, "{earlier}");
    }
}

#[test]
fn a_secret_is_adopted_until_it_has_reached_all_its_readers() {
    let bench = one_service(&format!("{KEY}[nodes.n]\ncourier = 'local'\nroot = 'n'\n"));
    bench.edit("node = \"m\"", "nodes = ['m', 'n']");
    bench.grid(&["push", "--all"]).exits(0);
    let first = key_on(&bench, "n");
    for lost in [".grid", "m"] {
        std::fs::remove_dir_all(bench.path(lost)).unwrap();
    }
    bench.grid(&["push", "--all"]).exits(8);
    bench.grid(&["push", "--all", "--take-over"]).exits(0);
    assert_eq!(
        [key_on(&bench, "m"), key_on(&bench, "n")],
        [first.clone(), first]
    );

    // A machine that another store has deployed joins a running mesh.
    let running = one_service(KEY);
    running.grid(&["push", "--all"]).exits(0);
    let own = key_on(&running, "m");
    let joined = format!(
        "[nodes.n]\ncourier = 'local'\nroot = {:?}\n",
        bench.path("n")
    );
    running.file("mesh.toml", &(running.read("mesh.toml") + &joined));
    running.edit("node = \"m\"", "nodes = ['m', 'n']");
    running.grid(&["push", "n", "--take-over"]).exits(0);
    assert_eq!(
        [key_on(&running, "m"), key_on(&bench, "n")],
        [own.clone(), own]
    );
}
