//! `packages`, `user`, `setup`, `build`, `env`, `run` and `check.http` on local machines. The beds `processes`, `webapp`
//! and `wagtail` cover apt and systemd.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::mpsc;

use crate::support::delivery::sshd::runs;
use crate::support::{Bench, one_service, three_machines};

const DIRECTORY: &str = "m/current/services/app";

/// A command that appends the output of `script` to the file `log` beside the declaration.
fn logged(bench: &Bench, script: &str) -> String {
    let script = format!("{{ {script}; }} >>{}", bench.path("log").display());
    serde_json::json!(["sh", "-c", script]).to_string()
}

fn append(bench: &Bench, lines: &str) {
    bench.file(
        "mesh.toml",
        &format!("{}{lines}\n", bench.read("mesh.toml")),
    );
}

/// Answers every request with `response`. Returns the port and the requests.
pub(super) fn http_server(response: &'static str) -> (u16, mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let (sender, requests) = mpsc::channel();
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let lines = BufReader::new(&client).lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            drop(sender.send(head.join("\n")));
            drop(client.write_all(response.as_bytes()));
        }
    });
    (port, requests)
}

#[test]
fn env_reaches_every_command_unchanged() {
    let bench = one_service(
        r#"env = { TEXT = "50% $HOME ${#x} \"a\" 'b' \\ `c`\nü", NUMBER = 3, NODE = "{{ node.name }}" }"#,
    );
    let print = r#"printf '%s|' "$TEXT" "$NUMBER" "$NODE""#;
    for key in ["build", "test", "migrate", "check"] {
        append(&bench, &format!("{key} = {}", logged(&bench, print)));
    }
    bench.grid(&["push", "m"]).exits(0);
    let expected = "50% $HOME ${#x} \"a\" 'b' \\ `c`\nü|3|m|";
    assert_eq!(bench.read("log"), expected.repeat(4));
    let seen = bench.grid(&["exec", "--service", "app", "--", "sh", "-c", print]);
    assert_eq!(
        seen.exits(0).stdout().replace("m | ", "").trim_end(),
        expected
    );
}

#[test]
fn env_overrides_a_binding_and_diff_masks_its_secrets() {
    let bench = three_machines();
    bench.edit(
        "port = 7000",
        "port = 7000\nenv = { LOGIN = \"{{ password }}\", MODE = \"bound\" }",
    );
    bench.edit(
        "[services.billing]\n",
        "[services.billing]\nnode = \"borealis\"\n\
         env = { MODE = \"own\", KEY = \"{{ secrets.key }}\", COPY = \"{{ bindings.accounts.password }}\" }\n",
    );
    append(&bench, "[secrets.key]\ngenerate = 32");
    bench.grid(&["push", "--all"]).exits(0);
    let script = "test $LOGIN = $COPY && echo $MODE ${#KEY}";
    let exec = ["exec", "--service", "billing", "--", "sh", "-c", script];
    bench.grid(&exec).exits(0).prints("own 43");
    bench.edit("MODE = \"own\"", "MODE = \"new\"");
    let diff = bench
        .grid(&["diff"])
        .exits(0)
        .prints("+MODE=new")
        .prints("[secret key]");
    let file = bench.read("machines/borealis/grid/current/services/billing/billing.env");
    for value in file
        .lines()
        .filter_map(|line| Some(line.split_once('=')?.1))
    {
        assert!(
            value.len() < 20 || !diff.all().contains(value),
            "{}",
            diff.all()
        );
    }
}

