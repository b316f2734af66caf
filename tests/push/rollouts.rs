//! Rollouts, migrations, rollbacks and plans, through the command line and the receiver.

use std::process::Stdio;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::support::{Bench, Seen, events, schema};

const ROLLOUT: &str = "rollout = { waves = [1, \"50%\"] }\n";
const MIGRATE: &str = "migrate = [\"sh\", \"migrate.sh\"]\n";
const WEB: [&str; 4] = ["web1", "web2", "web3", "web4"];

/// `apply` fails if the file `broken-BUILD-NODE` exists. `migrate` needs a loaded account.
const MESH: &str = r#"
[mesh]
name = "shop"

[defaults]
courier = "local"

[vars]
colour = "red"
unused = 1

[nodes.data]
root = "machines/data"
[nodes.web1]
root = "machines/web1"
[nodes.web2]
root = "machines/web2"
[nodes.web3]
root = "machines/web3"
[nodes.web4]
root = "machines/web4"

[services.db]
node = "data"

[services.db.provides]
kind = "custom"
port = 1
template = "accounts.j2"
load = ["sh", "-c", "cat > DIR/accounts"]
check = ["cmp", "-", "DIR/accounts"]
env = { DB_PASSWORD = "{{ password }}" }

[services.app]
nodes = ["web1", "web2", "web3", "web4"]
consumes = ["db"]
apply = ["sh", "-c", "echo $(cat node) >> DIR/applied; ! test -e DIR/broken-$(cat build)-$(cat node)"]
files = [
  { path = "build", source = "build" },
  { path = "large", source = "large" },
  { path = "node", template = "node.j2" },
  { path = "conf", template = "conf.j2" },
  { path = "migrate.sh", content = "! test -e DIR/no-migration && grep -qxe \"${DB_PASSWORD:?}\" DIR/accounts && echo $(cat build) $(cat node) >> DIR/migrated" },
]
"#;

fn declared(policy: &str) -> Bench {
    let bench = Bench::new("");
    bench.file(
        "mesh.toml",
        &(MESH.replace("DIR", bench.mesh.to_str().unwrap()) + policy),
    );
    bench.file(
        "accounts.j2",
        "{% for a in accounts %}{{ a.password }}\n{% endfor %}",
    );
    bench.file("node.j2", "{{ node.name }}");
    bench.file(
        "conf.j2",
        "{% include 'part.j2' %} {{ vars.colour }} {{ bindings.db.password }}",
    );
    build(&bench, 1);
    bench
}

fn deployed(policy: &str) -> Bench {
    let bench = declared(policy);
    push(&bench).exits(0);
    bench
}

fn build(bench: &Bench, number: u32) {
    bench.file("build", &number.to_string());
    bench.file("large", &number.to_string().repeat(150_000));
    bench.file("part.j2", &format!("part{number}"));
}

pub fn push(bench: &Bench) -> Seen {
    bench.grid(&["push", "--behind"])
}

fn file(bench: &Bench, node: &str, name: &str) -> String {
    bench.read(&format!("machines/{node}/current/services/app/{name}"))
}

/// The build on each web machine, like "2211".
fn builds(bench: &Bench) -> String {
    WEB.map(|node| file(bench, node, "build")).concat()
}

/// Asserts that `node` has all of a build, with the provider's only password.
#[track_caller]
fn assert_runs(bench: &Bench, node: &str, number: u32, colour: &str) {
    assert_eq!(
        file(bench, node, "conf") + "\n",
        format!("part{number} {colour} {}", bench.read("accounts"))
    );
    assert!(file(bench, node, "large") == number.to_string().repeat(150_000));
}

#[track_caller]
pub fn assert_prints(seen: Seen, code: i32, text: &str) {
    let all = seen.exits(code).all();
    assert!(all.contains(text), "{all}");
}

pub fn document(bench: &Bench, arguments: &[&str]) -> Value {
    let seen = bench.grid(&[arguments, &["--json"]].concat());
    let document = serde_json::from_slice(seen.raw()).unwrap();
    schema::hold(arguments[0], std::slice::from_ref(&document));
    document
}

