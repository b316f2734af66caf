//! Finds the directories in which the application stores files.

use camino::Utf8Path;

use super::listed;
use crate::init::draft::Draft;
use crate::init::formats::document::Document as _;
use crate::init::pattern::Search as _;
use crate::init::project::file_name;
use crate::init::questions::{NONE, Topic};
use crate::init::survey::Survey;
use crate::init::variables::{Role, with_single_underscores};
use crate::mesh::engine_option::Mount;
use crate::mesh::persist::reserved_for;

/// The limits of `persist`.
const MAX_PATHS: usize = 64;
const MAX_PATH_BYTES: usize = 200;

const MULTER_DESTINATION: &str =
    r#"\bdest(?:ination)?\b(?::|[^'"`]{0,120}?\(null,)\s*['"`]([\w./-]+)['"`]"#;
const UPLOAD_CONSTANT: &str =
    r#"UPLOADS?_(?:FOLDER|DIR|PATH)['"\]]* *= *(?:Path\()?['"]([\w./-]+)['"]"#;
const ASSET_DIRECTORY: &str =
    r"(?:^|/)(?:static|public|assets|css|js|templates|views|locales|models?|weights|fixtures)$";
const MODEL_FILE: &str = r"\.(?:pkl|joblib|onnx|pth?|h5|safetensors|gguf)$";

pub(crate) fn declare(survey: &Survey, draft: &mut Draft) {
    if let Some(stage) = survey.stage() {
        let volumes: Vec<_> = stage
            .volumes
            .iter()
            .chain(&survey.hosting.volumes)
            .collect();
        // A volume may hold a database. But Kamal overlaps its containers too.
        draft.is_exclusive |= !volumes.is_empty() && survey.kamal.is_none();
        volumes
            .iter()
            .take(MAX_PATHS)
            .for_each(|volume| keep(volume, survey, draft));
        if volumes.len() > MAX_PATHS {
            draft.task(format!(
                "only {MAX_PATHS} of {} volumes are kept: put their parents in `persist`",
                volumes.len()
            ));
        }
    }
    for directory in survey.answers.directories() {
        keep(directory, survey, draft);
    }
    for (name, variable) in survey.with_role(Role::DataDirectory) {
        if draft.is_set(name) {
            if let Some(path) = variable.deployed().filter(|path| can_keep(path, survey)) {
                guess(path, survey, draft);
            }
            continue;
        }
        let own = variable
            .values()
            .find(|path| can_keep(path, survey))
            .map(|path| stated_volume(path, survey).unwrap_or(path).to_owned());
        // Such a variable names the project's own files as often as written ones.
        let may_be_input = with_single_underscores(name).has_match("DATA_[A-Z]+$");
        if let Some(path) = own
            .as_ref()
            .filter(|path| may_be_input && is_delivered(path, survey))
        {
            draft.set(name, path);
            continue;
        }
        let fresh = || {
            let is_needed = if may_be_input {
                variable.is_required && !name.ends_with("PATH")
            } else {
                variable.is_required || (variable.may_be_required && variable.is_read_in_function)
            };
            is_needed.then(|| survey.locate(&name.to_lowercase()))?
        };
        match own.or_else(fresh) {
            Some(path) => {
                keep(&path, survey, draft);
                draft.set(name, &path);
            }
            None => draft.task(format!(
                "if the application writes to {name}, set it to a directory in `persist`"
            )),
        }
    }
    let mut named = [
        survey.search("multer", MULTER_DESTINATION),
        survey.search("UPLOAD", UPLOAD_CONSTANT),
    ]
    .concat();
    named.sort_unstable();
    named.dedup();
    for path in named.into_iter().filter(|path| !path.starts_with("/tmp")) {
        keep(path, survey, draft);
    }
    let usual = survey
        .project
        .on_disk("uploads storage public/uploads static/uploads");
    for path in usual.iter().filter(|path| can_keep(path, survey)) {
        // Versions must not share their caches.
        let prefix = format!("/{path}/");
        if !draft.caches.iter().any(|cache| cache.starts_with(&prefix)) {
            guess(path, survey, draft);
        }
    }
    summarize(survey, draft);
}

/// Whether `path` has the project's assets or models, and no volume. Other committed files may be a seed of written data.
pub(crate) fn is_delivered(path: &str, survey: &Survey) -> bool {
    let is_content = |file: &str| !file_name(file).has_match(r"(?i)^(?:\.|readme)");
    let workdir = survey.stage().map_or("", |stage| &stage.workdir);
    let located = survey.locate(path).unwrap_or_default();
    let own = located
        .strip_prefix(&format!("{workdir}/"))
        .unwrap_or(&located);
    let project = &survey.project;
    let mut files = project.files_in(own).filter(|it| is_content(it)).peekable();
    let has_assets = files.peek().is_some()
        && (own.has_match(ASSET_DIRECTORY) || files.all(|file| file.has_match(MODEL_FILE)));
    !is_in_stated_volume(path, survey) && (has_assets || (project.has(own) && project.is_file(own)))
}

pub(crate) fn keep(directory: &str, survey: &Survey, draft: &mut Draft) {
    match persistent_path(directory, survey) {
        Ok(path) => {
            draft.persist.insert(format!("{path}/"));
        }
        Err(cause) => draft.task(format!(
            "{directory} is not kept, since {cause}: add the directory with the data to `persist`"
        )),
    }
}

