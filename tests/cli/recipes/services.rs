//! Workers, Redis and databases.

use super::{MANAGE, NODE, init};

#[test]
fn a_python_project_runs_its_procfile() {
    let procfile = "web: uvicorn shop:api --port 8000\nrelease: alembic upgrade head\nmail_worker: rq worker\n# old: x";
    let code = "os.environ['SQLALCHEMY_DATABASE_URI']\nos.getenv('QUEUE', 'redis://localhost')\nos.getenv('UPLOAD_DIR', 'files')";
    init(
        &[
            ("Procfile", procfile),
            ("requirements.txt", "fastapi\nrq\nsqlalchemy\nasyncpg"),
            ("shop.py", code),
        ],
        &[
            "exec venv/bin/uvicorn shop:api --port $PORT",
            r#"migrate = ["venv/bin/alembic", "upgrade", "head"]"#,
            r#"run.mail-worker = ["venv/bin/rq", "worker"]"#,
            "scheme = \"postgresql+asyncpg\"",
            "env.QUEUE = \"{{ bindings.redis.uri }}\"",
            "env.RQ_REDIS_URL = \"{{ bindings.redis.uri }}\"",
            "persist = [\"files/\"]",
            "data = true",
            "!run.old",
            "!to do",
        ],
    );
}

#[test]
fn process_managers_give_the_workers() {
    let uwsgi = "attach-daemon = ./manage.py mail\nif-env = X\nattach-daemon = ./manage.py extra\nendif =\nstatic-map = /i=icons";
    let worker = r#"run.mail = ["venv/bin/python", "manage.py", "mail"]"#;
    init(
        &[MANAGE, ("docker/uwsgi.ini", uwsgi)],
        &[worker, "!extra", "also serves icons"],
    );
    init(
        &[
            MANAGE,
            (
                "supervisord.conf",
                "[program:mail]\ncommand=python manage.py mail",
            ),
        ],
        &[worker],
    );
}

#[test]
fn a_variable_that_selects_the_database_agrees_with_the_declaration() {
    let code = "open(process.env.DB_CLIENT || 'sqlite3', process.env.DB_FILE || 'a.db', process.env.DB_HOST)";
    init(
        &[NODE, ("db.js", code)],
        &["env.DB_FILE = \"data/a.db\"", "!services.db"],
    );
    let settings = "if os.getenv('SHOP_DB_ENGINE', 'sqlite') == 'postgres':\n    pass";
    init(
        &[MANAGE, ("shop/settings.py", settings)],
        &["env.SHOP_DB_ENGINE = \"postgres\""],
    );
}

#[test]
fn conflicting_or_missing_evidence_is_a_task() {
    let package = r#"{"scripts": {"start": "node ."}, "dependencies": {"pg": "8", "mysql2": "3", "ioredis": "5"}}"#;
    init(
        &[
            ("package.json", package),
            ("a.js", "use(process.env.DB_HOST, process.env.REDIS_HOST)"),
        ],
        &[
            "to do  the project names several databases (postgresql, mysql)",
            "logs in as REDIS_URL says",
        ],
    );
}

#[test]
fn an_application_factory_is_called_and_missing_tables_are_a_task() {
    let code = "def create_app(config=None):\n    os.environ['DATABASE_URL']";
    let flask = ("requirements.txt", "flask\npymysql");
    init(
        &[flask, ("app.py", code)],
        &[
            "gunicorn 'app:create_app()'",
            "to do  no migration was found",
        ],
    );
    init(
        &[("requirements.txt", "fastapi"), ("main.py", code)],
        &["main:create_app --factory"],
    );
    init(
        &[flask, ("app.py", "def create_app(config):\n    pass")],
        &["!create_app"],
    );
}

