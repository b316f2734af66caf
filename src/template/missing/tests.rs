use std::collections::BTreeMap;

use super::*;

const SECRET: &str = "hunter2-hunter2";

/// The diagnostic for `source`, rendered over one value of each kind.
fn diagnostic(source: &str) -> String {
    let mut engine = minijinja::Environment::new();
    engine.set_debug(false); // as in a release build
    engine.set_undefined_behavior(minijinja::UndefinedBehavior::Strict);
    let template = engine.template_from_str(source).unwrap();
    let node = minijinja::context! { name => "atlas", address => "10.0.0.1", tags => vec!["eu"] };
    let account = minijinja::context! { username => "prod.billing.1", password => SECRET };
    let nodes: BTreeMap<String, Value> = (0..20)
        .map(|n| (format!("m-{n:02}"), node.clone()))
        .collect();
    let context = minijinja::context! {
        node => node,
        mesh => minijinja::context! {
            nodes => nodes,
            bound => BTreeMap::from(["virtual-host", "host", "two-word-key"].map(|key| (key, "x"))),
        },
        accounts => vec![account],
        nothing => minijinja::context! {},
        secret => SECRET,
    };
    let error = template.render(&context).unwrap_err();
    let of = |_: &minijinja::Error| (String::new(), source.to_owned());
    let again = |engine: &Environment<'static>, values: Value| engine.render_str(source, values);
    let found = missing(&error, &engine, &context, |_| None, of, again);
    let diagnostic = if found.is_empty() {
        "nothing".to_owned()
    } else {
        let diagnostic = found.iter().map(|found| found.missing.to_string());
        diagnostic.collect::<Vec<_>>().join("\n    ")
    };
    assert!(!diagnostic.contains("hunter2"), "{diagnostic}");
    format!("{source}\n    {diagnostic}\n")
}

