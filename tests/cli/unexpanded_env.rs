//! Values of `env`, commands, contents and variables with references that grid does not expand.

use crate::support::{Bench, one_service};

fn delivered(bench: &Bench) -> String {
    bench.read("m/current/services/app/app.env")
}

#[test]
fn a_reference_is_refused_with_advice_that_works() {
    let bench = one_service(
        "env = { SECRET_KEY = \"${SECRET_KEY}\" }\n[services.other]\nnode = 'm'\nenv.A = 'a'",
    );
    let template = "{{ secrets['secret-key'] }}";
    bench.grid(&["check"]).exits(3).prints(template);
    bench.grid(&["push", "m"]).exits(4).prints(template);
    assert!(!bench.path("m/current/services/app").exists());
    assert!(bench.path("m/current/services/other/other.env").exists());

    bench.edit(
        "${SECRET_KEY}\" }",
        &format!("{template}\" }}\n[secrets.secret-key]\nenv = 'SECRET_KEY'"),
    );
    bench
        .grid_with(("SECRET_KEY", "swordfish"), &["push", "m"])
        .exits(0);
    assert!(delivered(&bench).contains("swordfish"));
}

#[test]
fn a_deployed_service_keeps_its_value_and_can_be_rolled_back() {
    let bench = one_service("env.KEY = 'first'");
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("first", "second");
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("second", "$KEY");
    bench
        .grid(&["push", "m"])
        .exits(4)
        .prints("`env.KEY` of app");
    assert!(delivered(&bench).contains("second"));
    bench.grid(&["rollback", "app", "--yes"]).exits(0);
    assert!(delivered(&bench).contains("first"));
}

#[test]
fn evident_references_fail_the_check_and_other_expansions_get_a_warning() {
    for (value, code, warns) in [
        ("$TOKEN", 3, false),
        ("${LEVEL:-info}", 3, false),
        ("https://${host}/", 3, false),
        ("{{ node.name }}.${DOMAIN}", 3, false),
        ("{% raw %}${A}{% endraw %}${B}", 3, false),
        ("postgres://app:$PASSWORD@db/app", 0, true),
        ("bin:$PATH", 0, true),
        ("$(cat key)", 0, true),
        ("${{ 1 }}", 0, true),
        ("~/cache", 0, true),
        ("$2b$10$ABCDEF", 0, false),
        ("pa$$WORD", 0, false),
        ("costs $5", 0, false),
        ("^a$", 0, false),
        ("$ConnectionString", 0, false),
        ("{% raw %}${NAME}{% endraw %}", 0, false),
        ("{%- raw -%}$NAME{%- endraw -%}", 0, false),
    ] {
        let checked = one_service(&format!("env.A = '{value}'")).grid(&["check"]);
        let output = checked.exits(code).all();
        assert_eq!(output.contains("as literal text"), warns, "{value}");
    }
}

#[test]
fn a_value_in_lower_case_is_a_reference_only_to_its_own_name() {
    for (line, code) in [
        ("secret_key = '$secret_key'", 3),
        ("SECRET_KEY = '$secret_key'", 3),
        ("SECRET_KEY = '{% raw %}$secret_key{% endraw %}'", 0),
        ("PASSWORD = '$ecret_1'", 0),
        ("STAGE = '$default'", 0),
        ("ARGON2ID = '$argon2id$v=19$m=65536$c2FsdA'", 0),
    ] {
        let bench = one_service(&format!("env.{line}"));
        assert_eq!(bench.grid(&["check"]).code(), code, "{line}");
    }
}

/// No push of this grid deploys a reference without `raw`, so another literal value stands in for one.
#[test]
fn raw_around_an_unchanged_value_is_no_new_version() {
    for policy in ["", "migrate = ['true']"] {
        let bench = one_service(&format!(
            "env.A = 'bin:$PATH'\nfiles = [{{ path = 'a', content = 'v1' }}]\nbuild = ['true']\n{policy}"
        ));
        bench.grid(&["push", "m"]).exits(0);
        bench.edit("v1", "v2");
        bench.grid(&["push", "m"]).exits(0);
        bench.edit("$PATH", "{% raw %}$PATH{% endraw %}");
        bench.grid(&["status", "--exit-code"]).exits(0);
        bench.grid(&["push", "m"]).exits(0);
        bench.grid(&["rollback", "app", "--yes"]).exits(0);
        assert_eq!(bench.read("m/current/services/app/a"), "v1");
        bench.grid(&["rollback", "app", "--end"]).exits(0);
        bench.edit("$PATH", "$HOME");
        bench.grid(&["push", "m"]).exits(0);
        assert!(delivered(&bench).contains("HOME"));
    }
}

