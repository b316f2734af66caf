//! Answers a push's sends and actions as the scripts do. The database behaves like PostgreSQL's.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use super::trace;
use super::world::{Connection, FILES, Rows, World, files_of, host_at, server_of};
use crate::data::DataError;
use crate::data::action::{Action, Call, CopyRole, DataMachines, InputQueue, Request};
use crate::delivery::exec::InputEvent;
use crate::delivery::invocation::ScriptExit;
use crate::delivery::traffic::balancer::BalancerAction;
use crate::delivery::traffic::{Machines, Operation, Results, ScriptError};
use crate::delivery::{
    Answer, Applied, DeliveryEvent, Dispatch, FailedStep, Outcome, Progress, QueryRequest,
    RemoteState, Secrets, SendHook, SendRequest, StepKind, Target, failure,
};
use crate::image::{Delivered, Delivery, ImageError, Images, Lookup, Resolution};
use crate::kinds::Owner;
use crate::login::{Login, LoginErrorKind, LoginResult};
use crate::mesh::Node;
use crate::state::images::{ImageRecord, marked};
use crate::state::manifest::ServiceManifest;
use crate::state::persist;
use crate::types::sync::MutexExt as _;
use crate::types::{Digest, NodeName, ServiceName};

type OnEvent<'a> = &'a mut dyn FnMut(&NodeName, DeliveryEvent);

#[derive(Debug, Clone, Default)]
pub struct Network(Arc<Mutex<World>>);

impl Network {
    pub fn world(&self) -> MutexGuard<'_, World> {
        self.0.locked()
    }

    /// Runs `action` if `node` can be reached.
    fn on<T>(&self, node: &str, action: impl FnOnce(&mut World) -> T) -> Result<T, ScriptError> {
        let world = &mut *self.world();
        let connection = world.connect(node);
        let answer = (connection != Connection::Down).then(|| action(world));
        answer
            .filter(|_| connection == Connection::Up)
            .ok_or_else(|| {
                trace(format_args!("    {node}: {connection:?}"));
                ScriptError {
                    cause: "no answer".to_owned(),
                    has_started: connection == Connection::Breaks,
                }
            })
    }
}

/// The refusal of a machine on which a new application fails to build.
fn build(world: &mut World, request: &SendRequest) -> Option<Outcome> {
    let node = host_at(request.target.node.host());
    let mut consumers = request
        .bundle
        .manifest
        .services
        .iter()
        .filter(|(_, service)| !service.bindings.is_empty());
    let fails = world.broken_builder.as_deref() == Some(node)
        && consumers.any(|(name, _)| !world.machine(node).holds(name.as_str()));
    world.seen.extend(fails.then_some("a build fails"));
    fails.then(|| Outcome::Refused(failure(StepKind::Test, "the build failed")))
}

/// Installed files are outside the service's directory, so their removal builds nothing. The bed `php-moves` checks that.
fn uninstalled(service: &ServiceManifest) -> ServiceManifest {
    let files = service.files.iter().filter(|file| file.install.is_none());
    ServiceManifest {
        files: files.cloned().collect(),
        ..service.clone()
    }
}

/// The first service whose `build` would run, and find its account closed.
fn locked_out_build(world: &mut World, request: &SendRequest) -> Option<ServiceName> {
    let held = world
        .machine(host_at(request.target.node.host()))
        .release
        .clone();
    for (name, service) in &request.bundle.manifest.services {
        let old = held.as_ref().and_then(|held| held.services.get(name));
        let is_changed = old.is_none_or(|old| old != service && uninstalled(old) != *service);
        let Some(bound) = service
            .bindings
            .get("db")
            .filter(|_| is_changed && service.command(name, "build").is_some())
        else {
            continue;
        };
        world.seen.insert("a build logs in");
        let server = server_of(&world.machines, name, service);
        let mut grants = world.machine(&server).grants();
        if !grants.any(|grant| grant.consumer == *name && grant.generation == bound.generation) {
            return Some(name.clone());
        }
    }
    None
}

