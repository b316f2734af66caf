//! The questions of `grid init`, in a terminal and as flags.

use std::io::Write as _;
use std::process::Stdio;

use super::{File, INIT, MANAGE, NODE, RAILS, init_in, project};
use crate::support::Bench;

/// Nothing tells its server, its database or its files.
const UNKNOWN: File = ("shop.rb", "");
const ANSWERS: [&str; 12] = [
    "--web-command",
    "serve --port $PORT",
    "--database",
    "postgresql",
    "--database-variable",
    "SHOP_STORE",
    "--persist",
    "covers",
    "--persist",
    "var/mail/",
    "--migrate",
    "upgrade now",
];

#[track_caller]
fn answer(files: &[File], flags: &[&str], expected: &[&str]) -> Bench {
    init_in(
        project(files),
        &[&INIT[..], flags].concat(),
        files,
        expected,
    )
}

/// Returns the terminal's text.
fn type_into(bench: &Bench, flags: &str, input: &str) -> String {
    let command = format!(
        "exec {} {} {flags}",
        env!("CARGO_BIN_EXE_grid"),
        INIT.join(" ")
    );
    let mut terminal = bench.around("script");
    terminal
        .args(["-qec", &command, "/dev/null"])
        .env("SHELL", "/bin/sh");
    let mut terminal = terminal
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    terminal
        .stdin
        .take()
        .unwrap()
        .write_all(input.as_bytes())
        .unwrap();
    let output = terminal.wait_with_output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{text}");
    text
}

#[test]
fn answers_in_a_terminal_give_the_same_declaration_as_flags() {
    require!("script");
    let bench = project(&[UNKNOWN]);
    let input =
        "serve --port $PORT\noracle\npostgresql\nSHOP_STORE\ncovers, var/mail/\nupgrade now\n";
    let text = type_into(&bench, "", input);
    assert!(text.contains("expected one of postgresql"), "{text}");
    assert!(text.contains("[DATABASE_URL]"), "{text}");
    assert_eq!(
        bench.read("mesh.toml"),
        answer(&[UNKNOWN], &ANSWERS, &[]).read("mesh.toml")
    );
}

#[test]
fn an_empty_answer_accepts_the_guess_and_the_end_of_input_leaves_tasks() {
    require!("script");
    let bench = project(&[NODE]);
    let text = type_into(&bench, "", "\n\n\x04");
    assert!(
        bench.read("mesh.toml").contains("kind = \"postgresql\""),
        "{text}"
    );
    assert!(text.contains("to do  no directory is kept"), "{text}");
    assert!(!text.contains("to do  no variable"), "{text}");
}

#[test]
fn nothing_is_asked_with_yes_or_without_a_draft() {
    require!("script");
    let declared = ("mesh.toml", "[mesh]\nname = 'shop'");
    for (file, flags) in [(UNKNOWN, "--yes"), (declared, ""), (MANAGE, "")] {
        let text = type_into(&project(&[file]), flags, "\x04");
        assert!(!text.contains("Which"), "{text}");
    }
}

#[test]
fn each_open_question_names_its_flag() {
    answer(
        &[UNKNOWN],
        &[],
        &[
            "add `--web-command COMMAND`",
            "add `--database KIND`",
            "add `--persist DIRECTORY`",
        ],
    );
    answer(
        &[UNKNOWN],
        &["--database", "mysql"],
        &[
            "mariadb-server",
            "add `--database-variable NAME`",
            "add `--migrate COMMAND`",
        ],
    );
}

#[test]
fn every_recipe_follows_the_answers() {
    let laravel = [
        ("artisan", ""),
        (
            "composer.json",
            r#"{"require": {"laravel/framework": "12"}}"#,
        ),
    ];
    let compose = "services:\n  web: { build: ., command: old }\n  migrate: { build: ., command: old migrate }";
    for files in [
        &[UNKNOWN][..],
        &[NODE, ("Procfile", "web: old\nrelease: old")],
        &[MANAGE],
        &RAILS,
        &[("requirements.txt", "flask"), ("alembic.ini", "")],
        &[
            ("go.mod", "module shop"),
            ("main.go", "package main\nfunc main() {}"),
        ],
        &[
            ("Dockerfile", "FROM a\nWORKDIR /app\nCMD old"),
            ("compose.yaml", compose),
        ],
    ] {
        let bench = answer(
            files,
            &ANSWERS,
            &[
                "env.SHOP_STORE = \"{{ bindings.db.uri }}\"",
                "kind = \"postgresql\"",
                "!and add `--",
            ],
        );
        let mesh: toml::Table = bench.read("mesh.toml").parse().unwrap();
        let app = &mesh["services"]["app"];
        for (value, part) in [
            (&app["run"]["web"], "serve --port $PORT"),
            (&app["persist"], "covers/"),
            (&app["persist"], "var/mail/"),
            (&app["migrate"], "upgrade"),
        ] {
            let text = value.to_string();
            assert!(
                text.contains(part) && !text.contains("old"),
                "{files:?}: {text}"
            );
        }
        assert!(app["migrate"][0].is_str(), "{files:?}: {app}");
    }
    answer(
        &laravel,
        &ANSWERS[2..],
        &[
            "env.SHOP_STORE",
            "\"pgsql\"",
            "\"covers/\"",
            r#"migrate = ["upgrade", "now"]"#,
        ],
    );
}

