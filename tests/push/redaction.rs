//! Secrets in the output of commands, across each change that grid makes to that output.

use crate::support::{Bench, one_service};

/// The secret is in the file `key` of the service, whose `check` is `check.sh`.
fn with_secret(secret: &str, check: &str) -> Bench {
    let bench = one_service(
        r#"files = [{ path = "key", template = "key.j2" }, { path = "check.sh", source = "check.sh" }]
check = ["sh", "check.sh"]
limits.check = "1s"
[secrets.key]
command = ["cat", "secret"]"#,
    );
    bench.file("key.j2", "{{ secrets.key }}");
    bench.file("secret", secret);
    bench.file("check.sh", check);
    bench
}

/// The secrets of these tests have `Z` in each part, and no other output has that letter after a `q`.
#[track_caller]
fn assert_hidden(output: &str) {
    assert!(output.contains("[redacted]"), "{output}");
    assert!(!output.contains("qZ"), "{output}");
}

#[test]
fn a_secret_with_unprintable_characters_is_redacted_in_the_push_and_in_history() {
    let lines = [
        "qZ1-pasted\u{200e}qZ1-mark",
        "qZ\u{1b}qZ\u{7}qZ\u{202e}qZ",
        "qZ3-before\rqZ3-after",
        "qZ4-before\0qZ4-after",
        "qZ5;\tqZ\u{85}qZ\tqZ",
    ];
    let check =
        "sed 's/.*/refused & today/' key; echo; tail -n 1 key | sed 's/^/grid-note: /'; exit 1";
    let bench = with_secret(&lines.join("\n"), check);
    for arguments in [&["push", "m", "-v"][..], &["push", "m", "--json"]] {
        let push = bench.grid(arguments).exits(4);
        assert_hidden(&push.prints("refused [redacted] today").all());
    }
    assert_hidden(&bench.grid(&["history", "--json"]).exits(0).all());
}

#[test]
fn a_secret_is_redacted_wherever_a_long_line_is_cut() {
    // Some cuts fall within a character. Less than four bytes of a secret may remain, so the first `qZ` comes later.
    let check = r#"for width in $(seq 460 502); do printf "%${width}s%s and more\n" "$width" "$(cat key)"; done; exit 1"#;
    let bench = with_secret("abcqZ€qZ\u{200e}qZüqZ\u{1}qZ😀qZ-qZ-end", check);
    assert_hidden(&bench.grid(&["push", "m", "-v"]).exits(4).all());
    assert_hidden(&bench.grid(&["history", "--json"]).exits(0).all());
}

#[test]
fn a_cut_secret_is_redacted_after_a_carriage_return() {
    let check = r#"for width in $(seq 460 502); do printf "%${width}s\r%s and more\n" "$width" "$(cat key)"; done; exit 1"#;
    let bench = with_secret("abcqZ-qZ-qZ-qZ-end", check);
    assert_hidden(&bench.grid(&["push", "m", "-v"]).exits(4).all());
}

#[test]
fn a_secret_is_redacted_among_omitted_lines_and_on_a_narrow_terminal() {
    let check =
        r#"yes "error: $(cat key) is not the key of this account" | head -n 3000 | cat -n; exit 1"#;
    let bench = with_secret("qZ one qZ two\u{200f} qZ three qZ four qZ five", check);
    assert_hidden(&bench.on_a_terminal(40, "maria", &["push", "m"]));
    assert_hidden(&bench.grid(&["push", "m", "--json"]).exits(4).all());
}

/// The machine cuts the lines of a long output before it chooses its end, and the controller then takes an excerpt.
#[test]
fn a_cut_secret_is_redacted_in_the_end_and_the_excerpt_of_a_long_output() {
    let check = r#"seq 30000; key=$(cat key)
for width in $(seq 470 502); do printf "Error: %$((width - 7))s%s and more\n" "$width" "$key"; seq 5; done; exit 1"#;
    let bench = with_secret("abcqZ€qZ\u{200e}qZüqZ\u{1}qZ😀qZ-qZ-end", check);
    bench.edit("check = [", "apply = [");
    for arguments in [&["push", "m"][..], &["push", "m", "-v"]] {
        let push = bench.grid(arguments).exits(4);
        assert_hidden(&push.prints("[lines omitted]").all());
    }
    assert_hidden(&bench.grid(&["history", "--json"]).exits(0).all());
}

#[test]
fn the_probe_and_exec_redact_a_secret_in_a_cause_a_remedy_and_a_warning() {
    let check = r#"[ -f ../../../../warns ] && echo "grid-warning: $(cat key) is weak"
[ ! -f ../../../../fails ] || { echo "$(cat key) is wrong"; exit 1; }"#;
    let bench = with_secret("qZ\u{200e}qZ;\tqZ-qZ", check);
    bench.grid(&["push", "m"]).exits(0);
    bench.file("m/warns", "");
    let probe = || bench.grid(&["status", "--probe", "--json"]);
    assert_hidden(&probe().prints("[redacted] is weak").all());
    bench.file("m/fails", "");
    assert_hidden(&probe().prints("[redacted] is wrong").all());
    let exec = bench.grid(&["exec", "--service", "app", "--", "cat", "key"]);
    assert_hidden(&exec.exits(0).all());
}
