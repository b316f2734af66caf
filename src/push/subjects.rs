//! Selections of services on machines, which the concerns pass to each other.

use std::collections::BTreeSet;

use crate::mesh::Service;
use crate::types::{NodeName, ServiceName};

pub(crate) type Subjects = BTreeSet<(NodeName, ServiceName)>;

/// Services, each with the machines on which it should start.
pub(super) type Arrivals<'a> = Vec<(&'a Service, Vec<NodeName>)>;