/// A service with a secret, an account and `env`, and these keys.
fn with_references(keys: &str) -> Bench {
    one_service(&format!(
        "env.JWT = '{{{{ secrets.key }}}}'\nconsumes = ['db']\n{keys}\n\
         [services.db]\nnode = 'm'\nprovides.kind = 'postgresql'\n[secrets]\nkey.generate = 32\napi-token.generate = 32"
    ))
}

#[test]
fn literal_text_is_a_fault_only_if_it_names_something_declared() {
    let content = |text: &str| format!("files = [{{ path = 'a', content = \"{text}\" }}]");
    let variable =
        |read: &str| format!("env.A = '{read}'\n[vars]\nb = 1\na.x = ['{{{{ secrets.key }}}}']");
    for (keys, named) in [
        (content("key={{ secrets.key }}"), Some("secrets.key")),
        (
            content("{# {{secrets['api-token']|trim}}"),
            Some("secrets.api-token"),
        ),
        (
            content("{{ .A }} {{ bindings.db.uri }}"),
            Some("bindings.db"),
        ),
        (content("{{ env.JWT }}"), Some("env.JWT")),
        (
            content("${{ secrets.OTHER }} {{ bindings.other }} $JWT"),
            None,
        ),
        (variable("{{ vars.a.x[0] }}"), Some("secrets.key")),
        (variable("{{ vars.b }}"), None),
        (
            "apply = ['sh', '-c', 'echo {{ secrets.key }}']".into(),
            Some("secrets.key"),
        ),
        ("run.a = ['serve', '$JWT']".into(), Some("$JWT")),
        (
            "run.a = ['serve', '-c', 'a.conf', '--key=${JWT}']".into(),
            Some("$JWT"),
        ),
        (
            "migrate = ['psql', '$DATABASE_URL']".into(),
            Some("$DATABASE_URL"),
        ),
        (
            "build = ['env', 'T=$API_TOKEN', 'true']".into(),
            Some("$API_TOKEN"),
        ),
        (
            "run.a = ['serve', '$OTHER', '$JWT_2', 'a$JWT', '$JWT/a']".into(),
            None,
        ),
        ("run.a = ['bash', '-ec', 'A=$JWT']".into(), None),
        ("run.a = ['php', '-r', '$JWT = 1; $a=$JWT;']".into(), None),
        ("apply = ['envsubst', '$JWT']".into(), None),
    ] {
        let checked = with_references(&keys).grid(&["check"]);
        assert_eq!(checked.code(), named.map_or(0, |_| 3), "{}", checked.all());
        if let Some(name) = named {
            checked.prints(&format!("refers to {name}, but"));
        }
    }
}

#[test]
fn a_shell_is_advised_only_for_a_command_that_gets_the_variable() {
    for (keys, remedy) in [
        ("build = ['echo', '$JWT']", r#"'exec PROGRAM "${JWT:?}"'"#),
        ("apply = ['echo', '--key=$JWT']", "from a `template`"),
        (
            "remove = ['echo', '{{ secrets.key }}']",
            "from a `template`",
        ),
        ("setup = ['echo', '$JWT']", "move that work to `build`"),
    ] {
        let checked = with_references(keys).grid(&["check"]);
        checked.exits(3).prints(remedy);
    }
}

#[test]
fn a_version_with_a_literal_reference_waits_and_a_rollback_does_not() {
    let bench = one_service(
        "env.JWT = '{{ secrets.key }}'\nbuild = ['touch', 'first']\n\
         [services.other]\nnode = 'm'\nenv.A = 'one'\n[secrets]\nkey.command = ['echo', 'swordfish']",
    );
    let has = |name: &str| bench.path("m/current/services/app").join(name).exists();
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("first", "second");
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("'one'", "'two'");
    for (old, new) in [
        ("second", "{{ secrets.key }}"),
        ("'touch', '{{ secrets.key }}", "'touch', '$JWT"),
    ] {
        bench.edit(old, new);
        let refused = bench
            .grid(&["push", "m"])
            .exits(4)
            .prints("`build` of app refers to");
        assert!(has("second") && !refused.all().contains("template expression"));
    }
    assert!(
        bench
            .read("m/current/services/other/other.env")
            .contains("two")
    );
    bench.grid(&["rollback", "app", "--yes"]).exits(0);
    assert!(has("first"));

    bench.edit("'touch', '$JWT'", r#""sh", "-c", 'exec touch "$JWT"'"#);
    bench.grid(&["rollback", "app", "--end"]).exits(0);
    bench.grid(&["push", "m"]).exits(0);
    assert!(has("swordfish"));
}
