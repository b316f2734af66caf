//! The warnings that a provider prints when its grant list is read back, such as those of an invalid setting.
//!
//! A push shows them for the providers that it has applied. Only the last read-back counts, because an earlier one may
//! precede the restart of the server.

use std::collections::BTreeMap;

use crate::delivery::{Outcome, Progress};
use crate::types::{Finding, FindingKind, NodeName, ServiceName, Severity};

const STEP: &str = "read-back";
/// A fault counts only for the probe.
const PREFIXES: [&str; 2] = ["grid-warning: ", "grid-fault: "];
const MAX_WARNINGS: usize = 20;

#[derive(Debug, Default)]
pub(in crate::push) struct ReadBackWarnings(BTreeMap<NodeName, BTreeMap<ServiceName, Vec<String>>>);

impl ReadBackWarnings {
    pub fn observe(&mut self, node: &NodeName, progress: &Progress) {
        match progress {
            Progress::Step {
                step,
                service: Some(name),
            } if step == STEP => {
                let providers = self.0.entry(node.clone()).or_default();
                providers.insert(name.clone(), Vec::new());
            }
            Progress::Output { service, line } => {
                if let Some(text) = PREFIXES.iter().find_map(|prefix| line.strip_prefix(prefix))
                    && let Some(warnings) = self
                        .0
                        .get_mut(node)
                        .and_then(|services| services.get_mut(service))
                    && warnings.len() < MAX_WARNINGS
                {
                    warnings.push(text.to_owned());
                }
            }
            _ => {}
        }
    }

    /// Ends the send to `node`. The findings equal those of a health test, so that the push shows each once.
    pub fn take(&mut self, node: &NodeName, outcome: &Outcome) -> Vec<Finding> {
        let (Some(providers), Outcome::Applied(applied)) = (self.0.remove(node), outcome) else {
            return Vec::new();
        };
        let mut findings = Vec::new();
        for (name, warnings) in providers {
            for text in warnings.iter().filter(|_| applied.applied.contains(&name)) {
                let found = FindingKind::Health.parse_note(Severity::Warning, text);
                findings.push(found.on(node).of(&name).with_subject());
            }
        }
        findings
    }
}
