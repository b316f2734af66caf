//! Fixed changes of layout. The site starts with everything on m0, and its visitors check every step.

use super::history::NODES;
use super::layouts::{Layout, Operator, nodes};
use super::world::{FILES, Fault};
use crate::push::DataOptions;
use crate::push::problems::blocking_holds;

fn on_one_machine(has_files: bool, has_uploads: bool) -> Operator {
    Operator::deploy(
        Layout {
            servers: nodes(&["m0"]),
            on: nodes(&["m0"]),
            has_files,
            ..Layout::default()
        },
        has_uploads,
    )
}

fn holders(operator: &Operator, service: &str) -> Vec<&'static str> {
    let mut world = operator.controller.network.world();
    NODES
        .into_iter()
        .filter(|node| world.machine(node).holds(service))
        .collect()
}

fn problems(operator: &mut Operator) -> String {
    operator
        .controller
        .status()
        .into_iter()
        .map(|problem| problem.message + "\n")
        .collect()
}

#[test]
fn one_edit_moves_everything_and_a_failed_build_pauses_nothing() {
    let mut operator = on_one_machine(true, true);
    operator.edit(|layout| {
        (layout.db, layout.servers, layout.on) = (2, nodes(&["m1"]), nodes(&["m2"]))
    });
    assert!(!operator.push());
    operator.controller.network.world().broken_builder = Some("m1".to_owned());
    assert!(!operator.move_data(None));
    assert!(
        operator
            .controller
            .network
            .world()
            .machine("m0")
            .storage("app")
            .closed
            .is_empty()
    );
    // The files go with the database.
    assert!(operator.move_data(Some("db")));
    assert_eq!(holders(&operator, "app-web"), ["m0", "m2"]);
    operator.release();
}

#[test]
fn a_failed_build_on_one_of_two_machines_pauses_nothing() {
    for (broken, has_files, migrates) in
        [("m2", true, false), ("m2", true, true), ("m0", false, true)]
    {
        let layout = Layout {
            servers: nodes(&["m1"]),
            on: nodes(&["m2"]),
            has_files,
            migrates,
            ..Layout::default()
        };
        let mut operator = Operator::deploy(layout, has_files);
        operator.edit(|layout| {
            (layout.db, layout.servers, layout.version) = (1, nodes(&["m0", "m2"]), 1)
        });
        if has_files {
            // The order ends only the wait of the second machine, so the files still move.
            assert!(!operator.push());
            let accept = DataOptions {
                accepted: ["app".parse().unwrap()].into(),
                ..DataOptions::default()
            };
            assert!(!operator.run(&[], accept));
        }
        operator.controller.network.world().broken_builder = Some(broken.to_owned());
        assert!(!operator.move_data(None));
        assert_eq!(holders(&operator, "app"), ["m1"]);
        assert!(operator.move_data(None));
        assert_eq!(holders(&operator, "app"), ["m0", "m2"]);
    }
}

/// The hold lasts until the next edit.
fn hold_m2(operator: &mut Operator) {
    let text = operator.layout.text() + "[nodes.m2.hold]\nreason = 'repair'";
    operator.controller.declare(&text);
}

/// Runs `grid move` while m2, the only balancer, is unreachable or on hold, and again when m2 is back.
fn move_without_balancer(layout: Layout, change: fn(&mut Layout)) {
    for is_on_hold in [false, true] {
        let layout = Layout {
            on: nodes(&["m2"]),
            ..layout.clone()
        };
        let has_uploads = layout.has_files;
        let mut operator = Operator::deploy(layout, has_uploads);
        operator.edit(change);
        if is_on_hold {
            hold_m2(&mut operator);
        } else {
            let node = "m2".to_owned();
            operator.controller.network.world().fault = Some(Fault::Outage { node, step: 0 });
        }
        operator.move_data(None);
        {
            let world = operator.controller.network.world();
            let is_up = world.site.as_ref().unwrap().is_up(&world.machines);
            assert!(is_up, "the site is down; on hold: {is_on_hold}");
        }
        operator.edit(|_| {});
        assert!(operator.move_data(None));
    }
}

fn on_servers(servers: &[&str], has_files: bool) -> Layout {
    Layout {
        servers: nodes(servers),
        has_files,
        ..Layout::default()
    }
}

