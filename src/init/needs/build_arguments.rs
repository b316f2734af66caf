//! Declares the build arguments that a project states, and keeps guesses from overriding them.

use std::collections::BTreeMap;

use crate::init::draft::{Draft, string_table};
use crate::init::formats::compose::Build;
use crate::init::formats::dockerfile::Dockerfile;
use crate::init::formats::document::Document as _;
use crate::init::formats::dotenv::is_variable_name;
use crate::init::formats::kamal::is_literal;
use crate::init::pattern::Search as _;
use crate::init::project::Project;
use crate::init::survey::Survey;
use crate::init::variables::{Role, is_confidential, is_site_address, turns_off_protection};
use crate::mesh::application::is_template;

type Arguments = BTreeMap<String, String>;

/// The platform's name, and its arguments.
fn of_platform(root: &Project, survey: &Survey) -> (&'static str, Arguments) {
    let (platform, entries) = match &survey.kamal {
        Some(kamal) => ("Kamal", kamal.document.text_entries("/builder/args")),
        None => (
            "fly.toml",
            root.document("fly.toml").text_entries("/build/args"),
        ),
    };
    (platform, entries.into_iter().collect())
}

fn is_plain(name: &str, value: &str) -> bool {
    is_variable_name(name)
        && !is_confidential(name)
        && !turns_off_protection(name, value)
        && !value.is_empty()
        && is_literal(value)
        && !is_template(value)
        && !value.has_match("://[^/]*:[^/]*@")
}

/// The values with which to read the Dockerfile of `build`. The draft does not copy those of Compose, so they count only
/// where the build cannot do without them.
pub(crate) fn values(root: &Project, survey: &Survey, build: &Build) -> Arguments {
    let dockerfile = Dockerfile::parse(&root.read(&build.file));
    let services = survey.compose.services.iter().filter(|service| {
        service.build.as_ref() == Some(build)
            && !service.has_profile
            && !service.is_for_development(root)
    });
    let composed = services.flat_map(|service| service.build_arguments.clone());
    let needed = composed.filter(|(name, _)| !dockerfile.has_default(name));
    let mut arguments: Arguments = needed.chain(of_platform(root, survey).1).collect();
    // A build often gets a dummy database.
    arguments.retain(|name, value| is_plain(name, value) && !name.ends_with("DATABASE_URL"));
    arguments
}

/// Follows Kamal's variables, and precedes the recipe.
pub(crate) fn protect_variables(root: &Project, survey: &Survey, domain: &str, draft: &mut Draft) {
    let Some((image, build)) = survey
        .image
        .as_ref()
        .and_then(|image| Some((image, image.build()?)))
    else {
        return;
    };
    let (_, arguments) = of_platform(root, survey);
    let derived = image
        .dockerfile
        .variables_from(build.target.as_deref(), arguments.keys());
    let replaced = survey
        .kamal
        .as_ref()
        .and_then(|kamal| kamal.domain_replaced_by(domain));
    for (name, variable) in &survey.variables {
        // Without Kamal, the domain is that of a flag.
        let is_address = is_site_address(name) && survey.kamal.is_some();
        let is_guessed = is_address || matches!(variable.role, Role::Mode | Role::Debug);
        if !is_guessed || variable.production.is_some() {
            continue;
        }
        let value = if derived.contains(name) {
            variable.image.as_ref()
        } else {
            arguments
                .get(name)
                .filter(|value| is_address && is_plain(name, value))
        };
        match (value, &replaced) {
            (Some(value), Some(old)) if value.contains(old.as_str()) => {
                draft.set(name, &value.replace(old.as_str(), domain));
            }
            _ if derived.contains(name) => draft.leave_unset(name),
            (Some(value), _) => draft.set(name, value),
            (None, _) => {}
        }
    }
}

/// Whether an argument may lead the new deployment to the old one.
fn may_be_former_address(name: &str, value: &str, survey: &Survey, domain: &str) -> bool {
    let replaced = survey
        .kamal
        .as_ref()
        .and_then(|kamal| kamal.domain_replaced_by(domain));
    let hosts = value.captures(r"[\w-]+(?:\.[\w-]+)+");
    hosts.iter().any(|host| {
        let is_former = host.ends_with(".fly.dev")
            || replaced
                .as_ref()
                .is_some_and(|domain| host.ends_with(domain));
        (is_former || is_site_address(name)) && !host.ends_with(domain)
    })
}

pub(crate) fn declare(root: &Project, survey: &Survey, domain: &str, draft: &mut Draft) {
    let is_built = survey
        .image
        .as_ref()
        .is_some_and(|image| image.build().is_some());
    let (platform, arguments) = of_platform(root, survey);
    let (copied, others): (Vec<_>, Vec<_>) = arguments
        .iter()
        .map(|(name, value)| (name.as_str(), value))
        .partition(|(name, value)| is_built && is_plain(name, value));
    if !copied.is_empty() {
        draft.image.push(("args", string_table(&copied)));
    }
    let addresses = copied
        .iter()
        .filter(|(name, value)| may_be_former_address(name, value, survey, domain));
    let addresses: Vec<_> = addresses.map(|(name, _)| *name).collect();
    if !addresses.is_empty() {
        draft.task(format!(
            "these build arguments of {platform} may have the former address, so confirm them in `image.args`: {}",
            addresses.join(", ")
        ));
    }
    if !others.is_empty() && (is_built || survey.kamal.is_some()) {
        draft.task(format!(
            "these build arguments of {platform} are not copied, so set any that the build needs in `image.args`: {}",
            others.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ")
        ));
    }
}
