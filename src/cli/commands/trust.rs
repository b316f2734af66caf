//! `grid trust`: accepts exactly one host key of a machine, into the mesh's own `known_hosts`.

use std::fs;
use std::io::{self, Write as _};
use std::sync::Arc;
use std::time::Duration;

use camino::Utf8Path;
use clap::Args;

use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::phrases;
use crate::cli::view::{ChangeView, Changed};
use crate::delivery::{CourierSettings, SeenKey, Target, host_keys, prints_its_key};
use crate::mesh::{CourierKind, SelectError};
use crate::words::NodeName;

/// Arguments of `grid trust`.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  \
        grid trust atlas SHA256:8ca2+Wap+5kV5tTAnBkyoCtb9zAVQ2qpdBZ4L2L8fyQ\n\n\
        Asks the machine for its keys, and writes the one with this fingerprint to `known_hosts` beside mesh.toml, which may be \
        committed. Any other key is refused, and shown. Compare the fingerprint on the machine itself first: \
        `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub`, or the file that `HostKey` of its sshd_config names. A key of the same kind that stood there for the machine is replaced.")]
pub struct Arguments {
    /// The machine
    node: String,
    /// The fingerprint of its key, as ssh-keygen prints it: SHA256:…
    fingerprint: String,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let wanted = match fingerprint(&arguments.fingerprint) {
        Ok(wanted) => wanted,
        Err(wrong) => {
            // Who misspelt the machine too is told so first, and not to type what is no fingerprint once more.
            let (folder, loaded) = context.load()?;
            context.typed = format!("trust {} SHA256:…", arguments.node);
            let node = std::slice::from_ref(&arguments.node);
            let chosen = context.choose(&folder, &loaded.mesh, node);
            let chosen = chosen.map_err(|error| {
                let hint = shown_on_the_machine(nearest(&error));
                error.hint(hint)
            })?;
            let node = chosen.first().filter(|_| chosen.len() == 1);
            return Err(wrong.hint(shown_on_the_machine(node.map(NodeName::as_str))));
        }
    };
    let mut writing = context.writing("trust", Duration::ZERO)?;
    let mesh = &writing.loaded.mesh;
    let chosen = context.choose(&writing.folder, mesh, std::slice::from_ref(&arguments.node))?;
    let mut nodes = chosen.iter().filter_map(|node| mesh.nodes.get(node));
    let (Some(node), None) = (nodes.next(), nodes.next()) else {
        return Err(CommandError::usage(format!(
            "a key is one machine's, and {} are {}: name one",
            arguments.node,
            phrases::list(&chosen)
        )));
    };
    if matches!(node.courier, CourierKind::Local | CourierKind::Manifests) {
        return Err(CommandError::usage(format!(
            "{} is a folder of this machine, and has no host key",
            node.name
        )));
    }
    let name = node.name.clone();
    let target = Target {
        mesh: mesh.name.clone(),
        node: Arc::new(node.clone()),
    };
    let settings = CourierSettings::new(writing.folder.clone());
    let seen = host_keys(&target, &settings, wanted).map_err(|failure| {
        let text = format!("{name}: {}: {}", phrases::step(failure.step), failure.cause);
        let error = CommandError::new(Exit::Incomplete, anyhow::anyhow!("{text}"));
        match failure.hint {
            Some(hint) => error.hint(hint),
            None => error,
        }
    })?;
    let Some(key) = seen.iter().find(|key| key.fingerprint == wanted) else {
        return Err(refused(&name, &seen));
    };
    let path = writing.folder.join("known_hosts");
    write(&path, key).map_err(|error| not_written(&path, &error))?;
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

/// Where the fingerprint comes from, for who did not give a whole one; `node` where it is known which machine is meant.
pub(in crate::cli) fn shown_on_the_machine(node: Option<&str>) -> String {
    let prints = prints_its_key(None);
    match node {
        Some(node) => {
            format!("{prints} prints the fingerprint on {node}: `grid trust {node} SHA256:…`")
        }
        None => format!("{prints} prints the fingerprint on the machine"),
    }
}

/// The machine that a misspelt name was meant to be, if one is near.
fn nearest(error: &CommandError) -> Option<&str> {
    match error.cause.downcast_ref()? {
        SelectError::UnknownNode { nearest, .. } => nearest.as_deref(),
        SelectError::UnknownTag { .. } => None,
    }
}

/// A fingerprint as ssh-keygen prints it.
fn fingerprint(text: &str) -> Result<&str, CommandError> {
    let is_one = text.strip_prefix("SHA256:").is_some_and(|digest| {
        digest.len() == 43
            && digest
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'+' | b'/'))
    });
    if is_one {
        Ok(text)
    } else {
        Err(CommandError::usage(format!(
            "{text:?} is no fingerprint, which is `SHA256:` and 43 characters"
        )))
    }
}

