//! Declarations, bindings and grant lists of the database kinds. `tests/beds/databases/databases.sh` tests them on real servers.

use crate::support::Bench;

/// A provider `db` and a consumer `shop`. `via` skips the provider's scripts.
fn mesh(provides: &str, options: &str) -> Bench {
    Bench::new(&format!(
        r#"[mesh]
name = "prod"
[secrets.admin]
command = ["echo", "planted password"]
[nodes.atlas]
courier = "local"
root = "machines/atlas"
[services.db]
node = "atlas"
provides = {{ host = "::1", via = ["true"], {provides} }}
[services.shop]
node = "atlas"
consumes = {{ db = {{ {options} }} }}
"#
    ))
}

fn delivered(bench: &Bench, path: &str) -> String {
    bench.read(&format!("machines/atlas/current/services/{path}"))
}

const ADMIN: &str = "kind = 'postgresql', admin = { user = 'operator', secret = 'admin' }";

#[test]
fn the_environment_file_has_default_or_declared_variables() {
    for (provides, options, expected) in [
        (
            "kind = 'postgresql'",
            "",
            "DATABASE_URL=postgresql://@[::1]:5432/shop\n",
        ),
        (
            "kind = 'mysql', tls = true",
            "database = 'A_b'",
            "DATABASE_URL=mysql://@[::1]:3306/A_b?ssl-mode=VERIFY_IDENTITY\n",
        ),
        (
            "kind = 'redis', tls = true",
            "",
            "REDIS_PREFIX=prod:shop:\nREDIS_URL=rediss://@[::1]:6379\n",
        ),
        (
            "kind = 'postgresql', tls = true",
            "env = { ORDERS = 'uri', PGHOST = 'host' }",
            "ORDERS=postgresql://@[::1]:5432/shop?sslmode=verify-full\nPGHOST=::1\n",
        ),
        (
            "kind = 'rabbitmq', tls = true",
            "env = { BUS = 'uri' }",
            "BUS=amqps://@[::1]:5671/shop\n",
        ),
    ] {
        let bench = mesh(provides, options);
        bench.grid(&["push", "--all"]).exits(0);
        let password = delivered(&bench, "shop/bindings/db/password");
        assert_eq!(
            delivered(&bench, "shop/shop.env").replace('"', ""),
            expected.replace('@', &format!("prod.shop.1:{password}@"))
        );
    }
}

#[test]
fn check_rejects_invalid_settings_and_options() {
    let long = format!("database = '{}'", "x".repeat(64));
    for (provides, options, expected) in [
        ("kind = 'postgresql'", long.as_str(), "1 to 63"),
        ("kind = 'mysql'", "database = 'a`b'", "a database name must"),
        (
            "kind = 'mysql'",
            "database = '_grid'",
            "a database name must",
        ),
        ("kind = 'mysql'", "access = 'all'", "write"),
        (
            "kind = 'postgresql'",
            "client = 'django', query.sslmode = 'required'",
            "`sslmode` must be one of",
        ),
        (
            "kind = 'mysql'",
            "env = { URL = 'url' }",
            "URL must name one of the binding entries",
        ),
        ("kind = 'mysql'", "client = 'asyncpg'", "node-mysql2"),
        ("kind = 'postgresql'", "client = 'celery'", "node-postgres"),
        (
            "kind = 'mysql'",
            "extensions = ['citext']",
            "only PostgreSQL",
        ),
        (
            "kind = 'postgresql'",
            "extensions = ['a;b']",
            "an extension name must",
        ),
        ("kind = 'mysql'", "scheme = 'mysql2://'", "a scheme must"),
        (
            "kind = 'redis'",
            "query = { 'a&b' = 1 }",
            "a query parameter name must",
        ),
        ("kind = 'redis'", "access = 'backup'", "write"),
        ("kind = 'mysql', replicas = ['::1']", "", "a replica must"),
        ("kind = 'mysql', replicas = ['a:0']", "", "a replica must"),
        (
            "kind = 'postgresql', replicas = ['-h']",
            "",
            "a replica must",
        ),
        ("kind = 'redis'", "prefix = 'a*'", "a key prefix must"),
        (
            "kind = 'redis'",
            "commands = ['get nopass']",
            "a command must",
        ),
        (
            "kind = 'redis', admin = { user = 'a', secret = 'planted' }",
            "",
            "not declared in `[secrets]`",
        ),
    ] {
        let seen = mesh(provides, options).grid(&["check"]);
        let output = seen.all();
        assert_ne!(seen.code(), 0, "{output}");
        assert!(
            output.contains(expected) && !output.contains("planted"),
            "{output}"
        );
    }
}

#[test]
fn a_long_user_name_is_shortened_to_the_limit_of_the_server() {
    let bench = mesh("kind = 'mysql'", "");
    bench.edit("\"prod\"", "\"production-in-western-europe\"");
    bench.grid(&["push", "--all"]).exits(0);
    let name = "production-in-weste_0b0292952a.1";
    assert_eq!(delivered(&bench, "shop/bindings/db/username"), name);
    assert!(delivered(&bench, "db/grants.txt").contains(name));
}

#[test]
fn an_admin_password_must_be_one_line() {
    let bench = mesh(ADMIN, "");
    bench.edit("planted password", "planted\\npassword");
    let output = bench.grid(&["push", "--all"]).all();
    assert!(
        output.contains("must be one line") && !output.contains("planted"),
        "{output}"
    );
}

