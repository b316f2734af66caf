//! The operator's identity: the age key that decrypts the store and secret files.
//!
//! The identity gives access to every secret of the mesh. Its file is created with mode 0600 in a 0700 directory and is
//! never overwritten. The key is never printed, whether it comes from a file or `$GRID_IDENTITY`.

mod protected;

use std::ffi::OsStr;
use std::fs::{self, DirBuilder};
use std::io::{self, Read as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use age::secrecy::ExposeSecret as _;
use age::x25519;
use jiff::Timestamp;
use zeroize::Zeroizing;

use self::protected::PassphraseSource;
use super::files::{FILE_MODE, set_mode, write_new};
use crate::types::Secret;
use crate::types::crypto::generate_age_key;

/// Text that marks a value as key material rather than a path.
const KEY_MARKERS: [&str; 4] = [
    "AGE-SECRET-KEY-1",
    "AGE-SECRET-KEY-PQ-1",
    "AGE-PLUGIN-",
    "-----BEGIN ",
];
/// The length of an age secret key without its prefix.
const BARE_KEY_LENGTH: usize = 58;
/// Identities that age can use and grid cannot.
const UNSUPPORTED_KEYS: [&str; 2] = ["AGE-PLUGIN-", "AGE-SECRET-KEY-PQ-1"];
const MAX_IDENTITY_BYTES: u64 = 64 * 1024;
const MAX_SECRET_BYTES: u64 = 1024 * 1024;
/// Leaves room for ASCII armor, which adds a third to the secret's size.
const MAX_AGE_FILE_BYTES: usize = 2 * 1024 * 1024;

/// A failure to load an identity or to decrypt with it.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The identity file does not exist.
    #[error("identity file not found: {}", path.display())]
    Missing {
        /// The expected path.
        path: PathBuf,
    },
    /// The file is accessible to its group or to other users.
    #[error(
        "permissions {mode:04o} for identity file {} are too open",
        path.display()
    )]
    TooOpen {
        /// The identity file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// Neither `$XDG_CONFIG_HOME` nor `$HOME` is an absolute path.
    #[error("failed to locate the identity file: no home directory is set")]
    NoHome,
    /// The identity file already exists.
    #[error("identity file already exists: {}", path.display())]
    Exists {
        /// The identity file.
        path: PathBuf,
    },
    /// Not an age identity.
    #[error("{from} is not a valid age identity (expected a line AGE-SECRET-KEY-1…)")]
    NotAnIdentity {
        /// The file, or `$GRID_IDENTITY`.
        from: String,
    },
    /// The age file is encrypted for other recipients.
    #[error("not encrypted for your identity {identity}")]
    NotForUs {
        /// The operator's public key.
        identity: String,
    },
    /// The age file is encrypted with a passphrase.
    #[error("passphrase-encrypted secret files are not supported")]
    Passphrase,
    /// Not an age file, or a damaged one.
    #[error("invalid or truncated age file: {why}")]
    NotAnAgeFile {
        /// The cause.
        why: String,
    },
    /// The secret exceeds 1 MiB.
    #[error("the secret exceeds the limit of 1 MiB")]
    TooLarge,
    /// The secret is not text.
    #[error("the secret is not valid UTF-8")]
    NotText,
    /// A file operation failed.
    #[error("{doing} {}: {source}", path.display())]
    Io {
        /// The start of the message, such as "failed to read".
        doing: &'static str,
        /// The affected path.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

/// One or more age x25519 keys. The first identifies the operator.
#[derive(Clone)]
pub struct Identity {
    first: x25519::Identity,
    more: Vec<x25519::Identity>,
}

impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Identity({})", self.public())
    }
}

impl Identity {
    /// Generates a random identity.
    pub fn generate() -> Self {
        Self {
            first: generate_age_key(),
            more: Vec::new(),
        }
    }

