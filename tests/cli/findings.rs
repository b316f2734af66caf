//! Each finding appears in every format of its command. The beds' `probe_finds` covers the kinds that need a server.

use serde_json::Value;

use crate::support::findings::{assert_data_warning, finding};
use crate::support::schema::hold;
use crate::support::{Bench, events};

fn bench(keys: &str) -> Bench {
    Bench::new(&format!(
        "[mesh]\nname = 'shop'\n[nodes.box]\ncourier = 'local'\nroot = 'box'\n[services.app]\nnode = 'box'\n{keys}\n"
    ))
}

fn json(bench: &Bench, arguments: &[&str]) -> Value {
    let seen = bench.grid(&[arguments, &["--json"]].concat()).exits(0);
    let document = serde_json::from_slice(seen.raw()).unwrap();
    hold(arguments[0], std::slice::from_ref(&document));
    document
}

/// Returns the JSON.
pub fn assert_probe_finds(bench: &Bench, severity: &str, kind: &str, text: &str) -> Value {
    let probe = |format| bench.grid(&["status", "--probe", "--format", format]).all();
    for format in ["plain", "overview"] {
        let output = probe(format)
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ");
        assert!(output.contains(text), "{output}");
    }
    let (metrics, labels) = (
        probe("prometheus"),
        format!(",severity=\"{severity}\",kind=\"{kind}\","),
    );
    assert!(metrics.contains(&labels), "{metrics}");
    let document = json(bench, &["status", "--probe"]);
    assert_eq!(finding(&document, kind, text)["severity"], severity);
    document
}

#[test]
fn a_full_disk_a_failed_check_and_a_rename_reach_every_format_of_status() {
    let mut bench = bench("check = ['sh', '-c', '! cat broken']");
    bench.grid(&["push", "box"]).exits(0);
    bench.add_program("df", "echo header; echo disk 1024000 0 9216 99% /srv");
    let status = assert_probe_finds(&bench, "warning", "machine", "has only 9 of 1000 MiB");
    let found = finding(&status, "machine", "MiB");
    assert_eq!(found["node"], "box");
    let released = format!(
        "/srv has only 9 of 1000 MiB free; {}",
        found["remedy"].as_str().unwrap()
    );
    assert_eq!(status["machine_warnings"]["box"][0], released);
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);

    // The wording of a check cannot lower its severity.
    bench.file("box/current/services/app/broken", "warning: no queue");
    let status = assert_probe_finds(&bench, "fault", "health", "no queue");
    assert_eq!(status["unhealthy"]["box"]["app"], "no queue");

    bench.edit("'shop'", "'market'");
    assert_probe_finds(&bench, "note", "general", "shop");
}

#[test]
fn the_warnings_of_a_push_reach_its_json_and_its_summary() {
    let keys = "persist = ['uploads']\nbuild = ['seq', '300']\n\
                apply = ['echo', 'grid-note: warning: the index is stale; run `reindex`']";
    let (first, second) = (bench(keys), bench(keys));
    finding(&json(&first, &["plan"]), "declaration", "uploads");
    let events = events(&first.grid(&["push", "box", "--json"]).exits(0));
    hold("push", &events);
    let last = events.last().unwrap();
    assert_eq!(
        finding(last, "declaration", "uploads")["severity"],
        "warning"
    );
    let found = finding(last, "data", "the index is stale");
    assert_eq!(
        [&found["node"], &found["service"], &found["remedy"]],
        ["box", "app", "run `reindex`"]
    );

    let output = second.grid(&["push", "box"]).exits(0).stdout();
    let summary: Vec<_> = output.lines().rev().take(3).collect();
    assert!(
        summary[1].starts_with("warning: ") && summary[1].contains("uploads"),
        "{output}"
    );
    assert_eq!(
        summary[2],
        "warning: app on box: the index is stale; run `reindex`"
    );
}

