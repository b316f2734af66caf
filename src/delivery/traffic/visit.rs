//! Requests the home page of a site through one of its balancers.

use std::time::Duration;

use super::{Operation, TrafficControl, fields};
use crate::delivery::Target;
use crate::delivery::invocation::Invocation;
use crate::mesh::extensions::web::Route;
use crate::shell_library;
use crate::types::shell::ShellScript;

/// Ten requests may take 20 seconds each.
const VISIT_TIMEOUT: Duration = Duration::from_secs(220);
const JOURNAL_TIMEOUT: Duration = Duration::from_secs(30);
/// The machine that answered is unknown, and a whole fleet's journals would hide the warning.
const MAX_JOURNALS: usize = 3;
const JOURNAL: &str = r#"journalctl --sync 2>/dev/null
journalctl --quiet --no-pager --output cat --since -5min --lines 15 "$@" | tail -n 15 | sed 's/^/line /'"#;

#[derive(Debug)]
pub(crate) struct Visit {
    pub route: Route,
    pub balancer: Target,
    pub servers: Vec<Target>,
    /// The names or patterns of the units that may log the cause of an error.
    pub units: Vec<String>,
}

impl Visit {
    pub(super) fn request(&self) -> Invocation {
        let mut script = ShellScript::default();
        script
            .set("domains", &self.route.domains.join(" "))
            .set("scheme", self.route.scheme())
            .include(shell_library::PAGE)
            .include(include_str!("visit.sh"));
        Invocation::of(&script, VISIT_TIMEOUT)
    }

    pub(super) fn journal(&self) -> Invocation {
        let options = self.units.iter().flat_map(|unit| ["--unit", unit.as_str()]);
        Invocation::new(JOURNAL, &Vec::from_iter(options), JOURNAL_TIMEOUT)
    }
}

impl TrafficControl {
    /// The error that a visitor of the home page meets, if any.
    pub fn visit(&self, visit: &Visit) -> Option<String> {
        let cause = match self.run_on(&visit.balancer, Operation::Visit(visit)) {
            Ok(output) if fields(&output, "end").next().is_some() => {
                return fields(&output, "problem")
                    .next()
                    .map(|text| self.printable(text));
            }
            Ok(_) => "the answer is incomplete".to_owned(),
            Err(cause) => cause,
        };
        let balancer = &visit.balancer.node.name;
        Some(format!(
            "failed to request the home page on {balancer}: {cause}"
        ))
    }

    /// The last lines that the site's servers have logged, each after its machine's name.
    pub fn journal_of(&self, visit: &Visit) -> Vec<String> {
        let servers = visit.servers.get(..MAX_JOURNALS).unwrap_or(&visit.servers);
        let mut lines = Vec::new();
        for (node, answer) in self.run(servers, Operation::Journal(visit), str::to_owned) {
            match answer {
                Ok(output) => lines.extend(
                    fields(&output, "line")
                        .map(|line| format!("{node} | {}", self.printable(line))),
                ),
                Err(error) => lines.push(format!(
                    "failed to read the journal on {node}: {}",
                    error.cause
                )),
            }
        }
        lines
    }
}