fn stand_by(world: &mut World, request: &SendRequest) -> Option<Outcome> {
    let node = host_at(request.target.node.host());
    match locked_out_build(world, request) {
        Some(name) if world.builds_need_account && !world.machine(node).holds(name.as_str()) => {
            let mut failed = failure(StepKind::Test, "authentication failed");
            failed.step = FailedStep::named("build");
            failed.service = Some(name);
            Some(Outcome::Refused(failed))
        }
        _ => build(world, request),
    }
}

fn receive(world: &mut World, request: &SendRequest) -> Outcome {
    let (node, release) = (
        host_at(request.target.node.host()),
        &request.bundle.manifest,
    );
    assert!(
        world.dump_polls == 0 || release.migrations().is_empty(),
        "a migration runs during a dump"
    );
    assert_eq!(
        locked_out_build(world, request),
        None,
        "a build on {node} has no account"
    );
    if let Some(refusal) = build(world, request) {
        return refusal;
    }
    let machine = world.machine(node);
    if machine.token != request.replaces.first().copied() {
        trace(format_args!("  {node} has another token"));
        return Outcome::Fenced {
            held: machine.token,
            log: Vec::new(),
        };
    }
    world.check_tunnel(node, release);
    super::edits::check_release(world, node, release);
    let machine = world.machine(node);
    let is_verification = machine.token.replace(request.token) == Some(request.token);
    let old = machine.release.replace(Arc::clone(release));
    let mut applied = Applied::default();
    for (name, service) in &release.services {
        if let Some(id) = marked(name, service) {
            assert!(
                machine.images.contains(&id.parse().unwrap()),
                "{node} lacks its image"
            );
        }
        if service.command(name, persist::FILE).is_some() {
            machine
                .storage(&files_of(name.as_str()))
                .live
                .get_or_insert_default();
        }
        let is_changed = old.as_ref().and_then(|old| old.services.get(name)) != Some(service);
        applied.applied.extend(is_changed.then(|| name.clone()));
        if name.as_str() == "db" && (is_changed || is_verification) {
            machine.has_server = true;
            machine.load_accounts();
        }
    }
    machine
        .paused
        .retain(|name| release.services.contains_key(name.as_str()));
    machine.has_certificate &= machine.holds("app-web");
    let before: BTreeSet<_> = old
        .iter()
        .flat_map(|old| old.services.keys())
        .map(ToString::to_string)
        .collect();
    let after: BTreeSet<_> = release.services.keys().map(ToString::to_string).collect();
    trace(format_args!(
        "  {node} has {after:?} and {} grants, applied {:?}",
        machine.grants().count(),
        applied.applied
    ));
    if !is_verification {
        world
            .sends
            .push((node.to_owned(), &after - &before, &before - &after));
    }
    if let Some(site) = &mut world.site {
        site.receive(node, &request.bundle);
    }
    world.write();
    Outcome::Applied(applied)
}

impl Dispatch for Network {
    fn send(&mut self, requests: Vec<SendRequest>, on_event: OnEvent<'_>) {
        for request in requests {
            let node = &request.target.node.name;
            let outcome = match self.on(host_at(request.target.node.host()), |world| {
                receive(world, &request)
            }) {
                Ok(outcome) => outcome,
                Err(error) if error.has_started => {
                    Outcome::Uncertain(failure(StepKind::Receipt, error.cause))
                }
                Err(error) => Outcome::NotReached(failure(StepKind::Connect, error.cause)),
            };
            let provider: ServiceName = "db".parse().unwrap();
            if matches!(&outcome, Outcome::Applied(applied) if applied.applied.contains(&provider))
            {
                on_event(
                    node,
                    DeliveryEvent::Progress(Progress::Step {
                        step: "load".to_owned(),
                        service: Some(provider),
                    }),
                );
            }
            on_event(node, DeliveryEvent::Settled(outcome));
        }
    }

