//! Errors in machine declarations.

use grid::testing::mesh::Become;

use super::folder::{Folder, errors};

#[test]
fn invalid_machine_settings_are_reported() {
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
    mesh.toml:5:8: `user`: a user name must not start with a dash
      5 | user = "-oProxyCommand=x"
        |        ^^^^^^^^^^^^^^^^^^

    mesh.toml:6:8: `root` must be an absolute path for a machine reached over SSH
      6 | root = "relative"
        |        ^^^^^^^^^^
        = a relative `root` requires `courier = "local"`

    mesh.toml:8:1: unknown key `adress`
      8 | adress = "10.0.0.1"
        | ^^^^^^
        = did you mean `address`?

    mesh.toml:10:11: `address`: set the port with `port`, not in the address
      10 | address = "10.0.0.1:22"
         |           ^^^^^^^^^^^^^

    mesh.toml:11:8: `port` must be a port from 1 to 65535, not 0
      11 | port = 0
         |        ^

    mesh.toml:12:15: an element of `tags` must be a string, not 5
      12 | tags = ["eu", 5, "EU"]
         |               ^

    mesh.toml:12:18: an element of `tags`: a name may contain only lowercase letters, digits and hyphens, not 'E'
      12 | tags = ["eu", 5, "EU"]
         |                  ^^^^

    mesh.toml:14:11: `address`: write the IPv6 address without brackets
      14 | address = "[fd00::1]"
         |           ^^^^^^^^^^^

    mesh.toml:15:11: `courier` cannot be "shh"
      15 | courier = "shh"
         |           ^^^^^
         = did you mean "ssh"?

    mesh.toml:16:10: `become` cannot be "doas"
      16 | become = "doas"
         |          ^^^^^^
         = expected "sudo" or "none"

    mesh.toml:18:11: `address`: set the user name with `user`, not in the address
      18 | address = "root@d"
         |           ^^^^^^^^

    mesh.toml:19:8: `root`: a path cannot contain an empty, '.' or '..' component
      19 | root = "/var/../etc"
         |        ^^^^^^^^^^^^^

    mesh.toml:20:1: missing key `reason` in `hold`
      20 | hold = { until = 2026-12-01 }
         | ^^^^
         = write `{ reason = "…", until = 2026-12-01 }`

    mesh.toml:22:27: unknown key `untill`
      22 | hold = { reason = "rack", untill = 2026-12-01 }
         |                           ^^^^^^
         = did you mean `until`?

    mesh.toml:24:35: `until`: expected a date like 2026-12-01
      24 | hold = { reason = "rack", until = 2026-12-01T10:00:00Z }
         |                                   ^^^^^^^^^^^^^^^^^^^^

    mesh.toml:26:8: `hold` must be a reason in quotes, or `{ reason = "…", until = 2026-12-01 }`, not true
      26 | hold = true
         |        ^^^^

    mesh.toml:27:8: `port` must be a port from 1 to 65535, not a string
      27 | port = "22"
         |        ^^^^
         = remove the quotes

    mesh.toml:29:5: a machine must be a table
      29 | h = "10.0.0.8"
         |     ^^^^^^^^^^
         = write `[nodes.h]` with its keys below
    "#);
}

#[test]
fn machines_sharing_one_root_are_rejected() {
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
    insta::assert_snapshot!(errors(text), @"
    mesh.toml:6:8: b and a have the same address and the same root, /var/lib/grid/prod
      6 | [nodes.b]
        |        ^
        = change the `root` of one machine, or remove one; a is declared at mesh.toml:4

    mesh.toml:14:8: e and d use the same directory on the controller, here
      14 | [nodes.e]
         |        ^
         = change the `root` of one machine, or remove one; d is declared at mesh.toml:11
    ");
}

#[test]
fn nested_roots_are_rejected() {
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
    mesh.toml:7:8: the root of b (/r/a/releases/b) is inside the root of a (/r/a) at the same address, so a push to a could delete it
      7 | [nodes.b]
        |        ^
        = choose `root` directories that do not overlap; a is declared at mesh.toml:4

    mesh.toml:17:8: the root of e (here/e/e) is inside the root of f (here) on the controller, so a push to f could delete it
      17 | [nodes.e]
         |        ^
         = choose `root` directories that do not overlap; f is declared at mesh.toml:20
    ");
}

#[test]
fn nested_roots_are_detected_across_manifests_folder() {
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
    mesh.toml:10:8: the root of c (here/b/c) is inside the root of a (here) on the controller, so a push to a could delete it
      10 | [nodes.c]
         |        ^
         = choose `root` directories that do not overlap; a is declared at mesh.toml:4
    ");
}

#[test]
fn url_as_host_and_wrong_node_list_form_get_hints() {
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
    mesh.toml:5:11: `address`: expected a host name or IP address, without a scheme or port
      5 | address = "ssh://a"
        |           ^^^^^^^^^

    mesh.toml:7:9: `nodes` must be a list, not a string
      7 | nodes = "a"
        |         ^^^
        = write `node = "atlas"`, or `nodes = ["atlas", "@eu"]`

    mesh.toml:8:40: `host`: expected a host name or IP address, without a scheme or port
      8 | provides = { kind = "rabbitmq", host = "http://foo:1" }
        |                                        ^^^^^^^^^^^^^^

    mesh.toml:10:8: `node`: use a list for several machines: `nodes = ["a", "b"]`
      10 | node = "a, b"
         |        ^^^^^^

    mesh.toml:12:8: `root` cannot be `/`
      12 | root = "/"
         |        ^^^
         = use a dedicated directory like "/opt/grid"; grid may delete anything in it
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
        = expected "sudo" or "none"

    mesh.toml:6:11: `courier` cannot be a list
      6 | courier = ["ssh"]
        |           ^^^^^^^
        = expected "ssh", "openssh", "local" or "manifests"

    mesh.toml:8:8: `move` cannot be 1
      8 | move = 1
        |        ^
        = expected "stop-first" or "start-first"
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
    mesh.toml:4:14: unknown key `example`: a machine name cannot contain dots
      4 | [nodes.atlas.example.com]
        |              ^^^^^^^
        = write `[nodes.atlas]` with `address = "atlas.example.com"`

    mesh.toml:5:17: unknown key `lan`: a machine name cannot contain dots
      5 | [nodes.borealis.lan]
        |                 ^^^
        = write `[nodes.borealis]` with `address = "borealis.lan"`

    mesh.toml:7:15: unknown key `labels`
      7 | [nodes.cygnus.labels]
        |               ^^^^^^
        = valid keys: `address`, `port`, `user`, `identity`, `root`, `become`, `become_password`, `courier`, `folder`, `sync_timeout`, `runtime_mirror`, `firewall`, `tags`, `hold`, `pins`, `region`, `zone`, `gateway`, `site` and `vars`

    mesh.toml:9:14: unknown key `gatewya`
      9 | [nodes.draco.gatewya]
        |              ^^^^^^^
        = did you mean `gateway`?

    mesh.toml:10:19: unknown key `v2`: a service name cannot contain dots
      10 | [services.billing.v2]
         |                   ^^
         = write `[services.billing-v2]`

    mesh.toml:12:15: unknown key `environment`
      12 | [services.web.environment]
         |               ^^^^^^^^^^^
         = use `env = { NAME = "value" }` for environment variables
    "#);
}

#[test]
fn machine_settings_override_defaults() {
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
