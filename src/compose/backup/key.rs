//! Renders the key of `[backup]`. A machine gets it together with its destination, so that the two always match.

use std::collections::BTreeMap;

use zeroize::Zeroizing;

use crate::compose::files::Files;
use crate::compose::rules::data::{deployed_kind, has_data};
use crate::compose::templates::Templates;
use crate::compose::watch::urls::render_url;
use crate::compose::{ComposeError, Composer, World};
use crate::mesh::backup::{self, BACKUP_SERVICE, Backup, KEY};
use crate::mesh::{Mesh, Node};
use crate::provision::secrets;
use crate::state::manifest::FileEntry;
use crate::template::error::TemplateError;
use crate::types::shell::ShellScript;
use crate::types::{Digest, NodeName, ServiceName};

/// `ID:SECRET`.
pub(crate) type Key = Zeroizing<String>;

const KEY_FILE: &str = "key";
const DESTINATION_FILE: &str = "destination";

/// The machines that have or get data.
fn machines_with_data<'w>(world: &'w World<'_>) -> impl Iterator<Item = &'w Node> {
    world.mesh.nodes.values().filter(|node| {
        let mut held = world.machine(&node.name).services();
        node.is_observed()
            && (world.services_on(&node.name).any(has_data)
                || held.any(|(name, held)| deployed_kind(name, held).is_some()))
    })
}

/// The machines with data that have no key yet.
pub(crate) fn machines_without_key<'w>(world: &'w World<'_>) -> impl Iterator<Item = &'w Node> {
    machines_with_data(world).filter(|node| held_file(world, node, KEY_FILE).is_none())
}

pub(super) fn held_file<'w>(world: &World<'w>, node: &Node, file: &str) -> Option<&'w FileEntry> {
    let name = ServiceName::new(BACKUP_SERVICE).ok()?;
    let held = world.machine(&node.name).holds_composed(&name)?;
    held.command(&name, file)
}

/// Finds an undefined name in the key's template. `templates` must have placeholders for the secrets.
pub(in crate::compose) fn validate(templates: &Templates, mesh: &Mesh) -> Option<TemplateError> {
    mesh.backup.as_ref()?;
    let services = mesh.services.values().filter(|service| has_data(service));
    let mut nodes = services.flat_map(|service| mesh.machines_of(service));
    nodes.find_map(|node| {
        let error = render_url(templates, (mesh, node), KEY, BTreeMap::new()).err();
        error.filter(|error| error.missing.is_some())
    })
}

fn options(key: &Key) -> Zeroizing<String> {
    Zeroizing::new(format!("user = \"{}\"\n", **key))
}

fn destination(world: &World<'_>, backup: &Backup) -> String {
    let directory = backup::directory(&world.mesh.name, backup.environment.as_ref());
    let path = backup.to.trim_start_matches("s3://");
    ShellScript::default()
        .set("directory", &format!("{path}/{directory}"))
        .set("endpoint", backup.endpoint.as_deref().unwrap_or_default())
        .set("region", backup.region.as_deref().unwrap_or_default())
        .set("schedule", &backup.schedule)
        // Tells whether a key that this operator cannot read still has the same template.
        .set("key_template", &Digest::of(backup.key.as_bytes()).short())
        .finish()
}

impl Composer {
    /// `None` if the machine keeps its key: in a push from the deployed record, or if only its secret is unreadable.
    fn backup_key(
        &self,
        world: &World<'_>,
        node: &Node,
        backup: &Backup,
    ) -> Result<Option<Key>, TemplateError> {
        let (mesh, held) = (world.mesh, held_file(world, node, DESTINATION_FILE));
        if mesh.recorded.is_whole_mesh && held.is_some() {
            return Ok(None);
        }
        let is_unchanged = || {
            let digest = Digest::of(destination(world, backup).as_bytes());
            held.is_some_and(|file| file.sha256 == digest)
        };
        let values = secrets::current(mesh, &world.provisions.secrets);
        match render_url(&self.templates, (mesh, node), KEY, values) {
            Ok(key) => match Backup::check_key(&key) {
                Ok(()) => Ok(Some(key)),
                Err(cause) => Err(TemplateError::new(KEY, None, cause)),
            },
            Err(error) if error.remedy.is_some() && is_unchanged() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The machines whose key or destination changes, each with its key.
    pub(crate) fn new_backup_keys(
        &self,
        world: &World<'_>,
        backup: &Backup,
    ) -> BTreeMap<NodeName, Result<Key, TemplateError>> {
        let destination = destination(world, backup);
        let new_key = |node: &Node| {
            let has = |file, text: &str| {
                let held = held_file(world, node, file);
                held.is_some_and(|held| held.sha256 == Digest::of(text.as_bytes()))
            };
            let key = self.backup_key(world, node, backup).transpose()?;
            let is_held = |key| has(KEY_FILE, &options(key)) && has(DESTINATION_FILE, &destination);
            (!key.as_ref().is_ok_and(is_held)).then(|| (node.name.clone(), key))
        };
        machines_with_data(world).filter_map(new_key).collect()
    }

    pub(super) fn add_key(
        &self,
        world: &World<'_>,
        node: &Node,
        backup: &Backup,
        files: &mut Files<'_>,
    ) -> Result<(), ComposeError> {
        let key = self.backup_key(world, node, backup);
        let key = key.map_err(|source| ComposeError::Template {
            service: files.service.clone(),
            source: Box::new(source),
        })?;
        let Some(key) = key else {
            let held = [KEY_FILE, DESTINATION_FILE].map(|file| held_file(world, node, file));
            (held.into_iter().flatten()).for_each(|file| files.keep(file.clone()));
            return Ok(());
        };
        files.command(KEY_FILE, &options(&key))?;
        files.command(DESTINATION_FILE, &destination(world, backup))
    }
}
