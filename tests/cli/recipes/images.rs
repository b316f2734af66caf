//! Projects with a Dockerfile.

use super::{NODE, init};

#[test]
fn the_database_is_the_one_that_the_image_uses() {
    let sqlite = "FROM node\nWORKDIR /app\nENV DATABASE_URL=file:/data/shop.db";
    init(
        &[NODE, ("Dockerfile", sqlite)],
        &["persist = [\"/data/\"]", "!postgresql", "!overlap"],
    );
    let beside_code = sqlite.replace("/data/", "/app/");
    init(
        &[NODE, ("a.js", ""), ("Dockerfile", &beside_code)],
        &["persist = [\"/app/data/\"]", "file:/app/data/shop.db"],
    );
    init(
        &[("Dockerfile", "FROM a")],
        &["no database was found", "!services.db"],
    );
    init(
        &[NODE, ("Dockerfile", "FROM node")],
        &["to do  the project names postgresql", "!services.db"],
    );
}

#[test]
fn ignore_files_are_read_as_for_the_build() {
    for (ignore, expected) in [
        ((".dockerignore", ".env.example"), "context has .env"),
        ((".dockerignore", ".env*\n!.env"), "context has .env"),
        ((".dockerignore", ".*"), "!context has"),
        (("Dockerfile.dockerignore", "**/.env"), "!context has"),
    ] {
        init(
            &[("Dockerfile", "FROM a\nCOPY . ."), (".env", ""), ignore],
            &[expected],
        );
    }
}

#[test]
fn instructions_are_read_in_all_their_forms() {
    for (text, expected) in [
        ("EXPOSE 5001/TCP", ["port = 5001", "!no exposed port"]),
        ("EXPOSE 22 4000", ["port = 4000", "!port 22"]),
        (
            "VOLUME $HOME/data",
            ["to do  $HOME/data is not kept", "!persist ="],
        ),
        (
            "EXPOSE 80\nENV HOME /home/a\nVOLUME $HOME/data",
            ["[\"/home/a/data/\"]", "!to do"],
        ),
        (
            "EXPOSE 81\nRUN <<'END'\nFROM b\nEND",
            ["port = 81", "!to do"],
        ),
        (
            "FROM a AS production\nEXPOSE 81\nFROM a AS dev",
            ["port = 81", "target = \"production\""],
        ),
        (
            "COPY dist/api /api\nCOPY --from=b /built /",
            ["copies dist/api,", "!built"],
        ),
        (
            "CMD wait-for postgres:5432 && serve",
            ["names postgres:5432", "only in Compose"],
        ),
    ] {
        init(&[("Dockerfile", &format!("FROM a\n{text}"))], &expected);
    }
}

