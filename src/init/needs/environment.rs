//! Accounts for each variable that no other decision has set.

use std::collections::BTreeMap;

use super::database::Engine;
use super::{MAX_LISTED, listed};
use crate::init::draft::{Draft, Secret};
use crate::init::pattern::Search as _;
use crate::init::survey::Survey;
use crate::init::variables::{
    Role, Variable, is_admin_password, is_confidential, is_of_other_host, is_site_address,
    turns_off_protection, turns_on_protection,
};

const CONSTANT_KEY: &str =
    r#"\b(?:secret:|secret_key *=|(?:SECRET_KEY|JWT_SECRET)['"\]]* *=) *b?['"][^'"]+['"]"#;

/// A bare number under any other name may be a code that grants access.
const QUANTITY: &str = r"(?x) PORT|TIME|TTL|LIFE|EXPIR|AGE$|INTERVAL|DELAY|DURATION|WINDOW|SECONDS|MINUTES|HOURS|DAYS|_MS$
    | SIZE|LENGTH|BYTES|MAX|MIN|LIMIT|COUNT|RATE|ROUNDS|COST|RETR|ATTEMPTS|POOL|WORKERS|THREADS|CONCURRENCY|PER_";

const DEVELOPMENT: &str =
    r"(?i)^(?:[\w.]+\.)?(?:dev|devel|develop|development|testing)(?:config|settings)?$";
/// These words suggest development only in a variable that selects the settings.
const LOCAL_PROFILE: &str = r"(?i)^(?:[\w.]+\.)?(?:default|local|test|debug)(?:config|settings)?$";
const SELECTOR: &str = "(?:ENV|ENVIRONMENT|CONFIG|CONFIGURATION|SETTINGS|PROFILES?|MODE|STAGE)$";

enum Source {
    Generated,
    Text(String),
    Example(String),
    Owner,
    Unset,
    /// The system, the image or a binding has the value.
    Elsewhere,
}

pub(crate) fn declare(survey: &Survey, domain: &str, draft: &mut Draft) {
    let (mut required, mut from_example, mut open) = (Vec::new(), Vec::new(), Vec::new());
    let mut doubts = BTreeMap::<_, Vec<_>>::new();
    for (name, variable) in &survey.variables {
        if draft.is_set(name) || is_bound(name, draft) {
            continue;
        }
        let source = source(name, variable, survey, domain);
        let doubt = doubt(name, variable, &source, domain);
        if let Some(text) = doubt {
            doubts.entry(text).or_default().push(name);
        }
        match source {
            Source::Generated => draft.set_secret(name, name, Secret::Generated),
            Source::Text(text) => draft.set(name, &text),
            Source::Example(text) => {
                draft.set(name, &text);
                from_example.push(name);
            }
            Source::Owner => draft.set_secret(name, name, Secret::Variable(name.clone())),
            Source::Unset if variable.is_required && variable.image.is_none() => {
                required.push(name.as_str())
            }
            Source::Unset => {
                draft.optional_variables.push(name.clone());
                if doubt.is_none() && may_be_needed(name, variable) {
                    open.push(name.as_str());
                }
            }
            Source::Elsewhere => {}
        }
    }
    for (text, names) in doubts {
        for names in names.chunks(MAX_LISTED) {
            draft.task(format!("review {} for production: {text}", listed(names)));
        }
    }
    report_constant_keys(survey, draft);
    report_environment_files(survey, draft);
    if !from_example.is_empty() {
        draft.assume(format!(
            "production uses the example values of {}",
            listed(from_example)
        ));
    }
    if !draft.optional_variables.is_empty() {
        draft.assume(
            "the application starts without the variables that mesh.toml lists in a comment",
        );
    }
    let from_owner = draft.exported_variables();
    if !from_owner.is_empty() {
        draft.task(format!(
            "export {} before each push, or change their sources in `[secrets]`",
            from_owner.join(", ")
        ));
    }
    if !required.is_empty() {
        draft.task(format!(
            "the application expects these variables at its start, so set them in `env`: {}",
            required.join(", ")
        ));
    }
    if !open.is_empty() {
        draft.task(format!(
            "no default was found for these variables, so set each one that production needs: {}",
            open.join(", ")
        ));
    }
}

fn suggests_development(name: &str, value: &str) -> bool {
    value.has_match(DEVELOPMENT) || (name.has_match(SELECTOR) && value.has_match(LOCAL_PROFILE))
}

