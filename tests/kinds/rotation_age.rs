//! `grid rotate --older-than`.

use crate::support::Bench;

fn mesh() -> Bench {
    Bench::new(
        r#"[mesh]
name = "prod"
[nodes.atlas]
courier = "local"
root = "machines/atlas"
[services.db]
node = "atlas"
provides = { kind = "redis", via = ["true"] }
[services.shop]
node = "atlas"
consumes = ["db"]
"#,
    )
}

/// The consumers that a rotation selects when the clock is `offset` ahead.
fn rotated(bench: &Bench, offset: &str, arguments: &[&str]) -> Vec<String> {
    let seen = bench.grid_at(
        offset,
        &[&["rotate", "--json", "--older-than"], arguments].concat(),
    );
    let view: serde_json::Value = serde_json::from_slice(seen.exits(0).raw()).unwrap();
    let changes = view["changed"].as_array().unwrap().iter();
    changes
        .map(|change| change["consumer"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn only_accounts_of_the_given_age_are_rotated() {
    require!("faketime");
    let bench = mesh();
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["issue", "db/partner", "--outside"]).exits(0);
    bench.edit(
        "[services.shop]",
        "[services.blog]\nnode = 'atlas'\nconsumes = ['db']\n[services.shop]",
    );
    bench.grid_at("+20d", &["push", "--all"]).exits(0);
    assert_eq!(rotated(&bench, "+29d", &["30d"]), [""; 0]);
    assert_eq!(rotated(&bench, "+31d", &["30d"]), ["shop"]);
    assert_eq!(rotated(&bench, "+31d", &["30d"]), [""; 0]);
    bench.grid_at("+31d", &["push", "--all"]).exits(0);
    assert_eq!(rotated(&bench, "+51d", &["4w", "db/*"]), ["blog"]);
    assert_eq!(
        rotated(&bench, "+51d", &["720h", "db/partner", "db/shop"]),
        ["partner"]
    );
}

#[test]
fn an_age_needs_a_unit_and_applies_only_to_accounts() {
    let bench = mesh();
    for arguments in [
        &["30"][..],
        &["1y"],
        &["d"],
        &["99999999999d"],
        &["30d", "--ca"],
    ] {
        bench
            .grid(&[&["rotate", "--older-than"], arguments].concat())
            .exits(2);
    }
}
