//! The `grid logs` commands that show the processes which have failed in a push.

use std::collections::BTreeMap;

use crate::cli::output::phrases;
use crate::push::Report;
use crate::types::ServiceName;

/// One hint for each service, or for each process that a health test has named.
pub(crate) fn after_push(report: &Report) -> Vec<String> {
    let mut found = BTreeMap::<(&ServiceName, Option<&str>), (Vec<&str>, Option<_>)>::new();
    for (node, problem) in &report.failed {
        let Some(failure) = phrases::failure_of(problem) else {
            continue;
        };
        let start = failure.step.process_start;
        // `--process` would miss the temporary instance of `overlap`.
        let process = failure.failed_process().filter(|_| start.is_none());
        if let Some(service) = &failure.service
            && (start.is_some() || process.is_some())
        {
            let (nodes, since) = found.entry((service, process)).or_default();
            nodes.push(node.as_str());
            *since = since.iter().copied().chain(start).min();
        }
    }
    let hints = found
        .into_iter()
        .map(|((service, process), (nodes, since))| {
            let process = process.map(|name| format!(" --process {name}"));
            let since = since.map(|seconds| format!(" --since @{seconds}"));
            format!(
                "for the full output, run `grid logs {service} {}{}`",
                nodes.join(" "),
                process.or(since).unwrap_or_default()
            )
        });
    hints.collect()
}
