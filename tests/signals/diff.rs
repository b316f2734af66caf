//! `grid signals diff`: which sites a push would restart, and which must be updated first.

use crate::support::Bench;
use crate::support::schema::hold;
use serde_json::Value;

/// Three local machines that are sites, all pushed.
fn pushed(signals: &str) -> Bench {
    let bench = Bench::new("[mesh]\nname = \"prod\"\n");
    let node = |name: &str| format!("[nodes.{name}]\nroot = {:?}\n", bench.path(name));
    let text = format!(
        "[mesh]\nname = \"prod\"\n[signals]\ncheck = [\"true\"]\n{signals}\n[defaults]\ncourier = \"local\"\n{}{}{}\
         [services.pool]\nnode = \"atlas\"\n",
        node("atlas"),
        node("borealis"),
        node("cygnus")
    );
    bench.file("mesh.toml", &text);
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

fn told(bench: &Bench) -> String {
    let seen = bench.grid(&["signals", "diff", "--json"]).exits(0);
    let view: Value = serde_json::from_slice(seen.raw()).unwrap();
    hold("signals-diff", &[view]);
    bench.grid(&["signals", "diff"]).exits(0).stdout()
}

#[test]
fn mode_change_restarts_every_site_and_no_op_changes_are_omitted() {
    let bench = pushed("");
    assert_eq!(told(&bench), "");
    bench.grid(&["signals", "diff", "--exit-code"]).exits(0);
    bench.edit(
        "[signals]\n",
        "[signals]\nmode = \"poll\"\nregion = \"eu\"\n",
    );
    insta::assert_snapshot!(told(&bench), @r#"
    SITE      EFFECT    DETAILS
    atlas     restarts  mode = "poll" is declared
    borealis  restarts  mode = "poll" is declared
    cygnus    restarts  mode = "poll" is declared
    "#);
    bench.grid(&["signals", "diff", "--exit-code"]).exits(6);
    bench
        .grid(&["signals", "diff", "atlas", "--exit-code"])
        .exits(6);
    bench.grid(&["signals", "diff", "altas"]).exits(2);
    // Nothing was sent and nothing minted: the push has it all to do still.
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(told(&bench), "");
}

#[test]
fn trust_change_reloads_under_gossip_and_restarts_under_poll() {
    let bench = pushed("");
    bench.edit("[signals]\n", "[signals]\ntrust = \"spiffe\"\n");
    insta::assert_snapshot!(told(&bench), @r#"
    SITE      EFFECT  DETAILS
    atlas     live    reloads: trust = "spiffe", removal of peer pins
    borealis  live    reloads: trust = "spiffe", removal of peer pins
    cygnus    live    reloads: trust = "spiffe", removal of peer pins
    "#);
    let bench = pushed("mode = \"poll\"");
    bench.edit(
        "[signals]\n",
        "[signals]\ntrust = \"spiffe\"\nport = 9191\n",
    );
    insta::assert_snapshot!(told(&bench), @r#"
    SITE      EFFECT    DETAILS
    atlas     restarts  trust = "spiffe" is declared; port changed; reloads: removal of peer pins
    borealis  restarts  trust = "spiffe" is declared; port changed; reloads: removal of peer pins
    cygnus    restarts  trust = "spiffe" is declared; port changed; reloads: removal of peer pins
    "#);
}

#[test]
fn renewal_restarts_site_after_peers_reload_pins() {
    slow!();
    let bench = pushed("mode = \"poll\"");
    bench
        .grid(&["hold", "cygnus", "in the rack on Monday"])
        .exits(0);
    bench.grid(&["rotate", "--site", "atlas"]).exits(0);
    insta::assert_snapshot!(told(&bench), @"
    SITE      EFFECT    DETAILS
    atlas     restarts  identity renewal in progress; reloads: own pins in the peer list
                        must first be acknowledged by borealis, cygnus
    borealis  live      reloads: pins of atlas
    cygnus    live      reloads: pins of atlas; on hold: in the rack on Monday, so a push skips it
    ");
    bench.grid(&["unhold", "cygnus"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(told(&bench), "");
    let bench = pushed("mode = \"poll\"\ntrust = \"spiffe\"");
    bench.grid(&["rotate", "--site", "atlas"]).exits(0);
    insta::assert_snapshot!(told(&bench), @"
    SITE   EFFECT  DETAILS
    atlas  live    reloads: renewed certificate
    ");
}

#[test]
fn peer_and_scrape_changes_are_listed_separately() {
    let bench = pushed("mode = \"poll\"");
    bench.edit(
        "[services.pool]\n",
        "[services.pool]\nmetrics = \"http://127.0.0.1:9/metrics\"\n",
    );
    bench.edit("[nodes.cygnus]", "[nodes.delphi]");
    insta::assert_snapshot!(told(&bench), @"
    SITE      EFFECT  DETAILS
    atlas     live    reloads: scrape targets, new peers delphi, removed peers cygnus, SWIM keys
    borealis  live    reloads: new peers delphi, removed peers cygnus, SWIM keys
    delphi    comes
    ");
    let pin = "ab".repeat(32);
    bench.edit(
        "[nodes.borealis]\n",
        &format!("[nodes.borealis]\npins = [\"{pin}\"]\n"),
    );
    let said = bench
        .grid(&["signals", "diff", "borealis"])
        .exits(0)
        .stdout();
    assert!(said.contains("leaves"), "{said}");
}

#[test]
fn own_address_change_and_mesh_without_sites_are_reported() {
    let bench = pushed("mode = \"poll\"");
    bench.edit(
        "[nodes.borealis]\n",
        "[nodes.borealis]\naddress = \"10.0.0.2\"\n",
    );
    insta::assert_snapshot!(told(&bench), @"
    SITE      EFFECT  DETAILS
    atlas     live    reloads: addresses of borealis
    borealis  live    reloads: own address in the peer list
    cygnus    live    reloads: addresses of borealis
    ");
    let bench = Bench::new("[mesh]\nname = \"prod\"\n[nodes.atlas]\n");
    let said = bench.grid(&["signals", "diff"]).exits(0).all();
    assert!(said.contains("no sites:"), "{said}");
}
