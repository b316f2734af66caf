//! Locates the declaration's directory.

use std::path::{Path, PathBuf};

use camino::{Utf8Path, Utf8PathBuf};
use zeroize::Zeroizing;

use super::exit::{CommandError, Exit};
use crate::store::Identity;

/// Returns the given directory, or else the current one or its nearest parent with a `mesh.toml`.
pub(super) fn find(named: Option<&Utf8Path>) -> Result<Utf8PathBuf, CommandError> {
    let directory = match named {
        Some(directory) => require_directory(directory)?.to_owned(),
        None => nearest()?,
    };
    // Print the path as declaration errors do.
    let declaration = directory.join("mesh.toml");
    is_a_file(declaration.strip_prefix(".").unwrap_or(&declaration))?;
    Ok(directory)
}

/// Requires a directory. One from `$GRID_MESH` must also contain a declaration.
fn require_directory(directory: &Utf8Path) -> Result<&Utf8Path, CommandError> {
    let is_exported = is_mesh_from_env(directory);
    let source = if is_exported {
        "$GRID_MESH="
    } else {
        "--mesh "
    };
    let problem = match directory.file_name() {
        _ if !directory.exists() => "no such directory",
        _ if directory.is_dir() && is_exported && !has_declaration(directory) => {
            "mesh.toml not found"
        }
        _ if directory.is_dir() => return Ok(directory),
        Some("mesh.toml") => "expected the directory that contains this file",
        _ => "not a directory",
    };
    let error = CommandError::usage(format!("{source}{directory}: {problem}"));
    Err(if is_exported {
        error.hint(format!(
            "run `{}` to use the current directory, or set $GRID_MESH to a directory that contains mesh.toml",
            unset(directory)
        ))
    } else {
        error.hint("pass a directory that contains mesh.toml to `--mesh`, or create one with `grid init DIR`")
    })
}

fn nearest() -> Result<Utf8PathBuf, CommandError> {
    let here = std::env::current_dir()
        .map_err(|e| CommandError::failed(format!("failed to get the current directory: {e}")))?;
    let here = Utf8PathBuf::from_path_buf(here).map_err(|path| {
        CommandError::failed(format!("{}: path is not valid UTF-8", path.display()))
    })?;
    here.ancestors()
        .find(|directory| has_declaration(directory))
        .map(|directory| {
            // Keeps paths in messages short.
            if directory == here {
                Utf8PathBuf::from(".")
            } else {
                directory.to_owned()
            }
        })
        .ok_or_else(|| {
            CommandError::new(
                Exit::Declaration,
                anyhow::anyhow!("mesh.toml not found in the current directory or any parent"),
            )
            .hint("create a mesh with `grid init`, select one with `--mesh DIR`, or run `grid try` for a demo")
        })
}

/// Whether `mesh.toml` exists, even as a directory or broken link.
fn has_declaration(directory: &Utf8Path) -> bool {
    directory.join("mesh.toml").symlink_metadata().is_ok()
}

/// Accepts a path that is a file or does not exist.
pub(super) fn is_a_file(path: &Utf8Path) -> Result<(), CommandError> {
    let problem = if path.is_dir() {
        "a directory, not a file"
    } else if path.is_symlink() && !path.exists() {
        "a broken symbolic link"
    } else {
        return Ok(());
    };
    let error = anyhow::anyhow!("{path} is {problem}");
    Err(CommandError::new(Exit::Declaration, error)
        .hint("move it aside, then restore the file or create one with `grid init`"))
}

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

/// Whether a suggested command needs `--mesh` to reach the mesh `named`. `$GRID_MESH` may have been set for one command
/// only, which matters if the current directory has another mesh.
pub(super) fn needs_option(named: &Utf8Path, is_typed: bool) -> bool {
    if is_typed {
        named.is_dir()
    } else {
        !named.as_str().is_empty() && override_warning(named).is_some()
    }
}

/// The warning for when `$GRID_MESH` overrides a different mesh in the current directory.
pub(super) fn override_warning(named: &Utf8Path) -> Option<String> {
    if !is_mesh_from_env(named) {
        return None;
    }
    let (here, there) = (find(None).ok()?, find(Some(named)).ok()?);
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
    fn identity_of_grid_try_is_temporary_in_any_directory() {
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
