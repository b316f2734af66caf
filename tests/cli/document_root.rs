//! A web server must not publish the directory that has a service's credentials.

use crate::support::{Bench, one_service};

const EXPOSED: &str = "download /app.env and /bindings/";

fn declare(configuration: &str) -> Bench {
    let bench = one_service(
        "user = 'www-data'\nenv = { KEY = 'x' }\nfiles = [{ path = 'page', content = '1' }, SITE]",
    );
    let path = bench.path("site.conf");
    let entry = format!("{{ path = '{}', template = 'site.j2' }}", path.display());
    bench.edit("SITE", &entry);
    bench.file("site.j2", configuration);
    bench
}

#[test]
fn check_fails_only_for_a_root_that_publishes_the_credentials() {
    for (configuration, is_exposed) in [
        ("server { root DIR; }", true),
        (
            "server {\n location /a { deny all; }\n root \"DIR/\";\n}",
            true,
        ),
        ("root /var/lib/grid/shop/current/services/app/;", true),
        ("server { location / { root DIR; } }", true),
        ("server { location /files/ { alias DIR/; } }", true),
        (
            "<VirtualHost *:80>\n  DocumentRoot DIR\n</VirtualHost>",
            true,
        ),
        ("# TODO: deny app.env\nserver { root DIR; }", true),
        ("server { root DIR/public; }", false),
        ("server { location /static/ { root DIR; } }", false),
        ("server {\n location /static/\n {\n root DIR;\n }\n}", false),
        (
            "server { location /files/ { internal; alias DIR/; } }",
            false,
        ),
        (
            "server { root DIR; location = /app.env { deny all; } }",
            false,
        ),
        ("# root DIR;", false),
        (r"root DIR; location ~ /\.env { deny all; }", true),
        (r"root DIR; location ~ /\.(git|env) { deny all; }", true),
        (r"root DIR; location ~ \.env$ { deny all; }", false),
    ] {
        let bench = declare(&configuration.replace("DIR", "{{ service.directory }}"));
        let check = bench.grid(&["check"]).exits(if is_exposed { 3 } else { 0 });
        assert_eq!(check.all().contains(EXPOSED), is_exposed, "{configuration}");
    }
    let bench = declare("server { root {{ service.directory }}; }");
    let web = "web = { domains = ['a.example'], https = false, port = 8080, process = false }";
    bench.edit("user =", &format!("units = ['nginx']\n{web}\nuser ="));
    bench.grid(&["check"]).exits(0);
}

#[test]
fn a_link_to_the_directory_is_refused_only_if_it_may_be_a_root() {
    for (link, configuration, is_exposed) in [
        ("/var/www/html", "", true),
        ("/opt/app", "root /opt/app/;", true),
        ("/opt/app", "", false),
        ("/var/www/app", "root /var/www/app/public;", false),
    ] {
        let bench = declare(configuration);
        let target = "/var/lib/grid/shop/current/services/app";
        let entry = format!("files = [{{ path = '{link}', link = '{target}' }}, ");
        bench.edit("files = [", &entry);
        let check = bench.grid(&["check"]).exits(if is_exposed { 3 } else { 0 });
        assert_eq!(check.all().contains(EXPOSED), is_exposed, "{link}");
    }
}

#[test]
fn a_push_keeps_the_safe_version_and_delivers_the_rest() {
    require!("root");
    own_users!();
    let bench = declare("root {{ service.directory }};");
    let other = "[services.other]\nnode = 'm'\nfiles = [{ path = 'a', content = 'a' }]";
    bench.file("mesh.toml", &(bench.read("mesh.toml") + other));
    bench.grid(&["push", "--all"]).exits(4).prints(EXPOSED);
    assert_eq!(bench.read("m/current/services/other/a"), "a");
    assert!(!bench.path("site.conf").exists());

    bench.file("site.j2", "root {{ service.directory }}/public;");
    bench.grid(&["push", "--all"]).exits(0);
    bench.file("site.j2", "root {{ service.directory }};");
    bench.grid(&["push", "--all"]).exits(4).prints(EXPOSED);
    assert!(bench.read("site.conf").contains("/public"));
}

#[test]
fn credentials_do_not_arrive_in_a_directory_that_is_published() {
    require!("root");
    own_users!();
    let bench = declare("root {{ service.directory }};");
    bench.edit("env =", "#env =");
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("#env =", "env =");
    bench.grid(&["push", "--all"]).exits(4).prints(EXPOSED);
    assert!(!bench.path("m/current/services/app/app.env").exists());
}
