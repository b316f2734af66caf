//! The push: sends to the named machines, then flushes in rounds until no machine is behind.
//!
//! A machine is behind relative to its last acknowledged release, not to the start of this push. Composition alone
//! decides the desired state, and the order of sends follows from it.
//!
//! [`Run::execute`] in `run.rs` runs the steps that are due, in the order of [`stages`]. The central loop has four parts:
//!
//! | Part | Function | File |
//! |---|---|---|
//! | Mint the accounts that a round's machines need | `mint_accounts` of the [`minter`](Run::minter) | `accounts/mint.rs` |
//! | Compose their releases | [`next_batch`](planner::Planner::next_batch) | `rounds/composition.rs` |
//! | Send the releases, and record the acknowledgements | [`run_batch`](Run::run_batch) | `rounds/send.rs` |
//! | Flush: open another round for the machines that are behind now | [`flush`](planner::Planner::flush) | `rounds/planning.rs` |

mod accounts;
mod action;
mod backup_key;
mod batch;
#[cfg(debug_assertions)]
mod cache_check;
mod cached_state;
mod conclusion;
mod data;
mod deployed;
mod diff;
pub(crate) mod dry_run;
mod failures;
mod fence;
mod firewall;
mod handover;
mod health;
mod images;
mod inputs;
mod isolation;
mod keeping;
mod logins;
mod planner;
mod progress;
pub(crate) mod rejected_hosts;
mod remote;
mod report;
mod restarts;
pub(crate) mod rollout;
mod rounds;
mod run;
mod schedule;
mod sites;
mod stages;
mod step;
mod step_history;
mod stored_state;
mod subjects;
mod superseded;
pub(crate) mod survey;
mod traffic;
mod tunnel;
mod verification;
pub(crate) mod versions;

#[cfg(test)]
#[path = "../../tests/push/simulation/data/mod.rs"]
mod data_simulation;
#[cfg(test)]
#[path = "../../tests/push/simulation/traffic.rs"]
mod simulation;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) use diff::Difference;
pub(crate) use dry_run::DryRunDispatch;
pub use failures::Problem;
pub(crate) use failures::fence_owner::{FenceOwner, fence_owner};
pub(crate) use keeping::hotfixes::WorkingCopy;
pub(crate) use report::blocker::{Blocker, blockers};
pub use report::event::Event;
pub(crate) use report::event::SendReason;
pub(crate) use report::held_credentials::{
    locked_out, lockout_faults, pending_lockouts, still_granted,
};
pub(crate) use report::rollouts::{HeldService, RolloutStatus, number_rollbacks, rollout_statuses};
pub use report::{Report, Verdict};
pub(crate) use report::{Waiting, owes, plan, problems, report};
pub(crate) use rollout::rollback::{
    RollbackError, has_previous_version, last_delivery, roll_back, with_followers,
};
pub(crate) use superseded::{
    CommitRelation, History, Origin, Repository, Superseded, compare_checkout, superseded,
    superseded_branch, superseded_copy, superseded_secret,
};
pub(crate) use survey::{Reason, Survey, survey};
pub(crate) use tunnel::handshakes::HandshakeTest;
pub(crate) use versions::{Record, retained_contents};

use crate::compose::sources::Sources;
use crate::data::event::DataEvent;
use crate::data::tracking::end_unassigned_waits;
use crate::delivery::{Dispatch, Gate};
use crate::mesh::{CheckoutState, Mesh};
use crate::provision::certificate::CertificateError;
use crate::store::{Store, StoreError};
use crate::types::{Digest, Finding, NodeName, RandomSource, ServiceName};
pub(crate) use accounts::adopted_secrets::adoptable_secrets;
pub(crate) use conclusion::PushResult;
pub(crate) use data::DataOptions;
pub(crate) use data::persist::undelivered;
pub(crate) use deployed::notes::CurrentSecrets;
pub(crate) use handover::{addresses, retained};
pub(crate) use health::orders::dns_remedy;
pub(crate) use health::selection::{health_test, visits};
pub(crate) use images::execution::pending_images;
use inputs::Inputs;
pub(crate) use isolation::{outcomes, remedies::rollback_hints};
use keeping::Keeping;
pub(crate) use keeping::{DeployedMesh, Scope, adopt, deployed_exposures, refusals, rollbacks};
pub(crate) use logins::probe::probe_logins;
pub(crate) use remote::Remote;
pub(crate) use report::job_waits::job_waits;
pub(crate) use report::stopped::StoppedProcess;
pub(crate) use report::windows::maintenance_findings;
pub(crate) use rollout::migrations::migrations_ahead;
use run::Run;
pub(crate) use sites::diagnosis as site_diagnosis;
use stored_state::StoredState;
pub(crate) use traffic::{maintenance, unreached_balancer};

