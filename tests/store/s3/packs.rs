//! Layers, lazy reads, request counts and garbage collection.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use grid::testing::store::{Change, Store as _, Touch, Touched};
use grid::testing::types::Digest;
use grid::testing::types::crypto::generate_age_key;

use super::proxy::{Proxy, Request};
use super::server::{Minio, minio};
use crate::store::contract::{Fixture, PASSWORD, contents, machines, node, says};
use crate::store::etcd::server::Etcd;
use crate::support::requirements::{by_tier, exhaustive};
use crate::support::secret_search::Haystacks;

/// The keys of the packs that the root refers to.
fn referenced(server: &Minio) -> Vec<String> {
    let root = server.root("mesh");
    let layers = root["layers"].as_array().unwrap().iter();
    let layers = layers.map(|layer| layer["id"].to_string());
    let ids = layers.chain(root["packs"].as_object().unwrap().keys().cloned());
    let mut keys: Vec<String> = ids.map(|id| format!("mesh/@packs/{id}")).collect();
    keys.sort();
    keys
}

#[test]
fn status_and_a_small_push_need_few_requests_and_no_artifact() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    f.grid("push --all").exits(0);
    let mut writer = f.writer();
    for batch in 0..10 {
        writer
            .commit(&machines(batch * 100..(batch + 1) * 100))
            .unwrap();
    }
    writer.commit(&contents(8).1).unwrap();
    drop(writer);
    let artifacts = server.root("mesh")["packs"].clone();
    let artifact = artifacts.as_object().unwrap().keys().next().unwrap();

    let proxy = Proxy::new(&server, Request::forward);
    f.bench.file("notice.txt", "changed");
    f.with(&[proxy.variable()], "status").exits(0);
    let status = proxy.take_requests();
    assert!(status.len() <= 10, "{status:#?}");
    assert!(status.iter().all(|line| line.starts_with("GET")));
    f.with(&[proxy.variable()], "push cygnus");
    let push = proxy.take_requests();
    assert_eq!(f.reader().load().unwrap().push, 2);
    // Writes of the root also confirm the lock, so their number depends on the time.
    let others = push.iter().filter(|line| *line != "PUT /grid/mesh/%40root");
    assert!(others.count() <= 8, "{push:#?}");
    assert!(
        !status
            .iter()
            .chain(&push)
            .any(|line| line.contains(artifact.as_str()))
    );
}

#[test]
fn the_deployed_record_costs_the_same_requests_in_a_larger_mesh() {
    require!(minio(), "curl");
    let server = Minio::start();
    let requests = |machines: usize| {
        let f = Fixture::on_s3(&server, &format!("mesh{machines}"));
        let mut text = format!("[mesh]\nname = 'shop'\nstore = 's3://grid/mesh{machines}'\n");
        for n in 0..machines {
            text += &format!(
                "[nodes.m{n}]\ncourier = 'local'\nroot = 'm{n}'\n[services.app{n}]\nnode = 'm{n}'\n\
                 files = [{{ path = 'port', content = '{n}' }}]\nenv.NUMBER = '{n}'\napply = ['true']\n"
            );
        }
        f.bench.file("mesh.toml", &text);
        f.grid("push --all").exits(0);
        // Only the record has the services now.
        f.bench
            .file("mesh.toml", &text.replace("services.app", "services.new"));
        let proxy = Proxy::new(&server, Request::forward);
        f.with(&[proxy.variable()], "run app1 -- printenv NUMBER")
            .exits(0)
            .prints("1");
        let run = proxy.take_requests();
        f.with(&[proxy.variable()], "restart app1 --dry-run")
            .exits(0);
        [run, proxy.take_requests()]
    };
    let (small, large) = (requests(2), requests(by_tier(20, 20, 1000)));
    // Only the layers add to them. A store has at most three, and a restart reads it twice.
    for (small, large) in small.iter().zip(&large) {
        assert!(large.len() <= small.len() + 6, "{small:#?} {large:#?}");
    }
}

