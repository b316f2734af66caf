//! Warns about the paths that the access rules of their parent do not cover.

use crate::mesh::Loaded;
use crate::mesh::extensions::web::Route;

pub(super) fn run(loaded: &Loaded) -> Vec<String> {
    let has_access_rule = |route: &Route| route.directives.iter().any(|line| is_access_rule(line));
    let extensions = loaded.extensions();
    let routes = extensions.services.values().flat_map(|it| &it.route);
    let notes = routes.filter_map(|route| {
        let (name, under) = (&route.service, route.under.as_ref()?);
        (has_access_rule(&under.parent) && !has_access_rule(route)).then(|| {
            format!(
                "the access rules of {} do not cover {}: repeat them in `web.haproxy` of {name}, \
                 or add \"http-request allow\" there",
                under.parent.service,
                under.prefixes.join(", ")
            )
        })
    });
    notes.collect()
}

/// A body limit, a rate limit or a maintenance answer has another status.
fn is_access_rule(line: &str) -> bool {
    let words = Vec::from_iter(line.split_whitespace());
    let mut options = words
        .iter()
        .skip_while(|word| !matches!(**word, "status" | "deny_status"));
    let forbids = options
        .nth(1)
        .map(|status| matches!(*status, "401" | "403" | "404"));
    match words.as_slice() {
        [
            "http-request",
            "allow" | "auth" | "reject" | "silent-drop",
            ..,
        ]
        | ["tcp-request", "content", "reject" | "silent-drop", ..] => true,
        ["http-request", "deny" | "tarpit", ..] => forbids != Some(false),
        ["http-request", "return", ..] => forbids == Some(true),
        _ => false,
    }
}
