//! Each setting of Kamal's file is declared or named.

use super::{File, INIT, NODE, RAILS, init, init_in, project};
use crate::support::Bench;

const FILE: &str = "config/deploy.yml";
const IMAGE: File = (
    "Dockerfile",
    "FROM a\nWORKDIR /rails\nEXPOSE 80\nENTRYPOINT [\"/shop\"]\nCMD [\"serve\"]",
);
const SMALL: &str =
    "service: shop\nservers: [192.0.2.1]\nproxy: { host: old.example, ssl: true }\n";
const FULL: &str = r#"
service: shop
servers:
  web:
    hosts: [staging.example]
    cmd: serve --title "a b"
    options: { user: "1000:1000", read-only: true, cap-add: [NET_RAW, CHOWN], memory: 1.5g, publish: 9100, device: /dev/fuse }
  mail_queue:
    hosts: [192.0.2.2]
    cmd: work mail
    options: { cpus: 0.5 }
    env: { secret: [SMTP_LOGIN] }
  api: { hosts: [192.0.2.1], cmd: api, proxy: { host: api.example } }
proxy: { hosts: [old.example, "*.old.example", www.old.example], app_port: 4000, healthcheck: { path: /ready }, response_timeout: 9 }
ssh: { user: deploy, port: 2222 }
env:
  clear: { THEME: test, RATIO: 1.0, DB_HOST: shop-db, SEARCH: "http://shop-search:7700", APP_URL: "https://old.example", API_KEY: hunter2 }
  secret: [STAGING_ONLY]
volumes: ["files:/srv/files", "/srv/maps:/maps:ro"]
builder: { arch: arm64, args: { FLAVOUR: slim }, secrets: [NPM_TOKEN] }
accessories:
  db: { image: "postgres:16", host: 192.0.2.1 }
  dumps: { image: me/postgres-backup }
  cache: { image: "valkey/valkey:8" }
  queue: { image: "rabbitmq:4" }
  search: { image: search, directories: ["data:/index"], env: { secret: [INDEX_KEY] } }
"#;
const OVERLAY: File = (
    "config/deploy.production.yml",
    "servers: { web: { hosts: [192.0.2.1: tagged] } }\n\
     env: { clear: { THEME: dark }, secret: ['JWT_SECRET:SHOP_JWT', DB_PASSWORD, RABBITMQ_URL, AUTH_URL] }",
);

#[track_caller]
fn without_flags(files: &[File], expected: &[&str]) -> Bench {
    init_in(project(files), &INIT[..3], files, expected)
}

#[test]
fn the_file_and_its_overlay_are_declared_or_named() {
    without_flags(
        &[
            IMAGE,
            (FILE, FULL),
            OVERLAY,
            (".kamal/hooks/pre-deploy", ""),
        ],
        &[
            "address = \"192.0.2.1\"\nport = 2222\nuser = \"deploy\"\nbecome",
            r#"domains = ["old.example", "www.old.example"]"#,
            "port = 4000",
            r#"check = { http = "/ready" }"#,
            r#"run.web = { command = ["serve", "--title", "a b"], systemd.Service.MemoryMax = "1.5G" }"#,
            r#"run.mail-queue = { command = ["work", "mail"], systemd.Service.CPUQuota = "50%" }"#,
            r#"["--cap-add=NET_RAW", "--cap-add=CHOWN", "--read-only", "--user=1000:1000", "--volume=/srv/maps:/maps:ro"]"#,
            r#"devices = ["/dev/fuse"]"#,
            r#"persist = ["/srv/files/"]"#,
            r#"FLAVOUR = "slim""#,
            "linux/arm64",
            r#"env.THEME = "dark""#,
            r#"env.RATIO = "1.0""#,
            "DB_HOST = \"{{ bindings.db.host }}",
            "RABBITMQ_URL = \"{{ bindings.broker['uri'] }}",
            "JWT_SECRET = \"{{ secrets['shop-jwt'] }}",
            "consumes.redis",
            "to do  export API_KEY, AUTH_URL, NPM_TOKEN, SHOP_JWT before",
            "to do  kamal-proxy has ports 80 and 443 of 192.0.2.1",
            "to do  the new database and volumes start empty",
            "to do  Kamal's role api is not declared",
            "to do  Kamal's option --publish is not declared",
            "to do  SEARCH names a host in Kamal's network",
            "(search; mounts /index; secrets INDEX_KEY) is not declared",
            "(me/postgres-backup) is not declared",
            "mail_queue: SMTP_LOGIN",
            "mail_queue has the hosts: 192.0.2.2",
            "proxy: *.old.example",
            "proxy.response_timeout",
            ".kamal/hooks/pre-deploy",
            "!staging.example",
            "!STAGING_ONLY",
            "!hunter2",
            "!generate",
            "!entrypoint",
        ],
    );
}

#[test]
fn each_flag_wins() {
    let files = [IMAGE, (FILE, FULL), OVERLAY];
    init(
        &files,
        &[
            "address = \"203.0.113.10\"\nuser = \"root\"",
            "APP_URL = \"https://shop.example\"",
            "!box2",
            "!old.example",
        ],
    );
    init_in(
        project(&files),
        &INIT[..5],
        &files,
        &["203.0.113.10", "ops@old.example"],
    );
    let bench = project(&[IMAGE]);
    bench.grid(&INIT[..5]).exits(2).prints("--domain");
    assert!(!bench.path("mesh.toml").exists());
}

