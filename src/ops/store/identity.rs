//! Loads the operator's identity, asking for its passphrase at most once per command.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use zeroize::Zeroizing;

use crate::delivery::AskPassphrase;
use crate::store::{Identity, IdentityError};
use crate::types::Secret;

const PASSPHRASE_FILE: &str = "GRID_IDENTITY_PASSPHRASE_FILE";
const MAX_PASSPHRASE_BYTES: u16 = 4096;
const PROMPT_TIMEOUT: Duration = Duration::from_secs(120);

/// The source of the operator's identity. Clones share one cache.
#[derive(Clone)]
pub(crate) struct IdentityLoader {
    /// A path or the key text. `None` selects the default file.
    given: Option<Arc<Zeroizing<String>>>,
    terminal: Option<Arc<dyn AskPassphrase>>,
    cache: Arc<Mutex<Option<Result<Identity, IdentityError>>>>,
}

impl std::fmt::Debug for IdentityLoader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("IdentityLoader([redacted])")
    }
}

impl IdentityLoader {
    pub fn new(given: Option<String>, terminal: Option<Arc<dyn AskPassphrase>>) -> Self {
        Self {
            given: given.map(Zeroizing::new).map(Arc::new),
            terminal,
            cache: Arc::default(),
        }
    }

    pub fn find(&self) -> Result<Identity, IdentityError> {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let result = cache.take().unwrap_or_else(|| {
            Identity::find(
                self.given.as_ref().map(|text| text.as_str()),
                std::env::var_os("XDG_CONFIG_HOME").as_deref(),
                std::env::var_os("HOME").as_deref(),
                &|name, attempt| self.passphrase(name, attempt),
            )
        });
        *cache = match &result {
            Ok(identity) => Some(Ok(identity.clone())),
            // A failed decryption is cached too, or every secret file would prompt again.
            Err(IdentityError::Io {
                doing,
                path,
                source,
            }) => Some(Err(IdentityError::Io {
                doing,
                path: path.clone(),
                source: io::Error::new(source.kind(), source.to_string()),
            })),
            Err(_) => None,
        };
        result
    }

    fn passphrase(&self, name: &Path, attempt: u32) -> io::Result<Option<Secret>> {
        let file = std::env::var_os(PASSPHRASE_FILE).filter(|path| !path.is_empty());
        match (file, &self.terminal) {
            (Some(_), _) if attempt > 1 => Ok(None),
            // The value stays out of the error because it could be the passphrase itself.
            (Some(file), _) => first_line(file.as_ref()).map(Some).map_err(|error| {
                io::Error::other(format!(
                    "failed to read the file named by ${PASSPHRASE_FILE}: {error}"
                ))
            }),
            (None, Some(terminal)) => {
                Ok(terminal.ask(name, attempt, Instant::now() + PROMPT_TIMEOUT))
            }
            (None, None) => Err(io::Error::other(format!(
                "a passphrase is required, but there is no terminal and ${PASSPHRASE_FILE} is not set"
            ))),
        }
    }
}

fn first_line(path: &Path) -> io::Result<Secret> {
    let mut text = Zeroizing::new(String::with_capacity(MAX_PASSPHRASE_BYTES.into()));
    File::open(path)?
        .take(MAX_PASSPHRASE_BYTES.into())
        .read_to_string(&mut text)?;
    Ok(Secret::new(
        text.lines().next().unwrap_or_default().to_owned(),
    ))
}
