//! Decides which failed machines get a further send.

use super::steps::Isolate;
use crate::compose::is_uncertain;
use crate::compose::rules::closed_accounts::has_closed_account;
use crate::compose::schedule::{Restriction, Schedule};
use crate::mesh::firewall::FIREWALL_SERVICE;
use crate::mesh::{is_generated_service, is_unattended_service};
use crate::push::diff::Difference;
use crate::push::planner::Planner;
use crate::push::survey::Reason;
use crate::types::{NodeName, ServiceName};

impl Planner<'_> {
    pub fn isolate_failed_services(&self) -> Option<Isolate> {
        let due = &self.progress.isolation.due;
        (!due.is_empty()).then(|| Isolate(due.keys().cloned().collect()))
    }

    /// Whether a send could do without the change of `service`. A first release, a take-over and a move are
    /// indivisible, and no service may do without the tunnel.
    pub fn can_isolate(&self, node: &NodeName, service: &ServiceName) -> bool {
        let Some(machine) = self.state.fleet.get(node) else {
            return false;
        };
        let is_declarable = !is_generated_service(service)
            && (self.is_assigned(service, node) || machine.holds(service).is_some());
        machine
            .sent
            .as_ref()
            .is_some_and(|sent| !sent.is_foreign && !sent.is_hearsay)
            && (service.as_str() == FIREWALL_SERVICE
                || is_unattended_service(service)
                || is_declarable)
            && self.state.schedule().restriction(service, node) != Some(&Restriction::Frozen)
            && !self.options.takes_over(node)
            && !self.state.schedule().moves_data
    }

    /// Whether `node` has not failed, or has a change left that does not depend on its failed services.
    pub fn takes_send(&self, node: &NodeName) -> bool {
        let isolation = self.progress.isolation.machines.get(node);
        !self.has_failed(node)
            || (isolation.is_some_and(|isolation| isolation.continues)
                && !is_uncertain(self.mesh, &self.state.fleet, node)
                && self.has_unsent_change(node))
    }

    /// A grant list that has outlasted a rollback is in force already, and that of a dead provider would fail again.
    pub(super) fn has_unsent_change(&self, node: &NodeName) -> bool {
        let isolation = self.progress.isolation.machines.get(node);
        let is_deliverable = |difference: &Difference| match difference {
            Difference::Stayed { .. } => false,
            Difference::Grants { provider, .. } => {
                isolation.is_none_or(|isolation| !isolation.dead_providers.contains(provider))
            }
            _ => true,
        };
        let survey = self.state.survey(self.mesh, self.composer);
        let mut reasons = survey
            .get(node)
            .into_iter()
            .flat_map(|summary| &summary.reasons);
        reasons.any(|reason| match reason {
            Reason::Differs(all) => all.iter().any(is_deliverable),
            _ => true,
        })
    }

    /// Whether a further send to `node` may replace a closed account.
    pub fn has_locked_out_neighbour(&self, node: &NodeName) -> bool {
        let machine = self.state.fleet.get(node).into_iter();
        machine
            .flat_map(|machine| machine.services())
            .any(|(name, held)| {
                self.progress.isolation.may_change(node, name)
                    && has_closed_account(self.world(), name, held)
            })
    }

    /// Whether a send after the failure of `node` had the service without a restriction.
    pub fn is_delivered_neighbour(&self, node: &NodeName, service: &ServiceName) -> bool {
        let isolation = self.progress.isolation.machines.get(node);
        isolation.is_some_and(|isolation| {
            isolation.has_sent && !isolation.services.contains_key(service)
        })
    }

    /// New consumers wait for the files that admit them, also if a frozen provider cannot get those.
    pub fn with_thawed_providers(&self, schedule: &Schedule) -> Schedule {
        let mut thawed = schedule.clone();
        for services in thawed.restrictions.values_mut() {
            services.retain(|name, restriction| {
                let declared = self.mesh.services.get(name);
                *restriction != Restriction::Frozen
                    || declared.is_none_or(|service| service.provides.is_none())
            });
        }
        thawed
    }
}
