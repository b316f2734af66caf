//! `grid init` recognises a project. The beds `django`, `rails`, `express` and `laravel` deploy its declarations.

mod compose;
mod django;
mod evidence;
mod go;
mod image_choice;
mod images;
mod kamal;
mod laravel;
mod libraries;
mod limits;
mod questions;
mod scopes;
mod services;
mod statements;
mod static_sites;
mod variables;
mod versions;

use crate::support::Bench;

type File<'a> = (&'a str, &'a str);

const INIT: [&str; 7] = [
    "init",
    "--name",
    "shop",
    "--host",
    "203.0.113.10",
    "--domain",
    "shop.example",
];
const MANAGE: File = (
    "manage.py",
    "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
);
const NODE: File = (
    "package.json",
    r#"{"scripts": {"start": "node ."}, "dependencies": {"pg": "8"}}"#,
);
const RAILS: [File; 2] = [
    ("Gemfile", "gem 'rails'"),
    (
        "config/application.rb",
        "class Application < Rails::Application",
    ),
];

fn project(files: &[File]) -> Bench {
    let bench = Bench::bare();
    for (path, content) in files {
        bench.file(path, content);
    }
    bench
}

/// Asserts that the project stays unchanged and gets a valid declaration. It, or the output, has each `expected` text.
/// A text after `!` must be absent, apart from the questions about a database and files that nearly any project leaves open.
#[track_caller]
fn init(files: &[File], expected: &[&str]) -> Bench {
    init_in(project(files), &INIT, files, expected)
}

#[track_caller]
fn init_in(bench: Bench, arguments: &[&str], files: &[File], expected: &[&str]) -> Bench {
    let text = bench.grid(arguments).exits(0).all() + &bench.read("mesh.toml");
    let is_usual = |line: &&str| {
        [
            "no database was found",
            "no directory is kept",
            "files are kept only in",
        ]
        .iter()
        .any(|doubt| line.starts_with(&format!("to do  {doubt}")))
    };
    let specific: Vec<_> = text.lines().filter(|line| !is_usual(line)).collect();
    for part in expected {
        match part.strip_prefix('!') {
            Some(part) => assert!(!specific.join("\n").contains(part), "{part} is in {text}"),
            None => assert!(text.contains(part), "{part} is not in {text}"),
        }
    }
    for (path, content) in files {
        assert_eq!(bench.read(path), *content);
    }
    // `check` may repeat the user's tasks, but must not doubt a choice of `init`.
    let tasks = [
        "FILL-IN",
        "is not set, and a push needs it",
        "has no machine yet",
        "which is not expanded",
        "keeps committed files",
    ];
    for note in bench.grid(&["check"]).exits(0).stderr().lines() {
        assert!(tasks.iter().any(|task| note.contains(task)), "{note}");
    }
    bench
}

#[test]
fn django_gets_its_production_settings_and_no_local_files() {
    let bench = init(
        &[
            (
                "manage.py",
                "os.environ.setdefault(\r\n  \"DJANGO_SETTINGS_MODULE\", \"config.settings.dev\")",
            ),
            (
                "config/settings/base.py",
                "ENGINE = 'django.db.backends.mysql'\nA = os.environ['STRIPE_KEY']",
            ),
            ("config/settings/production.py", ""),
            ("requirements/production.txt", "celery"),
            ("my env/pyvenv.cfg", ""),
            ("grid_middleware.py", "mine"),
        ],
        &[
            "mariadb-server",
            "STRIPE_KEY",
            "uses celery",
            "\"my env/\"",
            "\"-r\", \"requirements/production.txt\"",
        ],
    );
    assert!(
        bench
            .read("grid_settings.py")
            .contains("from config.settings.production import *")
    );
    assert!(
        bench
            .read("grid_requirements.txt")
            .contains("\nmysqlclient\n")
    );
}

#[test]
fn libraries_are_installed_from_the_lock_file() {
    for (marker, lock, command) in [
        (MANAGE, "uv.lock", "uv export --frozen"),
        (MANAGE, "poetry.lock", "poetry export"),
        (MANAGE, "Pipfile.lock", "pipenv requirements"),
        (
            NODE,
            "package-lock.json",
            "dependencies.build = [\"npm\", \"ci\"",
        ),
        (NODE, "yarn.lock", "yarn@1"),
        (NODE, "pnpm-lock.yaml", "pnpm@10"),
    ] {
        init(&[marker, (lock, "")], &[command]);
    }
}

