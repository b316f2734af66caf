//! What a machine admits, and what may be there, as far as it is known.

use super::Sent;
use crate::compose::location::Location;
use crate::compose::sample::{Sample, bound, name, node, told, with};
use crate::compose::uses::Uses;
use crate::mesh::Node;
use crate::words::AbsolutePath;

fn admits(sample: &Sample) -> Option<String> {
    let machine = sample.fleet.get("m0")?;
    Some(told(
        &machine.admits(&name("broker"))?.iter().cloned().collect(),
    ))
}

#[test]
fn what_was_found_not_well_at_one_place_says_nothing_of_another() {
    let sample = Sample::of(&["web@m0"]).sent("m0", vec![("web", with(""))]);
    let mut machine = sample.fleet[&node("m0")].clone();
    machine.unwell.found(None, 3);
    let here = sample.mesh.nodes[&node("m0")].clone();
    machine.sent.as_mut().unwrap().at = Location::of(&here);
    let mut asked = machine.clone();
    assert!(!asked.asked_at(&here, None));
    assert!(!asked.unwell.is_no());
    let elsewhere = Node {
        root: AbsolutePath::new("/elsewhere").unwrap(),
        ..here
    };
    assert!(!machine.asked_at(&elsewhere, None));
    assert!(machine.unwell.is_no());
}

#[test]
fn the_site_of_a_machine_is_no_service_that_the_declaration_could_take_away() {
    let sent = vec![("site", with("")), ("web", with(""))];
    let sample = Sample::of(&[]).sent("m0", sent);
    let held: Vec<&str> = sample.fleet[&node("m0")]
        .declarable()
        .map(|name| name.as_str())
        .collect();
    assert_eq!(held, ["web"]);
}

#[test]
fn a_machine_whose_first_send_was_put_back_is_uncertain_once_it_is_declared_elsewhere() {
    let mut sample = Sample::of(&["web@m0"]);
    let declared = sample.mesh.nodes[&node("m0")].clone();
    let machine = sample.fleet.entry(node("m0")).or_default();
    machine.put_back = Some(Location::of(&declared));
    assert!(!sample.world().is_uncertain(&node("m0")));
    let elsewhere = Location {
        address: "elsewhere".to_owned(),
        root: None,
    };
    let machine = sample.fleet.entry(node("m0")).or_default();
    machine.put_back = Some(elsewhere);
    assert!(sample.world().is_uncertain(&node("m0")));
}

#[test]
fn what_another_store_sent_stays_foreign_under_a_token_of_ours() {
    let theirs = Sample::of(&[]).sent("m0", vec![("broker", with("a:1"))]);
    let theirs = theirs.fleet[&node("m0")].sent.clone().unwrap();
    let held = theirs.manifest.digest();
    // A rolled-back takeover leaves this store's token with the other store's release.
    let sample = Sample::of(&[]).attempted("m0", vec![("broker", with("b:1"))]);
    let mut machine = sample.fleet[&node("m0")].clone();
    let attempt = machine.attempt.clone().unwrap();
    assert!(machine.was_sent(Some(&attempt.token), &attempt.manifest.digest()));
    assert!(!machine.was_sent(Some(&attempt.token), &held));
    // The machine was queried, and a later send did not finish.
    machine.sent = Some(Sent {
        is_foreign: true,
        ..theirs.clone()
    });
    assert!(!machine.was_sent(Some(&attempt.token), &held));
    machine.sent = Some(theirs);
    assert!(machine.was_sent(Some(&attempt.token), &held));
}

#[test]
fn what_another_store_sent_may_be_admitted_and_nothing_of_it_is_for_certain() {
    let mut sample = Sample::of(&[]).sent("m0", vec![("broker", with("a:1"))]);
    let machine = sample.fleet.get_mut(&node("m0")).unwrap();
    if let Some(sent) = &mut machine.sent {
        sent.is_foreign = true;
    }
    assert_eq!(admits(&sample).unwrap(), "");
    let machine = &sample.fleet[&node("m0")];
    assert_eq!(machine.possible_lists(&name("broker")).count(), 1);
}

#[test]
fn the_very_release_that_another_store_sent_and_this_one_attempts_is_admitted_either_way() {
    let foreign = |attempted: &str| {
        let mut sample = Sample::of(&[])
            .sent("m0", vec![("broker", with("a:1"))])
            .attempted("m0", vec![("broker", with(attempted))]);
        let machine = sample.fleet.get_mut(&node("m0")).unwrap();
        if let Some(sent) = &mut machine.sent {
            sent.is_foreign = true;
        }
        admits(&sample).unwrap()
    };
    assert_eq!(foreign("a:1"), "a:1");
    assert_eq!(foreign("a:1 b:1"), "");
}

#[test]
fn a_machine_admits_what_its_last_acknowledged_list_says() {
    let sample = Sample::of(&[]).sent("m0", vec![("broker", with("a:1 b:1"))]);
    assert_eq!(admits(&sample).unwrap(), "a:1 b:1");
    let sample = Sample::of(&[]).sent("m0", vec![]);
    assert_eq!(admits(&sample), None);
}

