//! The data in `storage/` is kept. Its compiled views and caches belong to one version.

use std::collections::BTreeSet;

use super::configuration;
use super::database::default_path;
use super::settings::{self, SESSION};
use crate::init::draft::Draft;
use crate::init::formats::composer::Composer;
use crate::init::needs::storage;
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
    directories.extend(roots.into_iter().filter_map(default_path));
    directories.retain(|path| !path.has_match(DISPOSABLE));
    // Otherwise each deploy would log every visitor out.
    if settings::driver("session", SESSION, survey) == Some("file") {
        directories.insert("storage/framework/sessions".to_owned());
    }
    for directory in directories {
        storage::keep(&directory, survey, draft);
    }
    if composer.requires("laravel/passport") {
        draft.task("Passport needs its keys: pass them as the secrets `env.PASSPORT_PRIVATE_KEY` and `env.PASSPORT_PUBLIC_KEY`");
    }
}
