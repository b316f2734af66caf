//! Copies the assets of one version of a service into the directory of another.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::{Operation, Results, TrafficControl, fields, notes};
use crate::delivery::Target;
use crate::delivery::invocation::Invocation;
use crate::types::shell::ShellScript;
use crate::types::{Digest, ReleasePath, ServiceName, shell};

const ASSETS: &str = include_str!("assets.sh");

/// Runs $assets in the directory of service $2 in release $1, as the service's user, and outside any container.
const IN_SERVICE: &str = r#"root=${GRID_RELEASE%/current}
launcher=$root/$1/commands/$2/exec GRID_LIVE=$root/current/services/$2
cd "$root/$1/services/$2" || exit
GRID_RELEASE=$PWD
export GRID_LIVE
shift 2
set -- sh -c "$assets" grid "$@"
for image in "${launcher%/*}"/image.*; do :; done
[ ! -f "$launcher" ] || [ -e "$image" ] || exec sh "$launcher" "$@"
exec "$@""#;

const TIMEOUT: Duration = Duration::from_secs(300);
/// The limit on one version's encoded assets, which the controller holds in memory.
const MAX_ARCHIVE_BYTES: usize = 512 * 1024 * 1024;

/// The asset directories of a service, in one release.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AssetDirectories<'a> {
    pub service: &'a ServiceName,
    pub paths: &'a [ReleasePath],
    /// A prepared release, or `None` for the current one.
    pub release: Option<Digest>,
}

/// The assets of one version, as a tar archive in Base64.
#[derive(Debug, Clone)]
pub(crate) struct AssetArchive(pub Arc<String>);

pub(crate) struct PreparedAssets {
    pub set: Option<String>,
    pub copy_error: Option<String>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum AssetAction<'a> {
    Identify,
    Prepare,
    Pack,
    Add(&'a AssetArchive),
}

/// The output of an [`AssetScript`] for each service on which it succeeded.
pub type AssetReports = BTreeMap<ServiceName, String>;

/// Does [`AssetAction::Prepare`] inside a send. Its argument is one of the services.
#[derive(Debug, Clone, Default)]
pub struct AssetScript {
    pub(crate) services: Vec<String>,
    pub(crate) text: String,
}

impl AssetScript {
    pub(crate) fn of<'a>(all: impl IntoIterator<Item = AssetDirectories<'a>>) -> Self {
        let (mut services, mut cases) = (Vec::new(), Vec::new());
        for directories in all {
            let arguments = directories.arguments(AssetAction::Prepare);
            let quoted: Vec<_> = arguments.iter().map(|word| shell::quote(word)).collect();
            cases.push(format!(
                "({}) set -- {} ;;",
                directories.service,
                quoted.join(" ")
            ));
            services.push(directories.service.to_string());
        }
        let text = format!("case $1 in\n{}\nesac\n{}", cases.join("\n"), script());
        if services.is_empty() {
            Self::default()
        } else {
            Self { services, text }
        }
    }
}

fn script() -> String {
    let assets = ShellScript::default().include(ASSETS).finish();
    ShellScript::default()
        .set("assets", &assets)
        .line(IN_SERVICE)
        .finish()
}

impl AssetDirectories<'_> {
    fn arguments(self, action: AssetAction<'_>) -> Vec<String> {
        let word = match action {
            AssetAction::Identify => "identify",
            AssetAction::Prepare => "prepare",
            AssetAction::Pack => "pack",
            AssetAction::Add(_) => "add",
        };
        let release = self.release.map(|digest| format!("releases/{digest}"));
        let words = [
            release.as_deref().unwrap_or("current"),
            self.service.as_str(),
            word,
        ];
        let paths = self.paths.iter().map(ReleasePath::as_str);
        words.into_iter().chain(paths).map(str::to_owned).collect()
    }

    pub(super) fn invocation(self, action: AssetAction<'_>) -> Invocation {
        let arguments = self.arguments(action);
        let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
        let mut invocation = Invocation::new(&script(), &arguments, TIMEOUT);
        match action {
            AssetAction::Pack => invocation.max_output_bytes = MAX_ARCHIVE_BYTES,
            AssetAction::Add(archive) => invocation.set_input(Arc::clone(&archive.0)),
            _ => {}
        }
        invocation
    }
}

fn set_id(output: &str) -> Option<String> {
    fields(output, "set").next().map(str::to_owned)
}

impl TrafficControl {
    /// Identifies each machine's own assets by their names. `None` if there are none.
    pub fn identify_assets(
        &self,
        directories: AssetDirectories<'_>,
        machines: &[Target],
    ) -> Results<Option<String>> {
        self.run(
            machines,
            Operation::Assets(AssetAction::Identify, directories),
            set_id,
        )
    }

    /// Identifies the assets of a prepared release, and copies the running version's own into it. `None` if both have the
    /// same directory. With a `report`, the send has done so.
    pub fn prepare_assets(
        &self,
        directories: AssetDirectories<'_>,
        machine: &Target,
        report: Option<String>,
    ) -> Result<Option<PreparedAssets>, String> {
        let output = match report {
            Some(output) => output,
            None => self.run_on(
                machine,
                Operation::Assets(AssetAction::Prepare, directories),
            )?,
        };
        Ok(fields(&output, "same")
            .next()
            .is_none()
            .then(|| PreparedAssets {
                set: set_id(&output),
                copy_error: notes(&output).pop(),
            }))
    }

    pub fn fetch_assets(
        &self,
        directories: AssetDirectories<'_>,
        machine: &Target,
    ) -> Result<AssetArchive, String> {
        let output = self.run_on(machine, Operation::Assets(AssetAction::Pack, directories))?;
        let lines = fields(&output, "data").flat_map(|line| [line, "\n"]);
        Ok(AssetArchive(Arc::new(lines.collect())))
    }

    /// Adds the files of `archive` that the directories lack.
    pub fn add_assets(
        &self,
        directories: AssetDirectories<'_>,
        machines: &[Target],
        archive: &AssetArchive,
    ) -> Results<()> {
        self.run(
            machines,
            Operation::Assets(AssetAction::Add(archive), directories),
            |_| (),
        )
    }
}
