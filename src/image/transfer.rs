//! Gives a machine the layers of an image that it lacks. A machine of another store gets none.

use std::fs::File;
use std::io::{self, BufWriter, Read as _, Seek as _, Write};
use std::time::Duration;

use jiff::Timestamp;

use super::engine::parse_created;
use super::{Delivered, Delivery, ImageError, ImageFiles, Result};
use crate::delivery::exec::{Input, InputEvent};
use crate::delivery::invocation::{Invocation, ScriptError};
use crate::delivery::{Couriers, Gate, Secrets, Target, sanitize};
use crate::shell_library;
use crate::state::images::repository;
use crate::types::shell::ShellScript;

const TIMEOUT: Duration = Duration::from_secs(60 * 60);
const QUERY_TIMEOUT: Duration = Duration::from_secs(120);
const FRAME_BYTES: u64 = 512 * 1024;
const MAX_ANSWER_BYTES: usize = 4 << 20;

const ZSTD_LEVEL: i32 = 6;

pub(super) struct Transfer<'a> {
    pub couriers: &'a Couriers,
    pub delivery: &'a Delivery<'a>,
}

enum Action {
    /// Also installs an engine if the machine has none.
    Inspect,
    Load {
        archive: File,
        is_zstd: bool,
    },
    Save,
    /// Asks for the image, and changes nothing.
    Query,
}

/// A machine's answer to [`Action::Inspect`].
struct Inventory(String);

impl Inventory {
    fn fields(&self, key: &str) -> impl Iterator<Item = &str> {
        self.0
            .lines()
            .filter_map(move |line| line.strip_prefix(key))
    }

    fn has(&self, key: &str) -> bool {
        self.fields(key).next().is_some()
    }

    fn require_platform(&self, files: &ImageFiles) -> Result<()> {
        let machine = self
            .fields("machine ")
            .next()
            .ok_or(ImageError::IncompleteAnswer)?;
        let platform = format!("linux/{}", architecture(machine));
        if files.platform == platform {
            return Ok(());
        }
        Err(ImageError::Platform(sanitize(&format!(
            "the image is for {}, and the machine is {platform}",
            files.platform
        ))))
    }

    /// The number of leading layers that an image on the machine shares with `files`.
    fn known_layers(&self, files: &ImageFiles) -> usize {
        let common = |layers: &str| {
            let pairs = layers.split(' ').zip(&files.layer_ids);
            pairs.take_while(|(theirs, ours)| theirs == ours).count()
        };
        self.fields("layers ").map(common).max().unwrap_or(0)
    }
}

struct FileInput(Option<File>, Gate);

impl Input for FileInput {
    fn next(&mut self) -> io::Result<Option<InputEvent>> {
        let mut frame = Vec::new();
        match &mut self.0 {
            None => return Ok(None),
            Some(_) if self.1.is_shut() => return Err(io::Error::other("interrupted")),
            Some(file) => file.take(FRAME_BYTES).read_to_end(&mut frame)?,
        };
        if frame.is_empty() {
            self.0 = None;
        }
        Ok(Some(if frame.is_empty() {
            InputEvent::End
        } else {
            InputEvent::Data(frame)
        }))
    }
}

/// The name that images give the architecture for which `uname -m` prints `machine`.
fn architecture(machine: &str) -> &str {
    match machine {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "i386" | "i686" => "386",
        "loongarch64" => "loong64",
        _ if machine.starts_with("arm") => "arm",
        _ => machine,
    }
}

