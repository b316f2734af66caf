//! Derives the TLS behaviour of a consumer's client from its library, its URL and its variables.

use std::collections::BTreeMap;

use super::binding::Url;
use super::handshake::{Authorities, Encryption, NameCheck, Protocol};
use crate::kinds::{ClientOptions, TlsDialect};

const CA_PARAMETERS: &[&str] = &["sslrootcert", "sslca", "ssl-ca", "ssl_ca", "ssl_ca_certs"];
/// Parts of the names of TLS settings.
const TLS_WORDS: &[&str] = &[
    "ssl",
    "tls",
    "cert",
    "verify",
    "insecure",
    "unauthorized",
    "ca_file",
    "ca_bundle",
    "libpqcompat",
];
/// Parts of the names of variables that concern visitors or mail, such as `RAILS_FORCE_SSL`.
const UNRELATED_WORDS: &[&str] = &[
    "force", "assume", "redirect", "header", "cookie", "mail", "smtp",
];

pub(crate) struct Client<'a> {
    pub options: ClientOptions<'a>,
    pub provider: &'a str,
    /// The service's `env`, before its templates are rendered.
    pub variables: Vec<(&'a str, &'a str)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    Disabled,
    Preferred,
    Unverified,
    VerifiedCa,
    VerifiedName,
}

fn mentions(text: &str, words: &[&str]) -> bool {
    let text = text.to_lowercase();
    words.iter().any(|word| text.contains(word))
}

impl Client<'_> {
    fn mode_parameters(&self, protocol: Protocol) -> &'static [&'static str] {
        match (self.options.dialect, protocol) {
            (TlsDialect::NodeMysql | TlsDialect::SchemeOnly, _) | (_, Protocol::Amqp) => &[],
            (_, Protocol::Postgresql) => &["sslmode"],
            (_, Protocol::Mysql) => &["sslmode", "ssl_mode", "ssl-mode"],
            (_, Protocol::Redis) => &["ssl_cert_reqs"],
        }
    }

    /// The mode that the URL names, if the client reads it.
    fn named_mode(&self, protocol: Protocol, url: &Url<'_>) -> Option<Mode> {
        let name = url.parameter(self.mode_parameters(protocol))?;
        Some(match name.to_lowercase().replace('_', "-").as_str() {
            "disable" | "disabled" => Mode::Disabled,
            "no-verify" | "none" | "cert-none" => Mode::Unverified,
            _ if self.options.dialect == TlsDialect::NodePostgres => Mode::VerifiedName,
            "allow" | "prefer" | "preferred" => Mode::Preferred,
            // libpq verifies the CA whenever it has a file for that.
            "require" if url.parameter(&["sslrootcert"]).is_some() => Mode::VerifiedCa,
            "require" | "required" if protocol.is_sql() => Mode::Unverified,
            "verify-ca" => Mode::VerifiedCa,
            "verify-full" | "verify-identity" | "required" | "cert-required" => Mode::VerifiedName,
            _ => return None,
        })
    }

    fn has_unknown_parameter(&self, protocol: Protocol, url: &Url<'_>) -> bool {
        let is_known = |name: &str| {
            if self.mode_parameters(protocol).contains(&name) {
                self.named_mode(protocol, url).is_some()
            } else {
                CA_PARAMETERS.contains(&name) && url.parameter(&[name]).is_some()
            }
        };
        let mut names = self.options.parameters.iter();
        names.any(|name| mentions(name, TLS_WORDS) && !is_known(name))
    }

    fn has_tls_variable(&self) -> bool {
        let mut names = self.variables.iter().map(|(name, _)| name);
        names.any(|name| mentions(name, TLS_WORDS) && !mentions(name, UNRELATED_WORDS))
    }

    /// Whether the client may connect with parts of the binding, or with an edited URL.
    fn may_bypass_url(&self) -> bool {
        let is_derived = |value: &str| {
            let value = value.replace([' ', '\'', '"', ']'], "").replace('[', ".");
            let entry = |name| format!("bindings.{}.{name}", self.provider);
            let is_whole_url = value == format!("{{{{{}}}}}", entry("uri"));
            value.contains(&entry("password")) || (value.contains(&entry("uri")) && !is_whole_url)
        };
        !self.options.gets_url || self.variables.iter().any(|(_, value)| is_derived(value))
    }

    fn name_check(&self, mode: Mode, protocol: Protocol, url: &Url<'_>) -> NameCheck {
        let node_options = url.parameter(&["ssl"]).unwrap_or_default();
        let python_option = url.parameter(&["ssl_check_hostname"]).unwrap_or_default();
        if mode == Mode::VerifiedCa
            || node_options.contains(r#""verifyIdentity":false"#)
            || python_option.eq_ignore_ascii_case("false")
        {
            NameCheck::None
        } else if self.options.dialect == TlsDialect::RedisPy {
            NameCheck::Python
        } else if protocol.is_sql() && !self.is_node() {
            NameCheck::Lenient
        } else {
            NameCheck::Strict
        }
    }

    fn is_node(&self) -> bool {
        matches!(
            self.options.dialect,
            TlsDialect::NodePostgres | TlsDialect::NodeMysql
        )
    }

    pub(super) fn encryption(
        &self,
        protocol: Protocol,
        entries: &BTreeMap<&str, &str>,
        url: &Url<'_>,
    ) -> Encryption {
        let has_unknown_parameter = self.has_unknown_parameter(protocol, url);
        let is_in_doubt = has_unknown_parameter || self.has_tls_variable() || self.may_bypass_url();
        let has_tls = match url.scheme {
            "amqps" | "rediss" => true,
            "redis" if !is_in_doubt => false,
            _ => ["sslmode", "ssl-mode", "ssl"]
                .iter()
                .any(|name| entries.contains_key(name)),
        };
        let mode = match self.named_mode(protocol, url) {
            _ if !has_tls && !protocol.is_sql() => Mode::Disabled,
            Some(mode) => mode,
            None if has_tls => Mode::VerifiedName,
            None if !self.is_node() => Mode::Preferred,
            // Node's clients use TLS only when they are told to.
            None if url.parameter(&["sslrootcert"]).is_some() => Mode::VerifiedName,
            None if url.parameter(&["ssl"]) == Some("true") => Mode::VerifiedName,
            None if is_in_doubt => Mode::Preferred,
            None => Mode::Disabled,
        };
        match mode {
            Mode::Disabled => Encryption::Disabled,
            Mode::Preferred => Encryption::Preferred,
            Mode::Unverified => Encryption::Unverified,
            Mode::VerifiedCa | Mode::VerifiedName => Encryption::Verified {
                authorities: authorities(entries, url),
                name_check: self.name_check(mode, protocol, url),
                is_in_doubt,
            },
        }
    }
}