    /// Parses an identity file: one key per line, with `#` comments. Plugin and post-quantum keys are skipped. `from`
    /// names the source in errors.
    pub fn parse(text: &str, from: &str) -> Result<Self, IdentityError> {
        let invalid = || IdentityError::NotAnIdentity {
            from: from.to_owned(),
        };
        let mut keys = text
            .trim_start_matches('\u{feff}')
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty() && !line.starts_with('#'))
            .filter(|line| !UNSUPPORTED_KEYS.iter().any(|key| line.starts_with(key)))
            .map(|line| line.parse::<x25519::Identity>().map_err(|_| invalid()));
        let first = keys.next().ok_or_else(invalid)??;
        let more = keys.collect::<Result<_, _>>()?;
        Ok(Self { first, more })
    }

    /// Reads an identity file.
    ///
    /// # Errors
    /// Fails if the file is missing or invalid. Like ssh, rejects a file that the user owns and others can access.
    pub fn read(path: &Path) -> Result<Self, IdentityError> {
        Self::read_with(path, &|_, _| Ok(None))
    }

    fn read_with(path: &Path, passphrases: PassphraseSource<'_>) -> Result<Self, IdentityError> {
        let io = |source: io::Error| match source.kind() {
            io::ErrorKind::NotFound => IdentityError::Missing {
                path: path.to_owned(),
            },
            _ => IdentityError::Io {
                doing: "failed to read",
                path: path.to_owned(),
                source,
            },
        };
        let mut bytes = Zeroizing::new(Vec::with_capacity(1024));
        let file = fs::File::open(path).map_err(io)?;
        let metadata = file.metadata().map_err(io)?;
        let mode = metadata.mode() & 0o7777;
        let is_ours = metadata.uid() == rustix::process::getuid().as_raw();
        file.take(MAX_IDENTITY_BYTES)
            .read_to_end(&mut bytes)
            .map_err(io)?;
        // `age -p -o` creates world-readable files; the passphrase protects those.
        let is_plain = protected::encrypted(&bytes).is_none();
        // A file owned by another user, such as a mounted secret, has permissions that this user cannot fix.
        if metadata.is_file() && is_ours && is_plain && mode & 0o077 != 0 {
            return Err(IdentityError::TooOpen {
                path: path.to_owned(),
                mode,
            });
        }
        Self::decode(&bytes, path, passphrases)
    }

    /// Parses a plain or passphrase-protected identity. `name` appears in errors and prompts.
    fn decode(
        bytes: &[u8],
        name: &Path,
        passphrases: PassphraseSource<'_>,
    ) -> Result<Self, IdentityError> {
        let failed = |doing, source| IdentityError::Io {
            doing,
            path: name.to_owned(),
            source,
        };
        let decrypted = protected::encrypted(bytes)
            .map(|file| protected::decrypt(file, name, passphrases))
            .transpose()
            .map_err(|source| failed("failed to decrypt the identity", source))?;
        let plain = decrypted.as_ref().map_or(bytes, |plain| plain.as_slice());
        let text = io::read_to_string(plain).map_err(|source| failed("failed to read", source))?;
        Self::parse(&Zeroizing::new(text), &name.display().to_string())
    }

    /// Loads the identity from `$GRID_IDENTITY` (a path or the key itself), or else from the default file.
    /// Decrypts one that a passphrase protects.
    pub(crate) fn find(
        grid_identity: Option<&str>,
        xdg_config_home: Option<&OsStr>,
        home: Option<&OsStr>,
        passphrases: PassphraseSource<'_>,
    ) -> Result<Self, IdentityError> {
        match grid_identity {
            Some(text) if !text.is_empty() => match Self::file_named(text) {
                Some(path) => Self::read_with(path, passphrases),
                None => Self::decode(text.as_bytes(), Path::new("$GRID_IDENTITY"), passphrases),
            },
            _ => Self::read_with(&default_path(xdg_config_home, home)?, passphrases),
        }
    }

    /// The path in `$GRID_IDENTITY`, or `None` if the value is empty or is the key itself.
    pub fn file_named(grid_identity: &str) -> Option<&Path> {
        let is_key = resembles_key(grid_identity) && !Path::new(grid_identity).exists();
        (!is_key && !grid_identity.is_empty()).then(|| Path::new(grid_identity))
    }

    /// The public key, `age1…`.
    pub fn public(&self) -> String {
        self.first.to_public().to_string()
    }

    /// Writes the identity to a new file with mode 0600, creating parent directories with mode 0700.
    pub fn write_new(&self, path: &Path, now: Timestamp) -> Result<(), IdentityError> {
        let io = |source: io::Error| match source.kind() {
            io::ErrorKind::AlreadyExists => IdentityError::Exists {
                path: path.to_owned(),
            },
            _ => IdentityError::Io {
                doing: "failed to write",
                path: path.to_owned(),
                source,
            },
        };
        if let Some(directory) = path.parent() {
            let made = DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(directory);
            made.map_err(io)?;
        }
        let key = self.first.to_string();
        let text = Zeroizing::new(format!(
            "# created: {now:.0}\n# public key: {}\n{}\n",
            self.public(),
            key.expose_secret()
        ));
        write_new(path, text.as_bytes(), FILE_MODE).map_err(io)?;
        set_mode(path, FILE_MODE).map_err(io)
    }

    /// Decrypts an age file of at most `max` plaintext bytes. Also returns the public key that matched, which may not
    /// be the first if the operator keeps an old key after a new one.
    pub(super) fn decrypt(
        &self,
        ciphertext: &[u8],
        max: u64,
    ) -> Result<(Zeroizing<Vec<u8>>, String), IdentityError> {
        for key in std::iter::once(&self.first).chain(&self.more) {
            if let Some(plain) = decrypt_with(key, ciphertext, max)? {
                return Ok((plain, key.to_public().to_string()));
            }
        }
        Err(IdentityError::NotForUs {
            identity: self.public(),
        })
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &dyn age::Identity> {
        std::iter::once(&self.first)
            .chain(&self.more)
            .map(|key| key as &dyn age::Identity)
    }
}