#[test]
fn node_builds_migrates_and_keeps_its_uploads() {
    let package = "\u{feff}{\"scripts\": {\"start\": \"next start\", \"build\": \"b\", \"db:migrate\": \"m\"}}";
    init(
        &[
            ("package.json", package),
            ("app.js", "multer({ dest: './files/' })"),
            ("Procfile", "worker: node w"),
        ],
        &[
            r#"["npm", "run", "build"]"#,
            r#"["npm", "run", "db:migrate"]"#,
            r#"persist = ["files/"]"#,
            r#"run.worker = ["node", "w"]"#,
        ],
    );
}

#[test]
fn rails_keeps_the_adapter_of_production() {
    let sqlite = "default: &default\n  adapter: sqlite3\nproduction:\n";
    let several =
        format!("{sqlite}  primary:\n    adapter: postgresql\n  queue:\n    database: q\n");
    for (configuration, expected) in [
        (sqlite, "sqlite3:storage/"),
        (
            &format!("{sqlite}  database: storage/db/a.db"),
            "sqlite3:storage/db/a.db",
        ),
        (&several, "schema_search_path=queue"),
    ] {
        let bench = init(
            &[RAILS[0], RAILS[1], ("config/database.yml", configuration)],
            &[expected],
        );
        assert_eq!(
            bench.read("mesh.toml").contains("overlap"),
            configuration == several
        );
    }
}

#[test]
fn a_dockerfile_gives_the_port_and_the_volumes_of_its_last_stage() {
    let stages = "ARG P=4000\r\nFROM a AS base\r\nENV D=/data\r\nVOLUME [\"${D}\", \"/data/x\"]\r\n\
                  FROM base AS dev\r\nEXPOSE 3000\r\nfrom base\r\nARG P\r\nexpose 53/udp \\\r\n# web\r\n $P/tcp\r\n";
    init(
        &[("Dockerfile", stages)],
        &["port = 4000", "persist = [\"/data/\"]"],
    );
    init(
        &[("Dockerfile", "FROM a")],
        &["env.PORT = \"8080\"", "no directory is kept"],
    );
    init(
        &[("Containerfile", "FROM nginx:1\nHEALTHCHECK CMD true")],
        &["port = 80", "HEALTHCHECK"],
    );
    let rails = (
        "Dockerfile",
        "FROM ruby AS base\nWORKDIR /rails\nFROM base\nEXPOSE 80",
    );
    let routes = ("config/routes.rb", "  get \"up\" => \"rails/health#show\"");
    init(
        &[RAILS[0], RAILS[1], rails, routes],
        &["port = 80", "/rails/storage/", "SECRET_KEY_BASE", "\"/up\""],
    );
}

#[test]
fn a_dockerfile_that_would_lose_the_database_needs_the_flag() {
    let files = [MANAGE, ("Dockerfile", "FROM python")];
    init(&files, &["Dockerfile is not used", "grid_settings"]);
    let bench = project(&files);
    let choose = |recipe| bench.grid(&[&INIT[..], &["--recipe", recipe]].concat());
    choose("rails").exits(2).prints("found no rails project");
    choose("dockerfile").exits(0).prints("found  a Dockerfile");
}

#[test]
fn other_directories_get_the_example_and_no_further_file() {
    for file in [
        ("package.json", "{}"),
        ("index.php", ""),
        ("go.mod", "module shop"),
        ("manage.py", ""),
    ] {
        let bench = init(
            &[file],
            &[
                "found  no project",
                "to do  no server was found to replace FILL-IN",
                "!nodejs",
                "!server.js",
            ],
        );
        bench
            .grid(&["check"])
            .exits(0)
            .prints("`run.web` of app is not filled in");
        bench.edit("\"FILL-IN\"", "'node', 'server.js'");
        bench
            .grid(&["check"])
            .exits(0)
            .prints("runs server.js, which is not among");
    }
    init(
        &[("package.json", "{")],
        &["failed to read package.json", "FILL-IN"],
    );
    let bench = init(
        &[MANAGE, ("mesh.toml", "[mesh]\nname = 'a'")],
        &["kept   mesh.toml"],
    );
    assert!(!bench.path("grid_settings.py").exists());
}

