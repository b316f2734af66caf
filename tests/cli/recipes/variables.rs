//! Every variable of a project gets a value, a secret or a comment.

use super::{MANAGE, NODE, init};

#[test]
fn addresses_come_from_bindings_and_each_signing_key_is_generated() {
    let example = "export POSTGRES_URL='postgres://me:hunter2@localhost/x'\nAUTH_SECRET=hunter2 # key\n\
                   BASE_URL=http://localhost:3000\nTOKEN_LIFETIME=15m\nMAIL_PASSWORD=hunter2\n# OLD_SECRET=\n";
    let code = "sign(process.env.JWT_SECRET || \"changeme\", process.env\n  .TOKEN_LIFETIME)";
    for name in [".env.example", ".example.env", "env-example-sql"] {
        init(
            &[
                NODE,
                (name, example),
                (".gitignore", ".env*\n!.env.example"),
                ("src/a/b/auth.ts", code),
            ],
            &[
                "env.POSTGRES_URL = \"{{ bindings.db.uri }}\"",
                "[secrets.auth-secret]\ngenerate",
                "[secrets.jwt-secret]\ngenerate",
                "env.JWT_SECRET = \"{{ secrets['jwt-secret'] }}\"",
                "env.BASE_URL = \"https://shop.example\"",
                "env.TOKEN_LIFETIME = \"15m\"",
                "#   MAIL_PASSWORD",
                "!hunter2",
                "!changeme",
                "!OLD_SECRET",
            ],
        );
    }
}

#[test]
fn a_key_that_the_code_requires_is_a_secret() {
    for file in [
        (
            "src/a.ts",
            "const key = process.env.PAY_SECRET_KEY!;\nlog(process.env.THEME)",
        ),
        (
            "src/a.js",
            "if (!process.env.PAY_SECRET_KEY) {\n  throw 1\n}\nconst { THEME } = process.env",
        ),
        (
            "src/a.js",
            "z.object({ PAY_SECRET_KEY: z.string(), THEME: z.string().optional() }).parse(process.env)",
        ),
        (
            "src/a.py",
            "A = env(\n  'PAY_SECRET_KEY',\n)\nif A:\n    B = os.environ['THEME']",
        ),
        (
            "src/a.py",
            "class S(BaseSettings):\n    pay_secret_key: str\n    theme: str = 'dark'",
        ),
        (
            "config/a.rb",
            "ENV.fetch('PAY_SECRET_KEY')\nENV.fetch('THEME') { 'dark' }",
        ),
    ] {
        init(
            &[NODE, file],
            &[
                "env = \"PAY_SECRET_KEY\"",
                "to do  export PAY_SECRET_KEY",
                "THEME",
            ],
        );
    }
}

#[test]
fn a_declared_requirement_or_a_public_key_is_a_secret_of_the_owner() {
    for file in [
        (
            "a.js",
            "use(process.env.PAY_SECRET_KEY ?? 'public', process.env['THEME'] ?? 'dark')",
        ),
        (
            "app.json",
            r#"{"env": {"PAY_SECRET_KEY": {}, "THEME": {"required": false}}}"#,
        ),
    ] {
        let bench = init(
            &[NODE, file],
            &[
                "env = \"PAY_SECRET_KEY\"",
                "to do  export PAY_SECRET_KEY before",
                "#   THEME",
            ],
        );
        bench
            .grid(&["check"])
            .exits(0)
            .prints("$PAY_SECRET_KEY is not set");
        bench.edit("env = \"PAY_SECRET_KEY\"", "env = \"PATH\"");
        assert!(!bench.grid(&["check"]).exits(0).all().contains("not set"));
    }
}

#[test]
fn local_values_stay_local_and_production_values_stay_text() {
    let fly = (
        "fly.toml",
        "[env]\nTITLE = '{{ 1 }} \"é\"'\nAPI_TOKEN = 'hunter2'",
    );
    let code = ("a.js", "use(process.env.PIN)");
    init(
        &[NODE, fly, code, (".env", "PIN=918273")],
        &[
            "production needs: PIN",
            "!918273",
            "!hunter2",
            "env.TITLE",
            "!{{ 1",
        ],
    );
}

