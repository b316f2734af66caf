//! Puts a service's files at absolute paths into its containers.
//!
//! Each has a copy in the service's directory, so that a container sees the files of its own version.

use crate::mesh::image::{Image, MAX_MOUNTS, MOUNTS_DIRECTORY};
use crate::state::manifest::FileEntry;
use crate::types::{ReleasePath, ServiceName};

const FILE_TYPE_BITS: u16 = 0o170_000;

/// The path of `file` in the container, if it is a regular file. An engine's option cannot hold a colon.
fn mount_point(file: &FileEntry) -> Option<&str> {
    let path = file.install.as_ref()?.as_str();
    (file.mode & FILE_TYPE_BITS == 0 && !path.contains(':')).then_some(path)
}

/// Adds the copies to the service's own `files`, and returns their paths in the container. With a private network, the
/// machine no longer gets those files.
pub(in crate::compose) fn add(
    service: &ServiceName,
    image: &Image,
    files: &mut Vec<FileEntry>,
) -> Vec<String> {
    let (mut mounts, mut copies) = (Vec::new(), Vec::new());
    if files.iter().filter_map(mount_point).count() > MAX_MOUNTS {
        return mounts;
    }
    for file in files.iter_mut() {
        let Some(target) = mount_point(file) else {
            continue;
        };
        let Ok(path) = ReleasePath::new(&format!("services/{service}/{MOUNTS_DIRECTORY}{target}"))
        else {
            continue;
        };
        mounts.push(target.to_owned());
        copies.push(FileEntry {
            path,
            owner: None,
            install: None,
            ..file.clone()
        });
        if image.is_private() {
            (file.install, file.owner) = (None, None);
        }
    }
    files.append(&mut copies);
    mounts.sort();
    mounts
}
