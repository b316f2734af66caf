//! Recognises the purpose of a variable by its name and its known values.

use super::Variable;
use crate::init::pattern::Search as _;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Role {
    /// An entry of the database's binding. `uri` may also be the URL of an SQLite file.
    Database(&'static str),
    /// Selects the kind of database.
    DatabaseEngine,
    DatabaseFile,
    /// An entry of Redis's binding.
    Redis(&'static str),
    /// Any random value will do.
    SigningKey,
    /// The name of a header, a cache key or a file, although the variable's name suggests a secret.
    Identifier,
    SiteUrl,
    SiteHost,
    DataDirectory,
    Debug,
    /// Selects between development and production.
    Mode,
    /// Belongs to the system, to another host or to tests.
    Irrelevant,
    #[default]
    Other,
}

const FRAMEWORK_PREFIX: &str =
    "^(?:(?:NEXT|NUXT)_PUBLIC_|NUXT_|VITE_|REACT_APP_|DJANGO_|FLASK_|RAILS_)?(.*)";
const IRRELEVANT: &str = r"(?x)
    ^(?:(?:APP_|HTTP_)?PORT|HOSTNAME|HOME|PATH|PWD|USER|CI|DYNO|NODE_ENV|PIDFILE|DJANGO_SETTINGS_MODULE)$
    | ^(?:COMPOSE|BUNDLE)(?:_|$) | (?:^|_)(?:TEST|DEV|SHADOW)(?:_|$)";
/// A key with any other word in its name, such as `STRIPE_SECRET_KEY`, may come from another party.
const SIGNING_KEY: &str = r"(?x) ^(?:
    (?:(?:ACCESS|ADMIN|APP|AUTH|BETTER|COOKIES?|CSRF|EXPRESS|HASH|JWT|NEXTAUTH|PASSWORD|PAYLOAD|REFRESH|RESET|SECURITY
        |SESSIONS?|SIGNING|TOKEN|TRANSFER|API_TOKEN|CONFIRM_EMAIL|FORGOT|HONEYPOT)_)*
    (?:SECRETS?|SECRET_KEY|SECRET_KEY_BASE|SECRET_TOKEN|SIGNING_KEY|SALT)
    | (?:JWT|SESSION|COOKIE)_(?:KEY|PASSWORD) | APP_KEYS )$";
const OWN_ADDRESS: &str = r"(?x) ^(?:
    (?:(?:APP|APPLICATION|AUTH|BACKEND|BASE|BETTER|CANONICAL|DEFAULT|EXTERNAL|FRONTEND|NEXTAUTH
        |PHX|PUBLIC|ROOT|SERVER|SITE|WEB|WEBSITE)_)+
    (?:URL|ORIGIN|DOMAIN|HOST|HOSTNAME)
    | URL | ORIGIN | DOMAIN | DOMAIN_NAME | SITE_ROOT | ALLOWED_HOSTS | CSRF_TRUSTED_ORIGINS )$";
const DATABASE_SUFFIX: &str = r"(?x) (?:^|_) (?:PG_? | (?:DATABASE|DB|POSTGRESQL|POSTGRES|MYSQL|MARIADB|SQLITE|SQL)_)
    (?:DB_|DATABASE_)? (.*)";
const DATA_DIRECTORY: &str = r"(?x) (?:^|_) (?:UPLOADS?|UPLOADED_[A-Z]+|DATA|STORAGE|MEDIA|ATTACHMENTS?)
    _(?:DIR|DIRECTORY|FOLDER|PATH|ROOT|DEST)$ | ^FILES_DIR(?:ECTORY)?$";
const CONFIDENTIAL: &str = r"(?ix) ^SECRET_
    | (?:SECRETS?|KEYS?|TOKEN|PASSWORD|PASSWD|_PASS|_PWD|PASSPHRASE|SALT|PEPPER|DSN|CREDENTIALS)$
    | (?:^|_) (?:PIN|PW|PASSCODE|BASIC_AUTH|(?:ACCESS|ADMIN|AUTH|INVITE|INVITATION|REGISTRATION|SIGNUP)_CODE)$";
