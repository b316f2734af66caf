//! Rewrites values from shells, Compose files and Procfiles in the declaration's syntax.
//!
//! A correction is only ever shown in a hint. It is valid TOML with the meaning that the value had in the other tool.

use toml::de::DeValue;

use super::strings::variable;
use super::web::is_domain;

/// The keys whose lists are commands, besides the entries of `run`.
const COMMAND_KEYS: [&str; 11] = [
    "apply",
    "build",
    "check",
    "command",
    "load",
    "migrate",
    "rabbitmqctl",
    "remove",
    "setup",
    "test",
    "via",
];
/// The keys whose elements never contain a space.
const NAME_KEYS: [&str; 10] = [
    "commands",
    "consumes",
    "domains",
    "extensions",
    "from",
    "on",
    "packages",
    "proxies",
    "tags",
    "units",
];
const SHELL_OPERATORS: [char; 7] = ['&', '|', ';', '(', ')', '\n', '#'];
const SHELL_EXPANSIONS: [char; 8] = ['$', '`', '*', '?', '[', '~', '<', '>'];
/// Parts of the names of variables whose values a hint does not repeat.
const SECRET_WORDS: [&str; 7] = ["AUTH", "DSN", "KEY", "PASS", "SECRET", "TOKEN", "URL"];

/// A TOML string on one line.
pub(crate) fn string(text: &str) -> String {
    // JSON's escapes are a subset of TOML's.
    let json = serde_json::Value::from(text).to_string();
    json.replace('\u{7f}', "\\u007f")
}

pub(crate) fn list(items: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let items = items.into_iter().map(|item| string(item.as_ref()));
    format!("[{}]", items.collect::<Vec<_>>().join(", "))
}

/// The command that runs a shell's command line.
pub(crate) fn command(line: &str) -> String {
    let line = line.trim();
    let words = shlex::split(line).unwrap_or_default();
    let starts_with_program = words
        .first()
        .is_some_and(|word| !word.contains('=') && word != "exec");
    if !starts_with_program || line.contains(SHELL_OPERATORS) {
        list(["sh", "-c", line])
    } else if line.contains(SHELL_EXPANSIONS) {
        // With `exec`, signals reach the program.
        list(["sh", "-c", &format!("exec {line}")])
    } else {
        list(words)
    }
}

/// The command, or the list of commands, for a list of whole command lines.
pub(crate) fn command_lines(key: &str, lines: &[String]) -> Option<String> {
    let takes_several = ["apply", "build", "dependencies.build", "migrate", "setup"].contains(&key);
    match lines {
        [line] => Some(command(line)),
        _ if takes_several && lines.iter().all(|line| line.contains(' ')) => {
            let commands: Vec<_> = lines.iter().map(|line| command(line)).collect();
            Some(format!("[{}]", commands.join(", ")))
        }
        _ => None,
    }
}

/// The assignment for a single value in place of a list. `table` is the key of the enclosing table.
pub(super) fn as_list(table: &str, key: &str, value: &DeValue<'_>) -> Option<String> {
    let text = match value {
        DeValue::String(text) if !text.trim().is_empty() => text.trim(),
        DeValue::Integer(count) if key == "waves" => {
            return Some(format!("waves = [{}]", count.as_str()));
        }
        _ => return None,
    };
    if table == "run" {
        return Some(format!("run.{key} = {}", command(text)));
    }
    let corrected = match key {
        // These have hints of their own.
        "nodes" | "recipients" => return None,
        "check" if is_http_target(text) => format!("{{ http = {} }}", string(text)),
        "domains" => list(domains(text)?),
        "entrypoint" => list(shlex::split(text)?),
        "haproxy" => list(text.lines().map(str::trim)),
        _ if COMMAND_KEYS.contains(&key) => command(text),
        _ if NAME_KEYS.contains(&key) => list(names(text)),
        _ => list(text.split(',').map(str::trim)),
    };
    Some(format!("{key} = {corrected}"))
}

/// The assignment for a string, or a list of strings, in place of a table.
pub(super) fn as_table(key: &str, value: &DeValue<'_>) -> Option<String> {
    let items: Vec<&str> = match value {
        DeValue::String(text) => vec![text.as_ref()],
        DeValue::Array(items) => items
            .iter()
            .map(|item| item.get_ref().as_str())
            .collect::<Option<_>>()?,
        _ => return None,
    };
    match (key, items.as_slice()) {
        (_, []) => None,
        ("run", [line]) => Some(format!(
            "run.web = {}",
            command(line.trim_start_matches("web:"))
        )),
        ("run", words) => Some(format!("run.web = {}", list(words))),
        ("env", [line]) if value.as_str().is_some() => environment(&shlex::split(line)?),
        ("env", assignments) => environment(assignments),
        ("web", _) => {
            let text = items.join(" ");
            let domains = domains(&text)?;
            let email = string(&format!("ops@{}", domains.first()?));
            Some(format!(
                "web = {{ domains = {}, email = {email} }}",
                list(domains)
            ))
        }
        _ => None,
    }
}

/// The assignment for a port mapping of Compose, `[IP:][HOST:]CONTAINER[/tcp]`, in `image.port`.
pub(super) fn container_port(mapping: &str) -> Option<String> {
    let inner = mapping.trim_end_matches("/tcp").rsplit(':').next()?;
    Some(format!("port = {}", inner.parse::<u16>().ok()?))
}

fn environment(assignments: &[impl AsRef<str>]) -> Option<String> {
    let mut entries = Vec::new();
    for assignment in assignments
        .iter()
        .map(AsRef::as_ref)
        .filter(|word| *word != "export")
    {
        let (name, value) = assignment.split_once('=').unwrap_or((assignment, "…"));
        variable(name).ok()?;
        let is_secret = value.contains('@')
            || SECRET_WORDS
                .iter()
                .any(|word| name.to_uppercase().contains(word));
        entries.push(format!(
            "{name} = {}",
            string(if is_secret { "…" } else { value })
        ));
    }
    Some(format!("env = {{ {} }}", entries.join(", ")))
}

/// Whether a `check` is a URL or its path, and no program.
fn is_http_target(text: &str) -> bool {
    let is_program = text.contains([' ', '.']) || text.contains("bin/");
    text.starts_with("http://")
        || text.starts_with("https://")
        || (text.starts_with('/') && !is_program)
}

fn names(text: &str) -> impl Iterator<Item = &str> {
    text.split([',', ' ', '\t', '\n'])
        .filter(|name| !name.is_empty())
}

/// The domains in a text of names and URLs.
pub(super) fn domains(text: &str) -> Option<Vec<&str>> {
    let mut domains = Vec::new();
    for url in names(text) {
        let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
        domains.push(rest.split(['/', ':']).next()?.trim_end_matches('.'));
    }
    let is_valid = !domains.is_empty() && domains.iter().all(|domain| is_domain(domain));
    is_valid.then_some(domains)
}

/// The `persist` entry for a directory, which may be written as a volume of Compose: `SOURCE:TARGET[:MODE]`.
pub(crate) fn directory(volume: &str, is_in_container: bool) -> String {
    let mut parts = volume.split(':');
    let source = parts.next().unwrap_or_default();
    let path = parts.next().filter(|_| is_in_container).unwrap_or(source);
    string(&format!(
        "{}/",
        path.trim_start_matches("./").trim_end_matches('/')
    ))
}