#[test]
fn none_withdraws_a_guess_and_sqlite_gets_a_directory() {
    let files = [
        NODE,
        ("a.js", "use(process.env.DATABASE_URL)"),
        ("knexfile.js", ""),
    ];
    let flags = [
        "--database",
        "none",
        "--migrate",
        "none",
        "--persist",
        "none",
    ];
    answer(
        &files,
        &flags,
        &["!services.db", "!migrate =", "!persist =", "!to do"],
    );
    let flags = ["--database", "sqlite", "--database-variable", "STORE"];
    answer(
        &[NODE],
        &flags,
        &["env.STORE = \"data/app.db\"", "persist = [\"data/\"]"],
    );
}

#[test]
fn an_answer_that_cannot_be_followed_writes_nothing() {
    for (file, flag, value, message) in [
        (NODE, "--database", "oracle", "expected one of"),
        (
            NODE,
            "--database-variable",
            "A B",
            "expected the name of a variable",
        ),
        (NODE, "--database-variable", "none", "expected the name"),
        (NODE, "--database-variable", "PORT", "another variable"),
        (NODE, "--persist", "bindings", "its name is reserved"),
        (NODE, "--persist", "/var/data", "it is outside the project"),
        (NODE, "--persist", "package.json", "package.json is a file"),
        (
            NODE,
            "--persist",
            "package.json/a",
            "package.json is a file",
        ),
        (NODE, "--web-command", "none", "expected the command line"),
        (NODE, "--migrate", "a\nb", "expected one line"),
        (
            NODE,
            "--web-service",
            "shop",
            "found no Compose service shop",
        ),
        (MANAGE, "--database", "sqlite", "does not suit the project"),
        (
            ("index.html", ""),
            "--persist",
            "files",
            "does not suit the project",
        ),
    ] {
        let bench = project(&[file]);
        bench
            .grid(&[&INIT[..], &[flag, value]].concat())
            .exits(2)
            .prints(message);
        assert!(!bench.path("mesh.toml").exists());
    }
}

#[test]
fn no_is_neither_a_directory_nor_a_command() {
    answer(
        &[NODE],
        &["--persist", "no", "--migrate", "None"],
        &["!persist =", "!migrate ="],
    );
}

#[test]
fn yes_is_asked_again() {
    require!("script");
    let bench = project(&[UNKNOWN]);
    let input = "y\nserve --port $PORT\npostgresql\nY\nSHOP_STORE\ny\nYes\ncovers, var/mail/\nyes\nupgrade now\n";
    let text = type_into(&bench, "", input);
    assert_eq!(text.matches("expected directories").count(), 2, "{text}");
    assert_eq!(
        bench.read("mesh.toml"),
        answer(&[UNKNOWN], &ANSWERS, &[]).read("mesh.toml")
    );
    answer(&[NODE], &["--persist", "y/"], &["persist = [\"y/\"]"]);
}

#[test]
fn the_only_service_with_a_published_port_is_the_default() {
    require!("script");
    let image = "FROM a\nEXPOSE 80\nCMD serve";
    for (other, name, keys) in [
        ("api: { build: api }", "client", "ports: ['80:80']"),
        ("api: { build: ., expose: [80] }", "client", "ports: [80]"),
        ("backend: { build: api }", "ui", "labels: [caddy=shop]"),
    ] {
        let compose = format!("services:\n  {other}\n  {name}: {{ build: client, {keys} }}");
        let bench = project(&[
            ("compose.yaml", &compose),
            ("Dockerfile", image),
            ("api/Dockerfile", image),
            ("client/Dockerfile", image),
        ]);
        let text = type_into(&bench, "", "\n\x04");
        assert!(text.contains(&format!("domain? [{name}]")), "{text}");
        assert!(bench.read("mesh.toml").contains("build = \"client\""));
    }
}

#[test]
fn a_tool_with_a_port_beside_a_proxy_is_not_the_default() {
    require!("script");
    let compose = "services:\n  front: { image: nginx, ports: ['80:80'] }\n  web: { build: ., expose: [80] }\n  \
                   docs: { build: ., command: mkdocs serve, ports: ['81:81'] }";
    let bench = project(&[
        ("compose.yaml", compose),
        ("Dockerfile", "FROM a\nEXPOSE 80\nCMD serve"),
    ]);
    let text = type_into(&bench, "", "\n\x04");
    assert!(text.contains("domain? [web]"), "{text}");
}

#[test]
fn an_answer_for_an_existing_draft_names_the_files_to_delete() {
    let files = [MANAGE, ("grid_helpers.py", "")];
    for (flag, value, expected) in [
        ("--persist", "covers", "covers/"),
        ("--database", "mysql", "mariadb-server"),
        ("--migrate", "upgrade", "exec env upgrade"),
        ("--recipe", "django", "grid_settings"),
    ] {
        let bench = answer(&files, &[], &[]);
        let before = bench.everything();
        let arguments = [&INIT[..], &[flag, value]].concat();
        let error = bench.grid(&arguments).exits(2).prints(flag).stderr();
        assert_eq!(bench.everything(), before);

        let (_, named) = error.split_once("delete ").unwrap();
        for file in named.split_once(" and repeat").unwrap().0.split(", ") {
            std::fs::remove_file(bench.path(file)).unwrap();
        }
        let output = bench.grid(&arguments).exits(0).all();
        assert!(!output.contains("kept   grid_"), "{output}");
        assert!(bench.read("mesh.toml").contains(expected), "{flag}");
        assert!(bench.path("grid_helpers.py").exists());
    }
}
