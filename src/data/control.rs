//! Runs actions on the data of one service, and interprets their answers. An incomplete answer is a failure.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::mpsc;

use super::action::{Action, Call, DataMachines, Outputs, Request};
use super::decision::Observation;
use super::event::{DataEvent, Phase};
use super::streams::{Answer, FRAME_BYTES, Frames, Interruptible};
use super::{DataError, Result};
use crate::compose::sources::Sources;
use crate::delivery::exec::InputEvent;
use crate::delivery::invocation::ScriptExit;
use crate::delivery::{Gate, Secrets, sanitize, sanitize_finding};
use crate::kinds::{LoadReport, Owner};
use crate::mesh::{Mesh, Service};
use crate::state::data::{Item, Place};
use crate::types::{Finding, FindingKind, Severity, StoreId};

const MAX_CAUSE_LINES: usize = 4;
const MAX_QUEUED_FRAMES: usize = 16;
const DEFECT_PREFIX: &str = "grid-problem: ";
const INCOMPLETE: &str = "the answer is incomplete";

/// By database, or under `None` for all paths.
pub(crate) type Observations = BTreeMap<Option<String>, Observation>;

/// The reasons that a dump will not restore whole or exactly.
pub(crate) type Defects = Vec<String>;

/// Reaches the data of one service.
#[derive(Clone, Copy)]
pub(crate) struct DataControl<'a> {
    pub mesh: &'a Mesh,
    pub service: &'a Service,
    pub sources: &'a dyn Sources,
    pub machines: &'a dyn DataMachines,
    pub secrets: &'a Secrets,
    pub gate: &'a Gate,
    pub store: StoreId,
    /// See [`Request::is_forced`].
    pub is_forced: bool,
    pub note: &'a dyn Fn(Finding),
    pub progress: &'a dyn Fn(DataEvent),
}

