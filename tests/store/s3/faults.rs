//! Unsuitable servers, throttling, lost responses, outages and lost objects.

use std::sync::atomic::{AtomicUsize, Ordering};

use grid::testing::store::Store as _;

use super::proxy::{self, Proxy, Request};
use super::server::{Minio, minio};
use crate::store::contract::{Fixture, PASSWORD, contents, says};
use crate::store::interrupted::{assert_delivers_the_granted_secret, blocked_push, finish};
use crate::support::requirements::exhaustive;

#[test]
fn a_server_without_conditional_writes_is_refused() {
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let ignoring = |header: &'static str| {
        Proxy::new(&server, move |request| match request.forward() {
            // MinIO may close the connection instead of answering 412.
            response if request.has_header(header) && !response.starts_with(b"HTTP/1.1 200") => {
                proxy::response(200, "")
            }
            response => response,
        })
    };
    let rejecting = |status: u16, code: &'static str| {
        Proxy::new(&server, move |request| {
            if request.has_header("if-match") {
                proxy::error(status, code)
            } else {
                request.forward()
            }
        })
    };
    let undated = Proxy::new(&server, |request| {
        proxy::with_header(&request.forward(), "Last-Modified:", "")
    });
    for (proxy, text) in [
        (ignoring("if-match"), "ignores If-Match"),
        (ignoring("if-none-match"), "ignores If-None-Match"),
        (
            rejecting(501, "NotImplemented"),
            "rejects a write with If-Match",
        ),
        (
            rejecting(412, "PreconditionFailed"),
            "rejects a valid If-Match",
        ),
        (undated, "omits the ETag, Date or Last-Modified"),
    ] {
        says(f.with(&[proxy.variable()], "push --all"), 1, text);
        let objects = std::fs::read_dir(server.path("mesh"));
        assert_eq!(objects.into_iter().flatten().count(), 0, "{text}");
    }
    assert!(!f.bench.path("machines").exists());

    f.grid("issue accounts/billing").exits(0);
    let root = server.get("mesh/@root");
    for (proxy, text) in [
        (ignoring("if-match"), "ignores If-Match"),
        (rejecting(501, "NotImplemented"), "rejects a write with"),
        (rejecting(412, "PreconditionFailed"), "rejects a valid"),
    ] {
        says(f.with(&[proxy.variable()], "push --all"), 1, text);
        f.with(&[proxy.variable()], "store export backup").exits(0);
        assert_eq!(server.get("mesh/@root"), root, "{text}");
    }
}

#[test]
fn if_match_loses_its_quotes_only_for_a_server_that_needs_it() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl");
    let server = Minio::start();
    for (prefix, rejects_quotes) in [("bare", true), ("quoted", false)] {
        let f = Fixture::on_s3(&server, prefix);
        let proxy = Proxy::new(&server, move |request| match request.header("if-match") {
            Some(etag) if etag.starts_with('"') == rejects_quotes => {
                proxy::error(412, "PreconditionFailed")
            }
            _ => request.forward(),
        });
        for line in ["push --all", "rotate accounts/billing", "store check"] {
            f.with(&[proxy.variable()], line).exits(0);
        }
    }
    let unenforced = Proxy::new(&server, |request| match request.header("if-match") {
        Some(etag) if etag.starts_with('"') => proxy::error(412, "PreconditionFailed"),
        Some(_) => proxy::response(200, ""),
        None => request.forward(),
    });
    let seen = Fixture::on_s3(&server, "bare").with(&[unenforced.variable()], "push --all");
    says(seen, 1, "cannot prevent concurrent pushes");
}