#[test]
fn a_constant_signing_key_is_named() {
    init(
        &[NODE, ("a.js", "session({ secret: 'cat' })")],
        &["to do  a signing key seems to be written in a.js"],
    );
}

#[test]
fn comments_are_not_code() {
    let settings = "# TODO: read DATABASE_URL\n'''\nos.environ['DATABASE_URL']\n'''\nA = '#' + os.environ['COLOUR']";
    init(
        &[
            MANAGE,
            ("shop/settings.py", settings),
            ("Dockerfile", "FROM python"),
        ],
        &["Dockerfile is not used", "`env`: COLOUR"],
    );
    let code = "// multer({ dest: \"public/\" })\n/* process.env.OLD */ get('https://é/*', /\\//, process.env.NEW)";
    init(&[NODE, ("app.js", code)], &["!persist", "!OLD", "#   NEW"]);
    let schema = "datasource db {\n provider = \"sqlite\" // or \"postgresql\"\n url = env(\"DATABASE_URL\")\n}";
    init(
        &[NODE, ("prisma/schema.prisma", schema)],
        &[
            "!postgresql",
            "\"file:../data/app.db\"",
            "persist = [\"data/\"]",
        ],
    );
}

const FLASK: (&str, &str) = ("requirements.txt", "flask\npsycopg2");

#[test]
fn an_example_number_reaches_production_only_as_a_quantity() {
    let code = "app=Flask(__name__)\nos.environ['ADMIN_PIN'], os.environ['DOOR'], os.environ['PAGE_SIZE']\n\
                os.getenv('ADMIN_PW', 'admin')";
    init(
        &[
            FLASK,
            ("app.py", code),
            (".env.example", "ADMIN_PIN=4711\nDOOR=424242\nPAGE_SIZE=50"),
            ("prod.env", "A=b"),
        ],
        &[
            "gunicorn app:app",
            "!4711",
            "!424242",
            "export ADMIN_PIN",
            "`env`: DOOR",
            "[secrets.admin-pw]",
            "env.PAGE_SIZE = \"50\"",
            "keep prod.env off the machine",
        ],
    );
}

#[test]
fn a_bare_scheme_is_not_the_address_of_the_database() {
    let code = "app = Flask(__name__)\nos.getenv('POSTGRES_PREFIX', 'postgresql://'), os.environ['POSTGRES_USER']";
    init(
        &[FLASK, ("app.py", code)],
        &["`env`: POSTGRES_USER", "!env.POSTGRES_PREFIX"],
    );
}

#[test]
fn a_doubtful_default_is_a_task_and_is_not_overridden() {
    for (name, default, reason) in [
        ("APP_PROFILE", "'development'", "suggests development"),
        (
            "SHOP_CONFIG",
            "'config.LocalConfig'",
            "suggests development",
        ),
        ("APP_ENV", "'dev'", "suggests development"),
        ("LINKS", "'http://localhost:3000'", "suggests development"),
        ("DOMAIN", "'notes.blog'", "names another deployment"),
        ("APP_ENV", "Stage.live", "is an expression"),
        ("ALLOWED_HOSTS", "hosts()", "is an expression"),
    ] {
        let code = format!("app = Flask(__name__)\nos.getenv('{name}', {default})");
        init(
            &[FLASK, ("app.py", &code)],
            &[
                &format!("to do  review {name} for production: the default {reason}"),
                &format!("!env.{name}"),
            ],
        );
    }
    init(
        &[NODE, ("a.js", "(process.env.APP_ENV || 'local') == 'prod'")],
        &["env.APP_ENV = \"prod\"", "!review APP_ENV"],
    );
}

