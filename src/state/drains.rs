//! The machines that may be out of their load balancers. An entry is stored before the send that may drain the machine.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::mesh::drain::Drain;
use crate::types::{NodeName, ServiceName};

pub(crate) type OpenDrains = BTreeMap<NodeName, BTreeMap<ServiceName, OpenDrain>>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OpenDrain {
    /// The settings at the time, which can end the drain even if the declaration has changed.
    pub drain: Drain,
    pub balancers: BTreeSet<NodeName>,
}
