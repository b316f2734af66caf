//! Dynamic shell completion.
//!
//! The script printed by `grid completions SHELL` runs grid on each Tab, with the shell's name in `GRID_COMPLETE` and
//! the command line after `--`. Commands and options come from clap, and names from the declaration, even an
//! incomplete one.
//!
//! Completion never locks, writes, connects or decrypts. Errors produce no output, since the user is still typing.

mod candidates;
mod line;

use std::ffi::OsString;

use camino::{Utf8Path, Utf8PathBuf};
use clap_complete::CompletionCandidate;

use super::commands::Shell;
use super::exit::Exit;
use super::ui::{Color, Ui};

/// The environment variable that names the shell requesting completions.
pub const VARIABLE: &str = "GRID_COMPLETE";

const MAX_CANDIDATES: usize = 10_000;

/// Prints completions. Returns `None` if this invocation is not a completion request.
pub(super) fn answer(arguments: &[OsString]) -> Option<Exit> {
    let shell = match std::env::var(VARIABLE).ok()?.as_str() {
        "bash" => Shell::Bash,
        "zsh" => Shell::Zsh,
        "fish" => Shell::Fish,
        _ => return None,
    };
    let typed: Vec<String> = arguments
        .iter()
        .skip_while(|word| *word != "--")
        .skip(1)
        .map(|word| word.to_string_lossy().into_owned())
        .collect();
    let text = match shell {
        Shell::Bash => complete_bash(&typed),
        Shell::Zsh => format_candidates(&typed, |candidate| {
            let name = value(candidate).replace('\\', "\\\\").replace(':', "\\:");
            match help(candidate) {
                Some(help) => format!("{name}:{}", help.replace('\\', "\\\\")),
                None => name,
            }
        }),
        Shell::Fish => format_candidates(&typed, |candidate| match help(candidate) {
            Some(help) => format!("{}\t{help}", value(candidate)),
            None => value(candidate),
        }),
    };
    // The shell may have stopped reading.
    let _ = Ui::new(Color::Never).own_bytes(text.as_bytes());
    Some(Exit::Done)
}

/// bash passes the line up to the cursor, and the part of the last word that readline replaces.
fn complete_bash(typed: &[String]) -> String {
    let [line, replaced] = typed else {
        return String::new();
    };
    let words = line::words(line);
    let prefix = words
        .last()
        .and_then(|word| word.strip_suffix(replaced.as_str()))
        .unwrap_or_default()
        .to_owned();
    format_candidates(&words, |candidate| {
        let value = value(candidate);
        line::escaped(value.strip_prefix(prefix.as_str()).unwrap_or(&value))
    })
}

/// Formats the candidates for the last word, one per line.
fn format_candidates(words: &[String], shown: impl Fn(&CompletionCandidate) -> String) -> String {
    find_candidates(words)
        .iter()
        .take(MAX_CANDIDATES)
        .map(shown)
        // A line break would split a candidate in two.
        .filter(|line| !line.contains(['\n', '\r']))
        .map(|line| line + "\n")
        .collect()
}

fn find_candidates(words: &[String]) -> Vec<CompletionCandidate> {
    let Some(last) = words.len().checked_sub(1) else {
        return Vec::new();
    };
    let from = candidates::Locations {
        mesh: named_mesh(words),
        environment: super::environment::in_words(words),
        store: super::context::store_from_env(),
        words: words.to_vec(),
    };
    let mut tree = candidates::attach(super::tree(), from);
    let arguments = words.iter().map(OsString::from).collect();
    let here = std::env::current_dir().ok();
    let found = clap_complete::engine::complete(&mut tree, arguments, last, here.as_deref());
    let mut found = found.unwrap_or_default();
    // Offer options only after a hyphen, or if there are no other candidates.
    let is_option = |candidate: &CompletionCandidate| value(candidate).starts_with('-');
    if words.last().is_some_and(String::is_empty) && !found.iter().all(is_option) {
        found.retain(|candidate| !is_option(candidate));
    }
    found
}

/// The directory given by `--mesh` or $GRID_MESH. Expands `~`, which the shell may pass literally.
fn named_mesh(words: &[String]) -> Option<Utf8PathBuf> {
    let typed = super::environment::typed_option(words, "--mesh").map(str::to_owned);
    let directory = typed.or_else(|| std::env::var("GRID_MESH").ok())?;
    let home = std::env::var("HOME").ok();
    Some(match (directory.strip_prefix("~/"), home) {
        (Some(below), Some(home)) => Utf8Path::new(&home).join(below),
        _ => Utf8PathBuf::from(directory),
    })
}

fn value(candidate: &CompletionCandidate) -> String {
    candidate.get_value().to_string_lossy().into_owned()
}

/// The first line of a candidate's description.
fn help(candidate: &CompletionCandidate) -> Option<String> {
    let help = candidate.get_help()?.to_string();
    help.lines().next().map(str::to_owned)
}
