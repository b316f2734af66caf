//! `grid run`, and the spinner. The bed `on-call` runs jobs against systemd.

use std::fs::File;
use std::process::Stdio;

use crate::support::{Bench, Seen, events, one_service, schema};

/// Runs grid on a terminal, with the pairs of `dialogue` as tests/terminal.py takes them.
pub fn on_terminal(bench: &Bench, dialogue: &[&str], arguments: &[&str]) -> Seen {
    let mut python = bench.around("python3");
    python
        .env("TERM", "xterm")
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/terminal.py"))
        .args(dialogue)
        .args(["--", env!("CARGO_BIN_EXE_grid")])
        .args(arguments);
    bench.seen(python.output().unwrap(), arguments)
}

fn on_two_machines(rest: &str) -> Bench {
    let bench = one_service(rest);
    bench.edit(
        "[services.app]\nnode = \"m\"",
        "[nodes.n]\ncourier = 'local'\nroot = 'n'\n[services.app]\nnodes = ['m', 'n']",
    );
    bench
}

#[test]
fn a_command_runs_once_with_its_input_and_exit_code_and_secrets_are_redacted() {
    let bench = on_two_machines(
        "env.KEY = '{{ secrets.key }}'\n[secrets]\nkey = { command = ['echo', 'Qx7+Zk9+Wm2'] }",
    );
    let never_pushed = bench.grid(&["run", "app", "--", "true"]);
    never_pushed.exits(4).prints("app is not deployed");
    bench.grid(&["push", "--all"]).exits(0);
    let command = ["run", "app", "--", "sh", "-c", "cat; echo $KEY; exit 42"];
    let seen = bench.grid_reading(b"a\tb \n", &command).exits(42);
    assert_eq!(seen.raw(), b"a\tb \n[redacted]\n");
    bench.grid(&["run", "app", "--", "absent"]).exits(127);

    let seen = bench.grid(&["run", "app", "--node", "n", "--json", "--", "true"]);
    let events = events(&seen.exits(0));
    schema::hold("exec", &events);
    let end = serde_json::json!({"event": "exited", "node": "n", "code": 0});
    assert_eq!(events, [end]);
}

#[test]
fn a_replacement_character_in_a_shared_log_is_not_taken_for_binary_data() {
    let bench = one_service("");
    bench.grid(&["push", "--all"]).exits(0);
    for (escapes, code) in [(r"caf\357\277\275\n", 0), (r"caf\351\n", 4)] {
        let log = std::fs::File::create(bench.path("log")).unwrap();
        let mut run = bench.command(&["run", "app", "--", "printf", escapes]);
        run.stdout(log.try_clone().unwrap()).stderr(log);
        assert_eq!(run.status().unwrap().code(), Some(code), "{escapes}");
        assert!(bench.read("log").starts_with("caf\u{fffd}\n"));
    }
}

#[test]
fn a_redirected_dump_has_no_errors_and_only_a_file_gets_its_secrets() {
    let bench = one_service(
        "env.KEY = '{{ secrets.key }}'\n[secrets]\nkey = { command = ['echo', 'postgres:Qx7+Zk9'] }",
    );
    bench.grid(&["push", "--all"]).exits(0);
    let long_line = [b'x'; 100_000];
    let data = [b"\0\xff\x1b\r\n", &long_line[..], b" postgres\n\xfe"].concat();
    std::fs::write(bench.path("data"), &data).unwrap();
    let script = r#"echo "warning: $KEY" >&2; cat; printf %s "$KEY""#;
    let command = ["run", "app", "--", "sh", "-c", script];

    let piped = bench.grid_reading(&data, &command).exits(4);
    assert!(piped.raw() == [&data[..], b"[redacted]"].concat());
    let errors = piped.stderr();
    assert!(errors.contains("warning: [redacted]") && errors.contains("--raw passes"));

    let unchanged = [&data[..], b"postgres:Qx7+Zk9"].concat();
    let raw = ["run", "app", "--raw", "--", "sh", "-c", script];
    let piped = bench.grid_reading(&data, &raw).exits(0);
    assert!(piped.raw() == unchanged && piped.stderr().contains("warning: [redacted]\n"));
    bench.grid(&["history"]).prints("run app --raw");

    let redirected = |name: &str, is_log: bool| {
        let mut grid = bench.command(&command);
        let file = File::create(bench.path(name)).unwrap();
        if is_log {
            grid.stderr(file.try_clone().unwrap());
        }
        grid.stdin(File::open(bench.path("data")).unwrap());
        let seen = bench.seen(grid.stdout(file).output().unwrap(), &command);
        assert!(is_log || seen.stderr().contains("warning: [redacted]\n"));
        seen.exits(if is_log { 4 } else { 0 });
        std::fs::read(bench.path(name)).unwrap()
    };
    assert!(redirected("dump", false) == unchanged);
    bench.grid(&["history"]).prints("run app");
    let log = String::from_utf8(redirected("log", true)).unwrap();
    assert!(log.contains("warning: [redacted]\n") && !log.contains("Qx7"));
}

