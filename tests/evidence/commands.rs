//! `grid evidence` and `grid evidence clear` on a local file, including while the daemon runs.

use std::io::Write as _;
use std::path::Path;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::support::schema::hold;
use crate::support::site::client::{Caller, post, report};
use crate::support::site::{Authority, Site, until};
use crate::support::{Bench, Seen};
use grid::testing::evidence::storage::FileStatusStore;
use grid::testing::evidence::{Epoch, OPERATION_TIMEOUT, Report, Writer};
use grid::testing::types::Replica;
use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

fn epoch(number: u8) -> Epoch {
    Epoch::from_bytes([number; 16])
}

/// A document: process 1 rejected three hours ago, process 2 rejects, process 3 is clean.
pub fn document(path: &Path) {
    let mut writer = Writer::new(FileStatusStore::new(path));
    for (number, sequence, rejected, clean, ago) in [
        (1, 4, 2, true, 11_000),
        (2, 1, 0, false, 20),
        (3, 9, 0, true, 10),
    ] {
        let replica = Replica::new(&format!("gw-{number}")).unwrap();
        let report = Report::new(epoch(number), sequence, rejected, clean, replica).unwrap();
        let received = Timestamp::now() - SignedDuration::from_secs(ago);
        let protocol = grid::testing::evidence::Protocol::Legacy;
        let submission = grid::testing::evidence::Submission { report, protocol };
        let outcome = writer.submit(&[submission], received, &|| OPERATION_TIMEOUT);
        assert!(outcome.failure.is_none());
    }
}

fn json(seen: &Seen) -> Value {
    serde_json::from_slice(seen.raw()).unwrap()
}

