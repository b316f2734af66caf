//! `source = "."`, `gitignore` and negated patterns.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;

use crate::support::{Bench, one_service};

fn project(keys: &str, files: &[&str]) -> Bench {
    let bench = one_service(&format!("files = [{{ path = '.', {keys} }}]"));
    files.iter().for_each(|path| bench.file(path, path));
    bench
}

fn delivered(bench: &Bench) -> Vec<String> {
    let root = bench.path("m/current/services/app/");
    let files = walkdir::WalkDir::new(&root)
        .into_iter()
        .flatten()
        .filter(|entry| !entry.file_type().is_dir());
    let paths = files.map(|entry| {
        entry
            .path()
            .strip_prefix(&root)
            .unwrap()
            .to_str()
            .unwrap()
            .to_owned()
    });
    paths.collect::<BTreeSet<_>>().into_iter().collect()
}

#[test]
fn the_project_is_sent_without_its_declaration_stores_exports_keys_and_secrets() {
    let bench = project(
        "source = '.', exclude = ['!*']",
        &[
            "app.py",
            "env/settings.py",
            "lib/mesh.toml",
            "known_hosts",
            "deploy-key",
            "secrets/plain",
        ],
    );
    bench.edit(
        "[nodes.m]",
        "[secrets.api]\nfile = 'secrets/plain'\n[nodes.m]\nidentity = 'deploy-key'",
    );
    bench.file("mesh.d/more.toml", "");
    bench.file(
        "env/staging.toml",
        "mesh.name = 'staging'\nnodes.m.root = 'staging'",
    );
    bench.file("secrets/other.age", "age-encryption.org/v1\n-> X25519 a\n");
    bench.copy("../config/grid/identity.txt", "lib/notes.txt");
    bench.grid(&["init"]).exits(0);
    let staging = ["--env", "staging", "push", "m"];
    bench.grid_with(("GRID_STORE", "state"), &staging).exits(0);
    bench.grid(&["push", "m"]).exits(0);
    bench.grid(&["store", "export", "lib/backup"]).exits(0);
    bench.copy(".grid", "old-store");
    bench.grid(&["status", "--exit-code"]).exits(0);
    bench.file("app.py", "second");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(
        delivered(&bench),
        [".gitignore", "app.py", "env/settings.py", "lib/mesh.toml"]
    );
    bench.grid(&["rollback", "app"]).exits(0);
    assert_eq!(bench.read("m/current/services/app/app.py"), "app.py");
}

#[test]
fn a_link_to_the_declarations_directory_is_protected_too() {
    let bench = project("source = 'all/', exclude = ['all']", &["app.py"]);
    symlink(".", bench.path("all")).unwrap();
    bench.grid(&["push", "m"]).exits(0);
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(delivered(&bench), ["app.py"]);
}

