//! Hints for the errors that `admit.sh` and `rabbitmqctl` print.

use crate::types::ServiceName;

/// `admit.sh`: a user or vhost belongs to another owner.
const FOREIGN: &str = " exists but is not tagged ";
/// `admit.sh`: a vhost that grid must not create is missing.
const MISSING: &str = " is declared with existing = true but does not exist";
/// `admit.sh`: a retry succeeded, so earlier errors no longer apply.
const RECOVERED: &str = "the broker is now reachable";
/// `admit.sh`: `rabbitmqctl` is slow to respond.
const NO_RESPONSE: &str = "rabbitmqctl has not answered for ";
/// `rabbitmqctl`: a short node name contains a dot.
const SHORT_NAME: &str = "{:node_name, :short}";
/// `admit.sh`: the Erlang node runs without the RabbitMQ application.
const NOT_STARTED: &str = "RabbitMQ did not start in time";
/// The distribution's `rabbitmqctl` wrapper rejects the user.
const LOGIN: &str = "Only root or rabbitmq ";
/// `rabbitmqctl`: the node rejected the Erlang cookie.
const REJECTED: &str = "Authentication failed (rejected by the remote node)";
/// `rabbitmqctl`: the node, whose name follows, is unreachable.
const UNREACHABLE: &str = "unable to perform an operation on node '";

/// A hint for the output of a failed load or check, if the output shows a known cause.
pub fn diagnose(provider: &ServiceName, output: &[String]) -> Option<String> {
    let output: Vec<String> = output.iter().map(|line| current_wording(line)).collect();
    let settled = output.iter().rposition(|line| line == RECOVERED);
    let output = output.get(settled.map_or(0, |at| at + 1)..)?;
    ownership_hint(provider, output).or_else(|| connection_hint(provider, output))
}

/// Translates the messages of an earlier release's script, which a machine runs until its provider is updated.
fn current_wording(line: &str) -> String {
    line.replace(" exists, but without the mark ", FOREIGN)
        .replace(" is wanted as an existing one, but is not there", MISSING)
        .replace("the broker answers now", RECOVERED)
}

fn ownership_hint(provider: &ServiceName, output: &[String]) -> Option<String> {
    // A renamed provider conflicts on users and on vhosts, and the hint for users covers both.
    if output.iter().any(|line| is_foreign(line, "user ")) {
        return Some(format!(
            "the user belongs to another owner (`rabbitmqctl list_users` shows its tag): if {provider} was renamed, restore \
             its name; otherwise rename the consumer"
        ));
    }
    if output.iter().any(|line| is_foreign(line, "vhost ")) {
        return Some(format!(
            "the vhost belongs to another owner: in `consumes = {{ {provider} = {{ … }} }}`, set `existing = true` to use \
             that vhost, or `vhost = \"…\"` to choose another name"
        ));
    }
    let is_missing = |line: &String| line.starts_with("vhost ") && line.ends_with(MISSING);
    if output.iter().any(is_missing) {
        return Some(format!(
            "create the vhost, or remove `existing = true` from `consumes = {{ {provider} = … }}` so that grid creates it"
        ));
    }
    None
}

