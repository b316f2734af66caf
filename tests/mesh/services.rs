//! Errors in service declarations and their dependencies.

use super::folder::{Folder, MACHINES, errors, errors_in, is_right};

#[test]
fn what_a_service_names_exists() {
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
    mesh.toml:9:8: there is no machine atals
      9 | node = "atals"
        |        ^^^^^^^
        = did you mean "atlas"? If atals is gone, take it out of `node` of broker

    mesh.toml:13:9: a service has either `node` or `nodes`
      13 | nodes = ["@ue", "@eu", "zeus", "@all"]
         |         ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
         = write all its machines into `nodes`

    mesh.toml:13:10: no machine carries the tag @ue
      13 | nodes = ["@ue", "@eu", "zeus", "@all"]
         |          ^^^^^
         = did you mean "@eu"?

    mesh.toml:13:24: there is no machine zeus
      13 | nodes = ["@ue", "@eu", "zeus", "@all"]
         |                        ^^^^^^
         = declare it as `[nodes.zeus]`, or take it out of `nodes` of a

    mesh.toml:13:32: no machine carries the tag @all
      13 | nodes = ["@ue", "@eu", "zeus", "@all"]
         |                                ^^^^^^
         = give a machine `tags = ["all"]`, or take it out of `nodes` of a

    mesh.toml:14:13: there is no service brokr
      14 | consumes = ["brokr", "a", "plain", "broker", "broker"]
         |             ^^^^^^^
         = did you mean "broker"?

    mesh.toml:14:22: a consumes itself
      14 | consumes = ["brokr", "a", "plain", "broker", "broker"]
         |                      ^^^
         = a service has its own accounts without grid; take it out of `consumes`

    mesh.toml:14:27: plain provides nothing
      14 | consumes = ["brokr", "a", "plain", "broker", "broker"]
         |                           ^^^^^^^
         = add `provides = { kind = "…" }` to it, or take it out of a's `consumes`

    mesh.toml:14:46: broker is consumed twice
      14 | consumes = ["brokr", "a", "plain", "broker", "broker"]
         |                                              ^^^^^^^^
         = name each provider once

    mesh.toml:17:25: there is no key `vhots` here
      17 | consumes = { broker = { vhots = "x", wait = "no" }, nobody = {}, plain = true, Broker = {} }
         |                         ^^^^^
         = did you mean `vhost`?

    mesh.toml:17:45: `wait` has to be `true` or `false`, not a text
      17 | consumes = { broker = { vhots = "x", wait = "no" }, nobody = {}, plain = true, Broker = {} }
         |                                             ^^^^
         = write `wait = true` or `wait = false`, without quotes

    mesh.toml:17:53: there is no service nobody
      17 | consumes = { broker = { vhots = "x", wait = "no" }, nobody = {}, plain = true, Broker = {} }
         |                                                     ^^^^^^
         = declare it as `[services.nobody]`, or take it out of b's `consumes`

    mesh.toml:17:74: a consumption is a table
      17 | consumes = { broker = { vhots = "x", wait = "no" }, nobody = {}, plain = true, Broker = {} }
         |                                                                          ^^^^
         = write `plain = {}`, or the list `consumes = ["plain"]`

    mesh.toml:17:80: a name has only lowercase letters, digits and hyphens, not 'B'
      17 | consumes = { broker = { vhots = "x", wait = "no" }, nobody = {}, plain = true, Broker = {} }
         |                                                                                ^^^^^^

    mesh.toml:19:12: `consumes` is a list of services, or a table
      19 | consumes = "broker"
         |            ^^^^^^^^
         = write `consumes = ["broker"]`, or `consumes = { broker = { … } }`

    mesh.toml:21:8: `node` has to be a machine's name, or "@tag", not 3
      21 | node = 3
         |        ^
    "#);
}

