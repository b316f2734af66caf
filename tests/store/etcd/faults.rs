//! Outages, lost data, wrong credentials and lost leases.

use std::time::Duration;

use grid::testing::store::Store as _;
use rustix::process::{Pid, Signal, kill_process};

use super::server::Etcd;
use crate::store::contract::{Fixture, contents, says};
use crate::store::interrupted::{assert_resumes, blocked_push, finish, wait_until};

const IMPATIENT: &[(&str, &str)] = &[("GRID_ETCD_TIMEOUT", "3")];

#[test]
fn a_lease_is_renewed_and_its_loss_stops_the_push() {
    require!("etcd", "etcdctl");
    let etcd = Etcd::start();
    let f = Fixture::new(Some(etcd.url()));
    let push = blocked_push(&f, &[("GRID_ETCD_LEASE", "3")]);
    says(f.grid("push --all --wait=4s"), 7, "holds the mesh lock");
    kill_process(Pid::from_child(&push), Signal::STOP).unwrap();
    wait_until(|| etcd.count_keys("/grid/@lock") == 0);
    kill_process(Pid::from_child(&push), Signal::CONT).unwrap();
    says(finish(&f, push), 7, "its lease expired");
    assert_resumes(&f);
}

#[test]
fn unlock_clears_the_lease_of_a_killed_push() {
    require!("etcd", "etcdctl");
    let etcd = Etcd::start();
    let f = Fixture::new(Some(etcd.url()));
    let mut push = blocked_push(&f, &[]);
    push.kill().unwrap();
    finish(&f, push);
    f.grid("unlock").exits(0);
    says(f.grid("history"), 0, "unlock");
    f.grid("push --behind").exits(0);
}

#[test]
fn one_member_may_hang_but_losing_the_quorum_stops_the_push() {
    slow!();
    require!("etcd", "etcdctl");
    let etcd = Etcd::with(3, &[]);
    let f = Fixture::new(Some(etcd.url()));
    etcd.signal(0, Signal::STOP);
    let push = blocked_push(&f, &[("GRID_ETCD_TIMEOUT", "6"), ("GRID_ETCD_LEASE", "5")]);
    etcd.signal(1, Signal::STOP);
    std::thread::sleep(Duration::from_millis(200));
    says(finish(&f, push), 1, "etcd has no quorum");
    etcd.signal(0, Signal::CONT);
    etcd.signal(1, Signal::CONT);
    assert_resumes(&f);
}

#[test]
fn an_unreachable_etcd_is_never_an_empty_store() {
    require!("etcd", "etcdctl");
    let etcd = Etcd::start();
    let f = Fixture::new(Some(etcd.url()));
    etcd.signal(0, Signal::STOP);
    says(f.with(IMPATIENT, "push --all"), 1, "timed out");
    drop(etcd);
    for line in [
        "push --all --wait",
        "status",
        "history",
        "unlock",
        "store export backup",
    ] {
        says(f.grid(line), 1, "Connection refused");
    }
    f.grid("check").exits(0);
    assert!(!f.bench.path("machines").exists() && !f.bench.path(".grid").exists());
}

#[test]
fn a_full_etcd_stays_readable_and_compact_recovers_it() {
    require!("etcd", "etcdctl");
    let etcd = Etcd::with(
        1,
        &["--quota-backend-bytes=1500000", "--backend-batch-limit=1"],
    );
    let f = Fixture::new(Some(etcd.url()));
    f.grid("issue accounts/billing").exits(0);
    let before = f.reader().load().unwrap();
    let error = f.writer().commit(&contents(32).1).unwrap_err().to_string();
    assert!(error.contains("etcd is out of space"), "{error}");
    says(f.grid("push --all"), 1, "run `grid store compact`");
    assert!(!f.bench.path("machines").exists());
    f.grid("store export backup").exits(0);
    assert_ne!(etcd.count_keys("/grid/@rows/content/"), 0);
    f.grid("store compact").exits(0);
    assert_eq!(etcd.count_keys("/grid/@rows/content/"), 0);
    f.grid("push --all").exits(0);
    assert_eq!(f.reader().load().unwrap().provisions, before.provisions);
}

#[test]
fn lost_keys_are_an_error_until_an_import_or_a_take_over() {
    require!("etcd", "etcdctl");
    let etcd = Etcd::start();
    let f = Fixture::new(Some(etcd.url()));
    f.grid("push --all").exits(0);
    f.grid("store export backup").exits(0);
    let log = f.bench.read("machines/atlas/grid/log");
    for (prefix, error) in [
        ("/grid/@root", "the key @root is missing"),
        ("/grid/@rows/provision/", "found 0 of 1 provisions"),
        ("/grid/", "but atlas has a release from push 1"),
    ] {
        f.grid("store import backup --force").exits(0);
        f.grid("status --exit-code").exits(0);
        etcd.ctl(&["del", "--prefix", prefix]);
        says(f.grid("push --all"), 8, error);
        says(f.grid("issue accounts/billing"), 8, error);
        assert_ne!(f.grid("store export backup").code(), 0);
    }
    says(f.grid("status"), 0, "no store found at etcd://");
    assert_eq!(etcd.count_keys("/"), 0);
    assert_eq!(f.bench.read("machines/atlas/grid/log"), log);
    says(f.grid("push --all --take-over"), 0, "created a new store");
}

