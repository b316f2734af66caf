//! Computes the arguments, archives and time limits of a request before connecting.

use std::time::Duration;

use super::layout::{batches, is_batched};
use super::plan::Plan;
use super::tar::Tar;
use crate::delivery::courier::{QueryMode, QueryRequest, SendRequest};
use crate::delivery::receipt::{FailedStep, Failure, failure};
use crate::delivery::script::{Launch, quote, receive_script};
use crate::state::manifest::Manifest;
use crate::types::{AbsolutePath, Digest};

/// The slowest accepted hashing speed on a machine, in bytes per second.
const MIN_HASH_RATE: u64 = 8 * 1024 * 1024;

/// The directory for unpacking, relative to the machine's root.
const UNPACK_DIR: &str = "run/new";

pub(in crate::delivery) struct PreparedSend {
    launch: Launch,
    /// The receiving script, after the values that may be too long for the command line.
    pub(super) script: String,
    /// The archive of changed files.
    pub(super) delta: Tar,
    /// The archive of all files.
    pub(super) all: Tar,
    /// The time allowed for everything except the transfer.
    pub(super) steps: Duration,
}

impl PreparedSend {
    /// `name` is a random suffix for temporary files on the machine. Fails on an invalid owner or path.
    pub(in crate::delivery) fn new(
        request: &SendRequest,
        name: &str,
        lock_wait: Duration,
    ) -> Result<Self, Failure> {
        let refused = |cause: String| failure(FailedStep::Source, cause);
        let manifest = &request.bundle.manifest;
        let plan = Plan::of(manifest).map_err(|error| refused(error.to_string()))?;
        let base = request.base.as_deref();
        let lay_out = |base| {
            Tar::lay_out(&request.bundle, &plan, base, UNPACK_DIR)
                .map_err(|error| refused(error.to_string()))
        };
        let (delta, all) = (lay_out(base)?, lay_out(None)?);
        let replaces: Vec<String> = request.replaces.iter().map(ToString::to_string).collect();
        let or_none = |text: String| {
            if text.is_empty() {
                "-".to_owned()
            } else {
                text
            }
        };
        let launch = Launch {
            become_root: request.target.node.become_root,
            arguments: vec![
                "send".into(),
                request.target.node.root.to_string(),
                lock_wait.as_secs().to_string(),
                name.to_owned(),
                or_none(super::message::sanitize(&request.sender)),
                request.token.to_string(),
                or_none(replaces.join(",")),
                u8::from(request.take_over).to_string(),
                request.bundle.digest.to_string(),
                Digest::of(&plan.sums).to_string(),
                base.map_or_else(|| "-".to_owned(), |base| base.digest().to_string()),
                delta.size.to_string(),
                all.size.to_string(),
            ],
        };
        let limits = |manifest: &Manifest| {
            let of = |s: &crate::state::manifest::ServiceManifest| {
                let l = &s.limits;
                [l.test, l.load, l.load, l.apply, l.check, l.remove]
                    .into_iter()
                    .fold(60, u64::saturating_add)
            };
            manifest
                .services
                .values()
                .map(of)
                .fold(0, u64::saturating_add)
        };
        let base_limits = base.map_or(0, |base| limits(base));
        let hashing = all.size / MIN_HASH_RATE;
        // Doubled to allow for a rollback.
        let steps = limits(manifest)
            .saturating_add(base_limits)
            .saturating_mul(2)
            .saturating_add(manifest.migrations().values().sum())
            .saturating_add(hashing.saturating_mul(4));
        let declared: Vec<&str> = manifest
            .declared_modes()
            .map(AbsolutePath::as_str)
            .collect();
        let declared = quote(&declared.join("\n"));
        let batches = quote(&batches(manifest, base.map(|base| &**base)));
        let migrations: Vec<String> = manifest
            .apply_order()
            .into_iter()
            .filter_map(|name| Some(format!("{name}:{}", manifest.migrations().get(name)?)))
            .collect();
        let migrations = quote(&migrations.join(" "));
        let has_owners = u8::from(manifest.files().any(|file| file.owner.is_some()));
        let new_plan = quote(&plan.for_cache(is_batched(manifest)));
        Ok(Self {
            launch,
            script: format!(
                "declared_modes={declared} migrations={migrations} has_owners={has_owners}\n\
                 new_plan={new_plan}\nbatches={batches}\n{}",
                receive_script()
            ),
            delta,
            all,
            steps: Duration::from_secs(steps),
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
    let prepared = PreparedSend::new(request, "none", Duration::ZERO)?;
    Ok((prepared.delta.files, prepared.delta.content))
}

/// The command for a query. Fails if the expected release has an invalid owner.
pub(in crate::delivery) fn question(
    question: &QueryRequest,
    name: &str,
    sender: &str,
    wait: Duration,
) -> Result<Launch, Failure> {
    let node = &question.target.node;
    let (mode, expected) = match &question.manner {
        QueryMode::Settle => ("ask", Vec::new()),
        QueryMode::Look(None) => ("peek", vec!["-".to_owned(); 2]),
        QueryMode::Look(Some(release)) => {
            let plan = Plan::of(release).map_err(|error| {
                failure(
                    FailedStep::Source,
                    format!("the last sent release: {error}"),
                )
            })?;
            let sums = Digest::of(&plan.sums).to_string();
            ("peek", vec![release.digest().to_string(), sums])
        }
    };
    let mut launch = Launch {
        become_root: node.become_root,
        arguments: vec![
            mode.to_owned(),
            node.root.to_string(),
            wait.as_secs().to_string(),
            name.to_owned(),
            sender.to_owned(),
        ],
    };
    launch.arguments.extend(expected);
    Ok(launch)
}

/// The receiving script for a query.
pub(super) fn query_script(manner: &QueryMode) -> String {
    let batches = match manner {
        QueryMode::Look(Some(release)) => batches(release, None),
        _ => String::new(),
    };
    format!("batches={}\n{}", quote(&batches), receive_script())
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
