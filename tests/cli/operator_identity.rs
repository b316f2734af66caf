//! The operator's identity as key text or behind a passphrase, and keys given in the wrong place.

use base64::Engine as _;

use crate::support::{Bench, all_current, three_machines};

const IDENTITY: &str = "../config/grid/identity.txt";

#[test]
fn the_variable_takes_the_text_of_an_identity_file() {
    let bench = all_current();
    let text = bench.read(IDENTITY);
    std::fs::remove_file(bench.path(IDENTITY)).unwrap();
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    for text in [&text, text.trim(), &windows] {
        bench
            .grid_with(("GRID_IDENTITY", text), &["status", "--exit-code"])
            .exits(0);
    }
}

#[test]
fn child_commands_do_not_inherit_the_key_text() {
    let bench = three_machines();
    let dump = |file| {
        format!(
            "[\"sh\", \"-c\", \"env > {}; echo done\"]",
            bench.path(file).display()
        )
    };
    bench.edit(
        "[services.notice]\n",
        &format!(
            "[secrets.pw]\ncommand = {}\n[services.notice]\napply = {}\n",
            dump("secret.env"),
            dump("apply.env")
        ),
    );
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.file("notice.j2", "{{ secrets.pw }}");
    bench
        .grid_with(
            ("GRID_IDENTITY", &bench.read(IDENTITY)),
            &["push", "cygnus"],
        )
        .exits(0);
    for file in ["secret.env", "apply.env"] {
        let environment = bench.read(file);
        assert!(
            environment.contains("PATH=") && !environment.contains("AGE-SECRET"),
            "{environment}"
        );
    }
}

#[test]
fn a_misplaced_key_is_never_printed() {
    let bench = all_current();
    let (age, mesh) = (bench.read(IDENTITY), bench.read("mesh.toml"));
    let pem = rcgen::KeyPair::generate().unwrap().serialize_pem();
    let line = age.lines().last().unwrap();
    let body: String = pem.lines().filter(|line| !line.starts_with('-')).collect();
    let assert_hidden = |output: String, key: &str| {
        let leaked = (12..=key.len()).any(|end| {
            output
                .to_uppercase()
                .contains(&key[end - 12..end].to_uppercase())
        });
        assert!(!leaked, "{output}");
    };
    let output = |seen: crate::support::Seen| String::from_utf8(seen.bytes()).unwrap();
    let encoded = base64::engine::general_purpose::STANDARD.encode(&age);
    assert_hidden(
        output(
            bench
                .grid_with(("GRID_IDENTITY", &encoded), &["status"])
                .exits(1),
        ),
        &encoded,
    );
    for (text, key) in [
        (age.as_str(), &line[16..]),
        (line, &line[16..]),
        (&pem, &body),
    ] {
        bench.file("mesh.toml", &mesh);
        for variable in ["GRID_IDENTITY", "GRID_MESH", "GRID_STORE"] {
            assert_hidden(
                output(bench.grid_with((variable, &format!("'{text}'")), &["history"])),
                key,
            );
        }
        for command in [
            &[][..],
            &["push"],
            &["push", "--"],
            &["history", "--"],
            &["revoke", "--"],
            &["site", "check", "--config"],
        ] {
            assert_hidden(output(bench.grid(&[command, &[text]].concat())), key);
        }
        for value in [format!("{text:?}"), format!("'''\n{text}'''")] {
            for table in [
                "[nodes.x]\naddress = \"127.0.0.1\"\nidentity",
                "[nodes.x]\naddress",
                "[secrets.x]\nfile",
                "[secrets.x]\nenv",
                "[[services.x.files]]\npath = \"a\"\nsource",
            ] {
                bench.file("mesh.toml", &format!("{mesh}\n{table} = {value}\n"));
                assert_hidden(output(bench.grid(&["check"])), key);
                assert_hidden(output(bench.grid(&["check", "--json"])), key);
            }
        }
    }
}

/// Encrypts the bench's identity in place, and returns an armored copy.
fn protect(bench: &Bench) -> String {
    let plain = bench.read(IDENTITY);
    let mut recipient = age::scrypt::Recipient::new("open sesame".into());
    recipient.set_work_factor(4);
    std::fs::write(
        bench.path(IDENTITY),
        age::encrypt(&recipient, plain.as_bytes()).unwrap(),
    )
    .unwrap();
    age::encrypt_and_armor(&recipient, plain.as_bytes()).unwrap()
}

#[test]
fn a_protected_identity_takes_its_passphrase_from_a_file() {
    let bench = all_current();
    let armored = protect(&bench);
    bench.file("identity.age", &armored);
    bench.file("right", "open sesame\n");
    bench.file("wrong", "close sesame\n");
    for identity in ["", "identity.age", armored.trim()] {
        for (file, code, expected) in [
            ("right", 0, "3 current"),
            ("wrong", 1, "incorrect passphrase"),
            ("", 1, "there is no terminal"),
            ("open sesame", 1, "No such file"),
        ] {
            let mut status = bench.command(&["status"]);
            status
                .env("GRID_IDENTITY", identity)
                .env("GRID_IDENTITY_PASSPHRASE_FILE", file);
            let output = bench.seen(status.output().unwrap(), &[]).exits(code).all();
            assert!(
                output.contains(expected) && !output.contains("sesame"),
                "{output}"
            );
        }
    }
}

#[test]
fn a_protected_identity_is_unlocked_once_at_a_terminal() {
    slow!();
    require!("python3");
    let bench = all_current();
    protect(&bench);
    let mut terminal = bench.around("python3");
    terminal
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/passphrase.py"))
        .args(["typo", "open sesame", "--"])
        .arg(bench.command(&[]).get_program())
        .args(["push", "--all", "--dry-run"]);
    let output = bench.seen(terminal.output().unwrap(), &[]).exits(0).all();
    assert_eq!(output.matches("[quiet]").count(), 2, "{output}");
    assert!(!output.contains("sesame"), "{output}");
}
