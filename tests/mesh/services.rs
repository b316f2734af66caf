//! Errors in service declarations and their dependencies.

use super::folder::{Folder, MACHINES, errors, errors_in, is_right};

#[test]
fn unknown_machines_tags_and_providers_are_reported() {
    let text = r#"
[services.broker]
node = "atals"
provides = { kind = "rabbitmq" }
[services.a]
node = "atlas"
nodes = ["@ue", "@eu", "zeus", "@all"]
consumes = ["brokr", "a", "plain", "broker", "broker"]
[services.plain]
[services.b]
consumes = { broker = { vhots = "x", wait = "no" }, nobody = {}, plain = true, Broker = {} }
[services.c]
consumes = "broker"
[services.d]
node = 3
"#;
    insta::assert_snapshot!(errors_in(text), @r#"
    mesh.toml:9:8: unknown machine atals
      9 | node = "atals"
        |        ^^^^^^^
        = did you mean "atlas"? If atals was removed, also remove it from `node` of broker

    mesh.toml:13:9: `node` and `nodes` cannot both be set
      13 | nodes = ["@ue", "@eu", "zeus", "@all"]
         |         ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
         = list all machines in `nodes`

    mesh.toml:13:10: no machine has the tag @ue
      13 | nodes = ["@ue", "@eu", "zeus", "@all"]
         |          ^^^^^
         = did you mean "@eu"?

    mesh.toml:13:24: unknown machine zeus
      13 | nodes = ["@ue", "@eu", "zeus", "@all"]
         |                        ^^^^^^
         = declare `[nodes.zeus]`, or remove it from `nodes` of a

    mesh.toml:13:32: no machine has the tag @all
      13 | nodes = ["@ue", "@eu", "zeus", "@all"]
         |                                ^^^^^^
         = add `tags = ["all"]` to a machine, or remove the tag from `nodes` of a

    mesh.toml:14:13: unknown service brokr
      14 | consumes = ["brokr", "a", "plain", "broker", "broker"]
         |             ^^^^^^^
         = did you mean "broker"?

    mesh.toml:14:22: a consumes itself
      14 | consumes = ["brokr", "a", "plain", "broker", "broker"]
         |                      ^^^
         = remove the service from its own `consumes`

    mesh.toml:14:27: plain is not a provider
      14 | consumes = ["brokr", "a", "plain", "broker", "broker"]
         |                           ^^^^^^^
         = add `provides` to plain; a server without accounts needs only `provides = { kind = "custom", port = PORT }`

    mesh.toml:14:46: broker is consumed twice
      14 | consumes = ["brokr", "a", "plain", "broker", "broker"]
         |                                              ^^^^^^^^
         = list each provider once

    mesh.toml:17:25: unknown key `vhots`
      17 | consumes = { broker = { vhots = "x", wait = "no" }, nobody = {}, plain = true, Broker = {} }
         |                         ^^^^^
         = did you mean `vhost`?

    mesh.toml:17:45: `wait` must be `true` or `false`, not a string
      17 | consumes = { broker = { vhots = "x", wait = "no" }, nobody = {}, plain = true, Broker = {} }
         |                                             ^^^^
         = write `wait = true` or `wait = false`, without quotes

    mesh.toml:17:53: unknown service nobody
      17 | consumes = { broker = { vhots = "x", wait = "no" }, nobody = {}, plain = true, Broker = {} }
         |                                                     ^^^^^^
         = declare `[services.nobody]`, or remove it from b's `consumes`

    mesh.toml:17:74: an entry of `consumes` must be a table
      17 | consumes = { broker = { vhots = "x", wait = "no" }, nobody = {}, plain = true, Broker = {} }
         |                                                                          ^^^^
         = write `plain = {}`, or the list `consumes = ["plain"]`

    mesh.toml:17:80: a name may contain only lowercase letters, digits and hyphens, not 'B'
      17 | consumes = { broker = { vhots = "x", wait = "no" }, nobody = {}, plain = true, Broker = {} }
         |                                                                                ^^^^^^

    mesh.toml:19:12: `consumes` must be a list of services or a table
      19 | consumes = "broker"
         |            ^^^^^^^^
         = write `consumes = ["broker"]`

    mesh.toml:21:8: `node` must be a machine name or "@tag", not 3
      21 | node = 3
         |        ^
    "#);
}

#[test]
fn keys_of_another_kind_and_list_as_node_get_hints() {
    let text = r#"
[nodes.m]
address = "10.0.0.1"
[services.a]
node = ["m"]
provides = { kind = "rabbitmq", template = "a.j2", load = ["true"], hots = "m", colour = "red" }
"#;
    insta::assert_snapshot!(errors(text), @r#"
    mesh.toml:1:1: missing table `[mesh]`
      1 | 
        | ^
        = add `[mesh]` with `name = "…"`

    mesh.toml:5:8: `node` must be a machine name or "@tag", not a list
      5 | node = ["m"]
        |        ^^^^^
        = for several machines, use `nodes = ["atlas", "@eu"]`

    mesh.toml:6:33: unknown key `template`
      6 | provides = { kind = "rabbitmq", template = "a.j2", load = ["true"], hots = "m", colour = "red" }
        |                                 ^^^^^^^^
        = this key belongs to provider kind "custom"

    mesh.toml:6:52: unknown key `load`
      6 | provides = { kind = "rabbitmq", template = "a.j2", load = ["true"], hots = "m", colour = "red" }
        |                                                    ^^^^
        = this key belongs to provider kind "custom"

    mesh.toml:6:69: unknown key `hots`
      6 | provides = { kind = "rabbitmq", template = "a.j2", load = ["true"], hots = "m", colour = "red" }
        |                                                                     ^^^^
        = did you mean `host`?

    mesh.toml:6:81: unknown key `colour`
      6 | provides = { kind = "rabbitmq", template = "a.j2", load = ["true"], hots = "m", colour = "red" }
        |                                                                                 ^^^^^^
        = valid keys: `rabbitmqctl`, `as`, `ca`, `host`, `kind`, `port`, `public`, `tls` and `via`
    "#);
}

#[test]
fn invalid_commands_and_limits_are_reported() {
    let text = r#"
[services.a]
apply = "systemctl restart a"
check = []
test = ["a", 5]
remove = [""]
move = "stopfirst"
owner = "a:b:c"
limits = { apply = "2h", lod = "1s", check = 30 }
provide = {}
"#;
    insta::assert_snapshot!(errors_in(text), @r#"
    mesh.toml:9:9: `apply` must be a list, not a string
      9 | apply = "systemctl restart a"
        |         ^^^^^^^^^^^^^^^^^^^^^
        = write `apply = ["systemctl", "restart", "a"]`

    mesh.toml:10:9: `check`: a command must start with a program name
      10 | check = []
         |         ^^

    mesh.toml:11:14: an element of `test` must be a string, not 5
      11 | test = ["a", 5]
         |              ^

    mesh.toml:12:10: `remove`: a command must start with a program name
      12 | remove = [""]
         |          ^^^^

    mesh.toml:13:8: `move` cannot be "stopfirst"
      13 | move = "stopfirst"
         |        ^^^^^^^^^^^
         = did you mean "stop-first"?

    mesh.toml:14:9: `owner`: expected `user` or `user:group`, using only letters, digits, `.`, `_` and `-`
      14 | owner = "a:b:c"
         |         ^^^^^^^

    mesh.toml:15:20: `apply`: a timeout must be between "1s" and "60m"
      15 | limits = { apply = "2h", lod = "1s", check = 30 }
         |                    ^^^^

    mesh.toml:15:26: unknown key `lod`
      15 | limits = { apply = "2h", lod = "1s", check = 30 }
         |                          ^^^
         = did you mean `load`?

    mesh.toml:15:46: `check` must be a duration in quotes, like "30s" or "2m", not 30
      15 | limits = { apply = "2h", lod = "1s", check = 30 }
         |                                              ^^

    mesh.toml:16:1: unknown key `provide`
      16 | provide = {}
         | ^^^^^^^
         = did you mean `provides`?
    "#);
}

#[test]
fn cycle_of_waiting_services_is_rejected() {
    let text = r#"
[services.a]
node = "atlas"
provides = { kind = "rabbitmq" }
consumes = ["c"]
[services.b]
provides = { kind = "rabbitmq" }
consumes = ["a"]
[services.c]
node = "atlas"
provides = { kind = "rabbitmq" }
consumes = ["b", "d"]
[services.d]
node = "borealis"
provides = { kind = "rabbitmq" }
"#;
    insta::assert_snapshot!(errors_in(text), @r#"
    mesh.toml:11:13: dependency cycle between services: a -> c -> b -> a
      11 | consumes = ["c"]
         |             ^^^
         = if a retries its connection, let it start without waiting: `consumes = { c = { wait = false } }`
    "#);
    is_right(&text.replace("[\"a\"]", "{ a = { wait = false } }"));
}

#[test]
fn dependency_cycle_between_machines_is_allowed() {
    is_right(
        r#"
[services.a]
node = "atlas"
provides = { kind = "rabbitmq" }
[services.b]
node = "borealis"
provides = { kind = "rabbitmq" }
[services.c]
node = "atlas"
consumes = ["b"]
[services.d]
node = "borealis"
consumes = ["a"]
"#,
    );
}

#[test]
fn unknown_names_in_binding_templates_get_suggestions() {
    let text = "[mesh]\nname = \"prod\"\n[nodes.atlas]\n[services.db]\nnode = \"atlas\"\n[services.db.provides]\n\
                kind = \"custom\"\nport = 1\ntemplate = \"templates/billing.toml.j2\"\nload = [\"l\"]\ncheck = [\"c\"]\n\
                uri = \"db://{{ usrname }}:{{ password }}@{{ authority }}/{{ wants.any }}\"\n\
                entries = { \"a.b\" = \"{{ hostname }}\" }\nenv = { A = \"{{ nothing_like_it }}\" }\n";
    insta::assert_snapshot!(Folder::with(text).errors(), @r#"
    mesh.toml:12:1: unknown variable {{ usrname }} in `uri` of db
      12 | uri = "db://{{ usrname }}:{{ password }}@{{ authority }}/{{ wants.any }}"
         | ^^^
         = did you mean `username`?

    mesh.toml:13:13: unknown variable {{ hostname }} in `entries.a.b` of db
      13 | entries = { "a.b" = "{{ hostname }}" }
         |             ^^^^^
         = available variables: authority, consumer, generation, host, mesh, password, port, provider, username, wants

    mesh.toml:14:9: unknown variable {{ nothing_like_it }} in `env.A` of db
      14 | env = { A = "{{ nothing_like_it }}" }
         |         ^
         = available variables: authority, consumer, generation, host, mesh, password, port, provider, username, wants
    "#);
    Folder::with(
        &text
            .replace("usrname", "username")
            .replace("hostname", "host")
            .replace("nothing_like_it", "port"),
    )
    .load()
    .unwrap();
}

#[test]
fn misspelt_release_placeholder_is_reported_at_command() {
    let text = r#"
[services.a]
node = "atlas"
test = ["true"]
check = [
  "sh",
  "{relase}/a.sh",
]
[services.a.provides]
kind = "custom"
port = 1
template = "templates/billing.toml.j2"
load = ["{relase}/load"]
check = ["true"]
"#;
    insta::assert_snapshot!(Folder::with(&format!("{MACHINES}{text}")).errors(), @r#"
    mesh.toml:11:1: unknown placeholder {relase} in `check` of a
      11 | check = [
         | ^^^^^
         = did you mean `{release}`?

    mesh.toml:19:1: unknown placeholder {relase} in `load` of a
      19 | load = ["{relase}/load"]
         | ^^^^
         = did you mean `{release}`?
    "#);
}
