//! Errors for unavailable secrets.

use super::next;
use crate::support::{all_current, three_machines, told};
use grid::testing::types::crypto::{AgeRecipient, generate_age_key};

#[test]
fn secret_command_stderr_is_sanitized_limited_and_prefixed() {
    let bench = three_machines();
    bench.edit(
        "[services.notice]\n",
        "[secrets.greeting]\ncommand = [\"sh\", \"-c\", \"printf '\\\\033[2Junlock the key\\\\n' >&2; for i in 1 2 3 4 5 6 7 8 9; do echo $i$i >&2; echo $i >&2; echo >&2; done; printf hunter2\"]\n\n[services.notice]\n",
    );
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.file("notice.j2", "{{ secrets.greeting }}\n");
    let pushed = bench.grid(&["push", "cygnus"]).exits(0);
    assert!(!pushed.bytes().contains(&0x1b), "{}", pushed.all());
    let said: Vec<String> = pushed
        .stderr()
        .lines()
        .filter(|line| line.starts_with("secret "))
        .map(str::to_owned)
        .collect();
    assert_eq!(said.len(), 19);
    assert_eq!(said[0], "secret greeting | \u{fffd}[2Junlock the key");
    assert!(!pushed.all().contains("hunter2"));
}

#[test]
fn empty_secret_variable_is_rejected() {
    let bench = three_machines();
    bench.edit(
        "[services.notice]\n",
        "[secrets.tok]\nenv = \"TOK\"\n\n[services.notice]\n",
    );
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.file("notice.j2", "{{ secrets.tok }}\n");
    bench.grid_with(("TOK", "7"), &["push", "cygnus"]).exits(0);
    let empty = bench.grid_with(("TOK", ""), &["push", "cygnus"]).exits(4);
    insta::assert_snapshot!(empty.all(), @"
    $ grid push cygnus
    try  push 2  maria@lap3
    round 0  cygnus    cannot be composed: notice: notice.j2:1: secret tok: $TOK is empty
    incomplete: 0 machines sent, 1 failed, 2 already current
    failed      cygnus  see above
    notice on cygnus runs the version of push 1: its change did not arrive, because it failed
    ! exit 4: a machine failed or is waiting for another
    ! next: set $TOK (secrets cannot be empty; write an empty value directly in the template), then run `grid push --behind`
    [exit 4]
    ");
}

#[test]
fn unavailable_secret_hint_names_its_source() {
    let bench = all_current();
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.edit(
        "[services.notice]\n",
        "[secrets.api]\nenv = \"API_KEY\"\n[secrets.asked]\ncommand = [\"false\"]\n[secrets.kept]\nfile = \"kept.age\"\n\n[services.notice]\n",
    );
    bench.file("kept.age", "age-encryption.org/v1\n");
    let seen = ["api", "asked", "kept"].map(|secret| {
        bench.file("notice.j2", &format!("one\n{{{{ secrets.{secret} }}}}\n"));
        bench.grid(&["push", "cygnus"]).exits(4)
    });
    let composed = bench.grid(&["compose", "cygnus"]).exits(3);
    insta::assert_snapshot!(next(&seen) + "\n" + &next(&[composed]), @"
    $ grid push cygnus
    ! next: set $API_KEY, then run `grid push --behind`
    $ grid push cygnus
    ! next: run `false` manually to check its output, or fix `command` of [secrets.asked], then run `grid push --behind`
    $ grid push cygnus
    ! next: fix kept.age, or `file` of [secrets.kept], then run `grid push --behind`
    $ grid compose cygnus
    ! next: fix kept.age, or `file` of [secrets.kept]
    ");
}

#[test]
fn check_reports_secret_file_not_encrypted_for_all_recipients() {
    let bench = three_machines();
    let keys = ["one", "two"].map(|_| generate_age_key().to_public());
    let seal = |name: &str, to: &[AgeRecipient]| {
        let to = to.iter().map(|key| key as &dyn age::Recipient);
        let sealing = age::Encryptor::with_recipients(to).unwrap();
        let file = std::fs::File::create(bench.path(name)).unwrap();
        let mut writer = sealing.wrap_output(file).unwrap();
        std::io::Write::write_all(&mut writer, b"hunter2").unwrap();
        writer.finish().unwrap();
    };
    seal("one.age", &keys[..1]);
    seal("other.age", &keys[1..]);
    seal("two.age", &keys);
    bench.edit(
        "[services.notice]\n",
        "[secrets.one]\nfile = \"one.age\"\n[secrets.other]\nfile = \"other.age\"\n[secrets.two]\nfile = \"two.age\"\n\n[services.notice]\n",
    );
    // Whoever runs this is the only one, so far.
    let alone = bench.grid(&["check"]).exits(0);
    let maria = format!(
        "name = \"try\"\nrecipients = [{{ name = \"maria\", key = \"{}\" }}]\n",
        keys[0]
    );
    bench.edit("name = \"try\"\n", &maria);
    let joined = bench.grid(&["check"]).exits(0);
    bench.file("plain.txt", "hunter2\n");
    bench.edit("two.age", "plain.txt");
    let plain = bench.grid(&["check"]).exits(3);
    let all = told(&[alone, joined, plain]);
    assert!(!all.contains("hunter2"), "{all}");
    insta::assert_snapshot!(all, @"
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    ! note: one.age, other.age are encrypted to one key, but the mesh has 2 operators: ask one of the file's recipients to run `age -d -i THEIR_KEY one.age | age -r [KEY] -r [KEY] -o NEW` and replace the file with NEW; repeat for the other files
    $ grid check
    ! error: mesh.toml:53:8: invalid secret `file`: plain.txt is not encrypted with age
    !   53 | file = …
    !      |        ^
    !      = encrypt it with `age -r [KEY] -r [KEY] -o NEW plain.txt` and replace the file with NEW
    [exit 3]
    ");
}
