//! The scripts that keep requests from failing during a send: draining a machine, and copying assets between versions.

pub(crate) mod assets;
pub(crate) mod balancer;
pub(crate) mod connections;
pub(crate) mod firewall;
pub(crate) mod health;
pub(crate) mod listeners;
pub(crate) mod runs;
pub(crate) mod tunnel;
pub(crate) mod variables;
pub(crate) mod visit;

mod machines;
mod public_ports;

use std::sync::Arc;

pub(crate) use self::assets::{AssetArchive, AssetDirectories};
pub(crate) use self::balancer::Member;
pub(crate) use self::machines::{Machines, Operation, PlainDispatch};
pub(crate) use super::invocation::{Results, ScriptError};
use super::protocol::message::{sanitize, sanitize_finding};
use super::{Secrets, Target};
use crate::types::{Finding, FindingKind, Severity};

/// Runs operations and interprets their output.
#[derive(Debug, Clone)]
pub(crate) struct TrafficControl {
    pub machines: Arc<dyn Machines>,
    /// Redacted from the causes of failures.
    pub secrets: Secrets,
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

fn findings(output: &str) -> Vec<Finding> {
    let parse = |line| FindingKind::Route.parse(Severity::Note, &sanitize_finding(line));
    fields(output, "note").take(8).map(parse).collect()
}

impl TrafficControl {
    /// Runs `operation` on all `targets` in parallel, and converts the output of each.
    fn run<T>(
        &self,
        targets: &[Target],
        operation: Operation<'_>,
        parse: impl Fn(&str) -> T,
    ) -> Results<T> {
        let results = self
            .machines
            .run(operation, targets, &self.secrets)
            .into_iter();
        results
            .map(|(node, result)| (node, result.map(|output| parse(&output))))
            .collect()
    }

    fn printable(&self, line: &str) -> String {
        sanitize(&self.secrets.redact(line.to_owned()))
    }

    fn run_on(&self, target: &Target, operation: Operation<'_>) -> Result<String, String> {
        let mut results = self.run(std::slice::from_ref(target), operation, str::to_owned);
        match results.pop_first() {
            Some((_, result)) => result.map_err(|error| error.cause),
            None => Err("the script returned no result".to_owned()),
        }
    }
}
