//! TOML syntax errors and duplicate keys.

use super::folder::{Folder, MACHINES, errors_in};

#[test]
fn a_table_that_duplicates_a_key_reports_both_locations() {
    let text = r#"
[services.a]
provides = { kind = "rabbitmq" }
[services.a.provides]
kind = "rabbitmq"
[services.b.provides]
kind = "rabbitmq"
[services.b]
provides = { kind = "rabbitmq" }
[services.c]
files = []
[[services.c.files]]
path = "a"
"#;
    insta::assert_snapshot!(errors_in(text), @r#"
    mesh.toml:10:13: provides is declared twice
      10 | [services.a.provides]
         |             ^^^^^^^^
         = also declared at mesh.toml:9

    mesh.toml:15:1: provides is declared twice
      15 | provides = { kind = "rabbitmq" }
         | ^^^^^^^^
         = also declared at mesh.toml:12

    mesh.toml:18:14: files is declared twice
      18 | [[services.c.files]]
         |              ^^^^^
         = also declared at mesh.toml:17
    "#);
}

#[test]
fn only_the_first_syntax_error_of_each_file_is_reported() {
    let main = format!("{MACHINES}user = maria\nport 22\nunknown = 1\n");
    let more = "[services.a]\ncheck = [\"sh\" \"x\"]\nowner = 'it's'\n";
    let folder = Folder::new(&[("mesh.toml", &main), ("mesh.d/a.toml", more)]);
    let printed = folder.errors();
    let messages: Vec<_> = printed
        .lines()
        .filter(|line| line.starts_with("mesh"))
        .collect();
    assert_eq!(
        messages,
        [
            "mesh.toml:7:8: invalid TOML: string values must be quoted, expected literal string",
            "mesh.d/a.toml:2:15: invalid TOML: missing comma between array elements, expected `,`",
        ]
    );
}

#[test]
fn merge_conflict_markers_get_a_hint() {
    for marker in ["<<<<<<< HEAD", "||||||| base", "=======", ">>>>>>> other"] {
        let printed = errors_in(&format!("{marker}\n[nodes.cetus]\n"));
        assert!(printed.contains("= unresolved merge conflict"), "{printed}");
    }
}

#[test]
fn syntax_errors_do_not_reveal_secrets() {
    for text in [
        "[secrets.a]\nenv = hunter2\n",
        "[secrets.a]\npassword: hunter2\n",
        "[ secrets ]\na = \"hunter2\n",
        "[secrets.a]\ncommand = [\"hunter2\"\n",
        "pins = [\"a\"\n[secrets.a]\nenv = hunter2\n",
    ] {
        let printed = errors_in(text);
        assert!(printed.contains("invalid TOML"), "{printed}");
        assert!(!printed.contains("hunter2"), "{printed}");
    }
}

#[test]
fn excerpts_mask_pasted_credentials() {
    for text in [
        format!("{MACHINES}password = \"hunter2\"\n"),
        format!("{MACHINES}ansible_become_pass = hunter2\n"),
        format!("secrets.a.env = hunter2\n{MACHINES}"),
    ] {
        let printed = Folder::new(&[("mesh.toml", &text)]).errors();
        assert!(
            printed.contains("= …") && !printed.contains("hunter2"),
            "{printed}"
        );
    }
}
