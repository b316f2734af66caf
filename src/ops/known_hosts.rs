//! Edits the mesh's `known_hosts`.

use std::fs;
use std::io::{self, Write as _};

use camino::Utf8Path;

use crate::delivery::HostKey;
use crate::types::atomic_file::StagedFile;

/// Replaces the machine's key of this type. The new line precedes all other keys, because a host's first entry decides
/// the preferred key type, and its entries of other types, possibly under other names, may be obsolete.
pub(crate) fn trust(path: &Utf8Path, key: &HostKey) -> io::Result<()> {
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
