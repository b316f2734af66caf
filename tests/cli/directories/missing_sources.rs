//! Commands that send no release work in a checkout that lacks sources.

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};

use crate::support::{Bench, one_service, schema, with_billing};

const UNKNOWN: &str = "cannot tell which machines are behind: ";
const NO_DIST: &str = "directory \"dist\" not found";

/// The demo mesh and the service `web` with data, all deployed.
fn deployed() -> Bench {
    let bench = with_billing();
    let web = "[services.web]\nnode = 'cygnus'\napply = ['true']\npersist = ['media/']\n\
               files = [{ path = '.', source = 'dist/' }]\n";
    bench.file("mesh.d/web.toml", web);
    bench.file("dist/index.html", "v1");
    bench.grid(&["push", "--all"]).exits(0);
    bench.file(UPLOAD, "photo");
    bench
}

const UPLOAD: &str = "machines/cygnus/grid/current/services/web/media/a";

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[test]
fn every_command_gives_its_usual_result_or_the_error_of_the_missing_source() {
    let bench = deployed();
    fs::remove_dir_all(bench.path("dist")).unwrap();
    let commands = [
        ("check", 3, NO_DIST),
        ("diff", 3, NO_DIST),
        ("plan", 3, NO_DIST),
        ("push --all", 3, NO_DIST),
        ("rollback web --flush", 3, NO_DIST),
        ("rollback web", 2, "no earlier version"),
        ("restart web --flush", 3, NO_DIST),
        ("restart web", 0, "applied web"),
        ("status", 3, NO_DIST),
        ("compose cygnus", 3, NO_DIST),
        ("graph", 3, NO_DIST),
        ("move web atlas --yes", 3, NO_DIST),
        ("logs web", 2, "neither `run` nor `units`"),
        ("exec atlas -- echo hello", 0, "hello"),
        ("exec atlas --show-secrets -- echo hello", 0, "hello"),
        ("run web -- echo hello", 0, "hello"),
        ("connect accounts/billing", 2, "is not a PostgreSQL"),
        ("ps web", 0, "no process in `run`"),
        ("maintenance web on", 2, "only a service with `web`"),
        ("history", 0, "push --all"),
        ("provisions", 0, "billing"),
        ("set-aside", 0, ""),
        ("secret list", 0, ""),
        ("backup web web.age", 0, "backed up"),
        ("backup --all backups", 0, "saved to"),
        ("restore web web.age --yes", 0, "restored"),
        ("restore --all backups --yes", 4, "no data is missing"),
        ("store export store.age", 0, ""),
        ("store check", 0, ""),
        ("hold atlas repair", 0, UNKNOWN),
        ("unhold atlas", 0, UNKNOWN),
        ("rotate accounts/billing", 0, UNKNOWN),
        ("revoke accounts/billing --yes", 0, UNKNOWN),
        ("issue accounts/billing", 0, UNKNOWN),
        ("assign notice atlas", 0, UNKNOWN),
        ("unassign notice", 0, UNKNOWN),
        ("forget borealis --yes", 0, UNKNOWN),
        ("unlock", 0, ""),
        (
            "trust atlas SHA256:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU",
            2,
            "has no host key",
        ),
        ("signals render", 0, "GridNetwork"),
        ("evidence", 2, "signals"),
        ("site check --config absent.toml", 1, "absent.toml"),
        ("completions bash", 0, "grid"),
        ("man pages", 0, ""),
        ("init ../other", 0, "mesh.toml"),
        ("try ../demo", 0, "billing"),
    ];
    let mut unexpected = Vec::new();
    for (line, code, text) in commands {
        let seen = bench.grid(&words(line));
        if seen.code() != code || !seen.all().contains(text) {
            unexpected.push(seen.all());
        }
    }
    assert!(unexpected.is_empty(), "{}", unexpected.join("\n"));

    let help = bench.grid(&["--help"]).exits(0).stdout();
    let listing = help.split("Usage:").nth(1).unwrap();
    let lines = listing.split("Options:").next().unwrap().lines();
    let listed = lines.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    assert_eq!(
        listed
            .filter(|name| !name.is_empty())
            .collect::<BTreeSet<_>>(),
        commands
            .map(|(line, ..)| words(line)[0])
            .into_iter()
            .collect::<BTreeSet<_>>()
    );
}

#[test]
fn a_backup_without_the_sources_equals_one_from_a_complete_checkout() {
    let bench = deployed();
    let back_up = |directory| {
        let seen = bench
            .grid(&["backup", "--all", directory, "--json"])
            .exits(0);
        let saved: Value = serde_json::from_slice(seen.raw()).unwrap();
        let files = fs::read_dir(bench.path(saved["directory"].as_str().unwrap())).unwrap();
        let files: BTreeSet<_> = files.map(|file| file.unwrap().file_name()).collect();
        let archive = &saved["archives"][0];
        assert_eq!(archive["complete"], true);
        let contents = (
            files,
            archive["entries"].clone(),
            saved["unsupported"].clone(),
        );
        (contents, archive["file"].as_str().unwrap().to_owned())
    };
    let (complete, _) = back_up("first");
    fs::remove_dir_all(bench.path("dist")).unwrap();
    let (incomplete, archive) = back_up("second");
    assert_eq!(incomplete, complete);

    bench.file("dist/index.html", "v1");
    bench.file(UPLOAD, "damaged");
    bench.grid(&["restore", "web", &archive, "--yes"]).exits(0);
    assert_eq!(bench.read(UPLOAD), "photo");
}