/// Whether `value` looks like any kind of key, even base64-encoded. Errors print paths, so a key must never be treated
/// as a path.
fn resembles_key(value: &str) -> bool {
    let value = value.trim();
    let is_encoded = value.len() >= BARE_KEY_LENGTH
        && !value.starts_with('/')
        && value
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "+/=".contains(c));
    is_encoded || value.contains('\n') || KEY_MARKERS.iter().any(|marker| value.contains(marker))
}

/// Returns `None` if `key` is not a recipient.
fn decrypt_with(
    key: &x25519::Identity,
    ciphertext: &[u8],
    max: u64,
) -> Result<Option<Zeroizing<Vec<u8>>>, IdentityError> {
    let invalid = |e: &dyn std::fmt::Display| IdentityError::NotAnAgeFile { why: e.to_string() };
    let decryptor = age::Decryptor::new_buffered(age::armor::ArmoredReader::new(ciphertext))
        .map_err(|e| invalid(&e))?;
    if decryptor.is_scrypt() {
        return Err(IdentityError::Passphrase);
    }
    let reader = match decryptor.decrypt(std::iter::once(key as &dyn age::Identity)) {
        Ok(reader) => reader,
        Err(age::DecryptError::NoMatchingKeys) => return Ok(None),
        Err(other) => return Err(invalid(&other)),
    };
    // Allocate once: growing the buffer would leave copies of the secret in memory.
    let size = usize::try_from(max).unwrap_or(0).min(ciphertext.len());
    let mut plain = Zeroizing::new(Vec::with_capacity(size.saturating_add(1)));
    reader
        .take(max.saturating_add(1))
        .read_to_end(&mut plain)
        .map_err(|e| invalid(&e))?;
    if u64::try_from(plain.len()).is_ok_and(|len| len > max) {
        return Err(IdentityError::TooLarge);
    }
    Ok(Some(plain))
}

/// The default identity file: `$XDG_CONFIG_HOME/grid/identity.txt`, or `~/.config/grid/identity.txt`.
pub fn default_path(
    xdg_config_home: Option<&OsStr>,
    home: Option<&OsStr>,
) -> Result<PathBuf, IdentityError> {
    // The XDG Base Directory Specification requires ignoring relative paths.
    let xdg = xdg_config_home
        .map(Path::new)
        .filter(|path| path.is_absolute());
    let home = home.map(Path::new).filter(|path| path.is_absolute());
    xdg.map(Path::to_owned)
        .or_else(|| home.map(|home| home.join(".config")))
        .map(|config| config.join("grid/identity.txt"))
        .ok_or(IdentityError::NoHome)
}

