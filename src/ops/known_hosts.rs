//! Edits the mesh's `known_hosts`.

use std::fs;
use std::io::{self, Write as _};

use camino::Utf8Path;

use super::store::ownership::other_environments;
use crate::delivery::{CourierSettings, HostIdentity, HostKey, Target};
use crate::mesh::{self, CourierKind, Loaded, Mesh, SourceNeed};
use crate::types::NodeName;
use crate::types::atomic_file::StagedFile;

fn read(path: &Utf8Path) -> io::Result<String> {
    match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        read => read,
    }
}

/// Whether the file has keys under the name of `key`, but not this one.
fn has_only_other_keys(path: &Utf8Path, key: &HostKey) -> io::Result<bool> {
    let text = read(path)?;
    let keys = text.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let mut names = words.next()?.split(',');
        names.find(|name| *name == key.name).and(words.nth(1))
    });
    let keys: Vec<&str> = keys.collect();
    Ok(!keys.is_empty() && !keys.contains(&key.key.as_str()))
}

/// Another machine whose key a new one would replace.
pub(crate) enum Collision {
    /// Its proxy may lead to another host.
    Proxy(NodeName),
    /// Nothing shows whether two environments reach one host at one address: a VPN may decide. Has its description.
    Environment(String),
}

/// The machines of `mesh` that have `name` in known_hosts.
fn namesakes<'a>(
    mesh: &'a Mesh,
    name: &'a str,
    settings: &'a CourierSettings,
) -> impl Iterator<Item = (&'a NodeName, HostIdentity)> {
    let nodes = mesh.nodes.values();
    let nodes =
        nodes.filter(|node| matches!(node.courier, CourierKind::Ssh | CourierKind::Openssh));
    let identities = nodes.map(move |node| {
        let identity = HostIdentity::read(&Target::new(mesh, node), settings);
        (&node.name, identity)
    });
    identities.filter(move |(_, identity)| identity.is_known_as(name))
}

/// What speaks against writing the `key` of `target` to `path`. A collision of proxies comes first.
pub(crate) fn find_collision(
    loaded: &Loaded,
    target: &Target,
    settings: &CourierSettings,
    path: &Utf8Path,
    key: &HostKey,
) -> io::Result<Option<Collision>> {
    let replaces = has_only_other_keys(path, key)?;
    if replaces {
        let own = HostIdentity::read(target, settings);
        let mut others = namesakes(&loaded.mesh, &key.name, settings);
        if let Some((node, _)) = others.find(|(_, other)| !other.has_proxy_of(&own)) {
            return Ok(Some(Collision::Proxy(node.clone())));
        }
    }
    let is_in_use = |name: &str| namesakes(&loaded.mesh, name, settings).next().is_some();
    let directory = &settings.declaration_dir;
    let others = other_environments(directory, loaded.environment());
    Ok(others.iter().find_map(|environment| {
        let other = mesh::load_as(directory, environment.as_ref(), SourceNeed::Optional).ok()?;
        // A key in the operator's own file would stay, but the new one would be accepted beside it.
        let (node, _) = namesakes(&other.mesh, &key.name, settings)
            .find(|(_, identity)| replaces || identity.rejects(key, is_in_use))?;
        Some(Collision::Environment(match environment {
            Some(name) => format!("{node} of environment {name}"),
            None => format!("{node} of the base declaration"),
        }))
    }))
}

/// Replaces the machine's key of this type. The new line precedes all other keys, because a host's first entry decides
/// the preferred key type, and its entries of other types, possibly under other names, may be obsolete.
pub(crate) fn trust(path: &Utf8Path, key: &HostKey) -> io::Result<()> {
    let old = read(path)?;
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
    let (staged, mut file) = StagedFile::create(new.as_ref(), 0o666)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    staged.rename(path.as_ref())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A reinstalled machine may have had host keys of several types.
    #[test]
    fn a_new_key_replaces_the_same_type_and_comes_first() {
        let dir = tempfile::tempdir().unwrap();
        let path = camino::Utf8PathBuf::from_path_buf(dir.path().join("known_hosts")).unwrap();
        let key = |key: &str| HostKey {
            name: "[atlas]:2222".into(),
            kind: "ssh-ed25519".into(),
            fingerprint: String::new(),
            key: key.into(),
        };
        trust(&path, &key("AAAA")).unwrap();
        fs::write(
            &path,
            "# ours\natlas ssh-ed25519 BBBB\n[atlas]:2222 ssh-rsa CCCC\n[atlas]:2222 ssh-ed25519 AAAA\n",
        )
        .unwrap();
        trust(&path, &key("DDDD")).unwrap();
        insta::assert_snapshot!(fs::read_to_string(&path).unwrap(), @r"
        # ours
        [atlas]:2222 ssh-ed25519 DDDD
        atlas ssh-ed25519 BBBB
        [atlas]:2222 ssh-rsa CCCC
        ");
    }
}
