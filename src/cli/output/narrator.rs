//! Prints a push as it runs: one line per machine and round, once the outcome is known.

use std::collections::{BTreeMap, BTreeSet};

use super::phrases;
use super::progress::{Bars, message};
use super::ui::{Line, TextStyle, Ui};
use crate::cli::exit::CommandError;
use crate::delivery::released_scripts::{Admission, LogEntry};
use crate::delivery::{Applied, Progress};
use crate::mesh::{Mesh, Service};
use crate::push::{Event, Problem, Reason, SendReason};
use crate::state::steps::{DeployStep, SETUP};
use crate::types::{NodeName, ServiceName};
use std::io::IsTerminal as _;

/// Output lines remembered per step, to suppress repeats.
const MAX_SEEN_LINES: usize = 200;
/// Lines shown from the end of a fenced machine's log.
const MAX_LOG_LINES: usize = 3;

/// The contents of a push's first line.
#[derive(Debug, Clone, Default)]
pub(crate) struct Heading {
    /// The git revision of the declaration.
    pub git: Option<String>,
    /// The operator running the push.
    pub who: String,
    pub dry_run: bool,
}

/// Prints push events.
pub(crate) struct Narrator<'a> {
    ui: &'a mut Ui,
    mesh: &'a Mesh,
    heading: Heading,
    columns: Columns,
    bars: Bars,
    active: BTreeMap<NodeName, ActiveSend>,
    /// Machines with a state query in progress.
    querying: BTreeSet<NodeName>,
    /// Machines whose release has disappeared.
    emptied: BTreeSet<NodeName>,
    failed: Option<CommandError>,
}

/// A send in progress.
struct ActiveSend {
    summons: SendReason,
    why: String,
    /// The length of `why` without its waits, which a failure makes irrelevant.
    reasons_length: usize,
    first: bool,
    /// Command output seen during the current step.
    seen: BTreeSet<String>,
    /// Whether the current step can take minutes.
    is_slow: bool,
    /// Whether the current step is repeated until it passes.
    is_retried: bool,
}

impl<'a> Narrator<'a> {
    pub fn new(ui: &'a mut Ui, mesh: &'a Mesh, heading: Heading) -> Self {
        let columns = Columns::new(ui.width(), mesh);
        let bars = Bars::new(ui.show_bars());
        Self {
            ui,
            mesh,
            heading,
            columns,
            bars,
            active: BTreeMap::new(),
            querying: BTreeSet::new(),
            emptied: BTreeSet::new(),
            failed: None,
        }
    }

    /// Hides the progress bars and returns the first write error, if any.
    pub fn finish(self) -> Result<(), CommandError> {
        self.ui.hide_bars();
        self.failed.map_or(Ok(()), Err)
    }

    fn print(&mut self, line: &Line) {
        if let Err(error) = self.ui.result(line) {
            self.failed.get_or_insert(error);
        }
    }

    fn print_unless_quiet(&mut self, line: &Line) {
        if !self.ui.quiet {
            self.print(line);
        }
    }

