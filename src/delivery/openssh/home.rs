//! Resolves paths against `$HOME`, which `ssh` ignores in favour of the user database.

use std::path::{Path, PathBuf};

use nix::unistd::{Uid, User};

pub(super) struct Home {
    passwd: PathBuf,
    /// `$HOME`, if it is a different directory.
    relocated: Option<PathBuf>,
}

impl Home {
    pub(super) fn new(home: Option<&Path>) -> Self {
        let user = User::from_uid(Uid::current()).ok().flatten();
        let passwd = user.map_or_else(|| "/".into(), |user| user.dir);
        let relocated = home.filter(|home| passwd.canonicalize().ok() != home.canonicalize().ok());
        Self {
            relocated: relocated.map(Path::to_owned),
            passwd,
        }
    }

    /// The file that `ssh` reads for `path`.
    pub(super) fn original(&self, path: &str) -> PathBuf {
        self.relative(path)
            .map_or_else(|| path.into(), |rest| self.passwd.join(rest))
    }

    /// The counterpart of `path` in a relocated `$HOME`, if it exists or has tokens left to expand.
    pub(super) fn relocated(&self, path: &str) -> Option<PathBuf> {
        let rest = self.relative(path)?;
        let file = self.relocated.as_ref()?.join(rest);
        (file.exists() || rest.to_string_lossy().contains('%')).then_some(file)
    }

    /// `ssh -G` prints some paths as written and others expanded.
    fn relative<'a>(&self, path: &'a str) -> Option<&'a Path> {
        [Path::new("~"), Path::new("%d"), self.passwd.as_path()]
            .into_iter()
            .find_map(|home| Path::new(path).strip_prefix(home).ok())
    }
}
