//! Declarations with which a consumer could never log in, and other mistakes that `grid check` explains.

use crate::support::{Bench, one_service};

fn with_database(keys: &str, consumes: &str) -> Bench {
    Bench::new(&format!(
        "[mesh]\nname = 'shop'\n[secrets.admin]\ngenerate = 32\n[nodes.m]\naddress = '192.0.2.1'\n\
         [services.db]\nnode = 'm'\n{keys}\n[services.app]\nnode = 'm'\nconsumes.db = {{ {consumes} }}\n"
    ))
}

#[test]
fn a_password_without_its_user_name_is_reported() {
    for kind in ["redis", "postgresql", "mysql"] {
        let bench = with_database(
            &format!("provides.kind = '{kind}'"),
            "env.PASSWORD = 'password'",
        );
        bench
            .grid(&["check"])
            .exits(0)
            .prints("map a variable to \"username\" in `consumes.db.env`");
        bench.edit("env.PASSWORD", "env.LOGIN = 'username', env.PASSWORD");
        assert!(!bench.grid(&["check"]).all().contains("cannot log in"));
    }
}

#[test]
fn a_delivered_configuration_that_leaves_the_server_closed_is_reported() {
    let keys = "packages = ['mariadb-server']\nprovides.kind = 'mysql'\nfiles = [{ path = '/etc/mysql/conf.d/own.cnf', content = 'SETTING' }]";
    with_database(keys, "")
        .grid(&["check"])
        .exits(0)
        .prints("add `listen = true`");
    for keys in [
        keys.replace("SETTING", "bind_address = *"),
        format!("{keys}\nlisten = true"),
        format!("{keys}\nlisten = false"),
    ] {
        assert!(
            !with_database(&keys, "")
                .grid(&["check"])
                .exits(0)
                .all()
                .contains("listen = true")
        );
    }
}

#[test]
fn an_admin_password_is_generated_only_where_grid_sets_it() {
    let generated = "provides = { kind = 'redis', admin = { user = 'default', secret = 'admin' } }";
    for provides in [generated, "provides.kind = 'redis'"] {
        with_database(&format!("packages = ['redis-server']\n{provides}"), "")
            .grid(&["plan"])
            .exits(0);
    }
    for keys in [generated, &generated.replace("redis", "postgresql")] {
        assert!(
            with_database(keys, "")
                .grid(&["check"])
                .all()
                .contains("grid does not set this server's password")
        );
    }
}

#[test]
fn removing_an_entry_that_the_base_lacks_is_refused() {
    let bench = one_service("[nodes.web1]");
    for (overlay, message) in [
        ("[nodes]\nweb2 = false", "did you mean web1?"),
        ("services.worker = false", "has no `services.worker`"),
    ] {
        bench.file("env/staging.toml", overlay);
        let seen = bench
            .grid(&["--env", "staging", "check"])
            .prints(message)
            .prints("env/staging.toml:");
        assert_ne!(seen.code(), 0);
    }
}

#[test]
fn a_name_without_its_parent_gets_a_suggestion() {
    for (name, meant) in [("port", "vars.port"), ("address", "node.address")] {
        let bench = one_service(&format!(
            "env.VALUE = '{{{{ {name} }}}}'\n[vars]\nport = 80"
        ));
        bench
            .grid(&["check"])
            .prints(&format!("did you mean `{meant}`?"));
    }
}

#[test]
fn a_loopback_provider_is_named_if_its_consumer_has_another_machine() {
    const WARNING: &str = "app on web2 cannot reach db on another machine at 127.0.0.1";
    let bench = Bench::bare();
    bench.file(
        "mesh.toml",
        "mesh.name = 'shop'\n[nodes.box]\n[nodes.web2]\n\
         [services.db]\nnode = 'box'\nprovides = { kind = 'mysql', host = '127.0.0.1' }\n\
         [services.app]\nnodes = ['box', 'web2']\nconsumes = ['db']\n",
    );
    for command in ["check", "plan"] {
        bench.grid(&[command]).exits(0).prints(WARNING);
    }
    bench.edit(", 'web2']", "]");
    let output = bench.grid(&["check"]).exits(0).all();
    assert!(!output.contains("cannot reach"), "{output}");
}
