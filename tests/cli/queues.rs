//! The declaration of job queues in Redis. The bed `queues` covers their data.

use crate::support::Bench;

const SHARED: &str = "may discard the other's jobs";

fn declare() -> Bench {
    let bench = Bench::bare();
    for file in ["shop/tasks.py", "blog/tasks.py", "common.py"] {
        bench.file(file, file);
    }
    bench.file(
        "mesh.toml",
        r#"
[mesh]
name = "prod"
[nodes.box]
[nodes.spare]
[services.queue]
nodes = ["box"]
packages = ["redis-server"]
provides = { kind = "redis", host = "127.0.0.1" }
[services.shop]
node = "box"
files = [{ path = "app", source = "shop/" }, { path = "common.py", source = "common.py" }]
consumes.queue = { client = "celery" }
[services.blog]
node = "box"
files = [{ path = "app", source = "blog/" }, { path = "common.py", source = "common.py" }]
consumes.queue = { client = 'celery' }
"#,
    );
    bench
}

#[test]
fn different_code_in_one_queue_is_refused() {
    declare().grid(&["plan"]).exits(4).prints(SHARED);
    for (old, new, is_shared) in [
        ("'celery'", "'celery', database = 0", true),
        ("'celery'", "'celery', database = 1", false),
        ("'celery'", "'celery', prefix = 'blog:'", false),
        ("'celery'", "'rq'", false),
        ("blog/", "shop/", false),
        ("host =", "shared = true, host =", false),
    ] {
        let bench = declare();
        bench.edit(old, new);
        let output = bench
            .grid(&["check"])
            .exits(if is_shared { 3 } else { 0 })
            .all();
        assert_eq!(output.contains(SHARED), is_shared, "{new}: {output}");
    }
}

#[test]
fn a_job_queue_has_data_by_default() {
    for (old, new, has_data) in [
        ("host =", "host =", true),
        ("host =", "data = false, host =", false),
        ("host =", "replicas = true, host =", false),
        ("packages =", "renamed_from = 'redis'\npackages =", false),
        ("packages =", "persist = ['state/']\npackages =", false),
        ("celery", "redis-py", false),
    ] {
        let bench = declare();
        bench.file("mesh.toml", &bench.read("mesh.toml").replace(old, new));
        bench.grid(&["compose", "box", "--out", "out"]).exits(0);
        let script = bench.read("out/commands/queue/load");
        assert!(!script.is_empty());
        assert_eq!(script.contains("appendfsync always"), has_data, "{new}");
    }
}

#[test]
fn invalid_settings_are_reported() {
    for (old, new, message) in [
        ("'celery'", "'celery', database = 16", "from 0 to 15"),
        ("'celery'", "'celery', database = -1", "from 0 to 15"),
        ("'celery'", "'celery', origin = 'shop'", "origin"),
        ("host =", "replicas = true, host =", "with `replicas`"),
        (
            "host =",
            "persist = false, host =",
            "with `persist = false`",
        ),
        ("[\"box\"]", "['box', 'spare']", "with several machines"),
        ("redis-server", "redis-tools", "a server from `packages`"),
    ] {
        let bench = declare();
        bench.edit("host =", "data = true, host =");
        bench.edit(old, new);
        let result = bench.grid(&["check"]);
        assert_ne!(result.code(), 0, "{new}");
        result.prints(message);
    }
}

#[test]
fn an_edit_that_hides_keys_gets_a_warning() {
    let bench = crate::support::one_service(
        "consumes.queue = { database = 3, test_login = false }\n[services.queue]\nnode = 'm'\n\
         provides = { kind = 'redis', host = '127.0.0.1', port = 1, via = ['true'] }",
    );
    bench.grid(&["push", "--all"]).exits(0);
    let deployed = bench.read("mesh.toml");
    for (old, new, message) in [
        ("database = 3", "database = 4", "`database = 3` in"),
        ("database = 3", "database = 3, prefix = 'x:'", ":app:\"` in"),
        (".queue", ".jobs", "stay behind in queue"),
    ] {
        bench.file("mesh.toml", &deployed.replace(old, new));
        bench.grid(&["plan"]).prints(message);
    }
    let renamed = "[services.worker]\nrenamed_from = 'app'";
    bench.file("mesh.toml", &deployed.replace("[services.app]", renamed));
    let output = bench.grid(&["plan"]).all();
    assert!(!output.contains("stay behind"), "{output}");
}