    fn ask(&mut self, queries: Vec<QueryRequest>, on_event: OnEvent<'_>) {
        for query in queries {
            let node = &query.target.node.name;
            let answer = self.on(host_at(query.target.node.host()), |world| {
                let machine = world.machine(host_at(query.target.node.host()));
                Answer::Holds(RemoteState {
                    token: machine.token,
                    manifest: machine.release.clone(),
                    ..RemoteState::default()
                })
            });
            let answer = answer
                .unwrap_or_else(|error| Answer::Unknown(failure(StepKind::Connect, error.cause)));
            on_event(node, DeliveryEvent::Answered(answer));
        }
    }
}

impl Machines for Network {
    /// traffic.rs simulates drains.
    fn send(
        &self,
        dispatch: &mut dyn Dispatch,
        requests: Vec<SendRequest>,
        _: Option<Arc<dyn SendHook>>,
        on_event: OnEvent<'_>,
    ) {
        dispatch.send(requests, on_event);
    }

    fn run(&self, operation: Operation<'_>, targets: &[Target], _: &Secrets) -> Results<String> {
        let answer = |world: &mut World, node: &Node| match operation {
            Operation::MachineHealth(test)
                if test.machines[&node.name].1.contains_key("app-web") =>
            {
                let is_issued = test.orders_certificates && !world.refuses_certificates;
                let machine = world.machine(host_at(node.host()));
                machine.has_certificate |= is_issued;
                if machine.has_certificate {
                    "end".to_owned()
                } else {
                    "unhealthy app-web no certificate\nend".to_owned()
                }
            }
            Operation::Member(BalancerAction::Hold, _) => {
                world.seen.insert("a move holds requests");
                "idle".to_owned()
            }
            Operation::Tunnel(action) => world.operate_tunnel(action, &node.name),
            Operation::Backend(..) => "up m0\nup m1\nup m2".to_owned(),
            _ => operation.assumed_output(),
        };
        let nodes = targets.iter().map(|target| &*target.node);
        nodes
            .map(|node| {
                (
                    node.name.clone(),
                    self.on(host_at(node.host()), |world| answer(world, node)),
                )
            })
            .collect()
    }

    fn log_in(&self, sessions: Vec<(Target, Vec<Login>)>) -> BTreeMap<NodeName, Vec<LoginResult>> {
        let session = |(target, logins): (Target, Vec<Login>)| {
            let node = &target.node.name;
            let attempt = |_| {
                let refusal = self.on(host_at(target.node.host()), |world| {
                    world.logins.push(node.to_string());
                    world.refusals.pop_front()
                });
                let refusal = refusal.unwrap_or(Some(LoginErrorKind::Untested));
                refusal.map_or(Ok(()), |kind| Err(kind.with("simulated")))
            };
            (node.clone(), logins.iter().map(attempt).collect())
        };
        sessions.into_iter().map(session).collect()
    }

    fn can_stand_by(&self) -> bool {
        true
    }

    fn stand_by(&self, requests: Vec<SendRequest>) -> BTreeMap<NodeName, Outcome> {
        let outcome = |request: &SendRequest| match self
            .on(host_at(request.target.node.host()), |world| {
                stand_by(world, request)
            }) {
            Ok(refusal) => refusal.unwrap_or(Outcome::Applied(Applied::default())),
            Err(error) => Outcome::NotReached(failure(StepKind::Connect, error.cause)),
        };
        requests
            .iter()
            .map(|request| (request.target.node.name.clone(), outcome(request)))
            .collect()
    }

    fn sleep(&self, _: Duration) {}
}

impl Images for Network {
    fn resolve(&self, lookup: &Lookup<'_>) -> Result<Resolution, ImageError> {
        let world = self.world();
        match Digest::of(&[world.image]) {
            id if lookup.known == Some(id) => Ok(Resolution::Unchanged),
            _ if world.fails_export => Err(ImageError::io("save the image")(io::Error::other(
                "no space left",
            ))),
            id => Ok(Resolution::New(ImageRecord {
                key: lookup.key,
                id,
                volumes: Vec::new(),
                is_rebuilt: false,
                has_user: false,
                gaps: None,
                created: None,
            })),
        }
    }

