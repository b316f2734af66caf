//! Stops the consumers of a Redis server during a transfer. A worker that only lost its account could neither finish
//! the jobs that it has taken, nor return them to the queue.
//!
//! A move of a database also stops the consumers with background work, which it restarts anyway. A restore
//! stops only that work, since a job would write results from the replaced data into the restored data.
//!
//! Other consumers keep running. Their processes may exit while they are shut out, so their count of
//! failures starts again afterwards.

use jiff::Timestamp;
use jiff::tz::Offset;

use super::action::{Action, Call};
use super::control::DataControl;
use super::transfer::Ledger;
use super::{DataError, Result, restore};
use crate::mesh::Mesh;
use crate::mesh::application::unit_prefix;
use crate::state::data::{Consumer, Part, Place};
use crate::state::manifest::ServiceManifest;
use crate::state::sent::Fleet;
use crate::state::steps::UNITS_FILE;
use crate::types::{FindingKind, ServiceName, Severity, is_loopback};

/// The instances whose binding leads to `provider` at `place`, and to `database` if one is given.
pub(super) fn bound_to(
    fleet: &Fleet,
    provider: &ServiceName,
    place: &Place,
    database: Option<&str>,
) -> Vec<Consumer> {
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
            let bound = services.filter(|(name, held)| {
                let binding = held.bindings.get(provider);
                let used = binding.and_then(|binding| binding.wants.database_of(name));
                held.is_told(name, provider, server) && (database.is_none() || used == database)
            });
            consumers.extend(bound.map(|(name, held)| Consumer {
                has_background_work: has_background_work(name, held),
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

fn has_background_work(name: &ServiceName, held: &ServiceManifest) -> bool {
    let installed = held.files.iter().flat_map(|file| &file.install);
    let processes = installed
        .map(|path| path.as_str())
        .filter(|path| path.contains("/grid.") && path.ends_with(".service"));
    // With `units`, a packaged daemon may serve the web service.
    let has_units = held
        .command_names(name.as_str())
        .any(|file| file == UNITS_FILE);
    let has_web_process = held.web_port(name).is_some() && !has_units;
    processes.count() > usize::from(has_web_process)
}

/// The unit of the web process of `name`.
pub(crate) fn web_unit(mesh: &Mesh, name: &ServiceName) -> Option<String> {
    let web = mesh.application(name).web.as_ref()?;
    let process = web.process.as_ref()?;
    Some(format!(
        "{}{process}.service",
        unit_prefix(&mesh.name, name)
    ))
}

/// The action with which the transfer of `command` stops `consumer`, unless that keeps running.
fn stop_action(command: &str, part: &Part, consumer: &Consumer) -> Option<Action> {
    if stops_all_consumers(part) || (!part.is_target && consumer.has_background_work) {
        return Some(Action::StopConsumer);
    }
    (command == restore::COMMAND && consumer.has_background_work).then_some(Action::StopWorkers)
}

fn stops_all_consumers(part: &Part) -> bool {
    part.items.iter().any(|item| item.traits().stops_consumers)
}

impl DataControl<'_> {
    /// A dead machine must not block a restore. Its consumers still lose their accounts.
    pub(super) fn stop_consumers(&self, command: &str, part: &Part, tag: &str) -> Result<()> {
        for consumer in &part.consumers {
            let Some(action) = stop_action(command, part, consumer) else {
                continue;
            };
            let cause = match self.control_consumer(action, consumer, tag) {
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

    pub(super) fn start_consumers(
        &self,
        ledger: &mut Ledger<'_>,
        command: &str,
        part: &Part,
        tag: &str,
    ) {
        if !stops_all_consumers(part) {
            self.reset_failures(part, tag);
        }
        for consumer in &part.consumers {
            if stop_action(command, part, consumer).is_some()
                && let Err(error) = self.control_consumer(Action::StartConsumer, consumer, tag)
            {
                self.report(Severity::Warning, &consumer.place, error);
                ledger
                    .unfinished
                    .push((consumer.service.clone(), consumer.place.clone()));
            }
        }
    }

    /// An error is only a warning, since old failures expire by themselves.
    fn reset_failures(&self, part: &Part, tag: &str) {
        for consumer in &part.consumers {
            let application = self.mesh.application(&consumer.service);
            let has_processes = !application.run.is_empty() || !application.units.is_empty();
            if has_processes
                && let Err(error) = self.control_consumer(Action::ResetFailures, consumer, tag)
            {
                self.report(Severity::Warning, &consumer.place, error);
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
