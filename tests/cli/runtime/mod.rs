//! `runtime`, with versions that no system has. The bed `runtime` has real interpreters.

mod failures;
mod mirror;

use self::mirror::Mirror;
use crate::support::{Bench, one_service};

const DIRECTORY: &str = "m/current/services/app";

/// A service with `runtime = { VERSIONS }`, on an x86-64 machine whose mirror has Node 90.1.0 and Python 3.90.1.
fn with_mirror(versions: &str, keys: &str) -> (Bench, Mirror) {
    let mirror = Mirror::start();
    mirror.add_node("90.1.0");
    mirror.add_python("3.90.1", "install_only_stripped");
    let mut bench = one_service(&format!(
        "runtime = {{ {versions} }}\nfiles = [{{ path = 'code', content = 'v1' }}]\n{keys}\n\
         [defaults]\nruntime_mirror = '{}/'",
        mirror.url
    ));
    bench.add_program("uname", "echo x86_64");
    (bench, mirror)
}

fn push(bench: &Bench) {
    bench.grid(&["push", "m"]).exits(0);
}

#[track_caller]
fn assert_runs(bench: &Bench, program: &str, release: &str) {
    let arguments = ["exec", "m", "--service", "app", "--", program];
    bench.grid(&arguments).exits(0).prints(release);
}

fn installed(bench: &Bench) -> Vec<String> {
    let entries = std::fs::read_dir(bench.path("m/runtimes")).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<_> = names.filter(|name| name != "pins").collect();
    names.sort();
    names
}

fn probe(bench: &Bench) -> serde_json::Value {
    serde_json::from_slice(bench.grid(&["status", "--probe", "--json"]).raw()).unwrap()
}

#[test]
fn every_command_has_the_runtime_first_on_its_path() {
    require!("curl");
    let steps = [
        "dependencies.build",
        "build",
        "test",
        "migrate",
        "apply",
        "check",
        "remove",
    ];
    let commands = steps.map(|step| {
        format!("{step} = ['sh', '-c', 'mkdir -p out; echo {step} $(python3) $(node) >>LOG']\n")
    });
    let keys = commands.concat()
        + "env.PATH = '/usr/bin:/bin'\ndependencies.env.PATH = '/usr/bin:/bin'\n\
           dependencies.inputs = []\ndependencies.output = 'out'";
    let (bench, _mirror) = with_mirror("python = '3.90', node = 90", &keys);
    let log = bench.path("log").display().to_string();
    bench.file("mesh.toml", &bench.read("mesh.toml").replace("LOG", &log));
    bench.grid(&["plan"]).prints("runtime app");
    push(&bench);
    assert_runs(&bench, "python", "3.90.1");
    bench
        .grid(&["status", "--probe"])
        .prints("app: python 3.90.1");
    bench.edit("node = \"m\"", "");
    push(&bench);
    let mut lines: Vec<_> = bench.read("log").lines().map(str::to_owned).collect();
    lines.dedup();
    assert_eq!(lines, steps.map(|step| format!("{step} 3.90.1 90.1.0")));
    assert!(installed(&bench).is_empty());
}

#[test]
fn a_series_gets_its_newest_stable_release() {
    require!("curl");
    let (bench, mirror) = with_mirror("python = '3.90', node = '90'", "");
    for release in ["90.10.0", "90.9.0", "900.0.0"] {
        mirror.add_node(release);
    }
    for release in ["3.90.10", "3.90.9", "3.90.11rc1", "3.900.0"] {
        mirror.add_python(release, "install_only");
    }
    push(&bench);
    assert_eq!(installed(&bench), ["node-90.10.0", "python-3.90.10"]);
    bench.edit("'3.90', node = '90'", "'3.90.1', node = '90.1'");
    push(&bench);
    assert_runs(&bench, "python", "3.90.1\n");
    assert_runs(&bench, "node", "90.1.0");
}

