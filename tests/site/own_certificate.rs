//! A certificate that peers would reject is reported in the status, the log, the metrics and `grid site check`.

use std::process::Output;

use crate::support::site::client::{Caller, post, report};
use crate::support::site::{Ask, Authority, Certified, Site, until};
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};

const ADMITTED: &str = "grid_site_certificate_admitted";
const EPOCH: &str = "0123456789abcdef0123456789abcdef";

pub(super) fn check(site: &Site) -> Output {
    std::process::Command::new(env!("CARGO_BIN_EXE_grid"))
        .args(["site", "check", "--config"])
        .arg(site.config())
        .output()
        .unwrap()
}

fn waits(site: &Site) -> String {
    let status = site.json("status.json");
    status.map_or(String::new(), |status| status["waits_for"].to_string())
}

/// Holds that a site with this identity is told to be refused by its peers for this reason, and takes reports.
fn is_refused(site: &mut Site, identity: Certified, why: &str) {
    site.identity = identity;
    site.start();
    let checked = check(site);
    let said = String::from_utf8_lossy(&checked.stderr).into_owned();
    assert_eq!(checked.status.code(), Some(1), "{said}");
    for part in [
        why,
        "the site's peers reject its certificate",
        "grid rotate --site",
    ] {
        assert!(said.contains(part), "{part}\n{said}");
    }
    until("the status says it", || {
        let waits = waits(site);
        (waits.contains(why) && waits.contains("a certificate that peers accept")).then_some(())
    });
    until("the log says it, once", || {
        let log = site.log();
        (log.matches("the site's peers reject its certificate")
            .count()
            == 1)
            .then_some(())
    });
    assert!(site.metrics().contains(&format!("{ADMITTED} 0\n")));
    // Its own gateways know it all the same.
    let mut local = Caller::connect(site.socket(), Some(&site.identity)).unwrap();
    let answer = local.ask(&post(&report(EPOCH, 1, 0, true))).unwrap();
    assert_eq!(answer.status, 204);
}

fn is_admitted(site: &Site) {
    until("it is admitted", || {
        (check(site).status.success() && site.counter(ADMITTED) == 1 && waits(site) == "null")
            .then_some(())
    });
}

fn issued(authority: &Authority, uris: &[&str], until: i32) -> Certified {
    let usages = &[ServerAuth, ClientAuth];
    authority.issue(&Ask {
        uris,
        until,
        usages,
    })
}

#[test]
fn invalid_own_certificate_is_reported_and_fails_check_under_spiffe() {
    let authority = Authority::new();
    let own = "spiffe://grid.internal/site/atlas";
    let wrong = [
        (
            authority.site("borealis"),
            "certificate belongs to site borealis, but this site is atlas",
        ),
        (
            issued(&authority, &[], 2999),
            "certificate must have exactly one SPIFFE ID",
        ),
        (
            issued(&authority, &[own, own], 2999),
            "certificate must have exactly one SPIFFE ID",
        ),
        (
            issued(&authority, &["spiffe://example.org/site/atlas"], 2999),
            "exactly one SPIFFE ID",
        ),
        (
            issued(&authority, &[own], 2001),
            "certificate expired on 2001-01-01",
        ),
        (
            Authority::new().site("atlas"),
            "not issued by a CA in authorities.pem",
        ),
        (
            authority.issue(&Ask {
                uris: &[own],
                until: 2999,
                usages: &[ServerAuth],
            }),
            "not issued by a CA in authorities.pem",
        ),
    ];
    for (identity, why) in wrong {
        let mut site = Site::new("atlas", &authority);
        site.trust = "spiffe";
        is_refused(&mut site, identity, why);
        // One that is right is taken up live.
        site.identity = authority.site("atlas");
        site.write();
        is_admitted(&site);
        assert!(site.runs());
        assert!(site.log().contains("accept its certificate again"));
    }
}

#[test]
fn unpinned_own_certificate_is_reported_and_fails_check_under_pin() {
    let authority = Authority::new();
    let (right, wrong) = (authority.site("atlas"), authority.site("atlas"));
    let expired = issued(&authority, &["spiffe://grid.internal/site/atlas"], 2001);
    for (pins, identity, why) in [
        (
            vec![right.pin()],
            wrong.clone(),
            "certificate's SHA-256 is not among the pins of atlas",
        ),
        (
            vec![],
            right.clone(),
            "certificate's SHA-256 is not among the pins of atlas",
        ),
        (
            vec![expired.pin()],
            expired.clone(),
            "certificate expired on 2001-01-01",
        ),
    ] {
        let mut site = Site::new("atlas", &authority);
        site.peers.push(("atlas".to_owned(), site.address, pins));
        is_refused(&mut site, identity.clone(), why);
        if identity.pin() != expired.pin() {
            // Its pin is put beside the other, as in a renewal, and the other goes.
            for pins in [vec![right.pin(), identity.pin()], vec![identity.pin()]] {
                site.peers[0].2 = pins;
                site.peers[0].2.dedup();
                site.write();
                is_admitted(&site);
            }
        }
        assert!(site.runs());
    }
}

#[test]
fn own_certificate_is_not_validated_under_gossip() {
    let authority = Authority::new();
    let mut site = Site::new("atlas", &authority);
    (site.mode, site.trust) = ("gossip", "spiffe");
    site.identity = issued(&authority, &["spiffe://grid.internal/site/atlas"], 2001);
    site.start();
    assert!(check(&site).status.success());
    let metrics = site.metrics();
    assert!(!metrics.contains(&format!("\n{ADMITTED} ")), "{metrics}");
}