#[test]
fn keys_of_another_kind_and_a_list_where_one_stands_are_followed_by_what_was_meant() {
    let text = r#"
[nodes.m]
address = "10.0.0.1"
[services.a]
node = ["m"]
provides = { kind = "rabbitmq", template = "a.j2", load = ["true"], hots = "m", colour = "red" }
"#;
    insta::assert_snapshot!(errors(text), @r#"
    mesh.toml:1:1: the table `[mesh]` is missing
      1 | 
        | ^
        = add `[mesh]` and below it `name = "…"`

    mesh.toml:5:8: `node` has to be a machine's name, or "@tag", not a list
      5 | node = ["m"]
        |        ^^^^^
        = several machines are named by `nodes = ["atlas", "@eu"]`

    mesh.toml:6:33: there is no key `template` here
      6 | provides = { kind = "rabbitmq", template = "a.j2", load = ["true"], hots = "m", colour = "red" }
        |                                 ^^^^^^^^
        = a provider of kind "custom" has this key

    mesh.toml:6:52: there is no key `load` here
      6 | provides = { kind = "rabbitmq", template = "a.j2", load = ["true"], hots = "m", colour = "red" }
        |                                                    ^^^^
        = a provider of kind "custom" has this key

    mesh.toml:6:69: there is no key `hots` here
      6 | provides = { kind = "rabbitmq", template = "a.j2", load = ["true"], hots = "m", colour = "red" }
        |                                                                     ^^^^
        = did you mean `host`?

    mesh.toml:6:81: there is no key `colour` here
      6 | provides = { kind = "rabbitmq", template = "a.j2", load = ["true"], hots = "m", colour = "red" }
        |                                                                                 ^^^^^^
        = known here: `rabbitmqctl`, `as`, `ca`, `host`, `kind`, `port`, `tls` and `via`
    "#);
}

#[test]
fn commands_and_limits_are_read_with_care() {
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
    mesh.toml:9:9: `apply` has to be a list in brackets, not a text
      9 | apply = "systemctl restart a"
        |         ^^^^^^^^^^^^^^^^^^^^^
        = write each word in quotes of its own, like ["a", "b"]

    mesh.toml:10:9: `check`: a command names at least a program
      10 | check = []
         |         ^^

    mesh.toml:11:14: an element of `test` has to be a text in quotes, not 5
      11 | test = ["a", 5]
         |              ^

    mesh.toml:12:10: `remove`: a command names at least a program
      12 | remove = [""]
         |          ^^^^

    mesh.toml:13:8: `move` cannot be "stopfirst"
      13 | move = "stopfirst"
         |        ^^^^^^^^^^^
         = did you mean "stop-first"?

    mesh.toml:14:9: `owner`: an owner is `user` or `user:group`, of letters, digits, `.`, `_` and `-`
      14 | owner = "a:b:c"
         |         ^^^^^^^

    mesh.toml:15:20: `apply`: a time is whole seconds or minutes, like "30s" or "2m"
      15 | limits = { apply = "2h", lod = "1s", check = 30 }
         |                    ^^^^

    mesh.toml:15:26: there is no key `lod` here
      15 | limits = { apply = "2h", lod = "1s", check = 30 }
         |                          ^^^
         = did you mean `load`?

    mesh.toml:15:46: `check` has to be a time in quotes, like "30s" or "2m", not 30
      15 | limits = { apply = "2h", lod = "1s", check = 30 }
         |                                              ^^

    mesh.toml:16:1: there is no key `provide` here
      16 | provide = {}
         | ^^^^^^^
         = did you mean `provides`?
    "#);
}

#[test]
fn services_that_wait_for_each_other_are_a_circle() {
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
    mesh.toml:11:13: these services would wait for each other: a -> c -> b -> a
      11 | consumes = ["c"]
         |             ^^^
         = let one of them start without waiting, if it retries by itself: `consumes = { c = { wait = false } }`
    "#);
    is_right(&text.replace("[\"a\"]", "{ a = { wait = false } }"));
}

#[test]
fn machines_may_depend_on_each_other_in_a_circle() {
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
fn names_that_nothing_fills_in_are_told_with_what_was_meant() {
    let text = "[mesh]\nname = \"prod\"\n[nodes.atlas]\n[services.db]\nnode = \"atlas\"\n[services.db.provides]\n\
                kind = \"custom\"\nport = 1\ntemplate = \"templates/billing.toml.j2\"\nload = [\"l\"]\ncheck = [\"c\"]\n\
                uri = \"db://{{ usrname }}:{{ password }}@{{ authority }}/{{ wants.any }}\"\n\
                entries = { \"a.b\" = \"{{ hostname }}\" }\nenv = { A = \"{{ nothing_like_it }}\" }\n";
    insta::assert_snapshot!(Folder::with(text).errors(), @r#"
    mesh.toml:12:1: `uri` of db says {{ usrname }}, which nothing fills in
      12 | uri = "db://{{ usrname }}:{{ password }}@{{ authority }}/{{ wants.any }}"
         | ^^^
         = did you mean `username`?

    mesh.toml:13:13: `entries.a.b` of db says {{ hostname }}, which nothing fills in
      13 | entries = { "a.b" = "{{ hostname }}" }
         |             ^^^^^
         = there are authority, consumer, generation, host, mesh, password, port, provider, username, wants

    mesh.toml:14:9: `env.A` of db says {{ nothing_like_it }}, which nothing fills in
      14 | env = { A = "{{ nothing_like_it }}" }
         |         ^
         = there are authority, consumer, generation, host, mesh, password, port, provider, username, wants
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
fn a_misspelt_release_is_told_at_its_command() {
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
    mesh.toml:11:1: `check` of a says {relase}, which nothing fills in
      11 | check = [
         | ^^^^^
         = did you mean `{release}`?

    mesh.toml:19:1: `load` of a says {relase}, which nothing fills in
      19 | load = ["{relase}/load"]
         | ^^^^
         = did you mean `{release}`?
    "#);
}
