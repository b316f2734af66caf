//! Judges the status and evidence of site daemons, for a push and for `grid status --probe`.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use jiff::civil::Date;
use serde::{Deserialize, Serialize};

use crate::delivery::site_daemon::{DaemonAction, section};
use crate::delivery::traffic::{Machines, Operation};
use crate::delivery::{Secrets, Target, sanitize};
use crate::evidence::{Document, Reason};
use crate::mesh::{Mesh, Node, Signals};
use crate::signals::faults::{Diagnostics, FaultKind};
use crate::store::State;
use crate::types::text::short_list;
use crate::types::{Finding, FindingKind, NodeName, Severity, SignalMode};

/// A working daemon writes its overlay at least every 5 s.
const MAX_OVERLAY_AGE_SECONDS: i64 = 30;

/// The state of a site's daemon.
#[derive(Debug, Clone, Default, Serialize, schemars::JsonSchema)]
pub(crate) struct SiteHealth {
    /// The mode in which the daemon runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<SignalMode>,
    /// Whether the site exchanges signals with a peer, or has none. Omitted if its status cannot be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub crosses: Option<bool>,
    /// The number of peers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peers: Option<usize>,
    /// The number of peers that the site reaches. Omitted for a daemon before 0.1.5.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reached_peers: Option<usize>,
    /// The reason of the condition `GatewayIngest`, in poll mode.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub ingest: Option<Reason>,
    /// The faults and warnings.
    pub findings: Vec<Finding>,
    /// False if no daemon has written a status.
    #[serde(skip)]
    pub(super) has_started: bool,
}

impl SiteHealth {
    fn add(&mut self, severity: Severity, message: &str) {
        let found = FindingKind::Site.with(severity, sanitize(message));
        self.findings.push(found);
    }

    fn without_status(error: &StatusError) -> Self {
        let (severity, crosses) = match error {
            // The default `check` fails in these cases. With another, the state may be out of sight, as in a container.
            StatusError::Denied | StatusError::Missing => (Severity::Warning, None),
            StatusError::Unread(_) | StatusError::Stalled(_) => (Severity::Fault, None),
            StatusError::Stopped | StatusError::OtherSite(_) => (Severity::Fault, Some(false)),
        };
        let has_started = !matches!(error, StatusError::Missing);
        let mut health = Self {
            crosses,
            has_started,
            ..Self::default()
        };
        health.add(severity, &error.to_string());
        health
    }
}

#[derive(Debug, thiserror::Error)]
enum StatusError {
    #[error("failed to read the daemon's status: {0}")]
    Unread(String),
    #[error("failed to read status.json: permission denied")]
    Denied,
    #[error("the daemon's state directory has no status.json")]
    Missing,
    #[error("the daemon is not running")]
    Stopped,
    #[error("the daemon has not written overlay.json for {0} s")]
    Stalled(i64),
    #[error("the daemon in this state directory runs as {0}")]
    OtherSite(NodeName),
}

/// The fields of `status.json` that matter here.
#[derive(Deserialize)]
struct Status {
    site: NodeName,
    started: Timestamp,
    mode: SignalMode,
    peers: usize,
    crosses: bool,
    #[serde(default)]
    waits_for: Vec<String>,
    #[serde(flatten)]
    diagnostics: Diagnostics,
}

/// The answer of a machine whose daemon is running.
struct Answer {
    status: Status,
    /// By the machine's clock.
    now: Timestamp,
    evidence: Option<String>,
    is_evidence_denied: bool,
}

impl Answer {
    fn parse(node: &NodeName, output: &str) -> Result<Self, StatusError> {
        let has = |name| section(output, name).is_some();
        let now = section(output, "time")
            .and_then(|seconds| Timestamp::from_second(seconds.parse().ok()?).ok())
            .ok_or_else(|| StatusError::Unread("the answer is incomplete".to_owned()))?;
        if has("unreadable status.json") {
            return Err(StatusError::Denied);
        }
        if has("exited") {
            return Err(StatusError::Stopped);
        }
        let text = section(output, "status.json").ok_or(StatusError::Missing)?;
        let status: Status =
            serde_json::from_str(&text).map_err(|error| StatusError::Unread(error.to_string()))?;
        if status.site != *node {
            return Err(StatusError::OtherSite(status.site));
        }
        if let Some(written_ms) =
            section(output, "written").and_then(|text| text.parse::<i64>().ok())
        {
            let age = now.as_second() - (written_ms / 1000).max(status.started.as_second());
            if age > MAX_OVERLAY_AGE_SECONDS {
                return Err(StatusError::Stalled(age));
            }
        }
        Ok(Self {
            status,
            now,
            evidence: section(output, "evidence.json"),
            is_evidence_denied: has("unreadable evidence.json"),
        })
    }

    /// Whether peers may not have noticed this daemon yet.
    fn is_new(&self, signals: &Signals) -> bool {
        let settings = &signals.settings;
        let contact = match self.status.mode {
            SignalMode::Poll => settings.poll_interval_ms.duration(),
            SignalMode::Gossip => Duration::from_millis(signals.swim.probe_interval_ms.into()),
        };
        self.now.duration_since(self.status.started).unsigned_abs()
            < contact + settings.reread_ms.duration()
    }
}