#[test]
fn a_refused_queue_stops_neither_a_new_account_nor_a_rollback() {
    let bench = crate::support::one_service(
        "consumes.queue = { client = 'rq', database = 1, test_login = false }\n\
         files = [{ path = 'version', content = 'v1' }]\n\
         [services.blog]\nnode = 'm'\nconsumes.queue = { client = 'rq', test_login = false }\n\
         [services.queue]\nnode = 'm'\n\
         provides = { kind = 'redis', host = '127.0.0.1', port = 1, via = ['true'] }",
    );
    let read = |path: &str| bench.read(&format!("m/current/services/app/{path}"));
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("'v1'", "'v2'");
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("database = 1, ", "");
    let leaked = read("bindings/queue/password");
    bench
        .grid(&["rotate", "queue/app", "--cut", "--yes"])
        .exits(0);
    bench.grid(&["push", "--keep-versions"]).exits(0);
    assert_ne!(read("bindings/queue/password"), leaked);
    bench.grid(&["rollback", "app"]).exits(0);
    bench.grid(&["push", "--all"]).exits(4).prints(SHARED);
    assert_eq!(
        [read("version"), read("bindings/queue/database")],
        ["v1", "1"]
    );
}

#[test]
fn a_consumer_returns_to_its_shared_queue_after_a_revocation() {
    let bench = crate::support::one_service(
        "consumes.queue = { client = 'rq', test_login = false }\nfiles = [{ path = 'version', content = 'v1' }]\n\
         [services.blog]\nnode = 'm'\nconsumes.queue = { client = 'rq', test_login = false }\n\
         [services.queue]\nnode = 'm'\n\
         provides = { kind = 'redis', host = '127.0.0.1', port = 1, via = ['true'], shared = true }",
    );
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit(", shared = true", "");
    bench.grid(&["revoke", "queue/app", "--yes"]).exits(0);
    bench.grid(&["push", "--keep-versions"]).exits(0);
    bench.grid(&["issue", "queue/app"]).exits(0);
    bench.edit("'v1'", "'v2'");
    bench.grid(&["push", "--all"]).exits(4).prints(SHARED);
    assert_eq!(bench.read("m/current/services/app/version"), "v2");
}

#[test]
fn a_revocation_lets_no_consumer_into_another_queue() {
    let bench = crate::support::one_service(
        "consumes.queue = { client = 'rq', test_login = false, database = 1 }\n\
         files = [{ path = 'version', content = 'v1' }]\n\
         [services.blog]\nnode = 'm'\nconsumes.queue = { client = 'rq', test_login = false, database = 2 }\n\
         [services.queue]\nnode = 'm'\nprovides = { kind = 'redis', host = '127.0.0.1', port = 1, via = ['true'] }",
    );
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("database = 1", "database = 2 ");
    bench.grid(&["revoke", "queue/app", "--yes"]).exits(0);
    bench.grid(&["push", "--keep-versions"]).exits(0);
    bench.grid(&["issue", "queue/app"]).exits(0);
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("app is refused");
    let uri = bench.read("m/current/services/app/bindings/queue/uri");
    assert!(uri.ends_with("/1"), "{uri}");
    bench.edit("database = 2  ", "database = 3 ");
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(bench.read("m/current/services/app/version"), "v1");
}

#[test]
fn a_revoked_consumer_keeps_its_queue() {
    // The name of the newcomer sorts before that of the queue's owner.
    let bench = crate::support::one_service(
        "consumes.queue = { client = 'rq', test_login = false, database = 2 }\n\
         files = [{ path = 'version', content = 'v1' }]\n\
         [services.web]\nnode = 'm'\nconsumes.queue = { client = 'rq', test_login = false, database = 1 }\n\
         [services.queue]\nnode = 'm'\nprovides = { kind = 'redis', host = '127.0.0.1', port = 1, via = ['true'] }",
    );
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["revoke", "queue/web", "--yes"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("database = 2", "database = 1");
    for is_issued in [false, true] {
        if is_issued {
            bench.grid(&["issue", "queue/web"]).exits(0);
        }
        let push = bench.grid(&["push", "--all"]).exits(4);
        push.prints("app is refused");
        assert_eq!(bench.path("m/current/services/web").exists(), is_issued);
        let uri = bench.read("m/current/services/app/bindings/queue/uri");
        assert!(uri.contains("/2"), "{uri}");
    }
}

#[test]
fn a_failed_load_runs_apply_only_if_nothing_listens() {
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    let bench = crate::support::one_service("");
    let started = bench.path("started");
    bench.edit(
        "[services.app]",
        &format!(
            "[services.queue]\nnode = 'm'\napply = ['touch', {started:?}]\n\
             provides = {{ kind = 'redis', host = '127.0.0.1', port = {port}, via = ['sh', '-c', 'test -e \"$0\"', {started:?}] }}\n\
             [services.app]\nconsumes.queue.test_login = false"
        ),
    );
    bench.grid(&["push", "--all"]).exits(0);
    std::fs::remove_file(&started).unwrap();
    bench.grid(&["rotate", "queue/app"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(4);
    assert!(!started.exists());
    drop(server);
    bench
        .grid(&["push", "--behind"])
        .exits(0)
        .prints("found no server");
}
