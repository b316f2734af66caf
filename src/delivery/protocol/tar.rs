//! The archive of a send. It is laid out first, so that its size is known, and then streamed.
//!
//! Source files are never held in memory. If one has changed since it was composed, the stream stops early, so the
//! machine cannot accept it. Unchanged files are hard links into the current release, so one `tar` process builds the
//! whole new release. In a large release their headers would be most of the archive, so the script links them instead.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::io::{self, Read, SeekFrom};

use camino::Utf8Path;
use tar::{Builder, EntryType, Header};

use super::directories::{Changes, Origin, Sensitivity};
use super::encoder::{Context, Encoder, Output};
use super::layout::{is_large, on_disk};
use super::message::ArchiveKind;
use super::patch::Patch;
use super::plan::Plan;
use crate::delivery::compression::{Codec, FrameCache};
use crate::state::bundle::{Bundle, Content};
use crate::state::manifest::FileEntry;
use crate::types::{AbsolutePath, Digest, Hasher, ServiceName};

/// The directory for unpacking, relative to the machine's root.
const UNPACK_DIR: &str = "run/new";
const BLOCK: u64 = 512;
const END: [u8; 1024] = [0; 1024];
/// The most that follows the last file's content.
pub(super) const TRAILER_BYTES: u64 = 3 * BLOCK;
const READ_BYTES: usize = 64 * 1024;

#[derive(Debug)]
pub(super) enum StreamError {
    /// A source file changed after it was composed, or is unreadable.
    Source(String),
    /// Writing to the machine failed.
    Link(io::Error),
}

enum Body<'a> {
    Directory,
    Link(EntryType, String),
    Bytes(Cow<'a, [u8]>),
    Source(&'a Utf8Path, &'a FileEntry),
}

struct Entry<'a> {
    /// Relative to [`UNPACK_DIR`].
    path: Cow<'a, str>,
    mode: u16,
    body: Body<'a>,
    /// Limits the body to the parts that the machine lacks.
    patch: Option<Patch>,
    context: Context,
}

impl<'a> Entry<'a> {
    fn metadata(path: impl Into<Cow<'a, str>>, body: Body<'a>) -> Self {
        let is_directory = matches!(body, Body::Directory);
        Self {
            path: path.into(),
            mode: if is_directory { 0o755 } else { 0o600 },
            body,
            patch: None,
            context: Context::Metadata,
        }
    }

    fn link(path: Cow<'a, str>, kind: EntryType, target: String) -> Self {
        Self {
            context: Context::Machine,
            ..Self::metadata(path, Body::Link(kind, target))
        }
    }

    fn size(&self) -> u64 {
        match (&self.patch, &self.body) {
            (Some(patch), _) => patch.sent().map(|range| range.end - range.start).sum(),
            (None, Body::Bytes(bytes)) => length(bytes),
            (None, Body::Source(_, file)) => file.size,
            (None, Body::Directory | Body::Link(..)) => 0,
        }
    }

    fn header(&self) -> io::Result<Vec<u8>> {
        let kind = match self.body {
            Body::Directory => EntryType::Directory,
            Body::Link(kind, _) => kind,
            Body::Bytes(_) | Body::Source(..) => EntryType::Regular,
        };
        // The machine must be able to read a patch, and sets the mode of the result.
        let mut header = blank(kind, self.patch.as_ref().map_or(self.mode, |_| 0o600));
        header.set_size(self.size());
        let path = format!("{UNPACK_DIR}/{}", self.path);
        let mut builder = Builder::new(Vec::new());
        match &self.body {
            Body::Link(_, target) => builder.append_link(&mut header, path, target)?,
            _ => builder.append_data(&mut header, path, io::empty())?,
        }
        let mut bytes = builder.into_inner()?;
        bytes.truncate(bytes.len().saturating_sub(END.len()));
        Ok(bytes)
    }

