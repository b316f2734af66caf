//! The drafts of Laravel projects. The bed `laravel` deploys them.

use super::{File, INIT, init, init_in, project};

const COMPOSER: &str = r#"{"require": {"php": "^8.2", "laravel/framework": "^12.0"}}"#;
const DATABASES: &str = "<?php return [
    'default' => env('DB_CONNECTION', 'sqlite'),
    'connections' => [
        'sqlite' => ['driver' => 'sqlite', 'database' => env('DB_DATABASE', database_path('database.sqlite'))],
        'pgsql' => ['driver' => 'pgsql', 'url' => env('DB_URL'), 'host' => env('DB_HOST', '127.0.0.1')],
        'main' => [
            'driver' => 'mariadb',
            'host' => env('MAIN_HOST'),
        ],
        'legacy' => ['driver' => 'sqlsrv', 'host' => env('LEGACY_DB_HOST')],
    ],
    'redis' => ['default' => ['url' => env('REDIS_URL'), 'password' => env('REDIS_PASSWORD')]],
];";
const EXAMPLE: &str = "APP_NAME=Shop\nAPP_ENV=local\nAPP_KEY=\nAPP_DEBUG=true\nSESSION_DRIVER=database\n\
                       QUEUE_CONNECTION=database\nREDIS_PASSWORD=null\nAWS_SECRET_ACCESS_KEY=\n";
const STARTER: [File; 9] = [
    ("artisan", ""),
    ("composer.json", COMPOSER),
    ("composer.lock", "{}"),
    (".env.example", EXAMPLE),
    (
        "bootstrap/app.php",
        "<?php Application::configure()->withRouting(health: '/up');",
    ),
    ("config/database.php", DATABASES),
    (
        "config/cache.php",
        "<?php env('CACHE_STORAGE_PATH', 'framework/cache/data');",
    ),
    ("public/index.php", ""),
    ("storage/framework/views/.gitignore", ""),
];

/// The starter, with further or replaced files.
fn starter<'a>(changes: &[File<'a>]) -> Vec<File<'a>> {
    let mut files = STARTER.to_vec();
    files.retain(|(path, _)| changes.iter().all(|(changed, _)| changed != path));
    [&files, changes].concat()
}

#[track_caller]
fn laravel(changes: &[File], expected: &[&str]) {
    init(&starter(changes), expected);
}

