//! Warns about the paths that the access rules of their parent do not cover.

use crate::mesh::Loaded;
use crate::mesh::extensions::web::{Route, tests_path};

/// The requests that the access rules of a route apply to.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Coverage {
    SomePaths,
    AllPaths,
}

fn coverage(route: &Route) -> Option<Coverage> {
    let tests_paths = |rule: &String| {
        let uses = |acl: &str| rule.split([' ', '!']).any(|word| word == acl);
        let mut tests = route.directives.iter().filter(|line| tests_path(line));
        tests.any(|line| line == rule || acl_name(line).is_some_and(uses))
    };
    let rules = route.directives.iter().filter(|line| is_access_rule(line));
    let coverages = rules.map(|rule| match tests_paths(rule) {
        true => Coverage::SomePaths,
        false => Coverage::AllPaths,
    });
    coverages.max()
}

fn acl_name(line: &str) -> Option<&str> {
    line.trim_start()
        .strip_prefix("acl ")?
        .split_whitespace()
        .next()
}

pub(super) fn run(loaded: &Loaded) -> Vec<String> {
    let extensions = loaded.extensions();
    let routes = extensions.services.values().flat_map(|it| &it.route);
    let notes = routes.filter_map(|route| {
        let (name, under) = (&route.service, route.under.as_ref()?);
        (coverage(route) < coverage(&under.parent)).then(|| {
            format!(
                "the access rules of {} do not cover {}: repeat them in `web.haproxy` of {name}, \
                 or end that list with \"http-request allow\"",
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