    fn stream(&self, encoder: &mut Encoder<'_>) -> Result<(), StreamError> {
        encoder.enter(self.context).map_err(StreamError::Link)?;
        let out = &mut |bytes: &[u8]| encoder.write(bytes).map_err(StreamError::Link);
        let unarchivable = |error: io::Error| StreamError::Source(error.to_string());
        out(&self.header().map_err(unarchivable)?)?;
        match (&self.body, &self.patch) {
            (Body::Directory | Body::Link(..), _) => {}
            (Body::Bytes(bytes), None) => out(bytes)?,
            (Body::Bytes(bytes), Some(patch)) => {
                stream_parts(&self.path, Ok(io::Cursor::new(&**bytes)), patch, out)?;
            }
            (Body::Source(from, file), None) => stream_source(from, file.sha256, file.size, out)?,
            (Body::Source(from, _), Some(patch)) => {
                stream_parts(from.as_str(), std::fs::File::open(from), patch, out)?;
            }
        }
        let pad = usize::try_from(padding(self.size())).unwrap_or(0);
        out(END.get(..pad).unwrap_or_default())
    }
}

fn length(bytes: &[u8]) -> u64 {
    u64::try_from(bytes.len()).unwrap_or(u64::MAX)
}

fn padding(size: u64) -> u64 {
    size.wrapping_neg() % BLOCK
}

/// The layout of an archive.
#[derive(Default)]
pub(super) struct Tar<'a> {
    entries: Vec<Entry<'a>>,
    /// The size of the archive before compression, in bytes.
    pub size: u64,
    /// The size of the file contents, in bytes.
    pub content: u64,
    /// The number of files whose content is sent.
    pub files: u64,
}

impl<'a> Tar<'a> {
    /// In a delta, unchanged files become hard links or stay in their directory, and large files become patches.
    /// Contents that the controller lacks are omitted. Fails if a path cannot be archived.
    pub(super) fn lay_out(
        bundle: &'a Bundle,
        plan: &'a Plan,
        changes: &Changes<'_>,
        kind: ArchiveKind,
    ) -> io::Result<Self> {
        let mut tar = Self::default();
        let base = changes.base().filter(|_| kind == ArchiveKind::Delta);
        let is_large = is_large(&bundle.manifest);
        let old_plan = base
            .filter(|_| is_large)
            .and_then(|base| Plan::of(base).ok());
        // The directory is created private; this entry sets its final mode.
        tar.entries.push(Entry::metadata("", Body::Directory));
        tar.add_plan(plan, old_plan.as_ref());
        tar.add_notes(bundle, changes);
        tar.entries
            .push(Entry::metadata("services/", Body::Directory));
        for (index, (name, service)) in bundle.manifest.services.iter().enumerate() {
            if base.is_none() || !changes.kept.contains_key(name) {
                let path = format!("services/{name}/");
                tar.entries.push(Entry::metadata(path, Body::Directory));
            }
            for entry in &service.files {
                match (base, changes.origin_in_delta(name, entry)) {
                    (None, _) | (_, Origin::Send) => {
                        let context = match changes.sensitivity(name, service, entry) {
                            Sensitivity::Verbatim => Context::Service(index),
                            Sensitivity::Rendered => Context::Machine,
                            Sensitivity::Private => Context::Private(tar.entries.len()),
                            Sensitivity::Secret => Context::Secret,
                        };
                        let patch = base.and_then(|_| changes.patch(name, entry));
                        tar.add_file(entry, bundle.contents.get(&entry.sha256), patch, context);
                    }
                    (Some(base), origin) if !is_large => {
                        for file in on_disk(entry).filter(|f| f.origin(origin) == Origin::Link) {
                            let target = format!("releases/{}/{}", base.digest(), file.path);
                            (tar.entries).push(Entry::link(file.path, EntryType::Link, target));
                        }
                    }
                    (Some(_), Origin::Link | Origin::Keep) => {}
                }
            }
        }
        tar.entries.sort_by_key(|entry| entry.context);
        tar.size = length(&END);
        for entry in &tar.entries {
            let size = entry.size().saturating_add(padding(entry.size()));
            tar.size = (tar.size).saturating_add(size.saturating_add(length(&entry.header()?)));
        }
        Ok(tar)
    }

    fn add_plan(&mut self, plan: &'a Plan, old: Option<&Plan>) {
        for (name, new, old) in [
            (
                "manifest.json",
                &plan.manifest,
                old.map(|old| &old.manifest),
            ),
            ("plan", &plan.plan, old.map(|old| &old.plan)),
            ("sums", &plan.sums, old.map(|old| &old.sums)),
        ] {
            self.entries.push(Entry {
                patch: old.and_then(|old| Patch::of_metadata(old, new)),
                ..Entry::metadata(name, Body::Bytes(new.as_slice().into()))
            });
        }
    }

