//! The `manifests` courier, for GitOps. It writes a site's `resources.yaml` and `secrets.yaml` to a directory on the
//! controller. `secrets.yaml` has mode 0600, and git is told to ignore it.
//!
//! A successful send means that the files were written, not that the cluster has applied them. For certificates:
//!
//! - The site never delays a peer's renewal. The cluster rejects the renewed peer until the files are applied, and the
//!   failed polls are retried.
//! - The site's own renewal counts as active once written, although the cluster may present the old certificate for
//!   days. Peers therefore keep the previous pin until the next renewal, and accept it until it expires.
//!
//! A send is refused if it would overwrite a file that grid did not write. Anyone with write access can forge the state
//! file, so its size is limited and its text is sanitized.

mod directory;
mod gitignore;

use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;

use camino::Utf8Path;
use jiff::Timestamp;

use super::courier::{QueryMode, QueryRequest, SendRequest};
use super::protocol::message::sanitize;
use super::receipt::{
    Answer, Applied, Failure, Outcome, ProbeResult, RemoteState, StepKind, failure,
};
use crate::state::Release;
use crate::state::bundle::Content;
use crate::state::manifest::Manifest;
use crate::types::Digest;
use directory::{OutputDirectory, failed, file_digest, mode, named};

/// Writes a site's resources to its directory.
pub(super) fn send(request: &SendRequest) -> Outcome {
    write(request).unwrap_or_else(|outcome| *outcome)
}

/// An error is uncertain if the send was committed. The next send or query then completes it.
fn write(request: &SendRequest) -> Result<Outcome, Box<Outcome>> {
    let path = Utf8Path::new(request.target.node.root.as_str());
    let mut directory = OutputDirectory::open_or_create(path).map_err(Outcome::Refused)?;
    let held = directory.held();
    let is_replaced = match held {
        None => request.replaces.is_empty(),
        Some(held) => held == request.token || request.replaces.contains(&held),
    };
    if !is_replaced && !request.take_over {
        let log = directory.log();
        return Ok(Outcome::Fenced { held, log });
    }
    let manifest: &Manifest = &request.bundle.manifest;
    let contents = contents(request, &directory).map_err(Outcome::Refused)?;
    reject_unmanaged(&directory, manifest).map_err(Outcome::Refused)?;

    let mut applied = Applied::default();
    let mut changed = BTreeMap::new();
    for (name, file) in named(manifest) {
        if directory.has(name, file) {
            continue;
        }
        let Some(bytes) = contents.get(&file.sha256) else {
            continue; // `contents` has verified the existing file
        };
        changed.insert(name, (*bytes, mode(file)));
        applied.files = applied.files.saturating_add(1);
        applied.bytes = applied.bytes.saturating_add(file.size);
        // The recorded hash matches, so the file was edited or deleted outside grid.
        if directory.wrote(name) == Some(&file.sha256) {
            applied.mended.push(format!("{name} was written again"));
        }
    }
    applied.notes = vec![NOT_OBSERVED.to_owned()];
    if changed.contains_key(gitignore::SECRETS) {
        let note = gitignore::add_new_secrets(directory.path()).map_err(Outcome::Refused)?;
        applied.notes.extend(note);
    }
    directory.stage(&changed).map_err(Outcome::Refused)?;
    let line = format!("{:.0} {}", Timestamp::now(), sanitize(&request.sender));
    directory.begin(request.token, manifest, line)?;
    directory.finish().map_err(Outcome::Uncertain)?;
    if applied.files > 0 {
        applied.applied = manifest.services.keys().cloned().collect();
    }
    Ok(Outcome::Applied(applied))
}

/// The note on every successful send of the `manifests` courier.
pub const NOT_OBSERVED: &str = "rendered, not observed";

/// Fails if the send would overwrite an unmanaged file.
fn reject_unmanaged(directory: &OutputDirectory, manifest: &Manifest) -> Result<(), Failure> {
    for (name, _) in named(manifest) {
        if directory.wrote(name).is_some() {
            continue;
        }
        let path = directory.path().join(name);
        if fs::symlink_metadata(&path).is_ok() {
            let mut failure = failure(
                StepKind::Install,
                format!("{path} already exists, and grid did not write it"),
            );
            failure.hint = Some("move it away, or give the machine another `folder`".to_owned());
            return Err(failure);
        }
    }
    Ok(())
}

/// The contents to write, by digest. A file that the bundle lacks must be intact in the directory.
fn contents<'a>(
    request: &'a SendRequest,
    directory: &OutputDirectory,
) -> Result<BTreeMap<Digest, &'a [u8]>, Failure> {
    let mut all = BTreeMap::new();
    for (name, file) in named(&request.bundle.manifest) {
        match request.bundle.contents.get(&file.sha256) {
            Some(Content::Bytes(bytes)) => {
                all.insert(file.sha256, bytes.as_slice());
            }
            _ => {
                let path = directory.path().join(name);
                let found = file_digest(&path).map_err(|e| failed(StepKind::Verify, &path, &e))?;
                if found != Some(file.sha256) {
                    let cause = format!("{path} is modified or missing, and grid has no copy");
                    return Err(failure(StepKind::Verify, cause));
                }
            }
        }
    }
    Ok(all)
}

/// Inspects the directory without changing it. Files are not compared while a send is pending.
fn inspect(directory: OutputDirectory, expected: Option<&Release>) -> Result<ProbeResult, Failure> {
    let mut differs = Vec::new();
    if let (Some(release), false) = (expected, directory.is_pending()) {
        let files = named(release).filter(|(name, file)| !directory.has(name, file));
        differs.extend(files.map(|(name, _)| name.to_owned()));
    }
    let (token, manifest) = directory.holds()?;
    let current = manifest.map(|manifest| Release::of(manifest).digest());
    if current != expected.map(Release::digest) {
        differs.clear();
    }
    let differing = u64::try_from(differs.len()).unwrap_or(u64::MAX);
    differs.truncate(ProbeResult::MAX_LISTED_FILES);
    Ok(ProbeResult {
        token,
        current,
        differing,
        differs,
        ..ProbeResult::default()
    })
}

/// Answers a query from the directory's state.
pub(super) fn ask(question: &QueryRequest) -> Answer {
    let path = Utf8Path::new(question.target.node.root.as_str());
    if let QueryMode::Look(expected) = &question.manner {
        let probe = OutputDirectory::lock(path).and_then(|directory| match directory {
            Some(directory) => inspect(directory, expected.as_deref()),
            None => Ok(ProbeResult::default()),
        });
        return probe.map_or_else(Answer::Unknown, Answer::Seen);
    }
    let directory = match OutputDirectory::open(path) {
        Ok(directory) => directory,
        Err(failure) => return Answer::Unknown(failure),
    };
    let Some(directory) = directory else {
        return Answer::Holds(RemoteState::default());
    };
    let log = directory.log();
    match directory.holds() {
        Ok((token, manifest)) => Answer::Holds(RemoteState {
            token,
            manifest: manifest.map(|manifest| Arc::new(Release::of(manifest))),
            log,
            ..RemoteState::default()
        }),
        Err(failure) => Answer::Unknown(failure),
    }
}
