//! The behaviour that every backend shares.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use grid::testing::state::sent::Machine;
use grid::testing::store::{
    Change, Holder, Identity, MeshStore, Store as _, StoreDir, StoreError, StoreLocation, Touch,
    Touched,
};
use grid::testing::types::StoreUrl;
use grid::testing::types::crypto::generate_age_key;
use grid::testing::types::{Digest, NodeName};
use jiff::Timestamp;

use super::etcd::server::Etcd;
use super::s3::server::Minio;
use crate::support::secret_search::Haystacks;
use crate::support::{Bench, Seen, a_push_that_applies, go_on, with_billing};

pub const PASSWORD: &str =
    "machines/borealis/grid/current/services/billing/bindings/accounts/password";

/// Three machines, with a shared store if there is a URL.
pub struct Fixture {
    pub bench: Bench,
    pub url: Option<String>,
}

impl Fixture {
    pub fn new(url: Option<String>) -> Self {
        let bench = with_billing();
        if let Some(url) = &url {
            bench.edit("[mesh]\n", &format!("[mesh]\nstore = \"{url}\"\n"));
        }
        Self { bench, url }
    }

    pub fn on_s3(server: &Minio, prefix: &str) -> Self {
        let mut fixture = Self::new(Some(format!("s3://grid/{prefix}")));
        fixture.bench.variables = server.variables();
        fixture
    }

    pub fn grid(&self, line: &str) -> Seen {
        self.with(&[], line)
    }

    pub fn with(&self, variables: &[(&str, &str)], line: &str) -> Seen {
        let arguments: Vec<_> = line.split(' ').collect();
        let output = self
            .bench
            .command(&arguments)
            .envs(variables.iter().copied())
            .output();
        self.bench.seen(output.unwrap(), &arguments)
    }

    fn identity(&self) -> Identity {
        Identity::read(
            &grid::testing::store::default_path(
                Some(self.bench.path("../config").as_os_str()),
                None,
            )
            .unwrap(),
        )
        .unwrap()
    }

    fn location(&self) -> StoreLocation {
        let variable = |name: &str| self.bench.variables.get(name).cloned();
        match self.url.as_ref().map(|url| url.parse().unwrap()) {
            Some(StoreUrl::S3(url)) => StoreLocation::s3(&url, &variable, Duration::ZERO).unwrap(),
            Some(url) => StoreLocation::shared(&url).unwrap(),
            None => StoreLocation::directory(StoreDir::beside(&self.bench.mesh)),
        }
    }

    pub fn writer(&self) -> MeshStore {
        let lock = self.location().lock(holder(), Duration::ZERO).unwrap();
        let store = MeshStore::under(lock, self.identity(), &[]);
        store.created_if_missing(Timestamp::now()).unwrap()
    }

    pub fn reader(&self) -> MeshStore {
        MeshStore::reading(self.location(), self.identity(), holder())
    }
}

fn holder() -> Holder {
    Holder::here("otto", "test", Timestamp::now())
}

#[track_caller]
pub fn says(seen: Seen, code: i32, text: &str) {
    let all = seen.exits(code).all();
    assert!(all.contains(text), "{text:?} is not in:\n{all}");
}

pub fn node(number: u64) -> NodeName {
    NodeName::new(&format!("m{number}")).unwrap()
}

pub fn machines(numbers: std::ops::Range<u64>) -> Vec<Change> {
    numbers
        .map(|number| Change::Machine(node(number), Machine::unknown()))
        .collect()
}

/// Distinct contents of 64 KiB each.
pub fn contents(count: u8) -> (BTreeSet<Digest>, Vec<Change>) {
    let content = |byte| {
        let bytes = vec![byte; 65536];
        let digest = Digest::of(&bytes);
        (digest, Change::Content(digest, Arc::new(bytes.into())))
    };
    (0..count).map(content).unzip()
}