/// Keeps a conventional directory, unless the project names the parts that have data, or mounts it in another way.
pub(crate) fn guess(directory: &str, survey: &Survey, draft: &mut Draft) {
    let path = survey.locate(directory).unwrap_or_default();
    let is_part = |volume: &String| {
        volume
            .trim_end_matches('/')
            .starts_with(&format!("{path}/"))
            && can_keep(volume, survey)
    };
    let mut of_kamal = survey
        .kamal
        .iter()
        .flat_map(|kamal| kamal.document.texts("/volumes"));
    let is_mounted =
        of_kamal.any(|volume| Utf8Path::new(&path).starts_with(Mount::of_volume(&volume).target));
    if survey.image.is_none() || !(is_mounted || stated_volumes(survey).any(is_part)) {
        keep(directory, survey, draft);
    }
}

fn stated_volumes(survey: &Survey) -> impl Iterator<Item = &String> {
    let mounts = survey.stack.followed().flat_map(|service| &service.mounts);
    mounts
        .filter(|mount| mount.is_writable && !mount.is_tmpfs)
        .map(|mount| &mount.target)
        .chain(survey.stage().into_iter().flat_map(|stage| &stage.volumes))
        .chain(&survey.hosting.volumes)
}

/// Whether the project has a volume for `directory` of its image.
pub(crate) fn is_in_stated_volume(directory: &str, survey: &Survey) -> bool {
    let path = survey.locate(directory).unwrap_or_default();
    stated_volumes(survey).any(|volume| Utf8Path::new(&path).starts_with(volume))
}

/// The only volume whose path ends like a relative one. A start script may leave the image's working directory.
pub(crate) fn stated_volume<'a>(relative: &str, survey: &'a Survey) -> Option<&'a str> {
    let suffix = format!("/{}", relative.capture(r"^(?:\.\.?/)*([^/].*?)/?$")?);
    survey.stage()?;
    let mut matches = stated_volumes(survey).filter(|volume| volume.ends_with(&suffix));
    let first = matches.next()?;
    matches
        .all(|other| other == first)
        .then_some(first.as_str())
}

/// Fails for a directory of the operator's that `persist` cannot have.
pub(crate) fn check_answer(survey: &Survey) -> Result<(), String> {
    let workdir = survey.stage().map_or("", |stage| &stage.workdir);
    let project = &survey.project;
    // A delivered link to a directory has no files below it.
    let is_file = |path: &str| {
        project.is_file(path) || (project.has(path) && project.files_in(path).next().is_none())
    };
    for directory in survey.answers.directories() {
        let failed = |cause: &str| format!("`--persist` cannot keep {directory}, since {cause}");
        let path = persistent_path(directory, survey).map_err(failed)?;
        let own = Utf8Path::new(&path)
            .strip_prefix(workdir)
            .ok()
            .filter(|own| own.is_relative());
        let mut ancestors = own.into_iter().flat_map(Utf8Path::ancestors);
        if let Some(file) = ancestors.find(|path| is_file(path.as_str())) {
            return Err(failed(&format!("{file} is a file or a link")));
        }
    }
    Ok(())
}

pub(crate) fn can_keep(directory: &str, survey: &Survey) -> bool {
    persistent_path(directory, survey).is_ok()
}

fn persistent_path(directory: &str, survey: &Survey) -> Result<String, &'static str> {
    let path = survey
        .locate(directory)
        .ok_or("it is outside the project")?;
    let in_project = match survey.stage() {
        Some(stage) => Utf8Path::new(&path)
            .strip_prefix(&stage.workdir)
            .ok()
            .map(|path| path.as_str()),
        None => Some(path.as_str()),
    };
    let top = path.split('/').find(|part| !part.is_empty());
    if path.contains(['$', '~']) {
        Err("the project does not define its variable")
    } else if path.is_empty() || in_project.is_some_and(|path| survey.project.has_code_in(path)) {
        Err("it would hide later versions of the code")
    } else if path.len() > MAX_PATH_BYTES || !path.has_match(r"\A[\w ./@+\x80-\xff-]+\z") {
        Err("its name is not a plain path")
    } else if top.is_some_and(|top| reserved_for("app", top).is_some()) {
        Err("its name is reserved")
    } else {
        Ok(path)
    }
}

/// Drops the paths that lie inside others, and reports the rest.
fn summarize(survey: &Survey, draft: &mut Draft) {
    let mut paths: Vec<_> = std::mem::take(&mut draft.persist).into_iter().collect();
    paths.dedup_by(|inner, outer| outer.ends_with('/') && inner.starts_with(outer.as_str()));
    if paths.len() > MAX_PATHS {
        draft.task(format!(
            "`persist` has no room for {}",
            listed(paths.split_off(MAX_PATHS))
        ));
    }
    let is_stated = draft.has_storage_convention
        || (survey.image.is_some() && stated_volumes(survey).next().is_some());
    let doubt = if paths.is_empty() {
        "no directory is kept".to_owned()
    } else {
        format!("files are kept only in {}", listed(&paths))
    };
    if paths.is_empty() || !is_stated {
        draft.ask(Topic::Persist, Some(NONE), doubt);
    } else {
        draft.assume_with_risk(format!(
            "the application stores files only in {}",
            listed(&paths)
        ));
    }
    draft.persist.extend(paths);
}
