//! Warns about the paths that the access rules of their parent do not cover.

use super::haproxy_rules::{Rule, rules};
use crate::mesh::Loaded;
use crate::mesh::web::Route;

pub(super) fn run(loaded: &Loaded) -> Vec<String> {
    let routes = loaded.mesh.routes();
    let notes = routes.filter_map(|route| {
        let (name, under) = (&route.service, route.under.as_ref()?);
        is_left_open(route, &under.parent).then(|| {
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

fn is_left_open(route: &Route, parent: &Route) -> bool {
    let own: Vec<_> = rules(route).collect();
    let decides_access = |rule: &Rule<'_>| {
        if rule.allows() {
            rule.is_unconditional()
        } else {
            rule.refuses() && rule.applies_to_strangers()
        }
    };
    let mut expected = rules(parent).filter(|rule| rule.allows() || rule.refuses());
    !own.iter().any(decides_access) && expected.any(|rule| !own.contains(&rule))
}
