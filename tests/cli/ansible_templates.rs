//! Templates written for Ansible.

use std::collections::BTreeMap;

use crate::support::Bench;

/// Templates with the output of ansible-core 2.19.
const CASES: &[(&str, &str)] = &[
    (
        "#jinja2: lstrip_blocks: True\n  {% for n in [1, 2] %}\n  {{ n }}\n  {% endfor %}\nend\n",
        "  1\n  2\nend\n",
    ),
    (
        "#jinja2:trim_blocks:False\n{% if true %}\na\n{% endif %}\n",
        "\na\n",
    ),
    (
        "#jinja2: trim_blocks: True\n{% if true %}a{% endif %}\n",
        "a\n",
    ),
    (
        "#jinja2:variable_start_string:'[%', variable_end_string:'%]'\n{{ $labels.job }} {[% 1 + 1 %]} [%- -3 %]\n",
        "{{ $labels.job }} {2}-3\n",
    ),
    (
        "#jinja2: comment_start_string: '<#', comment_end_string: '#>'\n${#list[@]} <# gone #>{% raw %}{{ x }}{% endraw %}.\n",
        "${#list[@]} {{ x }}.\n",
    ),
    (
        "#jinja2: line_statement_prefix: '%%'\n%% for n in [1, 2]\n{{ n }}\n%% endfor\nend\n",
        "1\n2\nend\n",
    ),
    (
        "#jinja2: newline_sequence: '\\r\\n'\na\n{{ 1 }}\n",
        "a\r\n1\n",
    ),
    (
        "{{ 'é?>' | b64encode }} {{ 'é?>>' | b64encode(urlsafe=true) }} {{ 'w6k=' | b64decode }}\n",
        "w6k/Pg== w6k_Pj4= é\n",
    ),
    (
        "x {{ {'b': [1, 2.5, none], 'a': '<é&\\\\u003c'} | to_json }}\n",
        "x {\"b\": [1, 2.5, null], \"a\": \"<\\u00e9&\\\\u003c\"}\n",
    ),
    (
        "x {{ {'b': 1, 'a': 'é'} | to_json(indent=2, sort_keys=true, ensure_ascii=false) }}\n",
        "x {\n  \"a\": \"é\",\n  \"b\": 1\n}\n",
    ),
    (
        "k: {{ ['a', 1, true] | to_yaml }}m: {{ {'b': 1, 'a': 'c'} | to_yaml }}",
        "k: [a, 1, true]\nm: {a: c, b: 1}\n",
    ),
    (
        "{{ {'a': {'b': [1, 2]}} | to_yaml(default_flow_style=false) }}",
        "a:\n  b:\n  - 1\n  - 2\n",
    ),
    (
        "{{ 'db:5432' | regex_replace('^(?P<h>\\\\w+):(\\\\d+)$', '\\\\2x $1 \\\\g<h>') }} {{ 'aAa' | regex_replace('a', '-', true, count=2) }} {{ 'a.b' | regex_replace('\\\\.') }}",
        "5432x $1 db --a ab",
    ),
    (
        "{{ ['a/b', 'a b', '', '$x', 7] | map('quote') | join(' ') }}",
        "a/b 'a b' '' '$x' 7",
    ),
    (
        "{% for v in ['No', 'off', 'FALSE', '0', 0, 'yes', 'On', '1', true] %}{{ 'y' if v | bool else 'n' }}{% endfor %}",
        "nnnnnyyyy",
    ),
    (
        "{{ 'one two three four five' | truncate(12) }} {{ 'one two three' | truncate(7, true, '!', 0) }}",
        "one two... one tw!",
    ),
    (
        "{{ 'one two three four five' | wordwrap(10) }}|{{ 'aa bb cc' | wordwrap(5, wrapstring='/') }}",
        "one two\nthree four\nfive|aa bb/cc",
    ),
    (
        "{{ '%s:%03d' | format('a', 7) }} {% set ns = namespace(all=[]) %}{% for item in [1, 2] %}{% set ns.all = ns.all + [item] %}{% endfor %}{{ ns.all | join }} {{ dict({'a': 1}, key=2) | to_json }}",
        "a:007 12 {\"a\": 1, \"key\": 2}",
    ),
];