/// The targets of a push.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Named {
    /// These machines, which are verified even if they are current.
    Nodes(BTreeSet<NodeName>),
    /// Only the machines that are behind.
    Behind,
}

impl Named {
    /// Equal for a push and its repetition.
    fn digest(&self) -> Digest {
        let names = match self {
            Self::Nodes(nodes) => nodes.iter().map(NodeName::as_str).collect(),
            Self::Behind => Vec::new(),
        };
        Digest::of(names.join(" ").as_bytes())
    }
}

/// The targets and limits of a push.
#[derive(Debug, Clone)]
pub struct PushOptions {
    /// The targets.
    pub named: Named,
    /// The maximum number of rounds after the first. Default: twice the longest consumer chain, plus four.
    pub max_rounds: Option<usize>,
    /// After this many machines fail, send only to providers that a consumer waits for. Default: no limit.
    pub max_failures: Option<usize>,
    /// Replace whatever token a machine holds.
    pub take_over: bool,
    /// The user and host to record in each machine's log.
    pub sender: String,
    /// The date used for the expiry of holds and certificates.
    pub today: jiff::civil::Date,
}

impl PushOptions {
    /// A push to the machines that are behind, without limits or a sender.
    pub(crate) fn behind(today: jiff::civil::Date) -> Self {
        Self {
            named: Named::Behind,
            max_rounds: None,
            max_failures: None,
            take_over: false,
            sender: String::new(),
            today,
        }
    }

    fn names(&self, node: &NodeName) -> bool {
        matches!(&self.named, Named::Nodes(named) if named.contains(node))
    }

    /// Whether `node` is named, or the push targets all machines that are behind.
    fn requests(&self, node: &NodeName) -> bool {
        self.names(node) || self.named == Named::Behind
    }

    fn takes_over(&self, node: &NodeName) -> bool {
        self.take_over && self.requests(node)
    }
}

/// The options of a push that concern versions, data and restarts.
#[derive(Debug, Clone, Default)]
pub struct DeployOptions {
    /// Continue halted rollouts.
    pub resume: bool,
    /// Also retain versions of the services without `rollout` or `migrate`, so that they can be rolled back.
    pub keeps_all_versions: bool,
    /// The date of new accounts, for `grid rotate --older-than`. Default: the start of [`PushOptions::today`] in UTC.
    pub now: Option<jiff::Timestamp>,
    pub(crate) scope: Scope,
    /// The refusals that only the caller can find.
    pub(crate) refusals: Vec<refusals::Refusal>,
    /// Whether the push is part of `grid restore --all`.
    pub recovers: bool,
    pub(crate) data: DataOptions,
    /// Whether the names of images keep their stored IDs, as they must for a rollback or a restart.
    pub(crate) keeps_image_names: bool,
    /// `--older`: an image may replace a later one of the same name, and a secret may return to a replaced value.
    pub(crate) allows_older: bool,
    /// Whether the site daemons of the named machines are restarted.
    pub(crate) restarts_site_daemons: bool,
    /// Whether the named machines are those of `--all`.
    pub(crate) names_all: bool,
    /// `--network`.
    pub(crate) delivers_network: bool,
    pub(crate) checkout: CheckoutState,
    pub(crate) working_copy: WorkingCopy,
}

impl DeployOptions {
    /// Whether the push takes its services from the deployed record, and not from the checkout.
    pub(crate) fn works_from_record(&self) -> bool {
        self.recovers || !self.scope.is_everything()
    }

    /// Whether such a push takes the machines and routes from the checkout.
    pub(crate) fn takes_network(&self) -> bool {
        self.recovers || self.delivers_network
    }
}

/// The I/O and randomness that a push depends on.
pub struct Ports<'a> {
    /// The store. The caller must hold the mesh lock.
    pub store: &'a mut dyn Store,
    /// Delivers to machines.
    pub couriers: &'a mut dyn Dispatch,
    /// The operator's sources.
    pub sources: Arc<dyn Sources>,
    /// Randomness for secrets, salts and tokens.
    pub chance: &'a mut dyn RandomSource,
    /// Controls whether new sends may start. The push narrows it after too many failures.
    pub gate: Gate,
    /// Receives progress events.
    pub hear: &'a mut dyn FnMut(Event),
}

impl std::fmt::Debug for Ports<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Ports")
    }
}

/// An error that aborts a push. Everything committed before it remains in the store.
#[derive(Debug, thiserror::Error)]
pub enum PushError {
    /// A store operation failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// An identity could not be minted.
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    /// A named machine is not declared.
    #[error("unknown machine {0}")]
    UnknownNode(NodeName),
}

