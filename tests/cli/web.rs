//! The declaration of `web`, and the commands that lead to it. The bed `web` covers the balancer.

use crate::support::Bench;

const RUN: &str = "run.web = [\"server\"]\ncheck = { http = \"/\" }";
const SITE: &str = "domains = [\"shop.example\"], email = \"ops@shop.example\"";

fn declare(lines: &str) -> Bench {
    let bench = Bench::bare();
    let head = "[mesh]\nname = \"shop\"\n[nodes.box]\n[services.app]\nnode = \"box\"";
    bench.file("mesh.toml", &format!("{head}\n{lines}\n"));
    bench
}

#[test]
fn invalid_settings_are_reported() {
    let domain = |name: &str| format!("domains = [{name:?}], https = false");
    let with = |keys: &str| format!("{SITE}, {keys}");
    for (lines, web, message) in [
        (RUN, domain("https://shop.example"), "invalid domain"),
        (RUN, domain("a.*.example"), "invalid domain"),
        (RUN, domain("*shop.example"), "invalid domain"),
        (RUN, domain("*"), "invalid domain"),
        (
            RUN,
            SITE.replace("\"shop", "\"*.shop"),
            "needs your own certificate",
        ),
        (RUN, "https = false".into(), "needs a domain"),
        (RUN, with("paths = ['/a']"), "need `web.under`"),
        (RUN, with("strip = true"), "need `web.under`"),
        (RUN, domain("a.example }\nbind :1"), "invalid domain"),
        (RUN, "domains = [], https = false".into(), "needs a domain"),
        (
            RUN,
            "domains = [\"a\"]".into(),
            "one source of certificates",
        ),
        (RUN, with("https = false"), "one source of certificates"),
        (RUN, SITE.replace("ops@", "o'ps@"), "invalid address"),
        (RUN, with("acme = \"http://ca\""), "invalid URL"),
        (RUN, with("haproxy = [\"listen x\"]"), "invalid directive"),
        (RUN, with("proxies = [\"edge\"]"), "network"),
        (RUN, with("pages = ['login']"), "invalid path"),
        (RUN, with("pages = ['/a b']"), "invalid path"),
        (
            RUN,
            with(&format!("pages = {:?}", ["/"; 17])),
            "more than 16",
        ),
        (RUN, with("timeout = '25h'"), "must be between"),
        (RUN, with("drain_timeout = '2h'"), "must be between"),
        (RUN, with("on = \"edge\""), "edge"),
        (RUN, with("process = \"api\""), "finds no process"),
        (RUN, with("process = false"), "needs `web.port`"),
        (RUN, with("process = true"), "a process, or false"),
        (
            RUN,
            with("process = false, port = 8080, overlap = true"),
            "needs a process",
        ),
        ("", SITE.into(), "finds no process"),
        (&format!("{RUN}\nenv.PORT = 1"), SITE.into(), "sets `PORT`"),
        ("run.web = [\"server\"]", with("overlap = true"), "a check"),
        (
            &format!("{RUN}\npersist = [\"db.sqlite\"]"),
            with("overlap = true"),
            "two instances would write",
        ),
        (
            &format!("{RUN}\ndrain = {{ via = \"app\", haproxy = \"b\" }}"),
            SITE.into(),
            "cannot both be set",
        ),
    ] {
        let result = declare(&format!("{lines}\nweb = {{ {web} }}")).grid(&["check"]);
        assert_ne!(result.code(), 0, "{web}");
        result.prints(message);
    }
}

#[test]
fn a_worker_beside_a_packaged_server_needs_an_explicit_web_process() {
    let check = |keys: &str| {
        let site = "units = ['php8.2-fpm', 'nginx']\nrun.worker = ['work']";
        let web = "web.domains = ['shop.example']\nweb.https = false\nweb.port = 8080";
        declare(&format!("{site}\n{web}\n{keys}"))
            .grid(&["check"])
            .exits(0)
            .all()
    };
    assert!(check("").contains("set `web.process = false` if nginx listens on port 8080"));
    // A service with a web process cannot set `PORT`.
    for keys in [
        "web.process = false\nenv.PORT = 1",
        "web.process = 'worker'",
    ] {
        assert!(!check(keys).contains("web.process"), "{keys}");
    }
}

#[test]
fn check_names_a_default_site_that_would_return_to_the_port_of_the_balancer() {
    let file = "files = [{ path = '/etc/nginx/sites-enabled/default', absent = true }]";
    for (balancer, is_named) in [("box", true), ("edge", false)] {
        let web = format!("web = {{ {SITE}, port = 8080, on = '{balancer}' }}");
        let bench = declare(&format!("units = ['nginx']\n{file}\n{web}\n[nodes.edge]"));
        let output = bench.grid(&["check"]).exits(0).all();
        assert_eq!(output.contains("default site back"), is_named, "{output}");
    }
}

