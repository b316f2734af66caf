//! `grid status --probe` reports drift, and a push repairs it. Needs root and sshd.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::PathBuf;

use crate::support::Bench;
use crate::support::delivery::sshd::Sshd;
use crate::support::schema::hold;

/// What has sshd run everything as a user without rights.
const AS_NOBODY: &str = "command=\"exec setpriv --reuid=65534 --regid=65534 --clear-groups sh -c \\\"$SSH_ORIGINAL_COMMAND\\\"\" ";

/// A machine behind sshd with two files in its release and one that is installed.
struct Field {
    bench: Bench,
    sshd: Sshd,
}

impl Field {
    /// The same, sent.
    fn new() -> Self {
        let field = Self::unsent();
        field.bench.grid(&["push", "--all"]).exits(0);
        field
    }

    fn unsent() -> Self {
        let sshd = Sshd::start();
        let bench = Bench::new(&format!(
            r#"
[mesh]
name = "prod"

[nodes.atlas]
address = "127.0.0.1"
port = {}
user = "root"
identity = "{}"
root = "{}"

[services.notice]
node = "atlas"

[[services.notice.files]]
path = "notice.txt"
content = "here"

[[services.notice.files]]
path = "more.txt"
content = "more"

[[services.notice.files]]
path = "{}"
content = "installed"
"#,
            sshd.port,
            sshd.home().join(".ssh/id_ed25519").display(),
            sshd.dir.path().join("root").display(),
            sshd.dir.path().join("etc/notice").display(),
        ));
        fs::copy(sshd.known_hosts(), bench.path("known_hosts")).unwrap();
        Self { bench, sshd }
    }

    fn root(&self) -> PathBuf {
        self.sshd.dir.path().join("root")
    }

    fn installed(&self) -> PathBuf {
        self.sshd.dir.path().join("etc/notice")
    }

    fn sent(&self, path: &str) -> PathBuf {
        self.root().join("current/services/notice").join(path)
    }

    /// Everything on the machine: paths, links, modes, times.
    fn everything(&self) -> String {
        crate::support::delivery::sshd::runs(
            "find",
            &[
                self.root().to_str().unwrap(),
                "-printf",
                "%p %l %m %s %T@ %C@\n",
            ],
        )
    }

    /// A probe, which changes nothing.
    fn probe(&self, code: i32) -> String {
        let before = self.everything();
        let seen = self.look(code);
        assert_eq!(self.everything(), before, "a probe changes nothing");
        seen
    }

    fn look(&self, code: i32) -> String {
        let seen = self
            .bench
            .grid(&["status", "--probe", "--exit-code"])
            .exits(code);
        let dir = self.sshd.dir.path().to_str().unwrap();
        seen.all().replace(dir, "[MACHINE]")
    }

    fn push(&self, code: i32) -> String {
        let seen = self.bench.grid(&["push", "atlas"]).exits(code);
        let dir = self.sshd.dir.path().to_str().unwrap();
        seen.all().replace(dir, "[MACHINE]")
    }
}

