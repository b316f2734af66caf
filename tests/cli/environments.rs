//! `--env` and `env/NAME.toml`.

use crate::support::{Bench, Seen, one_service};

fn with_staging() -> Bench {
    let bench = one_service(
        "files = [{ path = 'conf', template = 'conf.j2' }]\n[vars]\nport = 80\nname = 'shop'\n[secrets.key]\ngenerate = 32",
    );
    bench.file(
        "mesh.d/spare.toml",
        "[nodes.spare]\ncourier = 'local'\nroot = 'spare'\nhold = 'repair'",
    );
    bench.file(
        "conf.j2",
        "{{ vars.name }}:{{ vars.port }} {{ secrets.key }}",
    );
    bench.file(
        "env/staging.toml",
        "# Staging\n[vars]\nport = 81\n[nodes.m]\nroot = 's'",
    );
    bench
}

fn staging(bench: &Bench, arguments: &[&str]) -> Seen {
    bench.grid(&[&["--env", "staging"], arguments].concat())
}

#[test]
fn each_environment_has_its_own_values_and_store() {
    for store in ["", "../store"] {
        let bench = with_staging();
        let grid = |arguments: &[&str]| bench.grid_with(("GRID_STORE", store), arguments);
        grid(&["push", "m", "--env", "staging"]).exits(0);
        grid(&["status", "m", "--exit-code"]).exits(6);
        grid(&["push", "m"]).exits(0);
        grid(&["diff", "m", "--exit-code", "--env=staging"]).exits(0);
        let [base, staged] =
            ["m", "s"].map(|root| bench.read(&format!("{root}/current/services/app/conf")));
        assert_ne!(
            base.strip_prefix("shop:80 ").unwrap(),
            staged.strip_prefix("shop:81 ").unwrap()
        );
    }
}

#[test]
fn an_inherited_machine_is_fenced() {
    let bench = with_staging();
    bench.grid(&["push", "m"]).exits(0);
    bench.file("env/staging.toml", "");
    staging(&bench, &["push", "m"]).exits(8);
}

#[test]
fn an_unknown_environment_is_refused_by_name() {
    let bench = with_staging();
    for command in [&["push", "m"][..], &["history"], &["unlock"], &["check"]] {
        bench
            .grid_with(("GRID_ENV", "stagin"), command)
            .exits(3)
            .prints("unknown environment stagin")
            .prints("did you mean staging?");
    }
    for invalid in ["../mesh", ""] {
        bench
            .grid(&["--env", invalid, "push", "m"])
            .exits(2)
            .prints("invalid environment");
    }
    assert!(!bench.path(".grid").exists() && !bench.path("m").exists());
    bench.grid_with(("GRID_ENV", ""), &["check"]).exits(0);
}

#[test]
fn an_overlay_removes_entries_and_replaces_alternative_keys() {
    let bench = with_staging();
    bench.file("env/staging.toml", "nodes.spare = false\nservices.app.nodes = ['m']\nsecrets.key.command = ['echo', 'x']\nvars.port = false");
    staging(&bench, &["check"]).exits(0).prints("1 machine");
}

#[test]
fn errors_point_to_the_file_that_has_the_value() {
    let bench = with_staging();
    bench.edit("[nodes.m]", "[nodes.m]\nusr = 'x'");
    bench.file(
        "env/staging.toml",
        "[nodes.m]\nport = 'x'\ntags = [1]\n[nodes.spare]\nroots = 1",
    );
    let mut output = staging(&bench, &["check"]).exits(3);
    for place in [
        "mesh.toml:4",
        "staging.toml:2",
        "staging.toml:3",
        "staging.toml:5",
    ] {
        output = output.prints(place);
    }
}

#[test]
fn commands_edit_only_the_environment() {
    let bench = with_staging();
    let base = || ["mesh.toml", "mesh.d/spare.toml"].map(|file| bench.read(file));
    let before = base();
    for (command, written) in [
        (&["unassign", "app"][..], "[services.app]\nnodes = []"),
        (&["assign", "app", "spare"], "node = \"spare\""),
        (&["hold", "spare", "test"], "hold = \"test\""),
        (&["unhold", "spare"], "hold = false"),
    ] {
        staging(&bench, command).exits(0).prints(" --env staging`");
        let text = bench.read("env/staging.toml");
        assert!(
            text.starts_with("# Staging") && text.contains(written),
            "{text}"
        );
    }
    assert_eq!(base(), before);
    bench.grid(&["unhold", "spare"]).exits(0);
    staging(&bench, &["check"]).exits(0);
}