/// A hint for a `rabbitmqctl` that failed to start or to reach the broker.
fn connection_hint(provider: &ServiceName, output: &[String]) -> Option<String> {
    if output.iter().any(|line| line.starts_with(LOGIN)) {
        return Some(
            "set `as = \"rabbitmq\"` in `provides`, or `become = \"sudo\"` on the node; both need passwordless sudo"
                .to_owned(),
        );
    }
    if output.iter().any(|line| is_not_found(line)) {
        return Some(
            "`rabbitmqctl` is not on the PATH: set its location in `provides`, such as \
             `rabbitmqctl = [\"/usr/sbin/rabbitmqctl\"]`"
                .to_owned(),
        );
    }
    if output.iter().any(|line| mentions_cookie(line)) {
        let cookie = "set `as = \"rabbitmq\"` in `provides` to use that user's cookie, or name the cookie's directory \
                      with `rabbitmqctl = [\"env\", \"HOME=DIRECTORY\", \"/usr/lib/rabbitmq/bin/rabbitmqctl\"]`";
        let asked = output.iter().find_map(|line| unreachable_node(line));
        let is_certain = output.iter().any(|line| line.contains(REJECTED));
        return Some(match asked.filter(|_| !is_certain) {
            None => format!("the node rejected the Erlang cookie: {cookie}"),
            Some(asked) => format!(
                "the Erlang handshake with {asked} failed: if the node has another name, set \
                 `via = [\"env\", \"RABBITMQ_NODENAME=…\"]`; otherwise {cookie}"
            ),
        });
    }
    if output.iter().any(|line| line.contains(SHORT_NAME)) {
        return Some(
            "a node name with a dot is a long name: add `\"RABBITMQ_USE_LONGNAME=true\"` to `via` in `provides`"
                .to_owned(),
        );
    }
    if output.iter().any(|line| line.starts_with(NOT_STARTED)) {
        return Some("run `rabbitmqctl start_app` on the machine to start RabbitMQ".to_owned());
    }
    if let Some(node) = output.iter().find_map(|line| unreachable_node(line)) {
        return Some(format!(
            "the node {node} is unreachable: start it, or select another node with \
                 `via = [\"env\", \"RABBITMQ_NODENAME=rabbit@HOST\"]` in `provides`"
        ));
    }
    output.last()?.starts_with(NO_RESPONSE).then(|| {
            format!("rabbitmqctl timed out: `limits = {{ load = \"…\" }}` in [services.{provider}] allows more time")
        })
}

/// The name of the node that the line reports as unreachable.
fn unreachable_node(line: &str) -> Option<&str> {
    let (_, rest) = line.split_once(UNREACHABLE)?;
    let (node, _) = rest.split_once('\'')?;
    Some(node)
}

/// Whether `rabbitmqctl` suggests checking the Erlang cookie.
fn mentions_cookie(line: &str) -> bool {
    line.contains("Erlang cookie") && line.contains("check ")
}

/// Whether dash, busybox or bash reports that `rabbitmqctl` was not found.
fn is_not_found(line: &str) -> bool {
    line.ends_with("rabbitmqctl: not found") || line.ends_with("rabbitmqctl: command not found")
}

