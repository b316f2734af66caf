use super::Decision::{Accept, Use, UseIfSourceIsEmpty, Wait};
use super::Usage::{Absent, InUse, Installed};
use super::*;
use crate::kinds::Endpoint;
use crate::state::data::CopyState::{Empty, Outdated, Unknown, Usable};

fn place(node: &str) -> Place {
    Place {
        former_name: None,
        node: node.parse().unwrap(),
        address: node.to_owned(),
        root: "/grid".parse().unwrap(),
        server: Some(Endpoint {
            host: node.to_owned(),
            port: 5432,
        }),
    }
}

/// A database that moved from `former` to `live`, where it has the number 2.
fn records(has_content: bool) -> ServiceData {
    let mut records = ServiceData::default();
    records
        .copies
        .push(LiveCopy::new(Some("shop"), place("former")));
    records.relocate(0, &place("live"), 2, Some("tag"));
    records.copies[0].has_content = has_content;
    records
}

fn database(number: Option<u64>, has_content: bool) -> Observation {
    Observation {
        number,
        owner: Some("mark".to_owned()),
        has_content,
    }
}

fn decide(
    records: &mut ServiceData,
    node: &str,
    inspection: Inspection<'_>,
    usage: Usage,
    intent: Intent,
) -> Decision {
    let before = records.clone();
    let candidate = Candidate {
        records: &before,
        copy: &before.copies[0],
        place: &place(node),
        inspection,
        usage,
        intent,
    };
    let decision = candidate.decide();
    candidate.record(decision, records, 0);
    decision
}

#[test]
fn the_decision_follows_from_the_records_and_the_inspection() {
    let current = Inspection::Found(&database(Some(2), true));
    let older = Inspection::Found(&database(Some(1), true));
    let emptied = Inspection::Found(&database(Some(2), false));
    let unmarked = Inspection::Found(&database(None, true));
    let nothing = Inspection::Found(&Observation::default());
    let failed = Inspection::Failed;
    let recorded = Inspection::Assumed(Assumption::AsRecorded);
    let available = Inspection::Assumed(Assumption::Available);
    // Place, previous finding, recorded content, inspection, usage, decision, and decision with `--accept-data`.
    #[rustfmt::skip]
    let table = [
        ("live",   None,          true,  current,   InUse,     Use,                Use),
        ("live",   None,          false, emptied,   InUse,     Use,                Use),
        ("live",   None,          true,  emptied,   InUse,     Wait(Empty),        Accept),
        ("live",   None,          true,  older,     InUse,     Wait(Outdated),     Accept),
        ("live",   Some(Unknown), false, nothing,   Installed, Wait(Empty),        Accept),
        ("live",   Some(Empty),   true,  unmarked,  Installed, Use,                Use),
        ("live",   None,          true,  failed,    InUse,     Use,                Use),
        ("live",   Some(Usable),  true,  failed,    Installed, Wait(Unknown),      Accept),
        ("live",   Some(Unknown), true,  recorded,  Absent,    Use,                Use),
        ("new",    Some(Unknown), true,  nothing,   Installed, Wait(Empty),        Accept),
        ("new",    Some(Unknown), false, nothing,   Installed, UseIfSourceIsEmpty, Accept),
        ("new",    Some(Unknown), true,  unmarked,  Installed, Use,                Use),
        ("new",    Some(Unknown), true,  current,   Absent,    Use,                Use),
        ("new",    Some(Unknown), true,  failed,    Absent,    Wait(Unknown),      Wait(Unknown)),
        ("new",    Some(Empty),   false, failed,    InUse,     Wait(Empty),        Accept),
        ("new",    Some(Unknown), false, recorded,  Absent,    Wait(Empty),        Accept),
        ("new",    Some(Unknown), true,  available, Absent,    Use,                Use),
        ("new",    Some(Empty),   true,  available, Absent,    Wait(Empty),        Accept),
        ("former", Some(Unknown), true,  older,     Installed, Wait(Outdated),     Accept),
        ("former", Some(Unknown), true,  unmarked,  Installed, Wait(Outdated),     Accept),
    ];
    for row @ (node, previous, has_content, inspection, usage, plain, accepted) in table {
        let moved = if node == "live" { plain } else { Wait(Unknown) };
        for (intent, expected) in [
            (Intent::Deploy, plain),
            (Intent::Accept, accepted),
            (Intent::Move, moved),
        ] {
            let mut records = records(has_content);
            records.copies[0].destination = previous.map(|finding| (place(node), finding));
            let decision = decide(&mut records, node, inspection, usage, intent);
            assert_eq!(decision, expected, "{intent:?} of {row:?}");
            if let Wait(finding) = decision {
                assert_eq!(records.copies[0].place, place("live"));
                assert_eq!(records.copies[0].finding_at(&place(node)), finding);
            }
        }
    }
}

#[test]
fn an_empty_database_does_not_pass_for_a_dropped_one() {
    let mut records = records(false);
    let recreated = database(Some(2), false);
    let dropped = Observation {
        owner: None,
        ..recreated.clone()
    };
    for (found, usage) in [(dropped, InUse), (recreated, Installed)] {
        let decision = decide(
            &mut records,
            "live",
            Inspection::Found(&found),
            usage,
            Intent::Deploy,
        );
        assert_eq!(decision, Wait(Empty));
    }
}

#[test]
fn a_plan_expects_the_data_on_a_server_that_leaves_the_loopback_address() {
    for (host, port, expected) in [
        ("127.0.0.1", 5432, Use),
        ("127.0.0.1", 5433, Wait(Empty)),
        ("managed.example", 5432, Wait(Empty)),
    ] {
        let mut records = records(true);
        let host = host.to_owned();
        records.copies[0].place.server = Some(Endpoint { host, port });
        records.copies[0].destination = Some((place("live"), Unknown));
        let recorded = Inspection::Assumed(Assumption::AsRecorded);
        let decision = decide(&mut records, "live", recorded, InUse, Intent::Deploy);
        assert_eq!(decision, expected);
    }
}
