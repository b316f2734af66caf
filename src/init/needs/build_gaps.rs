//! Names the builds that nothing runs, and the committed files that the machine does not get.

use super::listed;
use crate::init::draft::Draft;
use crate::init::formats::code::Language;
use crate::init::formats::document::Document as _;
use crate::init::pattern::Search as _;
use crate::init::project::{Project, file_name, is_auxiliary, parent};
use crate::init::survey::Survey;

const MAX_PACKAGES: usize = 200;
const OTHER_PURPOSE: &str = r"(?:^|/)(?:\.[^/]*|docs?|e2e|examples?|fixtures|spec|tests?|vendor)/";
const BUILD: &str =
    r"\b(?:p?npm|yarn|bun|npx|turbo|nx|lerna)\b.*(?:build|webpack)|vite build|assets:precompile";
const ALL_WORKSPACES: &str = r"--workspaces|-ws\b|workspaces (?:foreach|run)|pnpm.* (?:-r|--recursive)\b|\b(?:turbo|nx|lerna) ";
const MANIFEST: &str =
    r"(?:lock|lock\.json|lock\.yaml|package\.json|requirements\.txt|\.ruby-version)$";

pub(crate) fn report(root: &Project, survey: &Survey, draft: &mut Draft) {
    let (commands, place) = match survey.image.as_ref().map(|image| image.build()) {
        Some(None) => return,
        Some(Some(build)) => (
            root.code(&build.file).replace("\\\n", " "),
            build.file.as_str(),
        ),
        None => {
            report_ignored_files(root, draft);
            (draft.build_commands(), "`build`")
        }
    };
    // An installation runs the project's hooks too.
    let commands = survey
        .package
        .expand(&commands.replace("npm ci", "npm install"));
    let builds = Vec::from_iter(commands.lines().filter(|line| line.has_match(BUILD)));
    let is_named = |name: &str| match survey.image {
        // A Dockerfile selects the directory in an instruction of its own.
        Some(_) => !builds.is_empty() && commands.contains(name),
        None => builds.iter().any(|line| line.contains(name)),
    };
    let is_unbuilt = |file: &&str| {
        let package = root.document(file);
        let directory = parent(file);
        let has_own_image = survey.image.is_some() && root.has(&format!("{directory}/Dockerfile"));
        package.text("/scripts/build").is_some()
            && !has_own_image
            && !builds.iter().any(|line| line.has_match(ALL_WORKSPACES))
            && !is_named(file_name(directory))
            && !package
                .text("/name")
                .is_some_and(|name| builds.iter().any(|line| line.contains(&name)))
    };
    let packages = root
        .files_in("")
        .filter(|file| file_name(file) == "package.json" && !file.has_match(OTHER_PURPOSE));
    // An image may build its own package with any tool.
    let own = survey
        .image
        .as_ref()
        .map(|_| survey.project.path_from_top("package.json"));
    let packages = packages.filter(|file| Some(*file) != own.as_deref());
    let unbuilt = listed(packages.take(MAX_PACKAGES).filter(is_unbuilt));
    if !unbuilt.is_empty() {
        draft.task(format!("nothing runs the script `build` of {unbuilt}: add it to {place} if the application needs its output"));
    }
}

fn report_ignored_files(root: &Project, draft: &mut Draft) {
    let is_needed = |file: &&str| {
        file.has_match(MANIFEST) || (Language::of(file).is_some() && !is_auxiliary(file))
    };
    let files = listed(root.tracked_but_ignored().filter(is_needed));
    if !files.is_empty() {
        draft.task(format!("a push leaves out {files}, which git tracks but ignores: change .gitignore if the machine needs them"));
    }
}
