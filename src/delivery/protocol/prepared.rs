//! Computes the arguments, archives and time limits of a request before connecting.

use std::sync::Arc;
use std::time::Duration;

use super::directories::Changes;
use super::layout::{Batches, LargeFiles, skippable, verified_ranges};
use super::message::ArchiveKind;
use super::plan::Plan;
use super::request::{Request, SendFields};
use super::tar::Tar;
use crate::delivery::compression::FrameCache;
use crate::delivery::courier::{QueryMode, QueryRequest, SendRequest};
use crate::delivery::early_builds::EarlyAction;
use crate::delivery::inspect::Inspection;
use crate::delivery::receipt::{Failure, StepKind, failure};
use crate::delivery::script::Launch;
use crate::delivery::traffic::assets::AssetScript;
use crate::state::manifest::Manifest;
use crate::state::release::OnListener;
use crate::state::steps::STEPS;
use crate::types::Digest;

/// The slowest accepted hashing speed on a machine, in bytes per second.
const MIN_HASH_RATE: u64 = 8 * 1024 * 1024;

/// An archive up to this size follows the script without waiting for the machine's request, which saves a round trip.
const MAX_EARLY_BYTES: u64 = 256 * 1024;
/// Opening a file counts as hashing this many bytes.
const BYTES_PER_FILE: u64 = 1024;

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
    pub early_build: Option<EarlyAction>,
    pub assets: AssetScript,
    pub web_services: Vec<crate::types::ServiceName>,
    /// Whether a send may leave unchanged services and unchanged large files unverified.
    pub skips_unchanged: bool,
    /// Shared with the sends to other machines.
    pub frames: Option<Arc<FrameCache>>,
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

/// The inputs from which a send's archives are laid out.
pub(in crate::delivery) struct Payload<'a> {
    request: &'a SendRequest,
    plan: Plan,
    changes: Changes<'a>,
}

fn refused(cause: impl ToString) -> Failure {
    failure(StepKind::Source, cause.to_string())
}

impl<'a> Payload<'a> {
    /// Fails on an invalid owner.
    pub(in crate::delivery) fn new(request: &'a SendRequest) -> Result<Self, Failure> {
        Ok(Self {
            request,
            plan: Plan::of(&request.bundle.manifest).map_err(refused)?,
            changes: Changes::new(&request.bundle, request.base.as_deref()),
        })
    }

    /// Leaves the new directories out of the delta. A machine that lacks them requests the full archive.
    pub(in crate::delivery) fn assume_early_build(&mut self) {
        self.changes.is_built_early = true;
    }

    pub(super) fn archive(&self, kind: ArchiveKind) -> std::io::Result<Tar<'_>> {
        Tar::lay_out(&self.request.bundle, &self.plan, &self.changes, kind)
    }
}

pub(in crate::delivery) struct PreparedSend<'a> {
    launch: Launch,
    /// The request.
    pub(super) script: String,
    pub(super) payload: &'a Payload<'a>,
    /// The archive that the machine requests if it has the expected release. There is none if that is the new one.
    pub(super) expected: Option<(ArchiveKind, Tar<'a>)>,
    /// Whether that archive follows a compressed script at once.
    pub(super) is_early: bool,
    pub(super) frames: Option<Arc<FrameCache>>,
    hashing: Duration,
    /// The time allowed for everything except the transfer.
    pub(super) steps: Duration,
}