#[test]
fn behind_lists_every_machine_that_is_not_on_hold_and_the_change_is_deployed_later() {
    let bench = deployed();
    let behind = |line| {
        let seen = bench.grid(&words(line)).exits(0);
        let view: Value = serde_json::from_slice(seen.raw()).unwrap();
        schema::hold("change", std::slice::from_ref(&view));
        (view["behind"].clone(), seen.stderr().contains(UNKNOWN))
    };
    assert_eq!(behind("hold cygnus repair --json"), (json!([]), false));
    fs::remove_dir_all(bench.path("dist")).unwrap();
    assert_eq!(
        behind("revoke accounts/billing --yes --json"),
        (json!(["atlas", "borealis"]), true)
    );
    let text = bench.grid(&["unhold", "cygnus"]).exits(0);
    let text = text.prints(&format!("{UNKNOWN}{NO_DIST}")).all();
    assert!(!text.contains("behind now"), "{text}");

    assert!(bench.read("machines/atlas/accounts").contains("billing"));
    bench.file("dist/index.html", "v1");
    bench.grid(&["push", "--behind"]).exits(0);
    assert!(!bench.read("machines/atlas/accounts").contains("billing"));
}

#[test]
fn each_kind_of_missing_source_is_tolerated_with_the_errors_that_follow_from_it() {
    for keys in [
        "files = [{ path = 'a', source = 'absent' }]",
        "files = [{ path = 'a', template = 'absent.j2' }]",
        "files = [{ path = 'a', source = 'empty/' }]",
        "files = [{ path = '.', source = 'absent' }]",
        "files = [{ path = 'a', source = 'absent', exclude = ['*.map'], gitignore = true }]",
        "files = [{ path = 'a', source = 'absent' }, { path = 'a/b', content = '' }]\npersist = ['a/media/']",
        "files = [{ path = '.', source = 'absent/' }]\n\
         dependencies = { inputs = ['package.json'], output = 'node_modules', build = ['true'] }",
        "provides = { kind = 'custom', port = 1, template = 'absent.j2', load = ['true'], check = ['true'] }",
        "image = { path = 'absent.tar' }",
        "image = { path = 'empty.tar' }",
        "image = { path = 'empty' }",
        "image = { path = 'pointer.tar' }",
        "image = { build = 'absent' }",
        "image = { build = 'empty' }",
        "image = { build = 'absent', file = 'Dockerfile' }",
        "[signals]\nmanaged = true\nbinary = 'absent'",
    ] {
        let bench = one_service(keys);
        fs::create_dir(bench.path("empty")).unwrap();
        bench.file("empty.tar", "");
        bench.file("pointer.tar", &super::unfetched::pointer('a'));
        bench.grid(&["plan"]).exits(3);
        bench
            .grid(&["hold", "m", "repair"])
            .exits(0)
            .prints(UNKNOWN);
        assert!(bench.read("mesh.toml").contains("repair"), "{keys}");
    }
}

#[test]
fn other_errors_stay_beside_a_missing_source() {
    for (keys, message) in [
        (
            "files = [{ path = 'a', source = 'absent/' }]\nconsumes = ['db']",
            "db",
        ),
        (
            "files = [{ path = 'a', source = 'absent/', exclude = ['['] }]",
            "invalid pattern",
        ),
        (
            "files = [{ path = '~/a', source = 'absent/' }]",
            "not expanded",
        ),
        ("files = [{ path = 'a', source = '../absent/' }]", "`..`"),
        (
            "files = [{ path = 'a', source = 'text/' }]",
            "is not a directory",
        ),
        (
            "files = [{ path = 'a', source = 'absent/' }]\n\
             dependencies = { inputs = ['b/package.json'], output = 'v', build = ['true'] }",
            "not among the service's files",
        ),
        ("image = { path = 'text' }", "not an uncompressed archive"),
        (
            "image = { build = 'absent', secrets = ['npm'] }",
            "unknown secret npm",
        ),
        (
            "[secrets.key]\nfile = 'absent.age'",
            "invalid secret `file`",
        ),
    ] {
        let bench = one_service(keys);
        bench.file("text", "text");
        bench
            .grid(&["hold", "m", "repair"])
            .exits(3)
            .prints(message);
    }
}

#[test]
fn a_missing_redis_configuration_does_not_invent_an_admin_password() {
    let bench = one_service(
        "packages = ['redis-server']\nprovides = { kind = 'redis' }\n\
         files = [{ path = '/etc/redis', source = 'redis/' }]",
    );
    let rotate = || {
        bench
            .grid(&["rotate", "--secret", "grid-admin-app"])
            .exits(2)
            .all()
    };
    let incomplete = rotate();
    bench.file("redis/redis.conf", "");
    assert_eq!(incomplete, rotate());
}

#[test]
fn a_missing_source_that_may_configure_redis_does_not_reject_its_generated_password() {
    let bench = one_service(
        "packages = ['redis-server']\n\
         provides = { kind = 'redis', admin = { user = 'default', secret = 'admin' } }\n\
         files = [{ path = '/etc/redis', source = 'redis/' }]\n\
         [secrets.admin]\ngenerate = 32",
    );
    bench.grid(&["hold", "m", "repair"]).exits(0);
    bench.file("redis/modules.conf", "");
    bench.grid(&["check"]).exits(0);
}
