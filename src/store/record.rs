//! The names and JSON format of stored records, shared by all backends.
//!
//! A format may only gain optional fields. Any other change needs a new format number, and an unknown number is an
//! error. All conversion from runtime types happens here, except for manifests, which are stored in the format that
//! machines use.
//!
//! serde's errors quote the rejected value, which may be a secret, so only their position is reported.

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

pub(super) mod access;
pub(super) mod checkout;
pub(super) mod compression;
mod deployment;
mod identities;
mod machine;
mod maintenance;
pub(super) mod owner;
pub(super) mod secret;

use self::checkout::CheckoutRecord;
use super::StoreError;
use super::journal::{Head, JournalRecord};
use crate::kinds::DatabaseAccess;
use crate::provision::{Credential, Provision, ProvisionId, State};
use crate::state::manifest::Manifest;
use crate::types::{Digest, Era, FormatHeader, Generation, NodeName, Salt, Secret, StoreId};

pub(super) use deployment::{
    CatalogRecord, DataAndHealth, DataRecord, DeployedRecord, DeploymentRecord, DrainsRecord,
    ImagesRecord,
};
pub(super) use identities::{AuthoritiesRecord, IdentityRecord};
pub(super) use machine::MachineRecord;
pub(super) use maintenance::MaintenanceRecord;

/// The format that this grid reads and writes.
pub(super) const FORMAT: u32 = 1;

/// Preallocated because growing the buffer would leave copies of secrets in memory.
const BUFFER_BYTES: usize = 4096;

/// The names of records.
pub(super) mod name {
    use super::{Digest, NodeName, ProvisionId};

    /// The store id and recipients. Not encrypted.
    pub const META: &str = "meta";
    /// The counters that every commit updates.
    pub const HEAD: &str = "head";
    /// The store's mesh and environment. Optional.
    pub const OWNER: &str = "owner";
    /// The recipients that were added and removed. Optional.
    pub const ACCESS: &str = "access";
    /// All certificate authorities of the mesh.
    pub const AUTHORITIES: &str = "authorities";
    /// The commit that was pushed last. Optional.
    pub const CHECKOUT: &str = "checkout";
    /// The location of the list of kept versions. Optional.
    pub const CATALOG: &str = "catalog";
    /// The machines that may be out of their load balancers. Optional.
    pub const DRAINS: &str = "drains";
    /// The places of the services' data, and unfinished transfers. Optional.
    pub const DATA: &str = "data";
    pub const IMAGES: &str = "images";
    /// The services in maintenance. Optional.
    pub const MAINTENANCE: &str = "maintenance";
    /// The deployed mesh. Optional.
    pub const DEPLOYED: &str = "deployed";
    /// The contents that the last garbage collection kept. Optional, and not JSON.
    pub const CONTENT_INDEX: &str = "index";
    pub const DEPLOYMENTS: &str = "deployment/";
    pub const IDENTITIES: &str = "identity/";
    pub const PROVISIONS: &str = "provision/";
    pub const SECRETS: &str = "secret/";
    pub const STORED_SECRETS: &str = "stored/";
    pub const MACHINES: &str = "machine/";
    pub const MANIFESTS: &str = "manifest/";
    pub const CONTENTS: &str = "content/";
    pub const JOURNAL: &str = "journal/";

    pub fn provision(id: &ProvisionId) -> String {
        format!("{PROVISIONS}{id}")
    }
    pub fn identity(site: &NodeName) -> String {
        format!("{IDENTITIES}{site}")
    }
    pub fn machine(node: &NodeName) -> String {
        format!("{MACHINES}{node}")
    }
    /// The manifests of one machine.
    pub fn manifests(node: &NodeName) -> String {
        format!("{MANIFESTS}{node}/")
    }
    /// A manifest belongs to one machine. It has its own row so that acknowledging a send does not rewrite it.
    pub fn manifest(node: &NodeName, digest: &Digest) -> String {
        format!("{MANIFESTS}{node}/{digest}")
    }
    pub fn content(digest: &Digest) -> String {
        format!("{CONTENTS}{digest}")
    }
    /// Zero-padded so that names sort numerically.
    pub fn journal(number: u64) -> String {
        format!("{JOURNAL}{number:020}")
    }
}

/// A record with a format number.
pub(super) trait Versioned: Serialize + DeserializeOwned {
    fn format(&self) -> u32;
}

macro_rules! versioned {
    ($($record:ty),*) => {
        $(impl Versioned for $record {
            fn format(&self) -> u32 {
                self.format
            }
        })*
    };
}
versioned!(
    access::AccessRecord,
    owner::OwnerRecord,
    secret::SecretRecord,
    Meta,
    CheckoutRecord,
    CatalogRecord,
    DeployedRecord,
    DeploymentRecord,
    DataRecord,
    ImagesRecord,
    DrainsRecord,
    HeadRecord,
    ProvisionRecord,
    AuthoritiesRecord,
    IdentityRecord,
    MachineRecord,
    MaintenanceRecord,
    Manifest,
    JournalRecord
);

pub(super) fn encode(record: &impl Versioned) -> Zeroizing<Vec<u8>> {
    let mut bytes = Zeroizing::new(Vec::with_capacity(BUFFER_BYTES));
    // Cannot fail: all map keys are strings and no serializer returns an error.
    let _ = serde_json::to_writer(&mut *bytes, record);
    bytes
}