#[test]
fn the_starter_needs_no_edit() {
    let vite = r#"{"scripts": {"build": "vite build"}, "devDependencies": {"vite": "6", "laravel-vite-plugin": "1"}}"#;
    let bench = init(
        &starter(&[("package.json", vite), ("resources/index.html", "")]),
        &[
            "found  a Laravel project",
            "!to do",
            "[secrets.app-key]\ngenerate = 24",
            r#"env.APP_KEY = "{{ secrets['app-key'] }}""#,
            r#"env.APP_NAME = "Shop""#,
            r#"env.APP_DEBUG = "false""#,
            r#"env.LOG_CHANNEL = "stderr""#,
            r#"persist = ["database/database.sqlite", "storage/"]"#,
            r#"migrate = ["php", "artisan", "migrate", "--force"]"#,
            r#"assets = ["public/build/assets/"]"#,
            "queue:work",
            "schedule:work\"], everywhere = false",
            r#"check = { http = "/up" }"#,
            "!overlap",
            "!redis-server",
        ],
    );
    let mesh = bench.read("mesh.toml");
    assert!(
        mesh.find(r#"["composer", "install""#).unwrap()
            < mesh.find(r#"["npm", "run", "build"]"#).unwrap()
    );
}

#[test]
fn the_selected_connection_gives_the_database() {
    for (example, expected) in [
        (
            "DB_CONNECTION=pgsql",
            &[
                "\"postgresql\"",
                "php-pgsql",
                "env.DB_PASSWORD = \"{{ bindings.db.password }}\"",
                "overlap = true",
                "!env.LEGACY",
            ][..],
        ),
        (
            "DB_CONNECTION=main",
            &[
                "mariadb-server",
                "php-mysql",
                "env.MAIN_HOST = \"{{ bindings.db.host }}\"",
            ],
        ),
        (
            "DB_CONNECTION=legacy",
            &[
                "connection legacy, for which no server is declared",
                "!services.db",
            ],
        ),
    ] {
        laravel(&[(".env.example", example)], expected);
    }
    let moved = DATABASES.replace(
        "database_path('database.sqlite')",
        "storage_path('db/shop.db')",
    );
    laravel(
        &[("config/database.php", &moved)],
        &[r#"["touch", "storage/db/shop.db"]"#, "!database.sqlite"],
    );
}

#[test]
fn the_selected_drivers_give_the_workers_and_the_servers() {
    let older =
        "DB_CONNECTION=pgsql\nSESSION_DRIVER=file\nQUEUE_CONNECTION=sync\nFILESYSTEM_DISK=s3";
    laravel(
        &[(".env.example", older), ("bootstrap/app.php", "")],
        &[
            "!queue:work",
            "persist = [\"storage/\"]",
            "overlap = true",
            "FILESYSTEM_DISK is s3",
            "!/up",
        ],
    );
    let job = ("app/Jobs/Send.php", "<?php $this->onQueue('mail');");
    laravel(
        &[(".env.example", "QUEUE_CONNECTION=redis"), job],
        &[
            "redis-server",
            "data = true",
            "php-redis",
            "--queue=mail,default",
        ],
    );
    let horizon = COMPOSER.replace("\"php\"", "\"laravel/horizon\": \"5\", \"php\"");
    laravel(
        &[
            (".env.example", "QUEUE_CONNECTION=redis"),
            ("composer.json", &horizon),
        ],
        &["\"horizon\"", "!queue:work"],
    );
    let procfile = "web: heroku-php-apache2 public/\nworker: php artisan queue:listen";
    laravel(
        &[("Procfile", procfile)],
        &["queue:listen", "!queue:work", "!apache2"],
    );
}

#[test]
fn composer_gives_the_version_and_the_extensions() {
    let lock = |php| {
        format!(
            r#"{{"packages": [{{"name": "a/b", "require": {{"php": "{php}", "ext-GD": "*", "ext-dom": "*", "ext-swoole": "*"}}}}],
                "packages-dev": [{{"require": {{"php": "^9", "ext-soap": "*"}}}}]}}"#
        )
    };
    for (php, expected) in [
        ("^7.4|~8.1", "!needs PHP"),
        (
            ">=8.4",
            "assume the machine runs Debian 13, since a/b needs PHP >=8.4",
        ),
        ("8.2.*", "the machine runs Debian 12, since"),
        ("^8.5", "to do  a/b needs PHP ^8.5"),
    ] {
        laravel(
            &[("composer.lock", &lock(php))],
            &[
                expected,
                "\"php-gd\"",
                "!php-dom",
                "!php-soap",
                "the PHP extensions swoole:",
            ],
        );
    }
}

#[test]
fn the_framework_supplies_missing_configuration() {
    let logging = (
        "config/logging.php",
        "<?php return [\n    'channels' => ['single' => []],\n];",
    );
    laravel(
        &[logging, ("config/database.php", "")],
        &["LOG_CHANNEL = \"stderr\"", "new SQLite database", "!to do"],
    );
    laravel(
        &[logging, ("bootstrap/app.php", "")],
        &["!LOG_CHANNEL", "to do  for `grid logs`"],
    );
}

#[test]
fn a_schema_dump_selects_the_connection_unless_the_example_does() {
    let dump = ("database/schema/pgsql-schema.sql", "");
    laravel(&[dump], &["DB_CONNECTION = \"pgsql\""]);
    laravel(
        &[dump, (".env.example", "DB_CONNECTION=main")],
        &["DB_CONNECTION = \"main\""],
    );
}

#[test]
fn statements_follow_the_calls_in_the_code() {
    let unused =
        "<?php use Illuminate\\Support\\Facades\\Redis; file_get_contents(env('APP_SECRETS'));";
    laravel(
        &[("config/extra.php", unused)],
        &["!to do", "!env.APP_SECRETS"],
    );
    let used = "<?php Redis::get('a'); Mail::to($user);";
    laravel(
        &[("app/Shop.php", used)],
        &["to do  the code calls Redis", "to do  the code has mails"],
    );
    laravel(
        &[(".env.example", "SESSION_TABLE=visits\nMAIL_HOST=mailpit")],
        &["env.SESSION_TABLE = \"visits\"", "!mailpit"],
    );
}

#[test]
fn further_disks_are_kept() {
    let disks = "<?php ['root' => public_path('covers')];\n['root' => storage_path('app/public')];";
    laravel(
        &[
            ("config/filesystems.php", disks),
            ("storage/invoices/.gitignore", ""),
        ],
        &["\"public/covers/\", \"storage/\"]"],
    );
}

#[test]
fn a_key_with_a_public_default_still_blocks_the_push() {
    let services = "<?php env('PUSHER_APP_SECRET', 'public'); env('SHOP_TOKEN', 'public');";
    laravel(
        &[("config/services.php", services)],
        &["export PUSHER_APP_SECRET, SHOP_TOKEN before"],
    );
    laravel(
        &[("config/app.php", "<?php ['cipher' => 'AES-128-CBC'];")],
        &["export APP_KEY before"],
    );
}

#[test]
fn an_image_stays_and_gains_the_key() {
    let published = "services:\n  app:\n    image: example/shop\n    ports: ['80:80']";
    for image in [
        ("Dockerfile", "FROM php"),
        ("docker/Dockerfile", "FROM php"),
        ("compose.yaml", published),
    ] {
        laravel(
            &[image],
            &[
                "image = ",
                "generate = 24",
                "env.APP_KEY",
                "!grid_server.sh",
            ],
        );
    }
    let kamal = "service: shop\nimage: shop\nservers: [203.0.113.9]\nenv:\n  secret: [APP_KEY]";
    let files = starter(&[("Dockerfile", "FROM php"), ("config/deploy.yml", kamal)]);
    init(&files, &["env = \"APP_KEY\"", "!generate = 24"]);
}

#[test]
fn sail_is_for_development() {
    let sail = "services:\n  laravel.test:\n    build: ./vendor/laravel/sail/runtimes/8.4\n    image: sail-8.4/app\n    \
                ports: ['80:80']\n    volumes: ['.:/var/www/html']\n  mysql:\n    image: mysql/mysql-server:8.0\n  \
                redis:\n    image: redis:alpine";
    laravel(
        &[("compose.yaml", sail)],
        &[
            "grid_server.sh",
            "selects sqlite, but also runs mysql",
            "!also runs laravel.test",
            "!redis-server",
        ],
    );
}

#[test]
fn the_flag_selects_the_recipe() {
    let arguments = [&INIT[..], &["--recipe", "laravel"]].concat();
    let files = starter(&[("Dockerfile", "FROM php")]);
    init_in(
        project(&files),
        &arguments,
        &files,
        &["grid_server.sh", "!image = "],
    );
    let symfony = [("composer.json", "{}"), ("public/index.php", "")];
    project(&symfony)
        .grid(&arguments)
        .exits(2)
        .prints("found no laravel project");
    init(&symfony, &["FILL-IN"]);
}

#[test]
fn a_hook_that_needs_the_database_is_a_task() {
    for (scripts, expected) in [
        (
            r#"{"post-install-cmd": ["@php artisan view:clear", "@php artisan cache:clear"]}"#,
            "to do  composer.json runs artisan's cache:clear during the build",
        ),
        (
            r#"{"post-autoload-dump": "php artisan migrate --force"}"#,
            "to do  composer.json runs artisan's migrate during the build",
        ),
        (
            r#"{"post-autoload-dump": "@php artisan package:discover", "setup": "@php artisan migrate"}"#,
            "!to do",
        ),
    ] {
        let manifest =
            format!(r#"{{"require": {{"laravel/framework": "^12"}}, "scripts": {scripts}}}"#);
        laravel(&[("composer.json", &manifest)], &[expected]);
    }
}

#[test]
fn files_outside_the_kept_directories_are_a_task() {
    for (file, expected) in [
        (
            (
                "app/Upload.php",
                "<?php $file->move(public_path('images/' . $id), $name);",
            ),
            "to do  the code seems to move uploads to public/images/:",
        ),
        (
            (
                "config/filesystems.php",
                "<?php return ['disks' => ['a' => ['root' => storage_path() . '/files']]];",
            ),
            "to do  the directory of a disk in config/filesystems.php was not found",
        ),
        (
            (
                "composer.json",
                r#"{"require": {"laravel/framework": "^12", "statamic/cms": "^5"}}"#,
            ),
            "to do  Statamic's control panel",
        ),
    ] {
        laravel(&[file], &[expected]);
    }
}

#[test]
fn a_database_among_the_uploads_gets_the_note_on_overlap() {
    let bench = init(&[super::NODE], &["overlap = true"]);
    let keys = "persist = [\"storage/app/\"]\nenv.FILE = \"storage/app/shop.db\"\nrun.web";
    bench.edit("run.web", keys);
    bench
        .grid(&["check"])
        .exits(0)
        .prints("may corrupt a database");
}

#[test]
fn an_image_overrides_its_copy_of_the_example() {
    let image = "FROM php\nWORKDIR /app\nCOPY . .\nRUN cp .env.example .env";
    laravel(
        &[("Dockerfile", image)],
        &[
            r#"env.APP_DEBUG = "false""#,
            r#"env.APP_ENV = "production""#,
            r#"env.DB_DATABASE = "/app/data/"#,
            "\"/app/data/\"",
            "!env.DB_URL",
            "!caches Laravel's",
        ],
    );
    laravel(
        &[
            (
                "Dockerfile",
                &format!("{image} && \\\n php artisan config:cache"),
            ),
            (".env.example", "DB_CONNECTION=pgsql"),
        ],
        &[
            r#"env.APP_DEBUG = "false""#,
            "env.DB_HOST = \"{{ bindings.db.host }}\"",
            "to do  the Dockerfile caches Laravel's",
        ],
    );
}

#[test]
fn the_scheduler_releases_the_locks_of_killed_tasks() {
    let expected = ["\"php artisan schedule:clear-cache; exec "];
    laravel(&[], &expected);
    laravel(
        &[("Procfile", "clock: php artisan schedule:work")],
        &expected,
    );
}

#[test]
fn the_cache_may_flush_only_a_database_without_jobs_and_sessions() {
    let separate = DATABASES.replace(
        "'redis' => [",
        "'redis' => ['cache' => ['database' => env('REDIS_CACHE_DB', '1')], ",
    );
    let store = |name| format!("<?php ['connection' => '{name}', 'lock_connection' => 'default'];");
    let (allowed, refused) = (
        ["commands = [\"flushdb\"] }", "!to do"],
        ["![\"flushdb\"] }", "so it cannot be flushed"],
    );
    for (databases, connection, other, expected) in [
        (
            separate.as_str(),
            "cache",
            "QUEUE_CONNECTION=redis",
            allowed,
        ),
        (DATABASES, "default", "", allowed),
        (&separate, "default", "QUEUE_CONNECTION=redis", refused),
        (DATABASES, "cache", "SESSION_DRIVER=redis", refused),
    ] {
        let example = format!("CACHE_STORE=redis\n{other}");
        laravel(
            &[
                ("config/database.php", databases),
                ("config/cache.php", &store(connection)),
                (".env.example", &example),
            ],
            &expected,
        );
    }
}

#[test]
fn all_of_storage_is_kept_and_each_version_compiles_its_own_views() {
    laravel(
        &[],
        &[
            "\"storage/\"]",
            "env.VIEW_COMPILED_PATH = \"bootstrap/cache/views\"",
        ],
    );
    laravel(
        &[(
            "config/view.php",
            "<?php ['compiled' => storage_path('framework/views')];",
        )],
        &["to do  versions would share their compiled views"],
    );
}

#[test]
fn a_quoted_value_keeps_its_escaped_characters() {
    for (written, value) in [
        (r#""The \"Best\" Shop" # name"#, r#"The "Best" Shop"#),
        (r#""A\\B""#, r"A\B"),
        (r#"'A\ "B"'"#, r#"A\ "B""#),
    ] {
        let bench = init(
            &starter(&[(".env.example", &format!("APP_NAME={written}"))]),
            &[],
        );
        let mesh: toml::Table = bench.read("mesh.toml").parse().unwrap();
        assert_eq!(
            mesh["services"]["app"]["env"]["APP_NAME"].as_str(),
            Some(value)
        );
    }
}