#[test]
fn each_move_of_a_site_with_units_holds_its_requests_and_leaves_no_drain() {
    let layout = Layout {
        has_units: true,
        ..on_servers(&["m0"], true)
    };
    let mut operator = Operator::deploy(layout, true);
    let changes: [fn(&mut Layout); 3] = [
        |layout| layout.name = 1,
        |layout| layout.db = 2,
        |layout| layout.servers = nodes(&["m1"]),
    ];
    for change in changes {
        operator.edit(change);
        assert!(operator.move_data(None));
        let seen = std::mem::take(&mut operator.controller.network.world().seen);
        assert!(seen.contains("a move holds requests"));
        assert!(!problems(&mut operator).contains("drain"));
    }
}

#[test]
fn a_move_of_files_waits_for_its_balancer() {
    move_without_balancer(on_servers(&["m0"], true), |layout| {
        layout.servers = nodes(&["m1"])
    });
}

#[test]
fn a_move_waits_for_a_replaced_balancer_on_hold_and_names_it() {
    let layout = Layout {
        on: nodes(&["m2"]),
        ..on_servers(&["m0"], true)
    };
    let mut operator = Operator::deploy(layout, true);
    operator.edit(|layout| layout.on = nodes(&["m1"]));
    assert!(operator.push());
    operator.edit(|layout| layout.servers = nodes(&["m1"]));
    hold_m2(&mut operator);
    let options = operator.controller.move_options(None);
    let result = operator.controller.push(&[], options).unwrap();
    let held: Vec<_> = blocking_holds(&result.problems)
        .map(|node| node.to_string())
        .collect();
    assert_eq!(held, ["m2"]);
    assert_eq!(holders(&operator, "app"), ["m0"]);
    operator.edit(|_| {});
    assert!(operator.move_data(None));
}

#[test]
fn the_plan_of_a_rename_tests_the_balancer_before_the_copy() {
    let mut operator = on_one_machine(true, true);
    operator.edit(|layout| layout.name = 1);
    let (plan, _) = operator.controller.plan(&NODES);
    let position = |kind| {
        plan.actions
            .iter()
            .position(|one| one.action.name == kind)
            .unwrap()
    };
    assert!(position("test-balancer") < position("move-data"));
}

#[test]
fn a_stop_first_move_waits_for_its_balancer() {
    let layout = Layout {
        stops_first: true,
        ..on_servers(&["m0"], false)
    };
    move_without_balancer(layout, |layout| layout.servers = nodes(&["m1"]));
}

#[test]
fn a_rename_waits_for_its_balancer() {
    for has_files in [false, true] {
        move_without_balancer(on_servers(&["m0"], has_files), |layout| layout.name = 1);
    }
}

#[test]
fn a_move_of_a_database_without_the_balancer_keeps_the_site_up() {
    for servers in [&["m0"][..], &["m0", "m1"]] {
        move_without_balancer(on_servers(servers, false), |layout| layout.db = 1);
    }
}

#[test]
fn a_merge_without_the_balancer_keeps_the_site_up() {
    move_without_balancer(on_servers(&["m0", "m1"], true), |layout| {
        layout.servers = nodes(&["m1"])
    });
}

#[test]
fn a_replaced_balancer_follows_deploys_and_blocks_nothing_when_dead() {
    let mut operator = Operator::deploy(
        Layout {
            servers: nodes(&["m0"]),
            on: nodes(&["m2"]),
            ..Layout::default()
        },
        false,
    );
    operator.edit(|layout| layout.on = nodes(&["m1"]));
    assert!(operator.push());
    operator.edit(|layout| layout.servers = nodes(&["m1"]));
    assert!(operator.push());
    operator.edit(|layout| layout.servers = nodes(&["m0"]));
    operator.controller.network.world().fault = Some(Fault::Outage {
        node: "m2".to_owned(),
        step: 0,
    });
    assert!(operator.push());
    assert_eq!(holders(&operator, "app"), ["m0"]);
    assert_eq!(problems(&mut operator), "");
}

