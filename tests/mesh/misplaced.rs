//! Hints for misplaced keys and malformed table headers.

use super::folder::{MACHINES, errors, errors_in};

#[test]
fn a_key_below_the_wrong_header_is_told_where_it_belongs() {
    let text = r#"
[services.notice]
path = "a"
mode = "0644"
[[services.notice.files]]
path = "a"
content = ""
check = ["true"]
port = 1
[services.keys]
port = 7000
kind = "custom"
vhost = "a"
address = "10.0.0.1"
[services.inline]
provides = { kind = "rabbitmq", node = "atlas" }
port = 7000
files = [{ path = "a", content = "", apply = ["a"] }]
mode = "0644"
[services.broker]
node = "atlas"
[services.broker.provides]
kind = "rabbitmq"
consumes = ["a"]
check = ["true"]
template = "a.j2"
[services.billing.consumes.broker]
owner = "a"
[services.billing.limits]
owner = "a"
"#;
    insta::assert_snapshot!(errors_in(text), @r#"
    mesh.toml:9:1: there is no key `path` here
      9 | path = "a"
        | ^^^^
        = `path` belongs to `[[services.notice.files]]`: write it right below that header

    mesh.toml:10:1: there is no key `mode` here
      10 | mode = "0644"
         | ^^^^
         = `mode` belongs to `[[services.notice.files]]`: write it right below that header

    mesh.toml:14:1: there is no key `check` here
      14 | check = ["true"]
         | ^^^^^
         = `check` belongs to `[services.notice]`: write it right below that header

    mesh.toml:15:1: there is no key `port` here
      15 | port = 1
         | ^^^^
         = `port` belongs to `[services.notice.provides]`: write it right below that header

    mesh.toml:17:1: there is no key `port` here
      17 | port = 7000
         | ^^^^
         = `port` belongs to `[services.keys.provides]`: write it right below that header

    mesh.toml:18:1: there is no key `kind` here
      18 | kind = "custom"
         | ^^^^
         = `kind` belongs to `[services.keys.provides]`: write it right below that header

    mesh.toml:19:1: there is no key `vhost` here
      19 | vhost = "a"
         | ^^^^^
         = `vhost` belongs to a provider that it consumes: `consumes = { PROVIDER = { vhost = … } }`

    mesh.toml:20:1: there is no key `address` here
      20 | address = "10.0.0.1"
         | ^^^^^^^
         = `address` belongs to `[nodes.NAME]`, or for all machines to `[defaults]`: write it right below that header

    mesh.toml:22:33: there is no key `node` here
      22 | provides = { kind = "rabbitmq", node = "atlas" }
         |                                 ^^^^
         = `node` belongs to `[services.inline]`: write it right below that header

    mesh.toml:23:1: there is no key `port` here
      23 | port = 7000
         | ^^^^
         = `port` belongs into the braces of `provides`

    mesh.toml:24:38: there is no key `apply` here
      24 | files = [{ path = "a", content = "", apply = ["a"] }]
         |                                      ^^^^^
         = `apply` belongs to `[services.inline]`: write it right below that header

    mesh.toml:25:1: there is no key `mode` here
      25 | mode = "0644"
         | ^^^^
         = `mode` belongs into the braces of `files`

    mesh.toml:30:1: there is no key `consumes` here
      30 | consumes = ["a"]
         | ^^^^^^^^
         = `consumes` belongs to `[services.broker]`: write it right below that header

    mesh.toml:31:1: there is no key `check` here
      31 | check = ["true"]
         | ^^^^^
         = `check` belongs to `[services.broker]`: write it right below that header

    mesh.toml:32:1: there is no key `template` here
      32 | template = "a.j2"
         | ^^^^^^^^
         = a provider of kind "custom" has this key

    mesh.toml:34:1: there is no key `owner` here
      34 | owner = "a"
         | ^^^^^
         = `owner` belongs to `[services.billing]`: write it right below that header

    mesh.toml:36:1: there is no key `owner` here
      36 | owner = "a"
         | ^^^^^
         = `owner` belongs to `[services.billing]`: write it right below that header
    "#);
    insta::assert_snapshot!(errors("user = \"maria\"\nnode = \"atlas\"\nsecret = 1\n[mesh]\nname = \"prod\"\nport = 1\n[nodes.a]\ncheck = [\"true\"]\nfoo = 1\n"), @r#"
    mesh.toml:1:1: there is no `user` in a declaration
      1 | user = "maria"
        | ^^^^
        = `user` belongs to `[nodes.NAME]`, or for all machines to `[defaults]`: write it right below that header

    mesh.toml:2:1: there is no `node` in a declaration
      2 | node = "atlas"
        | ^^^^
        = `node` belongs to `[services.NAME]`: write it right below that header

    mesh.toml:3:1: there is no `secret` in a declaration
      3 | secret = 1
        | ^^^^^^
        = did you mean `secrets`?

    mesh.toml:6:1: there is no key `port` here
      6 | port = 1
        | ^^^^
        = `port` belongs to `[nodes.NAME]`, or for all machines to `[defaults]`: write it right below that header

    mesh.toml:8:1: there is no key `check` here
      8 | check = ["true"]
        | ^^^^^
        = `check` belongs to `[services.NAME]`: write it right below that header

    mesh.toml:9:1: there is no key `foo` here
      9 | foo = 1
        | ^^^
        = known here: `address`, `port`, `user`, `identity`, `root`, `become`, `courier`, `folder`, `tags`, `hold`, `pins`, `region`, `zone`, `gateway` and `site`
    "#);
}

#[test]
fn key_names_from_other_tools_get_a_hint() {
    let text = r#"
[nodes.cetus]
name = "cetus"
hostname = "127.0.0.4"
ssh_key = "~/.ssh/id"
password = "hunter2"
username = "maria"
[services.notice]
name = "notice"
timeout = "5s"
env = { A = "1" }
depends_on = ["broker"]
user = "maria"
files = [{ name = "a", text = "", group = "a" }, { path = "b", src = "b" }]
provides = { kind = "rabbitmq", user = "a" }
"#;
    insta::assert_snapshot!(errors_in(text), @r#"
    mesh.toml:9:1: there is no key `name` here
      9 | name = "cetus"
        | ^^^^
        = the name of a machine stands in its header, `[nodes.NAME]`

    mesh.toml:10:1: there is no key `hostname` here
      10 | hostname = "127.0.0.4"
         | ^^^^^^^^
         = where a machine is reached is `address`

    mesh.toml:11:1: there is no key `ssh_key` here
      11 | ssh_key = "~/.ssh/id"
         | ^^^^^^^
         = the file of a private key is `identity`; without it the keys of your ssh are tried

    mesh.toml:12:1: there is no key `password` here
      12 | password = "hunter2"
         | ^^^^^^^^
         = there is no password: machines are reached with keys, those of your ssh or the one that `identity` names

    mesh.toml:13:1: there is no key `username` here
      13 | username = "maria"
         | ^^^^^^^^
         = as whom a machine is reached is `user`

    mesh.toml:15:1: there is no key `name` here
      15 | name = "notice"
         | ^^^^
         = the name of a service stands in its header, `[services.NAME]`

    mesh.toml:16:1: there is no key `timeout` here
      16 | timeout = "5s"
         | ^^^^^^^
         = how long each step may take is `limits`, like `limits = { check = "2m" }`

    mesh.toml:17:1: there is no key `env` here
      17 | env = { A = "1" }
         | ^^^
         = variables stand in a file of `files`, which the program or its unit reads; those of accounts are in `{release}/NAME.env`, if the provider gives any

    mesh.toml:18:1: there is no key `depends_on` here
      18 | depends_on = ["broker"]
         | ^^^^^^^^^^
         = a service waits for those on which it has an account, by `consumes = ["broker"]`

    mesh.toml:19:1: there is no key `user` here
      19 | user = "maria"
         | ^^^^
         = whose its files are is `owner`, like `owner = "user:group"`

    mesh.toml:20:12: there is no key `name` here
      20 | files = [{ name = "a", text = "", group = "a" }, { path = "b", src = "b" }]
         |            ^^^^
         = where a file goes is `path`

    mesh.toml:20:24: there is no key `text` here
      20 | files = [{ name = "a", text = "", group = "a" }, { path = "b", src = "b" }]
         |                        ^^^^
         = what stands in a file is `content`, or lies beside mesh.toml as its `source`

    mesh.toml:20:35: there is no key `group` here
      20 | files = [{ name = "a", text = "", group = "a" }, { path = "b", src = "b" }]
         |                                   ^^^^^
         = whose a file is, is `owner`, like `owner = "user:group"`

    mesh.toml:20:64: there is no key `src` here
      20 | files = [{ name = "a", text = "", group = "a" }, { path = "b", src = "b" }]
         |                                                                ^^^
         = the file beside mesh.toml is `source`, or `template` where it is to be filled in

    mesh.toml:21:33: there is no key `user` here
      21 | provides = { kind = "rabbitmq", user = "a" }
         |                                 ^^^^
         = as whom its list is loaded on its machine is `as`
    "#);
}

#[test]
fn an_entry_that_is_not_a_table_gets_a_header_hint() {
    let text = r#"
[mesh]
name = "prod"
[nodes]
name = "cetus"
address = "127.0.0.4"
a = "127.0.0.4"
[[nodes.cygnus]]
address = "127.0.0.4"
[services]
notice = "cetus"
[secrets]
api = "hunter2"
env = "hunter2"
"#;
    insta::assert_snapshot!(errors(text), @r#"
    mesh.toml:5:8: a machine is a table
      5 | name = "cetus"
        |        ^^^^^^^
        = write `[nodes.NAME]` with a name of yours, and its keys below

    mesh.toml:6:11: a machine is a table
      6 | address = "127.0.0.4"
        |           ^^^^^^^^^^^
        = write `[nodes.NAME]` with a name of yours, and its keys below

    mesh.toml:7:5: a machine is a table
      7 | a = "127.0.0.4"
        |     ^^^^^^^^^^^
        = write `[nodes.a]`, and its keys below

    mesh.toml:8:1: a machine is a table
      8 | [[nodes.cygnus]]
        | ^^^^^^^^^^^^^^^^
        = write `[nodes.cygnus]`, in single brackets

    mesh.toml:11:10: a service is a table
      11 | notice = "cetus"
         |          ^^^^^^^
         = write `[services.notice]`, and its keys below

    mesh.toml:13:7: a secret is a table
      13 | api = …
         |       ^
         = write where it comes from, like `api = { file = "secrets/api.age" }`; `command` and `env` may stand there instead

    mesh.toml:14:7: a secret is a table
      14 | env = …
         |       ^
         = write `[secrets.NAME]` with a name of yours, and its keys below
    "#);
    insta::assert_snapshot!(errors(&format!("{MACHINES}[[nodes]]\nname = \"cetus\"\n")), @"
    mesh.toml:7:3: `nodes` is a table
      7 | [[nodes]]
        |   ^^^^^
        = write a machine as `[nodes.NAME]`
    ");
}
