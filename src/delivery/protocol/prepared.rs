//! Computes the arguments, archives and time limits of a request before connecting.

use std::time::Duration;

use super::directories::Changes;
use super::layout::batches;
use super::message::ArchiveKind;
use super::plan::Plan;
use super::request::{Request, SendFields};
use super::tar::Tar;
use crate::delivery::courier::{QueryMode, QueryRequest, SendRequest};
use crate::delivery::inspect::Inspection;
use crate::delivery::receipt::{FailedStep, Failure, failure};
use crate::delivery::script::Launch;
use crate::state::manifest::Manifest;
use crate::types::Digest;

/// The slowest accepted hashing speed on a machine, in bytes per second.
const MIN_HASH_RATE: u64 = 8 * 1024 * 1024;

/// The directory for unpacking, relative to the machine's root.
const UNPACK_DIR: &str = "run/new";

/// The room for a rollback's own records, and the most that is added for installed files.
const MIN_RESERVE_BYTES: u64 = 128 * 1024;
const MAX_RESERVE_BYTES: u64 = 16 * 1024 * 1024;

/// The time allowed for `setup` or `build`, whose timeouts are not in the manifest.
const LONG_STEP_SECONDS: u64 = 2 * 3600;
/// A send syncs for its token, its installed files, a rollback and its end.
const SYNCS_PER_SEND: u32 = 4;

/// The settings of one exchange with a machine.
#[derive(Debug, Clone, Default)]
pub(in crate::delivery) struct Exchange {
    /// A random suffix for temporary files on the machine.
    pub id: String,
    pub lock_wait: Duration,
    pub sync_timeout: Duration,
    /// How long a prepared machine waits for the controller. Zero: it does not wait.
    pub pause: Duration,
}

impl Exchange {
    fn request(&self, mode: &'static str, sender: &str) -> Request {
        Request {
            mode,
            id: self.id.clone(),
            sender: sender.to_owned(),
            lock_wait: self.lock_wait,
            sync_timeout: self.sync_timeout,
            ..Request::default()
        }
    }
}

pub(in crate::delivery) struct PreparedSend {
    launch: Launch,
    /// The request and the receiver.
    pub(super) script: String,
    /// The archive of changed files.
    pub(super) delta: Tar,
    /// The archive of all files.
    pub(super) all: Tar,
    /// The time allowed for everything except the transfer.
    pub(super) steps: Duration,
}

/// The time that the commands of `manifest` may take, in seconds.
fn command_seconds(manifest: &Manifest) -> u64 {
    let services = manifest.services.iter().flat_map(|(name, service)| {
        let long = ["setup", "build"].map(|step| service.command(name, step));
        let long = long.into_iter().flatten().map(|_| LONG_STEP_SECONDS);
        let l = service.limits;
        [360, l.test, l.load, l.load, l.apply, l.check, l.remove]
            .into_iter()
            .chain(long)
    });
    services.fold(0, u64::saturating_add)
}

fn texts<T: ToString>(items: impl IntoIterator<Item = T>) -> Vec<String> {
    items.into_iter().map(|item| item.to_string()).collect()
}

