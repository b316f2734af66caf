//! Tells two names of one machine from a clone. A clone copies every identity, so only a fresh mark can.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::fence::FenceOwner;
use super::report::Problem;
use super::run::Run;
use crate::delivery::Couriers;
use crate::delivery::exec::{ExecEvent, ExecRequest};
use crate::state::sent::Fleet;
use crate::store::StoreError;
use crate::types::NodeName;

const TIMEOUT: Duration = Duration::from_secs(30);
/// Of two names that share the file, the later writer sees the earlier one.
const WRITE: &str = r#"root=${GRID_RELEASE%/current}; umask 022; mkdir -p "$root" && echo "$2" >>"$root/$1" && cat "$root/$1""#;
const REMOVE: &str = r#"root=${GRID_RELEASE%/current}; rm -f "$root/$1""#;

impl Run<'_> {
    /// For each of `nodes` that answered: the names that share its root, including its own.
    fn names_of(
        &self,
        nodes: &BTreeSet<NodeName>,
        couriers: &Couriers,
    ) -> BTreeMap<NodeName, BTreeSet<NodeName>> {
        let (file, mut seen) = (
            format!(".names-{:016x}", rand::random::<u64>()),
            BTreeMap::<_, BTreeSet<_>>::new(),
        );
        for script in [WRITE, REMOVE] {
            let jobs = nodes.iter().filter_map(|node| {
                let request = ExecRequest::script(script, &["grid", &file, node.as_str()], TIMEOUT);
                Some((self.planner().target(node)?, request.ok()?, None))
            });
            // A machine that does not answer fails in its send.
            let _ = couriers.exec_each(jobs.collect(), false, &mut |node, event| {
                if let ExecEvent::Output { line, .. } = event
                    && let Some(other) = nodes.get(line.as_str())
                {
                    seen.entry(other.clone()).or_default().insert(node.clone());
                    seen.entry(node).or_default().insert(other.clone());
                }
            });
        }
        seen
    }

    /// Fences the second name of a machine, which a take-over would let through. `before` precedes its queries.
    pub(super) fn refuse_aliases(
        &mut self,
        before: &Fleet,
        couriers: Option<&Couriers>,
    ) -> Result<(), StoreError> {
        let (Some(couriers), mut by_token) = (couriers, BTreeMap::<_, BTreeSet<_>>::new()) else {
            return Ok(());
        };
        for node in self
            .mesh
            .nodes
            .keys()
            .filter(|node| self.planner().is_reachable(node))
        {
            let token = self.state.fleet.get(node).and_then(|machine| machine.token);
            if token.is_some() || self.options.takes_over(node) {
                by_token
                    .entry(token.map(|token| token.to_string()))
                    .or_default()
                    .insert(node.clone());
            }
        }
        let suspects = by_token
            .into_values()
            .filter(|nodes| nodes.len() > 1)
            .flatten();
        for (node, names) in self.names_of(&suspects.collect(), couriers) {
            let held = self
                .state
                .fleet
                .get(&node)
                .and_then(|machine| machine.token);
            let had_token = |name: &NodeName| {
                held.zip(before.get(name))
                    .is_some_and(|(held, machine)| machine.took(&held))
            };
            if let Some(owner) = names
                .iter()
                .min_by_key(|name| !had_token(name))
                .filter(|owner| **owner != node)
            {
                *self.machine(&node) = before.get(&node).cloned().unwrap_or_default();
                self.fail(
                    &node,
                    Problem::Fenced {
                        held,
                        whose: FenceOwner::OtherMachine(owner.clone()),
                        log: Vec::new(),
                    },
                );
            }
        }
        self.record_all()
    }

    /// Finds the fenced machines that have another machine's token on a disk of their own.
    pub(super) fn identify_clones(
        &mut self,
        couriers: Option<&Couriers>,
    ) -> Result<(), StoreError> {
        for (node, problem) in self.progress.failed.clone() {
            let (
                Some(couriers),
                Problem::Fenced {
                    held,
                    whose: FenceOwner::OtherMachine(other),
                    log,
                },
            ) = (couriers, problem)
            else {
                continue;
            };
            // A release at a former location is a leftover.
            let mut former = self
                .state
                .fleet
                .get(&other)
                .into_iter()
                .flat_map(|machine| &machine.former);
            let is_leftover = held.is_some_and(|held| former.any(|former| former.took(&held)));
            if self.options.takes_over(&node)
                || is_leftover
                || !self.mesh.nodes.contains_key(&other)
            {
                continue;
            }
            let names = self.names_of(&BTreeSet::from([node.clone(), other.clone()]), couriers);
            if names.len() == 2 && names.values().all(|names| names.len() == 1) {
                self.note(format!(
                    "{node} is a clone of the disk of {other}, and a machine of its own"
                ));
                let mut records = self.state.deployments.data.clone();
                records.clones.insert(node.clone());
                self.set_data(records);
                self.commit(Vec::new())?;
                let problem = self.fenced(&node, held, log);
                self.progress.failed.insert(node, problem);
            }
        }
        Ok(())
    }
}
