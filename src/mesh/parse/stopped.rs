//! Validates `stopped`.

use super::service::Draft;
use super::service_settings::span_of;
use crate::mesh::diagnostics::span::Problem;
use crate::types::nearest;
use crate::types::text::short_list;

pub(super) fn validate(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    let service = &draft.service;
    let (span, processes) = (span_of(draft, "stopped"), &service.application.run);
    for name in &service.stopped {
        if !processes.contains_key(name) {
            let hint = match nearest(
                name.as_str(),
                processes.keys().map(|process| process.as_str()),
            ) {
                Some(near) => format!("did you mean \"{near}\"?"),
                None if processes.is_empty() => {
                    "only the entries of `run` can be stopped".to_owned()
                }
                None => format!("its `run` has {}", short_list(processes.keys())),
            };
            let message = format!("{} has no process {name}", service.name);
            problems.push(Problem::new(span, message, hint));
        } else if let Some(key) = service.serving_key(name) {
            let hint = match key {
                "web" => {
                    format!("`grid maintenance {} on` turns visitors away", service.name)
                }
                _ => format!("remove \"{name}\" from `stopped`"),
            };
            let message = format!("the process {name} cannot be stopped, because `{key}` needs it");
            problems.push(Problem::new(span, message, hint));
        }
    }
}
