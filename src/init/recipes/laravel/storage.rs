//! The data in `storage/` is kept. Its compiled views and caches belong to one version.

use std::collections::BTreeSet;

use super::configuration;
use super::database::default_path;
use super::settings::{self, SESSION};
use crate::init::draft::Draft;
use crate::init::formats::composer::Composer;
use crate::init::needs::{listed, storage};
use crate::init::pattern::Search as _;
use crate::init::survey::Survey;

const DISPOSABLE: &str =
    "^storage/(?:clockwork|debugbar|framework|inertia-devtools|logs|pail)(?:/|$)";

pub(super) fn declare(survey: &Survey, composer: &Composer, draft: &mut Draft) {
    draft.exclude(&["/storage/framework/", "/storage/logs/", "/public/storage"]);
    draft
        .caches
        .extend(["/bootstrap/cache/", "/storage/framework/", "/storage/logs/"]);
    let project = &survey.project;
    let mut directories = BTreeSet::from(["storage/app".to_owned()]);
    let present = project
        .files_in("storage")
        .filter_map(|file| file.split_once('/'));
    directories.extend(present.map(|(directory, _)| format!("storage/{directory}")));
    let roots = configuration("filesystems", survey).captures(r#"['"]root['"]\s*=>(.*)"#);
    for root in roots {
        match default_path(root) {
            Some(path) => directories.extend([path]),
            None if root.contains("_path(") => draft.task("the directory of a disk in config/filesystems.php was not found: make sure that `persist` has the application's files"),
            None => {}
        }
    }
    directories.retain(|path| !path.has_match(DISPOSABLE));
    // Otherwise each deploy would log every visitor out.
    if settings::driver("session", SESSION, survey) == Some("file") {
        directories.insert("storage/framework/sessions".to_owned());
    }
    for directory in directories {
        storage::keep(&directory, survey, draft);
    }
    report_public_uploads(survey, draft);
    if composer.requires("statamic/cms") {
        draft.task("Statamic's control panel writes files that a deploy would lose: if editors use it in production, add their directories, such as content/ and users/, to `persist`");
    }
    if composer.requires("laravel/passport") {
        draft.task("Passport needs its keys: pass them as the secrets `env.PASSPORT_PRIVATE_KEY` and `env.PASSPORT_PUBLIC_KEY`");
    }
}

/// Such a directory often has the project's own images too, whose later versions `persist` would hide.
fn report_public_uploads(survey: &Survey, draft: &mut Draft) {
    let names = survey.search("->move(", r#"\bpublic_path\(\s*['"]/?([\w-]+)['"/]"#);
    let paths = names.into_iter().filter(|name| *name != "storage");
    let paths: BTreeSet<_> = paths.map(|name| format!("public/{name}/")).collect();
    let paths = listed(paths.difference(&draft.persist));
    if !paths.is_empty() {
        draft.task(format!(
            "the code seems to move uploads to {paths}: make sure that `persist` has their directories"
        ));
    }
}