#[test]
fn an_appended_log_gets_no_secret() {
    let bench = one_service(
        "env.KEY = '{{ secrets.key }}'\n[secrets]\nkey = { command = ['echo', 'Qx7+Zk9'] }",
    );
    bench.grid(&["push", "--all"]).exits(0);
    let mut log = File::options();
    let log = log.create(true).append(true).open(bench.path("log"));
    let mut grid = bench.command(&["run", "app", "--", "printenv", "KEY"]);
    let status = grid.stdout(log.unwrap()).output().unwrap().status;
    assert_eq!(status.code(), Some(4));
    assert_eq!(bench.read("log"), "[redacted]\n");
    assert!(
        grid.stdout(Stdio::null())
            .output()
            .unwrap()
            .status
            .success()
    );
}

#[test]
fn output_without_a_secret_arrives_unchanged_with_exit_0() {
    let bench = one_service("env.A = 'a'\n[secrets]\ntls = { command = ['cat', 'tls'] }");
    let pem = |label: &str, body: &str| {
        format!("-----BEGIN {label}-----\n{body}\n-----END {label}-----\n")
    };
    bench.file(
        "tls",
        &(pem("CERTIFICATE", "Qx7+Zk9+Wm2") + &pem("X509 CRL", "Jd4+Hs8")),
    );
    bench.grid(&["push", "--all"]).exits(0);
    let command = ["run", "app", "--", "cat"];
    let dump = pem("CERTIFICATE", "b3RoZXI=") + &pem("X509 CRL", "\x1b[32mgreen\x1b[0m\r");
    let piped = bench.grid_reading(dump.as_bytes(), &command).exits(0);
    assert_eq!(piped.raw(), dump.as_bytes());

    // The log of a CI job has both streams.
    bench.file("dump", &dump);
    let log = File::create(bench.path("log")).unwrap();
    let mut grid = bench.command(&command);
    grid.stdin(File::open(bench.path("dump")).unwrap());
    grid.stderr(log.try_clone().unwrap()).stdout(log);
    assert!(grid.status().unwrap().success());
    assert_eq!(bench.read("log"), dump);

    // A whole line that ends like the start of a secret has none.
    bench.file("dump", "in Qx7+Zk9+W\n");
    grid.stdin(File::open(bench.path("dump")).unwrap());
    assert!(grid.status().unwrap().success());
    assert!(bench.read("log").contains("in Qx7+Zk9+W\n"));

    let own = bench.grid_reading(bench.read("tls").as_bytes(), &command);
    let redacted = pem("CERTIFICATE", "[redacted]") + &pem("X509 CRL", "[redacted]");
    assert_eq!(own.exits(4).raw(), redacted.as_bytes());
}

