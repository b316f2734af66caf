//! Generates the service `grid-backup`, whose job uploads a machine's data to the bucket of `[backup]`.
//!
//! Its files in `commands/grid-backup/`:
//!
//! ```text
//! backup             the job, and the steps of the service
//! key, destination   the options of curl with the key; the bucket and the schedule
//! recipients         the keys for which the archives are encrypted
//! source.SERVICE     the data of a service, and the start of its archive's header
//! proof.SERVICE      shows a recovery that this machine wrote the archive
//! secrets            the digests of the generated secrets, for the header
//! server.SERVICE     the script of `grid backup` for a database server
//! files, review      those for persistent paths, and for the files outside them
//! ```

pub(crate) mod key;
mod sources;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::application::quote_in_unit;
use super::files::Files;
use super::rules::data::deployed_kind;
use super::{ComposeError, Composer, World, data_scripts};
use crate::mesh::application::unit_prefix;
use crate::mesh::backup::BACKUP_SERVICE;
use crate::mesh::{Limits, Node};
use crate::shell_library;
use crate::state::bundle::Content;
use crate::state::manifest::{ServiceManifest, Step};
use crate::state::steps::SETUP;
use crate::types::shell::ShellScript;
use crate::types::{Digest, ServiceName};

type Services = BTreeMap<ServiceName, ServiceManifest>;

/// The scripts that are the same on every machine.
static SCRIPTS: LazyLock<[(&str, String); 3]> = LazyLock::new(|| {
    let data_script = |add: fn(&mut ShellScript)| {
        let mut script = start_data_script();
        add(&mut script);
        script.with_prelude()
    };
    let setup = ShellScript::default()
        .include(shell_library::PACKAGES)
        .include(include_str!("setup.sh"))
        .with_prelude();
    [
        ("files", data_script(data_scripts::add_files)),
        ("review", data_script(data_scripts::add_review)),
        (SETUP.name, setup),
    ]
});

fn start_data_script() -> ShellScript {
    let mut script = ShellScript::default();
    data_scripts::start(script.include(include_str!("arguments.sh")));
    script
}

impl Composer {
    /// Adds the generated service to the `services` of a release, if one of them has data.
    pub(super) fn add_backup(
        &self,
        world: &World<'_>,
        node: &Node,
        services: &mut Services,
        contents: Option<&mut BTreeMap<Digest, Content>>,
    ) -> Result<(), ComposeError> {
        let has_data = || (services.iter()).any(|(name, one)| deployed_kind(name, one).is_some());
        let backup = world.mesh.backup.as_ref();
        let backup = backup.filter(|_| node.is_observed() && has_data());
        let Some((backup, name)) = backup.zip(ServiceName::new(BACKUP_SERVICE).ok()) else {
            return Ok(());
        };
        let mut files = Files::new(&name, contents);
        if world.is_frozen(&name, &node.name) {
            if world.machine(&node.name).holds_composed(&name).is_some() {
                let kept = self.kept(world, &node.name, &name, None, &mut files)?;
                services.insert(name, kept);
            }
            return Ok(());
        }
        self.add_key(world, node, backup, &mut files)?;
        let mut recipients = self.sources().recipients();
        recipients.sort();
        files.command("recipients", &(recipients.join("\n") + "\n"))?;
        let mut script = ShellScript::default();
        sources::add((world, node), backup, services, &mut script, &mut files)?;
        files.command("backup", &job_script(script, world, node, &name))?;
        for step in [Step::Apply, Step::Check, Step::Remove].map(Step::name) {
            files.command(step, &format!("exec sh \"${{0%/*}}/backup\" {step}\n"))?;
        }
        for (file, text) in &*SCRIPTS {
            files.command(file, text)?;
        }
        let limits = Limits::default();
        // The test of a new key uploads an object.
        let check = limits.check * 4;
        services.insert(
            name.clone(),
            files.take_generated(Limits { check, ..limits }),
        );
        Ok(())
    }
}

fn job_script(
    mut script: ShellScript,
    world: &World<'_>,
    node: &Node,
    name: &ServiceName,
) -> String {
    let program = quote_in_unit(&format!("{}/current/commands/{name}/backup", node.root));
    let prefix = unit_prefix(&world.mesh.name, name);
    script
        .set("root", node.root.as_str())
        .set("node", node.name.as_str())
        .set("unit", &format!("{prefix}{}", node.name))
        .set("program", &program.replace('$', "$$"))
        .include(shell_library::BASICS)
        .include(shell_library::LOCK_HOLDER)
        .include(shell_library::TEXT_FILES)
        .include(include_str!("machine.sh"))
        .include(include_str!("upload.sh"))
        .include(include_str!("archive.sh"))
        .include(include_str!("job.sh"))
        .include(include_str!("actions.sh"))
        .with_prelude()
}
