//! Private directories, and sources that are private in the checkout. The bed `web-paths` reads them as other users.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use crate::support::team::{FULL, Team};
use crate::support::{Bench, one_service};

const OPEN_DIRECTORY: &str = "the directory and data of app are readable by every user";
const WORKER: &str = "user = 'daemon'\nrun.work = ['true']";

fn set_mode(bench: &Bench, path: &str, mode: u32) {
    fs::set_permissions(bench.path(path), Permissions::from_mode(mode)).unwrap();
}

fn mode_of(bench: &Bench, path: &str) -> u32 {
    fs::metadata(bench.path(path)).unwrap().permissions().mode() & 0o777
}

fn with_key(entry: &str) -> Bench {
    let bench = one_service(&format!("files = [{entry}]"));
    bench.file("code/conf/tls key", "first");
    bench.file("code/main", "v1");
    bench
}

#[test]
fn a_private_source_waits_until_either_printed_remedy_is_applied() {
    const KEY: &str = "m/current/services/app/www/conf/tls key";
    for uses_chmod in [false, true] {
        let bench = with_key("{ path = 'www', source = 'code/' }");
        set_mode(&bench, "code/conf/tls key", 0o600);
        bench
            .grid(&["check"])
            .exits(3)
            .prints("code/conf/tls key (mode 0600)");
        let output = bench.grid(&["push", "m"]).exits(4).all();
        assert!(!bench.path(KEY).exists());

        let quoted: Vec<_> = output.split('`').collect();
        let advice = |start: &str| *quoted.iter().find(|text| text.starts_with(start)).unwrap();
        if uses_chmod {
            let mut shell = bench.around("sh");
            shell
                .args(["-c", advice("chmod")])
                .current_dir(bench.path("."));
            assert!(shell.status().unwrap().success());
        } else {
            assert!(
                output.contains("add \"/conf/tls key\" to `exclude`"),
                "{output}"
            );
            let entries = format!(
                "'code/', exclude = ['/conf/tls key'] }}, {}",
                advice("{ path")
            );
            bench.edit("'code/' }", &entries);
        }
        bench.grid(&["push", "m"]).exits(0);
        assert_eq!(mode_of(&bench, KEY), if uses_chmod { 0o644 } else { 0o600 });
    }
}

#[test]
fn the_printed_entry_works_for_a_project_a_program_a_pattern_and_a_directory() {
    for (private, mode, file, expected) in [
        ("code/[id].key", 0o600, "code/[id].key", 0o600),
        ("code/run", 0o700, "code/run", 0o700),
        ("code/conf", 0o700, "code/conf/second", 0o600),
    ] {
        let bench = with_key("{ path = '.', source = '.', exclude = ['/m'] }");
        bench.file(file, "private");
        set_mode(&bench, private, mode);
        let output = bench.grid(&["push", "m"]).exits(4).all();
        let between = |start: &str, end: &str| {
            let (_, rest) = output.split_once(start).unwrap();
            rest.split_once(end).unwrap().0
        };
        let (pattern, entry) = (
            between("add ", " to `exclude`"),
            between("the entry `", "`"),
        );
        bench.edit("'/m'] }", &format!("'/m', {pattern}] }}, {entry}"));
        bench.grid(&["push", "m"]).exits(0);
        assert_eq!(
            mode_of(&bench, &format!("m/current/services/app/{file}")),
            expected
        );
    }
}

