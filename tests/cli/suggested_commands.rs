//! The commands and causes that grid prints for an operator to act on.

use std::path::Path;

use regex::Regex;

use crate::support::team::{FULL, Team};
use crate::support::{Bench, one_service};

/// The texts that have a command outside backticks, and do not suggest it for this mesh.
const NOT_ADVICE: [(&str, &str); 8] = [
    ("src/cli/commands/trial/", "grid "),
    ("src/cli/complete/candidates.rs", "grid "),
    // Its callers add the backticks.
    ("src/cli/hints/mesh.rs", "format!(\"grid issue {id}"),
    // These compare with a command or a hint.
    ("src/cli/hints/usage.rs", "name == \"grid run\""),
    ("src/cli/hints/usage.rs", "\" => "),
    ("src/ops/status/journal.rs", "hint.contains("),
    ("src/compose/supervisor/daemon.sh", "case $output in"),
    ("src/compose/application/container/mod.rs", "$control"),
];

/// The lines of a source file that may be part of a message: no tests, comments or help texts.
fn message_lines(path: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(path).unwrap();
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
    let attributes = Regex::new(r"(?s)#\[command\(.*?\)\]\n").unwrap();
    let continuations = Regex::new(r"\\\n\s*").unwrap();
    let code = attributes.replace_all(code, "");
    let code = continuations.replace_all(&code, "");
    let is_comment = |line: &str| line.starts_with("//") || line.starts_with('#');
    let lines = code.lines().map(str::trim).filter(|line| !is_comment(line));
    lines.map(str::to_owned).collect()
}

#[test]
fn no_message_spells_a_command_that_would_miss_the_environment() {
    let tree = grid::testing::cli::tree();
    let names: Vec<_> = tree.get_subcommands().map(|one| one.get_name()).collect();
    let command = Regex::new(&format!(r"\bgrid (--env|--mesh|{})\b", names.join("|"))).unwrap();
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let (mut spelled, mut count) = (Vec::new(), 0);
    for entry in walkdir::WalkDir::new(root.join("src")) {
        let path = entry.unwrap().into_path();
        let name = path.strip_prefix(root).unwrap().to_str().unwrap();
        if !(name.ends_with(".rs") || name.ends_with(".sh")) || name.contains("tests") {
            continue;
        }
        for line in message_lines(&path) {
            let is_exempt =
                |(file, text): &(&str, &str)| name.starts_with(file) && line.contains(text);
            for found in command.find_iter(&line) {
                let (before, rest) = line.split_at(found.start());
                let is_quoted = ["`", "| ", "&& "].iter().any(|end| before.ends_with(end));
                let words = rest.split_once('`').map(|(words, _)| words);
                let is_plain = |words: &str| !words.contains("--env") && !words.contains("--mesh");
                count += 1;
                if !(is_quoted && words.is_some_and(is_plain)) && !NOT_ADVICE.iter().any(is_exempt)
                {
                    spelled.push(format!("{name}: {line}"));
                }
            }
        }
    }
    assert!(count > 200, "only {count} commands were found");
    assert!(
        spelled.is_empty(),
        "write each command in backticks, without --env and --mesh:\n{}",
        spelled.join("\n")
    );
}

#[test]
fn the_advice_of_a_maintenance_names_the_environment_in_text_and_json() {
    require!("git", "root");
    let team = Team::new().mock("");
    team.add_to_app("web = { domains = ['shop.example'], https = false, port = 8080, pages = [] }");
    team.write("app.j2", "no secret");
    team.write("env/staging.toml", "");
    team.git(FULL, "add .");
    team.git(FULL, "commit -m first");
    team.grid(FULL, "--env staging push --all").exits(0);
    for line in ["maintenance app on", "status --json", "push --all --json"] {
        team.grid(FULL, &format!("--env staging {line}"))
            .exits(0)
            .prints("`grid maintenance app off --env staging` ends it");
    }
}

#[test]
fn pasted_advice_acts_on_the_mesh_that_printed_it_and_no_release_names_that_mesh() {
    let bench = one_service("apply = ['true']");
    let declaration = bench.read("mesh.toml");
    bench.file("the other/mesh.toml", &declaration);
    bench.file("the other/env/qa.toml", "");
    let other = ["--mesh", "the other", "--env=qa"];
    let typed = bench.grid(&[&other[..], &["restart", "app"]].concat());
    let exported = bench.grid_with(("GRID_MESH", "the other"), &["--env=qa", "restart", "app"]);
    let misspelled = bench.grid(&[&other[..], &["deploy"]].concat());
    misspelled.exits(2).prints(" --env qa --mesh 'the other'`");
    let advice = "push --all --env qa --mesh 'the other'";
    for seen in [typed, exported] {
        seen.exits(2).prints(&format!("`grid {advice}`"));
    }
    let words = shlex::split(advice).unwrap();
    let words: Vec<_> = words.iter().map(String::as_str).collect();
    bench.grid(&words).exits(0);
    assert!(!bench.path("m").exists());

    let status = ["status", "--exit-code", "--env", "qa", "--mesh"];
    let absolute = bench.path("the other");
    let arguments = [&status[..], &[absolute.to_str().unwrap()]].concat();
    bench.grid(&arguments).exits(0);
}

