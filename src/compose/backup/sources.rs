//! Describes the data of a release's services to the backup job. `archive.sh` explains the variables.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::Services;
use super::key::held_file;
use crate::compose::data_scripts::flag;
use crate::compose::files::Files;
use crate::compose::rules::data::{database_of, database_users, deployed_kind, place_on, writes};
use crate::compose::{ComposeError, World, data_scripts};
use crate::kinds::{Endpoint, Owner, data_argument};
use crate::mesh::backup::{BACKUP_SECRET, Backup};
use crate::mesh::persist::suggests_uploads;
use crate::mesh::{Node, Service, is_generated_service};
use crate::provision::secrets::{backup_proof, may_encrypt, secret_digest};
use crate::state::manifest::{Grant, ServiceManifest};
use crate::state::persist;
use crate::types::Digest;
use crate::types::shell::ShellScript;

type Machine<'a> = (&'a World<'a>, &'a Node);

/// Adds the files of each service, and lists the services in `script`.
pub(super) fn add(
    machine @ (world, node): Machine<'_>,
    backup: &Backup,
    services: &Services,
    script: &mut ShellScript,
    files: &mut Files<'_>,
) -> Result<(), ComposeError> {
    let (mut servers, mut holders, mut others) = (Vec::new(), Vec::new(), Vec::new());
    let secrets = &world.provisions.secrets;
    for (name, released) in services {
        if is_generated_service(name) || world.mesh.route(name).is_some() {
            continue;
        }
        let kind = deployed_kind(name, released);
        let is_server = released
            .provides
            .as_ref()
            .is_some_and(|one| one.holds_data());
        let own = ["source", "server"].map(|file| format!("{file}.{name}"));
        let held = own.each_ref().map(|file| held_file(world, node, file));
        let declared = world.mesh.services.get(name);
        match declared.filter(|one| matches(one, released) || matches!(held, [None, _])) {
            Some(service) => add_service(machine, backup, (service, released), &own, files)?,
            None => (held.into_iter().flatten()).for_each(|file| files.keep(file.clone())),
        }
        if kind.is_some() {
            let proof = (secrets.get(BACKUP_SECRET))
                .map(|secret| backup_proof(secret, name, Some(&node.name)).to_string());
            files.command(&format!("proof.{name}"), &proof.unwrap_or_default())?;
        }
        match kind {
            Some(_) if is_server => servers.push(name.as_str()),
            Some(_) => holders.push(name.as_str()),
            None => others.push(name.as_str()),
        }
    }
    // Which of them the consumers read is known only on other machines.
    let generated = secrets.iter();
    let generated = generated.filter(|(name, _)| may_encrypt(world.mesh, name));
    let digests: BTreeMap<_, _> = generated
        .map(|(name, value)| (name, secret_digest(name, value)))
        .collect();
    files.command("secrets", &json!(digests).to_string())?;
    let is_remote = |provider: &Service| {
        provider.provides.is_some()
            && !provider.traits().is_callee
            && !services.contains_key(&provider.name)
    };
    let declared = holders
        .iter()
        .filter_map(|name| world.mesh.services.get(*name));
    let providers = declared.flat_map(|service| service.consumes.keys());
    let mut providers = providers.filter_map(|name| world.mesh.services.get(name));
    script
        .set("servers", &servers.join("\n"))
        .set("holders", &holders.join("\n"))
        .set("others", &others.join("\n"))
        .set("has_remote_database", flag(providers.any(is_remote)));
    Ok(())
}

/// Whether the release has the declared data. A service that waits or has failed may have that of an earlier push.
fn matches(service: &Service, released: &ServiceManifest) -> bool {
    let paths = persist::render(&service.persist, service.owner.as_ref());
    let paths = (!service.persist.is_empty()).then(|| Digest::of(paths.as_bytes()));
    let provider = service.provides.as_ref().map(|one| &one.provider);
    let list = released.command(&service.name, persist::FILE);
    provider == released.provides.as_ref() && paths == list.map(|file| file.sha256)
}