#[test]
fn the_first_undefined_name_is_reported_at_any_depth() {
    let all = [
        "{{ nodes }}",
        "{{ zeus.name }}",
        "{{ node.adress }}",
        "{{ node.user }}",
        "{{ node['adress'] ~ '!' }}",
        "{{ mesh.nodes['m-00'].adress }}",
        "{{ mesh.nodes['m-77'].address }}",
        "{% for name in mesh.nodes %}{{ mesh.nodes[name].adress }}{% endfor %}",
        "{% for a in accounts %}{{ a.user }}{% endfor %}",
        "{% set a = accounts[0] %}{{ a.pass }}",
        "{% for x in node.tagz %}{% endfor %}",
        "{% if node.adress %}{% endif %}",
        "{{ nothing.at_all }}",
        "{{ zeus is defined }}{{ node.name }}{{ node.adress }}",
        "{{ zeus }}{{ hera }}",
        "{% for a in accounts %}{{ a.user|upper }}{% endfor %}",
        "{{ node.name | uppr }}",
        "{{ node.name | xyz }}",
        "{% if zeus is not defned %}{% endif %}",
        "{% macro row(x) %}{{ x }}{% endmacro %}{{ rwo(1) }}",
        "{% filter uppr %}x{% endfilter %}",
        "{{ node.tags | map('uppr') | join }}",
        "{{ accounts | selectattr('username', 'defned') | list }}",
        "{{ node.tags | map(secret) | join }}",
        "{{ mesh.bound.virtual-host }}",
        "{{ mesh.bound.vhost }}",
        "{{ mesh.bound.two-word-kye }}",
        "{{ mesh.bound.a-}}",
        "{{ mesh.nodes.m-07.address }}",
        "{{ 3 - node.name }}",
    ];
    insta::assert_snapshot!(all.map(diagnostic).concat(), @r#"
    {{ nodes }}
        `nodes` is not defined; available: node, mesh, accounts, nothing, secret; did you mean `node`?
    {{ zeus.name }}
        `zeus` is not defined; available: node, mesh, accounts, nothing, secret
    {{ node.adress }}
        `node` has no `adress`; available: name, address, tags; did you mean `address`?
    {{ node.user }}
        `node` has no `user`; available: name, address, tags
    {{ node['adress'] ~ '!' }}
        `node` has no `adress`; available: name, address, tags; did you mean `address`?
    {{ mesh.nodes['m-00'].adress }}
        `mesh.nodes["m-00"]` has no `adress`; available: name, address, tags; did you mean `address`?
    {{ mesh.nodes['m-77'].address }}
        `mesh.nodes` has no `m-77`; available: m-00, m-01, m-02, m-03, m-04, m-05, m-06, m-07, m-08, m-09, m-10, m-11 and 8 more; did you mean `mesh.nodes["m-07"]`?
    {% for name in mesh.nodes %}{{ mesh.nodes[name].adress }}{% endfor %}
        `mesh.nodes[…]` has no `adress`; available: name, address, tags; did you mean `address`?
    {% for a in accounts %}{{ a.user }}{% endfor %}
        `accounts[…]` has no `user`; available: username, password; did you mean `username`?
    {% set a = accounts[0] %}{{ a.pass }}
        `accounts[…]` has no `pass`; available: username, password; did you mean `password`?
    {% for x in node.tagz %}{% endfor %}
        `node` has no `tagz`; available: name, address, tags; did you mean `tags`?
    {% if node.adress %}{% endif %}
        `node` has no `adress`; available: name, address, tags; did you mean `address`?
    {{ nothing.at_all }}
        `nothing` has no `at_all`; it is empty
    {{ zeus is defined }}{{ node.name }}{{ node.adress }}
        `node` has no `adress`; available: name, address, tags; did you mean `address`?
    {{ zeus }}{{ hera }}
        `zeus` is not defined; available: node, mesh, accounts, nothing, secret
    {% for a in accounts %}{{ a.user|upper }}{% endfor %}
        `accounts[…]` has no `user`; available: username, password; did you mean `username`?
    {{ node.name | uppr }}
        `uppr` is not defined; did you mean `upper`?
    {{ node.name | xyz }}
        `xyz` is not defined; available: abs, attr, b64decode, b64encode, basename, batch, bool, capitalize, chain, checksum, combine, comment, count, d, default, dict2items, dictsort, difference, dirname, e, escape, extract, first, flatten, float, format, from_json, from_yaml, groupby, hash, human_readable, human_to_bytes, indent, int, intersect, items, items2dict, join, last, length, lines, list, log, lower, mandatory, map, max, md5, min, normpath, path_join, pow, pprint, product, quote, regex_escape, regex_findall, regex_replace, regex_search, reject, rejectattr, relpath, replace, reverse, root, round, safe, select, selectattr, sha1, slice, sort, split, splitext, string, subelements, sum, symmetric_difference, ternary, title, to_json, to_nice_json, to_nice_yaml, to_uuid, to_yaml, tojson, trim, truncate, type_debug, union, unique, upper, urlencode, urlsplit, wordwrap, zip
    {% if zeus is not defned %}{% endif %}
        `defned` is not defined; did you mean `defined`?
    {% macro row(x) %}{{ x }}{% endmacro %}{{ rwo(1) }}
        `rwo` is not defined; available: row, debug, dict, namespace, range; did you mean `row`?
    {% filter uppr %}x{% endfilter %}
        `uppr` is not defined; did you mean `upper`?
    {{ node.tags | map('uppr') | join }}
        `uppr` is not defined; did you mean `upper`?
    {{ accounts | selectattr('username', 'defned') | list }}
        `defned` is not defined; did you mean `defined`?
    {{ node.tags | map(secret) | join }}
        nothing
    {{ mesh.bound.virtual-host }}
        `mesh.bound.virtual-host` is parsed as a subtraction; use `mesh.bound["virtual-host"]`
    {{ mesh.bound.vhost }}
        `mesh.bound` has no `vhost`; available: host, two-word-key, virtual-host; did you mean `mesh.bound["virtual-host"]`?
    {{ mesh.bound.two-word-kye }}
        `mesh.bound` has no `two-word-kye`; available: host, two-word-key, virtual-host; did you mean `mesh.bound["two-word-key"]`?
    {{ mesh.bound.a-}}
        `mesh.bound` has no `a`; available: host, two-word-key, virtual-host
    {{ mesh.nodes.m-07.address }}
        `mesh.nodes.m-07` is parsed as a subtraction; use `mesh.nodes["m-07"]`
    {{ 3 - node.name }}
        nothing
    "#);
}

#[test]
fn computed_names_are_not_reported() {
    let all = ["{{ node[secret] }}", "{{ node[secret].name }}"];
    for source in all {
        assert!(
            diagnostic(source).ends_with("    nothing\n"),
            "{}",
            diagnostic(source)
        );
    }
}

#[test]
fn an_unrecorded_lookup_is_named_as_written() {
    for (source, name) in [
        ("{{ node.name.first }}", "node.name.first"),
        (
            "{% set x = zeus is defined %}{{ accounts[7] }}",
            "accounts[7]",
        ),
        (
            "{% for a in accounts %}{{ loop.nothing }}{% endfor %}",
            "loop.nothing",
        ),
    ] {
        assert_eq!(
            diagnostic(source),
            format!("{source}\n    `{name}` is not defined\n")
        );
    }
}
