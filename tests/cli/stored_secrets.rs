//! Secrets declared with `stored`, and `grid secret`.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::process::Stdio;

use grid::testing::store::Identity;
use grid::testing::types::crypto::AgeRecipient;

use crate::support::schema::hold;
use crate::support::{Bench, Seen, a_push_that_applies, go_on, one_service, three_machines};

fn bench() -> Bench {
    let bench = one_service(
        "files = [{ path = 'key', template = 'key.j2' }]\napply = ['cat', 'key']\n[secrets]\npay = { stored = true }",
    );
    bench.file("key.j2", "{{ secrets.pay }}");
    bench
}

fn set(bench: &Bench, value: &str) -> Seen {
    bench.grid_reading(value.as_bytes(), &["secret", "set", "pay"])
}

#[track_caller]
fn deployed(bench: &Bench) -> String {
    bench.grid(&["push", "m"]).exits(0);
    bench.read("m/current/services/app/key")
}

#[test]
fn a_value_is_delivered_and_appears_nowhere_else() {
    let bench = bench();
    let mut printed = set(&bench, "first-value\n").exits(0).all();
    printed += &bench.grid(&["push", "m", "-v"]).exits(0).all();
    assert_eq!(bench.read("m/current/services/app/key"), "first-value");
    printed += &set(&bench, "second-value\nline 2\r\n")
        .exits(0)
        .prints("behind now: m")
        .all();
    for command in [
        "diff",
        "plan",
        "compose m",
        "push m -v",
        "exec m --service app -- cat key",
        "secret list",
        "history --json",
        "status --exit-code",
    ] {
        let arguments: Vec<&str> = command.split(' ').collect();
        printed += &bench.grid(&arguments).exits(0).all();
    }
    assert_eq!(deployed(&bench), "second-value\nline 2");
    let has_value = |text: &str| text.contains("first-value") || text.contains("second-value");
    assert!(!has_value(&printed), "{printed}");
    for (path, bytes) in bench.everything() {
        let is_clear = has_value(&String::from_utf8_lossy(&bytes));
        assert!(!is_clear || path.starts_with(bench.path("m")), "{path:?}");
    }
    bench.grid(&["history"]).prints("secret set pay");
}

#[test]
fn keeping_versions_is_advised_only_for_a_secret_that_is_deployed() {
    let bench = bench();
    set(&bench, "first").exits(0).prints("`grid push --behind`");
    deployed(&bench);
    bench.edit("pay = {", "mail.stored = true\npay = {");
    bench.file("key.j2", "{{ secrets.pay }} {{ secrets.mail }}");
    let new = bench.grid_reading(b"third", &["secret", "set", "mail"]);
    new.exits(0).prints("`grid push --behind`");
    set(&bench, "second").prints("`grid push --keep-versions`");
    bench.grid(&["push", "--keep-versions"]).exits(0);
    assert_eq!(bench.read("m/current/services/app/key"), "second");
}

#[test]
fn setting_a_value_can_wait_for_a_push() {
    let bench = three_machines();
    let declaration = bench.read("mesh.toml") + "\n[secrets.pay]\nstored = true\n";
    bench.file("mesh.toml", &declaration);
    let mut push = a_push_that_applies(&bench);
    set(&bench, "value").exits(7);
    bench.file("value", "value");
    let mut waiting = bench.command(&["secret", "set", "pay", "--wait"]);
    waiting.stdin(std::fs::File::open(bench.path("value")).unwrap());
    let mut waiting = waiting.stderr(Stdio::piped()).spawn().unwrap();
    let mut notes = BufReader::new(waiting.stderr.take().unwrap()).lines();
    assert!(notes.any(|line| line.unwrap().contains("waiting")));
    go_on(&bench);
    assert!(push.wait().unwrap().success() && waiting.wait().unwrap().success());
    bench.grid(&["secret", "list"]).prints("pay  set");
}

#[test]
fn a_byte_order_mark_is_removed_from_the_input() {
    let bench = bench();
    set(&bench, "\u{feff}value\r\n").exits(0);
    assert_eq!(deployed(&bench), "value");
}

/// Moves the secret from the store to a file with this content.
fn encrypt(bench: &Bench, content: &str) {
    let public = Identity::read(&bench.path("../config/grid/identity.txt"))
        .unwrap()
        .public();
    let recipient: AgeRecipient = public.parse().unwrap();
    let sealed = age::encrypt(&recipient, content.as_bytes()).unwrap();
    std::fs::write(bench.path("pay.age"), sealed).unwrap();
    let declaration = bench.read("mesh.toml");
    bench.file(
        "mesh.toml",
        &declaration.replace("stored = true", "file = 'pay.age'"),
    );
}

