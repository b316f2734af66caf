//! A project with a Dockerfile runs in its image. The recipe of its framework adds variables, data and the migration.

mod port;
mod source;

pub(crate) use self::source::candidates;
use super::{django, node, python, rails};
use crate::init::draft::{Check, Command, Draft};
use crate::init::formats::compose::Build;
use crate::init::formats::dockerfile::Stage;
use crate::init::needs::processes::{self, MIGRATION};
use crate::init::needs::{database, listed};
use crate::init::pattern::Search as _;
use crate::init::project::{Project, file_name};
use crate::init::survey::Survey;

pub(crate) fn declare(root: &Project, survey: &Survey, candidates: &[Build], draft: &mut Draft) {
    let Some(image) = &survey.image else {
        return;
    };
    let (build, stage) = (&image.build, &image.stage);
    draft.found(format!("a {}", build.file));
    let others = Vec::from_iter(
        candidates
            .iter()
            .map(|other| &other.file)
            .filter(|file| **file != build.file),
    );
    if !others.is_empty() {
        draft.task(format!(
            "no service runs {}: add one for each image that production needs",
            listed(others)
        ));
    }
    source::declare(root, build, draft);
    let startup = startup(stage, survey);
    port::declare(stage, &startup, survey, draft);
    source::inspect_context(root, image, draft);
    if stage.has_healthcheck {
        draft.found("its HEALTHCHECK, which is the check");
        draft.check = Check::Image;
    }
    declare_framework(stage, &startup, survey, draft);
    processes::declare(survey, Command::line, draft);
    declare_commands(stage, &startup, survey, draft);
}

/// The image's command, with the scripts that it names.
fn startup(stage: &Stage, survey: &Survey) -> String {
    let words = [&stage.entrypoint[..], &stage.command[..]].concat();
    let scripts = words.iter().take(16).filter_map(|word| {
        survey
            .package
            .scripts
            .get(word)
            .cloned()
            .or_else(|| shell_script(word, survey))
    });
    Vec::from_iter([words.join(" ")].into_iter().chain(scripts)).join("\n")
}

/// The code of the project's script that has the same file name as `word`.
fn shell_script(word: &str, survey: &Survey) -> Option<String> {
    let name = Some(file_name(word)).filter(|name| name.ends_with(".sh") || !name.contains('.'))?;
    let files = survey
        .project
        .files_in("")
        .filter(|file| file_name(file) == name);
    Some(
        survey
            .project
            .code(files.min_by_key(|file| !word.ends_with(file))?),
    )
}

fn declare_framework(stage: &Stage, startup: &str, survey: &Survey, draft: &mut Draft) {
    if rails::recognises(survey) {
        return rails::configure(survey, draft);
    } else if let Some(settings) = &survey.django {
        return django::declare_in_image(settings, survey, draft);
    }
    let is_node = stage.base.has_match("(?:^|/)node(?:[:@]|$)")
        || startup.has_match(r"\A(?:node|npm|yarn|pnpm) ");
    let migration = if is_node {
        node::configure(survey, draft);
        node::migration(survey)
    } else if survey.requirements.source.is_some() {
        python::declare_database(survey, draft);
        python::migration(survey)
    } else {
        database::declare(survey, draft);
        None
    };
    if startup.has_match(MIGRATION) {
        draft.found("a start command that also migrates the database");
        draft.starts_slowly = true;
    } else if survey.hosting.release.is_none() {
        let has_tools = stage
            .copied
            .iter()
            .any(|path| path.has_match(r"^\./?$|^/[\w/]*app/?$|prisma|migrat|alembic|drizzle"));
        match migration {
            Some(line) if has_tools => draft.migrate.push(Command::line(&line)),
            Some(line) => draft.task(format!(
                "the image seems to lack the files for `{line}`: \
                 copy them into it, and set `migrate`"
            )),
            None if draft.database.is_some() && !is_node => draft.task(
                "set `migrate`, unless the application creates its own \
                 tables",
            ),
            None => {}
        }
    }
}

fn declare_commands(stage: &Stage, startup: &str, survey: &Survey, draft: &mut Draft) {
    let is_development = stage
        .command
        .join(" ")
        .has_match(r"runserver|--reload|nodemon|[ :]dev$|\.dev\.sh");
    let has_no_command = stage.command.is_empty() && stage.entrypoint.is_empty();
    // The image of a server has a command of its own.
    let is_bare = stage
        .base
        .has_match("(?:^|/)(?:node|python|ruby|golang|alpine|debian|ubuntu)(?:[:@]|$)");
    match &survey.hosting.web {
        Some(line) if is_development || has_no_command => draft.web = Some(Command::line(line)),
        None if has_no_command && is_bare => {
            draft.task("the Dockerfile has no CMD: put the server's command in `run.web`")
        }
        None if is_development => draft
            .task("the image starts a development server: put a production server in `run.web`"),
        _ => {}
    }
    if let Some(address) = startup
        .capture(r" ((?:db|database|postgres|mysql|redis)[: ]\d{4})\b")
        .filter(|_| draft.web.is_none())
    {
        draft.task(format!(
            "the image's start command names {address}, which exists only in Compose: set `run.web`"
        ));
    }
    if !draft.workers.is_empty() {
        draft.web.get_or_insert(Command::new(["{image}"]));
    }
    let mut scripts = stage
        .entrypoint
        .iter()
        .take(16)
        .filter_map(|word| shell_script(word, survey));
    let runs_arguments = stage
        .entrypoint
        .last()
        .is_none_or(|word| word.has_match("^--$|tini$|dumb-init$"))
        || scripts.any(|code| code.has_match(r"\$\{?[@*]"));
    let has_commands = !draft.migrate.is_empty() || draft.web.is_some();
    if has_commands && !runs_arguments {
        draft.image.push(("entrypoint", "[]".to_owned()));
        draft.web.get_or_insert(Command::new(["{image}"]));
    }
}