/// A name with one of these words configures a password, and has none.
const PASSWORD_SETTING: &str = r"(?ix) (?:^|_)
    (?:FILE|PATH|URL|LENGTH|MIN|MAX|POLICY|RESET|CHANGE|EXPIR[A-Z]+|ALLOW|FORCE|ENABLED?|DISABLED?|REQUIRED?) (?:_|$)";
const HEADER_NAME: &str =
    r"(?i)^(?:authorization|(?:x|cf|remote|http|auth|proxy)(?:[-_][a-z]+)+|api-?key)$";
const KEY_FILE: &str = r"^[\w./-]+\.(?:pem|json|p8|p12|pfx|jks)$|^[\w.-]*/[\w./-]+\.key$";

impl Role {
    pub(super) fn of(name: &str, variable: &Variable) -> Self {
        // No recipe sets a port like APP__PORT, so it must keep the project's value.
        let is_irrelevant = name.has_match(IRRELEVANT) || is_of_other_host(name);
        let name = with_single_underscores(name);
        let name = name.as_str();
        let short = name.capture(FRAMEWORK_PREFIX).unwrap_or(name);
        let value = variable.values().next().unwrap_or_default();
        if is_irrelevant {
            Self::Irrelevant
        } else if short.has_match(OWN_ADDRESS) {
            own_address(
                short,
                variable
                    .values()
                    .find(|value| *value != "*")
                    .unwrap_or_default(),
            )
        } else if name.has_match("^(?:NEXT_|NUXT_)?PUBLIC_|^VITE_|^REACT_APP_") {
            // Browsers receive these values.
            Self::Other
        } else if is_identifier(name, variable) {
            Self::Identifier
        } else if short.has_match(SIGNING_KEY) {
            Self::SigningKey
        } else if short.has_match("^(?:APP_)?DEBUG$") {
            Self::Debug
        } else if short.has_match("^(?:APP_|RACK_)?(?:ENV|ENVIRONMENT)$") {
            Self::Mode
        } else if short.has_match(DATA_DIRECTORY) {
            Self::DataDirectory
        } else {
            redis(short, value)
                .or_else(|| database(short, value))
                .unwrap_or_default()
        }
    }
}

/// Libraries for nested settings separate the levels of a name by two underscores.
pub(crate) fn with_single_underscores(name: &str) -> String {
    name.replace("__", "_")
}

fn is_identifier(name: &str, variable: &Variable) -> bool {
    let is_name = |value: &str| {
        let is_header = name.contains("HEADER") && value.has_match(HEADER_NAME);
        (is_header && !value.has_match("(?i)secret|pass|change")) || value.has_match(KEY_FILE)
    };
    name.has_match("(?:KEY|CREDENTIALS)$")
        && !name.has_match("SECRET|PASSWORD|SIGNING_KEY")
        && (name.has_match("CACHE_KEY$")
            || (variable.values().next().is_some() && variable.values().all(is_name)))
}

fn own_address(name: &str, value: &str) -> Role {
    let is_placeholder = value.is_empty()
        || value.has_match(
            r"(?i)localhost|127\.0|example|your|my|domain|\.test\b|\.local\b|fly\.dev|herokuapp",
        );
    let is_listen_address = match name.capture("^(?:APP_)?([A-Z]+)_HOST$") {
        Some("APP" | "SERVER" | "WEB") => value.has_match(r"^(?:localhost|[\d.:]*)$"),
        Some("APPLICATION" | "BACKEND") => value.has_match(r"^(?:0\.0\.0\.0|::|127\.0\.0\.1)$"),
        _ => false,
    };
    if name == "ALLOWED_HOSTS" {
        Role::SiteHost
    } else if is_listen_address
        || value.starts_with('/')
        || !(is_placeholder || name.has_match("APP|SITE|PHX"))
    {
        Role::Other
    } else if value.contains("://") || name.has_match("URL|ORIGIN|ROOT$") {
        Role::SiteUrl
    } else {
        Role::SiteHost
    }
}

