//! The servers that packages install, for `grid ps`: those of providers, and the services in `units`.

use super::Unit;
use crate::mesh::{Mesh, Service};
use crate::shell_library;
use crate::state::Release;
use crate::types::shell::ShellScript;

pub(super) struct Server {
    /// Its stem only names the machine's answer.
    pub unit: Unit,
    port: u16,
    /// The names that its unit may have.
    candidates: Vec<String>,
}

impl Server {
    pub fn all(mesh: &Mesh, release: &Release) -> Vec<Self> {
        let names = release.services.keys();
        let services = names.filter_map(|name| mesh.services.get(name));
        services.flat_map(Self::of).collect()
    }

    fn of(service: &Service) -> Vec<Self> {
        let server = |name: &str, port, candidates| {
            // A unit's name may have characters that a process's may not.
            let name = name.to_ascii_lowercase();
            let name = name.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
            let unit = Unit {
                service: service.name.clone(),
                process: name.parse().ok()?,
                copy: None,
                stem: format!("{}/{name}", service.name),
            };
            Some(Self {
                unit,
                port,
                candidates,
            })
        };
        let (application, known) = (&service.application, service.traits().units);
        let port = service
            .provides
            .as_ref()
            .map_or(0, |provides| provides.port);
        let declared = application.units.iter();
        let declared: Vec<_> = declared
            .filter_map(|unit| unit.strip_suffix(".service"))
            .collect();
        let is_packaged =
            service.setup.has_server_unit && !declared.iter().any(|unit| known.contains(unit));
        let provider = service.provides.iter().filter(|_| is_packaged);
        let provider = provider.filter_map(|provides| {
            let candidates = known.iter().map(ToString::to_string).collect();
            server(provides.provider.name(), port, candidates)
        });
        let declared = declared.into_iter();
        let declared = declared.filter_map(|unit| server(unit, port, vec![unit.to_owned()]));
        provider.chain(declared).collect()
    }

    /// Makes `script` print the properties of `servers`.
    pub fn query(servers: &[Self], script: &mut ShellScript) {
        if servers.is_empty() {
            return;
        }
        let line = |server: &Self| {
            let (stem, candidates) = (&server.unit.stem, server.candidates.join(" "));
            format!("{stem}.service {} {candidates}", server.port)
        };
        let lines: Vec<_> = servers.iter().map(line).collect();
        script
            .set("servers", &lines.join("\n"))
            .include(shell_library::REDIS_INSTANCE)
            .include(include_str!("servers.sh"));
    }
}