#[test]
fn a_previous_admin_password_is_not_shown() {
    let bench = mesh(ADMIN, "");
    bench.edit("[services.shop]\nnode = \"atlas\"", "[nodes.borealis]\ncourier = 'local'\nroot = 'machines/borealis'\n[services.shop]\nnode = 'borealis'");
    bench.grid(&["push", "--all"]).exits(0);
    assert!(delivered(&bench, "db/grants.txt").starts_with("planted password\n"));
    bench.edit("planted password", "planted successor");
    let output = bench.grid(&["diff", "atlas"]).all();
    assert!(
        output.contains("db/empty") && !output.contains("planted"),
        "{output}"
    );

    // The provider keeps its delivered files on atlas while its consumer uses it there.
    bench.edit("node = \"atlas\"", "node = 'borealis'");
    bench.edit("host = \"::1\", ", "");
    let out = bench.path("out");
    bench
        .grid(&["compose", "atlas", "--out", out.to_str().unwrap()])
        .exits(0);
    for path in ["out/commands/db/empty", "out/services/db/grants.txt"] {
        assert!(!bench.read(path).contains("planted"), "{path}");
    }
}

#[test]
fn a_missing_or_truncated_list_fails_before_the_client_runs() {
    for (filter, expected) in [
        ("true", "missing from standard input"),
        ("head -n 1", "to its end"),
    ] {
        let bench = mesh("kind = 'redis', client = ['false']", "");
        bench.edit(
            "[\"true\"]",
            &format!("['sh', '-c', '{filter} | \"$@\"', 'sh']"),
        );
        let output = bench.grid(&["push", "--all"]).exits(4).all();
        assert!(output.contains(expected), "{output}");
    }
}

#[test]
fn the_schema_lists_common_and_kind_options_in_one_object() {
    // Behind a `$ref`, `additionalProperties: false` would reject `wait`.
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/schemas/mesh.schema.json");
    let schema: serde_json::Value = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    let kinds = &schema["$defs"]["Consumes"]["anyOf"][1]["additionalProperties"]["anyOf"];
    for kind in kinds.as_array().unwrap() {
        assert!(
            kind["$ref"].is_null() && kind["properties"]["wait"].is_object(),
            "{kind}"
        );
    }
}

#[test]
fn the_client_scheme_and_query_select_the_url() {
    let key = rcgen::KeyPair::generate().unwrap();
    let ca = rcgen::CertificateParams::default()
        .self_signed(&key)
        .unwrap();
    for (provides, options, expected) in [
        (
            "kind = 'mysql'",
            "client = 'activerecord'",
            "mysql2://@[::1]:3306/shop",
        ),
        (
            "kind = 'postgresql', tls = true",
            "client = 'psql'",
            "postgresql://@[::1]:5432/shop?sslmode=verify-full&sslrootcert=/etc/ssl/certs/ca-certificates.crt",
        ),
        (
            "kind = 'postgresql', tls = true, ca = 'ca.pem'",
            "client = 'node-postgres'",
            "postgresql://@[::1]:5432/shop?sslmode=verify-full&sslrootcert=CA",
        ),
        (
            "kind = 'postgresql', tls = true, ca = 'ca.pem'",
            "scheme = 'postgresql+pg8000', query = { sslmode = '', root = '{ca}', app = 'a&b=c d', pool = 5 }",
            "postgresql+pg8000://@[::1]:5432/shop?app=a%26b%3Dc%20d&pool=5&root=CA",
        ),
        (
            "kind = 'redis', tls = true, ca = 'ca.pem'",
            "client = 'rq', query = { db = 2 }",
            "rediss://@[::1]:6379?ssl_cert_reqs=required&ssl_check_hostname=true&ssl_ca_certs=CA&db=2",
        ),
    ] {
        let bench = mesh(provides, options);
        bench.file("ca.pem", &ca.pem());
        bench.grid(&["push", "--all"]).exits(0);
        let password = delivered(&bench, "shop/bindings/db/password");
        let path = bench.path("machines/atlas/current/services/shop/bindings/db/certificates");
        assert_eq!(
            delivered(&bench, "shop/bindings/db/uri"),
            expected
                .replace("CA", path.to_str().unwrap())
                .replace('@', &format!("prod.shop.1:{password}@"))
        );
    }
}

#[test]
fn a_redis_client_adds_its_keys_and_check_names_them() {
    for (options, patterns, note) in [
        ("", "prod:shop:*", None),
        ("client = 'ioredis'", "prod:shop:*", None),
        (
            "client = 'rq'",
            "prod:shop:*,rq:*|prod:shop:*,rq:*",
            Some("the keys `rq:*` and the channels `rq:*`"),
        ),
        (
            "client = 'rq', prefix = ''",
            "*",
            Some("the channels `rq:*`"),
        ),
        (
            "client = 'celery', prefix = 'a:'",
            "a:*|*",
            Some("all channels"),
        ),
        (
            "client = 'sidekiq'",
            "prod:shop:*,[^p]*,p[^r]*,p,pr[^o]*,pr,pro[^d]*,pro,prod[^:]*,prod|prod:shop:*",
            Some("all keys that do not start with `prod:`"),
        ),
    ] {
        let bench = mesh("kind = 'redis'", options);
        let output = bench.grid(&["check"]).exits(0).all();
        match note {
            Some(note) => assert!(
                output.contains(&format!("gives shop access to {note} on db")),
                "{output}"
            ),
            None => assert!(!output.contains("access to"), "{output}"),
        }
        bench.grid(&["push", "--all"]).exits(0);
        let list = delivered(&bench, "db/grants.txt");
        assert_eq!(list.split(' ').nth(2), Some(patterns));
    }
}
