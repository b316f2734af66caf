//! An agent of another CA renews a site's certificate. The bed `vault-renewal` makes these checks with Vault.

use super::own_certificate::check;
use super::renewal::{failures, no_poll_fails};
use crate::support::Bench;
use crate::support::site::client::{Caller, post, report};
use crate::support::site::{Ask, Authority, Site, until};

const EPOCH: &str = "0123456789abcdef0123456789abcdef";
const HOUR: u64 = 3600;

fn external(name: &str, authority: &Authority, mode: &'static str) -> Site {
    let mut site = Site::new(name, authority);
    (site.mode, site.trust, site.is_external) = (mode, "spiffe", true);
    site.identity = authority.site_for(name, 60, 86_340);
    site
}

fn renew(site: &mut Site, authority: &Authority) {
    site.identity = authority.site_for(&site.name, 60, 86_340);
    site.write();
}

fn await_status(site: &Site, key: &str, part: &str) {
    until(&format!("{key} has {part}"), || {
        let status = site.json("status.json")?;
        status[key].to_string().contains(part).then_some(())
    });
}

fn check_error(site: &Site) -> String {
    let output = check(site);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

#[test]
fn renewals_fail_no_poll_lose_no_report_and_restart_nothing() {
    let authority = Authority::new();
    let [mut atlas, mut borealis] =
        ["atlas", "borealis"].map(|name| external(name, &authority, "poll"));
    atlas.knows(&borealis);
    borealis.knows(&atlas);
    atlas.start();
    borealis.start();
    let before = failures(&borealis);
    for sequence in 1..=3 {
        let replaced = atlas.identity.clone();
        for site in [&mut atlas, &mut borealis] {
            renew(site, &authority);
        }
        let request = post(&report(EPOCH, sequence, 0, true));
        let send = |identity| {
            Caller::connect(atlas.socket(), Some(identity))
                .ok()?
                .ask(&request)
                .ok()
        };
        let answer = until("the report with the new file is answered", || {
            send(&atlas.identity)
        });
        assert_eq!(answer.status, 204);
        assert!(send(&replaced).is_none());
        no_poll_fails(&borealis, &before);
    }
    assert!(atlas.runs() && borealis.runs());
    assert_eq!(
        atlas.counter("grid_site_certificate_lifetime_seconds"),
        86_400
    );

    atlas.trust = "pin";
    atlas.write();
    assert_eq!(atlas.ended().code(), Some(75));
}

#[test]
fn under_gossip_a_switch_to_pin_stops_the_loading_without_a_restart() {
    let authority = Authority::new();
    let mut site = external("atlas", &authority, "gossip");
    site.start();
    renew(&mut site, &authority);
    let loaded = site.identity.pin();
    await_status(&site, "certificate", &loaded);
    site.trust = "pin";
    site.write();
    await_status(&site, "trust", "pin");
    renew(&mut site, &authority);
    await_status(&site, "waits_for", "not reloaded");
    await_status(&site, "certificate", &loaded);
    assert!(site.runs());
}

#[test]
fn the_probe_warns_of_an_overdue_renewal_and_keeps_its_exit_code() {
    for mode in ["poll", "gossip"] {
        let authority = Authority::new();
        let mut site = external("atlas", &authority, mode);
        site.start();
        let bench = Bench::new("mesh.name = 'prod'\n");
        bench.file("ca.pem", &authority.pem);
        let (state, file) = (site.folder().join("state"), site.external_file());
        let declaration = format!(
            "mesh.name = 'prod'\n[signals]\nmode = '{mode}'\ntrust = 'spiffe'\nauthorities = 'ca.pem'\nstate = {state:?}\n\
             check = ['true']\n[nodes.atlas]\ncourier = 'local'\nroot = 'atlas'\nsite = {{ certificate = '{file}', key = '{file}' }}\n"
        );
        bench.file("mesh.toml", &declaration);
        bench.grid(&["push", "--all"]).exits(0);
        for (age, left, warns) in [
            (23 * HOUR + 1800, 1800, true),
            (21 * HOUR, 3 * 3600, false),
            (3000 * 24 * HOUR, 29 * 86_400, true),
            (3000 * 24 * HOUR, 31 * 86_400, false),
        ] {
            site.identity = authority.site_for("atlas", age, left);
            site.write();
            await_status(&site, "certificate", &site.identity.pin());
            let output = bench
                .grid(&["status", "--probe", "--exit-code"])
                .exits(0)
                .all();
            assert_eq!(
                output.contains("site.pem expires on"),
                warns,
                "{left}: {output}"
            );
        }
    }
}

#[test]
fn a_rejected_certificate_is_named_with_a_remedy_that_can_help() {
    let (authority, successor) = (Authority::new(), Authority::named("successor"));
    let mut site = external("atlas", &authority, "poll");
    site.start();
    let server_only = authority.issue(&Ask {
        uris: &["spiffe://grid.internal/site/atlas"],
        until: 2999,
        usages: &[rcgen::ExtendedKeyUsagePurpose::ServerAuth],
    });
    for (identity, cause, remedy) in [
        (
            authority.site_for("atlas", HOUR, -60),
            "certificate expired on",
            "issue a new certificate",
        ),
        (
            server_only,
            "for both client and server use",
            "issue a new certificate",
        ),
        (
            Authority::new().site("atlas"),
            "fails verification against CN=prod authority",
            "if it has a new key",
        ),
        (
            successor.site("atlas"),
            "CN=successor, O=ai-grid, is not among",
            "an intermediate must be listed",
        ),
    ] {
        site.identity = identity;
        site.write();
        await_status(&site, "waits_for", cause);
        await_status(&site, "waits_for", &site.external_file());
        let error = check_error(&site);
        for part in [&site.external_file(), cause, remedy] {
            assert!(error.contains(part), "{part}: {error}");
        }
        assert!(!error.contains("rotate"), "{error}");
    }
    site.authorities += &successor.pem;
    site.write();
    until("the check passes", || {
        check(&site).status.success().then_some(())
    });
}

#[test]
fn a_missing_certificate_is_named_with_the_order_of_services() {
    let mut site = external("atlas", &Authority::new(), "poll");
    let order = "services start in the order of their names";
    site.write();
    std::fs::remove_file(site.external_file()).unwrap();
    assert_eq!(site.command().status().unwrap().code(), Some(1));
    for error in [site.log(), check_error(&site)] {
        assert!(
            error.contains(&site.external_file()) && error.contains(order),
            "{error}"
        );
    }
    site.is_external = false;
    site.write();
    std::fs::remove_file(site.folder().join("identity.pem")).unwrap();
    assert!(!check_error(&site).contains(order));
}

#[test]
fn the_example_is_valid() {
    let mut bench = Bench::new(include_str!("../../examples/renewal/mesh.toml"));
    for (name, text) in [
        (
            "agent.hcl",
            include_str!("../../examples/renewal/agent.hcl"),
        ),
        (
            "role-id.j2",
            include_str!("../../examples/renewal/role-id.j2"),
        ),
        (
            "secret-id.j2",
            include_str!("../../examples/renewal/secret-id.j2"),
        ),
        ("authorities.pem", &Authority::new().pem),
        ("grid", "program"),
    ] {
        bench.file(name, text);
    }
    for name in ["ATLAS_SECRET_ID", "BOREALIS_SECRET_ID"] {
        bench.variables.insert(name.into(), "identifier".into());
    }
    let output = bench.grid(&["check"]).exits(0).all();
    assert!(!output.contains("warning"), "{output}");
    bench.grid(&["plan", "--all"]).exits(0);
}
