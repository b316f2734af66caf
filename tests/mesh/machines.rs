//! Errors in machine declarations.

use grid::mesh::Become;

use super::folder::{Folder, errors};

#[test]
fn machines_are_read_with_care() {
    let text = r#"
[mesh]
name = "prod"
[defaults]
user = "-oProxyCommand=x"
root = "relative"
[nodes.a]
adress = "10.0.0.1"
[nodes.b]
address = "10.0.0.1:22"
port = 0
tags = ["eu", 5, "EU"]
[nodes.c]
address = "[fd00::1]"
courier = "shh"
become = "doas"
[nodes.d]
address = "root@d"
root = "/var/../etc"
hold = { until = 2026-12-01 }
[nodes.e]
hold = { reason = "rack", untill = 2026-12-01 }
[nodes.f]
hold = { reason = "rack", until = 2026-12-01T10:00:00Z }
[nodes.g]
hold = true
port = "22"
[nodes]
h = "10.0.0.8"
"#;
    insta::assert_snapshot!(errors(text), @r#"
    mesh.toml:5:8: `user`: a login does not begin with a dash
      5 | user = "-oProxyCommand=x"
        |        ^^^^^^^^^^^^^^^^^^

    mesh.toml:6:8: the root of a machine that is reached by ssh is an absolute path
      6 | root = "relative"
        |        ^^^^^^^^^^
        = only with `courier = "local"` may it be relative to the declaration

    mesh.toml:8:1: there is no key `adress` here
      8 | adress = "10.0.0.1"
        | ^^^^^^
        = did you mean `address`?

    mesh.toml:10:11: `address`: the port stands in `port`, not in the address
      10 | address = "10.0.0.1:22"
         |           ^^^^^^^^^^^^^

    mesh.toml:11:8: `port` has to be a port, from 1 to 65535, not 0
      11 | port = 0
         |        ^

    mesh.toml:12:15: an element of `tags` has to be a text in quotes, not 5
      12 | tags = ["eu", 5, "EU"]
         |               ^

    mesh.toml:12:18: an element of `tags`: a name has only lowercase letters, digits and hyphens, not 'E'
      12 | tags = ["eu", 5, "EU"]
         |                  ^^^^

    mesh.toml:14:11: `address`: an IPv6 address stands without brackets
      14 | address = "[fd00::1]"
         |           ^^^^^^^^^^^

    mesh.toml:15:11: `courier` cannot be "shh"
      15 | courier = "shh"
         |           ^^^^^
         = did you mean "ssh"?

    mesh.toml:16:10: `become` cannot be "doas"
      16 | become = "doas"
         |          ^^^^^^
         = it can be "sudo" or "none"

    mesh.toml:18:11: `address`: the login stands in `user`, not in the address
      18 | address = "root@d"
         |           ^^^^^^^^

    mesh.toml:19:8: `root`: a path has no empty, '.' or '..' part
      19 | root = "/var/../etc"
         |        ^^^^^^^^^^^^^

    mesh.toml:20:1: a hold has a reason
      20 | hold = { until = 2026-12-01 }
         | ^^^^
         = write `{ reason = "…", until = 2026-12-01 }`

    mesh.toml:22:27: there is no key `untill` here
      22 | hold = { reason = "rack", untill = 2026-12-01 }
         |                           ^^^^^^
         = did you mean `until`?

    mesh.toml:24:35: `until`: a day is written like 2026-12-01
      24 | hold = { reason = "rack", until = 2026-12-01T10:00:00Z }
         |                                   ^^^^^^^^^^^^^^^^^^^^

    mesh.toml:26:8: `hold` has to be a reason in quotes, or `{ reason = "…", until = 2026-12-01 }`, not true
      26 | hold = true
         |        ^^^^

    mesh.toml:27:8: `port` has to be a port, from 1 to 65535, not a text
      27 | port = "22"
         |        ^^^^
         = write it without quotes

    mesh.toml:29:5: a machine is a table
      29 | h = "10.0.0.8"
         |     ^^^^^^^^^^
         = write `[nodes.h]`, and its keys below
    "#);
}

#[test]
fn two_machines_cannot_be_one_folder() {
    let text = r#"
[mesh]
name = "prod"
[nodes.a]
address = "10.0.0.1"
[nodes.b]
address = "10.0.0.1"
[nodes.c]
address = "10.0.0.1"
port = 2222
[nodes.d]
courier = "local"
root = "here"
[nodes.e]
courier = "local"
root = "here"
"#;
    insta::assert_snapshot!(errors(text), @r"
    mesh.toml:6:8: b and a have the same address and the same root, /var/lib/grid/prod
      6 | [nodes.b]
        |        ^
        = give one of them another `root`, or take it away; a is at mesh.toml:4

    mesh.toml:14:8: e and d are the same folder of the controller, here
      14 | [nodes.e]
         |        ^
         = give one of them another `root`, or take it away; d is at mesh.toml:11
    ");
}

#[test]
fn no_machine_lies_in_the_root_of_another() {
    let text = r#"
[mesh]
name = "prod"
[nodes.a]
address = "10.0.0.1"
root = "/r/a"
[nodes.b]
address = "10.0.0.1"
root = "/r/a/releases/b"
courier = "openssh"
[nodes.c]
address = "10.0.0.1"
root = "/r/ab"
[nodes.d]
address = "10.0.0.2"
root = "/r/a/releases/b"
[nodes.e]
courier = "local"
root = "here/e/e"
[nodes.f]
courier = "local"
root = "here"
"#;
    insta::assert_snapshot!(errors(text), @"
    mesh.toml:7:8: the root of b, /r/a/releases/b, lies in the root of a, /r/a, at the same address: what is sent to a may delete it
      7 | [nodes.b]
        |        ^
        = give one of them a `root` that is not in the other's; a is at mesh.toml:4

    mesh.toml:17:8: the root of e, here/e/e, lies in the root of f, here, of the controller: what is sent to f may delete it
      17 | [nodes.e]
         |        ^
         = give one of them a `root` that is not in the other's; f is at mesh.toml:20
    ");
}

#[test]
fn a_folder_of_resources_between_two_roots_hides_neither_from_the_other() {
    let text = r#"
[mesh]
name = "prod"
[nodes.a]
courier = "local"
root = "here"
[nodes.b]
courier = "manifests"
folder = "here/b"
[nodes.c]
courier = "local"
root = "here/b/c"
[signals]
"#;
    insta::assert_snapshot!(errors(text), @"
    mesh.toml:10:8: the root of c, here/b/c, lies in the root of a, here, of the controller: what is sent to a may delete it
      10 | [nodes.c]
         |        ^
         = give one of them a `root` that is not in the other's; a is at mesh.toml:4
    ");
}

#[test]
fn a_url_is_no_host_and_one_machine_is_no_list() {
    let text = r#"
[mesh]
name = "prod"
[nodes.a]
address = "ssh://a"
[services.broker]
nodes = "a"
provides = { kind = "rabbitmq", host = "http://foo:1" }
[services.b]
node = "a, b"
[nodes.b]
root = "/"
"#;
    insta::assert_snapshot!(errors(text), @r#"
    mesh.toml:5:11: `address`: a name or an address stands here, without scheme and port
      5 | address = "ssh://a"
        |           ^^^^^^^^^

    mesh.toml:7:9: `nodes` has to be a list in brackets, not a text
      7 | nodes = "a"
        |         ^^^
        = write `node = "atlas"`, or `nodes = ["atlas", "@eu"]`

    mesh.toml:8:40: `host`: a name or an address stands here, without scheme and port
      8 | provides = { kind = "rabbitmq", host = "http://foo:1" }
        |                                        ^^^^^^^^^^^^^^

    mesh.toml:10:8: `node`: several machines are a list: `nodes = ["a", "b"]`
      10 | node = "a, b"
         |        ^^^^^^

    mesh.toml:12:8: `root` cannot be `/`, the whole machine
      12 | root = "/"
         |        ^^^
         = name a folder of its own below `/`, like "/opt/grid": what is in it, grid may delete
    "#);
}

#[test]
fn a_type_error_for_an_enum_lists_its_variants() {
    let text = r#"
[mesh]
name = "prod"
[nodes.a]
become = true
courier = ["ssh"]
[services.a]
move = 1
"#;
    insta::assert_snapshot!(errors(text), @r#"
    mesh.toml:5:10: `become` cannot be true
      5 | become = true
        |          ^^^^
        = it can be "sudo" or "none"

    mesh.toml:6:11: `courier` cannot be a list
      6 | courier = ["ssh"]
        |           ^^^^^^^
        = it can be "ssh", "openssh", "local" or "manifests"

    mesh.toml:8:8: `move` cannot be 1
      8 | move = 1
        |        ^
        = it can be "stop-first" or "start-first"
    "#);
}

#[test]
fn dotted_names_are_distinguished_from_unknown_subtables() {
    let text = r#"
[mesh]
name = "prod"
[nodes.atlas.example.com]
[nodes.borealis.lan]
user = "maria"
[nodes.cygnus.labels]
rack = "7"
[nodes.draco.gatewya]
[services.billing.v2]
node = "atlas"
[services.web.environment]
PORT = "80"
"#;
    insta::assert_snapshot!(errors(text), @r#"
    mesh.toml:4:14: there is no key `example` here, and a machine's name has no dots
      4 | [nodes.atlas.example.com]
        |              ^^^^^^^
        = write `[nodes.atlas]`, and below it `address = "atlas.example.com"`

    mesh.toml:5:17: there is no key `lan` here, and a machine's name has no dots
      5 | [nodes.borealis.lan]
        |                 ^^^
        = write `[nodes.borealis]`, and below it `address = "borealis.lan"`

    mesh.toml:7:15: there is no key `labels` here
      7 | [nodes.cygnus.labels]
        |               ^^^^^^
        = known here: `address`, `port`, `user`, `identity`, `root`, `become`, `courier`, `folder`, `tags`, `hold`, `pins`, `region`, `zone`, `gateway` and `site`

    mesh.toml:9:14: there is no key `gatewya` here
      9 | [nodes.draco.gatewya]
        |              ^^^^^^^
        = did you mean `gateway`?

    mesh.toml:10:19: there is no key `v2` here, and a service's name has no dots
      10 | [services.billing.v2]
         |                   ^^
         = write `[services.billing-v2]`

    mesh.toml:12:15: there is no key `environment` here
      12 | [services.web.environment]
         |               ^^^^^^^^^^^
         = variables stand in a file of `files`, which the program or its unit reads; those of accounts are in `{release}/NAME.env`, if the provider gives any
    "#);
}

#[test]
fn a_machine_says_otherwise_than_the_defaults() {
    let folder = Folder::with(
        "[mesh]\nname = \"prod\"\n[defaults]\nuser = \"deploy\"\nbecome = \"sudo\"\n\
         [nodes.atlas]\n[nodes.borealis]\nuser = \"root\"\nbecome = \"none\"\n",
    );
    let mesh = folder.load().unwrap().mesh;
    let login = |name: &str| {
        let node = &mesh.nodes[name];
        (node.user.as_deref(), node.become_root)
    };
    assert_eq!(login("atlas"), (Some("deploy"), Some(Become::Sudo)));
    assert_eq!(login("borealis"), (Some("root"), None));
}
