//! Withholds the output of a service's commands, if it may contain a secret that the controller does not know.

use std::collections::BTreeSet;

use super::verdict::Verdict;
use crate::delivery::redact::Secrets;
use crate::kinds::{FailedAccounts, LoadReport};
use crate::types::ServiceName;

const ROLLBACK_STEP: &str = "roll-back";

/// The treatment of a line of output.
pub(super) enum Disclosure {
    Show(String),
    /// The line belongs to the step's failure, but is no news.
    Record(String),
    Drop,
}

#[derive(Default)]
pub(super) struct Withholding {
    is_rolling_back: bool,
    /// The services that have had the notice, and those whose present step has it.
    notified: BTreeSet<ServiceName>,
    in_step: BTreeSet<ServiceName>,
}

impl Withholding {
    pub fn begin(&mut self, step: &str, service: Option<&ServiceName>) {
        self.is_rolling_back |= step == ROLLBACK_STEP;
        self.in_step.retain(|name| Some(name) != service);
    }

    pub fn disclose(
        &mut self,
        secrets: &Secrets,
        service: &ServiceName,
        line: String,
        verdict: Option<Verdict<'_>>,
    ) -> Disclosure {
        let secret = if secrets.has_unreadable(service) {
            "a secret whose value this computer does not have"
        } else if self.is_rolling_back && secrets.has_unknown(service) {
            "the former value of a secret"
        } else {
            return Disclosure::Show(line);
        };
        let notice = format!(
            "[output withheld, because it may contain {secret}; `grid logs {service}` shows that of any units]"
        );
        match LoadReport::parse(&line) {
            LoadReport::Note(_) => Disclosure::Show(line),
            // The push must still learn which accounts have failed to load.
            LoadReport::Failed(FailedAccounts::All, _) => {
                Disclosure::Show(format!("grid-failed: * {notice}"))
            }
            LoadReport::Failed(FailedAccounts::Named(user), _) => {
                Disclosure::Show(format!("grid-failed: {user} {notice}"))
            }
            // The other verdicts quote a response.
            LoadReport::Text(text) if matches!(verdict, Some(Verdict::Unit(unit)) if unit.starts_with("grid.") && text.starts_with(unit)) => {
                Disclosure::Show(line)
            }
            LoadReport::Text(_) if !self.in_step.insert(service.clone()) => Disclosure::Drop,
            LoadReport::Text(_) if self.notified.insert(service.clone()) => {
                Disclosure::Show(notice)
            }
            LoadReport::Text(_) => Disclosure::Record(notice),
        }
    }
}