/// The reason to ask about the value that production would get.
fn doubt(name: &str, variable: &Variable, source: &Source, domain: &str) -> Option<&'static str> {
    let is_unsafe = |value: &String| turns_off_protection(name, value);
    let mut stated = variable.production.iter().chain(&variable.trial);
    let value = match source {
        Source::Text(text) => text.as_str(),
        Source::Generated | Source::Example(_) | Source::Owner => return None,
        _ if stated.any(is_unsafe) => {
            return Some("the project's value turns off HTTPS or the login, so it is not copied");
        }
        _ if variable.role == Role::Irrelevant && name.ends_with("PORT") => return None,
        _ if variable.trial.is_some() => {
            return Some("only the name is taken from the example Compose file");
        }
        _ if variable.role == Role::Irrelevant => return None,
        _ if variable.is_unresolved => {
            return Some("Compose takes the value from a variable without a default");
        }
        _ if variable.production.is_some() && variable.role != Role::Debug => {
            return Some("the project's value seems to be private, or to suit only its own setup");
        }
        _ if variable.is_in_env_file => {
            return Some("only the name is taken from Compose's `env_file`");
        }
        _ if variable.image.is_none()
            && (has_unknown_default(variable)
                || (variable.has_computed_fallback && name.has_match("KEY$|SECRET$"))) =>
        {
            return Some("the default is an expression that cannot be evaluated");
        }
        _ if variable.role == Role::Mode && variable.built_in().is_none() => {
            return Some("no value was found");
        }
        _ => variable.built_in()?,
    };
    if suggests_development(name, value) || value.has_match(r"^https?://(?:localhost|127\.0\.0\.1)")
    {
        Some("the default suggests development")
    } else if is_site_address(name) && value.has_match(r"\w\.[a-z]{2}") && !value.contains(domain) {
        Some("the default names another deployment")
    } else if name.contains("TRUST_PROXY") && value.has_match("(?i)^(?:false|0)$") {
        Some("the application runs behind a proxy")
    } else {
        None
    }
}

/// Such a default may be right, and another value may not even have the right form.
fn has_unknown_default(variable: &Variable) -> bool {
    variable.has_computed_fallback
        && match variable.role {
            Role::Mode | Role::Debug => variable.deployed().or(variable.built_in()).is_none(),
            Role::SiteHost | Role::SiteUrl => variable.values().next().is_none(),
            _ => false,
        }
}

/// Whether a feature may fail without the variable. Libraries often read the keys of an environment file themselves.
fn may_be_needed(name: &str, variable: &Variable) -> bool {
    let is_secret_of_function =
        variable.is_read_in_function && is_confidential(name) && variable.role != Role::Identifier;
    if variable.may_be_required || is_secret_of_function {
        return variable.fallback.is_none() && variable.image.is_none();
    }
    let is_local = variable.is_set_locally && (variable.is_read || is_confidential(name));
    let is_expected = |example: &String| {
        if variable.is_read {
            !example.is_empty()
        } else {
            is_confidential(name)
        }
    };
    variable.role == Role::Other
        && variable.fallback.is_none()
        && (is_local || variable.example.as_ref().is_some_and(is_expected))
}

/// No variable can replace a key that is a constant. Django's is overridden by the generated settings.
fn report_constant_keys(survey: &Survey, draft: &mut Draft) {
    let is_constant = |line: &str| {
        (line.contains("secret") || line.contains("SECRET")) && line.has_match(CONSTANT_KEY)
    };
    let files = survey
        .sources
        .iter()
        .filter(|file| survey.django.is_none() && file.code.lines().any(is_constant));
    let paths: Vec<_> = files.map(|file| &file.path).collect();
    if !paths.is_empty() {
        draft.task(format!(
            "a signing key seems to be written in {}: read it from a variable with a generated secret",
            listed(paths)
        ));
    }
}

/// The recipes exclude only the usual names. The application may read any other file itself.
fn report_environment_files(survey: &Survey, draft: &mut Draft) {
    let mut files = survey.project.on_disk("?*.env");
    files.retain(|file| !file.starts_with('.') && !file.has_match("example|sample|template"));
    if !files.is_empty() {
        draft.task(format!(
            "keep {} off the machine, by an ignore file or `exclude`, if there are passwords in it",
            listed(files)
        ));
    }
}

pub(crate) fn is_bound(name: &str, draft: &Draft) -> bool {
    match name {
        "DATABASE_URL" => draft.database.and_then(Engine::server).is_some(),
        "AMQP_URL" => draft.has_broker,
        "REDIS_URL" => draft.redis.is_some(),
        _ => false,
    }
}

