//! Commits that are interrupted between their transactions.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};

use grid::testing::store::{Change, Store as _};

use super::server::Etcd;
use crate::store::contract::{Fixture, machines, node};
use crate::support::secret_search::holds;

/// Only transactions name both keys.
fn is_transaction(bytes: &[u8]) -> bool {
    holds(bytes, "@lock") && holds(bytes, "@root")
}

#[test]
fn a_commit_is_atomic_wherever_the_lock_is_lost() {
    require!("etcd", "etcdctl");
    let etcd = Arc::new(Etcd::start());
    let countdown = Arc::new(AtomicUsize::new(usize::MAX));
    let (server, left) = (Arc::downgrade(&etcd), Arc::clone(&countdown));
    let f = Fixture::new(Some(etcd.proxied(move |bytes| {
        if is_transaction(bytes) && left.fetch_sub(1, SeqCst) == 0 {
            server.upgrade().unwrap().ctl(&["del", "/grid/@lock"]);
        }
        true
    })));
    let mut changes = machines(50..160);
    changes.extend((0..50).map(|number| Change::ForgetMachine(node(number))));
    changes.push(Change::Push(1));
    let mut outcomes = Vec::new();
    for transactions in 0..4 {
        etcd.ctl(&["del", "--prefix", "/grid/"]);
        let mut writer = f.writer();
        writer.commit(&machines(0..100)).unwrap();
        countdown.store(transactions, SeqCst);
        let error = writer.commit(&changes).unwrap_err().to_string();
        assert!(error.contains("the mesh lock was lost"), "{error}");
        assert!(writer.commit(&[Change::Push(7)]).is_err());
        let state = f.reader().load().unwrap();
        outcomes.push((state.push, state.fleet.len()));
        // The next writer deletes the leftovers and publishes none of them.
        f.writer().commit(&[]).unwrap();
        assert_eq!(f.reader().load().unwrap(), state);
        assert_eq!(etcd.count_keys("/grid/@rows/machine/"), state.fleet.len());
    }
    assert_eq!(outcomes, [(0, 100), (0, 100), (1, 110), (1, 110)]);
}

#[test]
fn a_write_whose_response_is_lost_succeeds() {
    require!("etcd", "etcdctl");
    let etcd = Etcd::start();
    let lost = Arc::new([AtomicBool::new(false), AtomicBool::new(false)]);
    let flags = Arc::clone(&lost);
    let f = Fixture::new(Some(etcd.proxied(move |bytes| {
        // The lock's holder, then the commit's row.
        let write = ["otto@", "machine/m0"]
            .iter()
            .position(|text| holds(bytes, text));
        write.is_none_or(|index| flags[index].swap(true, SeqCst))
    })));
    let mut writer = f.writer();
    writer.commit(&machines(0..1)).unwrap();
    writer.commit(&machines(1..2)).unwrap();
    assert!(lost.iter().all(|flag| flag.load(SeqCst)));
    assert_eq!(f.reader().load().unwrap().fleet.len(), 2);
}

#[test]
fn a_read_survives_a_compaction() {
    require!("etcd", "etcdctl");
    let etcd = Arc::new(Etcd::start());
    let mut f = Fixture::new(Some(etcd.url()));
    f.writer().commit(&machines(0..100)).unwrap();
    let compacted = Arc::new(AtomicBool::new(false));
    let (server, flag) = (Arc::downgrade(&etcd), Arc::clone(&compacted));
    f.url = Some(etcd.proxied(move |bytes| {
        if holds(bytes, "machine/m") && !flag.swap(true, SeqCst) {
            let etcd = server.upgrade().unwrap();
            let put: serde_json::Value =
                serde_json::from_str(&etcd.ctl(&["put", "other", "x", "-wjson"])).unwrap();
            etcd.ctl(&["compact", &put["header"]["revision"].to_string()]);
        }
        true
    }));
    assert_eq!(f.reader().load().unwrap().fleet.len(), 100);
    assert!(compacted.load(SeqCst));
}

#[test]
fn environments_have_separate_stores() {
    require!("etcd", "etcdctl");
    let etcd = Etcd::start();
    let f = Fixture::new(Some(etcd.url()));
    f.bench.file("env/staging.toml", "");
    let mut base = f.writer();
    f.grid("--env staging issue accounts/billing").exits(0);
    base.commit(&[]).unwrap();
    assert!(f.reader().load().unwrap().provisions.is_empty());
    for variables in [&[][..], &[("GRID_STORE", etcd.url().as_str())]] {
        let checked = f.with(variables, "--env staging store check");
        crate::store::contract::says(
            checked,
            0,
            "/grid/environments/staging is intact: push 0, 0 machines, 1 account",
        );
    }
}
