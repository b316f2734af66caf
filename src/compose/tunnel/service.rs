//! Renders the service `grid-tunnel`.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use super::ends::Configuration;
use super::keys::PrivateKey;
use super::pairs::Tunnels;
use crate::compose::ComposeError;
use crate::compose::files::Files;
use crate::compose::sources::SourceError;
use crate::mesh::tunnel::TUNNEL_SERVICE;
use crate::mesh::{CourierKind, Limits, Node};
use crate::shell_library;
use crate::state::bundle::Content;
use crate::state::manifest::{ServiceManifest, Step};
use crate::state::masks::Masks;
use crate::state::steps::{REQUIRE, SETUP};
use crate::types::shell::ShellScript;
use crate::types::{Digest, ServiceName};

const SSH_PORT: u16 = 22;
/// Missing routes do not return by themselves, so a repair should not wait long.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

impl Tunnels<'_> {
    /// Adds the generated service to the `services` of a release, and returns the mask that hides its key.
    pub(in crate::compose) fn add_service(
        &self,
        node: &Node,
        services: &mut BTreeMap<ServiceName, ServiceManifest>,
        contents: Option<&mut BTreeMap<Digest, Content>>,
    ) -> Result<Masks, ComposeError> {
        let (Some(wanted), Ok(name)) = (self.configuration(node), ServiceName::new(TUNNEL_SERVICE))
        else {
            return Ok(Masks::new());
        };
        self.refuse_new_port(&name)?;
        let mut files = Files::new(&name, contents);
        let key = PrivateKey::of(self.world, wanted.address).encode();
        files.add(
            format!("services/{name}/key"),
            0o600,
            None,
            key.as_bytes(),
            None,
        )?;
        files.mask_last(|| None);
        files.command(&wanted.marker(), self.public_key(wanted.address))?;
        for (peer, stage) in &wanted.peers {
            files.command(&format!("{}.{peer}", stage.name()), "")?;
        }
        for (name, text) in self.scripts(node, &wanted) {
            files.command(name, &text)?;
        }
        let manifest = files.take_generated(Limits {
            check: CHECK_TIMEOUT,
            ..Limits::default()
        });
        services.insert(name.clone(), manifest);
        Ok(files.masks)
    }

    /// An interface has one port, so a new one could not be tested before the old one is given up.
    fn refuse_new_port(&self, name: &ServiceName) -> Result<(), ComposeError> {
        let differs = |old: &u16| self.port.is_some_and(|port| port != *old);
        let Some(old) = self.ports_in_use().find(differs) else {
            return Ok(());
        };
        Err(ComposeError::Source {
            service: name.clone(),
            source: SourceError {
                what: "`encrypt.port`".to_owned(),
                why: format!("the tunnels are in use on UDP port {old}"),
                remedy: Some(format!(
                    "keep port {old}, or first push all machines with `encrypt = false`, and forget those that are gone"
                )),
            },
        })
    }

    /// The script that prints `refused CAUSE` if `node` cannot have its tunnel. It needs no release on the machine.
    pub fn preflight(&self, node: &Node) -> Option<String> {
        let mut script = self.settings(node, &self.configuration(node)?);
        Some(
            script
                .include(include_str!("preflight.sh"))
                .line("report_obstacle")
                .finish(),
        )
    }

    fn public_key(&self, address: Ipv4Addr) -> &str {
        self.end(address).map_or("", |end| &end.public_key)
    }

    fn ssh_port(&self, address: Ipv4Addr) -> u16 {
        let node = self
            .end(address)
            .and_then(|end| self.world.mesh.nodes.get(&end.node));
        node.and_then(|node| node.port).unwrap_or(SSH_PORT)
    }

    fn settings(&self, node: &Node, wanted: &Configuration) -> ShellScript {
        let peers = wanted.peers.iter().map(|(peer, stage)| {
            let (key, ssh_port) = (self.public_key(*peer), self.ssh_port(*peer));
            format!("{} {peer} {key} {ssh_port}", stage.name())
        });
        let flag = |is_set| if is_set { "1" } else { "" };
        let mut script = ShellScript::default();
        script
            .set("mesh", self.world.mesh.name.as_str())
            .set("root", &Digest::of(node.root.as_str().as_bytes()).short())
            .set("address", &wanted.address.to_string())
            .set("port", &wanted.port.to_string())
            .set("public_key", self.public_key(wanted.address))
            .set("ssh_port", &node.port.unwrap_or(SSH_PORT).to_string())
            .set("uses_ssh", flag(node.courier != CourierKind::Local))
            .set("is_leaving", flag(self.port.is_none()))
            .set("peers", &peers.collect::<Vec<_>>().join("\n"))
            .include(include_str!("settings.sh"))
            .include(shell_library::TEXT_FILES)
            .include(include_str!("addresses.sh"));
        script
    }

    fn scripts(&self, node: &Node, wanted: &Configuration) -> Vec<(&'static str, String)> {
        let tunnel = self
            .settings(node, wanted)
            .include(include_str!("preflight.sh"))
            .include(include_str!("guard.sh"))
            .include(include_str!("interface.sh"))
            .include(include_str!("units.sh"))
            .include(include_str!("actions.sh"))
            .with_prelude();
        let setup = ShellScript::default()
            .include(shell_library::PACKAGES)
            .include(include_str!("setup.sh"))
            .with_prelude();
        let mut scripts = vec![("tunnel", tunnel), (SETUP.name, setup)];
        let steps = [Step::Test, Step::Apply, Step::Check, Step::Remove].map(Step::name);
        for step in steps.into_iter().chain([REQUIRE.name]) {
            scripts.push((step, format!("exec sh \"${{0%/*}}/tunnel\" {step}\n")));
        }
        scripts
    }
}
