//! `[backup]`: the bucket to which the machines upload their data.

use serde::{Deserialize, Serialize};

use crate::types::{EnvironmentName, MeshName};

/// The generated service that backs a machine up. Its job has the machine's name.
pub(crate) const BACKUP_SERVICE: &str = "grid-backup";
/// The generated secret from which the proofs in archives derive.
pub(crate) const BACKUP_SECRET: &str = "grid-backup";
/// The name of the template.
pub(crate) const KEY: &str = "backup.key";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Backup {
    /// `s3://BUCKET/PATH`, without a trailing slash.
    pub to: String,
    /// An inline template for `ID:SECRET`.
    pub key: String,
    /// A calendar event, as in systemd.time(7).
    pub schedule: String,
    /// Without a trailing slash.
    pub endpoint: Option<String>,
    pub region: Option<String>,
    pub environment: Option<EnvironmentName>,
}

impl Backup {
    /// A valid key needs no escaping in curl's options. The error does not quote it.
    pub(crate) fn check_key(text: &str) -> Result<(), &'static str> {
        let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"\"\\".contains(&byte);
        let parts = text.split_once(':');
        let has_parts = parts.is_some_and(|(id, secret)| !id.is_empty() && !secret.is_empty());
        if has_parts && text.len() <= 1024 && text.bytes().all(is_plain) {
            Ok(())
        } else {
            Err("invalid key: expected ID:SECRET of at most 1024 bytes, without spaces or quotes")
        }
    }
}

/// The directory below `to` that has the uploads of a mesh. No environment can have the name of the base declaration.
pub(crate) fn directory(mesh: &MeshName, environment: Option<&EnvironmentName>) -> String {
    let environment = environment.map_or("_base", EnvironmentName::as_str);
    format!("{mesh}/{environment}")
}
