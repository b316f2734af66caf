//! Adjusts usage errors from clap and replaces their `--help` footer with a `next:` hint.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, Error, ErrorKind};

use super::intended_command::for_unknown_command;
use crate::cli::commands::fingerprint_hint;
use crate::cli::duration;
use crate::types::NodeName;

/// The start of clap's footer.
const CLAP_FOOTER: &str = "\nFor more information, try ";

#[derive(Debug)]
pub(crate) struct UsageError {
    /// The message, with ANSI styles.
    pub text: String,
    pub hint: String,
}

/// Formats a usage error. Help and version requests are returned unchanged as `Err`.
pub(crate) fn format_error(mut error: Error, arguments: &[OsString]) -> Result<UsageError, Error> {
    if !error.use_stderr() || error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        return Err(error);
    }
    let mut command = invoked_command(arguments);
    let contradicts = matches!(
        error.kind(),
        ErrorKind::ArgumentConflict | ErrorKind::MissingRequiredArgument
    );
    // clap's usage line would present the rejected arguments as valid, and add `--mesh` if $GRID_MESH is set.
    if contradicts && error.get(ContextKind::Usage).is_some() {
        let usage = ContextValue::StyledStr(command.render_usage());
        error.insert(ContextKind::Usage, usage);
    }
    if matches!(
        error.kind(),
        ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand
    ) {
        // No grid command needs clap's tip about passing an option as a value.
        error.remove(ContextKind::Suggested);
    }
    if let Some(ContextValue::String(name)) = error.get(ContextKind::InvalidSubcommand).cloned() {
        filter_suggestions(&mut error, &name);
    }
    let mut text = error.render().ansi().to_string();
    if let Some(end) = text.find(CLAP_FOOTER) {
        text.truncate(end);
    }
    let name = command.get_bin_name().unwrap_or("grid");
    let words: Vec<_> = arguments
        .iter()
        .map(|word| word.to_string_lossy())
        .collect();
    let words: Vec<&str> = words.iter().map(|word| &**word).collect();
    let hint = match error.kind() {
        ErrorKind::MissingRequiredArgument => {
            missing_argument_hint(name, &words).or_else(|| example(&command))
        }
        ErrorKind::InvalidSubcommand if name == "grid" => error
            .get(ContextKind::InvalidSubcommand)
            .and_then(|unknown| for_unknown_command(&command, &unknown.to_string(), &words)),
        ErrorKind::UnknownArgument if name == "grid run" && !words.contains(&"--") => {
            Some("put `--` before a command, as in `grid run SERVICE -- ls -l`".to_owned())
        }
        ErrorKind::ArgumentConflict => duration::wait_syntax_hint(words.iter().copied()),
        _ => None,
    };
    let hint = hint.unwrap_or_else(|| format!("see `{name} --help`"));
    Ok(UsageError { text, hint })
}

/// Keeps only suggestions that complete `word` or are a likely typo. clap would offer `revoke` for `remove`.
fn filter_suggestions(error: &mut Error, word: &str) {
    let is_near = |name: &String| {
        name.starts_with(word) || strsim::damerau_levenshtein(word, name) <= (name.len() / 4).max(1)
    };
    let proposed = error.remove(ContextKind::SuggestedSubcommand);
    if let Some(ContextValue::Strings(mut names)) = proposed {
        names.retain(is_near);
        if !names.is_empty() {
            error.insert(
                ContextKind::SuggestedSubcommand,
                ContextValue::Strings(names),
            );
        }
    }
}

/// The deepest valid subcommand in `arguments`.
pub(super) fn invoked_command(arguments: &[OsString]) -> clap::Command {
    let mut tree = crate::cli::tree();
    tree.build();
    let mut command = &tree;
    let mut words = arguments.iter().skip(1).map(|word| word.to_string_lossy());
    while let Some(word) = words.next() {
        if let Some(option) = word.strip_prefix("--") {
            if takes_value(&tree, option) {
                words.next();
            }
        } else if let Some(subcommand) = command.find_subcommand(&*word) {
            command = subcommand;
        } else if !word.starts_with('-') {
            break;
        }
    }
    command.clone()
}

/// Whether `option` is a global option that takes a value.
fn takes_value(tree: &clap::Command, option: &str) -> bool {
    let mut global = tree.get_arguments();
    global.any(|arg| arg.get_long() == Some(option) && arg.get_action().takes_values())
}

/// Explains where to find the value of a missing argument.
fn missing_argument_hint(command: &str, words: &[&str]) -> Option<String> {
    match command {
        "grid trust" => {
            let typed = words.iter().skip_while(|word| **word != "trust").skip(1);
            let node = typed.copied().find(|word| NodeName::new(word).is_ok());
            Some(fingerprint_hint(node))
        }
        "grid issue" | "grid revoke" | "grid rotate" => Some(
            "an account is PROVIDER/CONSUMER, like broker/billing; `grid provisions` lists them"
                .to_owned(),
        ),
        _ => None,
    }
}

/// Suggests the first example in the command's help, if the command has a required positional argument.
fn example(command: &clap::Command) -> Option<String> {
    command
        .get_positionals()
        .find(|word| word.is_required_set())?;
    let help = command.get_after_help()?.to_string();
    let line = help.lines().map(str::trim);
    let mut typed = line.filter(|line| line.starts_with("grid "));
    // Two spaces separate an example from its description.
    let example = typed.next()?.split("  ").next()?;
    Some(format!(
        "for example `{example}`; see `{} --help`",
        command.get_bin_name()?
    ))
}