    /// Prints one event.
    pub fn on_event(&mut self, event: &Event) {
        match event {
            Event::Began { mesh, push } => {
                let mut line = Line::new().look(TextStyle::Strong, mesh);
                if let Some(git) = &self.heading.git {
                    line = line.plain("  ").plain(git);
                }
                let what = if self.heading.dry_run {
                    "  dry run of push"
                } else {
                    "  push"
                };
                let line = line
                    .plain(format!("{what} {push}"))
                    .plain("  ")
                    .plain(&self.heading.who);
                self.print_unless_quiet(&line);
            }
            Event::Asking { node } if self.heading.dry_run => {
                let line = self.columns.line("to query", node, None).plain(
                    "state unknown; a real push queries the machine first and may do less than shown",
                );
                self.print_unless_quiet(&line);
            }
            Event::Asking { node } => {
                self.querying.insert(node.clone());
                self.bars.begin(node);
            }
            Event::SettledAs { node, elsewhere } => {
                self.querying.remove(node);
                self.bars.end(node);
                let line = self.columns.line("settled", node, None);
                self.print_unless_quiet(&line.plain(match elsewhere {
                    None => "state refreshed from the machine",
                    Some(true) => "state refreshed from the machine's new location",
                    Some(false) => "no release found at the machine's new location",
                }));
            }
            Event::Minted {
                provider,
                consumer,
                generation,
            } => self.minted(&format!("{provider}/{consumer}, generation {generation}")),
            Event::MintedAuthority { number } => self.minted(&phrases::authority(*number)),
            Event::MintedIdentity { site, number, need } => {
                self.minted(&phrases::identity(site, *number, *need));
            }
            Event::Sending {
                node,
                summons,
                reasons,
                waits,
                revoked,
                ..
            } => {
                let again = self.emptied.contains(node) && reasons.contains(&Reason::NeverSent);
                let mut why = vec![if again {
                    "emptied: full resend".to_owned()
                } else {
                    phrases::reasons(reasons)
                }];
                why.extend(
                    waits
                        .iter()
                        .map(|(s, wait)| phrases::wait(self.mesh, s, wait)),
                );
                why.extend(
                    revoked
                        .iter()
                        .map(|service| format!("{service} is revoked")),
                );
                let active = ActiveSend {
                    is_slow: false,
                    is_retried: false,
                    summons: *summons,
                    why: why.join("; "),
                    reasons_length: why.first().map_or(0, String::len),
                    first: reasons.contains(&Reason::NeverSent) || reasons.contains(&Reason::Moved),
                    seen: BTreeSet::new(),
                };
                // All `Sending` events of a round precede its first outcome, so the width is final by then.
                let begins = self.active.is_empty();
                self.columns.fit_reason(active.why.chars().count(), begins);
                self.active.insert(node.clone(), active);
                self.bars.begin(node);
            }
            Event::Waits {
                node,
                round,
                summons,
                waits,
            } => {
                let why = phrases::waits(self.mesh, waits);
                let line = self
                    .columns
                    .line(&format!("round {round}"), node, Some(*summons));
                self.print_unless_quiet(&line.look(TextStyle::Warn, why));
            }
            Event::Progress { node, progress } => self.progress(node, progress),
            Event::Sent {
                node,
                round,
                applied,
            } => {
                self.bars.end(node);
                self.ui.recent_failures.clear();
                let outcome = self.sent(applied);
                self.print_outcome(node, (*round, None), TextStyle::Plain, &outcome);
                self.details(&applied.mended);
                self.details(&applied.notes);
            }
            Event::Contacted { node, applied } => {
                let line = self.columns.line("contact", node, Some(SendReason::Named));
                if self.heading.dry_run {
                    self.print_unless_quiet(&line.plain("would be verified and checked"));
                } else if applied.has_mended() {
                    self.print(&line.plain(self.steps("repaired", applied).join(", ")));
                } else {
                    self.print_unless_quiet(&line.plain("verified, nothing to repair"));
                }
                self.details(&applied.mended);
                self.details(&applied.notes);
            }
            Event::Emptied { node } => {
                self.bars.end(node);
                self.active.remove(node);
                self.emptied.insert(node.clone());
                let line = self.columns.line("emptied", node, None);
                self.print(&line.look(
                    TextStyle::Warn,
                    "release or `token` file is missing; resending everything",
                ));
            }
            Event::KeptBack { node } => {
                self.bars.end(node);
                self.active.remove(node);
            }
            Event::Failed {
                node,
                round,
                problem,
            } => self.failed(node, *round, problem),
            Event::Ended(_) => {}
        }
    }

    fn minted(&mut self, what: &str) {
        let label = if self.heading.dry_run {
            "to mint"
        } else {
            "minted"
        };
        let line = Columns::margin(label).plain(what);
        self.print_unless_quiet(&line);
    }

    /// Prints a machine's reason and outcome, under `label` if that is set and no send was in progress.
    /// Returns whether this was the machine's first release.
    fn print_outcome(
        &mut self,
        node: &NodeName,
        (round, label): (usize, Option<&str>),
        look: TextStyle,
        outcome: &str,
    ) -> bool {
        let active = self.active.remove(node);
        let summons = active.as_ref().map(|active| active.summons);
        let mut line = match (summons, label) {
            (None, Some(label)) => self.columns.line(
                label,
                node,
                (label == "contact").then_some(SendReason::Named),
            ),
            _ => self.columns.line(&format!("round {round}"), node, summons),
        };
        let mut first = false;
        if let Some(active) = active {
            first = active.first;
            line = self.columns.reason(line, &active.why);
        }
        self.print(&line.look(look, outcome));
        first
    }