#[test]
fn while_an_attempt_is_not_settled_it_admits_for_certain_what_both_lists_say() {
    let sample = Sample::of(&[])
        .sent("m0", vec![("broker", with("a:1 b:1"))])
        .attempted("m0", vec![("broker", with("b:1 c:1"))]);
    assert_eq!(admits(&sample).unwrap(), "b:1");
    let leaves = Sample::of(&[])
        .sent("m0", vec![("broker", with("a:1"))])
        .attempted("m0", vec![]);
    assert_eq!(admits(&leaves).unwrap(), "");
    let comes = Sample::of(&[]).attempted("m0", vec![("broker", with("a:1"))]);
    assert_eq!(admits(&comes).unwrap(), "");
}

#[test]
fn the_list_that_stayed_when_the_rest_was_rolled_back_counts() {
    let sample = Sample::of(&[])
        .sent("m0", vec![("broker", with("a:1"))])
        .stayed("m0", "broker", "a:1 b:1");
    assert_eq!(admits(&sample).unwrap(), "a:1 b:1");
}

#[test]
fn while_an_attempt_is_not_settled_it_may_admit_what_either_list_says() {
    let lists = |sample: &Sample| -> Vec<String> {
        let machine = &sample.fleet["m0"];
        machine.possible_lists(&name("broker")).map(told).collect()
    };
    let sample = Sample::of(&[]).sent("m0", vec![("broker", with("a:1"))]);
    assert_eq!(lists(&sample), ["a:1"]);
    let sample = sample.attempted("m0", vec![("broker", with("b:1"))]);
    assert_eq!(lists(&sample), ["a:1", "b:1"]);
    let sample = sample.stayed("m0", "broker", "c:1");
    assert_eq!(lists(&sample), ["c:1", "b:1"]);
    assert!(lists(&sample.forgotten("m0", "broker")).is_empty());
}

#[test]
fn what_was_said_to_be_gone_is_in_use_again_once_it_is_sent_again() {
    let sample = Sample::of(&[])
        .attempted("m0", vec![("billing", bound("broker:2@m1"))])
        .sent("m0", vec![("billing", bound("broker:1@m1"))])
        .forgotten("m0", "billing")
        .forgotten("m0", "audit");
    let mut fleet = sample.fleet.clone();
    let machine = fleet.get_mut("m0").unwrap();
    let attempt = machine.attempt.take().unwrap();
    assert_eq!(machine.possible().count(), 0);
    assert_eq!(machine.begin(attempt), [name("billing")].into());
    assert_eq!(machine.forgotten, [name("audit")].into());
    assert_eq!(
        Uses::of(&fleet)
            .accounts(&name("broker"), &name("billing"))
            .count(),
        2
    );
}

#[test]
fn what_lies_at_a_former_place_is_of_the_releases_that_may_be_there() {
    let mut sample = Sample::of(&[])
        .sent("m0", vec![("billing", bound("broker:1@m1"))])
        .attempted("m0", vec![("audit", bound("broker:1@m1"))]);
    let mut declared = sample.mesh.nodes["m0"].clone();
    let machine = sample.fleet.get_mut("m0").unwrap();
    machine.attempt.as_mut().unwrap().at = Some(Location::of(&declared));
    let all = |machine: &super::Machine| {
        let releases = machine.releases();
        releases.map(|r| r.digest()).collect::<Vec<_>>()
    };
    let before = all(machine);
    assert_eq!(before.len(), 2);
    declared.address = Some("10.0.0.9".to_owned());
    assert!(!machine.asked_at(&declared, None));
    assert!(machine.sent.is_none() && machine.attempt.is_none());
    assert_eq!(all(machine), before);
}

#[test]
fn what_a_machine_refused_does_not_lie_where_it_was_sent_to() {
    let left = |is_refused: bool| {
        let mut sample = Sample::of(&[]).attempted("m0", vec![("audit", with(""))]);
        let mut declared = sample.mesh.nodes["m0"].clone();
        let machine = sample.fleet.get_mut("m0").unwrap();
        let attempt = machine.attempt.as_mut().unwrap();
        attempt.at = Some(Location::of(&declared));
        attempt.is_refused = is_refused;
        declared.address = Some("10.0.0.9".to_owned());
        assert!(!machine.asked_at(&declared, None));
        machine.former.len()
    };
    assert_eq!([left(false), left(true)], [1, 0]);
}

#[test]
fn a_service_that_is_forgotten_is_not_held() {
    let sample = Sample::of(&[])
        .sent("m0", vec![("broker", with("a:1"))])
        .forgotten("m0", "broker");
    assert_eq!(admits(&sample), None);
    assert_eq!(sample.fleet["m0"].services().count(), 0);
    let uses = Uses::of(&sample.fleet);
    assert_eq!(uses.holders(&name("broker")).count(), 0);
}
