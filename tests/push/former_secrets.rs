//! A rollback restores files with the former value of a secret, which grid cannot redact.

use crate::support::{Bench, Seen, one_service};

const FORMER: &str = "former-value-4711";
const WITHHELD: &str = "`grid logs app`";

/// `app` prints its key, and refuses one that ends in `bad`, as well as any key while `code` is `bad`.
fn deployed(secret: &str) -> Bench {
    let bench = one_service(&format!(
        r#"files = [{{ path = "key", template = "key.j2" }}, {{ path = "code", source = "code" }}]
apply = ["sh", "-c", 'echo "starting $(cat code) with $(cat key)"; echo "grid-note: started"; ! grep -q "bad$" key code ../../../../state']
check = ["sh", "-c", 'echo "checking $(cat key)"']
[secrets.key]
{secret}"#
    ));
    bench.file("key.j2", "{{ secrets.key }}");
    bench.file("secret", FORMER);
    bench.file("code", "first");
    bench.grid(&["push", "m"]).exits(0);
    bench
}

fn supplied() -> Bench {
    deployed(r#"command = ["cat", "secret"]"#)
}

fn failed_push(bench: &Bench, option: &str) -> Seen {
    bench.grid(&["push", "m", option]).exits(4)
}

#[track_caller]
fn assert_withheld(seen: &Seen, former: &str) {
    let output = seen.all();
    assert!(output.contains(WITHHELD), "{output}");
    assert!(!output.contains(former), "{output}");
}

#[test]
fn the_restoring_commands_print_nothing_after_a_secret_has_changed() {
    let bench = supplied();
    bench.file("secret", "next-value-bad");
    let push = failed_push(&bench, "-v")
        .prints("starting first with [redacted]")
        .prints("rolled back");
    assert_withheld(&push, FORMER);
    assert_eq!(push.all().matches("withheld").count(), 1, "{}", push.all());
    assert_eq!(push.all().matches("| grid-note: started").count(), 2);
    assert_withheld(&failed_push(&bench, "--json"), FORMER);
    assert_eq!(bench.read("m/current/services/app/key"), FORMER);
}

#[test]
fn a_failed_rollback_shows_its_exit_status_without_its_output() {
    let bench = supplied();
    bench.file("secret", "next-value");
    bench.file("code", "second");
    bench.file("m/state", "bad");
    let push = failed_push(&bench, "-v")
        .prints("starting second with [redacted]")
        .prints("the rollback failed: app: command exited with 1");
    assert_withheld(&push, FORMER);
    assert_withheld(&bench.grid(&["history", "--json"]), FORMER);
}

#[test]
fn a_failed_check_of_the_rollback_says_that_its_output_is_withheld() {
    let bench = supplied();
    bench.edit(
        "checking $(cat key)\"'",
        "checking $(cat key)\"; [ ! -f ../../../../down ]'",
    );
    bench.edit("[secrets.key]", "limits.check = \"1s\"\n[secrets.key]");
    bench.grid(&["push", "m"]).exits(0);
    bench.file("secret", "next-value-bad");
    bench.file("m/down", "");
    let push = bench.grid(&["push", "m"]).exits(4);
    assert_withheld(&push.prints("the rollback failed"), FORMER);
}

#[test]
fn the_report_of_a_failed_account_keeps_only_its_user() {
    let bench = supplied();
    bench.edit("echo \"checking ", "echo \"grid-failed: shop.1 ");
    bench.grid(&["push", "m"]).exits(0);
    bench.file("secret", "next-value-bad");
    let push = failed_push(&bench, "-v").prints("grid-failed: shop.1 [output withheld");
    assert_withheld(&push, FORMER);
}

#[test]
fn a_change_of_code_or_of_a_template_keeps_the_output_of_the_rollback() {
    for (file, text) in [("code", "bad"), ("key.j2", "{{ secrets.key }} bad")] {
        let bench = supplied();
        bench.file(file, text);
        let push = failed_push(&bench, "-v").prints("checking [redacted]");
        let output = push.all();
        assert!(!output.contains("withheld"), "{output}");
        assert!(!output.contains(FORMER), "{output}");
    }
}

#[test]
fn a_neighbour_without_the_secret_keeps_the_output_of_its_rollback() {
    let bench = supplied();
    bench.edit(
        "[services.app]",
        "[services.agent]\nnode = \"m\"\nfiles = [{ path = \"v\", content = \"one\" }]\n\
         apply = [\"sh\", \"-c\", 'echo \"agent $(cat v)\"']\n[services.app]",
    );
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("\"one\"", "\"two\"");
    bench.file("secret", "next-value-bad");
    assert_withheld(&failed_push(&bench, "-v").prints("agent one"), FORMER);
}

#[test]
fn a_secret_that_the_new_version_no_longer_reads_stays_hidden() {
    let bench = supplied();
    bench.file("key.j2", "bad");
    let output = failed_push(&bench, "-v")
        .prints("checking [redacted]")
        .all();
    assert!(!output.contains(FORMER), "{output}");

    bench.edit("[secrets.key]", "[secrets.renamed]");
    bench.file("secret", "next-value-bad");
    bench.file("key.j2", "{{ secrets.renamed }}");
    assert_withheld(&failed_push(&bench, "-v"), FORMER);
}

#[test]
fn the_discarded_value_of_a_generated_secret_stays_hidden() {
    let bench = deployed("generate = 32");
    let former = bench.read("m/current/services/app/key");
    bench.grid(&["rotate", "--secret", "key"]).exits(0);
    bench.file("code", "bad");
    assert_withheld(&failed_push(&bench, "-v"), &former);
}

#[test]
fn a_rollback_that_a_later_push_resumes_is_withheld_too() {
    let bench = supplied();
    // Once, the new version kills the receiver that runs it: the parent of `timeout`.
    bench.edit(
        "'echo \"starting",
        "'if grep -q bad key && mkdir ../../../../killed 2>/dev/null; then kill -9 $(cut -d\" \" -f4 /proc/$PPID/stat); fi; echo \"starting",
    );
    bench.grid(&["push", "m"]).exits(0);
    bench.file("secret", "next-value-bad");
    failed_push(&bench, "-v").prints("uncertain");
    let push = failed_push(&bench, "-v");
    assert_withheld(&push, FORMER);
    assert_eq!(push.all().matches("withheld").count(), 2, "{}", push.all());
}

#[test]
fn the_value_of_a_removed_secret_is_withheld() {
    let bench = deployed("command = ['cat', 'secret']\n[secrets.other]\ngenerate = 16");
    bench.edit("[secrets.key]\ncommand = ['cat', 'secret']", "");
    bench.file("key.j2", "bad");
    assert_withheld(&failed_push(&bench, "-v"), FORMER);
}

#[test]
fn the_value_of_the_only_secret_is_withheld_after_its_removal() {
    let bench = supplied();
    bench.edit("[secrets.key]\ncommand = [\"cat\", \"secret\"]", "");
    bench.file("key.j2", "bad");
    assert_withheld(&failed_push(&bench, "-v"), FORMER);
}

#[test]
fn the_value_of_a_removed_secret_with_a_computed_name_is_withheld() {
    for rest in ["", "[secrets.other]\ngenerate = 16"] {
        let bench = deployed(&format!("command = ['cat', 'secret']\n{rest}"));
        bench.file("key.j2", "{% set name = 'key' %}{{ secrets[name] }}.");
        bench.grid(&["push", "m"]).exits(0);
        bench.edit("[secrets.key]\ncommand = ['cat', 'secret']", "");
        bench.file("key.j2", "bad");
        assert_withheld(&failed_push(&bench, "-v"), FORMER);
    }
}

#[test]
fn a_mesh_without_secrets_keeps_the_output_of_its_rollback() {
    let bench = supplied();
    bench.edit("[secrets.key]\ncommand = [\"cat\", \"secret\"]", "");
    bench.file("key.j2", "public");
    bench.grid(&["push", "m"]).exits(0);
    bench.file("key.j2", "bad");
    failed_push(&bench, "-v").prints("starting first with public");
}
