//! Power loss on a real file system: acknowledged releases survive and interrupted ones are completed. Needs root.

use std::collections::BTreeSet;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use crate::support::delivery::mount::Disk;
use crate::support::delivery::sshd::runs;
use crate::support::delivery::{Bed, Shell, service};
use grid::testing::store::{
    Change, Holder, Identity, MeshLock, MeshStore, Store as _, StoreDir, StoreLocation,
};
use grid::testing::types::Digest;
use zeroize::Zeroizing;

crate::under_every_shell!(
    acknowledged_release_survives_power_loss,
    power_loss_during_apply_is_recovered_by_next_query,
);

fn acknowledged_release_survives_power_loss(shell: Shell) {
    require!("root", "mkfs.ext4");
    let mut bed = Bed::new(shell);
    // What is installed goes to another file system than the releases.
    let disk = Disk::new(&bed.dir.path().join("disk"));
    let other = Disk::new(&bed.dir.path().join("other"));
    bed.root = disk.at.join("root");
    let etc = other.at.join("etc");
    let app = |text: &str| service("app").file("a", text);
    let lose_power = |bed: &mut Bed, installed: Option<&str>| {
        disk.lose_power();
        other.lose_power();
        assert_eq!(fs::read_to_string(&etc).ok().as_deref(), installed);
        let holding = bed.ask();
        assert_eq!(holding.token, bed.held);
        assert_eq!(holding.manifest, bed.base);
    };

    // Soon after, when the names of files are on disk, and what they say need not be.
    bed.applied(&[app("1").install(&etc, "1")]);
    runs("sh", &["-c", &disk.keep()]);
    other.keep_now();
    lose_power(&mut bed, Some("1"));
    assert_eq!(bed.read("services/app/a").as_deref(), Some("1"));
    let applied = bed.applied(&[app("1").install(&etc, "1")]);
    assert_eq!(applied.mended, [""; 0]);

    // At once, when no name need be there.
    bed.applied(&[app("2")]);
    disk.keep_now();
    other.keep_now();
    lose_power(&mut bed, None);
    assert_eq!(bed.read("services/app/a").as_deref(), Some("2"));
}

fn power_loss_during_apply_is_recovered_by_next_query(shell: Shell) {
    require!("root", "mkfs.ext4");
    let mut bed = Bed::new(shell);
    let disk = Disk::new(&bed.dir.path().join("disk"));
    bed.root = disk.at.join("root");
    let etc = disk.at.join("etc");
    fs::write(&etc, "before grid").unwrap();
    runs("sync", &[]);
    bed.applied(&[service("app").file("a", "1")]);
    let new = service("app").file("a", "2").install(&etc, "2");
    bed.applied(&[new.command("apply", disk.keep())]);
    disk.lose_power();
    assert_eq!(bed.read("services/app/a").as_deref(), Some("2"));
    let holding = bed.ask();
    assert_eq!(holding.token, bed.held);
    assert_eq!(holding.manifest, bed.base);
    assert_eq!(fs::read_to_string(&etc).unwrap(), "2");
    bed.applied(&[service("app").file("a", "3")]);
    assert_eq!(fs::read_to_string(&etc).unwrap(), "before grid");
}

/// What the store's database is too large for goes to files of their own, and the log speaks of them.
#[test]
fn store_commit_of_any_size_survives_power_loss() {
    require!("root", "mkfs.ext4");
    let dir = tempfile::tempdir().unwrap();
    let disk = Disk::new(&dir.path().join("disk"));
    let place = StoreDir::at(disk.at.join("store"));
    let identity = Identity::generate();
    let now = jiff::Timestamp::now();
    let holder = || Holder::here("maria", "push", now);
    let lock = || MeshLock::take(&place, holder(), Duration::ZERO).unwrap();
    let contents = |first: u8| -> Vec<Vec<u8>> {
        let sizes = (first..first + 6).map(|byte| vec![byte; 64 * 1024]);
        sizes.collect()
    };
    let commit = |store: &mut MeshStore, contents: &[Vec<u8>]| {
        let changes = contents.iter().map(|bytes| {
            let text = Arc::new(Zeroizing::new(bytes.clone()));
            Change::Content(Digest::of(bytes), text)
        });
        store.commit(&changes.collect::<Vec<_>>()).unwrap();
    };
    let lose_power = |what: &str, expected: &[Vec<u8>]| {
        disk.keep_now();
        disk.lose_power();
        let mut store = MeshStore::reading(
            StoreLocation::directory(place.clone()),
            identity.clone(),
            holder(),
        );
        let digests: BTreeSet<Digest> = expected.iter().map(|bytes| Digest::of(bytes)).collect();
        let kept = store.contents(&digests);
        assert_eq!(kept.map(|kept| kept.len()).unwrap(), 6, "{what}");
    };

    let is_large = || fs::read_dir(place.path().join("db/blobs")).unwrap().count() > 0;

    let mut store = MeshStore::under(lock().into(), identity.clone(), &[])
        .created(now)
        .unwrap();
    commit(&mut store, &contents(0));
    // What changes is put together now and then, and that is what is large.
    let mut push = 0;
    while !is_large() {
        push += 1;
        assert!(push < 50, "all of it is in the log");
        store.commit(&[Change::Push(push)]).unwrap();
    }
    drop(store);
    lose_power("a commit", &contents(0));

    let mut store = MeshStore::under(lock().into(), identity.clone(), &[]);
    commit(&mut store, &contents(6));
    store.compact().unwrap();
    drop(store);
    assert!(is_large(), "all of it is in the log");
    lose_power("a database that took another one's place", &contents(6));
}