#[test]
fn required_variables_are_listed_in_full_and_side_scripts_require_none() {
    let names: Vec<_> = (10..30).map(|number| format!("ZONE_{number}")).collect();
    let reads = names
        .iter()
        .map(|name| format!("os.environ['{name}'], os.environ['{name}_TOKEN']\n"));
    init(
        &[
            FLASK,
            ("app.py", "import views\napp = Flask(__name__)"),
            ("views.py", "from tools.zones import all"),
            ("tools/zones.py", &reads.collect::<String>()),
            ("Procfile", "worker: python jobs.py"),
            ("jobs.py", "os.environ['JOBS_KEY']"),
            ("backfill.py", "import app, legacy\nos.environ['OLD_KEY']"),
            ("legacy.py", "os.environ['OLD_REGION']"),
            (
                "shop/export.py",
                "os.environ['OLD_TOKEN']\nif __name__ == '__main__': run()",
            ),
        ],
        &[
            &format!("`env`: {}\n", names.join(", ")),
            "export JOBS_KEY,",
            "ZONE_29_TOKEN before",
            "!secrets.old",
            "! more",
        ],
    );
}

#[test]
fn the_name_of_a_header_a_cache_key_or_a_file_is_no_secret() {
    let code = "use(process.env.WAKAPI_TRUSTED_HEADER_AUTH_KEY || 'Remote-User', process.env.SESSION_CACHE_KEY || 'sessions',
        process.env.TLS_KEY || 'certs/site.key', process.env.JWT_KEY || 'jwt.pem',
        process.env.ADMIN_PASSWORD || 'admin', process.env.CACHE_ENCRYPTION_KEY || 'abc', process.env.HEADER_KEY || 'change-me',
        process.env.HEADER_TOKEN || 'x-token', process.env.JWT_SECRET || 'secret.json')";
    init(
        &[NODE, ("a.js", code)],
        &[
            "export ADMIN_PASSWORD, CACHE_ENCRYPTION_KEY, HEADER_KEY, HEADER_TOKEN before",
            "[secrets.jwt-secret]\ngenerate",
            "!env.JWT_KEY",
        ],
    );
}

#[test]
fn a_path_of_delivered_data_is_not_kept() {
    let flask = [
        ("requirements.txt", "flask"),
        ("model/weights.bin", ""),
        ("state/.gitkeep", ""),
    ];
    for (read, expected) in [
        (
            "os.environ['DATA_PATH']",
            &[
                "!persist =",
                "!env.DATA_PATH",
                "if the application writes to DATA_PATH",
            ][..],
        ),
        (
            "os.getenv('DATA_DIR', 'model')",
            &["!persist =", "env.DATA_DIR = \"model\""],
        ),
        (
            "os.getenv('DATA_PATH', 'model/weights.bin')",
            &["!persist ="],
        ),
        (
            "os.getenv('DATA_DIR', 'state')",
            &["persist = [\"state/\"]"],
        ),
        ("os.environ['UPLOAD_DIR']", &["persist = [\"upload_dir/\"]"]),
    ] {
        let code = format!("app = Flask(__name__)\ndef load():\n    return {read}");
        init(&[&flask[..], &[("app.py", &code)]].concat(), expected);
    }
}

