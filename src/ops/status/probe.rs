//! `grid status --probe`: compares each machine's files with the last release sent, tests its services, and repairs nothing.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::backups::replaced_copies;
use super::verdict::{ProbeView, classify};
use super::{MachineState, NodeStatus, StatusReport, StatusRequest, health, open_ports};
use crate::delivery::inspect::{Inspection, MachineSetAside, ProbeDetails};
use crate::delivery::{
    Answer, Couriers, Failure, ProbeResult, QueryMode, QueryRequest, Secrets, Target,
};
use crate::mesh::application::unit_prefix;
use crate::mesh::{Loaded, Mesh};
use crate::ops::data::DataAccess;
use crate::ops::processes::{ProcessState, ProcessStatus};
use crate::ops::{exec, processes};
use crate::push::maintenance::advise_hold;
use crate::push::{fence_owner, has_previous_version};
use crate::state::Release;
use crate::store::{State, Store as _};
use crate::types::{Finding, FindingKind, NodeName, ServiceName};

const UNREDACTED: &str = "the cause is not shown, because a secret to redact cannot be read";

/// A machine, the release to compare its files with, and the further work.
pub(crate) type Probe = (NodeName, Option<Arc<Release>>, Inspection);

/// Inspects declared machines in parallel.
pub(crate) fn inspect(
    couriers: &Couriers,
    mesh: &Mesh,
    probes: impl IntoIterator<Item = Probe>,
    on_result: &mut impl FnMut(&NodeName, Result<ProbeResult, Failure>, ProbeDetails),
) {
    let queries = probes.into_iter().filter_map(|(node, sent, inspection)| {
        // The machine must tell a rewritten template, which is drift, from rewritten data.
        let sent = sent.map(|sent| Arc::new(Arc::unwrap_or_clone(sent).with_declared_modes(mesh)));
        let query = QueryRequest {
            manner: QueryMode::Look(sent),
            target: Target::new(mesh, mesh.nodes.get(&node)?),
            secrets: Secrets::default(),
        };
        Some((query, inspection))
    });
    let queries = queries.collect();
    couriers.inspect(queries, &mut |node, answer, details| match answer {
        Answer::Seen(result) => on_result(node, Ok(result), details),
        Answer::Unknown(failure) => on_result(node, Err(failure), details),
        // A probe never produces these answers.
        Answer::KeptBack | Answer::Holds(_) => {}
    });
}

fn release<'a>(state: &'a State, node: &NodeName) -> Option<&'a Arc<Release>> {
    Some(&state.fleet.get(node)?.sent.as_ref()?.manifest)
}

/// The services whose only fault is a process that systemd has had to restart.
fn crashing_services(mesh: &Mesh, status: &NodeStatus) -> BTreeSet<ServiceName> {
    let restarted = status
        .processes
        .iter()
        .filter(|process| process.restarts > 0 && process.state != ProcessState::Stopped);
    let restarted: Vec<_> = restarted.collect();
    let mut names: BTreeSet<_> = restarted
        .iter()
        .map(|process| process.service.clone())
        .collect();
    names.retain(|name| {
        let faults = status.health.faults();
        let faults: Vec<_> = faults
            .filter(|fault| fault.service.as_ref() == Some(name))
            .collect();
        let names_a_crash = |message: &str| {
            let unit = |process: &ProcessStatus| {
                format!(
                    "{}{}.service",
                    unit_prefix(&mesh.name, &process.service),
                    process.name()
                )
            };
            restarted
                .iter()
                .any(|process| message.contains(&unit(process)))
        };
        !faults.is_empty() && faults.iter().all(|fault| names_a_crash(&fault.message))
    });
    names
}

impl StatusReport {
    pub(super) fn probe<E>(
        &mut self,
        request: &StatusRequest<'_, E>,
        access: &DataAccess<'_>,
    ) -> Result<(), E> {
        let (couriers, loaded, state) = (&access.couriers, access.loaded, &request.reading.state);
        let (mesh, today, open_store) = (&loaded.mesh, request.today, request.open_store);
        let nodes = self.compare_files(couriers, loaded, state);
        let (secrets, unreadable) = exec::secrets(mesh, state, &*access.sources);
        // The probe names each binding whose values are missing.
        let try_read = |digests: &_| open_store().ok()?.contents(digests).ok();
        let read = |digests: &_| try_read(digests).unwrap_or_default();
        let machines = health::probe(couriers, secrets, loaded, state, &nodes, today, read);
        for (node, mut found) in machines {
            for finding in found.findings.iter_mut().filter(|_| !unreadable.is_empty()) {
                if matches!(finding.kind, FindingKind::Health | FindingKind::Route) {
                    (finding.message, finding.remedy) = (UNREDACTED.to_owned(), None);
                }
            }
            self.nodes
                .entry(node)
                .and_modify(|status| status.health = found);
        }
        let targets = exec::targets(mesh, &nodes);
        // An open port may be intended, so it does not count against its machine's health.
        let open = open_ports::probe(couriers, mesh, &targets);
        self.findings
            .extend(open.into_iter().map(Finding::with_subject));
        let held = targets
            .into_iter()
            .filter_map(|target| release(state, &target.node.name).map(|sent| (target, &**sent)));
        for (node, found) in processes::probe(couriers, &mesh.name, &held.collect::<Vec<_>>()) {
            self.nodes
                .entry(node)
                .and_modify(|status| status.processes = found);
        }
        for status in self.nodes.values_mut() {
            for name in crashing_services(mesh, status) {
                // Without the advice, the probe is still complete.
                if has_previous_version(&mut open_store()?, state, &name).unwrap_or(false) {
                    status.crashing_versions.insert(name);
                }
            }
        }
        if !nodes.is_empty() && !state.deployments.data.services.is_empty() {
            self.replaced = replaced_copies(access, &mut open_store()?, state, &nodes);
        }
        let notes = couriers.fallback_notes().into_iter();
        self.findings
            .extend(notes.map(|text| FindingKind::Machine.note(text)));
        Ok(())
    }

    /// Returns the machines that have this store's release, and no send in progress.
    fn compare_files(
        &mut self,
        couriers: &Couriers,
        loaded: &Loaded,
        state: &State,
    ) -> BTreeSet<NodeName> {
        let mesh = &loaded.mesh;
        let (mut probes, mut reached) = (Vec::new(), BTreeSet::new());
        for (node, status) in &self.nodes {
            if status.state != MachineState::OnHold {
                let sent = release(state, node).cloned();
                probes.push((node.clone(), sent, Inspection::Status));
            }
        }
        inspect(couriers, mesh, probes, &mut |node, result, mut details| {
            let machine = state.fleet.get(node).cloned().unwrap_or_default();
            let owner =
                |remote: &_| fence_owner(state, state.push.saturating_add(1), node, Some(remote));
            let found = match result {
                Ok(result) => classify(&machine, result, owner),
                Err(mut failure) => {
                    advise_hold(&mut failure, mesh, &state.fleet, node);
                    ProbeView::Unreached(failure.into())
                }
            };
            if matches!(found, ProbeView::Known | ProbeView::Drifted(_)) {
                reached.insert(node.clone());
            }
            if let Some(status) = self.nodes.get_mut(node) {
                status.probe = Some(found);
                status.set_aside = MachineSetAside::take(&mut details);
                status.runtimes = details.runtimes;
            }
        });
        reached
    }
}
