//! Files that change during a backup, lie outside `persist`, or have an ACL.

use std::os::unix::fs::PermissionsExt as _;

use super::mesh::{RECOVER, lose};
use super::{json, with_data, wrap};
use crate::support::Bench;
use crate::support::delivery::sshd::runs;

const MEDIA: &str = "m/current/services/app/media";
/// More than the pipes behind tar hold.
const BYTES: usize = 1 << 20;

/// Runs `change` in media/ while tar is in the middle of its first large file there.
fn change_during_tar(bench: &mut Bench, change: &str) {
    let script = format!(
        r#"case $PWD:$1 in */app/media:-c*) ;; *) exec "$real" "$@" ;; esac
"$real" "$@" | {{ dd bs=512 count=400 iflag=fullblock 2>/dev/null; {change}; cat; }}"#
    );
    wrap(bench, "tar", &script);
}

#[test]
fn a_file_that_is_rewritten_once_is_read_again() {
    let mut bench = with_data("");
    let file = format!("{MEDIA}/a: \\é\n\"b");
    bench.file(&file, &"a".repeat(BYTES));
    bench.file("next", &"b".repeat(BYTES));
    let next = bench.path("next").display().to_string();
    change_during_tar(
        &mut bench,
        &format!(
            "[ ! -f {next} ] || {{ dd if={next} of=\"$(ls -d a:*)\" conv=notrunc 2>/dev/null; rm {next}; }}"
        ),
    );
    bench
        .grid(&["backup", "app", "app.age", "--verify"])
        .exits(0);
    bench.file(&file, "later");
    bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
    assert!(bench.read(&file) == "b".repeat(BYTES));
}

