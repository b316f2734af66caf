//! `grid signals get` against real daemons: site selection, authentication and error messages.

use crate::support::Bench;
use crate::support::schema::hold;
use crate::support::site::{Authority, Certified, PORT, Provider, Site, until};
use serde_json::Value;

/// A mesh of one local machine, at the address of a daemon that the test runs.
fn bench(daemon: &Site, signals: &str, node: &str) -> Bench {
    let bench = Bench::new("[mesh]\nname = \"prod\"\n");
    let text = format!(
        "[mesh]\nname = \"prod\"\n[signals]\nport = {PORT}\ncheck = [\"true\"]\n{signals}\n[nodes.atlas]\ncourier = \"local\"\n\
         address = \"{}\"\nroot = {:?}\n{node}\n",
        daemon.address,
        bench.path("atlas")
    );
    bench.file("mesh.toml", &text);
    bench
}

/// The identity that a push delivered.
fn delivered(bench: &Bench) -> Certified {
    let file = |name: &str| bench.read(&format!("atlas/current/services/site/{name}"));
    let (pem, key) = (file("identity.pem"), file("identity.key"));
    Certified {
        der: pem::parse(&pem).unwrap().into_contents(),
        key_der: pem::parse(&key).unwrap().into_contents(),
        pem,
        key,
    }
}

fn rows(bench: &Bench, arguments: &[&str]) -> Option<Value> {
    let seen = bench.grid(&[arguments, &["--json"]].concat()).exits(0);
    let view: Value = serde_json::from_slice(seen.raw()).unwrap();
    hold("signals", std::slice::from_ref(&view));
    let has_rows = !view["signals"].as_array().unwrap().is_empty();
    has_rows.then_some(view)
}

#[test]
fn site_is_read_with_stored_identity_under_both_trust_modes() {
    for trust in ["pin", "spiffe"] {
        let mut site = Site::new("atlas", &Authority::new());
        let provider =
            Provider::new("llm_d_epp_average_queue_size 3\nanything{m=\"\u{1b}[31m\"} 0.5\n");
        let bench = bench(&site, &format!("mode = \"poll\"\ntrust = \"{trust}\""), "");
        let before = bench.grid(&["signals", "get", "atlas"]).exits(1).all();
        assert!(before.contains("atlas is not a site yet"), "{before}");
        bench.grid(&["push", "--all"]).exits(0);
        site.trust = trust;
        site.identity = delivered(&bench);
        site.authorities = bench.read("atlas/current/services/site/authorities.pem");
        site.scrapes.push(("pool", provider.url.clone()));
        site.start();
        let view = until("the site shows what it scrapes", || {
            rows(&bench, &["signals", "get", "atlas"])
        });
        assert_eq!(view["signals"][1]["metric"], "llm_d_epp_average_queue_size");
        assert_eq!(view["signals"][1]["value"], 3.0);
        let told = bench.grid(&["signals", "get", "atlas"]).exits(0).stdout();
        assert!(
            told.contains("llm_d_epp_average_queue_size  3      "),
            "{told}"
        );
        assert!(!told.contains('\u{1b}'), "{told}");
        let other = ["signals", "get", "atlas", "--target", "other"];
        assert_eq!(rows(&bench, &other), None);

        // A peer with something to scrape, of which the site knows nothing yet.
        let silent = "no signals from borealis: atlas has not polled them yet";
        let said = bench.grid(&["signals", "get", "atlas"]).exits(0).all();
        assert!(!said.contains("has not polled"), "{said}");
        bench.edit(
            "[signals]\n",
            "[nodes.borealis]\naddress = \"10.0.0.2\"\n[services.broker]\nnode = \"borealis\"\n\
             metrics = \"http://127.0.0.1:9/metrics\"\n[signals]\nsettings = { special_addresses = true }\n",
        );
        let said = bench.grid(&["signals", "get", "atlas"]).exits(0).all();
        assert!(said.contains(silent), "{said}");

        // Another site answers there, with a certificate of an authority that nobody here trusts.
        site.kill();
        site.identity = Authority::new().site("atlas");
        site.start();
        let refused = bench.grid(&["signals", "get", "atlas"]).exits(4).all();
        let why = match trust {
            "pin" => "certificate does not match any peer's pin",
            _ => "certificate was not issued by a mesh CA",
        };
        assert!(refused.contains(why), "{refused}");
        site.kill();
        let refused = bench.grid(&["signals", "get", "atlas"]).exits(4).all();
        assert!(refused.contains("connection refused"), "{refused}");
    }
}

