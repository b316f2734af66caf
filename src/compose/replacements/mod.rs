//! Finds the services and domains that are changing hands, for rule 10. No I/O.
//!
//! The result follows from the declaration and the acknowledged releases. Only the operator's decisions, the results
//! of inspections, the origins and the retained balancers carry over from the stored record.

pub(crate) mod domains;
mod origins;
mod successions;

pub(crate) use origins::wants_of;

use crate::mesh::Mesh;
use crate::state::data::DataRecords;
use crate::state::handovers::Handovers;
use crate::state::sent::Fleet;

struct Layout<'a> {
    mesh: &'a Mesh,
    fleet: &'a Fleet,
    records: &'a DataRecords,
}

pub(crate) fn track(mesh: &Mesh, fleet: &Fleet, records: &DataRecords) -> Handovers {
    let layout = Layout {
        mesh,
        fleet,
        records,
    };
    let mut handovers = Handovers::default();
    let claims = layout.claims();
    layout.add_routes(&claims, &mut handovers);
    layout.add_successions(&claims, &mut handovers);
    handovers.origins = layout.origins();
    handovers
}
