//! `grid diff --remote`.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, lchown, symlink};
use std::process::Command;

use crate::support::schema::hold;
use crate::support::{Bench, a_push_that_applies, all_current, go_on, one_service};

const APP: &str = "m/current/services/app";
const KEY: &str = "[secrets.key]\nenv = 'KEY'";

fn with_tree(files: &[(&str, &str)]) -> Bench {
    let bench = one_service("files = [{ path = '.', source = 'app' }]");
    for (path, content) in files {
        bench.file(&format!("app/{path}"), content);
    }
    bench.grid(&["push", "m"]).exits(0);
    bench
}

fn edit(bench: &Bench, path: &str, content: &str) {
    bench.file(&format!("{APP}/{path}"), content);
}

fn chmod(bench: &Bench, path: &str, mode: u32) {
    fs::set_permissions(bench.path(path), fs::Permissions::from_mode(mode)).unwrap();
}

/// The text output with `$KEY` set. Neither it nor the JSON may contain "hunter".
fn diff(bench: &Bench, key: &str) -> String {
    let run = |arguments: &[&str]| bench.grid_with(("KEY", key), arguments).exits(0);
    let (text, json) = (
        run(&["diff", "--remote"]),
        run(&["diff", "--remote", "--json"]),
    );
    hold("diff", &[serde_json::from_slice(json.raw()).unwrap()]);
    let all = text.all() + &json.all();
    assert!(!all.to_lowercase().contains("hunter"), "{all}");
    text.stdout()
}

fn added_lines(diff: &str) -> Vec<&str> {
    let lines = diff.lines().filter(|line| !line.starts_with("+++"));
    lines.filter_map(|line| line.strip_prefix('+')).collect()
}

#[test]
fn edits_are_shown_until_a_push_repairs_them() {
    let files = ["conf", "gone", "image", "large", "same", "sub dir/-ü*"];
    let bench = with_tree(&files.map(|path| (path, "a\nb\n")));
    let check = ["diff", "--remote", "--exit-code"];
    bench.grid(&check).exits(0).prints("no differences");
    edit(&bench, "conf", "a\nend answered\n\x1b\n\n");
    edit(&bench, "image", "a\0\nb\n");
    edit(&bench, "large", &"x".repeat(70_000));
    fs::remove_file(bench.path(&format!("{APP}/gone"))).unwrap();
    chmod(&bench, &format!("{APP}/sub dir/-ü*"), 0o755);
    let machine = || {
        let mut files = bench.everything();
        files.retain(|(path, _)| path.starts_with(bench.path("m")));
        files
    };
    let before = machine();
    assert_eq!(
        diff(&bench, ""),
        "diff m services/app/conf\n--- a/m/services/app/conf\n+++ b/m/services/app/conf\n\
         @@ -1,2 +1,4 @@\n a\n-b\n+end answered\n+\u{fffd}\n+\n\
         diff m services/app/gone (removed)\n--- a/m/services/app/gone\n+++ /dev/null\n@@ -1,2 +0,0 @@\n-a\n-b\n\
         diff m services/app/image\nnot shown: binary file\n\
         diff m services/app/large\nnot shown: larger than 64 KiB\n\
         diff m services/app/sub dir/-ü* (0644 -> 0755)\n"
    );
    assert!(before == machine(), "the machine was changed");
    bench.grid(&check).exits(6);
    bench.grid(&["push", "m"]).exits(0);
    bench.grid(&check).exits(0);
}

#[test]
fn installed_files_are_compared_with_their_kept_mode() {
    let bench = one_service("files = [{ path = 'TARGET', source = 'conf' }]");
    bench.edit("TARGET", bench.path("etc/conf").to_str().unwrap());
    bench.file("conf", "port = 80\n");
    bench.file("etc/conf", "original\n");
    chmod(&bench, "etc/conf", 0o604);
    bench.grid(&["push", "m"]).exits(0);
    bench.file("etc/conf", "port = 81\n");
    let text = diff(&bench, "");
    assert!(text.starts_with("diff m [DIR]/mesh/etc/conf\n"), "{text}");
    assert!(text.ends_with("-port = 80\n+port = 81\n"), "{text}");
}