/// Whether grid has delivered a site daemon's files to `node`, and can connect to it.
pub(super) fn has_daemon(state: &State, node: &Node) -> bool {
    let sent = state
        .fleet
        .get(&node.name)
        .and_then(|machine| machine.sent.as_ref());
    node.is_observed() && sent.is_some_and(|sent| sent.manifest.site.is_some())
}

/// Reads and judges the daemons of those `targets` that have one.
pub(crate) fn diagnose(
    machines: &dyn Machines,
    mesh: &Mesh,
    state: &State,
    targets: &[Target],
    today: Date,
) -> BTreeMap<NodeName, SiteHealth> {
    let Some(signals) = &mesh.signals else {
        return BTreeMap::new();
    };
    let targets: Vec<_> = targets
        .iter()
        .filter(|target| has_daemon(state, &target.node))
        .cloned()
        .collect();
    let operation = Operation::SiteDaemon(DaemonAction::Read, &signals.state);
    let mut answers = BTreeMap::new();
    for (node, output) in machines.run(operation, &targets, &Secrets::default()) {
        let output = output.map_err(|error| StatusError::Unread(error.cause));
        let answer = output.and_then(|output| Answer::parse(&node, &output));
        answers.insert(node, answer);
    }
    let should_answer = |name: &str| {
        let is_new = matches!(answers.get(name), Some(Ok(answer)) if answer.is_new(signals));
        mesh.nodes.get(name).is_some_and(|peer| {
            let is_external = !peer.is_observed() || !peer.is_sent_a_site();
            !is_new
                && peer.hold_in_force(today).is_none()
                && (is_external || has_daemon(state, peer))
        })
    };
    let judged = answers.iter().map(|(node, answer)| match answer {
        Ok(answer) => (node.clone(), judge(answer, mesh, &should_answer)),
        Err(error) => (node.clone(), SiteHealth::without_status(error)),
    });
    judged.collect()
}

fn judge(answer: &Answer, mesh: &Mesh, should_answer: &dyn Fn(&str) -> bool) -> SiteHealth {
    let status = &answer.status;
    let mut health = SiteHealth {
        mode: Some(status.mode),
        crosses: Some(status.crosses),
        peers: Some(status.peers),
        reached_peers: status.diagnostics.reached_peers,
        has_started: true,
        ..SiteHealth::default()
    };
    let declared = mesh
        .signals
        .as_ref()
        .and_then(|signals| signals.mode)
        .unwrap_or_default();
    if status.mode != declared {
        let message = format!(
            "the daemon runs in {} mode, but {declared} is declared",
            status.mode
        );
        health.add(Severity::Fault, &message);
    }
    // An older daemon lists no faults, but records that it reaches no peer.
    let mut peers = mesh.nodes.keys().filter(|peer| **peer != status.site);
    if health.reached_peers.is_none()
        && !status.crosses
        && peers.any(|peer| should_answer(peer.as_str()))
    {
        let causes: Vec<_> = status
            .waits_for
            .iter()
            .map(|need| format!("; the daemon needs {need}"))
            .collect();
        health.add(
            Severity::Fault,
            &format!("cannot reach any peer{}", causes.concat()),
        );
    }
    add_faults(&mut health, &status.diagnostics, should_answer);
    if status.mode == SignalMode::Poll {
        add_evidence(&mut health, answer);
    }
    health
}

/// Faults with the same cause share a finding.
fn add_faults(
    health: &mut SiteHealth,
    diagnostics: &Diagnostics,
    should_answer: &dyn Fn(&str) -> bool,
) {
    let mut groups = BTreeMap::<_, Vec<&str>>::new();
    for fault in &diagnostics.faults {
        let severity = match fault.kind {
            FaultKind::Peer if !fault.lasting || !should_answer(&fault.subject) => {
                Severity::Expected
            }
            _ if fault.lasting => Severity::Fault,
            _ => Severity::Warning,
        };
        groups
            .entry((severity, fault.kind, &fault.cause))
            .or_default()
            .push(&fault.subject);
    }
    for ((severity, kind, cause), subjects) in groups {
        let subjects = short_list(subjects);
        let message = match kind {
            FaultKind::Peer => format!("cannot reach {subjects}: {cause}"),
            FaultKind::Scrape => format!("`metrics` of {subjects}: {cause}"),
            FaultKind::Daemon => cause.clone(),
        };
        health.add(severity, &message);
    }
}

fn add_evidence(health: &mut SiteHealth, answer: &Answer) {
    if answer.is_evidence_denied {
        health.add(
            Severity::Warning,
            "failed to read evidence.json: permission denied",
        );
    }
    match answer
        .evidence
        .as_ref()
        .map(|text| Document::from_json(text.as_bytes()))
    {
        None => {}
        Some(Err(error)) => health.add(
            Severity::Fault,
            &format!("failed to read evidence.json: {error}"),
        ),
        Some(Ok(document)) => {
            let reason = document.ledger().condition(answer.now).reason();
            health.ingest = Some(reason);
            if reason == Reason::Rejected {
                let site = &answer.status.site;
                health.add(
                    Severity::Fault,
                    &format!("a gateway has rejected signals: see `grid evidence {site}`"),
                );
            }
        }
    }
}
