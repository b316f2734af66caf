//! Short queries of machines, outside a push.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use camino::Utf8Path;

use super::{Context, Reading};
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::short_list;
use crate::cli::ui::{Line, TextStyle, Ui};
use crate::cli::view::FailureView;
use crate::delivery::inspect::{Inspection, ProbeDetails};
use crate::delivery::{
    Answer, CourierSettings, Couriers, Failure, Gate, ProbeResult, QueryMode, QueryRequest,
    Secrets, Target, split_cause,
};
use crate::mesh::Loaded;
use crate::state::Release;
use crate::types::NodeName;

/// Connection and idle timeout, on top of the time allowed for checksums.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A machine, the release to compare its files with, and the further work.
pub(in crate::cli) type Probe = (NodeName, Option<Arc<Release>>, Inspection);

impl Context {
    /// The machines that `names` select. Without names, those that are not on hold.
    pub(in crate::cli) fn machines_to_query(
        &mut self,
        reading: &Reading,
        names: &[String],
    ) -> Result<BTreeSet<NodeName>, CommandError> {
        let mesh = &reading.loaded.mesh;
        if !names.is_empty() {
            return self.choose(&reading.folder, mesh, names);
        }
        let (held, others): (BTreeSet<_>, _) = mesh.nodes.keys().cloned().partition(|name| {
            let node = mesh.nodes.get(name);
            node.is_some_and(|node| node.hold_in_force(self.today).is_some())
        });
        if !held.is_empty() {
            let note = format!("skipped because of a hold: {}", short_list(held));
            self.ui.chat(&Line::note(note));
        }
        Ok(others)
    }

    /// Probes declared machines in parallel, with one attempt each. Returns the couriers for further queries.
    pub(in crate::cli) fn probe(
        &mut self,
        (directory, loaded): (&Utf8Path, &Loaded),
        probes: impl IntoIterator<Item = Probe>,
        on_result: &mut impl FnMut(&NodeName, Result<ProbeResult, Failure>, ProbeDetails),
    ) -> Couriers {
        let queries = probes.into_iter().filter_map(|(node, sent, inspection)| {
            let query = QueryRequest {
                manner: QueryMode::Look(sent),
                target: Target {
                    mesh: loaded.mesh.name.clone(),
                    node: Arc::new(loaded.mesh.nodes.get(&node)?.clone()),
                },
                secrets: Secrets::default(),
            };
            Some((query, inspection))
        });
        let mut settings = CourierSettings::new(directory.to_owned());
        settings.timeout = TIMEOUT;
        settings.ask_waits = Duration::ZERO;
        settings.attempts = 1;
        settings.sender = format!("{} grid {}", self.holder("").who, self.typed);
        settings.passphrases = self.ui.passphrase_prompt(&Gate::default());
        let couriers = self.couriers(settings, loaded);
        couriers.inspect(
            queries.collect(),
            &mut |node, answer, details| match answer {
                Answer::Seen(result) => on_result(node, Ok(result), details),
                Answer::Unknown(failure) => on_result(node, Err(failure), details),
                // A probe never produces these answers.
                Answer::KeptBack | Answer::Holds(_) => {}
            },
        );
        for note in couriers.fallback_notes() {
            self.ui.chat(&Line::note(note));
        }
        couriers
    }
}

impl Ui {
    /// Prints the failure of a query to stderr.
    pub(in crate::cli) fn machine_failure(&mut self, node: &NodeName, failure: &FailureView) {
        let name = Line::new().look(TextStyle::Bad, format!("{node}: "));
        self.note(&name.plain(split_cause(&failure.cause).0));
        for line in &failure.output {
            self.note(&Line::of(format!("  | {line}")));
        }
        if let Some(hint) = &failure.hint {
            self.hint(hint);
        }
    }
}
