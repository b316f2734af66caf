//! Finds the machines that are behind, without minting anything. [`Reason`] lists the conditions.

use std::collections::{BTreeMap, BTreeSet};

use rayon::prelude::*;

use super::diff::{Difference, differences};
use crate::compose::rules::bindings::outdated;
use crate::compose::rules::identities::lacks_identity;
use crate::compose::rules::services::{Kept, Outline, Wait, outline};
use crate::compose::{ComposeError, Composer, Composition, World};
use crate::provision;
use crate::provision::ProvisionId;
use crate::state::Release;
use crate::state::manifest::Manifest;
use crate::state::sent::{Machine, Sent};
use crate::types::{NodeName, ServiceName};

/// Why a machine is behind.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "reason", content = "of")]
pub enum Reason {
    /// The outcome of the last send is unknown.
    Uncertain,
    /// These accounts need minting.
    NeedsMint(Vec<ProvisionId>),
    /// The site has no identity yet.
    NeedsIdentity,
    /// The site's identity is due for renewal. A push renews it before it finds the machines that are behind.
    NeedsRenewal,
    /// The machine has never been sent a release.
    NeverSent,
    /// The address or root changed, and nothing has been delivered to the new location.
    Moved,
    /// The release came from another store, or a copy of this one, which the next send fences out.
    TakenOver,
    /// The composed release differs from the acknowledged one.
    Differs(Vec<Difference>),
    /// Composition failed with this error.
    Uncomposable(String),
}

/// A machine's desired state, compared with its recorded state.
#[derive(Debug)]
pub struct NodeEvaluation {
    /// The desired state.
    pub composition: Result<Composition, ComposeError>,
    /// The reasons the machine is behind, if any.
    pub reasons: Vec<Reason>,
}

impl NodeEvaluation {
    /// Whether the machine is behind.
    pub fn is_behind(&self) -> bool {
        !self.reasons.is_empty()
    }
}

/// A machine's evaluation without its bundle, small enough to keep for the whole mesh.
#[derive(Debug)]
pub struct NodeSummary {
    /// Assigned services that must wait.
    pub waits: BTreeMap<ServiceName, Wait>,
    /// Assigned services with a revoked account.
    pub revoked: BTreeSet<ServiceName>,
    /// Services that stay although they are no longer assigned.
    pub keeps: Kept,
    /// The providers with a grant list in the bundle.
    pub lists: BTreeSet<ServiceName>,
    /// Consumers still on an older grant, with the providers that have not acknowledged the new one.
    pub outdated: BTreeMap<ServiceName, BTreeSet<ServiceName>>,
    /// The reasons the machine is behind, if any.
    pub reasons: Vec<Reason>,
    /// Whether the desired bundle is the one last rolled back.
    pub is_rolled_back: bool,
    /// The suggested fix, if composition failed.
    pub remedy: Option<String>,
}

impl NodeSummary {
    /// Whether the machine is behind.
    pub fn is_behind(&self) -> bool {
        !self.reasons.is_empty()
    }
}

/// The summary of every declared machine.
pub type Survey = BTreeMap<NodeName, NodeSummary>;

/// The number of machines from which a survey runs in parallel.
const PARALLEL_THRESHOLD: usize = 64;

/// Evaluates every declared machine.
pub fn survey(composer: &Composer, world: &World<'_>) -> Survey {
    complete_survey(composer, world, Survey::new())
}

/// Evaluates the declared machines that `known` lacks.
pub(super) fn complete_survey(composer: &Composer, world: &World<'_>, mut known: Survey) -> Survey {
    let nodes = world.mesh.nodes.keys();
    let nodes: Vec<_> = nodes.filter(|node| !known.contains_key(*node)).collect();
    known.append(&mut map_nodes(&nodes, |node| {
        summarize(composer, world, node)
    }));
    known
}

/// Evaluates each of `nodes`, in parallel if they are many.
pub(super) fn map_nodes<T: Send>(
    nodes: &[&NodeName],
    evaluate: impl Fn(&NodeName) -> T + Sync,
) -> BTreeMap<NodeName, T> {
    let entry = |node: &&NodeName| ((*node).clone(), evaluate(node));
    if nodes.len() < PARALLEL_THRESHOLD {
        return nodes.iter().map(entry).collect();
    }
    let entries: Vec<(NodeName, T)> = nodes.par_iter().map(entry).collect();
    entries.into_iter().collect()
}