#[test]
fn a_domain_and_the_generated_name_have_one_owner() {
    let app = format!("{RUN}\nweb = {{ {SITE} }}");
    for (other, message) in [
        (
            format!(
                "[services.blog]\nnode = \"box\"\n{}",
                app.replace("\"shop.", "\"SHOP.")
            ),
            "shop.example belongs to app",
        ),
        ("[services.app-web]".to_owned(), "which is declared too"),
    ] {
        let result = declare(&format!("{app}\n{other}")).grid(&["check"]);
        assert_ne!(result.code(), 0);
        result.prints(message);
    }
}

#[test]
fn overlap_with_a_persistent_directory_gets_a_warning() {
    let lines = format!("{RUN}\npersist = [\"state/\"]\nweb = {{ {SITE}, overlap = true }}");
    declare(&lines).grid(&["check"]).exits(0).prints("state");
    let uploads = declare(&lines.replace("state/", "uploads/"));
    assert!(!uploads.grid(&["check"]).exits(0).all().contains("uploads"));
}

#[test]
fn the_route_is_delivered_after_the_application() {
    let bench = declare(&format!("{RUN}\nweb = {{ {SITE} }}"));
    let plan = bench.grid(&["plan"]).exits(0).stdout();
    let position = |step| plan.find(step).unwrap_or_else(|| panic!("{plan}"));
    assert!(position("start app\n") < position("start app-web"));
}

#[test]
fn init_declares_an_application_from_a_host_and_a_domain() {
    let bench = Bench::bare();
    let init = |host| bench.grid(&["init", "--host", host, "--domain", "shop.example"]);
    init("192.0.2.1").exits(0);
    bench.edit("FILL-IN", "serve");
    bench.grid(&["check"]).exits(0);
    bench.grid(&["plan"]).exits(0).prints("start app-web");
}

#[test]
fn help_works_and_deploy_points_to_push() {
    let bench = Bench::bare();
    bench.grid(&["help"]).exits(0).prints("application");
    bench.grid(&["help", "push"]).exits(0).prints("--behind");
    bench.grid(&["deploy"]).exits(2).prints("grid push");
}

#[test]
fn a_rollback_leaves_out_an_undeployed_web() {
    let bench = crate::support::one_service("files = [{ path = 'version', content = 'v1' }]");
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("v1", "v2");
    bench.grid(&["push", "m"]).exits(0);
    bench.edit(
        "files =",
        "web = { domains = ['shop.example'], https = false, port = 8000 }\nfiles =",
    );
    bench.grid(&["rollback", "app"]).exits(0);
    assert_eq!(bench.read("m/current/services/app/version"), "v1");
    assert!(!bench.path("m/current/services/app-web").exists());
}

#[test]
fn services_with_the_same_derived_port_conflict_only_on_one_machine() {
    let check = |node: &str| {
        let web = "web = { domains = ['blog.example'], https = false }";
        let blog = format!("[services.blog4791]\nnode = '{node}'\n{RUN}\n{web}");
        declare(&format!("{RUN}\nweb = {{ {SITE} }}\n[nodes.other]\n{blog}")).grid(&["check"])
    };
    check("other").exits(0);
    assert_ne!(
        check("box")
            .prints("port 30836 on box belongs to app")
            .code(),
        0
    );
}

#[test]
fn only_a_lone_web_process_is_watched_on_its_temporary_instance() {
    let provider = "provides = { kind = 'custom', port = 1, template = 'list.j2', load = ['true'], check = ['true'] }";
    for (keys, is_lone) in [
        ("", true),
        ("run.job = { command = ['true'], schedule = 'daily' }", true),
        ("run.worker = ['worker']", false),
        ("apply = ['true']", false),
        (provider, true),
    ] {
        let bench = crate::support::one_service(&format!(
            "{RUN}\nweb = {{ {SITE}, overlap = true }}\n{keys}"
        ));
        bench.file("list.j2", "");
        bench.grid(&["compose", "m", "--out", "release"]).exits(0);
        let apply = bench.read("release/commands/app/apply");
        assert_eq!(apply.contains("watch_overlap"), is_lone, "{keys}");
        assert_eq!(apply.ends_with("\nwatch_start\n"), !is_lone, "{keys}");
    }
}

/// The `web` of the service `shop` starts on line 19.
fn declare_paths(parent: &str, keys: &str) -> Bench {
    let service = |name: &str| format!("[services.{name}]\nnode = 'box'\n{RUN}");
    let (blog, shop) = (service("blog"), service("shop"));
    declare(&format!(
        "{RUN}\nweb = {{ {parent} }}\n{blog}\nweb = {{ under = 'app', paths = ['/blog'] }}\n\
         {shop}\n[services.shop.web]\n{keys}\n[services.db]\nnode = 'box'"
    ))
}