#[test]
fn a_dockerfile_in_a_subdirectory_gets_its_context() {
    let (code, other) = (
        ("backend/main.go", "os.Getenv(\"JWT_SECRET\")"),
        ("admin/Dockerfile", "FROM nginx"),
    );
    init(
        &[
            code,
            other,
            ("backend/Dockerfile", "FROM a\nCOPY main.go ."),
        ],
        &["build = \"backend\"", "env.JWT_SECRET"],
    );
    init(
        &[code, ("backend/Dockerfile", "FROM a\nCOPY backend .")],
        &[r#"build = ".", file = "backend/Dockerfile""#],
    );
}

#[test]
fn compose_describes_production_unless_it_mounts_the_code() {
    let compose = "services:
  site:
    build: .
    ports: ['80:7000']
    volumes: ['files:/srv/files']
    environment: ['DB_URL=mysql://a:hunter2@db/a', 'THEME=${THEME:-dark}']
  mailer: { build: ., command: [send, all mail] }
  db: { image: mariadb, volumes: ['db:/var/lib/mysql'] }";
    let dockerfile = ("Dockerfile", "FROM a");
    init(
        &[dockerfile, ("compose.yaml", compose)],
        &[
            "port = 7000",
            "persist = [\"/srv/files/\"]",
            "mariadb-server",
            "env.DB_URL = \"{{ bindings.db.uri }}\"",
            "env.THEME = \"dark\"",
            r#"run.mailer = ["send", "all mail"]"#,
            r#"run.web = ["{image}"]"#,
            "!hunter2",
        ],
    );
    init(
        &[
            dockerfile,
            (
                "compose.yaml",
                &compose.replace("files:/srv/files", ".:/app"),
            ),
        ],
        &["!persist =", "!dark"],
    );
}

#[test]
fn fly_gives_the_port_the_volume_the_release_and_the_check() {
    let fly = "deploy.release_command = 'bin/migrate'\nmounts.destination = '/data'\n\
               http_service = { internal_port = 4001, checks = [{ path = '/alive' }] }";
    init(
        &[
            ("Dockerfile", "FROM a\nENTRYPOINT [\"/server\"]"),
            ("fly.toml", fly),
        ],
        &[
            "port = 4001",
            "[\"/data/\"]",
            "migrate = [\"bin/migrate\"]",
            "\"/alive\"",
            "entrypoint = []",
        ],
    );
}

#[test]
fn commands_that_only_compose_has_are_named() {
    let compose = "services:\n  web: { build: ., ports: ['80:3000'], volumes: ['.:/app'] }\n  \
                   mails: { build: ., command: 'node worker.js', profiles: [mails] }";
    init(
        &[
            ("Dockerfile", "FROM node:22\nEXPOSE 3000"),
            ("compose.yaml", compose),
        ],
        &[
            "Compose runs `node worker.js` as mails",
            "the Dockerfile has no CMD",
        ],
    );
}

#[test]
fn a_procfile_adds_no_process_to_an_image_that_starts_itself() {
    let procfile = (
        "Procfile",
        "web: serve\ncache: redis-server\nrelease: prepare",
    );
    let (image, gems) = (
        ("Dockerfile", "FROM a\nCMD bin/all"),
        ("Gemfile", "gem 'sidekiq'"),
    );
    for script in ["run_each('Procfile')", "exec foreman start"] {
        init(
            &[image, procfile, gems, super::RAILS[1], ("bin/all", script)],
            &[
                "runs the Procfile",
                "!\nrun.",
                "!services.redis",
                "!overlap",
            ],
        );
    }
    init(
        &[image, procfile],
        &[
            "to do  the Procfile has `cache:",
            "`release: prepare`",
            "!\nrun.",
            "!migrate =",
        ],
    );
}

#[test]
fn no_migration_is_guessed_for_an_image() {
    let image = "FROM python\nCOPY . .\nRUN pip install -r image.txt\nENTRYPOINT [\"./up.sh\"]";
    for (step, expected) in [
        ("alembic upgrade head", "also migrates"),
        ("flask prepare", "to do  no migration was found"),
    ] {
        init(
            &[
                ("Dockerfile", image),
                ("up.sh", &format!(". env/bin/activate\n{step}\nexec serve")),
                ("alembic.ini", ""),
                ("requirements.txt", "psycopg2"),
                ("image.txt", "pymysql"),
                ("app.py", "os.environ['DATABASE_URL']"),
            ],
            &[expected, "!migrate =", "!entrypoint =", "mariadb-server"],
        );
    }
    init(
        &[
            NODE,
            ("knexfile.js", "process.env.DATABASE_URL"),
            (
                "Dockerfile",
                "FROM node\nENV NODE_ENV=docker\nCOPY . .\nCMD node .",
            ),
        ],
        &[
            "!knex",
            "to do  no migration was found",
            "NODE_ENV = \"docker\"",
        ],
    );
}

#[test]
fn an_argument_or_a_library_is_not_taken_for_a_script() {
    init(
        &[
            ("Dockerfile", "FROM a\nCMD rails server"),
            ("bin/rails", "require 'rack/server'"),
            ("bin/server", "foreman start"),
        ],
        &["!Procfile"],
    );
}
