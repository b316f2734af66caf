//! A push delivers a site and waits until the daemon runs with the new configuration. Only one daemon runs per test,
//! because test machines share the host's ports.

use crate::support::Bench;

/// Stands for systemd: starts the daemon, and again on 75, until its folder is gone.
const SUPERVISE: &str = "setsid sh -c 'while [ -d \"$0\" ]; do \"$1\" site run --config \"$0/current/services/site/site.toml\"; \
                         [ $? = 75 ] || sleep 0.2; done' \"$0\" \"$1\" >/dev/null 2>&1 &";

fn declaration(bench: &Bench, signals: &str) -> String {
    let grid = env!("CARGO_BIN_EXE_grid");
    let root = bench.path("machine");
    let state = bench.path("state");
    let supervise = serde_json::to_string(SUPERVISE).unwrap();
    format!(
        "[mesh]\nname = \"prod\"\n[signals]\n{signals}\nstate = {state:?}\n\
         apply = [\"sh\", \"-c\", {supervise}, {root:?}, {grid:?}]\n\
         check = [{grid:?}, \"site\", \"check\", \"--config\", \"{{release}}/site.toml\"]\n\
         [nodes.atlas]\naddress = \"127.0.0.1\"\ncourier = \"local\"\nroot = {root:?}\n"
    )
}

/// Has the supervisor end, and its daemon with it.
struct Stop<'a>(&'a Bench);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        let status = std::fs::read(self.0.path("state").join("status.json"));
        let _ = std::fs::remove_dir_all(self.0.path("machine"));
        let status: Option<serde_json::Value> = status
            .ok()
            .and_then(|bytes| serde_json::from_slice(&bytes).ok());
        if let Some(pid) = status.and_then(|status| status["pid"].as_u64()) {
            let _ = std::process::Command::new("kill")
                .arg(pid.to_string())
                .status();
        }
    }
}

#[test]
fn push_waits_for_daemon_to_apply_config_and_mode_change() {
    let port = {
        let socket = std::net::TcpListener::bind("[::]:0").unwrap();
        socket.local_addr().unwrap().port()
    };
    let bench = Bench::new("[mesh]\nname = \"prod\"\n");
    let status = || -> serde_json::Value {
        let bytes = std::fs::read(bench.path("state").join("status.json")).unwrap();
        serde_json::from_slice(&bytes).unwrap()
    };
    let stop = Stop(&bench);
    bench.file(
        "mesh.toml",
        &declaration(&bench, &format!("mode = \"poll\"\nport = {port}")),
    );
    let pushed = bench.grid(&["push", "atlas"]).exits(0).all();
    assert!(pushed.contains("identity of the site atlas"), "{pushed}");
    assert_eq!(status()["mode"], "poll");
    assert!(status()["listens"].is_string());
    bench.grid(&["push", "--all"]).exits(0);

    bench.edit("apply = [\"sh\", \"-c\",", "apply = [\"true\",");
    let plan = bench.grid(&["plan"]).exits(0).all();
    assert!(!plan.contains("restart"), "{plan}");
    let first = status()["pid"].clone();
    bench
        .grid(&["restart", "site", "--flush", "--dry-run"])
        .exits(0);
    assert_eq!(status()["pid"], first);
    bench.grid(&["restart", "site", "--flush"]).exits(0);
    assert_ne!(status()["pid"], first);

    bench.file("mesh.toml", &declaration(&bench, &format!("port = {port}")));
    bench.edit("apply = [\"sh\", \"-c\",", "apply = [\"true\",");
    let plan = bench.grid(&["plan"]).exits(0).all();
    assert!(
        plan.contains("the site daemon restarts on atlas: mode = \"gossip\" is declared"),
        "{plan}"
    );
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(status()["mode"], "gossip");
    assert!(status()["listens"].is_null());
    drop(stop);
}

