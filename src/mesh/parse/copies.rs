//! Parses and validates `run.NAME.count`.

use std::collections::BTreeMap;

use super::raw::{self, application::OrTable};
use super::service::Draft;
use crate::mesh::application::ProcessName;
use crate::mesh::copies::MAX_COPIES;
use crate::mesh::diagnostics::span::{Problem, Span};

pub(super) fn read(raw: &raw::Service, problems: &mut Vec<Problem>) -> BTreeMap<ProcessName, u8> {
    let mut counts = BTreeMap::new();
    for (name, entry) in &raw.run {
        let OrTable::Table(raw::application::Process {
            count: Some(count), ..
        }) = &entry.value
        else {
            continue;
        };
        let message = format!("`count` must be from 1 to {MAX_COPIES}");
        match u8::try_from(count.value) {
            Ok(1) => {}
            Ok(number @ 2..=MAX_COPIES) => _ = counts.insert(name.clone(), number),
            Ok(0) => {
                let hint = format!("to run no copy, give the service `stopped = [\"{name}\"]`");
                problems.push(Problem::new(count.span, message, hint));
            }
            _ => problems.push(Problem::bare(count.span, message)),
        }
    }
    counts
}

pub(super) fn validate(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    const SCALE_SERVER: &str =
        "raise the server's own number of workers, or run the service on more machines";
    let service = &draft.service;
    for name in service.counts.keys() {
        let (cause, hint) = match service.key_against_copies(name) {
            None => continue,
            Some("schedule") => ("it has a `schedule`".to_owned(), "remove `count`"),
            Some("socket") => ("it has a `socket`".to_owned(), SCALE_SERVER),
            Some("everywhere")
                if service
                    .application
                    .run
                    .get(name)
                    .is_some_and(|one| one.is_single) =>
            {
                (
                    "it has `everywhere = false`".to_owned(),
                    "remove one of the two keys",
                )
            }
            Some("everywhere") => (
                "each would start every periodic task".to_owned(),
                "remove `count`",
            ),
            Some(key) => (format!("it serves `{key}`"), SCALE_SERVER),
        };
        let message = format!("the process {name} cannot have copies, because {cause}");
        let span = span_of_count(draft, name).unwrap_or(draft.span);
        problems.push(Problem::new(span, message, hint));
    }
}

fn span_of_count(draft: &Draft<'_>, name: &ProcessName) -> Option<Span> {
    let run = draft.table?.get("run")?.table("").ok()?;
    let process = run.get(name.as_str())?.table("").ok()?;
    Some(process.get("count")?.span())
}
