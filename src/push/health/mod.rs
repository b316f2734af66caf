//! Health: tests services between waves and at the end of a push.

mod address;
pub(super) mod execution;
mod home_pages;
pub(super) mod orders;
mod planning;
pub(super) mod scope;
pub(super) mod selection;
pub(super) mod steps;

use std::collections::BTreeMap;

use super::subjects::Subjects;
use crate::delivery::traffic::health::HealthFailures;
use crate::delivery::traffic::visit::ErrorPage;
use crate::types::{NodeName, ServiceName};

#[derive(Debug, Default)]
pub(super) struct HealthProgress {
    unhealthy: HealthFailures,
    /// The services whose check has passed since the last batch began.
    checked: Subjects,
    /// The services with `web` that a send to the machine changes, or whose route it changes.
    changed_web_services: Subjects,
    /// The new and changed routes that have passed their test, with the earliest expiry of their certificates.
    proven_routes: BTreeMap<ServiceName, Option<String>>,
    /// By visited web service.
    error_pages: BTreeMap<ServiceName, Vec<ErrorPage>>,
}

impl HealthProgress {
    /// Records that the check of `name` has passed on `node`, so that the final test need not repeat it.
    pub fn record_check(&mut self, node: &NodeName, name: &ServiceName) {
        self.checked.insert((node.clone(), name.clone()));
    }

    /// A send may break any service that has passed its check.
    pub fn forget_checks(&mut self) {
        self.checked.clear();
    }

    /// The services that have failed a test in this push.
    pub fn unhealthy(&self) -> impl Iterator<Item = &(NodeName, ServiceName)> {
        self.unhealthy.keys()
    }

    pub fn is_unhealthy(&self, subject: &(NodeName, ServiceName)) -> bool {
        self.unhealthy.contains_key(subject)
    }

    /// Precedes another test of `name` on `node`.
    pub fn forget_failure(&mut self, node: &NodeName, name: &str) {
        self.unhealthy
            .retain(|subject, _| subject.0 != *node || subject.1.as_str() != name);
    }
}
