//! Shows the log files of a provider's server together with its journal.

use super::processes::JournalQuery;
use crate::mesh::Service;
use crate::types::shell::{ShellScript, quote};

/// The command that answers `query` from both. `None` if the server writes only to the journal.
pub(crate) fn command(service: &Service, query: &JournalQuery<'_>) -> Option<Vec<String>> {
    let provides = service.provides.as_ref()?;
    if !service.traits().has_log_files || service.application.image.is_some() {
        return None;
    }
    let mut units = query.units.clone();
    if let Some(port) = service.redis_instance_port() {
        units.push(format!("*-server@grid-{port}.service"));
    }
    let journal = |since, lines, follows| {
        let units = units.clone();
        JournalQuery {
            units,
            since,
            lines,
            follows,
        }
        .command()
    };
    let to_shell = |words: Vec<String>| {
        words
            .iter()
            .map(|word| quote(word))
            .collect::<Vec<_>>()
            .join(" ")
    };
    let lines = query.lines.or(query.since.is_none().then_some(100));
    let follower = query.follows.then(|| journal(None, Some(0), true));
    let script = ShellScript::default()
        .include(include_str!("server_logs.sh"))
        .finish();
    Some(vec![
        "sh".to_owned(),
        "-c".to_owned(),
        script,
        "grid".to_owned(),
        provides.provider.name().to_owned(),
        provides.port.to_string(),
        lines.map_or("+1".to_owned(), |lines| lines.to_string()),
        query.since.unwrap_or_default().to_owned(),
        to_shell(journal(query.since, lines, false)),
        to_shell(follower.unwrap_or_default()),
    ])
}
