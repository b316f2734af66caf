//! What is told of a line that is no TOML, in words of what was meant.

use super::folder::errors_in;

#[test]
fn a_list_and_its_quotes_are_told_apart_from_one_that_is_not_closed() {
    let text = r#"
[services.a]
check = ["sh" "x"]
apply = ["sh", "-c", "echo "hi""]
test = [
  "sh"
  "x",
]
owner = 'it's'
remove = "sh", "x"
[services.b]
check = ["sh",
node = "atlas"
[services.c]
check = ["sh"
[services.d]
"#;
    insta::assert_snapshot!(errors_in(text), @r#"
    mesh.toml:9:15: this is not TOML: missing comma between array elements, expected `,`
      9 | check = ["sh" "x"]
        |               ^
        = a comma stands between two elements: `["…", "…"]`

    mesh.toml:10:29: this is not TOML: missing comma between array elements, expected `,`
      10 | apply = ["sh", "-c", "echo "hi""]
         |                             ^
         = a text with `"` in it stands in the other quotes: `'…"…"…'`

    mesh.toml:13:3: this is not TOML: missing comma between array elements, expected `,`
      13 |   "x",
         |   ^
         = a comma stands between two elements: `["…", "…"]`

    mesh.toml:15:13: this is not TOML: unexpected key or value, expected newline, `#`
      15 | owner = 'it's'
         |             ^
         = a text with `'` in it stands in the other quotes: `"…'…'…"`

    mesh.toml:16:14: this is not TOML: unexpected key or value, expected newline, `#`
      16 | remove = "sh", "x"
         |              ^
         = a list stands in brackets: `remove = […, …]`

    mesh.toml:18:9: this is not TOML: a bracket that is not closed
      18 | check = ["sh",
         |         ^^^^^^
         = `]` is missing
    "#);
}

#[test]
fn marks_of_a_conflict_a_foreign_comment_and_a_name_with_spaces_are_told_as_such() {
    let text = r#"
<<<<<<< HEAD
[nodes.cetus]
=======
[nodes.cygnus]
>>>>>>> other
// a comment
; another
[nodes.bo reas]
[[services.my notice.files]]
"#;
    insta::assert_snapshot!(errors_in(text), @"
    mesh.toml:8:1: this is not TOML: invalid unquoted key, expected letters, numbers, `-`, `_`
      8 | <<<<<<< HEAD
        | ^^^^^^^
        = git left two versions of these lines here: keep what is right, and take its marks away

    mesh.toml:10:2: this is not TOML: extra `=`, expected nothing
      10 | =======
         |  ^
         = git left two versions of these lines here: keep what is right, and take its marks away

    mesh.toml:12:9: this is not TOML: key with no value, expected `=`
      12 | >>>>>>> other
         |         ^
         = git left two versions of these lines here: keep what is right, and take its marks away

    mesh.toml:13:4: this is not TOML: key with no value, expected `=`
      13 | // a comment
         |    ^
         = a comment begins with `#`

    mesh.toml:14:3: this is not TOML: key with no value, expected `=`
      14 | ; another
         |   ^
         = a comment begins with `#`

    mesh.toml:15:10: this is not TOML: unclosed table, expected `]`
      15 | [nodes.bo reas]
         |          ^
         = a name has no spaces: `[nodes.bo-reas]`

    mesh.toml:16:14: this is not TOML: unclosed array table, expected `]]`
      16 | [[services.my notice.files]]
         |              ^
         = a name has no spaces: `[[services.my-notice.files]]`
    ");
}

#[test]
fn a_text_of_several_lines_is_told_once() {
    let text = r#"
[[services.a.files]]
path = "a"
content = "one
two = 2
three"
[services.b]
owner = "b
node = "atlas"
"#;
    insta::assert_snapshot!(errors_in(text), @r#"
    mesh.toml:10:15: this is not TOML: invalid basic string, expected `"`
      10 | content = "one
         |               ^
         = a text of several lines stands in `"""`, at its begin and at its end
    "#);
}

#[test]
fn a_table_and_a_key_of_one_name_tell_where_the_other_stands() {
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
         = the other one is at mesh.toml:9

    mesh.toml:15:1: provides is declared twice
      15 | provides = { kind = "rabbitmq" }
         | ^^^^^^^^
         = the other one is at mesh.toml:12

    mesh.toml:18:14: files is declared twice
      18 | [[services.c.files]]
         |              ^^^^^
         = the other one is at mesh.toml:17
    "#);
}

#[test]
fn what_is_true_or_false_is_told_so() {
    let text = r#"
[services.a]
provides = { kind = "rabbitmq" }
[services.b]
consumes = { a = { wait = no } }
[services.c.consumes.a]
wait = yes
existing = off
"#;
    insta::assert_snapshot!(errors_in(text), @"
    mesh.toml:11:27: this is not TOML: invalid float, expected `nan`
      11 | consumes = { a = { wait = no } }
         |                           ^^
         = write `wait = false`

    mesh.toml:13:8: this is not TOML: string values must be quoted, expected literal string
      13 | wait = yes
         |        ^^^
         = write `wait = true`

    mesh.toml:14:12: this is not TOML: string values must be quoted, expected literal string
      14 | existing = off
         |            ^^^
         = write `existing = false`
    ");
}

#[test]
fn a_brace_that_is_not_closed_is_told_where_it_opens_and_nothing_of_what_follows() {
    let provides = |rest: &str| {
        errors_in(&format!(
            "\n[services.broker]\nnode = \"atlas\"\nprovides = {{ kind = \"rabbitmq\"{rest}\n\n[services.billing]\nnode = \"atlas\"\n\
             consumes = [\"broker\"]\ncheck = [\"true\"]\n"
        ))
    };
    assert_eq!(
        provides(","),
        provides("")
            .replace("\"rabbitmq\"\n", "\"rabbitmq\",\n")
            .replace("^\n", "^^\n")
    );
    insta::assert_snapshot!(provides(""), @r#"
    mesh.toml:10:12: this is not TOML: a bracket that is not closed
      10 | provides = { kind = "rabbitmq"
         |            ^^^^^^^^^^^^^^^^^^^
         = `}` is missing
    "#);
    let other = "\n[services.a]\nfiles = [{ path = \"a\", content = \"b\" ]\nprovides = {\n  kind = \"rabbitmq\"\n  port = 5672\n}\n";
    insta::assert_snapshot!(errors_in(other), @r#"
    mesh.toml:9:38: this is not TOML: invalid inline table element, expected `,`
      9 | files = [{ path = "a", content = "b" ]
        |                                      ^
        = `}` is missing before `]`
    "#);
}