impl Transfer<'_> {
    fn repository(&self) -> String {
        repository(&self.delivery.target.mesh, self.delivery.service)
    }

    pub fn tag(&self) -> String {
        format!("{}:{}", self.repository(), self.delivery.id)
    }

    fn run(
        &self,
        target: &Target,
        action: Action,
        output: &mut dyn Write,
    ) -> std::result::Result<(), ScriptError> {
        let (delivery, mut script) = (self.delivery, ShellScript::default());
        let passes_fence = delivery.takes_over || matches!(action, Action::Save | Action::Query);
        let timeout = if matches!(action, Action::Query) {
            QUERY_TIMEOUT
        } else {
            TIMEOUT
        };
        let (name, input) = match action {
            Action::Inspect => ("inspect", None),
            Action::Save => ("save", None),
            Action::Query => ("query", None),
            Action::Load { archive, is_zstd } => {
                script.set("decompress", if is_zstd { "zstd -dc" } else { "gzip -dc" });
                ("load", Some(archive))
            }
        };
        script
            .set("action", name)
            .set("takes_over", if passes_fence { "1" } else { "" })
            .set("service", delivery.service.as_str())
            .set("repository", &self.repository())
            .set("id", &delivery.id.to_string())
            .set("store", &delivery.store.to_string())
            .include(shell_library::CONTAINER_USER)
            .include(shell_library::DISKS)
            .include(shell_library::PACKAGES)
            .include(include_str!("transfer.sh"));
        let mut invocation =
            Invocation::of(&script, timeout).durable_if(matches!(name, "inspect" | "load"));
        invocation.input = Some(Box::new(FileInput(input, delivery.gate.clone())));
        let exit = invocation.run(self.couriers, target, Some(output))?;
        exit.into_text(&Secrets::default()).map(drop)
    }

    fn ask(&self, action: Action) -> std::result::Result<Inventory, ScriptError> {
        let mut buffer = vec![0; MAX_ANSWER_BYTES];
        self.run(self.delivery.target, action, &mut buffer.as_mut_slice())?;
        buffer.truncate(memchr::memchr(0, &buffer).unwrap_or(MAX_ANSWER_BYTES));
        Ok(Inventory(String::from_utf8_lossy(&buffer).into_owned()))
    }

    /// When the image was created, if the machine has it and answers.
    pub fn created(&self) -> Option<Timestamp> {
        let answer = self.ask(Action::Query).ok()?;
        answer.fields("created ").find_map(parse_created)
    }

    /// Whether the machine has the image, if it answers.
    pub fn query(&self) -> Option<bool> {
        let answer = self.ask(Action::Query).ok()?;
        (answer.has("present") || answer.has("absent")).then(|| answer.has("present"))
    }

    /// `files` is called only if the machine lacks the image.
    pub fn send<'f>(&self, files: impl FnOnce() -> Result<&'f ImageFiles>) -> Delivered {
        let inventory = self.ask(Action::Inspect)?;
        // The send reports the fence.
        if inventory.has("present") || inventory.has("fenced") {
            return Ok(None);
        }
        let files = files()?;
        inventory.require_platform(files)?;
        let known = inventory.known_layers(files);
        match self.load(files, known, &inventory) {
            // Not every engine accepts an archive without the layers that it has.
            Err(error) if known > 0 && self.may_retry(&error) => self.load(files, 0, &inventory),
            result => result,
        }
    }

    fn may_retry(&self, error: &ScriptError) -> bool {
        !self.delivery.gate.is_shut() && !error.cause.to_lowercase().contains("no space left")
    }

    /// Sends all but the first `known` layers.
    fn load(&self, files: &ImageFiles, known: usize, inventory: &Inventory) -> Delivered {
        let (tag, is_zstd) = (self.tag(), inventory.has("zstd"));
        let write = |output: &mut dyn Write| {
            if inventory.has("containerd") {
                files.write_oci(&tag, known, output)
            } else {
                files.write(&tag, known, output)
            }
        };
        let (archive, size) = compress(write, is_zstd).map_err(ImageError::io("pack the image"))?;
        if self.ask(Action::Load { archive, is_zstd })?.has("present") {
            Ok(Some(size))
        } else {
            Err(ImageError::UnconfirmedLoad.into())
        }
    }

    /// Copies the image from a machine that has it.
    pub fn fetch(&self, target: &Target) -> Result<ImageFiles> {
        let files = ImageFiles::temporary(|path| {
            let mut output = flate2::write::GzDecoder::new(
                File::create(path).map_err(ImageError::io("save the image"))?,
            );
            self.run(target, Action::Save, &mut output)
                .map_err(ImageError::Script)?;
            output
                .try_finish()
                .map_err(ImageError::io("save the image"))
        })?;
        // Earlier releases left empty layers in containerd's store.
        files.verify().map_err(ImageError::io("verify the image"))?;
        Ok(files)
    }
}

fn compress(
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    has_zstd: bool,
) -> io::Result<(File, u64)> {
    let mut file = tempfile::tempfile()?;
    let output = BufWriter::new(&file);
    if has_zstd {
        let mut encoder = zstd::Encoder::new(output, ZSTD_LEVEL)?;
        write(&mut encoder)?;
        encoder.finish()?.flush()?;
    } else {
        let mut encoder = flate2::write::GzEncoder::new(output, flate2::Compression::new(3));
        write(&mut encoder)?;
        encoder.finish()?.flush()?;
    }
    let size = file.stream_position()?;
    file.rewind()?;
    Ok((file, size))
}
