//! Finds the undelivered provider files, such as `pg_hba.conf`, that a consumer's new machines must wait for.
//!
//! Such a machine needs no new account, so the provider's grant list does not show that the provider is behind.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::parts::Parts;
use crate::compose::schedule::AwaitedFiles;
use crate::compose::{Composer, World};
use crate::mesh::{Node, Service};
use crate::state::bundle::Content;
use crate::types::{NodeName, ServiceName};

/// The files that each consumer waits for. The schedule of `world` must have only version waves.
pub(in crate::push) fn awaited_files(
    composer: &Composer,
    world: &World<'_>,
) -> BTreeMap<ServiceName, Vec<AwaitedFiles>> {
    let mut changes = BTreeMap::new();
    let mut awaited: BTreeMap<ServiceName, Vec<AwaitedFiles>> = BTreeMap::new();
    for consumer in world.mesh.services.values() {
        let policy = composer.policies.get(&consumer.name);
        let migrates = policy.is_some_and(|policy| policy.migrate.is_some());
        let providers = consumer
            .consumes
            .iter()
            .filter(|(_, consumption)| consumption.wait);
        for provider in providers.filter_map(|(name, _)| world.mesh.services.get(name)) {
            let new_nodes = unbound_nodes(world, consumer, &provider.name);
            // On the provider's own machine one send applies its files first, but not before a migration or its wave.
            let needs_own_send = migrates || composer.policies.contains_key(&provider.name);
            for provider_node in provider.nodes.iter().filter(|_| !new_nodes.is_empty()) {
                let changed = changes
                    .entry((&provider.name, provider_node))
                    .or_insert_with(|| ChangedFiles::of(composer, world, provider, provider_node));
                let Some(changed) = changed else { continue };
                let consumer_nodes: BTreeSet<NodeName> = new_nodes
                    .iter()
                    .filter(|node| {
                        let waits = node.name != *provider_node
                            || needs_own_send
                            || switches_network(world, &consumer.name, &provider.name, &node.name);
                        waits && changed.may_name(node)
                    })
                    .map(|node| node.name.clone())
                    .collect();
                if !consumer_nodes.is_empty() {
                    awaited
                        .entry(consumer.name.clone())
                        .or_default()
                        .push(AwaitedFiles {
                            provider: provider.name.clone(),
                            provider_node: provider_node.clone(),
                            consumer_nodes,
                        });
                }
            }
        }
    }
    awaited
}

/// Whether `consumer` on `node` has yet to follow `provider` to a new address of its host.
pub(in crate::push) fn switches_network(
    world: &World<'_>,
    consumer: &ServiceName,
    provider: &ServiceName,
    node: &NodeName,
) -> bool {
    let declared = world.mesh.services.get(provider).into_iter();
    let mut servers = declared.flat_map(|service| &service.nodes);
    let has_new_address = servers.any(|server| world.machine(server).has_earlier_address());
    let held = world
        .machine(node)
        .holds(consumer)
        .filter(|_| has_new_address);
    held.is_some_and(|held| {
        let endpoint = world.mesh.endpoint(provider);
        endpoint.is_some_and(|endpoint| !held.is_told(consumer, provider, &endpoint))
    })
}

/// The machines on which `consumer` does not yet use `provider` at its declared address.
fn unbound_nodes<'a>(
    world: &World<'a>,
    consumer: &Service,
    provider: &ServiceName,
) -> Vec<&'a Node> {
    let is_unbound = |node: &&NodeName| {
        let held = world.machine(node).holds(&consumer.name);
        held.is_none_or(|held| !held.bindings.contains_key(provider))
            || switches_network(world, &consumer.name, provider, node)
    };
    let nodes = consumer.nodes.iter().filter(is_unbound);
    nodes
        .filter_map(|node| world.mesh.nodes.get(node))
        .collect()
}

/// The files of a provider that differ from those on one of its machines.
struct ChangedFiles {
    /// The host names and addresses that may occur in them.
    words: BTreeSet<String>,
    /// Whether one is rendered from the mesh, and so may name a machine in any way, such as by a variable.
    reads_mesh: bool,
}

impl ChangedFiles {
    /// `None` if there are none, or if the machine lacks the provider: its first grant list then comes with the files.
    fn of(
        composer: &Composer,
        world: &World<'_>,
        provider: &Service,
        node: &NodeName,
    ) -> Option<Self> {
        let name = &provider.name;
        let held = world.machine(node).holds_composed(name)?;
        let bundle = composer.compose(world, node).ok()?.bundle;
        let old = Parts::of(name, held, true).own;
        let mut new = Parts::of(name, bundle.manifest.services.get(name)?, true).own;
        new.retain(|path, file| old.get(path).is_none_or(|old| old.sha256 != file.sha256));
        if new.is_empty() {
            return None;
        }
        let mut words = BTreeSet::new();
        for file in new.values() {
            if let Some(Content::Bytes(bytes)) = bundle.contents.get(&file.sha256) {
                words.extend(words_of(&String::from_utf8_lossy(bytes)).map(str::to_owned));
            }
        }
        let rendered = composer.rendered_from_mesh(world.mesh, provider);
        let reads_mesh = new.keys().any(|path| rendered.contains(path.as_str()));
        Some(Self { words, reads_mesh })
    }

    /// Whether a small file has the machine's name or address, or a template reads `mesh` and so may print any machine.
    fn may_name(&self, node: &Node) -> bool {
        let occurs = |text: &str| words_of(text).all(|word| self.words.contains(word));
        self.reads_mesh || occurs(node.name.as_str()) || occurs(node.host())
    }
}

fn words_of(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !(c.is_alphanumeric() || matches!(c, '.' | '-' | '_')))
        .filter(|word| !word.is_empty())
}
