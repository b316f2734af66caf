//! The queue's worker and the scheduler, unless the project gives its own commands to other hosts.

use std::collections::BTreeSet;

use super::settings::{self, QUEUE};
use crate::init::draft::{Command, Draft};
use crate::init::formats::composer::Composer;
use crate::init::needs::processes;
use crate::init::pattern::Search as _;
use crate::init::survey::Survey;

/// A job may run for 60 seconds by default.
const STOP_SECONDS: &str = "65";

pub(super) fn declare(survey: &Survey, composer: &Composer, draft: &mut Draft) {
    let is_stated = |pattern| {
        survey
            .hosting
            .workers
            .values()
            .any(|line| line.has_match(pattern))
    };
    if !is_stated(r"queue:(?:work|listen)|artisan horizon") {
        declare_queue(survey, composer, draft);
    }
    if !is_stated("schedule:(?:work|run)") {
        // Laravel discards the output of a scheduled command, so its log needs another way to the journal.
        let line = if settings::has_channel("syslog", survey) {
            "env LOG_CHANNEL=syslog php artisan schedule:work"
        } else {
            "php artisan schedule:work"
        };
        processes::add_worker("scheduler", super::command(line), draft);
    }
    if composer.requires("laravel/reverb") && !is_stated("reverb:start") {
        draft.task("no process runs Reverb: add a service for `php artisan reverb:start` if production needs it");
    }
}

fn declare_queue(survey: &Survey, composer: &Composer, draft: &mut Draft) {
    let driver = settings::driver("queue", QUEUE, survey);
    if let Some(driver @ ("sync" | "null" | "deferred" | "background")) = driver {
        return draft.assume(format!(
            "the queue needs no worker, since its connection is {driver}"
        ));
    }
    let mut words = Vec::from(["php", "artisan"].map(str::to_owned));
    if driver == Some("redis") && composer.requires("laravel/horizon") {
        words.push("horizon".to_owned());
    } else {
        words.push("queue:work".to_owned());
        words.extend(queues(survey).map(|names| format!("--queue={names}")));
    }
    processes::add_worker("queue", Command::new(words), draft);
    let directives = draft.directives.entry("queue".to_owned()).or_default();
    directives.insert("TimeoutStopSec", STOP_SECONDS.to_owned());
}

/// The queues that the code names, followed by the default one. A worker serves only those in its list.
fn queues(survey: &Survey) -> Option<String> {
    let mut names: BTreeSet<_> = survey.search(
        "ueue",
        r#"(?:\bonQueue\(|public (?:\??string )?\$queue =|\$this->queue =)\s*['"]([\w.-]+)['"]"#,
    ).into_iter().collect();
    names.remove("default");
    (!names.is_empty()).then(|| names.into_iter().collect::<Vec<_>>().join(",") + ",default")
}