#[test]
fn files_that_only_grow_share_one_pause() {
    let mut bench = with_data("");
    let (start, pauses) = ("a".repeat(BYTES / 2), bench.path("pauses"));
    let files = ["a", "b c", "d\ne", "f"].map(|name| format!("{MEDIA}/{name}.jsonl"));
    files.iter().for_each(|file| bench.file(file, &start));
    let (block, pauses) = (bench.path("block").display().to_string(), pauses.display());
    let script = format!(
        r#"case $PWD:$1 in */app/media:-c*) ;; *) exec "$real" "$@" ;; esac
"$real" "$@" | while dd bs=512 count=200 iflag=fullblock of={block} 2>/dev/null && [ -s {block} ]; do
cat {block}; for file in *.jsonl; do printf b >>"$file"; done; done"#
    );
    wrap(&mut bench, "tar", &script);
    let script =
        format!(r#"case $PWD in */app/media) echo "$1" >>{pauses} ;; esac; exec "$real" "$@""#);
    wrap(&mut bench, "sleep", &script);
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    assert_eq!(bench.read("pauses"), "1\n");
    files.iter().for_each(|file| bench.file(file, "later"));
    bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
    for file in &files {
        let restored = bench.read(file);
        assert!(restored.len() > start.len() && restored.trim_end_matches('b') == start);
    }
}

#[test]
fn a_file_that_keeps_changing_exits_4_and_leaves_the_backup_complete() {
    let mut bench = with_data("");
    bench.grid(&["backup", "--all", "safe"]).exits(0);
    bench.file(&format!("{MEDIA}/state"), &"a".repeat(BYTES));
    change_during_tar(&mut bench, "echo $$ | dd of=state conv=notrunc 2>/dev/null");
    let seen = bench.grid(&["backup", "--all", "safe", "--keep", "1", "--json"]);
    let saved = json(
        "backup",
        seen.exits(4)
            .prints("media/state of app on m kept changing")
            .prints("--stop"),
    );
    assert_eq!(saved["removed"].as_array().unwrap().len(), 1);
    let status = json("status", bench.grid(&["status", "--json"]));
    assert_eq!(status["last_backups"]["app"], saved["archives"][0]["time"]);
    lose(&bench, &["m"]);
    bench.grid(&RECOVER).exits(0);
    assert_eq!(bench.read(&format!("{MEDIA}/state")).len(), BYTES);
}

#[test]
fn unsaved_files_that_would_stop_a_deploy_exit_4_and_leave_the_backup_complete() {
    let bench = with_data("");
    let back_up = || bench.grid(&["backup", "--all", "safe", "--keep", "1"]);
    let write =
        |path: &str, content: &str| bench.file(&format!("m/current/services/app/{path}"), content);
    write("tmp/part", "incidental");
    back_up().exits(0);
    write(".state/db", &format!("{:\0<512}", "SQLite format 3"));
    back_up().exits(4).prints("such as .state/db");
    write("uploads/photo", "data");
    let output = back_up()
        .exits(4)
        .prints("\"uploads/\"")
        .prints("removed safe/")
        .all();
    assert!(!output.contains(".incomplete"), "{output}");
    bench.grid(&["backup", "app", "app.age"]).exits(4);
    bench.edit(
        "persist = [",
        "caches = ['.state/']\npersist = ['uploads/', ",
    );
    bench.grid(&["push", "--all"]).exits(0);
    back_up().exits(0).prints("uploads/ on m");
}

#[test]
fn an_unreachable_machine_without_data_costs_one_login_and_one_warning() {
    require!("ssh");
    let service = |name| format!("[services.{name}]\nnode = 'n'\napply = ['true']\n");
    let bench = with_data(&["a", "b", "c", "d", "e", "f"].map(service).concat());
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let (sender, connections) = std::sync::mpsc::channel();
    std::thread::spawn(move || listener.incoming().try_for_each(|_open| sender.send(())));
    bench.edit("root = 'n'", "root = 'n'\naddress = '127.0.0.1'");
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit(
        "courier = 'local'\nroot = 'n'",
        &format!("courier = 'openssh'\nport = {port}"),
    );
    let output = bench.grid(&["backup", "--all", "safe"]).exits(0).all();
    assert_eq!(output.matches("warning:").count(), 1, "{output}");
    // The courier tries three times.
    assert_eq!(connections.try_iter().count(), 3, "{output}");
}

#[test]
fn a_file_that_grows_is_harmless() {
    let mut bench = with_data("");
    let (file, start) = (format!("{MEDIA}/events"), "a".repeat(BYTES));
    bench.file(&file, &start);
    change_during_tar(&mut bench, "echo event >>events");
    let output = bench.grid(&["backup", "app", "app.age"]).exits(0).all();
    assert!(!output.contains("warning"), "{output}");
    bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
    assert!(bench.read(&file).starts_with(&start));
}

#[test]
fn a_file_that_is_replaced_by_renames_is_harmless() {
    let mut bench = with_data("");
    let file = format!("{MEDIA}/state");
    bench.file(&file, &"a".repeat(BYTES));
    change_during_tar(
        &mut bench,
        "{ echo $$; cat state; } >../next; mv ../next state",
    );
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
    assert!(bench.read(&file).ends_with(&"a".repeat(BYTES)));
}

#[test]
fn a_rewrite_that_sets_an_old_time_is_read_again() {
    let mut bench = with_data("");
    let file = format!("{MEDIA}/state");
    bench.file(&file, &"a".repeat(BYTES));
    bench.file("next", &"b".repeat(BYTES));
    let next = bench.path("next").display().to_string();
    let rewrite = format!("cat {next} >state; touch -t 200001010000 state; rm {next}");
    change_during_tar(&mut bench, &format!("[ ! -f {next} ] || {{ {rewrite}; }}"));
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
    assert!(bench.read(&file) == "b".repeat(BYTES));
}

#[test]
fn a_hard_link_matters_only_inside_the_saved_path() {
    for (link, exit) in [("outside".to_owned(), 0), (format!("{MEDIA}/link"), 4)] {
        let mut bench = with_data("");
        let file = format!("{MEDIA}/events");
        bench.file(&file, &"a".repeat(BYTES));
        std::fs::hard_link(bench.path(&file), bench.path(&link)).unwrap();
        change_during_tar(&mut bench, "echo event >>events");
        bench.grid(&["backup", "app", "app.age"]).exits(exit);
        bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
    }
}

#[test]
fn busybox_restores_the_hard_links_that_changed_during_a_backup() {
    require!("busybox");
    for (change, exit) in [("rm -f events", 0), ("echo event >>events", 4)] {
        let mut bench = with_data("");
        let [file, link] = ["events", "link"].map(|name| format!("{MEDIA}/{name}"));
        bench.file(&file, &"a".repeat(BYTES));
        let path = bench.path(&file).display().to_string();
        runs("touch", &["-t", "200001010000", &path]);
        std::fs::hard_link(&path, bench.path(&link)).unwrap();
        // The change comes after tar has read both names.
        let script = format!(
            r#"busybox tar "$@" || exit
case $PWD:$1 in */app/media:-c*) {change} ;; esac"#
        );
        wrap(&mut bench, "tar", &script);
        bench.grid(&["backup", "app", "app.age"]).exits(exit);
        bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
        assert!(bench.read(&link) == "a".repeat(BYTES));
    }
}

