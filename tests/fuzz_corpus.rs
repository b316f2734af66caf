//! What fuzzing starts from and what it found, through the checks of the fuzz targets themselves.

#[path = "../fuzz/checks/exposition.rs"]
mod exposition;
#[path = "../fuzz/checks/headers.rs"]
mod headers;
#[path = "../fuzz/checks/login.rs"]
mod login;
#[path = "../fuzz/checks/receipt.rs"]
mod receipt;

/// Runs a target's corpus, of which at least so much was written by hand.
fn run(target: &str, least: usize, check: fn(&[u8])) {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/corpus");
    let (mut files, mut bytes) = (0, 0);
    for entry in std::fs::read_dir(folder.join(target)).unwrap() {
        let body = std::fs::read(entry.unwrap().path()).unwrap();
        files += 1;
        bytes += body.len();
        check(&body);
    }
    assert!(files >= least, "{files} files");
    assert!(
        files < 100 && bytes < 100_000,
        "{files} files, {bytes} bytes: minimize them"
    );
}

#[test]
fn headers_corpus_passes() {
    run("headers", 15, headers::check);
}

#[test]
fn exposition_corpus_passes() {
    run("exposition", 20, exposition::check);
}

#[test]
fn receipt_corpus_passes() {
    run("receipt", 10, receipt::check);
}

#[test]
fn login_corpus_passes() {
    run("login", 12, login::check);
}

/// The names in the corpus end with the expected result.
#[test]
fn answers_to_a_login_are_classified() {
    let pattern = concat!(env!("CARGO_MANIFEST_DIR"), "/fuzz/corpus/login/*-*");
    for path in glob::glob(pattern).unwrap().flatten() {
        let data = std::fs::read(&path).unwrap();
        let result = login::log_in(data[0], &data[2..], 1)
            .err()
            .unwrap_or("Ok".to_owned());
        assert!(
            path.to_str().unwrap().ends_with(&format!("-{result}")),
            "{path:?}: {result}"
        );
    }
}

#[test]
fn an_empty_or_endless_answer_to_a_login_is_an_error() {
    let notices = [b"N".to_vec(), b"N\0\0\0\x05\0".repeat(50_000)].concat();
    let heartbeats = b"\x08\0\0\0\0\0\0\xce".repeat(50_000);
    for (kind, endless) in (0..).zip([
        notices,
        vec![0xff; 300_000],
        vec![b'+'; 300_000],
        heartbeats,
    ]) {
        for answer in [endless.as_slice(), &[]] {
            assert_eq!(login::log_in(kind, answer, 4096).unwrap_err(), "Protocol");
        }
    }
}
