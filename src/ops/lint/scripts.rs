//! Warns about shell scripts with CRLF line endings, or with `{release}`, which is only substituted in commands.

use std::collections::BTreeSet;
use std::io::Read as _;

use camino::Utf8Path;

use super::declared_commands::{commands, program};
use super::declared_files::path_text;
use crate::mesh::{FileContent, FileDeclaration, Service};
use crate::ops::text::quoted;

/// Shells that treat a carriage return as part of the last word on the line.
const SHELLS: [&str; 5] = ["ash", "bash", "dash", "ksh", "sh"];
const MAX_SCRIPT_BYTES: u64 = 64 * 1024;

/// The notes on line endings, then those on `{release}`.
pub(super) fn run(directory: &Utf8Path, service: &Service) -> [Vec<String>; 2] {
    let env = &service.application.env;
    let (mut line_endings, mut placeholders) = (BTreeSet::new(), BTreeSet::new());
    for (_, _, command) in commands(service) {
        let inherits_variable = env.contains_key("release")
            || command
                .words()
                .iter()
                .any(|word| word.starts_with("release="));
        for file in scripts(service, command.words()) {
            let [line_ending, placeholder] =
                lint_script(directory, service, file, inherits_variable);
            line_endings.extend(line_ending);
            placeholders.extend(placeholder);
        }
    }
    [line_endings, placeholders].map(Vec::from_iter)
}

/// The service's files that a command runs directly or through a shell.
fn scripts<'a>(
    service: &'a Service,
    words: &'a [String],
) -> impl Iterator<Item = &'a FileDeclaration> {
    let before = std::iter::once(None).chain(words.iter().map(Some));
    let run = words.iter().zip(before).filter(|(argument, before)| {
        let is_script = before.is_none_or(|before| SHELLS.contains(&program(before)));
        is_script || argument.ends_with(".sh")
    });
    run.filter_map(|(argument, _)| {
        let directories = ["./", "{release}/"];
        let below = directories
            .iter()
            .find_map(|directory| argument.strip_prefix(directory));
        let below = below.unwrap_or(argument);
        service
            .files
            .iter()
            .find(|file| path_text(&file.path) == below)
    })
}

fn lint_script(
    directory: &Utf8Path,
    service: &Service,
    file: &FileDeclaration,
    inherits_variable: bool,
) -> [Option<String>; 2] {
    let (what, text, hint) = match &file.content {
        FileContent::Template(path) | FileContent::Source(path) => {
            let path = directory.join(path);
            let path = path.strip_prefix(".").unwrap_or(&path);
            let fix = format!(
                "convert them with `sed -i 's/\\r$//' {}`",
                quoted(path.as_str())
            );
            (path.to_string(), read_prefix(path), fix)
        }
        FileContent::Inline(text) => (
            format!("`content` of {} of {}", path_text(&file.path), service.name),
            text.clone(),
            "save the declaration with Unix line endings".to_owned(),
        ),
    };
    [
    text.contains("\r\n").then(|| format!(
            "{what} has Windows line endings (CRLF), which break shell scripts: {hint}"
        )),
    has_placeholder(&text, inherits_variable).then(|| format!(
            "{what} contains {{release}}, which is only substituted in declared commands: use `$GRID_RELEASE` in \
             scripts"
        )),
]
}

/// Whether `{release}` is neither in a comment nor a variable of the script, of a template or of another program.
fn has_placeholder(text: &str, inherits_variable: bool) -> bool {
    let mut code = text
        .lines()
        .map(str::trim_start)
        .filter(|line| !line.starts_with('#') || line.starts_with("#!"));
    let is_unset = !inherits_variable && !code.clone().any(may_set_variable);
    // Python's format strings have no sigil.
    !code.clone().any(|line| line.starts_with("release = "))
        && code.any(|line| has_bare_braces(line) || (is_unset && uses_variable_as_directory(line)))
}

fn has_bare_braces(line: &str) -> bool {
    let is_delimiter = |c: char| line.contains("sed ") && line.contains(&format!("s{c}"));
    let is_sigil = |c: char| matches!(c, '$' | '{') || (matches!(c, '%' | '#') && !is_delimiter(c));
    let mut preceding = line.rsplit("{release}").skip(1);
    preceding.any(|before| !before.ends_with(is_sigil))
}

/// Whether `line` names `release` without expanding it, or reads other code.
fn may_set_variable(line: &str) -> bool {
    let rest = line.replace("{release}", "").replace("$release", "");
    let mut names = rest.split(|c: char| !c.is_alphanumeric() && c != '_');
    let mut words = line.split_whitespace().rev().skip(1);
    names.any(|name| name == "release") || words.any(|word| matches!(word, "." | "source" | "eval"))
}

fn uses_variable_as_directory(line: &str) -> bool {
    let line = line.replace('"', "");
    let mut words = line.split([' ', '=']);
    line.contains("cd ${release}") || words.any(|word| word.starts_with("${release}/"))
}

/// Reads the start of a regular file; other kinds could block. Read errors are reported elsewhere.
fn read_prefix(path: &Utf8Path) -> String {
    let mut text = Vec::new();
    let file = path.is_file().then(|| std::fs::File::open(path).ok());
    if let Some(file) = file.flatten() {
        let _ = file.take(MAX_SCRIPT_BYTES).read_to_end(&mut text);
    }
    String::from_utf8_lossy(&text).into_owned()
}