    /// Deliveries run in parallel, so they count no step: a history must be repeatable.
    fn deliver(&self, delivery: &Delivery<'_>) -> Delivered {
        let (world, node) = (&mut *self.world(), host_at(delivery.target.node.host()));
        let connection = world.connect(node);
        world.steps -= 1;
        if connection == Connection::Down {
            return Err(ScriptError {
                cause: "no answer".to_owned(),
                has_started: false,
            });
        }
        world.seen.insert("an image is loaded");
        Ok(world.machine(node).images.insert(delivery.id).then_some(1))
    }
}

/// The rows of a complete dump.
fn read_dump(input: InputQueue) -> Result<Rows, DataError> {
    let mut text = String::new();
    for event in input {
        match event {
            InputEvent::Data(bytes) => text += str::from_utf8(&bytes).unwrap(),
            _ => return Ok(serde_json::from_str(text.lines().last().unwrap()).unwrap()),
        }
    }
    Err(DataError::Io(io::Error::other("the input is incomplete")))
}

impl DataMachines for Network {
    fn run_action(
        &self,
        request: Request<'_>,
        input: Option<InputQueue>,
        output: &mut dyn Write,
    ) -> Result<ScriptExit, DataError> {
        let (call, dump) = (request.call, input.map(read_dump).transpose()?);
        let mark = Owner {
            mesh: &request.mesh.name,
            provider: &request.service.name,
        }
        .mark();
        let answer = self.on(host_at(&call.place.address), |world| {
            let holder = call.place.holder(&request.service.name).as_str();
            let files = files_of(holder);
            pause(world, call, holder);
            let machine = world.machine(host_at(&call.place.address));
            if call.action == Action::StampMigration {
                machine.stamp = call.tag.to_owned();
            }
            if call.action == Action::Stamp {
                return Ok(vec![call.tag.to_owned()]);
            }
            if call.items.is_empty() {
                let token = machine.token.map(|token| format!("token {token}"));
                let mut lines = vec![machine.stamp.clone()];
                lines.extend(
                    (call.action == Action::Reach).then(|| token.unwrap_or("bare".to_owned())),
                );
                return Ok(lines);
            }
            let datasets = call
                .items
                .iter()
                .map(|item| item.database().unwrap_or(&files));
            let answer: Result<Vec<_>, _> = datasets
                .map(|dataset| act(world, call, dataset, &mark, dump.clone()))
                .collect();
            if answer.is_ok()
                && call.place.server.is_some()
                && call.copy == CopyRole::Live
                && matches!(call.action, Action::Undo | Action::Finish)
            {
                world.machine(host_at(&call.place.address)).load_accounts();
            }
            trace(format_args!(
                "  {:?} of {} on {}: {answer:?}",
                call.action, request.service.name, call.place.node
            ));
            world.write();
            answer
        });
        match answer.map_err(DataError::Connection)? {
            Ok(lines) => writeln!(output, "{}", lines.join("\n"))
                .map(|()| ScriptExit::default())
                .map_err(DataError::Io),
            Err(cause) => Ok(ScriptExit {
                code: 1,
                text: cause.to_owned(),
            }),
        }
    }
}

/// Stops or resumes the service that has the files of `call`.
fn pause(world: &mut World, call: Call<'_>, service: &str) {
    if let Some(site) = &mut world.site {
        site.may_be_down |= call.action == Action::Shut;
    }
    let machine = world.machine(host_at(&call.place.address));
    match call.action {
        _ if call.place.server.is_some() => {}
        Action::Shut if machine.holds(service) => _ = machine.paused.insert(service.to_owned()),
        Action::Undo | Action::Finish if call.copy == CopyRole::Live => {
            _ = machine.paused.remove(service)
        }
        _ => {}
    }
}