#[test]
fn directories_links_and_absent_files_show_their_state() {
    slow!();
    let bench = one_service(
        "files = [{ path = 'ETC/cache', directory = true, mode = '0750' }, { path = 'ETC/default', absent = true }, \
         { path = 'ETC/enabled', link = 'a' }]",
    );
    let declaration = bench.read("mesh.toml");
    bench.file(
        "mesh.toml",
        &declaration.replace("ETC", bench.path("etc").to_str().unwrap()),
    );
    bench.grid(&["push", "m"]).exits(0);
    chmod(&bench, "etc/cache", 0o777);
    bench.file("etc/default", "hunter\n");
    fs::remove_file(bench.path("etc/enabled")).unwrap();
    symlink("b", bench.path("etc/enabled")).unwrap();
    let text = diff(&bench, "");
    for expected in [
        "etc/cache (directory 0750 -> directory 0777)\n",
        "etc/default (must be absent -> 0644)\n",
        "-a\n+b\n",
    ] {
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn persistent_paths_are_not_edits() {
    let bench = one_service("files = [{ path = '.', source = 'app' }]\npersist = ['db']");
    bench.file("app/db", "initial\n");
    bench.grid(&["push", "m"]).exits(0);
    edit(&bench, "db", "a row\n");
    bench.grid(&["diff", "--remote", "--exit-code"]).exits(0);
}

#[test]
fn current_former_and_new_secrets_are_hidden_in_edited_templates() {
    let bench = one_service(&format!(
        "files = [{{ path = 'conf', template = 'conf.j2' }}, {{ path = 'public', source = 'public' }}]\n{KEY}"
    ));
    let template = "port = 80\n\nlogin = {{ secrets.key }}\n\nupper = x{{ secrets.key | upper }}\n";
    bench.file("conf.j2", template);
    bench.file("public", "a\n");
    bench
        .grid_with(("KEY", "hunter-old"), &["push", "m"])
        .exits(0);
    let sent = bench.read(&format!("{APP}/conf"));
    let cases: [(String, &[&str]); 7] = [
        (sent.replace("80", "81"), &["port = 81"]),
        (sent.replace("-old", "-manual"), &["login = [hidden]"]),
        (
            sent.replace("80", "81").replace("-old", "-manual"),
            &["port = 81", "login = [hidden]"],
        ),
        (
            format!("{sent}login = hunter-second\n"),
            &["login = [hidden]"],
        ),
        (
            format!("{sent}a = hunter-old\nb=HUNTER-OLD\nc hunter-new\nd = 1\n"),
            &["a = [hidden]", "b=[hidden]", "c [hidden]", "d = 1"],
        ),
        (
            format!(
                "moved = hunter-manual\n{}",
                sent.replace("login = hunter-old\n", "")
            ),
            &["[hidden]"],
        ),
        (
            "root:hunter:1\nport = hunter\n".to_owned(),
            &["[hidden]", "port = [hidden]"],
        ),
    ];
    for (edited, expected) in cases {
        edit(&bench, "conf", &edited);
        let text = diff(&bench, "hunter-new");
        assert_eq!(added_lines(&text), expected, "{text}");
    }
    edit(&bench, "conf", &sent);
    edit(&bench, "public", "a\nhunter-old\nb\n");
    assert_eq!(added_lines(&diff(&bench, "hunter-new")), ["[hidden]", "b"]);
    let unset = bench
        .grid(&["diff", "--remote"])
        .prints("secret key cannot be read");
    assert_eq!(added_lines(&unset.stdout()), ["[hidden]"; 2]);
}

#[test]
fn a_secret_of_several_lines_stays_hidden_when_one_is_edited() {
    slow!();
    let bench = one_service(&format!(
        "files = [{{ path = 'conf', template = 'conf.j2' }}]\n{KEY}"
    ));
    bench.file("conf.j2", "top\n{{ secrets.key }}\nbottom\n");
    let key = "hunter-1\nhunter-2\nhunter-3";
    bench.grid_with(("KEY", key), &["push", "m"]).exits(0);
    edit(&bench, "conf", &format!("top\n{key}\nbottom\nmore\n"));
    assert!(diff(&bench, "other").ends_with(" top\n [secret key]\n bottom\n+more\n"));
    edit(
        &bench,
        "conf",
        "top\nhunter-1\nhunter-x\nhunter-3\nbottom\n",
    );
    assert_eq!(added_lines(&diff(&bench, "other")), ["[hidden]"]);
}

#[test]
fn credentials_that_grid_never_knew_are_recognized_by_their_form() {
    let bench = with_tree(&[("conf", "a\n")]);
    let lines = [
        ("DB_PASSWORD=hunter", "DB_PASSWORD=[hidden]"),
        ("  \"api_key\": \"hunter\",", "  \"api_key\": [hidden]"),
        ("requirepass hunter", "requirepass [hidden]"),
        ("url = amqp://app:hunter@mq/", "url = amqp://app:[hidden]"),
        ("x hunter_aB3-aB3_aB3-aB3_aB3-aB3_aB3-aB3_aB3", "x [hidden]"),
        ("PasswordAuthentication yes", "PasswordAuthentication yes"),
        (
            "proxy_pass http://web:8080/a;",
            "proxy_pass http://web:8080/a;",
        ),
    ];
    edit(&bench, "conf", &lines.map(|(line, _)| line).join("\n"));
    assert_eq!(
        added_lines(&diff(&bench, "")),
        lines.map(|(_, shown)| shown)
    );
}

#[test]
fn private_files_are_withheld_wherever_they_are_copied() {
    let bench = one_service(
        "files = [{ path = 'private', source = 'private', mode = '0600' }, { path = 'closed', source = 'public' }, \
         { path = 'copy', source = 'public' }, { path = 'pem', source = 'public' }]",
    );
    bench.file("private", "value=hunter-private\n");
    bench.file("public", "a\n");
    bench.grid(&["push", "m"]).exits(0);
    edit(&bench, "private", "hunter-edited\n");
    chmod(&bench, &format!("{APP}/private"), 0o644);
    edit(&bench, "closed", "hunter-closed\n");
    chmod(&bench, &format!("{APP}/closed"), 0o640);
    edit(&bench, "copy", "a\nother hunter-private\n");
    edit(&bench, "pem", "-----BEGIN PRIVATE KEY-----\nhunter\n");
    let text = diff(&bench, "");
    assert_eq!(
        text.matches("not shown: the file is private").count(),
        3,
        "{text}"
    );
    assert_eq!(added_lines(&text), ["other [hidden]"]);
}

#[test]
fn links_fifos_and_directories_are_not_read() {
    slow!();
    let paths = ["directory", "fifo", "link", "parent/file", "zero"];
    let bench = with_tree(&paths.map(|path| (path, "a\n")));
    let at = |path: &str| bench.path(&format!("{APP}/{path}"));
    for path in paths {
        fs::remove_file(at(path)).unwrap();
    }
    bench.file("outside/file", "hunter\n");
    fs::create_dir(at("directory")).unwrap();
    assert!(
        Command::new("mkfifo")
            .arg(at("fifo"))
            .status()
            .unwrap()
            .success()
    );
    symlink(bench.path("outside/file"), at("link")).unwrap();
    symlink("/dev/zero", at("zero")).unwrap();
    fs::remove_dir(at("parent")).unwrap();
    symlink(bench.path("outside"), at("parent")).unwrap();
    let text = diff(&bench, "");
    assert_eq!(
        text.matches("not shown: not a regular file").count(),
        2,
        "{text}"
    );
    assert!(
        text.contains("parent/file\nnot shown: a parent directory is a symbolic link"),
        "{text}"
    );
    assert_eq!(added_lines(&text), ["[DIR]/mesh/outside/file", "/dev/zero"]);
    bench.grid(&["push", "m"]).exits(0);
    bench.grid(&["diff", "--remote", "--exit-code"]).exits(0);
}

#[test]
fn installed_files_are_read_only_through_links_of_root() {
    require!("root");
    let bench = one_service("files = [{ path = 'TARGET', source = 'conf' }]");
    bench.edit("TARGET", bench.path("etc/app/conf").to_str().unwrap());
    bench.file("conf", "a\n");
    bench.file("real/conf", "");
    fs::create_dir(bench.path("etc")).unwrap();
    symlink("../real", bench.path("etc/app")).unwrap();
    bench.grid(&["push", "m"]).exits(0);
    bench.file("real/conf", "b\n");
    lchown(bench.path("real/conf"), Some(54321), None).unwrap();
    let text = diff(&bench, "");
    assert!(
        text.contains("(0644 -> 0644 54321:0)") && text.ends_with("+b\n"),
        "{text}"
    );
    bench.file("real/conf", "hunter\n");
    for path in ["etc/app", "etc"] {
        lchown(bench.path(path), Some(54321), None).unwrap();
        assert!(diff(&bench, "").contains("a parent directory is a symbolic link"));
        lchown(bench.path(path), Some(0), None).unwrap();
    }
}

#[test]
fn the_content_of_many_edited_files_is_limited() {
    slow!();
    let paths: Vec<String> = (0..102).map(|n| format!("f{n}")).collect();
    let bench = with_tree(
        &paths
            .iter()
            .map(|path| (path.as_str(), "a\n"))
            .collect::<Vec<_>>(),
    );
    paths.iter().for_each(|path| edit(&bench, path, "b\n"));
    let text = bench.grid(&["diff", "--remote"]).exits(0).stdout();
    assert_eq!(
        (added_lines(&text).len(), text.matches("not shown").count()),
        (100, 2)
    );
}

#[test]
fn a_machine_that_cannot_be_compared_fails_alone() {
    let bench = all_current();
    bench.file(
        "machines/borealis/grid/current/services/billing/bindings/accounts/password",
        "hunter",
    );
    let mut push = a_push_that_applies(&bench);
    let (text, json) = (
        bench.grid(&["diff", "--remote"]),
        bench.grid(&["diff", "--remote", "--json"]),
    );
    go_on(&bench);
    assert!(push.wait().unwrap().success());
    text.exits(4)
        .prints("cygnus: a send is in progress")
        .prints("accounts/password\nnot shown");
    let json: serde_json::Value = serde_json::from_slice(json.raw()).unwrap();
    assert_eq!(json["machines"][1]["failure"]["step"], "lock");
    hold("diff", &[json]);

    fs::remove_dir_all(bench.path("machines/atlas")).unwrap();
    bench
        .grid(&["diff", "atlas", "--remote", "--exit-code"])
        .exits(6)
        .prints("it holds no release");
    bench.grid(&["hold", "atlas", "repair"]).exits(0);
    bench
        .grid(&["diff", "--remote"])
        .exits(0)
        .prints("skipped because of a hold: atlas");
}
