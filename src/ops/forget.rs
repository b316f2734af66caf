//! Removes a machine or part of its record from the store, in place of an acknowledgement that will never arrive.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::identities::valid_certificate_warning;
use crate::compose::rules::data::deployed_kind;
use crate::compose::rules::identities::in_use;
use crate::compose::site;
use crate::compose::sources::Sources;
use crate::compose::tunnel::has_tunnel;
use crate::data::tracking::with_known_copies;
use crate::mesh::{Loaded, Mesh, Move, SITE_SERVICE};
use crate::push::{DeployOptions, Record, adopt, deployed_exposures};
use crate::state::deployment::DeploymentUpdate;
use crate::state::sent::{Machine, Sent};
use crate::store::{Change, State, Store, StoreError, Touch, Touched};
use crate::types::shell::quote;
use crate::types::{Finding, FindingKind, NodeName, ServiceName};

/// The part of a machine's record to forget.
#[derive(Debug)]
pub(crate) enum Scope {
    Machine,
    Service(ServiceName),
    /// Releases at former addresses or roots.
    LeftBehind,
}

impl Scope {
    pub fn applies_to(&self, machine: &Machine) -> bool {
        match self {
            Self::Machine => true,
            Self::Service(service) => machine.declarable().any(|held| held == service),
            Self::LeftBehind => {
                !machine.left_behind(None).is_empty()
                    || (machine.sent.is_some() && machine.has_earlier_address())
            }
        }
    }

    pub fn change(&self, node: &NodeName, machine: &Machine) -> Change {
        let mut machine = machine.clone();
        match self {
            Self::Machine => return Change::ForgetMachine(node.clone()),
            Self::Service(service) => machine.forget(service),
            Self::LeftBehind => machine.former.clear(),
        }
        Change::Machine(node.clone(), machine)
    }

    /// The clean-up of a tunnel that no push will remove.
    pub fn tunnel_note(&self, mesh: &Mesh, node: &NodeName, machine: &Machine) -> Option<String> {
        let host = match self {
            Self::Machine if machine.declared_there(mesh).is_none() => node.to_string(),
            Self::LeftBehind => format!("a former host of {node}"),
            Self::Machine | Self::Service(_) => return None,
        };
        has_tunnel(machine).then(|| format!(
            "{host} may still have its tunnel and key; if that host has left the mesh, run `sh /etc/grid-tunnel/{}/tunnel remove` there",
            mesh.name
        ))
    }

    /// The forgotten releases that may have a site daemon.
    fn releases<'a>(&self, machine: &'a Machine) -> Vec<&'a Sent> {
        let former = machine
            .former
            .iter()
            .filter_map(|former| former.sent.as_ref());
        match self {
            Self::Machine => former.chain(&machine.sent).collect(),
            Self::LeftBehind => former.collect(),
            Self::Service(_) => Vec::new(),
        }
    }

    /// The validity of the site certificate whose key stays on a forgotten host.
    pub fn certificate_warning(
        &self,
        (mesh, state): (&Mesh, &State),
        node: &NodeName,
        machine: &Machine,
    ) -> Option<Finding> {
        let mut numbers = match self {
            Self::Machine => in_use(machine),
            Self::Service(_) | Self::LeftBehind => BTreeSet::new(),
        };
        let releases = self.releases(machine).into_iter();
        numbers.extend(releases.filter_map(|sent| sent.manifest.site.as_ref()?.identity));
        valid_certificate_warning(mesh, state, node, |number| numbers.contains(&number))
    }

    /// The clean-up of each site daemon that no push will remove.
    pub fn daemon_warnings(&self, mesh: &Mesh, node: &NodeName, machine: &Machine) -> Vec<Finding> {
        // A host has one daemon for each mesh, whatever its name and root.
        let is_declared = |sent: &Sent| {
            mesh.nodes
                .values()
                .any(|node| node.host() == sent.at.address)
        };
        self.releases(machine)
            .into_iter()
            .filter(|sent| !is_declared(sent))
            .filter_map(|sent| daemon_warning(node, sent))
            .collect()
    }

    /// The machine's outcome in the journal.
    pub fn touched(&self) -> Touched {
        Touched {
            why: match self {
                Self::Machine => None,
                Self::Service(service) => Some(service.to_string()),
                Self::LeftBehind => Some("files left behind".to_owned()),
            },
            ..Touched::new(Touch::Forgotten)
        }
    }
}

