//! Backups in a bucket, and its faults. `retention` has the rules that a bucket shares with a directory.

use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use super::locations::{Backups, Location};
use super::mesh::lose;
use super::{assert_data, json, with_data, wrap, write};
use crate::store::s3::proxy::{self, Proxy, Request};
use crate::store::s3::server::minio;

pub(super) const OBJECT: &str = "s3://grid/one/app.age";
pub(super) const LARGE: &str = "m/current/services/app/media/large";

pub(super) fn in_bucket() -> Backups {
    Location::Bucket.of(with_data(""))
}

/// Sends all further requests of grid to `respond`.
pub(super) fn intercept(
    bench: &mut Backups,
    respond: impl Fn(&Request) -> Vec<u8> + Send + Sync + 'static,
) -> Proxy {
    let proxy = Proxy::new(bench.server(), respond);
    let (name, endpoint) = proxy.variable();
    bench.variables.insert(name.into(), endpoint.into());
    proxy
}

pub(super) fn is_part(request: &Request) -> bool {
    request.line.contains("partNumber=")
}

pub(super) fn is_completion(request: &Request) -> bool {
    request.line.starts_with("POST") && request.line.contains("uploadId=")
}

/// Logs the calls of `tar`, which dumps the files, to the file `dumps`.
fn log_dumps(bench: &mut Backups) {
    let log = bench.path("dumps");
    let script = format!("echo \"$*\" >>{}; exec $real \"$@\"", log.display());
    wrap(bench, "tar", &script);
}

fn use_key_for(bench: &mut Backups, actions: &str) {
    let response = bench.server().assume_role(actions);
    for (variable, element) in [
        ("AWS_ACCESS_KEY_ID", "<AccessKeyId>"),
        ("AWS_SECRET_ACCESS_KEY", "<SecretAccessKey>"),
        ("AWS_SESSION_TOKEN", "<SessionToken>"),
    ] {
        let (_, rest) = response.split_once(element).unwrap();
        let value = rest.split_once('<').unwrap().0;
        bench.variables.insert(variable.into(), value.into());
    }
}

#[test]
fn no_url_becomes_a_local_path() {
    let bench = with_data("");
    let before = bench.mesh.read_dir().unwrap().count();
    for url in [
        "gs://b/x",
        "https://me:hunter2@b/x",
        "rest:https://me:hunter2@b/x",
        "s3:/x",
        "S3:x",
        "s3://me:hunter2@b/x",
    ] {
        for command in [
            "backup --all",
            "backup app",
            "restore --all",
            "restore app",
            "store import",
        ] {
            let arguments: Vec<_> = command.split(' ').chain([url]).collect();
            let seen = bench.grid(&arguments).exits(2).prints("URL");
            assert!(!seen.stderr().contains("hunter2"));
        }
    }
    for url in ["s3://b/x", "file:///x", "s3:x"] {
        bench
            .grid(&["store", "export", url])
            .exits(2)
            .prints("local file");
    }
    for url in ["s3://b", "s3://b/x/"] {
        bench
            .grid(&["backup", "app", url])
            .exits(2)
            .prints("add a file name");
    }
    assert_eq!(bench.mesh.read_dir().unwrap().count(), before);

    for (path, is_warned) in [
        ("me@host:backups", true),
        ("./s3://b/x", false),
        ("at-03:00", false),
    ] {
        let output = bench.grid(&["backup", "--all", path]).exits(0).all();
        assert_eq!(
            output.contains("not on another host"),
            is_warned,
            "{output}"
        );
        assert!(bench.path(path).is_dir());
    }
    lose(&bench, &["m"]);
    bench
        .grid(&["restore", "--all", "./s3:/b/x", "--yes"])
        .exits(0);
    assert_data(&bench, "m", "first");
}

#[test]
fn an_object_is_written_replaced_and_restored_like_a_file() {
    require!(minio(), "curl");
    let bench = in_bucket();
    let saved = bench.grid(&["backup", "app", OBJECT, "--verify", "--json"]);
    let saved = json("backup", saved.exits(0));
    assert_eq!(saved["archives"][0]["file"], OBJECT);
    assert_eq!(saved["archives"][0]["verified"], true);
    write(&bench, "m", "second");
    bench
        .grid(&["backup", "app", OBJECT])
        .exits(2)
        .prints("may be the only copy");
    bench
        .grid(&["backup", "app", "s3://grid/one", "--yes"])
        .exits(1)
        .prints("is a directory");
    bench.grid(&["restore", "app", OBJECT, "--yes"]).exits(0);
    assert_data(&bench, "m", "first");

    let first = bench.get(OBJECT);
    bench.grid(&["backup", "app", OBJECT, "--yes"]).exits(0);
    assert_ne!(bench.get(OBJECT), first);
    bench.put(OBJECT, &first[..first.len() - 1]);
    for (url, cause) in [(OBJECT, "truncated"), ("s3://grid/none", "is missing")] {
        bench
            .grid(&["restore", "app", url, "--yes"])
            .exits(1)
            .prints(cause);
    }
    assert!(!bench.path("s3:").exists());
}

