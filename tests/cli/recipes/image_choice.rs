//! The image that gets the domain.

use super::{INIT, NODE, init, init_in, project};

const SERVER: &str = "FROM a\nCOPY . .\nEXPOSE 80\nCMD serve";
const WORKER: &str = "FROM a\nCMD work";

#[test]
fn deeper_dockerfiles_are_not_selected() {
    let deep = ("packaging/docker/alpine/Dockerfile", SERVER);
    init(&[deep], &["FILL-IN", "!image ="]);
    init(&[NODE, deep], &["!image =", "!Dockerfile"]);
    init(
        &[("Dockerfile", SERVER), ("Dockerfile.arm", SERVER), deep],
        &["build = \".\""],
    );
}

#[test]
fn none_of_several_candidates_gets_the_domain_unasked() {
    let shop = "shop: { build: ., command: python run.py, labels: [traefik.enable=true] }";
    for services in [
        format!("{shop}\n  admin: {{ build: admin, ports: ['127.0.0.1:81:80'] }}"),
        format!("{shop}\n  admin: {{ build: ., command: inspect, ports: ['81:80'] }}"),
        "shop: { build: ., command: python run.py }\n  admin: { build: ., command: inspect, ports: ['127.0.0.1:81:80'] }".to_owned(),
    ] {
        let compose = format!("services:\n  {services}");
        let files = [("compose.yaml", compose.as_str()), ("Dockerfile", SERVER), ("admin/Dockerfile", SERVER)];
        init(&files, &["add `--web-service NAME`", "\n#web = ", "!\nweb = "]);
        let choose = |name, expected: &[&str]| {
            init_in(project(&files), &[&INIT[..], &["--web-service", name]].concat(), &files, expected)
        };
        choose("shop", &["\nweb = ", r#"run.web = ["python", "run.py"]"#, "!--web-service NAME"]);
        choose("admin", &["\nweb = ", "the service admin in compose.yaml"]);
    }
}

#[test]
fn a_server_beside_its_workers_gets_the_domain() {
    let compose = "services:\n  shop: { build: ., ports: ['80:80'] }\n  mailer: { build: ., command: python mail.py }\n  \
                   worker: { build: ., command: work, ports: [9100] }\n  mail: { image: axllent/mailpit, ports: [8025] }";
    init(
        &[("compose.yaml", compose), ("Dockerfile", SERVER)],
        &["\nweb = ", "run.mailer"],
    );
}

#[test]
fn an_example_of_compose_counts_only_beside_a_dockerfile() {
    let example = (
        "compose.example.yml",
        "services:\n  web: { image: acme/shop, environment: { HOSTED: self } }",
    );
    init(
        &[example, ("Dockerfile", SERVER)],
        &["review HOSTED", "!env.HOSTED"],
    );
    init(&[example], &["!image ="]);
}

#[test]
fn a_worker_does_not_get_the_domain_beside_a_server() {
    let web = "vote: { build: { context: vote, target: dev }, ports: ['80:80'], volumes: ['./vote:/app'] }";
    for worker in [
        "worker: { build: work }",
        "worker: { build: work, ports: [9100] }",
        "mailer: { build: work }",
        "mailer: { build: work, command: python mail.py }",
    ] {
        init(
            &[
                ("compose.yaml", &format!("services:\n  {web}\n  {worker}")),
                ("vote/Dockerfile", "FROM a AS dev\nFROM a\nCMD serve"),
                ("vote/app.py", ""),
                ("work/Dockerfile", WORKER),
            ],
            &["image = { build = \"vote\", port", "Compose also runs"],
        );
    }
}

#[test]
fn a_worker_with_the_code_of_the_server_does_not_get_the_domain() {
    let web = |file| {
        format!("web: {{ build: {{ dockerfile: {file} }}, ports: ['80:80'], volumes: ['.:/app'] }}")
    };
    for (file, worker, expected) in [
        (
            "Dockerfile",
            "jobs: { build: { dockerfile: Dockerfile.jobs } }",
            "image = { build = \".\", port",
        ),
        (
            "Dockerfile.dev",
            "jobs: { build: ., command: consume }",
            "run.web = [\"{image}\"]\nrun.jobs = [\"consume\"]",
        ),
    ] {
        init(
            &[
                (
                    "compose.yaml",
                    &format!("services:\n  {}\n  {worker}", web(file)),
                ),
                ("Dockerfile", SERVER),
                ("Dockerfile.dev", SERVER),
                ("Dockerfile.jobs", WORKER),
            ],
            &[expected],
        );
    }
    init(
        &[
            (
                "compose.yaml",
                &format!(
                    "services:\n  {}\n  worker: {{ build: work }}",
                    web("Dockerfile.dev")
                ),
            ),
            ("Dockerfile.dev", SERVER),
            ("work/Dockerfile", WORKER),
        ],
        &["!image =", "Compose also runs worker"],
    );
}

#[test]
fn a_server_without_a_port_is_the_default() {
    for others in [
        "edge: { build: edge, ports: ['80:80'], volumes: ['.:/app'] }\n  shop: { build: ., command: run }",
        "ui: { build: ui, ports: ['80:80'], depends_on: [shop] }\n  shop: { build: ., command: run }",
        "ui: { build: ui, ports: ['80:80'] }\n  shop: { build: ., command: gunicorn shop }",
    ] {
        init(
            &[
                ("compose.yaml", &format!("services:\n  {others}")),
                ("Dockerfile", "FROM a"),
                ("edge/Dockerfile", "FROM nginx:1"),
                ("ui/Dockerfile", SERVER),
            ],
            &[
                "image = { build = \".\"",
                "the service shop in compose.yaml",
            ],
        );
    }
}

#[test]
fn the_image_at_the_root_is_the_default() {
    let compose = "services:\n  shop: { build: . }\n  manual: { build: manual, ports: ['81:80'] }";
    for image in [
        "FROM python\nCMD gunicorn shop -b :8000",
        "FROM php:8-apache\nCOPY . .",
    ] {
        init(
            &[
                ("compose.yaml", compose),
                ("Dockerfile", image),
                ("manual/Dockerfile", SERVER),
            ],
            &["image = { build = \".\""],
        );
    }
}

#[test]
fn a_supporting_server_does_not_get_the_domain() {
    let compose = "services:\n  shop: { build: ., command: node shop.js }\n  \
                   store: { build: store, ports: ['9000:9000'] }";
    for image in ["FROM mongo:8", "FROM quay.io/minio/minio\nCMD server /data"] {
        init(
            &[
                ("compose.yaml", compose),
                ("Dockerfile", "FROM node\nEXPOSE 3000"),
                ("store/Dockerfile", image),
            ],
            &[
                "image = { build = \".\"",
                r#"run.web = ["node", "shop.js"]"#,
            ],
        );
    }
}

#[test]
fn a_database_or_a_tool_with_a_port_does_not_displace_the_application() {
    let worker = "worker: { build: ., image: shop, command: work }";
    let tagged = format!("web: {{ image: shop, ports: ['80:80'] }}\n  {worker}");
    let labelled = "shop: { build: ., command: python run.py, labels: [traefik.enable=true] }";
    let (mongo, documentation) = ("FROM mongo:7\nCOPY init.js /", "FROM mkdocs\nRUN install");
    let own_command = r#"run.web = ["python", "run.py"]"#;
    for (services, root, other, expected) in [
        (tagged.as_str(), WORKER, mongo, "run.worker"),
        (&tagged, WORKER, SERVER, "run.worker"),
        (worker, SERVER, SERVER, "run.worker"),
        (labelled, WORKER, mongo, own_command),
        (labelled, WORKER, documentation, own_command),
    ] {
        let compose =
            format!("services:\n  {services}\n  other: {{ build: other, ports: [9200] }}");
        init(
            &[
                ("compose.yaml", &compose),
                ("Dockerfile", root),
                ("other/Dockerfile", other),
            ],
            &["image = { build = \".\"", expected],
        );
    }
}

#[test]
fn a_tool_is_not_the_only_candidate_beside_a_public_server() {
    let private = "admin: { build: admin, ports: ['127.0.0.1:81:80'] }";
    for (site, tool, expected) in [
        (
            "site: { build: ., ports: [80] }",
            "admin: { build: admin, ports: [81] }",
            "image = { build = \".\"",
        ),
        (
            "imgproxy: { build: ., ports: [80] }",
            private,
            "image = { build = \".\"",
        ),
        (
            "site: { build: site, ports: [80] }",
            private,
            "(site, admin)",
        ),
    ] {
        init(
            &[
                ("compose.yaml", &format!("services:\n  {tool}\n  {site}")),
                ("Dockerfile", "FROM nginx"),
                ("site/Dockerfile", "FROM nginx"),
                ("admin/Dockerfile", SERVER),
            ],
            &[expected, "!\nweb = "],
        );
    }
    let compose = "services:\n  grafana: { image: grafana/grafana, ports: [3000] }\n  \
                   tool: { image: acme/tool, ports: ['127.0.0.1:81:80'] }";
    init(&[("compose.yaml", compose)], &["!acme/tool", "!\nweb = "]);
}

#[test]
fn a_tool_does_not_get_the_domain_beside_a_published_image_without_a_port() {
    for (tool, file) in [
        ("image: acme/tool, ports: ['127.0.0.1:81:80']", "README"),
        ("image: adminer, ports: ['81:80']", "README"),
        ("build: admin, ports: ['127.0.0.1:81:80']", "admin/a.py"),
    ] {
        let compose = format!("services:\n  shop: {{ image: acme/shop }}\n  tool: {{ {tool} }}");
        let mut files = vec![("compose.yaml", compose.as_str()), (file, "")];
        files.extend(
            tool.starts_with("build")
                .then_some(("admin/Dockerfile", SERVER)),
        );
        init(&files, &["add `--web-service NAME`", "!\nweb = "]);
        let arguments = [&INIT[..], &["--web-service", "shop"]].concat();
        init_in(
            project(&files),
            &arguments,
            &files,
            &["name = \"acme/shop\"", "\nweb = "],
        );
    }
    for other in [
        "image: acme/shop, command: consume",
        "image: containrrr/watchtower",
    ] {
        let compose = format!(
            "services:\n  shop: {{ image: acme/shop, ports: ['127.0.0.1:80:80'] }}\n  other: {{ {other} }}"
        );
        init(
            &[("compose.yaml", &compose)],
            &["name = \"acme/shop\"", "\nweb = "],
        );
    }
}

#[test]
fn a_server_behind_a_proxy_keeps_the_domain_beside_its_worker() {
    for server in [
        "web: { build: . }",
        "shop: { build: ., ports: ['127.0.0.1:80:80'] }",
    ] {
        let compose =
            format!("services:\n  {server}\n  bot: {{ build: ., command: python bot.py }}");
        init(
            &[("compose.yaml", &compose), ("Dockerfile", SERVER)],
            &["\nweb = ", "run.bot"],
        );
    }
}

#[test]
fn the_volume_of_the_published_image_is_kept_beside_a_tool() {
    for tool in ["ports: [81]", "labels: [traefik.enable=true]"] {
        let compose = format!(
            "services:\n  store: {{ image: acme/store, volumes: ['d:/app/data'] }}\n  ui: {{ image: acme/ui, {tool} }}"
        );
        let image = ("Dockerfile", "FROM a\nWORKDIR /app\nEXPOSE 80\nCMD serve");
        let files = [("compose.yaml", compose.as_str()), image, ("a.py", "")];
        let expected = if tool.starts_with("ports") {
            "persist = [\"/app/data/\"]"
        } else {
            "add `--web-service NAME`"
        };
        init(&files, &[expected]);
    }
}