fn authorities(entries: &BTreeMap<&str, &str>, url: &Url<'_>) -> Authorities {
    // The binding's own file may have yet to reach the machine.
    let is_own = |path: &str| path.contains("/bindings/") && path.ends_with("/certificates");
    match (entries.get("certificates"), url.parameter(CA_PARAMETERS)) {
        (Some(pem), path) if path.is_none_or(is_own) => Authorities::Pem((*pem).to_owned()),
        (_, None | Some("system")) => Authorities::System,
        (_, Some(path)) => Authorities::File(path.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For a provider without `tls`.
    fn encryption(dialect: TlsDialect, query: &str, variable: &str) -> String {
        let names = query
            .split('&')
            .filter_map(|pair| Some(pair.split_once('=')?.0));
        let client = Client {
            options: ClientOptions {
                dialect,
                parameters: names.collect(),
                gets_url: true,
            },
            provider: "db",
            variables: variable.split_once('=').into_iter().collect(),
        };
        let url = format!("postgresql://db/shop?{query}");
        match client.encryption(
            Protocol::Postgresql,
            &BTreeMap::new(),
            &Url::parse(&url).unwrap(),
        ) {
            Encryption::Verified {
                is_in_doubt: true, ..
            } => "in doubt".to_owned(),
            Encryption::Verified { name_check, .. } => format!("{name_check:?}"),
            other => format!("{other:?}"),
        }
    }

    /// The bed `login-verdicts` compares these rules with the libraries.
    #[test]
    fn the_library_decides_the_meaning_of_a_url() {
        use TlsDialect::{Native, NodePostgres, Unknown};
        for (dialect, query, variable, expected) in [
            (Native, "", "", "Preferred"),
            (NodePostgres, "", "", "Disabled"),
            (NodePostgres, "pool=5", "SMTP_TLS=1", "Disabled"),
            (NodePostgres, "", "URL={{ bindings['db'].uri }}", "Disabled"),
            (NodePostgres, "", "PGSSLMODE=no-verify", "Preferred"),
            (
                NodePostgres,
                "",
                "PASS={{ bindings.db.password }}",
                "Preferred",
            ),
            (Native, "sslmode=require", "", "Unverified"),
            (NodePostgres, "sslmode=require", "", "Strict"),
            (Unknown, "sslmode=verify-full", "", "Lenient"),
            (
                Unknown,
                "sslmode=verify-full&sslaccept=accept_invalid_certs",
                "",
                "in doubt",
            ),
        ] {
            assert_eq!(
                encryption(dialect, query, variable),
                expected,
                "{query} {variable}"
            );
        }
    }
}
