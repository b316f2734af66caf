//! Runs data actions on real machines. A password travels on standard input, never in the script.

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use super::action::{Action, DataMachines, InputQueue, Outputs, Request};
use super::compression::{self, Compression};
use super::consumers::web_unit;
use super::series::{self, Splitter};
use super::streams::QueuedInput;
use super::{DataError, Result};
use crate::compose::data_scripts::{self, ServerCall, flag};
use crate::delivery::invocation::ScriptExit;
use crate::delivery::{Couriers, Secrets, Target, container_data};
use crate::kinds::{Endpoint, Owner, data_argument};
use crate::mesh::application::unit_prefix;
use crate::mesh::{Mesh, Node, SecretSource};
use crate::state::data::{Item, Place};
use crate::state::persist;
use crate::types::ServiceName;
use crate::types::shell::ShellScript;

impl DataMachines for Couriers {
    fn run_action(
        &self,
        request: Request<'_>,
        input: Option<InputQueue>,
        output: &mut dyn Write,
    ) -> Result<ScriptExit> {
        let action = ActionScript::of(request)?;
        let mut script = ShellScript::default();
        script.text(&action.settings).text(&action.body);
        let input = QueuedInput::new(action.first_line, input);
        let timeout = request.call.action.timeout();
        run_script(self, request, &script, timeout, input, output)
    }

    fn run_actions(&self, requests: &[Request<'_>], outputs: &mut dyn Outputs) -> Result<()> {
        // An action that cannot be built fails in its turn.
        let (mut actions, mut result) = (Vec::new(), Ok(()));
        for request in requests {
            match ActionScript::of(*request) {
                Ok(action) => actions.push(action),
                Err(error) => {
                    result = Err(error);
                    break;
                }
            }
        }
        for alike in actions.chunk_by(ActionScript::shares_script_with) {
            for actions in alike.chunks(series::MAX_ACTIONS) {
                run_series(self, actions, outputs)?;
            }
        }
        result
    }
}

/// The script of an action.
struct ActionScript<'a> {
    request: Request<'a>,
    /// Sets the variables that name the service and its data.
    settings: String,
    body: String,
    /// The start of its input.
    first_line: Vec<u8>,
}

impl<'a> ActionScript<'a> {
    fn of(request: Request<'a>) -> Result<Self> {
        let call = request.call;
        let service = call
            .consumer
            .unwrap_or(call.place.holder(&request.service.name));
        let (mut settings, mut body) = (ShellScript::default(), ShellScript::default());
        settings.set("service", service.as_str());
        body.set("action", call.action.name())
            .set("copy", call.copy.name())
            .set("tag", call.tag)
            .set("is_forced", flag(request.is_forced))
            .set("store", &request.store.to_string());
        data_scripts::start(&mut body);
        let first_line = match &call.place.server {
            // Input that a script leaves unread would end its session.
            _ if matches!(
                call.action,
                Action::Reach | Action::Stamp | Action::StampMigration
            ) =>
            {
                Vec::new()
            }
            _ if matches!(
                call.action,
                Action::StopConsumer
                    | Action::StopWorkers
                    | Action::StartConsumer
                    | Action::ResetFailures
            ) =>
            {
                let web_unit = web_unit(request.mesh, service);
                settings
                    .set("web_unit", &web_unit.unwrap_or_default())
                    .set("prefix", &unit_prefix(&request.mesh.name, service));
                data_scripts::add_processes(&mut body);
                Vec::new()
            }
            _ if matches!(
                call.action,
                Action::ReviewFiles | Action::FindUnsaved | Action::FindPath
            ) =>
            {
                add_review_settings(&mut settings, request, service);
                data_scripts::add_review(&mut body);
                Vec::new()
            }
            Some(server) => {
                settings.set("items", &item_arguments(request).join(" "));
                add_server_actions(&mut body, request, server)?;
                password_line(request)?
            }
            None => {
                settings.set("items", &item_arguments(request).join("\n"));
                data_scripts::set_file_settings(&mut settings, request.service);
                add_file_actions(&mut body, request);
                Vec::new()
            }
        };
        Ok(Self {
            request,
            settings: settings.finish(),
            body: body.finish(),
            first_line,
        })
    }

    fn shares_script_with(&self, other: &Self) -> bool {
        let (one, two) = (self.request.call.place, other.request.call.place);
        (&one.node, &one.address, &one.root) == (&two.node, &two.address, &two.root)
            && self.body == other.body
    }
}

