//! Declares the workers and the release command that the project gives to other hosts.

use super::listed;
use crate::init::draft::{Command, Draft, label};
use crate::init::pattern::Search as _;
use crate::init::questions::Topic;
use crate::init::survey::Survey;
use crate::mesh::calendar;

const MAX_WORKERS: usize = 16;
pub(crate) const MIGRATION: &str =
    r"migrat|db:prepare|db (?:upgrade|push)|alembic.* upgrade|prestart";
const QUEUES: [&str; 9] = [
    "celery",
    "rq",
    "django-rq",
    "huey",
    "dramatiq",
    "bullmq",
    "resque",
    "delayed_job_active_record",
    "good_job",
];

/// `command` makes a line find the programs of the project's libraries.
pub(crate) fn declare(survey: &Survey, command: fn(&str, &Survey) -> Command, draft: &mut Draft) {
    let hosting = &survey.hosting;
    for (name, line) in &hosting.workers {
        add_worker(name, command(line, survey), draft);
    }
    for (number, (schedule, line)) in (1..).zip(&hosting.jobs) {
        let name = format!("job-{number}");
        match calendar::translate(schedule) {
            Some(event)
                if draft.workers.len() < MAX_WORKERS && !draft.workers.contains_key(&name) =>
            {
                draft.workers.insert(name.clone(), command(line, survey));
                draft.schedules.insert(name, event);
            }
            _ => draft.task(format!(
                "app.json runs `{line}` at `{schedule}`: add it to `run`, with a `schedule`"
            )),
        }
    }
    declare_migration(survey, command, draft);
    if let Some(line) = &hosting.first_run {
        draft.task(format!(
            "after the first push, run app.json's `{line}` with `grid run app -- COMMAND`"
        ));
    }
}

pub(crate) fn declare_migration(
    survey: &Survey,
    command: fn(&str, &Survey) -> Command,
    draft: &mut Draft,
) {
    let is_answered = survey.answers.has(Topic::Migrate);
    match &survey.hosting.release {
        Some(line) => {
            // A recipe's last command is the migration itself.
            if is_answered || line.has_match(MIGRATION) {
                draft.migrate.pop();
            }
            if !is_answered {
                draft.found("its release command");
            }
            draft.migrate.push(command(line, survey));
        }
        None if is_answered => draft.migrate.clear(),
        None => {}
    }
}

pub(crate) fn ask_for_migration(guess: &str, draft: &mut Draft) {
    draft.ask(Topic::Migrate, Some(guess), "no migration was found");
}

pub(crate) fn add_worker(name: &str, command: Command, draft: &mut Draft) {
    let key = Some(label(name))
        .filter(|key| key != "web")
        .unwrap_or_else(|| "worker".to_owned());
    if draft.workers.len() == MAX_WORKERS || draft.workers.contains_key(&key) {
        return draft.task(format!("add the process {name} to `run`"));
    }
    draft.workers.insert(key, command);
}

/// Reports the workers, and the signs of background work that has none.
pub(crate) fn report(survey: &Survey, draft: &mut Draft) {
    if !draft.workers.is_empty() {
        draft.found(format!(
            "its background processes: {}",
            listed(draft.workers.keys())
        ));
    }
    if let Some(queue) = QUEUES.iter().find(|library| survey.uses(library))
        && draft.workers.len() == draft.schedules.len()
        && !draft.image_has_workers
    {
        draft.task(format!(
            "the project uses {queue}, but no worker is declared: add its command as `run.worker`"
        ));
    }
    let schedules = listed(
        survey
            .project
            .files_in("")
            .filter(|file| file.ends_with(".timer") || file.ends_with("crontab")),
    );
    if !schedules.is_empty() {
        draft.task(format!("the jobs of {schedules} are not declared: add those that production needs to `run`, with a `schedule`"));
    }
}

/// Runs `line` with a directory of the release first on the path.
pub(crate) fn with_path(directory: &str, line: &str) -> Command {
    // With `exec`, signals reach the program.
    let prefix = if line.contains(['&', '|', ';', '(']) || line.starts_with("exec ") {
        ""
    } else {
        "exec env "
    };
    Command::new([
        "sh",
        "-c",
        &format!("PATH=$PWD/{directory}:$PATH; {prefix}{line}"),
    ])
}
