//! Leases, their expiry by the server's clock, and `grid unlock`.

use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use super::proxy::{self, Proxy};
use super::server::{Minio, minio};
use crate::store::contract::{Fixture, says};
use crate::store::interrupted::{
    assert_delivers_the_granted_secret, assert_resumes, blocked_push, finish, wait_until,
};
use crate::support::requirements::exhaustive;

#[test]
fn a_lease_is_renewed_and_a_paused_holder_cannot_commit() {
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let push = blocked_push(&f, &[("GRID_S3_LEASE", "4")]);
    says(f.grid("push --all --wait=6s"), 7, "holds the mesh lock");
    kill_process(Pid::from_child(&push), Signal::STOP).unwrap();
    wait_until(|| f.grid("store compact").code() == 0);
    let root = server.get("mesh/@root");
    kill_process(Pid::from_child(&push), Signal::CONT).unwrap();
    says(finish(&f, push), 7, "its lease expired");
    assert!(server.get("mesh/@root") == root);
    assert_resumes(&f);
}

#[test]
fn only_the_servers_clock_expires_a_dead_holders_lock() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl", "faketime");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    let mut push = blocked_push(&f, &[("GRID_S3_LEASE", "300")]);
    push.kill().unwrap();
    finish(&f, push);
    // Within the 15 minutes that request signatures allow.
    let ahead = f.bench.grid_at("+10m", &["push", "--behind"]);
    says(ahead, 7, "holds the mesh lock");
    // The holder's lease counts, not that of the next controller.
    let impatient = f.with(&[("GRID_S3_LEASE", "2")], "push --behind --wait=4s");
    says(impatient, 7, "holds the mesh lock");

    let later = Proxy::new(&server, |request| {
        let now = jiff::Timestamp::now() + Duration::from_secs(600);
        let date = now
            .strftime("Date: %a, %d %b %Y %H:%M:%S GMT\r\n")
            .to_string();
        proxy::with_header(&request.forward(), "Date:", &date)
    });
    let recovered = f.with(&[later.variable()], "store compact");
    says(recovered, 0, "recovered a stale mesh lock from maria");
    assert_delivers_the_granted_secret(&f);
}

#[test]
fn a_push_without_wait_takes_an_expired_lock_and_unlock_clears_a_fresh_one() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl");
    let server = Minio::start();
    for lease in ["2", "300"] {
        let f = Fixture::on_s3(&server, lease);
        let mut push = blocked_push(&f, &[("GRID_S3_LEASE", lease)]);
        push.kill().unwrap();
        finish(&f, push);
        if lease == "2" {
            std::thread::sleep(Duration::from_secs(4));
        } else {
            f.grid("unlock").exits(0);
            says(f.grid("history"), 0, "unlock");
        }
        f.grid("push --behind").exits(0);
    }
}

#[test]
fn racing_controllers_create_one_store_and_push_in_turn() {
    if !exhaustive() {
        return;
    }
    require!(minio(), "curl");
    let server = Minio::start();
    let f = Fixture::on_s3(&server, "mesh");
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| f.grid("push --behind --wait").exits(0));
        }
    });
    says(f.grid("store check"), 0, "push 4, 3 machines, 1 account");
    f.grid("status --probe --exit-code").exits(0);
}
