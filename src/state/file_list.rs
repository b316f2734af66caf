//! The files of one service in a manifest.
//!
//! A store of ten thousand machines has half a million entries, and those of current machines are never read. Lists
//! loaded from the store are therefore compressed until first access.

use std::ops::Deref;
use std::sync::OnceLock;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::mesh::FileMode;
use crate::types::{AbsolutePath, Digest, ReleasePath};

/// A file of a release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct FileEntry {
    /// The path relative to the release directory.
    pub path: ReleasePath,
    /// Permission bits. Octal 120777 marks a symbolic link, whose content is its target.
    pub mode: u16,
    /// `user` or `user:group`. Default: the user that receives the release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// The digest of the content.
    pub sha256: Digest,
    /// The size in bytes.
    pub size: u64,
    /// An absolute path at which the file is also installed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub install: Option<AbsolutePath>,
}

impl FileEntry {
    /// Whether the file is a symbolic link.
    #[must_use]
    pub fn is_link(&self) -> bool {
        self.mode == FileMode::SYMLINK.bits()
    }
}

/// File entries sorted by path. Dereferences to a slice.
#[derive(Debug, Clone, Default)]
pub struct FileList {
    listed: OnceLock<Vec<FileEntry>>,
    /// The entries as LZ4-compressed JSON. Empty if they were never packed.
    packed: Box<[u8]>,
}

impl FileList {
    /// Compresses the entries until their next access.
    pub fn pack(&mut self) {
        if let Some(files) = self.listed.take().filter(|files| !files.is_empty()) {
            // Serializing a `FileEntry` cannot fail.
            let json = serde_json::to_vec(&files).unwrap_or_default();
            self.packed = lz4_flex::block::compress_prepend_size(&json).into();
        }
    }

    /// Whether the entries are still compressed.
    #[cfg(test)]
    pub fn is_packed(&self) -> bool {
        self.listed.get().is_none()
    }

    fn unpack(&self) -> Vec<FileEntry> {
        let json = lz4_flex::block::decompress_size_prepended(&self.packed);
        // Cannot fail: `pack` produced these bytes in this process.
        serde_json::from_slice(&json.unwrap_or_default()).unwrap_or_default()
    }
}

impl Deref for FileList {
    type Target = [FileEntry];

    fn deref(&self) -> &[FileEntry] {
        self.listed.get_or_init(|| self.unpack())
    }
}

impl From<Vec<FileEntry>> for FileList {
    fn from(files: Vec<FileEntry>) -> Self {
        Self {
            listed: OnceLock::from(files),
            packed: Box::default(),
        }
    }
}

impl FromIterator<FileEntry> for FileList {
    fn from_iter<I: IntoIterator<Item = FileEntry>>(files: I) -> Self {
        Vec::from_iter(files).into()
    }
}

impl<'a> IntoIterator for &'a FileList {
    type Item = &'a FileEntry;
    type IntoIter = std::slice::Iter<'a, FileEntry>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl PartialEq for FileList {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for FileList {}

impl Serialize for FileList {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (**self).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for FileList {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::deserialize(deserializer).map(Self::from)
    }
}

impl schemars::JsonSchema for FileList {
    fn inline_schema() -> bool {
        true
    }
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "FileList".into()
    }
    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        Vec::<FileEntry>::json_schema(generator)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_packed_is_listed_as_it_was_once_somebody_looks() {
        let file = |n: usize| FileEntry {
            path: ReleasePath::of(format!("services/app/bindings/broker-{n}/username")).unwrap(),
            mode: 0o640,
            owner: (n.is_multiple_of(2)).then(|| "app:app".to_owned()),
            sha256: Digest::of(&[7, 7]),
            size: 7,
            install: (n == 3).then(|| AbsolutePath::new("/etc/app").unwrap()),
        };
        for count in [0, 1, 43] {
            let files: Vec<FileEntry> = (0..count).map(file).collect();
            let list = FileList::from(files.clone());
            let mut packed = list.clone();
            packed.pack();
            assert!(packed.listed.get().is_none());
            packed.pack();
            assert_eq!(*packed, *files);
            assert_eq!(packed, list);
            let written = serde_json::to_string(&packed).unwrap();
            assert_eq!(written, serde_json::to_string(&files).unwrap());
            assert_eq!(serde_json::from_str::<FileList>(&written).unwrap(), list);
        }
    }
}
