//! Runs git's read-only commands.

use std::process::Command;
use std::time::Duration;

use camino::Utf8Path;

use crate::types::child;

const LIST_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_LIST_BYTES: u64 = 16 << 20;

/// The output, unless git is missing or fails.
pub(crate) fn run(
    directory: &Utf8Path,
    arguments: &[&str],
    timeout: Duration,
    max_bytes: u64,
) -> Option<Vec<u8>> {
    let mut git = Command::new("git");
    git.args(["-c", "core.fsmonitor=false", "-C", directory.as_str()])
        .args(arguments)
        .env("GIT_LITERAL_PATHSPECS", "1")
        .env("GIT_OPTIONAL_LOCKS", "0");
    let mut output = child::output(&mut git, timeout, max_bytes, drop).ok()?;
    Some(std::mem::take(&mut *output))
}

/// The tracked files below `directory` that a `.gitignore` matches. Empty without git or a repository.
pub(crate) fn ignored_tracked_files(directory: &Utf8Path) -> Vec<String> {
    let arguments = [
        "ls-files",
        "-z",
        "--cached",
        "--ignored",
        "--exclude-per-directory=.gitignore",
    ];
    list(directory, &arguments).unwrap_or_default()
}

/// Those of `paths` that no clone has, because of any ignore rule. `None` without git or a repository.
pub(crate) fn ignored_untracked_files(
    directory: &Utf8Path,
    paths: &[String],
) -> Option<Vec<String>> {
    let mut arguments = vec![
        "ls-files",
        "-z",
        "--others",
        "--ignored",
        "--exclude-standard",
        "--",
    ];
    arguments.extend(paths.iter().map(String::as_str));
    list(directory, &arguments)
}

/// The tracked files and submodules below `directory` that a sparse checkout leaves out.
pub(crate) fn skipped_files(directory: &Utf8Path) -> Vec<String> {
    let entries = list(directory, &["ls-files", "-z", "-t"]).unwrap_or_default();
    let skipped = entries.iter().filter_map(|entry| entry.strip_prefix("S "));
    skipped.map(str::to_owned).collect()
}

/// The number of `paths` that an ignore rule matches. They need not exist, and may lie in a submodule.
pub(crate) fn count_ignored(directory: &Utf8Path, paths: &[&str]) -> usize {
    let command = ["--no-literal-pathspecs", "check-ignore", "--no-index", "--"];
    let output = run(
        directory,
        &[&command, paths].concat(),
        LIST_TIMEOUT,
        MAX_LIST_BYTES,
    );
    // git quotes a line break in a name.
    String::from_utf8_lossy(&output.unwrap_or_default())
        .lines()
        .count()
}

fn list(directory: &Utf8Path, arguments: &[&str]) -> Option<Vec<String>> {
    let output = run(directory, arguments, LIST_TIMEOUT, MAX_LIST_BYTES)?;
    let text = String::from_utf8_lossy(&output);
    Some(text.split_terminator('\0').map(str::to_owned).collect())
}
