//! Removes a machine or part of its record from the store, in place of an acknowledgement that will never arrive.

use std::collections::BTreeMap;

use crate::mesh::Loaded;
use crate::state::deployment::DeploymentUpdate;
use crate::state::sent::Machine;
use crate::store::{Change, State, Touch, Touched};
use crate::types::{NodeName, ServiceName};

/// The part of a machine's record to forget.
#[derive(Debug)]
pub(crate) enum Scope {
    Machine,
    Service(ServiceName),
    /// Releases at former addresses or roots.
    LeftBehind,
}

impl Scope {
    pub fn applies_to(&self, machine: &Machine) -> bool {
        match self {
            Self::Machine => true,
            Self::Service(service) => machine.declarable().any(|held| held == service),
            Self::LeftBehind => !machine.left_behind(None).is_empty(),
        }
    }

    pub fn change(&self, node: &NodeName, machine: &Machine) -> Change {
        let mut machine = machine.clone();
        match self {
            Self::Machine => return Change::ForgetMachine(node.clone()),
            Self::Service(service) => machine.forget(service),
            Self::LeftBehind => machine.former.clear(),
        }
        Change::Machine(node.clone(), machine)
    }

    /// The machine's outcome in the journal.
    pub fn touched(&self) -> Touched {
        Touched {
            why: match self {
                Self::Machine => None,
                Self::Service(service) => Some(service.to_string()),
                Self::LeftBehind => Some("files left behind".to_owned()),
            },
            ..Touched::new(Touch::Forgotten)
        }
    }
}

/// The machines that a send has reached. Others have nothing to forget.
pub(crate) fn forgettable(state: &State) -> BTreeMap<&NodeName, &Machine> {
    let all = state.fleet.iter();
    all.filter(|(_, machine)| machine.is_known() || machine.token.is_some())
        .collect()
}

/// Records where the data is before the machines that show it are forgotten.
pub(crate) fn keep_data_record(loaded: &Loaded, state: &State) -> Option<Change> {
    let data = crate::data::tracking::with_known_copies(&loaded.mesh, &loaded.extensions(), state);
    (data != state.deployments.data).then(|| {
        Change::Deployments(DeploymentUpdate {
            data: Some(data),
            ..DeploymentUpdate::default()
        })
    })
}