#[test]
fn a_build_runs_for_new_files_or_env_but_not_for_a_rotation() {
    let bench = one_service(
        "files = [{ path = \"lock\", content = \"1\" }]\nenv = { KEY = \"{{ secrets.key }}\", MODE = \"{{ vars.mode }}\" }",
    );
    let build = logged(
        &bench,
        r#"echo >>"$GRID_CACHE/count"; echo $MODE $(cat lock) $(wc -l <"$GRID_CACHE/count")"#,
    );
    let record =
        r#"["sh", "-c", "pwd >built-in; echo $0 >release; echo rewritten >lock", "{release}"]"#;
    append(
        &bench,
        &format!("build = [{build}, {record}]\n[secrets.key]\ngenerate = 32\n[vars]\nmode = \"a\""),
    );
    bench.grid(&["push", "m"]).exits(0);
    let real = format!(
        "{}\n",
        bench.path(DIRECTORY).canonicalize().unwrap().display()
    );
    assert_eq!(bench.read(&format!("{DIRECTORY}/built-in")), real);
    assert_eq!(bench.read(&format!("{DIRECTORY}/release")), real);
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    bench.grid(&["rotate", "--secret", "key"]).exits(0);
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(bench.read("log"), "a 1 1\n");
    bench.edit("mode = \"a\"", "mode = \"b\"");
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("content = \"1\"", "content = \"2\"");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(bench.read("log"), "a 1 1\nb 1 2\nb 2 3\n");
}

#[test]
fn a_failed_build_stops_at_its_command_and_keeps_the_old_version() {
    let bench = one_service("files = [{ path = \"version\", content = \"1\" }]");
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("content = \"1\"", "content = \"2\"");
    let later = logged(&bench, "echo ran");
    append(
        &bench,
        &format!("build = [[\"sh\", \"-c\", \"echo no $0; exit 3\", \"compiler\"], {later}]"),
    );
    bench
        .grid(&["push", "m"])
        .exits(4)
        .prints("no compiler")
        .prints("build");
    assert_eq!(bench.read(&format!("{DIRECTORY}/version")), "1");
    assert_eq!(bench.read("log"), "");
}

#[test]
fn a_rollback_restores_env_and_its_variables_but_not_setup() {
    slow!();
    let bench = one_service("env = { A = \"one {{ vars.x }}\" }");
    append(
        &bench,
        &format!("setup = {}\n[vars]\nx = 1", logged(&bench, "echo first")),
    );
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("one {{ vars.x }}\"", "two\", B = \"new\"");
    bench.edit("x = 1", "x = 2");
    bench.edit("echo first", "echo second");
    bench.grid(&["push", "m"]).exits(0);
    bench.grid(&["rollback", "app"]).exits(0);
    assert_eq!(bench.read(&format!("{DIRECTORY}/app.env")), "A=\"one 1\"\n");
    assert_eq!(bench.read("log"), "first\nsecond\n");
}

#[test]
fn setup_runs_again_only_when_it_or_its_script_changes() {
    let bench = one_service(
        "files = [{ path = \"setup.sh\", source = \"setup.sh\" }, { path = \"other\", content = \"1\" }]\n\
         setup = [\"sh\", \"setup.sh\"]",
    );
    let script = |word| format!("echo {word} >>{}\n", bench.path("log").display());
    bench.file("setup.sh", &script("first"));
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("content = \"1\"", "content = \"2\"");
    bench.grid(&["push", "m"]).exits(0);
    bench.file("setup.sh", &script("second"));
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(bench.read("log"), "first\nsecond\n");
}

#[test]
fn two_meshes_create_one_user_and_its_home_at_once() {
    require!("root", "flock", "groupadd");
    own_users!();
    for (user, program) in [("nobody", "/bin/chown"), ("shared", "/usr/sbin/groupadd")] {
        let [mut first, mut second] = [(); 2].map(|()| one_service(&format!("user = '{user}'")));
        let [paused, go] = ["paused", "go"].map(|name| first.path(name));
        // The first mesh pauses until the second one waits for it, or has ended.
        first.add_program(
            program.rsplit('/').next().unwrap(),
            &format!(
                "touch {paused:?}; timeout 60 sh -c 'until [ -e {go:?} ]; do sleep 0.05; done'; exec {program} \"$@\""
            ),
        );
        second.add_program(
            "flock",
            &format!("[ \"$*\" != 9 ] || touch {go:?}; exec /usr/bin/flock \"$@\""),
        );
        std::thread::scope(|scope| {
            let push = scope.spawn(|| first.grid(&["push", "m"]).exits(0));
            while !paused.exists() {
                assert!(!push.is_finished(), "{program} did not run");
                std::thread::sleep(std::time::Duration::from_millis(20));
            }
            let later = second.grid(&["push", "m"]);
            first.file("go", "");
            later.exits(0);
        });
        let home = runs("stat", &["-c", "%U %a", &format!("/home/{user}")]);
        assert_eq!(home, format!("{user} 750\n"));
    }
}

