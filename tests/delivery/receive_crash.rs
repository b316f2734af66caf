//! The receiving script when everything is killed, and when the disk is full.

use std::fs;

use crate::support::delivery::mount::Mount;
use crate::support::delivery::{Bed, Shell, failure, grants, name, service};
use grid::testing::delivery::{Outcome, StepKind};

crate::under_every_shell!(
    crash_at_any_point_is_recovered_by_next_query,
    crash_at_any_point_is_recovered_by_next_send,
    crash_during_rollback_resumes_rollback,
    unverified_files_are_private_to_login_user,
    old_releases_are_pruned_before_final_sync,
);

/// Places at which a send that goes well can be killed, and whether the new release is in force once it is settled.
const PLACES: &[(&str, bool)] = &[
    ("unpacked", false),
    ("verified", false),
    ("placed", false),
    ("tested", false),
    ("token", false),
    ("switched", true),
    ("installed", true),
    ("load", true),
    ("loaded", true),
    ("apply", true),
    ("applied", true),
    ("remove", true),
    ("removed", true),
    ("before-applied", true),
    ("after-applied", true),
    ("retired", true),
    ("ending", true),
];

/// Every crash point in an exhaustive run, otherwise `sample`.
fn places(sample: [&str; 3]) -> impl Iterator<Item = (&'static str, bool)> {
    let all = crate::support::requirements::exhaustive();
    PLACES
        .iter()
        .copied()
        .filter(move |(place, _)| all || sample.contains(place))
}

fn crash_at_any_point_is_recovered_by_next_query(shell: Shell) {
    slow!();
    for (place, new_in_force) in places(["token", "installed", "after-applied"]) {
        let mut bed = Bed::new(shell);
        let at = bed.dir.path().join("installed");
        fs::write(&at, "before grid").unwrap();
        let broker = |consumers| service("broker").grants(consumers, &bed).logged(&bed);
        let old = [
            broker(&["app"]),
            service("app").file("a", "1").logged(&bed),
            service("leaves").logged(&bed),
        ];
        let new = [
            broker(&["app", "b"]),
            service("app").file("a", "2").install(&at, "2").logged(&bed),
        ];
        bed.applied(&old);
        let before = bed.base.clone();
        bed.stop = Some(place);
        let outcome = bed.send(&new);
        assert!(
            matches!(outcome, Outcome::Uncertain(_) | Outcome::Refused(_)),
            "{place}: {outcome:?}"
        );
        bed.stop = None;
        let holding = bed.ask();
        let after = std::sync::Arc::new((*crate::support::delivery::bundle(&new).manifest).clone());
        let (manifest, list, text) = if new_in_force {
            (Some(after), "app\nb", "2")
        } else {
            (before, "app", "before grid")
        };
        assert_eq!(holding.manifest, manifest, "{place}");
        assert!(holding.lists.is_empty(), "{place}");
        let loaded = fs::read_to_string(bed.state().join("broker.list")).unwrap();
        assert_eq!(loaded, list, "{place}");
        assert_eq!(fs::read_to_string(&at).unwrap(), text, "{place}");
        // And the next send goes on from there.
        bed.held = holding.token;
        bed.base = holding.manifest;
        bed.applied(&new);
        assert_eq!(fs::read_to_string(&at).unwrap(), "2", "{place}");
        bed.applied(&[service("app").file("a", "3").logged(&bed)]);
        assert_eq!(fs::read_to_string(&at).unwrap(), "before grid", "{place}");
        assert!(bed.releases() <= 2, "{place}");
    }
}

fn crash_at_any_point_is_recovered_by_next_send(shell: Shell) {
    for (place, _) in places(["placed", "switched", "remove"]) {
        let mut bed = Bed::new(shell);
        let broker = |consumers| service("broker").grants(consumers, &bed).logged(&bed);
        let old = [
            broker(&["app"]),
            service("app").file("a", "1").logged(&bed),
            service("leaves").logged(&bed),
        ];
        let new = [
            broker(&["app", "b"]),
            service("app").file("a", "2").logged(&bed),
        ];
        let newest = [broker(&["c"]), service("app").file("a", "3").logged(&bed)];
        bed.applied(&old);
        bed.stop = Some(place);
        bed.send(&new);
        bed.stop = None;
        // Either token may be there, for all that the controller knows.
        let mut parcel = bed.parcel(crate::support::delivery::bundle(&newest));
        parcel.replaces = vec![
            crate::support::delivery::token(1),
            crate::support::delivery::token(2),
        ];
        let (sent, manifest) = (parcel.token, parcel.bundle.manifest.clone());
        let outcome = bed.deliver(parcel);
        assert!(
            matches!(outcome, Outcome::Applied(_)),
            "{place}: {outcome:?}"
        );
        assert_eq!(bed.read("services/app/a").unwrap(), "3", "{place}");
        let loaded = fs::read_to_string(bed.state().join("broker.list")).unwrap();
        assert_eq!(loaded, "c", "{place}");
        let holding = bed.ask();
        assert_eq!(holding.token, Some(sent), "{place}");
        assert_eq!(holding.manifest, Some(manifest), "{place}");
    }
}

