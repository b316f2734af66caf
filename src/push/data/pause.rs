//! Measures the pause of a move: from shutting the writers out until they run again and their balancers list them.

use std::collections::BTreeSet;
use std::time::Instant;

use crate::compose::replacements::domains::backend_of;
use crate::data::event::DataEvent;
use crate::delivery::SendRequest;
use crate::types::{NodeName, ServiceName};

#[derive(Debug)]
pub(in crate::push) struct Pause {
    services: BTreeSet<ServiceName>,
    start: Instant,
    end: Instant,
    /// Whether a first wave serves, so that later sends are no part of the pause.
    is_over: bool,
    /// The instances that have yet to get a release with the new copy.
    stopped: BTreeSet<(NodeName, ServiceName)>,
}

impl Pause {
    pub fn new(
        services: BTreeSet<ServiceName>,
        stopped: BTreeSet<(NodeName, ServiceName)>,
        start: Instant,
    ) -> Self {
        Self {
            services,
            stopped,
            start,
            end: Instant::now(),
            is_over: false,
        }
    }

    /// Extends the pause to now if the applied send resumes a service, or changes a balancer that was serving.
    pub fn observe(&mut self, request: &SendRequest, applied: &[ServiceName]) {
        let base = request.base.as_deref();
        let was_balancer =
            base.is_some_and(|base| base.services.keys().any(|name| backend_of(name).is_some()));
        for (name, service) in &request.bundle.manifest.services {
            let is_changed = applied.contains(name)
                || base.and_then(|base| base.services.get(name)) != Some(service);
            let is_route = was_balancer
                && backend_of(name).is_some_and(|backend| self.services.contains(&backend));
            if is_changed
                && (self
                    .stopped
                    .remove(&(request.target.node.name.clone(), name.clone()))
                    || is_route)
                && !self.is_over
            {
                self.end = Instant::now();
            }
        }
    }

    pub fn observe_wave(&mut self, service: &ServiceName) {
        self.is_over |=
            self.services.contains(service) && self.stopped.iter().all(|(_, name)| name == service);
    }

    /// The instances that have got no release since. After a merge, these resume without one.
    pub fn stopped(&self) -> impl Iterator<Item = &(NodeName, ServiceName)> {
        self.stopped.iter()
    }

    pub fn end_event(&self) -> DataEvent {
        let milliseconds = (self.end - self.start).as_millis();
        DataEvent::Resumed {
            services: self.services.clone(),
            milliseconds: u32::try_from(milliseconds).unwrap_or(u32::MAX),
        }
    }
}