pub(super) fn summarize(composer: &Composer, world: &World<'_>, node: &NodeName) -> NodeSummary {
    summary_of(world, node, composer.release(world, node))
}

pub(super) fn summary_of(
    world: &World<'_>,
    node: &NodeName,
    composed: Result<(Release, Outline), ComposeError>,
) -> NodeSummary {
    let seen = composed
        .as_ref()
        .map(|(release, outline)| (release, outline));
    let (reasons, is_rolled_back) = behind_reasons(world, node, seen);
    let remedy = composed.as_ref().err().map(ComposeError::remedy);
    // Kept services are reported even if composition failed.
    let outline = match composed {
        Ok((_, outline)) => outline,
        Err(_) => Outline {
            keeps: outline(world, &BTreeMap::new(), node).keeps,
            ..Outline::default()
        },
    };
    let outdated = outdated(world, &outline);
    let services = outline.services.into_iter();
    NodeSummary {
        outdated,
        waits: outline.waits,
        revoked: outline.revoked,
        keeps: outline.keeps,
        lists: services
            .filter_map(|(name, placed)| placed.grants().is_some().then_some(name))
            .collect(),
        reasons,
        is_rolled_back,
        remedy,
    }
}

/// Composes `node` and compares the result with its recorded state.
pub fn evaluate(composer: &Composer, world: &World<'_>, node: &NodeName) -> NodeEvaluation {
    let composition = composer.compose(world, node);
    let composed = composition.as_ref();
    let seen = composed.map(|composed| (&*composed.bundle.manifest, &composed.outline));
    let (reasons, _) = behind_reasons(world, node, seen);
    NodeEvaluation {
        composition,
        reasons,
    }
}

/// The reasons `node` is behind, and whether `composed` is the release last rolled back there.
fn behind_reasons(
    world: &World<'_>,
    node: &NodeName,
    composed: Result<(&Release, &Outline), &ComposeError>,
) -> (Vec<Reason>, bool) {
    let machine = world.machine(node);
    let mut reasons = Vec::new();
    if world.is_uncertain(node) {
        reasons.push(Reason::Uncertain);
    }
    let missing = provision::missing(world.services_on(node), world.provisions);
    if !missing.is_empty() {
        reasons.push(Reason::NeedsMint(missing));
    }
    if lacks_identity(world, node) {
        reasons.push(Reason::NeedsIdentity);
    }
    let mut rolled_back = false;
    match (composed, &machine.sent) {
        (Err(error), _) => reasons.push(Reason::Uncomposable(error.to_string())),
        (Ok((release, outline)), None) => {
            rolled_back = machine.rolled_back == Some(release.digest());
            let all_waits = release.services.is_empty() && !outline.waits.is_empty();
            let (left, declared) = (machine.left(), world.mesh.nodes.get(node));
            let is_at_former_location =
                declared.is_some_and(|node| left.iter().any(|one| one.at.is_at(node)));
            reasons.extend(if is_at_former_location {
                // A machine back at a previous location is only uncertain until it is queried.
                None
            } else if machine.attempt.is_none() && !left.is_empty() {
                Some(Reason::Moved)
            } else {
                (!all_waits).then_some(Reason::NeverSent)
            });
        }
        (Ok((release, outline)), Some(sent)) => {
            let digest = release.digest();
            rolled_back = machine.rolled_back == Some(digest);
            if sent.is_foreign {
                reasons.push(Reason::TakenOver);
            }
            let is_current = digest == sent.manifest.digest()
                && sent.lists.is_empty()
                && machine.forgotten.is_empty();
            let mut found = if is_current {
                Vec::new()
            } else {
                differ(machine, sent, release)
            };
            // Adopting a waiting service rewrites its bindings in the manifest, but not on the machine.
            found.retain(|one| match one {
                Difference::Binding { service, .. } | Difference::Rebound { service, .. } => {
                    !(sent.is_hearsay && outline.waits.contains_key(service))
                }
                _ => true,
            });
            if !found.is_empty() {
                reasons.push(Reason::Differs(found));
            }
        }
    }
    (reasons, rolled_back)
}

