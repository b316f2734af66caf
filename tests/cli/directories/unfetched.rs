//! Checkouts with an empty submodule, or with a Git LFS pointer in place of a file.

use std::fs;

use super::DEPLOYED;
use crate::support::{Bench, Seen, one_service};

const FETCH: &str = "git submodule update --init --recursive";
const APP: &str = "files = [{ path = '.', source = 'app/' }]";

pub(super) fn pointer(digit: char) -> String {
    let oid = digit.to_string().repeat(64);
    format!("version https://git-lfs.github.com/spec/v1\noid sha256:{oid}\nsize 4096\n")
}

#[track_caller]
fn assert_no_warning(seen: Seen) {
    let text = seen.exits(0).all();
    assert!(!text.contains("the checkout has"), "{text}");
}

/// A deployed application whose submodule `app/lib` is empty by now.
fn after_emptying(keys: &str) -> Bench {
    let bench = one_service(keys);
    bench.file(".gitmodules", "[submodule \"lib\"]\n\tpath = app/lib\n");
    bench.file("app/main", "v1");
    bench.file("app/lib/src/code", "library");
    assert_no_warning(bench.grid(&["push", "m"]));
    fs::remove_dir_all(bench.path("app/lib/src")).unwrap();
    bench
}

#[test]
fn an_excluded_submodule_is_deleted_without_a_warning() {
    for pattern in ["/lib", "lib/*"] {
        let bench = after_emptying(APP);
        bench.edit("'app/'", &format!("'app/', exclude = ['{pattern}']"));
        assert_no_warning(bench.grid(&["push", "m"]));
        assert!(!bench.path(DEPLOYED).join("lib").exists());
    }
}

#[test]
fn an_excluded_pointer_and_a_text_about_pointers_are_not_reported() {
    let bench = one_service("files = [{ path = '.', source = 'app/', exclude = ['*.psd'] }]");
    bench.file("app/logo.psd", &pointer('a'));
    bench.file(
        "app/notes",
        &(pointer('a') + "is the format of a pointer\n"),
    );
    assert_no_warning(bench.grid(&["check"]));
    assert_no_warning(bench.grid(&["push", "m"]));
}

#[test]
fn a_pointer_in_a_submodule_or_as_the_site_binary_names_its_command() {
    let bench = one_service(&format!(
        "{APP}\n[signals]\nmanaged = true\nbinary = 'grid'"
    ));
    bench.file("grid", &pointer('a'));
    bench.file("app/lib/.git", "gitdir: ../../.git/modules/lib");
    bench.file("app/lib/model", &pointer('b'));
    bench
        .grid(&["check"])
        .exits(0)
        .prints("grid; run `git lfs pull`")
        .prints("app/lib/model; run `git submodule foreach --recursive git lfs pull`");
}

#[test]
fn the_error_of_a_source_inside_an_empty_submodule_names_the_command() {
    for keys in [
        "files = [{ path = '.', source = 'lib/' }]",
        "files = [{ path = '.', source = 'lib/dist/' }]",
        "files = [{ path = 'a', template = 'lib/a.j2' }]",
        "image = { build = 'lib' }",
    ] {
        let bench = one_service(keys);
        fs::create_dir(bench.path("lib")).unwrap();
        bench.file(".gitmodules", "[submodule \"lib\"]\n\tpath = lib\n");
        bench.grid(&["check"]).exits(3).prints(FETCH);
    }
}
