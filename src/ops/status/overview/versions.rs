//! Identifies the version of a service on a machine.
//!
//! The notes of a release name its versions. For a release of an earlier grid, or a version that the catalog lacks, it
//! follows from the push that rendered the service and from the periods in the catalog.

use super::sends::{Pushes, last_accepted};
use crate::compose::Composer;
use crate::compose::rules::rollouts::identify;
use crate::mesh::Mesh;
use crate::push::versions::{Catalog, CatalogEntry};
use crate::state::deployment::Deployment;
use crate::state::manifest::ServiceManifest;
use crate::state::sent::Machine;
use crate::store::State;
use crate::types::{Digest, ServiceName};

/// A version of a service.
#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    serde::Serialize,
    schemars::JsonSchema,
)]
pub(crate) struct DeployedVersion {
    /// The push that started delivering the version, as in `grid rollback --to`. Null if it is not known.
    pub push: Option<u64>,
    /// The version's id, or null if the store does not keep the version.
    pub id: Option<Digest>,
}

impl DeployedVersion {
    const fn unrecorded(push: u64) -> Self {
        Self {
            push: Some(push),
            id: None,
        }
    }
}

pub(super) struct Versions<'a> {
    pub composer: &'a Composer,
    pub mesh: &'a Mesh,
    pub state: &'a State,
    pub catalog: &'a Catalog,
    pub pushes: &'a Pushes<'a>,
}

impl Versions<'_> {
    /// `rendered_in` is the push that last rendered the service for this machine, if that is known.
    pub fn identify(
        &self,
        machine: &Machine,
        (name, manifest): (&ServiceName, &ServiceManifest),
        rendered_in: Option<u64>,
    ) -> DeployedVersion {
        let noted = machine.version(name).map(|id| self.recorded(name, id));
        if let Some(version) = noted.filter(|version| version.push.is_some()) {
            return version;
        }
        let records = &self.state.deployments.health;
        let held = records.held_on(machine).and_then(|held| held.get(name));
        if let Some(Some(id)) = held {
            return self.recorded(name, *id);
        }
        let rendered_in = rendered_in.filter(|_| held.is_none());
        let deployment = self.state.deployments.services.get(name);
        if let Some(id) =
            deployment.and_then(|deployment| id_in(deployment, (name, manifest), rendered_in))
        {
            return self.recorded(name, id);
        }
        let Some(latest) = rendered_in.or(last_accepted(self.state, machine)) else {
            return DeployedVersion::default();
        };
        // An undone version stays only on the machines that its rollback has yet to reach.
        let is_rolling_back = deployment.is_some_and(|deployment| deployment.rollback.is_some());
        let mut entries = self.catalog.entries(name).iter().filter(|entry| {
            !entry.is_undone || entry.until.is_some_and(|until| latest < until) || is_rolling_back
        });
        let entry = match rendered_in {
            Some(_) => entries.rfind(|entry| entry.is_everywhere || entry.since <= latest),
            None => entries
                .rfind(|entry| entry.is_everywhere || entry.since < latest)
                .filter(|entry| entry.is_everywhere),
        };
        rendered_in
            .and_then(|push| self.unrecorded(name, entry, push))
            .or_else(|| Some(self.recorded(name, entry?.id)))
            .unwrap_or_default()
    }

    fn recorded(&self, name: &ServiceName, id: Digest) -> DeployedVersion {
        let deployment = self.state.deployments.services.get(name);
        let push = self.catalog.number(name, id, deployment);
        DeployedVersion { push, id: Some(id) }
    }

    /// The version that `push` has delivered in place of `entry`. The catalog gets a version only at the end of a push
    /// that leaves one of its machines current.
    fn unrecorded(
        &self,
        name: &ServiceName,
        entry: Option<&CatalogEntry>,
        push: u64,
    ) -> Option<DeployedVersion> {
        let last = self.catalog.entries(name).last();
        if last.map(|last| last.since) != entry.map(|entry| entry.since) {
            return None;
        }
        if let Some(until) = entry.and_then(|entry| entry.until) {
            return (until <= push).then_some(DeployedVersion::unrecorded(push));
        }
        let is_replaced =
            |entry: &CatalogEntry| entry.since < push && self.declared(name) != Some(entry.id);
        (self.pushes.is_unfinished(push) && entry.is_none_or(is_replaced))
            .then_some(DeployedVersion::unrecorded(push))
    }

    fn declared(&self, name: &ServiceName) -> Option<Digest> {
        let (service, images) = (
            self.mesh.services.get(name)?,
            &self.state.deployments.images,
        );
        let version = self
            .composer
            .versions
            .get((self.mesh, images), service, None);
        Some(version.ok()?.id)
    }
}

/// The version among those of a rollout, a rollback or a hold.
fn id_in(
    deployment: &Deployment,
    (name, manifest): (&ServiceName, &ServiceManifest),
    rendered_in: Option<u64>,
) -> Option<Digest> {
    match identify(deployment, name, manifest) {
        Some(found) if found.is_marked || deployment.rollback.is_none() => Some(found.version.id),
        _ => (rendered_in? >= deployment.since && deployment.halt.is_none())
            .then_some(deployment.target),
    }
}
