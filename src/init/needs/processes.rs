//! Declares the workers, the release command and the health path that the project gives to other hosts.

use super::listed;
use crate::init::draft::{Check, Command, Draft, label};
use crate::init::pattern::Search as _;
use crate::init::survey::Survey;

const MAX_WORKERS: usize = 16;
pub(crate) const MIGRATION: &str =
    r"migrat|db:prepare|db (?:upgrade|push)|alembic.* upgrade|prestart";
const WORKER: &str = "(?i)work|queue|celery|sidekiq|schedul|cron|beat|consum|job";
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
pub(crate) fn declare(survey: &Survey, command: fn(&str) -> Command, draft: &mut Draft) {
    let hosting = &survey.hosting;
    for (name, line) in hosting.workers.iter().take(MAX_WORKERS) {
        let name = Some(label(name)).filter(|name| name != "web");
        draft
            .workers
            .insert(name.unwrap_or_else(|| "worker".to_owned()), command(line));
    }
    if hosting.workers.len() > MAX_WORKERS {
        draft.task(format!(
            "add the processes {} to `run`",
            listed(hosting.workers.keys().skip(MAX_WORKERS))
        ));
    }
    let uncertain = hosting.uncertain_commands.iter().take(MAX_WORKERS);
    let uncertain = Vec::from_iter(uncertain.filter(|(name, line)| {
        !draft.workers.contains_key(&label(name))
            && [name, line].iter().any(|text| text.has_match(WORKER))
    }));
    for (name, line) in &uncertain {
        draft.task(format!(
            "Compose runs `{line}` as {name}, with a profile or with mounted code: add it to `run` if production needs it"
        ));
    }
    if !draft.workers.is_empty() {
        draft.found(format!(
            "its background processes: {}",
            listed(draft.workers.keys())
        ));
    } else if let Some(queue) = QUEUES.iter().find(|library| survey.uses(library))
        && uncertain.is_empty()
    {
        draft.task(format!(
            "the project uses {queue}, but no file has a worker's command: add it as `run.worker`"
        ));
    }
    if let Some(line) = &hosting.release {
        draft.found("its release command");
        // A recipe's last command is the migration itself.
        if line.has_match(MIGRATION) {
            draft.migrate.pop();
        }
        draft.migrate.push(command(line));
    }
    if let Some(line) = &hosting.first_run {
        draft.task(format!(
            "after the first push, run app.json's `{line}` with `grid exec box --service app`"
        ));
    }
    let path = hosting
        .health_path
        .as_ref()
        .filter(|path| path.has_match(r"\A/[\w./-]+\z"));
    if let (Check::HomePage, Some(path)) = (&draft.check, path) {
        draft.check = Check::Path(path.clone());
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
