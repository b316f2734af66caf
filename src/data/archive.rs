//! The backup file: an age stream of a tar archive, so that standard tools can read it.
//!
//! The member `backup.json` is the [`Header`]. The stream of its N-th entry follows in the members `N/00000000` and so
//! on, since tar needs each size in advance. The member `end` comes last.

mod reader;
mod tar_limits;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io::{self, Write};

use age::stream::StreamWriter;
use serde::{Deserialize, Serialize};

pub(crate) use self::reader::{Archive, EntryVisitor};
pub(crate) use crate::compose::rules::data::FILES;
use crate::delivery::sanitize;
use crate::mesh::Recipient;
use crate::state::data::SchemaVersion;
use crate::store::age_header::check_recipient_count;
use crate::types::crypto::AgeRecipient;
use crate::types::{Digest, EnvironmentName, MeshName, NodeName, SecretName, ServiceName, Token};

const FORMAT: u32 = 1;
const HEADER: &str = "backup.json";
const END: &str = "end";
const MEMBER_BYTES: usize = 1 << 20;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Header {
    pub format: u32,
    pub mesh: MeshName,
    /// Empty without `--env`. Absent in the archives of grid 0.1.2.
    #[serde(default)]
    environment: Option<String>,
    pub service: ServiceName,
    /// The provider's kind, or `files`.
    pub kind: String,
    pub time: jiff::Timestamp,
    pub entries: Vec<Entry>,
    /// In a mesh with `[backup]`, shows who has written the archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<Digest>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<Host>,
}

/// A database, or a persistent path on one machine.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub name: String,
    pub node: NodeName,
    /// The writers of a database, or else its readers.
    pub consumers: BTreeSet<ServiceName>,
    pub has_writers: bool,
    /// The output of the script's `describe`.
    pub description: String,
    /// Whether the database had no table, or the path no file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_empty: bool,
    /// By service with `migrate`: the version that last migrated the data, or `None` for an unknown, earlier one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub versions: BTreeMap<ServiceName, Option<SchemaVersion>>,
    /// The keyed digest of each generated secret that the users of the data read.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: BTreeMap<SecretName, Digest>,
}

/// The machine that has written a scheduled backup.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Host {
    /// Its fence token, which names the last push that reached it.
    pub token: Token,
    /// Differs between a machine and its clone.
    pub boot: String,
    /// Like [`Entry::secrets`], with all generated secrets of the mesh.
    pub secrets: BTreeMap<SecretName, Digest>,
    /// The databases or paths that the machine has failed to save.
    pub omitted: Vec<Entry>,
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.name, self.node)
    }
}

impl Header {
    pub fn new(
        mesh: &MeshName,
        environment: Option<&EnvironmentName>,
        service: &ServiceName,
        kind: &str,
        entries: Vec<Entry>,
    ) -> Self {
        Self {
            format: FORMAT,
            mesh: mesh.clone(),
            environment: Some(environment.map_or("", EnvironmentName::as_str).to_owned()),
            service: service.clone(),
            kind: kind.to_owned(),
            time: jiff::Timestamp::now(),
            entries,
            proof: None,
            host: None,
        }
    }

    /// The mesh and the recorded environment, for messages.
    pub fn origin(&self) -> String {
        match self.environment.as_deref() {
            None => format!("the mesh {}", self.mesh),
            Some("") => format!("the mesh {} without --env", self.mesh),
            Some(name) => format!("the mesh {} with --env {}", self.mesh, sanitize(name)),
        }
    }

    pub fn is_from(&self, mesh: &MeshName, environment: Option<&EnvironmentName>) -> bool {
        let environment = environment.map_or("", EnvironmentName::as_str);
        self.mesh == *mesh
            && self
                .environment
                .as_ref()
                .is_none_or(|own| own == environment)
    }
}

/// Takes the stream of each entry in turn. Without [`Self::finish`], the output is no valid archive.
pub(super) struct Writer<W: Write> {
    output: StreamWriter<W>,
    entry: usize,
    member: u64,
    pending: Vec<u8>,
    /// The size of the current entry.
    bytes: u64,
}

impl<W: Write> Writer<W> {
    pub fn new(output: W, recipients: &[Recipient], header: &Header) -> io::Result<Self> {
        check_recipient_count(recipients.len())?;
        let keys = recipients
            .iter()
            .map(|recipient| recipient.key.trim().parse::<AgeRecipient>());
        let keys = keys
            .collect::<Result<Vec<_>, _>>()
            .map_err(io::Error::other)?;
        let encryptor =
            age::Encryptor::with_recipients(keys.iter().map(|key| key as &dyn age::Recipient));
        let output = encryptor.map_err(io::Error::other)?.wrap_output(output)?;
        let mut writer = Self {
            output,
            entry: 0,
            member: 0,
            pending: serde_json::to_vec(header)?,
            bytes: 0,
        };
        writer.append(HEADER)?;
        Ok(writer)
    }

    fn append(&mut self, name: &str) -> io::Result<()> {
        let mut header = tar::Header::new_ustar();
        header.set_path(name)?;
        header.set_mode(0o600);
        header.set_size(self.pending.len() as u64);
        header.set_cksum();
        self.pending
            .resize(self.pending.len().next_multiple_of(512), 0);
        self.output.write_all(header.as_bytes())?;
        self.output.write_all(&self.pending)?;
        self.pending.clear();
        Ok(())
    }

    fn append_member(&mut self) -> io::Result<()> {
        self.member += 1;
        self.append(&format!("{}/{:08}", self.entry, self.member - 1))
    }

    /// Returns the size of the entry.
    pub fn end_entry(&mut self) -> io::Result<u64> {
        if self.bytes == 0 {
            return Err(io::Error::other("the dump is empty"));
        }
        self.append_member()?;
        (self.entry, self.member) = (self.entry + 1, 0);
        Ok(std::mem::take(&mut self.bytes))
    }

    pub fn finish(mut self) -> io::Result<()> {
        self.append(END)?;
        self.output.write_all(&[0; 1024])?;
        self.output.finish()?.flush()
    }
}

impl<W: Write> Write for Writer<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.pending.extend_from_slice(bytes);
        self.bytes += bytes.len() as u64;
        if self.pending.len() >= MEMBER_BYTES {
            self.append_member()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
