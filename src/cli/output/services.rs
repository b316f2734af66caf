//! The lines that end a push with a failed service: the version that each service runs, and the fate of its change.

use std::collections::BTreeMap;

use super::phrases::list;
use super::ui::{Line, TextStyle};
use crate::push::outcomes::{Arrival, ServiceOutcome, ServiceState};

/// Machines with the same outcome share a line.
pub(super) fn lines(outcomes: &[ServiceOutcome]) -> Vec<Line> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for outcome in outcomes {
        groups
            .entry((&outcome.service, describe(outcome)))
            .or_default()
            .push(&outcome.node);
    }
    let lines = groups.into_iter().map(|((_, (subject, text)), nodes)| {
        let subject = format!("{subject} on {}", list(nodes));
        Line::new().look(TextStyle::Strong, subject).plain(text)
    });
    lines.collect()
}

/// The subject of the line, and the text after its machines.
fn describe(outcome: &ServiceOutcome) -> (String, String) {
    match (&outcome.route_of, outcome.state, &outcome.cause) {
        // The operator has declared neither this service nor a version of it.
        (Some(service), ServiceState::Unhealthy, None) => (
            format!("the route of {service}"),
            " is up to date, but has failed its health test".to_owned(),
        ),
        _ => (
            outcome.service.to_string(),
            format!(" {}: {}", state(outcome), change(outcome)),
        ),
    }
}

fn state(outcome: &ServiceOutcome) -> String {
    let version = match (outcome.push, outcome.arrived) {
        (Some(push), _) => format!("the version of push {push}"),
        (None, Arrival::All) => "its declared version".to_owned(),
        (None, Arrival::Part) => "an unrecorded version".to_owned(),
        (None, Arrival::None) => "the same version as before".to_owned(),
    };
    match outcome.state {
        ServiceState::Running => format!("runs {version}"),
        ServiceState::Unhealthy => format!("is unhealthy, with {version}"),
        ServiceState::Down => format!("is down, with {version}"),
        ServiceState::Absent => "is not installed".to_owned(),
    }
}

fn change(outcome: &ServiceOutcome) -> String {
    match (&outcome.cause, outcome.arrived) {
        (None, _) if outcome.state == ServiceState::Absent => "it was removed".to_owned(),
        (None, _) => "its change arrived".to_owned(),
        (Some(cause), Arrival::Part) => format!("its change arrived only in part, because {cause}"),
        (Some(cause), _) => format!("its change did not arrive, because {cause}"),
    }
}