/// The machines of each round of a `--json` push.
pub fn rounds(seen: &Seen) -> Vec<String> {
    let mut sends = events(seen);
    schema::hold("push", &sends);
    sends.retain(|event| event["event"] == "sending");
    sends
        .chunk_by(|a, b| a["round"] == b["round"])
        .map(nodes)
        .collect()
}

fn nodes(sends: &[Value]) -> String {
    let names: Vec<&str> = sends
        .iter()
        .map(|send| send["node"].as_str().unwrap())
        .collect();
    names.join(" ")
}

#[test]
fn waves_follow_the_plan_start_with_named_machines_and_cost_no_rounds() {
    let bench = declared(&[ROLLOUT, MIGRATE].concat());
    let first = document(&bench, &["plan"]);
    assert_eq!(
        first["rounds"][0]["sends"][0]["grants"]["db"]["added"][0]["consumer"],
        "app"
    );
    assert!(!bench.path(".grid").exists());
    assert_eq!(
        rounds(&bench.grid(&["push", "--behind", "--json"]).exits(0)),
        ["data", "web1", "web2 web3", "web4"]
    );

    bench.file("build", "2");
    assert_prints(
        bench.grid(&["plan", "web3"]),
        0,
        "round 0\n  web3\n    ~ services/app/build\n    migrate app\n    restart app (new files)\nround 1\n",
    );
    let plan = document(&bench, &["plan", "web3"]);
    assert_eq!(builds(&bench), "1111");
    let planned = plan["rounds"].as_array().unwrap().iter();
    let planned: Vec<String> = planned
        .map(|round| nodes(round["sends"].as_array().unwrap()))
        .collect();
    assert_eq!(planned, ["web3", "web1 web2", "web4"]);
    assert_eq!(
        rounds(
            &bench
                .grid(&["push", "web3", "--max-rounds", "0", "--json"])
                .exits(0)
        ),
        planned
    );
    assert_eq!(builds(&bench), "2222");
    assert_eq!(bench.read("migrated"), "1 web1\n2 web3\n");
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn a_halt_outlasts_rotations_and_new_machines_until_it_is_resumed() {
    slow!();
    let bench = deployed(&[ROLLOUT, MIGRATE].concat());
    build(&bench, 2);
    bench.edit("\"red\"", "\"blue\"");
    bench.file("broken-2-web2", "");
    assert_prints(
        bench.grid(&["push", "--all"]),
        4,
        "rollout of app halted at web2 in push 2 (apply: ",
    );
    assert_prints(bench.grid(&["history", "2"]), 0, "failed at apply of app");
    assert_prints(
        bench.grid(&["diff", "web4", "--exit-code"]),
        6,
        "its rollout is halted",
    );
    bench.grid(&["diff", "web1", "--exit-code"]).exits(0);
    assert_eq!(builds(&bench), "2121");
    std::fs::remove_file(bench.path("broken-2-web2")).unwrap();

    let old_password = bench.read("accounts");
    bench.grid(&["rotate", "db/app"]).exits(0);
    bench.edit("unused = 1", "unused = 2");
    bench.edit(
        "[nodes.web4]",
        "[nodes.web5]\nroot = \"machines/web5\"\n[nodes.web4]",
    );
    bench.edit("\"web4\"]", "\"web4\", \"web5\"]");
    assert_prints(
        bench.grid(&["push", "--all"]),
        4,
        "rollout of app halted at web2 in push 2",
    );
    assert_ne!(bench.read("accounts"), old_password);
    assert_runs(&bench, "web1", 2, "blue");
    assert_runs(&bench, "web4", 1, "red");
    assert_runs(&bench, "web5", 1, "red");
    assert_prints(
        bench.grid(&["status", "--exit-code"]),
        6,
        "grid push --resume",
    );
    assert_eq!(
        document(&bench, &["status"])["rollouts"]["app"]["remaining"],
        json!(["web2", "web4", "web5"])
    );

    bench.grid(&["push", "--resume"]).exits(0);
    assert_eq!(builds(&bench), "2222");
    assert_eq!(bench.read("migrated"), "1 web1\n2 web1\n");
}

#[test]
fn a_changed_version_ends_a_halt_and_a_rollback_skips_the_failed_version() {
    let bench = deployed(ROLLOUT);
    build(&bench, 2);
    bench.file("broken-2-web2", "");
    push(&bench).exits(4);
    build(&bench, 3);
    push(&bench).exits(0);
    assert_eq!(builds(&bench), "3333");
    assert_eq!(
        rounds(&bench.grid(&["rollback", "app", "--json"]).exits(0)),
        ["web1", "web2 web3", "web4"]
    );
    assert_eq!(builds(&bench), "1111");
}

#[test]
fn an_old_version_that_no_longer_renders_stays_until_its_wave() {
    slow!();
    let bench = declared(&[ROLLOUT, "[secrets.old]\ngenerate = 16\n"].concat());
    bench.file("part.j2", "{{ secrets.old }}");
    push(&bench).exits(0);
    let (conf, password) = (file(&bench, "web4", "conf"), bench.read("accounts"));
    bench.edit("[secrets.old]", "[secrets.new]");
    build(&bench, 2);
    bench.file("broken-2-web2", "");
    assert_prints(push(&bench), 4, "halted at web2");
    assert_eq!(builds(&bench), "2121");

    bench.grid(&["rotate", "db/app"]).exits(0);
    assert_prints(push(&bench), 4, " 0 failed");
    assert_eq!(file(&bench, "web4", "conf"), conf);
    assert!(bench.read("accounts").contains(&password));
    bench.grid(&["rollback", "app"]).exits(2);
    let unreadable = "[secrets.old]\nenv = \"UNSET_SECRET\"\n[secrets.new]";
    bench.edit("[secrets.new]", unreadable);
    assert_prints(push(&bench), 4, "UNSET_SECRET");
    bench.edit(unreadable, "[secrets.new]");

    std::fs::remove_file(bench.path("broken-2-web2")).unwrap();
    bench.grid(&["push", "--resume"]).exits(0);
    assert_runs(&bench, "web4", 2, "red");
}

#[test]
fn a_failed_migration_keeps_the_old_version_everywhere() {
    let bench = deployed(MIGRATE);
    let applied = bench.read("applied");
    build(&bench, 2);
    bench.file("no-migration", "");
    let failed = push(&bench).prints("the database may be partly migrated");
    assert_prints(failed, 4, "migrate of app");
    assert_eq!(
        (builds(&bench).as_str(), bench.read("applied")),
        ("1111", applied)
    );
    std::fs::remove_file(bench.path("no-migration")).unwrap();
    assert_eq!(
        rounds(&bench.grid(&["push", "--resume", "--json"]).exits(0)),
        ["web1", "web2 web3 web4"]
    );
    assert_eq!(bench.read("migrated"), "1 web1\n2 web1\n");
}

/// The send that migrates also closes the account of a neighbour.
#[test]
fn a_rollback_after_an_early_close_counts_only_a_migration_that_ran() {
    let policy = "test = ['sh', '-c', '! test -e DIR/no-test']
[services.other]\nnode = 'web1'\nconsumes = ['db']\n";
    let bench = declared(MIGRATE);
    let policy = policy.replace("DIR", bench.mesh.to_str().unwrap());
    bench.file("mesh.toml", &(bench.read("mesh.toml") + &policy));
    bench.edit("node = \"data\"", "node = \"web1\"");
    bench.edit(", \"web2\", \"web3\", \"web4\"]", "]");
    push(&bench).exits(0);
    for (number, fault) in [(2, "no-migration"), (3, "no-test"), (4, "broken-4-web1")] {
        let earlier = bench.read("migrated");
        bench.file("build", &number.to_string());
        bench.file(fault, "");
        bench.grid(&["rotate", "db/other", "--cut"]).exits(0);
        let failed = push(&bench).exits(4).prints("stays loaded").all();
        assert_eq!(
            failed.contains("may be partly migrated"),
            number == 2,
            "{failed}"
        );
        std::fs::remove_file(bench.path(fault)).unwrap();
        bench.grid(&["push", "--resume"]).exits(0);
        assert_eq!(bench.read("migrated"), format!("{earlier}{number} web1\n"));
    }
}

#[test]
fn a_migration_waits_for_a_provider_on_its_own_machine() {
    let bench = declared(MIGRATE);
    bench.edit("node = \"data\"", "node = \"web1\"");
    push(&bench).exits(0);
    assert_eq!(bench.read("migrated"), "1 web1\n");
}

#[test]
fn rollback_restores_deleted_sources_with_current_credentials_until_it_is_ended() {
    for policy in ["", &[ROLLOUT, MIGRATE].concat()] {
        let bench = declared(policy);
        bench.file(
            "conf.j2",
            &bench.read("conf.j2").replace("'part.j2'", "'part' ~ '.j2'"),
        );
        push(&bench).exits(0);
        bench.file("build", "2");
        bench.file("conf.j2", "{{ vars.colour }}");
        bench.edit("\"red\"", "\"blue\"");
        bench.edit("source = \"large\"", "content = \"\"");
        for gone in ["part.j2", "large"] {
            std::fs::remove_file(bench.path(gone)).unwrap();
        }
        push(&bench).exits(0);
        let migrated = bench.read("migrated");

        assert_prints(
            bench.grid(&["rollback", "app", "--dry-run"]),
            0,
            "4 machines to send",
        );
        assert_eq!(document(&bench, &["status"])["rollouts"], Value::Null);
        bench.grid(&["rollback", "app"]).exits(0);
        bench.grid(&["rotate", "db/app"]).exits(0);
        push(&bench).exits(0);
        WEB.iter()
            .for_each(|node| assert_runs(&bench, node, 1, "red"));
        assert_eq!(bench.read("migrated"), migrated);
        assert_prints(
            bench.grid(&["status", "--exit-code"]),
            0,
            "app is rolled back to the version of push 1",
        );

        bench.edit("\"blue\"", "\"green\"");
        for (command, code) in [
            (&["status"][..], 0),
            (&["plan"], 4),
            (&["push", "--behind"], 4),
        ] {
            assert_prints(bench.grid(command), code, "`grid rollback app --end`");
        }
        assert_runs(&bench, "web4", 1, "red");
        bench.grid(&["rollback", "app", "--end"]).exits(0);
        push(&bench).exits(0);
        assert_eq!(file(&bench, "web4", "conf"), "green");
        assert_eq!(document(&bench, &["status"])["rollouts"], Value::Null);
    }
}

#[test]
fn a_rollback_target_that_is_no_longer_kept_is_refused() {
    slow!();
    let bench = declared(ROLLOUT);
    bench.edit(", \"web2\", \"web3\", \"web4\"", "");
    push(&bench).exits(0);
    assert_prints(
        bench.grid(&["rollback", "app"]),
        2,
        "no earlier version is kept",
    );
    assert_prints(bench.grid(&["rollback", "ap"]), 2, "unknown service ap");
    for number in 2..=6 {
        build(&bench, number);
        push(&bench).exits(0);
    }
    for push in ["1", "99"] {
        let refusal = format!(
            "cannot roll back app: no version from push {push} is kept; the kept versions are from pushes 2, 3, 4, 5, 6"
        );
        assert_prints(bench.grid(&["rollback", "app", "--to", push]), 2, &refusal);
    }
    assert_eq!(document(&bench, &["status"])["push"], 6);
    bench.grid(&["rollback", "app", "--to", "3"]).exits(0);
    bench.grid(&["rollback", "app"]).exits(0);
    assert_runs(&bench, "web1", 2, "red");
    bench.grid(&["rollback", "app", "--to", "6"]).exits(0);
    assert_runs(&bench, "web1", 6, "red");
    assert_eq!(document(&bench, &["status"])["rollouts"], Value::Null);
}

#[test]
fn a_rollback_never_returns_to_a_version_that_was_rolled_back() {
    slow!();
    // The sixth version exceeds the number kept.
    for (policy, last) in [("", 3), (ROLLOUT, 6)] {
        let bench = declared(policy);
        bench.edit(", \"web2\", \"web3\", \"web4\"", "");
        push(&bench).exits(0);
        for number in 2..=last {
            build(&bench, number);
            push(&bench).exits(0);
            bench.grid(&["rollback", "app"]).exits(0);
            assert_runs(&bench, "web1", 1, "red");
        }
        bench.grid(&["rollback", "app", "--to", "4"]).exits(0);
        build(&bench, 7);
        push(&bench).exits(0);
        bench.grid(&["rollback", "app"]).exits(0);
        assert_runs(&bench, "web1", 3, "red");
    }
}

#[test]
fn a_rollback_names_a_missing_file_or_provider() {
    slow!();
    let bench = declared("");
    bench.edit(", \"web2\", \"web3\", \"web4\"", "");
    bench.file("large", &"x".repeat(9 << 20));
    let warning = "cannot keep this version of app: large is beyond the limit of 8 MiB";
    bench.grid(&["plan"]).exits(0).prints(warning);
    push(&bench).exits(0).prints(warning);
    assert!(!push(&bench).exits(0).all().contains(warning));
    build(&bench, 2);
    push(&bench).exits(0);
    assert_prints(
        bench.grid(&["rollback", "app"]),
        2,
        "large was too large to keep",
    );
    bench.edit("consumes = [\"db\"]", "");
    assert_prints(
        bench.grid(&["rollback", "app"]),
        2,
        "needs db, which is no longer in `consumes`",
    );
    assert_eq!(builds(&bench), "2");
}

#[test]
fn adding_a_rollout_restarts_nothing() {
    let bench = deployed("");
    let applied = bench.read("applied");
    bench.file("mesh.toml", &(bench.read("mesh.toml") + ROLLOUT));
    push(&bench).exits(0);
    assert_eq!(bench.read("applied"), applied);
}

#[test]
fn a_rollout_added_with_a_bad_build_still_rotates_the_old_version() {
    slow!();
    let bench = deployed("");
    bench.file("mesh.toml", &(bench.read("mesh.toml") + ROLLOUT));
    build(&bench, 2);
    bench.file("broken-2-web1", "");
    push(&bench).exits(4);
    bench.grid(&["rotate", "db/app"]).exits(0);
    push(&bench).exits(4);
    WEB.iter()
        .for_each(|node| assert_runs(&bench, node, 1, "red"));
    bench.grid(&["rollback", "app"]).exits(0);
    push(&bench).exits(0);
    assert_eq!(builds(&bench), "1111");
}

#[test]
fn a_controller_killed_between_waves_resumes_where_it_was() {
    let pause = "test = [\"sh\", \"-c\", \"cd -P ../../../../../..; while test -e pause-$(cat {release}/node); do touch paused; sleep 0.05; done\"]\n";
    let bench = deployed(&["rollout = { waves = [1, 1, 2] }\n", MIGRATE, pause].concat());
    build(&bench, 2);
    bench.file("pause-web1", "");
    let mut controller = bench
        .command(&["push", "web4"])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    while !bench.path("paused").exists() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(20));
    }
    controller.kill().unwrap();
    controller.wait().unwrap();
    assert_eq!(builds(&bench), "1112");
    assert_prints(bench.grid(&["status"]), 0, "rollout of app is unfinished");
    std::fs::remove_file(bench.path("pause-web1")).unwrap();

    // web1 finishes its send without the controller.
    assert_eq!(
        rounds(&bench.grid(&["push", "--behind", "--json"]).exits(0)),
        ["web2 web3"]
    );
    assert_eq!(builds(&bench), "2222");
    assert_eq!(bench.read("migrated"), "1 web1\n2 web4\n");
}

#[test]
fn a_zero_or_malformed_wave_is_refused() {
    let bench = declared("");
    let valid = bench.read("mesh.toml");
    for (waves, message) in [
        ("[0]", "a wave must have at least one machine"),
        ("[-1]", "a wave must have at least one machine"),
        ("[\"0%\"]", "whole percentage"),
        ("[\"101%\"]", "whole percentage"),
        ("[\"2\"]", "whole percentage"),
        ("[0.5]", "a number of machines"),
        ("[]", "`waves` needs at least one"),
    ] {
        bench.file(
            "mesh.toml",
            &format!("{valid}rollout = {{ waves = {waves} }}\n"),
        );
        let refused = push(&bench);
        assert_eq!(
            refused.stderr().matches("mesh.toml:").count(),
            1,
            "{}",
            refused.all()
        );
        assert_prints(refused, 3, message);
    }
    assert!(!bench.path("machines").exists());
}
