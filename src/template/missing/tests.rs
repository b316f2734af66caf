use std::collections::BTreeMap;

use super::*;

const PLANTED: &str = "hunter2-hunter2";

/// What a template is said to be missing, over one of each sort of value.
fn said(source: &str) -> String {
    let mut engine = minijinja::Environment::new();
    engine.set_debug(false); // as in a release build
    engine.set_undefined_behavior(minijinja::UndefinedBehavior::Strict);
    let template = engine.template_from_str(source).unwrap();
    let node = minijinja::context! { name => "atlas", address => "10.0.0.1", tags => vec!["eu"] };
    let account = minijinja::context! { username => "prod.billing.1", password => PLANTED };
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
        secret => PLANTED,
    };
    let error = template.render(&context).unwrap_err();
    let of = |_: &minijinja::Error| (String::new(), source.to_owned());
    let again = |engine: &Environment<'static>, values: Value| engine.render_str(source, values);
    let found = missing(&error, &engine, &context, |_| None, of, again);
    let said = match found.is_empty() {
        true => "nothing".to_owned(),
        false => {
            let said = found.iter().map(|found| found.missing.to_string());
            said.collect::<Vec<_>>().join("\n    ")
        }
    };
    assert!(!said.contains("hunter2"), "{said}");
    format!("{source}\n    {said}\n")
}

