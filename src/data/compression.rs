//! Compresses a dump between the controller and a machine. Scripts and archives have only the plain bytes, and a
//! truncated stream is an error.

use std::io::{self, Write};
use std::time::Duration;

use flate2::write::GzDecoder;
use zstd::stream::{raw, zio};

use super::{DataError, Result};
use crate::delivery::compression::{Codec, Compressor};
use crate::delivery::exec::{Input, InputEvent};
use crate::delivery::invocation::Invocation;
use crate::delivery::{Couriers, Target};
use crate::types::shell::ShellScript;

const WRAPPER: &str = include_str!("compression.sh");
const DETECTION_TIMEOUT: Duration = Duration::from_secs(300);

/// The stream of a script that is compressed, and its format.
#[derive(Clone, Copy)]
pub(super) enum Compression {
    None,
    Input(Codec),
    Output(Codec),
}

/// The best format that the machine both writes and reads.
pub(super) fn detect(couriers: &Couriers, target: &Target) -> Result<Option<Codec>> {
    let invocation = Invocation::new(WRAPPER, &["detect"], DETECTION_TIMEOUT);
    let exit = invocation
        .run(couriers, target, None)
        .map_err(DataError::Connection)?;
    Ok(exit.text.lines().find_map(Codec::of_program))
}

impl Compression {
    pub fn invocation(self, script: &ShellScript, timeout: Duration) -> Invocation {
        let (direction, codec) = match self {
            Self::None => return Invocation::of(script, timeout),
            Self::Input(codec) => ("input", codec),
            Self::Output(codec) => ("output", codec),
        };
        Invocation::new(
            WRAPPER,
            &[direction, codec.program(), &script.with_prelude()],
            timeout,
        )
    }

    pub fn input(self, plain: Box<dyn Input>) -> io::Result<Box<dyn Input>> {
        let Self::Input(codec) = self else {
            return Ok(plain);
        };
        let compressor = Compressor::new(codec)?;
        Ok(Box::new(CompressedInput { plain, compressor }))
    }

    pub fn output(self, plain: &mut dyn Write) -> io::Result<Decoder<'_>> {
        Ok(match self {
            Self::Output(Codec::Zstd) => {
                Decoder::Zstd(zio::Writer::new(plain, raw::Decoder::new()?))
            }
            Self::Output(Codec::Gzip) => Decoder::Gzip(Box::new(GzDecoder::new(plain))),
            Self::None | Self::Input(_) => Decoder::Plain(plain),
        })
    }
}

struct CompressedInput {
    plain: Box<dyn Input>,
    compressor: Compressor,
}

impl Input for CompressedInput {
    fn next(&mut self) -> io::Result<Option<InputEvent>> {
        match self.plain.next()? {
            Some(InputEvent::Data(bytes)) if !bytes.is_empty() => {
                let mut frame = Vec::new();
                self.compressor.compress(&bytes, &mut frame)?;
                Ok(Some(InputEvent::Data(frame)))
            }
            other => Ok(other),
        }
    }
}

pub(super) enum Decoder<'a> {
    Plain(&'a mut dyn Write),
    Zstd(zio::Writer<&'a mut dyn Write, raw::Decoder<'static>>),
    Gzip(Box<GzDecoder<&'a mut dyn Write>>),
}

impl Decoder<'_> {
    /// Takes the output of the script.
    pub fn writer(&mut self) -> &mut dyn Write {
        match self {
            Self::Plain(output) => output,
            Self::Zstd(decoder) => decoder,
            Self::Gzip(decoder) => decoder,
        }
    }

    /// Writes the last bytes, and fails unless the stream is complete.
    pub fn finish(self) -> io::Result<()> {
        match self {
            Self::Plain(_) => Ok(()),
            Self::Zstd(mut decoder) => decoder.flush().and_then(|()| decoder.finish()),
            Self::Gzip(mut decoder) => decoder.try_finish(),
        }
    }
}
