//! The archive of a send. It is laid out first, so that its exact size can be announced, and then streamed.
//!
//! Source files are never held in memory. If one has changed since it was composed, the stream stops early, so the
//! machine cannot accept it. Unchanged files are hard links into the current release, so one `tar` process builds the
//! whole new release. In a large release their headers would be most of the archive, so the script links them instead.

use std::collections::BTreeSet;
use std::io::{self, Read};
use std::sync::Arc;

use camino::Utf8PathBuf;
use tar::{Builder, EntryType, Header};
use zeroize::Zeroizing;

use super::directories::{Changes, Origin};
use super::layout::{is_large, on_disk};
use super::message::ArchiveKind;
use super::plan::Plan;
use crate::state::bundle::{Bundle, Content};
use crate::state::manifest::FileEntry;
use crate::types::{AbsolutePath, Digest, Hasher, ServiceName};

const BLOCK: u64 = 512;
const END: [u8; 1024] = [0; 1024];
const CHUNK: usize = 64 * 1024;

#[derive(Debug)]
pub(super) enum StreamError {
    /// A source file changed after it was composed, or is unreadable.
    Source(String),
    /// Writing to the machine failed.
    Link(io::Error),
}

enum Part {
    Header(Vec<u8>),
    Bytes(Arc<Zeroizing<Vec<u8>>>),
    Source {
        from: Utf8PathBuf,
        sha256: Digest,
        size: u64,
    },
    Small(Vec<u8>),
}

impl Part {
    fn size(&self) -> u64 {
        match self {
            Self::Header(bytes) | Self::Small(bytes) => length(bytes),
            Self::Bytes(bytes) => length(bytes),
            Self::Source { size, .. } => *size,
        }
    }
}

fn length(bytes: &[u8]) -> u64 {
    u64::try_from(bytes.len()).unwrap_or(u64::MAX)
}

fn padding(size: u64) -> u64 {
    size.wrapping_neg() % BLOCK
}

/// The layout of an archive.
pub(super) struct Tar {
    parts: Vec<Part>,
    /// The size of the archive, in bytes.
    pub size: u64,
    /// The size of the file contents, in bytes.
    pub content: u64,
    /// The number of files whose content is sent.
    pub files: u64,
}

impl Tar {
    /// Lays out `bundle` under `into`, relative to the machine's root. In a delta, unchanged files become hard
    /// links or stay in their directory. Contents that the controller lacks are omitted. Fails if a path cannot be archived.
    pub(super) fn lay_out(
        bundle: &Bundle,
        plan: &Plan,
        changes: &Changes<'_>,
        kind: ArchiveKind,
        into: &str,
    ) -> io::Result<Self> {
        let mut tar = Self {
            parts: Vec::new(),
            size: length(&END),
            content: 0,
            files: 0,
        };
        // The directory is created private; this entry sets its final mode.
        tar.header(EntryType::Directory, 0o755, 0, &format!("{into}/"))?;
        for (name, bytes) in [
            ("manifest.json", &plan.manifest),
            ("plan", &plan.plan),
            ("sums", &plan.sums),
        ] {
            let size = length(bytes);
            tar.header(EntryType::Regular, 0o600, size, &format!("{into}/{name}"))?;
            tar.push(Part::Small(bytes.clone()));
        }
        let names = |services: &BTreeSet<ServiceName>| {
            let names: Vec<&str> = services.iter().map(ServiceName::as_str).collect();
            names.join(" ")
        };
        let former = bundle.former_roots.iter().map(AbsolutePath::as_str);
        let shut_out = bundle.shut_out.iter();
        let shut_out = shut_out.map(|(release, service)| format!("{release}/{service}"));
        let base = changes.base().map(|base| base.digest().to_string());
        let stale = base.as_deref().into_iter().chain(changes.stale_secrets());
        for (name, text) in [
            (".stale-secrets", stale.collect::<Vec<_>>().join("\n")),
            (".goes-on", names(&bundle.goes_on)),
            (".said-gone", names(&bundle.said_gone)),
            (".shut-out", shut_out.collect::<Vec<_>>().join(" ")),
            (".former", former.collect::<Vec<_>>().join("\n")),
        ] {
            if !text.is_empty() {
                let text = text + "\n";
                let path = format!("{into}/{name}");
                tar.header(EntryType::Regular, 0o600, length(text.as_bytes()), &path)?;
                tar.push(Part::Small(text.into_bytes()));
            }
        }
        tar.header(EntryType::Directory, 0o755, 0, &format!("{into}/services/"))?;
        let base = base.filter(|_| kind == ArchiveKind::Delta);
        let is_large = is_large(&bundle.manifest);
        for (name, service) in &bundle.manifest.services {
            if base.is_none() || !changes.kept.contains_key(name) {
                let path = format!("{into}/services/{name}/");
                tar.header(EntryType::Directory, 0o755, 0, &path)?;
            }
            for entry in &service.files {
                match (&base, changes.origin_in_delta(name, entry)) {
                    (None, _) | (_, Origin::Send) => {
                        tar.add(entry, bundle.contents.get(&entry.sha256), into)?;
                    }
                    (Some(base), origin) if !is_large => {
                        for file in on_disk(entry).filter(|f| f.origin(origin) == Origin::Link) {
                            let target = format!("releases/{base}/{}", file.path);
                            tar.link(EntryType::Link, &format!("{into}/{}", file.path), &target)?;
                        }
                    }
                    (Some(_), Origin::Link | Origin::Keep) => {}
                }
            }
        }
        Ok(tar)
    }

