//! Hints for misplaced keys and malformed table headers.

use super::folder::{MACHINES, errors, errors_in};

#[test]
fn key_under_wrong_header_gets_placement_hint() {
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
    mesh.toml:9:1: unknown key `path`
      9 | path = "a"
        | ^^^^
        = move `path` directly below `[[services.notice.files]]`

    mesh.toml:10:1: unknown key `mode`
      10 | mode = "0644"
         | ^^^^
         = move `mode` directly below `[[services.notice.files]]`

    mesh.toml:14:1: unknown key `check`
      14 | check = ["true"]
         | ^^^^^
         = move `check` directly below `[services.notice]`

    mesh.toml:15:1: unknown key `port`
      15 | port = 1
         | ^^^^
         = move `port` directly below `[services.notice.provides]`

    mesh.toml:17:1: unknown key `port`
      17 | port = 7000
         | ^^^^
         = move `port` directly below `[services.keys.provides]`

    mesh.toml:18:1: unknown key `kind`
      18 | kind = "custom"
         | ^^^^
         = move `kind` directly below `[services.keys.provides]`

    mesh.toml:19:1: unknown key `vhost`
      19 | vhost = "a"
         | ^^^^^
         = move `vhost` into an entry of `consumes`: `consumes = { PROVIDER = { vhost = … } }`

    mesh.toml:20:1: unknown key `address`
      20 | address = "10.0.0.1"
         | ^^^^^^^
         = move `address` directly below `[nodes.NAME]` or `[defaults]`

    mesh.toml:22:33: unknown key `node`
      22 | provides = { kind = "rabbitmq", node = "atlas" }
         |                                 ^^^^
         = move `node` directly below `[services.inline]`

    mesh.toml:23:1: unknown key `port`
      23 | port = 7000
         | ^^^^
         = move `port` inside the braces of `provides`

    mesh.toml:24:38: unknown key `apply`
      24 | files = [{ path = "a", content = "", apply = ["a"] }]
         |                                      ^^^^^
         = move `apply` directly below `[services.inline]`

    mesh.toml:25:1: unknown key `mode`
      25 | mode = "0644"
         | ^^^^
         = move `mode` inside the braces of `files`

    mesh.toml:30:1: unknown key `consumes`
      30 | consumes = ["a"]
         | ^^^^^^^^
         = move `consumes` directly below `[services.broker]`

    mesh.toml:31:1: unknown key `check`
      31 | check = ["true"]
         | ^^^^^
         = move `check` directly below `[services.broker]`

    mesh.toml:32:1: unknown key `template`
      32 | template = "a.j2"
         | ^^^^^^^^
         = this key belongs to provider kind "custom"

    mesh.toml:34:1: unknown key `owner`
      34 | owner = "a"
         | ^^^^^
         = move `owner` directly below `[services.billing]`

    mesh.toml:36:1: unknown key `owner`
      36 | owner = "a"
         | ^^^^^
         = move `owner` directly below `[services.billing]`
    "#);
    insta::assert_snapshot!(errors("user = \"maria\"\nnode = \"atlas\"\nsecret = 1\n[mesh]\nname = \"prod\"\nport = 1\n[nodes.a]\ncheck = [\"true\"]\nfoo = 1\n"), @r#"
    mesh.toml:1:1: unknown top-level key `user`
      1 | user = "maria"
        | ^^^^
        = move `user` directly below `[nodes.NAME]` or `[defaults]`

    mesh.toml:2:1: unknown top-level key `node`
      2 | node = "atlas"
        | ^^^^
        = move `node` directly below `[services.NAME]`

    mesh.toml:3:1: unknown top-level key `secret`
      3 | secret = …
        | ^^^^^^
        = did you mean `secrets`?

    mesh.toml:6:1: unknown key `port`
      6 | port = 1
        | ^^^^
        = move `port` directly below `[nodes.NAME]` or `[defaults]`

    mesh.toml:8:1: unknown key `check`
      8 | check = ["true"]
        | ^^^^^
        = move `check` directly below `[services.NAME]`

    mesh.toml:9:1: unknown key `foo`
      9 | foo = 1
        | ^^^
        = valid keys: `address`, `port`, `user`, `identity`, `root`, `become`, `become_password`, `courier`, `folder`, `sync_timeout`, `runtime_mirror`, `firewall`, `tags`, `hold`, `pins`, `region`, `zone`, `gateway`, `site` and `vars`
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
environment = { A = "1" }
depends_on = ["broker"]
group = "maria"
files = [{ name = "a", text = "", group = "a" }, { path = "b", src = "b" }]
provides = { kind = "rabbitmq", user = "a" }
"#;
    insta::assert_snapshot!(errors_in(text), @r#"
    mesh.toml:9:1: unknown key `name`
      9 | name = "cetus"
        | ^^^^
        = the machine name goes in the header: `[nodes.NAME]`

    mesh.toml:10:1: unknown key `hostname`
      10 | hostname = "127.0.0.4"
         | ^^^^^^^^
         = use `address` for the host name or IP address

    mesh.toml:11:1: unknown key `ssh_key`
      11 | ssh_key = "~/.ssh/id"
         | ^^^^^^^
         = use `identity` for a private key file; by default your usual SSH keys are tried

    mesh.toml:12:1: unknown key `password`
      12 | password = …
         | ^^^^^^^^
         = password authentication is not supported; use your usual SSH keys or set `identity`

    mesh.toml:13:1: unknown key `username`
      13 | username = "maria"
         | ^^^^^^^^
         = use `user` for the SSH user

    mesh.toml:15:1: unknown key `name`
      15 | name = "notice"
         | ^^^^
         = the service name goes in the header: `[services.NAME]`

    mesh.toml:16:1: unknown key `timeout`
      16 | timeout = "5s"
         | ^^^^^^^
         = use `limits` for timeouts, like `limits = { check = "2m" }`

    mesh.toml:17:1: unknown key `environment`
      17 | environment = { A = "1" }
         | ^^^^^^^^^^^
         = use `env = { NAME = "value" }` for environment variables

    mesh.toml:18:1: unknown key `depends_on`
      18 | depends_on = ["broker"]
         | ^^^^^^^^^^
         = use `consumes = ["broker"]` to depend on a provider

    mesh.toml:19:1: unknown key `group`
      19 | group = "maria"
         | ^^^^^
         = use `owner = "user:group"` to set file ownership

    mesh.toml:20:12: unknown key `name`
      20 | files = [{ name = "a", text = "", group = "a" }, { path = "b", src = "b" }]
         |            ^^^^
         = use `path` for the destination

    mesh.toml:20:24: unknown key `text`
      20 | files = [{ name = "a", text = "", group = "a" }, { path = "b", src = "b" }]
         |                        ^^^^
         = use `content` for inline text, or `source` to copy a file

    mesh.toml:20:35: unknown key `group`
      20 | files = [{ name = "a", text = "", group = "a" }, { path = "b", src = "b" }]
         |                                   ^^^^^
         = use `owner = "user:group"` to set file ownership

    mesh.toml:20:64: unknown key `src`
      20 | files = [{ name = "a", text = "", group = "a" }, { path = "b", src = "b" }]
         |                                                                ^^^
         = use `source` to copy a file, or `template` to render one

    mesh.toml:21:33: unknown key `user`
      21 | provides = { kind = "rabbitmq", user = "a" }
         |                                 ^^^^
         = use `as` for the user that loads the grant list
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
    mesh.toml:5:8: a machine must be a table
      5 | name = "cetus"
        |        ^^^^^^^
        = put the keys below a `[nodes.NAME]` header

    mesh.toml:6:11: a machine must be a table
      6 | address = "127.0.0.4"
        |           ^^^^^^^^^^^
        = put the keys below a `[nodes.NAME]` header

    mesh.toml:7:5: a machine must be a table
      7 | a = "127.0.0.4"
        |     ^^^^^^^^^^^
        = write `[nodes.a]` with its keys below

    mesh.toml:8:1: a machine must be a table
      8 | [[nodes.cygnus]]
        | ^^^^^^^^^^^^^^^^
        = write `[nodes.cygnus]`, with single brackets

    mesh.toml:11:10: a service must be a table
      11 | notice = "cetus"
         |          ^^^^^^^
         = write `[services.notice]` with its keys below

    mesh.toml:13:7: a secret must be a table
      13 | api = …
         |       ^
         = give the secret's source with `file`, `command` or `env`, like `api = { file = "secrets/api.age" }`

    mesh.toml:14:7: a secret must be a table
      14 | env = …
         |       ^
         = put the keys below a `[secrets.NAME]` header
    "#);
    insta::assert_snapshot!(errors(&format!("{MACHINES}[[nodes]]\nname = \"cetus\"\n")), @"
    mesh.toml:7:3: `nodes` must be a table
      7 | [[nodes]]
        |   ^^^^^
        = write a machine as `[nodes.NAME]`
    ");
}
