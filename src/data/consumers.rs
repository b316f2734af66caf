//! Stops the consumers of a Redis server during a transfer. A worker that only lost its account could neither finish
//! the jobs that it has taken, nor return them to the queue.
//!
//! A move of a database also stops the consumers with background work, which it restarts anyway.
//!
//! Other consumers keep running. Their processes may exit while they are shut out, so their count of
//! failures starts again afterwards.

use jiff::Timestamp;
use jiff::tz::Offset;

use super::action::{Action, Call};
use super::control::DataControl;
use super::transfer::Ledger;
use super::{DataError, Result};
use crate::state::data::{Consumer, Part, Place};
use crate::state::sent::Fleet;
use crate::types::{FindingKind, ServiceName, Severity, is_loopback};

/// The instances whose binding leads to `provider` at `place`.
pub(super) fn bound_to(fleet: &Fleet, provider: &ServiceName, place: &Place) -> Vec<Consumer> {
    let Some(server) = &place.server else {
        return Vec::new();
    };
    let mut consumers = Vec::new();
    for (node, machine) in fleet {
        // After a change of `address`, the source of a move is a former location.
        let former = machine.former.iter().flat_map(|former| &former.sent);
        let former = former.filter(|sent| sent.at.address == place.address);
        for sent in former.chain(&machine.sent) {
            let can_connect = !is_loopback(&server.host) || sent.at.address == place.address;
            let Some(root) = sent.at.root.as_ref().filter(|_| can_connect) else {
                continue;
            };
            let services = sent.manifest.services.iter();
            let bound = services.filter(|(name, held)| held.is_told(name, provider, server));
            consumers.extend(bound.map(|(name, _)| Consumer {
                service: name.clone(),
                place: Place {
                    node: node.clone(),
                    address: sent.at.address.clone(),
                    root: root.clone(),
                    server: None,
                    former_name: None,
                },
            }));
        }
    }
    consumers
}

fn stops_all_consumers(part: &Part) -> bool {
    part.items.iter().any(|item| item.traits().stops_consumers)
}

impl DataControl<'_> {
    /// A dead machine must not block a restore. Its consumers still lose their accounts.
    pub(super) fn stop_consumers(&self, part: &Part, tag: &str) -> Result<()> {
        let must_stop = |consumer: &&Consumer| {
            stops_all_consumers(part) || (!part.is_target && self.has_background_work(consumer))
        };
        for consumer in part.consumers.iter().filter(must_stop) {
            let cause = match self.control_consumer(Action::StopConsumer, consumer, tag) {
                Ok(true) => continue,
                Ok(false) => "grid runs no commands there now".to_owned(),
                Err(DataError::Action { source, .. })
                    if matches!(*source, DataError::Connection(_)) =>
                {
                    source.to_string()
                }
                Err(error) => return Err(error),
            };
            let (name, node) = (&consumer.service, &consumer.place.node);
            let text =
                format!("{name} was not stopped on {node}, so its running jobs may fail: {cause}");
            (self.note)(FindingKind::Process.warning(text).of(name).on(node));
        }
        Ok(())
    }

    fn has_background_work(&self, consumer: &Consumer) -> bool {
        let extensions = self.sources.extensions();
        let application = &extensions.service(&consumer.service).application;
        let web = application
            .web
            .as_ref()
            .and_then(|web| web.process.as_ref());
        application.run.keys().any(|name| Some(name) != web)
    }

    pub(super) fn start_consumers(&self, ledger: &mut Ledger<'_>, part: &Part, tag: &str) {
        if !stops_all_consumers(part) {
            self.reset_failures(part, tag);
        }
        // An edit may have removed the worker since the stop. The machine ignores a consumer that was not stopped.
        let extensions = self.sources.extensions();
        let may_be_stopped = |consumer: &&Consumer| {
            let processes = &extensions.service(&consumer.service).application.run;
            stops_all_consumers(part) || (!part.is_target && !processes.is_empty())
        };
        for consumer in part.consumers.iter().filter(may_be_stopped) {
            if let Err(error) = self.control_consumer(Action::StartConsumer, consumer, tag) {
                self.report(Severity::Note, error);
                ledger
                    .unfinished
                    .push((consumer.service.clone(), consumer.place.clone()));
            }
        }
    }

    /// An error is only a warning, since old failures expire by themselves.
    fn reset_failures(&self, part: &Part, tag: &str) {
        let extensions = self.sources.extensions();
        for consumer in &part.consumers {
            let application = &extensions.service(&consumer.service).application;
            let has_processes = !application.run.is_empty() || !application.units.is_empty();
            if has_processes
                && let Err(error) = self.control_consumer(Action::ResetFailures, consumer, tag)
            {
                self.report(Severity::Warning, error);
            }
        }
    }

    /// Returns false for a machine that grid must leave alone.
    fn control_consumer(&self, action: Action, consumer: &Consumer, tag: &str) -> Result<bool> {
        let today = Offset::UTC.to_datetime(Timestamp::now()).date();
        let node = self.mesh.nodes.get(&consumer.place.node);
        if !node.is_some_and(|node| node.is_observed() && node.hold_in_force(today).is_none()) {
            return Ok(false);
        }
        let call = Call {
            consumer: Some(&consumer.service),
            ..Call::new(action, &consumer.place, &[]).in_transfer(tag)
        };
        self.ask(call).map(|_| true)
    }
}
