//! The rules that keep a server which publishes its own directory from serving the credentials there.
//!
//! They match the request's target as it was sent. HAProxy's decoder gives up at an invalid escape, while many servers
//! go on, and `path` is unset for a target without a leading slash.

use crate::types::ServiceName;

/// The lines of the backend.
pub(super) fn hide_credentials(service: &ServiceName) -> String {
    let [name, docker, env] = [service.as_str(), ".docker", ".env"].map(spellings);
    let [bindings, password, uri] = ["bindings", "password", "uri"].map(spellings);
    let conditions = [
        has_segment(&format!("{name}({docker})?{env}")),
        has_segment(&bindings) + " " + &has_segment(&format!("({password}|{uri})")),
    ];
    let rule = |condition| {
        format!(
            "http-request return status 404 content-type text/plain string \"not found\\n\" if {condition}\n"
        )
    };
    conditions.map(rule).concat()
}

/// A regular expression for `text`, in which each character may be escaped, also repeatedly.
fn spellings(text: &str) -> String {
    let spelling = |byte: u8| format!("([{}]|%(25)*{byte:02x})", char::from(byte));
    text.bytes().map(spelling).collect()
}

/// The condition that a segment before the query matches `pattern`. Some servers drop parameters and fragments.
fn has_segment(pattern: &str) -> String {
    let start = r"^([^?]*([/\x5c]|%(25)*(2f|5c)))?";
    let end = r"($|[/\x5c;?#]|%(25)*(2f|5c|3b|00))";
    format!("{{ url_reg -i '{start}{pattern}{end}' }}")
}