impl PreparedSend {
    /// Fails on an invalid owner or path.
    pub(in crate::delivery) fn new(
        request: &SendRequest,
        exchange: &Exchange,
    ) -> Result<Self, Failure> {
        let refused = |cause: String| failure(FailedStep::Source, cause);
        let manifest = &request.bundle.manifest;
        let plan = Plan::of(manifest).map_err(|error| refused(error.to_string()))?;
        let base = request.base.as_deref();
        let changes = Changes::new(&request.bundle, base);
        let lay_out = |kind| {
            Tar::lay_out(&request.bundle, &plan, &changes, kind, UNPACK_DIR)
                .map_err(|error| refused(error.to_string()))
        };
        let (delta, all) = (lay_out(ArchiveKind::Delta)?, lay_out(ArchiveKind::All)?);
        let migrations = manifest.migrations().iter();
        let fields = Request {
            digest: Some(request.bundle.digest),
            sums: Some(Digest::of(&plan.sums)),
            batches: batches(manifest, Some(&changes)),
            send: SendFields {
                token: request.token.to_string(),
                replaces: texts(&request.replaces),
                take_over: request.take_over,
                base: base.map(|base| base.digest()),
                kept: texts(changes.kept.keys()),
                changed: texts(changes.kept.values().flatten()),
                closing: texts(changes.closing_providers()),
                delta_size: delta.size,
                full_size: all.size,
                declared_modes: texts(manifest.declared_modes()),
                migrations: texts(migrations.map(|(name, limit)| format!("{name}:{limit}"))),
                has_owners: manifest.files().any(|file| file.owner.is_some()),
                reserve: MIN_RESERVE_BYTES
                    + changes.replaced_install_bytes().min(MAX_RESERVE_BYTES),
                pause: exchange.pause,
            },
            ..exchange.request("send", &request.sender)
        };
        // Doubled to allow for a rollback.
        let seconds = command_seconds(manifest)
            .saturating_add(base.map_or(0, |base| command_seconds(base)))
            .saturating_mul(2)
            .saturating_add(manifest.migrations().values().sum())
            .saturating_add((all.size / MIN_HASH_RATE).saturating_mul(4));
        let waits = exchange.sync_timeout.saturating_mul(SYNCS_PER_SEND) + exchange.pause;
        Ok(Self {
            launch: fields.launch(&request.target.node),
            script: fields.script(&request.target.node),
            delta,
            all,
            steps: Duration::from_secs(seconds).saturating_add(waits),
        })
    }

    pub(in crate::delivery) fn launch(&self) -> &Launch {
        &self.launch
    }

    /// The time allowed for verifying checksums, during which the machine is silent.
    pub(in crate::delivery) fn hashing(&self) -> Duration {
        Duration::from_secs(self.all.size / MIN_HASH_RATE)
    }
}

/// The number of files and content bytes that a send would transfer, given its base release.
///
/// # Errors
/// Fails if a file has an invalid owner or a path that cannot be archived.
pub fn transfer_size(request: &SendRequest) -> Result<(u64, u64), Failure> {
    let prepared = PreparedSend::new(request, &Exchange::default())?;
    Ok((prepared.delta.files, prepared.delta.content))
}

/// The command and the script for a query. Fails if the expected release has an invalid owner.
pub(in crate::delivery) fn query(
    query: &QueryRequest,
    inspection: &Inspection,
    exchange: &Exchange,
    sender: &str,
) -> Result<(Launch, String), Failure> {
    let mut request = match &query.manner {
        QueryMode::Settle => exchange.request("ask", sender),
        QueryMode::Look(None) => exchange.request("peek", sender),
        QueryMode::Look(Some(release)) => {
            let plan = Plan::of(release).map_err(|error| {
                failure(
                    FailedStep::Source,
                    format!("the last sent release: {error}"),
                )
            })?;
            Request {
                digest: Some(release.digest()),
                sums: Some(Digest::of(&plan.sums)),
                batches: batches(release, None),
                ..exchange.request("peek", sender)
            }
        }
    };
    request.inspection = inspection.fields();
    let node = &query.target.node;
    Ok((request.launch(node), request.script(node)))
}

/// The time allowed for verifying checksums during a query.
pub(in crate::delivery) fn hashing(manner: &QueryMode) -> Duration {
    let QueryMode::Look(Some(release)) = manner else {
        return Duration::ZERO;
    };
    let files = release.services.values().flat_map(|service| &service.files);
    // An installed file is hashed in the release and at its destination.
    let bytes = files.fold(0_u64, |sum, file| {
        sum.saturating_add(file.size.saturating_mul(2))
    });
    Duration::from_secs(bytes / MIN_HASH_RATE)
}
