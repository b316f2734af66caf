use serde_json::json;

use super::*;
use crate::state::data::{FormerCopy, LiveCopy, Place};
use crate::types::{Digest, Era, StoreId};

const STORE: StoreId = StoreId([7; 8]);

fn day(number: i64) -> Timestamp {
    Timestamp::from_second(number * 86_400).unwrap()
}

/// An upload of atlas, with the paths that are `filled` and those that are `empty`.
fn version(time: i64, push: u64, boot: &str, (filled, empty): (&[&str], &[&str])) -> Version {
    let entry = |name: &&str| {
        json!({ "name": name, "node": "atlas", "consumers": [], "has_writers": false, "description": "files",
            "is_empty": empty.contains(name) })
    };
    let header = json!({
        "format": 1, "mesh": "shop", "service": "app", "kind": "files", "time": day(time),
        "entries": filled.iter().chain(empty).map(entry).collect::<Vec<_>>(),
        "host": { "token": format!("{STORE}-1-{push}-{STORE}"), "boot": boot, "secrets": {}, "omitted": [] },
    });
    Version {
        path: time.to_string().into(),
        time: day(time),
        service: "app".parse().unwrap(),
        node: "atlas".parse().ok(),
        header: serde_json::from_value(header).unwrap(),
        is_unverified: false,
        accepts_empty: false,
    }
}

fn upload(time: i64, push: u64, boot: &str) -> Version {
    version(time, push, boot, (&["media/"], &[]))
}

fn record(time: i64, push: Option<u64>, node: &str, how: &str) -> JournalRecord {
    let entry = json!({
        "started": day(time), "ended": day(time), "who": "", "command": "", "version": "", "outcome": { "exit": 0 },
        "push": push, "machines": { node: { "how": how } },
    });
    let record = json!({ "format": 1, "number": 1, "previous": Digest::of(b""), "entry": entry });
    serde_json::from_value(record).unwrap()
}

fn is_left_behind(state: &State, journal: &[JournalRecord], version: &Version) -> bool {
    let state = Some(state);
    History { state, journal }.is_left_behind(&version.service, version)
}

#[test]
fn an_upload_is_left_behind_once_its_name_has_got_a_later_push() {
    let state = State::new(STORE, Era(1));
    let journal = [
        record(1, Some(3), "atlas", "applied"),
        record(3, Some(4), "other", "applied"),
        record(3, Some(5), "atlas", "not-reached"),
        record(5, Some(6), "atlas", "applied"),
        record(7, None, "atlas", "forgotten"),
        record(9, Some(7), "atlas", "applied"),
    ];
    let verdicts = [(4, 3), (6, 3), (6, 6), (8, 6), (10, 6), (10, 7)]
        .map(|(time, push)| is_left_behind(&state, &journal, &upload(time, push, "a")));
    assert_eq!(verdicts, [false, true, false, true, true, false]);
}

#[test]
fn an_upload_is_left_behind_once_its_data_has_gone_to_another_machine() {
    let place = |node: &str| -> Place {
        serde_json::from_value(json!({ "node": node, "address": node, "root": "/r" })).unwrap()
    };
    let moved = (Some("19700106-000000-0001".to_owned()), None);
    for (shut_by, restored_backup) in [moved, (None, Some(day(5)))] {
        let mut state = State::new(STORE, Era(1));
        let data = ServiceData {
            copies: vec![LiveCopy::new(None, place("borealis"))],
            former: vec![FormerCopy {
                database: None,
                place: place("atlas"),
                shut_by,
            }],
            restored_backup,
            ..ServiceData::default()
        };
        (state.deployments.data.services).insert("app".parse().unwrap(), data);
        let verdicts = [5, 6].map(|time| is_left_behind(&state, &[], &upload(time, 99, "a")));
        assert_eq!(verdicts, [false, true]);
    }
}

#[test]
fn without_a_store_an_earlier_upload_shows_the_replaced_host() {
    let mut versions = vec![
        upload(4, 3, "old"),
        upload(3, 6, "new"),
        upload(2, 3, "old"),
    ];
    let removed = remove_outdated(&mut versions);
    let times = |all: &[Version]| all.iter().map(|one| one.time).collect::<Vec<_>>();
    assert_eq!(
        (times(&removed), times(&versions)),
        (vec![day(4)], vec![day(3), day(2)])
    );
}

#[test]
fn an_unverified_upload_outdates_no_verified_one() {
    let mut versions = vec![upload(2, 3, "a"), upload(1, 99, "a")];
    versions[1].is_unverified = true;
    assert!(remove_outdated(&mut versions).is_empty());
}

#[test]
fn only_boots_that_take_turns_show_a_clone() {
    let has_clone = |boots: &[(u64, &str)]| {
        let versions: Vec<_> = boots
            .iter()
            .map(|(push, boot)| upload(1, *push, boot))
            .collect();
        find_clone(&versions).is_some()
    };
    assert!(has_clone(&[(3, "a"), (3, "b"), (3, "a")]));
    assert!(has_clone(&[(3, "c"), (3, "a"), (3, "b"), (3, "a")]));
    assert!(!has_clone(&[(3, "c"), (3, "b"), (3, "b"), (3, "a")]));
    assert!(!has_clone(&[(4, "a"), (3, "b"), (3, "a")]));
}

#[test]
fn each_emptied_entry_comes_from_its_last_version_with_content() {
    let versions = [
        version(3, 1, "a", (&["db"], &["media/", "unused/"])),
        version(2, 1, "a", (&["db"], &["media/"])),
        version(1, 1, "a", (&["db", "gone/", "media/"], &[])),
    ];
    let expected = [Some((3, 0)), Some((1, 2)), Some((3, 2))];
    assert_eq!(sources(&versions), expected);
    let picks = pick(&versions, |_| true);
    let are_final: Vec<_> = picks.iter().map(|one| one.is_final).collect();
    assert_eq!(are_final, [true, true, false]);
}

/// The day and the position of each picked entry.
fn sources(versions: &[Version]) -> Vec<Option<(i64, usize)>> {
    let picks = pick(versions, |_| true).into_iter();
    let source = |(version, index): (&Version, _)| (version.time.as_second() / 86_400, index);
    picks.map(|one| one.source.map(source)).collect()
}

#[test]
fn an_omitted_entry_comes_from_the_last_version_that_has_it() {
    let mut newest = version(2, 1, "a", (&["db"], &["media/", "new/"]));
    newest.header.host.as_mut().unwrap().omitted = newest.header.entries.split_off(1);
    let versions = [newest, version(1, 1, "a", (&["db", "media/"], &[]))];
    assert_eq!(sources(&versions), [Some((2, 0)), Some((1, 1)), None]);
}

#[test]
fn only_a_forced_manual_backup_without_a_proof_beats_a_verified_upload() {
    let remaining = |keeps_manual| {
        let mut versions: Vec<_> = (1..=4).rev().map(|time| upload(time, 1, "a")).collect();
        for index in [0, 1, 3] {
            versions[index].is_unverified = true;
        }
        versions[1].node = None;
        remove_unverified(&mut versions, keeps_manual);
        versions.iter().map(|one| one.time).collect::<Vec<_>>()
    };
    assert_eq!(remaining(false), [day(2), day(1)]);
    assert_eq!(remaining(true), [day(3), day(2), day(1)]);
}