#[test]
fn a_data_directory_with_a_committed_seed_is_kept() {
    let code = ("a.js", "use(process.env.DATA_DIR || 'data')");
    let model = ("data/model.onnx", "");
    init(&[NODE, code, model], &["!persist ="]);
    init(
        &[NODE, code, model, ("data/db.json", "[]")],
        &[r#"persist = ["data/"]"#],
    );
}

#[test]
fn a_default_key_that_resembles_a_header_is_replaced() {
    let code = "use(process.env.AUTH_HEADER_KEY || 'auth-secret', process.env.HEADER_KEY || 'x-change-me')";
    init(
        &[NODE, ("a.js", code)],
        &["export AUTH_HEADER_KEY, HEADER_KEY before"],
    );
}

const IMAGE: (&str, &str) = (
    "Dockerfile",
    "FROM a\nCOPY . .\nEXPOSE 80\nCMD python app.py",
);

fn compose_with(environment: &str) -> String {
    format!("services:\n  web: {{ build: ., volumes: ['d:/files'], environment: {environment} }}")
}

#[test]
fn an_example_of_compose_gives_names_and_no_values() {
    let compose = compose_with(
        "{ RAILS_FORCE_SSL: 'false', DISABLE_AUTH: 'true', THEME: '${THEME:-dark}', PAGE_SIZE: 50, BANNER: '', \
         PAY_TOKEN: hunter2, REGION: '${REGION:?}', STORE: 'postgres://a:hunter2@db/a' }",
    );
    for name in ["compose.example.yml", "docker-compose.example.yaml"] {
        init(
            &[
                IMAGE,
                (name, &compose),
                ("app.py", "os.environ['PAGE_SIZE']"),
            ],
            &[
                "review DISABLE_AUTH, RAILS_FORCE_SSL for production: the project's value turns off",
                "review BANNER, PAGE_SIZE, THEME for production: only the name",
                "export PAY_TOKEN, REGION before",
                "env.STORE = \"{{ bindings.db.uri }}\"",
                "persist = [\"/files/\"]",
                "!env.RAILS_FORCE_SSL",
                "!env.DISABLE_AUTH",
                "!env.BANNER",
                "!env.PAGE_SIZE",
                "!dark",
                "!hunter2",
            ],
        );
    }
}

#[test]
fn no_file_gives_a_switch_that_turns_off_https_or_the_login() {
    let compose = compose_with(
        "{ AUTH__ENABLED: 0, SHOP_NO_LOGIN: 'yes', AUTH_MODE: none, GF_AUTH_ANONYMOUS_ENABLED: 'true', \
         FORCE_HTTPS: 'true', SKIP_AUTH: 'false', DB_SSL: 'false', AUTH_DISABLE_SIGNUP: 'true' }",
    );
    init(
        &[IMAGE, ("compose.yaml", &compose)],
        &[
            "review AUTH_MODE, AUTH__ENABLED, GF_AUTH_ANONYMOUS_ENABLED, SHOP_NO_LOGIN for production",
            "!env.AUTH_MODE",
            "!env.AUTH__ENABLED",
            "!env.GF_",
            "!env.SHOP_NO_LOGIN",
            "env.FORCE_HTTPS = \"true\"",
            "env.SKIP_AUTH = \"false\"",
            "env.DB_SSL = \"false\"",
            "env.AUTH_DISABLE_SIGNUP = \"true\"",
        ],
    );
    let kamal = "service: shop\nservers: [192.0.2.1]\nenv: { clear: { DISABLE_AUTH: true } }";
    for file in [
        ("fly.toml", "[env]\nDISABLE_AUTH = 'true'"),
        ("fly.toml", "[build.args]\nDISABLE_AUTH = 'true'"),
        ("config/deploy.yml", kamal),
        (".env.example", "DISABLE_AUTH=true"),
    ] {
        init(
            &[IMAGE, file, ("app.py", "os.environ['DISABLE_AUTH']")],
            &["`env`: DISABLE_AUTH", "!DISABLE_AUTH = "],
        );
    }
}

#[test]
fn an_admin_password_that_compose_passes_through_is_required() {
    let compose = compose_with(
        "[ADMIN_PASSWORD, 'SHOP_ADMIN_PASSWORD_HASH=${HASH}', 'Admin__Pass=${PASS:-}', ADMIN_PASSWORD_FILE, MAIL_PASSWORD]",
    );
    init(
        &[IMAGE, ("compose.yaml", &compose), ("main.rs", "")],
        &[
            "export Admin__Pass, ADMIN_PASSWORD, SHOP_ADMIN_PASSWORD_HASH before",
            "env = \"ADMIN_PASSWORD\"",
            "review ADMIN_PASSWORD_FILE, MAIL_PASSWORD for production",
        ],
    );
}

#[test]
fn two_underscores_count_as_one_for_every_role() {
    let example = "SECURITY__JWT_SECRET_KEY=hunter2\nDATABASE__HOSTNAME=localhost\nDATABASE__PASSWORD=hunter2\n\
                   REDIS__URL=\nSITE__URL=http://localhost\nUPLOAD__DIR=files";
    let code = "app = Flask(__name__)\nos.getenv('SECURITY__JWT_SECRET_KEY', 'public')\n\
                os.getenv('INVITE__CODE', 'public'), os.environ['REDIS__URL']";
    init(
        &[FLASK, ("app.py", code), (".env.example", example)],
        &[
            "[secrets.security--jwt-secret-key]\ngenerate",
            "env.DATABASE__HOSTNAME = \"{{ bindings.db.host }}\"",
            "env.DATABASE__PASSWORD = \"{{ bindings.db.password }}\"",
            "env.REDIS__URL = \"{{ bindings.",
            "env.SITE__URL = \"https://shop.example\"",
            "persist = [\"files/\"]",
            "export INVITE__CODE before",
        ],
    );
}

#[test]
fn a_nested_listen_address_is_not_the_domain() {
    let compose = compose_with(
        "{ APP_APPLICATION__HOST: 0.0.0.0, APP__SERVER__HOST: '::', APP_HOST: 0.0.0.0, APPLICATION_HOST: localhost }",
    );
    init(
        &[IMAGE, ("compose.yaml", &compose)],
        &[
            "env.APP_APPLICATION__HOST = \"0.0.0.0\"",
            "env.APP__SERVER__HOST = \"::\"",
            "env.APP_HOST = \"0.0.0.0\"",
            "env.APPLICATION_HOST = \"shop.example\"",
        ],
    );
}

#[test]
fn a_switch_that_closes_a_way_in_is_copied() {
    let compose = compose_with(
        "{ AUTH_ALLOW_GUEST: 'false', SECURITY_REGISTERABLE: 'false', AUTH_PROXY_ENABLED: 0, \
         DISABLE_DEFAULT_LOGIN: 'true', AUTH_MOCK: 'true' }",
    );
    init(
        &[IMAGE, ("compose.yaml", &compose)],
        &[
            "env.AUTH_ALLOW_GUEST = \"false\"",
            "env.SECURITY_REGISTERABLE = \"false\"",
            "env.AUTH_PROXY_ENABLED = \"0\"",
            "env.DISABLE_DEFAULT_LOGIN = \"true\"",
            "!env.AUTH_MOCK",
        ],
    );
}

#[test]
fn an_example_of_compose_keeps_the_login_and_names_a_port() {
    let image = format!("{}\nENV AUTH_ENABLED=false", IMAGE.1);
    let compose = compose_with("{ AUTH_ENABLED: 'true', SERVER_PORT: 80, PORT: 80 }");
    init(
        &[("Dockerfile", &image), ("compose.example.yml", &compose)],
        &["env.AUTH_ENABLED = \"true\"", "review SERVER_PORT for"],
    );
}

#[test]
fn an_option_of_the_admin_password_is_no_secret() {
    let compose =
        compose_with("[ADMIN_PASSWORDLESS=false, ADMIN_PASSWORD_ROUNDS=12, ADMIN_PASSWORD=1]");
    init(
        &[IMAGE, ("compose.yaml", &compose)],
        &[
            "env.ADMIN_PASSWORDLESS = \"false\"",
            "env.ADMIN_PASSWORD_ROUNDS = \"12\"",
            "export ADMIN_PASSWORD before",
        ],
    );
}

#[test]
fn a_connection_string_with_a_password_is_not_copied() {
    let variable = "{ ConnectionStrings__Shop: 'Host=a.example;Password=hunter2' }";
    let kamal = format!("service: shop\nservers: [192.0.2.1]\nenv: {{ clear: {variable} }}");
    for (path, text) in [
        ("compose.yaml", compose_with(variable)),
        ("config/deploy.yml", kamal),
    ] {
        init(
            &[IMAGE, (path, &text)],
            &["ConnectionStrings__Shop", "!hunter2"],
        );
    }
}