    /// Adds the files that apply to this send only.
    fn add_notes(&mut self, bundle: &Bundle, changes: &Changes<'_>) {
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
                let body = Body::Bytes((text + "\n").into_bytes().into());
                self.entries.push(Entry::metadata(name, body));
            }
        }
    }

    fn add_file(
        &mut self,
        entry: &'a FileEntry,
        content: Option<&'a Content>,
        mut patch: Option<Patch>,
        context: Context,
    ) {
        for file in on_disk(entry) {
            let body = match content {
                Some(Content::Bytes(target)) if file.is_link => {
                    let target = String::from_utf8_lossy(target).into_owned();
                    (self.entries).push(Entry::link(file.path, EntryType::Symlink, target));
                    continue;
                }
                Some(Content::Bytes(bytes)) => Body::Bytes(bytes.as_slice().into()),
                Some(Content::Source(from)) => Body::Source(from, entry),
                Some(Content::Kept) | None => continue,
            };
            let added = Entry {
                path: file.path,
                mode: file.mode & 0o7777,
                body,
                patch: patch.take(),
                context,
            };
            self.content = self.content.saturating_add(added.size());
            self.files = self.files.saturating_add(1);
            self.entries.push(added);
        }
    }

    /// The instructions that complete the patched files, one line each.
    pub(super) fn patches(&self) -> Vec<String> {
        let line = |entry: &Entry<'_>| Some(entry.patch.as_ref()?.line(&entry.path, entry.mode));
        self.entries.iter().filter_map(line).collect()
    }

    /// Writes the archive in its form on the wire.
    pub(super) fn stream(
        &self,
        codec: Option<Codec>,
        cache: Option<&FrameCache>,
        out: Output<'_>,
    ) -> Result<(), StreamError> {
        let mut encoder = Encoder::new(codec, self.size, cache, out).map_err(StreamError::Link)?;
        // tar accepts a plain stream that is cut between entries, so that stream ends with a file that is always verified.
        let is_last = |entry: &&Entry<'_>| codec.is_none() && entry.path == "manifest.json";
        let (last, others): (Vec<_>, Vec<_>) = self.entries.iter().partition(is_last);
        for entry in others.into_iter().chain(last) {
            entry.stream(&mut encoder)?;
        }
        encoder.write(&END).map_err(StreamError::Link)?;
        encoder.finish().map_err(StreamError::Link)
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

/// Streams the parts of a file that `patch` sends. If the file has changed, the machine's verification fails, and the
/// full archive then reports the cause.
fn stream_parts(
    name: &str,
    file: io::Result<impl Read + io::Seek>,
    patch: &Patch,
    out: &mut dyn FnMut(&[u8]) -> Result<(), StreamError>,
) -> Result<(), StreamError> {
    let failed = |error: io::Error| match error.kind() {
        io::ErrorKind::UnexpectedEof => {
            StreamError::Source(format!("{name} changed while it was sent"))
        }
        _ => StreamError::Source(format!("{name}: {error}")),
    };
    let mut file = file.map_err(failed)?;
    let mut buffer = Vec::new();
    for range in patch.sent() {
        file.seek(SeekFrom::Start(range.start)).map_err(failed)?;
        for start in range.clone().step_by(READ_BYTES) {
            let left = usize::try_from(range.end - start).unwrap_or(READ_BYTES);
            buffer.resize(left.min(READ_BYTES), 0);
            file.read_exact(&mut buffer).map_err(failed)?;
            out(&buffer)?;
        }
    }
    Ok(())
}

fn stream_source(
    from: &Utf8Path,
    sha256: Digest,
    size: u64,
    out: &mut dyn FnMut(&[u8]) -> Result<(), StreamError>,
) -> Result<(), StreamError> {
    let unreadable = |error: io::Error| StreamError::Source(format!("{from}: {error}"));
    let changed = || StreamError::Source(format!("{from} changed while it was sent"));
    let mut file = std::fs::File::open(from).map_err(unreadable)?;
    let mut hasher = Hasher::default();
    let mut left = size;
    let mut buffer =
        vec![0; usize::try_from(size).map_or(READ_BYTES, |size| size.clamp(1, READ_BYTES))];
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