#[test]
fn a_new_value_in_a_file_is_refused_if_it_has_a_byte_order_mark() {
    let bench = bench();
    bench.edit(
        "[secrets]",
        "[services.other]\nnode = 'm'\nenv.A = 'one'\n[secrets]",
    );
    set(&bench, "creates the identity").exits(0);
    encrypt(&bench, "\u{feff}first\r\n");
    let refused = bench.grid(&["push", "m"]).exits(4);
    refused.prints("secret pay starts with a byte order mark");
    assert!(!bench.path("m/current/services/app").exists());
    encrypt(&bench, "first\r\n");
    assert_eq!(deployed(&bench), "first");

    encrypt(&bench, "\u{feff}second");
    bench.edit("'one'", "'two'");
    for push in ["m", "--keep-versions"] {
        bench
            .grid(&["push", push])
            .exits(4)
            .prints("byte order mark");
        assert_eq!(bench.read("m/current/services/app/key"), "first");
    }
    let other = || bench.read("m/current/services/other/other.env");
    assert!(other().contains("two"));
    bench.grid(&["rollback", "other", "--yes"]).exits(4);
    assert!(other().contains("one"));
    assert_eq!(bench.read("m/current/services/app/key"), "first");
}

#[test]
fn a_byte_order_mark_keeps_no_service_locked_out() {
    for lines in [
        &["rotate db/app --cut"][..],
        &["revoke db/app", "push --keep-versions", "issue db/app"],
    ] {
        for push in ["--keep-versions", "--all"] {
            let bench = bench();
            let provider = "[services.db]\nnode = 'm'\nprovides = { kind = 'custom', port = 7000, \
                            template = 'list', load = ['true'], check = ['true'] }";
            let tables = format!("consumes.db.test_login = false\n{provider}\n[secrets]");
            bench.edit("[secrets]", &tables);
            bench.file(
                "list",
                "{% for a in accounts %}{{ a.password }}{% endfor %}",
            );
            set(&bench, "creates the identity").exits(0);
            encrypt(&bench, "first");
            deployed(&bench);
            let password = || bench.read("m/current/services/app/bindings/db/password");
            let closed = password();
            encrypt(&bench, "\u{feff}second");
            for line in lines {
                let words: Vec<_> = line.split(' ').chain(["--yes"]).collect();
                bench.grid(&words).exits(0);
            }
            let seen = bench.grid(&["push", push]).exits(4);
            seen.prints("app gets it with that mark");
            assert_ne!(password(), closed, "{lines:?} {push}");
        }
    }
}

/// No push of this grid deploys such a file, so a command delivers the value first.
#[test]
fn a_deployed_value_keeps_its_byte_order_mark() {
    let bench = bench();
    bench.file("plain", "\u{feff}value");
    bench.edit("stored = true", "command = ['cat', 'plain']");
    assert_eq!(deployed(&bench), "\u{feff}value");
    bench.edit("command = ['cat', 'plain']", "stored = true");
    encrypt(&bench, "\u{feff}value");
    bench.file("key.j2", "{{ secrets.pay }}!");
    assert_eq!(deployed(&bench), "\u{feff}value!");
}

#[test]
fn an_unset_secret_fails_like_an_unset_variable() {
    let (stored, variable) = (bench(), bench());
    variable.edit("stored = true", "env = 'PAY'");
    for command in [&["check"][..], &["status"], &["plan"], &["push", "m"]] {
        stored.grid(command).exits(variable.grid(command).code());
    }
    stored.grid(&["push", "m"]).prints("grid secret set pay");
    assert!(!stored.path("m/current/services/app").exists());
}

#[test]
fn generated_and_stored_values_of_one_name_stay_apart() {
    let bench = bench();
    bench.edit("stored = true", "generate = 32");
    let generated = deployed(&bench);
    set(&bench, "value")
        .exits(2)
        .prints("not declared with `stored`");
    bench.edit("generate = 32", "stored = true");
    let unset = bench.grid(&["push", "m"]).prints("no value is set");
    assert_ne!(unset.code(), 0);
    set(&bench, "value").exits(0);
    assert_eq!(deployed(&bench), "value");
    let rotation = bench.grid(&["rotate", "--secret", "pay"]);
    rotation.exits(2).prints("grid secret set pay");
    bench.edit("stored = true", "generate = 32");
    assert_eq!(deployed(&bench), generated);
}

