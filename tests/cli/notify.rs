//! The declaration of `[notify]` and `check.restart`. The bed `watch` covers the machines and the messages.

use crate::support::Bench;

const MESH: &str = r#"
mesh.name = "shop"
defaults.firewall = false
nodes = { box = {}, data = {}, spare = {} }
secrets.chat.command = ["echo", "https://chat.example/T0K3N-OF-THE-CHAT"]
secrets.box.command = ["echo", "ping-of-box"]
secrets.data.command = ["echo", "ping-of-data"]
services.worker = { node = "data", run.main = ["worker"] }
[services.app]
node = "box"
run.web = ["server"]
check.http = "/"
web = { domains = ["shop.example"], https = false }
"#;

fn declare(rest: &str) -> Bench {
    let bench = Bench::bare();
    bench.file("mesh.toml", &format!("{MESH}{rest}"));
    bench
}

fn watches(bench: &Bench) -> usize {
    let plan = bench.grid(&["plan"]).exits(0).all();
    plan.matches("start grid-watch").count()
}

#[test]
fn the_watch_goes_only_where_it_has_work() {
    assert_eq!(watches(&declare("")), 1);
    assert_eq!(watches(&declare("check.restart = false")), 0);
    assert_eq!(
        watches(&declare("[notify]\nwebhook = '{{ secrets.chat }}'")),
        2
    );
    let bench = declare("");
    bench.edit("http = \"/\"", "http = \"http://127.0.0.1:9/\"");
    assert_eq!(watches(&bench), 0);
}

#[test]
fn invalid_settings_are_reported_without_the_url() {
    for (lines, message) in [
        ("webhook = 'chat.example/T0K3N'", "invalid URL"),
        ("webhook = 'https://a:T0K3N@chat.example/'", "invalid URL"),
        ("webhook = 'https://a.example/T0K3N?m={{.text}}'", "raw"),
        ("webhok = 'https://chat.example/T0K3N'", "webhook"),
        ("webhook = '{{ secrets.chet }}'", "chet"),
        ("heartbeat = 'https://beat.example/T0K3N'", "the same URL"),
        ("heartbeat = '{{ secrets.chat }}'", "the same URL"),
        ("[services.grid-watch]", "declared too"),
    ] {
        let bench = declare(&format!("[notify]\n{lines}"));
        let result = bench.grid(&["check"]).exits(3).prints(message).all();
        assert!(!result.contains("T0K3N"), "{result}");
        assert_ne!(bench.grid(&["plan"]).code(), 0, "{lines}");
    }
}

#[test]
fn each_machine_and_environment_needs_its_own_heartbeat() {
    for path in ["{{ node.name }}", "{{ secrets[node.name] }}"] {
        let bench = declare(&format!(
            "[notify]\nheartbeat = 'https://beat.example/{path}'"
        ));
        let notes = bench.grid(&["check"]).exits(0).all();
        assert!(!notes.contains("notify."), "{notes}");
        let check = ["--env", "staging", "check"];
        bench.file("env/staging.toml", "mesh.name = 'staging'");
        bench.grid(&check).exits(3).prints("inherits");
        for value in ["false", "'https://beat.example/s-{{ node.name }}'"] {
            let text = format!("mesh.name = 'staging'\nnotify.heartbeat = {value}");
            bench.file("env/staging.toml", &text);
            bench.grid(&check).exits(0);
        }
    }
}

#[test]
fn a_secret_that_is_no_url_is_refused_without_its_value() {
    let bench = declare("[notify]\nwebhook = '{{ secrets.box }}'");
    let result = bench.grid(&["plan"]);
    assert_ne!(result.code(), 0);
    let text = result.prints("invalid URL").all();
    assert!(!text.contains("ping-of-box"), "{text}");
}

#[test]
fn the_controller_neither_uses_nor_prints_an_invalid_webhook() {
    let bench = crate::support::one_service("env.A = '1'");
    bench.grid(&["push", "m"]).exits(0);
    let notify = "[secrets]\nchat.env = 'CHAT'\n[notify]\nwebhook = '{{ secrets.chat }}'";
    bench.file(
        "mesh.toml",
        &format!("{}\n{notify}", bench.read("mesh.toml")),
    );
    for value in ["http://bot:T0K3N@127.0.0.1:1/x", "T0K3N"] {
        let seen = bench.grid_with(("CHAT", value), &["push", "m"]).exits(4);
        let output = seen
            .prints("failed to post to `notify.webhook`: invalid URL")
            .all();
        assert!(!output.contains("T0K3N"), "{output}");
    }
}
