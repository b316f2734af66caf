//! What to do where a command of a service was not run, by what its shell said: a program or a script is not there, is none, or has line
//! ends that no shell reads.

use super::table_of;
use crate::mesh::SITE_SERVICE;
use crate::words::{ServiceName, below_bindings, interpreter_of};

/// How shells and programs say that what they were to run is not there.
const NOT_THERE: [&str; 3] = [
    ": command not found",
    ": not found",
    ": No such file or directory",
];

/// What `sh` says of a script that was written for bash.
const OF_BASH: [&str; 5] = [
    ": [[: not found",
    ": source: not found",
    ": declare: not found",
    ": shopt: not found",
    "Illegal option -o pipefail",
];

/// What to do about it, if that is what went wrong. `status`: the command's exit status.
pub(super) fn remedy(
    service: &ServiceName,
    status: Option<u8>,
    output: &[String],
) -> Option<String> {
    if output.iter().any(|line| has_windows_line_ends(line)) {
        return Some(
            "a script has Windows line ends (CRLF), which no shell reads: `grid check` says of one that is sent how they are taken away"
                .to_owned(),
        );
    }
    let is_told = |of: &dyn Fn(&str) -> bool| output.iter().any(|line| of(line));
    if is_told(&|line| OF_BASH.iter().any(|told| line.contains(told))) {
        return Some(
            "a script for bash was run by `sh`: write `bash` in the place of `sh` before it"
                .to_owned(),
        );
    }
    if is_told(&|line| line.ends_with(": import: not found")) {
        return Some("a script for Python was run by `sh`: write `python3` before it".to_owned());
    }
    if is_told(&|line| line.contains(": .: ") && line.ends_with("not found")) {
        return Some(
            "`. FILE` looks for it where programs are: `. ./FILE` reads the one in the folder of the service"
                .to_owned(),
        );
    }
    let missing = output.iter().rev().find_map(|line| missing(line));
    let lacks_grid = missing.is_some_and(|name| name.rsplit('/').next() == Some("grid"));
    if status == Some(127) && lacks_grid && service.as_str() == SITE_SERVICE {
        return Some(
            "127: `grid` is not there, which the site's commands run: install it on the machine, or have the push do it (`binary` \
             of `[signals]` names a file beside mesh.toml); `check` and `apply` of `[signals]` may name other commands"
                .to_owned(),
        );
    }
    let mut named = output.iter().filter_map(|line| no_file(service, line));
    if let Some(file) = named.next() {
        let table = table_of(service);
        return Some(match file {
            Of::Accounts => format!(
                "where `consumes` of {table} names a provider, `$GRID_RELEASE/bindings/PROVIDER/` has `host`, `port`, `username` and `password`; \
                 a RabbitMQ gives `uri` and `virtual-host`, too, and a provider of kind `custom` what `uri` and `entries` of its `provides` say. \
                 `$GRID_RELEASE/{service}.env` has variables: those of a RabbitMQ, or what `env` of a custom one says"
            ),
            Of::Service => format!(
                "{table} of the declaration has a command that names a file which is not there: `{{release}}/` and the `path` of one of its `files` \
                 name that one"
            ),
        });
    }
    let is_kept = |line: &str| {
        let is_of_accounts = line.contains("bindings/") || line.contains(&format!("{service}.env"));
        is_of_accounts && line.contains("Permission denied")
    };
    if is_told(&is_kept) {
        return Some(format!(
            "only the owner of a service reads its accounts: `owner` of {} names the user that it runs as",
            table_of(service)
        ));
    }
    if status == Some(127) {
        return Some(format!("127: {}", for_missing(missing)));
    }
    (status == Some(126)).then(|| {
        "126: something that was to be run is no program: put what runs it before a script, like `sh` or `python3`, or give its file `mode = \"0755\"` in the declaration"
            .to_owned()
    })
}

/// Whether a shell stumbled over the end of a line. What it prints of that is no text, and stands there as a mark.
fn has_windows_line_ends(line: &str) -> bool {
    [
        "Illegal option -\u{fffd}",
        "\u{fffd}: not found",
        "$'\\r'",
        "^M: bad interpreter",
    ]
    .iter()
    .any(|told| line.contains(told))
}

