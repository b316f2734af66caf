//! A configuration held in memory, so that Kubernetes resources pass through the same loader as delivered files and
//! no key is written to disk.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;

use zeroize::Zeroizing;

use super::config::ConfigError;
use super::restart::{Restart, restarts};
use crate::signals::site::Site;
use crate::types::{PeerTrust, SignalMode};

pub(super) const SITE_FILE: &str = "site.toml";

/// The contents of a file, or the reason why there are none.
pub(super) struct GeneratedFile {
    /// Names the file in errors, such as "tls.crt of Secret grid-system/grid-prod-site".
    pub(super) origin: String,
    pub(super) contents: Result<Zeroizing<Vec<u8>>, String>,
}

impl GeneratedFile {
    pub(super) fn bytes(&self) -> Result<&[u8], String> {
        match &self.contents {
            Ok(bytes) => Ok(bytes),
            Err(cause) => Err(format!("failed to read {}: {cause}", self.origin)),
        }
    }
}

#[derive(Default)]
pub(super) struct GeneratedConfig {
    pub(super) files: BTreeMap<PathBuf, GeneratedFile>,
    /// The declared modes, which apply even if the files cannot be loaded.
    pub(super) declared: Option<(SignalMode, PeerTrust)>,
    /// Problems that affect only a part of the configuration.
    pub(super) warnings: Vec<String>,
    /// The warning that keeps the site from being ready.
    pub(super) unready: Option<String>,
    /// When the source was read. `None` if it failed, or if a part is left over from an earlier read.
    pub(super) read_at: Option<Instant>,
    /// A restart that the source needs before it can be read again.
    pub(super) restart: Option<Restart>,
}

impl std::fmt::Debug for GeneratedConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.files.keys()).finish()
    }
}

impl GeneratedConfig {
    /// Adds a warning that keeps the site from being ready.
    pub(super) fn add_blocker(&mut self, warning: String) {
        self.warnings.push(warning.clone());
        self.unready = Some(warning);
    }

    /// Adds a file that contains no secret.
    pub(super) fn add_text(
        &mut self,
        name: &str,
        origin: &str,
        text: Result<String, impl ToString>,
    ) {
        let contents = text.map(|text| Zeroizing::new(text.into_bytes()));
        let file = GeneratedFile {
            origin: origin.to_owned(),
            contents: contents.map_err(|error| error.to_string()),
        };
        self.files.insert(name.into(), file);
    }

    pub(super) fn read(&self, path: &Path) -> Result<Zeroizing<Vec<u8>>, ConfigError> {
        let contents = self.files.get(path).map(|file| file.contents.clone());
        let contents = contents.unwrap_or_else(|| Err("not declared".to_owned()));
        contents.map_err(|cause| ConfigError::Io {
            path: path.to_owned(),
            source: io::Error::new(io::ErrorKind::NotFound, cause),
        })
    }

    /// Replaces the file name in `error` with the file's origin.
    pub(super) fn with_origin(&self, mut error: ConfigError) -> ConfigError {
        if let ConfigError::Io { path, .. }
        | ConfigError::File { path, .. }
        | ConfigError::Identity { path, .. } = &mut error
            && let Some(file) = self.files.get(path)
        {
            *path = PathBuf::from(&file.origin);
        }
        error
    }

    /// The restart that the source or the declared modes require, if any.
    pub(super) fn required_restart(&self, running: &Site) -> Option<Restart> {
        if self.restart.is_some() {
            return self.restart.clone();
        }
        let (mode, trust) = self.declared?;
        let declared = Site {
            mode,
            trust,
            ..running.clone()
        };
        restarts(running, None, &declared, None).into_iter().next()
    }
}
