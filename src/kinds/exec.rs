//! Runs a provider's scripts as another user (`as`) or through a wrapper command (`via`).
//!
//! The script becomes an argument of `sh -c`, because neither that user nor a container can read the release. The
//! script contains no secret: the grant list stays on standard input.

use serde::{Deserialize, Serialize};

use super::Script;
use crate::types::{Command, shell};

/// A portable POSIX user name, which needs no shell quoting.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct UserName(String);

impl UserName {
    /// `None` unless `text` is 1 to 32 characters of `[A-Za-z0-9_.-]` with no leading hyphen.
    pub fn parse(text: &str) -> Option<Self> {
        let portable = (1..=32).contains(&text.len())
            && !text.starts_with('-')
            && text
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'_' | b'-' | b'.'));
        portable.then(|| Self(text.to_owned()))
    }

    /// The name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Options for running a provider's load and check scripts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExecOptions {
    /// The user to run as: through `setpriv` or `su` from root, otherwise through `sudo -n`. Default: no change of user.
    pub user: Option<UserName>,
    /// A command prefix that forwards standard input, such as `["podman", "exec", "-i", "broker"]`. Runs as `user`.
    pub via: Option<Command>,
}

/// Runs `$t` as the user `$u`, with that user's home directory. This text is part of release digests.
const BECOME: &str = r#"i=$(id -u "$u" 2>/dev/null) || { echo "this machine has no user $u"; exit 1; }
[ "$(id -u)" != "$i" ] || exec sh -c "$t" grid "$GRID_RELEASE"
[ "$(id -u)" = 0 ] || exec sudo -n -u "$u" sh -c "$t" grid "$GRID_RELEASE"
eval "HOME=~$u"
USER=$u LOGNAME=$u
export HOME USER LOGNAME
case $(setpriv --help 2>&1) in
*--reuid*) exec setpriv --reuid "$i" --regid "$(id -g "$u")" --init-groups sh -c "$t" grid "$GRID_RELEASE" ;;
esac
exec su -s /bin/sh -c "$t" "$u" grid "$GRID_RELEASE"
"#;

impl ExecOptions {
    /// Wraps the script. With default options the script is unchanged.
    pub fn of(&self, script: Script) -> Script {
        let Script(mut text) = script;
        if let Some(via) = &self.via {
            text = format!(
                "exec {} sh -c {} grid \"$GRID_RELEASE\"\n",
                via.to_shell(),
                argument(&text)
            );
        }
        if let Some(user) = &self.user {
            text = format!("u={}\nt={}\n{BECOME}", user.as_str(), argument(&text));
        }
        Script(text)
    }
}

/// Quotes a script as one argument. The script sets `GRID_RELEASE` again, because `sudo` and containers drop it.
fn argument(script: &str) -> String {
    let text = format!("GRID_RELEASE=$1\nexport GRID_RELEASE\n{script}");
    shell::quote(&text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_options_leave_script_unchanged() {
        let script = Script("it's $this\n".into());
        assert_eq!(ExecOptions::default().of(script.clone()), script);
    }

    #[test]
    fn user_and_via_wrap_script() {
        let words = |words: &[&str]| Command::new(words.iter().map(|&w| w.into()).collect());
        let runs = ExecOptions {
            user: UserName::parse("app"),
            via: words(&["podman", "exec", "-i", "it's"]).ok(),
        };
        let Script(text) = runs.of(Script("load 'x'\n".into()));
        insta::assert_snapshot!(text.strip_suffix(BECOME).unwrap(), @r#"
        u=app
        t='GRID_RELEASE=$1
        export GRID_RELEASE
        exec '\''podman'\'' '\''exec'\'' '\''-i'\'' '\''it'\''\'\'''\''s'\'' sh -c '\''GRID_RELEASE=$1
        export GRID_RELEASE
        load '\''\'\'''\''x'\''\'\'''\''
        '\'' grid "$GRID_RELEASE"
        '
        "#);
    }

    #[test]
    fn user_name_rejects_shell_metacharacters() {
        for name in ["postgres", "_x", "a.b-c9"] {
            assert!(UserName::parse(name).is_some(), "{name}");
        }
        for name in [
            "",
            "-x",
            "a b",
            "a;b",
            "$(x)",
            "a:b",
            "a\nb",
            &"x".repeat(33),
        ] {
            assert!(UserName::parse(name).is_none(), "{name}");
        }
    }
}
