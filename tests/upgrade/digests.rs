//! The digests that a store, a backup or a machine keeps. A change would end a rollback, repeat a build or restart a
//! service. b5e7444a computed every expected value, so never update one.

use grid::testing::types::Digest;

use super::Fixture;
use super::keys::{import, unpack};
use crate::support::one_service;

/// Writes the release of the machine `box` to `out/`.
fn compose(fixture: &Fixture) {
    fixture.grid(&["compose", "box", "--out", "out"]);
}

/// Each service gets a new version, because grid keeps the stored id of an equal one.
#[test]
fn version_ids_and_image_keys() {
    require!("faketime");
    let fixture = import();
    for (old, new) in [
        ("\"v3\"", "\"v4\""),
        ("\"second\"", "\"third\""),
        ("\"on\"", "\"off\""),
        ("8100", "8101"),
        ("\"private\"", "\"private\", init = true"),
        ("\"9\"", "\"8\""),
    ] {
        fixture.bench.edit(old, new);
    }
    compose(&fixture);
    let ids = ["api", "built", "client", "model", "named", "shop"].map(|service| {
        let path = format!("out/commands/{service}/version");
        fixture.bench.read(&path)
    });
    assert_eq!(
        ids,
        [
            "522030514b94b416a9dfe5c4ca11c934e5f2e5c8799f4e209855dab17bb93c5a",
            "92db90847cb7b7229c5f166b96f14ce6d8918e59215d8fb128c9d9f32f501f3e",
            "e5969b7857388f060ff8a48621da22a02530a0b9689153d314e820df6a6c4fb6",
            "8b752036b36dc941b232ba821c9adf1ffe483dbe5e00cdae5d8ad6dc31eee38c",
            "e18ded68f79de1fa24d4884909b3fcfd445bba31d668e3edb28c614b5b6d144b",
            "dda2f7c888eab1300b41ef3e55a9e64b89bfeb540f7d84ead91b03009a81fc00",
        ]
    );
}

#[test]
fn build_inputs_and_the_marker_of_a_check() {
    require!("faketime");
    let fixture = import();
    compose(&fixture);
    let path = |name: &str| format!("out/commands/shop/{name}");
    for (name, expected) in [
        ("build", "# inputs 8303b1883577\n"),
        ("dependencies", "# inputs 57c400d7173f\n"),
        ("dependencies.key", "1fb07da7a8e3\tvendor\n"),
    ] {
        let text = fixture.bench.read(&path(name));
        assert!(text.contains(expected), "{name}: {text}");
    }
    assert!(fixture.bench.path(&path("web.check.1e2656d81650")).exists());
}

/// The lists of files and `applied_as` are left out, because they have the digests of generated scripts.
/// So is `grid-watch`, which that release lacks.
#[test]
fn providers_and_their_consumers_in_a_manifest() {
    require!("faketime");
    let fixture = import();
    compose(&fixture);
    let manifest = fixture.bench.read("out/manifest.json");
    let files = regex::Regex::new(r#""files":\[[^\]]*\]|,"applied_as":"\w+""#).unwrap();
    let settings = files.replace_all(&manifest, "");
    let watch = regex::Regex::new(r#""grid-watch":\{[^}]*\}\},"#).unwrap();
    let settings = watch.replace(&settings, "");
    assert_eq!(
        Digest::of(settings.as_bytes()).to_string(),
        "793f4ac7623a6dd4182af1489d6608c613a255f6de8fe0568ad1d636e6823a20",
        "{settings}"
    );
}

/// The fixture only provides a fixed directory for the absolute path.
#[test]
fn a_release_and_the_inputs_of_its_steps() {
    require!("faketime", "root");
    let fixture = unpack();
    let declaration = r#"
        mesh.name = "shop"
        nodes.m = { courier = "local", root = "m" }

        [services.app]
        node = "m"
        files = [
          { path = "a", content = "a", mode = "0640", owner = "root:root" },
          { path = "/tmp/grid-upgrade-keys/b", content = "b" },
        ]

        [services.daemon]
        node = "m"
        apply = ["true"]
    "#;
    fixture.bench.file("local/mesh.toml", declaration);
    let assert_planned = |line: &str| {
        let plan = fixture.bench.read("local/m/current/plan");
        assert!(plan.contains(line), "{plan}");
    };

    fixture.grid(&["--mesh", "local", "push", "m"]);
    assert_eq!(
        fixture.json(&["--mesh", "local", "status"])["machines"][0]["holds"],
        "7562c950bdf6418245aa72ceaf16bac7e5bf38a20ece5032238236b50e2832ab"
    );
    assert_planned("S\tapp\t-\t-\te3b0c44298fc\t7d94415970e1\te3b0c44298fc\t");
    assert_planned("S\tdaemon\ta\t-\te3b0c44298fc\t2fadb544aab3\te3b0c44298fc\t");
    fixture.grid(&["--mesh", "local", "restart", "daemon"]);
    assert_planned("S\tdaemon\ta\t-\te3b0c44298fc\td8cc5d0c0ac4\te3b0c44298fc\t");
}

#[test]
fn the_migrated_code_in_a_backup() {
    let bench = one_service(
        "files = [{ path = 'a', content = 'a' }]\npersist = ['media/']\nmigrate = ['true']",
    );
    bench.grid(&["push", "m"]).exits(0);
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    let keys = bench.read("../config/grid/identity.txt");
    let key: Option<age::x25519::Identity> = keys.lines().find_map(|line| line.parse().ok());
    let encrypted = std::fs::read(bench.path("app.age")).unwrap();
    let archive = age::decrypt(&key.unwrap(), &encrypted).unwrap();
    let archive = String::from_utf8_lossy(&archive);
    for field in [
        r#""id":"ce3f3b7cdccb270c9535b2809c94838d885ee190eb98b56f1579c440e57b87c8""#,
        r#""code":"b10ca9f12ac230cb7f88dba471b6233796e849d064d3ce43824623958f5f76c6""#,
    ] {
        assert!(archive.contains(field), "{archive:.1200}");
    }
}
