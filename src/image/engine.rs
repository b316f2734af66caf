//! The controller's podman or Docker.

use std::fs::{self, File, Permissions};
use std::io::{self, Seek as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use super::{ImageFiles, Result};
use crate::delivery::sanitize;
use crate::mesh::extensions::image::{BuildContext, ContextFile};
use crate::types::{Digest, child};

const TIMEOUT: Duration = Duration::from_secs(600);
const MAX_OUTPUT_BYTES: u64 = 1 << 20;
const MAX_LOG_LINES: usize = 15;

pub(crate) struct Engine(String);

impl Engine {
    /// `$GRID_ENGINE`, or the first engine that answers.
    pub fn find() -> Result<Self> {
        let names = std::env::var("GRID_ENGINE").map_or_else(
            |_| vec!["docker".to_owned(), "podman".to_owned()],
            |name| vec![name],
        );
        let mut causes = Vec::new();
        for engine in names.into_iter().map(Self) {
            match engine.run(&["version"], Duration::from_secs(30)) {
                Ok(_) => return Ok(engine),
                Err(cause) => causes.push(cause),
            }
        }
        Err(format!(
            "this computer has no container engine: {}",
            causes.join("; ")
        ))
    }

    /// Returns the output. An error has the end of the log, to which a build also writes its output.
    fn run(&self, arguments: &[&str], timeout: Duration) -> Result<String> {
        let failed =
            |cause: String| format!("`{} {}` {cause}", self.0, arguments.first().unwrap_or(&""));
        let mut log =
            tempfile::tempfile().map_err(|error| failed(format!("has no log file: {error}")))?;
        let mut command = Command::new("sh");
        command
            .args([
                "-c",
                r#"[ "$1" != build ] || exec >&2; exec "$0" "$@""#,
                &self.0,
            ])
            .args(arguments);
        command
            .stdin(Stdio::null())
            .stderr(log.try_clone().map_err(|error| failed(error.to_string()))?);
        let output =
            child::run(&mut command, timeout, MAX_OUTPUT_BYTES, drop).map_err(|error| {
                let _ = log
                    .seek(io::SeekFrom::End(-8192))
                    .or_else(|_| log.seek(io::SeekFrom::Start(0)));
                let mut bytes = Vec::new();
                let _ = io::Read::read_to_end(&mut log, &mut bytes);
                let text = String::from_utf8_lossy(&bytes);
                let mut lines = Vec::from_iter(
                    text.lines()
                        .rev()
                        .filter(|line| !line.trim().is_empty())
                        .take(MAX_LOG_LINES)
                        .map(sanitize),
                );
                lines.reverse();
                failed(format!("{error}: {}", lines.join("\n")))
            })?;
        Ok(String::from_utf8_lossy(&output).trim().to_owned())
    }

    /// Builds from a copy of the hashed files, so that the engine sees no others.
    pub fn build(&self, context: &BuildContext, tag: &str) -> Result<()> {
        let directory = tempfile::tempdir()
            .map_err(|error| format!("failed to create a temporary directory: {error}"))?;
        let (root, file) = (
            directory.path().join("context"),
            directory.path().join("Containerfile"),
        );
        fs::create_dir(&root)
            .and_then(|()| fs::write(&file, &context.instructions))
            .map_err(|error| format!("failed to copy the context: {error}"))?;
        for (path, kind) in &context.files {
            copy(
                context.directory.join(path).as_std_path(),
                (&root, path),
                kind,
            )
            .map_err(|error| format!("failed to copy {path}: {error}"))?;
        }
        let (root, file) = (root.to_string_lossy(), file.to_string_lossy());
        let platform = context
            .platform
            .iter()
            .flat_map(|platform| ["--platform", platform]);
        let arguments = ["build", "--force-rm", "--tag", tag, "--file", &file]
            .into_iter()
            .chain(platform)
            .chain([&*root]);
        self.run(&Vec::from_iter(arguments), context.timeout)
            .map(drop)
    }

    /// The engine's own ID for an image.
    pub fn inspect(&self, name: &str) -> Result<String> {
        self.run(&["image", "inspect", "--format", "{{.Id}}", name], TIMEOUT)
    }

    pub fn save(&self, name: &str) -> Result<ImageFiles> {
        ImageFiles::temporary(|path| {
            self.run(
                &["save", "--output", &path.to_string_lossy(), name],
                TIMEOUT,
            )
            .map(drop)
        })
    }

    pub fn tag(&self, name: &str, tag: &str) -> Result<()> {
        self.run(&["tag", name, tag], TIMEOUT).map(drop)
    }

    /// A failure leaves only a tag behind.
    pub fn untag(&self, tag: &str) {
        let _ = self.run(&["rmi", tag], TIMEOUT);
    }
}

impl ImageFiles {
    /// Opens the archive that `write` creates at a temporary path.
    pub(super) fn temporary(write: impl FnOnce(&Path) -> Result<()>) -> Result<Self> {
        let directory = tempfile::tempdir()
            .map_err(|error| format!("failed to create a temporary directory: {error}"))?;
        let path = directory.path().join("image.tar");
        write(&path)?;
        let mut files = Self::open(&path)
            .map_err(|error| format!("failed to read the saved image: {error}"))?;
        files.temporary = Some(directory);
        Ok(files)
    }
}

/// Gives the copy the modes of a git checkout, whatever the umask.
fn copy(source: &Path, (root, path): (&Path, &str), kind: &ContextFile) -> io::Result<()> {
    let target = root.join(path);
    for parent in Vec::from_iter(
        target
            .ancestors()
            .skip(1)
            .take_while(|parent| !parent.exists()),
    )
    .into_iter()
    .rev()
    {
        fs::create_dir(parent)?;
        fs::set_permissions(parent, Permissions::from_mode(0o755))?;
    }
    match kind {
        ContextFile::Link(link) => std::os::unix::fs::symlink(link, target),
        ContextFile::Regular {
            digest,
            is_executable,
        } => {
            fs::copy(source, &target)?;
            fs::set_permissions(
                &target,
                Permissions::from_mode(if *is_executable { 0o755 } else { 0o644 }),
            )?;
            match Digest::of_reader(&mut File::open(target)?)?.0 == *digest {
                true => Ok(()),
                false => Err(io::Error::other("the file changed during the push")),
            }
        }
    }
}
