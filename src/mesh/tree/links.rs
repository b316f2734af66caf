//! Resolves symbolic links against the listed tree, as a machine will see them.

use camino::{Utf8Component, Utf8Path, Utf8PathBuf};

use super::{FileKind, Tree};

/// Linux follows this many links in one path.
const MAX_HOPS: usize = 40;

#[derive(Debug, thiserror::Error)]
pub(super) enum LinkError {
    #[error("is an absolute path")]
    Absolute,
    #[error("leaves the directory")]
    Outside,
    #[error("forms a loop")]
    Loop,
}

/// Checks the link at `path`. Its target need not exist, since a service may create it.
pub(super) fn check(tree: &Tree, path: &str) -> Result<(), LinkError> {
    let path = Utf8Path::new(path);
    let mut pending: Vec<Utf8Component<'_>> = path.components().rev().collect();
    let (mut resolved, mut hops) = (Utf8PathBuf::new(), 0);
    while let Some(component) = pending.pop() {
        match component {
            Utf8Component::Normal(name) => resolved.push(name),
            Utf8Component::ParentDir if resolved == "" => return Err(LinkError::Outside),
            Utf8Component::ParentDir => _ = resolved.pop(),
            Utf8Component::CurDir => {}
            Utf8Component::RootDir | Utf8Component::Prefix(_) => return Err(LinkError::Absolute),
        }
        if let Some(FileKind::Link(target)) = tree.get(resolved.as_str()) {
            hops += 1;
            if hops > MAX_HOPS {
                return Err(LinkError::Loop);
            }
            resolved.pop();
            pending.extend(target.components().rev());
        }
    }
    // A link to one of its own parents makes the tree endless for programs that follow links.
    if path.starts_with(resolved) {
        Err(LinkError::Loop)
    } else {
        Ok(())
    }
}