#[test]
fn a_checkout_without_a_store_says_so_and_creates_none() {
    let bench =
        one_service("run.web = ['serve']\nweb = { domains = ['shop.example'], https = false }");
    for line in [
        "restart app",
        "restart app --dry-run",
        "rollback app",
        "rollback app --flush",
        "maintenance app on",
    ] {
        bench
            .grid(&line.split(' ').collect::<Vec<_>>())
            .exits(2)
            .prints("this checkout has no store at ")
            .prints("`store migrate URL`");
        assert!(!bench.path(".grid").exists(), "{line}");
    }
}

/// Two services whose checks fail with the text of their files, once those exist.
fn checked_services() -> Bench {
    let bench = one_service("");
    let check = |name: &str| {
        let file = bench.path(name);
        format!(
            "check = ['sh', '-c', '! cat \"$0\" 2>/dev/null', '{}']\n",
            file.display()
        )
    };
    let warning = "check = ['echo', 'grid-warning: the index is stale']";
    let services = format!(
        "{}[services.db]\nnode = 'm'\n{}[services.api]\nnode = 'm'\n{warning}\n",
        check("app-error"),
        check("db-error")
    );
    bench.file(
        "mesh.toml",
        &format!("{}\n{services}", bench.read("mesh.toml")),
    );
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

#[test]
fn the_probe_gives_each_finding_a_line_with_the_faults_first() {
    let bench = checked_services();
    bench.file("app-error", "no queue\n");
    bench.file("db-error", "no disk\n");
    let expected = [
        "app is unhealthy: no queue",
        "db is unhealthy: no disk",
        "warning: api: the index is stale",
    ];
    for options in [
        &["--format=plain"][..],
        &["--format=overview"],
        &["--format=overview", "m"],
    ] {
        let seen = bench.grid(&[&["status", "--probe"], options].concat());
        let output = seen.exits(0).stdout();
        let mut lines = output
            .lines()
            .skip_while(|line| !line.ends_with(expected[0]));
        for text in expected {
            let start = lines.next().and_then(|line| line.strip_suffix(text));
            let start: Vec<_> = start.expect(&output).split_whitespace().collect();
            let is_plain = options == ["--format=plain"];
            assert_eq!(
                start,
                if is_plain {
                    &["m", "unhealthy"][..]
                } else {
                    &[]
                }
            );
        }
    }
}

#[test]
fn the_probe_keeps_an_error_of_postgresql_with_its_further_lines() {
    let bench = checked_services();
    for lines in [
        &[
            "ERROR:  could not extend file: No space left on device",
            "HINT:  Check free disk space.",
        ][..],
        &[
            "FATAL:  the database system is not accepting connections",
            "DETAIL:  Hot standby mode is disabled.",
            "HINT:  Wait.",
        ],
        &[
            "psql: error: connection to server failed: Connection refused",
            "\tIs the server running on that host?",
        ],
    ] {
        bench.file(
            "db-error",
            &format!("an earlier line\n{}\n", lines.join("\n")),
        );
        let message = lines.join(" ").replace('\t', "");
        let seen = bench.grid(&["status", "--probe", "--exit-code"]).exits(6);
        seen.prints(&format!("db is unhealthy: {message}\n"));
    }
}

#[test]
fn a_refusal_is_an_error() {
    let bench = one_service("persist = ['uploads/']\napply = ['true']");
    bench.grid(&["push", "--all"]).exits(0);
    bench.file("m/current/services/app/uploads/photo", "x");
    for keys in [
        "persist = ['media/']",
        "persist = ['uploads/']\n[services.box]\nnode = 'm'\nimage = 'redis:7'",
    ] {
        let saved = bench.read("mesh.toml");
        bench.edit(
            "persist = ['uploads/']\napply = ['true']",
            &format!("apply = ['true']\n{keys}"),
        );
        let output = bench.grid(&["push", "--all"]).exits(4).all();
        let has = |start| output.lines().any(|line| line.starts_with(start));
        assert!(has("error: ") && !has("warning: "), "{output}");
        bench.file("mesh.toml", &saved);
    }
}