#[test]
fn what_is_missing_is_said_at_any_depth_and_under_any_name() {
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
    insta::assert_snapshot!(all.map(said).concat(), @r#"
    {{ nodes }}
        there is no `nodes`; there are node, mesh, accounts, nothing, secret; did you mean `node`?
    {{ zeus.name }}
        there is no `zeus`; there are node, mesh, accounts, nothing, secret
    {{ node.adress }}
        `node` has no `adress`; it has name, address, tags; did you mean `address`?
    {{ node.user }}
        `node` has no `user`; it has name, address, tags
    {{ node['adress'] ~ '!' }}
        `node` has no `adress`; it has name, address, tags; did you mean `address`?
    {{ mesh.nodes['m-00'].adress }}
        `mesh.nodes["m-00"]` has no `adress`; it has name, address, tags; did you mean `address`?
    {{ mesh.nodes['m-77'].address }}
        `mesh.nodes` has no `m-77`; it has m-00, m-01, m-02, m-03, m-04, m-05, m-06, m-07, m-08, m-09, m-10, m-11 and 8 more; did you mean `mesh.nodes["m-07"]`?
    {% for name in mesh.nodes %}{{ mesh.nodes[name].adress }}{% endfor %}
        `mesh.nodes[…]` has no `adress`; it has name, address, tags; did you mean `address`?
    {% for a in accounts %}{{ a.user }}{% endfor %}
        `accounts[…]` has no `user`; it has username, password; did you mean `username`?
    {% set a = accounts[0] %}{{ a.pass }}
        `accounts[…]` has no `pass`; it has username, password; did you mean `password`?
    {% for x in node.tagz %}{% endfor %}
        `node` has no `tagz`; it has name, address, tags; did you mean `tags`?
    {% if node.adress %}{% endif %}
        `node` has no `adress`; it has name, address, tags; did you mean `address`?
    {{ nothing.at_all }}
        `nothing` has no `at_all`; it is empty
    {{ zeus is defined }}{{ node.name }}{{ node.adress }}
        `node` has no `adress`; it has name, address, tags; did you mean `address`?
    {{ zeus }}{% for a in accounts %}{{ a.user|upper }}{% endfor %}{% for x in none_of %}{{ x }}{% endfor %}{{ maybe|default('') }}{{ hera.all ~ node.adress }}{{ zeus }}{{ last[0] }}
        there is no `zeus`; there are node, mesh, accounts, nothing, secret
        `accounts[…]` has no `user`; it has username, password; did you mean `username`?
        there is no `none_of`; there are node, mesh, accounts, nothing, secret
        there is no `hera`; there are node, mesh, accounts, nothing, secret
        `node` has no `adress`; it has name, address, tags; did you mean `address`?
        there is no `last`; there are node, mesh, accounts, nothing, secret
    {% if zeus == 1 or not hera %}{{ node.adress }}{% endif %}
        there is no `zeus`; there are node, mesh, accounts, nothing, secret
        there is no `hera`; there are node, mesh, accounts, nothing, secret
        `node` has no `adress`; it has name, address, tags; did you mean `address`?
    {{ zeus }}{{ node.name.first }}{{ hera }}
        there is no `zeus`; there are node, mesh, accounts, nothing, secret
    {{ node.name | uppr }}{{ zeus }}{{ zeus | lowr }}{{ nothing.x | xyz }}
        there is no `uppr`; did you mean `upper`?
        there is no `zeus`; there are node, mesh, accounts, nothing, secret
        there is no `lowr`; did you mean `lower`?
        there is no `xyz`; there are abs, attr, batch, bool, capitalize, chain, count, d, default, dictsort, e, escape, first, float, format, groupby, indent, int, items, join, last, length, lines, list, lower, map, max, min, pprint, reject, rejectattr, replace, reverse, round, safe, select, selectattr, slice, sort, split, string, sum, title, tojson, trim, unique, upper, urlencode, zip
        `nothing` has no `x`; it is empty
    {{ zeus | defalt('') }}{% if zeus is defned %}{{ zeus }}{% endif %}{{ hera }}
        there is no `defalt`; did you mean `default`?
        there is no `defned`; did you mean `defined`?
        there is no `hera`; there are node, mesh, accounts, nothing, secret
    {% if zeus is not defned %}x{% else %}{{ zeus }}{% endif %}{% if node is strange %}{{ node.no }}{% else %}{{ node.yes }}{% endif %}
        there is no `defned`; did you mean `defined`?
        there is no `strange`; did you mean `string`?
        `node` has no `yes`; it has name, address, tags
    {% macro row(x) %}{{ x }}{% endmacro %}{{ rwo(1) }}{{ rnge(3) }}{{ zeus }}{{ zeus() }}
        there is no `rwo`; there are row, debug, dict, namespace, range; did you mean `row`?
        there is no `rnge`; there are row, debug, dict, namespace, range; did you mean `range`?
        there is no `zeus`; there are node, mesh, accounts, nothing, secret
    {% filter uppr %}{{ zeus }}{% endfilter %}{{ node.tags | jon(',') }}
        there is no `zeus`; there are node, mesh, accounts, nothing, secret
        there is no `uppr`; did you mean `upper`?
        there is no `jon`; did you mean `join`?
    {{ node.tags | map('uppr') | join }}{{ accounts | selectattr('username', "defned") | list }}{{ hera }}
        there is no `uppr`; did you mean `upper`?
        there is no `defned`; did you mean `defined`?
        there is no `hera`; there are node, mesh, accounts, nothing, secret
    {{ node.tags | map(secret) | join }}{{ hera }}
        nothing
    {{ mesh.bound.virtual-host }}{{ mesh.bound.vhost }}{{ mesh.bound.virtual-host }}
        `mesh.bound.virtual-host` is a subtraction; a name with a hyphen is written `mesh.bound["virtual-host"]`
        `mesh.bound` has no `vhost`; it has host, two-word-key, virtual-host; did you mean `mesh.bound["virtual-host"]`?
    {{ mesh.bound.two-word-key }}{{ mesh.bound.two-word-kye }}{{ hera }}{{ mesh.bound.virtual-host.x ~ zeus }}{%- if mesh.bound.virtual-host['x'].y %}{% endif -%}{{ mesh.bound.a-}}
        `mesh.bound.two-word-key` is a subtraction; a name with a hyphen is written `mesh.bound["two-word-key"]`
        `mesh.bound` has no `two-word-kye`; it has host, two-word-key, virtual-host; did you mean `mesh.bound["two-word-key"]`?
        there is no `hera`; there are node, mesh, accounts, nothing, secret
        `mesh.bound.virtual-host` is a subtraction; a name with a hyphen is written `mesh.bound["virtual-host"]`
        there is no `zeus`; there are node, mesh, accounts, nothing, secret
    {{ mesh.nodes.m-07.address }}{{ mesh.nodes.m-07 }}{{ hera }}
        `mesh.nodes.m-07` is a subtraction; a name with a hyphen is written `mesh.nodes["m-07"]`
    {{ 3 - node.name }}
        nothing
    "#);
}

#[test]
fn what_is_not_known_for_certain_is_not_said() {
    let all = [
        "{{ node.name.first }}",
        "{{ accounts[7] }}",
        "{% set x = zeus is defined %}{{ accounts[7] }}",
        "{{ node[secret] }}",
        "{{ node[secret].name }}",
        "{% for a in accounts %}{{ loop.nothing }}{% endfor %}",
    ];
    for source in all {
        assert!(said(source).ends_with("    nothing\n"), "{}", said(source));
    }
}
