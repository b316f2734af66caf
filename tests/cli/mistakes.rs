//! Mistakes that are corrected, reported or kept private before anything is delivered.

use std::os::unix::fs::PermissionsExt as _;

use grid::testing::store::Identity;
use grid::testing::types::crypto::AgeRecipient;

use crate::support::{Bench, one_service};

fn chmod(bench: &Bench, path: &str, mode: u32) {
    std::fs::set_permissions(bench.path(path), std::fs::Permissions::from_mode(mode)).unwrap();
}

const IDENTITY: &str = "../config/grid/identity.txt";

#[test]
fn every_secret_source_loses_one_line_end() {
    slow!();
    let bench = one_service(
        "files = [{ path = 'out', template = 'out.j2' }]\n[secrets]\na.file = 'a.age'\nb.env = 'B'\nc.command = ['cat', 'c']",
    );
    bench.file(
        "out.j2",
        "{{ [secrets.a, secrets.b, secrets.c] | join('|') }}",
    );
    let public = Identity::read(&bench.path(IDENTITY)).unwrap().public();
    let recipient: AgeRecipient = public.parse().unwrap();
    for (written, value) in [
        ("pw\r\n", "pw"),
        ("pw\n", "pw"),
        ("p\r\nw\n\n", "p\r\nw\n"),
        ("pw ", "pw "),
    ] {
        std::fs::write(
            bench.path("a.age"),
            age::encrypt(&recipient, written.as_bytes()).unwrap(),
        )
        .unwrap();
        bench.file("c", written);
        bench.grid_with(("B", written), &["push", "m"]).exits(0);
        assert_eq!(
            bench.read("m/current/services/app/out"),
            [value; 3].join("|")
        );
    }
    bench
        .grid_with(("B", "\r\n"), &["push", "m"])
        .exits(4)
        .prints("$B is empty");
}

#[test]
fn an_identity_file_may_also_list_plugin_keys() {
    let bench = one_service("");
    bench.grid(&["push", "m"]).exits(0);
    let plugin = "# Serial: 1\nAGE-PLUGIN-YUBIKEY-1QQQQQQQQQQ\n";
    bench.file(
        IDENTITY,
        &format!("{plugin}{}AGE-SECRET-KEY-PQ-1QQQQ\n", bench.read(IDENTITY)),
    );
    bench.grid(&["status", "--exit-code"]).exits(0);
    bench.file(IDENTITY, plugin);
    bench
        .grid(&["status"])
        .prints("expected a line AGE-SECRET-KEY-1");
}

#[test]
fn a_pasted_character_in_toml_is_named_with_its_place() {
    let bench = one_service("");
    let base = bench.read("mesh.toml");
    for (line, message) in [
        (
            "owner = “www”",
            "8:9: invalid TOML: U+201C is a curly quote",
        ),
        (
            "owner = ‘www’",
            "8:9: invalid TOML: U+2018 is a curly quote",
        ),
        (
            "owner = \"www”",
            "8:13: invalid TOML: U+201D is a curly quote",
        ),
        (
            "apply = [\"“a”\", “b”]",
            "8:17: invalid TOML: U+201C is a curly quote",
        ),
        (
            "owner\u{a0}= \"www\"",
            "8:6: invalid TOML: U+00A0 is a non-ASCII space",
        ),
        (
            "\u{200b}owner = \"www\"",
            "8:1: invalid TOML: U+200B is an invisible character",
        ),
        ("a–b = 1", "8:2: invalid TOML: U+2013 is a typographic dash"),
    ] {
        bench.file("mesh.toml", &format!("{}\n{line}\n", base.trim_end()));
        bench.grid(&["check"]).exits(3).prints(message);
    }
    bench.file("mesh.toml", &format!("{base}owner = \"“a”\" b # “c”\n"));
    assert!(!bench.grid(&["check"]).exits(3).stderr().contains("curly"));
}

