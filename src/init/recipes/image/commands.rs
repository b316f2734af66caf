//! Declares the commands that the project states for its image. Any other command is left to the user.

use super::startup::{DEVELOPMENT_SERVER, Startup};
use crate::init::draft::{Command, Draft};
use crate::init::formats::compose::Service;
use crate::init::formats::dockerfile::Stage;
use crate::init::needs::processes::{self, MIGRATION};
use crate::init::pattern::Search as _;
use crate::init::questions::{NONE, Topic};
use crate::init::recipes::laravel;
use crate::init::survey::Survey;
use crate::mesh::corrections::list;

const PATH_SETUP: &str = r"bin/activate|\bPATH=|\b(?:uv|poetry|pipenv|pdm) run|venv/bin/";

pub(super) fn declare(stage: &Stage, startup: &Startup, survey: &Survey, draft: &mut Draft) {
    let lacks_convention = review_conventions(stage, startup, survey, draft);
    // Kamal's commands are arguments of the entrypoint, like those of Compose.
    if survey.kamal.is_none() {
        processes::declare(survey, |line, _| Command::line(line), draft);
    } else {
        processes::declare_migration(survey, |line, _| Command::line(line), draft);
    }
    review_server(stage, startup, survey, draft);
    declare_arguments(stage, startup, survey, draft);
    if startup.migrates() && draft.migrate.is_empty() {
        draft.found("a start command that also migrates the database");
    } else if draft.migrate.is_empty() && (draft.database.is_some() || lacks_convention) {
        let guess = laravel::recognises(survey).then_some(laravel::MIGRATE);
        processes::ask_for_migration(guess.unwrap_or(NONE), draft);
    }
    draft.starts_slowly |=
        startup.migrates() || (draft.migrate.is_empty() && draft.database.is_some());
    report_procfile(startup, survey, draft);
}

/// Withdraws the commands of Django's and Rails's conventions that do not suit the image.
/// Returns whether the migration is among them.
fn review_conventions(
    stage: &Stage,
    startup: &Startup,
    survey: &Survey,
    draft: &mut Draft,
) -> bool {
    draft.image_has_workers =
        startup.runs_procfile() || startup.code.has_match("supervisord|sidekiq|celery");
    draft.image_has_redis = startup.code.contains("redis-server");
    // A second container would repeat the workers, and compete for the ports of the servers.
    draft.is_exclusive |= draft.image_has_workers || draft.image_has_redis;
    if startup.runs_procfile() || startup.code.contains("sidekiq") {
        draft.workers.clear();
    }
    let has_path = !startup.code.has_match(PATH_SETUP)
        || stage
            .environment
            .get("PATH")
            .is_some_and(|path| path.contains("env"))
        || (startup.runs_arguments() && startup.entrypoint_code.has_match(r"bin/activate|\bPATH="));
    let is_unsuitable = !has_path
        || (startup.migrates() && (!startup.runs_arguments() || draft.image_has_redis))
        || survey.stack.migration.is_some();
    is_unsuitable && draft.migrate.pop().is_some()
}

fn review_server(stage: &Stage, startup: &Startup, survey: &Survey, draft: &mut Draft) {
    if let Some(line) = survey.answers.get(Topic::WebCommand) {
        draft.web = Some(Command::line(line));
        return;
    }
    let stated = survey.stack.web.as_ref().map(Service::command_line);
    if let Some(line) = stated.filter(|line| line.has_match(DEVELOPMENT_SERVER)) {
        draft.task(format!("Compose's `{line}` is a development server, so it is not used: confirm the image's own command"));
    }
    let is_development = stage.command.join(" ").has_match(DEVELOPMENT_SERVER);
    // The image of a server has a command of its own.
    let is_bare = stage
        .base
        .has_match("(?:^|/)(?:node|python|ruby|golang|alpine|debian|ubuntu)(?:[:@]|$)");
    match survey
        .hosting
        .web
        .as_ref()
        .or(survey.hosting.procfile.get("web"))
    {
        _ if startup.stated_command.is_some() => {}
        Some(line) if is_development || !stage.has_command() => {
            draft.web = Some(Command::line(line))
        }
        None if !stage.has_command() && is_bare => {
            draft.ask(Topic::WebCommand, None, "the Dockerfile has no CMD")
        }
        None if is_development => draft.ask(
            Topic::WebCommand,
            None,
            "the image starts a development server",
        ),
        _ => {}
    }
    let address = startup
        .code
        .capture(r" ((?:db|database|postgres|mysql|redis)[: ]\d{4})\b");
    if let Some(address) = address.filter(|_| draft.web.is_none()) {
        let doubt =
            format!("the image's start command names {address}, which exists only in Compose");
        draft.ask(Topic::WebCommand, None, doubt);
    }
}

