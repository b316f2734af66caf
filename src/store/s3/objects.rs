//! The objects of one bucket as files and directories, for backups. A path is the URL of an object or a prefix.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::{fmt, io};

use super::bucket::Bucket;
use super::download::StoredObject;
use super::settings::Settings;
use super::upload::Upload;
use crate::store::variables;
use crate::types::S3Url;

/// A failed request is an [`io::Error`] with a [`crate::store::BackendError`]. Clones share their connections.
#[derive(Clone)]
pub(crate) struct Objects(Arc<Bucket>);

/// The names directly below a prefix.
pub(crate) struct Children {
    pub files: BTreeSet<String>,
    pub directories: Vec<String>,
}

impl Children {
    pub fn is_empty(&self) -> bool {
        self.files.is_empty() && self.directories.is_empty()
    }
}

impl fmt::Debug for Objects {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Objects({})", self.0.path.display())
    }
}

impl Objects {
    /// Reads the settings for the bucket of `url`. The first request connects.
    pub fn new(url: &S3Url) -> io::Result<Self> {
        let settings = Settings::read(&url.bucket, &variables::lookup).map_err(io::Error::other)?;
        let root = format!("s3://{}", url.bucket);
        Ok(Self(Bucket::new(root.into(), String::new(), settings)))
    }

    fn key(&self, path: &Path) -> io::Result<String> {
        let key = path.strip_prefix(&self.0.path).map_err(io::Error::other)?;
        Ok(key.to_string_lossy().into_owned())
    }

    /// Ends in a slash, so that it matches no longer name.
    fn prefix(&self, directory: &Path) -> io::Result<String> {
        let key = self.key(directory)?;
        Ok(if key.is_empty() { key } else { key + "/" })
    }

    /// Lists only the names that begin with `start`. Others may be many, or have characters that fail a listing.
    pub fn children(&self, directory: &Path, start: &str) -> io::Result<Children> {
        let (objects, directories) = self.0.list_children(&(self.prefix(directory)? + start))?;
        let name = |rest: &String| format!("{start}{rest}");
        Ok(Children {
            files: objects.iter().map(|object| name(&object.name)).collect(),
            directories: directories.iter().map(name).collect(),
        })
    }

    /// Fails with [`io::ErrorKind::NotFound`] if the object is missing or empty.
    pub fn open(&self, path: &Path) -> io::Result<StoredObject> {
        StoredObject::open(Arc::clone(&self.0), self.key(path)?)
    }

    pub fn put(&self, path: &Path, bytes: Vec<u8>) -> io::Result<()> {
        self.0.put(&self.key(path)?, bytes.into())?;
        Ok(())
    }

    /// Tests the right to write.
    pub fn start_upload(&self, path: &Path) -> io::Result<Upload> {
        Ok(Upload::start(Arc::clone(&self.0), &self.key(path)?)?)
    }

    /// Deletes every object below `directory`, and its file `last` only once the others are gone.
    pub fn remove_directory(&self, directory: &Path, last: &str) -> io::Result<()> {
        let prefix = self.prefix(directory)?;
        let names = self.0.list(&prefix)?.into_iter().map(|object| object.name);
        let others = names.filter(|name| name != last);
        let keys: Vec<_> = others.map(|name| format!("{prefix}{name}")).collect();
        self.0.delete(&keys)?;
        Ok(self.0.delete(&[format!("{prefix}{last}")])?)
    }
}