#[test]
fn a_backup_restores_after_a_copy_to_a_directory_and_back() {
    require!(minio(), "curl");
    let bench = in_bucket();
    let saved = bench.save(0);
    assert_eq!(
        bench.names_in(&saved),
        ["app.age", "index.json", "store.grid"]
    );
    let copy = saved.replace("s3://grid/safe", "copies");
    bench.copy_backup(&saved, &copy);
    lose(&bench, &["m", ".grid"]);
    bench
        .grid(&["restore", "--all", "copies", "--yes"])
        .exits(0);
    assert_data(&bench, "m", "first");

    bench.copy_backup(&copy, &copy.replace("copies", "s3://grid"));
    lose(&bench, &["m", ".grid"]);
    let export = format!("{saved}/store.grid");
    bench.grid(&["store", "import", &export]).exits(0);
    bench
        .grid(&["restore", "--all", "s3://grid/", "--yes"])
        .exits(0);
    assert_data(&bench, "m", "first");
}

#[test]
fn keep_deletes_only_below_the_names_of_direct_children_and_the_index_last() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    let old = bench.save(0);
    let others = [
        format!("{old}-kept"),
        old.replace("safe", "safe/nested"),
        old.replace("safe", "safer"),
    ];
    for other in &others {
        bench.copy_backup(&old, other);
    }
    bench.put(&format!("{old}/notes/a%5B1%5D"), b"text");
    let proxy = intercept(&mut bench, Request::forward);
    bench
        .variables
        .insert("AWS_DISABLE_BULK_DELETE".into(), "true".into());
    bench
        .back_up(&["--keep", "1"])
        .exits(0)
        .prints(&format!("removed {old}\n"));
    assert!(!bench.has(&old));
    assert!(others.iter().all(|other| bench.names_in(other).len() == 3));
    let mut requests = proxy.take_requests();
    requests.retain(|line| line.starts_with("DELETE"));
    assert_eq!(requests.len(), 4, "{requests:?}");
    assert!(requests[3].ends_with("/index.json"), "{requests:?}");
}

#[test]
fn foreign_objects_block_neither_a_backup_nor_a_recovery() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    bench.put("s3://grid/safe/Icon%0D", b"text");
    bench.put("s3://grid/safe/shop-site/index.json", b"{}");
    intercept(&mut bench, |request| {
        if request.line.contains("shop-site") {
            proxy::error(403, "AccessDenied")
        } else {
            request.forward()
        }
    });
    bench.back_up(&["--keep", "1"]).exits(0);
    assert_eq!(bench.count(), 3);
    lose(&bench, &["m"]);
    bench.recover().exits(0);
    assert_data(&bench, "m", "first");
}

#[test]
fn a_deleted_backup_in_a_bucket_with_versions_is_not_damage() {
    require!(minio(), "curl");
    let bench = in_bucket();
    bench.server().enable_versioning();
    bench.save(0);
    write(&bench, "m", "second");
    let newer = bench.save(0);
    for name in bench.names_in(&newer) {
        bench.delete(&format!("{newer}/{name}"));
    }
    lose(&bench, &["m"]);
    bench.recover().exits(0);
    assert_data(&bench, "m", "first");
    bench
        .back_up(&["--keep", "1"])
        .exits(0)
        .prints("the bucket keeps the versions of the removed backups");
}

#[test]
fn a_backup_that_a_recovery_could_not_use_fails() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    bench.put(OBJECT, b"text");
    bench
        .grid(&["backup", "--all", OBJECT])
        .exits(1)
        .prints(&format!("hides the objects below {OBJECT}"));

    intercept(&mut bench, |request| {
        let result =
            "<CompleteMultipartUploadResult><ETag>x</ETag></CompleteMultipartUploadResult>";
        if is_completion(request) && request.line.contains("app.age") {
            proxy::response(200, result)
        } else {
            request.forward()
        }
    });
    bench
        .back_up(&[])
        .exits(1)
        .prints("app.age has disappeared");
    bench.grid(&["status"]).prints("last backup: app none");
}