#[test]
fn several_hosts_become_machines() {
    let text = SMALL.replace("192.0.2.1", "10.0.0.1, 10.0.0.2")
        + "accessories: { db: { image: mysql, host: 10.0.0.3 }, kv: { image: redis } }";
    let bench = project(&[IMAGE, (FILE, &text)]);
    bench.grid(&INIT[..3]).exits(0);
    bench.grid(&["check"]).exits(0);
    let mesh = bench.read("mesh.toml");
    assert!(mesh.contains("[services.db]\nnode = \"box3\""), "{mesh}");
    assert!(mesh.contains(r#"nodes = ["box", "box2"]"#), "{mesh}");
    assert!(!mesh.contains("127.0.0.1"), "{mesh}");
}

#[test]
fn neither_erb_nor_the_secrets_are_run() {
    let text = "<% system('touch ran')\n%>\nservice: shop\nservers:\n  - <%= ENV.fetch('SERVER_IP') %>\n\
                ssh:\n  user: <%= `touch ran` %>\nenv:\n  BUILD: \"v<%= ENV[\"A\"] %>\"\n  MODE: <% if a %>b<% end %>";
    let files = [
        IMAGE,
        (FILE, text),
        (".kamal/secrets", "BUILD=$(touch ran)hunter2"),
    ];
    let bench = init(
        &files,
        &[
            "export BUILD, MODE before",
            "lines of ERB",
            "ssh.user",
            "!<ERB>",
            "!SERVER_IP",
            "!hunter2",
        ],
    );
    assert!(!bench.path("ran").exists());
    without_flags(&files, &["with --host and --domain", "#[services.app]"]);
}

#[test]
fn an_untouched_template_changes_nothing() {
    let template = "service: shop\nservers: { web: [192.168.0.1] }\nproxy: { host: app.example.com }\n\
                    env: { secret: [RAILS_MASTER_KEY] }\nvolumes: ['shop_storage:/rails/storage']";
    let files = [IMAGE, RAILS[0], RAILS[1], (FILE, template)];
    assert_eq!(
        init(&files, &["!amal"]).read("mesh.toml"),
        init(&files[..3], &[]).read("mesh.toml")
    );
    without_flags(&files, &["!to do", "!192.168"]);
    let edited = template.replace("web:", "job: { cmd: work }, web:");
    init(&[IMAGE, (FILE, &edited)], &["run.job", "!kamal-proxy"]);
}

#[test]
fn rails_keeps_the_signing_key_of_its_credentials() {
    let text =
        format!("{SMALL}env: {{ secret: [RAILS_MASTER_KEY] }}\nasset_path: /rails/public/assets");
    let files = [
        IMAGE,
        RAILS[0],
        RAILS[1],
        (FILE, &text),
        (".env.example", "SECRET_KEY_BASE="),
        ("config/master.key", "key"),
    ];
    without_flags(
        &files,
        &[
            "!generate",
            "!export",
            "\"config/master.key\"",
            r#"assets = ["/rails/public/assets/"]"#,
        ],
    );
    without_flags(&files[..5], &["export RAILS_MASTER_KEY"]);
}

#[test]
fn a_broken_overlay_does_not_select_the_hosts_of_staging() {
    without_flags(
        &[IMAGE, (FILE, SMALL), (OVERLAY.0, "servers: [")],
        &[
            "to do  failed to read config/deploy.production.yml",
            "!192.0.2.1",
        ],
    );
}

#[test]
fn a_project_without_a_dockerfile_keeps_its_roles() {
    init(
        &[NODE, (FILE, FULL)],
        &[
            "run.mail-queue",
            "files:/srv/files",
            "--read-only",
            "NPM_TOKEN",
            "image is not used",
        ],
    );
}

#[test]
fn a_live_server_is_replaced_or_named() {
    let text = format!("{SMALL}env: {{ secret: [REDIS_URL, AMQP_URL] }}");
    let database = (
        "config/database.yml",
        "production:\n  url: <%= credentials.url %>",
    );
    without_flags(
        &[IMAGE, (FILE, &text), database],
        &[
            "consumes.redis",
            "stays: REDIS_URL",
            "unless you change: AMQP_URL, `url` in",
        ],
    );
}

#[test]
fn a_host_of_kamal_keeps_its_ssh_settings() {
    for host in ["203.0.113.10", "<%= host %>"] {
        let text = SMALL.replace("192.0.2.1", host) + "ssh: { user: deploy, port: 2222 }";
        init(&[IMAGE, (FILE, &text)], &["port = 2222\nuser = \"deploy\""]);
    }
}

#[test]
fn several_public_hosts_get_a_decision_on_encryption() {
    for (hosts, expected) in [
        ("192.0.2.1, 192.0.2.2", &["\nencrypt = true"][..]),
        (
            "a.example, 192.0.2.2",
            &["\nencrypt = false", "to do  passwords and data travel"],
        ),
        ("10.0.0.1, 10.0.0.2", &["!encrypt ="]),
    ] {
        without_flags(
            &[IMAGE, (FILE, &SMALL.replace("192.0.2.1", hosts))],
            expected,
        );
    }
}
