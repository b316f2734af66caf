//! The files that a source never delivers if it contains the declaration.
//!
//! Stores, exports and keys are recognized by content, because their paths depend on the operator and the environment.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use camino::Utf8Path;
use walkdir::DirEntry;
use zeroize::Zeroizing;

use crate::mesh::model::{CourierKind, Node, SecretSource};

/// Relative to the declaration's directory.
const OWN_PATHS: [&str; 5] = [
    ".grid",
    "known_hosts",
    "mesh.d",
    "mesh.toml",
    "schemas/mesh.schema.json",
];
/// The first bytes of an export, of an age file in both encodings, of an SSH key and of an Ansible vault.
const HEADERS: [&[u8]; 5] = [
    b"$ANSIBLE_VAULT;",
    b"grid-store-export ",
    b"age-encryption.org/",
    b"-----BEGIN AGE ENCRYPTED FILE-----",
    b"-----BEGIN OPENSSH PRIVATE KEY-----",
];
const IDENTITY_PREFIX: &[u8] = b"AGE-SECRET-KEY-";
/// The start of the `.gitignore` with which a store's directory is created.
const STORE_HEADER: &[u8] = b"# A store is backed up";
/// The entries that identify a copy of a store, the backup of a mesh, and the root of a local machine in any environment.
const DIRECTORY_SIGNATURES: [&[&str]; 3] = [
    &["db/conf", "lock", "witness"],
    &["store.grid", "index.json"],
    &["current/manifest.json", "lock", "releases"],
];
/// The variables in which an Ansible inventory, such as the one given to `grid init`, has passwords.
const INVENTORY_PASSWORDS: [&str; 6] = [
    "ansible_become_pass",
    "ansible_password",
    "ansible_ssh_pass",
    "ansible_su_pass",
    "ansible_sudo_pass",
    "ansible_private_key_passphrase",
];
const INVENTORY_EXTENSIONS: [&str; 4] = ["ini", "json", "yaml", "yml"];
const MAX_INVENTORY_BYTES: u32 = 1 << 20;
/// A key may follow its certificates.
const MAX_PEM_BYTES: u32 = 64 * 1024;
const HEAD_BYTES: u32 = 4096;
const MAX_TOML_BYTES: u64 = 16 * 1024 * 1024;

/// The declaration's directory and the private paths that the declaration names.
pub(crate) struct PrivateFiles {
    directory: PathBuf,
    paths: BTreeSet<PathBuf>,
}

impl PrivateFiles {
    /// `directory` is canonical.
    pub fn new<'a>(
        directory: &Utf8Path,
        secrets: impl Iterator<Item = &'a SecretSource>,
        nodes: impl Iterator<Item = &'a Node>,
    ) -> Self {
        let mut declared = BTreeSet::from(OWN_PATHS);
        for secret in secrets {
            match secret {
                SecretSource::AgeFile(path) => _ = declared.insert(path.as_str()),
                SecretSource::Command(command) => {
                    let words = command.words().iter().map(String::as_str);
                    declared.extend(
                        words.filter(|word| is_pem_key(directory.join(word).as_std_path())),
                    );
                }
                _ => {}
            }
        }
        for node in nodes {
            declared.extend(node.identity.as_deref().map(Utf8Path::as_str));
            if matches!(node.courier, CourierKind::Local | CourierKind::Manifests) {
                declared.insert(node.root.as_str());
            }
        }
        let directory = directory.as_std_path();
        let mut paths: BTreeSet<PathBuf> =
            declared.iter().map(|path| directory.join(path)).collect();
        let identities = declared_identities(directory).into_iter();
        paths.extend(identities.map(|path| directory.join(path)));
        let resolved = paths.iter().filter_map(|path| path.canonicalize().ok());
        paths.extend(resolved.collect::<Vec<_>>());
        let directory = directory.to_owned();
        Self { directory, paths }
    }

    pub(super) fn is_below(&self, root: &Path) -> bool {
        self.directory.starts_with(root)
    }

    /// `path` is the entry's path below the canonical source directory.
    pub(super) fn contains(&self, path: &Path, entry: &DirEntry) -> bool {
        let is_environment = path.extension().is_some_and(|end| end == "toml")
            && path.parent() == Some(&self.directory.join("env"));
        is_environment
            || self.paths.contains(path)
            || (entry.file_type().is_dir() && is_private_directory(path))
            || (entry.file_type().is_file() && has_private_content(path))
    }
}

