//! Errors for templates, such as undefined and unprintable values.

use crate::support::{all_current, three_machines, told};

#[test]
fn outside_includes_are_rejected_and_check_parses_templates() {
    let bench = three_machines();
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.file("../outside.txt", "of another");
    bench.file("parts/inside.txt", "from below");
    bench.file("notice.j2", "{% include \"parts/inside.txt\" %}\n");
    bench.grid(&["push", "cygnus"]).exits(0);
    bench.file("notice.j2", "{% include \"../outside.txt\" %}\n");
    let outside = bench.grid(&["push", "cygnus"]).exits(4);
    bench.file(
        "notice.j2",
        "Dear all,\n  {{ node.name }\nthe canteen is closed.\n",
    );
    bench.file(
        "accounts.list.j2",
        "{% for a in accounts %}\n{{ a.username }}\n",
    );
    let wrong = bench.grid(&["check"]).exits(3);
    std::fs::remove_file(bench.path("notice.j2")).unwrap();
    let missing = bench.grid(&["check"]).exits(3);
    let json = bench.grid(&["check", "--json"]).exits(3);
    let view: serde_json::Value = serde_json::from_slice(json.raw()).unwrap();
    assert_eq!(view["result"], "wrong");
    insta::assert_snapshot!(told(&[outside, wrong, missing]), @r#"
    $ grid push cygnus
    try  push 2  maria@lap3
    round 0  cygnus    cannot be composed: notice: notice.j2:1: invalid operation: ../outside.txt: templates can only include files below the declaration's directory
    incomplete: 0 machines sent, 1 failed, 2 already current
    failed      cygnus  see above
    notice on cygnus runs the version of push 1: its change did not arrive, because it failed
    ! exit 4: a machine failed or is waiting for another
    ! next: fix notice.j2 (line 1), then run `grid push --behind`
    [exit 4]
    $ grid check
    ! error: accounts.list.j2:2:15: syntax error: `{% for %}` on line 1 is missing its `{% endfor %}`
    !   2 | {{ a.username }}
    !     |               ^^
    ! 
    ! notice.j2:2:16: syntax error: unexpected `}`, expected end of variable block
    !   2 |   {{ node.name }
    !     |                ^
    [exit 3]
    $ grid check
    ! error: mesh.toml:52:12: file "notice.j2" not found
    !   52 | template = "notice.j2"
    !      |            ^^^^^^^^^^^
    !      = did you mean "notice.txt"?
    ! 
    ! accounts.list.j2:2:15: syntax error: `{% for %}` on line 1 is missing its `{% endfor %}`
    !   2 | {{ a.username }}
    !     |               ^^
    [exit 3]
    "#);
}

#[test]
fn render_error_hint_names_template_and_line() {
    let bench = all_current();
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.file("notice.j2", "Dear all,\n{{ nod.name }}\n");
    let seen = [
        bench.grid(&["push", "cygnus", "--dry-run"]).exits(4),
        bench.grid(&["push", "cygnus"]).exits(4),
        bench.grid(&["compose", "cygnus"]).exits(3),
    ];
    insta::assert_snapshot!(told(&seen), @"
    $ grid push cygnus --dry-run
    try  dry run of push 2  maria@lap3
    round 0  cygnus    cannot be composed: notice: notice.j2:2: undefined value: `nod` is not defined; available: mesh, node, vars, service, bindings, secrets; did you mean `node`?
    dry run: 0 machines to send, 1 failed, 2 already current
    failed      cygnus  see above
    ! nothing was minted, sent or written, and no machine was contacted
    ! next: fix notice.j2 (line 2)
    [exit 4]
    $ grid push cygnus
    try  push 2  maria@lap3
    round 0  cygnus    cannot be composed: notice: notice.j2:2: undefined value: `nod` is not defined; available: mesh, node, vars, service, bindings, secrets; did you mean `node`?
    incomplete: 0 machines sent, 1 failed, 2 already current
    failed      cygnus  see above
    notice on cygnus runs the version of push 1: its change did not arrive, because it failed
    ! exit 4: a machine failed or is waiting for another
    ! next: fix notice.j2 (line 2), then run `grid push --behind`
    [exit 4]
    $ grid compose cygnus
    ! error: failed to compose cygnus: notice: notice.j2:2: undefined value: `nod` is not defined; available: mesh, node, vars, service, bindings, secrets; did you mean `node`?
    ! next: fix notice.j2 (line 2)
    [exit 3]
    ");
}

#[test]
fn check_finds_undefined_values_without_reading_secrets() {
    let bench = three_machines();
    bench.edit(
        "[services.notice]\n",
        "[secrets.api]\ncommand = [\"sh\", \"-c\", \"touch asked; echo 7\"]\n\n[services.notice]\n",
    );
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.edit("source = \"login.sh\"", "template = \"login.j2\"");
    bench.edit(
        "consumes = [\"accounts\"]",
        "consumes = { accounts = { scope = \"read\" } }",
    );
    bench.file("parts/top.j2", "{{ mesh.name }}\n");
    bench.file(
        "notice.j2",
        "{% include \"parts/top.j2\" %}{{ secrets.api|int + 1 }} {{ extra|default(\"\") }}\n",
    );
    bench.file(
        "login.j2",
        "{{ bindings.accounts.uri|default(bindings.accounts.host) }}\n{% if secrets.api == \"7\" %}{{ node.address }}{% endif %}\n",
    );
    let list = bench.read("accounts.list.j2");
    bench.file(
        "accounts.list.j2",
        &format!("{list}{{% for a in accounts %}}# {{{{ a.wants.scope }}}}\n{{% endfor %}}"),
    );
    let right = bench.grid(&["check"]).exits(0);
    // Of what a secret decides only what no secret can put right is told.
    bench.file("parts/top.j2", "to {{ mesh.nodes.atlass.address }}\n");
    bench.file(
        "login.j2",
        "{{ secrets.api }}\n{% for s in [bindings.accounts] %}\n{{ s.user }}{% endfor %}\n",
    );
    bench.file(
        "accounts.list.j2",
        "# {{ mark }}\n{% for a in accounts %}\n{{ a.username }} {{ a.wants.scop }}\n{% endfor %}\n",
    );
    let nested = bench.grid(&["check"]).exits(3);
    // And what no account leads to.
    bench.file("login.j2", "");
    bench.file("parts/top.j2", "");
    bench.file(
        "accounts.list.j2",
        "# {{ mark }}\n{% for a in accounts %}\n{% if a.generation > 7 %}{{ acounts }}{% endif %}\n{% endfor %}\n",
    );
    let unreached = bench.grid(&["check"]).exits(0);
    assert!(!bench.path("asked").exists());
    // The first undefined name of each template is reported.
    bench.file(
        "login.j2",
        "{{ nod.name }}\n{{ bindings.accounts.user|upper }} {{ serv }}\n{% if node.adress %}{{ mesh.nam }}{% else %}{{ missing|default(\"\") }}{% endif %}\n",
    );
    bench.file(
        "accounts.list.j2",
        "{{ mak }} {{ providr }}\n{% for a in accounts %}\n{{ a.user }} {{ a.wants.scop }}\n{% if a.generation > 7 %}{{ acounts }}{{ mak }}{% endif %}{% endfor %}\n",
    );
    let several = bench.grid(&["check"]).exits(3);
    bench.file("login.j2", "");
    bench.file(
        "accounts.list.j2",
        "{% if accounts %}{% set what = \"a\" %}{% else %}{% set what = \"b\" %}{% endif %}{{ what }}\n{% if not accounts %}{{ nothing|default(\"\") }}{% elif none is defined %}{{ none }}{% endif %}\n",
    );
    let given = bench.grid(&["check"]).exits(0);
    bench.file("accounts.list.j2", "");
    bench.edit(
        "kind = \"custom\"",
        "kind = \"custom\"\nuri = \"{{ wants.scope }}{{ wants.scop }}\"\nenv = { TOKEN = \"{{ wants.tokn }}{{ wants.tokn }}\" }",
    );
    let bindings = bench.grid(&["check"]).exits(3);
    insta::assert_snapshot!(told(&[right, nested, unreached, several, given, bindings]), @"
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    $ grid check
    ! error: accounts.list.j2:3:21: undefined value: `accounts[…].wants` has no `scop`; available: scope; did you mean `scope`?
    !   3 | {{ a.username }} {{ a.wants.scop }}
    !     |                     ^^^^^^^^^^^^
    ! 
    ! login.j2:3:4: undefined value: `bindings.accounts` has no `user`; available: type, provider, host, port, username, password; did you mean `username`?
    !   3 | {{ s.user }}{% endfor %}
    !     |    ^^^^^^
    ! 
    ! parts/top.j2:1:17: undefined value: `mesh.nodes` has no `atlass`; available: atlas, borealis, cygnus; did you mean `atlas`?
    !   1 | to {{ mesh.nodes.atlass.address }}
    !     |                 ^^^^^^^^^^^^^^^
    [exit 3]
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    ! note: accounts.list.j2:3: in a branch that the test render did not reach: `acounts` is not defined; available: mesh, provider, mark, accounts, a; did you mean `accounts`?
    ! note: the grant list of accounts does not depend on its accounts, so no consumer gets access; check that its `template` loops over `accounts`
    $ grid check
    ! error: accounts.list.j2:1:4: undefined value: `mak` is not defined; available: mesh, provider, mark, accounts; did you mean `mark`?
    !   1 | {{ mak }} {{ providr }}
    !     |    ^^^
    ! 
    ! accounts.list.j2:1:14: `providr` is not defined; available: mesh, provider, mark, accounts; did you mean `provider`?
    !   1 | {{ mak }} {{ providr }}
    !     |              ^^^^^^^
    ! 
    ! accounts.list.j2:4:29: `acounts` is not defined; available: mesh, provider, mark, accounts, a; did you mean `accounts`?
    !   4 | {% if a.generation > 7 %}{{ acounts }}{{ mak }}{% endif %}{% endfor %}
    !     |                             ^^^^^^^
    ! 
    ! login.j2:1:4: undefined value: `nod` is not defined; available: mesh, node, vars, service, bindings, secrets; did you mean `node`?
    !   1 | {{ nod.name }}
    !     |    ^^^^^^^^
    [exit 3]
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: billing is not assigned to a machine: run `grid assign billing NODE`
    $ grid check
    ! error: mesh.toml:26:20: billing: `env.TOKEN` of `[services.accounts.provides]`: undefined value: `wants` has no `tokn`; available: scope
    !   26 | [services.accounts.provides]
    !      |                    ^^^^^^^^
    ! 
    ! mesh.toml:26:20: billing: `uri` of `[services.accounts.provides]`: undefined value: `wants` has no `scop`; available: scope; did you mean `scope`?
    !   26 | [services.accounts.provides]
    !      |                    ^^^^^^^^
    [exit 3]
    ");
}

#[test]
fn the_first_unknown_filter_of_each_template_is_reported() {
    let bench = three_machines();
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.file(
        "notice.j2",
        "{{ node.name | uppr }} {{ nod.name }}\n{% if node.tags is defned %}{{ rnge(2) }}{% endif %}\n{{ node.name | b64encode }}\n",
    );
    bench.file(
        "accounts.list.j2",
        "{% for a in accounts %}\n{{ a.password | upr }} {{ a.usrname }}\n{% endfor %}\n",
    );
    let told = bench.grid(&["check"]).exits(3);
    insta::assert_snapshot!(told.all(), @"
    $ grid check
    ! error: accounts.list.j2:2:17: unknown filter: `upr` is not defined; available: abs, attr, b64decode, b64encode, basename, batch, bool, capitalize, chain, checksum, combine, comment, count, d, default, dict2items, dictsort, difference, dirname, e, escape, extract, first, flatten, float, format, from_json, from_yaml, groupby, hash, human_readable, human_to_bytes, indent, int, intersect, items, items2dict, join, last, length, lines, list, log, lower, mandatory, map, max, md5, min, normpath, path_join, pow, pprint, product, quote, regex_escape, regex_findall, regex_replace, regex_search, reject, rejectattr, relpath, replace, reverse, root, round, safe, select, selectattr, sha1, slice, sort, split, splitext, string, subelements, sum, symmetric_difference, ternary, title, to_json, to_nice_json, to_nice_yaml, to_uuid, to_yaml, tojson, trim, truncate, type_debug, union, unique, upper, urlencode, urlsplit, wordwrap, zip
    !   2 | {{ a.password | upr }} {{ a.usrname }}
    !     |                 ^^^
    ! 
    ! notice.j2:1:16: unknown filter: `uppr` is not defined; did you mean `upper`?
    !   1 | {{ node.name | uppr }} {{ nod.name }}
    !     |                ^^^^
    [exit 3]
    ");
}

#[test]
fn missing_source_does_not_hide_template_errors() {
    let bench = three_machines();
    bench.edit(
        "[services.notice]\n",
        "[secrets.a]\nfile = \"pw.age\"\n\n[services.notice]\n",
    );
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.edit("source = \"login.sh\"", "template = \"absent.j2\"");
    bench.file("notice.j2", "{{ secrets.a }} {{ secrets.nono }}\n");
    let both = bench.grid(&["check"]).exits(3);
    let json = bench.grid(&["check", "--json"]).exits(3);
    crate::support::schema::hold("check", &[serde_json::from_slice(json.raw()).unwrap()]);
    // What is declared wrongly is told alone: what a template misses may follow from it.
    bench.edit("[nodes.cygnus]", "[nodes.cygnus]\nadress = \"c\"");
    let alone = bench.grid(&["check"]).exits(3);
    insta::assert_snapshot!(crate::support::told(&[both, alone]), @r#"
    $ grid check
    ! error: mesh.toml:44:12: file "absent.j2" not found
    !   44 | template = "absent.j2"
    !      |            ^^^^^^^^^^^
    !      = create the file; its path is relative to the directory of mesh.toml
    ! 
    ! mesh.toml:48:8: invalid secret `file`: file "pw.age" not found
    !   48 | file = …
    !      |        ^
    !      = the path is relative to the directory of mesh.toml; create the file with `age -r age1… -o NAME.age PLAINTEXT`, passing one `-r` for each operator
    ! 
    ! notice.j2:1:20: undefined value: `secrets` has no `nono`; available: a; declare it as `[secrets.nono]` in mesh.toml
    !   1 | {{ secrets.a }} {{ secrets.nono }}
    !     |                    ^^^^^^^^^^^^
    [exit 3]
    $ grid check
    ! error: mesh.toml:19:1: unknown key `adress`
    !   19 | adress = "c"
    !      | ^^^^^^
    !      = did you mean `address`?
    ! 
    ! mesh.toml:45:12: file "absent.j2" not found
    !   45 | template = "absent.j2"
    !      |            ^^^^^^^^^^^
    !      = create the file; its path is relative to the directory of mesh.toml
    ! 
    ! mesh.toml:49:8: invalid secret `file`: file "pw.age" not found
    !   49 | file = …
    !      |        ^
    !      = the path is relative to the directory of mesh.toml; create the file with `age -r age1… -o NAME.age PLAINTEXT`, passing one `-r` for each operator
    [exit 3]
    "#);
}

#[test]
fn printing_map_or_list_is_an_error() {
    let bench = three_machines();
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.edit("source = \"login.sh\"", "template = \"login.j2\"");
    bench.edit(
        "[services.billing]\n",
        "[services.billing]\nnode = \"atlas\"\n",
    );
    bench.file("login.j2", "");
    bench.file(
        "notice.j2",
        "{{ node.tags | join(\", \") }} {{ node.tags | tojson }} {{ mesh.nodes | length }} {{ none }} {{ 7 }} {{ true }}\n",
    );
    let right = bench.grid(&["check"]).exits(0);
    bench.file(
        "notice.j2",
        "a {{ node }}\n{# only the first is told of one machine #}{{ mesh }}\n",
    );
    bench.file(
        "login.j2",
        "{{ bindings.accounts.password }}\n{{ bindings.accounts }}\n",
    );
    bench.file("accounts.list.j2", "{{- accounts -}}\n");
    let wrong = bench.grid(&["check"]).exits(3);
    let push = bench.grid(&["push", "cygnus"]);
    bench.file("login.j2", "");
    bench.file("accounts.list.j2", "");
    let mut asked = Vec::new();
    for text in [
        "{{ mesh.nodes }}",
        "{{ node.tags }}",
        "{{ service }}",
        "{{ bindings }}",
        "{{ secrets }}",
        "{{ {\"hunter2\": 1} }}",
        "{{ range(3) }}",
    ] {
        bench.file("notice.j2", text);
        let seen = bench.grid(&["check"]).exits(3).stderr();
        asked.push(seen);
    }
    insta::assert_snapshot!(told(&[right, wrong, push]), @r#"
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    $ grid check
    ! error: accounts.list.j2:1:1: `accounts` is a list and cannot be printed; use `accounts | join(", ")` or `accounts | tojson`
    !   1 | {{- accounts -}}
    !     | ^^^^^^^^^^^^^^^^
    ! 
    ! login.j2:2:1: `bindings.accounts` is a map and cannot be printed; select one of its keys
    !   2 | {{ bindings.accounts }}
    !     | ^^^^^^^^^^^^^^^^^^^^^^^
    ! 
    ! notice.j2:1:1: `node` is a map and cannot be printed; available: name, address, tags; did you mean `node.name`?
    !   1 | a {{ node }}
    !     | ^^^^^^^^^^^^
    [exit 3]
    $ grid push cygnus
    try  push 1  maria@lap3
    round 0  cygnus    cannot be composed: notice: notice.j2:1: `node` is a map and cannot be printed; available: name, address, tags; did you mean `node.name`?
    minted   accounts/billing, generation 1
    round 1  atlas     cannot be composed: accounts: accounts.list.j2:1: `accounts` is a list and cannot be printed; use `accounts | join(", ")` or `accounts | tojson`
    round 1  borealis  flushed  never sent                            sent [TIME] s
    incomplete: 1 machine sent, 2 failed, 0 already current
    failed      atlas   cannot be composed: accounts: accounts.list.j2:1: `accounts` is a list and cannot be printed; use `accounts | join(", ")` or `accounts | tojson`
    failed      cygnus  cannot be composed: notice: notice.j2:1: `node` is a map and cannot be printed; available: name, address, tags; did you mean `node.name`?
    accounts on atlas is not installed: its change did not arrive, because it failed
    billing on atlas is not installed: its change did not arrive, because a failure ended the sends to this machine
    notice on cygnus is not installed: its change did not arrive, because it failed
    ! exit 4: a machine failed or is waiting for another
    ! next: fix accounts.list.j2 (line 1); fix notice.j2 (line 1), then run `grid push --behind`
    [exit 4]
    "#);
    insta::assert_snapshot!(asked.concat(), @r#"
    error: notice.j2:1:1: `mesh.nodes` is a map and cannot be printed; available: atlas, borealis, cygnus; select one of its keys
      1 | {{ mesh.nodes }}
        | ^^^^^^^^^^^^^^^^
    error: notice.j2:1:1: `node.tags` is a list and cannot be printed; use `node.tags | join(", ")` or `node.tags | tojson`
      1 | {{ node.tags }}
        | ^^^^^^^^^^^^^^^
    error: notice.j2:1:1: `service` is a map and cannot be printed; available: name, directory, data; did you mean `service.name`?
      1 | {{ service }}
        | ^^^^^^^^^^^^^
    error: notice.j2:1:1: `bindings` is a map and cannot be printed; select one of its keys
      1 | {{ bindings }}
        | ^^^^^^^^^^^^^^
    error: notice.j2:1:1: `secrets` is a map and cannot be printed; select one of its keys
      1 | {{ secrets }}
        | ^^^^^^^^^^^^^
    error: notice.j2:1:1: this value is a map and cannot be printed; available: hunter2; select one of its keys
      1 | {{ {"hunter2": 1} }}
        | ^^^^^^^^^^^^^^^^^^^^
    error: notice.j2:1:1: `range(3)` is a list and cannot be printed; use `range(3) | join(", ")` or `range(3) | tojson`
      1 | {{ range(3) }}
        | ^^^^^^^^^^^^^^
    "#);
}

#[test]
fn undefined_value_error_names_value_and_setting() {
    let bench = all_current();
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.edit(
        "[services.notice]\n",
        "[secrets.api]\ncommand = [\"echo\", \"hunter2\"]\n\n[services.notice]\n",
    );
    bench.file("notice.j2", "{{ node.adress }}\n");
    let plain = bench.grid(&["compose", "cygnus"]).exits(3);
    // After a secret was read, only what stands in the template is quoted.
    bench.file("notice.j2", "{{ secrets.api }}\n{{ node.adress }}\n");
    let template = bench.grid(&["compose", "cygnus"]).exits(3);
    // Reporting the error fetches no further secret.
    bench.edit(
        "[\"echo\", \"hunter2\"]",
        "[\"sh\", \"-c\", \"touch asked; echo hunter2\"]",
    );
    bench.file(
        "notice.j2",
        "{{ node.adress }} {{ nod }}\n{{ secrets.api }} {{ mesh.nam|upper }}\n",
    );
    let several = [
        bench.grid(&["compose", "cygnus"]).exits(3),
        bench.grid(&["push", "cygnus"]).exits(4),
    ];
    assert!(!bench.path("asked").exists());
    bench.file("accounts.list.j2", "{{ mak }}\n{{ providr }}\n{{ mak }}\n");
    let list = bench.grid(&["compose", "atlas"]).exits(3);
    bench.edit(
        "kind = \"custom\"",
        "kind = \"custom\"\nuri = \"{{ wants.scope }}\"",
    );
    let setting = bench.grid(&["compose", "borealis"]).exits(3);
    // Whatever a template asks for, what there is instead is told, but no value of it.
    bench.edit("uri = \"{{ wants.scope }}\"\n", "");
    bench.edit("source = \"login.sh\"", "template = \"login.j2\"");
    let mut asked = Vec::new();
    for (machine, file, text) in [
        ("cygnus", "notice.j2", "{{ secrets.foo }}"),
        ("cygnus", "notice.j2", "{{ secrets.apy }}"),
        ("cygnus", "notice.j2", "{{ bindings.accounts.user }}"),
        ("cygnus", "notice.j2", "{{ services.name }}"),
        ("cygnus", "notice.j2", "{{ mesh.services.accouns.nodes }}"),
        ("borealis", "login.j2", "{{ bindings.accounts.user }}"),
        ("borealis", "login.j2", "{{ bindings.acounts.username }}"),
        (
            "borealis",
            "login.j2",
            "{% set of = bindings.accounts %}\n{{ of.pasword }}",
        ),
        (
            "atlas",
            "accounts.list.j2",
            "{% for a in accounts %}\n{{ a.user }}{% endfor %}",
        ),
        ("atlas", "accounts.list.j2", "{{ account }}"),
    ] {
        bench.file("login.j2", "");
        bench.file(file, text);
        let seen = bench.grid(&["compose", machine]).exits(3).stderr();
        asked.push(format!("{text}\n{seen}"));
    }
    assert!(!asked.concat().contains("hunter2"));
    insta::assert_snapshot!(asked.concat(), @"
    {{ secrets.foo }}
    error: failed to compose cygnus: notice: notice.j2:1: undefined value: `secrets` has no `foo`; available: api; declare it as `[secrets.foo]` in mesh.toml
    next: fix notice.j2 (line 1)
    {{ secrets.apy }}
    error: failed to compose cygnus: notice: notice.j2:1: undefined value: `secrets` has no `apy`; available: api; did you mean `api`?
    next: fix notice.j2 (line 1)
    {{ bindings.accounts.user }}
    error: failed to compose cygnus: notice: notice.j2:1: undefined value: `bindings` has no `accounts`; it is empty; notice has bindings only for the providers in its `consumes`
    next: fix notice.j2 (line 1)
    {{ services.name }}
    error: failed to compose cygnus: notice: notice.j2:1: undefined value: `services` is not defined; available: mesh, node, vars, service, bindings, secrets; did you mean `service`?
    next: fix notice.j2 (line 1)
    {{ mesh.services.accouns.nodes }}
    error: failed to compose cygnus: notice: notice.j2:1: undefined value: `mesh.services` has no `accouns`; available: accounts, billing, notice; did you mean `accounts`?
    next: fix notice.j2 (line 1)
    {{ bindings.accounts.user }}
    error: failed to compose borealis: billing: login.j2:1: undefined value: `bindings.accounts` has no `user`; available: type, provider, host, port, username, password; did you mean `username`?
    next: fix login.j2 (line 1)
    {{ bindings.acounts.username }}
    error: failed to compose borealis: billing: login.j2:1: undefined value: `bindings` has no `acounts`; available: accounts; did you mean `accounts`?
    next: fix login.j2 (line 1)
    {% set of = bindings.accounts %}
    {{ of.pasword }}
    error: failed to compose borealis: billing: login.j2:2: undefined value: `bindings.accounts` has no `pasword`; available: type, provider, host, port, username, password; did you mean `password`?
    next: fix login.j2 (line 2)
    {% for a in accounts %}
    {{ a.user }}{% endfor %}
    error: failed to compose atlas: accounts: accounts.list.j2:2: undefined value: `accounts[…]` has no `user`; available: username, consumer, generation, password, sha256, salt, salted_sha256, wants; did you mean `username`?
    next: fix accounts.list.j2 (line 2)
    {{ account }}
    error: failed to compose atlas: accounts: accounts.list.j2:1: undefined value: `account` is not defined; available: mesh, provider, mark, accounts; did you mean `accounts`?
    next: fix accounts.list.j2 (line 1)
    ");
    insta::assert_snapshot!(told(&[plain, template, setting])+ &told(&several) + &told(&[list]), @"
    $ grid compose cygnus
    ! error: failed to compose cygnus: notice: notice.j2:1: undefined value: `node` has no `adress`; available: name, address, tags; did you mean `address`?
    ! next: fix notice.j2 (line 1)
    [exit 3]
    $ grid compose cygnus
    ! error: failed to compose cygnus: notice: notice.j2:2: undefined value: `node` has no `adress`; available: name, address, tags; did you mean `address`?
    ! next: fix notice.j2 (line 2)
    [exit 3]
    $ grid compose borealis
    ! error: failed to compose borealis: billing: `uri` of `[services.accounts.provides]`: undefined value: `wants` has no `scope`; it is empty
    ! next: fix `uri` of `[services.accounts.provides]`
    [exit 3]
    $ grid compose cygnus
    ! error: failed to compose cygnus: notice: notice.j2:1: undefined value: `node` has no `adress`; available: name, address, tags; did you mean `address`?
    ! next: fix notice.j2 (line 1)
    [exit 3]
    $ grid push cygnus
    try  push 2  maria@lap3
    round 0  cygnus    cannot be composed: notice: notice.j2:1: undefined value: `node` has no `adress`; available: name, address, tags; did you mean `address`?
    incomplete: 0 machines sent, 1 failed, 2 already current
    failed      cygnus  see above
    notice on cygnus runs the version of push 1: its change did not arrive, because it failed
    ! exit 4: a machine failed or is waiting for another
    ! next: fix notice.j2 (line 1), then run `grid push --behind`
    [exit 4]
    $ grid compose atlas
    ! error: failed to compose atlas: accounts: accounts.list.j2:1: undefined value: `mak` is not defined; available: mesh, provider, mark, accounts; did you mean `mark`?
    ! next: fix accounts.list.j2 (line 1)
    [exit 3]
    ");
}

#[test]
fn hyphenated_attribute_gets_subscript_hint() {
    let bench = three_machines();
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.edit(
        "[services.notice]",
        "[secrets.api-token]\nenv = \"API_TOKEN\"\n\n[services.notice]",
    );
    bench.file(
        "notice.j2",
        "{{ secrets.api-token }}\n{{ mesh.services.no-such.nodes }}{{ secrets.api-tokn }}\n{{ node.nam }}\n",
    );
    let check = bench.grid(&["check"]).exits(3);
    bench.file("notice.j2", "{{ node.name + 1 }}\n");
    let types = bench.grid(&["check"]).exits(3);
    bench.file("notice.j2", "{{ secrets[\"api-token\"] }}\n");
    bench.grid(&["check"]).exits(0);
    insta::assert_snapshot!(told(&[check, types]), @r#"
    $ grid check
    ! error: notice.j2:1:12: undefined value: `secrets.api-token` is parsed as a subtraction; use `secrets["api-token"]`
    !   1 | {{ secrets.api-token }}
    !     |            ^^^^^^^^^
    [exit 3]
    $ grid check
    ! error: notice.j2:1:1: invalid operation: tried to use + operator on unsupported types string and number
    !   1 | {{ node.name + 1 }}
    !     | ^^^^^^^^^^^^^^^^^^^
    [exit 3]
    "#);
}

#[test]
fn check_finds_template_errors_after_secret_reference() {
    let bench = three_machines();
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    bench.edit(
        "[services.notice]",
        "[secrets.api]\nenv = \"API_TOKEN\"\n\n[services.notice]",
    );
    bench.file("notice.j2", "{{ secrets.api }}\n{{ node.tags }}\n");
    let list = bench.grid(&["check"]).exits(3);
    bench.file("notice.j2", "{{ secrets.api }}\n{% include \"foo\" %}\n");
    let included = bench.grid(&["check"]).exits(3);
    // These are right with the right secret.
    bench.file(
        "notice.j2",
        "{{ secrets.api | int + 1 }}{% if secrets.api == \"x\" %}{{ node.tags }}{% endif %}\n",
    );
    bench.grid(&["check"]).exits(0);
    insta::assert_snapshot!(told(&[list, included]), @r#"
    $ grid check
    ! error: notice.j2:2:1: `node.tags` is a list and cannot be printed; use `node.tags | join(", ")` or `node.tags | tojson`
    !   2 | {{ node.tags }}
    !     | ^^^^^^^^^^^^^^^
    [exit 3]
    $ grid check
    ! error: notice.j2:2:1: invalid operation: foo: No such file or directory
    !   2 | {% include "foo" %}
    !     | ^^^^^^^^^^^^^^^^^^^
    [exit 3]
    "#);
}

#[test]
fn a_stray_delimiter_is_reported_where_it_opens() {
    let bench = three_machines();
    bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    for (line, message) in [
        (
            "n=${#a[@]}",
            "notice.j2:2:4: syntax error: `{#` in the shell's",
        ),
        (
            "n=${#a}\n{# a comment #}",
            "notice.j2:2:4: syntax error: `{#` in the shell's",
        ),
        (
            "{# a #} {# b",
            "notice.j2:2:9: syntax error: `{#` starts a comment",
        ),
        (
            "{% raw %}",
            "notice.j2:2:1: syntax error: `{% raw %}` is missing",
        ),
        (
            "a {{ node.name",
            "notice.j2:2:3: syntax error: `{{` is never closed",
        ),
        (
            "a {{ 'b }}",
            "notice.j2:2:3: syntax error: `{{`, or a string",
        ),
        (
            "{{ “a” }}",
            "notice.j2:2:4: syntax error: U+201C is a curly quote",
        ),
    ] {
        bench.file("notice.j2", &format!("first\n{line}\nthird\nlast\n"));
        bench.grid(&["check"]).exits(3).prints(message);
    }
    bench.file(
        "notice.j2",
        "{% raw %}${#a[@]}{% endraw %} ${# a comment #}5\n",
    );
    bench.grid(&["push", "cygnus"]).exits(0);
    let sent = bench.read("machines/cygnus/grid/current/services/notice/notice.txt");
    assert_eq!(sent, "${#a[@]} $5\n");
}

/// Resource limits, in every place that takes a template.
mod limits {
    use crate::support::{Bench, with_billing};

    const LOOPS: &str = "{% for a in range(10000) %}{% for b in range(10000) %}{% for c in range(10000) %}\
                         {% endfor %}{% endfor %}{% endfor %}";

    /// Runs grid with 1 GiB of address space and a CPU limit, so that a regression cannot exhaust the machine.
    /// The limit must not time the test: a debug build on a busy machine takes over 20 s to fill 384 MiB.
    fn assert_capped(bench: &Bench, arguments: &[&str], code: i32, message: &str) {
        let output = bench
            .around("sh")
            .args([
                "-c",
                "ulimit -c 0; ulimit -v 1048576; ulimit -t 200; exec \"$@\"",
                "sh",
            ])
            .arg(env!("CARGO_BIN_EXE_grid"))
            .args(arguments)
            .env("RAYON_NUM_THREADS", "2")
            .output()
            .unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(
            output.status.code(),
            Some(code),
            "{arguments:?} {message}: {text:.600}"
        );
        assert!(
            text.contains(message),
            "{arguments:?} {message}: {text:.600}"
        );
    }

    fn with_template(source: &str) -> Bench {
        let bench = with_billing();
        bench.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
        bench.file("notice.j2", source);
        bench
    }

    fn assert_refused(source: &str, message: &str) {
        assert_capped(&with_template(source), &["check"], 3, message);
    }

    /// As a file, an include, a grant list and a binding.
    fn assert_refused_everywhere(source: &str, message: &str) {
        let bench = with_template(source);
        assert_capped(&bench, &["check"], 3, message);
        bench.file("part.j2", source);
        bench.file("notice.j2", "{% include 'part.j2' %}");
        assert_capped(
            &bench,
            &["compose", "cygnus"],
            3,
            "part.j2:1: template limit exceeded",
        );
        bench.file("notice.j2", "");
        bench.file("accounts.list.j2", source);
        assert_capped(&bench, &["check"], 3, message);
        bench.file("accounts.list.j2", "");
        bench.edit(
            "kind = \"custom\"",
            &format!("kind = \"custom\"\nuri = \"{source}\""),
        );
        assert_capped(&bench, &["check"], 3, message);
    }

    fn accumulate(first: &str, next: &str) -> String {
        format!(
            "{{% set n = namespace(v={first}) %}}{{% for i in range(100000) %}}{{% set n.v = {next} %}}{{% endfor %}}"
        )
    }

    #[test]
    fn a_push_exits_3_and_still_sends_the_other_machines() {
        let bench = with_billing();
        bench.edit("source = \"notice.txt\"", "template = \"notice.txt\"");
        bench.file("notice.txt", LOOPS);
        let output = bench.grid(&["push", "--all"]).exits(3).all();
        assert!(output.contains("template limit exceeded"), "{output}");
        assert!(bench.path("machines/borealis/grid/current").exists());
        assert!(!bench.path("machines/cygnus/grid/current").exists());
    }

    #[test]
    fn work_is_limited() {
        assert_refused_everywhere(LOOPS, "rendering takes more than 40");
    }

    #[test]
    fn output_is_limited() {
        assert_refused(
            "{% for a in range(100000) %}{{ 'x' * 100000 }}{% endfor %}",
            "output is larger than 64 MiB",
        );
    }

    #[test]
    fn intermediate_values_are_limited() {
        assert_refused_everywhere(&accumulate("'x'", "n.v ~ n.v"), "template limit exceeded");
        assert_refused(
            &accumulate("''", "'x' * 70000000"),
            "a string is larger than 64 MiB",
        );
        assert_refused(&accumulate("[1]", "n.v + n.v"), "more than 1000000 items");
        for next in ["[n.v]", "{'a': n.v}", "n"] {
            assert_refused(&accumulate("1", next), "nested more than 100 levels");
        }
    }

    #[test]
    fn memory_is_limited() {
        assert_refused_everywhere("{{ '{:9999999999}'.format(1) }}", "larger than 64 MiB");
    }

    #[test]
    fn memory_that_grows_gradually_is_limited() {
        slow!();
        assert_refused_everywhere("{{ ([1] * 100000000) | tojson }}", "takes more than");
        assert_refused(
            "{{ (['x' * 1000000] * 100000) | string }}",
            "takes more than",
        );
        // The engine charges these only after it has allocated.
        for source in [
            "{{ (['x' * 1000000] * 100000) ~ '' }}",
            "{% macro m(a) %}{{ m(a + a) }}{% endmacro %}{{ m([1]) }}",
        ] {
            assert_refused(
                source,
                "notice.j2: template limit exceeded: rendering uses more than 384 MiB",
            );
        }
    }

    #[test]
    fn nesting_is_limited() {
        let sum = format!("{{{{ 1{} }}}}", "+1".repeat(50_000));
        assert_refused_everywhere(&sum, "more than 1000 operators");
        for link in [
            "|abs",
            ".a",
            "[0]",
            "()",
            " if 1 else 1",
            " and not 1",
            "+[1, 2]",
        ] {
            assert_refused(
                &format!("{{{{ node{} }}}}", link.repeat(50_000)),
                "more than 1000 operators",
            );
        }
        let branches = format!("{{% if 0 %}}{}{{% endif %}}", "{% elif 0 %}".repeat(50_000));
        assert_refused(&branches, "more than 1000 `elif` branches");
        assert_refused("{% include 'notice.j2' %}", "recurse too deeply");
        assert_refused(
            "{% macro m() %}{{ m() }}{% endmacro %}{{ m() }}",
            "recurse too deeply",
        );
        // A lint parses plain files to see whether they look like templates.
        let bench = with_billing();
        bench.file("notice.txt", &format!("{{{{ {}1 }}}}", "-".repeat(50_000)));
        assert_capped(&bench, &["check"], 0, "3 machines");
    }

    #[test]
    fn a_template_over_10000_nodes_renders() {
        let bench = with_template(
            "{% set n = namespace(text='', names=[]) %}{% for name in mesh.nodes if name.startswith('node-') %}\
             {% set n.text = n.text ~ name ~ ',' %}{% set n.names = n.names + [name] %}{% endfor %}\
             {{ n.text }}{{ n.names|join(',') }}",
        );
        let names: Vec<String> = (0..10_000).map(|n| format!("node-{n:05}")).collect();
        let nodes: String = names
            .iter()
            .map(|name| {
                format!("[nodes.{name}]\ncourier = \"local\"\nroot = \"machines/{name}\"\n")
            })
            .collect();
        bench.edit("[nodes.cygnus]", &format!("{nodes}[nodes.cygnus]"));
        bench.grid(&["compose", "cygnus", "--out", "out"]).exits(0);
        let rendered = bench.read("out/services/notice/notice.txt");
        assert!(
            rendered == format!("{0},{0}", names.join(",")),
            "{rendered:.200}"
        );
    }
}