#[test]
fn the_arguments_of_a_command_are_not_expanded() {
    let bench = one_service("env.A = 'a'");
    bench.grid(&["push", "--all"]).exits(0);
    let script = r#"release=7; echo "${release}" "$@""#;
    let command = [
        "run",
        "app",
        "--",
        "sh",
        "-c",
        script,
        "sh",
        "{release}/x",
        "",
        "$A",
    ];
    assert_eq!(
        bench.grid(&command).exits(0).stdout(),
        "7 {release}/x  $A\n"
    );
}

#[test]
fn a_long_stack_trace_does_not_hide_the_cause_before_it() {
    let bench = one_service("env.A = 'a'");
    bench.grid(&["push", "--all"]).exits(0);
    let script = "exec >&2; echo no such table; seq 9000; exit 3";
    let failed = bench.grid(&["run", "app", "--", "sh", "-c", script]);
    let errors = failed.exits(3).stderr();
    assert!(errors.contains("no such table\n1\n") && errors.ends_with("\n9000\n"));
}

#[test]
fn a_command_avoids_a_machine_that_is_on_hold() {
    let bench = on_two_machines("env.A = 'a'");
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["hold", "m", "repair"]).exits(0);
    let seen = bench.grid(&["run", "app", "--", "printenv", "GRID_RELEASE"]);
    seen.exits(0).prints("/n/current/");
}

#[test]
fn the_programs_of_dependencies_are_on_the_path() {
    for directory in ["bin", ".bin"] {
        let bench = one_service(&format!(
            "files = [{{ path = 'tool', source = 'tool' }}]\nenv.PATH = '/usr/bin:/bin'\n\
             dependencies = {{ inputs = ['tool'], output = 'vendor', \
             build = ['install', '-D', 'tool', 'vendor/{directory}/tool'] }}"
        ));
        bench.file("tool", "#!/bin/sh\necho \"got $1\"\n");
        bench.grid(&["push", "--all"]).exits(0);
        let seen = bench.grid(&["run", "app", "--", "tool", "a b"]).exits(0);
        assert_eq!(seen.stdout(), "got a b\n");
    }
}

#[test]
fn a_command_gets_a_terminal_and_is_recorded_without_its_words() {
    require!("python3");
    let bench = one_service("env.A = 'a'");
    bench.grid(&["push", "--all"]).exits(0);
    let script = "test -t 0 && printf 'code? ' && read -r code && exit $code";
    let command = ["run", "app", "--", "sh", "-c", script];
    let seen = on_terminal(&bench, &["code? ", "9\r"], &command);
    seen.exits(9).prints("[restored]");
    let history = bench.grid(&["history"]).prints("run app").all();
    assert!(!history.contains("read -r"), "{history}");
}

#[test]
fn a_word_that_is_no_job_gets_a_hint_of_the_dashes() {
    let bench =
        one_service("run.web = ['true']\nrun.nightly = { command = ['true'], schedule = 'daily' }");
    for (line, text) in [
        ("run app bash", "`grid run app -- bash`"),
        ("run app web", "app has no job web; it has nightly"),
        ("run app python manage.py", "put `--` before a command"),
        ("run app ls -l", "put `--` before a command"),
        ("run app", "grid run app nightly"),
        ("run app nightly -- true", "cannot be used with"),
        ("run app nightly --raw", "cannot be used with"),
        ("run app --raw --json -- true", "cannot be used with"),
        ("run ap nightly", "did you mean app?"),
        ("run app nightly --node nowhere", "nowhere"),
    ] {
        let words: Vec<_> = line.split(' ').collect();
        bench.grid(&words).exits(2).prints(text);
    }
    bench.grid(&["run", "app", "--", ""]).exits(2);
}

#[test]
fn the_spinner_of_a_push_shows_the_elapsed_time() {
    require!("python3");
    let bench = one_service("apply = ['sleep', '1.5']");
    let seen = on_terminal(&bench, &[], &["push", "--all"]).exits(0);
    let shown = String::from_utf8_lossy(seen.raw());
    assert!(shown.contains("m  00:00:01  "), "{shown}");
}
