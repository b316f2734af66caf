//! Generates the service `grid-watch`, which restarts hung web processes and reports faults to `[notify]`.
//!
//! Without `[notify]`, its files name no service: each has its own [`HANG_TEST_FILE`], which follows its rollbacks.

pub(super) mod hang_test;
pub(super) mod urls;

use std::collections::BTreeMap;

use self::urls::{render_url, validate};
use super::application::quote_in_unit;
use super::files::Files;
use super::{ComposeError, Composer, World, container_data, probe};
use crate::mesh::notify::{Notify, WATCH_SERVICE};
use crate::mesh::web::Tls;
use crate::mesh::{Limits, Mesh, Node, is_generated_service};
use crate::provision::secrets;
use crate::shell_library;
use crate::state::bundle::Content;
use crate::state::images;
use crate::state::manifest::{ServiceManifest, Step};
use crate::state::masks::Masks;
use crate::state::steps::{HANG_TEST_FILE, SETUP, STANDBY_FILE, SUBJECTS_FILE};
use crate::template::error::TemplateError;
use crate::types::shell::ShellScript;
use crate::types::{Digest, ServiceName};

type Services = BTreeMap<ServiceName, ServiceManifest>;

impl Composer {
    /// Adds the generated service to the `services` of a release, and returns the masks that hide its URLs.
    pub(super) fn add_watch(
        &self,
        world: &World<'_>,
        node: &Node,
        services: &mut Services,
        contents: Option<&mut BTreeMap<Digest, Content>>,
    ) -> Result<Masks, ComposeError> {
        let notify = world.mesh.notify.as_ref();
        let notify = notify.filter(|_| !services.keys().all(is_generated_service));
        let tested: Vec<_> = (services.iter())
            .filter(|(name, service)| service.command(name, HANG_TEST_FILE).is_some())
            .collect();
        let is_needed = node.is_observed() && (notify.is_some() || !tested.is_empty());
        let Some(name) = ServiceName::new(WATCH_SERVICE).ok().filter(|_| is_needed) else {
            return Ok(Masks::new());
        };
        let mut files = Files::new(&name, contents);
        if world.is_frozen(&name, &node.name) {
            if world.machine(&node.name).holds_composed(&name).is_some() {
                let kept = self.kept(world, &node.name, &name, None, &mut files)?;
                services.insert(name, kept);
            }
            return Ok(Masks::new());
        }
        files.command("watch", &watch_script(world.mesh, node))?;
        for step in [Step::Apply, Step::Check, Step::Remove].map(Step::name) {
            files.command(step, &format!("exec sh \"${{0%/*}}/watch\" {step}\n"))?;
        }
        let mut images = tested.iter().map(|(name, one)| images::marked(name, one));
        if images.any(|image| image.is_some()) {
            files.command("containers", &container_data::script())?;
        }
        if let Some(notify) = notify {
            add_probe(services, &mut files)?;
            self.add_urls(world, node, notify, &mut files)?;
        }
        services.insert(name.clone(), files.take_generated(Limits::default()));
        Ok(files.masks)
    }

    /// An operator who cannot read a secret leaves its URL as it is, so that neither a rollback nor a revocation waits.
    fn add_urls(
        &self,
        world: &World<'_>,
        node: &Node,
        notify: &Notify,
        files: &mut Files<'_>,
    ) -> Result<(), ComposeError> {
        let (mesh, service, templates) = (world.mesh, files.service, &self.templates);
        let failed = |source| ComposeError::Template {
            service: service.clone(),
            source: Box::new(source),
        };
        let is_deployed = mesh.recorded.is_whole_mesh;
        let invalid = self.notify_error.get_or_init(|| validate(templates, mesh));
        if let Some(error) = invalid.as_ref().filter(|_| !is_deployed) {
            return Err(failed(error.clone()));
        }
        let held = world.machine(&node.name).holds_composed(service);
        let held = |file: &str| held?.command(service, file);
        for (key, text) in notify.templates() {
            let file = key.trim_start_matches("notify.");
            let marker = format!("{file}.{}", Digest::of(text.as_bytes()).short());
            let values = secrets::current(mesh, &world.provisions.secrets);
            let url = render_url(templates, (mesh, node), key, values).and_then(|url| {
                Notify::check_url(&url).map_err(|cause| TemplateError::new(key, None, cause))?;
                Ok(url)
            });
            match url {
                Ok(url) => {
                    files.command(file, &format!("url = \"{}\"\n", *url))?;
                    files.mask_last(|| None);
                }
                Err(error)
                    if is_deployed || (error.remedy.is_some() && held(&marker).is_some()) =>
                {
                    let Some(entry) = held(file) else { continue };
                    files.keep(entry.clone());
                }
                Err(error) => return Err(failed(error)),
            }
            files.command(&marker, "")?;
        }
        Ok(())
    }
}

fn watch_script(mesh: &Mesh, node: &Node) -> String {
    let root = node.root.as_str();
    // Two machines of a mesh may share a host.
    let key = format!("{}.{}", mesh.name, Digest::of(root.as_bytes()).short());
    let program = quote_in_unit(&format!("{root}/current/commands/{WATCH_SERVICE}/watch"));
    let is_tester = mesh.notify.is_some() && mesh.webhook_tester() == Some(node);
    let routes = mesh.services.values().filter(|_| mesh.notify.is_some());
    let routes = routes.filter(|service| {
        let tls = service.route.as_ref().map(|route| &route.tls);
        service.nodes.contains(&node.name) && matches!(tls, Some(Tls::Declared { .. }))
    });
    let routes: Vec<_> = routes.map(|service| service.name.as_str()).collect();
    ShellScript::default()
        .set("root", root)
        .set("node", node.name.as_str())
        .set("key", &key)
        .set("title", &format!("{} on {}", mesh.title(), node.name))
        .set("program", &program.replace('$', "$$"))
        .set("tests_webhook", if is_tester { "1" } else { "" })
        .set("declared_certificates", &routes.join(" "))
        .include(shell_library::BASICS)
        .include(shell_library::LOCK_HOLDER)
        .include(shell_library::SERVICE_DIRECTORY)
        .include(shell_library::SYSTEM)
        .include(shell_library::TEXT_FILES)
        .include(probe::MACHINE)
        .include(include_str!("machine.sh"))
        .include(include_str!("hangs.sh"))
        .include(include_str!("faults.sh"))
        .include(include_str!("messages.sh"))
        .include(include_str!("actions.sh"))
        .with_prelude()
}

/// Adds the probe's scripts, the services that they test, and the step that installs curl.
fn add_probe(services: &Services, files: &mut Files<'_>) -> Result<(), ComposeError> {
    let subjects = (services.iter())
        .filter(|(name, service)| service.command(name, STANDBY_FILE).is_none())
        .map(|(name, service)| format!("{name}:{}\n", probe::timeout_seconds(service)));
    files.command(SUBJECTS_FILE, &subjects.collect::<String>())?;
    let mut health = ShellScript::default();
    // Only the controller knows whether it has acknowledged the grant list of a failed push.
    health.line(r#"kept_lists=$(printf '%s ' "$@" | sed 's/:[0-9]*//g')"#);
    files.command("health", &probe::test_health(&mut health).finish())?;
    files.command("processes", &format!("prefix=$1\n{}", probe::PROCESSES))?;
    let setup = ShellScript::default()
        .include(shell_library::PACKAGES)
        .include(include_str!("setup.sh"))
        .with_prelude();
    files.command(SETUP.name, &setup)
}
