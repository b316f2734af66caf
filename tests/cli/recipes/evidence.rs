//! Evidence decides, or the user does.

use super::{INIT, MANAGE, NODE, RAILS, init, init_in, project};

#[test]
fn ignored_files_supply_only_secrets_and_names() {
    init(
        &[
            RAILS[1],
            ("Gemfile", "gem 'rails'\ngem 'pg'\ngem 'mysql2'"),
            (".gitignore", "database.yml\nmaster.key"),
            ("config/database.yml", "production:\n  adapter: mysql2"),
            ("config/master.key", "key"),
        ],
        &[
            "to do  git ignores config/database.yml",
            "to do  the Gemfile has drivers",
            "RAILS_MASTER_KEY",
            "!mariadb",
        ],
    );
    init(
        &[
            NODE,
            (".gitignore", "Procfile\nDockerfile\n.env*"),
            ("Procfile", "worker: node local.js"),
            ("Dockerfile", "FROM node\nCMD node ."),
            (".env.example", "PAGE_SIZE=4711"),
            ("index.js", "process.env.PAGE_SIZE"),
        ],
        &["PAGE_SIZE", "!4711", "!local.js", "!image ="],
    );
}

#[test]
fn several_candidates_are_a_task() {
    init(
        &[("Dockerfile", "FROM a\nEXPOSE 8080 9000\nCMD serve")],
        &["to do  the image exposes several ports"],
    );
    init(
        &[
            NODE,
            ("requirements.txt", "flask"),
            ("app.py", "app = Flask(__name__)"),
        ],
        &["to do  package.json starts a server too"],
    );
}

#[test]
fn a_scanned_variable_blocks_a_push_only_as_a_key() {
    let settings = "A = os.environ['MAPS_KEY']\nB = os.environ['REGION']\nC = os.getenv('ADMIN_PASSWORD', 'admin')";
    init(
        &[MANAGE, ("shop/settings.py", settings)],
        &[
            "`env`: REGION\n",
            "env = \"ADMIN_PASSWORD\"",
            "env = \"MAPS_KEY\"",
            "!env = \"REGION\"",
        ],
    );
}

#[test]
fn only_risky_assumptions_are_printed() {
    let bench = project(&[NODE]);
    let output = bench
        .grid(&INIT)
        .exits(0)
        .prints("assume ops@shop.example is your contact")
        .all();
    assert!(!output.contains("listens on $PORT"), "{output}");
    assert!(
        bench
            .read("mesh.toml")
            .contains("# Assumed: `npm run start` listens on $PORT")
    );
}

#[test]
fn tracked_files_are_read_even_if_ignored() {
    let files = [
        NODE,
        (".gitignore", ".env*\n.nvmrc\nProcfile\nyarn.lock"),
        (".env.example", "PAGE_SIZE=4711\nMAIL_FROM=a@shop.example"),
        (".env", "PAGE_SIZE=918273"),
        (".nvmrc", "22"),
        ("Procfile", "worker: node jobs.js"),
        ("yarn.lock", ""),
        ("index.js", "process.env.PAGE_SIZE, process.env.MAIL_FROM"),
    ];
    let bench = project(&files);
    for arguments in [&["init"][..], &["add", "--force", "."]] {
        let mut git = std::process::Command::new("git");
        assert!(
            git.current_dir(bench.path(""))
                .args(arguments)
                .output()
                .unwrap()
                .status
                .success()
        );
    }
    let expected = [
        "PAGE_SIZE = \"4711\"",
        "needs: MAIL_FROM",
        "node = \"22\"",
        "run.worker",
        "gitignore = true",
        "!yarn@",
        "!918273",
    ];
    init_in(bench, &INIT, &files, &expected);
}

#[test]
fn a_build_script_that_nothing_runs_is_a_task() {
    let nested = (
        "ui/client/package.json",
        r#"{"scripts": {"build": "vite build"}}"#,
    );
    let task =
        "to do  no command was found that runs the script `build` of ui/client/package.json:";
    let flask = [
        ("requirements.txt", "flask"),
        ("app.py", "app = Flask(__name__)"),
    ];
    init(
        &[flask[0], flask[1], nested, ("docs/package.json", nested.1)],
        &[task],
    );
    init(
        &[flask[0], flask[1], ("package.json", nested.1)],
        &["`build` of package.json:"],
    );
    let built = r#"{"scripts": {"start": "node .", "build": "tsc"}}"#;
    init(
        &[("package.json", built), ("ui/package.json", nested.1)],
        &["`build` of ui/package.json:"],
    );
    for (scripts, expected) in [
        (r#""ui": "cd ui/client && npm run build""#, task),
        (
            r#""build": "tsc", "postinstall": "npm ci --prefix ui/client""#,
            task,
        ),
        (
            r#""build": "npm run ui", "ui": "cd ui/client && npm run build""#,
            "!no command was found that runs",
        ),
        (
            r#""postinstall": "npm run build --workspaces""#,
            "!no command was found that runs",
        ),
    ] {
        let package = format!(r#"{{"scripts": {{"start": "node .", {scripts}}}}}"#);
        init(&[("package.json", &package), nested], &[expected]);
    }
    init(&[("Dockerfile", "FROM a\nCOPY . ."), nested], &[task]);
    init(
        &[
            ("Dockerfile", "FROM a\nCOPY ui/client .\nRUN yarn build"),
            nested,
        ],
        &["!no command was found that runs"],
    );
}

#[test]
fn a_guess_that_would_fail_the_push_is_a_task() {
    let image = ("Dockerfile", "FROM a\nCMD serve");
    init(&[image], &["to do  the container's port was not found"]);
    init(&[image, ("main.go", "os.Getenv(\"PORT\")")], &["!to do"]);
    init(
        &[NODE, ("index.js", "const PORT = 4000\napp.listen(PORT)")],
        &["to do  no read of PORT was found"],
    );
    init(
        &[RAILS[1], ("Gemfile", "ruby '3.3.0'")],
        &["to do  the project needs Ruby = 3.3.0"],
    );
    init(&[RAILS[1], ("Gemfile", "ruby '~> 3.0'")], &["!needs Ruby"]);
}