    fn failed(&mut self, node: &NodeName, round: usize, problem: &Problem) {
        self.bars.end(node);
        let outcome = phrases::problem(problem);
        self.ui
            .recent_failures
            .push((node.clone(), outcome.clone()));
        if let Some(active) = self.active.get_mut(node) {
            active.why.truncate(active.reasons_length);
        }
        let was_queried = self.querying.remove(node);
        let contact = !was_queried && !matches!(problem, Problem::Uncomposable(_));
        let label = contact.then_some(match phrases::failure_of(problem) {
            Some(failure) if failure.is_of_health_test() => "health",
            Some(failure) if failure.is_of_new_binding() => "login",
            _ => "contact",
        });
        let first = self.print_outcome(node, (round, label), TextStyle::Bad, &outcome);
        if let Some(failure) = phrases::failure_of(problem) {
            let source = failure
                .service
                .as_ref()
                .map_or_else(|| node.to_string(), ToString::to_string);
            for line in phrases::folded(&failure.output) {
                self.detail(&format!("{source} | {line}"), TextStyle::Plain);
            }
        }
        if let Problem::Fenced { log, .. } = problem {
            // Prefer the entries that explain the current release to attempts that were themselves fenced.
            let (refused, log): (Vec<&String>, Vec<&String>) = log
                .iter()
                .partition(|line| LogEntry::parse(line).admission == Admission::Fenced);
            let log = if log.is_empty() { refused } else { log };
            let rest = log.len().saturating_sub(MAX_LOG_LINES);
            for line in log.iter().skip(rest) {
                let line = phrases::short_digests(line);
                self.detail(&format!("machine log | {line}"), TextStyle::Plain);
            }
            if rest > 0 {
                let root = self.mesh.nodes.get(node).map(|node| &node.root);
                let root = root.map_or_else(String::new, |root| format!("{root}/"));
                self.detail(
                    &format!("earlier entries are in {root}log on {node}"),
                    TextStyle::Plain,
                );
            }
        }
        if let Some(after) = phrases::aftermath(problem, first) {
            self.detail(&after, TextStyle::Plain);
        }
    }

    fn detail(&mut self, text: &str, look: TextStyle) {
        let line = Columns::margin("").look(look, text);
        self.print(&line);
    }

    fn details(&mut self, texts: &[String]) {
        for text in texts {
            self.detail(text, TextStyle::Plain);
        }
    }

    fn progress(&mut self, node: &NodeName, progress: &Progress) {
        self.bars.advance(node, progress);
        let show = match progress {
            Progress::Retrying { .. } => !self.ui.quiet,
            Progress::Sent { .. } => false,
            Progress::Step { step, .. } => {
                self.is_repeat(node, None);
                if let Some(active) = self.active.get_mut(node) {
                    // The output of a package manager is long, and a failure shows its end.
                    active.is_slow = DeployStep::named(step)
                        .is_some_and(|step| step.skipped_if.is_some() && *step != SETUP);
                    active.is_retried = ["check", "overlap", "read-back"].contains(&step.as_str());
                }
                self.ui.verbose
            }
            Progress::Output { service, line } => {
                let line = format!("{service} | {line}");
                // Without a terminal, no progress bar shows the line.
                let active = self.active.get(node);
                let is_slow = active.is_some_and(|active| active.is_slow);
                let is_retried = active.is_some_and(|active| active.is_retried);
                let is_hidden = !self.ui.quiet && !std::io::stderr().is_terminal();
                let is_new = !self.is_repeat(node, Some(line));
                if self.ui.verbose {
                    is_new || !is_retried
                } else {
                    is_new && is_slow && is_hidden
                }
            }
        };
        if show {
            let line = self
                .columns
                .line("", node, None)
                .look(TextStyle::Faint, message(progress));
            self.ui.note(&line);
        }
    }

    /// Records `line` and returns whether the current step already printed it. `None` starts a new step.
    fn is_repeat(&mut self, node: &NodeName, line: Option<String>) -> bool {
        let Some(active) = self.active.get_mut(node) else {
            return false;
        };
        match line {
            None => {
                active.seen.clear();
                false
            }
            Some(line) if active.seen.len() < MAX_SEEN_LINES => !active.seen.insert(line),
            Some(line) => active.seen.contains(&line),
        }
    }

