//! Two concerns of `src/push` do not depend on each other. Each file or directory there is a concern.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use regex::Regex;

/// Remove a pair from this list when it ends, and add none.
const MUTUAL: [(&str, &str); 2] = [("rounds", "verification"), ("stored_state", "versions")];

/// These join the concerns, so each of them names the concerns, and the concerns name it.
const HUBS: [&str; 4] = ["mod", "planner", "progress", "run"];

/// The text of each file, by its path below `src/push`.
type Files = BTreeMap<String, String>;

fn concern_of(path: &str) -> &str {
    path.split(['/', '.']).next().unwrap()
}

/// The prefix that leads from the file to `crate::push`.
fn path_to_push(path: &str) -> String {
    "super::".repeat(path.trim_end_matches("/mod.rs").split('/').count())
}

fn without_comments_and_tests(source: &str) -> String {
    let code = source.split("#[cfg(test)]\nmod tests").next().unwrap();
    let lines = code
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"));
    lines.collect::<Vec<_>>().join("\n")
}

/// The first group of each match.
fn find<'a>(pattern: &Regex, text: &'a str) -> Vec<&'a str> {
    let matches = pattern.captures_iter(text);
    matches
        .map(|captures| captures.get(1).unwrap().as_str())
        .collect()
}

/// The concerns behind each name that can follow `crate::push::`.
fn exports(files: &Files) -> BTreeMap<&str, &str> {
    let mut exports: BTreeMap<_, _> = files
        .keys()
        .map(|file| (concern_of(file), concern_of(file)))
        .collect();
    let import = Regex::new(r"use (\w+)(::[^;]*;)").unwrap();
    let item = Regex::new(r"(\w+)\s*[,};]").unwrap();
    for found in import.captures_iter(&files["mod.rs"]) {
        if let Some(&concern) = exports.get(&found[1]) {
            for name in find(&item, found.get(2).unwrap().as_str()) {
                exports.entry(name).or_insert(concern);
            }
        }
    }
    exports
}

/// The concerns that define each method which can be called without an import: those of the types of other modules.
fn extension_methods(files: &Files) -> BTreeMap<&str, BTreeSet<&str>> {
    let block = Regex::new(r"(?ms)^impl(?:<[^>]*>)? (\w+)(?:<[^>]*>)? \{$(.*?)^\}").unwrap();
    let method = Regex::new(r"(?m)^    pub(?:\(in crate::push\)|\(crate\))? fn (\w+)").unwrap();
    let in_parent = Regex::new(r"(?m)^    pub\(super\) fn (\w+)").unwrap();
    let definition = Regex::new(r"struct (\w+)").unwrap();
    let types: BTreeSet<_> = files
        .iter()
        .flat_map(|(path, code)| {
            let names = find(&definition, code).into_iter();
            names.map(|name| (concern_of(path), name))
        })
        .collect();
    let mut methods = BTreeMap::<_, BTreeSet<_>>::new();
    for (path, code) in files {
        for found in block.captures_iter(code) {
            if !types.contains(&(concern_of(path), &found[1])) {
                let body = found.get(2).unwrap().as_str();
                let mut names = find(&method, body);
                if path_to_push(path) == "super::" {
                    names.extend(find(&in_parent, body));
                }
                for name in names {
                    methods.entry(name).or_default().insert(concern_of(path));
                }
            }
        }
    }
    methods
}

