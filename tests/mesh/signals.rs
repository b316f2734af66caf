//! Errors in site and signals declarations.

use super::folder::{Folder, errors};

#[test]
fn invalid_signals_settings_show_expected_values() {
    let text = "[mesh]\nname = \"prod\"\n[signals]\nmode = \"swim\"\ntrust = \"pins\"\nport = 0\n[nodes.atlas]\n\
                pins = [\"ab\"]\n[services.site]\nnode = \"atlas\"\nmetrics = \"ftp://h/\"\n";
    let errors = errors(text);
    for part in [
        "SWIM membership runs in both modes",
        "invalid trust mode \"pins\": expected pin or spiffe",
        "the service name `site` is reserved for the site daemon",
        "64 hexadecimal digits",
        "must start with http://",
    ] {
        assert!(errors.contains(part), "{part} is not in {errors}");
    }
}

#[test]
fn invalid_daemon_settings_and_metric_mappings_show_expected_values() {
    let text = "[mesh]\nname = \"prod\"\n[signals.settings]\npoll_interval_ms = 5\npoll_atempts = 2\n[nodes.atlas]\n\
                [services.broker]\nnode = \"atlas\"\nmetrics = \"http://h/\"\n\
                signals = { score = { by = \"queue\" }, map = { queue-dept = [\"a-b\"], ready = [\"a b\"] } }\n\
                [services.one]\nmetrics = \"http://h/\"\nsignals = { score = { by = \"queue-depth\" } }\n\
                [services.two]\nmetrics = \"http://h/\"\nsignals = { score = { capacity = 2 } }\n\
                [services.three]\nmetrics = \"http://h/\"\nsignals = { score = { by = \"kv-cache-pressure\", capacity = 0 } }\n\
                [services.four]\nmetrics = \"http://h/\"\nsignals = { score = { by = \"kv-cache-pressure\", capacity = 2 } }\n\
                [services.other.signals]\nmap = { ready = [\"q\"], queue-depth = [\"q\"] }\n";
    let errors = errors(text);
    for part in [
        "mesh.toml:4:20",
        "poll_interval_ms = 5 is not between 100 and 86400000",
        "did you mean `poll_attempts`?",
        "`queue-depth`",
        "did you mean `queue-depth`?",
        "a metric name must consist of letters, digits",
        "`signals` requires `metrics`",
        "scoring by queue depth requires `capacity`",
        "missing key `by` in `score`",
        "a capacity must be finite and greater than 0",
        "scoring by KV-cache pressure takes no `capacity`",
        "q is mapped to a queue depth",
    ] {
        assert!(errors.contains(part), "{part} is not in {errors}");
    }
}

const SITES: &str = "[mesh]\nname = \"prod\"\n[signals]\nmode = \"poll\"\n";

