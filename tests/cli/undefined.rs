//! An undefined name in a template is an error, however its value is used.

use crate::support::{Bench, one_service};

/// The filters and tests whose purpose is to receive an undefined value.
const EXEMPT: [&str; 5] = ["d", "default", "defined", "ternary", "undefined"];
/// `grid check` prints at most 100 template errors.
const PER_CHECK: usize = 100;

/// The names in one field of the engine's debug output, which includes any that were added without the registry.
fn registered(field: &str) -> Vec<String> {
    let debug = format!("{:?}", grid::testing::template::engine(|_| None));
    let (_, rest) = debug.split_once(&format!("{field}: [")).unwrap();
    let names = rest.split_once(']').unwrap().0.split('"');
    let names = names.skip(1).step_by(2).map(str::to_owned);
    names
        .filter(|name| !name.starts_with('_') && !EXEMPT.contains(&name.as_str()))
        .collect()
}

fn mesh(templates: &[impl AsRef<str>]) -> Bench {
    let files = (0..templates.len()).map(|n| format!("{{ path = '{n}', template = '{n}.j2' }},"));
    let bench = one_service(&format!(
        "files = [{}]\n[vars]\nports = {{ m = 8 }}",
        files.collect::<String>()
    ));
    for (n, template) in templates.iter().enumerate() {
        bench.file(&format!("{n}.j2"), template.as_ref());
    }
    bench
}

/// Asserts that each template fails with an error that names `typo`.
fn assert_typo_is_named(templates: &[impl AsRef<str>]) {
    let mut accepted = Vec::new();
    for templates in templates.chunks(PER_CHECK) {
        let output = mesh(templates).grid(&["check"]).stderr();
        for (n, template) in templates.iter().enumerate() {
            let lines = output
                .lines()
                .map(|line| line.trim_start_matches("error: "));
            let error: String = lines
                .filter(|line| line.starts_with(&format!("{n}.j2:")))
                .collect();
            if !(error.contains("undefined value") && error.contains("typo`")) {
                accepted.push(format!("{}  {error}", template.as_ref()));
            }
        }
    }
    assert!(accepted.is_empty(), "{}", accepted.join("\n"));
}

#[test]
fn every_filter_and_test_refuses_an_undefined_value() {
    let (filters, tests) = (registered("filters"), registered("tests"));
    assert!(
        filters.len() > 50 && tests.len() > 35,
        "{filters:?} {tests:?}"
    );
    let filters = filters.iter().flat_map(|name| {
        [
            format!("secrets.typo | {name}"),
            format!("'a' | {name}(vars.typo)"),
            format!("'a' | {name}(key=typo)"),
            format!("[typo] | map('{name}')"),
        ]
    });
    let tests = tests.iter().flat_map(|name| {
        [
            format!("[typo] | select('{name}')"),
            format!("[1] | select('{name}', typo)"),
        ]
        .into_iter()
        .chain(
            name.starts_with(char::is_alphabetic)
                .then(|| format!("node.typo is {name}")),
        )
    });
    // The result is not printed, since that would hide a filter that passes the value on.
    let templates: Vec<String> = filters
        .chain(tests)
        .map(|call| format!("{{% set unused = {call} %}}"))
        .collect();
    assert_typo_is_named(&templates);
}

