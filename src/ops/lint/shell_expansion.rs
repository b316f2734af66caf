//! Warns about shell expansions in commands, which run without a shell.

use super::declared_commands::DeclaredCommand;
use crate::mesh::faults::references::{has_expanding_program, is_script_option};

/// The environment variable that corresponds to `{release}`.
const RELEASE: &str = "$GRID_RELEASE";

pub(super) fn run((key, owner, command): &DeclaredCommand<'_>) -> Option<String> {
    let expansion = first_expansion(command.words())?;
    let hint = if expansion.replace(['{', '}'], "") == RELEASE {
        "use `{release}` for the service's directory"
    } else {
        "use [\"sh\", \"-c\", \"…\"]"
    };
    Some(format!(
        "`{key}` of {owner} contains {expansion}, which is not expanded because commands run without a shell: {hint}"
    ))
}

fn first_expansion(words: &[String]) -> Option<&str> {
    if has_expanding_program(words) {
        return None;
    }
    literal_arguments(words).find_map(|argument| expansion_in(argument))
}

/// The arguments before an option such as `-c`, which introduces a script.
pub(super) fn literal_arguments(words: &[String]) -> impl Iterator<Item = &String> {
    words
        .iter()
        .take_while(|argument| !is_script_option(argument))
}

/// Finds a variable, a command substitution or a leading `~/`.
fn expansion_in(argument: &str) -> Option<&str> {
    if argument.starts_with("~/") {
        return argument.get(..2);
    }
    let (before, _) = argument.split_once('$')?;
    let rest = argument.get(before.len()..)?;
    let after = rest.get(1..)?;
    let up_to = |end: char| rest.get(..=rest.find(end)?);
    if after.starts_with('(') {
        return up_to(')');
    }
    // Here the `$` is probably part of a pattern or of ordinary text.
    if argument.contains(|c: char| c.is_whitespace() || "'\"\\^".contains(c)) {
        return None;
    }
    let name = after.strip_prefix('{').unwrap_or(after);
    if !name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_') {
        return None;
    }
    if after.starts_with('{') {
        return up_to('}');
    }
    let end = name.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    rest.get(..end.map_or(rest.len(), |end| end.saturating_add(1)))
}

#[cfg(test)]
mod tests {
    use super::first_expansion;

    #[test]
    fn shell_expansions_are_detected_outside_scripts() {
        let first_expansion = |words: &[&str]| {
            let words: Vec<String> = words.iter().map(|&argument| argument.to_owned()).collect();
            first_expansion(&words).unwrap_or("-").to_owned()
        };
        assert_eq!(
            first_expansion(&["sh", "$GRID_RELEASE/a.sh"]),
            "$GRID_RELEASE"
        );
        assert_eq!(first_expansion(&["ls", "--in=${HOME}/a"]), "${HOME}");
        assert_eq!(
            first_expansion(&["curl", "http://$(hostname -f)/"]),
            "$(hostname -f)"
        );
        assert_eq!(first_expansion(&["~/bin/a"]), "~/");
        assert_eq!(first_expansion(&["ls", "$HOME"]), "$HOME");
        for own in [
            &["sh", "-c", "$HOME/a"][..],
            &["docker", "exec", "a", "bash", "-ec", "$HOME/a"],
            &["/usr/bin/ssh", "b", "$HOME/a"],
            &["sudo", "awk", "$NF"],
            &["grep", "a$", "^$b", "$1", "$", "${", "$(", "5 $US"],
            &[],
        ] {
            assert_eq!(first_expansion(own), "-", "{own:?}");
        }
    }
}
