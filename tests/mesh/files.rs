//! Errors in file and secret declarations.

use super::folder::{Folder, MACHINES, errors, errors_in, is_right};

#[test]
fn a_secret_has_one_source() {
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
    mesh.toml:4:10: a secret comes from exactly one of `file`, `command` and `env`
      4 | [secrets.none]
        |          ^^^^
        = write one of `file = "secrets/NAME.age"`, `command = ["pass", "show", "NAME"]` and `env = "NAME"`

    mesh.toml:5:10: a secret comes from exactly one of `file`, `command` and `env`
      5 | [secrets.two]
        |          ^^^
        = write one of `file = "secrets/NAME.age"`, `command = ["pass", "show", "NAME"]` and `env = "NAME"`

    mesh.toml:9:7: `env`: a variable's name has only letters, digits and underscores
      9 | env = …
        |       ^

    mesh.toml:11:11: `command` has to be a list in brackets, not a text
      11 | command = …
         |           ^
         = write each word in quotes of its own, like ["a", "b"]

    mesh.toml:13:11: `command`: a command names at least a program
      13 | command = …
         |           ^

    mesh.toml:14:10: a name has only lowercase letters, digits and hyphens, not 'N'
      14 | [secrets.Named]
         |          ^^^^^

    mesh.toml:17:1: there is no key `password` here
      17 | password = …
         | ^^^^^^^^
         = known here: `file`, `command` and `env`

    mesh.toml:19:8: a secret is a table
      19 | text = …
         |        ^
         = write where it comes from, like `text = { file = "secrets/text.age" }`; `command` and `env` may stand there instead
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
    mesh.toml:5:8: `file` of a secret: there is no file "secrets/a.age"
      5 | file = …
        |        ^
        = it is named relative to the folder of mesh.toml; `age -r age1… -o NAME.age PLAIN` makes one of a file PLAIN, with one `-r` for everybody who pushes this mesh

    mesh.toml:7:8: `file` of a secret: it names no file that is there
      7 | file = …
        |        ^
        = it is named relative to the folder of mesh.toml; `age -r age1… -o NAME.age PLAIN` makes one of a file PLAIN, with one `-r` for everybody who pushes this mesh
    "#);
}

#[test]
fn files_are_read_with_care() {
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
    mesh.toml:10:8: a file's content is exactly one of `template`, `source` and `content`
      10 | path = "none"
         |        ^^^^^^
         = write one of `template = "…"`, `source = "…"` and `content = "…"`

    mesh.toml:12:8: a file's content is exactly one of `template`, `source` and `content`
      12 | path = "two"
         |        ^^^^^
         = write one of `template = "…"`, `source = "…"` and `content = "…"`

    mesh.toml:15:1: a file has a `path`
      15 | [[services.a.files]]
         | ^^^^^^^^^^^^^^^^^^^^
         = add `path = "…"`: relative, in the service's folder of the release; absolute, installed there

    mesh.toml:18:8: `path`: a path has no empty, '.' or '..' part; an absolute one, like "/etc/x.conf", installs the file there
      18 | path = "../up"
         |        ^^^^^^^

    mesh.toml:21:8: `path`: a path has no empty, '.' or '..' part
      21 | path = "/etc//x"
         |        ^^^^^^^^^

    mesh.toml:26:8: `mode` has to be octal digits in quotes, like "0640", not 640
      26 | mode = 640
         |        ^^^

    mesh.toml:30:8: `mode`: a mode is octal digits, like "0640"
      30 | mode = "0999"
         |        ^^^^^^

    mesh.toml:31:1: there is no key `ower` here
      31 | ower = "a"
         | ^^^^
         = did you mean `owner`?

    mesh.toml:34:10: there is no file "files/gone"
      34 | source = "files/gone"
         |          ^^^^^^^^^^^^
         = make that file: its path is relative to the folder of mesh.toml

    mesh.toml:37:12: "templates" is a folder; files are named one by one
      37 | template = "templates"
         |            ^^^^^^^^^^^
         = sources are named relative to the folder of mesh.toml

    mesh.toml:40:10: a source lies below the declaration's folder, and has no empty, `.` or `..` part
      40 | source = "../above"
         |          ^^^^^^^^^^
         = put the file below the declaration's folder, and write its path like "files/x.conf"

    mesh.toml:43:10: a source is a path relative to the declaration
      43 | source = "/etc/passwd"
         |          ^^^^^^^^^^^^^
         = put the file below the declaration's folder: a push from another checkout has to compose the same

    mesh.toml:45:9: `files` is a list of tables
      45 | files = { path = "x" }
         |         ^^^^^^^^^^^^^^
         = write each as `[[services.b.files]]`, and below it `path = "…"` and `source = "…"`

    mesh.toml:47:10: a file is a table
      47 | files = ["x"]
         |          ^^^
         = write each as `[[services.c.files]]`, and below it `path = "…"` and `source = "…"`

    mesh.toml:49:8: `path`: nothing fills in `~`: write the whole path, like "/home/maria/x.txt"
      49 | path = "~/notice.txt"
         |        ^^^^^^^^^^^^^^

    mesh.toml:53:12: there is no file "templates/biling.toml.j2"
      53 | template = "templates/biling.toml.j2"
         |            ^^^^^^^^^^^^^^^^^^^^^^^^^^
         = did you mean "templates/billing.toml.j2"? If not, make that file

    mesh.toml:55:8: `path`: a folder is no file: write its name, too, like "/etc/x.conf"
      55 | path = "/etc/"
         |        ^^^^^^^

    mesh.toml:58:8: `path`: leave `{release}` out: a relative path lies in that folder already
      58 | path = "{release}/a"
         |        ^^^^^^^^^^^^^
    "#);
}