/// Decrypts a binary or armored age file, without trimming the text.
pub fn open_age_file(bytes: &[u8], identity: &Identity) -> Result<Secret, IdentityError> {
    if bytes.len() > MAX_AGE_FILE_BYTES {
        return Err(IdentityError::TooLarge);
    }
    let (mut plain, _) = identity.decrypt(bytes, MAX_SECRET_BYTES)?;
    String::from_utf8(std::mem::take(&mut *plain))
        .map(Secret::new)
        .map_err(|e| {
            drop(Zeroizing::new(e.into_bytes()));
            IdentityError::NotText
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::crypto::AgeRecipient;
    use std::os::unix::fs::PermissionsExt as _;

    fn ciphertext(identity: &Identity, plain: &[u8]) -> Vec<u8> {
        let to: AgeRecipient = identity.public().parse().unwrap();
        age::encrypt(&to, plain).unwrap()
    }

    fn find(
        grid_identity: Option<&str>,
        xdg_config_home: Option<&OsStr>,
        home: Option<&OsStr>,
    ) -> Result<Identity, IdentityError> {
        Identity::find(grid_identity, xdg_config_home, home, &|_, _| Ok(None))
    }

    #[test]
    fn identity_file_is_created_once_with_mode_0600() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a/grid/identity.txt");
        let identity = Identity::generate();
        identity.write_new(&path, Timestamp::UNIX_EPOCH).unwrap();
        assert_eq!(
            fs::metadata(&path).unwrap().permissions().mode() & 0o777,
            0o600
        );
        assert_eq!(Identity::read(&path).unwrap().public(), identity.public());
        let again = Identity::generate().write_new(&path, Timestamp::UNIX_EPOCH);
        assert!(matches!(again, Err(IdentityError::Exists { .. })));
        assert_eq!(Identity::read(&path).unwrap().public(), identity.public());
        assert!(!format!("{identity:?}").contains("SECRET"));
    }

    #[test]
    fn group_or_world_readable_identity_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("identity.txt");
        let identity = Identity::generate();
        identity.write_new(&path, Timestamp::UNIX_EPOCH).unwrap();
        for (mode, is_open) in [(0o600, false), (0o400, false), (0o640, true), (0o604, true)] {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
            let read = Identity::read(&path);
            let refused = matches!(&read, Err(IdentityError::TooOpen { .. }));
            assert_eq!(refused, is_open, "{mode:o}");
        }
        let text = Identity::read(&path).unwrap_err().to_string();
        let path = path.display().to_string();
        insta::assert_snapshot!(text.replace(&path, "FILE"), @"permissions 0604 for identity file FILE are too open");
    }

    #[test]
    fn identity_comes_from_variable_or_default_config_path() {
        let dir = tempfile::tempdir().unwrap();
        let (in_file, given) = (Identity::generate(), Identity::generate());
        let path = default_path(Some(dir.path().as_os_str()), None).unwrap();
        in_file.write_new(&path, Timestamp::UNIX_EPOCH).unwrap();
        let key = given.first.to_string();
        let found = find(Some(key.expose_secret()), None, None).unwrap();
        assert_eq!(found.public(), given.public());
        let found = find(path.to_str(), None, None).unwrap();
        assert_eq!(found.public(), in_file.public());
        let found = find(None, Some(dir.path().as_os_str()), None).unwrap();
        assert_eq!(found.public(), in_file.public());
        let missing = find(
            None,
            Some(OsStr::new("relative")),
            Some(dir.path().as_os_str()),
        );
        assert!(
            matches!(missing, Err(IdentityError::Missing { path }) if path.ends_with(".config/grid/identity.txt"))
        );
        assert!(matches!(find(None, None, None), Err(IdentityError::NoHome)));
        let invalid = find(Some("AGE-SECRET-KEY-1HUNTER2"), None, None).unwrap_err();
        insta::assert_snapshot!(invalid, @"$GRID_IDENTITY is not a valid age identity (expected a line AGE-SECRET-KEY-1…)");
    }

    #[test]
    fn age_file_decrypts_only_for_recipient_within_size_limit() {
        let (ours, theirs) = (Identity::generate(), Identity::generate());
        let file = ciphertext(&ours, b"hunter2\n");
        assert_eq!(open_age_file(&file, &ours).unwrap().expose(), "hunter2\n");
        let armored = age::encrypt_and_armor(&ours.first.to_public(), b"hunter2").unwrap();
        assert_eq!(
            open_age_file(armored.as_bytes(), &ours).unwrap().expose(),
            "hunter2"
        );
        let refused = |bytes: &[u8], identity| open_age_file(bytes, identity).unwrap_err();
        assert!(matches!(
            refused(&file, &theirs),
            IdentityError::NotForUs { .. }
        ));
        assert!(matches!(
            refused(b"hello", &ours),
            IdentityError::NotAnAgeFile { .. }
        ));
        assert!(matches!(
            refused(&file[..file.len() - 1], &ours),
            IdentityError::NotAnAgeFile { .. }
        ));
        assert!(matches!(
            refused(&ciphertext(&ours, &[0xff]), &ours),
            IdentityError::NotText
        ));
        let max = vec![b'a'; 1024 * 1024];
        assert_eq!(
            open_age_file(&ciphertext(&ours, &max), &ours)
                .unwrap()
                .expose()
                .len(),
            max.len()
        );
        let more = vec![b'a'; 1024 * 1024 + 1];
        assert!(matches!(
            refused(&ciphertext(&ours, &more), &ours),
            IdentityError::TooLarge
        ));
    }
}
