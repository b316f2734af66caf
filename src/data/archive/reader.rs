//! Reads an archive. Nothing is restored before every byte is authenticated, and invalid input is refused where it
//! starts, so that it takes neither memory nor disk space.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom, Write};
use std::sync::Arc;

use age::stream::StreamReader;

use super::tar_limits::TarLimits;
use super::{END, Entry, FILES, FORMAT, HEADER, Header};
use crate::data::{DataError, Result};
use crate::store::age_header::AgeInput;
use crate::store::{Identity, StoredObject};
use crate::types::NodeName;

const MAX_HEADER_BYTES: u64 = 16 << 20;
const MAX_PADDING_BYTES: u64 = 1 << 20;

/// An archive that was read to its end.
pub(crate) struct Archive {
    identity: Identity,
    pub header: Header,
    /// One for each entry of the header.
    streams: Vec<Stream>,
}

/// The place of an entry's dump.
#[derive(Clone)]
struct Stream {
    source: Arc<Source>,
    /// The position of the entry in its source's own header.
    index: usize,
    /// The position of its first member in the decrypted stream.
    offset: u64,
}

/// Gets the index and the stream of an entry.
pub(crate) type EntryVisitor<'a> = &'a mut dyn FnMut(usize, &mut dyn Read);

enum Source {
    File(File),
    Object(StoredObject),
}

impl Archive {
    fn new(source: Source, identity: Identity, header: Header, offsets: Vec<u64>) -> Self {
        let source = Arc::new(source);
        let stream = |(index, offset)| Stream {
            source: Arc::clone(&source),
            index,
            offset,
        };
        let streams = offsets.into_iter().enumerate().map(stream).collect();
        Self {
            identity,
            header,
            streams,
        }
    }

    /// Makes one archive of some entries of several, each under the given machine. It has the time of the oldest.
    pub fn join(mut parts: Vec<(Self, Vec<(usize, NodeName)>)>) -> Option<Self> {
        parts.sort_by_key(|(archive, _)| archive.header.time);
        let (oldest, _) = parts.first()?;
        let mut header = Header {
            entries: Vec::new(),
            host: parts.iter().find_map(|(one, _)| one.header.host.clone()),
            ..oldest.header.clone()
        };
        let (identity, mut streams) = (oldest.identity.clone(), Vec::new());
        for (archive, entries) in parts {
            for (index, node) in entries {
                let entry = archive.header.entries.get(index)?.clone();
                header.entries.push(Entry { node, ..entry });
                streams.push(archive.streams.get(index)?.clone());
            }
        }
        Some(Self {
            identity,
            header,
            streams,
        })
    }

    /// Reads only the start of an archive.
    pub fn read_header(input: impl Read, identity: &Identity) -> Result<Header> {
        let mut archive = tar::Archive::new(decrypt(input, identity)?);
        read_header(&mut archive.entries().map_err(corrupt)?.raw(true)).map_err(corrupt)
    }

    /// Authenticates every byte of `file`.
    pub fn verify(mut file: File, identity: Identity) -> Result<Self> {
        file.rewind().map_err(DataError::Io)?;
        let (header, offsets) = authenticate(&file, &identity, &mut |_, _| {})?;
        Ok(Self::new(Source::File(file), identity, header, offsets))
    }

    /// Like [`Self::verify`], for an object in a bucket.
    pub fn verify_object(object: StoredObject, identity: Identity) -> Result<Self> {
        let mut reader = object.reader();
        let (header, offsets) = authenticate(&mut reader, &identity, &mut |_, _| {})
            .map_err(|error| reader.failure().map_or(error, DataError::Io))?;
        Ok(Self::new(Source::Object(object), identity, header, offsets))
    }

    /// Like [`Self::verify`], for a stream. At most `max_bytes` of it are copied to `file`, still encrypted.
    pub fn spool(input: impl Read, file: File, max_bytes: u64, identity: Identity) -> Result<Self> {
        let mut spool = Spool {
            input,
            file: &file,
            bytes: 0,
            max_bytes,
            error: None,
        };
        let (header, offsets) = authenticate(&mut spool, &identity, &mut |_, _| {})
            .map_err(|error| spool.error.unwrap_or(error))?;
        Ok(Self::new(Source::File(file), identity, header, offsets))
    }

    /// Authenticates `input`, and shows each entry to `visit` before the rest is known to be whole.
    pub fn visit(input: impl Read, identity: &Identity, visit: EntryVisitor<'_>) -> Result<()> {
        authenticate(input, identity, visit).map(drop)
    }

    /// Writes the stream of the entry at `index`.
    pub fn extract(&self, index: usize, output: &mut dyn Write) -> Result<()> {
        let copied = match self
            .streams
            .get(index)
            .map(|stream| (stream, &*stream.source))
        {
            Some((stream, Source::File(file))) => self.copy_members(file, stream, output),
            Some((stream, Source::Object(object))) => {
                self.copy_members(object.reader(), stream, output)
            }
            None => Err(io::ErrorKind::NotFound.into()),
        };
        copied.map_err(DataError::stream("read the archive"))
    }

    fn copy_members(
        &self,
        mut input: impl Read + Seek,
        &Stream { index, offset, .. }: &Stream,
        output: &mut dyn Write,
    ) -> io::Result<()> {
        input.rewind()?;
        let mut stream = decrypt(input, &self.identity).map_err(io::Error::other)?;
        stream.seek(SeekFrom::Start(offset))?;
        let mut archive = tar::Archive::new(stream);
        for member in archive.entries()?.raw(true) {
            let mut member = member?;
            if entry_index(&member.path_bytes()) != Some(index) {
                break;
            }
            io::copy(&mut member, output)?;
        }
        Ok(())
    }
}

