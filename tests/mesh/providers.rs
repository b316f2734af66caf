//! Errors in `provides`.

use grid::types::ServiceName;

use super::folder::{Folder, MACHINES, errors_in, is_right};

#[test]
fn a_provider_says_as_whom_and_through_what_its_list_is_loaded() {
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
    assert_eq!(runs("b"), grid::kinds::ExecOptions::default());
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
    mesh.toml:9:38: `as`: a user's name is at most 32 letters, digits, dots, dashes and underscores
      9 | provides = { kind = "rabbitmq", as = "a b" }
        |                                      ^^^^^

    mesh.toml:11:38: `as`: a user's name is at most 32 letters, digits, dots, dashes and underscores
      11 | provides = { kind = "rabbitmq", as = "a:b", via = "podman exec" }
         |                                      ^^^^^

    mesh.toml:11:51: `via` has to be a list in brackets, not a text
      11 | provides = { kind = "rabbitmq", as = "a:b", via = "podman exec" }
         |                                                   ^^^^^^^^^^^^^
         = write each word in quotes of its own, like ["a", "b"]

    mesh.toml:13:38: `as` has to be the name of a user, in quotes, not 5
      13 | provides = { kind = "rabbitmq", as = 5, via = [] }
         |                                      ^

    mesh.toml:13:47: `via`: a command names at least a program
      13 | provides = { kind = "rabbitmq", as = 5, via = [] }
         |                                               ^^

    mesh.toml:15:38: `as`: a user's name is at most 32 letters, digits, dots, dashes and underscores
      15 | provides = { kind = "rabbitmq", as = "$(id)", vai = ["x"] }
         |                                      ^^^^^^^

    mesh.toml:15:47: there is no key `vai` here
      15 | provides = { kind = "rabbitmq", as = "$(id)", vai = ["x"] }
         |                                               ^^^
         = did you mean `via`?
    "#);
}

#[test]
fn a_provider_is_read_in_the_words_of_its_kind() {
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
provides = { kind = "custom" }
[services.f]
nodes = ["@eu"]
provides = { kind = "rabbitmq" }
[services.g]
provides = { kind = "custom", template = "no/such.j2", load = ["a"], check = ["b"] }
[services.h]
consumes = ["a", "g"]
"#;
    insta::assert_snapshot!(errors_in(text), @r#"
    mesh.toml:9:21: there is no kind of provider "rabitmq"
      9 | provides = { kind = "rabitmq", port = 5672 }
        |                     ^^^^^^^^^
        = did you mean "rabbitmq"?

    mesh.toml:11:1: a provider has a `kind`
      11 | provides = { port = 5672 }
         | ^^^^^^^^
         = add `kind`: "rabbitmq" and "custom"

    mesh.toml:13:12: `provides` is a table
      13 | provides = "rabbitmq"
         |            ^^^^^^^^^^
         = write `provides = { kind = "…" }`

    mesh.toml:15:33: there is no key `prot` here
      15 | provides = { kind = "rabbitmq", prot = 5672, host = "a b", port = 70000, via = "atlas" }
         |                                 ^^^^
         = did you mean `port`?

    mesh.toml:15:53: `host`: a host name has only letters, digits, dots, hyphens and underscores
      15 | provides = { kind = "rabbitmq", prot = 5672, host = "a b", port = 70000, via = "atlas" }
         |                                                     ^^^^^

    mesh.toml:15:67: `port` has to be a port, from 1 to 65535, not 70000
      15 | provides = { kind = "rabbitmq", prot = 5672, host = "a b", port = 70000, via = "atlas" }
         |                                                                   ^^^^^

    mesh.toml:15:80: `via` has to be a list in brackets, not a text
      15 | provides = { kind = "rabbitmq", prot = 5672, host = "a b", port = 70000, via = "atlas" }
         |                                                                                ^^^^^^^
         = write each word in quotes of its own, like ["a", "b"]

    mesh.toml:17:1: the key `check` is missing
      17 | provides = { kind = "custom" }
         | ^^^^^^^^
         = add `check = ["sh", "{release}/x.sh", "check"]`: a command that reads the list from standard input

    mesh.toml:17:1: the key `load` is missing
      17 | provides = { kind = "custom" }
         | ^^^^^^^^
         = add `load = ["sh", "{release}/x.sh", "load"]`: a command that reads the list from standard input

    mesh.toml:17:1: the key `template` is missing
      17 | provides = { kind = "custom" }
         | ^^^^^^^^
         = add `template = "x.j2"`: a file beside mesh.toml, which makes the list

    mesh.toml:20:1: f is on 2 machines, and does not say at which host consumers reach it
      20 | provides = { kind = "rabbitmq" }
         | ^^^^^^^^
         = add `host = "…"`: a name or an address that leads to all of them

    mesh.toml:22:1: a provider of kind "custom" has no usual port
      22 | provides = { kind = "custom", template = "no/such.j2", load = ["a"], check = ["b"] }
         | ^^^^^^^^
         = add `port = …`

    mesh.toml:22:42: there is no file "no/such.j2"
      22 | provides = { kind = "custom", template = "no/such.j2", load = ["a"], check = ["b"] }
         |                                          ^^^^^^^^^^^^
         = make that file: its path is relative to the folder of mesh.toml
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
