//! Recovers the inputs of a service that grid 0.1 deployed, from the text of its `apply`. Such a release has no file
//! `inputs`, and hashed the scripts instead.

use super::manifest::{ServiceManifest, Step};
use super::step_inputs::apply_inputs;
use super::steps::{EXEC_FILE, INPUTS_FILE, UNITS_FILE};
use crate::kinds::Provider;
use crate::types::{Digest, ServiceName};

const PRELUDE_START: &str = "fail() {\n";
const PRELUDE_END: &str = "for this machine\"; }\n";
const COMMAND_END: &str = ") || exit\n";
/// A script that opens a server or makes a request is longer.
pub(crate) const MIN_GENERATED_BYTES: u64 = 1000;

/// `None` unless the service may have scripts of grid's without `inputs`. Otherwise the digest of its `apply`, if any.
pub(crate) fn source(name: &ServiceName, service: &ServiceManifest) -> Option<Option<Digest>> {
    let has = |file| service.command(name, file).is_some();
    let apply = service.command(name, Step::Apply.name());
    let may_be_opened =
        service.provides.is_some() && apply.is_some_and(|file| file.size > MIN_GENERATED_BYTES);
    (!has(INPUTS_FILE) && (has(EXEC_FILE) || has(UNITS_FILE) || may_be_opened))
        .then(|| apply.map(|file| file.sha256))
}

/// The digest that `inputs` would have had. `None` if the script has another form, so that the service restarts.
pub(crate) fn digest(apply: &str, provider: Option<&Provider>) -> Option<Digest> {
    let (command, rest) = split_command(apply)?;
    let value = |name: &str| {
        let assigned = rest.split_once(&format!("\n{name}='"))?.1;
        Some(assigned.split_once("'\n")?.0)
    };
    let flag = |is_set| if is_set { "1" } else { "" };
    let server = match provider.filter(|_| rest.contains("\n(open_server) || exit\n")) {
        Some(Provider::Postgresql(_)) => vec![
            ("host", value("host")?),
            ("port", value("port")?),
            ("mark", value("mark")?),
            ("requires_tls", flag(rest.contains("hostssl all all"))),
        ],
        Some(Provider::Redis(_)) => vec![
            ("port", value("port")?),
            ("has_tls", flag(rest.contains(" --tls "))),
        ],
        // Some releases left `admin` out of the script.
        Some(mysql) => vec![("has_admin", flag(mysql.kind().admin_secret().is_some()))],
        None => Vec::new(),
    };
    Some(Digest::of(apply_inputs(command, &server).as_bytes()))
}

/// Splits off the declared command, which is the whole script or its first line after the prelude.
fn split_command(apply: &str) -> Option<(Option<&str>, &str)> {
    if !apply.starts_with(PRELUDE_START) {
        let command = apply
            .split_once("exec ")
            .and_then(|(_, words)| words.strip_suffix('\n'));
        return (command.is_some() || apply.is_empty()).then_some((command, ""));
    }
    let body = apply.split_once(PRELUDE_END)?.1;
    if !body.starts_with('(') {
        return Some((None, body));
    }
    let words = body.split_once("exec ")?.1;
    let mut splits = words
        .match_indices(COMMAND_END)
        .map(|(at, _)| words.split_at(at));
    let is_unquoted = |text: &str| {
        text.replace(r"'\''", "")
            .matches('\'')
            .count()
            .is_multiple_of(2)
    };
    let (command, rest) = splits.find(|(command, _)| is_unquoted(command))?;
    Some((Some(command), rest))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Command;
    use crate::types::shell::ShellScript;

    #[test]
    fn any_declared_command_is_recovered_from_each_form_of_the_script() {
        let commands: [&[&str]; 4] = [
            &["systemctl", "restart", "app"],
            &["{release}/bin/start", "", "it's"],
            &["sh", "-c", "(cd a && exec make) || exit\nhost='x'\n"],
            &["echo", "fail() {\n", "a\\"],
        ];
        for words in commands {
            let words = words.iter().map(ToString::to_string).collect();
            let command = Command::new(words).unwrap().to_shell();
            let expected = Digest::of(apply_inputs(Some(&command), &[]).as_bytes());
            for start in [
                "",
                "cd / && ",
                "PATH=$(cd -P a && pwd):$PATH; export PATH; cd / && ",
            ] {
                let line = format!("{start}exec {command}");
                let mut script = ShellScript::default();
                script
                    .line(format!("({line}) || exit"))
                    .line("(other) || exit");
                for apply in [format!("{line}\n"), script.with_prelude()] {
                    assert_eq!(digest(&apply, None), Some(expected), "{apply}");
                }
            }
        }
    }

    #[test]
    fn a_script_of_another_form_has_no_inputs() {
        let unfinished = ShellScript::default().line("(exec 'a'").with_prelude();
        for apply in ["true\n", "fail() {\n}\n", &unfinished] {
            assert_eq!(digest(apply, None), None, "{apply}");
        }
    }
}
