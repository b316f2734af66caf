//! Messages about environment variables left over from another mesh, such as one from `grid try`.

use crate::support::{Bench, Seen, three_machines, told};

/// What `grid` does in the mesh's folder of `bench`, with what a try in `folder` has people export.
fn after_a_try(bench: &Bench, folder: &str, arguments: &[&str]) -> Seen {
    let folder = bench.path(folder);
    let mut command = bench.command(arguments);
    command.env("GRID_MESH", &folder);
    command.env("GRID_IDENTITY", folder.join("identity.txt"));
    bench.seen(command.output().unwrap(), arguments)
}

#[test]
fn init_with_identity_from_try_explains_how_to_create_own() {
    slow!();
    let bench = Bench::bare();
    bench.grid(&["try", "../grid-try-1"]).exits(0);
    bench.grid(&["try", "../play"]).exits(0);
    let seen = [
        after_a_try(&bench, "../grid-try-1", &["init"]).exits(0),
        after_a_try(&bench, "../play", &["init"]).exits(0),
        // As it says.
        bench.grid(&["init"]).exits(0),
    ];
    insta::assert_snapshot!(told(&seen), @"
    $ grid init
    wrote  mesh.toml
    wrote  .gitignore
    wrote  schemas/mesh.schema.json
    kept   your identity, [KEY], in [DIR]/mesh/../grid-try-1/identity.txt (from $GRID_IDENTITY): only this identity can decrypt the store
    ! note: this identity is in a temporary directory: if it is deleted, the store cannot be decrypted
    ! next: run `unset GRID_MESH GRID_IDENTITY`, then `grid init` again to use or create your default identity
    $ grid init
    kept   mesh.toml (already exists)
    kept   .gitignore (already exists)
    kept   schemas/mesh.schema.json (already exists)
    kept   your identity, [KEY], in [DIR]/mesh/../play/identity.txt (from $GRID_IDENTITY): only this identity can decrypt the store
    ! next: add your machines to mesh.toml, then validate it with `grid check --mesh [DIR]/mesh/../play`
    ! next: `grid status --probe --mesh [DIR]/mesh/../play` tests the connection to each machine; `grid push --all --mesh [DIR]/mesh/../play` deploys to all of them
    $ grid init
    kept   mesh.toml (already exists)
    kept   .gitignore (already exists)
    kept   schemas/mesh.schema.json (already exists)
    wrote  [DIR]/config/grid/identity.txt, your identity, [KEY]: it decrypts the store, so back it up
    ! next: add your machines to mesh.toml, then validate it with `grid check`
    ! next: `grid status --probe` tests the connection to each machine; `grid push --all` deploys to all of them
    ");
}

#[test]
fn mesh_selected_by_variable_is_distinguished_from_current_directory() {
    let bench = three_machines();
    bench.grid(&["try", "../play"]).exits(0);
    let status = after_a_try(&bench, "../play", &["check"]).exits(0);
    let quiet = after_a_try(&bench, "../play", &["check", "--quiet"]).exits(0);
    let typed = ["--mesh", ".", "check"];
    let typed = after_a_try(&bench, "../play", &typed).exits(0);
    let same = bench.grid_with(("GRID_MESH", "../mesh"), &["check"]);
    std::fs::remove_dir_all(bench.path("../play")).unwrap();
    let gone = after_a_try(&bench, "../play", &["check"]).exits(2);
    bench.file("../play/left", "");
    let empty = after_a_try(&bench, "../play", &["check"]).exits(2);
    for seen in [&quiet, &typed, &same.exits(0)] {
        assert!(!seen.stderr().contains("$GRID_MESH"), "{}", seen.all());
    }
    let none = bench.grid_with(("GRID_MESH", ""), &["check"]).exits(0);
    assert!(!none.stderr().contains("$GRID_MESH"), "{}", none.all());
    insta::assert_snapshot!(told(&[status, gone, empty]), @"
    $ grid check
    try: 3 machines and 3 services in 1 file, no errors
    ! note: using [DIR]/mesh/../play from $GRID_MESH; run `unset GRID_MESH GRID_IDENTITY` to use the mesh in the current directory
    $ grid check
    ! error: $GRID_MESH=[DIR]/mesh/../play: no such directory
    ! next: run `unset GRID_MESH GRID_IDENTITY` to use the current directory, or set $GRID_MESH to a directory that contains mesh.toml
    [exit 2]
    $ grid check
    ! error: $GRID_MESH=[DIR]/mesh/../play: mesh.toml not found
    ! next: run `unset GRID_MESH GRID_IDENTITY` to use the current directory, or set $GRID_MESH to a directory that contains mesh.toml
    [exit 2]
    ");
}

#[test]
fn missing_identity_file_from_variable_gets_hint() {
    let bench = three_machines();
    let gone = ("GRID_IDENTITY", "gone.txt");
    let before = bench.grid_with(gone, &["push", "--all"]).exits(1);
    bench.grid(&["push", "--all"]).exits(0);
    let after = bench.grid_with(gone, &["status"]).exits(1);
    insta::assert_snapshot!(told(&[before, after]), @"
    $ grid push --all
    ! error: identity file not found: gone.txt
    ! next: run `unset GRID_IDENTITY` to use your default identity, or `grid init` to create that file
    [exit 1]
    $ grid status
    ! error: identity file not found: gone.txt
    ! next: restore the identity that opens ./.grid, or change or unset $GRID_IDENTITY; new operators start with `grid init`
    [exit 1]
    ");
}
