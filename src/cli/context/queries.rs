//! Short queries of machines, outside a push.

use std::collections::BTreeSet;
use std::time::Duration;

use camino::Utf8Path;

use super::{Context, Reading};
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::short_list;
use crate::cli::ui::{Line, TextStyle, Ui};
use crate::delivery::inspect::ProbeDetails;
use crate::delivery::{CourierSettings, Couriers, Failure, Gate, ProbeResult};
use crate::mesh::Loaded;
use crate::ops::failure::FailureView;
use crate::ops::status::probe::{Probe, inspect};
use crate::types::NodeName;

/// Connection and idle timeout, on top of the time allowed for checksums.
const TIMEOUT: Duration = Duration::from_secs(30);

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

    /// Makes one attempt for each machine.
    pub(in crate::cli) fn probing_couriers(
        &self,
        directory: &Utf8Path,
        loaded: &Loaded,
    ) -> Couriers {
        let mut settings = CourierSettings::new(directory.to_owned());
        settings.timeout = TIMEOUT;
        settings.ask_waits = Duration::ZERO;
        settings.attempts = 1;
        settings.sender = format!("{} grid {}", self.holder("").who, self.typed);
        settings.passphrases = self.ui.passphrase_prompt(&Gate::default());
        self.couriers(settings, loaded)
    }

    pub(in crate::cli) fn probe(
        &mut self,
        (directory, loaded): (&Utf8Path, &Loaded),
        probes: impl IntoIterator<Item = Probe>,
        on_result: &mut impl FnMut(&NodeName, Result<ProbeResult, Failure>, ProbeDetails),
    ) {
        let couriers = self.probing_couriers(directory, loaded);
        inspect(&couriers, &loaded.mesh, probes, on_result);
        for note in couriers.fallback_notes() {
            self.ui.chat(&Line::note(note));
        }
    }
}

impl Ui {
    /// Prints the failure of a query to stderr.
    pub(in crate::cli) fn machine_failure(&mut self, node: &NodeName, failure: &FailureView) {
        let name = Line::new().look(TextStyle::Bad, format!("{node}: "));
        self.note(&name.plain(&failure.cause));
        for line in &failure.output {
            self.note(&Line::of(format!("  | {line}")));
        }
        if let Some(hint) = &failure.hint {
            self.hint(hint);
        }
    }
}
