//! The recipe `go`. The bed `go` deploys its declaration.

use super::{File, INIT, init, init_in, project};

const MODULE: File = ("go.mod", "module example.com/shop/v2\n\ngo 1.24\n");
const POSTGRESQL: File = (
    "go.mod",
    "module example.com/shop\nrequire github.com/lib/pq v1.10.9\n",
);
const TOOL: &str = "package main\nfunc main() {}\n";

fn server(statements: &str) -> String {
    format!("package main\nfunc main() {{\n{statements}\n\thttp.ListenAndServe(address, nil)\n}}\n")
}

#[test]
fn the_main_package_that_reaches_a_listener_is_built() {
    let bench = init(
        &[
            MODULE,
            ("cmd/admin/main.go", TOOL),
            (
                "cmd/shopd/main.go",
                "package main\nimport (\n\tweb \"example.com/shop/v2/internal/web\"\n)\nfunc main() {}",
            ),
            (
                "internal/web/web.go",
                "package web\nfunc Run() {\n\thttp.ListenAndServe(\":\"+os.Getenv(\"PORT\"), nil)\n}",
            ),
            (
                "gen/main.go",
                &format!("//go:build ignore\n\n{}", server("")),
            ),
            ("other/go.mod", "module other"),
            ("other/main.go", &server("")),
        ],
        &[
            "found  a Go project with the main package ./cmd/shopd",
            r#"build = ["sh", "grid_go.sh", "build", "-trimpath", "-o", ".bin/shopd", "./cmd/shopd"]"#,
            r#"run.web = [".bin/shopd"]"#,
            "\"golang-go\", \"gcc\"",
            "!to do",
        ],
    );
    assert!(bench.read("grid_go.sh").contains("GRID_CACHE"));
}

#[test]
fn an_unclear_package_is_a_task() {
    let code = server("");
    init(
        &[MODULE, ("cmd/a/main.go", &code), ("cmd/b/main.go", &code)],
        &["to do  several main packages may be the server (./cmd/a, ./cmd/b), and `build` has FILL-IN"],
    )
    .grid(&["check"])
    .exits(0)
    .prints("`build` of app is not filled in");
    init(
        &[
            MODULE,
            ("cmd/api/main.go", &code),
            ("cmd/worker/main.go", &code),
        ],
        &["(./cmd/api, ./cmd/worker), and `build` has ./cmd/api"],
    );
    init(
        &[MODULE, ("main.go", TOOL)],
        &["to do  no HTTP server was found in .", ".bin/shop\""],
    );
    init(
        &[MODULE, ("shop.go", "package shop")],
        &["to do  no main package was found"],
    );
}

#[test]
fn the_port_goes_to_the_variable_or_flag_of_the_code() {
    for (statement, expected) in [
        (
            "\tgetEnv(\"HTTP_PORT\", \"80\")",
            "exec env HTTP_PORT=$PORT .bin/shop",
        ),
        (
            "\tcmp.Or(os.Getenv(\"PORT\"), \":80\")",
            "exec env PORT=:$PORT .bin/shop",
        ),
        (
            "\tos.Getenv(\"LISTEN_ADDR\")",
            "exec env LISTEN_ADDR=:$PORT .bin/shop",
        ),
        (
            "\tflag.String(\"addr\", \":4000\", \"address\")",
            "exec .bin/shop --addr=:$PORT",
        ),
        (
            "\tflag.IntVar(&c.port, \"port\", 4000, \"port\")",
            "exec .bin/shop --port=$PORT",
        ),
        (
            "\tgetEnv(\"BIND_ADDR\", \"0.0.0.0\")\n\tos.Getenv(\"SMTP_PORT\")",
            "to do  no variable or flag for the server's port was found",
        ),
        (
            "\te.Start(\":1323\")",
            "to do  no variable or flag for the server's port was found",
        ),
    ] {
        init(&[MODULE, ("main.go", &server(statement))], &[expected]);
    }
}

#[test]
fn a_table_of_options_gives_the_database() {
    let options = "package config\nvar options = map[string]option{\n\
        \t\"DATABASE_URL\": {\n\t\tvalue: \"dbname=shop\",\n\t},\n\
        \t\"ADMIN_PASSWORD\": {help: \"text\", defaultValue: \"admin\"},\n\
        \t\"MAIL_PASSWORD\": {help: \"text\"},\n}";
    let cases = "package config\nfunc set(key string) {\n\tswitch key {\n\
        \tcase \"DATABASE_URL\":\n\tcase \"INFO\":\n\t}\n}";
    let reader = (
        "config/parse.go",
        "package config\nfunc Parse() {\n\tparse(os.Environ())\n}",
    );
    let other = (
        "shop/state.go",
        "package shop\nvar states = map[string]int{\n\t\"ON_HOLD\": 1,\n}",
    );
    for (table, expected) in [(options, "export ADMIN_PASSWORD before"), (cases, "!INFO")] {
        init(
            &[
                POSTGRESQL,
                ("main.go", &server("")),
                ("config/options.go", table),
                reader,
                other,
            ],
            &[
                "consumes.db =",
                expected,
                "!ON_HOLD",
                "!read DATABASE_URL",
                "to do  no migration was found",
            ],
        );
    }
    init(
        &[POSTGRESQL, ("main.go", &server(""))],
        &["no variable for its address was found", "!make it read"],
    );
}