#[test]
fn a_backup_that_is_killed_during_its_upload_is_passed_over() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    let complete = bench.save(0);
    let status = |bench: &Backups| json("status", bench.grid(&["status", "--json"]));
    let recorded = status(&bench)["last_backups"].clone();
    write(&bench, "m", "second");
    let (sender, parts) = mpsc::channel();
    let proxy = Proxy::new(bench.server(), move |request| {
        if is_part(request) {
            let _ = sender.send(());
            return Vec::new();
        }
        request.forward()
    });
    let mut command = bench.command(&["backup", "--all", bench.parent, "--keep", "1"]);
    let command = command.envs([proxy.variable()]).stderr(Stdio::null());
    let mut controller = command.spawn().unwrap();
    parts.recv_timeout(Duration::from_secs(120)).unwrap();
    controller.kill().unwrap();
    controller.wait().unwrap();
    assert_eq!(bench.count(), 2);

    // A backup that ends without one of its parts has the same mark.
    bench.edit(
        "[nodes.n]",
        "[services.b]\nnode = 'n'\npersist = ['x/']\napply = ['true']\n[nodes.n]",
    );
    bench.grid(&["push", "--all"]).exits(0);
    let script = r#"case $GRID_RELEASE:$1 in */n/current:-c*) exit 2 ;; esac; exec "$real" "$@""#;
    wrap(&mut bench, "tar", script);
    bench
        .back_up(&["--keep", "1"])
        .exits(4)
        .prints("backed up media/");
    wrap(&mut bench, "tar", r#"exec "$real" "$@""#);
    assert_eq!(status(&bench)["last_backups"]["app"], recorded["app"]);
    assert!(bench.has(&complete));

    lose(&bench, &["m"]);
    let output = bench.recover().exits(0).all();
    assert_eq!(
        output.matches("is newer, but incomplete").count(),
        2,
        "{output}"
    );
    assert_data(&bench, "m", "first");
    bench.back_up(&["--keep", "1"]).exits(0);
    assert_eq!(bench.count(), 1);
}

#[test]
fn an_archive_of_several_parts_survives_the_loss_of_each_response() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    let large: String = (0..11 * 1024)
        .map(|line| format!("{line:01023}\n"))
        .collect();
    bench.file(LARGE, &large);
    let seen = Mutex::new(std::collections::BTreeSet::new());
    let proxy = intercept(&mut bench, move |request| {
        let response = request.forward();
        let identity = format!("{} {:?}", request.line, request.header("range"));
        if seen.lock().unwrap().insert(identity) {
            Vec::new()
        } else if is_completion(request) {
            // Other servers repeat their first answer.
            proxy::error(404, "NoSuchUpload")
        } else {
            response
        }
    });
    bench.back_up(&[]).exits(0);
    let requests = proxy.take_requests();
    let second = requests.iter().filter(|line| line.contains("partNumber=2"));
    assert_eq!(second.count(), 2, "{requests:?}");
    lose(&bench, &["m", ".grid"]);
    bench.recover().exits(0);
    assert!(bench.read(LARGE) == large);
    assert_data(&bench, "m", "first");
}

#[test]
fn a_completion_counts_only_if_the_object_is_the_new_one() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    let backup = ["backup", "app", OBJECT, "--yes"];
    bench.grid(&backup).exits(0);
    let first = bench.get(OBJECT);
    for (status, code) in [(404, "NoSuchUpload"), (200, "InvalidPart")] {
        intercept(&mut bench, move |request| {
            if is_completion(request) {
                proxy::error(status, code)
            } else {
                request.forward()
            }
        });
        bench.grid(&backup).exits(1).prints(code);
        assert_eq!(bench.get(OBJECT), first);
    }
    let has_failed = AtomicBool::new(false);
    intercept(&mut bench, move |request| {
        if is_completion(request) && !has_failed.swap(true, Ordering::SeqCst) {
            proxy::error(200, "InternalError")
        } else {
            request.forward()
        }
    });
    bench.grid(&backup).exits(0);
    assert_ne!(bench.get(OBJECT), first);
}

#[test]
fn a_failed_part_ends_the_backup_and_aborts_its_upload() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    // The failure arrives during the dump, once the first part is full.
    bench.file(LARGE, &"x".repeat(42 << 20));
    let proxy = intercept(&mut bench, |request| {
        if is_part(request) {
            proxy::error(403, "QuotaExceeded")
        } else {
            request.forward()
        }
    });
    let seen = bench.back_up(&["--stop", "--yes"]).exits(1);
    let output = seen
        .prints("failed to write s3://grid/safe/")
        .prints("QuotaExceeded")
        .all();
    assert!(!output.contains("left out"), "{output}");
    let requests = proxy.take_requests();
    let count = |start: &str| {
        requests
            .iter()
            .filter(|line| line.starts_with(start))
            .count()
    };
    assert_eq!((count("POST"), count("DELETE")), (1, 1), "{requests:?}");
    assert!(!bench.path("m/paused/app").exists());
    bench
        .grid(&["status", "--exit-code"])
        .exits(0)
        .prints("last backup: app none");
}