#[test]
fn a_new_release_arrives_only_on_request_and_a_rollback_restores_the_old_one() {
    require!("curl");
    let keys = "dependencies = { inputs = [], output = 'out', build = ['sh', '-c', 'node >out'] }";
    let (bench, mirror) = with_mirror("node = '90'", keys);
    let assert_release = |release: &str| {
        assert_runs(&bench, "node", release);
        assert_eq!(bench.read(&format!("{DIRECTORY}/out")).trim(), release);
    };
    push(&bench);
    mirror.add_node("90.1.1");
    mirror.state().requests = 0;
    bench.edit("'v1'", "'v2'");
    push(&bench);
    assert_release("90.1.0");
    assert_eq!(mirror.state().requests, 0);

    bench.edit("'90'", "'90', revision = 2");
    push(&bench);
    assert_release("90.1.1");
    mirror.state().requests = 0;
    bench.grid(&["rollback", "app"]).exits(0);
    assert_release("90.1.0");
    assert_eq!(mirror.state().requests, 0);

    bench.grid(&["rollback", "app", "--end"]).exits(0);
    for (old, new) in [("'v2'", "'v3'"), ("'v3'", "'v4'")] {
        bench.edit(old, new);
        push(&bench);
    }
    assert_eq!(installed(&bench), ["node-90.1.1"]);
    bench.edit(", revision = 2", "");
    push(&bench);
    assert_release("90.1.0");
}

#[test]
fn a_system_interpreter_is_used_while_it_fits() {
    require!("curl");
    let (mut bench, mirror) = with_mirror("node = '90'", "build = ['sh', '-c', 'node >out']");
    bench.add_program("node", "echo 90.0.7");
    bench.add_program("npm", "");
    push(&bench);
    assert_eq!(mirror.state().requests, 0);
    assert_eq!(
        probe(&bench)["runtimes"]["m"],
        serde_json::json!([{ "service": "app", "interpreter": "node", "version": "90.0.7", "system": true }])
    );

    bench.add_program("node", "echo 92.0.0");
    let cause = probe(&bench)["unhealthy"]["m"]["app"].to_string();
    assert!(cause.contains("92.0.0"), "{cause}");
    push(&bench);
    assert_eq!(bench.read(&format!("{DIRECTORY}/out")), "90.1.0\n");
}

#[test]
fn a_system_interpreter_without_its_package_manager_does_not_fit() {
    require!("curl");
    let (mut bench, _mirror) = with_mirror("python = '3.90', node = '90'", "");
    bench.add_program("node", "echo 90.0.7");
    bench.add_program(
        "python3",
        "case $2 in *ensurepip*) exit 1 ;; esac; echo 3.90.0",
    );
    push(&bench);
    assert_eq!(installed(&bench), ["node-90.1.0", "python-3.90.1"]);
}

#[test]
fn a_change_of_the_mirror_restarts_nothing() {
    require!("curl");
    let (bench, mirror) = with_mirror(
        "node = '90'",
        "apply = ['sh', '-c', 'echo >>../../../../applied']",
    );
    push(&bench);
    let other = Mirror::start();
    bench.edit(
        &format!("'{}/'", mirror.url),
        &format!("{{ node = '{}' }}", other.url),
    );
    push(&bench);
    assert_eq!(bench.read("m/applied"), "\n");
    other.add_node("91.0.0");
    bench.edit("'90'", "'91'");
    push(&bench);
    assert_runs(&bench, "node", "91.0.0");
}

#[test]
fn invalid_declarations_are_explained() {
    for (keys, message) in [
        ("runtime.revision = 2", "needs `python` or `node`"),
        ("runtime.ruby = '3.3'", "unknown key `ruby`"),
        ("runtime.python = '3'", "like \"3.13\""),
        ("runtime.python = 3.10", "string"),
        ("runtime.node = '>=20'", "like \"22\""),
        ("runtime.node = '+22'", "invalid version"),
        ("runtime.node = '22.1.0.0'", "invalid version"),
        ("runtime.node = 22\nimage = 'node'", "cannot both be set"),
        (
            "[defaults]\nruntime_mirror = 'https://me:hunter2@mirror.example'",
            "without credentials",
        ),
    ] {
        let seen = one_service(keys).grid(&["check"]).prints(message);
        assert_ne!(seen.code(), 0);
        assert!(!seen.all().contains("hunter2"));
    }
}
