//! Warns about commands that only Compose, a Procfile or a shell would run as intended.

use super::declared_commands::DeclaredCommand;
use crate::mesh::{Loaded, corrections};

/// Commands whose first word is no program.
pub(super) fn without_program((key, owner, command): &DeclaredCommand<'_>) -> Option<String> {
    let (first, rest) = command.words().split_first()?;
    let (word, corrected) = match (first.as_str(), first.split_once('=')) {
        ("CMD", _) => ("CMD", format!("write `{}`", corrections::list(rest))),
        ("CMD-SHELL", _) => (
            "CMD-SHELL",
            format!("write `{}`", corrections::command(&rest.join(" "))),
        ),
        (_, Some((name, _))) if !name.contains(['/', ' ']) => {
            ("an assignment", format!("set {name} in `env`"))
        }
        _ => return None,
    };
    Some(format!(
        "`{key}` of {owner} starts with {word}, which is not a program: {corrected}"
    ))
}

/// A Procfile's `release` runs once for each version, but systemd restarts a process.
pub(super) fn release_processes(loaded: &Loaded) -> Vec<String> {
    let mut warnings = Vec::new();
    for (service, declared) in &loaded.mesh.services {
        let release = declared.application.run.get("release");
        if let Some(process) = release.filter(|process| process.schedule.is_none()) {
            warnings.push(format!(
                "`run.release` of {service} restarts whenever it exits: to run it once, write `migrate = {}`",
                corrections::list(process.command.words())
            ));
        }
    }
    warnings
}