#[test]
fn an_http_check_accepts_only_the_declared_statuses_and_text() {
    const OK: &str = "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\nWelcome to nginx";
    const MOVED: &str = "HTTP/1.1 302 Found\r\nLocation: /\r\nContent-Length: 0\r\n\r\n";
    for (response, options, error) in [
        (OK, "", None),
        ("HTTP/1.0 204 No Content\r\n\r\n", "", None),
        (OK, ", contains = \"nginx\"", None),
        (
            OK,
            ", contains = \"sh*p\"",
            Some("does not contain \"sh*p\""),
        ),
        (OK, ", contains = \"close\"", Some("does not contain")),
        (OK, ", status = 204", Some("status 200")),
        (MOVED, "", Some("status 302")),
        (MOVED, ", status = [200, 302]", None),
        (
            "HTTP/1.1 500 Error\r\n\r\nHTTP/1.1 200 OK\r\n",
            "",
            Some("status 500"),
        ),
        ("SSH-2.0\r\n", "", Some("no HTTP response")),
    ] {
        let (port, _requests) = http_server(response);
        let bench = one_service(&format!(
            "check = {{ http = \"http://127.0.0.1:{port}/\"{options} }}\nlimits = {{ check = \"2s\" }}"
        ));
        match error {
            None => bench.grid(&["push", "m"]).exits(0).prints("check ok"),
            Some(error) => bench.grid(&["push", "m"]).exits(4).prints(error),
        };
    }
}

#[test]
fn an_http_check_sends_the_same_request_with_bash_curl_or_wget() {
    slow!();
    require!("curl", "busybox");
    let (port, requests) = http_server("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\nshop");
    let bench = one_service(&format!(
        "check = {{ http = \"http://127.0.0.1:{{{{ vars.port }}}}/a%20b?c=[$d]\", host = \"shop.example\", \
         headers = {{ X-Mode = \"it's\" }}, contains = \"shop\" }}\n[vars]\nport = {port}"
    ));
    bench.grid(&["push", "m"]).exits(0);
    let find = |name: &str| {
        let path = std::env::var_os("PATH").unwrap();
        let mut candidates = std::env::split_paths(&path).map(|directory| directory.join(name));
        candidates.find(|candidate| candidate.exists()).unwrap()
    };
    for (client, program) in [("bash", "bash"), ("curl", "curl"), ("wget", "busybox")] {
        let directory = bench.path(client);
        std::fs::create_dir(&directory).unwrap();
        let tools = ["cut", "grep", "head", "sed", "timeout", "tr"].map(|tool| (tool, tool));
        for (name, program) in tools.into_iter().chain([(client, program)]) {
            std::os::unix::fs::symlink(find(program), directory.join(name)).unwrap();
        }
        requests.try_iter().for_each(drop);
        let mut check = bench.around("/bin/sh");
        check
            .arg("m/current/commands/app/check")
            .env("PATH", &directory);
        let output = check
            .env("http_proxy", "http://127.0.0.1:1")
            .output()
            .unwrap();
        assert!(output.status.success(), "{client}: {output:?}");
        let request = requests.try_recv().unwrap();
        for part in [
            "GET /a%20b?c=[$d] HTTP/1.",
            "\nHost: shop.example",
            "\nx-mode: it's",
        ] {
            assert!(request.contains(part), "{client}: {request}");
        }
    }
}

