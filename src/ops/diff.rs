//! Compares a machine's next release with the last one sent, without revealing secrets.

mod edit_masking;
pub(crate) mod remote;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use similar::TextDiff;

use crate::compose::render::MAX_STORED_BYTES;
use crate::compose::sources::Sources;
use crate::delivery::Gate;
use crate::mesh::Mesh;
use crate::push::{DeployOptions, DryRunDispatch, Ports, PushError, PushOptions, push_with};
use crate::state::Release;
use crate::state::bundle::{Bundle, Content};
use crate::state::manifest::FileEntry;
use crate::state::masks::covers_private_sources;
use crate::store::{Contents, MemoryStore, State, Store, StoreError, SystemRandom};
use crate::types::{Digest, Secret, ServiceName};

/// After this time per file, the diff is still correct but no longer minimal.
const DIFF_TIMEOUT: Duration = Duration::from_secs(1);

/// A file that was added, changed or removed.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct FileDiff {
    /// The service that the file belongs to.
    pub service: ServiceName,
    /// The path in the release, or the absolute path of an installed file.
    pub path: String,
    /// The file as last sent. Absent for an added file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old: Option<Attributes>,
    /// The file in the next release or, with `--remote`, on the machine. Absent for a removed file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new: Option<Attributes>,
    /// The hunks of a unified diff, with secrets masked. Empty if the content is unchanged or withheld.
    pub hunks: String,
    /// The reason for not showing changed content.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub withheld: Option<Withheld>,
}

/// A file's metadata. The size and digest are omitted, because they would help to guess a secret.
#[derive(Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub(crate) struct Attributes {
    /// The permission bits in octal, "directory" with any declared bits, or "must be absent". Omitted for a symbolic link, whose content is its target.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<String>,
    /// The declared owner.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
}

/// A reason for not showing a file's content.
#[derive(Debug, Clone, Copy, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Withheld {
    /// The file is private, or has secrets that cannot be masked.
    Secret,
    /// The versions are equal once their secrets are masked.
    OnlySecrets,
    /// The file is not UTF-8 text.
    Binary,
    /// The file is larger than 64 KiB.
    TooLarge,
    /// The store has no masked copy of the sent file.
    NotRecorded,
    /// The path on the machine is a directory, FIFO, socket or device.
    NotAFile,
    /// A parent directory on the machine is a symbolic link that a service could have made.
    BehindLink,
    /// The machine did not read the file: it reads at most 100, and none that is replaced meanwhile.
    NotRead,
}

/// One version of a file.
#[derive(Clone, Copy)]
struct Side<'a> {
    release: &'a Release,
    file: &'a FileEntry,
}

impl Side<'_> {
    /// The digest of the content that is safe to show.
    fn shown(self) -> Result<Digest, Withheld> {
        let file = self.file;
        if file.size > MAX_STORED_BYTES {
            return Err(Withheld::TooLarge);
        }
        if self.release.is_secret_command(file) || self.is_dotenv() {
            return Err(Withheld::Secret);
        }
        // Other commands are private on the machine, but come from the declaration alone.
        if file.path.as_str().starts_with("commands/") {
            return Ok(file.sha256);
        }
        let masks = self.release.masks().ok_or(Withheld::NotRecorded)?;
        let shown = match masks.get(&file.sha256) {
            Some(masked) => masked.ok_or(Withheld::Secret),
            None if file.mode & 0o004 == 0 && file.size > 0 => Err(Withheld::Secret),
            None => Ok(file.sha256),
        }?;
        if covers_private_sources(masks) || file.size == 0 {
            Ok(shown)
        } else {
            Err(Withheld::NotRecorded)
        }
    }

    /// Such files hold secrets by convention, whatever their mode.
    fn is_dotenv(self) -> bool {
        let installed = self.file.install.as_ref().map(|path| path.as_str());
        let path = installed.unwrap_or(self.file.path.as_str());
        let name = path.rsplit('/').next().unwrap_or(path);
        let is_sample = [".example", ".sample", ".dist"]
            .iter()
            .any(|end| name.ends_with(end));
        let has_mask = self
            .release
            .masks()
            .is_some_and(|masks| masks.contains_key(&self.file.sha256));
        (name.ends_with(".env") || name.starts_with(".env.") || name == ".envrc")
            && !is_sample
            && !has_mask
    }

    fn attributes(self) -> Attributes {
        Attributes {
            mode: match self.file.mode & 0o7777 {
                _ if self.file.is_link() => None,
                _ if self.file.is_absent() => Some("must be absent".to_owned()),
                0 if self.file.is_directory() => Some("directory".to_owned()),
                bits if self.file.is_directory() => Some(format!("directory {bits:04o}")),
                bits => Some(format!("{bits:04o}")),
            },
            owner: self.file.owner.clone(),
        }
    }
}

/// The old and the new version of a file.
type Pair<'a> = [Option<Side<'a>>; 2];