/// What a line says is not there.
fn missing(line: &str) -> Option<&str> {
    let said = NOT_THERE.iter().find_map(|end| line.strip_suffix(end))?;
    let name = said.rsplit(": ").next()?;
    let name = name.trim_start_matches("failed to run command ");
    Some(name.trim_matches(['\'', '`', '"', '‘', '’']))
}

/// What to do about a program that is not there.
fn for_missing(name: Option<&str>) -> String {
    match name {
        None => "a command that was to be run is not there: install it on the machine, or name another in the declaration".to_owned(),
        Some(name) if name.contains(' ') => format!(
            "`{name}` was taken for the name of one program: in the declaration, each word of a command stands in quotes of its own"
        ),
        Some(name) if name.contains('=') => {
            "a variable before a command needs `env` before it, as a word of its own".to_owned()
        }
        Some(name) if name.contains('/') => format!(
            "either {name} is not there, or the program that its first line names after `#!`, where a Windows line end counts, too: install that \
             on the machine, or put `{}` before the script in the declaration",
            interpreter_of(name)
        ),
        Some(name) if name.contains('.') => format!(
            "no program is called {name}; a script that came with the service is run by `[\"{}\", \"{{release}}/{name}\"]`",
            interpreter_of(name)
        ),
        Some(name) => format!(
            "`{name}` is not there: install it on the machine, or have the command, or the script that it runs, use another"
        ),
    }
}

/// What a file is of that is not there.
enum Of {
    /// What grid puts there for the accounts of a service.
    Accounts,
    /// The `files` of a service.
    Service,
}