/// Two machines of this host as sites whose daemons nobody runs.
fn two_sites() -> Bench {
    let bench = Bench::new("[mesh]\nname = \"prod\"\n");
    let declaration = format!(
        "[mesh]\nname = \"prod\"\n[signals]\ncheck = [\"true\"]\n[defaults]\ncourier = \"local\"\n\
         [nodes.atlas]\nroot = {:?}\n[nodes.borealis]\nroot = {:?}\n",
        bench.path("atlas"),
        bench.path("borealis")
    );
    bench.file("mesh.toml", &declaration);
    bench
}

#[test]
fn site_and_ca_rotations_run_one_at_a_time() {
    let bench = two_sites();
    let root = |node: &str| bench.path(node);
    let refused = bench.grid(&["rotate", "--site", "atlas"]).exits(1).all();
    assert!(
        refused.contains("atlas has no identity issued by this mesh"),
        "{refused}"
    );
    bench.grid(&["rotate", "--ca"]).exits(1);
    bench.grid(&["push", "--all"]).exits(0);

    let file = |node: &str, name: &str| {
        std::fs::read_to_string(root(node).join("current/services/site").join(name)).unwrap()
    };
    let before = file("atlas", "identity.pem");
    bench.grid(&["rotate", "--site", "atlas"]).exits(0);
    let refused = bench.grid(&["rotate", "--site", "atlas"]).exits(1).all();
    assert!(refused.contains("still in progress"), "{refused}");
    let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
    for told in [
        "peer identities renewed",
        "site switches to identity 2",
        "peer list changed",
    ] {
        assert!(pushed.contains(told), "{told}: {pushed}");
    }
    assert!(!pushed.contains("of site changed"), "{pushed}");
    assert_ne!(file("atlas", "identity.pem"), before);
    assert_eq!(file("atlas", "peers.toml"), file("borealis", "peers.toml"));
    assert_eq!(file("borealis", "peers.toml").matches("pins").count(), 2);

    let before = file("borealis", "identity.pem");
    bench.grid(&["rotate", "--ca"]).exits(0);
    let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
    assert!(
        pushed.contains("certificate authorities changed"),
        "{pushed}"
    );
    assert!(!pushed.contains("of site changed"), "{pushed}");
    assert_ne!(file("borealis", "identity.pem"), before);
    let authorities = |node: &str| file(node, "authorities.pem").matches("BEGIN").count();
    assert_eq!((authorities("atlas"), authorities("borealis")), (1, 1));
    let key = std::fs::metadata(root("atlas").join("current/services/site/identity.key")).unwrap();
    assert_eq!(
        std::os::unix::fs::PermissionsExt::mode(&key.permissions()) & 0o777,
        0o600
    );
}

#[test]
fn status_shows_identity_expiry_and_peers_blocking_renewal() {
    slow!();
    require!("faketime");
    let bench = two_sites();
    bench.grid(&["push", "--all"]).exits(0);
    let status = bench.grid(&["status", "--exit-code"]).exits(0).all();
    assert!(!status.contains("identity"), "{status}");
    let status = bench.grid(&["status", "-v"]).exits(0).all();
    assert!(status.contains("site identity expires on "), "{status}");
    for told in [&["check"][..], &["status"], &["push", "--behind"]] {
        let told = bench.grid(told).exits(0).all();
        assert!(!told.contains("gossip"), "{told}");
    }

    // A dry run knows the identities, and what a rotation made of them.
    let dry = bench.grid(&["push", "--all", "--dry-run"]).exits(0).all();
    assert!(dry.contains("0 machines to send"), "{dry}");
    assert!(!dry.contains("to mint"), "{dry}");
    bench.grid(&["rotate", "--site", "atlas"]).exits(0);
    let dry = bench
        .grid(&["push", "--behind", "--dry-run"])
        .exits(0)
        .all();
    assert!(dry.contains("2 machines to send"), "{dry}");
    assert!(!dry.contains("to mint"), "{dry}");
    bench.grid(&["push", "--behind"]).exits(0);

    let status = bench.grid_at("+280d", &["status", "--exit-code"]).exits(6);
    let shown = status.stdout();
    assert!(
        shown.contains("site identity is due for renewal; site identity expires on "),
        "{shown}"
    );
    bench.edit(
        "[nodes.borealis]\n",
        "[nodes.borealis]\nhold = \"in the rack\"\n",
    );
    let pushed = bench.grid_at("+280d", &["push", "--behind"]).exits(0).all();
    let waits =
        "identity renewal waits for acknowledgement from borealis; it proceeds regardless from ";
    assert!(pushed.contains(waits), "{pushed}");
    let status = bench.grid_at("+281d", &["status"]).exits(0).all();
    assert!(status.contains(waits), "{status}");
    let status = bench.grid_at("+281d", &["status", "--json"]).exits(0);
    let view: serde_json::Value = serde_json::from_slice(status.raw()).unwrap();
    let identity = &view["machines"][0]["identity"];
    assert_eq!(identity["number"], 2);
    assert_eq!(identity["renewal"]["number"], 3);
    assert_eq!(view["signals_cross"], true);
    assert_eq!(identity["renewal"]["waits_for"][0], "borealis");

    let status = bench.grid_at("+400d", &["status"]).exits(0).all();
    assert!(status.contains("site identity expired on "), "{status}");
}

