//! Compose files.

use serde_json::{Value, json};

use super::{File, NODE, init};

const IMAGE: File = ("Dockerfile", "FROM a\nWORKDIR /app\nEXPOSE 3000\nCMD serve");

#[track_caller]
fn with_services(services: &str, expected: &[&str]) {
    init(
        &[IMAGE, ("compose.yaml", &format!("services:\n  {services}"))],
        expected,
    );
}

#[test]
fn a_service_without_a_build_gives_its_volumes() {
    let compose = (
        "compose.yml",
        "services:\n  notes: { image: acme/notes, ports: ['80:3000'], volumes: ['./d:/app/api/files'] }\n  \
        search: { image: finder, volumes: ['index:/index'] }",
    );
    let (kept, other) = (
        r#"persist = ["/app/api/files/"]"#,
        "to do  Compose also runs search, with data in /index",
    );
    let code = ("api/a.js", "use(process.env.DATA_DIR || './files')");
    init(
        &[IMAGE, compose, code],
        &[
            kept,
            other,
            "build = \".\"",
            "DATA_DIR = \"/app/api/files\"",
        ],
    );
    init(
        &[compose],
        &[kept, other, r#"name = "acme/notes", port = 3000"#],
    );
    init(&[NODE, compose], &["with data in /app/api/files"]);
}

#[test]
fn no_image_is_chosen_without_evidence() {
    with_services(
        "a: { image: x, command: one, volumes: ['a:/a'] }\n  b: { image: y }",
        &["also runs a, with data in /a", "also runs b", "!\"one\""],
    );
    let compose = "services:\n  a: { build: { dockerfile: jobs.Dockerfile } }\n  b: { build: { dockerfile: site.Dockerfile }, ports: [80] }";
    init(
        &[
            ("compose.yml", compose),
            ("jobs.Dockerfile", "FROM a"),
            ("site.Dockerfile", "FROM a"),
        ],
        &["file = \"site.Dockerfile\"", "also runs a"],
    );
}

#[test]
fn every_mount_is_kept_or_named() {
    with_services(
        "web: { build: ., volumes: ['u:/app/static/uploads', /anonymous, 'v:/srv/a.org', './.env:/app/.env', './a.db:/a.db', \
         /app/node_modules, './c:/conf:ro'] }\n  worker: { build: ., command: work, volumes: [{ type: volume, target: /spool }] }",
        &[
            r#"persist = ["/anonymous/", "/app/static/uploads/", "/spool/", "/srv/a.org/"]"#,
            "the file /app/.env",
            "the file /a.db",
            "to do  /app/node_modules is not kept",
            "read-only at /conf",
        ],
    );
    with_services(
        "web: { build: ., volumes: ['.:/app', 'p:/photos'] }",
        &["to do  Compose's web can write to /photos"],
    );
}

#[test]
fn each_command_keeps_its_entrypoint() {
    with_services(
        "web:\n    build: .\n    command: sh -c \"migrate && serve\"",
        &[r#"run.web = ["sh", "-c", "migrate && serve"]"#, "!to do"],
    );
    with_services(
        "web: { build: ., entrypoint: /boot now }",
        &[r#"entrypoint = ["/boot", "now"]"#],
    );
    with_services(
        "web: { build: . }\n  migrate: { build: ., entrypoint: [ruby], command: up.rb }\n  setup: { build: ., command: keys }",
        &[
            r#"migrate = ["ruby", "up.rb"]"#,
            "entrypoint = []",
            r#"run.web = ["{image}"]"#,
            "to do  Compose runs `keys` as setup",
        ],
    );
    with_services(
        "web: { build: ., command: 'a && b' }",
        &["to do  Compose cuts the command"],
    );
    with_services(
        "web: { build: ., command: npm run dev }",
        &["development server", "!run.web"],
    );
}

#[test]
fn unread_parts_are_tasks_and_private_values_stay_out() {
    let compose = "include: [more.yml]
services:
  web:
    extends: { file: base.yml, service: base }
    build: { args: [EDITION=hunter2] }
    env_file: [{ path: conf/site }, gone]
    volumes: ['${DISK}:/data']
    environment: { SIGNUPS: off, BUCKET: 'a-${REGION}', PASSED: null, FINDER: 'http://finder:1' }
  worker: { build: ., command: work, environment: [QUEUE=mail] }";
    init(
        &[
            IMAGE,
            ("compose.yaml", compose),
            ("conf/site", "MOTTO=hunter2"),
        ],
        &[
            "env.SIGNUPS = \"off\"",
            "to do  Compose's `include`",
            "to do  `extends`",
            "arguments EDITION",
            "to do  review MOTTO",
            "gone, which is missing",
            "values of DISK",
            "to do  review BUCKET, PASSED",
            "to do  review FINDER",
            "own values of QUEUE",
            "!hunter2",
        ],
    );
}

const BASE: &str = r#"x-common: &common { A: off, B: 010, C: 1.10, D: True, E: 22:22, F: 1e3, G: 0o17, H: "", I: yes }
services:
  web:
    image: acme/shop:${TAG:-1}
    build: .
    entrypoint: /boot --now
    command: 'serve "a b" c\ d #e $$Z "" "g\"h" ${U:-i j}'
    environment: { <<: *common, J: "${U:-${V-x}}", K: "a${U:+y}", L: 5$$ }
    ports: [53/udp, "127.0.0.1:80:${P:-7000}"]
    volumes: [/a, "./b:/b/", "./c:/c:z"]
"#;

#[test]
fn declarations_agree_with_docker_compose_config() {
    let program = crate::support::requirements::tool_program("docker-compose");
    require!(&program);
    for production in [
        "restart: always",
        "build: { target: slim }, environment: [A=no, M=a=b], ports: [7001], volumes: ['./x:/c:ro', /d], command: [x, y z]",
        "environment: { A: !reset null }, ports: !override ['1-2:7002-7003'], volumes: !override [/e], entrypoint: null",
        "build: !reset null, command: 'a b; c', environment: !override [N=1]",
    ] {
        let overlay = format!("services:\n  web: {{ {production} }}");
        let mut files = vec![("compose.yaml", BASE), ("compose.prod.yaml", &overlay)];
        if !production.starts_with("build: !reset") {
            files.push(("Dockerfile", "FROM a AS slim"));
        }
        let bench = init(&files, &[]);
        let output = std::process::Command::new(&program)
            .args("-f compose.yaml -f compose.prod.yaml config --format json".split(' '))
            .env_clear()
            .current_dir(bench.path(""))
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        let theirs: Value =
            serde_json::from_str(&String::from_utf8_lossy(&output.stdout).replace("$$", "$"))
                .unwrap();
        let mut ours: Value = toml::from_str(&bench.read("mesh.toml")).unwrap();
        let (theirs, ours) = (&theirs["services"]["web"], &mut ours["services"]["app"]);
        ours["env"].as_object_mut().unwrap().remove("PORT");
        assert_eq!(ours["env"], theirs["environment"], "{production}");
        assert_eq!(ours["run"]["web"], theirs["command"]);
        assert_eq!(ours["image"]["entrypoint"], theirs["entrypoint"]);
        assert_eq!(ours["image"]["target"], theirs["build"]["target"]);
        assert_eq!(
            ours["image"]["name"] == theirs["image"],
            theirs["build"].is_null()
        );
        let items = |key: &str| theirs[key].as_array().unwrap().iter();
        assert_eq!(
            ours["image"]["port"],
            items("ports")
                .find(|port| port["protocol"] == "tcp")
                .unwrap()["target"]
        );
        let writable = items("volumes").filter(|mount| mount["read_only"] != true);
        let paths: Vec<_> = writable
            .map(|mount| format!("{}/", mount["target"].as_str().unwrap()))
            .collect();
        assert_eq!(ours["persist"], json!(paths));
    }
}

#[test]
fn the_database_is_the_one_that_compose_runs() {
    let code = "os.getenv('DB_ENGINE', 'django.db.backends.sqlite3'), os.getenv('DB_HOST')";
    init(
        &[
            IMAGE,
            ("a.py", code),
            (".env.example", "DB_ENGINE=django.db.backends.mysql"),
            (
                "compose.yml",
                "services:\n  web: { build: . }\n  db: { image: mysql }",
            ),
        ],
        &[
            "env.DB_ENGINE = \"django.db.backends.mysql\"",
            "mariadb-server",
        ],
    );
    init(
        &[
            IMAGE,
            NODE,
            (
                "a.js",
                "use(process.env.DB_HOST, process.env.DB_FILE || '/d/a.db')",
            ),
            (
                "compose.yml",
                "services:\n  web: { build: ., volumes: ['d:/d'] }",
            ),
        ],
        &["SQLite database at /d/a.db", "!services.db"],
    );
}

#[test]
fn a_proxy_with_files_is_named() {
    with_services(
        "web: { build: . }\n  edge: { image: caddy, volumes: ['m:/media'] }",
        &["replaces Compose's edge"],
    );
}
