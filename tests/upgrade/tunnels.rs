//! Tunnels, a refused login and an unfinished restore of Redis survive an upgrade from b2ef576b.
//! `fixtures/upgrade/generate-tunnels.sh` describes the fixture.
//!
//! The fixture has no machines, so these tests run only commands that contact none.

use grid::testing::store::{Holder, Identity, MeshStore, Store as _, StoreDir, StoreLocation};

use super::Fixture;

pub(super) fn unpack() -> Fixture {
    Fixture::unpack_at("b2ef576b-tunnels", "/tmp/grid-upgrade-tunnels")
}

#[test]
fn the_store_keeps_its_optional_fields() {
    require!("faketime");
    let fixture = unpack();
    let bench = &fixture.bench;
    assert_eq!(
        fixture.json(&["history"]),
        fixture.json_file("expected/history.json")
    );
    assert_eq!(
        fixture.json(&["provisions", "--show-secrets"]),
        fixture.json_file("expected/provisions.json")
    );

    std::fs::remove_dir_all(bench.path(".grid")).unwrap();
    std::fs::rename(bench.path("interrupted"), bench.path(".grid")).unwrap();
    fixture.grid(&["store", "check"]);
    // No command prints these fields.
    let identity = Identity::read(&bench.path("identity.txt")).unwrap();
    let holder = Holder::here("maria", "read", jiff::Timestamp::now());
    let mut store = MeshStore::reading(
        StoreLocation::directory(StoreDir::beside(&bench.mesh)),
        identity,
        holder,
    );
    let state = format!("{:?}", store.load().unwrap());
    for field in [
        r"backup_order: Some\(20",
        r"unproven_logins: \{[^}]*web[^}]*app[^}]*queue",
        r"consumers: \[Consumer \{[^}]*app[^}]*web",
    ] {
        assert!(
            regex::Regex::new(field).unwrap().is_match(&state),
            "{field}"
        );
    }
}

#[test]
fn a_machine_keeps_its_key_its_peers_and_their_routes() {
    require!("faketime");
    let fixture = unpack();
    let out = fixture.bench.path("composed");
    fixture.grid(&[
        "compose",
        "web",
        "--show-secrets",
        "--out",
        out.to_str().unwrap(),
    ]);
    let read = |path: &str| fixture.bench.read(path).trim().to_owned();
    assert_eq!(
        read("composed/services/grid-tunnel/key"),
        read("expected/tunnel/key")
    );
    // The script's settings give the text of the files in /etc/grid-tunnel.
    let script = read("composed/commands/grid-tunnel/tunnel");
    let (settings, _) = script.split_once("\nhas_text()").unwrap();
    let print = format!("{settings}\nprintf '%s\\n' \"$state\" \"$end\" \"$peers\"");
    let output = std::process::Command::new("sh")
        .args(["-c", &print])
        .output();
    let (end, peers) = (read("expected/tunnel/end"), read("expected/tunnel/peers"));
    assert!(peers.starts_with("route "), "{peers}");
    assert_eq!(
        String::from_utf8(output.unwrap().stdout).unwrap(),
        format!("/etc/grid-tunnel/bed\n{end}\n{peers}\n")
    );
}
