//! Production installs its libraries from every file that they need.

use super::{MANAGE, RAILS, init};

#[test]
fn a_driver_for_development_does_not_count() {
    let development = ("requirements-dev.txt", "psycopg2");
    let bench = init(
        &[MANAGE, ("requirements.txt", "django"), development],
        &["!requirements-dev"],
    );
    assert!(
        bench
            .read("grid_requirements.txt")
            .contains("psycopg[binary]")
    );
    let flask = (
        "app.py",
        "app = Flask(__name__)\nURL = os.environ['DATABASE_URL']",
    );
    let bench = init(
        &[flask, ("requirements.txt", "flask"), development],
        &["\"app:app\""],
    );
    assert!(
        bench
            .read("grid_requirements.txt")
            .ends_with("gunicorn\npsycopg2-binary\n")
    );
    let gemfile = (
        "Gemfile",
        "group :development, :test do\n  gem 'sqlite3'\nend\ngem 'pg'",
    );
    init(
        &[
            RAILS[1],
            gemfile,
            ("config/database.yml", "production:\n  adapter: sqlite3"),
        ],
        &["kind = \"postgresql\""],
    );
}

#[test]
fn included_files_and_local_libraries_reach_the_installation() {
    let base = (
        "deps/base.txt",
        "-c pins.txt\n-r ../requirements.txt\npsycopg2",
    );
    init(
        &[
            MANAGE,
            ("requirements.txt", "-r deps/base.txt # shared"),
            base,
            ("deps/pins.txt", "celery"),
        ],
        &[
            r#"["requirements.txt", "deps/base.txt", "deps/pins.txt", "#,
            "libpq-dev",
            "!celery",
        ],
    );
    init(
        &[MANAGE, ("requirements.txt", "-r gone.txt")],
        &["to do  failed to read gone.txt"],
    );
    init(
        &[MANAGE, ("requirements.txt", "-e .")],
        &["\nbuild = [\n  [\"python3\"", "!dependencies."],
    );
    init(
        &[
            RAILS[1],
            ("Gemfile", "gem \"x\", path: \"./gems/x\""),
            ("gems/x/x.gemspec", ""),
        ],
        &[r#"inputs = ["Gemfile", "gems/x"]"#],
    );
}

#[test]
fn a_manifest_without_a_lock_is_resolved_on_the_machine() {
    init(
        &[MANAGE, ("Pipfile", "[packages]\npsycopg2 = '*'")],
        &["inputs = [\"Pipfile\"", "pipenv lock", "libpq-dev"],
    );
    init(
        &[
            MANAGE,
            (
                "pyproject.toml",
                "[tool.poetry.dependencies]\ndjango = '^5'",
            ),
        ],
        &["poetry lock"],
    );
}