#[test]
fn invalid_paths_are_reported_with_their_line() {
    for (under, paths, more, line, message) in [
        ("ap", "'/a'", "", 19, "unknown service ap"),
        ("db", "'/a'", "", 19, "db has no `web`"),
        ("blog", "'/a'", "", 19, "blog is itself under app"),
        ("shop", "'/a'", "", 19, "shop is itself under shop"),
        ("app", "", "", 19, "needs 1 to 40 prefixes"),
        ("app", "'/a',\n'/blog/'", "", 21, "belongs to blog"),
        ("app", "'/a', '/a'", "", 20, "belongs to shop"),
        ("app", "'/'", "", 20, "invalid prefix"),
        ("app", "'a'", "", 20, "invalid prefix"),
        ("app", "'/a/*'", "", 20, "invalid prefix"),
        ("app", "'/a/../b'", "", 20, "invalid prefix"),
        ("app", "'/a }'", "", 20, "invalid prefix"),
        ("app", "'/a'", "domains = ['a']", 21, "cannot both be set"),
        ("app", "'/a'", "on = 'box'", 21, "cannot both be set"),
    ] {
        let keys = format!("under = '{under}'\npaths = [{paths}]\n{more}");
        let result = declare_paths(SITE, &keys).grid(&["check"]);
        assert_ne!(result.code(), 0, "{keys}");
        result.prints(message).prints(&format!("mesh.toml:{line}:"));
    }
}

#[test]
fn a_path_without_the_access_rules_of_its_parent_is_refused() {
    let office = "http-request deny unless { src 192.0.2.0/24 }";
    let limit = "http-request deny deny_status 413 if { req.body_size gt 9 }";
    let admin = "http-request deny if { path_beg /cart/admin }";
    let named = "acl old path_end .bak', 'http-request deny if old";
    let password = "http-request auth unless { req.fhdr(authorization) -m str a }";
    let preflight = "http-request allow if METH_OPTIONS";
    let blocklist = "http-request deny if { src 192.0.2.1 }";
    let both = format!("{blocklist}', '{admin}");
    let guarded = format!("{preflight}', '{password}");
    for (parent, own, is_refused) in [
        (password, preflight, true),
        (password, guarded.as_str(), false),
        (password, blocklist, true),
        (password, "http-request deny unless { path /cart/a }", true),
        (password, "http-request deny unless METH_POST", true),
        (
            password,
            "http-request deny unless { url_param(key) a }",
            false,
        ),
        (
            password,
            "http-request deny unless { path /cart/a } || LOCALHOST",
            false,
        ),
        (password, "http-request deny unless METH_GET", true),
        (password, "http-request deny unless ! LOCALHOST", true),
        (password, "http-request deny if METH_POST !LOCALHOST", true),
        (
            password,
            "http-request deny if METH_POST || !{ src ::1 }",
            false,
        ),
        (
            password,
            "http-request deny if { path_beg /cart/admin } || !{ req.hdr(user-agent) -m found }",
            true,
        ),
        (
            password,
            "http-request deny unless { hdr_beg(Host) a. }",
            true,
        ),
        (
            password,
            "http-request deny if !{ path /cart/a } || { src 192.0.2.1 }",
            true,
        ),
        (
            password,
            "http-request deny unless { path /cart/a } !LOCALHOST",
            true,
        ),
        (
            password,
            "http-request deny if { path_beg /cart/admin } || !{ req.hdr(x-token) a }",
            false,
        ),
        (
            password,
            "http-request deny unless { hdr(host) a.example } LOCALHOST",
            false,
        ),
        (password, "http-request deny if TRUE", false),
        (password, "http-request allow # if in doubt, ask", false),
        (blocklist, both.as_str(), false),
        (both.as_str(), blocklist, true),
        (named, named, false),
        (office, admin, true),
        (office, named, true),
        (named, admin, true),
        (office, limit, true),
        ("http-request return status 401", "retries 1", true),
        (office, "http-request auth", false),
        (office, "http-request allow", false),
        (limit, "retries 1", false),
        (admin, "retries 1", true),
        (
            "http-request auth if { path_beg /admin } !LOCALHOST",
            "retries 1",
            false,
        ),
        (
            "http-request deny unless LOCALHOST || !{ path /metrics }",
            "retries 1",
            false,
        ),
        (
            "http-request auth if { path_beg -i /admin /CA }",
            "retries 1",
            true,
        ),
        ("http-request auth if !{ path /health }", "retries 1", true),
        (
            "http-request auth unless { path /health }",
            "retries 1",
            true,
        ),
        (
            "http-request auth if { path /admin } || !LOCALHOST",
            "retries 1",
            true,
        ),
    ] {
        let bench = declare_paths(
            &format!("domains = ['a.example'], https = false, haproxy = ['{parent}']"),
            &format!("under = 'app'\npaths = ['/cart']\nhaproxy = ['{own}']"),
        );
        let output = bench.grid(&["check"]).all();
        assert_eq!(
            output.contains("do not cover /cart"),
            is_refused,
            "{output}"
        );
    }
}