#[test]
fn a_private_source_blocks_no_take_over() {
    let bench = with_key("{ path = 'main', source = 'code/main' }");
    bench.grid(&["push", "m"]).exits(0);
    set_mode(&bench, "code/main", 0o600);
    fs::remove_dir_all(bench.path(".grid")).unwrap();
    bench
        .grid(&["push", "m", "--take-over"])
        .exits(4)
        .prints("code/main (mode 0600)");
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn a_deployed_private_source_stays_and_its_new_content_waits() {
    let bench = with_key(
        "{ path = 'key', source = 'code/conf/tls key' }, { path = 'main', source = 'code/main' }",
    );
    bench.grid(&["push", "m"]).exits(0);
    set_mode(&bench, "code/conf", 0o700);
    bench.grid(&["status", "--exit-code"]).exits(0);
    bench.file("code/main", "v2");
    bench
        .grid(&["push", "m"])
        .exits(4)
        .prints("code/conf (mode 0700)");
    assert_eq!(bench.read("m/current/services/app/main"), "v2");

    bench.file("code/conf/tls key", "second");
    bench
        .grid(&["push", "m"])
        .exits(4)
        .prints("the change of app waits");
    assert_eq!(bench.read("m/current/services/app/key"), "first");
    bench.grid(&["rollback", "app", "--yes"]).exits(0);
    assert_eq!(bench.read("m/current/services/app/main"), "v1");
}

#[test]
fn a_declared_mode_needs_no_warning_and_a_strict_umask_gets_only_one() {
    let bench = with_key("{ path = 'key', source = 'code/main', mode = '0644' }");
    set_mode(&bench, "code/main", 0o600);
    assert!(
        !bench
            .grid(&["push", "m"])
            .exits(0)
            .all()
            .contains("private source")
    );
    bench.edit(", mode = '0644'", "");
    set_mode(&bench, "mesh.toml", 0o600);
    for command in [&["check"][..], &["push", "m"]] {
        bench.grid(command).exits(0).prints("code/main (mode 0600)");
    }
}

#[test]
fn private_needs_a_user() {
    let bench = one_service("private = true");
    bench
        .grid(&["check"])
        .exits(3)
        .prints("`private = true` requires `user`");
}

/// The modes of the directory and the data of `app`.
fn modes(team: &Team, machine: &str) -> [u32; 2] {
    ["current/services/app", "data/app"]
        .map(|path| mode_of(&team.bench, &format!("machines/{machine}/{path}")))
}

fn team_with(keys: &str) -> Team {
    let team = Team::new().mock("app/*");
    team.add_to_app(keys);
    team.deploy();
    team
}

#[test]
fn a_new_worker_is_private_and_may_have_private_sources() {
    require!("git", "root");
    own_users!();
    let team = team_with(WORKER);
    assert_eq!(modes(&team, "a"), [0o750; 2]);
    team.build("app", "v3");
    set_mode(&team.bench, "full/build/app", 0o600);
    assert!(!team.push().exits(0).all().contains("private source"));
    assert_eq!(modes(&team, "a"), [0o750; 2]);

    // A version that needs another reader waits for that source, and opens the directory only while it runs.
    team.edit(
        "source = \"build/app\"",
        "source = 'build/app', owner = 'nobody'",
    );
    team.push().exits(4).prints("build/app (mode 0600)");
    assert_eq!(modes(&team, "a"), [0o750; 2]);
    set_mode(&team.bench, "full/build/app", 0o644);
    team.push().exits(0);
    assert_eq!(modes(&team, "a"), [0o755; 2]);
    team.grid(FULL, "rollback app --yes").exits(0);
    assert_eq!(modes(&team, "a"), [0o750; 2]);
}

#[test]
fn a_directory_that_was_deployed_open_stays_open_until_the_key_is_set() {
    require!("git", "root");
    own_users!();
    let team = team_with("user = 'daemon'");
    team.add_to_app("run.work = ['true']");
    team.commit();
    for _ in 0..2 {
        team.push().exits(4).prints(OPEN_DIRECTORY);
        assert_eq!(modes(&team, "a"), [0o755; 2]);
    }
    team.grid(FULL, "restart app").exits(0);
    team.grid(FULL, "backup --all BENCH/backups").exits(0);
    team.remove("machines/a");
    let recovery = team.grid(FULL, "restore --all BENCH/backups --yes");
    recovery.exits(4).prints(OPEN_DIRECTORY);
    assert_eq!(team.read("a", "app/uploads/photo"), "uploaded");
    assert_eq!(modes(&team, "a"), [0o755; 2]);

    team.add_to_app("private = true");
    team.build("app", "undeployed");
    team.grid(FULL, "push --keep-versions").exits(0);
    assert_eq!(modes(&team, "a"), [0o750; 2]);
    assert_eq!(team.read("a", "app/code"), "v2");
    team.edit("private = true\n", "");
    team.push().exits(0);
    assert_eq!(modes(&team, "a"), [0o750; 2]);
    team.add_to_app("private = false");
    team.push().exits(0);
    assert_eq!(modes(&team, "a"), [0o755; 2]);
}

#[test]
fn a_take_over_closes_no_open_directory() {
    require!("git", "root");
    own_users!();
    let team = team_with(&format!("{WORKER}\nprivate = false"));
    team.edit("private = false\n", "");
    team.remove("store");
    team.set_secret(FULL, "secret-1").exits(0);
    team.grid(FULL, "push --all").exits(8);
    team.grid(FULL, "push --all --take-over")
        .exits(4)
        .prints(OPEN_DIRECTORY);
    assert_eq!(modes(&team, "a"), [0o755; 2]);
}

#[test]
fn a_private_source_waits_if_its_service_only_now_gets_a_user() {
    require!("git", "root");
    own_users!();
    let team = team_with("");
    team.add_to_app(WORKER);
    team.build("app", "private");
    set_mode(&team.bench, "full/build/app", 0o600);
    team.push().exits(4).prints("the change of app waits");
    assert_eq!(team.read("a", "app/code"), "v2");
}