#[test]
fn busybox_keeps_the_mode_of_a_directory_that_is_created_during_a_backup() {
    require!("busybox");
    let mut bench = with_data("");
    let script = r#"busybox tar "$@" || exit
case $PWD:$1 in */app/media:-c*) [ -d new ] || (umask 077 && mkdir -p new/inner && echo a >new/inner/a) ;; esac"#;
    wrap(&mut bench, "tar", script);
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
    for name in ["new", "new/inner"] {
        let directory = bench.path(&format!("{MEDIA}/{name}")).metadata().unwrap();
        assert_eq!(directory.permissions().mode() & 0o777, 0o700, "{name}");
    }
}

#[test]
fn a_directory_that_vanishes_during_the_listing_fails_no_backup() {
    let mut bench = with_data("");
    let script = r#"case $PWD:$2 in */app/media:!) set -- ./vanished "$@" ;; esac
exec "$real" "$@""#;
    wrap(&mut bench, "find", script);
    bench
        .grid(&["backup", "app", "app.age"])
        .exits(0)
        .prints("media changed while it was read");
}

#[test]
fn an_acl_is_restored_or_else_leaves_its_file_to_the_owner() {
    require!("setfacl");
    let mut bench = with_data("");
    let names =
        ["plain \"\\ ", "with \" -> \"acl ", "directory"].map(|name| format!("{MEDIA}/{name}"));
    bench.file(&names[0], "plain");
    bench.file(&names[1], "private");
    bench.file(&format!("{}/inner", names[2]), "inner");
    let paths = names
        .each_ref()
        .map(|name| bench.path(name).display().to_string());
    runs("setfacl", &["-m", "u:daemon:rw,g::-,o::-", &paths[1]]);
    runs(
        "setfacl",
        &["-m", "u:daemon:rwx,g::-,d:u:daemon:r", &paths[2]],
    );
    let acls = || paths.each_ref().map(|path| runs("getfacl", &["-cp", path]));
    let before = acls();
    for flags in [&["--verify"][..], &["--stop"]] {
        bench
            .grid(&[&["backup", "app", "app.age", "--yes"], flags].concat())
            .exits(0);
        bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
        assert_eq!(acls(), before);
    }
    wrap(
        &mut bench,
        "tar",
        r#"[ "$1" = -xpf ] || exec "$real" "$@"; sed s/user:daemon:/user:nosuch:/ | "$real" "$@""#,
    );
    bench
        .grid(&["restore", "app", "app.age", "--yes"])
        .exits(0)
        .prints("name unknown users");
    let mode = |path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!([mode(&paths[1]), mode(&paths[2])], [0o600, 0o700]);
    assert_eq!(acls()[0], before[0]);
}
