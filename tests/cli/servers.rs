//! The hazards of a rented server that need no machine of their own. The beds `server-upgrades` and `server-faults` have
//! the others.

use std::os::unix::fs::symlink;

use crate::support::{Bench, one_service};

const LIMIT: &str = "Let's Encrypt issues only";

/// Each of `domains` is a service of its own, on all `machines`.
fn check_sites(machines: usize, domains: &[String], web: &str) -> String {
    let mut text = "[mesh]\nname = 'shop'\n[nodes]\n".to_owned();
    for number in 0..machines {
        text += &format!("m{number}.tags = ['all-web']\n");
    }
    for (number, domain) in domains.iter().enumerate() {
        text += &format!(
            "[services.app{number}]\nnodes = ['@all-web']\nrun.web = ['server']\n\
             web = {{ domains = ['{domain}'], port = {}, {web} }}\n",
            8000 + number
        );
    }
    let bench = Bench::bare();
    bench.file("mesh.toml", &text);
    bench.grid(&["check"]).exits(0).all()
}

#[test]
fn more_than_five_balancers_get_a_warning_only_with_lets_encrypt() {
    let check = |machines, web: &str| check_sites(machines, &["shop.example".to_owned()], web);
    let email = "email = 'ops@shop.example'";
    let output = check(6, email);
    assert!(
        output.contains("each of the 6 balancers of app0 orders its own certificate"),
        "{output}"
    );
    for (machines, web) in [
        (5, email.to_owned()),
        (6, format!("{email}, on = ['m0', 'm1']")),
        (6, format!("{email}, acme = 'https://ca.example/dir'")),
        (6, "https = false".to_owned()),
    ] {
        assert!(!check(machines, &web).contains(LIMIT), "{web}");
    }
}

#[test]
fn more_than_fifty_orders_within_a_domain_get_a_warning() {
    let check = |count: usize, parent: &str| {
        let domains: Vec<_> = (0..count)
            .map(|number| format!("site{number}.{parent}"))
            .collect();
        check_sites(5, &domains, "email = 'ops@shop.example'")
    };
    assert!(check(11, "shop.example").contains("55 certificates within shop.example"));
    assert!(check(11, "shop.co.uk").contains("55 certificates within shop.co.uk"));
    assert!(!check(10, "shop.example").contains(LIMIT));
    assert!(!check(11, "co.uk").contains(LIMIT));
}

#[test]
fn the_firewall_closes_the_port_of_an_installed_loopback_server() {
    for (kind, packages, is_closed) in [
        ("mysql", "'mariadb-server'", true),
        ("postgresql", "'postgresql'", true),
        ("mysql", "", false),
    ] {
        let bench = Bench::bare();
        bench.file(
            "mesh.toml",
            &format!(
                "[mesh]\nname = 'shop'\n[nodes.box]\nfirewall = true\n[services.db]\nnode = 'box'\n\
                 packages = [{packages}]\nprovides = {{ kind = '{kind}', host = '127.0.0.1' }}\n"
            ),
        );
        let plan = bench.grid(&["plan"]).exits(0).all();
        assert_eq!(plan.contains("start grid-firewall"), is_closed, "{plan}");
        bench.edit("firewall = true", "");
        assert!(!bench.grid(&["check"]).exits(0).all().contains("ports open"));
    }
}

/// Stages the client of Ubuntu 22.04.
#[test]
fn a_redis_client_without_the_option_e_gets_the_hint_about_its_age() {
    let mut bench = one_service("provides = { kind = 'redis', host = '127.0.0.1' }");
    bench.add_program(
        "redis-cli",
        "echo \"Unrecognized option or bad number of args for: '-e'\" >&2; exit 1",
    );
    let push = bench.grid(&["push", "m"]).exits(4);
    push.prints("this redis-cli is older than 6.2, and grid needs Redis 7");
}

#[test]
fn a_build_gets_a_temporary_directory_on_disk_unless_it_declares_one() {
    let bench = one_service("build = ['sh', '-c', 'echo $TMPDIR >seen']");
    let seen = || bench.read("m/current/services/app/seen");
    bench.grid_with(("TMPDIR", "/tmp"), &["push", "m"]).exits(0);
    assert_eq!(seen(), "/var/tmp\n");
    bench.edit("build =", "env.TMPDIR = '/mnt/scratch'\nbuild =");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(seen(), "/mnt/scratch\n");
}

