//! Composes the sends of a round's next batch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::compose::rules::provider_departure::continuing_providers;
use crate::compose::rules::services::Wait;
use crate::compose::{Composition, World};
use crate::delivery::{StepKind, failure};
use crate::push::batch::tasks::Tasks;
use crate::push::batch::{Batch, Deferral, Omission, Send};
use crate::push::failures::Problem;
use crate::push::planner::Planner;
use crate::push::step::{Steps, boxed};
use crate::push::survey::{Reason, evaluate};
use crate::types::{NodeName, ServiceName};

impl Planner<'_> {
    pub(super) fn next_batch(&self, pending: &BTreeSet<NodeName>) -> Steps {
        let mut batch = Batch {
            deferred: self.postponed(pending, self.progress.round.awaited()),
            awaited: self.progress.round.awaited().clone(),
            ..Batch::default()
        };
        let world = self.world();
        let nodes = pending
            .iter()
            .filter(|node| !batch.deferred.contains_key(*node) && self.takes_send(node));
        for node in nodes.collect::<Vec<_>>() {
            self.add_send(world, node, &mut batch);
        }
        for mut send in std::mem::take(&mut batch.sends) {
            // `--max-failures` must not leave the neighbours of a failed service on closed accounts.
            send.is_awaited = self.provides_any(send.node(), &batch.awaited)
                || (self.has_failed(send.node()) && send.closes_account());
            if self.gate.admits(send.is_awaited) {
                batch.sends.push(send)
            } else {
                batch.omitted.push((send.node().clone(), Omission::Skipped))
            }
        }
        let mut gates = self.gates();
        gates.retain(|gate| self.defer_wave(&gate.service, &mut batch));
        if let Some(trials) = self.trials_before(world, &batch.sends, || self.next_targets().0) {
            return boxed([trials]);
        }
        match gates.pop().filter(|_| batch.sends.is_empty()) {
            Some(gate) => boxed([gate]),
            None => self.batch_steps(batch),
        }
    }

    /// Completes `batch`. Returns the steps that must come first, and then the batch if it is ready.
    pub fn batch_steps(&self, mut batch: Batch) -> Steps {
        batch.round = self.progress.round.number();
        for send in &mut batch.sends {
            if !batch.deferred.contains_key(send.node()) {
                send.soaks = self.soaks_after(send);
            }
        }
        let retry = self.unreturned_machines();
        if let Some(query) = self.arrange_drains(&mut batch) {
            let mut steps = boxed(retry);
            steps.push(Box::new(query));
            return steps;
        }
        if !batch.is_verification {
            batch.early_builds = self.early_builds(&batch);
            batch.upcoming = self.upcoming_targets(&batch);
        }
        let mut steps = boxed(retry.filter(|_| !batch.sends.is_empty()));
        steps.extend(self.data_steps_before(&batch));
        steps.push(Box::new(batch));
        steps
    }

    /// Defers the sends in the open wave of `name`, and returns whether there were any. A machine that closes an account
    /// cannot wait, so it goes without the wave's change.
    fn defer_wave(&self, name: &ServiceName, batch: &mut Batch) -> bool {
        let schedule = self.state.schedule();
        let wave: Vec<_> = batch
            .sends
            .extract_if(.., |send| schedule.has_wave(name, send.node()))
            .collect();
        for send in &wave {
            batch
                .deferred
                .insert(send.node().clone(), Deferral::AfterHealthTest(name.clone()));
            if send.closes_account()
                && !self.progress.sent.contains(send.node())
                && self
                    .state
                    .fleet
                    .get(send.node())
                    .is_some_and(|machine| machine.holds_composed(name).is_some())
            {
                let closed = schedule.without_waves();
                self.add_send(
                    &self.state.world(self.mesh).with_schedule(&closed),
                    send.node(),
                    batch,
                );
            }
        }
        !wave.is_empty()
    }

    /// Composes `node`, and adds its send to `batch` if it needs one.
    pub fn add_send(&self, world: &World<'_>, node: &NodeName, batch: &mut Batch) {
        if !self.mesh.nodes.contains_key(node) {
            return;
        }
        let evaluation = evaluate(self.composer, world, node);
        let needs_send = batch.is_verification || evaluation.is_behind();
        let composition = match evaluation.composition {
            Ok(composition) => composition,
            Err(error) => {
                return batch.omitted.push((
                    node.clone(),
                    Omission::Fails(Problem::Uncomposable(Box::new(error))),
                ));
            }
        };
        batch.awaited.extend(awaited_by(&composition.outline.waits));
        if !needs_send {
            let waits = Some(composition.outline.waits).filter(|waits| !waits.is_empty());
            return batch
                .omitted
                .extend(waits.map(|waits| (node.clone(), Omission::Waits(waits))));
        }
        self.add_composed(world, composition, evaluation.reasons, batch);
    }

    pub fn add_composed(
        &self,
        world: &World<'_>,
        composition: Composition,
        reasons: Vec<Reason>,
        batch: &mut Batch,
    ) {
        let Composition {
            mut bundle,
            outline,
        } = composition;
        let node = &bundle.manifest.node.clone();
        let Some(target) = self.inputs.target(node) else {
            return;
        };
        if self.options.takes_over(node) {
            bundle.goes_on = continuing_providers(world, node, true);
        }
        self.allow_setting_aside(world, &mut bundle.manifest);
        // A dry run does not settle, so the recorded release may be at a previous location.
        let sent = world
            .machine(node)
            .sent
            .as_ref()
            .filter(|sent| sent.at.is_at(&target.node));
        let send = Send {
            base: sent.map(|sent| Arc::clone(&sent.manifest)),
            target,
            bundle,
            is_awaited: false,
            reasons,
            waits: outline.waits,
            revoked: outline.revoked,
            tasks: Tasks::default(),
            soaks: Vec::new(),
            images: BTreeMap::new(),
            conditional: Vec::new(),
        };
        match self
            .check_migrations(&send)
            .and_then(|()| self.images_of(&send))
        {
            Ok(images) => batch.sends.push(Send { images, ..send }),
            Err((service, cause)) => {
                let mut refusal = failure(StepKind::Source, &cause);
                if self.is_image_error(&service, &cause) {
                    refusal = refusal.of_image();
                }
                refusal.service = Some(service);
                let problem = Problem::Refused(refusal);
                batch.omitted.push((node.clone(), Omission::Fails(problem)));
            }
        }
    }

    fn check_migrations(&self, send: &Send) -> Result<(), (ServiceName, String)> {
        let mut names = send.bundle.manifest.migrations().keys();
        match names.find_map(|name| Some((name, self.progress.data.migration_obstacle(name)?))) {
            Some((name, cause)) => Err((name.clone(), cause.clone())),
            None => Ok(()),
        }
    }
}

/// The providers that a machine's services wait for.
pub(super) fn awaited_by(waits: &BTreeMap<ServiceName, Wait>) -> impl Iterator<Item = ServiceName> {
    let providers = waits.values().filter_map(|wait| match wait {
        Wait::Grant(providers) => Some(providers),
        Wait::Removal(_) => None,
    });
    providers.flatten().cloned()
}
