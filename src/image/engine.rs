//! The controller's podman or Docker.

use std::fs::{self, File, Permissions};
use std::io::{self, Seek as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use jiff::Timestamp;

use super::error::EngineFailure;
use super::{ImageError, ImageFiles, Result};
use crate::delivery::sanitize;
use crate::mesh::image::{BuildContext, ContextFile, ImageName};
use crate::types::excerpt::{MAX_LINES, excerpt};
use crate::types::{Digest, Secret, child};

const TIMEOUT: Duration = Duration::from_secs(600);
const MAX_OUTPUT_BYTES: u64 = 1 << 20;
const MAX_LOG_BYTES: i64 = 65_536;

/// The values of the build secrets, by their IDs.
pub(super) type BuildSecrets<'a> = Vec<(&'a str, Secret)>;

pub(crate) struct Engine {
    program: String,
    is_podman: bool,
}

impl Engine {
    /// `$GRID_ENGINE`, or the first engine that answers.
    pub fn find() -> Result<Self> {
        let names = std::env::var("GRID_ENGINE").map_or_else(
            |_| vec!["docker".to_owned(), "podman".to_owned()],
            |name| vec![name],
        );
        let mut causes = Vec::new();
        for program in names {
            let engine = Self {
                program,
                is_podman: false,
            };
            match engine.run(&["version"], Duration::from_secs(30)) {
                Ok(version) => {
                    let is_podman =
                        version.contains("Podman") || engine.program.ends_with("podman");
                    return Ok(Self {
                        is_podman,
                        ..engine
                    });
                }
                Err(cause) => causes.push(cause),
            }
        }
        Err(ImageError::NoEngine(causes))
    }

    fn run(&self, arguments: &[&str], timeout: Duration) -> Result<String> {
        self.run_with(arguments, &[], &[], timeout)
    }

