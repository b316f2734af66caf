//! Completes the commands that messages suggest, so that a pasted one acts on the same mesh and environment.
//!
//! A message writes its command in backticks, without `--env` and `--mesh`. The options are added on output, because
//! messages also come from the store and from the scripts of a release, which every checkout shares.

use std::borrow::Cow;

use camino::Utf8PathBuf;
use serde_json::Value;

use crate::types::EnvironmentName;
use crate::types::text::quoted;

/// The commands that read no declaration.
const WITHOUT_MESH: [&str; 4] = ["init", "try", "man", "completions"];
/// The words of a shell after which another command starts.
const SEPARATORS: [&str; 3] = ["|", "&&", "||"];
/// The words that end the options of a command.
const END_OF_OPTIONS: [&str; 3] = ["--", "<", ">"];
/// The fields of JSON that have grid's own sentences. Others may have a program's output, or a user's value.
const MESSAGE_FIELDS: [&str; 9] = [
    "cause",
    "hint",
    "machine_warnings",
    "message",
    "notes",
    "remedy",
    "route_warnings",
    "unhealthy",
    "warnings",
];

/// The options that select the mesh of the running command.
#[derive(Debug, Clone, Default)]
pub(in crate::cli) struct MeshOptions {
    pub environment: Option<EnvironmentName>,
    pub directory: Option<Utf8PathBuf>,
}

impl MeshOptions {
    /// Whether [`Self::add_to`] may change `text`.
    pub fn apply_to(&self, text: &str) -> bool {
        (self.environment.is_some() || self.directory.is_some())
            && text.contains('`')
            && text.contains("grid ")
    }

    /// Adds the options to each grid command that stands in backticks.
    pub fn add_to<'a>(&self, text: &'a str) -> Cow<'a, str> {
        if !self.apply_to(text) {
            return text.into();
        }
        // Pairs of backticks are not counted, since a quoted line may have a lone one.
        let mut parts: Vec<_> = text.split('`').map(str::to_owned).collect();
        for part in parts.iter_mut().skip(1).rev().skip(1) {
            let words = words(part);
            let commands = words.split_inclusive(|word| SEPARATORS.contains(word));
            let commands: Vec<_> = commands.map(|words| self.complete(words)).collect();
            *part = commands.join(" ");
        }
        parts.join("`").into()
    }

    pub fn add_to_json(&self, document: &mut Value) {
        self.add_to_value(document, false);
    }

    fn add_to_value(&self, value: &mut Value, is_message: bool) {
        match value {
            Value::String(text) if is_message => *text = self.add_to(text).into_owned(),
            Value::Array(items) => {
                for item in items {
                    self.add_to_value(item, is_message);
                }
            }
            Value::Object(fields) => {
                for (name, field) in fields {
                    self.add_to_value(field, is_message || MESSAGE_FIELDS.contains(&name.as_str()));
                }
            }
            _ => {}
        }
    }

    fn complete(&self, words: &[&str]) -> String {
        if !matches!(words, ["grid", name, ..] if !WITHOUT_MESH.contains(name)) {
            return words.join(" ");
        }
        let is_argument =
            |word: &&&str| !END_OF_OPTIONS.contains(word) && !SEPARATORS.contains(word);
        let (arguments, rest) = words.split_at(words.iter().take_while(is_argument).count());
        let mut command = arguments.join(" ");
        let environment = self.environment.as_ref().map(EnvironmentName::as_str);
        let directory = self.directory.as_ref().map(|path| path.as_str());
        for (option, value) in [("--env", environment), ("--mesh", directory)] {
            // A message may repeat the command as it was typed.
            let is_option = |word: &&str| word.split('=').next() == Some(option);
            if let Some(value) = value.filter(|_| !arguments.iter().any(is_option)) {
                command += &format!(" {option} {}", quoted(value));
            }
        }
        [&[command.as_str()], rest].concat().join(" ")
    }
}

/// Splits at each space outside quotes, so that joining the words gives `text` again.
fn words(text: &str) -> Vec<&str> {
    let mut open_quote = None;
    let ends_word = |c: char| {
        match open_quote {
            None if matches!(c, '"' | '\'') => open_quote = Some(c),
            Some(quote) if quote == c => open_quote = None,
            _ => {}
        }
        c == ' ' && open_quote.is_none()
    };
    text.split(ends_word).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn staging() -> MeshOptions {
        MeshOptions {
            environment: "staging".parse().ok(),
            directory: Some("my shop".into()),
        }
    }

    #[test]
    fn the_options_follow_the_arguments_of_each_grid_command() {
        for template in [
            "`grid maintenance app off%` ends it, and `grid status%` shows it",
            "run `grid run app% -- ls --env x`",
            "`grid secret set key% < FILE`",
            "`kubectl get x | grid evidence -%`",
            "`grid rotate a/b% && grid push --behind%`",
            "`grid hold web2 \"a -- b | c\" --drain%`",
            "it printed ` and  failed; `grid logs app%` has more",
            "grid keeps `persist`; see `grid init DIR`, `grid.env` or `systemctl status grid x`",
            "a line that was cut at `grid push --beh",
        ] {
            let expected = template.replace('%', " --env staging --mesh 'my shop'");
            let plain = template.replace('%', "");
            assert_eq!(staging().add_to(&plain), expected);
            assert_eq!(staging().add_to(&expected), expected);
            assert_eq!(MeshOptions::default().add_to(&plain), plain);
        }
    }

    #[test]
    fn a_typed_option_is_not_repeated() {
        assert_eq!(
            staging().add_to("`grid --env=staging push --all --wait`"),
            "`grid --env=staging push --all --wait --mesh 'my shop'`"
        );
    }

    #[test]
    fn json_keeps_the_output_of_programs() {
        let document =
            |command| serde_json::json!([{ "remedy": command, "output": ["`grid ps`"] }]);
        let mut value = document("`grid ps`");
        staging().add_to_json(&mut value);
        assert_eq!(value, document("`grid ps --env staging --mesh 'my shop'`"));
    }
}