/// The pairs of concerns that depend on each other, each with the reasons.
fn mutual_pairs(files: &Files) -> BTreeMap<(&str, &str), BTreeSet<String>> {
    let (exports, methods) = (exports(files), extension_methods(files));
    let path_start = Regex::new(r"(crate::push::|(?:super::)+)(\w+|\{[^;]*\})").unwrap();
    let first_segment = Regex::new(r"(?:^|[{,])\s*(\w+)").unwrap();
    let call = Regex::new(r"(?:\b(?:self|run|planner)\s*\.|\)\s*\.|Self::)(\w+)\b").unwrap();
    let progress = Regex::new(r"\bprogress\s*\.(\w+)").unwrap();
    let fields = Regex::new(r"let Progress (\{[^}]*\})").unwrap();

    let mut reasons = BTreeMap::<_, BTreeSet<_>>::new();
    for (path, code) in files {
        let own = concern_of(path);
        let mut add = |other, reason: String| {
            let known = reasons.entry((own, other)).or_default();
            known.insert(format!("{path} {reason}"));
        };
        let to_push = path_to_push(path);
        for found in path_start.captures_iter(code) {
            if found[1] == to_push || &found[1] == "crate::push::" {
                for name in find(&first_segment, &found[2]) {
                    if let Some(&other) = exports.get(name) {
                        add(other, format!("imports {name}"));
                    }
                }
            }
        }
        for name in find(&call, code) {
            let is_called =
                code.contains(&format!(".{name}(")) || code.contains(&format!("Self::{name}"));
            let owners = methods
                .get(name)
                .filter(|owners| is_called && !owners.contains(own));
            for &other in owners.into_iter().flatten() {
                add(other, format!("calls {name}"));
            }
        }
        let patterns = find(&fields, code).into_iter();
        let bound = patterns.flat_map(|pattern| find(&first_segment, pattern));
        for name in find(&progress, code).into_iter().chain(bound) {
            if let Some(&other) = exports.get(name) {
                add(other, format!("reads the progress of {name}"));
            }
        }
    }
    reasons.retain(|(one, other), _| !HUBS.contains(one) && !HUBS.contains(other));
    let pairs = reasons.iter().filter(|((one, other), _)| one < other);
    pairs
        .filter_map(|(&(one, other), forth)| {
            Some(((one, other), forth | reasons.get(&(other, one))?))
        })
        .collect()
}

#[test]
fn no_new_pair_of_concerns_depends_on_each_other() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/push");
    let mut files = Files::new();
    for entry in walkdir::WalkDir::new(&root) {
        let path = entry.unwrap().into_path();
        if path.extension().is_some_and(|extension| extension == "rs")
            && !path.ends_with("tests.rs")
        {
            let name = path.strip_prefix(&root).unwrap().to_str().unwrap();
            let code = without_comments_and_tests(&fs::read_to_string(&path).unwrap());
            files.insert(name.to_owned(), code);
        }
    }
    let mut pairs = mutual_pairs(&files);
    for pair in MUTUAL {
        assert!(pairs.remove(&pair).is_some(), "{pair:?} has ended");
    }
    assert!(pairs.is_empty(), "{} new pairs: {pairs:#?}", pairs.len());
}

#[test]
fn imports_calls_and_reads_of_progress_are_dependencies() {
    let is_mutual = |path: &str, code: &str| {
        let planning =
            "use crate::push::low::Item;\nimpl Planner<'_> {\n    pub fn waves(&self) {}\n}";
        let files = [
            ("mod.rs", "pub use high::planning::{Other, Wave};"),
            (
                "high/mod.rs",
                "impl Run<'_> {\n    pub(super) fn halt(&self) {}\n}",
            ),
            ("high/planning.rs", planning),
            (path, code),
        ];
        let files = files.map(|(path, code)| (path.to_owned(), without_comments_and_tests(code)));
        mutual_pairs(&Files::from(files)).contains_key(&("high", "low"))
    };
    assert!(is_mutual("low/steps.rs", "use crate::push::high::Item;"));
    assert!(is_mutual("low/steps.rs", "use super::super::high::Item;"));
    assert!(is_mutual("low/mod.rs", "use super::{Named, high::Item};"));
    assert!(is_mutual("low.rs", "use crate::push::Wave;"));
    assert!(is_mutual("low.rs", "run.planner()\n    .waves()"));
    assert!(is_mutual("low.rs", "self.progress\n    .high.count()"));
    assert!(is_mutual("low.rs", "self.halt()"));
    assert!(is_mutual("low.rs", "let Progress { sent, high, .. } = it;"));
    assert!(!is_mutual("low/steps.rs", "use super::high::Item;"));
    assert!(!is_mutual(
        "low.rs",
        "// self.waves()\nschedule().waves.len()"
    ));
}
