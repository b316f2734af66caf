//! The variables of the framework. A Laravel installation starts as a copy of `.env.example`, so its choices count.

use super::{configuration, has_defaults};
use crate::init::draft::Draft;
use crate::init::pattern::Search as _;
use crate::init::survey::Survey;
use crate::init::variables::{Role, is_confidential};

/// The variables that select a driver, under their current and former names.
pub(super) const CACHE: &[&str] = &["CACHE_STORE", "CACHE_DRIVER"];
pub(super) const QUEUE: &[&str] = &["QUEUE_CONNECTION", "QUEUE_DRIVER"];
pub(super) const SESSION: &[&str] = &["SESSION_DRIVER"];
const OTHER_CHOICES: &[&str] = &[
    "FILESYSTEM_DISK",
    "FILESYSTEM_DRIVER",
    "SCOUT_DRIVER",
    "APP_NAME",
    "APP_LOCALE",
    "APP_FALLBACK_LOCALE",
    "APP_TIMEZONE",
];
/// Settings whose example suits production too.
const PORTABLE: &str = r"^(?:\w+_TABLE|DB_(?:TABLE_)?PREFIX|SESSION_(?:ENCRYPT|LIFETIME))$";
const BROADCAST: &[&str] = &["BROADCAST_CONNECTION", "BROADCAST_DRIVER"];
const OUTSIDE_DRIVER: &str = "^(?:ably|algolia|beanstalkd|dynamodb|meilisearch|memcached|mongodb|pusher|rabbitmq|reverb|s3|sqs|typesense)$";
/// The variables of the starter's `config/`. Most belong to drivers that the project does not select.
const FRAMEWORK_VARIABLE: &str = r"(?x) ^(?:
    (?:ABLY|AWS|BCRYPT|BEANSTALKD|BROADCAST|CACHE|DB|DYNAMODB|LOG|MAIL|MAILGUN|MEMCACHED|MYSQL_ATTR|PAPERTRAIL|PASSKEYS|POSTMARK
        |(?:MIX_|VITE_)?PUSHER|QUEUE|REDIS|RESEND|SANCTUM|SESSION|SLACK_BOT|SQS|APP_MAINTENANCE)_\w+
    | APP_(?:FAKER_LOCALE|PREVIOUS_KEYS) | AUTH_(?:GUARD|MODEL|PASSWORD_\w+) | ASSET_URL | DATABASE_URL | VIEW_COMPILED_PATH )$";

/// The value in the files for another host, or else in the example.
pub(super) fn stated<'a>(name: &str, survey: &'a Survey) -> Option<&'a str> {
    let variable = survey.variables.get(name)?;
    let all = [&variable.production, &variable.example];
    let mut known = all.into_iter().flatten().map(String::as_str);
    known.find(|value| !value.is_empty() && !value.has_match(r"[$\x00-\x1f]"))
}

/// The stated value, or else the code's default.
pub(super) fn value<'a>(name: &str, survey: &'a Survey) -> Option<&'a str> {
    stated(name, survey).or_else(|| survey.variables.get(name)?.built_in())
}

/// The expression with which a configuration file selects its driver.
pub(super) fn choice<'a>(file: &str, survey: &'a Survey) -> Option<&'a str> {
    configuration(file, survey).capture(r#"^(?: {0,4}|\t)['"](?:default|driver)['"]\s*=>\s*(.*)"#)
}