/// Pushes: sends to the named machines, then flushes every machine that is behind, until none is.
///
/// # Errors
/// See [`PushError`]. Machine failures are not errors; the report lists them.
pub fn push_with(
    mesh: &Mesh,
    options: &PushOptions,
    deploy: DeployOptions,
    ports: Ports<'_>,
) -> Result<Report, PushError> {
    push_with_hooks(mesh, options, deploy, ports, Hooks::default()).map(|result| result.report)
}

/// The parts of a push that only the crate can observe or replace. Options belong in [`DeployOptions`].
#[derive(Default)]
pub(crate) struct Hooks<'a> {
    pub note: Option<&'a dyn Fn(Finding)>,
    /// Whether `note` prints among the events, so that the notes of a successful send need not repeat its warnings.
    pub shows_findings_inline: bool,
    /// Receives the lines of progress and of build output.
    pub remark: Option<&'a dyn Fn(String)>,
    /// Receives the progress of moves.
    pub progress: Option<&'a dyn Fn(DataEvent)>,
    /// Asks whether the writers of a service that grid cannot stop are stopped. Default: they are.
    pub confirm_stopped: Option<&'a dyn Fn(&ServiceName) -> bool>,
    /// Asks the operator a question that `--yes` does not answer. Default: the answer is no.
    pub ask: Option<&'a dyn Fn(&str) -> bool>,
    /// Default: machines may have any key of `[backup]`.
    pub test_key: Option<backup_key::KeyTest<'a>>,
    /// Receives each step before it runs.
    pub plan: Option<&'a RefCell<plan::Plan>>,
    /// Default: the machines that the couriers reach.
    pub remote: Option<Remote>,
    /// Whether a few large files could fill the store.
    pub has_small_store: bool,
    pub rejected_hosts: rejected_hosts::RejectedHosts,
}

pub(crate) fn push_with_hooks(
    mesh: &Mesh,
    options: &PushOptions,
    deploy: DeployOptions,
    ports: Ports<'_>,
    hooks: Hooks<'_>,
) -> Result<PushResult, PushError> {
    let mut state = begin(mesh, options, ports.store, ports.hear)?;
    keeping::open_record(mesh, &ports.sources, &deploy, &mut state)?;
    let with_counts = state.record.with_earlier_counts(mesh);
    let mesh = with_counts.as_ref().unwrap_or(mesh);
    let declared = Keeping::nothing(mesh);
    let mut inputs = Inputs::new(
        (&declared, ports.sources),
        (options, deploy),
        ports.gate,
        hooks,
        ports.couriers,
        &state,
    );
    let mut progress = progress::Progress::default();
    let mut reviewed = data::edits::Reviewed::default();
    if !inputs.deploy.works_from_record() {
        if let Some(ask) = inputs.hooks.ask {
            rollbacks::offer_to_end((&inputs.composer, mesh), &mut state, ask);
        }
        reviewed = data::edits::review(&inputs, &mut state, &mut progress)?;
        reviewed.amend(&mut inputs.deploy);
    }
    let checkout = keeping::Checkout {
        mesh,
        deploy: &inputs.deploy,
        takes_over: options.take_over,
        composer: &inputs.composer,
        sources: &inputs.sources,
        note: &|finding| inputs.note_once(finding),
        is_image_lost: &|state, name, id| images::execution::is_lost(&inputs, state, name, id),
    };
    let keeping = Keeping::decide(
        reviewed.mesh.as_ref().unwrap_or(mesh),
        &checkout,
        &mut state,
    )?;
    if inputs.deploy.recovers {
        state.edit_data(|records| end_unassigned_waits(keeping.mesh(), records));
    }
    let inputs = inputs.with_keeping(&keeping);
    let run = Run {
        inputs: &inputs,
        state,
        random: ports.chance,
        emit: ports.hear,
        progress,
        redelivered: Default::default(),
        assets: Default::default(),
    };
    let result = run.execute(ports.couriers);
    inputs.remote.machines.discard_early_builds();
    result
}

/// Checks the names, loads the state and announces the push.
fn begin<'s>(
    mesh: &Mesh,
    options: &PushOptions,
    store: &'s mut dyn Store,
    emit: &mut dyn FnMut(Event),
) -> Result<StoredState<'s>, PushError> {
    let state = StoredState::load(store, options)?;
    // An outdated checkout may lack a deployed machine.
    let is_known = |node: &NodeName| {
        mesh.nodes.contains_key(node) || state.record.deployed.nodes.contains_key(node)
    };
    if let Named::Nodes(named) = &options.named
        && let Some(unknown) = named.iter().find(|node| !is_known(node))
    {
        return Err(PushError::UnknownNode(unknown.clone()));
    }
    emit(Event::Began {
        mesh: mesh.name.clone(),
        push: state.push,
    });
    Ok(state)
}
