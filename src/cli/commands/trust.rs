//! `grid trust`: adds one verified host key to the mesh's `known_hosts`.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use camino::Utf8Path;
use clap::Args;

use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases;
use crate::cli::ui::Line;
use crate::cli::view::{ChangeView, Changed};
use crate::delivery::host_key_prompt::HostKeyPrompt;
use crate::delivery::{CourierSettings, HostKey, Target, fingerprint_command, host_keys};
use crate::mesh::{CourierKind, SelectError};
use crate::ops::known_hosts::{self, Collision};
use crate::types::NodeName;

/// The push holds the store's lock meanwhile.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(120);

/// Arguments of `grid trust`.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  \
        grid trust atlas SHA256:8ca2+Wap+5kV5tTAnBkyoCtb9zAVQ2qpdBZ4L2L8fyQ\n\n\
        Fetches the machine's host keys and writes the one with this fingerprint to `known_hosts` next to mesh.toml, \
        replacing the machine's previous key of that type. The file is safe to commit. If no key matches, prints the \
        offered keys and writes nothing. Get the fingerprint on the machine itself with `ssh-keygen -lf \
        /etc/ssh/ssh_host_ed25519_key.pub`, or use the `HostKey` file from its sshd_config.")]
pub struct Arguments {
    /// The machine
    node: String,
    /// The host key fingerprint, as printed by ssh-keygen: SHA256:…
    fingerprint: String,
    /// Replace the key although another environment uses it, because both have this one machine
    #[arg(long)]
    shared: bool,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let wanted = match fingerprint(&arguments.fingerprint) {
        Ok(wanted) => wanted,
        Err(invalid) => {
            // Report a misspelled machine first, and keep the invalid fingerprint out of the suggested command.
            let (directory, loaded) = context.load()?;
            context.typed = format!("trust {} SHA256:…", arguments.node);
            let node = std::slice::from_ref(&arguments.node);
            let chosen = context.choose(&directory, &loaded.mesh, node);
            let chosen = chosen.map_err(|error| {
                let hint = fingerprint_hint(nearest(&error));
                error.hint(hint)
            })?;
            let node = chosen.first().filter(|_| chosen.len() == 1);
            return Err(invalid.hint(fingerprint_hint(node.map(NodeName::as_str))));
        }
    };
    let mut writing = context.writing("trust", Duration::ZERO)?;
    let mesh = &writing.loaded.mesh;
    let chosen = context.choose(&writing.folder, mesh, std::slice::from_ref(&arguments.node))?;
    let mut nodes = chosen.iter().filter_map(|node| mesh.nodes.get(node));
    let (Some(node), None) = (nodes.next(), nodes.next()) else {
        return Err(CommandError::usage(format!(
            "{} matches several machines ({}): specify one",
            arguments.node,
            phrases::list(&chosen)
        )));
    };
    if matches!(node.courier, CourierKind::Local | CourierKind::Manifests) {
        return Err(CommandError::usage(format!(
            "{} is a local directory and has no host key",
            node.name
        )));
    }
    let name = node.name.clone();
    let target = Target::new(mesh, node);
    let settings = CourierSettings::new(writing.folder.clone());
    let offered = host_keys(&target, &settings, wanted).map_err(|failure| {
        let text = format!(
            "{name}: {}: {}",
            phrases::step(failure.step.kind),
            failure.cause
        );
        let error = CommandError::new(Exit::Incomplete, anyhow::anyhow!("{text}"));
        failure.hint.into_iter().fold(error, CommandError::hint)
    })?;
    let Some(key) = offered.iter().find(|key| key.fingerprint == wanted) else {
        return Err(mismatch(&name, &offered));
    };
    let path = writing.folder.join("known_hosts");
    let found = known_hosts::find_collision(&writing.loaded, &target, &settings, &path, key);
    match found.map_err(|error| write_error(&path, &error))? {
        Some(Collision::Environment(_)) if arguments.shared => {}
        Some(found) => return Err(collision(&name, &found, key)),
        None => {}
    }
    known_hosts::trust(&path, key).map_err(|error| write_error(&path, &error))?;
    let changed = Changed::Trusted {
        node: name,
        kind: key.kind.clone(),
        fingerprint: key.fingerprint.clone(),
    };
    context.commit(&mut writing, Vec::new(), [])?;
    let view = ChangeView {
        changed: vec![changed],
        behind: std::collections::BTreeSet::new(),
        comes: std::collections::BTreeMap::new(),
    };
    super::change::finish(context, view)
}

/// The question of a push about an unknown host. `None` unless an operator is there to compare the fingerprint.
pub(in crate::cli) fn prompt(
    context: &Context,
    settings: &CourierSettings,
) -> Option<HostKeyPrompt> {
    let ui = &context.ui;
    if !ui.interactive || ui.json || context.yes || std::env::var_os("CI").is_some() {
        return None;
    }
    let (ask, print) = (
        ui.prompt_within(ANSWER_TIMEOUT, settings.gate.clone()),
        ui.stderr_printer(),
    );
    let path = settings.declaration_dir.join("known_hosts");
    let confirm = move |node: &NodeName, key: &HostKey| {
        let HostKey {
            name,
            kind,
            fingerprint,
            ..
        } = key;
        print(&Line::of(format!(
            "{node} ({name}) is a new host, with the {kind} key {fingerprint}"
        )));
        print(&Line::of(format!(
            "{} prints the fingerprint on its console",
            fingerprint_command(Some(kind))
        )));
        let report =
            |error: &io::Error| print(&Line::of(format!("failed to write {path}: {error}")));
        ask("Trust this key?") && known_hosts::trust(&path, key).inspect_err(report).is_ok()
    };
    let answers = Arc::clone(&context.host_key_answers);
    Some(HostKeyPrompt::new(answers, Box::new(confirm)))
}

