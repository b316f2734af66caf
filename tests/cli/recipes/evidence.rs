//! Evidence decides, or the user does.

use super::{INIT, MANAGE, NODE, RAILS, init, project};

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
fn a_scanned_variable_blocks_a_push_only_as_a_key_with_a_public_default() {
    let settings = "A = os.environ['MAPS_KEY']\nB = os.environ['REGION']\nC = os.getenv('ADMIN_PASSWORD', 'admin')";
    init(
        &[MANAGE, ("shop/settings.py", settings)],
        &[
            "needs: MAPS_KEY, REGION",
            "env = \"ADMIN_PASSWORD\"",
            "!env = \"MAPS_KEY\"",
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
        .prints("assume the application stores no files")
        .all();
    assert!(!output.contains("listens on $PORT"), "{output}");
    assert!(
        bench
            .read("mesh.toml")
            .contains("# Assumed: `npm run start` listens on $PORT")
    );
}
