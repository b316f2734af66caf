//! What to do about what a broker's load or check printed (`admit.sh`): something there has the name of a vhost or user, and
//! is not this mesh's; a vhost that was made by hand is not there; or `rabbitmqctl` does not reach the broker. What that
//! prints then was seen on 3.10; of what other versions say in other words, the words that are the same are looked for.

use crate::words::ServiceName;

/// What is told of something that was made by somebody else, between its name and this mesh's mark.
const FOREIGN: &str = " exists but is not tagged ";
/// What is told of a vhost that was to be there.
const NOT_THERE: &str = " is declared with existing = true but does not exist";
/// What is told once a broker answers that did not before: what was said earlier is settled.
const ANSWERS: &str = "the broker is now reachable";
/// How it begins that `rabbitmqctl` takes longer than a broker that answers.
const SILENT: &str = "rabbitmqctl has not answered for ";
/// How `rabbitmqctl` says that a short name has a dot.
const SHORT_NAME: &str = "{:node_name, :short}";
/// What is told where the node runs and the broker on it does not.
const NOT_STARTED: &str = "RabbitMQ did not start in time";
/// How the packages' `rabbitmqctl` refuses a login ("should run rabbitmqctl", "can run …").
const LOGIN: &str = "Only root or rabbitmq ";
/// How `rabbitmqctl` says that it is the cookie, and nothing else.
const REJECTED: &str = "Authentication failed (rejected by the remote node)";
/// How `rabbitmqctl` begins when it did not reach a node, before the node's name in single quotes.
const UNREACHED: &str = "unable to perform an operation on node '";

/// What to do, if one of these lines is such a finding.
#[must_use]
pub fn remedy(provider: &ServiceName, output: &[String]) -> Option<String> {
    let output: Vec<String> = output.iter().map(|line| current_wording(line)).collect();
    let settled = output.iter().rposition(|line| line == ANSWERS);
    let output = output.get(settled.map_or(0, |at| at + 1)..)?;
    of_names(provider, output).or_else(|| of_reach(provider, output))
}

/// Translates the messages of an earlier release's script, which a machine runs until its provider is updated.
fn current_wording(line: &str) -> String {
    line.replace(" exists, but without the mark ", FOREIGN)
        .replace(" is wanted as an existing one, but is not there", NOT_THERE)
        .replace("the broker answers now", ANSWERS)
}

fn of_names(provider: &ServiceName, output: &[String]) -> Option<String> {
    // One that was renamed finds all that it made itself: what is said of the users holds for the vhosts then.
    if output.iter().any(|line| is_foreign(line, "user ")) {
        return Some(format!(
            "a user is called after this mesh and its consumer, and carries its provider's mark as a tag (`rabbitmqctl list_users`). If {provider} \
             was renamed, call it as before: under another name it is another provider, with accounts of its own. Else the user was made by \
             hand, or by another mesh of this name: one of the two has to go"
        ));
    }
    if output.iter().any(|line| is_foreign(line, "vhost ")) {
        return Some(format!(
            "a vhost is called after its consumer, where `vhost` says nothing else. If it was made by hand, or by a provider of this mesh \
             under a former name: `existing = true` in `consumes = {{ {provider} = {{ … }} }}` of the consumer, beside its `vhost` if it has \
             one, takes it as it is; if another mesh made it: `vhost = \"…\"` there gives this one another name"
        ));
    }
    let is_missing = |line: &String| line.starts_with("vhost ") && line.ends_with(NOT_THERE);
    if output.iter().any(is_missing) {
        return Some(format!(
            "`existing = true` in `consumes = {{ {provider} = … }}` of the consumer, in the declaration, says that it was made by hand: make \
             it there, or put `vhost` right; without `existing`, grid makes it"
        ));
    }
    None
}

