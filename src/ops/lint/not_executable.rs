//! Warns about commands that run a file without execute permission, which fails with exit status 126.

use super::declared_commands::commands;
use crate::mesh::{FileDeclaration, FileMode, FilePath, Service};
use crate::types::interpreter_of;

/// The default mode of a file without secrets.
const DEFAULT_MODE: u16 = 0o644;

pub(super) fn run(service: &Service) -> Vec<String> {
    let mut notes = Vec::new();
    for (key, owner, command) in commands(service) {
        let Some(program) = command.words().first() else {
            continue;
        };
        let mode =
            file(service, program).map(|file| file.mode.map_or(DEFAULT_MODE, FileMode::bits));
        if let Some(mode) = mode.filter(|mode| mode & 0o111 == 0) {
            // Add an execute bit for each read bit.
            let runs = mode | ((mode & 0o444) >> 2);
            notes.push(format!(
                "`{key}` of {owner} runs {program}, but the file is not executable: run it with `{}`, or set `mode = \
                 \"{runs:04o}\"`",
                interpreter_of(program)
            ));
        }
    }
    notes
}

/// The service's file that `program` refers to.
fn file<'a>(service: &'a Service, program: &str) -> Option<&'a FileDeclaration> {
    let below = ["./", "{release}/"]
        .iter()
        .find_map(|directory| program.strip_prefix(directory));
    service.files.iter().find(|file| match &file.path {
        FilePath::Release(path) => below == Some(path.as_str()),
        FilePath::Absolute(path) => program == path.as_str(),
    })
}