#[test]
fn a_rename_waits_without_its_key_and_when_the_key_is_deleted() {
    let mut operator = on_one_machine(true, true);
    operator.edit(|layout| (layout.name, layout.lacks_renamed_from) = (1, true));
    assert!(!operator.push());
    assert!(problems(&mut operator).contains("`renamed_from = \"app\"`"));
    operator.edit(|layout| layout.lacks_renamed_from = false);
    assert!(operator.push());
    assert!(holders(&operator, "app").is_empty());
    operator.edit(|layout| layout.lacks_renamed_from = true);
    assert!(!operator.push());
    assert!(problems(&mut operator).contains("`consumes.db.database = \"app\"`"));
    assert!(
        !operator
            .controller
            .reported_datasets()
            .contains(&"shop".to_owned())
    );
    // Reverting the rename brings the files back too.
    operator.edit(|layout| layout.name = 0);
    assert!(operator.push());
}

#[test]
fn a_rename_that_names_its_database_waits_only_for_files() {
    for (has_files, has_uploads) in [(false, false), (true, false), (true, true)] {
        let mut operator = on_one_machine(has_files, has_uploads);
        operator.edit(|layout| (layout.name, layout.lacks_renamed_from) = (1, true));
        operator.controller.declare(
            &operator
                .layout
                .text()
                .replace("consumes = ['db']", "consumes.db.database = 'app'"),
        );
        assert_eq!(operator.push(), !has_uploads);
        operator.controller.push(
            &[],
            DataOptions {
                accepted: ["shop".parse().unwrap()].into(),
                ..DataOptions::default()
            },
        );
        assert_eq!(problems(&mut operator), "");
        assert!(holders(&operator, "app").is_empty());
    }
}

#[test]
fn a_backup_from_before_a_rename_restores() {
    let mut operator = on_one_machine(false, false);
    operator.edit(|layout| layout.migrates = true);
    assert!(operator.push());
    let archive = operator.controller.back_up("db").unwrap();
    operator.edit(|layout| layout.name = 1);
    assert!(operator.push());
    assert!(operator.controller.restore("db", &archive));
    assert!(operator.push());
}

#[test]
fn an_upload_during_the_relocation_of_empty_paths_keeps_its_machine() {
    let mut operator = on_one_machine(true, false);
    operator.edit(|layout| layout.servers = nodes(&["m1"]));
    operator.controller.network.world().broken_builder = Some("m1".to_owned());
    assert!(!operator.push());
    operator
        .controller
        .network
        .world()
        .site
        .as_mut()
        .unwrap()
        .takes_uploads = true;
    assert!(!operator.push());
    assert!(operator.move_data(None));
}

#[test]
fn a_move_merges_the_files_of_every_leaving_machine() {
    let mut operator = on_one_machine(true, true);
    operator.edit(|layout| layout.servers = nodes(&NODES));
    assert!(operator.push());
    operator.edit(|layout| (layout.db, layout.servers) = (1, nodes(&["m0"])));
    assert!(operator.move_data(None));
    let mut world = operator.controller.network.world();
    let [merged, second, third] =
        NODES.map(|node| world.machine(node).storage(FILES).live.clone().unwrap());
    assert!(!second.is_empty() && merged.is_superset(&(&second | &third)));
}

#[test]
fn a_standby_build_without_its_account_asks_to_move_the_database_first() {
    let layout = Layout {
        servers: nodes(&["m0"]),
        on: nodes(&["m0"]),
        builds: true,
        ..Layout::default()
    };
    let mut operator = Operator::deploy(layout, false);
    operator.controller.network.world().builds_need_account = true;
    operator.edit(|layout| (layout.db, layout.servers) = (1, nodes(&["m1"])));
    let data = DataOptions {
        moves: ["db".parse().unwrap()].into(),
        ..DataOptions::default()
    };
    let failed = operator.controller.push(&[], data).unwrap().report.failed;
    assert!(
        format!("{failed:?}").contains("move the database first"),
        "{failed:?}"
    );
    assert!(
        operator
            .controller
            .network
            .world()
            .machine("m0")
            .open_copy("app")
            .is_some()
    );

    operator.edit(|layout| layout.servers = nodes(&["m0"]));
    assert!(operator.move_data(Some("db")));
    operator.edit(|layout| layout.servers = nodes(&["m1"]));
    assert!(operator.push());
    assert_eq!(holders(&operator, "app"), ["m1"]);
}
