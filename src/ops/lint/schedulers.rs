//! Warns of a worker on several machines that also schedules, like `celery worker -B`.

use crate::mesh::Loaded;
use crate::mesh::application::is_scheduler;

pub(super) fn run(loaded: &Loaded) -> Vec<String> {
    let mut notes = Vec::new();
    for (name, service) in &loaded.mesh.services {
        let count = service.nodes.len();
        for (key, process) in loaded.mesh.application(name).daemons() {
            if count > 1
                && !process.is_single
                && !process.only_schedules()
                && is_scheduler(&process.command.words().join(" "))
            {
                notes.push(format!(
                    "the scheduler `run.{key}` of {name} runs on {count} machines, and each starts every periodic task; give it `everywhere = false`"
                ));
            }
        }
    }
    notes
}