    /// Returns the output. An error has the end of the log, to which a build also writes its output.
    fn run_with(
        &self,
        arguments: &[&str],
        variables: &[(&str, &str)],
        secrets: &[(&str, Secret)],
        timeout: Duration,
    ) -> Result<String> {
        let verb = arguments.first().unwrap_or(&"");
        let name = || format!("{} {verb}", self.program);
        let log = tempfile::tempfile().map_err(|source| ImageError::CreateLog {
            command: name(),
            source,
        })?;
        let stderr = log.try_clone().map_err(|source| ImageError::ShareLog {
            command: name(),
            source,
        })?;
        let mut command = Command::new("sh");
        command
            .args(["-c", r#"[ "$1" != build ] || exec >&2; exec "$0" "$@""#])
            .arg(&self.program)
            .args(arguments)
            .envs(variables.iter().copied())
            .stdin(Stdio::null())
            .stderr(stderr);
        let output =
            child::run(&mut command, timeout, MAX_OUTPUT_BYTES, drop).map_err(|cause| {
                ImageError::Engine(EngineFailure {
                    command: name(),
                    cause,
                    log: last_lines(log, secrets),
                })
            })?;
        Ok(String::from_utf8_lossy(&output).trim().to_owned())
    }

    /// Builds from a copy of the hashed files, so that the engine sees no others.
    pub fn build(
        &self,
        context: &BuildContext,
        secrets: &BuildSecrets<'_>,
        tag: &str,
    ) -> Result<()> {
        let directory = tempfile::Builder::new()
            .permissions(Permissions::from_mode(0o700))
            .tempdir()
            .map_err(ImageError::io("create a temporary directory"))?;
        let (root, file) = (
            directory.path().join("context"),
            directory.path().join("Containerfile"),
        );
        fs::create_dir(&root)
            .and_then(|()| fs::write(&file, &context.instructions))
            // Otherwise the engine would apply a .dockerignore that another file overrides.
            .and_then(|()| fs::write(file.with_extension("dockerignore"), ".git\n"))
            .map_err(ImageError::io("copy the context"))?;
        for (path, kind) in &context.files {
            copy(
                context.directory.join(path).as_std_path(),
                (&root, path),
                kind,
            )
            .map_err(ImageError::io(format!("copy {path}")))?;
        }
        let (root, file) = (root.to_string_lossy(), file.to_string_lossy());
        let mut options = build_options(context);
        for (id, secret) in secrets {
            let path = directory.path().join(format!("secret.{id}"));
            fs::write(&path, as_file(secret).expose())
                .map_err(ImageError::io(format!("write the build secret {id}")))?;
            options.push(format!("--secret=id={id},src={}", path.display()));
        }
        let mut arguments = vec!["build", "--force-rm", "--tag", tag, "--file", &file];
        arguments.extend(options.iter().map(String::as_str));
        arguments.push(&root);
        // podman's default format drops HEALTHCHECK and SHELL.
        let mut variables = vec![("BUILDAH_FORMAT", "docker")];
        // Docker before 23 needs the request, and a later one without buildx refuses it.
        if !secrets.is_empty() || context.instructions.contains("--mount=") {
            variables.push(("DOCKER_BUILDKIT", "1"));
        }
        self.run_with(&arguments, &variables, secrets, context.timeout)
            .map(drop)
    }

    /// Returns the engine's own ID for the image.
    pub fn pull(&self, image: &ImageName) -> Result<String> {
        let pull = |name: &str| {
            let mut arguments = vec!["pull", "--quiet"];
            arguments.extend(
                image
                    .platform
                    .iter()
                    .flat_map(|platform| ["--platform", platform]),
            );
            arguments.push(name);
            self.run(&arguments, image.timeout)?;
            self.inspect(name)
        };
        match pull(&image.name) {
            // Unlike Docker, podman has no default registry.
            Err(ImageError::Engine(failure))
                if self.is_podman && failure.mentions("short-name") =>
            {
                pull(&format!("docker.io/{}", image.name))
            }
            result => result,
        }
    }

    /// The engine's own ID for the image, if it has that image for the declared platform.
    pub fn look_up(&self, image: &ImageName) -> Result<String> {
        let ImageName { name, platform, .. } = image;
        if let Some(platform) = platform {
            let format = "{{.Os}}/{{.Architecture}}";
            let found = self.run(&["image", "inspect", "--format", format, name], TIMEOUT)?;
            if !platform.split('/').take(2).eq(found.split('/')) {
                return Err(ImageError::Platform(sanitize(&format!(
                    "this computer has {name} only for {found}"
                ))));
            }
        }
        self.inspect(name)
    }

    /// The engine's own ID for an image.
    pub fn inspect(&self, name: &str) -> Result<String> {
        self.run(&["image", "inspect", "--format", "{{.Id}}", name], TIMEOUT)
    }

    pub fn created(&self, name: &str) -> Result<Option<Timestamp>> {
        let arguments = ["image", "inspect", "--format", "{{json .Created}}", name];
        Ok(parse_created(&self.run(&arguments, TIMEOUT)?))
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

/// Parses an engine's `Created`, in JSON. For an image without a time, that is empty, null or in the year 1.
pub(super) fn parse_created(json: &str) -> Option<Timestamp> {
    let time: Timestamp = serde_json::from_str(json).ok()?;
    (time >= Timestamp::UNIX_EPOCH).then_some(time)
}

fn build_options(context: &BuildContext) -> Vec<String> {
    let mut options = Vec::new();
    options.extend(
        context
            .platform
            .iter()
            .map(|name| format!("--platform={name}")),
    );
    options.extend(context.target.iter().map(|name| format!("--target={name}")));
    for (name, value) in &context.arguments {
        options.push(format!("--build-arg={name}={value}"));
    }
    options
}

/// Reading a secret has removed its last line end, without which OpenSSH cannot load a key. A token needs none.
fn as_file(secret: &Secret) -> Secret {
    let mut secret = secret.without_byte_order_mark();
    // Nor can it load one with the line ends of Windows.
    if secret.expose().starts_with("-----BEGIN OPENSSH") {
        secret = Secret::new(secret.expose().replace("\r\n", "\n"));
    }
    let mut ends = ["\r\n", "\n"].into_iter();
    let end = ends.find(|end| secret.expose().contains(end));
    Secret::new([secret.expose(), end.unwrap_or_default()].concat())
}

/// An excerpt of the end of `log`, without the `secrets` that a build has printed.
fn last_lines(mut log: File, secrets: &[(&str, Secret)]) -> Vec<String> {
    let is_cut = log.seek(io::SeekFrom::End(-MAX_LOG_BYTES)).is_ok();
    if !is_cut {
        let _ = log.rewind();
    }
    let mut bytes = Vec::new();
    let _ = io::Read::read_to_end(&mut log, &mut bytes);
    // Docker colours the errors of a step. This also removes a secret's own control characters.
    let plain = |text: &str| anstream::adapter::strip_str(text).to_string();
    let mut text = plain(&String::from_utf8_lossy(&bytes));
    // An engine puts a prefix before each line.
    let files = secrets
        .iter()
        .map(|(_, secret)| as_file(secret))
        .collect::<Vec<_>>();
    let parts = files.iter().flat_map(|file| file.expose().lines());
    for part in parts.map(plain).filter(|part| !part.trim().is_empty()) {
        text = text.replace(part.trim(), "[secret]");
    }
    // The first line may start inside a secret.
    let whole = text.lines().skip(usize::from(is_cut));
    let lines = whole.filter(|line| !line.trim().is_empty()).map(sanitize);
    excerpt(&lines.collect::<Vec<_>>(), MAX_LINES)
}

impl ImageFiles {
    /// Opens the archive that `write` creates at a temporary path.
    pub(super) fn temporary(write: impl FnOnce(&Path) -> Result<()>) -> Result<Self> {
        let directory =
            tempfile::tempdir().map_err(ImageError::io("create a temporary directory"))?;
        let path = directory.path().join("image.tar");
        write(&path)?;
        let mut files = Self::open(&path).map_err(ImageError::io("read the saved image"))?;
        files.temporary = Some(directory);
        Ok(files)
    }
}

/// Gives the copy the modes of a git checkout, whatever the umask.
fn copy(source: &Path, (root, path): (&Path, &str), kind: &ContextFile) -> io::Result<()> {
    let target = root.join(path);
    for parent in target
        .ancestors()
        .skip(1)
        .take_while(|parent| !parent.exists())
        .collect::<Vec<_>>()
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
            if Digest::of_reader(&mut File::open(target)?)?.0 == *digest {
                Ok(())
            } else {
                Err(io::Error::other("the file changed during the push"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Secret, as_file};

    #[test]
    fn only_a_build_secret_of_several_lines_gets_a_line_end() {
        for (value, file) in [
            ("token", "token"),
            ("\u{feff}token", "token"),
            ("a\nb", "a\nb\n"),
            ("a\r\nb", "a\r\nb\r\n"),
            ("\u{feff}-----BEGIN OPENSSH\r\nb", "-----BEGIN OPENSSH\nb\n"),
        ] {
            assert_eq!(as_file(&Secret::new(value.to_owned())).expose(), file);
        }
    }
}