/// The PEM of a new CA, and of a certificate and key for 127.0.0.1.
fn certificates() -> [String; 3] {
    let mut ca = rcgen::CertificateParams::default();
    ca.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    ca.distinguished_name.push(rcgen::DnType::CommonName, "ca");
    let ca = rcgen::CertifiedIssuer::self_signed(ca, rcgen::KeyPair::generate().unwrap()).unwrap();
    let key = rcgen::KeyPair::generate().unwrap();
    let leaf = rcgen::CertificateParams::new(["127.0.0.1".to_owned()])
        .unwrap()
        .signed_by(&key, &ca);
    [ca.pem(), leaf.unwrap().pem(), key.serialize_pem()]
}

#[test]
fn tls_verifies_both_sides() {
    require!("etcd", "etcdctl");
    let f = Fixture::new(None);
    let (good, other) = (certificates(), certificates());
    let files = [0, 1, 2].map(|index| {
        f.bench.file(&format!("{index}.pem"), &good[index]);
        format!("{}/{index}.pem", f.bench.mesh.display())
    });
    let etcd = Etcd::with(
        1,
        &[
            "--client-cert-auth",
            "--trusted-ca-file",
            &files[0],
            "--cert-file",
            &files[1],
            "--key-file",
            &files[2],
            "--quota-backend-bytes=16777216",
            "--backend-batch-limit=1",
        ],
    );
    let push = |origin: &str, ca: &str, certificate: &str, key: &str| {
        let url = format!("{origin}:{}/grid", etcd.tls_port);
        f.with(
            &[
                ("GRID_STORE", &url),
                ("GRID_ETCD_CACERT", ca),
                ("GRID_ETCD_CERT", certificate),
                ("GRID_ETCD_KEY", key),
            ],
            "push --behind",
        )
    };
    let origin = "etcds://127.0.0.1";
    says(
        push(origin, &other[0], &good[1], &good[2]),
        1,
        "failed to verify etcd's certificate",
    );
    says(
        push("etcds://localhost", &good[0], &good[1], &good[2]),
        1,
        "not valid for name",
    );
    says(
        push(origin, &good[0], &other[1], &other[2]),
        1,
        "etcd rejected the TLS connection",
    );
    says(
        push(origin, &good[0], "", ""),
        1,
        "etcd rejected the TLS connection",
    );
    says(
        push(origin, &good[0], &good[1], &other[2]),
        1,
        "invalid TLS settings",
    );
    says(
        push(origin, &good[0], &good[1], ""),
        1,
        "must be set together",
    );
    says(push(origin, "mesh.toml", "", ""), 1, "is not in PEM format");
    says(
        push("etcd://127.0.0.1", "", "", ""),
        1,
        "etcd is unreachable",
    );
    assert!(!f.bench.path("machines").exists());
    push(origin, &good[0], &good[1], &good[2]).exits(0);
    says(push(origin, &files[0], &files[1], &files[2]), 0, "push 2");

    // Before 3.6, only the metrics have the quota.
    etcd.fill(0..13);
    says(
        push(origin, &good[0], &good[1], &good[2]),
        0,
        "of its quota of 16 MiB",
    );
}

#[test]
fn a_user_needs_only_the_prefix_and_survives_a_revoked_token() {
    slow!();
    require!("etcd", "etcdctl");
    let etcd = Etcd::start();
    let ctl = |line: &str| etcd.ctl(&line.split(' ').collect::<Vec<_>>());
    etcd.enable_auth();
    let f = Fixture::new(Some(etcd.url()));
    let login = [("GRID_ETCD_USER", "ci"), ("GRID_ETCD_PASSWORD", "hunter2")];
    says(f.grid("status"), 1, "no user was given");
    says(
        f.with(&[login[0], ("GRID_ETCD_PASSWORD", "wrong")], "status"),
        1,
        "invalid user or password",
    );
    says(
        f.with(
            &[
                login[0],
                login[1],
                ("GRID_STORE", &format!("{}2", etcd.url())),
            ],
            "status",
        ),
        1,
        "denied permission",
    );
    let push = blocked_push(&f, &login);
    // Discards all tokens.
    ctl("--user root:root auth disable");
    ctl("auth enable");
    finish(&f, push).exits(0);
}

#[test]
fn an_invalid_url_creates_no_store_and_prints_no_password() {
    let f = Fixture::new(None);
    let files = f.bench.everything().len();
    for (url, error) in [
        ("etcd:/localhost/grid", "expected etcd://"),
        ("https://localhost/grid", "expected etcd://"),
        ("etcd://localhost", "must end in a key prefix"),
        (
            "etcd://localhost/grid?password=hunter2",
            "must end in a key prefix",
        ),
        ("etcd://localhost:99999/grid", "comma-separated endpoints"),
        ("etcd://::1/grid", "comma-separated endpoints"),
        ("etcd:///grid", "comma-separated endpoints"),
        (
            "etcds://ci:hunter2@localhost/grid",
            "must not contain credentials",
        ),
    ] {
        let seen = f.with(&[("GRID_STORE", url)], "push --all");
        assert!(!seen.all().contains("hunter2"));
        says(seen, 2, error);
    }
    assert_eq!(f.bench.everything().len(), files);
    f.bench.edit(
        "[mesh]\n",
        "[mesh]\nstore = \"etcds://ci:hunter2@localhost/grid\"\n",
    );
    for line in ["check", "history"] {
        let seen = f.grid(line);
        assert!(!seen.all().contains("hunter2"), "{}", seen.all());
        says(seen, 3, "must not contain credentials");
    }
}