#[test]
fn edited_or_deleted_files_are_reported_and_repaired() {
    require!("root", "sshd");
    let field = Field::new();
    insta::assert_snapshot!(field.probe(0), @"
    $ grid status --probe --exit-code
    prod  last push 1
    NODE   STATE    DETAILS
    atlas  current  reachable
    1 machine: 1 current
    ");
    fs::write(field.sent("notice.txt"), "there").unwrap();
    fs::remove_file(field.sent("more.txt")).unwrap();
    fs::set_permissions(field.installed(), fs::Permissions::from_mode(0o600)).unwrap();
    insta::assert_snapshot!(field.probe(6), @"
    $ grid status --probe --exit-code
    prod  last push 1
    NODE   STATE    DETAILS
    atlas  drifted  3 files differ from what was sent: services/notice/more.txt, services/notice/notice.txt, [MACHINE]/etc/notice
    1 machine: 1 drifted
    ! next: `grid push atlas --keep-versions` repairs the drift on atlas
    [exit 6]
    ");
    insta::assert_snapshot!(field.push(0), @"
    $ grid push atlas
    prod  push 2  maria@lap3
    contact  atlas  named    repaired
             services/notice/more.txt had drifted
             services/notice/notice.txt had drifted
             installed file [MACHINE]/etc/notice had drifted
             set aside the modified file notice.txt of notice in [MACHINE]/root/set-aside/notice/[RUN]
    done: 0 machines sent, 0 failed, 0 already current, 1 repaired
    ");
    assert_eq!(
        fs::read_to_string(field.sent("notice.txt")).unwrap(),
        "here"
    );
    let set_aside = "set aside: 1 file, 5 bytes (notice/notice.txt)";
    assert!(field.probe(0).contains(set_aside));
    let remove = ["set-aside", "atlas", "--remove", "--yes"];
    field.bench.grid(&remove).exits(0).prints("notice.txt");
    fs::remove_file(field.installed()).unwrap();
    insta::assert_snapshot!(field.probe(6), @"
    $ grid status --probe --exit-code
    prod  last push 2
    NODE   STATE    DETAILS
    atlas  drifted  1 file differs from what was sent: [MACHINE]/etc/notice
    1 machine: 1 drifted
    ! next: `grid push atlas --keep-versions` repairs the drift on atlas
    [exit 6]
    ");
    field.push(0);
    field.probe(0);
    // What says what was sent is watched too.
    fs::write(field.root().join("current/manifest.json"), "{}").unwrap();
    insta::assert_snapshot!(field.probe(6), @"
    $ grid status --probe --exit-code
    prod  last push 3
    NODE   STATE    DETAILS
    atlas  drifted  1 file differs from what was sent: manifest.json
    1 machine: 1 drifted
    ! next: `grid push atlas --keep-versions` repairs the drift on atlas
    [exit 6]
    ");
    field.push(0);
    field.probe(0);
}

#[test]
fn missing_or_redirected_current_symlink_is_reported_and_repaired() {
    slow!();
    require!("root", "sshd");
    let field = Field::new();
    let current = field.root().join("current");
    let first = fs::read_link(&current).unwrap();
    fs::remove_file(&current).unwrap();
    insta::assert_snapshot!(field.probe(6), @"
    $ grid status --probe --exit-code
    prod  last push 1
    NODE   STATE    DETAILS
    atlas  drifted  the `current` symlink is missing or dangling
    1 machine: 1 drifted
    ! next: `grid push atlas --keep-versions` repairs the drift on atlas
    [exit 6]
    ");
    insta::assert_snapshot!(field.push(0), @"
    $ grid push atlas
    prod  push 2  maria@lap3
    contact  atlas  named    repaired
             current did not point to the sent release
    done: 0 machines sent, 0 failed, 0 already current, 1 repaired
    ");
    let history = field.bench.grid(&["history", "2"]).exits(0).all();
    assert!(history.contains("repaired: atlas"), "{history}");
    field.probe(0);
    // Turned back to the release before.
    field.bench.edit("\"more\"", "\"more of it\"");
    field.push(0);
    let second = fs::read_link(&current).unwrap();
    fs::remove_file(&current).unwrap();
    symlink(&first, &current).unwrap();
    insta::assert_snapshot!(field.probe(6), @"
    $ grid status --probe --exit-code
    prod  last push 3
    NODE   STATE    DETAILS
    atlas  drifted  the `current` symlink points to an unexpected release ([SHORT])
    1 machine: 1 drifted
    ! next: `grid push atlas --keep-versions` repairs the drift on atlas
    [exit 6]
    ");
    field.push(0);
    assert_eq!(fs::read_link(&current).unwrap(), second);
    field.probe(0);
    // The release itself is gone: all of it is sent again.
    fs::remove_dir_all(field.root().join(&second)).unwrap();
    insta::assert_snapshot!(field.probe(6), @"
    $ grid status --probe --exit-code
    prod  last push 4
    NODE   STATE    DETAILS
    atlas  drifted  the `current` symlink is missing or dangling
    1 machine: 1 drifted
    ! next: `grid push atlas --keep-versions` repairs the drift on atlas
    [exit 6]
    ");
    field.push(0);
    assert_eq!(
        fs::read_to_string(field.sent("more.txt")).unwrap(),
        "more of it"
    );
    field.probe(0);
}

#[test]
fn directory_in_place_of_current_is_reported_and_not_deleted() {
    require!("root", "sshd");
    let field = Field::new();
    let current = field.root().join("current");
    fs::remove_file(&current).unwrap();
    fs::create_dir(&current).unwrap();
    fs::write(current.join("mine"), "").unwrap();
    insta::assert_snapshot!(field.probe(6), @"
    $ grid status --probe --exit-code
    prod  last push 1
    NODE   STATE    DETAILS
    atlas  drifted  [MACHINE]/root/current is not a symbolic link
    1 machine: 1 drifted
    ! next: move the obstructing path on atlas aside, then run `grid push atlas --keep-versions` to reactivate the release
    [exit 6]
    ");
    let json = field.bench.grid(&["status", "--probe", "--json"]).exits(0);
    hold("status", &[serde_json::from_slice(json.raw()).unwrap()]);
    insta::assert_snapshot!(field.push(4), @"
    $ grid push atlas
    prod  push 2  maria@lap3
    contact  atlas  named    failed at switching: [MACHINE]/root/current is not a symbolic link
             repair stopped; the release is unchanged
    incomplete: 0 machines sent, 1 failed, 0 already current
    failed      atlas  see above
    ! exit 4: a machine failed or is waiting for another
    ! next: atlas: move it away on the machine, then run `grid push atlas` to reactivate the release
    ! next: fix the error on atlas, then run `grid push atlas`
    [exit 4]
    ");
    fs::rename(&current, field.root().join("mine")).unwrap();
    field.push(0);
    field.probe(0);
}

#[test]
fn installed_path_switches_between_file_and_directory() {
    slow!();
    require!("root", "sshd");
    let field = Field::new();
    let at = field.installed();
    let path = at.to_str().unwrap().to_owned();
    field.bench.edit(&path, &format!("{path}/deep/part"));
    field.push(0);
    assert_eq!(
        fs::read_to_string(at.join("deep/part")).unwrap(),
        "installed"
    );
    field.probe(0);
    field.bench.edit(&format!("{path}/deep/part"), &path);
    field.push(0);
    assert_eq!(fs::read_to_string(&at).unwrap(), "installed");
    field.probe(0);
    // What somebody else has there stays, and is told.
    fs::remove_file(&at).unwrap();
    field.bench.edit(&path, &format!("{path}/deep/part"));
    field.push(0);
    fs::write(at.join("deep/theirs"), "").unwrap();
    field.bench.edit(&format!("{path}/deep/part"), &path);
    insta::assert_snapshot!(field.push(4), @"
    $ grid push atlas
    prod  push 5  maria@lap3
    round 0  atlas  named    2 files of notice changed             failed at installing of notice: [MACHINE]/etc/notice is a directory
             rolled back to the previous release
    incomplete: 0 machines sent, 1 failed, 0 already current
    failed      atlas  see above
    notice on atlas runs the version of push 2: its change did not arrive, because it failed
    ! exit 4: a machine failed or is waiting for another
    ! next: atlas: an unmanaged file or directory is in the way: move it away on the machine, or give the file another path
    ! next: fix the error on atlas, then run `grid push --behind`
    ! next: to withdraw the failed version of notice and end its retries, run `grid rollback notice --to 2`
    [exit 4]
    ");
    assert!(at.join("deep/theirs").exists());
    assert_eq!(
        fs::read_to_string(at.join("deep/part")).unwrap(),
        "installed"
    );
}

#[test]
fn probe_reports_unwritable_root_before_first_push() {
    require!("root", "sshd");
    let field = Field::unsent();
    fs::set_permissions(field.sshd.dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
    field.sshd.authorize(AS_NOBODY);
    insta::assert_snapshot!(field.look(6), @r#"
    $ grid status --probe --exit-code
    prod  never pushed
    NODE   STATE       DETAILS
    atlas  never sent  probe failed: starting the remote script: [MACHINE]/root cannot be used: [MACHINE] cannot be written by nobody
    1 machine: 1 never sent
    ! next: atlas: give the login write access to the machine's `root` directory, or set `become = "sudo"`
    ! next: `grid push --behind` sends to every machine that is behind
    [exit 6]
    "#);
    assert!(!field.root().exists());
}

/// A group in a container often has no name.
#[test]
fn install_works_for_login_with_unnamed_group() {
    require!("root", "sshd");
    let field = Field::unsent();
    fs::set_permissions(field.sshd.dir.path(), fs::Permissions::from_mode(0o777)).unwrap();
    field
        .sshd
        .authorize(&AS_NOBODY.replace("--regid=65534", "--regid=54321"));
    field.push(0);
    assert_eq!(fs::read_to_string(field.installed()).unwrap(), "installed");
    field.probe(0);
}

#[test]
fn unreadable_release_is_reported_as_permission_error_not_drift() {
    require!("root", "sshd");
    let field = Field::new();
    // Below a folder that everybody may enter, so that it is the modes of the files which keep them.
    let whole = field.sshd.dir.path();
    fs::set_permissions(whole, fs::Permissions::from_mode(0o755)).unwrap();
    field.sshd.authorize(AS_NOBODY);
    fs::set_permissions(field.root(), fs::Permissions::from_mode(0o777)).unwrap();
    fs::set_permissions(field.sent("more.txt"), fs::Permissions::from_mode(0o600)).unwrap();
    insta::assert_snapshot!(field.probe(6), @r#"
    $ grid status --probe --exit-code
    prod  last push 1
    NODE   STATE        DETAILS
    atlas  not reached  probe failed: starting the remote script: [MACHINE]/root cannot be used: cat: [MACHINE]/root/releases/[DIGEST]/sums: Permission denied
    1 machine: 1 not reached
    ! next: atlas: give the login write access to the machine's `root` directory, or set `become = "sudo"`
    [exit 6]
    "#);
    fs::set_permissions(field.root(), fs::Permissions::from_mode(0o700)).unwrap();
    insta::assert_snapshot!(field.probe(6), @r#"
    $ grid status --probe --exit-code
    prod  last push 1
    NODE   STATE        DETAILS
    atlas  not reached  probe failed: starting the remote script: [MACHINE]/root cannot be used: [MACHINE]/root cannot be written by nobody
    1 machine: 1 not reached
    ! next: atlas: give the login write access to the machine's `root` directory, or set `become = "sudo"`
    [exit 6]
    "#);
    field.sshd.authorize("");
    field.push(0);
    field.probe(0);
}