#[test]
fn site_with_external_identity_is_read_with_given_certificate() {
    let authority = Authority::new();
    let mut site = Site::new("atlas", &authority);
    let provider = Provider::new("llm_d_epp_average_queue_size 3\n");
    site.scrapes.push(("pool", provider.url.clone()));
    let pins = format!("pins = [\"{}\"]", site.identity.pin());
    let bench = bench(&site, "mode = \"poll\"", &pins);
    site.start();
    let refused = bench.grid(&["signals", "get", "atlas"]).exits(2).all();
    assert!(
        refused.contains("--certificate FILE --key FILE"),
        "{refused}"
    );
    bench.file("own.pem", &site.identity.pem);
    bench.file("own.key", &site.identity.key);
    let named = [
        "signals",
        "get",
        "atlas",
        "--certificate",
        "own.pem",
        "--key",
        "own.key",
    ];
    until("the site shows what it scrapes", || rows(&bench, &named));
    // The site does not know this one: it ends the connection, and says why only to its own log.
    let stranger = authority.site("cygnus");
    bench.file("own.pem", &stranger.pem);
    bench.file("own.key", &stranger.key);
    let refused = bench.grid(&named).exits(4).all();
    assert!(
        refused.contains("rejected the client certificate"),
        "{refused}"
    );
    bench.file("own.pem", &"x".repeat(64 * 1024 + 1));
    let refused = bench.grid(&named).exits(2).all();
    assert!(
        refused.contains("file is larger than 65536 bytes"),
        "{refused}"
    );
    bench.file("own.pem", "");
    let refused = bench.grid(&named).exits(4).all();
    assert!(refused.contains("no PEM certificate found"), "{refused}");
    bench.grid(&named[..5]).exits(2);
}

#[test]
fn hanging_dns_lookup_times_out() {
    require!("root");
    let site = Site::new("atlas", &Authority::new());
    let pins = format!("pins = [\"{}\"]", site.identity.pin());
    let bench = bench(&site, "mode = \"poll\"", &pins);
    let address = format!("\"{}\"", site.address);
    bench.edit(&address, "\"atlas.example.net\"");
    bench.file("own.pem", &site.identity.pem);
    bench.file("own.key", &site.identity.key);
    // A name server that says nothing, and is asked for as long as the system ever does.
    let silent = std::net::UdpSocket::bind((site.address, 53)).unwrap();
    bench.file(
        "resolv.conf",
        &format!(
            "nameserver {}\noptions timeout:30 attempts:2\n",
            site.address
        ),
    );
    let typed = [
        "signals",
        "get",
        "atlas",
        "--certificate",
        "own.pem",
        "--key",
        "own.key",
    ];
    let mounts = "mount --bind resolv.conf /etc/resolv.conf && exec \"$@\"";
    let mut apart = bench.around("unshare");
    apart
        .args(["--mount", "sh", "-c", mounts, "sh"])
        .arg(env!("CARGO_BIN_EXE_grid"))
        .args(typed);
    let began = std::time::Instant::now();
    let refused = bench.seen(apart.output().unwrap(), &typed).exits(4).all();
    assert!(refused.contains("request timed out"), "{refused}");
    let took = began.elapsed().as_secs();
    assert!((9..25).contains(&took), "{took} s");
    drop(silent);
}

#[test]
fn in_gossip_mode_the_overlay_is_read_through_the_courier() {
    let mut site = Site::new("atlas", &Authority::new());
    let bench = bench(
        &site,
        &format!("state = {:?}", site.folder().join("state")),
        "",
    );
    bench.grid(&["push", "--all"]).exits(0);
    let get = ["signals", "get", "atlas"];
    let missing = bench.grid(&get).exits(4).all();
    assert!(
        missing.contains("overlay.json on atlas: file not found"),
        "{missing}"
    );
    let provider = Provider::new("llm_d_epp_average_queue_size 3\n");
    site.mode = "gossip";
    site.scrapes.push(("pool", provider.url.clone()));
    site.start();
    until("the overlay exists", || site.json("overlay.json"));
    // The deployed mode counts, not the declared one.
    bench.edit("[signals]\n", "[signals]\nmode = \"poll\"\n");
    let view = until("the site has a signal", || rows(&bench, &get));
    assert_eq!(view["signals"][0]["metric"], "grid_provider_queue_depth");
    assert_eq!(view["signals"][0]["value"], 3.0);
    assert_eq!(
        rows(&bench, &["signals", "get", "atlas", "--target", "other"]),
        None
    );

    site.kill();
    let stopped = bench.grid(&get).exits(4).all();
    assert!(stopped.contains("daemon is not running"), "{stopped}");
    std::fs::remove_file(site.state("status.json")).unwrap();
    let mut overlay = site.json("overlay.json").unwrap();
    overlay["written"] = (overlay["written"].as_i64().unwrap() - 200_000).into();
    std::fs::write(site.state("overlay.json"), overlay.to_string()).unwrap();
    let outdated = bench.grid(&get).exits(4).all();
    assert!(outdated.contains("was last written"), "{outdated}");
    bench.grid(&["signals", "get", "altas"]).exits(2);
}

#[test]
fn undelivered_identity_is_distinguished_from_missing_identity() {
    let site = Site::new("atlas", &Authority::new());
    let bench = bench(&site, "mode = \"poll\"", "");
    let get = ["signals", "get", "atlas"];
    let before = bench.grid(&get).exits(1);
    // Where its folder would be there is a file.
    std::fs::write(bench.path("atlas"), "").unwrap();
    bench.grid(&["push", "atlas"]).exits(4);
    let after = bench.grid(&get).exits(1);
    insta::assert_snapshot!(crate::support::told(&[before, after]), @"
    $ grid signals get atlas
    ! error: atlas is not a site yet: it has no identity
    ! next: run `grid push atlas`
    [exit 1]
    $ grid signals get atlas
    ! error: atlas is not a site yet: its identity was minted but not delivered
    ! next: run `grid push atlas`
    [exit 1]
    ");
}
