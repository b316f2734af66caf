//! Commands that run on a machine.
//!
//! To prevent shell injection, a command is always an argument vector, quoted only by [`Command::to_shell`].

use serde::{Deserialize, Serialize};

/// Placeholder for the service's directory in the release, expanded on the machine.
const RELEASE: &str = "{release}";

/// A program and its arguments. Must not be empty or contain NUL bytes.
#[derive(
    Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(try_from = "Vec<String>", into = "Vec<String>")]
#[schemars(with = "Vec<String>")]
pub struct Command {
    words: Vec<String>,
    /// Only the commands of a declaration are stored, and none of them is literal.
    is_literal: bool,
}

/// An invalid command.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    #[error("a command must start with a program name")]
    Empty,
    #[error("a command cannot contain a NUL byte")]
    Nul,
}

impl Command {
    /// A command from its program and arguments.
    pub fn new(arguments: Vec<String>) -> Result<Self, CommandError> {
        if arguments.first().is_none_or(String::is_empty) {
            return Err(CommandError::Empty);
        }
        if arguments.iter().any(|argument| argument.contains('\0')) {
            return Err(CommandError::Nul);
        }
        Ok(Self {
            words: arguments,
            is_literal: false,
        })
    }

    /// This command, with `{release}` as ordinary text.
    pub(crate) fn literal(mut self) -> Self {
        self.is_literal = true;
        self
    }

    /// The program and its arguments, with `{release}` unexpanded.
    pub fn words(&self) -> &[String] {
        &self.words
    }

    /// Quotes the command for a POSIX shell. `{release}` becomes `$GRID_RELEASE`.
    pub fn to_shell(&self) -> String {
        let quote = if self.is_literal {
            super::shell::quote
        } else {
            quote
        };
        let quoted: Vec<String> = self.words.iter().map(|argument| quote(argument)).collect();
        quoted.join(" ")
    }
}

fn quote(argument: &str) -> String {
    let parts: Vec<String> = argument
        .split(RELEASE)
        .map(|part| {
            if part.is_empty() {
                String::new()
            } else {
                super::shell::quote(part)
            }
        })
        .collect();
    let line = parts.join("\"$GRID_RELEASE\"");
    if line.is_empty() {
        "''".to_owned()
    } else {
        line
    }
}

impl TryFrom<Vec<String>> for Command {
    type Error = CommandError;
    fn try_from(arguments: Vec<String>) -> Result<Self, CommandError> {
        Self::new(arguments)
    }
}

impl From<Command> for Vec<String> {
    fn from(command: Command) -> Vec<String> {
        command.words
    }
}

/// Guesses a script's interpreter from its file extension. Default: `sh`.
pub fn interpreter_of(script: &str) -> &'static str {
    match script.rsplit('.').next() {
        Some("bash") => "bash",
        Some("js" | "mjs") => "node",
        Some("php") => "php",
        Some("pl") => "perl",
        Some("py") => "python3",
        Some("rb") => "ruby",
        _ => "sh",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(arguments: &[&str]) -> String {
        Command::new(arguments.iter().map(|&w| w.to_owned()).collect())
            .unwrap()
            .to_shell()
    }

    #[test]
    fn words_are_quoted_and_release_placeholder_is_expanded() {
        assert_eq!(
            shell(&["a b", "it's", "", "{release}/x y", "$HOME;rm"]),
            r#"'a b' 'it'\''s' '' "$GRID_RELEASE"'/x y' '$HOME;rm'"#
        );
    }

    #[test]
    fn empty_program_or_nul_byte_is_rejected() {
        assert_eq!(Command::new(vec![]), Err(CommandError::Empty));
        assert_eq!(Command::new(vec![String::new()]), Err(CommandError::Empty));
        assert_eq!(Command::new(vec!["a\0".to_owned()]), Err(CommandError::Nul));
    }
}
