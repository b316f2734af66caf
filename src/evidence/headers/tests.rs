//! Validation of report headers.

use super::*;
use proptest::prelude::*;

const EPOCH: &str = "0123456789abcdef0123456789abcdef";

/// The headers of a good report.
fn good() -> Vec<(&'static str, Vec<u8>)> {
    [
        (Header::Version, "1"),
        (Header::Epoch, EPOCH),
        (Header::Sequence, "7"),
        (Header::Rejected, "2"),
        (Header::Clean, "true"),
        (Header::Replica, "gw-0"),
    ]
    .map(|(header, value)| (header.name(), value.as_bytes().to_vec()))
    .to_vec()
}

fn read(headers: &[(&str, Vec<u8>)]) -> Result<Report, ReportError> {
    parse(
        headers
            .iter()
            .map(|(name, value)| (*name, value.as_slice())),
    )
}

/// Parses a valid report with one value replaced.
fn with(header: Header, value: impl AsRef<[u8]>) -> Result<Report, ReportError> {
    let mut headers = good();
    for (name, old) in &mut headers {
        if *name == header.name() {
            *old = value.as_ref().to_vec();
        }
    }
    read(&headers)
}

#[test]
fn parsing_ignores_header_case_order_and_unrelated_headers() {
    let replica = Replica::new("gw-0").unwrap();
    let report = Report::new(EPOCH.parse().unwrap(), 7, 2, true, replica).unwrap();
    assert_eq!(read(&good()), Ok(report.clone()));
    let mut others: Vec<_> = good()
        .into_iter()
        .rev()
        .map(|(name, value)| (name.to_uppercase(), value))
        .collect();
    others.push(("x-grid-ingest-mood".to_owned(), b"\xff,\xff".to_vec()));
    others.push(("host".to_owned(), vec![b'a'; 5000]));
    let others = others
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_slice()));
    assert_eq!(parse(others), Ok(report));
}

#[test]
fn missing_or_repeated_header_is_rejected() {
    for header in Header::ALL {
        let mut without = good();
        without.retain(|(name, _)| *name != header.name());
        assert_eq!(read(&without), Err(ReportError::Missing { header }));
        for again in [header.name().to_owned(), header.name().to_uppercase()] {
            let twice = good();
            let same = twice.iter().find(|(name, _)| *name == header.name());
            let mut twice = twice.clone();
            twice.push((&again, same.unwrap().1.clone()));
            assert_eq!(read(&twice), Err(ReportError::Repeated { header }));
        }
        let joined = [
            (header, "1,1"),
            (header, "1, 1"),
            (header, ","),
            (header, "true,"),
        ];
        for (header, value) in joined {
            assert_eq!(with(header, value), Err(ReportError::Repeated { header }));
        }
    }
}

#[test]
fn numeric_headers_must_be_canonical_decimals() {
    for header in [Header::Sequence, Header::Rejected] {
        for invalid in [
            "", " ", " 7", "7 ", "\t7", "+7", "-7", "-0", "07", "00", "0x7", "7f", "7.0", "7e1",
            "٧",
        ] {
            assert_eq!(
                with(header, invalid),
                Err(ReportError::NotDecimal { header }),
                "{invalid:?}"
            );
        }
        assert_eq!(
            with(header, b"\xff\xfe"),
            Err(ReportError::NotDecimal { header })
        );
        for past in [
            "18446744073709551616",
            "99999999999999999999",
            &"9".repeat(MAX_VALUE_BYTES),
        ] {
            assert_eq!(with(header, past), Err(ReportError::TooGreat { header }));
        }
        assert!(with(header, "18446744073709551614").is_ok());
        assert!(with(header, "0").is_ok());
    }
}

#[test]
fn non_numeric_headers_must_be_canonical() {
    for invalid in ["", "2", "0", "01", "1.0", " 1", "1 ", "v1", "one"] {
        assert_eq!(
            with(Header::Version, invalid),
            Err(ReportError::Version),
            "{invalid:?}"
        );
    }
    let upper = EPOCH.to_uppercase();
    for invalid in [
        "",
        &EPOCH[1..],
        &format!("{EPOCH}0"),
        &format!(" {EPOCH}"),
        &upper,
    ] {
        assert_eq!(
            with(Header::Epoch, invalid),
            Err(ReportError::Epoch),
            "{invalid:?}"
        );
    }
    for invalid in [
        "",
        "True",
        "TRUE",
        "1",
        "yes",
        "true ",
        " false",
        "falsetrue",
    ] {
        assert_eq!(
            with(Header::Clean, invalid),
            Err(ReportError::Clean),
            "{invalid:?}"
        );
    }
    let long = "a".repeat(64);
    for invalid in [
        "",
        "-gw",
        "gw-",
        "Gw",
        "gw.0",
        "gw 0",
        "gw\u{1b}[2J",
        "gé",
        &long,
    ] {
        assert_eq!(
            with(Header::Replica, invalid),
            Err(ReportError::Replica),
            "{invalid:?}"
        );
    }
    assert!(with(Header::Replica, "a".repeat(63)).is_ok());
    for (header, error) in [
        (Header::Version, ReportError::Version),
        (Header::Epoch, ReportError::Epoch),
        (Header::Clean, ReportError::Clean),
        (Header::Replica, ReportError::Replica),
    ] {
        assert_eq!(with(header, b"\xff\x00\xfe"), Err(error));
    }
}