fn refused(name: &NodeName, seen: &[SeenKey]) -> CommandError {
    let keys = seen
        .iter()
        .map(|key| format!("{} {}", key.kind, key.fingerprint));
    let error = CommandError::new(
        Exit::Incomplete,
        anyhow::anyhow!(
            "{name} does not show that key, and nothing was written; it shows {}",
            phrases::list(keys)
        ),
    );
    let shown = seen.iter().map(|key| {
        let SeenKey {
            kind, fingerprint, ..
        } = key;
        format!(
            "if {} says {fingerprint} on {name} itself: `grid trust {name} {fingerprint}`",
            prints_its_key(Some(kind))
        )
    });
    // One is enough, and the first is what ssh prefers.
    shown
        .take(1)
        .fold(error, CommandError::hint)
        .hint("do not trust a key whose fingerprint differs from the one on the machine")
}

/// Why the key was not written, and what to do where something else stands in the place of the file.
fn not_written(path: &Utf8Path, error: &io::Error) -> CommandError {
    let told = CommandError::failed(format!("cannot write {path}: {error}"));
    match error.kind() {
        io::ErrorKind::IsADirectory | io::ErrorKind::InvalidData => told.hint(format!(
            "what stands there is no list of host keys: move {path} away, and type this once more, which writes one"
        )),
        io::ErrorKind::PermissionDenied => told.hint(format!(
            "run grid as whoever may write {path}, and its folder"
        )),
        _ => told,
    }
}

/// Replaces what stood there for this machine and this kind of key. It comes before all other keys, since the first one of a machine
/// is asked for first: those of other kinds, whose lines may name it in other ways too, may be no longer its own.
fn write(path: &Utf8Path, key: &SeenKey) -> io::Result<()> {
    let old = match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        read => read?,
    };
    let is_old = |line: &str| {
        let mut words = line.split_whitespace();
        words.next() == Some(&key.name) && words.next() == Some(&key.kind)
    };
    let mut lines: Vec<&str> = old.lines().filter(|line| !is_old(line)).collect();
    let line = key.line();
    let head = lines.iter().take_while(|line| line.starts_with('#'));
    lines.insert(head.count(), &line);
    let mut text = lines.join("\n");
    text.push('\n');
    let new = path.with_file_name(".known_hosts.new");
    let mut file = fs::File::create(&new)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(&new, path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_fingerprint_is_one() {
        let good = "SHA256:8ca2+Wap+5kV5tTAnBkyoCtb9zAVQ2qpdBZ4L2L8fyQ";
        assert!(fingerprint(good).is_ok());
        for wrong in ["", "SHA256:", "MD5:8c:a2", &good[..40], &format!("{good}=")] {
            let error = fingerprint(wrong).unwrap_err();
            assert_eq!(error.exit, Exit::Usage);
        }
    }

    #[test]
    fn whoever_gave_another_key_is_told_what_would_accept_the_one_that_is_shown() {
        let seen = ["ssh-ed25519", "ssh-rsa"].map(|kind| SeenKey {
            name: "atlas".into(),
            kind: kind.into(),
            fingerprint: format!("SHA256:of-{kind}"),
            key: String::new(),
        });
        let error = refused(&NodeName::new("atlas").unwrap(), &seen);
        insta::assert_snapshot!(error.hints.join("\n"), @"
        if `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` (or the file that `HostKey` of its sshd_config names) says SHA256:of-ssh-ed25519 on atlas itself: `grid trust atlas SHA256:of-ssh-ed25519`
        do not trust a key whose fingerprint differs from the one on the machine
        ");
    }

    #[test]
    fn a_folder_in_the_place_of_the_keys_is_to_be_moved_away() {
        let dir = tempfile::tempdir().unwrap();
        let key = SeenKey {
            name: "atlas".into(),
            kind: "ssh-ed25519".into(),
            fingerprint: String::new(),
            key: "AAAA".into(),
        };
        let error = write(Utf8Path::from_path(dir.path()).unwrap(), &key).unwrap_err();
        let told = not_written(Utf8Path::new("known_hosts"), &error);
        insta::assert_snapshot!(told.hints.join("\n"), @"what stands there is no list of host keys: move known_hosts away, and type this once more, which writes one");
    }

    #[test]
    fn a_new_key_takes_the_place_of_the_old_one_of_its_kind_and_is_asked_for_first() {
        let dir = tempfile::tempdir().unwrap();
        let path = camino::Utf8PathBuf::from_path_buf(dir.path().join("known_hosts")).unwrap();
        let key = |key: &str| SeenKey {
            name: "[atlas]:2222".into(),
            kind: "ssh-ed25519".into(),
            fingerprint: String::new(),
            key: key.into(),
        };
        write(&path, &key("AAAA")).unwrap();
        fs::write(
            &path,
            "# ours\natlas ssh-ed25519 BBBB\n[atlas]:2222 ssh-rsa CCCC\n[atlas]:2222 ssh-ed25519 AAAA\n",
        )
        .unwrap();
        write(&path, &key("DDDD")).unwrap();
        insta::assert_snapshot!(fs::read_to_string(&path).unwrap(), @r"
        # ours
        [atlas]:2222 ssh-ed25519 DDDD
        atlas ssh-ed25519 BBBB
        [atlas]:2222 ssh-rsa CCCC
        ");
    }
}
