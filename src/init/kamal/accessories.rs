//! Replaces the first accessory of each built-in kind by a provider.

use std::collections::BTreeSet;

use crate::init::draft::Draft;
use crate::init::formats::document::Document as _;
use crate::init::formats::kamal::{AccessoryKind, Assignment, Container, Kamal, assignments};
use crate::init::needs::database::Engine;
use crate::init::project::file_name;
use crate::mesh::engine_option::{EngineOption, Mount};

pub(super) fn declare(kamal: &Kamal, draft: &mut Draft) {
    draft.has_broker = kamal.has_accessory(AccessoryKind::Rabbitmq);
    let mut taken = BTreeSet::new();
    for accessory in &kamal.accessories {
        let (name, details) = (&accessory.name, describe(accessory));
        let provider = provider(accessory, draft).filter(|(service, _)| taken.insert(*service));
        draft.task(match provider {
            Some((service, package)) => format!(
                "the service {service} replaces Kamal's accessory {name} ({details}): confirm that the version and settings of the machine's {package} suffice"
            ),
            None => format!("Kamal's accessory {name} ({details}) is not declared: add a service with its `image`, if production needs it"),
        });
    }
}

/// The name and the package of the declared provider of this kind.
fn provider(accessory: &Container, draft: &Draft) -> Option<(&'static str, &'static str)> {
    let kind = accessory.kind()?;
    let package = match kind {
        AccessoryKind::Database => Engine::of(file_name(&accessory.image()))
            .filter(|engine| draft.database == Some(*engine))?
            .server()?,
        AccessoryKind::Redis => draft.redis.map(|_| "redis-server")?,
        AccessoryKind::Rabbitmq => "rabbitmq-server",
    };
    Some((kind.service(), package))
}

fn describe(accessory: &Container) -> String {
    let table = &accessory.table;
    let entries = ["/directories", "/volumes", "/files"]
        .into_iter()
        .flat_map(|key| table.items(key));
    let entries = entries.filter_map(|entry| entry.text("").or(entry.text("/remote")));
    let mut mounts: Vec<_> = entries
        .map(|entry| Mount::of_volume(&entry).target.to_owned())
        .collect();
    mounts.extend(accessory.options().into_iter().filter_map(|(name, value)| {
        let option = EngineOption::new(name, value.as_deref(), false).ok()?;
        Some(option.mount()?.target.to_owned())
    }));
    let variables = table.get("env").into_iter().flat_map(assignments);
    let secrets = variables
        .filter_map(|(name, value)| matches!(value, Assignment::Secret(_)).then_some(name));
    let keys = ["cmd", "options", "proxy"]
        .into_iter()
        .filter(|key| table.get(key).is_some());
    let parts = [
        ("mounts", mounts),
        ("secrets", secrets.collect()),
        ("its own", keys.map(|key| format!("`{key}`")).collect()),
    ];
    let mut text = accessory.image();
    for (title, names) in parts.iter().filter(|(_, names)| !names.is_empty()) {
        text += &format!("; {title} {}", names.join(", "));
    }
    text
}