fn redis(name: &str, value: &str) -> Option<Role> {
    if value.has_match("^rediss?://")
        || (value.is_empty() && name.has_match("^(?:CELERY_)?BROKER_URL$"))
    {
        return Some(Role::Redis("uri"));
    }
    let suffix = name
        .capture("(?:^|_)(?:REDIS|VALKEY)_(.*)")
        .filter(|_| !name.contains("UPSTASH"))?;
    binding_entry(suffix)
        .filter(|entry| *entry != "database")
        .map(Role::Redis)
}

fn database(name: &str, value: &str) -> Option<Role> {
    // The code completes a bare scheme from other variables.
    if name.has_match("MONGO|REDIS|REPLICA|GEO|INFLUX|FIREBASE|TURSO|CLICKHOUSE")
        || (value.ends_with("//") && !name.has_match("UR[LI]$"))
        || value.has_match("^(?:mongodb|jdbc:|https?:|libsql:)")
    {
        return None;
    }
    if value.has_match(r"^(?:postgres|mysql|mariadb|sqlite)[\w+]*:/") || name == "DIRECT_URL" {
        return Some(Role::Database("uri"));
    }
    if name == "DB" && value.has_match("^(?:postgres|mysql|mariadb|sqlite)") {
        return Some(Role::DatabaseEngine);
    }
    if value.has_match(r"^[^:]*\.(?:db|sqlite3?)(?:$|\?)") && !name.has_match("ENGINE$|BACKEND$") {
        return Some(Role::DatabaseFile);
    }
    match name.capture(DATABASE_SUFFIX)? {
        "CLIENT" | "CONNECTION" | "TYPE" | "ENGINE" | "BACKEND" | "DIALECT" | "DRIVER"
        | "ADAPTER" => Some(Role::DatabaseEngine),
        "FILE" | "FILENAME" | "PATH" | "STORAGE" | "LOCATION" => Some(Role::DatabaseFile),
        suffix => binding_entry(suffix).map(Role::Database),
    }
}

pub(crate) fn binding_entry(suffix: &str) -> Option<&'static str> {
    Some(match suffix {
        "URL" | "URI" | "DSN" | "CONNECTION_STRING" | "PRISMA_URL" | "DIRECT_URL"
        | "URL_NON_POOLING" | "URL_UNPOOLED" => "uri",
        "HOST" | "HOSTNAME" | "SERVER" => "host",
        "PORT" => "port",
        "USER" | "USERNAME" => "username",
        "PASSWORD" | "PASS" | "PASSWD" | "PWD" => "password",
        "NAME" | "DB" | "DATABASE" | "DBNAME" => "database",
        _ => return None,
    })
}

/// Whether the name is that of a key or a password.
pub(crate) fn is_confidential(name: &str) -> bool {
    with_single_underscores(name).has_match(CONFIDENTIAL) && !name.has_match("PUBLIC|PUBLISHABLE")
}

pub(crate) fn is_admin_password(name: &str) -> bool {
    name.has_match("(?i)ADMIN")
        && name.has_match("(?i)PASSW(?:OR)?D|_(?:PASS|PWD?)(?:_|$)")
        && !name.has_match(PASSWORD_SETTING)
}

/// Whether a hosting platform sets the variable.
pub(crate) fn is_of_other_host(name: &str) -> bool {
    name.has_match("^(?:VERCEL|FLY|HEROKU|RENDER|RAILWAY)(?:_|$)")
}

/// Whether the name is usual for the address of the web service itself.
pub(crate) fn is_site_address(name: &str) -> bool {
    let name = with_single_underscores(name);
    name.capture(FRAMEWORK_PREFIX)
        .unwrap_or(&name)
        .has_match(OWN_ADDRESS)
}