#[test]
fn no_two_files_go_to_one_path() {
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
    mesh.toml:14:8: a has two files x
      14 | path = "x"
         |        ^^^
         = the other one is at mesh.toml:11

    mesh.toml:17:8: x cannot be a file and the folder of x/y
      17 | path = "x/y"
         |        ^^^^^
         = the file is at mesh.toml:11

    mesh.toml:28:8: b and a both install /etc/app on atlas
      28 | path = "/etc/app"
         |        ^^^^^^^^^^
         = a's is at mesh.toml:20

    mesh.toml:31:8: on atlas /etc/other.conf cannot be a file of a and the folder of /etc/other.conf/below of b
      31 | path = "/etc/other.conf/below"
         |        ^^^^^^^^^^^^^^^^^^^^^^^
         = a's is at mesh.toml:23
    "#);
    is_right(
        "[services.a]\nnode = \"atlas\"\nfiles = [{ path = \"/etc/x\", content = \"\" }]\n\
         [services.b]\nnode = \"borealis\"\nfiles = [{ path = \"/etc/x\", content = \"\" }]\n",
    );
}

#[test]
fn no_file_goes_where_grid_writes_itself() {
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
    mesh.toml:11:19: grid itself writes grants.json here: the provider's grant list
      11 | files = [{ path = "grants.json", content = "" }, { path = "bindings/x", content = "" }]
         |                   ^^^^^^^^^^^^^
         = give the file another path

    mesh.toml:17:12: grid itself writes bindings here: the bindings of what the service consumes
      17 |   { path = "bindings/x", content = "" },
         |            ^^^^^^^^^^^^
         = give the file another path

    mesh.toml:18:12: grid itself writes b.env here: the environment file of what the service consumes
      18 |   { path = "b.env", content = "" },
         |            ^^^^^^^
         = give the file another path

    mesh.toml:19:12: /var/lib cannot be a file and the folder of /var/lib/grid/prod/current/x
      19 |   { path = "/var/lib/grid/prod/current/x", content = "" },
         |            ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
         = the file is at mesh.toml:20

    mesh.toml:19:12: /var/lib/grid/prod/current/x is where the machine's releases lie: its root is /var/lib/grid/prod
      19 |   { path = "/var/lib/grid/prod/current/x", content = "" },
         |            ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
         = a relative path goes into the release; install outside the root what has to stand elsewhere

    mesh.toml:20:12: /var/lib is where the machine's releases lie: its root is /var/lib/grid/prod
      20 |   { path = "/var/lib", content = "" },
         |            ^^^^^^^^^^
         = a relative path goes into the release; install outside the root what has to stand elsewhere
    "#);
}