#[test]
fn version_is_checked_before_other_headers() {
    let headers = [(Header::Version.name(), b"2".to_vec())];
    assert_eq!(read(&headers), Err(ReportError::Version));
    assert_eq!(
        read(&[]),
        Err(ReportError::Missing {
            header: Header::Version
        })
    );
}

#[test]
fn errors_map_to_status_431_413_or_400() {
    for header in Header::ALL {
        for bytes in [MAX_VALUE_BYTES + 1, 1 << 20] {
            let error = with(header, vec![b','; bytes]).unwrap_err();
            assert_eq!(error, ReportError::Oversized { header, bytes });
            assert_eq!(error.status(), 431);
        }
        assert_ne!(
            with(header, vec![b'z'; MAX_VALUE_BYTES])
                .unwrap_err()
                .status(),
            431
        );
        assert_eq!(ReportError::Missing { header }.status(), 400);
        assert_eq!(ReportError::Repeated { header }.status(), 400);
        assert_eq!(ReportError::NotDecimal { header }.status(), 400);
        assert_eq!(ReportError::TooGreat { header }.status(), 400);
        assert_eq!(ReportError::TerminalClean { header }.status(), 400);
    }
    for error in [
        ReportError::Version,
        ReportError::Epoch,
        ReportError::Clean,
        ReportError::Replica,
    ] {
        assert_eq!(error.status(), 400);
    }
    assert_eq!(ReportError::Body.status(), 413);
}

#[test]
fn maximum_sequence_and_counter_are_reserved_for_rejections() {
    let max = u64::MAX.to_string();
    for header in [Header::Sequence, Header::Rejected] {
        assert_eq!(
            with(header, &max),
            Err(ReportError::TerminalClean { header })
        );
        let mut rejected = good();
        for (name, value) in &mut rejected {
            if *name == header.name() {
                *value = max.clone().into_bytes();
            } else if *name == Header::Clean.name() {
                *value = b"false".to_vec();
            }
        }
        assert!(read(&rejected).is_ok());
    }
}

#[test]
fn error_names_header_and_expected_value() {
    let said = [
        with(Header::Sequence, "+1"),
        with(Header::Version, "2"),
        with(Header::Replica, vec![b'a'; 500]),
        with(Header::Rejected, u64::MAX.to_string()),
    ]
    .map(|refused| refused.unwrap_err().to_string())
    .join("\n");
    insta::assert_snapshot!(said, @"
    x-grid-ingest-sequence is not a plain decimal number: no sign, no space, no leading zero
    unsupported x-grid-ingest-version: expected 1
    x-grid-ingest-replica is too long: 500 bytes, the limit is 128
    x-grid-ingest-rejected cannot be 18446744073709551615 in a clean report: that value is reserved for terminal rejections
    ");
}

proptest! {
    #[test]
    fn report_round_trips_through_headers(
        bytes: [u8; 16], sequence: u64, rejected: u64, clean: bool, replica in "[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?"
    ) {
        let replica = Replica::new(&replica).unwrap();
        if let Ok(report) = Report::new(Epoch::from_bytes(bytes), sequence, rejected, clean, replica) {
            let headers = write(&report);
            let headers = headers.iter().map(|(header, value)| (header.name(), value.as_bytes()));
            prop_assert_eq!(parse(headers), Ok(report));
        }
    }

    #[test]
    fn accepted_headers_serialize_to_same_bytes(
        values in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..40), 6)
    ) {
        let headers = Header::ALL.iter().zip(&values);
        let read = parse(headers.clone().map(|(header, value)| (header.name(), value.as_slice())));
        if let Ok(report) = read {
            let written = write(&report).map(|(_, value)| value.into_bytes());
            prop_assert_eq!(written.to_vec(), values);
        }
    }
}
