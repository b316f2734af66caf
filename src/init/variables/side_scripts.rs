//! Tells the scripts that are run by hand from the code of the application.

use std::collections::BTreeSet;

use crate::init::formats::code::{Language, SourceFile};
use crate::init::formats::document::Document as _;
use crate::init::pattern::Search as _;
use crate::init::project::file_name;
use crate::init::survey::Survey;

const SCRIPT_PLACE: &str =
    r"^[^/]*$|^(?:bin|ci|contrib|deploy|hack|ops|tasks|tools?|utils?)/|management/commands/";
/// Servers and frameworks load these without an import.
const ENTRY_POINT: &str = r"(?x) ^(?:src/|app/)?
    (?:app|application|[aw]sgi|index|main|server|settings|config|middleware|instrumentation|\w+\.conf(?:ig)?)\.\w+$";
const IMPORT: &str = r"\b(?:import \([^)]*|(?:import|from|require|from_object|from_pyfile)\b.*)";

/// The files that look like scripts, and that neither a command of production nor the application's code names.
pub(super) fn find(survey: &Survey) -> BTreeSet<&str> {
    let (mut scripts, mut loaded): (Vec<_>, Vec<_>) = survey
        .sources
        .iter()
        .partition(|file| looks_like_script(file));
    let commands = commands(survey);
    let mut named: BTreeSet<_> = words(&commands).collect();
    while !scripts.is_empty() {
        let imports = loaded
            .into_iter()
            .flat_map(|file| file.code.captures(IMPORT));
        named.extend(imports.flat_map(words));
        (loaded, scripts) = scripts
            .into_iter()
            .partition(|file| named.contains(module(&file.path)));
        if loaded.is_empty() {
            break;
        }
    }
    scripts.into_iter().map(|file| file.path.as_str()).collect()
}

fn looks_like_script(file: &SourceFile) -> bool {
    let has_main = || {
        ["__main__", "require.main", "process.argv"]
            .iter()
            .any(|word| file.code.contains(word))
    };
    matches!(file.language, Language::Python | Language::JavaScript)
        && !file.path.has_match(ENTRY_POINT)
        && (file.path.has_match(SCRIPT_PLACE) || has_main())
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && !"_-".contains(c))
}

/// The name under which a file is imported.
fn module(path: &str) -> &str {
    let name = file_name(
        path.capture(r"^(.*)/(?:index|__init__)\.\w+$")
            .unwrap_or(path),
    );
    name.split('.').next().unwrap_or(name)
}

fn commands(survey: &Survey) -> String {
    let (hosting, project) = (&survey.hosting, &survey.project);
    let stated = hosting
        .web
        .iter()
        .chain(&hosting.release)
        .chain(hosting.workers.values());
    let mut lines: Vec<_> = stated.cloned().collect();
    lines.push("npm run start start:prod start:production build".to_owned());
    lines.extend(project.document("package.json").text("/main"));
    lines.extend(survey.django.iter().map(|settings| settings.module.clone()));
    lines.extend(
        survey
            .stack
            .followed()
            .map(|service| service.command_line()),
    );
    if let Some(stage) = survey.stage() {
        lines.extend([stage.entrypoint.join(" "), stage.command.join(" ")]);
    }
    let mut text = survey.package.expand(&lines.join(";"));
    for script in project.delivered("*.sh */*.sh bin/www") {
        if text.contains(file_name(&script)) {
            text = format!("{text}\n{}", project.code(&script));
        }
    }
    text
}
