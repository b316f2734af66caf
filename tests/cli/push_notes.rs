//! The warnings, lint notes and hints that accompany a push.

use crate::support::{all_current, three_machines};

#[test]
fn a_failed_push_folds_lint_notes_and_ends_with_the_failure() {
    require!("script");
    let bench = three_machines();
    let mut mesh =
        bench.read("mesh.toml") + "\n[services.web]\nnode = \"cygnus\"\napply = [\"false\"]\n";
    for n in 0..54 {
        bench.file(&format!("{n}.j2"), "text");
        mesh += &format!("[[services.web.files]]\npath = \"{n}\"\nsource = \"{n}.j2\"\n");
    }
    bench.file("mesh.toml", &mesh);
    let output = bench.on_a_terminal(400, "maria", &["push", "cygnus"]);
    // Before the first send, and in the summary.
    assert_eq!(output.matches("to render it").count(), 2, "{output}");
    let (_, end) = output.rsplit_once("and 53 more").unwrap();
    assert!(end.contains("failed at apply of web"), "{output}");
    assert_eq!(
        bench
            .grid(&["check"])
            .stderr()
            .matches("to render it")
            .count(),
        54
    );
}

#[test]
fn failed_check_is_not_blamed_on_provider_address() {
    let bench = all_current();
    bench.file("login.sh", "echo disk full; exit 1\n");
    bench.edit(
        "[services.billing]\n",
        "[services.billing]\nlimits = { check = \"1s\" }\n",
    );
    let seen = bench.grid(&["push", "borealis"]).exits(4);
    assert!(seen.stdout().contains("disk full"), "{}", seen.all());
    for guess in ["`address`", "`password`", "?"] {
        assert!(!seen.stderr().contains(guess), "{}", seen.all());
    }
}