#[test]
fn run_without_systemd_fails_before_the_activation() {
    require!("root");
    let bench = one_service("files = [{ path = \"version\", content = \"1\" }]");
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("content = \"1\"", "content = \"2\"");
    append(&bench, "run.web = [\"sleep\", \"60\"]");
    let script = "mount -t tmpfs none /run && mount -t tmpfs none /etc/systemd; exec \"$0\" push m";
    let mut push = bench.around("unshare");
    push.args(["--mount", "sh", "-c", script, env!("CARGO_BIN_EXE_grid")]);
    bench
        .seen(push.output().unwrap(), &[])
        .exits(4)
        .prints("`run` needs systemd")
        .prints("fix app or the error");
    assert_eq!(bench.read(&format!("{DIRECTORY}/version")), "1");
}

#[test]
fn a_runtime_directory_is_preserved_if_it_holds_a_socket() {
    for (socket, directory, is_preserved) in [
        ("'/run/x/s'", "'x'", true),
        ("'/var/run/x/y/s'", "'x/'", true),
        ("'/run/x/y/s'", "['a', 'b \"x/y\"']", true),
        ("'/run/grid.shop.app.web/s'", "'%N'", true),
        ("'/run/xy/s'", "'x'", false),
        ("'/run/x/s'", "'x/y'", false),
        ("8000", "'%N'", false),
    ] {
        let keys = format!("command = ['true'], systemd.Service.RuntimeDirectory = {directory}");
        let bench = one_service(&format!(
            "run.web = {{ {keys}, socket = {socket} }}\nrun.job = {{ {keys}, schedule = 'daily' }}"
        ));
        let diff = bench.grid(&["diff", "m"]).exits(0).stdout();
        let (units, _scripts) = diff.split_once("diff m commands/").unwrap();
        let count = units.matches("RuntimeDirectoryPreserve=yes").count();
        assert_eq!(count, if is_preserved { 2 } else { 0 }, "{units}");
    }
}

#[test]
fn a_secret_is_refused_in_a_unit_or_a_request() {
    for line in [
        "run.web = { command = [\"web\"], socket = \"{{ secrets.key }}\" }",
        "check = { http = \"http://localhost/\", headers = { Authorization = \"{{ secrets.key }}\" } }",
    ] {
        let bench = one_service(&format!("{line}\n[secrets.key]\ngenerate = 32"));
        bench
            .grid(&["push", "m"])
            .exits(4)
            .prints("cannot contain a secret");
        assert!(!bench.path("m/current").exists());
    }
}

