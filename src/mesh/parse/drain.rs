//! Parses and validates `drain`.

use super::raw;
use super::read_error::{nearest_of_many, quoted};
use super::service::Drafts;
use super::service_settings::span_of;
use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::model::drain::{Drain, DrainMethod};
use crate::types::ServiceName;

pub(super) const DEFAULT_TIMEOUT_SECONDS: u64 = 30;

pub(super) fn read(raw: &At<raw::drain::Drain>, problems: &mut Vec<Problem>) -> Option<Drain> {
    let table = &raw.value;
    let are_backends = |names: &[String]| {
        (1..=16).contains(&names.len()) && names.iter().all(|name| is_backend_name(name))
    };
    let method = match (&table.haproxy, &table.disable, &table.enable) {
        (Some(backend), None, None) if are_backends(backend.value.as_slice()) => {
            DrainMethod::Haproxy {
                backend: backend.value.as_slice().join(" "),
                is_managed: false,
            }
        }
        (Some(backend), None, None) => {
            problems.push(Problem::new(
                backend.span,
                format!(
                    "invalid HAProxy backend {}",
                    quoted(&backend.value.as_slice().join(", "))
                ),
                "write the name of a `backend` or `listen` section",
            ));
            return None;
        }
        (None, Some(disable), Some(enable)) => DrainMethod::Commands {
            disable: disable.clone(),
            enable: enable.clone(),
        },
        _ => {
            let message = "`drain` requires either `haproxy`, or both `disable` and `enable`";
            problems.push(Problem::bare(raw.span, message));
            return None;
        }
    };
    let timeout = table.timeout.as_ref();
    Some(Drain {
        via: table.via.clone(),
        method,
        timeout_seconds: timeout.map_or(DEFAULT_TIMEOUT_SECONDS, |limit| limit.0.as_secs()),
    })
}

fn is_backend_name(name: &str) -> bool {
    (1..=128).contains(&name.len())
        && !name.starts_with('.')
        && (name.chars()).all(|c| c.is_ascii_alphanumeric() || "._:-".contains(c))
}

/// Reports a `via` that names no other service.
pub(super) fn validate(drafts: &Drafts<'_>, problems: &mut Vec<Problem>) {
    for (name, draft) in drafts {
        let Some(Drain { via, .. }) = &draft.service.drain else {
            continue;
        };
        let span = span_of(draft, "drain");
        let hint = "set `via` to the service that runs the load balancer";
        if via == name {
            let message = format!("{name} cannot be drained via itself");
            problems.push(Problem::new(span, message, hint));
        } else if !drafts.contains_key(via) {
            let names = drafts.keys().map(ServiceName::as_str);
            let hint = match nearest_of_many(via.as_str(), names, problems.len()) {
                Some(near) => format!("did you mean \"{near}\"?"),
                None => hint.to_owned(),
            };
            problems.push(Problem::new(span, format!("unknown service {via}"), hint));
        }
    }
}