impl DataControl<'_> {
    pub(super) fn announce(&self, phase: Phase, place: &Place, items: &[Item]) {
        (self.progress)(DataEvent::Transfer {
            phase,
            service: self.service.name.clone(),
            node: place.node.clone(),
            names: items.iter().map(|item| item.name().to_owned()).collect(),
        });
    }

    pub fn check_gate(&self) -> Result<()> {
        if self.gate.is_interrupted() {
            Err(DataError::Interrupted(None))
        } else {
            Ok(())
        }
    }

    pub fn owner(&self) -> Owner<'_> {
        Owner {
            mesh: &self.mesh.name,
            provider: &self.service.name,
        }
    }

    /// The mark of another mesh or provider that a database belongs to.
    pub fn other_owner<'o>(&self, found: &'o Observation) -> Option<&'o str> {
        found
            .owner
            .as_deref()
            .filter(|owner| *owner != "none" && *owner != self.owner().mark())
    }

    pub(super) fn request<'r>(&'r self, call: Call<'r>) -> Request<'r> {
        Request {
            call,
            mesh: self.mesh,
            service: self.service,
            sources: self.sources,
            store: self.store,
            is_forced: self.is_forced,
        }
    }

    pub(super) fn error(&self, call: Call<'_>, cause: &str) -> DataError {
        self.action_error(call, DataError::Script(cause.to_owned()))
    }

    pub(super) fn action_error(&self, call: Call<'_>, source: DataError) -> DataError {
        DataError::Action {
            action: call.action,
            service: self.service.name.clone(),
            place: Box::new(call.place.clone()),
            source: Box::new(source),
        }
    }

    /// An interruption reaches a stream as a failed write.
    pub(super) fn stream_error(&self, error: DataError) -> DataError {
        if self.gate.is_interrupted() {
            DataError::Interrupted(Some(Box::new(error)))
        } else {
            error
        }
    }

    pub(super) fn report(
        &self,
        severity: Severity,
        place: &Place,
        message: impl std::fmt::Display,
    ) {
        let found = FindingKind::Data.with(severity, message);
        (self.note)(found.of(&self.service.name).on(&place.node));
    }

    /// Shows a script's notes, and turns any exit code but 0 into an error.
    pub(super) fn interpret(&self, call: Call<'_>, exit: Result<ScriptExit>) -> Result<Defects> {
        let exit = exit.map_err(|cause| self.action_error(call, cause))?;
        let (mut errors, mut defects) = (Vec::new(), Defects::new());
        let text = self.secrets.redact_cut_start(&exit.text);
        for line in text.lines().filter(|line| !line.trim().is_empty()) {
            let redacted = self.secrets.redact(line.to_owned());
            let line = sanitize(&redacted);
            if let Some(defect) = line.strip_prefix(DEFECT_PREFIX) {
                defects.push(defect.to_owned());
            } else if let LoadReport::Note(text) = LoadReport::parse(&sanitize_finding(&redacted)) {
                let found = FindingKind::Data.parse(Severity::Note, text.trim_end());
                let found = found.of(&self.service.name).on(&call.place.node);
                (self.note)(found.with_subject());
            } else {
                errors.push(line);
            }
        }
        match exit.code {
            0 => Ok(defects),
            code => Err(self.error(call, &cause(code, errors))),
        }
    }

    pub(super) fn refuse_defects(&self, call: Call<'_>, defects: &[String]) -> Result<()> {
        if defects.is_empty() {
            Ok(())
        } else {
            Err(self.error(call, &defects.join("; ")))
        }
    }

    /// Runs an action, and returns its output. A defect is an error.
    pub(super) fn ask(&self, call: Call<'_>) -> Result<String> {
        let mut answer = Answer::new();
        let exit = self
            .machines
            .run_action(self.request(call), None, &mut answer);
        self.refuse_defects(call, &self.interpret(call, exit)?)?;
        Ok(String::from_utf8_lossy(&answer.bytes).into_owned())
    }

    /// Runs an action, and copies its output to `output` until the command is interrupted.
    pub(super) fn stream(&self, call: Call<'_>, output: &mut dyn Write) -> Result<Defects> {
        let output = &mut Interruptible {
            output,
            gate: self.gate,
        };
        let exit = self.machines.run_action(self.request(call), None, output);
        self.interpret(call, exit)
            .map_err(|error| self.stream_error(error))
    }

    /// Runs an action on the bytes that `produce` writes, and returns its output. If `produce` fails, the script is
    /// stopped and never sees the end of its input.
    pub(super) fn feed(
        &self,
        call: Call<'_>,
        produce: impl FnOnce(&mut dyn Write) -> Result<()>,
    ) -> Result<String> {
        let (machines, request) = (self.machines, self.request(call));
        let (sender, receiver) = mpsc::sync_channel(MAX_QUEUED_FRAMES);
        let mut answer = Answer::new();
        std::thread::scope(|scope| {
            let consumer =
                scope.spawn(|| machines.run_action(request, Some(receiver), &mut answer));
            let mut frames = io::BufWriter::with_capacity(
                FRAME_BYTES,
                Frames {
                    sender,
                    is_closed: false,
                },
            );
            let produced = produce(&mut Interruptible {
                output: &mut frames,
                gate: self.gate,
            });
            let is_complete = produced.is_ok() && frames.flush().is_ok();
            let (Frames { sender, is_closed }, _) = frames.into_parts();
            let is_complete = is_complete && sender.send(InputEvent::End).is_ok();
            drop(sender);
            let exit = consumer
                .join()
                .unwrap_or_else(|_| Err(DataError::Io(io::Error::other("the thread stopped"))));
            // The side that failed first has the cause.
            if is_closed || is_complete {
                self.interpret(call, exit).and(produced)
            } else {
                produced.and_then(|()| self.interpret(call, exit).map(drop))
            }
        })
        .map_err(|error| self.stream_error(error))?;
        Ok(String::from_utf8_lossy(&answer.bytes).into_owned())
    }

    /// Like [`Self::feed`], for the dump that `description` belongs to.
    pub(super) fn feed_dump(
        &self,
        call: Call<'_>,
        description: &str,
        produce: impl FnOnce(&mut dyn Write) -> Result<()>,
    ) -> Result<String> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_ ".contains(&byte);
        if description.is_empty() || !description.bytes().all(is_plain) {
            return Err(self.error(call, "the source's description is invalid"));
        }
        self.feed(call, |input| {
            if call.place.server.is_some() {
                writeln!(input, "{description}").map_err(DataError::Io)?;
            }
            produce(input)
        })
    }

    /// The location and size of each further copy of `items`, and whether it was loaded beside the live one.
    pub fn replaced_copies(
        &self,
        place: &Place,
        items: &[Item],
    ) -> Result<Vec<(String, u64, bool)>> {
        let parse = |line: &str| {
            let beside = line.strip_prefix("beside ");
            let (bytes, location) = beside.or(line.strip_prefix("replaced "))?.split_once(' ')?;
            Some((sanitize(location), bytes.parse().ok()?, beside.is_some()))
        };
        let answer = self.ask(Call::new(Action::ListReplaced, place, items))?;
        Ok(answer.lines().filter_map(parse).collect())
    }

    pub fn inspect(&self, place: &Place, items: &[Item]) -> Result<Observations> {
        let call = Call::new(Action::Inspect, place, items);
        self.observations(call, &self.ask(call)?)
    }

    /// Reads the `answer` to an inspection.
    pub(super) fn observations(&self, call: Call<'_>, answer: &str) -> Result<Observations> {
        let Call { place, items, .. } = call;
        let found: Observations = answer
            .lines()
            .filter_map(|line| parse_observation(place, line))
            .collect();
        let is_found = |item: &Item| found.contains_key(&item.database().map(str::to_owned));
        if items.iter().all(is_found) {
            Ok(found)
        } else {
            Err(self.error(call, INCOMPLETE))
        }
    }

    /// Whether a dump of one of the databases is running.
    pub fn has_running_dump(&self, place: &Place, items: &[Item]) -> Result<bool> {
        let call = Call::new(Action::CountDumps, place, items);
        let count = |line: &str| {
            line.strip_prefix("dumps ")?
                .rsplit(' ')
                .next()?
                .parse::<u64>()
                .ok()
        };
        let counts: Vec<_> = self.ask(call)?.lines().filter_map(count).collect();
        if counts.len() == items.len() {
            Ok(counts.iter().any(|count| *count > 0))
        } else {
            Err(self.error(call, INCOMPLETE))
        }
    }

    /// Fails unless the Redis server at `place` can load the dump with this description.
    pub(super) fn preflight(&self, place: &Place, items: &[Item], description: &str) -> Result<()> {
        let call = Call::new(Action::Preflight, place, items);
        self.feed_dump(call, description.trim(), |_| Ok(()))
            .map(drop)
    }

    /// Writes the number of the copies on their server.
    pub fn mark(&self, place: &Place, items: &[Item], number: u64) -> Result<()> {
        let call = Call::new(Action::Mark, place, items);
        self.ask(Call { number, ..call }).map(drop)
    }

    /// Creates empty databases that no account can reach yet.
    pub fn create(&self, place: &Place, items: &[Item]) -> Result<()> {
        self.ask(Call::new(Action::Create, place, items)).map(drop)
    }

    /// Lets the service start without the volumes that its files were on.
    pub fn forget_volumes(&self, place: &Place) -> Result<Vec<String>> {
        let answer = self.ask(Call::new(Action::ForgetVolumes, place, &[]))?;
        Ok(answer.lines().map(sanitize).collect())
    }

    /// Lets writers back into a copy that the move with `tag` left.
    pub fn reopen(&self, place: &Place, items: &[Item], tag: &str) -> Result<()> {
        self.ask(Call::new(Action::Undo, place, items).in_transfer(tag))
            .map(drop)
    }
}

