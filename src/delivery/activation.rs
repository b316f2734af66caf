//! Lets the controller act between a machine's preparation and its activation.

use std::collections::BTreeSet;
use std::time::Duration;

use super::courier::SendRequest;
use super::courier::Target;
use super::traffic::assets::{AssetReports, AssetScript};
use crate::types::ServiceName;

/// Acts on a machine that has unpacked, verified, built and tested a release, and has not yet disturbed a service.
pub trait SendHook: std::fmt::Debug + Send + Sync {
    /// How long the machine waits for [`Self::before_disturbing`], in whole seconds. With zero, that method is not called
    /// and the send needs no additional round trip.
    fn pause(&self, request: &SendRequest) -> Duration;

    /// Runs on the send's thread, with the services that the machine is about to apply or remove. Before a repair,
    /// these are all of its services. An error becomes the cause of a refused send.
    fn before_disturbing(
        &self,
        request: &SendRequest,
        services: &BTreeSet<ServiceName>,
    ) -> Result<(), String>;

    /// The script that the prepared machine runs before its pause.
    fn asset_script(&self, request: &SendRequest) -> AssetScript;

    /// Receives the output of that script, before [`Self::before_disturbing`].
    fn observe_assets(&self, request: &SendRequest, reports: AssetReports);

    /// The services that [`Self::before_disturbing`] leaves to [`Self::hold`].
    fn web_services(&self, request: &SendRequest) -> Vec<ServiceName>;

    /// Drains a web service whose turn has come, also in a rollback. An error becomes the cause of a failed send.
    fn hold(&self, request: &SendRequest, web_service: &ServiceName) -> Result<(), String>;

    /// Runs once a web service has passed its check. An error becomes the cause of a rollback.
    fn confirm_reach(&self, request: &SendRequest, service: &ServiceName) -> Result<(), String>;

    /// Runs on the send's thread once `web_service` serves again, or else all services have passed their checks.
    fn after_activation(&self, request: &SendRequest, web_service: Option<&ServiceName>);

    /// The machines on which the hook is likely to run scripts, the most urgent first.
    fn expected_targets(&self) -> Vec<Target>;
}
