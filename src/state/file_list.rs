//! The files of one service in a manifest.
//!
//! A store of ten thousand machines has half a million entries, and those of current machines are never read. Lists
//! loaded from the store are therefore compressed until first access.

use std::ops::Deref;
use std::sync::OnceLock;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::packed_files::PackedFiles;
use crate::mesh::FileMode;
use crate::types::{AbsolutePath, Digest, ReleasePath};

/// A file of a release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct FileEntry {
    /// The path relative to the release directory.
    pub path: ReleasePath,
    /// Permission bits. Octal 120777 marks a symbolic link, whose content is its target. 40000 plus the
    /// permission bits, if declared, marks a directory, and 160000 a path at which no file may exist.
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
    pub fn is_link(&self) -> bool {
        self.mode == FileMode::SYMLINK.bits()
    }

    pub(crate) fn is_directory(&self) -> bool {
        FileMode::from_entry(self.mode).is_some_and(FileMode::is_directory)
    }

    pub(crate) fn is_absent(&self) -> bool {
        self.mode == FileMode::ABSENT.bits()
    }
}

/// File entries sorted by path. Dereferences to a slice.
#[derive(Debug, Clone, Default)]
pub struct FileList {
    listed: OnceLock<Vec<FileEntry>>,
    packed: Option<PackedFiles>,
}

impl FileList {
    /// Compresses the entries until their next access.
    pub fn pack(&mut self) {
        if let Some(files) = self.listed.take().filter(|files| !files.is_empty()) {
            self.packed = Some(PackedFiles::of(&files));
        }
    }

    /// Whether the entries are still compressed.
    #[cfg(test)]
    pub fn is_packed(&self) -> bool {
        self.listed.get().is_none()
    }

    /// The digests of the contents, without unpacking the list.
    pub(crate) fn digests(&self) -> Vec<Digest> {
        match &self.packed {
            Some(packed) => packed.digests.to_vec(),
            None => self.iter().map(|file| file.sha256).collect(),
        }
    }

    fn unpack(&self) -> Vec<FileEntry> {
        self.packed
            .as_ref()
            .map_or_else(Vec::new, PackedFiles::unpack)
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
            packed: None,
        }
    }
}

impl FromIterator<FileEntry> for FileList {
    fn from_iter<I: IntoIterator<Item = FileEntry>>(files: I) -> Self {
        files.into_iter().collect::<Vec<_>>().into()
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
        // A comparison leaves a packed list packed.
        match (&self.packed, &other.packed) {
            (Some(ours), Some(theirs)) => ours == theirs,
            (Some(packed), None) => *packed == PackedFiles::of(other),
            (None, Some(packed)) => *packed == PackedFiles::of(self),
            (None, None) => **self == **other,
        }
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
    use proptest::prelude::*;
    use proptest::{collection, option};

    use super::*;

    fn entry() -> impl Strategy<Value = FileEntry> {
        // "é" and "è" share their first byte.
        let fields = (
            "[aéè]{1,2}(/[aé])?",
            0..2_u16,
            option::of("a?"),
            0..2_u8,
            127..129_u64,
            option::of("/[ab]"),
        );
        fields.prop_map(|(path, mode, owner, content, size, install)| FileEntry {
            path: path.parse().unwrap(),
            mode,
            owner,
            sha256: Digest::of(&[content]),
            size,
            install: install.map(|path| path.parse().unwrap()),
        })
    }

    fn packed(files: &[FileEntry]) -> FileList {
        let mut list = FileList::from(files.to_vec());
        list.pack();
        list.pack();
        list
    }

    proptest! {
        #[test]
        fn packed_list_round_trips(files in collection::vec(entry(), 0..8)) {
            let list = packed(&files);
            prop_assert!(list.digests().iter().eq(files.iter().map(|file| &file.sha256)));
            prop_assert!(files.is_empty() || list.is_packed());
            prop_assert_eq!(&*list, &*files);
            let json = serde_json::to_string(&list).unwrap();
            prop_assert_eq!(&json, &serde_json::to_string(&files).unwrap());
            prop_assert_eq!(serde_json::from_str::<FileList>(&json).unwrap(), list);
        }

        #[test]
        fn a_packed_list_differs_exactly_when_a_field_does(
            files in collection::vec(entry(), 1..4), other in entry(), field in 0..7,
        ) {
            let mut changed = files.clone();
            let last = changed.last_mut().unwrap();
            match field {
                0 => last.path = other.path,
                1 => last.mode = other.mode,
                2 => last.owner = other.owner,
                3 => last.sha256 = other.sha256,
                4 => last.size = other.size,
                5 => last.install = other.install,
                _ => drop(changed.pop()),
            }
            let (expected, listed) = (files == changed, FileList::from(changed.clone()));
            prop_assert_eq!(packed(&files) == packed(&changed), expected);
            prop_assert_eq!(packed(&files) == listed, expected);
            prop_assert_eq!(listed == packed(&files), expected);
        }
    }
}
