//! Runs a test with its backups in a directory, and again with them in a bucket.

use std::path::PathBuf;

use super::json;
use crate::store::s3::server::Minio;
use crate::support::{Bench, Seen};

/// Declares two tests for each function that takes a [`Location`]. `slow` limits the bucket to `tests/run all`.
macro_rules! on_both_locations {
    ($($test:ident $(: $tier:ident)?),+ $(,)?) => {$(
        mod $test {
            use crate::cli::backups::locations::Location;

            #[test]
            fn directory() {
                super::$test(Location::Directory);
            }

            #[test]
            fn bucket() {
                $($tier!();)?
                require!(crate::store::s3::server::minio(), "curl");
                super::$test(Location::Bucket);
            }
        }
    )+};
}

const BUCKET: &str = "s3://grid/";

#[derive(Clone, Copy, PartialEq)]
pub enum Location {
    Directory,
    Bucket,
}

/// A bench whose backups are below `parent`. The methods take the paths and URLs that grid prints.
pub struct Backups {
    bench: Bench,
    server: Option<Minio>,
    pub parent: &'static str,
}

impl Location {
    pub fn of(self, mut bench: Bench) -> Backups {
        let server = (self == Self::Bucket).then(Minio::start);
        bench
            .variables
            .extend(server.iter().flat_map(Minio::variables));
        Backups {
            bench,
            parent: server.as_ref().map_or("safe", |_| "s3://grid/safe"),
            server,
        }
    }
}

impl Backups {
    pub fn server(&self) -> &Minio {
        self.server.as_ref().unwrap()
    }

    pub fn back_up(&self, flags: &[&str]) -> Seen {
        self.grid(&[&["backup", "--all", self.parent], flags].concat())
    }

    /// Returns the new directory.
    #[track_caller]
    pub fn save(&self, exit: i32) -> String {
        let saved = json(
            "backup",
            self.back_up(&["--keep", "2", "--json"]).exits(exit),
        );
        let directory = saved["directory"].as_str().unwrap().to_owned();
        let is_marked = exit != 0 && self.server.is_none();
        assert_eq!(directory.ends_with(".incomplete"), is_marked);
        directory
    }

    pub fn recover(&self) -> Seen {
        self.grid(&["restore", "--all", self.parent, "--yes"])
    }

    /// MinIO has a directory for each object and each prefix.
    fn on_disk(&self, path: &str) -> PathBuf {
        match path.strip_prefix(BUCKET) {
            Some(key) => self.server().path(key),
            None => self.path(path),
        }
    }

    pub fn has(&self, path: &str) -> bool {
        self.on_disk(path).exists()
    }

    pub fn names_in(&self, directory: &str) -> Vec<String> {
        let entries = self.on_disk(directory).read_dir().into_iter().flatten();
        let mut names: Vec<_> = entries
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    pub fn count(&self) -> usize {
        self.names_in(self.parent).len()
    }

    pub fn get(&self, path: &str) -> Vec<u8> {
        match path.strip_prefix(BUCKET) {
            Some(key) => self.server().get(key).unwrap(),
            None => std::fs::read(self.path(path)).unwrap(),
        }
    }

    pub fn put(&self, path: &str, bytes: &[u8]) {
        match path.strip_prefix(BUCKET) {
            Some(key) => self.server().put(key, bytes),
            None => {
                std::fs::create_dir_all(self.path(path).parent().unwrap()).unwrap();
                std::fs::write(self.path(path), bytes).unwrap();
            }
        }
    }

    pub fn delete(&self, path: &str) {
        match path.strip_prefix(BUCKET) {
            Some(key) => self.server().delete(key),
            None => std::fs::remove_file(self.path(path)).unwrap(),
        }
    }

    pub fn copy_backup(&self, from: &str, to: &str) {
        for name in self.names_in(from) {
            self.put(
                &format!("{to}/{name}"),
                &self.get(&format!("{from}/{name}")),
            );
        }
    }

    pub fn remove_from_index(&self, directory: &str, key: &str) {
        let path = format!("{directory}/index.json");
        let mut index: serde_json::Value = serde_json::from_slice(&self.get(&path)).unwrap();
        index.as_object_mut().unwrap().remove(key).unwrap();
        self.put(&path, index.to_string().as_bytes());
    }
}

impl std::ops::Deref for Backups {
    type Target = Bench;

    fn deref(&self) -> &Bench {
        &self.bench
    }
}

impl std::ops::DerefMut for Backups {
    fn deref_mut(&mut self) -> &mut Bench {
        &mut self.bench
    }
}
