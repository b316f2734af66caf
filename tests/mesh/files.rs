//! Errors in file and secret declarations.

use super::folder::{Folder, MACHINES, errors, errors_in, is_right};

#[test]
fn secret_requires_exactly_one_valid_source() {
    let text = r#"
[mesh]
name = "prod"
[secrets.none]
[secrets.two]
file = "a.age"
env = "A"
[secrets.wrong]
env = "A-B"
[secrets.shell]
command = "pass show x"
[secrets.empty]
command = []
[secrets.Named]
env = "A"
[secrets.inline]
password = "hunter2"
[secrets]
text = "hunter2"
"#;
    insta::assert_snapshot!(errors(text), @r#"
    mesh.toml:4:10: a secret needs exactly one of `stored`, `file`, `command`, `env` and `generate`
      4 | [secrets.none]
        |          ^^^^
        = write one of `stored = true`, `file = "secrets/NAME.age"`, `command = ["pass", "show", "NAME"]`, `env = "NAME"` and `generate = 32`

    mesh.toml:5:10: a secret needs exactly one of `stored`, `file`, `command`, `env` and `generate`
      5 | [secrets.two]
        |          ^^^
        = write one of `stored = true`, `file = "secrets/NAME.age"`, `command = ["pass", "show", "NAME"]`, `env = "NAME"` and `generate = 32`

    mesh.toml:9:7: `env`: a variable name must consist of letters, digits and underscores, and not start with a digit
      9 | env = …
        |       ^

    mesh.toml:11:11: `command` must be a list, not a string
      11 | command = …
         |           ^
         = quote each element separately, like ["a", "b"]

    mesh.toml:13:11: `command`: a command must start with a program name
      13 | command = …
         |           ^

    mesh.toml:14:10: a name may contain only lowercase letters, digits and hyphens, not 'N'
      14 | [secrets.Named]
         |          ^^^^^

    mesh.toml:17:1: unknown key `password`
      17 | password = …
         | ^^^^^^^^
         = valid keys: `stored`, `file`, `command`, `env` and `generate`

    mesh.toml:19:8: a secret must be a table
      19 | text = …
         |        ^
         = give the secret's source with `file`, `command` or `env`, like `text = { file = "secrets/text.age" }`
    "#);
}

#[test]
fn a_missing_secret_file_is_named_only_if_it_ends_in_age() {
    let text = r#"
[mesh]
name = "prod"
[secrets.a]
file = "secrets/a.age"
[secrets.b]
file = "hunter2"
"#;
    let printed = errors(text);
    assert!(!printed.contains("hunter2"), "{printed}");
    insta::assert_snapshot!(printed, @r#"
    mesh.toml:5:8: invalid secret `file`: file "secrets/a.age" not found
      5 | file = …
        |        ^
        = the path is relative to the directory of mesh.toml; create the file with `age -r age1… -o NAME.age PLAINTEXT`, passing one `-r` for each operator

    mesh.toml:7:8: invalid secret `file`: file not found or unreadable
      7 | file = …
        |        ^
        = the path is relative to the directory of mesh.toml; create the file with `age -r age1… -o NAME.age PLAINTEXT`, passing one `-r` for each operator
    "#);
}

#[test]
fn invalid_file_entries_are_reported() {
    let text = r#"
[services.a]
[[services.a.files]]
path = "none"
[[services.a.files]]
path = "two"
content = "x"
source = "templates/billing.toml.j2"
[[services.a.files]]
content = "x"
[[services.a.files]]
path = "../up"
content = "x"
[[services.a.files]]
path = "/etc//x"
content = "x"
[[services.a.files]]
path = "mode"
content = "x"
mode = 640
[[services.a.files]]
path = "owner"
content = "x"
mode = "0999"
ower = "a"
[[services.a.files]]
path = "gone"
source = "files/gone"
[[services.a.files]]
path = "folder"
template = "templates"
[[services.a.files]]
path = "above"
source = "../above"
[[services.a.files]]
path = "absolute"
source = "/etc/passwd"
[services.b]
files = { path = "x" }
[services.c]
files = ["x"]
[[services.d.files]]
path = "~/notice.txt"
content = ""
[[services.d.files]]
path = "near"
template = "templates/biling.toml.j2"
[[services.d.files]]
path = "/etc/"
content = ""
[[services.d.files]]
path = "{release}/a"
content = ""
"#;
    let folder = Folder::with(&format!("{MACHINES}{text}"));
    insta::assert_snapshot!(folder.errors(), @r#"
    mesh.toml:10:8: a file needs exactly one of `template`, `source` and `content`
      10 | path = "none"
         |        ^^^^^^
         = write one of `template = "…"`, `source = "…"` and `content = "…"`

    mesh.toml:12:8: a file needs exactly one of `template`, `source` and `content`
      12 | path = "two"
         |        ^^^^^
         = write one of `template = "…"`, `source = "…"` and `content = "…"`

    mesh.toml:15:1: missing key `path`
      15 | [[services.a.files]]
         | ^^^^^^^^^^^^^^^^^^^^
         = add `path = "…"`, either absolute or relative to the service's directory in the release

    mesh.toml:18:8: `path`: a path cannot contain an empty, '.' or '..' component; to install outside the release, use an absolute path like "/etc/x.conf"
      18 | path = "../up"
         |        ^^^^^^^

    mesh.toml:21:8: `path`: a path cannot contain an empty, '.' or '..' component
      21 | path = "/etc//x"
         |        ^^^^^^^^^

    mesh.toml:26:8: `mode` must be octal digits in quotes, like "0640", not 640
      26 | mode = 640
         |        ^^^

    mesh.toml:30:8: `mode`: expected an octal mode like "0640"
      30 | mode = "0999"
         |        ^^^^^^

    mesh.toml:31:1: unknown key `ower`
      31 | ower = "a"
         | ^^^^
         = did you mean `owner`?

    mesh.toml:34:10: file "files/gone" not found
      34 | source = "files/gone"
         |          ^^^^^^^^^^^^
         = create the file; its path is relative to the directory of mesh.toml

    mesh.toml:37:12: "templates" is a directory; declare each file separately
      37 | template = "templates"
         |            ^^^^^^^^^^^
         = source paths are relative to the directory of mesh.toml

    mesh.toml:40:10: a source path must not have empty, `.` or `..` components
      40 | source = "../above"
         |          ^^^^^^^^^^
         = keep the file inside the declaration's directory and use a path like "files/x.conf"

    mesh.toml:43:10: a source path must be relative to the declaration
      43 | source = "/etc/passwd"
         |          ^^^^^^^^^^^^^
         = move the file into the declaration's directory, so that every checkout composes the same release

    mesh.toml:45:9: `files` must be a list of tables
      45 | files = { path = "x" }
         |         ^^^^^^^^^^^^^^
         = declare each file as `[[services.b.files]]` with `path = "…"` and `source = "…"`

    mesh.toml:47:10: a file must be a table
      47 | files = ["x"]
         |          ^^^
         = declare each file as `[[services.c.files]]` with `path = "…"` and `source = "…"`

    mesh.toml:49:8: `path`: `~` is not expanded; use the full path, like "/home/maria/x.txt"
      49 | path = "~/notice.txt"
         |        ^^^^^^^^^^^^^^

    mesh.toml:53:12: file "templates/biling.toml.j2" not found
      53 | template = "templates/biling.toml.j2"
         |            ^^^^^^^^^^^^^^^^^^^^^^^^^^
         = did you mean "templates/billing.toml.j2"?

    mesh.toml:55:8: `path`: must end with a file name, like "/etc/x.conf"
      55 | path = "/etc/"
         |        ^^^^^^^

    mesh.toml:58:8: `path`: omit `{release}`; relative paths already start in that directory
      58 | path = "{release}/a"
         |        ^^^^^^^^^^^^^
    "#);
}

#[test]
fn conflicting_file_paths_are_rejected() {
    let text = r#"
[services.a]
node = "atlas"
[[services.a.files]]
path = "x"
content = ""
[[services.a.files]]
path = "x"
content = ""
[[services.a.files]]
path = "x/y"
content = ""
[[services.a.files]]
path = "/etc/app"
content = ""
[[services.a.files]]
path = "/etc/other.conf"
content = ""
[services.b]
nodes = ["@eu"]
[[services.b.files]]
path = "/etc/app"
content = ""
[[services.b.files]]
path = "/etc/other.conf/below"
content = ""
[services.elsewhere]
node = "borealis"
[[services.elsewhere.files]]
path = "/etc/other.conf"
content = ""
"#;
    insta::assert_snapshot!(errors_in(text), @r#"
    mesh.toml:14:8: a declares the file x twice
      14 | path = "x"
         |        ^^^
         = also declared at mesh.toml:11

    mesh.toml:17:8: x cannot be both a file and a parent directory of x/y
      17 | path = "x/y"
         |        ^^^^^
         = the file is declared at mesh.toml:11

    mesh.toml:28:8: b and a both install /etc/app on atlas
      28 | path = "/etc/app"
         |        ^^^^^^^^^^
         = a declares its file at mesh.toml:20

    mesh.toml:31:8: on atlas, a installs /etc/other.conf as a file, but b needs it as a parent directory of /etc/other.conf/below
      31 | path = "/etc/other.conf/below"
         |        ^^^^^^^^^^^^^^^^^^^^^^^
         = a declares its file at mesh.toml:23
    "#);
    is_right(
        "[services.a]\nnode = \"atlas\"\nfiles = [{ path = \"/etc/x\", content = \"\" }]\n\
         [services.b]\nnode = \"borealis\"\nfiles = [{ path = \"/etc/x\", content = \"\" }]\n",
    );
}

#[test]
fn paths_reserved_by_grid_are_rejected() {
    let text = r#"
[services.a]
node = "atlas"
provides = { kind = "rabbitmq" }
files = [{ path = "grants.json", content = "" }, { path = "bindings/x", content = "" }]
[services.b]
node = "borealis"
consumes = ["a"]
files = [
  { path = "grants.json", content = "" },
  { path = "bindings/x", content = "" },
  { path = "b.env", content = "" },
  { path = "/var/lib/grid/prod/current/x", content = "" },
  { path = "/var/lib", content = "" },
]
"#;
    insta::assert_snapshot!(errors_in(text), @r#"
    mesh.toml:11:19: grants.json is reserved for the provider's grant list
      11 | files = [{ path = "grants.json", content = "" }, { path = "bindings/x", content = "" }]
         |                   ^^^^^^^^^^^^^
         = choose a different path

    mesh.toml:17:12: bindings is reserved for the service's bindings
      17 |   { path = "bindings/x", content = "" },
         |            ^^^^^^^^^^^^
         = choose a different path

    mesh.toml:18:12: b.env is reserved for the service's environment file
      18 |   { path = "b.env", content = "" },
         |            ^^^^^^^
         = choose a different path

    mesh.toml:19:12: /var/lib cannot be both a file and a parent directory of /var/lib/grid/prod/current/x
      19 |   { path = "/var/lib/grid/prod/current/x", content = "" },
         |            ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
         = the file is declared at mesh.toml:20

    mesh.toml:19:12: /var/lib/grid/prod/current/x overlaps the machine's root directory /var/lib/grid/prod
      19 |   { path = "/var/lib/grid/prod/current/x", content = "" },
         |            ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
         = use a relative path to put the file in the release, or an absolute path outside the root

    mesh.toml:20:12: /var/lib overlaps the machine's root directory /var/lib/grid/prod
      20 |   { path = "/var/lib", content = "" },
         |            ^^^^^^^^^^
         = use a relative path to put the file in the release, or an absolute path outside the root
    "#);
}
