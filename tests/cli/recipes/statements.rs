//! The statements of a project beat the guesses of `init`.

use super::{File, INIT, NODE, RAILS, init, init_in, project};

const KAMAL: &str = "config/deploy.yml";
const DEPLOYED: &str =
    "service: shop\nservers: [192.0.2.1]\nproxy: { host: old.example, ssl: true }\n";
const IMAGE: File = (
    "Dockerfile",
    "FROM a\nWORKDIR /app\nCOPY . .\nEXPOSE 80\nCMD [\"serve\"]",
);

#[track_caller]
fn with_kamal(settings: &str, files: &[File], expected: &[&str]) {
    let text = format!("{DEPLOYED}{settings}");
    let files = [files, &[(KAMAL, text.as_str())]].concat();
    init_in(project(&files), &INIT[..3], &files, expected);
}

#[test]
fn kamal_builds_without_ignored_files_unless_it_has_a_context() {
    let files = [IMAGE, (".gitignore", ".env"), (".env", "A=1")];
    with_kamal("", &files, &["gitignore = true", "!list private files"]);
    with_kamal("builder: { context: . }", &[IMAGE], &["!gitignore ="]);
    let copying = ("Dockerfile", "FROM a\nCOPY .env .");
    with_kamal(
        "",
        &[copying, files[1], files[2]],
        &["copies .env, which the build context lacks"],
    );
}

#[test]
fn a_kamal_file_without_a_host_ranks_below_compose_and_fly() {
    let unused = "service: shop\nservers: { web: [192.168.0.1], job: { cmd: jobs } }\nenv: { secret: [MAIL_KEY] }\n";
    let compose = (
        "compose.yaml",
        "services: { web: { build: ., volumes: ['files:/files'] }, worker: { build: ., command: work } }",
    );
    let fly = (
        "fly.toml",
        "processes.worker = 'work'\nmounts.destination = '/files'",
    );
    let expected = [
        "run.worker",
        "\"/files/\"",
        "needs: MAIL_KEY, servers.job",
        "!\"/up\"",
        "!gitignore =",
    ];
    init(&[IMAGE, (KAMAL, unused), compose], &expected);
    let with_domain = format!("{unused}proxy: {{ host: old.example }}");
    init(&[IMAGE, (KAMAL, &with_domain), fly], &expected);
    let servers = ("compose.yaml", "services: { db: { image: postgres } }");
    init(
        &[IMAGE, (KAMAL, unused), servers],
        &["run.job", "!gitignore ="],
    );
    with_kamal("", &[IMAGE, compose], &["\"/up\"", "!run.worker"]);
}

#[test]
fn no_guess_overrides_a_build_argument() {
    let image = (
        "Dockerfile",
        "FROM a\nARG PUBLIC_HOSTNAME\nARG LINK\nARG STAGE=production\nARG FILES=/files\nARG DB_HOST\n\
         ENV PUBLIC_HOSTNAME=$PUBLIC_HOSTNAME SITE_URL=$LINK RAILS_ENV=$STAGE DB_HOST=$DB_HOST\nVOLUME $FILES",
    );
    let settings = "accessories: { db: { image: postgres } }\nbuilder:\n  args:\n    LINK: <%= link %>\n    \
                    PUBLIC_HOSTNAME: cdn.old.example\n    STAGE: staging\n    FILES: /srv/files\n    DB_HOST: shop-db";
    with_kamal(
        settings,
        &[image],
        &[
            "PUBLIC_HOSTNAME = \"cdn.old.example\"",
            "persist = [\"/srv/files/\"]",
            "env.DB_HOST = \"{{ bindings.db.host }}",
            "`image.args`: LINK",
            "!env.PUBLIC_HOSTNAME",
            "!env.SITE_URL",
        ],
    );
    init(
        &[
            image,
            RAILS[0],
            RAILS[1],
            (KAMAL, &format!("{DEPLOYED}{settings}")),
        ],
        &[
            "env.PUBLIC_HOSTNAME = \"cdn.shop.example\"",
            "!env.RAILS_ENV",
        ],
    );
    init(
        &[
            image,
            (
                "fly.toml",
                "build.args = { FILES = '/disk', NPM_TOKEN = 'hunter2' }",
            ),
        ],
        &[
            "args = { FILES = \"/disk\" }",
            "persist = [\"/disk/\"]",
            "`image.args`: NPM_TOKEN",
            "!hunter2",
        ],
    );
}

#[test]
fn the_draft_describes_an_image_without_the_arguments_of_compose() {
    let image = (
        "Dockerfile",
        "FROM a\nARG HOME=/app\nARG PORT=3000\nWORKDIR $HOME\nCOPY . .\nEXPOSE $PORT\nVOLUME $HOME/files",
    );
    let compose = "services: { web: { build: { context: ., args: { HOME: /srv, PORT: 4000 } } } }";
    init(
        &[image, ("compose.yaml", compose)],
        &[
            "\"/app/files/\"",
            "port = 3000",
            "HOME, PORT: set them in `image.args`",
            "!/srv/",
        ],
    );
}