fn act(
    world: &mut World,
    call: Call<'_>,
    dataset: &str,
    mark: &str,
    dump: Option<Rows>,
) -> Result<String, &'static str> {
    let (node, is_files) = (host_at(&call.place.address), call.place.server.is_none());
    let machine = world.machine(node);
    if call.action == Action::Reach {
        return Ok(if machine.token.is_none() { "bare" } else { "" }.to_owned());
    }
    if !is_files && !machine.has_server {
        return Err("no server");
    }
    let storage = machine.storage(dataset);
    let selected = match call.copy {
        CopyRole::New => storage.incoming.as_ref(),
        CopyRole::Old if !is_files => storage.closed.get(call.tag),
        _ => storage.live.as_ref(),
    };
    match call.action {
        Action::Inspect => {
            let number = if is_files {
                selected.map(|_| 0)
            } else {
                storage.number
            };
            let number = number.map_or("-".to_owned(), |number| number.to_string());
            let owner = if selected.is_some() && !is_files {
                mark
            } else {
                "-"
            };
            let content = u8::from(selected.is_some_and(|rows| !rows.is_empty()));
            return Ok(format!("found {dataset} {number} {owner} {content}"));
        }
        Action::FindOwnFile => {
            let file = selected.and_then(Rows::first);
            return Ok(file.map_or("end".to_owned(), |row| format!("file {row}\nend")));
        }
        Action::Describe => return selected.map(|_| "plain".to_owned()).ok_or("no such data"),
        Action::Dump | Action::Summarize => {
            return Ok(serde_json::to_string(selected.ok_or("no such data")?).unwrap());
        }
        Action::DumpSchema => return selected.map(|_| "[]".to_owned()).ok_or("no such data"),
        Action::Preflight => {
            return if world.lacks_extension {
                Err("the extension is not available")
            } else {
                Ok("rehearsed".to_owned())
            };
        }
        Action::List => {
            let lines = selected
                .into_iter()
                .flatten()
                .map(|row| format!("0  ./{row}\n"));
            return Ok(lines.chain(["end".to_owned()]).collect());
        }
        Action::Merge => {
            storage
                .incoming
                .as_mut()
                .ok_or("no new copy")?
                .extend(dump.unwrap());
            world.seen.insert("files merge");
        }
        Action::CountDumps => {
            world.dump_polls = world.dump_polls.saturating_sub(1);
            return Ok(format!("dumps {dataset} {}", world.dump_polls));
        }
        Action::Mark => storage.number = Some(call.number),
        Action::Create => _ = storage.live.get_or_insert_default(),
        Action::Shut if !is_files => storage
            .closed
            .extend(storage.live.take().map(|rows| (call.tag.to_owned(), rows))),
        Action::Load => {
            storage.incoming = dump;
            world
                .restores
                .extend(world.is_restoring.then(|| call.tag.to_owned()));
        }
        Action::Undo => {
            storage.incoming = None;
            storage.live = storage
                .live
                .take()
                .or_else(|| storage.closed.remove(call.tag));
            world.seen.insert("a transfer is undone");
        }
        Action::Finish => finish(world, call, dataset)?,
        _ => {}
    }
    Ok(String::new())
}

fn finish(world: &mut World, call: Call<'_>, dataset: &str) -> Result<(), &'static str> {
    let node = host_at(&call.place.address);
    let storage = world.machine(node).storage(dataset);
    match (&storage.incoming, &storage.live) {
        (None, None) if call.place.server.is_some() => return Err("the copy has disappeared"),
        (Some(_), Some(_)) if call.place.server.is_some() => return Err("the database exists"),
        (None, _) => return Ok(()),
        (Some(_), _) => {}
    }
    storage.live = storage.incoming.take();
    (storage.number, storage.is_abandoned) = (Some(call.number), false);
    match dataset {
        _ if world.restores.contains(call.tag) => world.start_over(dataset, node),
        _ if dataset.starts_with(FILES) => _ = world.seen.insert("files move"),
        _ => _ = world.seen.insert("a database moves"),
    }
    Ok(())
}
