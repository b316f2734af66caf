//! The backup file: an age stream of a tar archive, so that standard tools can read it.
//!
//! The member `backup.json` is the [`Header`]. The stream of its N-th entry follows in the members `N/00000000` and so
//! on, since tar needs each size in advance. The member `end` comes last.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufReader, Read, Seek, Write};

use age::stream::{StreamReader, StreamWriter};
use serde::{Deserialize, Serialize};

use crate::mesh::Recipient;
use crate::store::Identity;
use crate::types::{MeshName, NodeName, ServiceName};

const FORMAT: u32 = 1;
const HEADER: &str = "backup.json";
const END: &str = "end";
const MEMBER_BYTES: usize = 1 << 20;
const MAX_HEADER_BYTES: u64 = 16 << 20;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Header {
    pub format: u32,
    pub mesh: MeshName,
    pub service: ServiceName,
    /// The provider's kind, or `files`.
    pub kind: String,
    pub time: jiff::Timestamp,
    pub entries: Vec<Entry>,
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
}

impl Header {
    pub fn new(mesh: &MeshName, service: &ServiceName, kind: &str, entries: Vec<Entry>) -> Self {
        Self {
            format: FORMAT,
            mesh: mesh.clone(),
            service: service.clone(),
            kind: kind.to_owned(),
            time: jiff::Timestamp::now(),
            entries,
        }
    }
}

/// Takes the stream of each entry in turn. Without [`Self::finish`], the output is no valid archive.
pub(super) struct Writer<W: Write> {
    output: StreamWriter<W>,
    entry: usize,
    member: u64,
    pending: Vec<u8>,
    pub bytes: u64,
}

impl<W: Write> Writer<W> {
    pub fn new(output: W, recipients: &[Recipient], header: &Header) -> io::Result<Self> {
        let keys = recipients
            .iter()
            .map(|recipient| recipient.key.trim().parse::<age::x25519::Recipient>());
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

    pub fn end_entry(&mut self) -> io::Result<()> {
        if self.member == 0 && self.pending.is_empty() {
            return Err(io::Error::other("the dump is empty"));
        }
        self.append_member()?;
        (self.entry, self.member) = (self.entry + 1, 0);
        Ok(())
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

/// An archive that was read to its end.
pub(crate) struct Archive {
    file: File,
    identity: Identity,
    pub header: Header,
}

fn decrypt<'f>(
    mut file: &'f File,
    identity: &Identity,
) -> io::Result<StreamReader<BufReader<&'f File>>> {
    file.rewind()?;
    let stream = age::Decryptor::new_buffered(BufReader::new(file))
        .and_then(|file| file.decrypt(identity.keys()));
    stream.map_err(|error| match error {
        age::DecryptError::NoMatchingKeys => io::Error::other(format!(
            "it is encrypted for other recipients; your identity is {}",
            identity.public()
        )),
        other => corrupt(other),
    })
}

fn corrupt(cause: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!("it is truncated, corrupt or no backup ({cause})"))
}

impl Archive {
    /// Authenticates every byte of `file`.
    pub fn verify(file: File, identity: Identity) -> io::Result<Self> {
        let mut archive = tar::Archive::new(decrypt(&file, &identity)?);
        let (mut header, mut entries, mut is_complete) = (None::<Header>, BTreeSet::new(), false);
        for member in archive.entries().map_err(corrupt)?.raw(true) {
            let member = member.map_err(corrupt)?;
            let name = String::from_utf8_lossy(&member.path_bytes()).into_owned();
            is_complete = name == END;
            entries.extend(
                name.split_once('/')
                    .and_then(|(entry, _)| entry.parse::<usize>().ok()),
            );
            if name == HEADER {
                header =
                    Some(serde_json::from_reader(member.take(MAX_HEADER_BYTES)).map_err(corrupt)?);
            }
        }
        io::copy(&mut archive.into_inner(), &mut io::sink()).map_err(corrupt)?;
        match header {
            Some(header) if header.format != FORMAT => Err(io::Error::other(
                "its format is unknown: upgrade grid to read it",
            )),
            Some(header) if is_complete && entries.into_iter().eq(0..header.entries.len()) => {
                Ok(Self {
                    file,
                    identity,
                    header,
                })
            }
            _ => Err(corrupt("a part is missing")),
        }
    }

    /// Writes the stream of the entry at `index`.
    pub(super) fn extract(&self, index: usize, output: &mut dyn Write) -> io::Result<()> {
        let (mut archive, prefix) = (
            tar::Archive::new(decrypt(&self.file, &self.identity)?),
            format!("{index}/"),
        );
        for member in archive.entries_with_seek()?.raw(true) {
            let mut member = member?;
            if member.path_bytes().starts_with(prefix.as_bytes()) {
                io::copy(&mut member, output)?;
            }
        }
        Ok(())
    }
}