/// The time that the commands of `manifest` may take, in seconds.
fn command_seconds(manifest: &Manifest) -> u64 {
    let services = manifest.services.iter().flat_map(|(name, service)| {
        let long = STEPS
            .iter()
            .filter(|step| step.skipped_if.is_some() || **step == crate::state::steps::OVERLAP);
        let long =
            long.filter_map(|step| service.command(name, step.name).map(|_| LONG_STEP_SECONDS));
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

impl<'a> PreparedSend<'a> {
    /// Fails on an invalid path.
    pub(in crate::delivery) fn new(
        payload: &'a Payload<'a>,
        exchange: &Exchange,
    ) -> Result<Self, Failure> {
        let (request, plan, changes) = (payload.request, &payload.plan, &payload.changes);
        let manifest = &request.bundle.manifest;
        let base = request.base.as_deref();
        let expected = match base {
            Some(base) if base.digest() == request.bundle.digest => None,
            Some(_) => Some(ArchiveKind::Delta),
            None => Some(ArchiveKind::All),
        };
        let expected = expected.map(|kind| payload.archive(kind).map(|tar| (kind, tar)));
        let expected = expected.transpose().map_err(refused)?;
        let early = match &expected {
            Some((ArchiveKind::Delta, tar)) if tar.size <= MAX_EARLY_BYTES => "delta",
            Some((ArchiveKind::All, tar)) if tar.size <= MAX_EARLY_BYTES => "all",
            _ => "",
        };
        let skips_unchanged = exchange.skips_unchanged && !request.take_over;
        let skipped = if skips_unchanged {
            skippable(manifest, changes)
        } else {
            Vec::new()
        };
        let sizes = manifest
            .files()
            .map(|file| file.size.saturating_add(BYTES_PER_FILE));
        let hashing = sizes.fold(0, u64::saturating_add) / MIN_HASH_RATE;
        let migrations = manifest.migrations().iter();
        let ports = manifest.server_ports.iter();
        let has_no_image = !request.take_over
            && base.is_some_and(|base| {
                let mut files = base.files().chain(manifest.files());
                !files.any(|file| file.path.as_str().ends_with("/.container"))
            });
        let fields = Request {
            digest: Some(request.bundle.digest),
            sums: Some(Digest::of(&plan.sums)),
            batches: Batches::of(manifest, Some((changes, plan))),
            send: SendFields {
                token: request.token.to_string(),
                replaces: texts(&request.replaces),
                take_over: request.take_over,
                may_repair: request.may_repair,
                base: base.map(|base| base.digest()),
                same_code: texts(&changes.same_code),
                kept: texts(changes.kept.keys()),
                changed: texts(changes.kept.values().flatten()),
                closing: texts(changes.closing_providers()),
                server_ports: texts(ports.map(|(name, port)| format!("{name}:{port}"))),
                patches: expected.iter().flat_map(|(_, tar)| tar.patches()).collect(),
                verified: verified_ranges(plan, &skipped),
                skipped: texts(skipped),
                large: LargeFiles::of(manifest),
                skips_unchanged,
                early,
                declared_modes: texts(manifest.declared_modes()),
                migrations: texts(migrations.map(|(name, limit)| format!("{name}:{limit}"))),
                web_services: texts(&exchange.web_services),
                tested: texts(&manifest.tested),
                foreign: texts(&manifest.foreign),
                private: texts(&manifest.directories.private),
                first_loads: texts(manifest.first_loads.iter().filter(|_| !request.take_over)),
                same_mode: texts(&manifest.directories.unchanged),
                default_ports: texts(manifest.default_ports.iter().map(
                    |port| match port.on_listener {
                        OnListener::Refuses => format!("{}:{}", port.number, port.service),
                        OnListener::StaysOpen => port.number.to_string(),
                        OnListener::Closes => format!("{}:", port.number),
                    },
                )),
                rolled_back: texts(&manifest.rolled_back),
                frozen: texts(&manifest.frozen),
                set_aside: texts(&manifest.set_aside),
                accepted: texts(&manifest.accepted),
                templates: texts(&manifest.templates),
                has_no_image,
                secrets: changes.build_secrets(&request.secrets),
                has_owners: manifest.files().any(|file| file.owner.is_some()),
                reserve: MIN_RESERVE_BYTES
                    + changes.replaced_install_bytes().min(MAX_RESERVE_BYTES),
                pause: exchange.pause,
                early_build: exchange.early_build.map_or("", EarlyAction::word),
                assets: exchange.assets.clone(),
                home_pages: texts(&manifest.home_pages.services),
                home_page_script: manifest.home_pages.script.clone(),
            },
            ..exchange.request("send", &request.sender)
        };
        let tested = manifest.home_pages.services.iter();
        let page_seconds =
            tested.filter_map(|name| Some(manifest.services.get(name)?.limits.check));
        // Doubled to allow for a rollback, and for the requests before and after a new version.
        let seconds = command_seconds(manifest)
            .saturating_add(base.map_or(0, |base| command_seconds(base)))
            .saturating_add(page_seconds.sum())
            .saturating_mul(2)
            .saturating_add(manifest.migrations().values().sum())
            .saturating_add(hashing.saturating_mul(4));
        let waits = exchange.sync_timeout.saturating_mul(SYNCS_PER_SEND) + exchange.pause;
        Ok(Self {
            launch: fields.launch(&request.target.node),
            script: fields.script(&request.target.node),
            payload,
            expected,
            is_early: !early.is_empty(),
            frames: exchange.frames.clone(),
            hashing: Duration::from_secs(hashing),
            steps: Duration::from_secs(seconds).saturating_add(waits),
        })
    }

    pub(in crate::delivery) fn launch(&self) -> &Launch {
        &self.launch
    }

    /// The time allowed for verifying checksums, during which the machine is silent.
    pub(in crate::delivery) fn hashing(&self) -> Duration {
        self.hashing
    }
}

/// The number of files and content bytes that a send would transfer, given its base release.
pub fn transfer_size(request: &SendRequest) -> Result<(u64, u64), Failure> {
    let payload = Payload::new(request)?;
    let delta = payload.archive(ArchiveKind::Delta).map_err(refused)?;
    Ok((delta.files, delta.content))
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
                failure(StepKind::Source, format!("the last sent release: {error}"))
            })?;
            Request {
                digest: Some(release.digest()),
                sums: Some(Digest::of(&plan.sums)),
                batches: Batches::of(release, None),
                send: SendFields {
                    templates: release.templates.iter().cloned().collect(),
                    ..SendFields::default()
                },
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
