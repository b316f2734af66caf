//! Requests the home page of a web service, or each of its prefixes, through one of its balancers.

use std::time::Duration;

use super::{Operation, TrafficControl, fields};
use crate::delivery::Target;
use crate::delivery::invocation::Invocation;
use crate::delivery::protocol::message::sanitize_output;
use crate::mesh::web::Route;
use crate::shell_library;
use crate::types::shell::ShellScript;

/// The ten requests for one path may take 20 seconds each.
const VISIT_TIMEOUT: Duration = Duration::from_secs(220);
const JOURNAL_TIMEOUT: Duration = Duration::from_secs(30);
/// The machine that answered is unknown, and a whole fleet's journals would hide the warning.
const MAX_JOURNALS: usize = 3;

#[derive(Debug)]
pub(crate) struct Visit {
    pub route: Route,
    pub balancer: Target,
    pub servers: Vec<Target>,
    /// The names or patterns of the units that may log the cause of an error.
    pub units: Vec<String>,
}

#[derive(Debug)]
pub(crate) struct VisitResult {
    /// The errors that visitors meet.
    pub problems: Vec<String>,
    pub error_pages: Vec<ErrorPage>,
}

/// A path that leads to a status of 400 or more.
#[derive(Debug)]
pub(crate) struct ErrorPage {
    pub path: String,
    pub status: u16,
}

impl Visit {
    pub(super) fn request(&self) -> Invocation {
        let paths = match &self.route.under {
            Some(under) => under.prefixes.clone(),
            None => vec!["/".to_owned()],
        };
        let mut script = ShellScript::default();
        script
            .set("paths", &paths.join(" "))
            .set("domains", &self.route.hosts().join(" "))
            .set("scheme", self.route.scheme())
            .include(shell_library::PAGE)
            .include(include_str!("visit.sh"));
        Invocation::of(&script, paths.iter().map(|_| VISIT_TIMEOUT).sum())
    }

    pub(super) fn journal(&self) -> Invocation {
        let options = self.units.iter().flat_map(|unit| ["--unit", unit.as_str()]);
        let mut script = ShellScript::default();
        script
            .include(shell_library::JOURNAL)
            .line(r#"print_journal -5min 15 "$@" | sed 's/^/line /'"#);
        let options: Vec<_> = options.collect();
        Invocation::new(&script.finish(), &options, JOURNAL_TIMEOUT)
    }
}

impl TrafficControl {
    pub fn visit(&self, visit: &Visit) -> VisitResult {
        let error_page = |line: &str| {
            let (status, path) = line.split_once(' ')?;
            let (status, path) = (status.parse::<u16>().ok()?, self.printable(path));
            (status >= 400).then_some(ErrorPage { path, status })
        };
        let cause = match self.run_on(&visit.balancer, Operation::Visit(visit)) {
            Ok(output) if fields(&output, "end").next().is_some() => {
                let problems = fields(&output, "problem").map(|text| self.printable(text));
                return VisitResult {
                    problems: problems.collect(),
                    error_pages: fields(&output, "status").filter_map(error_page).collect(),
                };
            }
            Ok(_) => "the answer is incomplete".to_owned(),
            Err(cause) => cause,
        };
        let balancer = &visit.balancer.node.name;
        let problem = format!("failed to request the home page on {balancer}: {cause}");
        VisitResult {
            problems: vec![problem],
            error_pages: Vec::new(),
        }
    }

    /// The last lines that the web service's servers have logged since its restart, each after its machine's name.
    pub fn journal_of(&self, visit: &Visit) -> Vec<String> {
        let servers = visit.servers.get(..MAX_JOURNALS).unwrap_or(&visit.servers);
        let mut lines = Vec::new();
        for (node, answer) in self.run(servers, Operation::Journal(visit), str::to_owned) {
            match answer {
                Ok(output) => lines.extend(fields(&output, "line").map(|line| {
                    let line = self.secrets.redact(line.to_owned());
                    format!("{node} | {}", sanitize_output(&line))
                })),
                Err(error) => lines.push(format!(
                    "failed to read the journal on {node}: {}",
                    error.cause
                )),
            }
        }
        lines
    }
}