/// A hint for finding the fingerprint, naming the machine if it is known.
pub(in crate::cli) fn fingerprint_hint(node: Option<&str>) -> String {
    let prints = fingerprint_command(None);
    match node {
        Some(node) => {
            format!("{prints} prints the fingerprint on {node}: `grid trust {node} SHA256:…`")
        }
        None => format!("{prints} prints the fingerprint on the machine"),
    }
}

/// The closest match for a misspelled machine name, if any.
fn nearest(error: &CommandError) -> Option<&str> {
    match error.cause.downcast_ref()? {
        SelectError::UnknownNode { nearest, .. } => nearest.as_deref(),
        SelectError::UnknownTag { .. } => None,
    }
}

/// Validates a fingerprint in ssh-keygen's format.
fn fingerprint(text: &str) -> Result<&str, CommandError> {
    let is_valid = text.strip_prefix("SHA256:").is_some_and(|digest| {
        digest.len() == 43
            && digest
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'+' | b'/'))
    });
    if is_valid {
        Ok(text)
    } else {
        Err(CommandError::usage(format!(
            "invalid fingerprint {text:?}: expected `SHA256:` followed by 43 characters"
        )))
    }
}

fn mismatch(name: &NodeName, offered: &[HostKey]) -> CommandError {
    let keys = offered
        .iter()
        .map(|key| format!("{} {}", key.kind, key.fingerprint));
    let error = CommandError::new(
        Exit::Incomplete,
        anyhow::anyhow!(
            "no host key of {name} matches that fingerprint, so nothing was written; it offers {}",
            phrases::list(keys)
        ),
    );
    let hints = offered.iter().map(|key| {
        let HostKey {
            kind, fingerprint, ..
        } = key;
        format!(
            "if {} prints {fingerprint} on {name} itself: `grid trust {name} {fingerprint}`",
            fingerprint_command(Some(kind))
        )
    });
    // Suggest only the first key, which is the one that ssh prefers.
    hints
        .take(1)
        .fold(error, CommandError::hint)
        .hint("do not trust a key whose fingerprint differs from the one on the machine")
}

fn collision(name: &NodeName, collision: &Collision, key: &HostKey) -> CommandError {
    let (other, hint) = match collision {
        Collision::Proxy(other) => (
            format!("{other}, which has another `ProxyJump` or `ProxyCommand` than {name}"),
            format!(
                "give {name} a `HostKeyAlias` of its own in ssh_config, and run this command again"
            ),
        ),
        Collision::Environment(other) => (
            other.clone(),
            format!(
                "if both are one machine, add `--shared`; otherwise make the `address` of {name} a `Host` of its own \
                 in ssh_config, with `HostName` and `HostKeyAlias`"
            ),
        ),
    };
    let error = anyhow::anyhow!(
        "the key of {} in known_hosts also serves {other}, so nothing was written",
        key.name
    );
    CommandError::new(Exit::Incomplete, error).hint(hint)
}

fn write_error(path: &Utf8Path, error: &io::Error) -> CommandError {
    let failure = CommandError::failed(format!("failed to write {path}: {error}"));
    match error.kind() {
        io::ErrorKind::IsADirectory | io::ErrorKind::InvalidData => failure.hint(format!(
            "{path} is not a valid known_hosts file: move it aside and rerun this command"
        )),
        io::ErrorKind::PermissionDenied => failure.hint(format!(
            "run grid as a user with write access to {path} and its directory"
        )),
        _ => failure,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn malformed_fingerprints_are_rejected() {
        let good = "SHA256:8ca2+Wap+5kV5tTAnBkyoCtb9zAVQ2qpdBZ4L2L8fyQ";
        assert!(fingerprint(good).is_ok());
        for invalid in ["", "SHA256:", "MD5:8c:a2", &good[..40], &format!("{good}=")] {
            let error = fingerprint(invalid).unwrap_err();
            assert_eq!(error.exit, Exit::Usage);
        }
    }

    #[test]
    fn a_mismatch_suggests_the_offered_key() {
        let offered = ["ssh-ed25519", "ssh-rsa"].map(|kind| HostKey {
            name: "atlas".into(),
            kind: kind.into(),
            fingerprint: format!("SHA256:of-{kind}"),
            key: String::new(),
        });
        let error = mismatch(&NodeName::new("atlas").unwrap(), &offered);
        insta::assert_snapshot!(error.hints.join("\n"), @"
        if `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` (or the `HostKey` file in sshd_config) prints SHA256:of-ssh-ed25519 on atlas itself: `grid trust atlas SHA256:of-ssh-ed25519`
        do not trust a key whose fingerprint differs from the one on the machine
        ");
    }

    #[test]
    fn a_directory_at_the_known_hosts_path_gets_a_hint() {
        let dir = tempfile::tempdir().unwrap();
        let key = HostKey {
            name: "atlas".into(),
            kind: "ssh-ed25519".into(),
            fingerprint: String::new(),
            key: "AAAA".into(),
        };
        let error = known_hosts::trust(Utf8Path::from_path(dir.path()).unwrap(), &key).unwrap_err();
        let failure = write_error(Utf8Path::new("known_hosts"), &error);
        insta::assert_snapshot!(failure.hints.join("\n"), @"known_hosts is not a valid known_hosts file: move it aside and rerun this command");
    }
}
