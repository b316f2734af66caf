//! Warns about the rules that admit visitors by an address that they can forge.

use crate::mesh::Loaded;
use crate::mesh::model::haproxy_rules::rules;

/// Without `proxies`, the balancer deletes the visitor's header.
pub(super) fn run(loaded: &Loaded) -> Vec<String> {
    let routes = loaded.mesh.routes();
    let behind_proxies = routes.filter(|route| !route.origin().proxies.is_empty());
    let notes = behind_proxies.filter_map(|route| {
        let fetch = rules(route).find_map(|rule| rule.admitting_tests().into_iter().find_map(forgeable_fetch))?;
        Some(format!(
            "`web.haproxy` of {} admits visitors by `{fetch}`, which matches an address that a visitor claims: \
             write `req.hdr_ip(x-forwarded-for,-1)`",
            route.service
        ))
    });
    notes.collect()
}

/// Without an index, an ACL tests every entry. A positive index counts from the visitor's end of the list.
fn forgeable_fetch(test: &[&str]) -> Option<String> {
    let fetch = test.first()?.replace(['"', '\''], "");
    let (name, rest) = fetch.split_once('(')?;
    let (arguments, _) = rest.split_once(')')?;
    let (header, index) = arguments.split_once(',').unwrap_or((arguments, ""));
    let reads_value = name.contains("hdr") && !name.ends_with("_cnt") && !test.contains(&"found");
    (reads_value && header.eq_ignore_ascii_case("x-forwarded-for") && !index.starts_with('-'))
        .then(|| format!("{name}({arguments})"))
}
