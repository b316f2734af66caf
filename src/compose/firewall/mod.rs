//! Expands `firewall` into a generated service. A machine has it only while there is a port to close.
//!
//! The service is not part of the mesh, because its placement follows from the machines' releases too.

mod clients;
mod decisions;
mod ports;
mod rules;

use std::collections::BTreeMap;
use std::time::Duration;

pub(super) use self::clients::ClientIndex;
pub(super) use self::decisions::default_ports;
pub(crate) use self::decisions::undecided_ports;
pub(crate) use self::ports::{callee_port_of, newly_closed};
pub(crate) use self::rules::{Client, Rules};
use super::files::Files;
use super::{ComposeError, Composer, World};
use crate::mesh::Limits;
use crate::mesh::firewall::FIREWALL_SERVICE;
use crate::shell_library;
use crate::state::bundle::Content;
use crate::state::manifest::{Manifest, ServiceManifest, Step};
use crate::state::steps::{REQUIRE, SETUP};
use crate::types::shell::ShellScript;
use crate::types::{Digest, NodeName, ServiceName};

const RULES_FILE: &str = "rules";
/// Missing rules do not return by themselves, so a repair should not wait long.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);
/// The test may wait a minute for closed connections to expire.
const TEST_TIMEOUT: Duration = Duration::from_secs(100);

/// The digest of [`Rules::text`] in a release.
pub(crate) fn rules_digest(release: &Manifest) -> Option<Digest> {
    let (name, service) = release.services.get_key_value(FIREWALL_SERVICE)?;
    Some(service.command(name, RULES_FILE)?.sha256)
}

impl Composer {
    /// Adds the generated service to the `services` of a release. After its failure, it stays as it is.
    pub(super) fn add_firewall(
        &self,
        world: &World<'_>,
        node: &NodeName,
        services: &mut BTreeMap<ServiceName, ServiceManifest>,
        contents: Option<&mut BTreeMap<Digest, Content>>,
    ) -> Result<(), ComposeError> {
        match ServiceName::new(FIREWALL_SERVICE) {
            Ok(name) if world.is_frozen(&name, node) => {
                if world.machine(node).holds_composed(&name).is_some() {
                    let kept =
                        self.kept(world, node, &name, None, &mut Files::new(&name, contents))?;
                    services.insert(name, kept);
                }
                Ok(())
            }
            _ => {
                Rules::of(world, node).map_or(Ok(()), |rules| rules.add_service(services, contents))
            }
        }
    }
}

impl Rules<'_> {
    fn add_service(
        &self,
        services: &mut BTreeMap<ServiceName, ServiceManifest>,
        contents: Option<&mut BTreeMap<Digest, Content>>,
    ) -> Result<(), ComposeError> {
        // A new machine whose services all wait needs no send.
        let is_needed = !services.is_empty() || self.world.machine(&self.node.name).sent.is_some();
        let Some(name) = ServiceName::new(FIREWALL_SERVICE)
            .ok()
            .filter(|_| is_needed)
        else {
            return Ok(());
        };
        let mut files = Files::new(&name, contents);
        for port in &self.ports {
            files.command(&port.marker(), "")?;
        }
        for number in &self.open_ports {
            files.command(&decisions::open_marker(*number), "")?;
        }
        for (name, text) in self.scripts() {
            files.command(name, &text)?;
        }
        files.command(RULES_FILE, &self.text())?;
        let manifest = files.take_generated(Limits {
            test: TEST_TIMEOUT,
            check: CHECK_TIMEOUT,
            ..Limits::default()
        });
        services.insert(name, manifest);
        Ok(())
    }

    fn scripts(&self) -> Vec<(&'static str, String)> {
        let call = |arguments: &str| format!("exec sh \"${{0%/*}}/firewall\" {arguments}\n");
        // Two machines of a mesh may share a host.
        let root = Digest::of(self.node.root.as_str().as_bytes()).short();
        let table = include_str!("table.sh");
        let firewall = ShellScript::default()
            .set("key", &format!("{}.{root}", self.world.mesh.name))
            .set("listeners", &format!("{}/setup/.listeners", self.node.root))
            .include(table)
            .include(include_str!("unit_texts.sh"))
            .include(shell_library::TEXT_FILES)
            .include(include_str!("units.sh"))
            .include(include_str!("clients.sh"))
            .include(include_str!("actions.sh"))
            .with_prelude();
        let loader = ShellScript::default()
            .include(table)
            .line("lock && load_table")
            .with_prelude();
        let setup = ShellScript::default()
            .include(shell_library::PACKAGES)
            .include(include_str!("setup.sh"))
            .with_prelude();
        let mut scripts = vec![
            ("firewall", firewall),
            ("loader", loader),
            (SETUP.name, setup),
            (REQUIRE.name, call("require")),
            (Step::Apply.name(), call("apply")),
            (Step::Check.name(), call("check")),
            (Step::Remove.name(), call("remove")),
        ];
        if !self.settings.is_confirmed {
            let accounts = self
                .manual_accounts()
                .into_iter()
                .collect::<Vec<_>>()
                .join(" ");
            scripts.push((Step::Test.name(), call(&format!("test {accounts}"))));
        }
        scripts
    }
}
