//! Keeps Kamal's variables and secrets, apart from the addresses of the servers that the declaration replaces.
//!
//! No key is generated, since the existing sessions and data depend on the old one.

use super::report_all;
use crate::init::draft::{Draft, Secret};
use crate::init::formats::document::Document as _;
use crate::init::formats::dotenv::is_variable_name;
use crate::init::formats::kamal::{Assignment, Kamal, assignments, is_literal};
use crate::init::needs::database::Engine;
use crate::init::needs::environment::is_bound;
use crate::init::pattern::Search as _;
use crate::init::survey::Survey;
use crate::init::variables::{
    Role, binding_entry, is_confidential, is_site_address, turns_off_protection,
};

/// Rails' recipe reads this key from its file, if that exists.
const MASTER_KEY: &str = "RAILS_MASTER_KEY";

/// Precedes the recipe, so that these values win over its defaults.
pub(crate) fn declare(kamal: &Kamal, survey: &Survey, domain: &str, draft: &mut Draft) {
    draft.found(format!("Kamal's {}", kamal.files.join(" and ")));
    let replaced = kamal.domain_replaced_by(domain);
    let mut unusable = Vec::new();
    for (name, mut value) in kamal.variables() {
        if let (Assignment::Clear(text), Some(old)) = (&mut value, &replaced)
            && is_site_address(&name)
        {
            *text = text.replace(old, domain);
        }
        if !survey.variables.contains_key(&name) || (name == "PORT" && survey.image.is_none()) {
            unusable.push(name);
        } else if name != MASTER_KEY && !is_address(&name, &value, survey) {
            set(kamal, &name, &value, draft);
        }
    }
    report_all(draft, "these variables of Kamal are not declared", unusable);
}

/// Sets the variables that no provider has taken over.
pub(super) fn declare_addresses(kamal: &Kamal, survey: &Survey, draft: &mut Draft) {
    let (mut replaced, mut kept) = (Vec::new(), Vec::new());
    for (name, value) in kamal.variables() {
        let is_address = is_address(&name, &value, survey);
        if let Some(entry) = broker_entry(&name, &value)
            .filter(|_| is_address && draft.has_broker && name != "AMQP_URL")
        {
            draft.set_template(&name, &format!("{{{{ bindings.broker['{entry}'] }}}}"));
        }
        if is_address && (draft.is_set(&name) || is_bound(&name, draft)) {
            replaced.push(name);
        } else if is_address || name == MASTER_KEY {
            set(kamal, &name, &value, draft);
            kept.extend(is_address.then_some(name));
        }
    }
    report_all(
        draft,
        "these variables lead to the new servers instead of Kamal's, so change any whose server stays",
        replaced,
    );
    if survey
        .project
        .code("config/database.yml")
        .has_match(r"\burl:.*credentials")
    {
        kept.push("`url` in config/database.yml".to_owned());
    }
    report_all(
        draft,
        "a push would use the running deployment's servers, unless you change",
        kept,
    );
    report_differences(kamal, draft);
}

fn is_address(name: &str, value: &Assignment, survey: &Survey) -> bool {
    let is_file =
        matches!(value, Assignment::Clear(text) if Engine::of(text) == Some(Engine::Sqlite));
    survey
        .variables
        .get(name)
        .is_some_and(|variable| match variable.role {
            Role::Database(_) | Role::Redis(_) => !is_file,
            _ => broker_entry(name, value).is_some(),
        })
}

fn broker_entry(name: &str, value: &Assignment) -> Option<&'static str> {
    if let Assignment::Clear(text) = value
        && text.contains("://")
    {
        return text.starts_with("amqp").then_some("uri");
    }
    match name.capture("(?:AMQP|RABBITMQ|^(?:CELERY_)?BROKER)__?(.*)")? {
        "VHOST" => Some("virtual-host"),
        suffix => binding_entry(suffix).filter(|entry| *entry != "database"),
    }
}

fn set(kamal: &Kamal, name: &str, value: &Assignment, draft: &mut Draft) {
    let source = match value {
        Assignment::Secret(secret) if is_variable_name(secret) => secret.as_str(),
        Assignment::Secret(_) => name,
        // The decision about the other variables reports it.
        Assignment::Clear(text) if turns_off_protection(name, text) => return,
        Assignment::Clear(text) => {
            if names_kamal_network(kamal, name, text) {
                draft.task(format!("{name} names a host in Kamal's network: use 127.0.0.1, and add its port to `image.host_ports`"));
            }
            let is_key = is_confidential(name) && !text.has_match(r"(?i)\A(?:true|false|0|1|)\z");
            if is_literal(text) && !is_key && !text.has_match(r"://[^/]*@|(?i:password|pwd)=|\x00")
            {
                return draft.set(name, text);
            }
            name
        }
    };
    draft.set_secret(name, source, Secret::Variable(source.to_owned()));
}

fn names_kamal_network(kamal: &Kamal, name: &str, text: &str) -> bool {
    let host = text
        .capture(r"://(?:[^/]*@)?([\w.-]+)")
        .or(text.capture(r"\A([\w.-]+):\d+\z"));
    let Some(host) = host.or(name.has_match("HOST|SERVER|ADDR").then_some(text)) else {
        return false;
    };
    let prefix = format!("{}-", kamal.literal("/service").unwrap_or_default());
    host == "host.docker.internal"
        || kamal.accessories.iter().any(|accessory| {
            host.trim_start_matches(&prefix) == accessory.name
                || accessory.table.text("/service").as_deref() == Some(host)
        })
}

fn report_differences(kamal: &Kamal, draft: &mut Draft) {
    let shared = kamal.variables();
    for role in &kamal.other_roles {
        let own = kamal.variables_of(role);
        let names = own.keys().chain(shared.keys());
        let text = format!(
            "all processes share `env`, so set these for the command of Kamal's role {}",
            role.name
        );
        report_all(
            draft,
            &text,
            names.filter(|name| own.get(*name) != shared.get(*name)),
        );
    }
    for (tag, env) in kamal.document.entries("/env/tags") {
        let text = format!("the variables of Kamal's tag {tag} are not declared");
        report_all(
            draft,
            &text,
            assignments(env).into_iter().map(|(name, _)| name),
        );
    }
}