#[test]
fn expiring_ca_is_reported_and_renewed_by_push() {
    require!("faketime", "openssl");
    let bench = two_sites();
    bench.grid(&["push", "--all"]).exits(0);
    let status = bench.grid_at("+3190d", &["status"]).exits(0).all();
    assert!(!status.contains("certificate authority"), "{status}");
    // Ten years less a year, less the 90 days from which on identities are renewed.
    let at = |arguments: &[&str], exit| bench.grid_at("+3200d", arguments).exits(exit);
    let status = at(&["status", "--exit-code"], 6).all();
    assert!(
        status.contains("note: certificate authority 1 expires on ")
            && status.contains("the next push mints a new one"),
        "{status}"
    );
    let view: serde_json::Value =
        serde_json::from_slice(at(&["status", "--json"], 0).raw()).unwrap();
    assert_eq!(view["authority"]["number"], 1);
    assert_eq!(view["authority"]["due"], true);
    let dry = at(&["push", "--behind", "--dry-run"], 0).all();
    assert!(dry.contains("to mint  certificate authority 2"), "{dry}");
    let diff = at(&["signals", "diff"], 0).all();
    assert!(diff.contains("CA certificates"), "{diff}");

    // By hand, long after: who issues is minted first.
    let rotated = at(&["rotate", "--site", "atlas"], 0).all();
    assert!(
        rotated.contains("minted identity 2 for site atlas")
            && rotated.contains("minted certificate authority 2"),
        "{rotated}"
    );
    let pushed = at(&["push", "--behind"], 0).all();
    assert!(
        !pushed.contains("minted   certificate authority"),
        "{pushed}"
    );
    let status = at(&["status", "--exit-code"], 0).all();
    assert!(!status.contains("certificate authority"), "{status}");
    for name in ["atlas", "borealis"] {
        let site = bench.path(name).join("current/services/site");
        let verified = std::process::Command::new("openssl")
            .args(["verify", "-attime", "2095200000", "-CAfile"])
            .arg(site.join("authorities.pem"))
            .arg(site.join("identity.pem"))
            .output()
            .unwrap();
        assert!(verified.status.success(), "{verified:?}");
    }
}

#[test]
fn check_notes_settings_unsupported_by_shipped_unit() {
    let bench = two_sites();
    let check = bench.grid(&["check"]).exits(0).all();
    assert!(!check.contains("grid-site.service"), "{check}");
    bench.edit(
        "[signals]\n",
        "[signals]\nport = 443\nmetrics_port = 92\nstate = \"/srv/site\"\n",
    );
    let check = bench.grid(&["check"]).exits(0).all();
    for told in [
        "`port` is 443",
        "`metrics_port` is 92",
        "`state` is /srv/site",
    ] {
        assert!(check.contains(told), "{told}: {check}");
    }
}