#[test]
fn variables_come_from_constants_tags_and_helpers() {
    let tags = "package main\ntype Config struct {\n\
        \tDatabase Database `envPrefix:\"DB_\"`\n\
        \tPay struct {\n\t\tKey string `env:\"KEY,required\"`\n\t} `envPrefix:\"PAY_\"`\n}\n\
        type Database struct {\n\tURL string `env:\"URL\"`\n}";
    let constants = "package main\nconst address = \"DB_URL\"\nfunc load() {\n\tos.Getenv(address)\n\
        \tkey := os.Getenv(\"PAY_KEY\")\n\tif key == \"\" {\n\t\tkey = \"public\"\n\t}\n}";
    let helper = "package main\nfunc env(name, other string) string {\n\treturn os.Getenv(\"DB_\" + name)\n}\n\
        var a, b = env(\"URL\", \"\"), cmp.Or(os.Getenv(\"PAY_KEY\"), \"public\")";
    for code in [tags, constants, helper] {
        init(
            &[POSTGRESQL, ("main.go", &server("")), ("config.go", code)],
            &[
                "env.DB_URL = \"{{ bindings.db.uri }}\"",
                "to do  export PAY_KEY before",
                "!env.URL",
            ],
        );
    }
}

#[test]
fn a_common_prefix_is_part_of_the_names() {
    let constants = "package main\nconst (\n\tEnvPort = \"SHOP_SERVER_PORT\"\n\tEnvPass = \"SHOP_ADMIN_PASS\"\n)\n\
        func load() {\n\tc := Config{\n\t\tPass: \"admin\",\n\t}\n\tparse(&c.Server.Port, EnvPort)\n\
        \tparse(&c.Admin.Pass, EnvPass)\n\tos.LookupEnv(name)\n}";
    let tags = "package main\ntype Config struct {\n\tPort int `env:\"SERVER_PORT\"`\n\
        \tPass string `env:\"ADMIN_PASS,default=admin\"`\n}\nvar source = envconfig.PrefixLookuper(\"SHOP_\", nil)";
    for code in [constants, tags] {
        init(
            &[MODULE, ("main.go", &server("")), ("config.go", code)],
            &[
                "env SHOP_SERVER_PORT=$PORT",
                "export SHOP_ADMIN_PASS before",
            ],
        );
    }
}

#[test]
fn the_keys_of_viper_get_its_prefix() {
    let code = server(
        "\tviper.AddConfigPath(\"config\")\n\tviper.SetEnvPrefix(\"shop\")\n\tviper.AutomaticEnv()\n\
         \tviper.SetEnvKeyReplacer(strings.NewReplacer(\".\", \"_\"))\n\tviper.ReadInConfig()",
    );
    let settings = "http: { port: 8000 }\napp: { url: 'http://localhost', cipherKey: public }\n\
                    database: { connection: 'dbs/main.db?_fk=true' }\nfiles: { directory: uploads }";
    init(
        &[
            MODULE,
            (
                "main.go",
                &code.replace("func", "import \"github.com/spf13/viper\"\nfunc"),
            ),
            ("config/config.yaml", settings),
        ],
        &[
            "exec env SHOP_HTTP_PORT=$PORT",
            "env.SHOP_APP_URL = \"https://shop.example\"",
            "export SHOP_APP_CIPHERKEY",
            "env.SHOP_DATABASE_CONNECTION = \"data/main.db?_fk=true\"",
            r#"persist = ["data/", "uploads/"]"#,
        ],
    );
}

#[test]
fn mysql_gets_the_address_format_of_its_driver() {
    init(
        &[
            (
                "go.mod",
                "module shop\nrequire github.com/go-sql-driver/mysql v1.9.0",
            ),
            ("main.go", &server("\tos.Getenv(\"DATABASE_URL\")")),
        ],
        &["mariadb-server", "@tcp({{ bindings.db.host }}:"],
    );
}

#[test]
fn a_procfile_selects_the_programs() {
    let code = server("");
    init(
        &[
            MODULE,
            ("cmd/a/main.go", &code),
            ("cmd/b/main.go", &code),
            ("cmd/mail/main.go", TOOL),
            (
                "Procfile",
                "web: bin/b check && ./bin/b -p $PORT\nworker: go run ./cmd/mail send\nrelease: b migrate\nclock: tick",
            ),
        ],
        &[
            "\".bin/b check && .bin/b -p $PORT\"",
            r#"run.worker = [".bin/mail", "send"]"#,
            r#"migrate = [".bin/b", "migrate"]"#,
            "\"./cmd/mail\"]",
            "to do  `tick` names no main package",
            "!cmd/a",
        ],
    );
}

