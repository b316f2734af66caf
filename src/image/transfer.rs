//! Gives a machine the layers of an image that it lacks.

use std::fs::File;
use std::io::{self, BufWriter, Read as _, Seek as _, Write};
use std::time::Duration;

use super::{ImageFiles, Result};
use crate::delivery::exec::{ExecRequest, Input, InputEvent};
use crate::delivery::{Couriers, Gate, Target, sanitize};
use crate::state::images::repository;
use crate::types::shell::ShellScript;
use crate::types::{Digest, ServiceName, StoreId};

const TIMEOUT: Duration = Duration::from_secs(60 * 60);
const FRAME_BYTES: u64 = 512 * 1024;
const MAX_ANSWER_BYTES: usize = 4 << 20;
const MAX_CAUSE_LINES: usize = 4;
const ZSTD_LEVEL: i32 = 6;

/// One image of one service.
pub(crate) struct Transfer<'a> {
    pub couriers: &'a Couriers,
    pub gate: &'a Gate,
    pub store: StoreId,
    pub service: &'a ServiceName,
    pub id: Digest,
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
    fn run(
        &self,
        target: &Target,
        variables: &[(&str, &str)],
        input: Option<File>,
        output: &mut dyn Write,
    ) -> Result<()> {
        let mut script = ShellScript::default();
        script
            .set("service", self.service.as_str())
            .set("repository", &repository(&target.mesh, self.service));
        script
            .set("id", &self.id.to_string())
            .set("store", &self.store.to_string());
        for (name, value) in variables {
            script.set(name, value);
        }
        script
            .include(include_str!("../compose/application/packages.sh"))
            .include(include_str!("transfer.sh"));
        let request = ExecRequest::script(&script.with_prelude(), &[], TIMEOUT)
            .map_err(|error| error.to_string())?;
        let result = self.couriers.exec_raw(
            target,
            &request,
            true,
            Box::new(FileInput(input, self.gate.clone())),
            output,
        );
        match result.map_err(|failure| failure.message().replace(" (--timeout)", ""))? {
            (0, _) => Ok(()),
            (code, lines) if lines.is_empty() => Err(format!("the script exited with {code}")),
            (_, lines) => Err(Vec::from_iter(
                lines
                    .iter()
                    .skip(lines.len().saturating_sub(MAX_CAUSE_LINES))
                    .map(|line| sanitize(line)),
            )
            .join("; ")),
        }
    }

    /// Installs an engine if the machine has none. `files` is called only if the machine lacks the image. Returns the bytes sent.
    pub fn send<'f>(
        &self,
        target: &Target,
        takes_over: bool,
        files: impl FnOnce() -> Result<&'f ImageFiles>,
    ) -> Result<Option<u64>> {
        let takes_over = ("takes_over", if takes_over { "1" } else { "" });
        let mut buffer = vec![0; MAX_ANSWER_BYTES];
        self.run(
            target,
            &[("action", "inspect"), takes_over],
            None,
            &mut buffer.as_mut_slice(),
        )?;
        let answer = String::from_utf8_lossy(&buffer);
        let fields = |key: &'static str| {
            answer
                .trim_end_matches('\0')
                .lines()
                .filter_map(move |line| line.strip_prefix(key))
        };
        // The send reports the fence.
        if fields("present").chain(fields("fenced")).next().is_some() {
            return Ok(None);
        }
        let platform = format!(
            "linux/{}",
            architecture(
                fields("machine ")
                    .next()
                    .ok_or("the machine's answer is incomplete")?
            )
        );
        let files = files()?;
        if files.platform != platform {
            return Err(format!(
                "the image is for {}, and the machine is {}",
                sanitize(&files.platform),
                sanitize(&platform)
            ));
        }
        let common = |layers: &str| {
            layers
                .split(' ')
                .zip(&files.layer_ids)
                .take_while(|(theirs, ours)| theirs == ours)
                .count()
        };
        let has_zstd = fields("zstd").next().is_some();
        let load = |known: usize| {
            let tag = format!("{}:{}", repository(&target.mesh, self.service), self.id);
            let (archive, size) = compress(files, &tag, known, has_zstd)
                .map_err(|error| format!("failed to pack the image: {error}"))?;
            let decompress = ("decompress", if has_zstd { "zstd -dc" } else { "gzip -dc" });
            self.run(
                target,
                &[("action", "load"), decompress, takes_over],
                Some(archive),
                &mut io::sink(),
            )
            .map(|()| Some(size))
        };
        match fields("layers ").map(common).max().unwrap_or(0) {
            0 => load(0),
            // Not every engine accepts an archive without the layers that it has.
            known => load(known).or_else(|cause| {
                if self.gate.is_shut() || cause.to_lowercase().contains("no space left") {
                    Err(cause)
                } else {
                    load(0)
                }
            }),
        }
    }

    /// Copies the image from a machine that has it.
    pub fn fetch(&self, target: &Target) -> Result<ImageFiles> {
        ImageFiles::temporary(|path| {
            let mut output = flate2::write::GzDecoder::new(
                File::create(path).map_err(|error| error.to_string())?,
            );
            self.run(
                target,
                &[("action", "save"), ("takes_over", "1")],
                None,
                &mut output,
            )?;
            output.try_finish().map_err(|error| error.to_string())
        })
    }
}

fn compress(
    files: &ImageFiles,
    tag: &str,
    known: usize,
    has_zstd: bool,
) -> io::Result<(File, u64)> {
    let mut file = tempfile::tempfile()?;
    let output = BufWriter::new(&file);
    if has_zstd {
        let mut encoder = zstd::Encoder::new(output, ZSTD_LEVEL)?;
        files.write(tag, known, &mut encoder)?;
        encoder.finish()?.flush()?;
    } else {
        let mut encoder = flate2::write::GzEncoder::new(output, flate2::Compression::new(3));
        files.write(tag, known, &mut encoder)?;
        encoder.finish()?.flush()?;
    }
    let size = file.stream_position()?;
    file.rewind()?;
    Ok((file, size))
}