fn mesh(templates: &[&str]) -> Bench {
    let mut toml = "[mesh]\nname = 'm'\n[secrets.key]\ncommand = ['printf', 'hunter%s(', '2']\n\
                    [nodes.a]\ncourier = 'local'\nroot = 'a'\n[services.s]\nnode = 'a'\n"
        .to_owned();
    for n in 0..templates.len() {
        toml += &format!("[[services.s.files]]\npath = '{n}'\ntemplate = '{n}.j2'\n");
    }
    let bench = Bench::new(&toml);
    for (n, template) in templates.iter().enumerate() {
        bench.file(&format!("{n}.j2"), template);
    }
    bench
}

#[test]
fn headers_and_filters_render_as_in_ansible() {
    let (templates, expected): (Vec<_>, Vec<_>) = CASES.iter().copied().unzip();
    let bench = mesh(&templates);
    bench.grid(&["check"]).exits(0);
    bench.grid(&["push", "a"]).exits(0);
    let rendered = (0..CASES.len()).map(|n| bench.read(&format!("a/current/services/s/{n}")));
    assert_eq!(rendered.collect::<Vec<_>>(), expected);
}

#[test]
fn errors_point_to_the_original_source() {
    for (template, location, message) in [
        (
            "#jinja2: variable_start_string: '<', variable_end_string: '>'\n{% if 1 %}\n{# a\nb #}\n{{ <nod.name>{% endif %}",
            "0.j2:5:5",
            "nod",
        ),
        (
            "#jinja2: trim_blocks: True\n{% if 1 %}\n {% bogus %}",
            "0.j2:3:5",
            "bogus",
        ),
        (
            "#jinja2: trim_blocks: True\n\n{{ $ }}",
            "0.j2:3",
            "syntax error",
        ),
        (
            "#jinja2: trim: True\n",
            "0.j2:1",
            "unsupported option `trim`",
        ),
        ("#jinja2: trim_blocks: maybe\n", "0.j2:1", "True or False"),
        (
            "#jinja2: block_start_string: '{{'\n",
            "0.j2:1",
            "must differ",
        ),
        ("{{ typo | b64encode }}", "0.j2:1", "undefined"),
        ("{{ [typo] | to_json }}", "0.j2:1", "undefined"),
    ] {
        let error = mesh(&[template]).grid(&["check"]).exits(3).stderr();
        assert!(
            error.contains(location) && error.contains(message),
            "{template}\n{error}"
        );
    }
}

#[test]
fn errors_name_the_equivalent_and_no_secret() {
    for (template, message) in [
        ("{{ '%s' % secrets.key }}", "| format(a, b)"),
        (
            "{% set l = [] %}{% set _ = l.append(secrets.key) %}",
            "ns.all + [item]",
        ),
        ("{% set l = [] %}{% do l.append(1) %}", "ns.all + [item]"),
        ("{{ secrets.key | b64decode }}", "not valid base64"),
        (
            "{{ 'a' | regex_replace(secrets.key) }}",
            "the pattern is invalid",
        ),
        (
            r"{{ 'a' | regex_replace('(a)', '\1') }}",
            "write the first group as",
        ),
        (r"{{ 'a' | regex_replace('(a)', '\\2') }}", "unknown group"),
        (
            "{{ ('a' * 9000) | regex_replace('a', 'b' * 9000) }}",
            "larger than 64 MiB",
        ),
    ] {
        let error = mesh(&[template]).grid(&["compose", "a"]).exits(3).stderr();
        assert!(
            error.contains(message) && !error.contains("hunter2"),
            "{template}\n{error}"
        );
    }
}

