//! Names the builds that nothing runs.

use super::listed;
use crate::init::draft::Draft;
use crate::init::formats::document::Document as _;
use crate::init::pattern::Search as _;
use crate::init::project::{Project, file_name, parent};
use crate::init::survey::Survey;

const MAX_PACKAGES: usize = 200;
const OTHER_PURPOSE: &str = r"(?:^|/)(?:\.[^/]*|docs?|e2e|examples?|fixtures|spec|tests?|vendor)/";
const BUILD: &str =
    r"\b(?:p?npm|yarn|bun|npx|turbo|nx|lerna)\b.*(?:build|webpack)|vite build|assets:precompile";
const ALL_WORKSPACES: &str = r"--workspaces|-ws\b|workspaces (?:foreach|run)|pnpm.* (?:-r|--recursive)\b|\b(?:turbo|nx|lerna) ";

pub(crate) fn report(root: &Project, survey: &Survey, draft: &mut Draft) {
    let (commands, place) = match survey.image.as_ref().map(|image| image.build()) {
        Some(None) => return,
        Some(Some(build)) => (
            root.code(&build.file).replace("\\\n", " "),
            build.file.as_str(),
        ),
        None => (draft.build_commands(), "`build`"),
    };
    // An installation runs the project's hooks too.
    let commands = survey
        .package
        .expand(&commands.replace("npm ci", "npm install"));
    let builds: Vec<_> = commands
        .lines()
        .filter(|line| line.has_match(BUILD))
        .collect();
    let is_named = |name: &str| match survey.image {
        // A Dockerfile selects the directory in an instruction of its own.
        Some(_) => !builds.is_empty() && mentions(&commands, name),
        None => builds.iter().any(|line| mentions(line, name)),
    };
    let is_unbuilt = |file: &&str| {
        let package = root.document(file);
        let directory = parent(file);
        package.text("/scripts/build").is_some()
            && !builds.iter().any(|line| line.has_match(ALL_WORKSPACES))
            && !is_named(file_name(directory))
            && !package
                .text("/name")
                .is_some_and(|name| builds.iter().any(|line| mentions(line, &name)))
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
        draft.task(format!("no command was found that runs the script `build` of {unbuilt}: add it to {place} if the application needs its output"));
    }
}

/// Every command concerns the top directory, whose name is empty.
fn mentions(text: &str, name: &str) -> bool {
    let mut words = text.split(|c: char| !c.is_alphanumeric() && !"_.-".contains(c));
    name.is_empty() || words.any(|word| word == file_name(name))
}
