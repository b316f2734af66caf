//! Remembers the last outcome for each peer or provider, so that only changes are logged.

use std::collections::HashMap;
use std::sync::Mutex;

use crate::types::sync::MutexExt as _;

/// The last outcomes.
#[derive(Debug, Default)]
pub struct Outcomes(Mutex<HashMap<String, &'static str>>);

impl Outcomes {
    /// Records an outcome and returns whether it differs from the previous one, which is initially `success`.
    pub fn record_change(&self, name: &str, outcome: &'static str) -> bool {
        let mut last = self.0.locked();
        let before = last.insert(name.to_owned(), outcome);
        before.unwrap_or("success") != outcome
    }

    /// Drops the entries of removed peers or providers.
    pub fn keep(&self, exists: impl Fn(&str) -> bool) {
        let mut last = self.0.locked();
        last.retain(|name, _| exists(name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changed_outcome_is_reported() {
        let outcomes = Outcomes::default();
        assert!(!outcomes.record_change("atlas", "success"));
        assert!(outcomes.record_change("atlas", "timeout"));
        assert!(!outcomes.record_change("atlas", "timeout"));
        assert!(outcomes.record_change("atlas", "success"));
        assert!(outcomes.record_change("borealis", "refused"));
        outcomes.keep(|name| name == "atlas");
        assert!(outcomes.record_change("borealis", "refused"));
    }
}