macro_rules! on_every_backend {
    ($($test:ident),* $(,)?) => {
        mod sled {
            $(#[test]
            fn $test() {
                super::$test(&super::Fixture::new(None));
            })*
        }
        mod etcd {
            $(#[test]
            fn $test() {
                require!("etcd", "etcdctl");
                let etcd = super::Etcd::start();
                super::$test(&super::Fixture::new(Some(etcd.url())));
            })*
        }
        mod s3 {
            $(#[test]
            fn $test() {
                require!($crate::store::s3::server::minio(), "curl");
                let server = $crate::store::s3::server::Minio::start();
                super::$test(&$crate::store::contract::Fixture::on_s3(&server, "mesh"));
            })*
        }
    };
}

on_every_backend!(
    only_a_valid_commit_under_the_lock_writes,
    commits_and_records_may_exceed_a_request,
    readers_see_whole_commits,
    a_push_excludes_writers_but_not_readers,
    recipients_are_added_and_removed,
    an_export_restores_the_store,
    an_invalid_export_changes_nothing,
    migration_works_both_ways,
    collection_deletes_exactly_the_unused_contents,
);

fn collection_deletes_exactly_the_unused_contents(f: &Fixture) {
    let digest = |number: u32| Digest::of(&number.to_be_bytes());
    let add = |n: u32| Change::Content(digest(n), Arc::new(n.to_be_bytes().to_vec().into()));
    // More contents than a store in a directory needs for an index.
    let all: BTreeSet<Digest> = (0..400).map(digest).collect();
    let collect = |store: &mut MeshStore, added: u32, kept: std::ops::Range<u32>| {
        let kept: BTreeSet<Digest> = kept.map(digest).collect();
        let changes = [add(added), Change::KeepContents(kept.clone())];
        store.commit(&changes).unwrap();
        assert!(store.contents(&all).unwrap().keys().eq(&kept), "{added}");
    };
    let mut store = f.writer();
    store
        .commit(&(0..350).map(add).collect::<Vec<_>>())
        .unwrap();
    collect(&mut store, 390, 10..350);
    drop(store);
    let mut store = f.writer();
    store.commit(&[add(350), add(360)]).unwrap();
    collect(&mut store, 391, 20..351);
    // A process that ends without a collection.
    store.commit(&[add(370)]).unwrap();
    drop(store);
    let mut store = f.writer();
    collect(&mut store, 392, 30..351);
    collect(&mut store, 393, 30..40);
    collect(&mut store, 394, 31..40);
}

fn only_a_valid_commit_under_the_lock_writes(f: &Fixture) {
    assert!(matches!(f.reader().load(), Err(StoreError::Missing { .. })));
    says(f.grid("store check"), 1, "no store found");
    let mut writer = f.writer();
    assert!(matches!(
        f.reader().commit(&[Change::Push(1)]),
        Err(StoreError::NotLocked)
    ));
    let wrong = Change::Content(Digest::of(b"a"), Arc::new(b"b".to_vec().into()));
    assert!(matches!(
        writer.commit(&[Change::Push(2), wrong]),
        Err(StoreError::ContentDiffers { .. })
    ));
    assert_eq!(f.reader().load().unwrap().push, 0);
    writer.commit(&[Change::Push(3)]).unwrap();
    assert_eq!(f.reader().load().unwrap().push, 3);
}