fn daemon_warning(node: &NodeName, sent: &Sent) -> Option<Finding> {
    // A cluster gets resources instead of this file, and has no daemon on a host.
    sent.manifest
        .site
        .as_ref()
        .and(site::file(&sent.manifest, site::CONFIG))?;
    let service = sent.manifest.services.get(SITE_SERVICE)?;
    let root = quote(sent.at.root.as_ref().map_or("ROOT", |root| root.as_str()));
    let delete = format!("rm -r {root}/releases/*/services/site");
    // Only a managed daemon has `stop`.
    let remedy = if service
        .command_names(SITE_SERVICE)
        .any(|name| name == "stop")
    {
        format!("run `sh {root}/current/commands/site/stop && {delete}`")
    } else {
        format!("disable the daemon in its supervisor, and run `{delete}`")
    };
    let message = format!(
        "the site daemon of {node} remains on {}, with its ports and keys",
        sent.at.address
    );
    let remedy = format!("if that host has left the mesh, {remedy} there as root");
    Some(FindingKind::Site.warning(message).with_remedy(remedy))
}

/// The machines that a send has reached. Others have nothing to forget.
pub(crate) fn forgettable(state: &State) -> BTreeMap<&NodeName, &Machine> {
    let all = state.fleet.iter();
    all.filter(|(_, machine)| machine.is_known() || machine.token.is_some())
        .collect()
}

/// If `node` was renamed: its new name, and a service that must keep running there until its successor works.
/// A take-over cannot keep a service that is no longer assigned to the machine.
pub(crate) fn unfinished_handover<'a>(
    loaded: &'a Loaded,
    state: &'a State,
    node: &NodeName,
) -> Option<(&'a NodeName, &'a ServiceName)> {
    let mesh = &loaded.mesh;
    let machine = state
        .fleet
        .get(node)
        .filter(|_| !mesh.nodes.contains_key(node))?;
    let new_name = machine.declared_there(mesh)?;
    if state
        .fleet
        .get(new_name)
        .is_some_and(|new| new.sent.is_some())
    {
        return None;
    }
    let handovers = with_known_copies(mesh, state).handovers;
    let (service, _) = machine.services().find(|(name, held)| {
        let successor = mesh.services.get(handovers.current_name(mesh, name));
        successor.is_some_and(|successor| {
            let leaves = successor.name != **name || !successor.nodes.contains(new_name);
            let must_wait =
                successor.moves == Move::StartFirst || deployed_kind(name, held).is_some();
            leaves && must_wait && !successor.nodes.is_empty()
        })
    })?;
    Some((new_name, service))
}

/// Records where the data is, and what a recovery may bring back, before the machines that show it are forgotten.
/// The entries of the `gone` machines end.
pub(crate) fn keep_records(
    (loaded, sources): (&Loaded, &Arc<dyn Sources>),
    (state, store): (&State, &mut dyn Store),
    gone: &[&NodeName],
) -> Result<Vec<Change>, StoreError> {
    let (mesh, mut record) = (&loaded.mesh, Record::load(state)?);
    let deploy = DeployOptions::default();
    adopt(&mut record, (state, store), (mesh, sources), &deploy, true)?;
    (record.deployed.nodes).retain(|node, _| !gone.contains(&node));
    let mut changes = record.into_changes(state);

    let mut data = with_known_copies(mesh, state);
    // The declaration may be in the middle of an edit, so only a push drops entries.
    data.exposures.extend(deployed_exposures(mesh, state));
    if data != state.deployments.data {
        changes.push(Change::Deployments(DeploymentUpdate {
            data: Some(Box::new(data)),
            ..DeploymentUpdate::default()
        }));
    }
    Ok(changes)
}
