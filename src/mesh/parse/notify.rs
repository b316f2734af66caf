//! Parses `[notify]`. Its errors hide the values, since a webhook's URL is a secret.

use super::input::Input;
use super::raw;
use super::reader;
use super::service::Drafts;
use crate::mesh::application::is_template;
use crate::mesh::diagnostics::span::{OVERLAY_FILE, Problem};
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
        let cause = if is_template(&url.value) {
            let engine = minijinja::Environment::new();
            let error = engine.template_from_str(&url.value).err();
            error.map(
                |_| "invalid template; put literal braces between `{% raw %}` and `{% endraw %}`",
            )
        } else {
            Notify::check_url(&url.value).err()
        };
        found.extend(cause.map(|cause| Problem::bare(url.span, cause)));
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

/// Refuses a declared service with the name of the generated one.
pub(crate) fn reserve_name(drafts: &Drafts<'_>, problems: &mut Vec<Problem>) {
    if let Some(draft) = drafts.get(WATCH_SERVICE) {
        let message = format!("grid generates the service {WATCH_SERVICE}, which is declared too");
        problems.push(Problem::new(draft.span, message, "rename that service"));
    }
}