#[test]
fn a_parents_limit_on_abuse_refuses_no_route() {
    for (rule, is_refused) in [
        ("deny if { req.hdr(user-agent) -i -m sub bot }", false),
        ("deny if METH_TRACE || { method TRACK }", false),
        ("deny if METH_POST { hdr_val(content-length) gt 9 }", false),
        ("silent-drop if { sc_http_req_rate(0) gt 100 }", false),
        ("deny if METH_POST", true),
        ("deny if { method TRACE DELETE }", true),
        ("deny if { hdr(Host) internal.a.example }", true),
        ("deny if !{ req.hdr(user-agent) staff }", true),
        ("deny unless { req.hdr(user-agent) staff }", true),
        ("deny if METH_TRACE || { src 192.0.2.1 }", true),
        ("deny if { hdr_sub(accept) html } !LOCALHOST", true),
        ("auth if { hdr_sub(accept) html }", true),
    ] {
        let bench = declare_paths(
            &format!("domains = ['a.example'], https = false, haproxy = ['http-request {rule}']"),
            "under = 'app'\npaths = ['/cart']",
        );
        let check = bench.grid(&["check"]);
        check.exits(if is_refused { 3 } else { 0 });
    }
}

#[test]
fn a_rule_that_admits_a_claimed_address_gets_a_warning() {
    let any = "req.hdr_ip(x-forwarded-for)";
    let proxies = "'10.0.0.0/8'";
    for (proxies, rule, fetch, warns) in [
        (proxies, "deny unless { TEST }", any, true),
        ("", "deny unless { TEST }", any, false),
        (
            proxies,
            "deny unless office",
            "req.hdr_ip(x-forwarded-for,-1)",
            false,
        ),
        (
            proxies,
            "deny unless office",
            "req.hdr_ip(x-forwarded-for,1)",
            true,
        ),
        (
            proxies,
            "auth if METH_POST !office",
            "hdr_ip(X-Forwarded-For)",
            true,
        ),
        (
            proxies,
            "allow if LOCALHOST or office",
            "hdr_beg(x-forwarded-for)",
            true,
        ),
        (proxies, "return status 503 if ! { TEST }", any, true),
        (proxies, "deny if office", any, false),
        (proxies, "allow unless office", any, false),
        (proxies, "set-log-level silent if office", any, false),
    ] {
        let lines = format!("haproxy = ['acl office TEST', 'http-request {rule}']");
        let lines = lines.replace("TEST", &format!("{fetch} 192.0.2.1"));
        let bench = declare_paths(
            &format!("domains = ['a.example'], https = false, proxies = [{proxies}], {lines}"),
            &format!("under = 'app'\npaths = ['/cart']\n{lines}"),
        );
        let output = bench.grid(&["plan"]).all();
        for service in ["app", "shop"] {
            let warning = format!("of {service} admits visitors by `{fetch}`");
            assert_eq!(output.contains(&warning), warns, "{lines}: {output}");
        }
    }
}

#[test]
fn the_check_of_a_path_has_a_concrete_host_of_its_parent() {
    for (domains, host) in [
        ("'*.a.example'", "grid-probe.a.example"),
        ("'*.a.example', 'b.example'", "b.example"),
    ] {
        let parent = format!("domains = [{domains}], https = false");
        let bench = declare_paths(&parent, "under = 'app'\npaths = ['/cart']");
        bench.grid(&["compose", "box", "--out", "release"]).exits(0);
        assert!(bench.read("release/commands/shop/check").contains(host));
    }
}

#[test]
fn a_route_that_its_parents_password_does_not_cover_is_left_out_of_the_plan() {
    let bench = declare_paths(
        "domains = ['a.example'], https = false, haproxy = ['http-request auth']",
        "under = 'app'\npaths = ['/cart']\nhaproxy = ['http-request allow']",
    );
    bench.grid(&["check"]).exits(3).prints("do not cover /blog");
    let plan = bench.grid(&["plan"]).prints("do not cover /blog").stdout();
    let is_installed = |route: &str| plan.contains(&format!("start {route}"));
    let routes = ["app-web", "shop-web", "blog-web"];
    assert_eq!(routes.map(is_installed), [true, true, false], "{plan}");
}