fn source(name: &str, variable: &Variable, survey: &Survey, domain: &str) -> Source {
    let value = variable.values().next().unwrap_or_default();
    let is_in_compose = survey
        .stack
        .web
        .as_ref()
        .is_some_and(|web| web.environment.contains_key(name));
    match variable.role {
        Role::Irrelevant if is_in_compose && !name.ends_with("PORT") && !is_confidential(name) => {
            plain_source(name, variable, survey)
        }
        Role::Irrelevant if variable.is_required && variable.is_read && is_of_other_host(name) => {
            Source::Unset
        }
        Role::Irrelevant => Source::Elsewhere,
        Role::SiteHost if survey.django.is_some() && name.ends_with("ALLOWED_HOSTS") => {
            Source::Text(domain.to_owned())
        }
        _ if has_unknown_default(variable) && !variable.is_required => Source::Unset,
        Role::SigningKey if survey.has_existing_keys() => confidential_source(variable),
        Role::SigningKey => Source::Generated,
        Role::SiteHost => Source::Text(domain.to_owned()),
        Role::SiteUrl => {
            let path = value
                .capture(r"^\w+://[^/,]+(/[\w/-]*)$")
                .unwrap_or_default();
            Source::Text(format!("https://{domain}{path}"))
        }
        Role::Mode => mode_source(name, variable, survey),
        Role::Debug
            if variable.production.is_some() && value.has_match("(?i)^(?:false|0|off|no)$") =>
        {
            Source::Text(value.to_owned())
        }
        Role::Debug => match variable.built_in() {
            Some("True") => Source::Text("False".to_owned()),
            Some("true") => Source::Text("false".to_owned()),
            Some("1") => Source::Text("0".to_owned()),
            _ if variable.is_required => Source::Text("0".to_owned()),
            _ => Source::Unset,
        },
        Role::Other
            if (is_in_compose || variable.is_in_env_file)
                && may_have_default_login(name, variable) =>
        {
            Source::Owner
        }
        Role::Other if is_confidential(name) => confidential_source(variable),
        Role::Other | Role::Identifier => plain_source(name, variable, survey),
        // These belong to a server that is not declared.
        _ if variable.image.is_some() => Source::Unset,
        _ if variable.is_demanded || (variable.is_required && is_confidential(name)) => {
            Source::Owner
        }
        _ => Source::Unset,
    }
}

/// The project's own word for production: in its deployment, its default, or the code that reads the variable.
fn mode_source(name: &str, variable: &Variable, survey: &Survey) -> Source {
    let stated = variable
        .deployed()
        .filter(|value| !variable.is_unresolved && !suggests_development(name, value));
    let conventional = name
        .has_match("^(?:RACK|RAILS|FLASK)_ENV$")
        .then_some("production");
    let in_code = survey.search(name, r#"(?i)['"](prod|production)['"]"#);
    let named = variable
        .values()
        .find(|value| value.has_match("(?i)^prod(?:uction)?$"));
    match stated
        .or(conventional)
        .or(named)
        .or(in_code.first().copied())
    {
        Some(value) => Source::Text(value.to_owned()),
        None if variable.is_demanded => Source::Owner,
        None => Source::Unset,
    }
}

/// Whether code that grid cannot read may fall back to a public password for the administrator.
fn may_have_default_login(name: &str, variable: &Variable) -> bool {
    let is_option = |value: &str| value.has_match(r"(?i)\A(?:true|false|yes|no|on|off|\d{1,3})\z");
    is_admin_password(name)
        && (!variable.is_read || variable.has_computed_fallback)
        && (is_confidential(name) || !variable.values().next().is_some_and(is_option))
}

/// A key that is in the code or the image is public, so it must be replaced.
fn confidential_source(variable: &Variable) -> Source {
    let is_key = |value: &str| !value.has_match("(?i)^(?:true|false|none|0|1)$");
    if variable.is_required
        || variable
            .built_in()
            .or(variable.deployed())
            .or(variable.trial.as_deref().filter(|value| !value.is_empty()))
            .is_some_and(is_key)
    {
        Source::Owner
    } else {
        Source::Unset
    }
}

fn plain_source(name: &str, variable: &Variable, survey: &Survey) -> Source {
    let is_other_service = |value: &str| {
        let host = value
            .capture(r"^([\w-]+):\d+$")
            .or(name.has_match("HOST|SERVER|ADDR").then_some(value));
        survey
            .compose
            .services
            .iter()
            .any(|service| Some(service.name.as_str()) == host)
    };
    let is_portable = |value: &&String| {
        !variable.is_unresolved && !is_other_service(value)
   && !value.has_match(r"\$[{A-Z]|://[^/]*@|(?i:password|pwd)=|://[\w-]+(?:[:/]|$)|localhost|127\.0\.0\.1|^dev(?:elopment)?$|[\w+]{32}|[\x00-\x1f]")
    };
    // Switches in an example often enable aids for development.
    let is_harmless = |value: &&String| {
        value.has_match(r"^[HRE]S\d{3}$")
            || (name.has_match(QUANTITY) && value.has_match(r"^\d{2,6}$|^\d{1,6} ?[a-zA-Z]{1,7}$"))
            || (variable.is_required && value.has_match(r"(?i)^(?:\d|true|false)$"))
    };
    let lacks_value = variable.is_required || (variable.is_read && variable.fallback.is_none());
    let is_safe = |value: &&String| !turns_off_protection(name, value);
    let stated = variable.production.as_ref().filter(is_safe);
    let protective = (variable.trial.as_ref()).filter(|value| turns_on_protection(name, value));
    if let Some(value) = stated.or(protective).filter(is_portable) {
        Source::Text(value.clone())
    } else if variable.is_cleared {
        Source::Text(String::new())
    } else if variable.image.is_some() {
        Source::Elsewhere
    } else if let Some(value) = variable
        .example
        .as_ref()
        .filter(is_harmless)
        .filter(is_safe)
        .filter(|_| lacks_value)
    {
        Source::Example(value.clone())
    } else if variable.is_demanded {
        Source::Owner
    } else {
        Source::Unset
    }
}
