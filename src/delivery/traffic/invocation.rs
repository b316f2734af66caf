//! Runs a script on several machines and collects its output.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use super::{Results, ScriptError};
use crate::delivery::exec::{ExecEvent, ExecJob, ExecRequest, Input, InputEvent};
use crate::delivery::protocol::message::sanitize;
use crate::delivery::{Couriers, FailedStep, Failure, Secrets, Target};
use crate::types::NodeName;
use crate::types::shell::ShellScript;

/// The output limit of a script that returns no data.
const MAX_OUTPUT_BYTES: usize = 1024 * 1024;
const INPUT_CHUNK_BYTES: usize = 64 * 1024;
const MAX_CAUSE_LINES: usize = 3;

/// A script with its arguments and limits.
pub(super) struct Invocation {
    script: String,
    arguments: Vec<String>,
    timeout: Duration,
    pub input: Option<Arc<String>>,
    pub max_output_bytes: usize,
}

impl Invocation {
    pub fn new(source: &str, arguments: &[&str], timeout: Duration) -> Self {
        Self {
            script: ShellScript::default().include(source).with_prelude(),
            arguments: arguments.iter().map(|word| (*word).to_owned()).collect(),
            timeout,
            input: None,
            max_output_bytes: MAX_OUTPUT_BYTES,
        }
    }

    fn job(&self, target: &Target) -> io::Result<ExecJob> {
        let arguments = ["grid"]
            .into_iter()
            .chain(self.arguments.iter().map(String::as_str));
        let request = ExecRequest::script(&self.script, &Vec::from_iter(arguments), self.timeout)?;
        let input = self.input.clone().map(|text| TextInput {
            text,
            offset: Some(0),
        });
        Ok((
            target.clone(),
            request,
            input.map(|input| Box::new(input) as _),
        ))
    }

    /// Runs each target's invocation, if it has one.
    pub fn run_all(
        couriers: &Couriers,
        targets: &[Target],
        secrets: &Secrets,
        of: impl Fn(&Target) -> Option<Self>,
    ) -> Results<String> {
        let all: BTreeMap<&NodeName, (&Target, Self)> = targets
            .iter()
            .filter_map(|target| Some((&target.node.name, (target, of(target)?))))
            .collect();
        let (mut outputs, mut results) = (BTreeMap::<NodeName, String>::new(), Results::new());
        let mut on_event = |node: NodeName, event: ExecEvent| match (event, all.get(&node)) {
            (ExecEvent::Output { line, .. }, Some((_, invocation))) => {
                let output = outputs.entry(node).or_default();
                if output.len() <= invocation.max_output_bytes {
                    output.extend([&line, "\n"]);
                }
            }
            (ExecEvent::Finished(result), Some((_, invocation))) => {
                let output = outputs.remove(&node).unwrap_or_default();
                results.insert(node, invocation.conclude(secrets, result, output));
            }
            (_, None) => {}
        };
        let jobs: io::Result<_> = all
            .values()
            .map(|(target, invocation)| invocation.job(target))
            .collect();
        match jobs.and_then(|jobs| couriers.exec_each(jobs, true, &mut on_event)) {
            Ok(()) => results,
            Err(error) => {
                ScriptError::on_all(targets, &format!("failed to start the script: {error}"))
            }
        }
    }

    fn conclude(
        &self,
        secrets: &Secrets,
        result: Result<u8, Failure>,
        output: String,
    ) -> Result<String, ScriptError> {
        let has_started = (result.as_ref().err()).is_none_or(|end| end.step == FailedStep::Receipt);
        let cause = match result {
            Err(failure) => failure.message().replace(" (--timeout)", ""),
            Ok(_) if output.len() > self.max_output_bytes => {
                format!("the output exceeds {} MiB", self.max_output_bytes >> 20)
            }
            Ok(0) => return Ok(output),
            Ok(code) => {
                let lines = output.lines().rev().filter(|line| !line.is_empty());
                let mut lines: Vec<String> = (lines.take(MAX_CAUSE_LINES))
                    .map(|line| sanitize(&secrets.redact(line.to_owned())))
                    .collect();
                lines.reverse();
                match lines.is_empty() {
                    true => format!("command exited with {code}"),
                    false => lines.join("; "),
                }
            }
        };
        Err(ScriptError { cause, has_started })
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