#[test]
fn invalid_keys_are_reported_by_check() {
    let process = |options: &str| format!("run.a = {{ command = [\"a\"], {options} }}");
    let cases = [
        ("packages = [\"nginx-\"]".to_owned(), "invalid package name"),
        ("packages = [\"a b\"]".to_owned(), "invalid package name"),
        (
            "packages = [\"--purge\"]".to_owned(),
            "invalid package name",
        ),
        ("user = \"..\"".to_owned(), "must start with a letter"),
        (
            "owner = \"www\"\nrun.a = [\"a\"]".to_owned(),
            "`owner` without `user`",
        ),
        ("env = { \"A-B\" = \"x\" }".to_owned(), "variable name"),
        (
            "env = { A = 3.10 }".to_owned(),
            "a string, an integer or a boolean",
        ),
        (
            "env = { A = \"{{ secrets.kye }}\" }".to_owned(),
            "services.app.env.A",
        ),
        ("env = { A = \"{{ 1 +\" }".to_owned(), "syntax error"),
        (
            "env.A = \"\"\nfiles = [{ path = \"app.env\", content = \"\" }]".to_owned(),
            "reserved",
        ),
        (
            "build = [\"npm ci\", \"npm test\"]".to_owned(),
            "contains whitespace",
        ),
        (
            "build = [\"make\", [\"make\"]]".to_owned(),
            "mixes strings and lists",
        ),
        ("setup = [[]]".to_owned(), "must start with a program name"),
        ("run.a = \"a b\"".to_owned(), "must be a list"),
        ("run.A = [\"a\"]".to_owned(), "lowercase"),
        (
            "run.a = { socket = 80 }".to_owned(),
            "missing key `command`",
        ),
        (process("socket = 70000"), "expected a port"),
        (process("socket = \"localhost:80\""), "expected a port"),
        (process("sockett = 80"), "did you mean `socket`?"),
        (process("schedule = \"*/5 * * * *\""), "cron syntax"),
        (process("schedule = \"dayly\""), "did you mean \"daily\"?"),
        (process("schedule = \"every day\""), "invalid `schedule`"),
        (
            process("schedule = \"daily\", socket = 80"),
            "cannot both be set",
        ),
        (
            process("systemd.Timer.Persistent = false"),
            "requires `schedule`",
        ),
        (
            process("systemd.Service.Nice = \"1\\nUser=root\""),
            "one line",
        ),
        (
            "check = { http = \"localhost\" }".to_owned(),
            "expected a URL",
        ),
        (
            "check = { http = \"http://a/\", status = [] }".to_owned(),
            "200 to 599",
        ),
        (
            "check = { http = \"http://a/\", host = \"a\\r\\nb\" }".to_owned(),
            "one line",
        ),
        ("listen = true".to_owned(), "`listen` requires"),
        (
            "provides.kind = \"postgresql\"\nlisten.from = [\"10.0.0.0/33\"]".to_owned(),
            "invalid network",
        ),
    ];
    let bench = one_service("");
    let valid = bench.read("mesh.toml");
    for (lines, message) in cases {
        bench.file("mesh.toml", &format!("{valid}{lines}\n"));
        bench.grid(&["check"]).exits(3).prints(message);
    }
    let shell =
        "run.a = [\"a\", \"&&\", \"{{ vars.port }}\"]\nbuild = [\"make\"]\ntest = [\"./built\"]";
    bench.file("mesh.toml", &format!("{valid}{shell}\n"));
    let notes = bench
        .grid(&["check"])
        .exits(0)
        .prints("not rendered")
        .prints("literal argument");
    assert!(!notes.all().contains("built"), "{}", notes.all());
    for schedule in [
        "Mon..Fri 03:00 Europe/Berlin",
        "sat,Sunday",
        "*:0/5",
        "*-*~01",
        "weekly UTC",
    ] {
        let line = process(&format!("schedule = \"{schedule}\""));
        bench.file("mesh.toml", &format!("{valid}{line}\n"));
        bench.grid(&["check"]).exits(0);
    }
}

#[test]
fn a_database_is_opened_only_if_the_service_installs_it_and_has_no_apply() {
    for (lines, admitted) in [
        ("packages = [\"postgresql-15\"]", Some("10.0.0.2 web")),
        ("packages = [\"postgresql-client-15\"]", None),
        ("packages = [\"postgresql\"]\napply = [\"true\"]", None),
        ("packages = [\"postgresql\"]\nlisten = false", None),
        ("listen = true", Some("10.0.0.2 web")),
        ("listen.from = [\"10.1.0.0/16\"]", Some("10.1.0.0/16")),
    ] {
        let bench = Bench::new(&format!(
            "[mesh]\nname = \"shop\"\n[nodes]\ndata.address = \"10.0.0.1\"\nweb.address = \"10.0.0.2\"\n\
             [services.app]\nnode = \"web\"\nconsumes = [\"db\"]\n\
             [services.db]\nnode = \"data\"\nprovides.kind = \"postgresql\"\n{lines}\n"
        ));
        bench.grid(&["compose", "data", "--out", "../out"]).exits(0);
        let clients = bench.read("../out/services/db/grid-clients");
        assert_eq!(clients.lines().next(), admitted, "{lines}");
    }
}

