//! Warns about shell scripts with CRLF line endings, or with `{release}`, which is only substituted in commands.

use std::collections::BTreeSet;
use std::io::Read as _;

use camino::Utf8Path;

use super::{commands, program, shown};
use crate::cli::quoted;
use crate::mesh::{FileContent, FileDeclaration, Service};

/// Shells that treat a carriage return as part of the last word on the line.
const SHELLS: [&str; 5] = ["ash", "bash", "dash", "ksh", "sh"];
const LOOKED_AT: u64 = 64 * 1024;

pub(super) fn run(folder: &Utf8Path, service: &Service) -> BTreeSet<String> {
    let mut notes = BTreeSet::new();
    for (_, _, command) in commands(service) {
        for file in scripts(service, command.words()) {
            notes.extend(in_script(folder, service, file));
        }
    }
    notes
}

/// The service's files that a command runs directly or through a shell.
fn scripts<'a>(
    service: &'a Service,
    words: &'a [String],
) -> impl Iterator<Item = &'a FileDeclaration> {
    let before = std::iter::once(None).chain(words.iter().map(Some));
    let run = words.iter().zip(before).filter(|(word, before)| {
        let is_of_a_shell = before.is_none_or(|before| SHELLS.contains(&program(before)));
        is_of_a_shell || word.ends_with(".sh")
    });
    run.filter_map(|(word, _)| {
        let folders = ["./", "{release}/"];
        let below = folders.iter().find_map(|folder| word.strip_prefix(folder));
        let below = below.unwrap_or(word);
        service.files.iter().find(|file| shown(&file.path) == below)
    })
}

fn in_script(folder: &Utf8Path, service: &Service, file: &FileDeclaration) -> Vec<String> {
    let (what, text, instead) = match &file.content {
        FileContent::Template(path) | FileContent::Source(path) => {
            let path = folder.join(path);
            let path = path.strip_prefix(".").unwrap_or(&path);
            let mended = format!(
                "convert them with `sed -i 's/\\r$//' {}`",
                quoted(path.as_str())
            );
            (path.to_string(), begin_of(path), mended)
        }
        FileContent::Inline(text) => (
            format!("`content` of {} of {}", shown(&file.path), service.name),
            text.clone(),
            "save the declaration with Unix line endings".to_owned(),
        ),
    };
    let mut notes = Vec::new();
    if text.contains("\r\n") {
        notes.push(format!(
            "{what} has Windows line endings (CRLF), which break shell scripts: {instead}"
        ));
    }
    if text.contains("{release}") {
        notes.push(format!(
            "{what} contains {{release}}, which is only substituted in declared commands: use `$GRID_RELEASE` in \
             scripts"
        ));
    }
    notes
}

/// Reads the start of a regular file; other kinds could block. Read errors are reported elsewhere.
fn begin_of(path: &Utf8Path) -> String {
    let mut text = Vec::new();
    let file = path.is_file().then(|| std::fs::File::open(path).ok());
    if let Some(file) = file.flatten() {
        let _ = file.take(LOOKED_AT).read_to_end(&mut text);
    }
    String::from_utf8_lossy(&text).into_owned()
}