#[test]
fn a_setting_that_the_bucket_needs_is_not_blamed_on_conditional_writes() {
    slow!();
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let demanding = |header: &'static str, message: &'static str| {
        Proxy::new(&server, move |request| {
            let body = format!("<Code>InvalidRequest</Code><Message>{message}</Message>");
            if request.line.starts_with("PUT") && !request.has_header(header) {
                proxy::response(400, &body)
            } else {
                request.forward()
            }
        })
    };
    // As AWS does under Object Lock.
    let locked = demanding("x-amz-checksum-sha256", "Content-MD5 is required");
    let encrypted = demanding("x-amz-server-side-encryption", "Use encryption");
    let with_bucket = format!("{}/grid", server.endpoint);
    let expect_diagnoses = || {
        for (variable, text) in [
            (locked.variable(), "set AWS_CHECKSUM_ALGORITHM=sha256"),
            (encrypted.variable(), "request failed (HTTP 400"),
            (("AWS_ENDPOINT_URL", &with_bucket), "remove the bucket"),
        ] {
            let seen = f.with(&[variable], "issue accounts/billing");
            assert!(!seen.all().contains("If-"), "{}", seen.all());
            says(seen, 1, text);
        }
    };
    expect_diagnoses();
    let variables = [locked.variable(), ("AWS_CHECKSUM_ALGORITHM", "sha256")];
    f.with(&variables, "issue accounts/billing").exits(0);
    expect_diagnoses();
}

#[test]
fn throttling_and_lost_responses_are_retried() {
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let [requests, writes, deletes] = [0; 3].map(AtomicUsize::new);
    let proxy = Proxy::new(&server, move |request| {
        let number = requests.fetch_add(1, Ordering::Relaxed);
        match (number % 7, request.line.starts_with("PUT")) {
            (2, _) => match number / 7 % 4 {
                0 => proxy::error(400, "ThrottlingException"),
                1 => proxy::error(400, "KMS.ThrottlingException"),
                2 => proxy::error(400, "RequestLimitExceeded"),
                _ => proxy::error(503, "SlowDown"),
            },
            _ if request.line.ends_with("?delete")
                && deletes.fetch_add(1, Ordering::Relaxed) == 0 =>
            {
                let error = "<Key>k</Key><Code>InternalError</Code><Message>m</Message>";
                let body = format!("<DeleteResult><Error>{error}</Error></DeleteResult>");
                proxy::response(200, &body)
            }
            (5, true) => proxy::error(409, "ConditionalRequestConflict"),
            // Every write is applied by an attempt whose response is lost.
            (_, true) if writes.fetch_add(1, Ordering::Relaxed).is_multiple_of(2) => {
                request.forward();
                Vec::new()
            }
            _ => request.forward(),
        }
    });
    f.with(&[proxy.variable()], "push --all").exits(0);
    assert!(server.root("mesh")["lock"].is_null());
    f.grid("status --probe --exit-code").exits(0);
    f.grid("store check").exits(0);
    assert_eq!(f.reader().journal(9).unwrap().len(), 2);
}

#[test]
fn a_closed_connection_in_place_of_412_is_a_failed_condition() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let proxy = Proxy::new(&server, |request| match request.forward() {
        response if response.starts_with(b"HTTP/1.1 412") => Vec::new(),
        response => response,
    });
    // The probe of a new store fails each condition once.
    for line in ["push --all", "rotate accounts/billing"] {
        f.with(&[proxy.variable()], line).exits(0);
    }
}

#[test]
fn a_failed_read_does_not_skip_the_check_of_a_stores_owner() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    f.bench.file("env/staging.toml", "");
    f.grid("issue accounts/billing").exits(0);
    f.grid("store export backup").exits(0);
    f.grid("--env staging issue accounts/billing").exits(0);
    let epoch = || server.root("mesh/environments/staging")["epoch"].clone();
    let before = epoch();
    let run = |failures: usize, line: &str| {
        let reads = AtomicUsize::new(0);
        let proxy = Proxy::new(&server, move |request| {
            let is_pack = request.line.starts_with("GET") && request.line.contains("packs/");
            if is_pack && reads.fetch_add(1, Ordering::Relaxed) < failures {
                proxy::error(403, "AccessDenied")
            } else {
                request.forward()
            }
        });
        let staging = ("GRID_STORE", "s3://grid/mesh/environments/staging");
        f.with(&[proxy.variable(), staging], line)
    };
    says(run(2, "store import backup --force"), 1, "denied access");
    says(run(1, "store migrate ../elsewhere"), 1, "denied access");
    assert_eq!(epoch(), before);
    f.grid("--env staging store check").exits(0);
    run(2, "store import backup --force --adopt").exits(0);
    assert_ne!(epoch(), before);
}

