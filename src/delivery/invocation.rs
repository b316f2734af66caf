//! Runs grid's own scripts, other than the receiver, on machines.
//!
//! Every script goes through [`Invocation::run`], and so has a timeout and a limit on the output that is kept.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use super::exec::{ExecEvent, ExecRequest, Input, InputEvent, Job};
use super::{Couriers, Secrets, StepKind, Target, sanitize};
use crate::types::shell::ShellScript;
use crate::types::{Command, NodeName, parallel};

/// The output limit of a script that returns no data.
const MAX_OUTPUT_BYTES: usize = 1024 * 1024;
const INPUT_CHUNK_BYTES: usize = 64 * 1024;
const MAX_CAUSE_LINES: usize = 4;

#[derive(Debug, Clone)]
pub(crate) struct ScriptError {
    pub cause: String,
    /// Whether the script may have changed the machine.
    pub has_started: bool,
}

impl ScriptError {
    pub(super) fn on_all(targets: &[Target], cause: &str) -> Results<String> {
        let error = Self {
            cause: cause.to_owned(),
            has_started: false,
        };
        targets
            .iter()
            .map(|target| (target.node.name.clone(), Err(error.clone())))
            .collect()
    }
}

pub(crate) type Results<T> = BTreeMap<NodeName, Result<T, ScriptError>>;

/// A failure on the controller, of an operation that has begun.
impl From<String> for ScriptError {
    fn from(cause: String) -> Self {
        Self {
            cause,
            has_started: true,
        }
    }
}

/// The result of a script that ran to its end.
#[derive(Debug, Default)]
pub(crate) struct ScriptExit {
    pub code: u8,
    /// Standard error, and standard output unless that was streamed.
    pub text: String,
}

impl ScriptExit {
    /// The text of a success. The cause of a failure is its last lines, without `secrets`.
    pub fn into_text(self, secrets: &Secrets) -> Result<String, ScriptError> {
        if self.code == 0 {
            return Ok(self.text);
        }
        let text = secrets.redact_cut_start(&self.text);
        let lines: Vec<_> = text.lines().filter(|line| !line.is_empty()).collect();
        if lines.is_empty() {
            return Err(format!("command exited with {}", self.code).into());
        }
        let last = lines
            .iter()
            .skip(lines.len().saturating_sub(MAX_CAUSE_LINES));
        let last = last.map(|line| sanitize(&secrets.redact((*line).to_owned())));
        Err(last.collect::<Vec<_>>().join("; ").into())
    }
}

/// A script with its arguments and limits.
pub(crate) struct Invocation {
    script: String,
    arguments: Vec<String>,
    timeout: Duration,
    pub input: Option<Box<dyn Input>>,
    pub max_output_bytes: usize,
    is_durable: bool,
}

impl Invocation {
    pub fn of(script: &ShellScript, timeout: Duration) -> Self {
        Self {
            script: script.with_prelude(),
            arguments: Vec::new(),
            timeout,
            input: None,
            max_output_bytes: MAX_OUTPUT_BYTES,
            is_durable: false,
        }
    }

    pub fn new(source: &str, arguments: &[&str], timeout: Duration) -> Self {
        Self {
            arguments: arguments.iter().map(|word| (*word).to_owned()).collect(),
            ..Self::of(ShellScript::default().include(source), timeout)
        }
    }

    /// A script that leaves changes succeeds only once those are on disk.
    pub fn durable_if(self, is_durable: bool) -> Self {
        Self { is_durable, ..self }
    }

    pub fn set_input(&mut self, text: Arc<String>) {
        self.input = Some(Box::new(TextInput {
            text,
            offset: Some(0),
        }));
    }

    /// Runs the script on `target`. A `stream` takes standard output as it is.
    pub fn run(
        self,
        couriers: &Couriers,
        target: &Target,
        stream: Option<&mut dyn Write>,
    ) -> Result<ScriptExit, ScriptError> {
        let mut words = vec![
            "sh".to_owned(),
            "-c".to_owned(),
            self.script,
            "grid".to_owned(),
        ];
        words.extend(self.arguments);
        let command = Command::new(words).map_err(|error| ScriptError {
            cause: format!("failed to start the script: {error}"),
            has_started: false,
        })?;
        let job = Job {
            target,
            request: &ExecRequest {
                command,
                service: None,
                timeout: self.timeout,
            },
            input: self.input,
            terminal: None,
            is_internal: true,
            is_durable: self.is_durable,
            raw: stream.map(|stream| stream as _),
        };
        let text = RefCell::new(String::new());
        let is_too_long = || text.borrow().len() > self.max_output_bytes;
        let result = job.run(&couriers.worker(), &|event| match event {
            ExecEvent::Output { lines, .. } if !is_too_long() => {
                text.borrow_mut().extend([&lines, "\n"])
            }
            _ => {}
        });
        match result {
            Err(failure) => Err(ScriptError {
                cause: failure.cause.replace(" (--timeout)", ""),
                has_started: failure.step.kind == StepKind::Receipt,
            }),
            Ok(_) if is_too_long() => {
                Err(format!("the output exceeds {} MiB", self.max_output_bytes >> 20).into())
            }
            Ok(code) => Ok(ScriptExit {
                code,
                text: text.into_inner(),
            }),
        }
    }

    /// Runs each target's invocation, if it has one, in parallel.
    pub fn run_all(
        couriers: &Couriers,
        targets: &[Target],
        secrets: &Secrets,
        of: impl Fn(&Target) -> Option<Self>,
    ) -> Results<String> {
        let distinct: BTreeMap<_, _> = targets
            .iter()
            .map(|target| (&target.node.name, target))
            .collect();
        let jobs = distinct
            .into_values()
            .filter_map(|target| Some((target, of(target)?)));
        let run = |(target, invocation): (&Target, Self)| {
            let exit = invocation.run(couriers, target, None);
            (
                target.node.name.clone(),
                exit.and_then(|exit| exit.into_text(secrets)),
            )
        };
        parallel::map(jobs.collect(), couriers.worker().parallel(), run)
            .into_iter()
            .collect()
    }
}

struct TextInput {
    text: Arc<String>,
    /// `None` after the end.
    offset: Option<usize>,
}

impl Input for TextInput {
    fn next(&mut self) -> io::Result<Option<InputEvent>> {
        let Some(offset) = self.offset.take() else {
            return Ok(None);
        };
        let rest = self.text.as_bytes().get(offset..).unwrap_or_default();
        let Some(chunk) = rest.chunks(INPUT_CHUNK_BYTES).next() else {
            return Ok(Some(InputEvent::End));
        };
        self.offset = Some(offset + chunk.len());
        Ok(Some(InputEvent::Data(chunk.to_vec())))
    }
}
