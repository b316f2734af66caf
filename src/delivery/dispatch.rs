//! Parallel delivery.
//!
//! Each machine is a job on tokio's blocking pool, which runs at most [`CourierSettings::parallel`] at a time. Jobs
//! pass their events to the caller's thread over a channel.

use std::collections::BTreeSet;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use super::courier::{DeliveryEvent, Dispatch, Progress, QueryRequest, SendRequest};
use super::inspect::{Inspection, ProbeDetails};
use super::receipt::{Answer, Failure, Outcome, StepKind, failure};
use super::settings::CourierSettings;
use super::sudo::SudoPasswords;
use super::worker::Worker;
use crate::mesh::Loaded;
use crate::types::NodeName;

/// Results are batched for this multiple of the last commit's duration, within the bounds below, so that commits take a
/// small share of a push.
const BATCH_FACTOR: u32 = 20;
const MIN_BATCH_INTERVAL: Duration = Duration::from_millis(150);
const MAX_BATCH_INTERVAL: Duration = Duration::from_secs(2);

/// Delivers to each machine with its declared courier.
#[derive(Debug, Clone)]
pub struct Couriers(Worker);

impl Couriers {
    /// Couriers with these settings.
    pub fn new(settings: CourierSettings) -> Self {
        Self(Worker::new(settings))
    }

    /// Lets machines that declare no `courier` use the system's `ssh` when the built-in client lacks a feature that
    /// they need. Otherwise such a connection is refused.
    pub fn with_ssh_fallback(mut self, loaded: &Loaded) -> Self {
        self.0.allow_fallback(loaded.without_courier.clone());
        self
    }

    /// Lets sends to all other machines leave the files of unchanged services unverified.
    pub(crate) fn fully_verifying(mut self, nodes: BTreeSet<NodeName>) -> Self {
        self.0.fully_verified = Some(Arc::new(nodes));
        self
    }

    /// Uses the open sessions of `other`, which saves logins that a firewall may limit.
    pub(crate) fn sharing_sessions_with(mut self, other: &Self) -> Self {
        self.0.pool = Arc::clone(&other.0.pool);
        self
    }

    /// Answers sudo's prompt on the machines that declare `become_password`.
    pub(crate) fn with_sudo_passwords(mut self, passwords: Arc<SudoPasswords>) -> Self {
        self.0.sudo_passwords = Some(passwords);
        self
    }

    pub(crate) fn with_host_key_prompt(
        mut self,
        prompt: Option<super::host_key_prompt::HostKeyPrompt>,
    ) -> Self {
        self.0.host_key_prompt = prompt.map(Arc::new);
        self
    }

    /// The machines that have fallen back to the system's `ssh` so far, one line per reason.
    pub fn fallback_notes(&self) -> Vec<String> {
        self.0.fallback_notes()
    }

    /// Calls `hook` between the preparation and the activation of each send.
    pub fn with_send_hook(mut self, hook: Arc<dyn super::SendHook>) -> Self {
        self.0.send_hook = Some(hook);
        self
    }

    pub(super) fn for_early_session(&self) -> Self {
        Self(self.0.for_early_session())
    }

    pub(super) fn worker(&self) -> Worker {
        self.0.clone()
    }

