//! Parses `[notify]`. Its errors hide the values, since a webhook's URL is a secret.

use super::input::Input;
use super::raw;
use super::reader;
use super::service::Drafts;
use crate::mesh::application::is_template;
use crate::mesh::backup::BACKUP_SERVICE;
use crate::mesh::diagnostics::span::{At, OVERLAY_FILE, Problem};
use crate::mesh::notify::{Notify, WATCH_SERVICE};

pub(crate) fn read(
    input: Option<Input<'_>>,
    has_environment: bool,
    problems: &mut Vec<Problem>,
) -> Option<Notify> {
    let mut found = Vec::new();
    let table = input?
        .table("`notify`")
        .map_err(|problem| found.push(problem));
    let raw = (table.ok()).and_then(|table| reader::read::<raw::Notify>(table, &mut found));
    let (webhook, heartbeat) = raw.map_or((None, None), |raw| (raw.webhook, raw.heartbeat));
    for url in webhook.iter().chain(&heartbeat) {
        found.extend(invalid_setting(url, Notify::check_url));
    }
    if let Some(url) = &heartbeat
        && has_environment
        && url.span.file != OVERLAY_FILE
    {
        found.push(Problem::new(
            url.span,
            "the environment inherits `notify.heartbeat`, so its machines would hide the death of others",
            "in the environment's file, set `notify.heartbeat` to another URL or to `false`",
        ));
    }
    found.iter_mut().for_each(|problem| problem.hidden = true);
    problems.append(&mut found);
    let notify = Notify {
        webhook: webhook.map(|url| url.value),
        heartbeat: heartbeat.map(|url| url.value),
    };
    (notify.webhook.is_some() || notify.heartbeat.is_some()).then_some(notify)
}

/// Tests the syntax of a template. Any other text must pass `check`.
pub(super) fn invalid_setting(
    text: &At<String>,
    check: fn(&str) -> Result<(), &'static str>,
) -> Option<Problem> {
    let cause = if is_template(&text.value) {
        let engine = minijinja::Environment::new();
        engine.template_from_str(&text.value).err()?;
        "invalid template; put literal braces between `{% raw %}` and `{% endraw %}`"
    } else {
        check(&text.value).err()?
    };
    Some(Problem::bare(text.span, cause))
}

/// Refuses a declared service with the name of the watch or of the backup job.
pub(crate) fn reserve_names(drafts: &Drafts<'_>, problems: &mut Vec<Problem>) {
    for name in [WATCH_SERVICE, BACKUP_SERVICE] {
        if let Some(draft) = drafts.get(name) {
            let message = format!("grid generates the service {name}, which is declared too");
            problems.push(Problem::new(draft.span, message, "rename that service"));
        }
    }
}
