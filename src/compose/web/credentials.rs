//! The rules that keep a server which publishes its own directory from serving the credentials there.
//!
//! They match the request's target as it was sent. HAProxy's decoder gives up at an invalid escape, while many servers
//! go on, and `path` is unset for a target without a leading slash.
//!
//! HAProxy takes a match that exceeds a limit for none. So a request passes only if an expression shows that it is safe.

use std::collections::BTreeSet;

use crate::compose::World;
use crate::mesh::web::Route;
use crate::types::ServiceName;

/// The lines of the backend.
pub(super) fn hide_credentials(world: &World<'_>, route: &Route) -> String {
    if !route.hides_credentials {
        return String::new();
    }
    let [name, docker, env] = [route.service.as_str(), ".docker", ".env"].map(spellings);
    let mut rules = rule(&[format!("{name}(?:{docker})?{env}")]);
    let providers = providers(world, &route.service);
    if !providers.is_empty() {
        rules += &rule(&[
            spellings("bindings"),
            any_of(providers.into_iter().map(ServiceName::as_str)),
            any_of(["password", "uri"]),
        ]);
    }
    rules
}

/// The providers that `name` consumes, or of which a machine may still have its binding.
fn providers<'a>(world: &World<'a>, name: &ServiceName) -> BTreeSet<&'a ServiceName> {
    let declared = world.mesh.services.get(name).into_iter();
    let mut providers: BTreeSet<_> = declared.flat_map(|one| one.consumes.keys()).collect();
    let releases = world.fleet.values().flat_map(|machine| machine.releases());
    let held = releases.filter_map(|release| release.services.get(name));
    providers.extend(held.flat_map(|held| held.bindings.keys()));
    providers
}

/// Hides each path that has a segment for every one of `patterns`.
fn rule(patterns: &[String]) -> String {
    let conditions: Vec<_> = patterns.iter().map(|one| lacks_segment(one)).collect();
    format!(
        "http-request return status 404 content-type text/plain string \"not found\\n\" unless {}\n",
        conditions.join(" || ")
    )
}

fn any_of<'a>(texts: impl IntoIterator<Item = &'a str>) -> String {
    let alternatives: Vec<_> = texts.into_iter().map(spellings).collect();
    format!("(?:{})", alternatives.join("|"))
}

/// A regular expression for `text`, in which each character may be escaped, also repeatedly.
fn spellings(text: &str) -> String {
    let spelling = |byte: u8| format!("(?:[{}]|%(?:25)*+{byte:02x})", char::from(byte));
    text.bytes().map(spelling).collect()
}

/// The condition that no segment before the query matches `pattern`. Some servers drop parameters and fragments.
fn lacks_segment(pattern: &str) -> String {
    let start = r"(?:[^?]*(?:[/\x5c]|%(?:25)*+(?:2f|5c)))?";
    let end = r"(?:$|[/\x5c;?#]|%(?:25)*+(?:2f|5c|3b|00))";
    format!("{{ url_reg -i '^(?!{start}{pattern}{end})' }}")
}
