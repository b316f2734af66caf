//! Prepares a handover. Its sends change no release, so they record no attempt, and a failure leaves the machine certain.

use std::collections::BTreeMap;

use crate::compose::rules::data::{awaits_database, missing};
use crate::delivery::{Failure, Outcome, SendRequest};
use crate::push::PushError;
use crate::push::batch::{Batch, Omission};
use crate::push::failures::{Failures, Problem};
use crate::push::images::execution::deliver_images;
use crate::push::run::Run;
use crate::state::steps::BUILD;
use crate::types::{NodeName, ServiceName};

impl Run<'_> {
    pub fn stand_by(&mut self, mut batch: Batch) -> Result<Failures, PushError> {
        let mut failures = deliver_images(self.inputs, &mut self.state, &mut batch.sends)?;
        for (node, omission) in batch.omitted {
            if let Omission::Fails(problem) = omission {
                failures.push((node, problem));
            }
        }
        self.state.load_kept_contents(&mut batch.sends)?;
        let mut requests = Vec::new();
        for send in batch.sends {
            let names = send.bundle.manifest.services.keys();
            let prepared = self.progress.handover.prepared.edit(&mut self.state);
            prepared.extend(names.map(|name| (send.node().clone(), name.clone())));
            if send.target.node.is_observed() && self.inputs.remote.machines.can_stand_by() {
                let names: Vec<_> = send
                    .bundle
                    .manifest
                    .services
                    .keys()
                    .map(ServiceName::as_str)
                    .collect();
                self.inputs
                    .remark(format!("preparing {} on {}", names.join(", "), send.node()));
                requests.push(self.standby_request(send));
            }
        }
        if !requests.is_empty() {
            self.state.store_push_number()?;
            self.state.before_contact()?;
        }
        for (node, outcome) in self.send_standby(requests) {
            failures.extend(
                self.standby_problem(&node, outcome)
                    .map(|problem| (node, problem)),
            );
        }

        Ok(failures)
    }

    /// A reinstalled machine can be prepared too. Its next regular send records the loss of its release.
    fn send_standby(&self, mut requests: Vec<SendRequest>) -> BTreeMap<NodeName, Outcome> {
        let machines = &self.inputs.remote.machines;
        let mut outcomes = machines.stand_by(requests.clone());
        requests.retain(|request| {
            matches!(
                outcomes.get(&request.target.node.name),
                Some(Outcome::Fenced { held: None, .. })
            )
        });
        for request in &mut requests {
            (request.replaces, request.base) = (Vec::new(), None);
        }
        outcomes.append(&mut machines.stand_by(requests));
        outcomes
    }

    /// The new server of a database gets the account only with the data, so that nothing writes to an empty copy.
    fn missing_account_hint(&self, failure: &Failure) -> Option<String> {
        let is_build = failure.exact_step() == Some(BUILD.name);
        let name = failure.service.as_ref().filter(|_| is_build)?;
        let world = self.state.world(self.inputs.mesh);
        let service = world.mesh.services.get(name)?;
        let mut providers = service.consumes.keys();
        let provider = providers.find(|provider| awaits_database(&world, provider, service))?;
        // A new address takes all the services of its machine along.
        let is_readdressed = missing(&world, provider, |_| true)
            .iter()
            .any(|(copy, place)| copy.place.node == place.node);
        let remedy = if is_readdressed {
            "put that command in `migrate`".to_owned()
        } else {
            format!(
                "move the database first: undo the changes to {name}, run `grid move {provider}`, and then make them again"
            )
        };
        Some(format!(
            "the build had no account on {provider}, whose data has yet to move; if the build logs in, {remedy}"
        ))
    }

    fn standby_problem(&self, node: &NodeName, outcome: Outcome) -> Option<Problem> {
        match outcome {
            Outcome::Applied(applied) => {
                applied
                    .notes
                    .iter()
                    .for_each(|note| self.inputs.remark(format!("{node}: {note}")));
                None
            }
            Outcome::NotReached(failure) | Outcome::Uncertain(failure) => {
                Some(Problem::NotReached(failure))
            }
            Outcome::Refused(failure) | Outcome::RolledBack { failure, .. } => {
                let hint = self.missing_account_hint(&failure).or(failure.hint.clone());
                Some(Problem::Refused(Failure { hint, ..failure }))
            }
            Outcome::Fenced { held, log } => Some(self.fenced(node, held, log)),
            // The push was interrupted, and starts nothing else.
            Outcome::KeptBack => None,
        }
    }
}