fn add_service(
    machine @ (world, node): Machine<'_>,
    backup: &Backup,
    (service, released): (&Service, &ServiceManifest),
    [source_file, server_file]: &[String; 2],
    files: &mut Files<'_>,
) -> Result<(), ComposeError> {
    let (name, mut source) = (&service.name, ShellScript::default());
    let header = json!({
        "format": 1,
        "mesh": world.mesh.name,
        "environment": backup.environment.as_ref().map_or("", |name| name.as_str()),
        "service": name,
        "kind": deployed_kind(name, released),
    });
    source.set("header_fields", &fields(&header));
    data_scripts::set_templates(&mut source, service, name);
    let server = place_on(world.mesh, service, &node.name).and_then(|place| place.server);
    match server.and_then(|server| server_script(machine, service, &server)) {
        Some(script) => {
            files.command(server_file, &script)?;
            add_databases(machine, (service, released), &mut source);
        }
        None => add_paths(node, service, &mut source),
    }
    files.command(source_file, &source.finish())
}

/// The fields of a JSON object, to which the machine adds its own.
fn fields(object: &Value) -> String {
    let text = object.to_string();
    let inner = text
        .strip_prefix('{')
        .and_then(|text| text.strip_suffix('}'));
    inner.unwrap_or_default().to_owned()
}

fn entry(name: &str, node: &Node, users: &[Grant]) -> String {
    let consumers: BTreeSet<_> = users.iter().map(|grant| &grant.consumer).collect();
    let has_writers = users.iter().any(writes);
    fields(
        &json!({ "name": name, "node": node.name, "consumers": consumers, "has_writers": has_writers }),
    )
}

fn server_script(
    (world, node): Machine<'_>,
    service: &Service,
    server: &Endpoint,
) -> Option<String> {
    let mut script = super::start_data_script();
    let call = data_scripts::ServerCall {
        root: node.root.as_str(),
        ..Default::default()
    };
    data_scripts::add_server(&mut script, (&world.mesh.name, service), server, &call)?;
    Some(script.with_prelude())
}

/// A provider on several machines has each database saved by the one with its live copy.
fn add_databases(
    (world, node): Machine<'_>,
    (service, released): (&Service, &ServiceManifest),
    source: &mut ShellScript,
) {
    let (provider, records) = (&service.name, &world.deployments.data);
    let grants = || released.grants.iter().flatten();
    let copies = records.services.get(provider).into_iter();
    let copies: BTreeMap<_, _> = copies
        .flat_map(|data| &data.copies)
        .filter_map(|copy| Some((copy.database.as_deref()?, &copy.place.node)))
        .collect();
    let is_here = |database: &str| match copies.get(database) {
        Some(live) => **live == node.name,
        None => {
            service.nodes.first() == Some(&node.name)
                && grants().any(|grant| database_of(grant) == Some(database))
        }
    };
    let owner = Owner {
        mesh: &world.mesh.name,
        provider,
    };
    let mut databases = database_users(world, provider, grants());
    databases.retain(|name, _| is_here(name));
    let lines = databases.iter().map(|(name, users)| {
        let item = data_argument(owner, name, "");
        format!("{}\t{item}\n", entry(name, node, users))
    });
    let accepted = records
        .omitted_databases
        .get(provider)
        .into_iter()
        .flatten();
    let known = databases.keys().chain(accepted).map(String::as_str);
    let known: BTreeSet<_> = known.chain(copies.keys().copied()).collect();
    let has_password = (released.provides.iter()).any(|one| one.kind().admin_secret().is_some());
    let list = released.grant_file(provider).filter(|_| has_password);
    let traits = service.traits();
    let queue_mark = (!traits.has_schemas).then(|| owner.mark());
    source
        .set("sources", &lines.collect::<String>())
        .set("password_file", list.map_or("", |file| file.path.as_str()))
        .set("queue_mark", &queue_mark.unwrap_or_default())
        .set(
            "reviews_databases",
            flag(traits.has_schemas && !service.server_units().is_empty()),
        )
        .set("known_databases", &Vec::from_iter(known).join("\n"));
}

fn add_paths(node: &Node, service: &Service, source: &mut ShellScript) {
    let mut paths: Vec<_> = service.persist.iter().collect();
    // A single file may be an SQLite database, whose rows need the uploads that were written before them.
    paths.sort_by_key(|path| {
        path.is_directory
            .then(|| suggests_uploads(&path.to_string()))
    });
    let lines = paths.into_iter().map(|path| {
        let item = persist::line(path.path.as_str(), path.is_directory);
        format!("{}\t{item}\n", entry(&path.to_string(), node, &[]))
    });
    source.set("sources", &lines.collect::<String>());
    data_scripts::set_file_settings(source, service);
}
