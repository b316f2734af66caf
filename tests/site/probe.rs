//! The faults of a real daemon, as the probe, a push, `signals top` and `evidence` show them.

use serde_json::Value;

use super::steering::{IDLE, exporter};
use crate::support::Bench;
use crate::support::schema::hold;
use crate::support::site::client::{Caller, post, report};
use crate::support::site::{Authority, Provider, Site, until};

const PROBE: &[&str] = &["status", "--probe", "--exit-code"];
const EPOCH: &str = "0123456789abcdef0123456789abcdef";

/// A pushed mesh in which only atlas runs. A host has one state directory, so borealis is an external site.
fn mesh(mode: &'static str, url: &str) -> (Bench, Site, Site) {
    let authority = Authority::new();
    let [mut atlas, mut borealis] = ["atlas", "borealis"].map(|name| {
        let mut site = Site::new(name, &authority);
        site.mode = mode;
        site.settings.push(("poll_attempts", "1".to_owned()));
        site.enable_swim();
        site
    });
    atlas.knows(&borealis);
    borealis.knows(&atlas);
    atlas.scrapes.push(("llm", url.to_owned()));
    atlas.start();
    let bench = Bench::new("[mesh]\nname = 'prod'\n");
    let declaration = format!(
        "[mesh]\nname = 'prod'\n[signals]\nmode = '{mode}'\nstate = {:?}\n\
         check = [{:?}, 'site', 'check', '--config', {:?}]\n[defaults]\ncourier = 'local'\ntags = ['eu']\n\
         [nodes.atlas]\nroot = {:?}\n[nodes.borealis]\nroot = {:?}\npins = ['{}']\n\
         [services.llm]\nnode = 'atlas'\nmetrics = '{url}'\n",
        atlas.folder().join("state"),
        atlas.program,
        atlas.config(),
        bench.path("atlas"),
        bench.path("borealis"),
        borealis.identity.pin(),
    );
    bench.file("mesh.toml", &declaration);
    bench.grid(&["push", "--all"]).exits(0);
    (bench, atlas, borealis)
}

fn json(bench: &Bench, schema: &str, arguments: &[&str], exit: i32) -> Value {
    let output = bench.grid(&[arguments, &["--json"]].concat()).exits(exit);
    let view: Value = serde_json::from_slice(output.raw()).unwrap();
    hold(schema, std::slice::from_ref(&view));
    view
}

fn wait_for_lasting_faults(site: &Site, count: usize) {
    let status = until(&format!("{count} faults last"), || {
        let status = site.json("status.json")?;
        let faults = status["faults"].as_array().cloned().unwrap_or_default();
        (faults.len() == count && faults.iter().all(|fault| fault["lasting"] == true))
            .then_some(status)
    });
    hold("site-status", &[status]);
}

#[track_caller]
fn assert_has(output: &str, parts: &[&str]) {
    for part in parts {
        assert!(output.contains(part), "{part}: {output}");
    }
}

#[test]
fn an_unreached_peer_and_a_failing_scrape_fail_the_probe_but_not_a_push() {
    for (mode, port) in [("gossip", "UDP port 17946"), ("poll", "TCP port 19091")] {
        let (url, server) = exporter();
        server
            .send("HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n")
            .unwrap();
        let (bench, atlas, mut borealis) = mesh(mode, &url);
        wait_for_lasting_faults(&atlas, 2);
        let causes = [
            "cannot reach borealis",
            port,
            "`metrics` of llm: server returned HTTP 404",
        ];
        let table = bench.grid(PROBE).exits(6).all();
        assert_has(&table, &causes);
        crate::cli::findings::assert_probe_finds(&bench, "fault", "site", causes[0]);
        assert!(!table.contains("repair"), "{table}");
        assert_eq!(json(&bench, "status", PROBE, 6)["signals_cross"], false);
        let pushed = bench.grid(&["push", "atlas"]).exits(0).all();
        assert_has(&pushed, &causes);
        assert_has(&pushed, &["warning: site on atlas", "nothing to repair"]);
        assert_has(
            &bench.grid(&["signals", "top"]).exits(0).all(),
            &["unknown (server returned HTTP 404"],
        );

        server.send(IDLE).unwrap();
        borealis.start();
        wait_for_lasting_faults(&atlas, 0);
        let view = json(&bench, "status", PROBE, 0);
        assert_eq!(view["signals_cross"], true);
        assert_eq!(view["sites"]["atlas"]["mode"], mode);
        assert_eq!(view["sites"]["atlas"]["reached_peers"], 1);
    }
}

#[test]
fn a_peer_on_hold_is_no_fault_but_an_empty_scrape_and_a_dead_daemon_are() {
    let provider = Provider::new("tgi_queue_size 0\n");
    let (bench, mut atlas, _borealis) = mesh("poll", &provider.url);
    wait_for_lasting_faults(&atlas, 1);
    bench.edit(
        "[nodes.borealis]\n",
        "[nodes.borealis]\nhold = 'in repair'\n",
    );
    assert_has(
        &bench.grid(PROBE).exits(0).all(),
        &["warning: site: cannot reach borealis"],
    );

    provider.shows("<html></html>\n");
    wait_for_lasting_faults(&atlas, 2);
    bench.edit("check = [", "check = ['true', ");
    assert_has(
        &bench.grid(&["push", "--behind"]).exits(0).all(),
        &["no valid samples"],
    );
    assert_has(&bench.grid(PROBE).exits(6).all(), &["no valid samples"]);
    bench.edit(
        "[services.llm]\n",
        "[services.llm]\nsignals.score.by = 'kv-cache-pressure'\n",
    );
    assert_has(
        &bench.grid(&["signals", "top"]).exits(0).all(),
        &["atlas is behind"],
    );
    atlas.kill();
    bench.grid(&["signals", "top"]).exits(4);
    assert_has(
        &bench.grid(PROBE).exits(6).all(),
        &["the daemon is not running"],
    );
    assert_has(
        &bench.grid(&["restart", "site", "--flush"]).exits(4).all(),
        &["failed to restart the site daemon"],
    );
}