#[test]
fn check_accepts_decoding_a_secret_whose_value_it_does_not_read() {
    mesh(&["{{ secrets.key | b64decode }}"])
        .grid(&["check"])
        .exits(0);
}

/// The outputs in the fixture are those of ansible-core 2.19.
#[test]
fn common_filters_and_tests_give_ansibles_results() {
    let fixture = include_str!("../fixtures/ansible-filters.json");
    let cases: Vec<BTreeMap<String, String>> = serde_json::from_str(fixture).unwrap();
    let bench = mesh(
        &cases
            .iter()
            .map(|case| case["template"].as_str())
            .collect::<Vec<_>>(),
    );
    bench.grid(&["check"]).exits(0);
    bench.grid(&["push", "a"]).exits(0);
    let rendered = cases
        .iter()
        .enumerate()
        .map(|(n, case)| (bench.read(&format!("a/current/services/s/{n}")), case));
    let different: Vec<_> = rendered
        .filter(|(text, case)| *text != case["output"])
        .collect();
    assert!(different.is_empty(), "{different:#?}");
}

#[test]
fn misused_filters_are_explained_without_their_input() {
    for (expression, message) in [
        ("typo | ternary(1, 2)", "`typo`"),
        ("true | ternary(typo, 2)", "undefined"),
        ("typo | mandatory", "`typo`"),
        ("secrets.key | from_json", "not valid JSON"),
        ("secrets.key is version('1', '>')", "has letters where"),
        ("'1' is version('1', '=>')", "the operator must be"),
        ("'a' is search(secrets.key)", "the pattern is invalid"),
        ("secrets.key | hash('crc')", "the algorithm must be"),
        ("secrets.key | combine({})", "takes a map"),
        ("secrets.key | union([1])", "takes a list"),
        ("secrets.key | human_to_bytes", "expected a size"),
        ("range(9000) | product(range(9000))", "limit exceeded"),
        (
            "'a' | comment(prefix='#' * 99999, prefix_count=60000)",
            "limit exceeded",
        ),
    ] {
        let bench = mesh(&[&format!("{{{{ {expression} }}}}")]);
        let error = bench
            .grid(&["compose", "a"])
            .exits(3)
            .prints(message)
            .stderr();
        assert!(!error.contains("hunter2"), "{error}");
    }
}

#[test]
fn the_mesh_wide_whitespace_setting_covers_includes_and_belongs_to_a_version() {
    let bench = mesh(&[
        "{% for n in [1, 2] %}\n  {% if n > 1 %}\n{{ n }}\n  {% endif %}\n{% endfor %}\n{# note #}\n{% include 'part.j2' %}\nend {% if true %}x{% endif %}\n",
        "#jinja2: trim_blocks: False\n{% if true %}\na{% endif %}\n",
        "{{ ansible_managed | comment }}",
    ]);
    bench.file("part.j2", "{% if true %}\npart\n{% endif %}\nlast\n");
    let rendered = |n: u8| bench.read(&format!("a/current/services/s/{n}"));
    bench.grid(&["push", "a"]).exits(0);
    let untrimmed = rendered(0);
    bench.edit("name = 'm'", "name = 'm'\nwhitespace = 'ansible'");
    bench.grid(&["push", "a"]).exits(0);
    assert_eq!(
        [0, 1, 2].map(rendered),
        [
            "    2\n  part\nlastend x\n",
            "\na\n",
            "#\n# Managed by grid\n#"
        ]
    );
    bench.grid(&["rollback", "s"]).exits(0);
    assert_eq!(rendered(0), untrimmed);
    for (template, location) in [
        ("{{ nod.name }}", "0.j2:1:4"),
        ("{% if 1 %}\n {% bogus %}", "0.j2:2:5"),
        ("\n{{ $ }}", "0.j2:2"),
    ] {
        bench.file("0.j2", template);
        bench.grid(&["check"]).exits(3).prints(location);
    }
}