#[test]
fn user_gets_no_public_file_at_an_absolute_path() {
    let bench = one_service("user = 'daemon'");
    let [unit, key] = ["unit", "key"].map(|name| bench.path(name));
    let files = serde_json::json!([unit, key]);
    append(
        &bench,
        &format!(
            "files = [{{ path = {}, content = '' }}, {{ path = {}, content = '', mode = '0600' }}]",
            files[0], files[1]
        ),
    );
    let diff = bench.grid(&["diff", "--json"]).exits(0);
    let diff: serde_json::Value = serde_json::from_slice(diff.raw()).unwrap();
    let owner = |path: &serde_json::Value| {
        let mut changed = diff["machines"][0]["files"].as_array().unwrap().iter();
        changed.find(|file| file["path"] == *path).unwrap()["new"]["owner"].clone()
    };
    assert!(owner(&files[0]).is_null());
    assert!(owner(&files[1]).as_str().unwrap().starts_with("daemon"));
}

#[test]
fn the_login_runs_no_command_in_a_directory_of_the_user() {
    require!("root");
    own_users!();
    let bench = one_service("user = 'daemon'\nfiles = [{ path = 'reload.sh', content = '' }]");
    let pwd = logged(&bench, "pwd");
    append(&bench, &format!("apply = {pwd}\nremove = {pwd}"));
    bench.grid(&["push", "m"]).exits(0);
    bench.grid(&["unassign", "app"]).exits(0);
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(bench.read("log"), "/\n/\n");
    bench.edit(&pwd, "['sh', 'reload.sh']");
    bench.edit(&pwd, "['{release}/reload.sh']");
    let notes = bench.grid(&["check"]).exits(0);
    notes
        .prints("`apply` of app runs as the login")
        .prints("`remove` of app runs as the login");
}

#[test]
fn a_process_that_only_schedules_runs_on_one_machine_and_a_scheduling_worker_gets_a_warning() {
    let bench = one_service("");
    let check = |nodes: &str, process: &str| {
        let machines = "nodes = { a.address = '10.0.0.1', b.address = '10.0.0.2' }";
        bench.file("mesh.toml", &format!("mesh.name = 'm'\n{machines}\n[services.app]\nnodes = [{nodes}]\nrun.tick = {process}\n"));
        bench.grid(&["check"])
    };
    let has_unit = |node| {
        let release = bench.grid(&["compose", node]).exits(0).all();
        release.contains("tick.service")
    };
    for (process, is_everywhere, has_warning) in [
        ("['venv/bin/celery', '-A', 'shop', 'beat']", false, false),
        ("['sh', '-c', 'cd x && supercronic tab 2>&1']", false, false),
        ("['php', 'artisan', 'schedule:work']", false, false),
        (
            "{ command = ['celery', 'beat'], everywhere = true }",
            true,
            false,
        ),
        (
            "['celery', 'beat', '-S', 'redbeat.RedBeatScheduler']",
            true,
            false,
        ),
        ("['celery', 'worker', '--without-heartbeat']", true, false),
        ("['sh', '-c', 'exec celery worker -B']", true, true),
        ("['sh', '-c', 'supercronic tab & exec serve']", true, true),
        ("['python', 'manage.py', 'run_huey']", true, true),
        ("['bundle', 'exec', 'clockwork', 'clock.rb']", false, false),
        ("['python3', '-m', 'celery', 'beat']", false, false),
        (
            "['npx', 'concurrently', 'php artisan queue:work', 'php artisan schedule:work']",
            true,
            true,
        ),
        (
            "['bundle', 'exec', 'sidekiq', '-q', 'clockwork']",
            true,
            true,
        ),
        ("['/opt/clockwork/bin/server']", true, true),
        (
            "{ command = ['celery', 'worker', '-B'], everywhere = false }",
            false,
            false,
        ),
    ] {
        let warnings = check("'a', 'b'", process).exits(0).stderr();
        assert_eq!(
            warnings.contains("`everywhere = false`"),
            has_warning,
            "{process}"
        );
        assert_eq!(["a", "b"].map(has_unit), [true, is_everywhere], "{process}");
    }
    let warnings = check("'a'", "['celery', 'worker', '-B']").exits(0).stderr();
    assert!(!warnings.contains("everywhere"), "{warnings}");
    check("'a'", "{ command = ['serve'], everywhere = false }\nweb = { domains = ['a.example'], https = false }")
        .exits(3)
        .prints("serves `web` cannot have `everywhere = false`");
}
