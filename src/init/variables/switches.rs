//! Recognises the settings that turn on or off a site's HTTPS or login.

use crate::init::pattern::Search as _;

const PROTECTION: &str = r"(?ix) (?:^|_)
    (?:SSL|TLS|HTTPS|HSTS|SECURE|SECURITY|CSRF|AUTH|AUTHN|AUTHZ|AUTHENTICATION|AUTHORIZATION|LOGIN) (?:_|$)";
const EXPOSURE: &str = r"(?ix) (?:^|_)
    (?:INSECURE|NOAUTH|NOSSL|ANONYMOUS|UNAUTHENTICATED|AUTO_*LOGIN|ALLOW_+HTTP) (?:_|$)";
/// Beside a word of `PROTECTION`, these name a way around it.
const LOOPHOLE: &str = r"(?i)(?:^|_)(?:GUESTS?|MOCK|FAKE|DEMO|DEBUG)(?:_|$)";
const NEGATION: &str = r"(?i)(?:^|_)(?:DISABLED?|NO|SKIP|BYPASS|WITHOUT|OFF|OPTIONAL)(?:_|$)";
/// Such a switch concerns another server, one of several ways to log in, or new accounts.
const OTHER_SUBJECT: &str = r"(?ix) (?:^|_)
    (?:DB|DATABASE|POSTGRES|POSTGRESQL|PG|MYSQL|MARIADB|MONGO|MONGODB|REDIS|VALKEY|AMQP|RABBITMQ|BROKER|KAFKA|ELASTICSEARCH
    |SMTP|IMAP|MAIL|MAILER|EMAIL|S3|AWS|MINIO|STORAGE|TELEMETRY|ANALYTICS|USAGE
    |PASSWORD|FORM|LDAP|OAUTH|OIDC|SAML|SSO|SOCIAL|GOOGLE|GITHUB|SIGNUPS?|SIGN_UP|REGISTRATION
    |REGISTER[A-Z]*|(?:DEFAULT|LOCAL)_+LOGIN|AUTH_+PROXY|PROXY_+AUTH) (?:_|$)";

pub(crate) fn turns_off_protection(name: &str, value: &str) -> bool {
    protects(name, value) == Some(false)
}

pub(crate) fn turns_on_protection(name: &str, value: &str) -> bool {
    protects(name, value) == Some(true)
}

/// `None` for any other setting.
fn protects(name: &str, value: &str) -> Option<bool> {
    let is_switch = name.has_match(EXPOSURE) || name.has_match(PROTECTION);
    if !is_switch || name.has_match(OTHER_SUBJECT) {
        return None;
    }
    let is_on = value.has_match(r"(?i)\A(?:true|t|1|yes|y|on|enabled?)\z");
    let is_off = value.has_match(r"(?i)\A(?:false|f|0|no|n|off|none|disabled?)\z");
    let exposes = name.has_match(EXPOSURE) || name.has_match(LOOPHOLE);
    (is_on || is_off).then(|| is_on == (exposes == name.has_match(NEGATION)))
}
