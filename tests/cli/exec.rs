//! `grid exec`. The `webapp` bed runs it over SSH.

use std::time::{Duration, Instant};

use crate::support::{Bench, all_current, events, schema, three_machines};

fn with_variables() -> Bench {
    let bench = three_machines();
    bench.edit(
        "port = 7000",
        "port = 7000\nenv = { LOGIN = \"a b $x {{ password }}\" }",
    );
    bench.grid(&["assign", "billing", "borealis"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

pub fn wait_for(bench: &Bench, file: &str) {
    let deadline = Instant::now() + Duration::from_secs(30);
    while !bench.path(file).exists() {
        assert!(Instant::now() < deadline, "{file} did not appear");
        std::thread::sleep(Duration::from_millis(20));
    }
}

#[test]
fn output_is_prefixed_and_arguments_stay_text() {
    let seen = three_machines().grid(&[
        "exec",
        "atlas",
        "cygnus",
        "--parallel",
        "1",
        "--",
        "printf",
        "%s",
        "it's $HOME\n\n*",
    ]);
    assert_eq!(
        String::from_utf8_lossy(seen.exits(0).raw()).replace(" \n", "\n"),
        "atlas  | it's $HOME\natlas  |\natlas  | *\ncygnus | it's $HOME\ncygnus |\ncygnus | *\n"
    );
}

#[test]
fn machines_run_in_parallel() {
    let bench = three_machines();
    let barrier = bench.path("barrier");
    let script = "echo >>$0; until [ $(wc -l <$0) = 3 ]; do sleep 0.05; done";
    bench
        .grid(&[
            "exec",
            "--all",
            "--timeout",
            "30s",
            "--",
            "sh",
            "-c",
            script,
            barrier.to_str().unwrap(),
        ])
        .exits(0);
}

#[test]
fn a_service_gives_its_directory_and_variables_and_secrets_are_redacted() {
    let bench = with_variables();
    let script = "ls login.sh; ls $SERVICE_BINDING_ROOT; echo \"$LOGIN\" >&2";
    let seen = bench
        .grid(&["exec", "--service", "billing", "--", "sh", "-c", script])
        .exits(0);
    assert_eq!(
        seen.stdout().trim_end(),
        "borealis | login.sh\nborealis | accounts\nborealis | a b $x [redacted]"
    );
    let password =
        bench.read("machines/borealis/grid/current/services/billing/bindings/accounts/password");
    let shown = bench.grid(&[
        "exec",
        "--service",
        "billing",
        "--show-secrets",
        "--",
        "env",
    ]);
    assert!(String::from_utf8_lossy(shown.raw()).contains(&password));
    let history = bench.grid(&["history"]).stdout();
    assert!(history.contains("exec --show-secrets"), "{history}");
}

#[test]
fn a_modified_environment_file_is_not_evaluated() {
    let bench = with_variables();
    bench.file(
        "machines/borealis/grid/current/services/billing/billing.env",
        "echo evaluated\n",
    );
    let output = bench
        .grid(&["exec", "--service", "billing", "--", "true"])
        .exits(4)
        .all();
    assert!(
        output.contains("was modified") && !output.contains("evaluated"),
        "{output}"
    );
}

#[test]
fn json_reports_each_machine_and_truncates_long_lines() {
    let bench = all_current();
    let script = "head -c 300000 /dev/zero | tr '\\0' x; exit 3";
    let seen = bench.grid(&[
        "exec",
        "atlas",
        "cygnus",
        "--parallel",
        "1",
        "--service",
        "notice",
        "--json",
        "--",
        "sh",
        "-c",
        script,
    ]);
    let events = events(&seen.exits(4));
    schema::hold("exec", &events);
    assert!(
        events[0]["failure"]["cause"]
            .as_str()
            .unwrap()
            .starts_with("notice is not deployed")
    );
    assert_eq!(events[1]["line"].as_str().unwrap().len(), 65536);
    assert_eq!(events[1]["truncated"], true);
    assert_eq!(
        events[2..],
        [serde_json::json!({"event": "exited", "node": "cygnus", "code": 3})]
    );
}

#[test]
fn a_timeout_stops_the_command() {
    let seen = three_machines().grid(&["exec", "atlas", "--timeout", "1s", "--", "sleep", "600"]);
    assert!(
        seen.exits(4)
            .stderr()
            .contains("atlas | timed out after 1 s")
    );
}

#[test]
fn killing_the_controller_stops_the_command() {
    // Imitates GNU timeout 9.1, which does not forward a signal that arrives just after its fork.
    let without_forwarding = "#!/bin/sh\nshift 3; exec setsid sh -c '\"$@\" & wait' sh \"$@\"\n";
    for timeout in [None, Some(without_forwarding)] {
        let bench = three_machines();
        if let Some(program) = timeout {
            bench.file("bin/timeout", program);
            let mode = std::os::unix::fs::PermissionsExt::from_mode(0o755);
            std::fs::set_permissions(bench.path("bin/timeout"), mode).unwrap();
        }
        let directory = bench.path("").display().to_string();
        let path = format!("{directory}/bin:{}", std::env::var("PATH").unwrap());
        let script =
            "exec 2>/dev/null; cd $0; trap ': >stopped' TERM; touch started; sleep 60 & wait";
        let mut grid = bench
            .command(&["exec", "atlas", "--", "sh", "-c", script, &directory])
            .env("PATH", path)
            .spawn()
            .unwrap();
        wait_for(&bench, "started");
        grid.kill().unwrap();
        grid.wait().unwrap();
        wait_for(&bench, "stopped");
    }
}

#[test]
fn a_missing_selection_or_command_is_a_usage_error() {
    let bench = three_machines();
    for line in [
        "exec -- true",
        "exec atlas",
        "exec nowhere -- true",
        "exec --service nothing -- true",
        "exec --service billing -- true",
    ] {
        bench.grid(&line.split(' ').collect::<Vec<_>>()).exits(2);
    }
}

/// Has a character for each escaping rule, between words that must never show.
const AWKWARD_SECRET: &str = "Qx7+Zk9/Wm2 Jv4'Hb8\"Tn3\\Rd6$Lp5`Cg1<Fy0&Ks2é~~~Vu8😀Ne4.Xo6-???Ia3";

/// Deploys `expressions` of the secret as the lines of a file and as variables, and returns `exec`'s output of both.
fn printed_forms(secret: &str, value: &str, expressions: &[&str]) -> Vec<String> {
    let templates = expressions
        .iter()
        .map(|expression| format!("{{{{ ({expression}) | trim }}}}"));
    let templates: Vec<_> = templates
        .map(|template| template.replace("SECRET", "secrets.mail"))
        .collect();
    let mut lines = "files = [{ path = 'forms', template = 'forms.j2' }]\n".to_owned();
    for (number, template) in templates.iter().enumerate() {
        lines += &format!("env.V{number} = {}\n", serde_json::json!(template));
    }
    let bench = crate::support::one_service(&format!("{lines}[secrets]\nmail = {secret}"));
    bench.file("mail", value);
    bench.file("forms.j2", &(templates.join("\n") + "\n"));
    bench.grid(&["push", "--all"]).exits(0);
    let cat = [
        "exec",
        "m",
        "--service",
        "app",
        "--",
        "cat",
        "forms",
        "app.env",
    ];
    let output = bench.grid(&cat).exits(0);
    let output = String::from_utf8_lossy(output.raw());
    output.lines().map(str::to_owned).collect()
}

#[test]
fn each_escaped_form_of_a_secret_is_redacted_in_templates_and_environment_files() {
    let expressions = [
        "SECRET",
        "SECRET | urlencode",
        "SECRET | urlencode | replace('/', '%2F')",
        "SECRET | escape",
        "SECRET | e",
        "SECRET | quote",
        "SECRET | regex_escape",
        "SECRET | regex_escape('posix_basic')",
        "SECRET | tojson",
        "[SECRET] | to_json",
        "SECRET | to_json(ensure_ascii=false)",
        "SECRET | to_nice_json",
        "[SECRET] | to_yaml",
        "SECRET | to_nice_yaml",
        "SECRET | pprint",
        "('\"' ~ SECRET) | pprint",
        "SECRET | b64encode",
        "SECRET | b64encode(urlsafe=true)",
    ];
    // The second value has the form of a minted password.
    let minted = "aB3_aB3-aB3_aB3-aB3_aB3-aB3_aB3-aB3_aB3-xyz";
    // The last character of base64 depends on the following byte too.
    let clean = regex::Regex::new(r"^(m +\| )?(V\d+=)?\W*\[redacted\](\w==?)?\W*$").unwrap();
    for value in [AWKWARD_SECRET, minted, "it's\\mine"] {
        let lines = printed_forms("{ command = ['cat', 'mail'] }", value, &expressions);
        assert_eq!(lines.len(), 2 * expressions.len(), "{lines:#?}");
        for line in &lines {
            assert!(clean.is_match(line), "{line} in {lines:#?}");
        }
    }
}

#[test]
fn an_escaped_secret_of_a_failed_build_is_in_neither_the_push_nor_the_history() {
    let bench = crate::support::one_service(
        "env.SMTP = 'smtp://shop:{{ secrets.mail | urlencode }}@mail.example'\n\
         build = ['sh', '-c', 'echo $SMTP; echo $SMTP | cut -c-30; false']\n\
         [secrets]\nmail = { command = ['echo', 'Qx7+Zk9+Wm2+Jv4+Hb8'] }",
    );
    let push = bench.grid(&["push", "--all"]).exits(4);
    for seen in [push, bench.grid(&["history", "1"]).exits(0)] {
        let output = seen.prints("smtp://shop:[redacted]@mail.example").all();
        assert!(!output.contains("Zk9"), "{output}");
    }
}

#[test]
fn a_secret_with_a_tab_is_redacted_in_a_push() {
    let bench = crate::support::one_service(
        "env.KEY = '{{ secrets.mail }}'\nbuild = ['sh', '-c', 'echo \"key $KEY\"; false']\n\
         [secrets]\nmail = { command = ['printf', 'Qx8+Zk9\\tWm2'] }",
    );
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("key [redacted]");
}

#[test]
fn overlapping_secrets_are_redacted_together() {
    let secrets =
        ["abcd-efgh", "efgh-ijkl"].map(|text| grid::testing::types::Secret::new(text.to_owned()));
    let secrets = grid::testing::delivery::Secrets::new(secrets);
    assert_eq!(
        secrets.redact("é abcd-efgh-ijkl é".to_owned()),
        "é [redacted] é"
    );
}

#[test]
fn tabs_are_kept_and_a_secret_with_one_is_redacted() {
    let bench =
        crate::support::one_service("[secrets]\nmail = { command = ['printf', 'Qx8+Zk9\\tWm2'] }");
    let text = "a\tb\t\né\tQx8+Zk9\tWm2\t\x1b\nQx8+Zk9\tWm2\tAGE-SECRET-KEY-1QQQQQQQQQQQQQQQQ\n";
    let seen = bench.grid(&["exec", "m", "--", "printf", text]).exits(0);
    assert_eq!(
        String::from_utf8_lossy(seen.raw()),
        "m | a\tb\t\nm | é\t[redacted]\t\u{fffd}\nm | [redacted]\tAGE-SECRET-KEY-*****************\n"
    );
}

#[test]
fn lines_stay_whole_and_redacted_across_blocks() {
    let bench =
        crate::support::one_service("[secrets]\nmail = { command = ['echo', 'Qx7+Zk9+Wm2'] }");
    let line = |number: usize| match number {
        2000 => "y".repeat(65536),
        _ if number.is_multiple_of(7) => String::new(),
        _ => format!("{number} é\x1e Qx7+Zk9+Wm2")
            .replace('\x1e', &"\x1e".repeat(usize::from(number == 5))),
    };
    let text: String = (0..20_000).map(|number| line(number) + "\n").collect();
    bench.file("log", &text);
    // The last secret arrives in two parts, and has no newline.
    let script = "cat \"$0\"; printf Qx7+Z; sleep 0.2; printf k9+Wm2";
    let log = bench.path("log");
    let command = ["--", "sh", "-c", script, log.to_str().unwrap()];
    let expected = text.replace("Qx7+Zk9+Wm2", "[redacted]") + "[redacted]\n";

    let seen = bench
        .grid(&[&["exec", "m"][..], &command].concat())
        .exits(0);
    let shown = String::from_utf8_lossy(seen.raw())
        .replace("m | ", "")
        .replace("m |", "");
    assert!(shown == expected.replace('\x1e', "\u{fffd}"));
    let seen = bench
        .grid(&[&["exec", "m", "--json"][..], &command].concat())
        .exits(0);
    let events = events(&seen);
    let lines = events.iter().filter_map(|event| event["line"].as_str());
    assert!(lines.eq(expected.lines()));
}
