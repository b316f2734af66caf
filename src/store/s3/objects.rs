//! The objects of one bucket as files and directories, for backups. A path is the URL of an object or a prefix.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, io};

use super::bucket::Bucket;
use super::download::StoredObject;
use super::error::Failure;
use super::listing::Listed;
use super::settings::Settings;
use super::upload::{Patience, Upload};
use crate::store::journal::clean;
use crate::store::variables;
use crate::types::S3Url;

/// A failed request is an [`io::Error`] with a [`crate::store::BackendError`]. Clones share their connections.
#[derive(Clone)]
pub(crate) struct Objects(Arc<Bucket>);

/// The names directly below a prefix.
pub(crate) struct Children {
    pub files: BTreeSet<String>,
    pub directories: Vec<String>,
    /// Whether the server has further names, but offers no way to list them.
    pub is_cut: bool,
}

impl Children {
    pub fn is_empty(&self) -> bool {
        self.files.is_empty() && self.directories.is_empty() && !self.is_cut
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

    /// Whether the access key `ID:SECRET` may write below `url`. It starts an upload, and aborts it.
    pub fn can_write(url: &S3Url, access_key: &str) -> io::Result<bool> {
        let (id, secret) = access_key.split_once(':').unwrap_or_default();
        let lookup = |name: &str| match name {
            "AWS_ACCESS_KEY_ID" => Some(id.to_owned()),
            "AWS_SECRET_ACCESS_KEY" => Some(secret.to_owned()),
            "AWS_SESSION_TOKEN" => None,
            _ => variables::lookup(name),
        };
        let settings = Settings::read(&url.bucket, &lookup).map_err(io::Error::other)?;
        let bucket = Bucket::new(url.to_string().into(), url.prefix.clone(), settings);
        let patience = Patience {
            is_interrupted: &|| false,
            is_urgent: false,
        };
        match Upload::start(bucket, "key-test", patience) {
            Ok(_) => Ok(true),
            // Some servers call a key of another form a bad request.
            Err(Failure::Response {
                status: 400 | 401 | 403,
                ..
            }) => Ok(false),
            Err(failure) => Err(failure.into()),
        }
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

    /// Lists only the names that begin with `start`, since others may be many.
    pub fn children(&self, directory: &Path, start: &str) -> io::Result<Children> {
        let prefix = self.prefix(directory)? + start;
        let listing = self.0.listing(&prefix, Some("/"))?;
        let name = |rest: &String| format!("{start}{rest}");
        Ok(Children {
            files: listing.objects.keys().map(name).collect(),
            directories: listing.directories.iter().map(name).collect(),
            is_cut: listing.is_cut,
        })
    }

    /// All objects below `directory`, each with its size and the Unix time of its upload.
    pub fn descendants(&self, directory: &Path) -> io::Result<Vec<(PathBuf, u64, i64)>> {
        let listing = self.0.listing(&self.prefix(directory)?, None)?;
        if listing.is_cut {
            return Err(io::Error::other(
                "the server lists only some of its objects",
            ));
        }
        let objects = listing.objects.into_values();
        let object = |one: Listed| (directory.join(one.name), one.bytes, one.modified);
        Ok(objects.map(object).collect())
    }

    /// The bucket that the requests for `path` reach, if that is not the one in the URL. An endpoint can select it.
    pub fn other_bucket(&self, path: &Path) -> io::Result<Option<String>> {
        let url = self.0.path.to_string_lossy();
        let own = url.trim_start_matches("s3://");
        // The alias of an access point stands for a bucket with another name.
        if own.ends_with("-s3alias") {
            return Ok(None);
        }
        // No object has this name, so that the listing is short.
        let listing = self.0.listing(&(self.prefix(path)? + "@bucket"), None)?;
        let listed = listing.bucket.map(|name| clean(&name));
        Ok(listed.filter(|name| !name.eq_ignore_ascii_case(own)))
    }

    /// Whether a write has shown that the bucket keeps the objects that are deleted.
    pub fn has_versions(&self) -> bool {
        self.0.has_versions()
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
    pub fn start_upload<'a>(&self, path: &Path, patience: Patience<'a>) -> io::Result<Upload<'a>> {
        let key = self.key(path)?;
        Ok(Upload::start(Arc::clone(&self.0), &key, patience)?)
    }

    /// Deletes every object below `directory`, and its file `last` only once the others are gone.
    pub fn remove_directory(&self, directory: &Path, last: &str) -> io::Result<()> {
        let prefix = self.prefix(directory)?;
        let listing = self.0.listing(&prefix, None)?;
        if listing.is_cut {
            return Err(io::Error::other(
                "the server lists only some of its objects",
            ));
        }
        let others = listing.objects.keys().filter(|name| *name != last);
        let keys: Vec<_> = others.map(|name| format!("{prefix}{name}")).collect();
        self.0.delete(&keys)?;
        Ok(self.0.delete(&[format!("{prefix}{last}")])?)
    }
}