fn is_foreign(line: &str, what: &str) -> bool {
    line.strip_prefix(what)
        .is_some_and(|rest| rest.contains(FOREIGN))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn foreign_or_missing_vhost_and_user_get_hints() {
        let service = ServiceName::new("broker").unwrap();
        let hint = |line: &str| diagnose(&service, &[line.to_owned()]);
        let line = "vhost billing exists but is not tagged grid.prod.broker; set existing = true to use it unchanged";
        insta::assert_snapshot!(hint(line).unwrap(), @r#"the vhost belongs to another owner: in `consumes = { broker = { … } }`, set `existing = true` to use that vhost, or `vhost = "…"` to choose another name"#);
        let line = "user prod.billing.1 exists but is not tagged grid.prod.broker";
        insta::assert_snapshot!(hint(line).unwrap(), @"the user belongs to another owner (`rabbitmqctl list_users` shows its tag): if broker was renamed, restore its name; otherwise rename the consumer");
        let line = "vhost billing is declared with existing = true but does not exist";
        insta::assert_snapshot!(hint(line).unwrap(), @"create the vhost, or remove `existing = true` from `consumes = { broker = … }` so that grid creates it");
        assert_eq!(
            hint("queue a is declared with existing = true but does not exist"),
            None
        );
    }

    #[test]
    fn rabbitmqctl_connection_failures_get_hints() {
        let service = ServiceName::new("broker").unwrap();
        let hint = |lines: &[&str]| {
            let lines: Vec<String> = lines.iter().map(|&line| line.to_owned()).collect();
            diagnose(&service, &lines)
        };
        let failed = "rabbitmqctl failed (exit 69); nothing was changed";
        let login = ["Only root or rabbitmq should run rabbitmqctl", failed];
        insta::assert_snapshot!(hint(&login).unwrap(), @r#"set `as = "rabbitmq"` in `provides`, or `become = "sudo"` on the node; both need passwordless sudo"#);
        let error = "Error: unable to perform an operation on node 'rabbit@atlas'.";
        let node = [error, "retrying", failed];
        insta::assert_snapshot!(hint(&node).unwrap(), @r#"the node rabbit@atlas is unreachable: start it, or select another node with `via = ["env", "RABBITMQ_NODENAME=rabbit@HOST"]` in `provides`"#);
        let cookies = [
            "  * suggestion: check if the Erlang cookie is identical for all server nodes and CLI tools",
            "  * suggestion: check if the Erlang cookie identical for all server nodes and CLI tools",
        ];
        for cookie in cookies {
            insta::allow_duplicates! {
                insta::assert_snapshot!(hint(&[error, cookie, failed]).unwrap(), @r#"the Erlang handshake with rabbit@atlas failed: if the node has another name, set `via = ["env", "RABBITMQ_NODENAME=…"]`; otherwise set `as = "rabbitmq"` in `provides` to use that user's cookie, or name the cookie's directory with `rabbitmqctl = ["env", "HOME=DIRECTORY", "/usr/lib/rabbitmq/bin/rabbitmqctl"]`"#);
            }
        }
        let rejected = "  * Authentication failed (rejected by the remote node), please check the Erlang cookie";
        let hinted = hint(&[error, rejected, failed]).unwrap();
        assert!(
            hinted.starts_with("the node rejected the Erlang cookie: set `as ="),
            "{hinted}"
        );
        let not_there = [
            "sh: 5: rabbitmqctl: not found",
            "rabbitmqctl failed (exit 127); nothing was changed",
        ];
        assert!(hint(&not_there).unwrap().contains("the PATH"));
        let stopped = [
            "the node is running, but the RabbitMQ application has not started",
            "RabbitMQ did not start in time; nothing was changed",
        ];
        let dotted = [
            "%Protocol.UndefinedError{value: {:error, {:node_name, :short}}, description: \"\"}",
            failed,
        ];
        assert!(hint(&dotted).unwrap().contains("RABBITMQ_USE_LONGNAME"));
        insta::assert_snapshot!(hint(&stopped).unwrap(), @"run `rabbitmqctl start_app` on the machine to start RabbitMQ");
        let silent = "rabbitmqctl has not answered for 25 s";
        insta::assert_snapshot!(hint(&[silent]).unwrap(), @r#"rabbitmqctl timed out: `limits = { load = "…" }` in [services.broker] allows more time"#);
        // What was said before the broker answered, or before something else failed, is not what is wrong.
        let refused = "the broker rejected the grant list: []";
        assert_eq!(hint(&[error, RECOVERED, refused]), None);
        assert_eq!(hint(&[silent, refused]), None);
        assert_eq!(hint(&[error, RECOVERED, error]), hint(&[error]));
    }

    #[test]
    fn messages_of_an_earlier_script_get_hints() {
        let service = ServiceName::new("broker").unwrap();
        for line in [
            "vhost a exists, but without the mark grid.prod.broker",
            "vhost a is wanted as an existing one, but is not there",
        ] {
            let hint = diagnose(&service, &[line.to_owned()]).unwrap();
            assert!(hint.contains("`existing = true`"), "{hint}");
            let settled = [line, "the broker answers now"].map(str::to_owned);
            assert_eq!(diagnose(&service, &settled), None);
        }
    }

    #[test]
    fn script_contains_messages_that_hints_match() {
        let script = include_str!("admit.sh");
        for words in [FOREIGN, MISSING, RECOVERED, NO_RESPONSE, NOT_STARTED] {
            assert!(script.contains(words.trim()), "{words}");
        }
    }
}
