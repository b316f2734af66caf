//! Loads the SWIM keys and settings.

use std::io::ErrorKind;
use std::path::Path;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use zeroize::Zeroizing;

use crate::gossip::config::{KEY_FILES, SETTINGS_FILE};
use crate::gossip::{Keyring, SwimConfig, SwimFile};
use crate::signals::site::SiteError;
use crate::site::config::ConfigError;

pub fn is_swim_file(path: &Path) -> bool {
    path.ends_with(SETTINGS_FILE) || KEY_FILES.iter().any(|name| path.ends_with(name))
}

/// Returns `None` if `directory` has no key.
pub fn load(
    directory: &Path,
    mut read: impl FnMut(&Path) -> Result<Zeroizing<Vec<u8>>, ConfigError>,
) -> Result<Option<SwimConfig>, ConfigError> {
    let invalid = |name: &str, why: String| ConfigError::File {
        path: directory.join(name),
        source: SiteError::Syntax(why),
    };
    let mut optional = |name: &str| match read(&directory.join(name)) {
        Err(ConfigError::Io { source, .. }) if source.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    };
    let file = SwimFile::read(&optional(SETTINGS_FILE)?.unwrap_or_default())
        .map_err(|why| invalid(SETTINGS_FILE, why))?;
    let [key, next, previous] = KEY_FILES.map(|name| {
        let decoded =
            optional(name)?.map(|text| STANDARD.decode(text.trim_ascii()).map(Zeroizing::new));
        decoded
            .transpose()
            .map_err(|_| invalid(name, "invalid SWIM key: expected base64".to_owned()))
    });
    let Some(key) = key? else {
        return Ok(None);
    };
    let keys = Keyring::from_entries(
        &key,
        &next?.unwrap_or_default(),
        &previous?.unwrap_or_default(),
    )
    .map_err(|error| invalid("swim*.key", error.to_string()))?;
    Ok(Some(SwimConfig { file, keys }))
}
