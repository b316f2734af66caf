//! The entries of `files` for a directory, a symbolic link and an absent file.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};

use crate::support::{Bench, one_service};

/// Declares `entries`, in which `@` stands for an absolute directory.
fn declare(bench: &Bench, entries: &str, apply: &str) {
    let entries = entries.replace('@', bench.path("etc").to_str().unwrap());
    let text = bench.read("mesh.toml");
    let start = text.split("files = ").next().unwrap();
    bench.file(
        "mesh.toml",
        &format!("{start}files = [{entries}]\napply = ['{apply}']\n"),
    );
}

fn push(bench: &Bench, entries: &str) {
    declare(bench, entries, "true");
    bench.grid(&["push", "m"]).exits(0);
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

fn describe(bench: &Bench, path: &str) -> String {
    match bench.path(path).symlink_metadata() {
        Err(_) => "absent".to_owned(),
        Ok(found) if found.is_dir() => format!("directory {:o}", found.mode() & 0o7777),
        Ok(found) if found.is_file() => format!("file {}", bench.read(path)),
        Ok(_) => format!("link {}", bench.path(path).read_link().unwrap().display()),
    }
}

const ENTRIES: &str = "{ path = '@/default', absent = true }, { path = '@/never', absent = true }, \
    { path = '@/enabled/app', link = '../app.conf' }, { path = '@/old', link = '/nowhere' }, \
    { path = '@/new/', directory = true, mode = '0750' }, { path = '@/new/inner', directory = true }, \
    { path = '@/shared/file', content = 'inside' }, { path = '@/private', directory = true }, \
    { path = '@/shared', directory = true, mode = '2770' }";
const PATHS: [&str; 8] = [
    "default",
    "never",
    "enabled/app",
    "old",
    "new",
    "new/inner",
    "private",
    "shared",
];
const BEFORE: [&str; 8] = [
    "link site",
    "absent",
    "absent",
    "file original",
    "absent",
    "absent",
    "directory 700",
    "directory 700",
];
const AFTER: [&str; 8] = [
    "absent",
    "absent",
    "link ../app.conf",
    "link /nowhere",
    "directory 750",
    "directory 755",
    "directory 700",
    "directory 2770",
];

fn machine() -> Bench {
    let bench = one_service("");
    bench.file("etc/old", "original");
    symlink("site", bench.path("etc/default")).unwrap();
    for name in ["etc/private", "etc/shared"] {
        fs::create_dir(bench.path(name)).unwrap();
        fs::set_permissions(bench.path(name), Permissions::from_mode(0o700)).unwrap();
    }
    bench
}

fn state(bench: &Bench) -> [String; 8] {
    PATHS.map(|path| describe(bench, &format!("etc/{path}")))
}

#[test]
fn entries_are_installed_repaired_and_undone() {
    let bench = machine();
    push(&bench, "");
    declare(&bench, ENTRIES, "true");
    bench
        .grid(&["diff"])
        .exits(0)
        .prints("directory 0750")
        .prints("must be absent")
        .prints("../app.conf");
    bench.grid(&["compose", "m", "--out", "out"]).exits(0);
    push(&bench, ENTRIES);
    assert_eq!(state(&bench), AFTER);

    bench.file("etc/never", "from a package");
    fs::remove_file(bench.path("etc/enabled/app")).unwrap();
    fs::set_permissions(bench.path("etc/shared"), Permissions::from_mode(0o777)).unwrap();
    bench
        .grid(&["status", "--probe"])
        .prints("etc/never")
        .prints("etc/shared");
    push(&bench, ENTRIES);
    assert_eq!(state(&bench), AFTER);
    assert_eq!(bench.read("etc/shared/file"), "inside");

    push(&bench, "");
    let mut expected = BEFORE;
    expected[1] = "file from a package";
    assert_eq!(state(&bench), expected);
    bench.grid(&["rollback", "app"]).exits(0);
    assert_eq!(state(&bench), AFTER);
}

#[test]
fn a_failed_push_restores_every_path() {
    let bench = machine();
    push(&bench, "");
    declare(&bench, ENTRIES, "false");
    bench.grid(&["push", "m"]).exits(4);
    assert_eq!(state(&bench), BEFORE);
}

#[test]
fn data_survives_the_removal_of_an_entry() {
    let bench = one_service("");
    push(
        &bench,
        "{ path = '@/data', directory = true }, { path = '@/file', absent = true }",
    );
    bench.file("etc/data/upload", "kept");
    bench.file("etc/file", "kept");
    push(&bench, "");
    assert_eq!(
        ["etc/data/upload", "etc/file"].map(|path| bench.read(path)),
        ["kept"; 2]
    );
}

#[test]
fn a_path_can_change_between_all_kinds_and_keeps_its_original() {
    slow!();
    let bench = machine();
    let kinds = [
        ("content = 'new'", "file new"),
        ("directory = true", "directory 755"),
        ("link = 'private'", "link private"),
        ("absent = true", "absent"),
    ];
    for index in [0, 1, 2, 3, 0, 2, 1, 3, 2, 0, 3, 1, 0, 1] {
        let (keys, expected) = kinds[index];
        push(&bench, &format!("{{ path = '@/old', {keys} }}"));
        assert_eq!(describe(&bench, "etc/old"), expected);
    }
    push(&bench, "");
    assert_eq!(describe(&bench, "etc/old"), "file original");
}

#[test]
fn an_obstacle_fails_the_push_and_stays() {
    let bench = machine();
    for (entry, error) in [
        ("path = '@/private', absent = true", "is a directory"),
        ("path = '@/private', link = 'a'", "is a directory"),
        ("path = '@/old', directory = true", "not a directory"),
        ("path = '@/default', directory = true", "not a directory"),
    ] {
        declare(&bench, &format!("{{ {entry} }}"), "true");
        bench.grid(&["push", "m"]).exits(4).prints(error);
        assert_eq!(state(&bench), BEFORE);
    }
}

#[test]
fn a_release_has_its_declared_directories_and_links() {
    require!("root");
    let bench = one_service("");
    let entries = "{ path = 'tmp', directory = true, mode = '0750', owner = 'nobody' }, { path = 'tmp/pids', directory = true }, \
                   { path = 'log', link = '/var/log/app' }, { path = '@/data', directory = true, owner = 'nobody' }";
    for content in ["one", "two"] {
        push(
            &bench,
            &format!("{entries}, {{ path = 'tmp/a', content = '{content}' }}"),
        );
        let found = ["tmp", "tmp/pids", "log"]
            .map(|path| describe(&bench, &format!("m/current/services/app/{path}")));
        assert_eq!(
            found,
            ["directory 750", "directory 755", "link /var/log/app"]
        );
        for path in ["m/current/services/app/tmp", "etc/data"] {
            assert_eq!(bench.path(path).metadata().unwrap().uid(), 65534);
        }
    }
    push(&bench, "{ path = 'tmp/a', content = 'two' }");
    assert_eq!(
        describe(&bench, "m/current/services/app/tmp/pids"),
        "absent"
    );
}

#[test]
fn invalid_entries_are_explained() {
    let bench = one_service("");
    for (entry, error) in [
        ("path = 'a', absent = true", "requires an absolute `path`"),
        (
            "path = '/a', absent = true, mode = '0644'",
            "`absent` cannot be combined with `mode`",
        ),
        (
            "path = 'a', directory = true, content = ''",
            "cannot be combined with `content`",
        ),
        (
            "path = 'a', directory = true, mode = '0644'",
            "all permissions",
        ),
        ("path = 'a', link = ''", "the target is empty"),
        ("path = '/a', link = '{release}/b'", "not expanded"),
        (
            "path = 'a', link = '/etc' }, { path = 'a/passwd', content = ''",
            "a parent directory",
        ),
        ("directory = true", "missing key `path`"),
    ] {
        declare(&bench, &format!("{{ {entry} }}"), "true");
        bench.grid(&["check"]).exits(3).prints(error);
    }
}
