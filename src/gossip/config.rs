//! The SWIM files in a site's configuration directory. They are separate from `site.toml`, in which a 0.1.0 daemon
//! rejects unknown keys.

use serde::{Deserialize, Serialize};

use super::Keyring;
use crate::types::{Seed, SwimSettings};

pub(crate) const SETTINGS_FILE: &str = "swim.toml";
/// The files that hold the [`Keyring::entries`]. SWIM runs if the first one exists.
pub(crate) const KEY_FILES: [&str; 3] = ["swim.key", "swim-next.key", "swim-previous.key"];
/// The names of the [`Keyring::entries`] in a Kubernetes Secret.
pub(crate) const SECRET_ENTRIES: [&str; 3] = ["key", "next", "previous"];

const FORMAT: u32 = 1;
const MAX_SEEDS: usize = 1024;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SwimConfig {
    pub file: SwimFile,
    pub keys: Keyring,
}

/// The contents of `swim.toml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct SwimFile {
    pub format: u32,
    /// Addresses to join through, in addition to those of the declared peers.
    pub seeds: Vec<Seed>,
    /// The address at which peers reach this site. Default: its entry in the peer list.
    pub advertise: Option<Seed>,
    pub settings: SwimSettings,
}

impl Default for SwimFile {
    fn default() -> Self {
        Self {
            format: FORMAT,
            seeds: Vec::new(),
            advertise: None,
            settings: SwimSettings::default(),
        }
    }
}

impl SwimFile {
    pub(crate) fn read(bytes: &[u8]) -> Result<Self, String> {
        let file: Self = toml::from_slice(bytes).map_err(|error| error.message().to_owned())?;
        if file.format != FORMAT {
            return Err(format!(
                "unsupported format {} (this grid supports {FORMAT})",
                file.format
            ));
        }
        if file.seeds.len() > MAX_SEEDS {
            return Err(format!(
                "too many seeds: {} (maximum {MAX_SEEDS})",
                file.seeds.len()
            ));
        }
        file.settings.check().map_err(|error| error.to_string())?;
        Ok(file)
    }
}