#[test]
fn the_probe_waits_once_for_the_daemon_to_load_a_renewed_certificate() {
    let provider = Provider::new("tgi_queue_size 0\n");
    let (bench, mut atlas, _borealis) = mesh("poll", &provider.url);
    bench.edit("[nodes.borealis]\n", "[nodes.borealis]\nhold = 'away'\n");
    bench.edit("[signals]\n", "[signals]\nsettings.reread_ms = 3000\n");
    let authority = Authority::new();
    atlas.kill();
    atlas.settings.retain(|(key, _)| *key != "reread_ms");
    atlas.settings.push(("reread_ms", "3000".to_owned()));
    (atlas.trust, atlas.authorities) = ("spiffe", authority.pem.clone());
    atlas.identity = authority.site("atlas");
    atlas.start();
    let renew = |site: &mut Site| {
        site.identity = authority.site("atlas");
        site.write();
    };
    // The second renewal follows a reread, so that the next one is a whole interval away.
    renew(&mut atlas);
    until("the certificate is loaded", || {
        (atlas.json("status.json")?["certificate"] == atlas.identity.pin()).then_some(())
    });
    renew(&mut atlas);
    let healthy = bench.grid(&["status", "--probe"]).exits(0).all();
    assert!(!healthy.contains("unhealthy"), "{healthy}");

    let pid = atlas.pid().to_string();
    let stopped = std::process::Command::new("kill")
        .args(["-STOP", &pid])
        .status();
    assert!(stopped.unwrap().success());
    renew(&mut atlas);
    bench
        .grid(PROBE)
        .exits(6)
        .prints("is not using the delivered certificate");
    atlas.kill();
}

#[test]
fn an_older_daemon_is_judged_by_the_fields_that_it_writes() {
    let (bench, mut atlas, _borealis) = mesh("poll", &Provider::new("tgi_queue_size 0\n").url);
    wait_for_lasting_faults(&atlas, 1);
    atlas.kill();
    let mut status = atlas.json("status.json").unwrap();
    status
        .as_object_mut()
        .unwrap()
        .retain(|key, _| !["faults", "reached_peers"].contains(&key.as_str()));
    std::fs::remove_file(atlas.state("overlay.json")).unwrap();
    let state = grid::testing::site::StateDir::open(&atlas.state("")).unwrap();
    let _lock = state.hold("status.json", &status).unwrap();
    assert_has(
        &bench.grid(PROBE).exits(6).all(),
        &["a successful poll of borealis"],
    );
    status["crosses"] = true.into();
    status["pid"] = std::process::id().into();
    let _lock = state.hold("status.json", &status).unwrap();
    bench.grid(PROBE).exits(0);
    // The signal would end this test.
    assert_has(
        &bench.grid(&["restart", "site"]).exits(4).all(),
        &["is not a site daemon"],
    );

    status["started"] = "2020-01-01T00:00:00Z".into();
    let _lock = state.hold("status.json", &status).unwrap();
    state
        .replace("overlay.json", &serde_json::json!({ "written": 1 }))
        .unwrap();
    assert_has(
        &bench.grid(PROBE).exits(6).all(),
        &["has not written overlay.json"],
    );
    status["site"] = "borealis".into();
    let _lock = state.hold("status.json", &status).unwrap();
    assert_has(
        &bench.grid(&["restart", "site"]).exits(4).all(),
        &["belongs to another site"],
    );
}

#[test]
fn rejected_evidence_fails_the_probe_and_an_unread_site_is_not_clean() {
    let (bench, atlas, mut borealis) = mesh("poll", &Provider::new("tgi_queue_size 0\n").url);
    borealis.start();
    wait_for_lasting_faults(&atlas, 0);
    let send = |sequence, is_clean| {
        let mut gateway = Caller::connect(atlas.socket(), Some(&atlas.identity)).unwrap();
        assert_eq!(
            gateway
                .ask(&post(&report(EPOCH, sequence, 1, is_clean)))
                .unwrap()
                .status,
            204
        );
    };
    send(1, false);
    let view = json(&bench, "status", PROBE, 6);
    assert_eq!(view["sites"]["atlas"]["ingest"], "Rejected");
    assert_has(
        &bench.grid(&["evidence"]).exits(0).all(),
        &["atlas", "borealis", "rejections from"],
    );
    bench.grid(&["evidence", "@eu", "--exit-code"]).exits(6);
    send(2, true);
    bench.grid(PROBE).exits(0);
    assert_eq!(
        json(&bench, "evidence-sites", &["evidence", "--exit-code"], 0)["clean"],
        true
    );

    bench.edit(
        "[signals]\n",
        "[signals]\nsettings.special_addresses = true\n",
    );
    // No SSH server listens at the address of this test's daemon.
    let silent = format!(
        "[nodes.caelum]\ncourier = 'ssh'\naddress = '{}'\nport = 19099\n",
        atlas.address
    );
    bench.edit("[services.llm]", &(silent + "[services.llm]"));
    let view = json(&bench, "evidence-sites", &["evidence", "--exit-code"], 6);
    assert_eq!(view["sites"][0]["clean"], true);
    assert_has(view["sites"][2]["error"].as_str().unwrap(), &["refused"]);
    bench.grid(&["evidence", "atlas", "caelum"]).exits(4);
    bench
        .grid(&["evidence", "atlas", "borealis", "--exit-code"])
        .exits(0);
    bench.grid(&["evidence", "atlas", "calum"]).exits(2);
}
