//! Buckets that are slow, stall, or answer in unusual ways.

use std::process::Stdio;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use super::buckets::{LARGE, OBJECT, in_bucket, intercept, is_completion, is_part};
use super::locations::{Backups, Location};
use super::mesh::lose;
use super::{assert_data, with_data};
use crate::store::s3::proxy::{self, Request};
use crate::store::s3::server::minio;
use crate::support::delivery::sshd::Sshd;
use crate::support::one_service;

const LONG: Duration = Duration::from_secs(300);

fn set_timeout(bench: &mut Backups, seconds: u32) {
    bench
        .variables
        .insert("GRID_S3_TIMEOUT".into(), seconds.to_string());
}

/// Answers no part. Reports each one that has arrived.
fn stall(bench: &mut Backups) -> mpsc::Receiver<()> {
    // More than the queue holds.
    bench.file(LARGE, &"x".repeat(90 << 20));
    let (sender, parts) = mpsc::channel();
    intercept(bench, move |request| {
        if is_part(request) {
            let _ = sender.send(());
            std::thread::sleep(LONG);
        }
        request.forward()
    });
    parts
}

#[test]
fn a_stall_restarts_a_stopped_service() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    stall(&mut bench);
    set_timeout(&mut bench, 2);
    let seen = bench.back_up(&["--stop", "--yes"]);
    seen.exits(1).prints("no progress for 12 s");
    assert!(!bench.path("m/paused/app").exists());
}

#[test]
fn a_signal_restarts_a_stopped_service_while_the_bucket_stalls() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    let parts = stall(&mut bench);
    let arguments = ["backup", "app", OBJECT, "--stop", "--yes"];
    let mut command = bench.command(&arguments);
    let controller = command.stderr(Stdio::piped()).spawn().unwrap();
    for _ in 0..3 {
        parts.recv_timeout(LONG).unwrap();
    }
    // Lets the queue fill.
    std::thread::sleep(Duration::from_secs(2));
    assert!(bench.path("m/paused/app").exists());
    kill_process(Pid::from_child(&controller), Signal::TERM).unwrap();
    let seen = bench.seen(controller.wait_with_output().unwrap(), &arguments);
    assert_ne!(seen.code(), 0);
    seen.prints("interrupted");
    assert!(!bench.path("m/paused/app").exists() && !bench.has(OBJECT));
}

#[test]
fn a_dump_keeps_its_session_while_parts_are_slow() {
    require!(minio(), "curl", "root", "sshd");
    let sshd = Sshd::with_config("ClientAliveInterval 5\nClientAliveCountMax 3");
    let mut bench = Location::Bucket.of(one_service("persist = ['media/']"));
    let machine = format!(
        "address = '127.0.0.2'\nport = {}\nuser = 'root'\nidentity = {:?}\nroot = {:?}",
        sshd.port,
        sshd.home().join(".ssh/id_ed25519"),
        bench.path("m")
    );
    bench.edit("courier = \"local\"\nroot = \"m\"", &machine);
    let host_key = std::fs::read_to_string(sshd.dir.path().join("host_key.pub")).unwrap();
    bench.file(
        "known_hosts",
        &format!("[127.0.0.2]:{} {host_key}", sshd.port),
    );
    bench.grid(&["push", "--all"]).exits(0);
    // The numbers compress less than the zeros, of which one read yields more than the queue holds.
    let numbers: String = (0..8_000_000_u64)
        .map(|n| format!("{:x}\n", n.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 36))
        .collect();
    bench.file(LARGE, &("\0".repeat(70 << 20) + &numbers));
    let first_parts = AtomicUsize::new(0);
    intercept(&mut bench, move |request| {
        if is_part(request) && first_parts.fetch_add(1, Ordering::SeqCst) < 3 {
            std::thread::sleep(Duration::from_secs(28));
        }
        request.forward()
    });
    bench.grid(&["backup", "app", OBJECT]).exits(0);
    assert!(!sshd.log().contains("Timeout"), "{}", sshd.log());
}

#[test]
fn a_slow_part_and_a_slow_completion_keep_their_retries() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    bench.file(LARGE, &"x".repeat(1 << 20));
    set_timeout(&mut bench, 6);
    let (parts, completions) = (AtomicUsize::new(0), AtomicUsize::new(0));
    intercept(&mut bench, move |request| {
        let (count, failure) = if is_part(request) {
            (&parts, proxy::error(503, "ServiceUnavailable"))
        } else if is_completion(request) {
            let message = "This multipart completion is already in progress";
            let body =
                format!("<Error><Code>InternalError</Code><Message>{message}</Message></Error>");
            (&completions, proxy::response(500, &body))
        } else {
            return request.forward();
        };
        match count.fetch_add(1, Ordering::SeqCst) {
            0 => std::thread::sleep(Duration::from_secs(7)),
            1..=3 => {}
            _ => return request.forward(),
        }
        failure
    });
    bench.grid(&["backup", "app", OBJECT, "--verify"]).exits(0);
}

#[test]
fn a_completion_may_outlast_the_timeout() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    set_timeout(&mut bench, 6);
    let proxy = intercept(&mut bench, |request| {
        if is_completion(request) {
            std::thread::sleep(Duration::from_secs(7));
        }
        request.forward()
    });
    bench.grid(&["backup", "app", OBJECT]).exits(0);
    let mut requests = proxy.take_requests();
    requests.retain(|line| line.starts_with("POST") && line.contains("uploadId="));
    assert_eq!(requests.len(), 1);
}

#[test]
fn a_range_that_covers_the_object_may_be_answered_with_200() {
    require!(minio(), "curl");
    let mut bench = in_bucket();
    let has_rewritten = Arc::new(AtomicBool::new(false));
    let seen = Arc::clone(&has_rewritten);
    intercept(&mut bench, move |request| {
        let response = request.forward();
        if !response.starts_with(b"HTTP/1.1 206") || response.len() > 64 << 10 {
            return response;
        }
        seen.store(true, Ordering::SeqCst);
        let whole = proxy::with_header(&response, "HTTP/", "HTTP/1.1 200 OK\r\n");
        proxy::with_header(&whole, "Content-Range", "")
    });
    bench.back_up(&["--verify"]).exits(0);
    lose(&bench, &["m", ".grid"]);
    bench.recover().exits(0);
    assert_data(&bench, "m", "first");
    assert!(has_rewritten.load(Ordering::SeqCst));
}

#[test]
fn verify_downloads_an_archive_once_and_a_restore_twice() {
    require!(minio(), "curl");
    let mut bench = Location::Bucket.of(with_data(""));
    bench.edit("'media/'", "'a/', 'b/', 'c/', 'media/'");
    bench.grid(&["push", "--all"]).exits(0);
    bench.file(LARGE, &"x".repeat(9 << 20));
    let downloaded = Arc::new(Mutex::new(0));
    let total = Arc::clone(&downloaded);
    intercept(&mut bench, move |request: &Request| {
        let response = request.forward();
        *total.lock().unwrap() += response.len();
        response
    });
    let take_mib = || std::mem::take(&mut *downloaded.lock().unwrap()) >> 20;
    bench.grid(&["backup", "app", OBJECT, "--verify"]).exits(0);
    assert_eq!(take_mib(), 9);
    bench.grid(&["restore", "app", OBJECT, "--yes"]).exits(0);
    assert!(take_mib() <= 18);
}
