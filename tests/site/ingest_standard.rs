//! Reports with the headers that gateways send, alone and together with the legacy form.

use std::process::Command;

use crate::support::schema::hold;
use crate::support::site::client::{Caller, post, report};
use crate::support::site::{Authority, PORT, Site};

const MAX: u64 = i64::MAX.unsigned_abs();
const REPLICA: &str = "Gateway_0.eu";

fn epoch(number: u32) -> String {
    format!("{number:032x}")
}

fn standard(number: u32, sequence: u64, skew: u64, rejected: bool) -> String {
    format!(
        "x-grid-ingest-version: 1\r\nx-grid-ingest-replica: {REPLICA}\r\nx-grid-ingest-epoch: {}\r\n\
         x-grid-ingest-sequence: {sequence}\r\nx-grid-ingest-skew: {skew}\r\nx-grid-ingest-rejected: {rejected}\r\n",
        epoch(number)
    )
}

fn start() -> (Site, Caller) {
    let mut site = Site::new("atlas", &Authority::new());
    site.start();
    let caller = Caller::connect(site.socket(), Some(&site.identity)).unwrap();
    (site, caller)
}

#[track_caller]
fn expect(caller: &mut Caller, headers: &str, status: u16) {
    let answer = caller.ask(&post(headers)).unwrap();
    assert_eq!(answer.status, status, "{headers}{answer:?}");
    for name in ["x-grid-ingest-epoch", "x-grid-ingest-sequence"] {
        let echo = answer
            .header(name)
            .map(|value| headers.contains(&format!("{name}: {value}\r\n")));
        assert_eq!(echo, (status == 204).then_some(true), "{answer:?}");
    }
}

#[test]
fn reports_follow_the_ledger_rules() {
    let (site, mut caller) = start();
    for (headers, status, reason) in [
        (standard(1, 1, 0, false), 204, "Clean"),
        (standard(1, 1, 0, false), 204, "Clean"),
        (standard(1, 1, 0, true), 400, "Clean"),
        (standard(1, 2, 1, false), 204, "Rejected"),
        (standard(2, 9, 0, false), 204, "Rejected"),
        (standard(1, 1, 1, false), 400, "Rejected"),
        (
            standard(1, 3, 1, false).replace(REPLICA, "other"),
            400,
            "Rejected",
        ),
        (standard(1, 3, 1, false), 204, "Clean"),
        (standard(1, 4, 0, false), 400, "Clean"),
        (standard(1, MAX, 1, false), 400, "Clean"),
        (standard(1, 4, MAX, false), 400, "Clean"),
        (standard(1, MAX, MAX, true), 204, "Rejected"),
    ] {
        expect(&mut caller, &headers, status);
        let document = site.json("evidence.json").unwrap();
        assert_eq!(document["condition"]["reason"], reason, "{headers}");
    }
    hold("evidence-status", &[site.json("evidence.json").unwrap()]);
}

#[test]
fn invalid_or_mixed_headers_get_400_and_a_body_413() {
    let (_site, mut caller) = start();
    let valid = standard(1, 1, 0, false);
    for line in valid.split_inclusive('\n') {
        let (name, value) = line.trim_end().split_once(": ").unwrap();
        expect(&mut caller, &valid.replace(line, ""), 400);
        expect(&mut caller, &format!("{valid}{line}"), 400);
        let (joined, long) = (format!("{value},{value}"), "1".repeat(129));
        let mut invalid = vec!["", "+1", "1 1", "é", "a/b", &joined, &long];
        if value != REPLICA {
            invalid.extend(["-1", "01", "1.0", "True", "9223372036854775808"]);
        }
        for value in invalid {
            expect(
                &mut caller,
                &valid.replace(line, &format!("{name}: {value}\r\n")),
                400,
            );
        }
    }
    for headers in [
        standard(1, 0, 0, false),
        valid.replace("version: 1", "version: 2"),
        format!("{valid}x-grid-ingest-clean: true\r\n"),
        report(&epoch(1), 1, 0, true) + "x-grid-ingest-skew: 0\r\n",
        report(&epoch(1), 1, 0, true).replace("gw-0", REPLICA),
    ] {
        expect(&mut caller, &headers, 400);
    }
    expect(&mut caller, &valid.replace(REPLICA, &"A".repeat(128)), 204);
    expect(&mut caller, &format!("{valid}Content-Length: 1\r\n"), 413);
}

#[test]
fn the_oldest_clean_epoch_of_128_is_evicted_and_rejections_never_are() {
    let (site, mut caller) = start();
    let is_stored = |number| {
        site.json("evidence.json")
            .unwrap()
            .to_string()
            .contains(&epoch(number))
    };
    for number in (0..128).rev() {
        expect(&mut caller, &standard(number, 1, 0, number > 1), 204);
    }
    expect(&mut caller, &report(&epoch(128), 1, 0, true), 507);
    expect(&mut caller, &standard(128, 1, 0, true), 204);
    assert_eq!([0, 1, 127].map(is_stored), [true, false, true]);
    expect(&mut caller, &standard(129, 1, 0, true), 204);
    expect(&mut caller, &standard(130, 1, 0, true), 503);
    assert_eq!(
        site.counter("grid_gateway_feedback_events_total{event=\"overflow\"}"),
        2
    );
}

#[test]
fn curl_reports_in_both_forms_to_one_ledger() {
    require!("curl");
    let (site, _) = start();
    let standard = |sequence| standard(1, sequence, 4, false).replace(REPLICA, "gw-0");
    let legacy = report(&epoch(1), 1, 4, true);
    for (headers, status, state) in [
        (&legacy, "204", "rejected"),
        (&standard(1), "204", "rejected"),
        (&standard(2), "204", "clean"),
        (&legacy, "409", "clean"),
        (&standard(1), "400", "clean"),
    ] {
        let output = Command::new("curl")
            .current_dir(site.folder())
            .args("-sS -m 30 --noproxy * -X POST -o /dev/null -w %{http_code}".split(' '))
            .args(
                "--cacert authorities.pem --cert identity.pem --key identity.key --resolve"
                    .split(' '),
            )
            .arg(format!("x.grid.internal:{PORT}:{}", site.address))
            .args(headers.lines().flat_map(|line| ["-H", line]))
            .arg(format!(
                "https://x.grid.internal:{PORT}/v1/site/signals/ingest"
            ))
            .output()
            .unwrap();
        assert_eq!(output.stdout, status.as_bytes(), "{output:?}");
        assert_eq!(
            site.json("evidence.json").unwrap()["epochs"][0]["standing"],
            state
        );
    }
}