/// Runs `actions`, which share their script.
fn run_series(
    couriers: &Couriers,
    actions: &[ActionScript<'_>],
    outputs: &mut dyn Outputs,
) -> Result<()> {
    let Some(first) = actions.first() else {
        return Ok(());
    };
    let separator = series::new_separator();
    let settings = actions.iter().map(|action| action.settings.as_str());
    let script = series::script(&separator, &first.body, settings);
    let lines = actions.iter().flat_map(|action| &action.first_line);
    let input = QueuedInput::new(lines.copied().collect(), None);
    let limits = actions
        .iter()
        .map(|action| action.request.call.action.timeout());
    let mut splitter = Splitter::new(&separator, outputs);
    let request = first.request;
    let exit = run_script(
        couriers,
        request,
        &script,
        limits.sum(),
        input,
        &mut splitter,
    )?;
    if exit.code == 0 && splitter.ended == actions.len() {
        return Ok(());
    }
    Err(DataError::Script(
        match exit.into_text(&Secrets::default()) {
            Ok(_) => "the answer is incomplete".to_owned(),
            Err(error) => error.cause,
        },
    ))
}

/// Runs `script` on the machine of `request`, with the compression that suits its action.
fn run_script(
    couriers: &Couriers,
    request: Request<'_>,
    script: &ShellScript,
    timeout: Duration,
    input: QueuedInput,
    output: &mut dyn Write,
) -> Result<ScriptExit> {
    let target = target(request.mesh, request.call.place)?;
    let compression = choose_compression(couriers, &target, request)?;
    let failed = DataError::stream("pass the dump on");
    let mut output = compression.output(output).map_err(failed)?;
    let mut invocation = compression
        .invocation(script, timeout)
        .durable_if(request.call.action.is_durable());
    invocation.input = Some(compression.input(Box::new(input)).map_err(failed)?);
    let exit = invocation
        .run(couriers, &target, Some(output.writer()))
        .map_err(DataError::Connection)?;
    if exit.code == 0 {
        output.finish().map_err(failed)?;
    }
    Ok(exit)
}

/// The dumps of MySQL and Redis, and files, are compressed, if the machine has a program for that.
fn choose_compression(
    couriers: &Couriers,
    target: &Target,
    request: Request<'_>,
) -> Result<Compression> {
    let direction = match request.call.action {
        _ if request.service.traits().compresses_dumps => return Ok(Compression::None),
        Action::Dump => Compression::Output,
        Action::Load | Action::LoadBeside | Action::Merge | Action::Rehearse => Compression::Input,
        _ => return Ok(Compression::None),
    };
    Ok(compression::detect(couriers, target)?.map_or(Compression::None, direction))
}

fn no_databases() -> DataError {
    DataError::Refused("the service no longer provides databases".to_owned())
}

/// The machine of `place`, which may have a former address or root.
fn target(mesh: &Mesh, place: &Place) -> Result<Target> {
    let Some(mut node): Option<Node> = mesh.nodes.get(&place.node).cloned() else {
        return Err(DataError::Refused(format!(
            "{} is no longer declared, so it cannot be reached",
            place.node
        )));
    };
    if node.host() != place.address {
        node.address = Some(place.address.clone());
    }
    node.root = place.root.clone();
    Ok(Target {
        mesh: mesh.name.clone(),
        node: Arc::new(node),
    })
}

fn owner(request: Request<'_>) -> Owner<'_> {
    Owner {
        mesh: &request.mesh.name,
        provider: &request.service.name,
    }
}

fn item_arguments(request: Request<'_>) -> Vec<String> {
    let argument = |item: &Item| match item {
        Item::Database { name, account } => data_argument(owner(request), name, account),
        Item::Path(path) => persist::line(path.trim_end_matches('/'), path.ends_with('/')),
    };
    request.call.items.iter().map(argument).collect()
}

fn add_server_actions(
    script: &mut ShellScript,
    request: Request<'_>,
    server: &Endpoint,
) -> Result<()> {
    let call = request.call;
    let arguments = ServerCall {
        root: call.place.root.as_str(),
        tag: call.tag,
        number: call.number,
        is_same: call.is_same,
        describes: call.describes,
        is_forced: request.is_forced,
        vhosts: &call.items.iter().map(Item::name).collect::<Vec<_>>(),
    };
    let provider = (&request.mesh.name, request.service);
    data_scripts::add_server(script, provider, server, &arguments).ok_or_else(no_databases)
}

/// The admin's password, or an empty line. `-` stands for the generated one of Redis, which its machine has on record.
fn password_line(request: Request<'_>) -> Result<Vec<u8>> {
    let provides = request.service.provides.as_ref().ok_or_else(no_databases)?;
    let mut line = Vec::new();
    if let Some(name) = provides.provider.kind().admin_secret() {
        match request.mesh.secrets.get(name) {
            Some(SecretSource::Generated(_)) => line.push(b'-'),
            _ => line.extend(request.sources.secret(name)?.expose().bytes()),
        }
    }
    line.push(b'\n');
    Ok(line)
}

/// `holder` is the name under which the machine has the service.
fn add_review_settings(settings: &mut ShellScript, request: Request<'_>, holder: &ServiceName) {
    let service = request.service;
    data_scripts::set_templates(settings, service, holder);
    settings.set("subpath", request.call.subpath.unwrap_or_default());
    // A backup has only the paths that the machine keeps.
    if request.call.action == Action::FindUnsaved {
        let paths: Vec<_> = service.persist.iter().map(ToString::to_string).collect();
        settings
            .set("declared_persist", &paths.join("\n"))
            .set("declared_caches", &persist::render_caches(&service.caches));
    }
}

fn add_file_actions(script: &mut ShellScript, request: Request<'_>) {
    if request.call.action == Action::Shut {
        container_data::define_in(script);
    }
    script
        .set("parent", request.call.parent.unwrap_or_default())
        .set("subpath", request.call.subpath.unwrap_or_default())
        .set("excluded", &request.call.excluded.join("\n"));
    data_scripts::add_files(script);
}
