use super::*;
use crate::types::host::HostError;
use crate::types::settings::Milliseconds;
use crate::types::url::UrlError;

fn site() -> Site {
    Site::new(
        MeshName::new("prod").unwrap(),
        NodeName::new("atlas").unwrap(),
        AbsolutePath::new("/var/lib/grid/prod-site").unwrap(),
    )
}

fn watched(signal: Signal) -> WatchConfig {
    WatchConfig {
        provider: ProviderName::new("broker").unwrap(),
        score: Strategy::None,
        maps: vec![Map {
            signal,
            metric: MetricName::new("rabbitmq_queue_messages").unwrap(),
        }],
    }
}

fn refused(text: &str) -> String {
    Site::read(text.as_bytes()).unwrap_err().to_string()
}

#[test]
fn default_settings_are_omitted_and_round_trip() {
    let mut site = site();
    site.scrapes.push(Scrape {
        provider: ProviderName::new("broker").unwrap(),
        url: ScrapeUrl::new("http://127.0.0.1:15692/metrics").unwrap(),
    });
    site.watches.push(watched(Signal::QueueDepth));
    let written = site.write().unwrap();
    insta::assert_snapshot!(written, @r#"
    format = 1
    network = "prod"
    site = "atlas"
    mode = "gossip"
    trust = "pin"
    port = 9091
    state = "/var/lib/grid/prod-site"

    [[scrape]]
    provider = "broker"
    url = "http://127.0.0.1:15692/metrics"

    [[watch]]
    provider = "broker"

    [[watch.map]]
    signal = "queue-depth"
    metric = "rabbitmq_queue_messages"
    "#);
    assert_eq!(Site::read(written.as_bytes()), Ok(site));
}

#[test]
fn non_default_settings_round_trip() {
    let mut site = site();
    site.mode = SignalMode::Poll;
    site.trust = PeerTrust::Spiffe;
    site.port = 9191;
    site.metrics = "[::1]:9000".parse().unwrap();
    site.peers = ReleasePath::new("others.toml").unwrap();
    site.identity.key = MachinePath::try_from("keys/own.key".to_owned()).unwrap();
    site.identity.certificate = MachinePath::try_from("/etc/pki/site.pem".to_owned()).unwrap();
    site.settings.poll_interval_ms = serde_json::from_str::<Milliseconds>("1000").unwrap();
    site.settings.special_addresses = true;
    site.watches.push(WatchConfig {
        score: Strategy::KvCachePressure,
        ..watched(Signal::QueueDepth)
    });
    let written = site.write().unwrap();
    assert_eq!(Site::read(written.as_bytes()), Ok(site));
}

const MINIMAL: &str = "format = 1\nnetwork = \"prod\"\nsite = \"atlas\"\nstate = \"/s\"\n";

#[test]
fn absent_settings_use_defaults() {
    let read = Site::read(MINIMAL.as_bytes()).unwrap();
    assert_eq!(read.mode, SignalMode::Gossip);
    assert_eq!(read.trust, PeerTrust::Pin);
    assert_eq!(read.settings, Settings::default());
    assert_eq!(read.settings.poll_interval_ms.duration().as_secs(), 30);
}

#[test]
fn network_list_must_not_have_two_entries() {
    let many = |list: &str| MINIMAL.replace("\"prod\"", list);
    assert!(Site::read(many("[\"prod\"]").as_bytes()).is_ok());
    assert!(
        refused(&many("[\"prod\", \"lab\"]"))
            .contains("2 networks are configured: one daemon serves one network")
    );
}

#[test]
fn site_without_network_must_use_gossip_and_pin() {
    for none in ["network = []\n", ""] {
        let of = |more: &str| MINIMAL.replace("network = \"prod\"\n", none) + more;
        let site = Site::read(of("").as_bytes()).unwrap();
        assert_eq!(site.network.mesh(), None);
        assert_eq!(
            (site.mode, site.trust),
            (SignalMode::Gossip, PeerTrust::Pin)
        );
        assert_eq!(Site::read(site.write().unwrap().as_bytes()), Ok(site));
        assert!(Site::read(of("mode = \"gossip\"\ntrust = \"pin\"\n").as_bytes()).is_ok());
        for other in ["mode = \"poll\"\n", "trust = \"spiffe\"\n"] {
            assert!(
                refused(&of(other)).contains("requires a network"),
                "{other}"
            );
        }
    }
}

#[test]
fn unknown_field_newer_format_and_exceeded_limits_are_rejected() {
    assert!(refused(&format!("{MINIMAL}modus = \"poll\"\n")).contains("unknown field `modus`"));
    assert_eq!(
        refused("format = 2\nnew = 1\n"),
        SiteError::Format(2).to_string()
    );
    assert!(refused("").contains("missing field `format`"));
    assert_eq!(
        Site::read(&vec![b'#'; MAX_BYTES + 1]),
        Err(SiteError::TooLarge(MAX_BYTES + 1))
    );
    assert_eq!(Site::read(b"\xff"), Err(SiteError::NotText));
    assert!(refused(&format!("{MINIMAL}port = 0\n")).contains("port must not be 0"));
    assert!(
        refused(&format!("{MINIMAL}metrics = \"10.0.0.1:9092\"\n"))
            .contains("must be a loopback address")
    );
    assert!(
        refused(&format!("{MINIMAL}[settings]\nhandshake_ms = 0\n")).contains("handshake_ms = 0")
    );
    assert!(
        refused(&format!("{MINIMAL}[settings]\nlocal_connections = 256\n"))
            .contains("must be less than connections")
    );
    let scrape = |n: usize| format!("[[scrape]]\nprovider = \"p{n}\"\nurl = \"http://h/\"\n");
    let many: String = (0..=MAX_SCRAPES).map(scrape).collect();
    assert!(refused(&format!("{MINIMAL}{many}")).contains("257 scrapes exceed the limit of 256"));
    assert!(
        refused(&format!("{MINIMAL}{}{}", scrape(1), scrape(1)))
            .contains("provider p1 is listed twice")
    );
}

#[test]
fn pin_parses_with_colons_in_any_case_and_is_normalized() {
    let digest = Digest::of(b"a certificate");
    let plain = digest.to_string();
    let colons: Vec<String> = plain
        .to_uppercase()
        .as_bytes()
        .chunks(2)
        .map(|pair| String::from_utf8(pair.to_vec()).unwrap())
        .collect();
    let text = format!(
        "format = 1\n[[peers]]\nname = \"atlas\"\nhost = \"Atlas.Example.COM.\"\npins = [\"{}\", \"{plain}\"]\n",
        colons.join(":")
    );
    let peers = Peers::read(text.as_bytes()).unwrap();
    let [peer] = peers.peers.as_slice() else {
        panic!("{peers:?}")
    };
    assert_eq!(peer.pins, Pins::new([digest]).unwrap());
    assert_eq!(peer.host.to_string(), "atlas.example.com");
    let written = peers.write().unwrap();
    assert!(
        written.contains(&format!("pins = [\"{plain}\"]")),
        "{written}"
    );
    assert_eq!(Peers::read(written.as_bytes()), Ok(peers));
}

#[test]
fn excess_or_duplicate_peers_and_pins_are_rejected() {
    let peer = |name: &str, pins: &str| {
        format!("[[peers]]\nname = \"{name}\"\nhost = \"10.0.0.1\"\npins = [{pins}]\n")
    };
    let read = |peers: &str| {
        Peers::read(format!("format = 1\n{peers}").as_bytes()).map_err(|e| e.to_string())
    };
    let pin = |n: u8| format!("\"{}\"", Digest::of(&[n]));
    assert!(read("").unwrap().peers.is_empty());
    let three = [pin(1), pin(2), pin(3)].join(",");
    assert!(
        read(&peer("a", &three))
            .unwrap_err()
            .contains("at most 2 pins")
    );
    assert!(read(&peer("a", "\"ab\"")).unwrap_err().contains("SHA-256"));
    assert!(
        read(&(peer("a", "") + &peer("a", "")))
            .unwrap_err()
            .contains("peer a is listed twice")
    );
    assert!(
        read(&(peer("a", &pin(1)) + &peer("b", &pin(1))))
            .unwrap_err()
            .contains("the pin")
    );
    let many: String = (0..=MAX_PEERS)
        .map(|n| peer(&format!("p{n}"), ""))
        .collect();
    assert!(read(&many).unwrap_err().contains("10001 peers"));
}

#[test]
fn a_host_is_an_address_or_a_name_without_a_port() {
    for good in [
        "10.0.0.1",
        "::1",
        "fe80::1",
        "atlas",
        "a-b.example.com",
        "xn--bcher-kva.example",
    ] {
        assert!(PeerHost::new(good).is_ok(), "{good}");
    }
    for invalid in [
        "",
        ".",
        "a:1",
        "[::1]",
        "10.0.0",
        "1.2.3.4.5",
        "a b",
        "-a",
        "a-",
        "a..b",
        "http://a",
        "é",
        "0x7f.1",
    ] {
        assert_eq!(PeerHost::new(invalid), Err(HostError), "{invalid}");
    }
}

#[test]
fn scrape_url_is_validated_and_normalized() {
    for (good, shown) in [
        (
            "http://127.0.0.1:15692/metrics",
            "http://127.0.0.1:15692/metrics",
        ),
        ("http://broker", "http://broker:80/"),
        ("http://[::1]:9/m?x=1", "http://[::1]:9/m?x=1"),
        ("http://h?x=1", "http://h:80/?x=1"),
    ] {
        assert_eq!(ScrapeUrl::new(good).unwrap().to_string(), shown);
    }
    assert_eq!(ScrapeUrl::new("ftp://h/"), Err(UrlError::Scheme));
    for invalid in [
        "http://",
        "http:///m",
        "http://h:0/",
        "http://h:/",
        "http://h:+1/",
        "http://h:65536/",
        "http://u@h/",
        "http://[::1",
        "http://h/ x",
        "http://h/#f",
        "http://h/\n",
    ] {
        assert_eq!(ScrapeUrl::new(invalid), Err(UrlError::Form), "{invalid:?}");
    }
}

#[test]
fn mapped_metric_is_accepted_from_peers_and_has_one_scale() {
    let mut site = site();
    site.watches.push(watched(Signal::QueueDepth));
    let accepted = site.accepted();
    assert_eq!(
        accepted.scale("rabbitmq_queue_messages"),
        Some(Signal::QueueDepth.scale())
    );
    assert!(site.watches().contains_key("broker"));
    site.watches.push(WatchConfig {
        provider: ProviderName::new("other").unwrap(),
        ..watched(Signal::Ready)
    });
    assert!(matches!(site.write(), Err(SiteError::Scales(_))));
    site.watches[1] = site.watches[0].clone();
    assert!(matches!(site.write(), Err(SiteError::Twice { .. })));
}
