//! All of `storage/` is kept, since installers and `artisan down` write there too. Compiled views belong to one version.

use std::collections::BTreeSet;

use super::configuration;
use super::database::default_path;
use crate::init::draft::Draft;
use crate::init::formats::composer::Composer;
use crate::init::needs::{listed, storage};
use crate::init::pattern::Search as _;
use crate::init::survey::Survey;

pub(super) fn declare(survey: &Survey, composer: &Composer, draft: &mut Draft) {
    draft.exclude(&["/storage/framework/", "/storage/logs/", "/public/storage"]);
    draft.caches.push("/bootstrap/cache/");
    draft.has_storage_convention = true;
    draft.persist.insert("storage/".to_owned());
    draft.set("VIEW_COMPILED_PATH", "bootstrap/cache/views");
    let views = configuration("view", survey);
    if views.contains("compiled") && !views.contains("VIEW_COMPILED_PATH") {
        draft.task("versions would share their compiled views: make `compiled` in config/view.php read VIEW_COMPILED_PATH");
    }
    let roots = configuration("filesystems", survey).captures(r#"['"]root['"]\s*=>(.*)"#);
    for root in roots {
        match default_path(root) {
            Some(path) if path.starts_with("storage/") => {}
            Some(path) => storage::keep(&path, survey, draft),
            None if root.contains("_path(") => draft.task("the directory of a disk in config/filesystems.php was not found: make sure that `persist` has the application's files"),
            None => {}
        }
    }
    report_public_uploads(survey, draft);
    if composer.requires("statamic/cms") {
        draft.task("Statamic's control panel writes files that a deploy would lose: if editors use it in production, add their directories, such as content/ and users/, to `persist`");
    }
    if composer.requires("laravel/passport") {
        draft.task("Passport needs its keys: pass them as the secrets `env.PASSPORT_PRIVATE_KEY` and `env.PASSPORT_PUBLIC_KEY`");
    }
}

/// Such a directory may have the project's own files too, which `persist` would share between versions.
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
