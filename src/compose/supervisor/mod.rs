//! The unit and the scripts of a site daemon with `managed = true`.

use super::ComposeError;
use super::application::quote_in_unit;
use super::files::{Files, locate};
use crate::mesh::supervisor::{BINARY, unit_name};
use crate::mesh::{FilePath, Node, Service, Signals};
use crate::types::shell::ShellScript;
use crate::types::{AbsolutePath, MeshName};

const PACKAGED_UNIT: &str = include_str!("../../../packaging/grid-site.service");

/// Replaces the commands of `service`. The receiver runs `stop` when the operator's own supervisor takes over.
pub(super) fn add(
    mesh: &MeshName,
    node: &Node,
    signals: &Signals,
    service: &mut Service,
    files: &mut Files<'_>,
) -> Result<(), ComposeError> {
    let unit = unit_name(mesh);
    let config = format!("{}/current/services/site/site.toml", node.root);
    let path = AbsolutePath::new(&format!("/etc/systemd/system/{unit}")).map_err(|error| {
        ComposeError::Site {
            node: node.name.to_string(),
            why: error.to_string(),
        }
    })?;
    let (path, install) = locate(&service.name, &FilePath::Absolute(path));
    files.add(
        path,
        0o644,
        None,
        unit_text(&config, signals).as_bytes(),
        install,
    )?;

    service.apply = None;
    let check = service
        .check
        .take()
        .map_or_else(String::new, |check| check.to_shell());
    for (step, line) in [
        ("test", "try_program"),
        ("apply", "start_daemon"),
        ("check", &format!("check_unit; exec {check}")),
        ("stop", "stop_daemon"),
        ("remove", "stop_daemon"),
    ] {
        let script = ShellScript::default()
            .set("unit", &unit)
            .set("program", BINARY)
            .set("config", &config)
            .set("state", signals.state.as_str())
            .include(include_str!("daemon.sh"))
            .line(line)
            .with_prelude();
        files.command(step, &script)?;
    }
    Ok(())
}

/// The packaged unit, with the exceptions from its sandbox that the declaration needs.
fn unit_text(config: &str, signals: &Signals) -> String {
    let is_kept = |line: &&str| {
        !["#", "Environment=", "ExecStart="]
            .iter()
            .any(|start| line.starts_with(start))
    };
    let mut text: String = PACKAGED_UNIT
        .split_inclusive('\n')
        .filter(is_kept)
        .collect();
    let paths = [config, signals.state.as_str()];
    let [config, state] = paths.map(quote_in_unit);
    let argument = config.replace('$', "$$");
    text += &format!(
        "\n[Unit]\nRequiresMountsFor={config} {state}\n\n[Service]\nReadWritePaths={state}\n"
    );
    text += &format!("ExecStart={BINARY} site run --log json --config {argument}\n");
    if paths
        .iter()
        .any(|path| path.starts_with("/home/") || path.starts_with("/root/"))
    {
        text += "ProtectHome=read-only\n";
    }
    let agent = signals
        .routing
        .as_ref()
        .and_then(|routing| Some(routing.agent?.port()));
    if [signals.port, signals.metrics_port, signals.swim.port]
        .into_iter()
        .chain(agent)
        .any(|port| port < 1024)
    {
        text += "CapabilityBoundingSet=CAP_NET_BIND_SERVICE\n";
    }
    text
}
