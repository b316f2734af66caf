//! Detects `$GRID_MESH` and `$GRID_IDENTITY` values left over from another mesh, typically after `grid try`.

use std::path::{Path, PathBuf};

use camino::Utf8Path;
use zeroize::Zeroizing;

use super::folder;
use crate::store::Identity;

/// The name prefix of the default `grid try` directory.
pub(super) const TRIAL: &str = "grid-try-";
/// The shell command that leaves a trial mesh.
pub(super) const UNSET: &str = "unset GRID_MESH GRID_IDENTITY";

/// Whether `folder` is the value of `$GRID_MESH`.
pub(super) fn is_mesh_from_env(folder: &Utf8Path) -> bool {
    std::env::var_os("GRID_MESH").is_some_and(|named| named == folder.as_str())
}

/// The path in `$GRID_IDENTITY`, or `None` if the value is the key itself.
pub(super) fn identity() -> Option<PathBuf> {
    let named = Zeroizing::new(std::env::var("GRID_IDENTITY").ok()?);
    Identity::file_named(&named).map(Path::to_owned)
}

/// The shell command that deselects the mesh in `folder`. Keeps an identity stored elsewhere, which may be intended.
pub(super) fn unset(folder: &Utf8Path) -> &'static str {
    match identity() {
        Some(path) if path.starts_with(folder) => UNSET,
        _ => "unset GRID_MESH",
    }
}

/// Whether a file is in the temporary directory or a `grid try` directory.
pub(super) fn is_temporary(path: &Path) -> bool {
    let is_trial = |part: &std::ffi::OsStr| part.to_string_lossy().starts_with(TRIAL);
    path.starts_with(std::env::temp_dir()) || path.iter().any(is_trial)
}

/// The warning for when `$GRID_MESH` overrides a different mesh in the current directory.
pub(super) fn override_warning(named: &Utf8Path) -> Option<String> {
    if !is_mesh_from_env(named) {
        return None;
    }
    let (here, there) = (folder::find(None).ok()?, folder::find(Some(named)).ok()?);
    (there.canonicalize().ok()? != here.canonicalize().ok()?).then(|| {
        format!(
            "using {named} from $GRID_MESH; run `{}` to use the mesh in the current directory",
            unset(named)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_of_a_try_is_temporary_wherever_the_try_was_made() {
        let home = Path::new("/home/maria");
        assert!(is_temporary(
            &home.join("grid-try-5e1d20c4a7f3/identity.txt")
        ));
        assert!(is_temporary(
            &std::env::temp_dir().join("mesh/identity.txt")
        ));
        assert!(!is_temporary(&home.join(".config/grid/identity.txt")));
    }
}
