//! Renders the SWIM files, which are the same for all sites.

use super::World;
use super::rules::swim_keys::KeyUsage;
use crate::gossip::SwimFile;
use crate::gossip::config::{KEY_FILES, SETTINGS_FILE};
use crate::types::Secret;

/// The names and contents of the files. Empty until a push mints the key.
pub(crate) fn files(world: &World<'_>) -> Result<Vec<(&'static str, Secret)>, toml::ser::Error> {
    let (Some(signals), Some(keys)) = (&world.mesh.signals, KeyUsage::of(world).keyring()) else {
        return Ok(Vec::new());
    };
    let entries = KEY_FILES.into_iter().zip(keys.entries());
    let mut files: Vec<_> = entries
        .filter_map(|(name, text)| Some((name, text?)))
        .collect();
    let settings = SwimFile {
        seeds: signals.seeds.clone(),
        settings: signals.swim,
        ..SwimFile::default()
    };
    if settings != SwimFile::default() {
        files.push((SETTINGS_FILE, Secret::new(toml::to_string(&settings)?)));
    }
    Ok(files)
}
