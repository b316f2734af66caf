//! Health: tests services between waves and at the end of a push.

pub(super) mod address;
pub(super) mod execution;
mod planning;
pub(super) mod scope;
pub(super) mod selection;
pub(super) mod steps;

use std::collections::BTreeMap;

use super::subjects::Subjects;
use crate::delivery::traffic::health::HealthFailures;
use crate::delivery::traffic::visit::ErrorPage;
use crate::types::ServiceName;

#[derive(Debug, Default)]
pub(super) struct HealthProgress {
    pub unhealthy: HealthFailures,
    /// The services whose check has passed since the last batch began.
    pub checked: Subjects,
    /// The services with `web` that a send to the machine changes, or whose route it changes.
    pub changed_web_services: Subjects,
    /// The new and changed routes that have passed their test, with the earliest expiry of their certificates.
    pub proven_routes: BTreeMap<ServiceName, Option<String>>,
    /// By visited web service.
    pub error_pages: BTreeMap<ServiceName, Vec<ErrorPage>>,
}