    fn add(&mut self, entry: &FileEntry, content: Option<&Content>, into: &str) -> io::Result<()> {
        for file in on_disk(entry) {
            let path = format!("{into}/{}", file.path);
            let part = match content {
                Some(Content::Bytes(target)) if file.is_link => {
                    self.link(EntryType::Symlink, &path, &String::from_utf8_lossy(target))?;
                    continue;
                }
                Some(Content::Bytes(bytes)) => Part::Bytes(Arc::clone(bytes)),
                Some(Content::Source(from)) => Part::Source {
                    from: from.clone(),
                    sha256: entry.sha256,
                    size: entry.size,
                },
                Some(Content::Kept) | None => continue,
            };
            self.header(EntryType::Regular, file.mode & 0o7777, part.size(), &path)?;
            self.content = self.content.saturating_add(part.size());
            self.files = self.files.saturating_add(1);
            self.push(part);
        }
        Ok(())
    }

    fn push(&mut self, part: Part) {
        let size = part.size();
        let padded = size.saturating_add(padding(size));
        self.size = self.size.saturating_add(padded);
        self.parts.push(part);
    }

    fn header(&mut self, kind: EntryType, mode: u16, size: u64, path: &str) -> io::Result<()> {
        let mut header = blank(kind, mode);
        header.set_size(size);
        let mut builder = Builder::new(Vec::new());
        builder.append_data(&mut header, path, io::empty())?;
        self.end_of(builder)
    }

    fn link(&mut self, kind: EntryType, path: &str, target: &str) -> io::Result<()> {
        let mut header = blank(kind, 0o600);
        header.set_size(0);
        let mut builder = Builder::new(Vec::new());
        builder.append_link(&mut header, path, target)?;
        self.end_of(builder)
    }

    fn end_of(&mut self, builder: Builder<Vec<u8>>) -> io::Result<()> {
        let mut bytes = builder.into_inner()?;
        bytes.truncate(bytes.len().saturating_sub(END.len()));
        bytes.shrink_to_fit();
        self.push(Part::Header(bytes));
        Ok(())
    }

    /// Writes the archive in chunks.
    pub(super) fn stream(
        &self,
        out: &mut dyn FnMut(&[u8]) -> io::Result<()>,
    ) -> Result<(), StreamError> {
        // Headers and small contents go out together: one packet instead of many.
        let mut gathered = Zeroizing::new(Vec::with_capacity(CHUNK));
        for part in &self.parts {
            match part {
                Part::Header(bytes) | Part::Small(bytes) => gather(&mut gathered, bytes, out)?,
                Part::Bytes(bytes) => gather(&mut gathered, bytes, out)?,
                Part::Source { from, sha256, size } => {
                    source(from, *sha256, *size, &mut |bytes| {
                        gather(&mut gathered, bytes, out)
                    })?;
                }
            }
            let pad = usize::try_from(padding(part.size())).unwrap_or(0);
            gather(&mut gathered, END.get(..pad).unwrap_or_default(), out)?;
        }
        gather(&mut gathered, &END, out)?;
        out(&gathered).map_err(StreamError::Link)
    }
}

fn blank(kind: EntryType, mode: u16) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(u32::from(mode));
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    header
}

fn gather(
    gathered: &mut Vec<u8>,
    bytes: &[u8],
    out: &mut dyn FnMut(&[u8]) -> io::Result<()>,
) -> Result<(), StreamError> {
    for piece in bytes.chunks(CHUNK) {
        if gathered.len().saturating_add(piece.len()) > CHUNK {
            out(gathered).map_err(StreamError::Link)?;
            gathered.clear();
        }
        gathered.extend_from_slice(piece);
    }
    Ok(())
}

fn source(
    from: &Utf8PathBuf,
    sha256: Digest,
    size: u64,
    out: &mut dyn FnMut(&[u8]) -> Result<(), StreamError>,
) -> Result<(), StreamError> {
    let unreadable = |error: io::Error| StreamError::Source(format!("{from}: {error}"));
    let changed = || StreamError::Source(format!("{from} changed while it was sent"));
    let mut file = std::fs::File::open(from).map_err(unreadable)?;
    let mut hasher = Hasher::default();
    let mut left = size;
    let mut buffer = vec![0; CHUNK];
    loop {
        let n = file.read(&mut buffer).map_err(unreadable)?;
        let read = buffer.get(..n).unwrap_or_default();
        if read.is_empty() {
            break;
        }
        left = left.checked_sub(length(read)).ok_or_else(changed)?;
        hasher.update(read);
        // Verify before the last chunk, so that a changed file never arrives complete.
        if left == 0 && hasher.clone().finish() != sha256 {
            return Err(changed());
        }
        out(read)?;
    }
    let empty = size == 0 && sha256 == Digest::of(b"");
    if left > 0 || (size == 0 && !empty) {
        return Err(changed());
    }
    Ok(())
}