/// A service has one entrypoint. If its commands need different ones, it gets none, and each command is written in full.
fn declare_arguments(stage: &Stage, startup: &Startup, survey: &Survey, draft: &mut Draft) {
    // The processes of fly.toml are the same ones under other names.
    let workers = survey
        .stack
        .workers
        .iter()
        .filter(|_| survey.hosting.workers.is_empty());
    let migration = survey
        .stack
        .migration
        .as_ref()
        .filter(|_| survey.hosting.release.is_none());
    let entrypoint_of = |service: &Service| {
        service
            .entrypoint
            .as_ref()
            .unwrap_or(&stage.entrypoint)
            .clone()
    };
    let has_other_commands =
        !draft.migrate.is_empty() || !draft.workers.is_empty() || draft.web.is_some();
    let is_shared = (startup.runs_arguments() || !has_other_commands)
        && workers
            .clone()
            .chain(migration)
            .all(|service| entrypoint_of(service) == startup.entrypoint);
    let command = |entrypoint: Vec<String>, arguments: &Option<Vec<String>>| {
        let mut words = if is_shared { Vec::new() } else { entrypoint };
        words.extend(arguments.iter().flatten().cloned());
        if words.is_empty() {
            Command::new(["{image}"])
        } else {
            Command::new(words)
        }
    };
    for worker in workers {
        processes::add_worker(
            &worker.name,
            command(entrypoint_of(worker), &worker.command),
            draft,
        );
    }
    for (role, words) in survey.kamal.iter().flat_map(|kamal| kamal.workers()) {
        processes::add_worker(
            &role.name,
            command(stage.entrypoint.clone(), &Some(words)),
            draft,
        );
    }
    if let Some(service) = migration {
        draft.found(format!("its migration in Compose's {}", service.name));
        draft
            .migrate
            .push(command(entrypoint_of(service), &service.command));
    }
    if startup.stated_command.is_some() {
        draft.web = Some(command(startup.entrypoint.clone(), &startup.stated_command));
    } else if !is_shared || !draft.workers.is_empty() {
        draft.web.get_or_insert(Command::new(["{image}"]));
    }
    if !is_shared {
        draft.image.push(("entrypoint", "[]".to_owned()));
    } else if startup.entrypoint != stage.entrypoint
        || survey
            .stack
            .web
            .as_ref()
            .is_some_and(|web| web.entrypoint.is_some() && startup.stated_command.is_some())
    {
        draft.image.push(("entrypoint", list(&startup.entrypoint)));
    }
}

fn report_procfile(startup: &Startup, survey: &Survey, draft: &mut Draft) {
    if startup.runs_procfile() {
        return draft.found("a start command that runs the Procfile");
    }
    for (name, line) in survey
        .hosting
        .procfile
        .iter()
        .filter(|(name, _)| *name != "web")
    {
        let command = Command::line(line);
        let is_covered = draft.workers.values().any(|worker| *worker == command)
            || (name == "release" && survey.answers.has(Topic::Migrate))
            || (line.has_match(MIGRATION)
                && !line.contains(['&', ';'])
                && !draft.migrate.is_empty());
        let key = if name == "release" { "migrate" } else { "run" };
        if !is_covered {
            draft.task(format!("the Procfile has `{name}: {line}`: add it to `{key}`, unless the image does that work itself"));
        }
    }
}
