//! Compresses data for a machine's own `zstd` or `gzip`. Both read a sequence of independent frames as one stream.

use std::collections::VecDeque;
use std::io::{self, Write as _};
use std::sync::{Arc, Mutex, PoisonError};

use flate2::write::GzEncoder;
use flate2::{Compression, Crc};

use crate::types::Digest;

const ZSTD_LEVEL: i32 = 3;
/// Saves about 4% on the tree of an application, for more CPU time.
const SLOW_LINK_ZSTD_LEVEL: i32 = 6;
const GZIP_LEVEL: u32 = 4;
/// The magic number, no optional fields, and a window of 128 KiB (RFC 8878).
const ZSTD_HEADER: [u8; 6] = [0x28, 0xb5, 0x2f, 0xfd, 0, 0x38];
/// The magic number, deflate, no optional fields, and an unknown system (RFC 1952).
const GZIP_HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];
/// The cache keeps this many frames, of at most 1 MiB each.
const MAX_CACHED_FRAMES: usize = 48;
const MIN_CACHED_INPUT_BYTES: usize = 64 * 1024;

/// A format that a machine can decompress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Codec {
    Zstd,
    Gzip,
}

impl Codec {
    pub fn program(self) -> &'static str {
        match self {
            Self::Zstd => "zstd",
            Self::Gzip => "gzip",
        }
    }

    pub fn of_program(name: &str) -> Option<Self> {
        let mut all = [Self::Zstd, Self::Gzip].into_iter();
        all.find(|codec| codec.program() == name)
    }
}

pub(crate) struct Compressor {
    codec: Codec,
    zstd: zstd::bulk::Compressor<'static>,
    gzip_level: Compression,
}

impl Compressor {
    pub fn new(codec: Codec) -> io::Result<Self> {
        let mut zstd = zstd::bulk::Compressor::new(ZSTD_LEVEL)?;
        zstd.include_checksum(true)?;
        Ok(Self {
            codec,
            zstd,
            gzip_level: Compression::new(GZIP_LEVEL),
        })
    }

    /// For a frame that is compressed once, and sent often.
    pub fn favour_size(&mut self) {
        self.gzip_level = Compression::best();
    }

    /// Selects the effort for the following frames.
    pub fn adapt(&mut self, is_link_slow: bool) -> io::Result<()> {
        self.zstd.set_compression_level(match self.codec {
            Codec::Zstd if is_link_slow => SLOW_LINK_ZSTD_LEVEL,
            Codec::Zstd | Codec::Gzip => ZSTD_LEVEL,
        })
    }

    /// Appends a frame with `input` to `out`.
    pub fn compress(&mut self, input: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
        // zstd passes quickly over incompressible data, so it also finds the data that is not worth gzip's time.
        let frame = self.zstd.compress(input)?;
        match self.codec {
            Codec::Zstd => out.extend_from_slice(&frame),
            Codec::Gzip if frame.len() > input.len() - input.len() / 32 => self.store(input, out),
            Codec::Gzip => {
                let mut gzip = GzEncoder::new(out, self.gzip_level);
                gzip.write_all(input)?;
                gzip.finish()?;
            }
        }
        Ok(())
    }

    /// Appends a frame that has `input` uncompressed, without copying it anywhere else. `input` must not be empty.
    pub fn store(&self, input: &[u8], out: &mut Vec<u8>) {
        out.extend_from_slice(match self.codec {
            Codec::Zstd => ZSTD_HEADER.as_slice(),
            Codec::Gzip => GZIP_HEADER.as_slice(),
        });
        let mut blocks = input.chunks(u16::MAX.into()).peekable();
        while let Some(block) = blocks.next() {
            let size = u16::try_from(block.len()).unwrap_or(u16::MAX);
            let is_last = blocks.peek().is_none();
            match self.codec {
                Codec::Zstd => {
                    let header = (u32::from(size) << 3) | u32::from(is_last);
                    out.extend(header.to_le_bytes().into_iter().take(3));
                }
                Codec::Gzip => {
                    out.push(is_last.into());
                    out.extend(size.to_le_bytes().into_iter().chain((!size).to_le_bytes()));
                }
            }
            out.extend_from_slice(block);
        }
        if self.codec == Codec::Gzip {
            let mut crc = Crc::new();
            crc.update(input);
            out.extend(
                [crc.sum(), crc.amount()]
                    .map(u32::to_le_bytes)
                    .as_flattened(),
            );
        }
    }
}

/// A frame, which is empty until a thread has compressed it.
type Slot = Arc<Mutex<Vec<u8>>>;

/// The most recent frames, so that machines that receive the same files at the same time share the work.
#[derive(Default)]
pub(super) struct FrameCache(Mutex<VecDeque<((Codec, Digest), Slot)>>);

impl std::fmt::Debug for FrameCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("FrameCache")
    }
}

impl FrameCache {
    /// Like [`Compressor::compress`], but waits for a thread that is compressing the same input.
    pub fn compress(
        &self,
        compressor: &mut Compressor,
        input: &[u8],
        out: &mut Vec<u8>,
    ) -> io::Result<()> {
        if input.len() < MIN_CACHED_INPUT_BYTES {
            return compressor.compress(input, out);
        }
        let slot = self.slot((compressor.codec, Digest::of(input)));
        let mut frame = slot.lock().unwrap_or_else(PoisonError::into_inner);
        if frame.is_empty() {
            let mut fresh = Vec::new();
            compressor.compress(input, &mut fresh)?;
            fresh.shrink_to_fit();
            *frame = fresh;
        }
        out.extend_from_slice(&frame);
        Ok(())
    }

    fn slot(&self, key: (Codec, Digest)) -> Slot {
        let mut slots = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, slot)) = slots.iter().find(|(known, _)| *known == key) {
            return Arc::clone(slot);
        }
        slots.truncate(MAX_CACHED_FRAMES - 1);
        let slot = Slot::default();
        slots.push_front((key, Arc::clone(&slot)));
        slot
    }
}
