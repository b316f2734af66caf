//! `assets`.

use super::draining::log;
use super::rollouts::push;
use crate::support::Bench;
use crate::support::requirements::exhaustive;

/// The build writes a hashed file and a manifest. `apply` logs the hashed files that every machine has at that moment.
const MESH: &str = r#"
[mesh]
name = "shop"

[defaults]
courier = "local"

[nodes]
web1 = { root = "machines/web1" }
web2 = { root = "machines/web2" }
web3 = { root = "machines/web3" }

[services.app]
nodes = ["web1", "web2"]
files = [{ path = "version", source = "version" }, { path = "node", template = "node.j2" }]
build = ["sh", "-c", "mkdir -p 'static/c s' && cp version \"static/c s/$(cat version)\" && cp version static/manifest"]
apply = ["sh", "-c", "for web in DIR/machines/*/current/services/app; do echo $(ls \"$web/static/c s\"); done | sort -u >> DIR/log; ! test -e DIR/broken-$(cat node)-$(cat version)"]
assets = ["static/"]
rollout = { waves = [1] }
"#;

fn declared() -> Bench {
    let bench = Bench::new("");
    let directory = bench.mesh.to_str().unwrap();
    bench.file("mesh.toml", &MESH.replace("DIR", directory));
    bench.file("node.j2", "{{ node.name }}");
    bench.file("version", "v1");
    bench
}

fn deployed() -> Bench {
    let bench = declared();
    push(&bench).exits(0);
    log(&bench);
    bench
}

fn asset(bench: &Bench, node: &str, name: &str) -> String {
    bench.read(&format!(
        "machines/{node}/current/services/app/static/{name}"
    ))
}

#[test]
fn every_machine_has_the_old_and_the_new_assets_throughout_a_rollout() {
    let bench = deployed();
    bench.file("version", "v2");
    push(&bench).exits(0);
    assert_eq!(log(&bench), "v1 v2, v1 v2");
    assert_eq!(asset(&bench, "web2", "c s/v1"), "v1");
    assert_eq!(asset(&bench, "web2", "manifest"), "v2");

    bench.file("version", "v3");
    let output = push(&bench).exits(0).all();
    assert!(!output.contains("set aside"), "{output}");
    assert_eq!(log(&bench), "v1 v2 v3, v2 v3, v2 v3");

    bench.grid(&["rollback", "app"]).exits(0);
    assert!(log(&bench).split(", ").all(|set| set.ends_with("v2 v3")));
    assert_eq!(asset(&bench, "web1", "manifest"), "v2");
}

#[test]
fn a_machine_added_during_a_halt_and_a_third_version_get_all_running_assets() {
    if !exhaustive() {
        return;
    }
    let bench = deployed();
    bench.file("broken-web2-v2", "");
    bench.file("version", "v2");
    push(&bench).exits(4);
    assert_eq!(asset(&bench, "web2", "c s/v2"), "v2");
    assert_eq!(asset(&bench, "web2", "manifest"), "v1");
    log(&bench);

    bench
        .grid(&["assign", "app", "web1", "web2", "web3"])
        .exits(0);
    push(&bench).exits(4);
    assert_eq!(log(&bench), "v1 v2");

    bench.file("version", "v3");
    push(&bench).exits(0);
    assert_eq!(log(&bench), "v1 v2 v3, v1 v2 v3, v1 v2 v3");
}

#[test]
fn the_first_rollout_with_assets_covers_the_running_version() {
    if !exhaustive() {
        return;
    }
    let bench = declared();
    bench.edit("assets =", "# assets =");
    push(&bench).exits(0);
    log(&bench);
    bench.edit("# assets =", "assets =");
    bench.file("version", "v2");
    push(&bench).exits(0);
    assert_eq!(log(&bench), "v1 v2, v1 v2");
}

#[test]
fn an_empty_directory_is_noted_and_an_invalid_one_refused() {
    let bench = deployed();
    bench.edit("[\"static/\"]", "[\"public\"]");
    bench.file("version", "v2");
    (push(&bench).exits(0)).prints("the `assets` directories of app have no files");
    let valid = bench.read("mesh.toml");
    for (value, error) in [
        (r#"["/srv/static"]"#, "invalid directory in `assets`"),
        (r#"["../static"]"#, "invalid directory in `assets`"),
        (r#"["static/*"]"#, "invalid directory in `assets`"),
        (r#"[""]"#, "invalid directory in `assets`"),
        ("[\"a/b\"]\npersist = [\"a/\"]", "overlaps a/ in `persist`"),
    ] {
        bench.file("mesh.toml", &valid.replace("[\"public\"]", value));
        bench.grid(&["check"]).exits(3).prints(error);
    }
}

#[test]
fn a_version_gets_no_sprockets_manifest_of_another() {
    slow!();
    let bench = declared();
    bench.edit(
        "static/manifest",
        "static/.sprockets-manifest-$(cat version node).json",
    );
    push(&bench).exits(0);
    bench.file("version", "v2");
    push(&bench).exits(0);
    let manifests = bench.path("machines/web1/current/services/app/static/.sprockets-*");
    let found: Vec<_> = glob::glob(manifests.to_str().unwrap())
        .unwrap()
        .flatten()
        .collect();
    assert_eq!(
        found,
        [manifests.with_file_name(".sprockets-manifest-v2web1.json")]
    );
    assert_eq!(asset(&bench, "web1", "c s/v1"), "v1");
}
