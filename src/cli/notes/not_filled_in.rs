//! Warns about shell expansions in commands, which run without a shell.

use super::{Declared, program};

/// Programs that interpret `$` themselves or pass their arguments to a shell.
const FILL_IN: [&str; 7] = ["awk", "envsubst", "gawk", "jq", "make", "perl", "ssh"];
/// The environment variable that corresponds to `{release}`.
const RELEASE: &str = "$GRID_RELEASE";

pub(super) fn by_a_shell((key, of, command): &Declared<'_>) -> Option<String> {
    let meant = left(command.words())?;
    let instead = match meant.replace(['{', '}'], "") == RELEASE {
        true => "use `{release}` for the service's directory",
        false => "use [\"sh\", \"-c\", \"…\"]",
    };
    Some(format!(
        "`{key}` of {of} contains {meant}, which is not expanded because commands run without a shell: {instead}"
    ))
}

fn left(words: &[String]) -> Option<&str> {
    if words.iter().any(|word| FILL_IN.contains(&program(word))) {
        return None;
    }
    own(words).find_map(|word| filled_in(word))
}

/// The arguments before an option such as `-c`, which introduces a script.
pub(super) fn own(words: &[String]) -> impl Iterator<Item = &String> {
    let is_script = |word: &str| {
        let letters = word.strip_prefix('-').and_then(|it| it.strip_suffix('c'));
        letters.is_some_and(|letters| letters.chars().all(|c| c.is_ascii_lowercase()))
    };
    words.iter().take_while(move |word| !is_script(word))
}

/// Finds a variable, a command substitution or a leading `~/`.
fn filled_in(word: &str) -> Option<&str> {
    if word.starts_with("~/") {
        return word.get(..2);
    }
    let (before, _) = word.split_once('$')?;
    let rest = word.get(before.len()..)?;
    let after = rest.get(1..)?;
    let up_to = |end: char| rest.get(..=rest.find(end)?);
    if after.starts_with('(') {
        return up_to(')');
    }
    // Here the `$` is probably part of a pattern or of ordinary text.
    if word.contains(|c: char| c.is_whitespace() || "'\"\\^".contains(c)) {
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
    use super::left;

    #[test]
    fn what_a_shell_would_fill_in_is_found_and_a_script_is_left_alone() {
        let left = |words: &[&str]| {
            let words: Vec<String> = words.iter().map(|&word| word.to_owned()).collect();
            left(&words).unwrap_or("-").to_owned()
        };
        assert_eq!(left(&["sh", "$GRID_RELEASE/a.sh"]), "$GRID_RELEASE");
        assert_eq!(left(&["ls", "--in=${HOME}/a"]), "${HOME}");
        assert_eq!(left(&["curl", "http://$(hostname -f)/"]), "$(hostname -f)");
        assert_eq!(left(&["~/bin/a"]), "~/");
        assert_eq!(left(&["ls", "$HOME"]), "$HOME");
        for own in [
            &["sh", "-c", "$HOME/a"][..],
            &["docker", "exec", "a", "bash", "-ec", "$HOME/a"],
            &["/usr/bin/ssh", "b", "$HOME/a"],
            &["sudo", "awk", "$NF"],
            &["grep", "a$", "^$b", "$1", "$", "${", "$(", "5 $US"],
            &[],
        ] {
            assert_eq!(left(own), "-", "{own:?}");
        }
    }
}