/// The file of the service that a line says is not there, or the script that a shell was to run.
fn no_file(service: &ServiceName, line: &str) -> Option<Of> {
    let is_script = ["sh: 0: cannot open ", "sh: can't open "]
        .iter()
        .any(|begins| line.starts_with(begins));
    let opened = ["cannot open ", "can't open ", "No such file or directory: "];
    let opened = opened
        .iter()
        .find_map(|told| Some(line.split_once(told)?.1));
    // One that was to be run may be there, and its interpreter not.
    // And one with a space is a whole command, taken for one word.
    let is_file = |name: &&str| !line.contains("exec: ") && !name.contains(' ');
    let named = opened.or_else(|| missing(line).filter(is_file))?;
    let named = named.trim_start_matches(['\'', '"']);
    let folder = format!("/services/{service}/");
    let below = named.split_once(&folder).map(|(_, below)| below);
    let path = below.unwrap_or_else(|| named.trim_start_matches("./"));
    let is_of_accounts =
        below_bindings(path).is_some() || path.starts_with(&format!("{service}.env"));
    match is_of_accounts {
        true => Some(Of::Accounts),
        false => (is_script || below.is_some()).then_some(Of::Service),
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
    fn a_command_that_names_a_file_which_is_not_there_is_told_to_be_of_the_declaration() {
        let dash = "sh: 0: cannot open /srv/grid/current/services/billing/logn.sh: No such file";
        let told = hint("billing", 2, dash);
        insta::assert_snapshot!(told.clone().unwrap(), @"[services.billing] of the declaration has a command that names a file which is not there: `{release}/` and the `path` of one of its `files` name that one");
        let busybox = "sh: can't open '/srv/grid/current/services/billing/logn.sh'";
        assert_eq!(hint("billing", 2, busybox), told);
        // Also one by a name that leads nowhere.
        assert_eq!(
            hint("billing", 2, "sh: 0: cannot open ./logn.sh: No such file"),
            told
        );
        // Another file may be made by somebody else.
        assert_eq!(
            hint("billing", 2, "/run/x.pid: No such file or directory"),
            None
        );
    }

    #[test]
    fn what_is_there_for_an_account_is_told_however_it_is_looked_for() {
        let python = "FileNotFoundError: [Errno 2] No such file or directory: 'bindings/keys/host'";
        let told = hint("billing", 1, python);
        insta::assert_snapshot!(told.clone().unwrap(), @"where `consumes` of [services.billing] names a provider, `$GRID_RELEASE/bindings/PROVIDER/` has `host`, `port`, `username` and `password`; a RabbitMQ gives `uri` and `virtual-host`, too, and a provider of kind `custom` what `uri` and `entries` of its `provides` say. `$GRID_RELEASE/billing.env` has variables: those of a RabbitMQ, or what `env` of a custom one says");
        for line in [
            "cat: bindings/broker/vhost: No such file or directory",
            "cat: /srv/grid/current/services/billing/binding/broker/host: No such file or directory",
            "cat: /srv/grid/current/services/billing/bindings/broker/vhost: No such file or directory",
            "apply.sh: 2: .: cannot open ./billing.env: No such file",
        ] {
            assert_eq!(hint("billing", 1, line), told, "{line}");
        }
        let unset = hint("billing", 2, "apply.sh: 2: AMQP_URL: parameter not set");
        assert_eq!(unset, None);
        let kept = hint(
            "billing",
            1,
            "cat: bindings/keys/password: Permission denied",
        );
        insta::assert_snapshot!(kept.unwrap(), @"only the owner of a service reads its accounts: `owner` of [services.billing] names the user that it runs as");
        // An argument is none of an account.
        assert_eq!(hint("billing", 2, "keys.sh: 3: 2: parameter not set"), None);
    }

    #[test]
    fn what_is_not_there_is_named_with_what_would_be() {
        let of = |line: &str| hint("billing", 127, line).unwrap();
        let script = "/srv/grid/current/services/billing";
        let told = [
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
        insta::assert_snapshot!(told.join("\n"), @r#"
        127: a command that was to be run is not there: install it on the machine, or name another in the declaration
        127: `ncat` is not there: install it on the machine, or have the command, or the script that it runs, use another
        127: `ncat` is not there: install it on the machine, or have the command, or the script that it runs, use another
        127: `gawkk` is not there: install it on the machine, or have the command, or the script that it runs, use another
        127: no program is called login.sh; a script that came with the service is run by `["sh", "{release}/login.sh"]`
        127: no program is called login.py; a script that came with the service is run by `["python3", "{release}/login.py"]`
        127: `sh login.sh` was taken for the name of one program: in the declaration, each word of a command stands in quotes of its own
        127: `sh /srv/grid/current/services/billing/keys.sh load` was taken for the name of one program: in the declaration, each word of a command stands in quotes of its own
        127: a variable before a command needs `env` before it, as a word of its own
        127: either /srv/grid/current/services/billing/login.sh is not there, or the program that its first line names after `#!`, where a Windows line end counts, too: install that on the machine, or put `sh` before the script in the declaration
        "#);
    }

    #[test]
    fn a_command_that_is_not_there_is_told_apart_for_the_site_which_needs_grid() {
        let other = hint("site", 127, "sh: 1: systemctl: not found").unwrap();
        assert!(
            other.starts_with("127: `systemctl` is not there"),
            "{other}"
        );
        insta::assert_snapshot!(hint("site", 127, "sh: 1: exec: grid: not found").unwrap(), @"127: `grid` is not there, which the site's commands run: install it on the machine, or have the push do it (`binary` of `[signals]` names a file beside mesh.toml); `check` and `apply` of `[signals]` may name other commands");
    }

    #[test]
    fn what_sh_does_not_have_of_bash_or_python_is_told_to_be_so() {
        let test = hint("billing", 127, "billing.sh: 3: [[: not found");
        insta::assert_snapshot!(test.clone().unwrap(), @"a script for bash was run by `sh`: write `bash` in the place of `sh` before it");
        let option = "billing.sh: 2: set: Illegal option -o pipefail";
        assert_eq!(hint("billing", 2, option), test);
        let python = hint("billing", 127, "login.py: 1: import: not found");
        insta::assert_snapshot!(python.unwrap(), @"a script for Python was run by `sh`: write `python3` before it");
        let read = hint("billing", 2, "billing.sh: 3: .: billing.env: not found");
        insta::assert_snapshot!(read.unwrap(), @"`. FILE` looks for it where programs are: `. ./FILE` reads the one in the folder of the service");
    }

    #[test]
    fn windows_line_ends_are_told_whatever_the_shell_makes_of_them() {
        let dash = hint("billing", 2, "keys.sh: 2: set: Illegal option -\u{fffd}");
        insta::assert_snapshot!(dash.clone().unwrap(), @"a script has Windows line ends (CRLF), which no shell reads: `grid check` says of one that is sent how they are taken away");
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
