//! Hints for commands that the shell could not run: missing files, wrong interpreters and Windows line endings.

use super::table_of;
use crate::mesh::SITE_SERVICE;
use crate::types::{ServiceName, below_bindings, interpreter_of};

/// Suffixes of error messages about a missing command or file.
const NOT_FOUND: [&str; 3] = [
    ": command not found",
    ": not found",
    ": No such file or directory",
];

/// Errors that `sh` prints for a bash script.
const BASH_ERRORS: [&str; 5] = [
    ": [[: not found",
    ": source: not found",
    ": declare: not found",
    ": shopt: not found",
    "Illegal option -o pipefail",
];

/// The hint for a command with this exit status and output, if it could not be run.
pub(super) fn remedy(
    service: &ServiceName,
    status: Option<u8>,
    output: &[String],
) -> Option<String> {
    if output.iter().any(|line| has_windows_line_ends(line)) {
        return Some(
            "a script has Windows line endings (CRLF): convert them to LF; `grid check` shows how for declared files"
                .to_owned(),
        );
    }
    let any_line = |of: &dyn Fn(&str) -> bool| output.iter().any(|line| of(line));
    if any_line(&|line| BASH_ERRORS.iter().any(|text| line.contains(text))) {
        return Some("a bash script was run by `sh`: run it with `bash`".to_owned());
    }
    if any_line(&|line| line.ends_with(": import: not found")) {
        return Some("a Python script was run by `sh`: run it with `python3`".to_owned());
    }
    if any_line(&|line| line.contains(": .: ") && line.ends_with("not found")) {
        return Some(
            "`. FILE` searches PATH: use `. ./FILE` for a file in the service's directory"
                .to_owned(),
        );
    }
    let missing = output.iter().rev().find_map(|line| missing(line));
    let lacks_grid = missing.is_some_and(|name| name.rsplit('/').next() == Some("grid"));
    if status == Some(127) && lacks_grid && service.as_str() == SITE_SERVICE {
        return Some(
            "127: `grid` was not found: install it on the machine, or set `managed = true` and `binary` in `[signals]`"
                .to_owned(),
        );
    }
    let mut named = output.iter().filter_map(|line| missing_file(service, line));
    if let Some(file) = named.next() {
        let table = table_of(service);
        return Some(match file {
            MissingFile::Accounts => format!(
                "for each provider in `consumes` of {table}, `$GRID_RELEASE/bindings/PROVIDER/` contains `host`, `port`, `username` and `password`; \
                 RabbitMQ adds `uri` and `virtual-host`, and a `custom` provider adds its `uri` and `entries`; \
                 environment variables are in `$GRID_RELEASE/{service}.env`"
            ),
            MissingFile::Service => format!(
                "a command in {table} refers to a missing file: use `{{release}}/` followed by the `path` of one of its `files`"
            ),
        });
    }
    let is_denied = |line: &str| {
        let is_of_accounts = line.contains("bindings/") || line.contains(&format!("{service}.env"));
        is_of_accounts && line.contains("Permission denied")
    };
    if any_line(&is_denied) {
        return Some(format!(
            "only a service's owner can read its credentials: set `owner` of {} to the user that it runs as",
            table_of(service)
        ));
    }
    if status == Some(127) {
        return Some(format!("127: {}", for_missing(missing)));
    }
    (status == Some(126)).then(|| {
        "126: file is not executable: run it with an interpreter such as `sh` or `python3`, or declare `mode = \"0755\"` for it"
            .to_owned()
    })
}

/// Whether an error message shows a carriage return, which sanitizing has replaced with U+FFFD.
fn has_windows_line_ends(line: &str) -> bool {
    [
        "Illegal option -\u{fffd}",
        "\u{fffd}: not found",
        "$'\\r'",
        "^M: bad interpreter",
    ]
    .iter()
    .any(|text| line.contains(text))
}

/// The name that `line` reports as not found.
fn missing(line: &str) -> Option<&str> {
    let printed = NOT_FOUND.iter().find_map(|end| line.strip_suffix(end))?;
    let name = printed.rsplit(": ").next()?;
    let name = name.trim_start_matches("failed to run command ");
    Some(name.trim_matches(['\'', '`', '"', '‘', '’']))
}