    /// Runs `job` for each task and forwards the events.
    pub(super) fn run<T: Send + 'static>(
        &self,
        tasks: Vec<T>,
        name: fn(&T) -> &NodeName,
        on_failure: fn(Failure) -> DeliveryEvent,
        job: fn(&Worker, &T, &mut dyn FnMut(Progress)) -> DeliveryEvent,
        on_event: &mut dyn FnMut(&NodeName, DeliveryEvent),
    ) {
        let runtime = match tokio::runtime::Builder::new_current_thread()
            .max_blocking_threads(self.0.parallel().max(1))
            .build()
        {
            Ok(runtime) => runtime,
            Err(error) => {
                let cause = format!("failed to start worker threads: {error}");
                for task in &tasks {
                    on_event(
                        name(task),
                        on_failure(failure(StepKind::Start, cause.clone())),
                    );
                }
                return;
            }
        };
        let (sender, channel) = mpsc::channel();
        for task in tasks {
            let worker = self.worker();
            let mut events = EventSender {
                node: name(&task).clone(),
                sender: sender.clone(),
                on_failure: Some(on_failure),
            };
            runtime.spawn_blocking(move || {
                let end = job(&worker, &task, &mut |progress| {
                    events.emit(DeliveryEvent::Progress(progress));
                });
                events.on_failure = None;
                events.end(end);
            });
        }
        drop(sender);
        let mut interval = MIN_BATCH_INTERVAL;
        let mut first_end: Option<(NodeName, Instant)> = None;
        loop {
            let next = match &first_end {
                None => channel.recv().ok(),
                Some((_, at)) => channel
                    .recv_timeout(interval.saturating_sub(at.elapsed()))
                    .ok(),
            };
            match (next, &mut first_end) {
                (Some((node, event, handled)), first) => {
                    if first.is_none() && !matches!(event, DeliveryEvent::Progress(_)) {
                        *first = Some((node.clone(), Instant::now()));
                    }
                    on_event(&node, event);
                    drop(handled);
                }
                // The batching interval has ended, or all jobs have finished.
                (None, Some((node, _))) => {
                    let began = Instant::now();
                    on_event(node, DeliveryEvent::Lull);
                    interval = began
                        .elapsed()
                        .saturating_mul(BATCH_FACTOR)
                        .clamp(MIN_BATCH_INTERVAL, MAX_BATCH_INTERVAL);
                    first_end = None;
                }
                (None, None) => break,
            }
        }
    }
}

/// An event, with an optional sender that is dropped once the event has been handled.
type Message = (NodeName, DeliveryEvent, Option<mpsc::Sender<()>>);

/// Sends one machine's events. Reports a failure if dropped without a result.
struct EventSender {
    node: NodeName,
    sender: mpsc::Sender<Message>,
    on_failure: Option<fn(Failure) -> DeliveryEvent>,
}

impl EventSender {
    fn emit(&self, event: DeliveryEvent) {
        // Fails only if the caller has gone.
        let _ = self.sender.send((self.node.clone(), event, None));
    }

    /// Sends the result. A failure blocks until it is handled, because it may close the gate for the next machine.
    fn end(&self, event: DeliveryEvent) {
        if matches!(event, DeliveryEvent::Settled(Outcome::Applied(_))) {
            return self.emit(event);
        }
        let (channel, handled) = mpsc::channel();
        let _ = self.sender.send((self.node.clone(), event, Some(channel)));
        let _ = handled.recv();
    }
}

impl Drop for EventSender {
    fn drop(&mut self) {
        if let Some(on_failure) = self.on_failure.take() {
            self.emit(on_failure(failure(
                StepKind::Receipt,
                "internal error: the delivery thread panicked",
            )));
        }
    }
}

impl Dispatch for Couriers {
    fn couriers(&self) -> Option<&Couriers> {
        Some(self)
    }

    fn send(
        &mut self,
        requests: Vec<SendRequest>,
        on_event: &mut dyn FnMut(&NodeName, DeliveryEvent),
    ) {
        self.0.frames = (requests.len() > 1).then(Arc::default);
        self.run(
            requests,
            |request| &request.target.node.name,
            |failure| DeliveryEvent::Settled(Outcome::Uncertain(failure)),
            |worker, request, on_event| DeliveryEvent::Settled(worker.send(request, on_event)),
            on_event,
        );
        self.0.frames = None;
    }

    fn ask(
        &mut self,
        questions: Vec<QueryRequest>,
        on_event: &mut dyn FnMut(&NodeName, DeliveryEvent),
    ) {
        self.run(
            questions,
            |question| &question.target.node.name,
            |failure| DeliveryEvent::Answered(Answer::Unknown(failure)),
            |worker, question, on_event| {
                DeliveryEvent::Answered(worker.ask(
                    question,
                    &Inspection::None,
                    &mut ProbeDetails::default(),
                    on_event,
                ))
            },
            on_event,
        );
    }
}