#[test]
fn only_json_repeats_a_warning_among_the_notes_of_a_send() {
    let keys = r"apply = ['printf', 'grid-note: %s\n', 'warning: stale', 'reindexed']";
    let text = bench(keys).grid(&["push", "box"]).exits(0).all();
    assert!(text.contains("app: reindexed"), "{text}");
    assert!(text.contains("warning: app on box: stale"), "{text}");
    assert!(!text.contains("app: warning: stale"), "{text}");
    let json = bench(keys)
        .grid(&["push", "box", "--json"])
        .exits(0)
        .stdout();
    assert!(
        json.contains(r#"["app: warning: stale","app: reindexed"]"#),
        "{json}"
    );
}

#[test]
fn the_summary_ends_with_the_latest_warning_of_a_service() {
    let bench = bench(r"apply = ['printf', 'grid-note: warning: %s jobs wait\n', '9', '3']");
    let output = bench.grid(&["push", "box"]).exits(0).stdout();
    let last = output.lines().rev().nth(1).unwrap();
    assert_eq!(last, "warning: app on box: 3 jobs wait", "{output}");
}

#[test]
fn a_backup_has_its_findings_in_both_formats() {
    let bench = bench("persist = ['uploads/']");
    bench.grid(&["push", "box"]).exits(0);
    bench.file("box/current/services/app/uploads/photo", "x");
    bench
        .grid(&["backup", "app", "one.age"])
        .exits(0)
        .prints("app kept running");
    finding(
        &json(&bench, &["backup", "app", "two.age"]),
        "backup",
        "app kept running",
    );
    let restored = json(&bench, &["restore", "app", "one.age", "--yes"]);
    finding(&restored, "data", "app on box: ");
}

#[test]
fn the_output_of_a_check_is_no_remedy() {
    let bench = bench(
        "check = ['sh', '-c', '! cat broken']\nfiles = [{ path = 'version', content = '1' }]",
    );
    bench.grid(&["push", "box"]).exits(0);
    let cause = "db down; table `users` is missing";
    bench.file("box/current/services/app/broken", cause);
    let status = json(&bench, &["status", "--probe"]);
    assert_eq!(finding(&status, "health", cause)["remedy"], Value::Null);
    bench
        .grid(&["status", "--probe"])
        .prints("`grid push box --keep-versions` tries to repair");
}

fn last_event(bench: &Bench, arguments: &[&str]) -> Value {
    events(&bench.grid(arguments)).pop().unwrap()
}

#[test]
fn each_loss_of_data_is_a_warning_with_its_machine() {
    let bench = bench("persist = ['uploads/', 'old/']\napply = ['true']");
    let warns = |document: &Value, text| assert_data_warning(document, "box", text);
    let shell = |script| {
        assert!(
            bench
                .around("sh")
                .args(["-c", script])
                .status()
                .unwrap()
                .success()
        )
    };
    let push = || last_event(&bench, &["push", "box", "--json"]);
    push();
    bench.file("box/current/services/app/uploads/photo", "x");
    shell("cp -a box snapshot");
    bench.file("box/current/services/app/old/photo", "x");
    bench.edit(", 'old/'", "");
    let refused = push();
    let refusal = finding(&refused, "data", "would lose the files in old/");
    assert_eq!([&refusal["severity"], &refusal["node"]], ["fault", "box"]);
    std::fs::remove_file(bench.path("box/data/app/old/photo")).unwrap();
    push();
    shell("rm -r box && mv snapshot box");
    warns(
        &last_event(&bench, &["push", "box", "--take-over", "--json"]),
        "its later data is lost",
    );
    shell("rm -r box");
    warns(&push(), "the persistent data of app is empty");
    warns(
        &json(&bench, &["status"]),
        "the persistent data of app is empty",
    );
}

#[test]
fn a_summary_does_not_repeat_the_warning_just_above_it() {
    let bench =
        bench("persist = ['uploads']\napply = ['echo', 'grid-note: warning(route): stale']");
    let log = std::fs::File::create(bench.path("log")).unwrap();
    let mut push = bench.command(&["push", "--behind"]);
    push.stdout(log.try_clone().unwrap()).stderr(log);
    assert!(push.status().unwrap().success());
    let log = bench.read("log");
    let counts = ["stale", "warning: `persist`"].map(|text| log.matches(text).count());
    assert_eq!(counts, [1, 2], "{log}");
}

#[test]
fn settings_without_their_effect_are_warnings_before_any_send() {
    let rule = "run.web = ['serve']\nweb = { domains = ['shop.example'], https = false, \
                haproxy = ['http-request deny unless { hdr(token) -m str \"{{ secrets.token }}\" }'] }";
    for (keys, text) in [
        (rule, "`services.app.web.haproxy`"),
        (
            "apply = ['true']\nmetrics = 'http://127.0.0.1:1/metrics'",
            "no effect without [signals]",
        ),
        ("apply = ['echo', 'a', '>', 'b']", "shell"),
        (
            "files = [{ path = 'a', content = '{{ secrets.token }}' }]",
            "is not rendered",
        ),
    ] {
        let last = last_event(&bench(keys), &["push", "box", "--dry-run", "--json"]);
        assert_eq!(finding(&last, "declaration", text)["severity"], "warning");
    }
}

#[test]
fn the_advice_for_an_unhealthy_service_repairs_it_without_the_edit() {
    let bench = bench(
        "apply = ['touch', '../../../../up']\ncheck = ['test', '-e', '../../../../up']\nlimits.check = '1s'\n\
         files = [{ path = 'version', content = 'v1' }]",
    );
    bench.grid(&["push", "box"]).exits(0);
    bench.edit("'v1'", "'v2'");
    let probe = || bench.grid(&["status", "--probe", "--exit-code"]).exits(6);
    let version = "box/current/services/app/version";
    for (path, advice) in [
        ("box/up", "tries to repair"),
        (version, "repairs the drift"),
        ("box/token", "resends the whole release"),
    ] {
        std::fs::remove_file(bench.path(path)).unwrap();
        let seen = probe().prints(&format!("`grid push box --keep-versions` {advice}"));
        if path == "box/up" {
            let output = seen.prints("1 machine: 1 unhealthy").all();
            assert!(!output.contains("--behind"), "{output}");
        }
        bench.grid(&["push", "box", "--keep-versions"]).exits(0);
        assert_eq!(bench.read(version), "v1");
        let output = probe()
            .prints("1 behind")
            .prints("`grid push --behind`")
            .all();
        assert!(!output.contains("--keep-versions"), "{output}");
    }
}