#[test]
fn a_key_that_cannot_write_fails_before_any_dump() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    log_dumps(&mut bench);
    let assert_fails = |bench: &Backups, bucket: &str, cause: &str| {
        let url = format!("s3://{bucket}/x");
        for subject in ["--all", "app"] {
            let seen = bench.grid(&["backup", subject, &url, "--stop", "--yes"]);
            let output = seen.exits(1).prints(&url).prints(cause).all();
            assert!(
                !output.contains("paus") && !bench.path("dumps").exists(),
                "{output}"
            );
        }
    };
    assert_fails(&bench, "absent", "create the bucket");
    bench
        .variables
        .insert("AWS_SECRET_ACCESS_KEY".into(), "wrong".into());
    assert_fails(&bench, "grid", "check $AWS_ACCESS_KEY_ID");
    use_key_for(&mut bench, r#"["s3:GetObject","s3:ListBucket"]"#);
    assert_fails(&bench, "grid", "a backup also needs s3:PutObject");
    bench.grid(&["status"]).prints("last backup: app none");
}

#[test]
fn a_key_that_may_not_delete_fails_only_keep() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    use_key_for(
        &mut bench,
        r#"["s3:GetObject","s3:ListBucket","s3:PutObject"]"#,
    );
    intercept(&mut bench, |request| {
        if request.has_header("if-match") || request.has_header("if-none-match") {
            proxy::error(501, "NotImplemented")
        } else {
            request.forward()
        }
    });
    let old = bench.save(0);
    write(&bench, "m", "second");
    let saved = json("backup", bench.back_up(&["--keep", "1", "--json"]).exits(4));
    let problem = saved["problems"][0].as_str().unwrap();
    assert!(
        problem.starts_with(&format!("failed to remove {old}")),
        "{problem}"
    );
    assert!(saved["removed"].is_null() && bench.names_in(&old).len() == 3);
    let status = json("status", bench.grid(&["status", "--json"]));
    assert_eq!(status["last_backups"]["app"], saved["archives"][0]["time"]);
    lose(&bench, &["m"]);
    bench.recover().exits(0);
    assert_data(&bench, "m", "second");
}

#[test]
fn a_failed_read_is_not_reported_as_damage() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    bench.file(LARGE, &"x".repeat(200_000));
    bench.save(0);
    let refuses = Arc::new(Mutex::new("index.json"));
    let name = Arc::clone(&refuses);
    intercept(&mut bench, move |request| {
        let is_later_range = request
            .header("range")
            .is_some_and(|range| !range.starts_with("bytes=0-"));
        let name = *name.lock().unwrap();
        if request.line.ends_with(name) && (name == "index.json" || is_later_range) {
            proxy::error(403, "AccessDenied")
        } else {
            request.forward()
        }
    });
    for name in ["index.json", "app.age"] {
        *refuses.lock().unwrap() = name;
        let output = bench.recover().exits(1).prints("S3 denied access").all();
        assert!(
            !output.contains("damaged") && !output.contains("corrupt"),
            "{output}"
        );
    }
    bench
        .back_up(&["--verify"])
        .exits(4)
        .prints("failed to verify s3://");
}

#[test]
fn an_object_that_is_replaced_during_the_read_is_not_restored() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    bench.file(LARGE, &"x".repeat(200_000));
    bench.grid(&["backup", "app", OBJECT]).exits(0);
    intercept(&mut bench, |request| match request.header("range") {
        Some(range) if range.starts_with("bytes=0-") => request.forward(),
        _ => proxy::with_header(&request.forward(), "ETag", "ETag: \"other\"\r\n"),
    });
    bench
        .grid(&["restore", "app", OBJECT, "--yes"])
        .exits(1)
        .prints("replaced or deleted during the read");
}

#[test]
fn a_backup_whose_name_another_one_has_taken_writes_no_archive() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    let other = bench.get(&format!("{}/index.json", bench.save(0)));
    let (other, end) = (String::from_utf8(other.clone()).unwrap(), other.len() - 1);
    let proxy = intercept(&mut bench, move |request| {
        if !request.line.starts_with("GET") || !request.line.ends_with("index.json") {
            return request.forward();
        }
        let range = format!(
            "ETag: \"x\"\r\nContent-Range: bytes 0-{end}/{}\r\n",
            end + 1
        );
        proxy::with_header(&proxy::response(206, &other), "ETag", &range)
    });
    bench
        .back_up(&[])
        .exits(1)
        .prints("another backup is writing to s3://");
    assert!(
        !proxy
            .take_requests()
            .iter()
            .any(|line| line.starts_with("POST"))
    );
}
