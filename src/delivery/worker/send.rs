//! Sends a release to one machine.

use std::thread;
use std::time::{Duration, Instant};

use super::Worker;
use crate::delivery::courier::{Progress, SendRequest};
use crate::delivery::manifests;
use crate::delivery::pauses::Pauses;
use crate::delivery::protocol::prepared::{Exchange, Payload, PreparedSend};
use crate::delivery::protocol::send;
use crate::delivery::receipt::{Outcome, StepKind};
use crate::delivery::ssh::Permit;
use crate::mesh::CourierKind;

const SEND_LOCK_TIMEOUT: Duration = Duration::from_secs(5);

impl Worker {
    pub(in crate::delivery) fn send(
        &self,
        request: &SendRequest,
        on_progress: &mut dyn FnMut(Progress),
    ) -> Outcome {
        let permit = self.queue(&request.target);
        if !self.settings.gate.admits(request.awaited) {
            return Outcome::KeptBack;
        }
        let started = Instant::now();
        let mut outcome = self.deliver(request, permit, on_progress);
        if let Outcome::Applied(applied) = &mut outcome {
            applied.took = Some(started.elapsed());
        }
        outcome
    }

    fn deliver(
        &self,
        request: &SendRequest,
        permit: Option<Permit<'_>>,
        on_progress: &mut dyn FnMut(Progress),
    ) -> Outcome {
        if request.target.node.courier == CourierKind::Manifests {
            return manifests::send(request);
        }
        let end = self.end();
        let early = match self.early_action {
            None => self.early_builds.take_result(request),
            Some(_) => None,
        };
        let mut outcome = self.send_until(request, early.is_some(), permit, end, on_progress);
        if let (Outcome::Applied(applied), Some(early)) = (&mut outcome, early) {
            applied.files = applied.files.saturating_add(early.files);
            applied.bytes = applied.bytes.saturating_add(early.bytes);
            applied.notes.extend(early.notes);
        }
        if let Outcome::NotReached(failure)
        | Outcome::Refused(failure)
        | Outcome::Uncertain(failure) = &mut outcome
        {
            self.report_timeout(failure, end);
        }
        outcome
    }

    fn send_until(
        &self,
        request: &SendRequest,
        is_built_early: bool,
        permit: Option<Permit<'_>>,
        end: Option<Instant>,
        on_progress: &mut dyn FnMut(Progress),
    ) -> Outcome {
        let hook = self.send_hook.as_deref();
        let exchange = Exchange {
            pause: hook.map_or(Duration::ZERO, |hook| hook.pause(request)),
            assets: hook
                .map(|hook| hook.asset_script(request))
                .unwrap_or_default(),
            web_services: hook
                .map(|hook| hook.web_services(request))
                .unwrap_or_default(),
            ..self.exchange(&request.target, SEND_LOCK_TIMEOUT)
        };
        let mut payload = match Payload::new(request) {
            Ok(payload) => payload,
            Err(failure) => return Outcome::NotReached(failure),
        };
        if is_built_early {
            payload.assume_early_build();
        }
        let prepared = match PreparedSend::new(&payload, &exchange) {
            Ok(prepared) => prepared,
            Err(failure) => return Outcome::NotReached(failure),
        };
        let (target, launch, timeout) = (&request.target, prepared.launch(), self.settings.timeout);
        self.connect(
            (target, launch),
            Some(|outcome| matches!(outcome, Outcome::Applied(_))),
            permit,
            end,
            &mut |progress| match &progress {
                Progress::Step { step, service } if step == "activated" => {
                    if let Some(hook) = hook {
                        hook.after_activation(request, service.as_ref());
                    }
                }
                _ => on_progress(progress),
            },
            |link, on_progress| {
                let outcome = thread::scope(|scope| {
                    let pauses = Pauses {
                        request,
                        hook,
                        scope,
                        drain: None,
                    };
                    send::send(link, request, &prepared, timeout, pauses, on_progress)
                });
                match outcome {
                    Outcome::Refused(failure) if failure.step.kind == StepKind::Start => link
                        .transport_failure()
                        .map_or(Outcome::Refused(failure), Outcome::NotReached),
                    outcome => outcome,
                }
            },
        )
        .unwrap_or_else(Outcome::NotReached)
    }
}
