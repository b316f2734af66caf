//! Finds the command that a misplaced word stands for.

use std::ffi::OsString;

/// Terms of the manual and of other tools that are not top-level commands.
const TERMS: [(&str, &str); 9] = [
    ("deploy", "`grid push --all` deploys every machine"),
    (
        "flush",
        "`grid push --behind` flushes the machines that are behind",
    ),
    (
        "ingest",
        "`grid evidence` shows the ingests that gateways report",
    ),
    (
        "migrate",
        "`grid push --behind` runs the migrations that are due",
    ),
    (
        "mint",
        "`grid push --behind` mints missing credentials, and `grid issue PROVIDER/CONSUMER` mints one account",
    ),
    (
        "render",
        "`grid compose NODE` shows a machine's next release",
    ),
    (
        "run",
        "`grid run SERVICE -- ls` runs a command of a service",
    ),
    (
        "scale",
        "set `run.PROCESS.count`, and run `grid push --keep-versions`",
    ),
    (
        "stop",
        "give the service `stopped = [\"PROCESS\"]` and push; see docs/tasks/maintenance.md",
    ),
];

/// The hint for `unknown`, which stands in `words` in place of a subcommand of `root`.
pub(super) fn for_unknown_command(
    root: &clap::Command,
    unknown: &str,
    words: &[&str],
) -> Option<String> {
    let nested = root.get_subcommands().filter_map(|parent| {
        let command = parent
            .find_subcommand(unknown)
            .filter(|command| !command.is_hide_set())?;
        let about = command.get_about()?.to_string();
        let (verb, object) = about.split(':').next()?.split_once(' ')?;
        Some(format!(
            "use `grid {} {unknown}` to {} {object}",
            parent.get_name(),
            verb.to_lowercase()
        ))
    });
    // The term may follow a noun, as in `grid app stop`.
    let mut rest = words.iter().skip_while(|word| **word != unknown);
    let term = rest.find_map(|word| TERMS.iter().find(|(term, _)| term == word));
    let term = term.map(|(_, hint)| (*hint).to_owned());
    let hints: Vec<_> = term.into_iter().chain(nested).collect();
    (!hints.is_empty()).then(|| hints.join("; "))
}

/// Whether the shell-quoted arguments `typed` are valid with the option `--word` in place of `word`.
pub(in crate::cli) fn is_option_without_dashes(typed: &str, word: &str) -> bool {
    let mut arguments = vec![OsString::from("grid")];
    for argument in shlex::split(typed).unwrap_or_default() {
        let dashes = if argument == word { "--" } else { "" };
        arguments.push(format!("{dashes}{argument}").into());
    }
    let command = super::usage::invoked_command(&arguments);
    let is_option = command
        .get_arguments()
        .any(|option| option.get_long() == Some(word));
    let error = crate::cli::tree().try_get_matches_from(arguments).err();
    // clap returns `--help` as an error for stdout.
    is_option && error.is_none_or(|error| !error.use_stderr())
}
