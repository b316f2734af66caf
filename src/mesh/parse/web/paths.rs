//! Reads `under`, `paths` and `strip`, which give a service some paths of another service's domains.

use std::collections::BTreeMap;

use super::route::MAX_ENTRIES;
use crate::mesh::diagnostics::span::{At, Problem, Span};
use crate::mesh::parse::raw::web::Web;
use crate::mesh::parse::read_error::quoted;
use crate::mesh::parse::service::Drafts;
use crate::mesh::web::{Route, Under};
use crate::types::ServiceName;

const MAX_PREFIX_BYTES: usize = 200;

/// Gives the route of each service with `under` its parent and its paths.
pub(super) fn attach(
    drafts: &Drafts<'_>,
    routes: &mut BTreeMap<ServiceName, Route>,
    problems: &mut Vec<Problem>,
) {
    let mut owners = BTreeMap::new();
    for (name, draft) in drafts {
        let Some(At { value: web, span }) = &draft.web else {
            continue;
        };
        let Some(under) = &web.under else {
            if !web.paths.is_empty() || web.strip {
                problems.push(Problem::new(
                    web.paths.first().map_or(*span, |path| path.span),
                    "`web.paths` and `web.strip` need `web.under`",
                    "set it to the service that has the domains",
                ));
            }
            continue;
        };
        problems.extend(inherited_keys(web, under));
        if let Err(problem) = require_parent(drafts, under, !draft.named.is_empty()) {
            problems.push(problem);
            continue;
        }
        let mut prefixes = Vec::new();
        for (prefix, span) in read_prefixes(web, under.span, problems) {
            if let Some(other) = owners.insert((&under.value, prefix), name) {
                let message = format!("{prefix} of {} belongs to {other} already", under.value);
                problems.push(Problem::bare(span, message));
            }
            prefixes.push(prefix.to_owned());
        }
        let parent = routes.get(&under.value).cloned();
        if let Some((parent, route)) = parent.zip(routes.get_mut(name)) {
            for domain in &parent.domains {
                let paths = prefixes.iter().map(|prefix| format!("{domain}{prefix}"));
                route.paths.extend(paths);
            }
            route.under = Some(Under {
                parent: Box::new(parent),
                prefixes,
                strips: web.strip,
            });
        }
    }
}

/// A problem for each key that only the parent may have.
fn inherited_keys(web: &Web, under: &At<ServiceName>) -> Vec<Problem> {
    let keys = [
        ("domains", web.domains.as_ref().map(|value| value.span)),
        ("email", web.email.as_ref().map(|value| value.span)),
        ("acme", web.acme.as_ref().map(|value| value.span)),
        ("certificate", web.certificate.as_ref().map(|_| under.span)),
        ("key", web.key.as_ref().map(|_| under.span)),
        ("https", web.https.map(|_| under.span)),
        ("proxies", web.proxies.first().map(|value| value.span)),
        ("on", web.on.as_ref().map(|value| value.span)),
    ];
    let problems = keys.into_iter().filter_map(|(key, span)| {
        Some(Problem::new(
            span?,
            format!("`web.{key}` and `web.under` cannot both be set"),
            format!("remove `{key}`: the setting of {} applies", under.value),
        ))
    });
    problems.collect()
}

fn require_parent(
    drafts: &Drafts<'_>,
    under: &At<ServiceName>,
    is_assigned: bool,
) -> Result<(), Problem> {
    let name = &under.value;
    let hint = "set `under` to a service with `web.domains`";
    let invalid = |message: String| Err(Problem::new(under.span, message, hint));
    let Some(parent) = drafts.get(name) else {
        return invalid(format!("unknown service {name}"));
    };
    let Some(web) = &parent.web else {
        return invalid(format!("{name} has no `web`"));
    };
    if let Some(next) = &web.value.under {
        return invalid(format!("{name} is itself under {}", next.value));
    }
    if is_assigned && parent.named.is_empty() {
        let message = format!("{name} is on no machine, so its domains have no balancer");
        return Err(Problem::bare(under.span, message));
    }
    Ok(())
}

/// The valid entries of `paths`, without a final slash.
fn read_prefixes<'a>(
    web: &'a Web,
    span: Span,
    problems: &mut Vec<Problem>,
) -> Vec<(&'a str, Span)> {
    if !(1..=MAX_ENTRIES).contains(&web.paths.len()) {
        problems.push(Problem::new(
            span,
            format!("`web.under` needs 1 to {MAX_ENTRIES} prefixes in `web.paths`"),
            "write `paths = [\"/api\"]`",
        ));
        return Vec::new();
    }
    let mut prefixes = Vec::new();
    for At { value, span } in &web.paths {
        let prefix = value.strip_suffix('/').unwrap_or(value);
        if is_prefix(prefix) {
            prefixes.push((prefix, *span))
        } else {
            problems.push(Problem::new(
                *span,
                format!("invalid prefix {}", quoted(value)),
                format!(
                    "write a path like \"/api\", which covers all paths below it, \
                     with up to {MAX_PREFIX_BYTES} letters, digits and characters of \"/-._~\""
                ),
            ))
        }
    }
    prefixes
}

fn is_prefix(text: &str) -> bool {
    let is_unreserved = |c: char| c.is_ascii_alphanumeric() || "-._~".contains(c);
    let is_segment =
        |part: &str| !["", ".", ".."].contains(&part) && part.chars().all(is_unreserved);
    let segments = text.strip_prefix('/').unwrap_or_default();
    text.len() <= MAX_PREFIX_BYTES && segments.split('/').all(is_segment)
}