#[test]
fn files_that_the_build_lacks_are_named() {
    let code =
        "package main\nimport \"embed\"\n//go:embed all:ui/dist pages/*.html\nvar files embed.FS";
    init(
        &[
            MODULE,
            ("main.go", &server("")),
            ("files.go", code),
            ("pages/a.html", ""),
            ("views/home.templ", ""),
        ],
        &["to do  a push does not deliver ui/dist, views/home_templ.go, which"],
    );
}

#[test]
fn an_image_or_a_static_site_comes_first() {
    let code = server("");
    for (other, expected) in [
        (("Dockerfile", "FROM golang\nCMD shop"), "image = "),
        (("docker/Dockerfile", "FROM golang\nCMD shop"), "image = "),
        (
            ("compose.yaml", "services: { app: { image: a/b } }"),
            "image = ",
        ),
        (("hugo.toml", ""), "a static site"),
    ] {
        let files = [MODULE, ("main.go", &code), other];
        init(&files, &[expected, "!grid_go.sh"]);
        let arguments = [&INIT[..], &["--recipe", "go"]].concat();
        init_in(
            project(&files),
            &arguments,
            &files,
            &["grid_go.sh", "!image = "],
        );
    }
}

#[test]
fn a_prefix_applies_only_to_the_names_of_its_helper() {
    let helpers = "package main\nfunc feature(name string) string {\n\treturn os.Getenv(\"FEATURE_\" + name)\n}\n\
        func getEnv(name, other string) string {\n\treturn cmp.Or(os.Getenv(name), other)\n}";
    init(
        &[
            MODULE,
            ("main.go", &server("\tgetEnv(\"JWT_SECRET\", \"public\")")),
            ("config.go", helpers),
        ],
        &["env.JWT_SECRET = ", "!FEATURE_JWT"],
    );
}

#[test]
fn the_path_of_a_module_does_not_make_a_key_its_own() {
    let code = server("\tgetEnv(\"PAY_SECRET_KEY\", \"test\")\n\tos.Getenv(\"PAY_BASE_URL\")");
    for module in ["module example.com/pay/shop", "module example.com/acme/pay"] {
        init(
            &[("go.mod", module), ("main.go", &code)],
            &["export PAY_SECRET_KEY before", "!env.PAY_BASE_URL"],
        );
    }
}

#[test]
fn viper_reads_the_keys_that_a_loop_binds() {
    let code = server(
        "\tfor _, key := range keys {\n\t\tviper.BindEnv(key)\n\t}\n\tviper.GetString(\"JWT_SECRET\")",
    );
    init(&[MODULE, ("main.go", &code)], &["env.JWT_SECRET = "]);
}

#[test]
fn a_local_database_is_kept_or_named() {
    init(
        &[
            ("go.mod", "module shop\nrequire modernc.org/sqlite v1.0.0"),
            ("main.go", &server("\tsql.Open(\"sqlite\", \"./shop.db\")")),
        ],
        &[r#"persist = ["shop.db"]"#],
    );
    let code = server("").replace("func", "import \"go.etcd.io/bbolt\"\nfunc");
    init(
        &[MODULE, ("main.go", &code)],
        &["to do  the code imports bbolt", "!overlap"],
    );
}

#[test]
fn a_table_of_messages_blocks_no_push() {
    let code = "package main\nvar messages = map[string]string{\n\t\"INVALID_TOKEN\": \"The token is invalid\",\n}\n\
        func getEnv(name string) string {\n\treturn os.Getenv(name)\n}";
    init(
        &[MODULE, ("main.go", &server("")), ("config.go", code)],
        &["!export INVALID_TOKEN"],
    );
}

#[test]
fn a_created_directory_with_committed_files_is_kept_only_for_uploads() {
    let code = server(
        "\tos.MkdirAll(\"static\", 0755)\n\tos.MkdirAll(\"state\", 0755)\n\tos.MkdirAll(\"uploads\", 0755)",
    );
    init(
        &[
            MODULE,
            ("main.go", &code),
            ("static/a.css", ""),
            ("uploads/default.png", ""),
        ],
        &[r#"persist = ["state/", "uploads/"]"#],
    );
}

#[test]
fn a_created_directory_with_a_committed_seed_is_kept() {
    let code = server("\tos.MkdirAll(\"data\", 0755)");
    init(
        &[MODULE, ("main.go", &code), ("data/seed.json", "")],
        &[r#"persist = ["data/"]"#],
    );
}
