//! Errors in `provides`.

use grid::testing::types::ServiceName;

use super::folder::{Folder, MACHINES, errors_in, is_right};

#[test]
fn provider_as_and_via_are_parsed_and_validated() {
    let text = r#"
[services.a]
provides = { kind = "rabbitmq", as = "rabbitmq", via = ["podman", "exec", "-i", "it's"] }
[services.b]
provides = { kind = "rabbitmq" }
"#;
    let folder = Folder::with(&format!("{MACHINES}{text}"));
    let mesh = folder.load().unwrap().mesh;
    let runs = |name: &str| {
        mesh.services[&ServiceName::new(name).unwrap()]
            .provides
            .as_ref()
            .unwrap()
            .runs
            .clone()
    };
    assert_eq!(runs("a").user.unwrap().as_str(), "rabbitmq");
    assert_eq!(
        runs("a").via.unwrap().words(),
        ["podman", "exec", "-i", "it's"]
    );
    assert_eq!(runs("b"), grid::testing::kinds::ExecOptions::default());
    let wrong = r#"
[services.a]
provides = { kind = "rabbitmq", as = "a b" }
[services.b]
provides = { kind = "rabbitmq", as = "a:b", via = "podman exec" }
[services.c]
provides = { kind = "rabbitmq", as = 5, via = [] }
[services.d]
provides = { kind = "rabbitmq", as = "$(id)", vai = ["x"] }
"#;
    insta::assert_snapshot!(errors_in(wrong), @r#"
    mesh.toml:9:38: `as`: a user name must be 1 to 32 letters, digits, dots, dashes or underscores
      9 | provides = { kind = "rabbitmq", as = "a b" }
        |                                      ^^^^^

    mesh.toml:11:38: `as`: a user name must be 1 to 32 letters, digits, dots, dashes or underscores
      11 | provides = { kind = "rabbitmq", as = "a:b", via = "podman exec" }
         |                                      ^^^^^

    mesh.toml:11:51: `via` must be a list, not a string
      11 | provides = { kind = "rabbitmq", as = "a:b", via = "podman exec" }
         |                                                   ^^^^^^^^^^^^^
         = write `via = ["podman", "exec"]`

    mesh.toml:13:38: `as` must be a user name, in quotes, not 5
      13 | provides = { kind = "rabbitmq", as = 5, via = [] }
         |                                      ^

    mesh.toml:13:47: `via`: a command must start with a program name
      13 | provides = { kind = "rabbitmq", as = 5, via = [] }
         |                                               ^^

    mesh.toml:15:38: `as`: a user name must be 1 to 32 letters, digits, dots, dashes or underscores
      15 | provides = { kind = "rabbitmq", as = "$(id)", vai = ["x"] }
         |                                      ^^^^^^^

    mesh.toml:15:47: unknown key `vai`
      15 | provides = { kind = "rabbitmq", as = "$(id)", vai = ["x"] }
         |                                               ^^^
         = did you mean `via`?
    "#);
}

#[test]
fn provider_settings_are_validated_per_kind() {
    let text = r#"
[services.a]
provides = { kind = "rabitmq", port = 5672 }
[services.b]
provides = { port = 5672 }
[services.c]
provides = "rabbitmq"
[services.d]
provides = { kind = "rabbitmq", prot = 5672, host = "a b", port = 70000, via = "atlas" }
[services.e]
provides = { kind = "custom", check = ["b"] }
[services.f]
nodes = ["@eu"]
provides = { kind = "rabbitmq" }
[services.g]
provides = { kind = "custom", template = "no/such.j2", load = ["a"], check = ["b"] }
[services.h]
consumes = ["a", "g"]
"#;
    insta::assert_snapshot!(errors_in(text), @r#"
    mesh.toml:9:21: unknown provider kind "rabitmq"
      9 | provides = { kind = "rabitmq", port = 5672 }
        |                     ^^^^^^^^^
        = did you mean "rabbitmq"?

    mesh.toml:11:1: missing key `kind`
      11 | provides = { port = 5672 }
         | ^^^^^^^^
         = add `kind`: "rabbitmq", "custom", "postgresql", "redis" or "mysql"; a server without accounts needs only `provides = { kind = "custom", port = PORT }`

    mesh.toml:13:12: `provides` must be a table
      13 | provides = "rabbitmq"
         |            ^^^^^^^^^^
         = write `provides = { kind = "…" }`

    mesh.toml:15:33: unknown key `prot`
      15 | provides = { kind = "rabbitmq", prot = 5672, host = "a b", port = 70000, via = "atlas" }
         |                                 ^^^^
         = did you mean `port`?

    mesh.toml:15:53: `host`: a host name may contain only letters, digits, dots, hyphens and underscores
      15 | provides = { kind = "rabbitmq", prot = 5672, host = "a b", port = 70000, via = "atlas" }
         |                                                     ^^^^^

    mesh.toml:15:67: `port` must be a port from 1 to 65535, not 70000
      15 | provides = { kind = "rabbitmq", prot = 5672, host = "a b", port = 70000, via = "atlas" }
         |                                                                   ^^^^^

    mesh.toml:15:80: `via` must be a list, not a string
      15 | provides = { kind = "rabbitmq", prot = 5672, host = "a b", port = 70000, via = "atlas" }
         |                                                                                ^^^^^^^
         = write `via = ["atlas"]`

    mesh.toml:17:1: missing key `load`
      17 | provides = { kind = "custom", check = ["b"] }
         | ^^^^^^^^
         = add `load = ["sh", "{release}/x.sh", "load"]`: a command that reads the grant list from standard input

    mesh.toml:17:1: missing key `template`
      17 | provides = { kind = "custom", check = ["b"] }
         | ^^^^^^^^
         = add `template = "x.j2"`: the grant list template, relative to mesh.toml; a server without accounts needs only `provides = { kind = "custom", port = PORT }`

    mesh.toml:20:1: provider f runs on 2 machines but has no `host` for consumers to connect to
      20 | provides = { kind = "rabbitmq" }
         | ^^^^^^^^
         = add `host = "…"` with a name or address that covers all of them, such as a load balancer

    mesh.toml:22:1: provider kind "custom" has no default port
      22 | provides = { kind = "custom", template = "no/such.j2", load = ["a"], check = ["b"] }
         | ^^^^^^^^
         = add `port = …`

    mesh.toml:22:42: file "no/such.j2" not found
      22 | provides = { kind = "custom", template = "no/such.j2", load = ["a"], check = ["b"] }
         |                                          ^^^^^^^^^^^^
         = create the file; its path is relative to the directory of mesh.toml
    "#);
    is_right(
        "[services.f]\nnodes = [\"@eu\"]\nprovides = { kind = \"rabbitmq\", host = \"mq.example.org\" }\n",
    );
}

#[test]
fn provider_errors_show_the_source_as_it_was_loaded() {
    let folder = Folder::with(
        "[mesh]\nname = \"prod\"\n[services.broker]\nprovides = { kind = \"rabbitmq\", port = 5672 }\n",
    );
    let loaded = folder.load().unwrap();
    std::fs::remove_file(folder.path().join("mesh.toml")).unwrap();
    let broker = ServiceName::new("broker").unwrap();
    let wrong = loaded.wrong_provides(&broker, "it is wrong".to_owned());
    insta::assert_snapshot!(wrong.to_string().replace(folder.path().as_str(), "DIR"), @r#"
    DIR/mesh.toml:4:1: it is wrong
      4 | provides = { kind = "rabbitmq", port = 5672 }
        | ^^^^^^^^
    "#);
}