#[test]
fn gitignore_files_select_the_same_files_as_in_git() {
    require!("git");
    let bench = project(
        "source = '.', gitignore = true",
        &[
            "a.log",
            "keep.log",
            "top",
            "lib/top",
            "lib/b.log",
            "lib/c.tmp",
            "c.tmp",
            "build/keep.log",
            "lib/build",
            "{a,b}",
            "a",
            "#hash",
            "doc/x/y.pdf",
            "doc/y.txt",
            "[odd",
        ],
    );
    bench.file(".gitignore", "\u{feff}*.log\r\n!keep.log\r\n# comment\n/top  \nbuild/\n{a,b}\n\\#hash\ndoc/**/*.pdf\n/mesh.toml\n/m\n");
    bench.file("lib/.gitignore", "!b.log\n*.tmp\n");
    // Neither of these belongs to the project.
    bench.file("../.gitignore", "*.txt\n");
    bench.file("../config/git/ignore", "a\n");
    bench.grid(&["push", "m"]).exits(0);
    let mut git = bench.around("sh");
    git.args([
        "-c",
        "git init -q && git ls-files --others --exclude-per-directory=.gitignore",
    ]);
    let listed = String::from_utf8(git.output().unwrap().stdout).unwrap();
    assert_eq!(delivered(&bench), listed.lines().collect::<Vec<_>>());
    assert_eq!(listed.lines().count(), 10, "{listed}");
    bench.file(".git/info/exclude", "a\n");
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn a_gitignore_in_utf16_is_refused() {
    let bench = project("source = 'app/', gitignore = true", &["app/a"]);
    for bytes in [b"\xff\xfea\0", b"\xfe\xff\0a"] {
        fs::write(bench.path("app/.gitignore"), bytes).unwrap();
        bench.grid(&["check"]).exits(3).prints("the file is UTF-16");
    }
}

#[test]
fn exclude_overrides_gitignore_and_its_last_match_decides() {
    let bench = project(
        "source = 'app/', gitignore = true, exclude = ['!dist/', '*.md', '!README.md', './top', '#a#', '{x}']",
        &[
            "app/dist/main.js",
            "app/.env",
            "app/a.md",
            "app/README.md",
            "app/top",
            "app/lib/top",
            "app/#a#",
            "app/{x}",
            "app/x",
        ],
    );
    bench.file(".gitignore", "dist/\n/app/.env\n");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(
        delivered(&bench),
        ["README.md", "dist/main.js", "lib/top", "x"]
    );
}

#[test]
fn a_gitignore_that_cannot_be_used_is_an_error() {
    let bench = project("source = '.', gitignore = true", &[".env", "app.py"]);
    fs::write(bench.path(".gitignore"), b"\xff\xfe.\0e\0n\0v\0").unwrap();
    bench.grid(&["check"]).exits(3).prints("save it as UTF-8");
    bench.edit("path = '.', source = '.'", "path = 'a', source = 'app.py'");
    bench
        .grid(&["check"])
        .exits(3)
        .prints("`gitignore` requires");
}

#[test]
fn identity_of_another_environment_is_not_sent() {
    let bench = project("source = '.'", &["app.py", "staging.pem"]);
    bench.file("env/staging.toml", "nodes.m.identity = 'staging.pem'");
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(delivered(&bench), ["app.py"]);
}

#[test]
fn ansible_passwords_stay_on_the_controller() {
    let bench = project("source = '.'", &[]);
    let hosts = "web ansible_port=22\n".repeat(500);
    for (path, text) in [
        ("hosts", "web ansible_become_password=x"),
        (
            "hosts.ini",
            &format!("{hosts}[all:vars]\nansible_ssh_pass = x"),
        ),
        ("group_vars/all.yml", "ansible_password: x"),
        ("group_vars/vault.yml", "$ANSIBLE_VAULT;1.1;AES256\n3061"),
        ("list.json", r#"{"ansible_sudo_pass": "x"}"#),
        ("NOTES", "We never set ansible_password here."),
        ("plain.ini", &hosts),
        ("tool.py", "ansible_password = prompt()"),
    ] {
        bench.file(path, text);
    }
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(delivered(&bench), ["NOTES", "plain.ini", "tool.py"]);
}

#[test]
fn a_private_key_that_a_secret_reads_stays_on_the_controller() {
    let bench = project("source = '.'", &["tls/chain.pem"]);
    for path in ["tls/key.pem", "signing.pem"] {
        bench.file(path, "-----BEGIN EC PRIVATE KEY-----\n");
    }
    let secrets = "[secrets]\nkey.command = ['cat', './tls/key.pem']\nchain.command = ['cat', 'tls/chain.pem']";
    bench.edit("[services.app]", &format!("{secrets}\n[services.app]"));
    bench.grid(&["push", "m"]).exits(0);
    assert_eq!(delivered(&bench), ["signing.pem", "tls/chain.pem"]);
}

#[test]
fn the_patterns_for_ignored_committed_files_send_or_skip_exactly_those() {
    require!("git");
    let committed = ["[id] *.log", "static/lib/chart.js", "static/lib/x/{a}.log"];
    let others = [
        "index.html",
        "i a.log",
        "static/lib/private",
        "static/lib/x/b",
        "static/lib/y/c",
    ];
    let bench = project("source = 'app/', gitignore = true, exclude = ['*.db']", &[]);
    bench.file(".gitignore", "lib/\n*.log\n*.db\n");
    committed
        .iter()
        .chain(&["dev.db"])
        .for_each(|path| bench.file(&format!("app/{path}"), ""));
    let git = |script| {
        assert!(
            bench
                .around("sh")
                .args(["-c", script])
                .status()
                .unwrap()
                .success()
        )
    };
    git("git init -q && git add -f app && mv .git git");
    others
        .iter()
        .for_each(|path| bench.file(&format!("app/{path}"), ""));
    let push = || bench.grid(&["push", "m"]).exits(0).stderr();
    assert!(!push().contains("committed"));
    git("mv git .git");
    let (warning, declaration) = (push(), bench.read("mesh.toml"));
    assert_eq!(delivered(&bench), ["index.html"]);
    let advice: Vec<_> = warning
        .split("with `")
        .skip(1)
        .filter_map(|rest| rest.split('`').next())
        .collect();
    let with_committed: BTreeSet<_> = committed.into_iter().chain(["index.html"]).collect();
    for (patterns, files) in [
        (advice[0], with_committed.into_iter().collect::<Vec<_>>()),
        (advice[1], vec!["index.html"]),
    ] {
        bench.file(
            "mesh.toml",
            &declaration.replace("'*.db'", &format!("'*.db', {patterns}")),
        );
        assert!(!push().contains("committed"), "{patterns}");
        assert_eq!(delivered(&bench), files, "{patterns}");
    }
}