#[test]
fn the_check_needs_no_home_page_and_opens_no_session() {
    init(
        &[NODE],
        &["http = \"/.grid/health\"", "404]", "pages = [\"/\"]"],
    );
    init(
        &[NODE, ("public/robots.txt", "")],
        &["http = \"/robots.txt\""],
    );
    let package = NODE.1.replace("pg", "express-session");
    let package = ("package.json", package.as_str());
    init(
        &[package],
        &[
            "to do  express-session stores",
            "!check =",
            "pages = [\"/\"] }",
        ],
    );
    init(
        &[package, ("a.js", "session({ saveUninitialized: false })")],
        &["overlap = true", "!to do"],
    );
}

#[test]
fn rival_files_and_scheduled_jobs_are_tasks() {
    init(
        &[
            NODE,
            ("yarn.lock", ""),
            ("package-lock.json", ""),
            ("ops/mail.timer", ""),
        ],
        &["also has yarn.lock", "jobs of ops/mail.timer"],
    );
    let code = "app = Flask(__name__)";
    init(
        &[
            ("requirements.txt", "flask"),
            ("app.py", code),
            ("main.py", code),
        ],
        &["(app.py, main.py): make sure"],
    );
}

#[test]
fn a_fixed_port_is_a_task() {
    init(
        &[NODE, ("a.js", "server.listen(8123)")],
        &["to do  no read of PORT was found"],
    );
}

#[test]
fn huey_gets_the_signal_that_lets_its_tasks_finish() {
    let procfile = "web: gunicorn shop.wsgi\nmain: python manage.py run_huey\nextra: huey_consumer a.huey -n\nown: huey_consumer a.huey -n -g TERM";
    init(
        &[MANAGE, ("Procfile", procfile)],
        &[
            r#""run_huey"], everywhere = false, systemd.Service.KillSignal = "SIGINT" }"#,
            r#" -n"], systemd.Service.KillSignal = "SIGINT" }"#,
            "run.own = [",
        ],
    );
}

#[test]
fn a_scheduler_is_declared_for_one_machine() {
    let procfile = "web: gunicorn shop.wsgi\nperiodic: celery -A shop beat\nclock: python clock.py\nworker: celery -A shop worker";
    init(
        &[MANAGE, ("Procfile", procfile)],
        &[
            r#""beat"], everywhere = false }"#,
            r#""clock.py"], everywhere = false }"#,
            "run.worker = [",
        ],
    );
}

#[test]
fn each_project_gets_a_redis_port_of_its_own() {
    let files = [(
        "package.json",
        r#"{"scripts": {"start": "node ."}, "dependencies": {"bullmq": "5"}}"#,
    )];
    let provider = |name| {
        let arguments = super::INIT.map(|word| if word == "shop" { name } else { word });
        let bench = super::init_in(
            super::project(&files),
            &arguments,
            &files,
            &["!firewall", "!encrypt"],
        );
        let text = bench.read("mesh.toml");
        let line = text.lines().find(|line| line.contains("kind = \"redis\""));
        line.unwrap().to_owned()
    };
    assert!(provider("shop").contains("port = 1"));
    assert_eq!(provider("shop"), provider("shop"));
    assert_ne!(provider("shop"), provider("blog"));
}

#[test]
fn the_cron_jobs_of_app_json_get_schedules() {
    let jobs = r#"{"cron": [{"command": "node mail.js", "schedule": "*/5 * * * *"},
        {"command": "node sum.js", "schedule": "@daily"}, {"command": "node odd.js", "schedule": "0 0 1 * 1"}]}"#;
    let package = NODE.1.replace("pg", "bullmq");
    let expected = [
        r#"run.job-1 = { command = ["node", "mail.js"], schedule = ""#,
        r#"run.job-2 = { command = ["node", "sum.js"], schedule = "daily" }"#,
        "to do  app.json runs `node odd.js` at `0 0 1 * 1`",
        "uses bullmq, but no worker",
    ];
    let files = [
        ("package.json", package.as_str()),
        ("app.json", jobs),
        ("mail.js", ""),
        ("sum.js", ""),
    ];
    init(&files, &expected);
    init(
        &[&files[..], &[("Dockerfile", "FROM node\nCMD node .")]].concat(),
        &expected,
    );
}