/// What to do where `rabbitmqctl` did not run, or did not reach the broker.
fn of_reach(provider: &ServiceName, output: &[String]) -> Option<String> {
    if output.iter().any(|line| line.starts_with(LOGIN)) {
        return Some(
            "`as = \"rabbitmq\"` of the service's `provides`, in the declaration, has that user load and check the list (a login that is not \
             root needs `sudo` without a password for it); or `become = \"sudo\"` of the machine makes its login root"
                .to_owned(),
        );
    }
    if output.iter().any(|line| is_not_found(line)) {
        return Some(
            "`rabbitmqctl` is not on the PATH that commands have there: `rabbitmqctl = [\"/usr/sbin/rabbitmqctl\"]` of the service's `provides`, in \
             the declaration, says where it is; or `via` sets another PATH"
                .to_owned(),
        );
    }
    if output.iter().any(|line| is_of_the_cookie(line)) {
        let cookie = "`as = \"rabbitmq\"` of the service's `provides`, in the declaration, runs rabbitmqctl as the user who has it (a login \
                      that is not root needs `sudo` without a password for it); of a node whose `.erlang.cookie` is not in that user's home: \
                      `rabbitmqctl = [\"env\", \"HOME=/where/it/is\", \"/usr/lib/rabbitmq/bin/rabbitmqctl\"]`, since a wrapper in /usr/sbin \
                      takes another home";
        let asked = output.iter().find_map(|line| unreached(line));
        let is_certain = output.iter().any(|line| line.contains(REJECTED));
        return Some(match asked.filter(|_| !is_certain) {
            None => format!("the node runs, and takes no Erlang cookie but its own: {cookie}"),
            Some(asked) => format!(
                "the node runs. Either it has another host in its name than {asked}, which its log and `ps` show: \
                 `via = [\"env\", \"RABBITMQ_NODENAME=…\"]` of `provides` says the whole name; or it takes no Erlang cookie but its own: {cookie}"
            ),
        });
    }
    if output.iter().any(|line| line.contains(SHORT_NAME)) {
        return Some(
            "RABBITMQ_NODENAME has a host with a dot: beside it, in `via` of the service's `provides`, in the declaration, stands \
             `\"RABBITMQ_USE_LONGNAME=true\"` for a node that was started so, or else the host is written without the dot"
                .to_owned(),
        );
    }
    if output.iter().any(|line| line.starts_with(NOT_STARTED)) {
        return Some(format!(
            "on that machine, `rabbitmqctl start_app` starts RabbitMQ in its node, or says why it does not; the node's log says it, too. If it only \
             takes longer: `limits = {{ load = \"…\" }}` of [services.{provider}] gives it more time"
        ));
    }
    const ANOTHER: &str = "`via = [\"env\", \"RABBITMQ_NODENAME=rabbit@HOST\"]` of the service's `provides`, in the declaration, names another \
                           one, where HOST is a name that this machine itself resolves, whatever the machine is called in the declaration; \
                           where epmd has another port, `\"ERL_EPMD_PORT=…\"` stands beside it";
    if let Some(node) = output.iter().find_map(|line| unreached(line)) {
        return Some(format!(
            "RabbitMQ must run on that machine, as the node {node}: {ANOTHER}"
        ));
    }
    // Told before there was an answer: nothing came after it.
    output.last()?.starts_with(SILENT).then(|| {
        format!(
            "a node whose host is not resolved holds rabbitmqctl up: {ANOTHER}. If it only takes longer: `limits = {{ load = \"…\" }}` of \
             [services.{provider}] gives it more time"
        )
    })
}

/// The node that was not reached, if the line says so.
fn unreached(line: &str) -> Option<&str> {
    let (_, rest) = line.split_once(UNREACHED)?;
    let (node, _) = rest.split_once('\'')?;
    Some(node)
}

/// Whether it is a diagnosis that the cookie is another one: "check if the Erlang cookie is identical …", "please check the
/// Erlang cookie".
fn is_of_the_cookie(line: &str) -> bool {
    line.contains("Erlang cookie") && line.contains("check ")
}

