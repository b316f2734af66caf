//! Errors for the store, identities and invalid mesh directories.

use std::os::unix::fs::PermissionsExt as _;

use crate::support::{all_current, three_machines, told};

#[test]
fn group_or_world_readable_identity_is_rejected() {
    let bench = three_machines();
    let identity = bench.path("../config/grid/identity.txt");
    std::fs::set_permissions(&identity, std::fs::Permissions::from_mode(0o644)).unwrap();
    let named = ("GRID_IDENTITY", identity.to_str().unwrap());
    let seen = [
        bench.grid(&["push", "--all"]).exits(1),
        bench.grid_with(named, &["push", "--all"]).exits(1),
    ];
    assert!(!bench.path(".grid").exists());
    insta::assert_snapshot!(told(&seen[..1]), @"
    $ grid push --all
    ! error: permissions 0644 for identity file [DIR]/config/grid/identity.txt are too open
    ! next: run `chmod 600 [DIR]/config/grid/identity.txt`
    [exit 1]
    ");
}

#[test]
fn invalid_identity_gets_format_hint() {
    require!("ssh-keygen");
    let bench = all_current();
    let key = bench.path("id_ed25519");
    let made = std::process::Command::new("ssh-keygen")
        .args(["-q", "-t", "ed25519", "-N", "", "-f"])
        .arg(&key)
        .status();
    assert!(made.unwrap().success());
    std::fs::write(bench.path("bytes"), [0xff]).unwrap();
    let closed = std::fs::Permissions::from_mode(0o600);
    std::fs::set_permissions(bench.path("bytes"), closed).unwrap();
    let folder = bench.path("../config");
    let with = |named: &str| bench.grid_with(("GRID_IDENTITY", named), &["status"]);
    let mut seen = vec![
        with(key.to_str().unwrap()).exits(1),
        with(folder.to_str().unwrap()).exits(1),
        with(bench.path("bytes").to_str().unwrap()).exits(1),
        with("AGE-SECRET-KEY-1HUNTER2").exits(1),
    ];
    // The same where only a secret asks for one.
    let fresh = three_machines();
    fresh.edit(
        "[services.notice]\n",
        "[secrets.pw]\nfile = \"pw.age\"\n\n[services.notice]\n",
    );
    fresh.edit("source = \"notice.txt\"", "template = \"notice.j2\"");
    fresh.file("notice.j2", "{{ secrets.pw }}\n");
    fresh.file("pw.age", "age-encryption.org/v1\n");
    std::fs::copy(&key, fresh.path("key")).unwrap();
    seen.push(
        fresh
            .grid_with(("GRID_IDENTITY", "key"), &["status"])
            .exits(0),
    );
    insta::assert_snapshot!(told(&seen), @"
    $ grid status
    ! error: [DIR]/mesh/id_ed25519 is not a valid age identity (expected a line AGE-SECRET-KEY-1…)
    ! next: set $GRID_IDENTITY to the path or text of an age identity (by default [DIR]/config/grid/identity.txt)
    [exit 1]
    $ grid status
    ! error: failed to read [DIR]/mesh/../config: Is a directory
    ! next: set $GRID_IDENTITY to the identity file (by default [DIR]/config/grid/identity.txt) instead of a directory, or unset it
    [exit 1]
    $ grid status
    ! error: failed to read [DIR]/mesh/bytes: stream did not contain valid UTF-8
    ! next: set $GRID_IDENTITY to the text file that `grid init` creates (by default [DIR]/config/grid/identity.txt), or unset it
    [exit 1]
    $ grid status
    ! error: $GRID_IDENTITY is not a valid age identity (expected a line AGE-SECRET-KEY-1…)
    ! next: set $GRID_IDENTITY to the path or text of an age identity (by default [DIR]/config/grid/identity.txt)
    [exit 1]
    $ grid status
    try  never pushed
    NODE      STATE       DETAILS
    atlas     never sent
    borealis  never sent
    cygnus    never sent  cannot be composed: notice: notice.j2:1: secret pw: key is not a valid age identity (expected a line AGE-SECRET-KEY-1…)
    3 machines: 3 never sent
    ! next: set $GRID_IDENTITY to the path or text of an age identity (by default [DIR]/config/grid/identity.txt), then run `grid push --behind`
    ! next: `grid push --behind` sends to every machine that is behind
    ");
}

#[test]
fn invalid_mesh_paths_are_reported() {
    let bench = three_machines();
    bench.file("file", "");
    bench.file(".config/x", "");
    let seen = [
        bench.grid(&["--mesh", "nowhere", "status"]).exits(2),
        bench.grid(&["--mesh", "file", "status"]).exits(2),
        bench.grid(&["--mesh", "mesh.toml", "status"]).exits(2),
        bench.grid(&["--mesh", ".config", "status"]).exits(3),
        bench.grid(&["init", "file"]).exits(2),
        bench.grid(&["init", "file/below"]).exits(2),
    ];
    insta::assert_snapshot!(told(&seen), @"
    $ grid --mesh nowhere status
    ! error: --mesh nowhere: no such directory
    ! next: pass a directory that contains mesh.toml to `--mesh`, or create one with `grid init DIR`
    [exit 2]
    $ grid --mesh file status
    ! error: --mesh file: not a directory
    ! next: pass a directory that contains mesh.toml to `--mesh`, or create one with `grid init DIR`
    [exit 2]
    $ grid --mesh mesh.toml status
    ! error: --mesh mesh.toml: expected the directory that contains this file
    ! next: pass a directory that contains mesh.toml to `--mesh`, or create one with `grid init DIR`
    [exit 2]
    $ grid --mesh .config status
    ! error: .config/mesh.toml: declaration not found
    !   = run `grid init` to create one, or pass `--mesh DIR` to use another directory
    [exit 3]
    $ grid init file
    ! error: cannot create a mesh in file: not a directory
    [exit 2]
    $ grid init file/below
    ! error: cannot create a mesh in file: not a directory
    [exit 2]
    ");
}

#[test]
fn damaged_store_error_hides_sled_internals() {
    let bench = all_current();
    let mut told = Vec::new();
    for at in ["db/db", "db/conf"] {
        let path = bench.path(".grid").join(at);
        let whole = std::fs::read(&path).unwrap();
        std::fs::write(&path, vec![0xa5; whole.len()]).unwrap();
        told.push(bench.grid(&["status"]).exits(8));
        std::fs::write(&path, whole).unwrap();
    }
    for seen in &told {
        let said = seen.stderr().to_lowercase();
        assert!(said.contains("is damaged"), "{}", seen.all());
        for inside in [
            "sled",
            "panick",
            "unwrap",
            "pagecache",
            "snapshot",
            "segment",
        ] {
            assert!(!said.contains(inside), "{inside}: {}", seen.all());
        }
    }
}

#[test]
fn damaged_store_is_restored_as_its_error_advises() {
    let bench = all_current();
    bench.grid(&["store", "export", "export.grid"]).exits(0);
    bench.grid(&["backup", "--all", "backups"]).exits(0);
    let mut backups = std::fs::read_dir(bench.path("backups")).unwrap();
    let in_backup = backups.next().unwrap().unwrap().path().join("store.grid");
    let restore = |file: &str| {
        bench
            .grid(&["status"])
            .exits(8)
            .prints("restore an export, or the store.grid of a backup")
            .prints("`grid store import FILE --force`");
        bench.grid(&["store", "import", file, "--force"]).exits(0);
        // The machines accept the restored store without a take-over.
        bench.grid(&["push", "--all"]).exits(0);
        bench.grid(&["status", "--exit-code"]).exits(0);
    };

    std::fs::write(bench.path(".grid/db/db"), vec![0xa5; 500_000]).unwrap();
    restore("export.grid");
    std::fs::remove_dir_all(bench.path(".grid/db")).unwrap();
    restore(in_backup.to_str().unwrap());
}

#[test]
fn history_reports_tampered_journal() {
    let bench = all_current();
    for _ in 0..2 {
        bench.grid(&["rotate", "accounts/billing"]).exits(0);
    }
    let before = bench.grid(&["history", "--last", "1"]).exits(0);
    let database = sled::open(bench.path(".grid/db")).unwrap();
    let first = format!("journal/{:020}", 1);
    assert!(database.remove(first).unwrap().is_some());
    drop(database);
    // Not only who lists the very entry.
    let listed = bench.grid(&["history", "--last", "1"]).exits(8);
    assert_eq!(listed.stdout(), before.stdout());
    let json = bench.grid(&["history", "--last", "1", "--json"]).exits(8);
    assert!(json.stderr().contains("was altered"), "{}", json.all());
    insta::assert_snapshot!(listed.stderr(), @"
    error: the journal was altered: its entry 1 is missing
    next: compare with a store backup; each machine also records its sends in the `log` file under its `root`
    ");
}

#[test]
fn missing_identity_with_existing_store_suggests_restoring_it() {
    let bench = all_current();
    std::fs::remove_file(bench.path("../config/grid/identity.txt")).unwrap();
    let lost = bench.grid(&["status"]).exits(1);
    insta::assert_snapshot!(lost.all(), @"
    $ grid status
    ! error: identity file not found: [DIR]/config/grid/identity.txt
    ! next: restore the identity that opens ./.grid, or set $GRID_IDENTITY; new operators start with `grid init`
    [exit 1]
    ");
    bench.grid(&["push", "--all"]).exits(1);
    let init = bench.grid(&["init"]).exits(0);
    let sealed = bench.grid(&["status"]).exits(8);
    insta::assert_snapshot!(told(&[init, sealed]), @r#"
    $ grid init
    kept   mesh.toml (already exists)
    wrote  .gitignore
    wrote  schemas/mesh.schema.json
    wrote  [DIR]/config/grid/identity.txt, your identity, [KEY]: it decrypts the store, so back it up
    ! note: the new identity cannot decrypt the existing store .grid
    ! next: to get access: ask an operator of this mesh to add `{ name = "maria", key = "[KEY]" }` to `recipients` in mesh.toml and push; operators who share a store run grid as its owner, each with their own $GRID_IDENTITY
    ! next: if you have a backup of the original identity: restore it, or set $GRID_IDENTITY to its path
    ! next: if all identities are lost: move .grid aside, then run `grid push --all --take-over` to recreate all accounts
    $ grid status
    ! error: the store at ./.grid is encrypted for other recipients (maria@lap3 [KEY]); your identity is [KEY]
    ! next: set $GRID_IDENTITY to use a listed identity, or ask a listed operator to add your key to `recipients` in mesh.toml and push
    [exit 8]
    "#);
    // As it says.
    std::fs::rename(bench.path(".grid"), bench.path("lost")).unwrap();
    bench.grid(&["push", "--all"]).exits(8);
    bench.grid(&["push", "--all", "--take-over"]).exits(0);
}

#[test]
fn empty_store_variable_is_ignored() {
    let bench = all_current();
    let seen = bench.grid_with(("GRID_STORE", ""), &["status", "--exit-code"]);
    assert!(seen.exits(0).all().contains("last push 1"));
}

#[test]
fn file_obstructing_store_or_declaration_gets_hint() {
    let bench = three_machines();
    let declared = bench.read("mesh.toml");
    bench.file(".grid", "");
    let mut seen = vec![bench.grid(&["push", "--all"]).exits(1)];
    std::fs::remove_file(bench.path("mesh.toml")).unwrap();
    std::os::unix::fs::symlink("nowhere.toml", bench.path("mesh.toml")).unwrap();
    seen.push(bench.grid(&["check"]).exits(3));
    seen.push(bench.grid(&["init"]).exits(3));
    std::fs::remove_file(bench.path("mesh.toml")).unwrap();
    std::fs::create_dir(bench.path("mesh.toml")).unwrap();
    seen.push(bench.grid(&["--mesh", ".", "check"]).exits(3));
    seen.push(bench.grid(&["init"]).exits(3));
    // As it says.
    std::fs::rename(bench.path("mesh.toml"), bench.path("away")).unwrap();
    std::fs::remove_file(bench.path(".grid")).unwrap();
    bench.grid(&["init"]).exits(0);
    bench.file("new/schemas", "");
    seen.push(bench.grid(&["init", "new"]).exits(1));
    bench.file("mesh.toml", &declared);
    bench.grid(&["push", "--all"]).exits(0);
    insta::assert_snapshot!(told(&seen), @"
    $ grid push --all
    ! error: failed to create directory ./.grid: File exists
    ! next: the store (`.grid` or $GRID_STORE) must be a directory: move the file away and restore the store's backup; without one, the next push creates a new store
    [exit 1]
    $ grid check
    ! error: mesh.toml is a broken symbolic link
    ! next: move it aside, then restore the file or create one with `grid init`
    [exit 3]
    $ grid init
    ! error: mesh.toml is a broken symbolic link
    ! next: move it aside, then restore the file or create one with `grid init`
    [exit 3]
    $ grid --mesh . check
    ! error: mesh.toml is a directory, not a file
    ! next: move it aside, then restore the file or create one with `grid init`
    [exit 3]
    $ grid init
    ! error: mesh.toml is a directory, not a file
    ! next: move it aside, then restore the file or create one with `grid init`
    [exit 3]
    $ grid init new
    ! error: failed to write new/schemas: File exists
    ! next: a file is in the way of a directory: move it aside, then run `grid init` again
    [exit 1]
    ");
}

#[test]
fn unrelated_directory_is_rejected_as_store_and_keeps_permissions() {
    let bench = all_current();
    bench.file("project/db/migrations/1.sql", "create table machine;");
    bench.file("project/run.sh", "exit 0");
    bench.file(".grid/notes.txt", "restore it from ops");
    let there_is = |folder: &str| {
        let mut find = std::process::Command::new("find");
        find.arg(bench.path(folder)).args(["-printf", "%P %m %s\n"]);
        let found = String::from_utf8(find.output().unwrap().stdout).unwrap();
        let mut lines: Vec<String> = found.lines().map(str::to_owned).collect();
        lines.sort();
        lines
    };
    // Both have what a store has by name: a `db`, and a `lock`.
    for folder in ["project", "machines/cygnus/grid"] {
        let before = there_is(folder);
        let named = bench.path(folder);
        let with = |arguments: &[&str]| {
            bench.grid_with(("GRID_STORE", named.to_str().unwrap()), arguments)
        };
        with(&["status"]).exits(0);
        with(&["history"]);
        with(&["unlock"]);
        let pushed = with(&["push", "--behind"]).exits(2).stderr();
        assert!(
            pushed.contains("is not a store and is not empty"),
            "{pushed}"
        );
        assert_eq!(there_is(folder), before);
    }
    // Nor what somebody laid into a store.
    bench.grid(&["push", "--behind"]).exits(0);
    let notes = std::fs::metadata(bench.path(".grid/notes.txt")).unwrap();
    assert_eq!(notes.permissions().mode() & 0o777, 0o644);
}
