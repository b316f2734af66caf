//! Servers that no fence protects, and the connections to them.

use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use crate::support::delivery::sshd::free_port;
use crate::support::site::until;
use crate::support::{Bench, Seen, one_service};

const PASSWORD: &str = "admin-password";
const REMEDY: &str = "`mesh.name = \"shop-staging\"`";

struct Redis {
    process: Child,
    port: u16,
}

impl Redis {
    fn start() -> Self {
        let port = free_port();
        let process = Command::new("redis-server")
            .args(["--bind", "127.0.0.1", "--port", &port.to_string()])
            .args(["--save", "", "--requirepass", PASSWORD])
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        let redis = Self { process, port };
        until("Redis listens", || {
            TcpStream::connect(("127.0.0.1", port)).ok()
        });
        redis
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn staging(bench: &Bench, arguments: &[&str]) -> Seen {
    bench.grid(&[&["--env", "staging"], arguments].concat())
}

fn logs_in(bench: &Bench, root: &str) -> bool {
    let uri = bench.read(&format!("{root}/current/services/app/bindings/db/uri"));
    let output = bench
        .around("redis-cli")
        .args(["-u", &uri, "ping"])
        .output();
    !uri.is_empty() && output.unwrap().stdout == b"PONG\n"
}

#[test]
fn staging_does_not_replace_the_password_of_production() {
    require!("root", "redis-server");
    let redis = Redis::start();
    let bench = one_service(&format!(
        "consumes = ['db']\n[services.page]\nnode = 'm'\nenv.A = 'a'\n[secrets]\nadmin.stored = true\n\
         [services.db]\nnode = 'm'\nprovides = {{ kind = 'redis', host = '127.0.0.1', port = {}, persist = false, \
         admin = {{ user = 'default', secret = 'admin' }} }}",
        redis.port
    ));
    bench.file("env/staging.toml", "nodes.m.root = 's'");
    for environment in [&[][..], &["--env", "staging"]] {
        let arguments = [environment, &["secret", "set", "admin"]].concat();
        bench.grid_reading(PASSWORD.as_bytes(), &arguments).exits(0);
    }
    bench.grid(&["push", "--all"]).exits(0);
    staging(&bench, &["push", "--all"]).exits(4).prints(REMEDY);
    assert!(logs_in(&bench, "m"));

    // The remedy is no rename, because nothing was deployed under the inherited name.
    let own = "mesh.name = 'shop-staging'\nnodes.m.root = 's'\nservices.db.provides.shared = true";
    bench.file("env/staging.toml", own);
    staging(&bench, &["push", "--all"]).exits(0);
    assert!(logs_in(&bench, "m") && logs_in(&bench, "s"));
}

/// A provider whose loads leave the file `loaded`.
fn with_provider(host: &str) -> Bench {
    let bench = one_service("env.A = 'first'");
    let loaded = bench.path("loaded");
    let provider = format!(
        "[services.db]\nnode = 'm'\nprovides = {{ kind = 'custom', host = '{host}', port = 1, template = 'list', \
         load = ['touch', {loaded:?}], check = ['true'] }}\n"
    );
    bench.file("mesh.toml", &(bench.read("mesh.toml") + &provider));
    bench.file(
        "list",
        "{% for a in accounts %}{{ a.username }}{% endfor %}",
    );
    bench.file("env/staging.toml", "nodes.m.root = 's'");
    bench
}

#[test]
fn a_server_that_is_added_later_waits_while_the_rest_is_delivered() {
    let bench = with_provider("db.invalid");
    bench.file(
        "env/staging.toml",
        "nodes.m.root = 's'\nservices.db = false",
    );
    staging(&bench, &["push", "m"]).exits(0);
    bench.file("env/staging.toml", "nodes.m.root = 's'");
    bench.edit("first", "second");
    staging(&bench, &["push", "m"]).exits(4).prints(REMEDY);
    assert!(
        bench
            .read("s/current/services/app/app.env")
            .contains("second")
    );
    staging(&bench, &["rollback", "app", "--yes"]).exits(0);
    assert!(!bench.path("loaded").exists());

    bench.file("env/staging.toml", "nodes.m.root = 's'\nmesh.name = 'shop'");
    staging(&bench, &["push", "m"]).exits(0);
    assert!(bench.path("loaded").exists());
    // An environment that has loaded its server needs no name.
    bench.file("env/staging.toml", "nodes.m.root = 's'");
    staging(&bench, &["push", "m"]).exits(0);
}

#[test]
fn a_server_on_a_machine_of_the_environment_needs_no_name_until_it_leaves() {
    let bench = with_provider("127.0.0.1");
    staging(&bench, &["push", "m"]).exits(0);
    std::fs::remove_file(bench.path("loaded")).unwrap();
    bench.edit("127.0.0.1", "db.invalid");
    staging(&bench, &["push", "m"]).exits(4).prints(REMEDY);
    assert!(!bench.path("loaded").exists());
}

#[test]
fn a_first_load_through_a_client_is_refused() {
    let bench = one_service(
        "provides = { kind = 'postgresql', client = ['false'] }\n[defaults]\nfirewall = true",
    );
    bench.file("env/staging.toml", "nodes.m.root = 's'");
    staging(&bench, &["plan"]).prints(REMEDY);
    let planned = staging(&bench, &["plan"]).all();
    assert!(!planned.contains("grid-firewall"), "{planned}");
}

#[test]
fn a_recovery_does_not_load_an_inherited_server() {
    let bench = one_service(
        "env.A = 'a'\n[secrets.admin]\ncommand = ['echo', 'password']\n[services.db]\nnode = 'm'\n\
         provides = { kind = 'postgresql', host = 'db.invalid', tls = false, admin = { user = 'grid', secret = 'admin' }, \
         client = ['sh', '-c', 'touch LOADED; exit 1'] }",
    );
    bench.edit("LOADED", &bench.path("loaded").to_string_lossy());
    bench.file(
        "env/staging.toml",
        "nodes.m.root = 's'\nservices.db = false",
    );
    staging(&bench, &["push", "--all"]).exits(0);
    staging(&bench, &["backup", "--all", "safe"]).exits(0);
    bench.file("env/staging.toml", "nodes.m.root = 's'");
    staging(&bench, &["restore", "--all", "safe", "--yes"]).exits(0);
    assert!(!bench.path("loaded").exists());
}

#[test]
fn the_check_fails_only_if_the_server_is_inherited() {
    let bench = one_service(
        "provides = { kind = 'postgresql', host = 'db.invalid', tls = false, admin = { user = 'grid', secret = 'admin' } }\n[secrets.admin]\ncommand = ['echo', 'password']",
    );
    bench.file("env/staging.toml", "nodes.m.root = 's'");
    staging(&bench, &["check"]).exits(3).prints(REMEDY);
    staging(&bench, &["secret", "list"]).exits(0);
    for separate in [
        "mesh.name = 'staging'",
        "services.app.provides.host = 'other.invalid'",
    ] {
        bench.file("env/staging.toml", separate);
        staging(&bench, &["check"]).exits(0);
    }
}

#[test]
fn a_connection_to_a_managed_database_waits_until_tls_is_stated() {
    const REFUSAL: &str = "would travel in clear to cache.invalid";
    require!("root", "redis-server");
    let redis = Redis::start();
    let bench = one_service(&format!(
        "consumes.db.test_login = false\nenv.A = 'first'\n[secrets]\nadmin.stored = true\n[services.db]\nnode = 'm'\n\
         provides = {{ kind = 'redis', host = 'cache.invalid', port = {}, persist = false, \
         admin = {{ user = 'default', secret = 'admin', host = '127.0.0.1' }} }}\n",
        redis.port
    ));
    let push = || bench.grid(&["push", "--all"]);
    bench
        .grid_reading(PASSWORD.as_bytes(), &["secret", "set", "admin"])
        .exits(0);
    bench.grid(&["check"]).exits(3).prints(REFUSAL);
    push()
        .exits(4)
        .prints("`provides.tls = false` to accept that");
    assert!(!bench.path("m/current/services/app").exists());
    bench.edit("persist = false", "tls = false, persist = false");
    push().exits(0);

    // As after an upgrade, the connection is deployed without the key.
    bench.edit("tls = false, ", "");
    bench.edit("'first'", "'second'");
    let report = "[services.report]\nnode = 'm'\nconsumes.db.test_login = false\n";
    bench.file("mesh.toml", &(bench.read("mesh.toml") + report));
    push()
        .exits(4)
        .prints("of db travel in clear")
        .prints("report is refused");
    assert!(
        bench
            .read("m/current/services/app/app.env")
            .contains("second")
    );
    assert!(!bench.path("m/current/services/report").exists());
    bench.grid(&["rollback", "app", "--yes"]).exits(0);

    bench.edit("cache.invalid", "other.invalid");
    bench
        .grid(&["push", "--keep-versions", "--network"])
        .exits(4)
        .prints("db is refused");
    assert_eq!(
        bench.read("m/current/services/app/bindings/db/host"),
        "cache.invalid"
    );
}

#[test]
fn a_private_address_a_plain_name_and_an_own_server_need_no_tls() {
    for (host, keys) in [
        ("10.0.0.5", ""),
        ("db", ""),
        ("db.example", "packages = ['postgresql']"),
    ] {
        let provides = format!("{keys}\nprovides = {{ kind = 'postgresql', host = '{host}' }}");
        one_service(&provides).grid(&["check"]).exits(0);
    }
    let public = one_service("provides = { kind = 'mysql', host = '198.51.100.7' }");
    public
        .grid(&["check"])
        .exits(3)
        .prints("provides.tls = true");
}

#[test]
fn a_change_of_consumes_that_would_rename_a_variable_waits_for_the_printed_options() {
    require!("root", "redis-server");
    let servers = [Redis::start(), Redis::start()];
    let mut declaration =
        "consumes.main = {}\nenv.A = 'a'\n[secrets]\nadmin.stored = true\n".to_owned();
    for (name, redis) in ["main", "second"].iter().zip(&servers) {
        declaration += &format!(
            "[services.{name}]\nnode = 'm'\nprovides = {{ kind = 'redis', host = '127.0.0.1', port = {}, \
             persist = false, admin = {{ user = 'default', secret = 'admin' }} }}\n",
            redis.port
        );
    }
    let bench = one_service(&declaration);
    bench
        .grid_reading(PASSWORD.as_bytes(), &["secret", "set", "admin"])
        .exits(0);
    let variables = || bench.read("m/current/services/app/app.env");
    let follow_advice = |provider: &str| {
        let before = variables();
        let output = bench.grid(&["push", "--all"]).exits(4).all();
        assert_eq!(variables(), before);
        let (start, _) = output.split_once(&format!("` for {provider} in")).unwrap();
        let (_, option) = start.rsplit_once('`').unwrap();
        bench.edit(
            &format!("consumes.{provider} = {{}}"),
            &format!("consumes.{provider} = {{ {option} }}"),
        );
        bench.grid(&["push", "--all"]).exits(0);
        option.to_owned()
    };
    bench.grid(&["push", "--all"]).exits(0);
    let first = variables();

    bench.edit(
        "consumes.main = {}",
        "consumes.main = {}\nconsumes.second = {}",
    );
    bench.grid(&["plan"]).prints("REDIS_URL to MAIN_REDIS_URL");
    let option = follow_advice("second");
    assert!(
        first
            .lines()
            .all(|line| variables().lines().any(|other| other == line))
    );
    assert!(variables().contains("SECOND_REDIS_URL="));

    // The operator renames the variables, and then the other provider leaves.
    bench.edit("consumes.main = {}", "consumes.main.env.OLD_URL = 'uri'");
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("consumes.main.env.OLD_URL = 'uri'", "consumes.main = {}");
    bench.edit(&option, "");
    bench.edit("consumes.second = {  }", "consumes.second = {}");
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("consumes.second = {}", "");
    follow_advice("main");
    assert!(variables().contains("MAIN_REDIS_URL=") && !variables().contains("SECOND"));

    bench.edit(
        "consumes.main = {",
        "consumes.second = {}\nconsumes.main = {}\n#",
    );
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit(
        "consumes.second = {}\nconsumes.main = {}",
        "consumes.main.env.REDIS_URL = 'uri'",
    );
    bench.grid(&["push", "--all"]).exits(0);
    assert!(
        !variables().contains("MAIN"),
        "a stated name was not accepted"
    );
}

/// `app` consumes the managed Redis `db`.
fn with_redis(redis: &Redis, keys: &str) -> Bench {
    let bench = one_service(&format!(
        "consumes = ['db']\n{keys}\n[secrets]\nadmin.command = ['echo', '{PASSWORD}']\n[services.db]\nnode = 'm'\n\
         provides = {{ kind = 'redis', host = '127.0.0.1', port = {}, persist = false, \
         admin = {{ user = 'default', secret = 'admin' }} }}\n",
        redis.port
    ));
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

#[test]
fn a_fenced_push_does_not_count_as_a_load() {
    require!("root", "redis-server");
    let redis = Redis::start();
    let bench = with_redis(&redis, "");
    std::fs::remove_dir_all(bench.path(".grid")).unwrap();
    bench.grid(&["push", "--all"]).exits(8);
    bench.edit("root = \"m\"", "root = 'test'");
    for _ in 0..2 {
        let push = bench.grid(&["push", "--all"]);
        push.exits(4).prints("this store has never loaded");
        assert!(logs_in(&bench, "m"));
    }
}

#[test]
fn a_new_service_with_a_former_name_does_not_get_the_inherited_prefix() {
    require!("root", "redis-server");
    let redis = Redis::start();
    let bench = with_redis(&redis, "");
    let prefix = |name: &str| bench.read(&format!("m/current/services/{name}/bindings/db/prefix"));
    let inherited = prefix("app");
    bench.edit("[services.app]", "[services.shop]\nrenamed_from = 'app'");
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("renamed_from = 'app'", "");
    let output = bench.grid(&["push", "--all"]).exits(0).all();
    assert!(!output.contains("stay behind"), "{output}");

    let new = "[services.app]\nnode = 'm'\nconsumes.db = {}\n";
    bench.file("mesh.toml", &(bench.read("mesh.toml") + new));
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("set `prefix` in `consumes.db` of app");
    bench.edit("consumes.db = {}", "consumes.db.prefix = 'new:'");
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(
        [prefix("shop"), prefix("app")],
        [inherited, "new:".to_owned()]
    );
}