/// Whether a shell did not find `rabbitmqctl`, in the words of dash, busybox or bash.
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
    fn what_a_broker_has_that_is_not_ours_is_told_with_where_existing_goes() {
        let service = ServiceName::new("broker").unwrap();
        let hint = |line: &str| remedy(&service, &[line.to_owned()]);
        let line = "vhost billing exists but is not tagged grid.prod.broker; set existing = true to use it unchanged";
        insta::assert_snapshot!(hint(line).unwrap(), @r#"a vhost is called after its consumer, where `vhost` says nothing else. If it was made by hand, or by a provider of this mesh under a former name: `existing = true` in `consumes = { broker = { … } }` of the consumer, beside its `vhost` if it has one, takes it as it is; if another mesh made it: `vhost = "…"` there gives this one another name"#);
        let line = "user prod.billing.1 exists but is not tagged grid.prod.broker";
        insta::assert_snapshot!(hint(line).unwrap(), @"a user is called after this mesh and its consumer, and carries its provider's mark as a tag (`rabbitmqctl list_users`). If broker was renamed, call it as before: under another name it is another provider, with accounts of its own. Else the user was made by hand, or by another mesh of this name: one of the two has to go");
        let line = "vhost billing is declared with existing = true but does not exist";
        insta::assert_snapshot!(hint(line).unwrap(), @"`existing = true` in `consumes = { broker = … }` of the consumer, in the declaration, says that it was made by hand: make it there, or put `vhost` right; without `existing`, grid makes it");
        assert_eq!(
            hint("queue a is declared with existing = true but does not exist"),
            None
        );
    }

    #[test]
    fn a_rabbitmqctl_that_does_not_reach_the_broker_is_told_with_what_to_write() {
        let service = ServiceName::new("broker").unwrap();
        let hint = |lines: &[&str]| {
            let lines: Vec<String> = lines.iter().map(|&line| line.to_owned()).collect();
            remedy(&service, &lines)
        };
        let failed = "rabbitmqctl failed (exit 69); nothing was changed";
        let login = ["Only root or rabbitmq should run rabbitmqctl", failed];
        insta::assert_snapshot!(hint(&login).unwrap(), @r#"`as = "rabbitmq"` of the service's `provides`, in the declaration, has that user load and check the list (a login that is not root needs `sudo` without a password for it); or `become = "sudo"` of the machine makes its login root"#);
        let error = "Error: unable to perform an operation on node 'rabbit@atlas'.";
        let node = [error, "retrying", failed];
        insta::assert_snapshot!(hint(&node).unwrap(), @r#"RabbitMQ must run on that machine, as the node rabbit@atlas: `via = ["env", "RABBITMQ_NODENAME=rabbit@HOST"]` of the service's `provides`, in the declaration, names another one, where HOST is a name that this machine itself resolves, whatever the machine is called in the declaration; where epmd has another port, `"ERL_EPMD_PORT=…"` stands beside it"#);
        let cookies = [
            "  * suggestion: check if the Erlang cookie is identical for all server nodes and CLI tools",
            "  * suggestion: check if the Erlang cookie identical for all server nodes and CLI tools",
        ];
        for cookie in cookies {
            insta::allow_duplicates! {
                insta::assert_snapshot!(hint(&[error, cookie, failed]).unwrap(), @r#"the node runs. Either it has another host in its name than rabbit@atlas, which its log and `ps` show: `via = ["env", "RABBITMQ_NODENAME=…"]` of `provides` says the whole name; or it takes no Erlang cookie but its own: `as = "rabbitmq"` of the service's `provides`, in the declaration, runs rabbitmqctl as the user who has it (a login that is not root needs `sudo` without a password for it); of a node whose `.erlang.cookie` is not in that user's home: `rabbitmqctl = ["env", "HOME=/where/it/is", "/usr/lib/rabbitmq/bin/rabbitmqctl"]`, since a wrapper in /usr/sbin takes another home"#);
            }
        }
        let rejected = "  * Authentication failed (rejected by the remote node), please check the Erlang cookie";
        let hinted = hint(&[error, rejected, failed]).unwrap();
        assert!(
            hinted.starts_with("the node runs, and takes no Erlang cookie but its own: `as ="),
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
        insta::assert_snapshot!(hint(&stopped).unwrap(), @r#"on that machine, `rabbitmqctl start_app` starts RabbitMQ in its node, or says why it does not; the node's log says it, too. If it only takes longer: `limits = { load = "…" }` of [services.broker] gives it more time"#);
        let silent = "rabbitmqctl has not answered for 25 s";
        insta::assert_snapshot!(hint(&[silent]).unwrap(), @r#"a node whose host is not resolved holds rabbitmqctl up: `via = ["env", "RABBITMQ_NODENAME=rabbit@HOST"]` of the service's `provides`, in the declaration, names another one, where HOST is a name that this machine itself resolves, whatever the machine is called in the declaration; where epmd has another port, `"ERL_EPMD_PORT=…"` stands beside it. If it only takes longer: `limits = { load = "…" }` of [services.broker] gives it more time"#);
        // What was said before the broker answered, or before something else failed, is not what is wrong.
        let refused = "the broker rejected the grant list: []";
        assert_eq!(hint(&[error, ANSWERS, refused]), None);
        assert_eq!(hint(&[silent, refused]), None);
        assert_eq!(hint(&[error, ANSWERS, error]), hint(&[error]));
    }

    #[test]
    fn messages_of_an_earlier_script_get_hints() {
        let service = ServiceName::new("broker").unwrap();
        for line in [
            "vhost a exists, but without the mark grid.prod.broker",
            "vhost a is wanted as an existing one, but is not there",
        ] {
            let hint = remedy(&service, &[line.to_owned()]).unwrap();
            assert!(hint.contains("`existing = true`"), "{hint}");
            let settled = [line, "the broker answers now"].map(str::to_owned);
            assert_eq!(remedy(&service, &settled), None);
        }
    }

    #[test]
    fn the_script_says_it_in_these_words() {
        let script = include_str!("admit.sh");
        for words in [FOREIGN, NOT_THERE, ANSWERS, SILENT, NOT_STARTED] {
            assert!(script.contains(words.trim()), "{words}");
        }
    }
}