/// The driver that a file in `config/` selects, with one of `variables` or with a constant.
pub(super) fn driver<'a>(file: &str, variables: &[&str], survey: &'a Survey) -> Option<&'a str> {
    let choice = choice(file, survey).unwrap_or_default();
    let constant = choice.capture(r#"\A['"](\w+)['"]"#);
    let read = choice.capture(r#"\Aenv\(\s*['"](\w+)"#).into_iter();
    constant.or_else(|| {
        read.chain(variables.iter().copied())
            .find_map(|name| value(name, survey))
    })
}

pub(super) fn declare(survey: &Survey, domain: &str, draft: &mut Draft) {
    draft.set("APP_ENV", "production");
    draft.set("APP_DEBUG", "false");
    draft.set("APP_URL", &format!("https://{domain}"));
    declare_logs(survey, draft);
    let mut names = [OTHER_CHOICES, CACHE, QUEUE, SESSION].concat();
    let portable = survey.variables.iter().filter(|(name, variable)| {
        name.has_match(PORTABLE) && variable.example != variable.fallback
    });
    names.extend(portable.map(|(name, _)| name.as_str()));
    for name in names {
        if let Some(value) = stated(name, survey) {
            draft.set(name, value);
        }
    }
    if let Some(name) =
        value("APP_NAME", survey).filter(|_| survey.variables.contains_key("VITE_APP_NAME"))
    {
        draft.set("VITE_APP_NAME", name);
    }
    // A broadcaster is not selected, since it would stop the application without its keys.
    for name in [OTHER_CHOICES, CACHE, QUEUE, SESSION, BROADCAST].concat() {
        if let Some(value) = value(name, survey).filter(|value| value.has_match(OUTSIDE_DRIVER)) {
            draft.task(format!(
                "the project's {name} is {value}, for which no server is declared: provide one and its settings in `env`, or select another driver"
            ));
        }
    }
    report_mail(survey, draft);
}

fn report_mail(survey: &Survey, draft: &mut Draft) {
    if survey
        .variables
        .get("MAIL_HOST")
        .is_some_and(|variable| variable.deployed().is_some())
    {
        return;
    }
    if survey
        .search(
            "Mail",
            r"\bMail::(?:to|send|raw|queue)\(|\bfunction toMail\(",
        )
        .is_empty()
    {
        draft.assume_with_risk("production needs no mail server: for mail, such as password resets, set the MAIL_ variables in `env`");
    } else {
        draft.task("the code has mails to send, but no mail server is declared: set the MAIL_ variables in `env`");
    }
}

/// Whether a log channel of the starter is available.
pub(super) fn has_channel(name: &str, survey: &Survey) -> bool {
    let code = configuration("logging", survey);
    has_defaults(survey) || code.captures(r#"['"](\w+)['"]\s*=>\s*\["#).contains(&name)
}

fn declare_logs(survey: &Survey, draft: &mut Draft) {
    let is_selectable = choice("logging", survey).is_none_or(|text| text.contains("LOG_CHANNEL"));
    match ["stderr", "errorlog"]
        .into_iter()
        .find(|name| is_selectable && has_channel(name, survey))
    {
        Some(channel) => draft.set("LOG_CHANNEL", channel),
        None => draft.task(
            "for `grid logs`, make config/logging.php select a channel that writes to php://stderr",
        ),
    }
}

/// Keeps the general rules from asking about the framework's other variables.
/// They still cover those of another deployment, and keys with a public default.
pub(super) fn leave_defaults(survey: &Survey, draft: &mut Draft) {
    // Whatever its name suggests, such a variable is a path.
    for name in survey.search(
        "file_get_contents",
        r#"file_get_contents\(\s*env\(\s*['"](\w+)['"]\s*\)"#,
    ) {
        if survey
            .variables
            .get(name)
            .is_some_and(|variable| variable.role == Role::SigningKey)
        {
            draft.leave_unset(name);
        }
    }
    for (name, variable) in &survey.variables {
        let has_public_key = is_confidential(name)
            && variable.role != Role::Identifier
            && variable
                .built_in()
                .is_some_and(|value| !value.has_match("^(?:true|false)$"));
        let is_secret = variable.role == Role::SigningKey || has_public_key;
        let is_deployed = variable.is_demanded || variable.deployed().is_some();
        if name.has_match(FRAMEWORK_VARIABLE) && !is_secret && !is_deployed {
            draft.leave_unset(name);
        }
    }
}