/// The hint for a program that was not found.
fn for_missing(name: Option<&str>) -> String {
    match name {
        None => {
            "command not found: install it on the machine, or correct the declaration".to_owned()
        }
        Some(name) if name.contains(' ') => format!(
            "`{name}` was treated as one program name: declare each argument as a separate string"
        ),
        Some(name) if name.contains('=') => {
            "to set a variable for a command, make `env` the first argument".to_owned()
        }
        Some(name) if name.contains('/') => format!(
            "{name} or its `#!` interpreter was not found (a CRLF line ending also causes this): install it \
             on the machine, or put `{}` before the script in the declaration",
            interpreter_of(name)
        ),
        Some(name) if name.contains('.') => format!(
            "{name} was not found in PATH; run a script of the service with `[\"{}\", \"{{release}}/{name}\"]`",
            interpreter_of(name)
        ),
        Some(name) => {
            format!("`{name}` was not found: install it on the machine, or use another program")
        }
    }
}

enum MissingFile {
    /// A generated credentials file.
    Accounts,
    /// The `files` of a service.
    Service,
}

/// Classifies the file or script that `line` reports as missing.
fn missing_file(service: &ServiceName, line: &str) -> Option<MissingFile> {
    let is_script = ["sh: 0: cannot open ", "sh: can't open "]
        .iter()
        .any(|begins| line.starts_with(begins));
    let opened = ["cannot open ", "can't open ", "No such file or directory: "];
    let opened = opened
        .iter()
        .find_map(|text| Some(line.split_once(text)?.1));
    // After `exec`, the interpreter may be missing instead. A name with a space is an unsplit command line.
    let is_file = |name: &&str| !line.contains("exec: ") && !name.contains(' ');
    let named = opened.or_else(|| missing(line).filter(is_file))?;
    let named = named.trim_start_matches(['\'', '"']);
    let directory = format!("/services/{service}/");
    let below = named.split_once(&directory).map(|(_, below)| below);
    let path = below.unwrap_or_else(|| named.trim_start_matches("./"));
    let is_of_accounts =
        below_bindings(path).is_some() || path.starts_with(&format!("{service}.env"));
    if is_of_accounts {
        Some(MissingFile::Accounts)
    } else {
        (is_script || below.is_some()).then_some(MissingFile::Service)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hint(service: &str, exited: u8, line: &str) -> Option<String> {
        let service = ServiceName::new(service).unwrap();
        let output = [line.to_owned()]
            .into_iter()
            .filter(|line| !line.is_empty());
        remedy(&service, Some(exited), &output.collect::<Vec<_>>())
    }

    #[test]
    fn missing_command_file_gets_declaration_hint() {
        let dash = "sh: 0: cannot open /srv/grid/current/services/billing/logn.sh: No such file";
        let text = hint("billing", 2, dash);
        insta::assert_snapshot!(text.clone().unwrap(), @"a command in [services.billing] refers to a missing file: use `{release}/` followed by the `path` of one of its `files`");
        let busybox = "sh: can't open '/srv/grid/current/services/billing/logn.sh'";
        assert_eq!(hint("billing", 2, busybox), text);
        // A missing script counts regardless of its path.
        assert_eq!(
            hint("billing", 2, "sh: 0: cannot open ./logn.sh: No such file"),
            text
        );
        // Other files may be created outside grid.
        assert_eq!(
            hint("billing", 2, "/run/x.pid: No such file or directory"),
            None
        );
    }

    #[test]
    fn missing_credentials_get_the_bindings_hint() {
        let python = "FileNotFoundError: [Errno 2] No such file or directory: 'bindings/keys/host'";
        let text = hint("billing", 1, python);
        insta::assert_snapshot!(text.clone().unwrap(), @"for each provider in `consumes` of [services.billing], `$GRID_RELEASE/bindings/PROVIDER/` contains `host`, `port`, `username` and `password`; RabbitMQ adds `uri` and `virtual-host`, and a `custom` provider adds its `uri` and `entries`; environment variables are in `$GRID_RELEASE/billing.env`");
        for line in [
            "cat: bindings/broker/vhost: No such file or directory",
            "cat: /srv/grid/current/services/billing/binding/broker/host: No such file or directory",
            "cat: /srv/grid/current/services/billing/bindings/broker/vhost: No such file or directory",
            "apply.sh: 2: .: cannot open ./billing.env: No such file",
        ] {
            assert_eq!(hint("billing", 1, line), text, "{line}");
        }
        let unset = hint("billing", 2, "apply.sh: 2: AMQP_URL: parameter not set");
        assert_eq!(unset, None);
        let kept = hint(
            "billing",
            1,
            "cat: bindings/keys/password: Permission denied",
        );
        insta::assert_snapshot!(kept.unwrap(), @"only a service's owner can read its credentials: set `owner` of [services.billing] to the user that it runs as");
        // An argument is not a credentials file.
        assert_eq!(hint("billing", 2, "keys.sh: 3: 2: parameter not set"), None);
    }

    #[test]
    fn a_missing_program_is_named() {
        let of = |line: &str| hint("billing", 127, line).unwrap();
        let script = "/srv/grid/current/services/billing";
        let text = [
            of(""),
            of(&format!("{script}/login.sh: 3: ncat: not found")),
            of(&format!(
                "{script}/login.sh: line 3: ncat: command not found"
            )),
            of("env: 'gawkk': No such file or directory"),
            of("/srv/grid/run/c: 2: exec: login.sh: not found"),
            of("/srv/grid/run/c: 2: exec: login.py: not found"),
            of("/srv/grid/run/c: 2: exec: sh login.sh: not found"),
            of(&format!(
                "/srv/grid/commands/load: 1: sh {script}/keys.sh load: not found"
            )),
            of("/srv/grid/run/c: 2: exec: HOME=/root: not found"),
            of(&format!(
                "/srv/grid/run/c: 2: exec: {script}/login.sh: not found"
            )),
        ];
        insta::assert_snapshot!(text.join("\n"), @r#"
        127: command not found: install it on the machine, or correct the declaration
        127: `ncat` was not found: install it on the machine, or use another program
        127: `ncat` was not found: install it on the machine, or use another program
        127: `gawkk` was not found: install it on the machine, or use another program
        127: login.sh was not found in PATH; run a script of the service with `["sh", "{release}/login.sh"]`
        127: login.py was not found in PATH; run a script of the service with `["python3", "{release}/login.py"]`
        127: `sh login.sh` was treated as one program name: declare each argument as a separate string
        127: `sh /srv/grid/current/services/billing/keys.sh load` was treated as one program name: declare each argument as a separate string
        127: to set a variable for a command, make `env` the first argument
        127: /srv/grid/current/services/billing/login.sh or its `#!` interpreter was not found (a CRLF line ending also causes this): install it on the machine, or put `sh` before the script in the declaration
        "#);
    }

    #[test]
    fn missing_grid_binary_on_site_gets_specific_hint() {
        let other = hint("site", 127, "sh: 1: systemctl: not found").unwrap();
        assert!(
            other.starts_with("127: `systemctl` was not found"),
            "{other}"
        );
        insta::assert_snapshot!(hint("site", 127, "sh: 1: exec: grid: not found").unwrap(), @"127: `grid` was not found: install it on the machine, or set `managed = true` and `binary` in `[signals]`");
    }

    #[test]
    fn bash_and_python_scripts_run_by_sh_are_detected() {
        let test = hint("billing", 127, "billing.sh: 3: [[: not found");
        insta::assert_snapshot!(test.clone().unwrap(), @"a bash script was run by `sh`: run it with `bash`");
        let option = "billing.sh: 2: set: Illegal option -o pipefail";
        assert_eq!(hint("billing", 2, option), test);
        let python = hint("billing", 127, "login.py: 1: import: not found");
        insta::assert_snapshot!(python.unwrap(), @"a Python script was run by `sh`: run it with `python3`");
        let read = hint("billing", 2, "billing.sh: 3: .: billing.env: not found");
        insta::assert_snapshot!(read.unwrap(), @"`. FILE` searches PATH: use `. ./FILE` for a file in the service's directory");
    }

    #[test]
    fn crlf_line_endings_are_detected_in_any_shell() {
        let dash = hint("billing", 2, "keys.sh: 2: set: Illegal option -\u{fffd}");
        insta::assert_snapshot!(dash.clone().unwrap(), @"a script has Windows line endings (CRLF): convert them to LF; `grid check` shows how for declared files");
        assert_eq!(
            hint("billing", 127, "keys.sh: line 2: $'\\r': command not found"),
            dash
        );
        assert_eq!(
            hint("billing", 127, "keys.sh: 4: \u{fffd}: not found"),
            dash
        );
    }
}