/// The differences between the recorded and desired state. Never empty unless the machine is current.
fn differ(machine: &Machine, sent: &Sent, wanted: &Manifest) -> Vec<Difference> {
    let mut found = differences(&held(machine, sent), wanted);
    for provider in sent.lists.keys() {
        let is_reported = found.iter().any(
            |difference| matches!(difference, Difference::Grants { provider: reported, .. } if reported == provider),
        );
        if !is_reported {
            found.push(Difference::Stayed {
                provider: provider.clone(),
            });
        }
    }
    for service in &machine.forgotten {
        if !wanted.services.contains_key(service) {
            found.push(Difference::Forgotten {
                service: service.clone(),
            });
        }
    }
    found
}

/// The acknowledged manifest, with the grant lists that survived a rollback and without forgotten services.
fn held(machine: &Machine, sent: &Sent) -> Manifest {
    let mut manifest = Manifest::clone(&sent.manifest);
    for (provider, grants) in &sent.lists {
        if let Some(service) = manifest.services.get_mut(provider) {
            service.grants = Some(grants.clone());
        }
    }
    manifest
        .services
        .retain(|service, _| !machine.forgotten.contains(service));
    manifest
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use camino::Utf8Path;

    use super::*;
    use crate::compose::sample::{Sample, bound, node, with};
    use crate::compose::sources::{SourceError, SourceFile, Sources};
    use crate::types::{Secret, SecretName};

    struct NoSources;
    fn none<T>() -> Result<T, SourceError> {
        Err(SourceError {
            what: String::new(),
            why: String::new(),
            remedy: None,
        })
    }
    impl Sources for NoSources {
        fn template(&self, _: &Utf8Path) -> Result<String, SourceError> {
            none()
        }
        fn file(&self, _: &Utf8Path) -> Result<SourceFile, SourceError> {
            none()
        }
        fn secret(&self, _: &SecretName) -> Result<Secret, SourceError> {
            none()
        }
    }

    fn reasons(sample: &Sample, on: &str) -> Vec<Reason> {
        let composer = Composer::new(&sample.mesh, Arc::new(NoSources));
        evaluate(&composer, &sample.world(), &node(on)).reasons
    }

    #[test]
    fn never_sent_machine_is_behind_unless_all_services_wait() {
        let mut sample = Sample::of(&["billing@m1<broker"]).minted("broker", "billing");
        assert_eq!(reasons(&sample, "m1"), []);
        sample.declare("other@m1");
        assert_eq!(reasons(&sample, "m1"), [Reason::NeverSent]);
        assert_eq!(reasons(&sample, "m3"), [Reason::NeverSent]);
    }

    #[test]
    fn missing_account_makes_machine_behind_without_minting() {
        let sample = Sample::of(&["broker@m0", "billing@m1<broker"]);
        let [Reason::NeedsMint(missing)] = &reasons(&sample, "m1")[..] else {
            panic!("{:?}", reasons(&sample, "m1"));
        };
        assert_eq!(missing[0].to_string(), "broker/billing");
        assert!(sample.provisions.is_empty());
    }

    #[test]
    fn an_uncertain_machine_is_behind() {
        let sample = Sample::of(&[]).sent("m0", vec![]).attempted("m0", vec![]);
        assert_eq!(reasons(&sample, "m0"), [Reason::Uncertain]);
    }

    #[test]
    fn provider_is_behind_when_list_differs_from_acknowledged_list() {
        let sample = Sample::of(&["broker@m0", "billing@m1<broker"])
            .minted("broker", "billing")
            .sent("m0", vec![("broker", with(""))]);
        let [Reason::Differs(found)] = &reasons(&sample, "m0")[..] else {
            panic!("{:?}", reasons(&sample, "m0"));
        };
        assert!(matches!(&found[0], Difference::Grants { added, .. } if added.len() == 1));
    }

    #[test]
    fn list_kept_after_rollback_makes_machine_behind() {
        // Nothing is declared, so the machine's empty release is current.
        let sample = Sample::of(&[]).sent("m0", vec![]);
        assert_eq!(reasons(&sample, "m0"), []);
        let sample = sample.stayed("m0", "broker", "billing:1");
        assert_eq!(
            reasons(&sample, "m0"),
            [Reason::Differs(vec![Difference::Stayed {
                provider: crate::compose::sample::name("broker")
            }])]
        );
    }

    #[test]
    fn forgotten_service_makes_machine_behind() {
        let sample = Sample::of(&[])
            .sent("m0", vec![("billing", bound(""))])
            .forgotten("m0", "billing");
        let [Reason::Differs(found)] = &reasons(&sample, "m0")[..] else {
            panic!("{:?}", reasons(&sample, "m0"));
        };
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].to_string(), "billing was forgotten");
    }
}