#[test]
fn invalid_site_addresses_and_pins_are_all_reported_with_location() {
    let pin = "ab".repeat(32);
    let colons = "AB:".repeat(31) + "AB";
    let text = format!(
        "{SITES}[nodes.a]\naddress = \"10.0.0.1\"\npins = [\"{pin}\"]\n\
         [nodes.b]\naddress = \"fe80::1%eth0\"\npins = [\"{colons}\"]\n\
         [nodes.c]\naddress = \"127.1\"\n[nodes.d]\naddress = \"10.0.0.256\"\n\
         [nodes.e]\naddress = \"::ffff:127.0.0.1\"\n[nodes.f]\naddress = \"0.0.0.0\"\n\
         [nodes.g]\naddress = \"169.254.169.254\"\n[nodes.h]\naddress = \"ff02::1\"\n\
         [nodes.i]\naddress = \"::ffff:10.0.0.1\"\n[nodes.j]\naddress = \"Atlas.example.org\"\n\
         [nodes.k]\naddress = \"atlas.example.org\"\n\
         [nodes.l]\naddress = \"10.0.0.9\"\npins = [\"{}\", \"{}\"]\n[nodes.10]\n",
        "cd".repeat(32),
        "CD".repeat(32)
    );
    insta::assert_snapshot!(errors(&text), @r#"
    mesh.toml:9:11: the other sites cannot reach b at "fe80::1%eth0"
      9 | address = "fe80::1%eth0"
        |           ^^^^^^^^^^^^^^
        = an IPv6 zone ID is only valid on one machine; use an address without one

    mesh.toml:10:9: b and a have the same pin, but sites cannot share a certificate
      10 | pins = ["AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB"]
         |         ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
         = use the SHA-256 of b's own certificate; a declares this pin at mesh.toml:7

    mesh.toml:12:11: the other sites cannot reach c at "127.1"
      12 | address = "127.1"
         |           ^^^^^^^
         = use a full IPv4 address, an IPv6 address, or a DNS name whose last label is not a number

    mesh.toml:14:11: the other sites cannot reach d at "10.0.0.256"
      14 | address = "10.0.0.256"
         |           ^^^^^^^^^^^^
         = use a full IPv4 address, an IPv6 address, or a DNS name whose last label is not a number

    mesh.toml:16:11: ::ffff:127.0.0.1 is a loopback, link-local, unspecified, multicast, broadcast or cloud metadata address, so sites will not poll e
      16 | address = "::ffff:127.0.0.1"
         |           ^^^^^^^^^^^^^^^^^^
         = use an address that the other sites can reach; for testing, set `special_addresses = true` in `[signals.settings]`

    mesh.toml:18:11: 0.0.0.0 is a loopback, link-local, unspecified, multicast, broadcast or cloud metadata address, so sites will not poll f
      18 | address = "0.0.0.0"
         |           ^^^^^^^^^
         = use an address that the other sites can reach; for testing, set `special_addresses = true` in `[signals.settings]`

    mesh.toml:20:11: 169.254.169.254 is a loopback, link-local, unspecified, multicast, broadcast or cloud metadata address, so sites will not poll g
      20 | address = "169.254.169.254"
         |           ^^^^^^^^^^^^^^^^^
         = use an address that the other sites can reach; for testing, set `special_addresses = true` in `[signals.settings]`

    mesh.toml:22:11: ff02::1 is a loopback, link-local, unspecified, multicast, broadcast or cloud metadata address, so sites will not poll h
      22 | address = "ff02::1"
         |           ^^^^^^^^^
         = use an address that the other sites can reach; for testing, set `special_addresses = true` in `[signals.settings]`

    mesh.toml:24:11: sites i and a have the same address, ::ffff:10.0.0.1, and would listen on the same port
      24 | address = "::ffff:10.0.0.1"
         |           ^^^^^^^^^^^^^^^^^
         = give each site its own address; a is declared at mesh.toml:6

    mesh.toml:28:11: sites k and j have the same address, atlas.example.org, and would listen on the same port
      28 | address = "atlas.example.org"
         |           ^^^^^^^^^^^^^^^^^^^
         = give each site its own address; j is declared at mesh.toml:26

    mesh.toml:31:77: duplicate pin
      31 | …dcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcd", "CDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCDCD"]
         |                                          ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
         = remove the duplicate; a second pin is only needed while renewing the certificate

    mesh.toml:32:8: the other sites cannot reach 10 at "10"
      32 | [nodes.10]
         |        ^^
         = use a full IPv4 address, an IPv6 address, or a DNS name whose last label is not a number
    "#);
}

#[test]
fn special_peer_addresses_require_opt_in() {
    let right = |signals: &str, nodes: &str| {
        let text = format!("[mesh]\nname = \"prod\"\n[signals]\n{signals}\n{nodes}");
        let folder = Folder::new(&[("mesh.toml", &text)]);
        folder.load().unwrap_or_else(|wrong| panic!("{wrong}"));
    };
    let two = "[nodes.a]\naddress = \"127.0.0.1\"\n[nodes.b]\naddress = \"127.0.0.2\"\n";
    right(
        "mode = \"poll\"\nsettings = { special_addresses = true }",
        two,
    );
    right("mode = \"gossip\"", two);
    right("mode = \"poll\"", "[nodes.a]\naddress = \"127.0.0.1\"\n");
    // Without sites, an address is whatever ssh makes of it.
    let none = "[mesh]\nname = \"prod\"\n[nodes.a]\naddress = \"127.1\"\n[nodes.b]\naddress = \"fe80::1%eth0\"\n";
    Folder::new(&[("mesh.toml", none)]).load().unwrap();
}

#[test]
fn site_port_equal_to_default_metrics_port_is_rejected() {
    let text = format!("{SITES}port = 9092\n[nodes.a]\naddress = \"10.0.0.1\"\n");
    insta::assert_snapshot!(errors(&text), @"
    mesh.toml:5:8: `port` and `metrics_port` are both 9092
      5 | port = 9092
        |        ^^^^
        = change one of them; the defaults are 9091 and 9092
    ");
}

#[test]
fn all_inconsistent_settings_are_reported_together() {
    let text = format!(
        "{SITES}state = \"/var/{{node}}\"\nport = 9092\nmetrics_port = 9092\n[signals.settings]\n\
         poll_interval_ms = 300000\nscrape_interval_ms = 600000\npoll_total_ms = 4000\n\
         scrape_timeout_ms = 700000\nsite_connections = 300\n[nodes.a]\naddress = \"10.0.0.1\"\n"
    );
    insta::assert_snapshot!(errors(&text), @r#"
    mesh.toml:5:9: `state` does not support placeholders in braces
      5 | state = "/var/{node}"
        |         ^^^^^^^^^^^^^
        = use a literal path, or omit `state` to use `/var/lib/grid-site/<mesh>`

    mesh.toml:7:16: `port` and `metrics_port` are both 9092
      7 | metrics_port = 9092
        |                ^^^^
        = change one of them; the defaults are 9091 and 9092

    mesh.toml:9:20: poll_interval_ms = 300000 must be less than 120000, or readings would expire before they are refreshed
      9 | poll_interval_ms = 300000
        |                    ^^^^^^

    mesh.toml:10:22: scrape_interval_ms = 600000 must be less than 120000, or readings would expire before they are refreshed
      10 | scrape_interval_ms = 600000
         |                      ^^^^^^

    mesh.toml:11:17: poll_attempt_ms = 5000 must not exceed poll_total_ms = 4000
      11 | poll_total_ms = 4000
         |                 ^^^^

    mesh.toml:12:21: scrape_timeout_ms = 700000 must not exceed scrape_interval_ms = 600000
      12 | scrape_timeout_ms = 700000
         |                     ^^^^^^

    mesh.toml:13:20: site_connections = 300 exceeds the connections available to peers: connections = 256, with 8 reserved for local clients
      13 | site_connections = 300
         |                    ^^^
    "#);
    let text = format!(
        "{SITES}[signals.settings]\nhandshake_ms = 1\npoll_attempts = 0\nconnections = 8\n[nodes.a]\n"
    );
    insta::assert_snapshot!(errors(&text), @"
    mesh.toml:6:16: handshake_ms = 1 is not between 100 and 86400000
      6 | handshake_ms = 1
        |                ^

    mesh.toml:7:17: poll_attempts = 0 is not between 1 and 16
      7 | poll_attempts = 0
        |                 ^

    mesh.toml:8:15: local_connections = 8 must be less than connections = 8, or peers cannot connect
      8 | connections = 8
        |               ^
    ");
}