/// The SSH identities of every environment, since an RSA key in PEM format looks like any TLS key.
fn declared_identities(directory: &Path) -> Vec<String> {
    let overlays = ["env", "mesh.d"].map(|name| directory.join(name).read_dir());
    let overlays = overlays.into_iter().flatten().flatten().flatten();
    let files = overlays.map(|entry| entry.path());
    let mut identities = Vec::new();
    for path in files.chain([directory.join("mesh.toml")]) {
        let is_small = |file: std::fs::Metadata| file.is_file() && file.len() <= MAX_TOML_BYTES;
        let text = path
            .metadata()
            .is_ok_and(is_small)
            .then(|| std::fs::read_to_string(&path));
        let Some(Ok(table)) = text
            .and_then(Result::ok)
            .map(|text| text.parse::<toml::Table>())
        else {
            continue;
        };
        let nodes = table.get("nodes").and_then(toml::Value::as_table);
        let machines = nodes.into_iter().flat_map(|nodes| nodes.values());
        let declared = machines.chain(table.get("defaults"));
        identities.extend(
            declared.filter_map(|machine| Some(machine.get("identity")?.as_str()?.to_owned())),
        );
    }
    identities
}

fn is_private_directory(path: &Path) -> bool {
    let has_all = |names: &&[&str]| names.iter().all(|name| path.join(name).exists());
    let marker = path.join(".gitignore");
    DIRECTORY_SIGNATURES.iter().any(has_all)
        || (marker.is_file() && head(&marker, HEAD_BYTES).starts_with(STORE_HEADER))
}

fn is_pem_key(path: &Path) -> bool {
    path.is_file()
        && memchr::memmem::find(&head(path, MAX_PEM_BYTES), b"PRIVATE KEY-----").is_some()
}

fn has_private_content(path: &Path) -> bool {
    let head = head(path, HEAD_BYTES);
    let mut lines = head.split(|byte| *byte == b'\n');
    HEADERS.iter().any(|header| head.starts_with(header))
        || lines.any(|line| line.trim_ascii().starts_with(IDENTITY_PREFIX))
        || (!head.contains(&0) && is_inventory_with_password(path))
}

fn is_inventory_with_password(path: &Path) -> bool {
    let is_candidate = |end: &std::ffi::OsStr| {
        INVENTORY_EXTENSIONS
            .iter()
            .any(|extension| end == *extension)
    };
    if !path.extension().is_none_or(is_candidate) {
        return false;
    }
    let text = head(path, MAX_INVENTORY_BYTES);
    let rests = memchr::memmem::find_iter(&text, "ansible_").filter_map(|at| text.get(at..));
    let mut rests = rests.flat_map(|rest| {
        let names = INVENTORY_PASSWORDS.iter();
        names.filter_map(move |name| rest.strip_prefix(name.as_bytes()))
    });
    rests.any(|rest| {
        let rest = rest.strip_prefix(b"word").unwrap_or(rest);
        let rest = rest.strip_prefix(b"\"").unwrap_or(rest);
        matches!(rest.trim_ascii_start().first(), Some(b'=' | b':'))
    })
}

/// Empty for an unreadable file, which is reported when it is hashed.
fn head(path: &Path, limit: u32) -> Zeroizing<Vec<u8>> {
    // A buffer that grew would leave copies in memory.
    let size = path
        .metadata()
        .map_or(0, |file| file.len().min(limit.into()));
    let mut head = Zeroizing::new(Vec::with_capacity(usize::try_from(size).unwrap_or(0)));
    let _ = File::open(path).and_then(|file| file.take(size).read_to_end(&mut head));
    head
}
