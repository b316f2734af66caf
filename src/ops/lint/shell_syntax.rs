//! Warns about commands that use shell syntax although they run without a shell.

use super::declared_commands::DeclaredCommand;
use super::{foreign_commands, shell_expansion};
use crate::mesh::corrections;

const SHELL_OPERATORS: [&str; 8] = ["&&", "||", "|", ";", "&", ">", ">>", "<"];

pub(super) fn run(commands: &[DeclaredCommand<'_>]) -> Vec<String> {
    let unsplit_command = commands.iter().filter_map(unsplit_command);
    let foreign = commands
        .iter()
        .filter_map(foreign_commands::without_program);
    unsplit_command.chain(foreign).collect()
}

/// Detects several arguments in one string, and shell operators.
fn unsplit_command((key, owner, command): &DeclaredCommand<'_>) -> Option<String> {
    let words = command.words();
    let first = words.first().map_or("", String::as_str);
    // `find -exec` takes `;` as an argument.
    let finds = words.iter().any(|argument| argument.starts_with("-exec"));
    let is_operator = |argument: &&String| SHELL_OPERATORS.contains(&argument.as_str()) && !finds;
    let problem = if first.contains(char::is_whitespace) {
        format!("uses \"{first}\" as the program name, including the whitespace")
    } else if let Some(argument) =
        shell_expansion::literal_arguments(words).find(is_script_with_arguments)
    {
        format!("uses \"{argument}\" as one file name, including the whitespace")
    } else {
        let argument = words.iter().find(is_operator)?;
        format!("passes \"{argument}\" to `{first}` as a literal argument")
    };
    // The command of a secret is not repeated.
    let hint =
        corrections::command_lines(key, words).filter(|_| *key != "command" && first.contains(' '));
    let hint = hint
        .as_deref()
        .unwrap_or("one string per argument or use [\"sh\", \"-c\", \"…\"]");
    Some(format!(
        "`{key}` of {owner} {problem}: commands run without a shell, so write {hint}"
    ))
}

/// Whether one string holds both a script path and its arguments.
fn is_script_with_arguments(argument: &&String) -> bool {
    let (path, _) = argument.split_once(' ').unwrap_or_default();
    path.starts_with("{release}/") || path.ends_with(".sh")
}
