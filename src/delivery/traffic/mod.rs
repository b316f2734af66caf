//! The scripts that keep requests from failing during a send: draining a machine, and copying assets between versions.

mod assets;
mod balancer;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

pub(crate) use self::assets::{AssetArchive, AssetDirectories};
pub(crate) use self::balancer::Member;
use super::exec::{ExecEvent, ExecRequest, Input, InputEvent};
use super::protocol::message::sanitize;
use super::{Couriers, FailedStep, Secrets, Target};
use crate::types::{Command, NodeName};

/// The output limit of a script that returns no data.
const MAX_OUTPUT_BYTES: usize = 1024 * 1024;
const INPUT_CHUNK_BYTES: usize = 64 * 1024;
const MAX_CAUSE_LINES: usize = 3;

/// Runs the scripts on machines.
#[derive(Debug, Clone)]
pub(crate) struct TrafficControl {
    pub couriers: Couriers,
    /// Redacted from the causes of failures.
    pub secrets: Secrets,
}

#[derive(Debug, Clone)]
pub(crate) struct ScriptError {
    pub cause: String,
    /// Whether the script may have changed the machine.
    pub has_started: bool,
}

pub(crate) type Results<T> = BTreeMap<NodeName, Result<T, ScriptError>>;

struct Script {
    words: Vec<String>,
    timeout: Duration,
    input: Option<Arc<String>>,
    max_output_bytes: usize,
}

impl Script {
    fn new(source: &str, arguments: &[&str], timeout: Duration) -> Self {
        let start = ["sh", "-c", source, "grid"];
        let words = start.iter().chain(arguments);
        Self {
            words: words.map(|word| (*word).to_owned()).collect(),
            timeout,
            input: None,
            max_output_bytes: MAX_OUTPUT_BYTES,
        }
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

/// The rest of each line of `output` that starts with `keyword`.
fn fields<'a>(output: &'a str, keyword: &'a str) -> impl Iterator<Item = &'a str> {
    output.lines().filter_map(move |line| {
        let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
        (word == keyword).then_some(rest)
    })
}

fn notes(output: &str) -> Vec<String> {
    fields(output, "note").take(8).map(sanitize).collect()
}

impl TrafficControl {
    /// Runs `script` on all `targets` in parallel, and converts the output of each.
    fn run<T>(&self, targets: &[Target], script: &Script, parse: impl Fn(&str) -> T) -> Results<T> {
        let mut results = Results::new();
        let Err(cause) = self.collect(targets, script, &mut |node, result| {
            results.insert(node, result.map(|output| parse(&output)));
        }) else {
            return results;
        };
        let error = ScriptError {
            cause,
            has_started: false,
        };
        let failed = |target: &Target| (target.node.name.clone(), Err(error.clone()));
        targets.iter().map(failed).collect()
    }

    fn run_on(&self, target: &Target, script: &Script) -> Result<String, String> {
        let mut results = self.run(std::slice::from_ref(target), script, str::to_owned);
        match results.pop_first() {
            Some((_, result)) => result.map_err(|error| error.cause),
            None => Err("the script returned no result".to_owned()),
        }
    }

    fn collect(
        &self,
        targets: &[Target],
        script: &Script,
        on_result: &mut dyn FnMut(NodeName, Result<String, ScriptError>),
    ) -> Result<(), String> {
        if targets.is_empty() {
            return Ok(());
        }
        let request = ExecRequest {
            command: Command::new(script.words.clone()).map_err(|error| error.to_string())?,
            service: None,
            timeout: script.timeout,
        };
        let job = |target: &Target| {
            let input = script.input.clone().map(|text| -> Box<dyn Input> {
                Box::new(TextInput {
                    text,
                    offset: Some(0),
                })
            });
            (target.clone(), input)
        };
        let mut outputs: BTreeMap<NodeName, String> = BTreeMap::new();
        let mut on_event = |node: NodeName, event: ExecEvent| match event {
            ExecEvent::Output { line, .. } => {
                let output = outputs.entry(node).or_default();
                if output.len() <= script.max_output_bytes {
                    output.push_str(&line);
                    output.push('\n');
                }
            }
            ExecEvent::Finished(result) => {
                let output = outputs.remove(&node).unwrap_or_default();
                on_result(node, self.conclude(script, result, output));
            }
        };
        (self.couriers)
            .exec_with_input(targets.iter().map(job).collect(), &request, &mut on_event)
            .map_err(|error| format!("failed to start worker threads: {error}"))
    }

    fn conclude(
        &self,
        script: &Script,
        result: Result<u8, super::Failure>,
        output: String,
    ) -> Result<String, ScriptError> {
        let has_started = (result.as_ref().err()).is_none_or(|end| end.step == FailedStep::Receipt);
        let cause = match result {
            Err(failure) => failure.message().replace(" (--timeout)", ""),
            Ok(_) if output.len() > script.max_output_bytes => {
                format!("the output exceeds {} MiB", script.max_output_bytes >> 20)
            }
            Ok(0) => return Ok(output),
            Ok(code) => {
                let lines = output.lines().rev().filter(|line| !line.is_empty());
                let mut lines: Vec<String> = (lines.take(MAX_CAUSE_LINES))
                    .map(|line| sanitize(&self.secrets.redact(line.to_owned())))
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