#[test]
fn template_text_that_is_not_rendered_gets_a_note() {
    let bench = one_service(
        "files = [{ path = 'conf', source = 'conf' }, { path = 'page', source = 'page' }]\n\
         migrate = ['echo', '{{ vars.port }}']\n\
         [vars]\nurl = 'http://{{ host }}'\nformat = '{{.Names}}'\n[nodes.m.vars]\nall = [{ a = '{{ node.name }}' }]",
    );
    bench.file("conf", "key = {{ secrets.key }}\n");
    bench.file("page", "<p>{{ title }}</p>\n");
    let notes = bench.grid(&["check"]).exits(0).stderr();
    for named in [
        "source = \"conf\"",
        "migrate`",
        "`vars.url`",
        "`nodes.m.vars.all.a`",
    ] {
        assert!(notes.contains(named), "{named}: {notes}");
    }
    assert!(
        !notes.contains("page") && !notes.contains("format"),
        "{notes}"
    );
}

#[test]
fn an_environment_names_the_machines_that_it_shares() {
    let bench = Bench::new(
        "[mesh]\nname = 'shop'\n[nodes.web1]\naddress = 'web1.invalid'\n[nodes.db]\naddress = 'db.invalid'",
    );
    let own_db = "nodes.db.address = 'db.staging.invalid'";
    for (overlay, warning) in [
        (String::new(), Some("shares db, web1 with")),
        (
            "mesh.name = 'staging'".to_owned(),
            Some("shares db, web1 with"),
        ),
        (
            format!("{own_db}\nnodes.web01.address = 'w.invalid'"),
            Some(
                "shares web1 with the base declaration: env/staging.toml adds web01; did you mean web1?",
            ),
        ),
        (
            format!("{own_db}\nnodes.web1.address = 'db.invalid'"),
            Some("shares web1 with"),
        ),
        (format!("{own_db}\nnodes.web1 = false"), None),
        (
            format!("{own_db}\nmesh.name = 'staging'\nnodes.web1.address = 'web1.invalid'"),
            None,
        ),
    ] {
        bench.file("env/staging.toml", &overlay);
        for command in [&["check"][..], &["plan"], &["push", "--all", "--dry-run"]] {
            let notes = bench
                .grid(&[&["--env", "staging"], command].concat())
                .exits(0)
                .stderr();
            assert_eq!(
                notes.contains(warning.unwrap_or("shares")),
                warning.is_some(),
                "{overlay}\n{notes}"
            );
        }
    }
    assert!(!bench.grid(&["check"]).exits(0).stderr().contains("shares"));
}

#[test]
fn private_sources_are_withheld_and_named_before_the_send() {
    let bench = one_service(
        "files = [{ path = 'one', source = 'one' }, { path = 'conf', template = 'conf.j2' }, { path = 'app', source = 'app' }]",
    );
    let hidden = [
        "one",
        "conf.j2",
        "app/token",
        "app/run",
        "app/keys/a",
        "app/.env",
        "app/.env.production",
        "app/prod.env",
    ];
    let write = |version: &str| {
        for path in hidden {
            bench.file(path, &format!("hunter {path} {version}\n"));
        }
        bench.file("app/public", &format!("public {version}\n"));
    };
    let diff = |shown: &str| {
        let all = bench.grid(&["diff"]).exits(0).prints(shown).all()
            + &bench.grid(&["diff", "--json"]).all();
        assert!(!all.contains("hunter"), "{all}");
    };
    write("1");
    let private = [
        ("one", 0o600),
        ("conf.j2", 0o640),
        ("app/token", 0o600),
        ("app/run", 0o700),
        ("app/keys", 0o700),
    ];
    for (path, mode) in private {
        chmod(&bench, path, mode);
    }
    diff("+public 1");
    // Otherwise the push would refuse these files.
    chmod(&bench, "mesh.toml", 0o600);
    let pushed = bench.grid(&["push", "m"]).exits(0).stderr();
    for (path, mode) in private {
        assert!(
            pushed.contains(&format!("{path} (mode {mode:04o})")),
            "{path}: {pushed}"
        );
    }
    bench.file("m/current/services/app/one", "hunter edited\n");
    bench.file("m/current/services/app/app/.env", "hunter edited\n");
    let remote = bench.grid(&["diff", "--remote"]).prints("app/one").all();
    assert!(!remote.contains("hunter"), "{remote}");
    write("2");
    diff("+public 2");
    // The sent content stays private after its source is gone.
    bench.edit("files =", "# files =");
    std::fs::remove_dir_all(bench.path("app")).unwrap();
    diff("-public 1");
}