#[test]
fn containers_attributes_methods_and_operators_refuse_an_undefined_value() {
    let expressions = [
        "[typo] | tojson",
        "{'a': [1, (secrets.typo, 2)]} | tojson",
        "dict(a=node.typo) | tojson",
        "{typo: 1} | length",
        "[1, typo] | join(',')",
        "[typo] | string",
        "[typo] | pprint",
        "{'a': typo} | urlencode",
        "[1, typo] | sum",
        "[1, typo] | max",
        "[typo] | list | reverse | first | tojson",
        "[1] | zip([typo]) | list | tojson",
        "[1, typo] | select | first",
        "node | attr('typo') | tojson",
        "mesh.nodes.values() | map(attribute='typo') | join",
        "mesh.nodes.values() | map(attribute='typo') | list | tojson",
        "mesh.nodes.values() | join(',', attribute='typo')",
        "mesh.nodes.values() | join(',', 'vars.typo')",
        "mesh.nodes.values() | sum(attribute='typo')",
        "mesh.nodes.values() | sort(attribute='name,typo') | length",
        "mesh.nodes.values() | unique(attribute='typo') | list | length",
        "mesh.nodes.values() | groupby('typo') | length",
        "mesh.nodes.values() | selectattr('typo') | list | length",
        "mesh.nodes.values() | rejectattr('typo', 'eq', 1) | list | length",
        "'{}'.format(typo)",
        "','.join([typo])",
        "'a b'.split(typo) | length",
        "vars.get(typo)",
        "vars.get('absent', typo)",
        "range(1, typo) | length",
        "dict(typo) | length",
        "'a' in [typo]",
        "'a' not in ['b'] + [typo]",
        "'a' in mesh.nodes.values() | map(attribute='typo')",
        "[typo] == [1]",
        "'a' ~ [typo]",
        "vars.ports[node.typo] | default(80)",
        "'abc'[typo:]",
    ];
    let mut templates = expressions
        .map(|expression| format!("{{{{ {expression} }}}}"))
        .to_vec();
    templates.extend(
        [
            "{% set own = {'a': 1} %}{{ own.typo | tojson }}",
            "{% set all = [vars.typo] %}\n{{ 'a' ~ all }}",
            "{% macro listen(port=80) %}{{ port }}{% endmacro %}{{ listen(vars.typo) }}",
        ]
        .map(str::to_owned),
    );
    assert_typo_is_named(&templates);
}

#[test]
fn optional_values_still_render() {
    let cases = [
        ("{{ secrets.absent | default('x') | tojson }}", "\"x\""),
        (
            "{{ absent is defined }} {{ vars.absent is undefined }}",
            "False True",
        ),
        (
            "{{ node.name | default(absent) }} {{ absent | d(other) | d(1) }}",
            "m 1",
        ),
        ("{{ [absent, 2] | select('defined') | first }}", "2"),
        ("{{ [absent, 2] | map('default', 1) | join }}", "12"),
        (
            "{% for it in [absent, 2] if it is defined %}{{ it }}{% endfor %}",
            "2",
        ),
        (
            "{{ mesh.nodes.values() | selectattr('role', 'defined') | list | length }}",
            "0",
        ),
        (
            "{{ mesh.nodes.values() | map(attribute='role', default='web') | join }}",
            "web",
        ),
        (
            "{{ mesh.nodes.values() | groupby('role', default='web') | length }}",
            "1",
        ),
        (
            "{{ ('a' if false) | upper }}{{ ['b', 'c' if false] | join }}",
            "B",
        ),
        (
            "{{ vars.ports.get('m', absent) }} {{ vars.ports[node.name] }}",
            "8 8",
        ),
        (
            "{% macro m(a) %}{{ a | d(3) }}{% endmacro %}{{ m(absent) }}",
            "3",
        ),
        (
            "{% set n = node.name %}{{ 1 if n in[n]else 2 }}{{ (n) ~ n | upper ~ n[0:1] -}} .",
            "1mMm.",
        ),
        (
            "{{ 'aaa' | replace('a', 'b', 2) }} {{ 6 is divisibleby 3 }}",
            "bba True",
        ),
    ];
    let bench = mesh(&cases.map(|(template, _)| template));
    bench.grid(&["push", "m"]).exits(0);
    for (n, (template, expected)) in cases.iter().enumerate() {
        let rendered = bench.read(&format!("m/current/services/app/{n}"));
        assert_eq!(
            rendered.to_lowercase(),
            expected.to_lowercase(),
            "{template}"
        );
    }
}

#[test]
fn an_inserted_check_does_not_move_the_reported_column() {
    let line = "{{ vars.ports[node.name] ~ vars.ports[node.name] ~ typo }}";
    for (header, place) in [("", "0.j2:1:"), ("#jinja2: trim_blocks: True\n", "0.j2:2:")] {
        let bench = mesh(&[format!("{header}{line}")]);
        let output = bench.grid(&["check"]).exits(3).prints(place).stderr();
        let carets = output.lines().find(|output| output.contains('^')).unwrap();
        let quoted = output.lines().find(|output| output.contains(line)).unwrap();
        assert_eq!(carets.rfind('^'), quoted.rfind('o'), "{output}");
    }
}

#[test]
fn a_global_function_is_not_blamed_for_its_undefined_argument() {
    for template in [
        "{% for i in range(vars.wokers) %}{% endfor %}",
        "{{ range(1, vars.wokers) | length }}",
        "{{ dict(vars.wokers) | length }}",
    ] {
        mesh(&[template])
            .grid(&["check"])
            .exits(3)
            .prints("`vars` has no `wokers`");
    }
}