/// Simulates a push, so that the diff includes the services and bindings that only later rounds deliver.
pub(crate) fn state_after_push(
    mesh: &Mesh,
    state: &State,
    sources: Arc<dyn Sources>,
    today: jiff::civil::Date,
) -> Result<State, PushError> {
    let mut store = super::push::DryRunStore::<Box<MemoryStore>>::new(state.clone(), None);
    let ports = Ports {
        store: &mut store,
        couriers: &mut DryRunDispatch,
        sources,
        chance: &mut SystemRandom,
        gate: Gate::default(),
        hear: &mut |_| (),
    };
    let options = PushOptions::behind(today);
    push_with(mesh, &options, DeployOptions::default(), ports)?;
    Ok(store.load()?)
}

/// The stored secrets and those read so far, longest first. They are masked even in files that are not templates.
pub(crate) fn known_secrets(state: &State, sources: &dyn Sources) -> Vec<Secret> {
    let mut secrets = sources.told_secrets();
    secrets.extend(state.provisions.secrets.values().cloned());
    for (_, provision) in state.provisions.iter() {
        secrets.extend(
            provision
                .generations()
                .map(|credential| credential.secret.clone()),
        );
    }
    secrets.sort_by_key(|secret| std::cmp::Reverse(secret.expose().len()));
    secrets
}

/// The files that differ between `sent` and `next`, in order of service and path.
pub(crate) fn files(
    sent: Option<&Release>,
    next: &Bundle,
    secrets: &[Secret],
    store: Option<&mut impl Store>,
) -> Result<Vec<FileDiff>, StoreError> {
    let changed = changed_files(sent, &next.manifest);
    let (mut contents, mut stored) = (Contents::new(), BTreeSet::new());
    for digest in changed
        .values()
        .flatten()
        .flatten()
        .flat_map(|side| side.shown())
    {
        match next.contents.get(&digest) {
            Some(Content::Bytes(bytes)) => _ = contents.insert(digest, bytes.clone()),
            _ => _ = stored.insert(digest),
        }
    }
    if let Some(store) = store.filter(|_| !stored.is_empty()) {
        contents.extend(store.contents(&stored)?);
    }
    let diffs = changed.into_iter().map(|((service, path), pair)| {
        let [old, new] = pair.map(|side| side.map(Side::attributes));
        let hunks = hunks(pair, &contents, secrets);
        FileDiff {
            service: service.clone(),
            path: path.to_owned(),
            old,
            new,
            withheld: hunks.as_ref().err().copied(),
            hunks: hunks.unwrap_or_default(),
        }
    });
    Ok(diffs.collect())
}

fn changed_files<'a>(
    sent: Option<&'a Release>,
    next: &'a Release,
) -> BTreeMap<(&'a ServiceName, &'a str), Pair<'a>> {
    let (old, new) = (sent.map(by_path).unwrap_or_default(), by_path(next));
    let keys = old.keys().chain(new.keys());
    keys.map(|key| (*key, [old.get(key).copied(), new.get(key).copied()]))
        .filter(|(_, [old, new])| old.map(|side| side.file) != new.map(|side| side.file))
        .collect()
}

fn by_path(release: &Release) -> BTreeMap<(&ServiceName, &str), Side<'_>> {
    let mut files = BTreeMap::new();
    for (name, service) in &release.services {
        // The version marker only repeats that other files changed.
        let marker = format!("commands/{name}/version");
        for file in service
            .files
            .iter()
            .filter(|file| file.path.as_str() != marker)
        {
            let installed = file.install.as_ref();
            let path = installed.map_or(file.path.as_str(), |path| path.as_str());
            files.insert((name, path), Side { release, file });
        }
    }
    files
}

fn hunks(pair: Pair<'_>, contents: &Contents, secrets: &[Secret]) -> Result<String, Withheld> {
    if matches!(pair, [Some(old), Some(new)] if old.file.sha256 == new.file.sha256) {
        return Ok(String::new());
    }
    let [old, new] = pair.map(|side| side.map(|side| text(side, contents, secrets)).transpose());
    let (new, old) = (new?, old?);
    if old == new {
        return Err(Withheld::OnlySecrets);
    }
    Ok(unified(&old.unwrap_or_default(), &new.unwrap_or_default()))
}

fn unified(old: &str, new: &str) -> String {
    let diff = TextDiff::configure()
        .timeout(DIFF_TIMEOUT)
        .diff_lines(old, new);
    diff.unified_diff().to_string()
}

fn text(side: Side<'_>, contents: &Contents, secrets: &[Secret]) -> Result<String, Withheld> {
    let bytes = contents.get(&side.shown()?).ok_or(Withheld::NotRecorded)?;
    let text = std::str::from_utf8(bytes)
        .ok()
        .filter(|text| !text.contains('\0'));
    let mut text = text.ok_or(Withheld::Binary)?.to_owned();
    // A hunk may lack the header by which output redaction recognizes a key.
    if text.contains("PRIVATE KEY-----") {
        return Err(Withheld::Secret);
    }
    for secret in secrets.iter().map(|secret| secret.expose().trim_end()) {
        if !secret.is_empty() && text.contains(secret) {
            text = text.replace(secret, "[secret]");
        }
    }
    if side.file.is_link() {
        text.push('\n');
    }
    Ok(text)
}