fn crash_during_rollback_resumes_rollback(shell: Shell) {
    for place in ["undo", "back-left", "back-switched", "back-applied"] {
        let mut bed = Bed::new(shell);
        let at = bed.dir.path().join("installed");
        fs::write(&at, "before grid").unwrap();
        let broker = |consumers| service("broker").grants(consumers, &bed).logged(&bed);
        let (old, new) = (broker(&["app"]), broker(&["app", "b"]));
        bed.applied(&[old, service("app").file("a", "1").logged(&bed)]);
        let before = bed.base.clone();
        let mut bad = service("app")
            .file("a", "2")
            .install(&at, "2")
            .command("apply", "exit 1");
        bad.binds = vec!["broker"];
        bed.stop = Some(place);
        let outcome = bed.send(&[new, bad]);
        assert!(
            matches!(outcome, Outcome::Uncertain(_)),
            "{place}: {outcome:?}"
        );
        bed.stop = None;
        let holding = bed.ask();
        assert_eq!(holding.manifest, before, "{place}");
        assert_eq!(
            holding.lists[&name("broker")],
            grants(&["app", "b"]),
            "{place}"
        );
        assert_eq!(fs::read_to_string(&at).unwrap(), "before grid", "{place}");
        assert_eq!(bed.read("services/app/a").unwrap(), "1", "{place}");
        assert!(!bed.root.join("undo").exists(), "{place}");
        assert_eq!(bed.releases(), 1, "{place}");
    }
}

/// A file that is to be another's, with its setuid bit, is still root's then.
fn unverified_files_are_private_to_login_user(shell: Shell) {
    let mut bed = Bed::new(shell);
    bed.stop = Some("unpacked");
    bed.send(&[service("app").file("a", "1")]);
    let scratch = bed.root.join("run");
    assert!(scratch.join("new/services/app/a").exists());
    assert_eq!(bed.mode(scratch) & 0o077, 0);
}

fn old_releases_are_pruned_before_final_sync(shell: Shell) {
    let mut bed = Bed::new(shell);
    bed.applied(&[service("app").file("a", "1")]);
    bed.applied(&[service("app").file("a", "2")]);
    bed.stop = Some("ending");
    bed.send(&[service("app").file("a", "3")]);
    assert_eq!(bed.read("services/app/a").unwrap(), "3");
    assert_eq!(bed.releases(), 2);
}

#[test]
fn release_is_not_acknowledged_when_full_disk_prevents_applied_marker() {
    require!("root");
    let mut bed = Bed::new(Shell::Dash);
    let disk = Mount::new(&bed.dir.path().join("small"), 1024);
    bed.root = disk.at.join("root");
    bed.applied(&[service("app").file("a", "1")]);
    let fill = disk.at.join("fill");
    let once = bed.state().join("filled");
    let filling = format!(
        "[ -e '{0}' ] || {{ : >'{0}'; cat /dev/zero >'{1}'; }}; true",
        once.display(),
        fill.display()
    );
    bed.stop = Some("back-left");
    bed.send(&[service("app").file("a", "2").command("apply", filling)]);
    bed.stop = None;
    assert_eq!(bed.read("services/app/a").unwrap(), "2");
    assert!(!bed.current().join(".applied").exists());
    fs::remove_file(fill).unwrap();
    // What was cut short is gone on with.
    let settled = bed.ask().manifest.unwrap();
    assert!(settled.services.contains_key(&name("app")));
    assert!(bed.current().join(".applied").exists());
}

#[test]
fn full_disk_is_reported_and_changes_nothing() {
    require!("root");
    let mut bed = Bed::new(Shell::Dash);
    // It goes with the test, whoever still has something open there.
    let disk = Mount::new(&bed.dir.path().join("small"), 1024);
    bed.root = disk.at.join("root");
    bed.applied(&[service("app").file("a", "1")]);
    let big: Vec<u8> = (0..4_000_000_u32).flat_map(u32::to_le_bytes).collect();
    let outcome = bed.send(&[service("app").file("a", "1").file("big", big)]);
    let read = bed.read("services/app/a");
    let holding = bed.ask();
    let (step, _, cause) = failure(&outcome);
    assert!(matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
    assert_eq!(step, StepKind::Unpack);
    // In whichever words its tar says it.
    assert!(
        cause.contains("No space left") || cause.contains("Wrote only"),
        "{cause}"
    );
    assert_eq!(read.as_deref(), Some("1"));
    assert_eq!(
        (holding.token, holding.manifest),
        (bed.held, bed.base.clone())
    );
}
