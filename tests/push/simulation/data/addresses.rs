//! The machine m2 gets the address of a new host. The visitors of the old balancer check every step.

use super::layouts::{Layout, Operator, nodes};
use super::world::{Fault, World};
use crate::push::Verdict;

const NEW_HOST: &str = "new";

/// The application is on m2, with or without its database and its balancer.
fn layouts() -> [Layout; 3] {
    [(2, "m2", true), (2, "m1", false), (0, "m2", true)].map(|(db, balancer, has_files)| Layout {
        db,
        servers: nodes(&["m2"]),
        on: nodes(&[balancer]),
        has_files,
        builds: true,
        migrates: db == 2,
        ..Layout::default()
    })
}

/// The first line continues the table of m2.
fn readdress(operator: &mut Operator, services: &str) {
    operator.controller.network.world().machine(NEW_HOST);
    operator
        .controller
        .declare(&format!("address = '{NEW_HOST}'\n{services}"));
}

fn readdressed(layout: &Layout) -> Operator {
    let mut operator = Operator::deploy(layout.clone(), layout.has_files);
    readdress(&mut operator, &layout.text());
    operator
}

fn move_data(operator: &mut Operator) -> bool {
    let options = operator.controller.move_options(None);
    let result = operator.controller.push(&[], options);
    result.is_some_and(|result| result.verdict() == Verdict::Done)
}

fn assert_moves(operator: &mut Operator) {
    assert!(move_data(operator), "{:?}", operator.controller.status());
    let balancer = operator.layout.on.first().unwrap().replace("m2", NEW_HOST);
    let names_record = operator
        .controller
        .notes()
        .contains("point the DNS record of shop.example to new");
    assert_eq!(names_record, balancer == NEW_HOST);
    let world = operator.controller.network.world();
    let site = world.site.as_ref().unwrap();
    assert!(site.serving_balancers(&world.machines).contains(&balancer));
    site.assert_has_uploads(&world.machines, "app");
}

fn assert_no_pause_with(layout: &Layout, set_fault: fn(&mut World, bool)) {
    let mut operator = readdressed(layout);
    set_fault(&mut operator.controller.network.world(), true);
    // The second attempt finds a release on the new host.
    for _ in 0..2 {
        assert!(!move_data(&mut operator));
        assert!(!operator.controller.notes().contains("point the DNS"));
        let world = operator.controller.network.world();
        assert!(!world.site.as_ref().unwrap().may_be_down, "{layout:?}");
    }
    set_fault(&mut operator.controller.network.world(), false);
    assert_moves(&mut operator);
}

#[test]
fn a_failed_build_at_a_new_address_pauses_nothing() {
    for layout in layouts() {
        assert_no_pause_with(&layout, |world, fails| {
            world.broken_builder = fails.then(|| NEW_HOST.to_owned());
        });
    }
}

#[test]
fn a_missing_extension_or_certificate_pauses_nothing() {
    let [layout, ..] = layouts();
    assert_no_pause_with(&layout, |world, fails| world.lacks_extension = fails);
    assert_no_pause_with(&layout, |world, fails| world.refuses_certificates = fails);
}

#[test]
fn a_new_version_moves_to_a_new_address_with_its_follower() {
    let [layout, ..] = layouts();
    let text = |version| {
        let worker = format!(
            "[services.worker]\nnode = 'm2'\nfollows = 'app'\nconsumes.db.database = 'app'\nrun.main = ['work', '{version}']\n"
        );
        Layout {
            version,
            ..layout.clone()
        }
        .text()
            + &worker
    };
    let mut operator = Operator::deploy(layout.clone(), true);
    operator.controller.declare(&text(0));
    assert!(operator.push());
    readdress(&mut operator, &text(1));
    assert_moves(&mut operator);
    assert!(
        operator
            .controller
            .network
            .world()
            .machine(NEW_HOST)
            .runs("worker")
    );
}

#[test]
fn a_move_to_a_new_address_continues_after_a_crash_or_an_outage() {
    let is_long = std::env::var("GRID_TEST_TIER").is_ok_and(|tier| tier == "all");
    for layout in layouts() {
        let mut operator = readdressed(&layout);
        assert_moves(&mut operator);
        let steps = operator.controller.network.world().steps;
        for step in (1..steps).filter(|step| is_long || *step == steps * 2 / 3) {
            let outage = |node: &str| Fault::Outage {
                node: node.to_owned(),
                step,
            };
            for fault in [Fault::Crash { step }, outage("m2"), outage(NEW_HOST)] {
                let mut operator = readdressed(&layout);
                operator.controller.network.world().fault = Some(fault);
                move_data(&mut operator);
                operator.controller.network.world().fault = None;
                assert_moves(&mut operator);
            }
        }
    }
}
