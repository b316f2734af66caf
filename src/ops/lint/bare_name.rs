//! Warns about commands that run a service's file by its bare name, which is resolved through `PATH` instead.

use super::declared_commands::commands;
use crate::mesh::{FileMode, FilePath, Service};
use crate::types::interpreter_of;

pub(super) fn run(service: &Service) -> Vec<String> {
    let mut notes = Vec::new();
    for (key, owner, command) in commands(service) {
        let program = command.words().first().map_or("", String::as_str);
        let mut files = service.files.iter();
        let file = files
            .find(|file| matches!(&file.path, FilePath::Release(path) if path.as_str() == program));
        let Some(file) = file.filter(|_| !program.contains('/')) else {
            continue;
        };
        let runs = match file.mode.map_or(0, FileMode::bits) & 0o111 {
            0 => format!("\"{}\", ", interpreter_of(program)),
            _ => String::new(),
        };
        notes.push(format!(
            "`{key}` of {owner} runs {program}, which is looked up in the machine's PATH: to run the service's file, \
             use `{key} = [{runs}\"{{release}}/{program}\"]`"
        ));
    }
    notes
}
