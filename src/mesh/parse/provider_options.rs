//! Parses the scrape and routing options in `[services.*.signals]`, and `[signals.routing]`.

use std::collections::BTreeMap;

use camino::Utf8Path;

use super::input::{Input, Table};
use super::raw;
use super::read_error::quoted;
use super::service::Drafts;
use super::signals::read_ca_certificates;
use crate::mesh::diagnostics::span::{Problem, Span};
use crate::mesh::model::provider_options::{ProviderOptions, ScrapeAuth};
use crate::types::{Routing, SecretName, nearest};

/// Maximum number of labels, and of models, for one provider.
const MAX_ENTRIES: usize = 64;

fn nested<'a>(table: Table<'a>, path: &[&str]) -> Option<Input<'a>> {
    let (first, rest) = path.split_first()?;
    let step = |input: Input<'a>, key: &&str| input.table("").ok()?.get(key);
    rest.iter().try_fold(table.get(first)?, step)
}

fn span_of(table: Table<'_>, path: &[&str]) -> Span {
    nested(table, path).map_or(table.key, Input::span)
}

/// Masks the excerpt, because users may write a credential where its name belongs.
fn masked(problem: Problem) -> Problem {
    Problem {
        hidden: true,
        ..problem
    }
}

/// `table` is the table of the service, and `directory` contains the declaration.
pub(super) fn read(
    raw: &raw::ServiceSignals,
    table: Table<'_>,
    directory: &Utf8Path,
    problems: &mut Vec<Problem>,
) -> ProviderOptions {
    let span = |key| span_of(table, &["signals", key]);
    let url = table.get("metrics");
    let url = url.and_then(|url| url.value.get_ref().as_str());
    let is_plain = url.is_some_and(|url| url.starts_with("http://") || url.starts_with('/'));
    for key in ["ca", "server_name"] {
        if is_plain && nested(table, &["signals", key]).is_some() {
            let message = format!("`{key}` requires an https:// URL in `metrics`");
            problems.push(Problem::bare(span(key), message));
        }
    }
    for (key, count) in [("labels", raw.labels.len()), ("models", raw.models.len())] {
        if count > MAX_ENTRIES {
            let message = format!("too many {key}: {count} (maximum {MAX_ENTRIES})");
            problems.push(Problem::bare(span(key), message));
        }
    }
    if let Some(cluster) = &raw.cluster
        && cluster.as_str().replace("{site}", "").contains(['{', '}'])
    {
        let message = "`cluster` supports only the placeholder `{site}`";
        problems.push(Problem::bare(span("cluster"), message));
    }
    let ca = raw.ca.as_ref().and_then(|path| {
        let failed = |cause| Problem::bare(path.span, format!("{}: {cause}", path.value.0));
        read_ca_certificates(&directory.join(&path.value.0))
            .map_err(|cause| problems.push(failed(cause)))
            .ok()
    });
    let auth = raw.auth.as_ref().and_then(|raw| {
        auth(raw)
            .map_err(|message| problems.push(masked(Problem::bare(span("auth"), message))))
            .ok()
    });
    ProviderOptions {
        ca,
        server_name: raw.server_name.clone(),
        auth,
        labels: raw.labels.clone(),
        models: raw.models.clone(),
        cluster: raw.cluster.clone(),
    }
}

fn auth(raw: &raw::ScrapeAuth) -> Result<ScrapeAuth, &'static str> {
    let name = |text: &str| {
        SecretName::new(text)
            .map_err(|_| "`auth` takes the name of an entry in `[secrets]`, not the secret itself")
    };
    match (&raw.bearer, &raw.username, &raw.password) {
        (Some(token), None, None) => Ok(ScrapeAuth::Bearer {
            token: name(token)?,
        }),
        (None, Some(username), Some(_))
            if username.contains(|c: char| c == ':' || c.is_control()) =>
        {
            Err("`username` cannot contain a colon or a control character")
        }
        (None, Some(username), Some(password)) => Ok(ScrapeAuth::Basic {
            username: username.clone(),
            password: name(password)?,
        }),
        _ => Err("`auth` requires either `bearer`, or both `username` and `password`"),
    }
}

/// Checks that every `auth` names a declared secret.
pub(crate) fn check_secrets(
    drafts: &Drafts<'_>,
    secrets: &BTreeMap<&str, Input<'_>>,
    problems: &mut Vec<Problem>,
) {
    for draft in drafts.values() {
        let signals = draft.service.signals.as_ref();
        let auth = signals.and_then(|signals| signals.options.auth.as_ref());
        let (Some(auth), Some(table)) = (auth, draft.table) else {
            continue;
        };
        let name = auth.secret().as_str();
        if !secrets.contains_key(name) {
            let span = span_of(table, &["signals", "auth"]);
            let similar = nearest(name, secrets.keys().copied());
            problems.push(masked(Problem {
                help: similar.map(|name| format!("did you mean {}?", quoted(&name))),
                ..Problem::bare(span, "`auth` names a secret that is not in `[secrets]`")
            }));
        }
    }
}

/// Checks the agent's port against the daemon's other TCP ports. `table` is `[signals]`.
pub(super) fn routing(
    routing: Option<Routing>,
    table: Table<'_>,
    taken: [u16; 2],
    problems: &mut Vec<Problem>,
) -> Option<Routing> {
    if let Some(agent) = routing.as_ref()?.agent
        && (agent.port() == 0 || taken.contains(&agent.port()))
    {
        problems.push(Problem::bare(
            span_of(table, &["routing", "agent"]),
            "the port of `agent` must differ from 0, `port` and `metrics_port`",
        ));
    }
    routing
}