#[test]
fn a_former_address_in_a_build_argument_is_named() {
    let fly = "app = 'shop'\n[build.args]\nLINK = 'https://shop.fly.dev/a'\nPUBLIC_URL = '/'\n\
               NEXT_PUBLIC_SITE_URL = 'https://old.example'\nMAPS = 'https://maps.example'";
    init(
        &[IMAGE, ("fly.toml", fly)],
        &[
            "confirm them in `image.args`: LINK, NEXT_PUBLIC_SITE_URL",
            "!SITE_URL, PUBLIC_URL",
        ],
    );
    let settings = "builder: { args: { ASSETS: 'https://cdn.old.example' } }";
    with_kamal(
        settings,
        &[IMAGE],
        &["https://cdn.old.example", "!confirm them"],
    );
    init(
        &[IMAGE, (KAMAL, &format!("{DEPLOYED}{settings}"))],
        &[
            "ASSETS = \"https://cdn.old.example\"",
            "confirm them in `image.args`: ASSETS",
        ],
    );
}

#[test]
fn an_argument_without_a_default_takes_the_value_of_compose() {
    let compose =
        "services: { web: { build: { context: ., args: [APP_HOME=/srv/shop, PORT=4000] } } }";
    for (arguments, expected) in [
        (
            "FROM a\nARG APP_HOME\nARG PORT\nEXPOSE $PORT",
            ["\"/srv/shop/files/\"", "port = 4000"],
        ),
        (
            "FROM a\nARG APP_HOME=\"\"\nARG PORT\nEXPOSE ${PORT:-3000}",
            ["\"/srv/shop/files/\"", "port = 3000"],
        ),
        (
            "FROM a\nARG APP_HOME\nARG PORT\nARG LISTEN=${PORT:-8000}\nEXPOSE $LISTEN",
            ["\"/srv/shop/files/\"", "port = 8000"],
        ),
        (
            "ARG APP_HOME=/app\nFROM a\nARG APP_HOME\nARG PORT\nEXPOSE $PORT",
            ["\"/app/files/\"", "port = 4000"],
        ),
    ] {
        let text = format!("{arguments}\nWORKDIR $APP_HOME\nCOPY . .\nVOLUME $APP_HOME/files");
        init(
            &[("Dockerfile", &text), ("compose.yaml", compose)],
            &expected,
        );
    }
}

#[test]
fn a_variable_that_repeats_an_argument_of_compose_is_declared() {
    let arguments = "args: { PORT: 4000, ZONE: eu, TOOLS: /opt, API_KEY: abc }";
    let compose = format!("services: {{ web: {{ build: {{ context: ., {arguments} }} }} }}");
    for (instructions, expected) in [
        (
            "ARG PORT\nENV PORT=$PORT\nEXPOSE $PORT",
            ["port = 4000", "PORT = \"4000\""],
        ),
        (
            "ARG PORT=3000\nENV PORT=$PORT\nEXPOSE $PORT",
            ["port = 3000", "!PORT = "],
        ),
        (
            "ARG ZONE\nARG TOOLS\nENV REGION=${ZONE} PLUGINS=$TOOLS/plugins\nEXPOSE 80",
            ["REGION = \"eu\"", "!PLUGINS = "],
        ),
        (
            "ARG API_KEY\nENV API_KEY=$API_KEY\nEXPOSE 80",
            ["port = 80", "!abc"],
        ),
    ] {
        let text = format!("FROM a\n{instructions}\nCMD [\"serve\"]");
        init(
            &[("Dockerfile", &text), ("compose.yaml", &compose)],
            &expected,
        );
    }
}

#[test]
fn data_stays_where_the_project_has_it() {
    let databases = (
        "config/database.yml",
        "production:\n  primary:\n    adapter: sqlite3\n    database: /data/shop.db\n  \
         cache:\n    adapter: sqlite3\n  queue:\n    database: storage/jobs.db",
    );
    let rails = [
        IMAGE,
        RAILS[0],
        RAILS[1],
        databases,
        ("fly.toml", "env.DATABASE_URL = 'sqlite3:///disk/a.db'"),
    ];
    with_kamal(
        "volumes: ['data:/data']",
        &rails[..4],
        &[
            "\"sqlite3:/data/shop.db\"",
            "\"sqlite3:storage/jobs.db\"",
            "storage/production_cache.sqlite3",
        ],
    );
    init(&rails, &["\"sqlite3:///disk/a.db\"", "\"/disk/\""]);
    with_kamal(
        "volumes: ['files:/app/storage/app', '/srv/in:/app/uploads:ro']\nenv: { MEDIA_DIR: /media }",
        &[
            IMAGE,
            ("storage/app/.keep", ""),
            ("app/User.php", ""),
            ("uploads/.keep", ""),
        ],
        &[
            "persist = [\"/app/storage/app/\", \"/media/\"]",
            "\"--volume=/srv/in:/app/uploads:ro\"",
        ],
    );
    init(
        &[
            IMAGE,
            (
                "fly.toml",
                "env.DB_PATH = 'var/db/shop.db'\nmounts.destination = '/app/var'",
            ),
        ],
        &["DB_PATH = \"var/db/shop.db\"", "persist = [\"/app/var/\"]"],
    );
}