    /// Describes a successful send.
    fn sent(&self, applied: &Applied) -> String {
        if self.heading.dry_run {
            let files = usize::try_from(applied.files).unwrap_or(usize::MAX);
            return match files {
                0 => "would be sent, no new files".to_owned(),
                _ => format!(
                    "would be sent {}, {}",
                    phrases::count(files, "file"),
                    phrases::bytes(applied.bytes)
                ),
            };
        }
        let begin = match applied.took {
            Some(took) => format!("sent {:.1} s", took.as_secs_f64()),
            None => "sent".to_owned(),
        };
        self.steps(&begin, applied).join(", ")
    }

    /// Lists the steps that ran, after `begin`.
    fn steps(&self, begin: &str, applied: &Applied) -> Vec<String> {
        let has = |name: &ServiceName, what: fn(&Service) -> bool| {
            self.mesh.services.get(name).is_some_and(what)
        };
        // No command ran for a service without `apply`.
        let ran = applied.applied.iter().filter(|name| {
            has(name, |service| {
                service.apply.is_some() || service.generates_apply()
            })
        });
        let mut touched = applied.loaded.iter().chain(&applied.applied);
        let mut steps = vec![begin.to_owned()];
        let mut step = |what: &str, names: String| {
            if !names.is_empty() {
                steps.push(format!("{what} {names}"));
            }
        };
        step("loaded", phrases::list(&applied.loaded));
        step("applied", phrases::list(ran));
        step("removed", phrases::list(&applied.removed));
        if touched.any(|name| {
            has(name, |service| {
                service.check.is_some() || service.generates_check()
            })
        }) {
            steps.push("check ok".to_owned());
        }
        steps
    }
}

/// Width of `round 0  `.
const LABEL_WIDTH: usize = 9;
/// Width of `flushed  `.
const SEND_REASON_WIDTH: usize = 9;
const MIN_REASON_WIDTH: usize = 36;
const MAX_REASON_WIDTH: usize = 64;
/// Width of the reason column on terminals narrower than `WIDE_TERMINAL`.
const NARROW_REASON_WIDTH: usize = 20;
const WIDE_TERMINAL: usize = 110;
/// A longer name shifts the rest of its own line.
const MAX_NODE_WIDTH: usize = 24;

/// Column widths. Lines are printed as events arrive, so they cannot be laid out as one table.
struct Columns {
    node: usize,
    /// Minimum and maximum width of the reason column.
    reasons: (usize, usize),
    /// Width of the reason column in the current round.
    reason: usize,
}

impl Columns {
    fn new(width: Option<usize>, mesh: &Mesh) -> Self {
        let widest = mesh.nodes.keys().map(|node| node.as_str().len()).max();
        let reasons = match width {
            Some(width) if width < WIDE_TERMINAL => (NARROW_REASON_WIDTH, NARROW_REASON_WIDTH),
            _ => (MIN_REASON_WIDTH, MAX_REASON_WIDTH),
        };
        Self {
            node: widest.unwrap_or(0).min(MAX_NODE_WIDTH),
            reasons,
            reason: reasons.0,
        }
    }

    /// Widens the reason column to fit `reason`. The width is reset when a round `begins`.
    fn fit_reason(&mut self, reason: usize, begins: bool) {
        let (min, max) = self.reasons;
        if begins {
            self.reason = min;
        }
        if reason <= max {
            self.reason = self.reason.max(reason);
        }
    }

    fn margin(label: &str) -> Line {
        Line::new().column(TextStyle::Plain, label, LABEL_WIDTH)
    }

    fn line(&self, label: &str, node: &NodeName, summons: Option<SendReason>) -> Line {
        let width = self.node.saturating_add(2);
        let line = Self::margin(label).column(TextStyle::Strong, node, width);
        match summons {
            Some(SendReason::Named) => line.column(TextStyle::Plain, "named", SEND_REASON_WIDTH),
            Some(SendReason::Flushed) => {
                line.column(TextStyle::Plain, "flushed", SEND_REASON_WIDTH)
            }
            None => line,
        }
    }

    fn reason(&self, line: Line, why: &str) -> Line {
        let width = self.reason.saturating_add(2);
        line.column(TextStyle::Plain, format!("{why}  "), width)
    }
}
