//! The script of `check.http`.

use std::collections::BTreeMap;

use super::ShellScript;
use crate::mesh::application::HttpCheck;
use crate::types::{ScrapeUrl, shell};

/// A check with its templates rendered.
pub(in crate::compose) struct HttpRequest<'a> {
    pub check: &'a HttpCheck,
    pub url: ScrapeUrl,
    /// The names are in lower case.
    pub headers: BTreeMap<&'a str, String>,
}

impl HttpRequest<'_> {
    fn header_lines(&self) -> Vec<String> {
        let authority = self.url.authority();
        let host = self.headers.get("host").unwrap_or(&authority);
        let mut headers = vec![format!("Host: {host}")];
        let others = self.headers.iter().filter(|(name, _)| **name != "host");
        headers.extend(others.map(|(name, value)| format!("{name}: {value}")));
        headers
    }

    /// The request as it is sent without TLS.
    pub(in crate::compose) fn text(&self) -> String {
        // HTTP/1.0 has no chunks, which could split the text.
        let version = self.check.contains.as_ref().map_or("1.1", |_| "1.0");
        format!(
            "GET {} HTTP/{version}\r\n{}\r\nConnection: close\r\n\r\n",
            self.url.path(),
            self.header_lines().join("\r\n")
        )
    }

    /// A failure also shows the journal of `units`, a list for the shell.
    /// A service that `has_balancer` may answer 429, because the balancer's checks can use up this machine's allowance.
    pub(super) fn check(&self, units: &str, has_balancer: bool, script: &mut ShellScript) {
        let (url, contains) = (&self.url, self.check.contains.as_deref());
        let (authority, path) = (url.authority(), url.path());
        let scheme = if url.is_https() { "https" } else { "http" };
        let host = self.headers.get("host").unwrap_or(&authority);
        let headers = self.header_lines();
        let amount = contains.map_or("-n 1", |_| "-c 1048576");
        let request = if url.is_https() {
            String::new()
        } else {
            self.text()
        };
        let statuses: Vec<String> = self.check.statuses.iter().map(u16::to_string).collect();
        let accepted = if statuses.is_empty() {
            "2..".to_owned()
        } else {
            statuses.join("|")
        };
        let options = headers
            .iter()
            .map(|header| format!(" --header {}", shell::quote(header)));
        let journal = match units {
            "" => String::new(),
            _ => format!("for unit in {units}; do show_journal \"$unit\"; done; "),
        };
        let rate_limit = if has_balancer {
            r#" || { [ "$status" = 429 ] && echo "grid-note: $problem, which counts as alive"; }"#
        } else {
            ""
        };
        script
            .set("url", &url.to_string())
            .set("named_url", &format!("{scheme}://{host}{path}"))
            .set("authority", &authority)
            .set("host", url.host())
            .set("port", &url.port().to_string())
            .set("request", &request)
            .set("amount", amount)
            .set("accepted", &accepted)
            .set("contains", contains.unwrap_or_default())
            .include(crate::shell_library::VERDICTS)
            .include(include_str!("http.sh"))
            .line(format!(
                "check_http{0}{rate_limit} || {{ {journal}show_body{0}; reject \"$verdict\" \"$problem\"; }}",
                options.collect::<String>()
            ));
    }
}