/// Runs each action through its control, and returns its output and defects. The actions must only read one machine.
pub(super) fn ask_each(calls: &[(DataControl<'_>, Call<'_>)]) -> Vec<Result<(String, Defects)>> {
    let mut answers = Answers {
        current: Answer::new(),
        ended: Vec::new(),
    };
    // A failed script costs one action, as if each had its own.
    while let Some(rest @ [(first, _), ..]) = calls.get(answers.ended.len()..) {
        let requests: Vec<_> = rest
            .iter()
            .map(|(control, call)| control.request(*call))
            .collect();
        if let Err(error) = first.machines.run_actions(&requests, &mut answers) {
            // After the last action, the error replaces its result.
            answers.ended.truncate(calls.len() - 1);
            // An unreachable machine must not cost its timeout for each action.
            while let DataError::Connection(cause) = &error
                && !cause.has_started
                && answers.ended.len() < calls.len() - 1
            {
                answers.finish(Err(DataError::Connection(cause.clone())));
            }
            answers.finish(Err(error));
        }
    }
    let results = calls.iter().zip(answers.ended);
    results
        .map(|((control, call), (output, exit))| Ok((output, control.interpret(*call, exit)?)))
        .collect()
}

struct Answers {
    current: Answer,
    ended: Vec<(String, Result<ScriptExit>)>,
}

impl Answers {
    fn finish(&mut self, exit: Result<ScriptExit>) {
        let bytes = std::mem::take(&mut self.current.bytes);
        self.ended
            .push((String::from_utf8_lossy(&bytes).into_owned(), exit));
    }
}

impl Write for Answers {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.current.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Outputs for Answers {
    fn end(&mut self, exit: ScriptExit) -> io::Result<()> {
        self.finish(Ok(exit));
        Ok(())
    }
}

fn cause(code: u8, errors: Vec<String>) -> String {
    if errors.is_empty() {
        return format!("the script exited with {code}");
    }
    // MariaDB's client repeats a failed statement before the error.
    let start = errors
        .iter()
        .position(|line| line.to_lowercase().contains("error"));
    let lines = errors.into_iter().skip(start.unwrap_or(0));
    lines.take(MAX_CAUSE_LINES).collect::<Vec<_>>().join("; ")
}

/// Parses `found NAME NUMBER OWNER CONTENT`, where `-` stands for an absent value.
fn parse_observation(place: &Place, line: &str) -> Option<(Option<String>, Observation)> {
    let ["found", name, number, owner, content @ ("0" | "1")] =
        line.split(' ').collect::<Vec<_>>()[..]
    else {
        return None;
    };
    let observation = Observation {
        number: number.parse().ok(),
        owner: (owner != "-").then(|| sanitize(owner)),
        has_content: content == "1",
    };
    Some((place.server.is_some().then(|| name.to_owned()), observation))
}