fn commits_and_records_may_exceed_a_request(f: &Fixture) {
    f.grid("issue accounts/billing").exits(0);
    let mut writer = f.writer();
    let mut entry = writer.journal(1).unwrap().remove(0).entry;
    let failed = Touched {
        why: Some("x".repeat(200)),
        ..Touched::new(Touch::Refused)
    };
    entry.machines = (0..10_000)
        .map(|number| (node(number), failed.clone()))
        .collect();
    let (mut digests, changes) = contents(3);
    writer
        .commit(
            &[
                changes,
                machines(0..300),
                vec![Change::Journal(entry.clone())],
            ]
            .concat(),
        )
        .unwrap();
    assert_eq!(f.reader().load().unwrap().fleet.len(), 300);
    assert!(f.reader().journal(1).unwrap()[0].entry == entry);

    let dropped = digests.pop_first().unwrap();
    let mut changes: Vec<_> = (1..300)
        .map(|number| Change::ForgetMachine(node(number)))
        .collect();
    changes.push(Change::KeepContents(digests.clone()));
    writer.commit(&changes).unwrap();
    assert_eq!(f.reader().load().unwrap(), writer.load().unwrap());
    assert_eq!(f.reader().content(&dropped).unwrap(), None);
    let kept = f.reader().contents(&digests).unwrap();
    assert_eq!(
        kept.values()
            .map(|bytes| Digest::of(bytes))
            .collect::<BTreeSet<_>>(),
        digests
    );
}

fn readers_see_whole_commits(f: &Fixture) {
    let (mut writer, mut reader) = (f.writer(), f.reader());
    let writing = std::thread::spawn(move || {
        for push in 1..=3 {
            writer
                .commit(&[machines(0..push * 130), vec![Change::Push(push)]].concat())
                .unwrap();
        }
    });
    while !writing.is_finished() {
        let state = reader.load().unwrap();
        assert_eq!(state.fleet.len() as u64, state.push * 130);
    }
    assert_eq!(reader.load().unwrap().fleet.len(), 390);
}

fn a_push_excludes_writers_but_not_readers(f: &Fixture) {
    use std::io::BufRead as _;
    let first = a_push_that_applies(&f.bench);
    let during =
        ["push --all", "unlock", "history", "store export during"].map(|line| f.grid(line));
    let mut second = f.bench.command(&["push", "--all", "--wait", "--quiet"]);
    let mut second = second.stderr(std::process::Stdio::piped()).spawn().unwrap();
    let mut lines = std::io::BufReader::new(second.stderr.take().unwrap()).lines();
    let waited = lines.any(|line| line.unwrap().contains("waiting up to 600 s for maria"));
    go_on(&f.bench);
    assert!(first.wait_with_output().unwrap().status.success());
    assert!(second.wait().unwrap().success() && waited);
    let [push, unlock, history, export] = during;
    says(push, 7, "holds the mesh lock");
    says(unlock, 7, "is running on this host");
    says(history, 0, "running");
    says(export, 0, "push 1");
    let pushes: Vec<_> = f
        .reader()
        .journal(9)
        .unwrap()
        .iter()
        .filter_map(|record| record.entry.push)
        .collect();
    assert_eq!(pushes, [1, 1, 2, 2]);
}

fn recipients_are_added_and_removed(f: &Fixture) {
    use age::secrecy::ExposeSecret as _;
    let key = generate_age_key();
    let secret = key.to_string();
    let as_otto = |line| f.with(&[("GRID_IDENTITY", secret.expose_secret())], line);
    let declared = format!(
        "[mesh]\nrecipients = [{{ name = \"otto\", key = \"{}\" }}]\n",
        key.to_public()
    );
    f.grid("push --all").exits(0);
    says(as_otto("status"), 8, "encrypted for other recipients");
    f.bench.edit("[mesh]\n", &declared);
    f.grid("push --behind").exits(0);
    as_otto("status --exit-code").exits(0);
    f.bench.edit(&declared, "[mesh]\n");
    says(f.grid("push --behind"), 0, "otto can no longer decrypt");
    says(as_otto("status"), 8, "encrypted for other recipients");
    f.grid("status --exit-code").exits(0);
    f.grid("store export backup").exits(0);
    says(
        as_otto("store import backup"),
        8,
        "encrypted for other recipients",
    );
}

