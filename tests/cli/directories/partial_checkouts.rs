//! Pushes that would delete files because of a sparse checkout, or of an unfetched submodule with a stray file.

use std::fs;

use super::DEPLOYED;
use super::unfetched::git;
use crate::support::{Bench, one_service};

const REFUSAL: &str = "app keeps its deployed version";

fn commit(bench: &Bench, repository: &str) {
    for command in ["init -b main", "add .", "commit -m first"] {
        git(bench, repository, command);
    }
}

/// A deployed application whose source app/ is a repository with the submodule lib/.
fn deployed() -> Bench {
    let bench = one_service("env.MODE = 'live'\nfiles = [{ path = '.', source = 'app/' }]");
    for (path, text) in [
        ("app/.gitignore", ".DS_Store\ndist/\n"),
        ("app/main", "v1"),
        ("app/web/page", "page"),
        ("app/web/notes", "notes"),
        ("app/static/logo", "logo"),
        ("library/code", "library"),
        ("library/README", "text"),
    ] {
        bench.file(path, text);
    }
    commit(&bench, "library");
    commit(&bench, "app");
    let library = bench.path("library");
    git(
        &bench,
        "app",
        &format!("submodule add {} lib", library.display()),
    );
    git(&bench, "app", "commit -m library");
    push_in_silence(&bench);
    bench
}

#[track_caller]
fn push_in_silence(bench: &Bench) {
    let text = bench.grid(&["push", "m"]).exits(0).all();
    assert!(!text.contains(REFUSAL), "{text}");
}

/// Pushes, and returns the refusal and the arguments of its git command.
#[track_caller]
fn refused_push(bench: &Bench) -> (String, String) {
    bench.grid(&["plan"]).exits(4).prints(REFUSAL);
    let output = bench.command(&["push", "m"]).output().unwrap();
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let (_, rest) = text.split_once(REFUSAL).unwrap();
    let (refusal, rest) = rest.split_once("`git ").unwrap();
    let (arguments, _) = rest.split_once('`').unwrap();
    (refusal.to_owned(), arguments.to_owned())
}

#[test]
fn a_sparse_checkout_deletes_no_deployed_file() {
    require!("git");
    for (patterns, lost) in [
        ("--cone web", "static/logo"),
        ("--no-cone /* !/main", "main"),
    ] {
        let bench = deployed();
        git(&bench, "app", &format!("sparse-checkout set {patterns}"));
        fs::remove_file(bench.path("app/web/notes")).unwrap();
        let (refusal, remedy) = refused_push(&bench);
        assert!(
            refusal.contains(&format!("sparse checkout: {lost};")),
            "{refusal}"
        );
        assert!(bench.path(DEPLOYED).join(lost).exists());
        git(&bench, "", &remedy);
        push_in_silence(&bench);
        assert!(bench.path(DEPLOYED).join(lost).exists());
        assert!(!bench.path(DEPLOYED).join("web/notes").exists());
    }
}

#[test]
fn a_sparse_checkout_may_lack_excluded_files() {
    require!("git");
    let bench = deployed();
    git(&bench, "app", "sparse-checkout set web");
    bench.edit("'app/'", "'app/', exclude = ['static/']");
    push_in_silence(&bench);
    assert!(!bench.path(DEPLOYED).join("static").exists());
}

#[test]
fn a_push_that_deletes_nothing_does_not_ask_git_for_its_files() {
    require!("git");
    let bench = deployed();
    git(&bench, "app", "sparse-checkout set web static");
    let trace = bench.path("trace");
    let asks_git = || {
        bench
            .grid_with(("GIT_TRACE", trace.to_str().unwrap()), &["push", "m"])
            .exits(0);
        bench.read("trace").contains("ls-files -z -t")
    };
    bench.file("app/main", "v2");
    assert!(!asks_git());
    fs::remove_file(bench.path("app/main")).unwrap();
    assert!(asks_git());
}

#[test]
fn a_stray_file_does_not_hide_an_unfetched_submodule() {
    require!("git");
    for stray in ["app/lib/.DS_Store", "app/lib/dist/bundle.js"] {
        let bench = deployed();
        git(&bench, "app", "submodule deinit -f lib");
        bench.file(stray, "stray");
        let (refusal, remedy) = refused_push(&bench);
        assert!(refusal.contains("not initialised: lib/README"), "{refusal}");
        assert_eq!(bench.read(&format!("{DEPLOYED}/lib/code")), "library");

        fs::remove_dir_all(bench.path("app/lib")).unwrap();
        git(&bench, "", &remedy);
        push_in_silence(&bench);
        assert_eq!(bench.read(&format!("{DEPLOYED}/lib/code")), "library");
    }
}

#[test]
fn a_copied_exported_or_replaced_submodule_is_delivered() {
    require!("git");
    let changes: [fn(&Bench); 4] = [
        |bench| bench.file("app/lib/code", "copied"),
        |bench| fs::remove_dir_all(bench.path("app/.git")).unwrap(),
        |bench| bench.edit("'app/'", "'app/', exclude = ['/lib/README', 'code']"),
        |bench| {
            bench.file("built/bundle", "built");
            bench.edit("'app/' }", "'app/' }, { path = 'lib', source = 'built/' }");
        },
    ];
    for change in changes {
        let bench = deployed();
        git(&bench, "app", "submodule deinit -f lib");
        bench.file("app/lib/.DS_Store", "stray");
        change(&bench);
        push_in_silence(&bench);
        assert!(!bench.path(DEPLOYED).join("lib/README").exists());
    }
}
