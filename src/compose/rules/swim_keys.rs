//! Chooses the SWIM keys that sites send with and accept.
//!
//! Sites accept the newest key and every key that some site may send with. They send with the newest key once all of
//! them accept it. So a rotation takes three rounds, and no site ever rejects another's datagrams.
//!
//! The file hashes in a manifest identify a site's keys. For unobserved sites, the operator confirms each step.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::{World, site_files};
use crate::gossip::Keyring;
use crate::gossip::config::KEY_FILES;
use crate::mesh::Node;
use crate::provision::swim_keys::{SwimKeys, UnobservedKeys};
use crate::types::{Digest, NodeName, RandomSource, SwimKey};

/// The use of the SWIM keys across all sites.
pub(crate) struct KeyUsage<'a> {
    world: &'a World<'a>,
    keys: &'a SwimKeys,
    /// The keys that some site may send with.
    sending: BTreeSet<u32>,
    /// The sites that may reject the newest key.
    rejecting: BTreeSet<&'a NodeName>,
    /// The sites that may send with an older key.
    outdated: BTreeSet<&'a NodeName>,
}

/// The sites whose manifests were written, and may have been applied.
pub(crate) fn unobserved_sites<'a>(world: &'a World<'_>) -> impl Iterator<Item = &'a Node> {
    let nodes = world.mesh.nodes.values();
    nodes.filter(|node| {
        !node.is_observed() && node.is_sent_a_site() && world.machine(&node.name).sent.is_some()
    })
}

impl<'a> KeyUsage<'a> {
    pub(crate) fn of(world: &'a World<'a>) -> Self {
        let keys = &world.identities.authorities().swim;
        let mut usage = Self {
            world,
            keys,
            sending: BTreeSet::new(),
            rejecting: BTreeSet::new(),
            outdated: BTreeSet::new(),
        };
        if keys.generations.len() < 2 {
            return usage;
        }
        let digest = |key: &SwimKey| Digest::of(key.to_base64().expose().as_bytes());
        let numbers: BTreeMap<Digest, u32> = keys
            .generations
            .iter()
            .map(|(number, key)| (digest(key), *number))
            .collect();
        for name in world.mesh.nodes.keys() {
            let machine = world.machine(name);
            let sent = machine.sent.iter().map(|sent| &sent.manifest);
            for manifest in sent.chain(machine.attempt.iter().map(|attempt| &attempt.manifest)) {
                let [current, next, _] = KEY_FILES.map(|file| {
                    numbers
                        .get(&site_files::file(manifest, file)?.sha256)
                        .copied()
                });
                if let Some(current) = current {
                    usage.add(name, current, next == Some(keys.newest()));
                }
            }
        }
        if let Some(state) = &keys.unobserved {
            for node in unobserved_sites(world) {
                for current in &state.sending {
                    usage.add(&node.name, *current, state.accept_newest);
                }
            }
        }
        usage
    }

    fn add(&mut self, site: &'a NodeName, current: u32, accepts_newest: bool) {
        self.sending.insert(current);
        if current != self.keys.newest() {
            self.outdated.insert(site);
            if !accepts_newest {
                self.rejecting.insert(site);
            }
        }
    }

    /// The number of the key to send with.
    fn current(&self) -> u32 {
        match self.sending.last() {
            Some(number) if !self.rejecting.is_empty() => *number,
            _ => self.keys.newest(),
        }
    }

    /// The keys to deliver to every site. `None` until a push mints the first.
    pub(crate) fn keyring(&self) -> Option<Keyring> {
        let (current, newest) = (self.current(), self.keys.newest());
        let key = |number: &u32| self.keys.generations.get(number).cloned();
        Some(Keyring {
            current: key(&current)?,
            next: key(&newest).filter(|_| newest != current),
            previous: self.sending.range(..current).filter_map(key).collect(),
        })
    }

    /// The sites that the next step of a rotation waits for.
    pub(crate) fn blocking(&self) -> &BTreeSet<&'a NodeName> {
        if self.rejecting.is_empty() {
            &self.outdated
        } else {
            &self.rejecting
        }
    }

    /// The keys with a new generation.
    pub(crate) fn rotated(&self, random: &mut dyn RandomSource) -> SwimKeys {
        let mut generations = self.keys.generations.clone();
        generations.insert(
            self.keys.newest().saturating_add(1),
            SwimKey::generate(random),
        );
        let needs_confirmation =
            !self.keys.is_empty() && unobserved_sites(self.world).next().is_some();
        SwimKeys {
            generations,
            holders: self.world.mesh.nodes.keys().cloned().collect(),
            unobserved: needs_confirmation.then(|| UnobservedKeys {
                sending: self
                    .sending
                    .iter()
                    .copied()
                    .chain([self.current()])
                    .collect(),
                accept_newest: false,
            }),
        }
    }

    /// The keys once the unobserved sites have applied the present [`Self::keyring`].
    pub(crate) fn confirmed(&self) -> SwimKeys {
        SwimKeys {
            unobserved: (self.current() != self.keys.newest()).then(|| UnobservedKeys {
                sending: BTreeSet::from([self.current()]),
                accept_newest: true,
            }),
            ..self.keys.clone()
        }
    }

    /// The keys that a push must store, if they differ. Mints the first key, replaces a key that a removed site knows,
    /// and drops unused keys.
    pub(crate) fn updated(&self, random: &mut dyn RandomSource) -> Option<SwimKeys> {
        let nodes = &self.world.mesh.nodes;
        if self.keys.is_empty()
            || self
                .keys
                .holders
                .iter()
                .any(|site| !nodes.contains_key(site))
        {
            return Some(self.rotated(random));
        }
        let mut keys = self.keys.clone();
        keys.holders = nodes.keys().cloned().collect();
        keys.generations
            .retain(|number, _| *number == self.keys.newest() || self.sending.contains(number));
        if unobserved_sites(self.world).next().is_none() {
            keys.unobserved = None;
        }
        (keys != *self.keys).then_some(keys)
    }
}
