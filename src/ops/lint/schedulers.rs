//! Warns of a worker on several machines, or with copies, that also schedules, like `celery worker -B`.

use crate::mesh::Loaded;
use crate::mesh::application::is_scheduler;

pub(super) fn run(loaded: &Loaded) -> Vec<String> {
    let mut notes = Vec::new();
    for (name, service) in &loaded.mesh.services {
        let count = service.nodes.len();
        for (key, process) in loaded.mesh.application(name).daemons() {
            if !is_scheduler(&process.command.words().join(" ")) {
                continue;
            }
            if let copies @ 2.. = service.count(key) {
                notes.push(format!(
                    "the scheduler `run.{key}` of {name} has {copies} copies, and each starts every periodic task; move the scheduler to a process of its own"
                ));
            } else if count > 1 && !process.is_single && !process.only_schedules() {
                notes.push(format!(
                    "the scheduler `run.{key}` of {name} runs on {count} machines, and each starts every periodic task; give it `everywhere = false`"
                ));
            }
        }
    }
    notes
}
