//! Names the ports of a mesh's services that `firewall` leaves open, for `grid status --probe`.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::delivery::invocation::Invocation;
use crate::delivery::{Couriers, Secrets, Target};
use crate::kinds::Custom;
use crate::mesh::extensions::application::unit_prefix;
use crate::mesh::extensions::firewall::is_closable;
use crate::mesh::{Extensions, Mesh, Node, Service};
use crate::types::shell::ShellScript;
use crate::types::text::list;
use crate::types::{Finding, FindingKind};

const TIMEOUT: Duration = Duration::from_secs(60);
const MAX_LISTENERS: usize = 1024;

pub(super) fn probe(
    couriers: &Couriers,
    mesh: &Mesh,
    extensions: &Extensions,
    targets: &[Target],
) -> Vec<Finding> {
    let mut script = ShellScript::default();
    script.include(include_str!("open_ports.sh"));
    let answers = Invocation::run_all(couriers, targets, &Secrets::default(), |target| {
        let firewall = extensions.node(&target.node.name).enabled_firewall();
        (firewall.is_some() && target.node.is_observed()).then(|| Invocation::of(&script, TIMEOUT))
    });
    let mut findings = Vec::new();
    for (node, answer) in answers {
        let cause = match answer {
            Ok(output) if output.lines().any(|line| line == "end") => {
                let declared = mesh.nodes.get(&node);
                findings.extend(declared.and_then(|node| note(mesh, extensions, node, &output)));
                continue;
            }
            Ok(_) => "the answer is incomplete".to_owned(),
            Err(error) => error.cause,
        };
        let warning = format!("failed to list the machine's open ports: {cause}");
        findings.push(FindingKind::Machine.warning(warning).on(&node));
    }
    findings
}

fn note(mesh: &Mesh, extensions: &Extensions, node: &Node, output: &str) -> Option<Finding> {
    let services = Vec::from_iter(
        mesh.services
            .values()
            .filter(|it| it.nodes.contains(&node.name)),
    );
    let mut open = BTreeSet::new();
    for (port, owner) in output.lines().filter_map(parse).take(MAX_LISTENERS) {
        let Some(service) = services
            .iter()
            .find(|it| runs_in(mesh, extensions, it, owner))
        else {
            continue;
        };
        let network = extensions.service(&service.name).application.network();
        let published = network.and_then(|it| it.publish).map(|it| it.port());
        if is_closable(port, node) && published != Some(port) {
            open.insert((port, &service.name));
        }
    }
    if open.is_empty() {
        return None;
    }
    let ports = list(open.iter().map(|(port, name)| format!("{port} ({name})")));
    let remedy = format!(
        "to close a port, listen on 127.0.0.1, or declare it with {}",
        Custom::CALLEE_EXAMPLE
    );
    let note = FindingKind::Access.note(format!(
        "`firewall` leaves these ports open to every network: {ports}"
    ));
    Some(note.on(&node.name).with_remedy(remedy))
}

fn parse(line: &str) -> Option<(u16, &str)> {
    let (port, owner) = line.strip_prefix("open ")?.split_once(' ')?;
    Some((port.parse().ok()?, owner))
}

/// Whether the path `owner` names a unit of `service`, or an instance such as `postgresql@17-main.service`.
fn runs_in(mesh: &Mesh, extensions: &Extensions, service: &Service, owner: &str) -> bool {
    let settings = extensions.service(&service.name);
    // The balancer also listens for other meshes.
    if settings.route.is_some() {
        return false;
    }
    let (prefix, units) = (
        unit_prefix(&mesh.name, &service.name),
        settings.units(&mesh.name, service),
    );
    owner.split('/').any(|part| {
        let parent = part
            .split_once('@')
            .map(|(name, _)| format!("{name}.service"));
        part.starts_with(&prefix)
            || units
                .iter()
                .any(|unit| unit == part || Some(unit) == parent.as_ref())
    })
}
