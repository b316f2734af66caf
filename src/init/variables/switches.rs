//! Recognises the settings that turn off a site's HTTPS or login.

use crate::init::pattern::Search as _;

const PROTECTION: &str = r"(?ix) (?:^|_)
    (?:SSL|TLS|HTTPS|HSTS|SECURE|SECURITY|CSRF|AUTH|AUTHN|AUTHZ|AUTHENTICATION|AUTHORIZATION|LOGIN) (?:_|$)";
const EXPOSURE: &str = r"(?ix) (?:^|_)
    (?:INSECURE|NOAUTH|NOSSL|ANONYMOUS|UNAUTHENTICATED|AUTO_*LOGIN|ALLOW_+HTTP) (?:_|$)";
const NEGATION: &str = r"(?i)(?:^|_)(?:DISABLED?|NO|SKIP|BYPASS|WITHOUT|OFF|OPTIONAL)(?:_|$)";
/// Such a switch concerns another server, one of several ways to log in, or new accounts.
const OTHER_SUBJECT: &str = r"(?ix) (?:^|_)
    (?:DB|DATABASE|POSTGRES|POSTGRESQL|PG|MYSQL|MARIADB|MONGO|MONGODB|REDIS|VALKEY|AMQP|RABBITMQ|BROKER|KAFKA|ELASTICSEARCH
    |SMTP|IMAP|MAIL|MAILER|EMAIL|S3|AWS|MINIO|STORAGE|TELEMETRY|ANALYTICS|USAGE
    |PASSWORD|FORM|LDAP|OAUTH|OIDC|SAML|SSO|SOCIAL|GOOGLE|GITHUB|SIGNUPS?|SIGN_UP|REGISTRATION) (?:_|$)";

pub(crate) fn turns_off_protection(name: &str, value: &str) -> bool {
    let exposes = name.has_match(EXPOSURE);
    if !(exposes || name.has_match(PROTECTION)) || name.has_match(OTHER_SUBJECT) {
        return false;
    }
    if exposes == name.has_match(NEGATION) {
        value.has_match(r"(?i)\A(?:false|f|0|no|n|off|none|disabled?)\z")
    } else {
        value.has_match(r"(?i)\A(?:true|t|1|yes|y|on|enabled?)\z")
    }
}
