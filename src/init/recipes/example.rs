//! The declaration for a project that no recipe recognises. It assumes no language.

use crate::init::draft::{Command, Draft};
use crate::init::needs::{database, listed, processes};
use crate::init::questions::{NONE, Topic};
use crate::init::recipe::PLACEHOLDER;
use crate::init::survey::Survey;

pub(crate) fn declare(survey: &Survey, draft: &mut Draft) {
    draft.found("no project that a recipe recognises");
    let nested = survey
        .project
        .delivered("*/manage.py */package.json */Gemfile */requirements.txt */pyproject.toml");
    if survey.project.has("manage.py") {
        draft.task("no Django settings were found: name them in manage.py, delete mesh.toml and repeat the command");
    } else if !nested.is_empty() {
        draft.task(format!(
            "if the application is that of {}, run `grid init` in its directory instead",
            listed(nested)
        ));
    }
    draft.task("add the `packages` and `build` that the application needs");
    match survey.answers.get(Topic::WebCommand) {
        Some(line) => draft.web = Some(Command::line(line)),
        None => ask_for_server(draft),
    }
    database::declare(survey, draft);
    processes::declare(survey, |line, _| Command::line(line), draft);
    if draft.database.is_some() && draft.migrate.is_empty() {
        processes::ask_for_migration(NONE, draft);
    }
}

pub(crate) fn ask_for_server(draft: &mut Draft) {
    draft.web = Some(Command::new([PLACEHOLDER]));
    draft.ask(
        Topic::WebCommand,
        None,
        format!("no server was found to replace {PLACEHOLDER}"),
    );
}