#[test]
fn a_private_file_that_a_template_loads_is_withheld_and_named() {
    for template in [
        "{% include 'part' %}",
        "{% include 'middle' %}",
        "{% include 'pa' ~ 'rt' %}",
        "{% import 'part' as p %}{{ p.key }}",
        "{% from 'part' import key %}{{ key }}",
        "{% extends 'part' %}",
    ] {
        // The engine has `part` in its cache when it renders `b`.
        let bench = one_service(
            "files = [{ path = 'a', template = 'a.j2' }, { path = 'b', template = 'b.j2' }, { path = 'c', template = 'c.j2' }]\n\
             env = { KEY = \"{{ 1 }}{% include 'part' %}\" }",
        );
        bench.file("part", "{% set key = 'hunter' %}hunter");
        chmod(&bench, "part", 0o600);
        bench.file("middle", "{% include 'part' %}");
        bench.file("a.j2", template);
        bench.file("b.j2", &format!("b{template}"));
        bench.file("c.j2", "public\n");
        let diff = bench.grid(&["diff"]).exits(0).prints("+public").all();
        assert!(!diff.contains("hunter"), "{template}: {diff}");
        bench
            .grid(&["push", "m"])
            .exits(0)
            .prints("part (mode 0600)");
    }
}

#[test]
fn a_private_template_is_named_if_its_output_is_world_readable() {
    slow!();
    let bench = one_service(
        "files = [{ path = 'out', template = 'out.j2' }]\n[secrets.key]\ngenerate = 32",
    );
    bench.file("reads", "{{ secrets.key }}");
    for (template, is_readable) in [
        ("{# secrets.key #}a", true),
        ("see bindings.md", true),
        (
            "{% if node.name != 'm' %}{{ secrets.key }}{% endif %}b",
            true,
        ),
        ("{{ secrets.absent | default('c') }}", true),
        ("{{ secrets.key }}", false),
        ("d{% include 'reads' %}", false),
    ] {
        bench.file("out.j2", template);
        chmod(&bench, "out.j2", 0o600);
        for command in [&["check"][..], &["push", "m"]] {
            let notes = bench.grid(command).exits(0).stderr();
            assert_eq!(
                notes.contains("out.j2 (mode 0600)"),
                is_readable,
                "{template}: {notes}"
            );
        }
        let sent = bench.path("m/current/services/app/out");
        let mode = std::fs::metadata(sent).unwrap().permissions().mode();
        assert_eq!(mode & 0o004 != 0, is_readable, "{template}");
    }
}

#[test]
fn the_length_of_any_shell_parameter_is_refused_in_a_template() {
    let bench = one_service("files = [{ path = 'out', template = 'out.j2' }]");
    for parameter in [
        "", "#", "?", "-", "!", "$", "@", "*", "1", ":-0", "a[i + 1]", "a[\"k\"]",
    ] {
        bench.file("out.j2", &format!("n=${{#{parameter}}}\n{{# comment #}}\n"));
        bench
            .grid(&["check"])
            .exits(3)
            .prints("`{#` in the shell's");
    }
    bench.file("out.j2", "${#price#}1 ${#- a {b} -#} 2 {##}3");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(bench.read("m/current/services/app/out"), "$1 $2 3");
}

#[test]
fn a_template_expression_in_a_link_gets_one_note_about_the_link() {
    let bench = one_service("files = [{ path = 'x', link = '{{ node.name }}' }]");
    let notes = bench
        .grid(&["check"])
        .exits(0)
        .prints("`link` of x of app")
        .stderr();
    assert_eq!(notes.matches("not rendered").count(), 1, "{notes}");
    assert!(!notes.contains("`content`"), "{notes}");
}