fn corrupt(cause: impl std::fmt::Display) -> DataError {
    DataError::DamagedArchive(cause.to_string())
}

fn decrypt<R: Read>(input: R, identity: &Identity) -> Result<StreamReader<AgeInput<R>>> {
    let stream = age::Decryptor::new_buffered(AgeInput::new(input))
        .and_then(|file| file.decrypt(identity.keys()));
    stream.map_err(|error| match error {
        age::DecryptError::NoMatchingKeys => DataError::Refused(format!(
            "it is encrypted for other recipients; your identity is {}",
            identity.public()
        )),
        other => corrupt(other),
    })
}

/// Also returns the offsets of the entries.
fn authenticate(
    input: impl Read,
    identity: &Identity,
    visit: EntryVisitor<'_>,
) -> Result<(Header, Vec<u64>)> {
    let mut archive = tar::Archive::new(decrypt(input, identity)?);

    // Raw members, because the tar crate would read a long name into memory.
    let mut members = archive.entries().map_err(corrupt)?.raw(true);
    let header = read_header(&mut members).map_err(corrupt)?;
    if header.format != FORMAT {
        return Err(DataError::Refused(
            "its format is unknown: upgrade grid to read it".to_owned(),
        ));
    }
    let offsets = check_entries(&mut members, &header, visit).map_err(corrupt)?;

    let mut padding = archive.into_inner().take(MAX_PADDING_BYTES);
    match io::copy(&mut padding, &mut io::sink()).map_err(corrupt)? {
        MAX_PADDING_BYTES => Err(corrupt("data follows its end")),
        _ => Ok((header, offsets)),
    }
}

fn read_header(members: &mut tar::Entries<'_, impl Read>) -> io::Result<Header> {
    let is_header = |member: &tar::Entry<'_, _>| member.path_bytes() == HEADER.as_bytes();
    let Some(member) = members.next().transpose()?.filter(is_header) else {
        return Err(io::Error::other(format!("it does not start with {HEADER}")));
    };
    if member.size() > MAX_HEADER_BYTES {
        return Err(io::Error::other(format!("{HEADER} exceeds 16 MiB")));
    }
    Ok(serde_json::from_reader(BufReader::new(member))?)
}

/// Requires the members of each entry in turn, and then the last member. Returns the offsets of the entries.
fn check_entries(
    members: &mut tar::Entries<'_, impl Read>,
    header: &Header,
    visit: EntryVisitor<'_>,
) -> io::Result<Vec<u64>> {
    let mut offsets = Vec::new();
    let mut member = members.next().ok_or_else(missing_part)??;
    for index in 0..header.entries.len() {
        if entry_index(&member.path_bytes()) != Some(index) {
            return Err(missing_part());
        }
        offsets.push(member.raw_header_position());
        let mut stream = EntryStream {
            members,
            member,
            index,
            limits: (header.kind == FILES).then(TarLimits::default),
            failure: None,
        };
        visit(index, &mut stream);
        io::copy(&mut stream, &mut io::sink())?;
        member = stream.member;
    }
    if member.path_bytes() == END.as_bytes() && member.size() == 0 && members.next().is_none() {
        Ok(offsets)
    } else {
        Err(io::Error::other("it has an unknown part"))
    }
}

fn missing_part() -> io::Error {
    io::Error::other("a part is missing")
}

/// Reads the members of one entry, and ends with `member` at the one after them.
struct EntryStream<'m, 'a, R: Read> {
    members: &'m mut tar::Entries<'a, R>,
    member: tar::Entry<'a, R>,
    index: usize,
    limits: Option<TarLimits>,
    /// Repeated by every later read, so that a visitor cannot hide it.
    failure: Option<String>,
}

impl<R: Read> EntryStream<'_, '_, R> {
    fn read_members(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while !buffer.is_empty() && entry_index(&self.member.path_bytes()) == Some(self.index) {
            let count = self.member.read(buffer)?;
            if let Some(limits) = &mut self.limits {
                limits.write_all(buffer.get(..count).unwrap_or_default())?;
            }
            if count > 0 {
                return Ok(count);
            }
            self.member = self.members.next().ok_or_else(missing_part)??;
        }
        Ok(0)
    }
}

impl<R: Read> Read for EntryStream<'_, '_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if let Some(failure) = &self.failure {
            return Err(io::Error::other(failure.clone()));
        }
        let read = self.read_members(buffer);
        read.inspect_err(|error| self.failure = Some(error.to_string()))
    }
}

fn entry_index(member_name: &[u8]) -> Option<usize> {
    let (index, _) = str::from_utf8(member_name).ok()?.split_once('/')?;
    index.parse().ok()
}

/// Copies the bytes that are read to a file.
struct Spool<'a, R> {
    input: R,
    file: &'a File,
    bytes: u64,
    max_bytes: u64,
    /// Kept here, because the readers above report any error as a corrupt archive.
    error: Option<DataError>,
}

impl<R> Spool<'_, R> {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.bytes += bytes.len() as u64;
        if self.bytes > self.max_bytes {
            return Err(io::Error::other(format!(
                "it exceeds the limit of {} MiB",
                self.max_bytes >> 20
            )));
        }
        self.file.write_all(bytes)
    }
}

impl<R: Read> Read for Spool<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(buffer)?;
        self.append(buffer.get(..count).unwrap_or_default())
            .map_err(|cause| {
                let kind = cause.kind();
                self.error = Some(DataError::stream("copy the stream to $TMPDIR")(cause));
                io::Error::from(kind)
            })?;
        Ok(count)
    }
}
