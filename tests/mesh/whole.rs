//! Loading a whole declaration: its files, `[mesh]`, and the reporting of multiple errors.

use std::time::Duration;

use grid::testing::mesh::{Become, CourierKind, DiagnosticKind, Limits, Move};
use grid::testing::types::NodeName;

use super::folder::{Folder, MACHINES, errors, good};

#[test]
fn a_syntax_error_causes_no_type_error() {
    insta::assert_snapshot!(errors("[mesh]\nname = \"prod\"\n[nodes.atlas]\naddress == \"10.0.0.1\"\nuser == \"x\"\ntags =\n[services.a]\nnode == \"atlas\"\n"), @r#"
    mesh.toml:4:10: invalid TOML: extra `=`, expected nothing
      4 | address == "10.0.0.1"
        |          ^
    "#);
}

#[test]
fn valid_declaration_loads_all_fields() {
    let folder = good();
    let loaded = folder.load().unwrap_or_else(|wrong| panic!("{wrong}"));
    assert_eq!(loaded.files, ["mesh.toml"]);
    let mesh = loaded.mesh;
    assert_eq!(mesh.name.as_str(), "prod");
    assert_eq!(mesh.recipients[0].name, "maria");
    assert_eq!(mesh.secrets.len(), 3);

    let atlas = &mesh.nodes["atlas"];
    assert_eq!(atlas.host(), "10.0.0.1");
    assert_eq!(atlas.user.as_deref(), Some("grid"));
    assert_eq!(atlas.root.as_str(), "/var/lib/grid/prod");
    assert_eq!(atlas.become_root, Some(Become::Sudo));
    let here = &mesh.nodes["here"];
    let folder = folder.path().canonicalize_utf8().unwrap();
    assert_eq!(here.root.as_str(), folder.join("machines/here"));
    assert_eq!(here.courier, CourierKind::Local);
    let hold = mesh.nodes["borealis"].hold.as_ref().unwrap();
    assert_eq!(hold.until, Some(jiff::civil::date(2026, 12, 1)));

    let broker = &mesh.services["broker"];
    assert_eq!(broker.provides.as_ref().unwrap().port, 5673);
    let billing = &mesh.services["billing"];
    let on: Vec<&str> = billing.nodes.iter().map(NodeName::as_str).collect();
    assert_eq!(on, ["atlas", "borealis"]);
    assert!(!billing.consumes["broker"].wait);
    assert_eq!(billing.moves, Move::StartFirst);
    assert_eq!(billing.limits.test, Duration::from_secs(10));
    assert_eq!(billing.limits.apply, Duration::from_secs(120));
    assert_eq!(billing.limits.check, Limits::default().check);
    assert_eq!(billing.owner.as_ref().unwrap().as_str(), "billing:billing");
    assert_eq!(billing.files.len(), 2);
    assert_eq!(mesh.longest_chain(), 2);
}

#[test]
fn missing_declaration_suggests_init() {
    let folder = Folder::new(&[]);
    insta::assert_snapshot!(folder.errors(), @"
    mesh.toml: declaration not found
      = run `grid init` to create one, or pass `--mesh DIR` to use another directory
    ");
    let wrong = folder.load().unwrap_err();
    assert_eq!(wrong.errors[0].kind, DiagnosticKind::Missing);
}

#[test]
fn invalid_toml_error_shows_expected_token() {
    insta::assert_snapshot!(errors("[mesh]\nname = \"prod\n[nodes.atlas]\nport 22\nuser = \"a\" \"b\"\n"), @r#"
    mesh.toml:2:13: invalid TOML: invalid basic string, expected `"`
      2 | name = "prod
        |             ^
    "#);
}

#[test]
fn a_duplicate_table_is_reported_once() {
    let text = r#"
[mesh]
name = "prod"
[nodes.atlas]
[services.x]
node = "atlas"
[services.x.limits]
load = "1s"
[services.x]
node = "atlas"
[services.x.limits]
load = "1s"
[services.x]
[services.y]
owner = "a"
owner = "b"
"#;
    insta::assert_snapshot!(errors(text), @r#"
    mesh.toml:9:11: x is declared twice
      9 | [services.x]
        |           ^
        = also declared at mesh.toml:5

    mesh.toml:13:11: x is declared twice
      13 | [services.x]
         |           ^
         = also declared at mesh.toml:5

    mesh.toml:16:1: owner is declared twice
      16 | owner = "b"
         | ^^^^^
         = also declared at mesh.toml:15
    "#);
}

#[test]
fn syntax_error_suppresses_unknown_reference_errors() {
    let text = "[mesh]\nname = \"prod\"\n[nodes.atlas\n[services.a]\nnode = \"atlas\"\nfoo = 1\n";
    insta::assert_snapshot!(errors(text), @"
    mesh.toml:3:13: invalid TOML: unclosed table, expected `]`
      3 | [nodes.atlas
        |             ^
    ");
}

#[test]
fn line_with_syntax_error_gets_no_other_diagnostic() {
    let text = r#"[mesh]
name = "prod"
[nodes.m]
address = "10.0.0.1"
port = 0
[services.report
node = "m"
[[services.report.files]]
path = "a"
content = "a"
"#;
    insta::assert_snapshot!(errors(text), @"
    mesh.toml:5:8: `port` must be a port from 1 to 65535, not 0
      5 | port = 0
        |        ^

    mesh.toml:6:17: invalid TOML: unclosed table, expected `]`
      6 | [services.report
        |                 ^
    ");
}

#[test]
fn invalid_utf8_is_reported_with_line() {
    let folder = Folder::new(&[]);
    folder.write("mesh.toml", b"[mesh]\nname = \"pr\xffd\"\n");
    insta::assert_snapshot!(folder.errors(), @r#"
    mesh.toml:2:11: invalid UTF-8
      2 | name = "pr�d"
        |           ^
        = save the file as UTF-8
    "#);
}

#[test]
fn oversized_and_non_regular_files_are_rejected() {
    let folder = Folder::new(&[("mesh.toml", "[mesh]\nname = \"prod\"\n")]);
    folder.write("mesh.d/big.toml", &vec![b'#'; 8 * 1024 * 1024 + 1]);
    std::fs::create_dir(folder.path().join("mesh.d/folder.toml")).unwrap();
    insta::assert_snapshot!(folder.errors(), @"
    mesh.d/big.toml: file is too large (maximum 8 MiB)

    mesh.d/folder.toml: not a regular file
    ");
}

#[test]
fn a_name_declared_twice_names_both_places() {
    let head = "[mesh]\nname = \"prod\"\n";
    let folder = Folder::new(&[
        (
            "mesh.toml",
            &format!("{head}[nodes.atlas]\nport = 22\nport = 23\n[nodes.atlas]\n"),
        ),
        (
            "mesh.d/b.toml",
            "nodes.atlas.port = 1\n[mesh]\n[services.x]\n[defaults]\n",
        ),
        ("mesh.d/c.toml", "[defaults]\n[services]\nx = {}\n"),
        ("mesh.d/.hidden.toml", "not read"),
        ("mesh.d/README", "not read"),
    ]);
    insta::assert_snapshot!(folder.errors(), @"
    mesh.toml:5:1: port is declared twice
      5 | port = 23
        | ^^^^
        = also declared at mesh.toml:4

    mesh.toml:6:8: atlas is declared twice
      6 | [nodes.atlas]
        |        ^^^^^
        = also declared at mesh.toml:3

    mesh.d/b.toml:1:7: atlas is declared twice
      1 | nodes.atlas.port = 1
        |       ^^^^^
        = also declared at mesh.toml:6

    mesh.d/b.toml:2:2: mesh is declared twice
      2 | [mesh]
        |  ^^^^
        = also declared at mesh.toml:1

    mesh.d/c.toml:1:2: defaults is declared twice
      1 | [defaults]
        |  ^^^^^^^^
        = also declared at mesh.d/b.toml:4

    mesh.d/c.toml:3:1: x is declared twice
      3 | x = {}
        | ^
        = also declared at mesh.d/b.toml:3
    ");
}

#[test]
fn unmet_grid_version_requirement_is_reported() {
    let folder = Folder::with("[mesh]\nname = \"prod\"\ngrid = \">=99\"\nnew-key = 1\n");
    let wrong = folder.load().unwrap_err();
    assert_eq!(wrong.errors[0].kind, DiagnosticKind::Version);
    let printed = folder
        .errors()
        .replace(env!("CARGO_PKG_VERSION"), "VERSION");
    insta::assert_snapshot!(printed, @r#"
    mesh.toml:3:8: the declaration requires grid >=99, but this is grid VERSION
      3 | grid = ">=99"
        |        ^^^^^^
        = install a matching version, or change `grid` in `[mesh]` to allow this one
    "#);
}

#[test]
fn duplicates_after_a_syntax_error_are_not_reported() {
    let file = "[[services.report.files]]\npath = \"a\"\ncontent = \"\"\n";
    insta::assert_snapshot!(errors(&format!("{MACHINES}[services.my report]\nnode = \"atlas\"\n{file}{file}")), @"
    mesh.toml:7:13: invalid TOML: unclosed table, expected `]`
      7 | [services.my report]
        |             ^
    ");
}

#[test]
fn invalid_mesh_table_is_reported() {
    insta::assert_snapshot!(errors("[nodes.atlas]\n"), @r#"
    mesh.toml:1:1: missing table `[mesh]`
      1 | [nodes.atlas]
        | ^
        = add `[mesh]` with `name = "…"`
    "#);
    insta::assert_snapshot!(errors("mesh = 3\n"), @"
    mesh.toml:1:8: `mesh` must be a table
      1 | mesh = 3
        |        ^
        = write its keys in `{ … }` or below a `[header]`
    ");
    insta::assert_snapshot!(errors("[mesh]\n"), @r#"
    mesh.toml:1:2: missing key `name`
      1 | [mesh]
        |  ^^^^
        = add `name = "…"` below `[mesh]`
    "#);
    let text = r#"
[mesh]
name = "Prod"
gird = ">=0.1"
grid = "newest"
store = "etcd://10.0.0.1:port/prod"
recipients = [{ name = "maria" }, { name = "jo", key = "age1" }, "age1x", { name = "b", key = "AGE-SECRET-KEY-1X" }]
[sercets.x]
"#;
    insta::assert_snapshot!(errors(text), @r#"
    mesh.toml:3:8: `name`: a name may contain only lowercase letters, digits and hyphens, not 'P'
      3 | name = "Prod"
        |        ^^^^^^

    mesh.toml:4:1: unknown key `gird`
      4 | gird = ">=0.1"
        | ^^^^
        = did you mean `grid`?

    mesh.toml:5:8: `grid`: unexpected character 'n' while parsing major version number; expected a version requirement like ">=0.1" or ">=0.1, <0.3"
      5 | grid = "newest"
        |        ^^^^^^^^

    mesh.toml:6:9: `store`: expected 1 to 9 comma-separated endpoints, each HOST, HOST:PORT or [IPV6]:PORT
      6 | store = "etcd://10.0.0.1:port/prod"
        |         ^^^^^^^^^^^^^^^^^^^^^^^^^^^

    mesh.toml:7:15: a recipient requires `name` and `key`
      7 | recipients = [{ name = "maria" }, { name = "jo", key = "age1" }, "age1x", { name = "b", key = "AGE-SECRET-KEY-**" }]
        |               ^^^^^^^^^^^^^^^^^^
        = write `{ name = "maria", key = "age1…" }`

    mesh.toml:7:56: `key`: invalid age public key (`age1…`); `grid init` prints yours, and `age-keygen -y` prints that of any identity
      7 | recipients = [{ name = "maria" }, { name = "jo", key = "age1" }, "age1x", { name = "b", key = "AGE-SECRET-KEY-**" }]
        |                                                        ^^^^^^

    mesh.toml:7:66: an element of `recipients` must be a table, not a string
      7 | recipients = [{ name = "maria" }, { name = "jo", key = "age1" }, "age1x", { name = "b", key = "AGE-SECRET-KEY-**" }]
        |                                                                  ^^^^^^^
        = write `recipients = [{ name = "maria", key = "age1…" }]`

    mesh.toml:7:95: `key`: this is a secret key; use its public key (`age1…`) instead
      7 | recipients = [{ name = "maria" }, { name = "jo", key = "age1" }, "age1x", { name = "b", key = "AGE-SECRET-KEY-**" }]
        |                                                                                               ^^^^^^^^^^^^^^^^^^^

    mesh.toml:8:2: unknown top-level key `sercets`
      8 | [sercets.x]
        |  ^^^^^^^
        = did you mean `secrets`?
    "#);
}

#[test]
fn malformed_array_of_tables_gets_example() {
    let text = r#"
[mesh]
name = "prod"
recipients = "age1x"
[services.a]
files = ["a.conf"]
[services.b]
files = "a.conf"
"#;
    insta::assert_snapshot!(errors(text), @r#"
    mesh.toml:4:14: `recipients` must be a list, not a string
      4 | recipients = "age1x"
        |              ^^^^^^^
        = write `recipients = [{ name = "maria", key = "age1…" }]`

    mesh.toml:6:10: a file must be a table
      6 | files = ["a.conf"]
        |          ^^^^^^^^
        = declare each file as `[[services.a.files]]` with `path = "…"` and `source = "…"`

    mesh.toml:8:9: `files` must be a list of tables
      8 | files = "a.conf"
        |         ^^^^^^^^
        = declare each file as `[[services.b.files]]` with `path = "…"` and `source = "…"`
    "#);
}

#[test]
fn errors_of_all_files_are_reported_together_in_order() {
    let folder = Folder::new(&[
        (
            "mesh.toml",
            "[mesh]\nname = \"prod\"\nnmae = 1\n[services.a]\nnode = \"z\"\nconsumes = [\"b\"]\n",
        ),
        ("mesh.d/20.toml", "[services.b]\napply = 1\n"),
        (
            "mesh.d/10.toml",
            "[nodes.y]\nport = -1\n\n[[services.c.files]]\npath = \"x\"\nsource = \"s\"\n",
        ),
    ]);
    insta::assert_snapshot!(folder.errors(), @r#"
    mesh.toml:3:1: unknown key `nmae`
      3 | nmae = 1
        | ^^^^
        = did you mean `name`?

    mesh.toml:5:8: unknown machine z
      5 | node = "z"
        |        ^^^
        = declare `[nodes.z]`, or remove it from `node` of a

    mesh.toml:6:13: b is not a provider
      6 | consumes = ["b"]
        |             ^^^
        = add `provides` to b; a server without accounts needs only `provides = { kind = "custom", port = PORT }`

    mesh.d/10.toml:2:8: `port` must be a port from 1 to 65535, not -1
      2 | port = -1
        |        ^^

    mesh.d/10.toml:6:10: file "s" not found
      6 | source = "s"
        |          ^^^
        = create the file; its path is relative to the directory of mesh.toml

    mesh.d/20.toml:2:9: `apply` must be a list, not 1
      2 | apply = 1
        |         ^
    "#);
}

#[test]
fn diagnostic_serializes_to_json() {
    let wrong = Folder::with("[mesh]\nname = \"prod\"\nnmae = 1\n")
        .load()
        .unwrap_err();
    let mut json = serde_json::to_value(&wrong).unwrap();
    json["errors"][0]["file"] = "mesh.toml".into();
    insta::assert_snapshot!(format!("{json:#}"), @r#"
    {
      "errors": [
        {
          "caret": 0,
          "column": 1,
          "excerpt": "nmae = 1",
          "file": "mesh.toml",
          "help": "did you mean `name`?",
          "kind": "declaration",
          "line": 3,
          "message": "unknown key `nmae`",
          "width": 4
        }
      ]
    }
    "#);
}

#[test]
fn very_many_errors_are_counted_but_not_all_shown() {
    let text: String = (0..3000).map(|n| format!("k{n} = 1\n")).collect();
    let wrong = Folder::with(&text).load().unwrap_err();
    assert_eq!((wrong.errors.len(), wrong.omitted), (1000, 2001)); // and [mesh] is missing
}

#[test]
fn digest_depends_only_on_declaration_contents() {
    let one = good();
    assert_eq!(one.load().unwrap().digest, good().load().unwrap().digest);
    one.write("mesh.d/x.toml", b"# nothing\n");
    let with_comment = one.load().unwrap();
    assert_eq!(with_comment.files, ["mesh.toml", "mesh.d/x.toml"]);
    assert_ne!(with_comment.digest, good().load().unwrap().digest);
}