#[test]
fn random_commits_read_back_through_layers_and_repacking() {
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    f.grid("issue accounts/billing").exits(0);
    let mut writer = f.writer();
    let mut entry = writer.journal(1).unwrap().remove(0).entry;
    let failed = Touched {
        why: Some("x".repeat(200)),
        ..Touched::new(Touch::Refused)
    };
    entry.machines = (0..100).map(|n| (node(n), failed.clone())).collect();
    let mut random = fastrand::Rng::with_seed(48);
    let (mut live, mut deleted) = (BTreeMap::new(), BTreeSet::new());
    let rounds: u64 = by_tier(10, 10, 200);
    for round in 0..rounds {
        let mut changes = vec![Change::Journal(entry.clone())];
        let first = random.u64(0..200);
        changes.extend(machines(first..first + 30));
        changes.extend((0..30).map(|_| Change::ForgetMachine(node(random.u64(0..230)))));
        for number in 0..random.u64(0..if round % 3 == 0 { 60 } else { 4 }) {
            let bytes = (round * 100 + number).to_be_bytes().repeat(8000);
            let digest = Digest::of(&bytes);
            live.insert(digest, bytes.clone());
            changes.push(Change::Content(digest, Arc::new(bytes.into())));
        }
        if round % 5 == 4 {
            let count = live.len() * 2 / 3;
            for _ in 0..count {
                deleted.insert(live.pop_first().unwrap().0);
            }
            changes.push(Change::KeepContents(live.keys().copied().collect()));
        }
        writer.commit(&changes).unwrap();
    }
    assert!(server.root("mesh")["layers"].as_array().unwrap().len() <= 3);
    let expected = writer.load().unwrap();
    let all: BTreeSet<Digest> = live.keys().chain(&deleted).copied().collect();
    let verify = || {
        let mut reader = f.reader();
        assert_eq!(reader.load().unwrap(), expected);
        assert!(reader.check_journal().unwrap().is_none());
        assert_eq!(reader.journal(1000).unwrap().len() as u64, rounds + 1);
        let found = reader.contents(&all).unwrap();
        let found = found
            .iter()
            .map(|(digest, bytes)| (digest, bytes.as_slice()));
        assert!(
            found.eq(live
                .iter()
                .map(|(digest, bytes)| (digest, bytes.as_slice())))
        );
    };
    verify();
    let sizes = writer.compact().unwrap();
    verify();
    let checked: serde_json::Value =
        serde_json::from_slice(f.grid("store check --json").exits(0).raw()).unwrap();
    let live_bytes = checked["contents"]["bytes"].as_u64().unwrap();
    assert!(sizes.before > 2 * live_bytes, "{sizes:?} {live_bytes}");
    assert!(sizes.after < live_bytes * 5 / 4, "{sizes:?} {live_bytes}");
    assert_eq!(server.packs("mesh"), referenced(&server));
}

#[test]
fn unreferenced_packs_are_deleted_after_the_retention_even_beyond_one_listing() {
    slow!();
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let nested = Fixture::on_s3(&server, "mesh/environments/staging");
    nested.grid("issue accounts/billing").exits(0);
    f.writer().commit(&contents(6).1).unwrap();
    // Uploads of interrupted commits. Copying MinIO's file is faster than uploading each.
    server.put("mesh/@packs/0", b"orphan");
    for number in 1..1100 {
        let copy = server.path(&format!("mesh/@packs/{number}"));
        std::fs::create_dir(&copy).unwrap();
        std::fs::copy(server.path("mesh/@packs/0/xl.meta"), copy.join("xl.meta")).unwrap();
    }
    let before = server.packs("mesh");
    f.grid("push --all").exits(0);
    assert!(
        !server.root("mesh")["retired"]
            .as_object()
            .unwrap()
            .is_empty()
    );
    assert_eq!(server.packs("mesh"), before);

    f.with(&[("GRID_S3_RETENTION", "0")], "push --behind")
        .exits(0);
    assert_eq!(server.packs("mesh"), referenced(&server));
    assert!(
        server.root("mesh")["retired"]
            .as_object()
            .unwrap()
            .is_empty()
    );
    f.grid("store check").exits(0);
    nested.grid("store check").exits(0);
}

