//! Answers a machine at the points where its send waits for the controller.

use std::collections::BTreeSet;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{Builder, Scope};
use std::time::Duration;

use super::traffic::assets::AssetReports;
use super::{SendHook, SendRequest};
use crate::types::ServiceName;

/// The machine then attends to its other web services, and asks again.
const PATIENCE: Duration = Duration::from_millis(500);

pub(super) struct Pauses<'scope, 'env> {
    pub request: &'env SendRequest,
    pub hook: Option<&'env dyn SendHook>,
    pub scope: &'scope Scope<'scope, 'env>,
    /// The result of the drain in progress. A machine asks for one at a time.
    pub drain: Option<mpsc::Receiver<Result<(), String>>>,
}

impl Pauses<'_, '_> {
    pub fn on_prepared(
        &self,
        services: &BTreeSet<ServiceName>,
        assets: AssetReports,
    ) -> Result<(), String> {
        self.hook.map_or(Ok(()), |hook| {
            hook.observe_assets(self.request, assets);
            hook.before_disturbing(self.request, services)
        })
    }

    /// `None` while the drain goes on.
    pub fn on_hold(&mut self, web_service: ServiceName) -> Option<Result<(), String>> {
        let (request, hook) = (self.request, self.hook);
        let drain = self.drain.take().unwrap_or_else(|| {
            let (sender, receiver) = mpsc::channel();
            let hold =
                move || sender.send(hook.map_or(Ok(()), |hook| hook.hold(request, &web_service)));
            // A failure closes the channel.
            let _ = Builder::new().spawn_scoped(self.scope, hold);
            receiver
        });
        match drain.recv_timeout(PATIENCE) {
            Ok(result) => return Some(result),
            Err(RecvTimeoutError::Timeout) => self.drain = Some(drain),
            Err(RecvTimeoutError::Disconnected) => {
                return Some(Err("failed to start the thread of a drain".to_owned()));
            }
        }
        None
    }

    pub fn on_started(&self, web_service: &ServiceName) -> Result<(), String> {
        self.hook
            .map_or(Ok(()), |hook| hook.confirm_reach(self.request, web_service))
    }
}