/// Parses a record, decompressing it if necessary.
pub(super) fn decode<R: Versioned>(name: &str, bytes: &[u8]) -> Result<R, StoreError> {
    let unknown = |why: String| StoreError::Format {
        record: name.to_owned(),
        why,
    };
    let other = |format| unknown(format!("format {format}, expected {FORMAT}"));
    let bytes = &*compression::unpack(bytes).map_err(unknown)?;
    // Validating the whole text at once is faster than validating each string.
    let parsed = std::str::from_utf8(bytes)
        .map_or_else(|_| serde_json::from_slice::<R>(bytes), serde_json::from_str);
    match parsed {
        Ok(record) if record.format() == FORMAT => Ok(record),
        Ok(record) => Err(other(record.format())),
        Err(e) => match serde_json::from_slice::<FormatHeader>(bytes) {
            Ok(probe) if probe.format != FORMAT => Err(other(probe.format)),
            _ => Err(unknown(format!(
                "format {FORMAT} with unexpected data at line {}, column {}",
                e.line(),
                e.column()
            ))),
        },
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredRecipient {
    pub name: String,
    pub key: String,
}

/// The store's id and wrapped data key. Stored as plaintext and authenticated by `seal`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Meta {
    pub format: u32,
    #[serde(with = "hex")]
    pub store: [u8; 8],
    pub era: Era,
    pub created: Timestamp,
    /// Unless `all_are_named` is set, the first is the store's creator, an implicit recipient.
    pub recipients: Vec<StoredRecipient>,
    /// Whether every recipient, including the creator, has been declared at some point.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub all_are_named: bool,
    /// The data key, encrypted with age.
    #[serde(with = "base64")]
    pub key: Vec<u8>,
    /// An encrypted empty message with the rest of this record as associated data.
    #[serde(with = "base64")]
    pub seal: Vec<u8>,
}

impl Meta {
    pub fn id(&self) -> StoreId {
        StoreId(self.store)
    }

    /// The associated data for `seal`: this record with that field empty.
    pub fn associated_data(&self) -> String {
        let unsealed = Self {
            seal: Vec::new(),
            ..self.clone()
        };
        String::from_utf8_lossy(&encode(&unsealed)).into_owned()
    }
}

/// The counters that every commit updates. The record counts detect lost rows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HeadRecord {
    pub format: u32,
    pub push: u64,
    pub commits: u64,
    pub provisions: u64,
    pub machines: u64,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub identities: u64,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub authorities: u64,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub secrets: u64,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub stored_secrets: u64,
    pub journal: Head,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl HeadRecord {
    pub fn initial(store: StoreId) -> Self {
        Self {
            format: FORMAT,
            push: 0,
            commits: 0,
            provisions: 0,
            machines: 0,
            identities: 0,
            authorities: 0,
            secrets: 0,
            stored_secrets: 0,
            journal: Head::initial(store),
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct ProvisionRecord {
    pub format: u32,
    pub by_hand: bool,
    /// Oldest first; at least one.
    pub generations: Vec<CredentialRecord>,
    /// When the newest generation was minted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub minted: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shared_database: Option<DatabaseAccess>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct CredentialRecord {
    pub generation: Generation,
    pub state: State,
    pub secret: Zeroizing<String>,
    #[serde(with = "hex")]
    pub salt: [u8; 16],
}

impl From<&Provision> for ProvisionRecord {
    fn from(provision: &Provision) -> Self {
        Self {
            format: FORMAT,
            by_hand: provision.by_hand,
            minted: provision.minted,
            shared_database: provision.shared_database.clone(),
            generations: provision
                .generations()
                .map(|credential| CredentialRecord {
                    generation: credential.generation,
                    state: credential.state,
                    secret: Zeroizing::new(credential.secret.expose().to_owned()),
                    salt: credential.salt.0,
                })
                .collect(),
        }
    }
}

impl ProvisionRecord {
    /// Returns `None` if the record has no generation.
    pub fn into_provision(self) -> Option<Provision> {
        let credentials = self
            .generations
            .into_iter()
            .map(|mut credential| Credential {
                generation: credential.generation,
                state: credential.state,
                secret: Secret::new(std::mem::take(&mut *credential.secret)),
                salt: Salt(credential.salt),
            })
            .collect();
        let mut provision = Provision::from_stored(self.by_hand, credentials)?;
        provision.minted = self.minted;
        provision.shared_database = self.shared_database;
        Some(provision)
    }
}

/// A byte array as lowercase hexadecimal.
mod hex {
    use serde::{Deserialize as _, Deserializer, Serializer, de::Error as _};

    pub fn serialize<S: Serializer, const N: usize>(
        bytes: &[u8; N],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&::hex::encode(bytes))
    }

    pub fn deserialize<'de, D: Deserializer<'de>, const N: usize>(
        deserializer: D,
    ) -> Result<[u8; N], D::Error> {
        let invalid = || D::Error::custom("invalid hexadecimal value or length");
        let text = String::deserialize(deserializer)?;
        if text.len() != 2 * N || !text.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f')) {
            return Err(invalid());
        }
        let mut bytes = [0; N];
        ::hex::decode_to_slice(text.as_bytes(), &mut bytes).map_err(|_| invalid())?;
        Ok(bytes)
    }
}

/// Bytes as base64.
mod base64 {
    use base64::{Engine as _, engine::general_purpose::STANDARD};
    use serde::{Deserialize as _, Deserializer, Serializer, de::Error as _};

    pub fn serialize<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD.encode(bytes))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
        let text = String::deserialize(deserializer)?;
        STANDARD
            .decode(text)
            .map_err(|_| D::Error::custom("not base64"))
    }
}

#[cfg(test)]
mod tests;