/// Stages a build of 30c51789, which recorded no system, and the upgrade of Python 3.11 to 3.13.
#[test]
fn an_earlier_build_with_a_stale_virtualenv_is_reported_and_built_again() {
    let bench = one_service("");
    let python = bench.path("python3");
    let build = format!(
        "mkdir -p venv/bin venv/lib/$(readlink {0}); touch venv/pyvenv.cfg; ln -sf {0} venv/bin/python",
        python.display()
    );
    let declaration = bench.read("mesh.toml") + &format!("build = ['sh', '-c', '{build}']\n");
    bench.file("mesh.toml", &declaration);
    let install = |version: &str| {
        bench.file(version, "");
        let _ = std::fs::remove_file(&python);
        symlink(version, &python).unwrap();
    };
    let probe = || bench.grid(&["status", "--probe", "--exit-code"]);
    install("python3.11");
    bench.grid(&["push", "m"]).exits(0);
    std::fs::remove_file(bench.path("m/current/.service.app.system")).unwrap();
    probe().exits(0);

    install("python3.13");
    probe()
        .exits(6)
        .prints("app is unhealthy: it was built for another Python")
        .prints("`grid push m --keep-versions` tries to repair");
    let push = bench.grid(&["push", "m", "--keep-versions"]).exits(0);
    push.prints("app: it was built for another system");
    let libraries = bench.path("m/current/services/app/venv/lib/python3.13");
    assert!(libraries.is_dir());
    probe().exits(0);
}

#[test]
fn a_delivered_file_that_changes_during_a_build_for_a_new_system_is_unsaved_data() {
    let bench = one_service(
        "files = [{ path = '.', source = 'app/' }]\napply = ['true']\n\
         build = ['sh', '-c', 'if [ -e bundle ]; then echo order >>db.json; fi; date +%N | tee bundle >assets.json']",
    );
    for name in ["code", "db.json", "assets.json"] {
        bench.file(&format!("app/{name}"), "v1");
    }
    bench.grid(&["push", "m"]).exits(0);
    // File times have the resolution of a clock tick.
    std::thread::sleep(std::time::Duration::from_millis(50));
    bench.file("m/current/.service.app.system", "debian1\n");
    let rebuilt = bench.grid(&["push", "m"]).exits(0);
    rebuilt.prints("app: it was built for another system");

    bench.file("app/code", "v2");
    let output = bench.grid(&["push", "m"]).exits(4).prints("db.json").all();
    assert!(!output.contains("assets.json"), "{output}");
    assert_eq!(bench.read("m/current/services/app/db.json"), "v1order\n");
}

#[test]
fn the_output_of_a_build_for_a_new_system_is_not_unsaved_data() {
    let bench = one_service(
        "files = [{ path = 'code', content = 'v1' }]\napply = ['true']\n\
         build = ['sh', '-c', 'if [ -e bundle ]; then mkdir uploads; touch uploads/photo basket; fi; date +%N >bundle']",
    );
    bench.grid(&["push", "m"]).exits(0);
    // File times have the resolution of a clock tick.
    std::thread::sleep(std::time::Duration::from_millis(50));
    bench.file("m/current/services/app/orders", "1");
    bench.file("m/current/.service.app.system", "debian1\n");
    let rebuilt = bench.grid(&["push", "m"]).exits(0);
    rebuilt.prints("app: it was built for another system");

    bench.edit("'v1'", "'v2'");
    let refused = bench.grid(&["push", "m"]).exits(4);
    let output = refused
        .prints("basket")
        .prints("orders")
        .prints("uploads/")
        .all();
    assert!(!output.contains("bundle"), "{output}");
    std::fs::remove_dir_all(bench.path("m/current/services/app/uploads")).unwrap();
    for name in ["basket", "orders"] {
        std::fs::remove_file(bench.path("m/current/services/app").join(name)).unwrap();
    }
    bench.grid(&["push", "m", "--resume"]).exits(0);
}