fn an_export_restores_the_store(f: &Fixture) {
    f.grid("push --all").exits(0);
    let before = f.reader().load().unwrap();
    says(
        f.grid("store export backup"),
        0,
        "push 1, 3 machines, 1 account",
    );
    let mut export = Haystacks::default();
    export.add("backup", std::fs::read(f.bench.path("backup")).unwrap());
    assert!(
        export
            .with(&[&f.bench.read(PASSWORD), "borealis"])
            .is_empty()
    );

    f.grid("rotate --all").exits(0);
    says(f.grid("store import backup"), 1, "add `--force`");
    // Recovery must not depend on a valid declaration.
    f.bench.file("mesh.d/broken.toml", "[nodes");
    f.grid("store import backup --force").exits(0);
    says(f.grid("store compact"), 0, "compacted");
    says(f.grid("history"), 0, "store import backup");
    f.bench.file("mesh.d/broken.toml", "");
    let after = f.reader().load().unwrap();
    assert_eq!(
        (after.id, after.provisions, after.fleet),
        (before.id, before.provisions, before.fleet)
    );
    assert!(after.era > before.era);

    // Another job continues from the export and hands a newer one back.
    f.grid("store export backup").exits(0);
    for line in [
        "store import backup",
        "rotate --all",
        "push --behind",
        "store export backup",
    ] {
        f.with(&[("GRID_STORE", "../job")], line).exits(0);
    }
    f.grid("store import backup").exits(0);
    f.grid("status --probe --exit-code").exits(0);
    let checked: serde_json::Value =
        serde_json::from_slice(f.grid("store check --json").exits(0).raw()).unwrap();
    assert_eq!(checked["contents"]["push"], 2);
}

fn an_invalid_export_changes_nothing(f: &Fixture) {
    f.writer().commit(&contents(2).1).unwrap();
    f.grid("store export backup").exits(0);
    let before = f.reader().load().unwrap();
    let whole = std::fs::read(f.bench.path("backup")).unwrap();
    let mut flipped = whole.clone();
    flipped[100_000] ^= 1;
    let truncated = [0, 19, 60, 70_000, whole.len() - 1].map(|length| whole[..length].to_vec());
    for bytes in truncated
        .into_iter()
        .chain([flipped, [&whole[..], b"x"].concat()])
    {
        std::fs::write(f.bench.path("bad"), bytes).unwrap();
        says(
            f.grid("store import bad --force"),
            8,
            "failed to import bad: the file is truncated or",
        );
    }
    says(f.grid("store import absent"), 1, "failed to read absent");
    says(f.grid("store export mesh.toml"), 1, "is not an export");
    assert_eq!(f.reader().load().unwrap(), before);
}

fn migration_works_both_ways(f: &Fixture) {
    let back = format!("store migrate {}", f.url.as_deref().unwrap_or("sled"));
    let moved = |line| f.with(&[("GRID_STORE", "../moved")], line);
    f.grid("push --all").exits(0);
    says(f.grid(&back), 2, "is already at");
    for line in [
        "store migrate etcd1:2379/grid",
        "store migrate etcd1,etcd2/grid",
    ] {
        says(f.grid(line), 2, "without a scheme");
    }
    f.with(&[("GRID_STORE", "../other")], "issue accounts/billing")
        .exits(0);
    says(f.grid("store migrate ../other"), 1, "already exists");

    f.grid("store migrate ../moved").exits(0);
    let declaration = f.bench.read("mesh.toml");
    for line in ["push --all", "unassign billing", "store migrate ../third"] {
        says(f.grid(line), 8, "moved and refuses writes");
    }
    assert_eq!(f.bench.read("mesh.toml"), declaration);
    assert!(f.writer().commit(&[Change::Push(9)]).is_err());
    for line in ["status", "history", "store export stale"] {
        says(f.grid(line), 0, "may be outdated");
    }
    for line in ["rotate --all", "push --behind", &back] {
        moved(line).exits(0);
    }
    says(moved("push --all"), 8, "refuses writes");
    f.grid("status --probe --exit-code").exits(0);
    says(f.grid("push --behind"), 0, "push 3");
}
