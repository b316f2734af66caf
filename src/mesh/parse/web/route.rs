//! Validates the keys of `web` that configure the balancer: domains, certificates, proxies and directives.

use crate::mesh::diagnostics::span::{At, Problem, Span};
use crate::mesh::parse::raw::web::Web;
use crate::mesh::parse::read_error::quoted;
use crate::mesh::parse::setup::network;
use crate::mesh::web::{Route, Tls, is_wildcard};
use crate::types::{SecretName, ServiceName};

const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";
/// A line of HAProxy's configuration has at most 64 words.
pub(super) const MAX_ENTRIES: usize = 40;
const DOMAIN_HINT: &str = "write a DNS name in ASCII, like \"shop.example\" or \"*.shop.example\", without a scheme or a port";
const SECTIONS: [&str; 14] = [
    "global",
    "defaults",
    "frontend",
    "backend",
    "listen",
    "server",
    "peers",
    "resolvers",
    "userlist",
    "cache",
    "program",
    "ring",
    "mailers",
    "http-errors",
];

pub(super) fn parse(
    service: &ServiceName,
    web: &Web,
    span: Span,
    is_secret: &impl Fn(&SecretName) -> bool,
    problems: &mut Vec<Problem>,
) -> Route {
    let domains = domains(web, problems);
    let mut require = |is_valid: bool, text: &At<String>, what: &str, hint: &str| {
        problems.extend((!is_valid).then(|| {
            Problem::new(
                text.span,
                format!("invalid {what} {}", quoted(&text.value)),
                hint,
            )
        }));
    };
    let is_plain = |text: &str| {
        text.len() <= 512
            && text
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "@.:/_+-%[]".contains(c))
    };
    if let Some(email) = &web.email {
        let has_domain = email
            .value
            .split_once('@')
            .is_some_and(|(user, domain)| !user.is_empty() && is_domain(domain));
        require(
            has_domain && is_plain(&email.value),
            email,
            "address",
            "write one e-mail address",
        );
    }
    if let Some(acme) = &web.acme {
        require(
            acme.value.starts_with("https://") && is_plain(&acme.value),
            acme,
            "URL",
            "write the authority's directory URL, starting with https://",
        );
    }
    for line in &web.haproxy {
        let is_directive = line
            .value
            .split_whitespace()
            .next()
            .is_some_and(|word| !SECTIONS.contains(&word) && !word.starts_with('.'));
        require(
            is_directive && !line.value.contains(char::is_control),
            line,
            "directive",
            "write one line of a backend section, other than `server`",
        );
    }
    let tls = match (
        &web.email,
        &web.certificate,
        &web.key,
        web.https.unwrap_or(true),
    ) {
        _ if web.under.is_some() || domains.is_empty() => Tls::None,
        (Some(email), None, None, true) => Tls::Acme {
            directory: web
                .acme
                .as_ref()
                .map_or(LETS_ENCRYPT, |url| &url.value)
                .to_owned(),
            email: email.value.clone(),
        },
        (None, Some(certificate), Some(key), true) => {
            let unknown = [certificate, key]
                .into_iter()
                .filter(|name| !is_secret(name));
            problems.extend(unknown.map(|name| {
                Problem::new(
                    span,
                    format!("unknown secret {name}"),
                    "declare it in `[secrets]`",
                )
            }));
            Tls::Declared {
                certificate: certificate.clone(),
                key: key.clone(),
            }
        }
        (None, None, None, false) => Tls::None,
        _ => {
            let hint = "set either `email`, or `certificate` and `key`, or `https = false`";
            problems.push(Problem::new(
                span,
                "`web` needs one source of certificates",
                hint,
            ));
            Tls::None
        }
    };
    if domains.is_empty() && web.under.is_none() {
        problems.push(Problem::new(
            span,
            "`web` needs a domain",
            "set `domains`, or `under` and `paths`",
        ));
    }
    if domains.len().max(web.proxies.len()).max(web.haproxy.len()) > MAX_ENTRIES {
        problems.push(Problem::bare(
            span,
            format!("the lists of `web` may have at most {MAX_ENTRIES} entries"),
        ));
    }
    Route {
        silence_seconds: web.timeout.as_ref().map(|limit| limit.0.as_secs()),
        drain_seconds: web.drain_timeout.as_ref().map(|limit| limit.0.as_secs()),
        service: service.clone(),
        infers_process: web.process.is_none(),
        tests_home_page: web.pages.is_none(),
        hides_credentials: web.hide_credentials.unwrap_or(true),
        domains,
        paths: Vec::new(),
        under: None,
        tls,
        proxies: web
            .proxies
            .iter()
            .filter_map(|entry| {
                network(entry)
                    .map_err(|problem| problems.push(problem))
                    .ok()
            })
            .collect(),
        directives: web.haproxy.iter().map(|line| line.value.clone()).collect(),
    }
}

fn domains(web: &Web, problems: &mut Vec<Problem>) -> Vec<String> {
    let mut domains = Vec::new();
    for At { value, span } in web.domains.iter().flat_map(|list| &list.value) {
        if !is_domain(value.strip_prefix("*.").unwrap_or(value)) {
            let hint = match crate::mesh::corrections::domains(value) {
                Some(names) => format!("write \"{}\"", names.join("\", \"")),
                None => DOMAIN_HINT.to_owned(),
            };
            problems.push(Problem::new(
                *span,
                format!("invalid domain {}", quoted(value)),
                hint,
            ));
        } else if is_wildcard(value) && web.email.is_some() {
            problems.push(Problem::new(
                *span,
                format!("{value} needs your own certificate: an HTTP challenge proves no wildcard"),
                "replace `email` with `certificate` and `key`, or list each name",
            ));
        }
        domains.push(value.to_ascii_lowercase());
    }
    domains
}

pub(crate) fn is_domain(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && !label.starts_with('-')
            && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    };
    text.len() <= 253 && text.split('.').all(is_label)
}
