//! Compares the services in maintenance with the routes that the balancers have.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::World;
use crate::compose::replacements::domains::{backend_of, route_files};
use crate::state::maintenance::Window;
use crate::state::steps::MAINTENANCE_PAGE;
use crate::types::text::short_list;
use crate::types::{Digest, Finding, FindingKind, NodeName, ServiceName, Severity};

/// A note for each service in maintenance, and a warning for each route that differs from that state.
pub(crate) fn maintenance_findings(world: &World<'_>) -> Vec<Finding> {
    let mut findings = notes(world);
    findings.extend(outdated_routes(world, Severity::Warning, |_, _| true));
    findings
}

pub(in crate::push) fn notes(world: &World<'_>) -> Vec<Finding> {
    let note = |(name, window): (&ServiceName, &Window)| {
        let since = window.since.strftime("%F %R UTC");
        let frozen = if window.is_frozen {
            ", and its version is frozen"
        } else {
            ""
        };
        let note =
            FindingKind::Route.note(format!("{name} is in maintenance since {since}{frozen}"));
        note.of(name)
            .with_remedy(format!("`grid maintenance {name} off` ends it"))
    };
    world.deployments.maintenance.iter().map(note).collect()
}

pub(in crate::push) fn withdrawn(name: &ServiceName) -> Finding {
    let text = format!("{name} is not in maintenance, because the change has reached no balancer");
    let fault = FindingKind::Route.with(Severity::Fault, text).of(name);
    fault.with_remedy(
        "no push starts it later, so repeat this command once a balancer answers".to_owned(),
    )
}

/// A finding for each route that some of its `selected` balancers may serve otherwise than the store says.
pub(in crate::push) fn outdated_routes(
    world: &World<'_>,
    severity: Severity,
    is_selected: impl Fn(&NodeName, &ServiceName) -> bool,
) -> Vec<Finding> {
    let mut outdated = BTreeMap::<_, BTreeSet<_>>::new();
    for (node, machine) in world.fleet {
        for (route, held) in machine.possible() {
            let Some(name) = backend_of(route).filter(|_| is_selected(node, route)) else {
                continue;
            };
            let wanted = world.maintenance(&name);
            let wanted = wanted.map(|(_, window)| Digest::of(&window.page.body));
            let found = held.command(route, MAINTENANCE_PAGE);
            if wanted != found.map(|page| page.sha256) && route_files(route, held).is_some() {
                let key = (name, wanted.is_some(), found.is_some());
                outdated.entry(key).or_default().insert(node);
            }
        }
    }
    let finding = |((name, is_wanted, is_found), nodes): ((ServiceName, _, _), BTreeSet<_>)| {
        let nodes = short_list(nodes);
        let text = match (is_wanted, is_found) {
            (false, _) => {
                format!("the maintenance of {name} has ended, but {nodes} may still answer 503")
            }
            (true, false) => {
                format!("{name} is in maintenance, but {nodes} may still let visitors in")
            }
            (true, true) => {
                format!("{name} is in maintenance, but {nodes} may have an earlier page")
            }
        };
        FindingKind::Route.with(severity, text).of(&name)
    };
    outdated.into_iter().map(finding).collect()
}
