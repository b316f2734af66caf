//! The mesh lock and the transaction lock.

use std::time::Duration;

use grid::testing::store::{LockError, MeshLock, Store, StoreError, Unlocked, unlock};

use super::fixture::{Home, holder, push};

#[test]
fn read_only_store_rejects_commit() {
    let home = Home::filled();
    let mut store = home.read();
    assert!(matches!(
        store.commit(&push(21)),
        Err(StoreError::NotLocked)
    ));
    assert_eq!(store.load().unwrap().push, 20);
}

#[test]
fn lock_is_exclusive_and_names_holder() {
    let home = Home::new();
    let lock = home.lock();
    let refused = MeshLock::take(&home.place(), holder("assign"), Duration::ZERO);
    let Err(LockError::Held { holder: Some(by) }) = refused else {
        panic!("{refused:?}");
    };
    assert_eq!(*by, lock.holder);
    assert_eq!(
        by.to_string(),
        format!(
            "{} (push 1, process {}, since 2025-11-29T19:26:27Z)",
            by.who,
            std::process::id()
        )
    );
    assert!(lock.took_over_from_dead.is_none());
    drop(lock);
    let next = MeshLock::take(&home.place(), holder("assign"), Duration::ZERO).unwrap();
    // Who lets go leaves no record behind, and so is not taken for dead.
    assert!(next.took_over_from_dead.is_none());
}

#[test]
fn waiter_acquires_lock_after_release() {
    let home = Home::new();
    let lock = home.lock();
    std::thread::scope(|scope| {
        let waiting = scope
            .spawn(|| MeshLock::take(&home.place(), holder("push 2"), Duration::from_secs(60)));
        drop(lock);
        assert!(waiting.join().unwrap().is_ok());
    });
}

#[test]
fn a_reader_never_waits_for_a_push() {
    let home = Home::filled();
    let _push = home.lock();
    assert_eq!(home.read().load().unwrap().push, 20);
}

#[test]
fn unlock_breaks_remote_lock_and_old_holder_cannot_commit() {
    let home = Home::filled();
    assert_eq!(
        unlock(&home.place(), &holder("unlock")).unwrap().0,
        Unlocked::WasFree
    );
    let mut elsewhere = holder("push 1");
    elsewhere.host = "runner-7.example".to_owned();
    let lock = MeshLock::take(&home.place(), elsewhere.clone(), Duration::ZERO).unwrap();
    let mut store = grid::testing::store::MeshStore::under(lock.into(), home.identity.clone(), &[]);
    store.commit(&push(21)).unwrap();
    let is_held = store.watch_lock().unwrap();
    let (taken, unlocking) = unlock(&home.place(), &holder("unlock")).unwrap();
    assert_eq!(taken, Unlocked::TakenAway(Some(elsewhere)));
    assert!(!is_held());
    assert!(matches!(
        store.commit(&push(22)),
        Err(StoreError::NotLocked)
    ));
    // Nobody who waits has it before that stands in the journal.
    let early = MeshLock::take(&home.place(), holder("push 2"), Duration::ZERO);
    assert!(matches!(early, Err(LockError::Held { holder: Some(by) }) if by.what == "unlock"));
    drop(unlocking);
    home.write().commit(&push(22)).unwrap();
}