#[test]
fn only_a_file_that_may_be_in_the_image_requires_a_secret() {
    for (instructions, ignored, expected) in [
        ("COPY index.php /www/", "", "!ART_PASSWORD"),
        ("COPY --chown=1 ./*.php /www/", "", "!ART_PASSWORD"),
        ("COPY . .", "artwork", "!ART_PASSWORD"),
        ("COPY . .", "", "export ART_PASSWORD"),
        (
            "COPY art* /a/\nFROM b\nCOPY index.php .",
            "",
            "export ART_PASSWORD",
        ),
        ("COPY index.php $MORE /www/", "", "export ART_PASSWORD"),
        (
            "COPY index.php .\nCOPY --from=art . /art",
            "",
            "export ART_PASSWORD",
        ),
        (
            "COPY index.php .\nCOPY --from=$SOURCE . /art",
            "",
            "export ART_PASSWORD",
        ),
        (
            "COPY index.php .\nCOPY --from=composer:2 /a /a",
            "",
            "!ART_PASSWORD",
        ),
        (
            "FROM b AS Build\nCOPY index.php .\nFROM c\nCOPY --from=build /a /a\nCOPY --from=0 /b /b",
            "",
            "!ART_PASSWORD",
        ),
        (
            "COPY index.php .\nRUN --mount=target=/src make",
            "",
            "export ART_PASSWORD",
        ),
        ("COPY index.php bundle /www/", "", "export ART_PASSWORD"),
        ("COPY program /", "", "export ART_PASSWORD"),
    ] {
        init(
            &[
                ("Dockerfile", &format!("FROM php\n{instructions}")),
                (".dockerignore", ignored),
                ("index.php", "<?php"),
                ("artwork/pictures.py", "os.environ['ART_PASSWORD']"),
            ],
            &[expected],
        );
    }
}

#[test]
fn tasks_name_only_real_work() {
    let files = [
        IMAGE,
        (".kamal/hooks/.keep", ""),
        (".kamal/hooks/.gitkeep", ""),
    ];
    with_kamal("", &files, &["!hooks", "!start empty"]);
    with_kamal("volumes: ['a:/a']", &files, &["start empty"]);
    let compose = "services:
  web: { build: ., deploy: { replicas: 3 } }
  worker: { build: ., command: work, scale: 2 }
  cron: { build: ., command: tick, deploy: { replicas: 1 } }";
    init(
        &[IMAGE, ("compose.yaml", compose)],
        &[
            "3 `replicas` of web",
            "2 `replicas` of worker",
            "!`replicas` of cron",
        ],
    );
}

#[test]
fn committed_files_are_missed_unless_they_belong_to_an_editor() {
    require!("git");
    for application in [&[NODE][..], &[IMAGE, (KAMAL, DEPLOYED)]] {
        let bench = project(application);
        bench.file(".gitignore", ".vscode\n.idea\n*.csv");
        for path in [".vscode/settings.json", "ui/.idea/ui.iml", "rates.csv"] {
            bench.file(path, "");
        }
        for arguments in [&["init"][..], &["add", "--force", "."]] {
            let mut git = std::process::Command::new("git");
            git.current_dir(bench.path("")).args(arguments);
            assert!(git.output().unwrap().status.success());
        }
        bench.grid(&INIT).exits(0);
        bench.grid(&["check"]).exits(0).prints("app: rates.csv;");
    }
}

#[test]
fn the_printed_exemptions_bring_back_only_the_committed_files() {
    require!("git");
    let bench = project(&[
        IMAGE,
        (KAMAL, DEPLOYED),
        (".dockerignore", "notes"),
        (".gitignore", "data/\nnotes\n"),
        ("data/eu/rates.csv", ""),
        ("notes", ""),
        ("ui/.gitignore", "*.json\n"),
        ("ui/a b.json", ""),
    ]);
    for arguments in [&["init"][..], &["add", "--force", "."]] {
        let mut git = std::process::Command::new("git");
        git.current_dir(bench.path("")).args(arguments);
        assert!(git.output().unwrap().status.success());
    }
    let output = bench.grid(&INIT).exits(0).all();
    for (name, lines) in [
        (
            ".gitignore",
            "!/data/, /data/*, !/data/eu/, /data/eu/*, !/data/eu/rates.csv\n",
        ),
        ("ui/.gitignore", "!/a\\ b.json\n"),
    ] {
        assert!(
            output.contains(&format!("end {name} with these lines: {lines}")),
            "{output}"
        );
        let text = bench.read(name) + &lines.replace(", ", "\n");
        bench.file(name, text.as_str());
    }
    let output = bench.grid(&["check"]).exits(0).all();
    assert!(!output.contains("committed files"), "{output}");
}