#[test]
fn django_settings_are_found_without_a_name_in_manage_py() {
    let manage = (
        "manage.py",
        "# os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'old.settings')",
    );
    let base = (
        "shop/settings/base.py",
        "INSTALLED_APPS = []\nQUEUE = BASE_DIR / 'data' / 'queue'",
    );
    let other = ("shop/settings/ci.py", "A = os.environ['CI_TOKEN']");
    init(
        &[manage, base, other],
        &[
            "settings shop.settings.base",
            "no name of settings was found",
            "!CI_TOKEN",
            r#"["data/", "media/"]"#,
        ],
    );
}

#[test]
fn django_serves_committed_and_compressed_static_files() {
    let settings = (
        "shop/settings.py",
        "STATIC_ROOT = BASE_DIR / 'built'\nSTORAGE = 'ManifestStaticFilesStorage'",
    );
    let manifest = ("built/staticfiles.json", "{}");
    let bench = init(&[MANAGE, settings, manifest], &["!collectstatic"]);
    assert!(
        bench
            .read("grid_settings.py")
            .contains("STATIC_ROOT = str(_root / \"built\")")
    );
    init(
        &[MANAGE, settings, manifest, (".gitignore", "/built")],
        &["collectstatic", "!built/"],
    );
    init(
        &[MANAGE, settings, ("built/a.css", "")],
        &["collectstatic", r#""./built/.", ".static""#],
    );
    let compressed = (
        "shop/settings.py",
        "INSTALLED_APPS = ['compressor']\nCOMPRESS_OFFLINE = True",
    );
    init(&[MANAGE, compressed], &[r#""manage.py", "compress""#]);
}

#[test]
fn sveltekit_needs_the_adapter_for_node_and_no_start_script() {
    let package = (
        "package.json",
        r#"{"scripts": {"build": "vite build"}, "devDependencies": {"@sveltejs/kit": "2"}}"#,
    );
    let node = (
        "svelte.config.js",
        "import adapter from '@sveltejs/adapter-node'",
    );
    init(
        &[package, node],
        &[
            r#"run.web = ["node", "build"]"#,
            "ORIGIN = \"https://shop.example\"",
            "!to do",
        ],
    );
    init(&[package], &["to do  SvelteKit builds no server"]);
}

#[test]
fn each_project_gets_its_own_database_and_the_given_login() {
    for (name, database) in [("blog", "blog"), ("postgres", "postgres_app")] {
        let bench = project(&[MANAGE]);
        let init = |host| {
            bench.grid(&[
                "init",
                "--name",
                name,
                "--host",
                host,
                "--domain",
                "a.example",
            ])
        };
        for host in ["@box", "a\"b@box", "a@b@box", "ubuntu@"] {
            init(host).exits(2);
        }
        init("ubuntu@192.0.2.1").exits(0);
        let text = bench.read("mesh.toml");
        assert!(text.contains("address = \"192.0.2.1\"\nuser = \"ubuntu\"\nbecome = \"sudo\"\n"));
        assert!(text.contains(&format!("database = \"{database}\"")));
        bench.grid(&["check"]).exits(0);
    }
}

#[test]
fn each_project_gets_its_own_user() {
    let long = "a".repeat(28);
    let users = [long.clone(), format!("{long}1"), format!("{long}2")].map(|name| {
        let arguments = [&["init", "--name", name.as_str()][..], &INIT[3..]].concat();
        let text = init_in(project(&[NODE]), &arguments, &[], &[]).read("mesh.toml");
        let mesh: toml::Table = text.parse().unwrap();
        mesh["services"]["app"]["user"].as_str().unwrap().to_owned()
    });
    assert_eq!(users[0], format!("app-{long}"));
    assert_ne!(users[1], users[2]);
    assert!(users.iter().all(|user| user.len() == 32), "{users:?}");
}