/// What `grid` does with this on standard input.
fn piped(bench: &Bench, arguments: &[&str], input: &[u8]) -> Seen {
    let mut child = bench
        .command(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    // Who reads no more than its bound may close before everything is written.
    let _ = child.stdin.take().unwrap().write_all(input);
    bench.seen(child.wait_with_output().unwrap(), arguments)
}

/// Without ages, which differ from run to run, without epochs, and without what columns are filled up with.
fn told(seen: &Seen) -> String {
    let mut text = seen.all();
    for number in 1..=3 {
        text = text.replace(&epoch(number).to_string(), &format!("[EPOCH {number}]"));
    }
    let mut lines = Vec::new();
    for line in text.lines() {
        let line = line.replace(" since ", "\u{0}since ");
        let (line, _) = line.split_once('\u{0}').unwrap_or((&line, ""));
        let words: Vec<String> = line
            .split_whitespace()
            .map(|word| match word.parse::<u64>() {
                Ok(number) if number >= 10 && number != 300 => "[N]".to_owned(),
                _ => word.to_owned(),
            })
            .collect();
        lines.push(words.join(" "));
    }
    lines.join("\n")
}

#[test]
fn file_and_stdin_show_reports_and_condition() {
    let bench = Bench::bare();
    let path = bench.path("evidence.json");
    document(&path);
    let shown = bench
        .grid(&["evidence", "--file", "evidence.json"])
        .exits(0);
    insta::assert_snapshot!(told(&shown), @"
    $ grid evidence --file evidence.json
    GatewayIngest False Rejected
    active rejections from gw-2 (epoch [EPOCH 2], 0 rejected in total), gw-1 (epoch [EPOCH 1], 2 rejected in total), of 3 gateway processes
    REPLICA EVIDENCE REJECTED LAST REPORT EPOCH
    gw-2 rejected 0 #1: not clean, [N] s ago [EPOCH 2]
    gw-1 rejected 2 #4: clean, 3 h ago, stale [EPOCH 1]
    gw-3 clean 0 #9: clean, [N] s ago [EPOCH 3]
    ! next: one process with active evidence has not reported for over 300 s: after investigating, run `grid evidence clear --file evidence.json --stale`
    ");
    let bytes = std::fs::read(&path).unwrap();
    for from in [&["evidence", "-"][..], &["evidence", "--file", "-"]] {
        let piped = piped(&bench, from, &bytes).exits(0);
        let lines = |seen: &Seen| {
            told(seen)
                .lines()
                .skip(1)
                .take(6)
                .map(str::to_owned)
                .collect::<Vec<_>>()
        };
        assert_eq!(lines(&piped), lines(&shown));
    }
    bench
        .grid(&["evidence", "--file", "evidence.json", "--exit-code"])
        .exits(6);

    let view = json(&bench.grid(&["evidence", "--file", "evidence.json", "--json"]));
    hold("evidence", std::slice::from_ref(&view));
    assert_eq!(view["condition"]["reason"], "Rejected");
    assert_eq!(view["written"], Value::Null);
    let processes = view["processes"].as_array().unwrap();
    let told: Vec<_> = processes
        .iter()
        .map(|p| {
            (
                p["replica"].as_str().unwrap(),
                p["standing"].as_str().unwrap(),
                p["fresh"].as_bool().unwrap(),
            )
        })
        .collect();
    assert_eq!(
        told,
        [
            ("gw-2", "rejected", true),
            ("gw-1", "rejected", false),
            ("gw-3", "clean", true)
        ]
    );
    assert!(processes[1]["age_seconds"].as_u64().unwrap() >= 11_000);
}

#[test]
fn invalid_document_gets_hint_and_sanitized_error() {
    let bench = Bench::bare();
    let large = vec![b' '; 1024 * 1024 + 1];
    for input in [
        &b""[..],
        b"{\"format\": 1, \"\x1b[2J\": 0}",
        b"{\"format\": 2}",
        &large,
    ] {
        let seen = piped(&bench, &["evidence", "-"], input).exits(1);
        assert!(!seen.bytes().contains(&0x1b));
        let text = seen.all();
        let does = text.contains("upgrade grid to read it")
            || text.contains("! next: check that the input");
        assert!(does, "{text}");
        assert!(
            text.contains("invalid status document in standard input"),
            "{text}"
        );
    }
    bench.file("evidence.json", "{");
    let seen = bench
        .grid(&["evidence", "--file", "evidence.json"])
        .exits(1);
    insta::assert_snapshot!(seen.all(), @"
    $ grid evidence --file evidence.json
    ! error: invalid status document in evidence.json: corrupt data: EOF while parsing an object at line 1 column 1
    ! next: check that the input is evidence.json from a site's state directory; if that file is corrupt, move it aside, which discards earlier reports
    [exit 1]
    ");
    let seen = bench
        .grid(&["evidence", "--file", "none.json"])
        .exits(1)
        .all();
    assert!(seen.contains("there is no file none.json"), "{seen}");
    let seen = bench.grid(&["evidence", "--file", "."]).exits(1).all();
    assert!(
        seen.contains("is not a file") && seen.contains("grid evidence -"),
        "{seen}"
    );
    let seen = bench.grid(&["evidence"]).exits(2).all();
    assert!(seen.contains("no evidence source given"), "{seen}");
}

#[test]
fn bidi_override_in_message_is_not_printed() {
    let bench = Bench::bare();
    let path = bench.path("evidence.json");
    document(&path);
    let text = std::fs::read_to_string(&path).unwrap();
    let turned = text.replace("active rejections", "active \u{202e}rejections");
    let seen = piped(&bench, &["evidence", "-"], turned.as_bytes()).exits(0);
    assert!(!seen.all().contains('\u{202e}'));
    let seen = piped(&bench, &["evidence", "-", "--json"], turned.as_bytes()).exits(0);
    assert!(!seen.all().contains('\u{202e}'));
}

#[test]
fn clear_handles_one_epoch_or_all_stale_epochs_in_file() {
    let bench = Bench::bare();
    let path = bench.path("evidence.json");
    document(&path);
    let clear = |arguments: &[&str], exit| {
        let all = [&["evidence", "clear", "--file", "evidence.json"], arguments].concat();
        bench.grid(&all).exits(exit)
    };
    let standing = |number: usize| {
        let document: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        document["epochs"][number - 1]["standing"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    clear(&[], 2);
    clear(&["--stale", "--epoch", &epoch(1).to_string()], 2);
    let wrong = epoch(2).to_string().replacen('0', "1", 1);
    let seen = clear(&["--epoch", &wrong], 2).all();
    assert!(
        seen.contains(&format!("did you mean {}?", epoch(2))),
        "{seen}"
    );

    let seen = clear(&["--stale", "--json"], 0);
    hold("evidence-clear", &[json(&seen)]);
    assert_eq!(
        json(&seen)["cleared"],
        serde_json::json!([epoch(1).to_string()])
    );
    assert_eq!(
        (standing(1), standing(2)),
        ("cleared".into(), "rejected".into())
    );
    let seen = clear(&["--stale"], 0).all();
    assert!(seen.contains("nothing was changed"), "{seen}");
    let seen = clear(&["--epoch", &epoch(2).to_string()], 0).all();
    assert!(
        seen.contains("cleared the evidence from epoch 0202"),
        "{seen}"
    );
    let seen = clear(&["--epoch", &epoch(3).to_string()], 0).all();
    assert!(seen.contains("nothing was changed"), "{seen}");
    bench
        .grid(&["evidence", "--file", "evidence.json", "--exit-code"])
        .exits(0);
    std::fs::write(&path, "{\"format\": 2}").unwrap();
    clear(&["--stale"], 1);
    std::fs::remove_file(&path).unwrap();
    clear(&["--stale"], 1);
}

const GONE: &str = "0123456789abcdef0123456789abcdef";
const BUSY: &str = "fedcba9876543210fedcba9876543210";

#[test]
fn clear_during_daemon_writes_persists_as_baseline() {
    let authority = Authority::new();
    let mut site = Site::new("atlas", &authority);
    site.start();
    let bench = Bench::bare();
    let path = site.state("evidence.json").display().to_string();
    let standing = |epoch: &str| {
        let document = site.json("evidence.json")?;
        let epochs = document["epochs"].as_array()?.clone();
        let entry = epochs.into_iter().find(|entry| entry["epoch"] == epoch)?;
        Some(entry["standing"].as_str()?.to_owned())
    };
    let mut gone = Caller::connect(site.socket(), Some(&site.identity)).unwrap();
    let mut say = |sequence, rejected, clean| {
        let request = post(&report(GONE, sequence, rejected, clean));
        gone.ask(&request).unwrap().status
    };
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        // Another process reports all the while, so that the daemon never stops writing.
        scope.spawn(|| {
            let mut busy = Caller::connect(site.socket(), Some(&site.identity)).unwrap();
            for sequence in 1.. {
                if stop.load(Ordering::Relaxed) {
                    return;
                }
                let request = post(&report(BUSY, sequence, 0, true));
                // 503: the clearing was there first three times.
                while busy.ask(&request).unwrap().status == 503 {}
            }
        });
        until("the busy one is heard", || standing(BUSY));
        for round in 1..=5 {
            assert_eq!(say(2 * round, round, false), 204);
            assert_eq!(standing(GONE).unwrap(), "rejected");
            let clear = ["evidence", "clear", "--file", &path, "--epoch", GONE];
            // A file that changes all the time may do so three times in a row.
            until("it is cleared", || {
                (bench.grid(&clear).code() == 0).then_some(())
            });
            // The report that was cleared, again: nothing comes back.
            assert_eq!(say(2 * round, round, false), 204);
            assert_eq!(say(2 * round - 1, round, true), 409);
            assert_eq!(standing(GONE).unwrap(), "cleared");
            let seen = site.json("evidence.json").unwrap()["epochs"].clone();
            until("the daemon wrote after it", || {
                (site.json("evidence.json")?["epochs"] != seen).then_some(())
            });
            assert_eq!(standing(GONE).unwrap(), "cleared");
            // The counter stays the baseline: the same one, clean, is clean.
            assert_eq!(say(2 * round + 1, round, true), 204);
            assert_eq!(standing(GONE).unwrap(), "clean");
        }
        stop.store(true, Ordering::Relaxed);
    });
    assert!(site.runs());
}

/// A `GridNetwork` with one report and a stored `GatewayAgesRejected` condition.
fn network(rejected: bool, age: i64, status: &str) -> Value {
    serde_json::json!({
        "kind": "GridNetwork",
        "metadata": { "name": "prod" },
        "status": {
            "phase": "Active",
            "conditions": [
                { "type": "PeerTimeValid", "status": "True" },
                { "type": "GatewayAgesRejected", "status": status, "reason": "Stored",
                  "lastTransitionTime": "2026-01-01T00:00:00Z" },
            ],
            "gatewayAgeReports": [{
                "replica": "GW_0", "epoch": epoch(1), "sequence": i64::MAX - 1, "skew": 3, "rejected": rejected,
                "reportedRejected": false, "receivedAt": Timestamp::now() - SignedDuration::from_secs(age),
            }],
        },
    })
}

fn list(items: &[Value]) -> String {
    serde_json::json!({ "kind": "List", "items": items }).to_string()
}

#[test]
fn a_grid_network_is_read_from_kubectl_output() {
    let bench = Bench::bare();
    for (network, reason, exit) in [
        (network(false, 1, "False"), "GatewayAgesAccepted", 0),
        (network(false, 400, "False"), "GatewayAgesAccepted", 6),
        (network(true, 1, "True"), "GatewayAgesRejected", 6),
        (network(true, 400, "True"), "GatewayEvidenceStale", 6),
        (network(true, 1, "Unknown"), "GatewayEvidenceStale", 6),
    ] {
        bench.file("network.json", &network.to_string());
        let text = bench
            .grid(&["evidence", "--file", "network.json"])
            .exits(0)
            .all();
        assert!(
            text.contains(&format!("{reason}  since")) && text.contains("GW_0"),
            "{text}"
        );
        let arguments = ["evidence", "-", "--json", "--exit-code"];
        let view = json(&piped(&bench, &arguments, list(&[network]).as_bytes()).exits(exit));
        assert_eq!(view["condition"]["reason"], reason);
        assert_eq!(view["processes"][0]["sequence"], "9223372036854775806");
        hold("evidence-network", &[view]);
    }
}

#[test]
fn unusable_kubectl_output_is_explained() {
    let bench = Bench::bare();
    let valid = network(true, 1, "True");
    for (input, error) in [
        (list(&[]), "no GridNetwork"),
        (
            valid.to_string().replace("GridNetwork", "GridSite"),
            "no GridNetwork",
        ),
        (
            valid.to_string().replace("skew", "other"),
            "missing field `skew`",
        ),
        (list(&[valid.clone(), valid]), "more than one GridNetwork"),
        ("apiVersion: v1\nitems: []\n".to_owned(), "-o json"),
    ] {
        let seen = piped(&bench, &["evidence", "-"], input.as_bytes())
            .exits(1)
            .all();
        assert!(seen.contains(error), "{seen}");
    }
}