#[test]
fn an_outage_during_a_push_loses_no_minted_secret() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl");
    let server = Minio::start();
    type Fault = fn(&Request) -> Vec<u8>;
    let faults: [(Fault, &str); 2] = [
        (|_| proxy::error(503, "SlowDown"), "S3 kept throttling"),
        (
            |request| {
                request.forward();
                Vec::new()
            },
            "S3 is unreachable",
        ),
    ];
    for (number, (fault, text)) in faults.into_iter().enumerate() {
        let f = Fixture::on_s3(&server, &format!("mesh{number}"));
        let outage = f.bench.path("go");
        let proxy = Proxy::new(&server, move |request| {
            if outage.exists() {
                fault(request)
            } else {
                request.forward()
            }
        });
        let variables = [
            proxy.variable(),
            ("GRID_S3_TIMEOUT", "5"),
            ("GRID_S3_LEASE", "2"),
        ];
        let push = blocked_push(&f, &variables);
        says(finish(&f, push), 1, text);
        assert_delivers_the_granted_secret(&f);
        f.grid("store check").exits(0);
    }
}

#[test]
fn a_silent_or_stopped_server_is_never_an_empty_store() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let silent = Proxy::new(&server, |_| {
        std::thread::sleep(std::time::Duration::from_secs(60));
        Vec::new()
    });
    let variables = [silent.variable(), ("GRID_S3_TIMEOUT", "2")];
    says(f.with(&variables, "push --all"), 1, "no response within");
    drop(server);
    for line in ["push --all --wait", "status", "store export backup"] {
        says(f.grid(line), 1, "Connection refused");
    }
    f.grid("check").exits(0);
    assert!(!f.bench.path("machines").exists() && !f.bench.path(".grid").exists());
}

#[test]
fn a_lost_or_damaged_object_is_reported_and_an_import_repairs_it() {
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    f.grid("push --all").exits(0);
    let password = f.bench.read(PASSWORD);
    f.writer().commit(&contents(6).1).unwrap();
    f.grid("store export backup").exits(0);
    let flip = |key: &str| {
        let mut bytes = server.get(key).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        server.put(key, &bytes);
    };
    let layer = || format!("mesh/@packs/{}", server.root("mesh")["layers"][0]["id"]);
    let damages: [(&dyn Fn(), &str); 5] = [
        (&|| server.delete("mesh/@root"), "@root is missing"),
        (&|| flip("mesh/@root"), "@root is invalid"),
        (&|| server.delete(&layer()), "is missing or truncated"),
        (
            &|| server.put(&layer(), b"short"),
            "is missing or truncated",
        ),
        (&|| flip(&layer()), "was modified"),
    ];
    for (damage, text) in damages {
        damage();
        let packs = server.packs("mesh");
        for line in ["status", "push --all --take-over", "store compact"] {
            says(f.grid(line), 8, text);
        }
        assert_eq!(server.packs("mesh"), packs);
        f.grid("store import backup --force").exits(0);
    }
    f.grid("status --probe --exit-code").exits(0);
    assert_eq!(f.bench.read(PASSWORD), password);

    let root = server.get("mesh/@root").unwrap();
    server.put("mesh/@root", b"{\"format\":2}\n");
    says(f.grid("status"), 8, "upgrade grid");
    assert!(
        f.grid("store import backup --force")
            .all()
            .contains("upgrade grid")
    );
    server.put("mesh/@root", &root);

    // A store that is gone entirely is recognized by the machines that it deployed.
    server.delete("mesh/@root");
    for pack in server.packs("mesh") {
        server.delete(&pack);
    }
    says(f.grid("push --all"), 8, "has a release from push 1");
}

#[test]
fn a_missing_artifact_pack_fails_only_the_reads_that_need_it() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let (digests, changes) = contents(6);
    let mut writer = f.writer();
    let before = server.packs("mesh");
    writer.commit(&changes).unwrap();
    drop(writer);
    for pack in server.packs("mesh") {
        if !before.contains(&pack) {
            server.delete(&pack);
        }
    }
    f.grid("status").exits(0);
    let error = f.reader().contents(&digests).unwrap_err().to_string();
    assert!(error.contains("is missing or truncated"), "{error}");
    says(f.grid("store check"), 8, "is missing or truncated");
    f.grid("push --all").exits(0);
}
