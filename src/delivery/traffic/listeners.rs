//! Lists the TCP listeners of machines, and finds their services.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Machines, Operation, fields};
use crate::compose::firewall::callee_port_of;
use crate::delivery::invocation::Invocation;
use crate::delivery::protocol::message::sanitize;
use crate::delivery::{Secrets, Target};
use crate::mesh::application::unit_prefix;
use crate::mesh::{Mesh, Service};
use crate::types::shell::ShellScript;
use crate::types::{NodeName, ServiceName};

const TIMEOUT: Duration = Duration::from_secs(60);
const MAX_LINES: usize = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exposure {
    Loopback,
    /// The firewall admits only some machines.
    Closed,
    Open,
}

pub(crate) struct Listener {
    pub port: u16,
    pub exposure: Exposure,
    /// A path that has the name of the unit.
    owner: String,
}

pub(crate) struct MachinePorts {
    pub listeners: Vec<Listener>,
    /// The ports that the firewall of the active release closes for callees.
    pub callee_ports: Vec<(u16, ServiceName)>,
}

pub(super) fn invocation() -> Invocation {
    let mut script = ShellScript::default();
    script.include(include_str!("listeners.sh"));
    Invocation::of(&script, TIMEOUT)
}

/// The ports of each machine, or the reason that it could not list them.
pub(crate) fn list_ports(
    machines: &dyn Machines,
    targets: &[Target],
) -> BTreeMap<NodeName, Result<MachinePorts, String>> {
    let answers = machines.run(Operation::Listeners, targets, &Secrets::default());
    let results = answers.into_iter().map(|(node, answer)| {
        let output = answer.map_err(|error| error.cause);
        (node, output.and_then(|output| parse(&output)))
    });
    results.collect()
}

fn parse(output: &str) -> Result<MachinePorts, String> {
    if fields(output, "end").next().is_none() {
        return Err("the answer is incomplete".to_owned());
    }
    let lines = |keyword| fields(output, keyword).take(MAX_LINES);
    Ok(MachinePorts {
        listeners: lines("listener").filter_map(Listener::parse).collect(),
        callee_ports: lines("marker").filter_map(callee_port_of).collect(),
    })
}

impl Listener {
    fn parse(line: &str) -> Option<Self> {
        let mut words = line.splitn(3, ' ');
        Some(Self {
            port: words.next()?.parse().ok()?,
            exposure: match words.next()? {
                "loopback" => Exposure::Loopback,
                "closed" => Exposure::Closed,
                "open" => Exposure::Open,
                _ => return None,
            },
            owner: sanitize(words.next()?),
        })
    }

    pub fn unit(&self) -> Option<&str> {
        self.owner
            .rsplit('/')
            .find(|part| part.ends_with(".service"))
    }

    /// Whether the owner is a unit of `service`, or an instance such as `postgresql@17-main.service`.
    pub fn belongs_to(&self, mesh: &Mesh, service: &Service) -> bool {
        // The balancer also listens for other meshes.
        if service.route.is_some() {
            return false;
        }
        let (prefix, units) = (
            unit_prefix(&mesh.name, &service.name),
            service.units(&mesh.name),
        );
        self.owner.split('/').any(|part| {
            let parent = part
                .split_once('@')
                .map(|(name, _)| format!("{name}.service"));
            part.starts_with(&prefix)
                || units
                    .iter()
                    .any(|unit| unit == part || Some(unit) == parent.as_ref())
        })
    }
}
