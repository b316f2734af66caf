//! Names the parts of a Go project that the declaration does not cover.

use std::collections::BTreeSet;

use crate::init::draft::Draft;
use crate::init::formats::code::SourceFile;
use crate::init::needs::listed;
use crate::init::needs::processes::{self, MIGRATION};
use crate::init::pattern::Search as _;
use crate::init::project::{join, parent};
use crate::init::questions::NONE;
use crate::init::survey::Survey;

/// These libraries derive the names of variables from fields or flags.
const DERIVING_LIBRARY: &str = r#""github\.com/(kelseyhightower/envconfig|knadh/koanf|ardanlabs/conf|jinzhu/configor|peterbourgon/ff|cristalhq/aconfig|spf13/viper)["/]"#;
/// These keep a database in local files, which only one process can open.
const EMBEDDED_STORE: &str = r#""(?:github\.com|go\.etcd\.io)/(bbolt|boltdb/bolt|dgraph-io/badger|cockroachdb/pebble|syndtr/goleveldb|pocketbase/pocketbase)["/]"#;
const ADDRESS_FLAG: &str = r#"[fF]lag\w*(?:\(\))?\.String\w*\((?:&[\w.]+, *)?"((?:db[-_.]?)?dsn|db|database|d(?:b|atabase)[-_.](?:url|path|file))""#;

pub(super) fn report(files: &[&SourceFile], survey: &Survey, draft: &mut Draft) {
    let search = |pattern| {
        files
            .iter()
            .flat_map(|file| file.code.captures(pattern))
            .collect::<BTreeSet<_>>()
    };
    let libraries = listed(search(DERIVING_LIBRARY));
    if !libraries.is_empty() {
        draft.task(format!(
            "the code has its settings from {libraries}, so the list of variables may be incomplete: set any others that production needs"
        ));
    }
    let stores = listed(search(EMBEDDED_STORE));
    if !stores.is_empty() {
        draft.is_exclusive = true;
        draft.task(format!(
            "the code imports {stores}, whose files a deploy would lose: make sure that `persist` has their directory"
        ));
    }
    let flags = listed(search(ADDRESS_FLAG).iter().map(|name| format!("--{name}")));
    if !flags.is_empty() {
        draft.task(format!(
            "the program has {flags}: pass the database's address in `run.web`, unless a variable sets it"
        ));
    }
    let hosting = &survey.hosting;
    let migrates_at_start = hosting.web.iter().any(|line| line.has_match(MIGRATION));
    if draft.database.is_some() && hosting.release.is_none() && !migrates_at_start {
        processes::ask_for_migration(NONE, draft);
    }
    report_generated_files(files, survey, draft);
}

/// `go build` generates nothing, and fails without a file that the code embeds.
fn report_generated_files(files: &[&SourceFile], survey: &Survey, draft: &mut Draft) {
    let project = &survey.project;
    let mut missing = BTreeSet::new();
    for file in files.iter().filter(|file| file.code.contains("\"embed\"")) {
        let text = project.read(&file.path);
        let patterns = text.captures("^\t*//go:embed (.*)").into_iter();
        let paths = patterns
            .flat_map(str::split_whitespace)
            .filter_map(|pattern| {
                join(
                    parent(&file.path),
                    pattern.trim_matches('"').trim_start_matches("all:"),
                )
            });
        missing.extend(paths.filter(|path| project.first(path).is_none()));
    }
    let templates = project
        .files_in("")
        .filter_map(|file| file.strip_suffix(".templ"));
    missing.extend(
        (templates.map(|stem| format!("{stem}_templ.go"))).filter(|path| !project.has(path)),
    );
    if !missing.is_empty() {
        draft.task(format!(
            "a push does not deliver {}, which the build may need: add the commands that generate them to `build`",
            listed(missing)
        ));
    }
}
