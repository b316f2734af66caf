//! Forms from shells, Compose files, Procfiles and crontabs work, or get the right spelling.

use crate::support::one_service;

fn job(schedule: &str) -> String {
    format!("run.job = {{ command = ['true'], schedule = '{schedule}' }}")
}

#[test]
fn a_refused_value_is_shown_corrected_and_the_correction_is_valid() {
    let web = "run.web = ['true']\nweb.https = false\nweb.";
    for (before, written, corrected) in [
        (
            web,
            "domains = 'shop.example'",
            r#"domains = ["shop.example"]"#,
        ),
        (
            web,
            "domains = 'https://a.example/, b.example'",
            r#"domains = ["a.example", "b.example"]"#,
        ),
        ("", "run.web = 'npm start'", r#"run.web = ["npm", "start"]"#),
        (
            "",
            "run = 'web: npm start'",
            r#"run.web = ["npm", "start"]"#,
        ),
        (
            "",
            "run = ['npm', 'start']",
            r#"run.web = ["npm", "start"]"#,
        ),
        (
            "",
            "run.web = 'puma -p $PORT'",
            r#"run.web = ["sh", "-c", "exec puma -p $PORT"]"#,
        ),
        (
            "",
            "run.web = 'A=1 puma'",
            r#"run.web = ["sh", "-c", "A=1 puma"]"#,
        ),
        (
            "run.web.",
            r#"command = "echo 'a b'""#,
            r#"command = ["echo", "a b"]"#,
        ),
        ("run.web = ", "['npm start']", r#"["npm", "start"]"#),
        (
            "build = ",
            "['npm ci', 'npm test']",
            r#"[["npm", "ci"], ["npm", "test"]]"#,
        ),
        (
            "",
            "migrate = 'a && b'",
            r#"migrate = ["sh", "-c", "a && b"]"#,
        ),
        ("", "packages = 'git curl'", r#"packages = ["git", "curl"]"#),
        ("", "persist = 'my files/'", r#"persist = ["my files/"]"#),
        (
            "",
            "env = ['A=b c', 'API_KEY=x']",
            r#"env = { A = "b c", API_KEY = "…" }"#,
        ),
        ("env.", "PYTHON = 3.10", r#"PYTHON = "3.10""#),
        (
            "",
            "check = 'http://127.0.0.1/up'",
            r#"check = { http = "http://127.0.0.1/up" }"#,
        ),
        ("rollout.", "waves = 2", "waves = [2]"),
    ] {
        let bench = one_service(&format!("{before}{written}"));
        bench
            .grid(&["check"])
            .exits(3)
            .prints(&format!("write `{corrected}`"));
        bench.edit(written, corrected);
        bench.grid(&["check"]).exits(0);
    }
}

#[test]
fn other_forms_name_their_equivalent() {
    for (line, code, hint) in [
        (
            "image = 'a'\npersist = ['db:/data:rw']",
            3,
            r#"write `"/data/"`"#,
        ),
        ("volumes = ['a:/a']", 3, "use `persist`"),
        ("command = 'npm start'", 3, "use `run`"),
        (
            "persist = ['./uploads:/app/uploads']",
            3,
            r#"write `"uploads/"`"#,
        ),
        (
            "persist = ['uploads:/app/uploads']",
            0,
            r#"write "uploads/""#,
        ),
        (
            "migrate = ['rake db:migrate']",
            0,
            r#"write ["rake", "db:migrate"]"#,
        ),
        (
            "check = ['CMD', 'pg_isready']",
            0,
            r#"write `["pg_isready"]`"#,
        ),
        ("run.web = ['A=1', 'puma']", 0, "set A in `env`"),
        ("run.release = ['rake']", 0, r#"write `migrate = ["rake"]`"#),
    ] {
        one_service(line).grid(&["check"]).exits(code).prints(hint);
    }
}

#[test]
fn a_persistent_directory_without_its_slash_gets_a_warning_whose_advice_works() {
    let bench = one_service("persist = ['uploads', 'db.sqlite3', './media/']");
    let hint = "for a directory, write \"uploads/\"";
    let checked = bench.grid(&["check"]).exits(0).prints(hint);
    assert!(!checked.all().contains("db.sqlite3"));
    bench.grid(&["push", "m"]).exits(0).prints(hint);
    bench.edit("'uploads'", "'uploads/'");
    bench.grid(&["push", "m"]).exits(0);
    for directory in ["uploads", "media"] {
        std::fs::write(
            bench.path(&format!("m/current/services/app/{directory}/a")),
            "kept",
        )
        .unwrap();
        assert_eq!(bench.read(&format!("m/data/app/{directory}/a")), "kept");
    }
}

#[test]
fn a_list_of_migrations_runs_in_order_until_one_fails() {
    let bench = one_service("migrate = STEPS");
    let step = |word| {
        format!(
            "['sh', '-c', 'echo {word} >>{}']",
            bench.path("log").display()
        )
    };
    bench.edit(
        "STEPS",
        &format!("[{}, ['test', '1'], {}]", step("a"), step("b")),
    );
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("['test', '1']", "['false']");
    bench.grid(&["push", "m"]).exits(4);
    assert_eq!(bench.read("log"), "a\nb\na\n");
}

#[test]
fn a_rollout_without_waves_takes_one_machine_at_a_time() {
    let policies = |line| {
        let bench = one_service(line);
        grid::testing::mesh::load(bench.path("").as_path().try_into().unwrap())
            .unwrap()
            .mesh
            .policies
    };
    assert_eq!(
        policies("rollout = { soak = '1m' }"),
        policies("rollout = { soak = '1m', waves = [1] }")
    );
}

#[test]
fn schedules_are_translated_into_calendar_events() {
    for (written, code, event) in [
        ("daily 03:00", 0, "03:00"),
        ("weekly at 3pm", 0, "Mon 15:00"),
        ("5m", 0, "*:0/5"),
        ("6h", 0, "0/6:00"),
        ("every 15 minutes", 3, "*:0/15"),
        ("@daily", 3, "daily"),
        ("*/5 * * * *", 3, "*:0/5"),
        ("30 2 * * 0-2", 3, "Sun,Mon,Tue 02:30"),
        ("0 9-17/2 1 */3 *", 3, "*-1/3-01 09..17/2:00"),
    ] {
        let bench = one_service(&job(written));
        bench
            .grid(&["check"])
            .exits(code)
            .prints(&format!("\"{event}\""));
        bench.edit(written, event);
        assert!(
            !bench.grid(&["check"]).exits(0).all().contains("rejects"),
            "{event}"
        );
    }
}

#[test]
fn systemd_judges_the_other_schedules() {
    require!("systemd-analyze");
    for (schedule, is_rejected) in [
        ("25:61", true),
        ("7m", true),
        ("03:00 Mars", true),
        ("03:00:00", false),
    ] {
        let bench = one_service(&job(schedule));
        for command in ["check", "plan"] {
            let output = bench.grid(&[command]).exits(0).all();
            assert_eq!(output.contains("systemd rejects"), is_rejected, "{output}");
        }
        assert!(
            !bench
                .grid_with(("PATH", "/nonexistent"), &["check"])
                .exits(0)
                .all()
                .contains("rejects")
        );
    }
}
