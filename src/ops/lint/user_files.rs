//! Warns about commands of the login that use files which the service's `user` can replace.

use super::missing_file::relative_script;
use crate::mesh::Service;

pub(super) fn run(service: &Service, user: &str) -> Vec<String> {
    let commands = [("apply", &service.apply), ("remove", &service.remove)];
    let notes = commands.into_iter().filter_map(|(key, command)| {
        let words = command.as_ref()?.words();
        let in_release = words.iter().find(|word| word.contains("{release}"));
        let path = relative_script(words).or(in_release.map(String::as_str))?;
        Some(format!(
            "`{key}` of {} runs as the login and in /, because {user} can replace the service's files, such as {path}: \
             deliver that file to an absolute `path` and use it there",
            service.name
        ))
    });
    notes.collect()
}
