//! Builds the report that every format of `grid status` renders.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use jiff::civil::Date;

use super::backups::{ReplacedCopy, last_backups};
use super::overview::{MachineAccounts, Overview, PushRecords};
use super::{NodeStatus, annotate, evaluate};
use crate::compose::Composer;
use crate::compose::tunnel::clear_pairs_note;
use crate::ops::accounts::reused::{self, ReusedAccount};
use crate::ops::data::DataAccess;
use crate::ops::push::{previous_name, rename_warning};
use crate::ops::store::{MAX_JOURNAL_ENTRIES, Reading, superseded_by, working_copy};
use crate::push::problems::{OpenProblem, ProblemKind};
use crate::push::refusals::Refusal;
use crate::push::{Record, RolloutStatus, Superseded};
use crate::push::{number_rollbacks, versions::Catalog};
use crate::store::{Holder, MeshStore, StoreError};
use crate::types::{Finding, FindingKind, NodeName, ServiceName};

pub(crate) struct StatusRequest<'a, E> {
    pub reading: &'a Reading,
    pub composer: Composer,
    pub today: Date,
    /// The operator, as `user@host`.
    pub author: String,
    /// `None` for all machines.
    pub selected: Option<BTreeSet<NodeName>>,
    /// Whether the only selected machine is shown in full.
    pub is_detailed: bool,
    /// Only the overview needs these.
    pub records: Option<PushRecords>,
    pub running: Option<Holder>,
    /// The connections, if the machines are probed.
    pub probe: Option<&'a DataAccess<'a>>,
    /// An open store would block a push, so each use opens it again.
    pub open_store: &'a dyn Fn() -> Result<MeshStore, E>,
}

#[derive(Default)]
pub(crate) struct StatusReport {
    pub nodes: BTreeMap<NodeName, NodeStatus>,
    pub rollouts: BTreeMap<ServiceName, RolloutStatus>,
    pub problems: Vec<OpenProblem>,
    /// The pairs that `encrypt` has yet to cover.
    pub clear_pairs: Vec<[NodeName; 2]>,
    /// Those that are in no machine's health.
    pub findings: Vec<Finding>,
    pub rollback_hints: Vec<String>,
    pub overview: Overview,
    /// The holder of the mesh lock.
    pub running: Option<Holder>,
    /// Fenced machines that were previously forgotten.
    pub forgotten: BTreeSet<NodeName>,
    /// A later push, after which machines only appear to be behind.
    pub superseded: Option<Superseded>,
    pub last_backups: BTreeMap<ServiceName, Option<Timestamp>>,
    pub replaced: BTreeSet<ReplacedCopy>,
}

impl StatusReport {
    pub fn build<E: From<StoreError>>(mut request: StatusRequest<'_, E>) -> Result<Self, E> {
        let (reading, open_store) = (request.reading, request.open_store);
        let (loaded, state) = (&reading.loaded, &reading.state);
        let mut report = evaluate(&request.composer, &loaded.mesh, state, request.today);
        number_rollbacks(&mut report.rollouts, || {
            Catalog::load(&mut open_store()?, state).map_err(E::from)
        })?;
        report.running = request.running.take();
        if reading.has_store && report.nodes.values().any(NodeStatus::needs_push) {
            let (store, holder, nodes) = (
                &mut open_store()?,
                report.running.as_ref(),
                &mut report.nodes,
            );
            report.forgotten = annotate(store, MAX_JOURNAL_ENTRIES, loaded, state, holder, nodes)?;
        }
        if let Some(selected) = &request.selected {
            report.select(&loaded.mesh, selected);
        }
        if let Some(records) = request.records.take() {
            report.overview = request.overview(records, &report.nodes)?;
        }
        if let Some(access) = request.probe {
            report.probe(&request, access)?;
        }
        if report.needs_attention() && reading.has_store {
            let git = reading.git.as_ref();
            report.superseded = superseded_by(&reading.folder, loaded, git, &mut open_store()?)?;
        }
        report.last_backups = last_backups(loaded, state);
        report.add_notes(reading);
        let record = Record::load(state)?;
        let copy = working_copy::compare(&reading.folder, loaded, &request.author, &record);
        let holds = copy.refusals(state, &record);
        report.findings.extend(holds.iter().map(Refusal::note));
        Ok(report)
    }

    pub fn needs_attention(&self) -> bool {
        !self.problems.is_empty() || self.nodes.values().any(NodeStatus::needs_attention)
    }

    pub fn all_findings(&self) -> impl Iterator<Item = Finding> {
        let of_machines = self
            .nodes
            .values()
            .flat_map(|status| status.health.findings.clone());
        of_machines
            .map(Finding::with_subject)
            .chain(self.findings.clone())
    }

    fn add_notes(&mut self, reading: &Reading) {
        let (mesh, state) = (&reading.loaded.mesh, &reading.state);
        let renamed = previous_name(mesh, &state.fleet);
        let texts = [
            (
                FindingKind::General,
                self.superseded.as_ref().map(ToString::to_string),
            ),
            (
                FindingKind::General,
                renamed.map(|(old, nodes)| rename_warning(mesh, old, &nodes)),
            ),
            (FindingKind::Site, crate::ops::swim_keys::note(mesh, state)),
            (FindingKind::Access, clear_pairs_note(&self.clear_pairs)),
        ];
        let notes = texts
            .into_iter()
            .filter_map(|(kind, text)| Some(kind.note(text?)));
        let problems = self
            .problems
            .iter()
            .filter_map(|problem| match problem.kind {
                ProblemKind::Data => Some(problem.data_finding()),
                ProblemKind::Untested => {
                    let remedy = "`grid push --behind` tests it".to_owned();
                    Some(
                        FindingKind::Health
                            .note(&problem.message)
                            .with_remedy(remedy),
                    )
                }
                // The machines' states show the other kinds.
                _ => None,
            });
        self.findings.splice(..0, notes.chain(problems));
        let accounts = reused::find(mesh, state);
        self.findings
            .extend(accounts.iter().map(ReusedAccount::finding));
        self.findings
            .extend(crate::ops::identities::old_authority_warning(mesh, state));
    }
}

impl<E: From<StoreError>> StatusRequest<'_, E> {
    fn overview(
        &self,
        mut records: PushRecords,
        nodes: &BTreeMap<NodeName, NodeStatus>,
    ) -> Result<Overview, E> {
        let (mesh, state) = (&self.reading.loaded.mesh, &self.reading.state);
        let mut overview = Overview::of(&self.composer, mesh, state, &records, nodes);
        if let Some(node) = nodes.keys().next().filter(|_| self.is_detailed) {
            if overview.lacks_pushes() && records.has_older_entries() {
                records.read_older_entries(&mut (self.open_store)()?)?;
                overview = Overview::of(&self.composer, mesh, state, &records, nodes);
            }
            overview.accounts = Some(MachineAccounts::of(mesh, &state.fleet, node));
        }
        Ok(overview)
    }
}