#[test]
fn a_reader_follows_rows_that_a_compaction_moves() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl");
    let server = Minio::start();
    for target in ["layers", "packs"] {
        let f = Fixture::on_s3(&server, target);
        let (mut digests, changes) = contents(8);
        digests.pop_first();
        let mut writer = f.writer();
        writer.commit(&changes).unwrap();
        writer.commit(&[Change::KeepContents(digests)]).unwrap();
        let root = server.root(target);
        let pack = match target {
            "layers" => root["layers"][0]["id"].to_string(),
            _ => root["packs"]
                .as_object()
                .unwrap()
                .keys()
                .next()
                .unwrap()
                .clone(),
        };
        let (writer, was_missing) = (
            std::sync::Mutex::new(writer),
            Arc::new(AtomicBool::new(false)),
        );
        let observed = Arc::clone(&was_missing);
        let proxy = Proxy::new(&server, move |request| {
            if request.line.ends_with(&pack) {
                writer.lock().unwrap().compact().unwrap();
            }
            let response = request.forward();
            observed.fetch_or(response.starts_with(b"HTTP/1.1 404"), Ordering::Relaxed);
            response
        });
        says(f.with(&[proxy.variable()], "store check"), 0, "is intact");
        assert!(was_missing.load(Ordering::Relaxed));
    }
}

#[test]
fn a_store_migrates_among_all_three_backends() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl", "etcd", "etcdctl");
    let (server, etcd) = (Minio::start(), Etcd::start());
    let f = Fixture::on_s3(&server, "mesh");
    f.grid("push --all").exits(0);
    let password = f.bench.read(PASSWORD);
    let (digests, changes) = contents(6);
    f.writer().commit(&changes).unwrap();
    let (s3, etcd) = ("s3://grid/mesh", etcd.url());
    // Each of the six directions once.
    let route = [
        s3,
        etcd.as_str(),
        "../local",
        s3,
        "../local",
        etcd.as_str(),
        s3,
    ];
    for step in route.windows(2) {
        let at = |store: &str, line: &str| f.with(&[("GRID_STORE", store)], line);
        at(step[0], &format!("store migrate {}", step[1])).exits(0);
        says(at(step[0], "push --all"), 8, "refuses writes");
        at(step[1], "status --exit-code").exits(0);
    }
    assert_eq!(f.reader().contents(&digests).unwrap().len(), 6);
    f.grid("push --all").exits(0);
    assert_eq!(f.bench.read(PASSWORD), password);

    let mut objects = Haystacks::default();
    objects.add("root", server.get("mesh/@root").unwrap());
    let layers = server.root("mesh")["layers"].clone();
    for layer in layers.as_array().unwrap() {
        let key = format!("mesh/@packs/{}", layer["id"]);
        objects.add(&key, server.get(&key).unwrap());
    }
    assert!(!objects.with(&["provision/accounts/billing"]).is_empty());
    assert!(objects.with(&[&password]).is_empty());
}

/// Returns the text that was added.
fn declare_recipient(f: &Fixture) -> String {
    let declared = format!(
        "[mesh]\nrecipients = [{{ name = \"otto\", key = \"{}\" }}]\n",
        generate_age_key().to_public()
    );
    f.bench.edit("[mesh]\n", &declared);
    declared
}

#[test]
fn removing_a_recipient_deletes_the_old_packs_at_once() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let declared = declare_recipient(&f);
    f.grid("push --all").exits(0);
    let old = server.packs("mesh");
    f.bench.edit(&declared, "[mesh]\n");
    says(f.grid("push --behind"), 0, "otto can no longer decrypt");
    assert!(server.packs("mesh").iter().all(|pack| !old.contains(pack)));
}

#[test]
fn a_failure_to_delete_a_removed_recipients_packs_is_reported() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let declared = declare_recipient(&f);
    f.grid("issue accounts/billing").exits(0);
    f.bench.edit(&declared, "[mesh]\n");
    let proxy = Proxy::new(&server, |request| {
        if request.line.ends_with("delete") {
            super::proxy::error(403, "AccessDenied")
        } else {
            request.forward()
        }
    });
    says(
        f.with(&[proxy.variable()], "push --behind"),
        0,
        "still decrypts the old packs",
    );
    says(
        f.with(&[proxy.variable()], "store compact"),
        1,
        "s3:DeleteObject",
    );
    f.grid("store compact").exits(0);
    assert_eq!(server.packs("mesh"), referenced(&server));
}