#[test]
fn the_list_has_set_unset_and_undeclared_secrets() {
    let bench = bench();
    bench
        .grid(&["secret", "list"])
        .exits(0)
        .prints("pay  not set");
    set(&bench, "value").exits(0);
    bench.grid(&["secret", "list"]).exits(0).prints("pay  set");
    bench.edit("pay = {", "token.env = 'TOKEN'\nmail = {");
    let listed = bench.grid(&["secret", "list", "--json"]).exits(0);
    let listed: serde_json::Value = serde_json::from_slice(listed.raw()).unwrap();
    hold("secret-list", std::slice::from_ref(&listed));
    let expected = serde_json::json!({ "mail": "unset", "pay": "undeclared" });
    assert_eq!(listed["secrets"], expected);
}

#[test]
fn invalid_input_is_refused_without_repeating_it() {
    let bench = bench();
    set(&bench, "kept").exits(0);
    for (input, cause) in [
        (&b"\n"[..], "is empty"),
        (&b"\xff"[..], "not valid UTF-8"),
        ("\u{feff}\r\n".as_bytes(), "is empty"),
        (&b"k\0e\0y\0"[..], "NUL byte"),
        (&b"\xff\xfek\0e\0y\0"[..], "UTF-16"),
        (&vec![b'a'; 64 * 1024 + 1][..], "limit of 64 KiB"),
    ] {
        let refused = bench.grid_reading(input, &["secret", "set", "pay"]);
        refused.exits(2).prints(cause);
    }
    for rest in [&["pay", "hunter2"][..], &["pay=hunter2"], &["hunter2"]] {
        let refused = bench.grid_reading(b"value", &[&["secret", "set"], rest].concat());
        assert!(!refused.exits(2).stderr().contains("hunter2"));
    }
    assert_eq!(deployed(&bench), "kept");
    for source in ["stored = false", "stored = true, env = 'PAY'"] {
        let bench = one_service(&format!("[secrets]\npay = {{ {source} }}"));
        bench.grid(&["check"]).exits(3).prints("exactly one of");
    }
}

#[test]
fn the_prompt_has_no_echo_and_refuses_several_lines() {
    require!("script");
    let bench = bench();
    for (typed, code) in [("typed-value\n", 0), ("pasted-value\nsecond line\n", 2)] {
        let command = format!("exec {} secret set pay", env!("CARGO_BIN_EXE_grid"));
        let mut terminal = bench.around("script");
        terminal
            .args(["-qec", &command, "/dev/null"])
            .env("SHELL", "/bin/sh")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut terminal = terminal.spawn().unwrap();
        let mut output = BufReader::new(terminal.stdout.take().unwrap());
        let mut text = Vec::new();
        output.read_until(b':', &mut text).unwrap();
        let input = terminal.stdin.as_mut().unwrap();
        input.write_all(typed.as_bytes()).unwrap();
        output.read_to_end(&mut text).unwrap();
        let text = String::from_utf8_lossy(&text);
        assert_eq!(terminal.wait().unwrap().code(), Some(code), "{text}");
        assert!(!text.contains("-value"), "{text}");
    }
    assert_eq!(deployed(&bench), "typed-value");
}

#[test]
fn each_environment_has_its_own_value() {
    let bench = bench();
    bench.file("env/staging.toml", "nodes.m.root = 'staging'");
    set(&bench, "production").exits(0);
    let push = ["--env", "staging", "push", "m"];
    let unset = bench
        .grid(&push)
        .prints("grid secret set pay --env staging");
    assert_ne!(unset.code(), 0);
    bench
        .grid_reading(b"test", &["--env", "staging", "secret", "set", "pay"])
        .exits(0);
    bench.grid(&push).exits(0);
    assert_eq!(bench.read("staging/current/services/app/key"), "test");
    assert_eq!(deployed(&bench), "production");
}

#[test]
fn an_export_has_the_value_and_an_import_names_a_newer_one() {
    let bench = bench();
    set(&bench, "exported").exits(0);
    bench.grid(&["store", "export", "export"]).exits(0);
    set(&bench, "newer").exits(0);
    let import = bench.grid(&["store", "import", "export", "--force"]);
    import
        .exits(0)
        .prints("current value of the stored secret pay");
    assert_eq!(deployed(&bench), "exported");
}

#[test]
fn a_backup_recovers_the_value() {
    let bench = bench();
    set(&bench, "backed-up").exits(0);
    deployed(&bench);
    bench.grid(&["backup", "--all", "backups"]).exits(0);
    for lost in [".grid", "m"] {
        std::fs::remove_dir_all(bench.path(lost)).unwrap();
    }
    bench
        .grid(&["restore", "--all", "backups", "--yes"])
        .exits(0);
    assert_eq!(bench.read("m/current/services/app/key"), "backed-up");
}
