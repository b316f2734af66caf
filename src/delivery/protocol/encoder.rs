//! Puts an archive into its form on the wire.
//!
//! A plain archive is its size on a line, and then its bytes. A compressed one is a sequence of independent frames, in
//! packets that each follow a line `SIZE more` or `SIZE last`, so that sending starts before the total size is known.

use std::io;
use std::time::{Duration, Instant};

use zeroize::Zeroizing;

use crate::delivery::compression::{Codec, Compressor, FrameCache};

/// The input of one frame.
const FRAME_BYTES: usize = 1024 * 1024;
/// A packet costs the machine a process, so it is sent once it has this size, or this much input.
const PACKET_BYTES: usize = 256 * 1024;
const PACKET_INPUT_BYTES: u64 = 8 * 1024 * 1024;
/// Room for a packet's line and the frames' overhead. A buffer that grew would leave secrets behind.
const SLACK_BYTES: usize = 16 * 1024;
/// The size of a write, which has its own deadline.
pub(super) const WRITE_BYTES: usize = 64 * 1024;

/// A group of archive entries that may be compressed together. The archive has them in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Context {
    Metadata,
    /// The public, verbatim files of the service with this index. Other machines get the same frames.
    Service(usize),
    /// Other public files, and links.
    Machine,
    /// One private, verbatim file.
    Private(usize),
    /// Files that mix secrets with other text. They are not compressed, since the size would reveal what the two share.
    Secret,
}

/// Takes bytes for the wire, and the number of archive bytes that are complete once their packet has arrived.
pub(super) type Output<'a> = &'a mut dyn FnMut(&[u8], u64) -> io::Result<()>;

pub(super) struct Encoder<'a> {
    compressor: Option<Compressor>,
    cache: Option<&'a FrameCache>,
    context: Context,
    input: Zeroizing<Vec<u8>>,
    input_limit: usize,
    packet: Zeroizing<Vec<u8>>,
    /// The archive bytes that have left `input`, and those that have left `packet`.
    encoded: u64,
    flushed: u64,
    started: Instant,
    /// The time spent in `out`, which blocks while the link is busy.
    waited: Duration,
    out: Output<'a>,
}

impl<'a> Encoder<'a> {
    /// Starts an archive of `size` bytes.
    pub fn new(
        codec: Option<Codec>,
        size: u64,
        cache: Option<&'a FrameCache>,
        out: Output<'a>,
    ) -> io::Result<Self> {
        let buffer = |limit: usize| {
            let capacity = usize::try_from(size).map_or(limit, |size| size.min(limit));
            Zeroizing::new(Vec::with_capacity(capacity + SLACK_BYTES))
        };
        let (input_limit, packet) = match codec {
            Some(_) => (FRAME_BYTES, buffer(PACKET_BYTES + FRAME_BYTES)),
            None => (WRITE_BYTES, Zeroizing::default()),
        };
        if codec.is_none() {
            out(format!("{size}\n").as_bytes(), 0)?;
        }
        Ok(Self {
            compressor: codec.map(Compressor::new).transpose()?,
            cache,
            context: Context::Metadata,
            input: buffer(input_limit),
            input_limit,
            packet,
            encoded: 0,
            flushed: 0,
            started: Instant::now(),
            waited: Duration::ZERO,
            out,
        })
    }

    /// Selects the context of the following bytes.
    pub fn enter(&mut self, context: Context) -> io::Result<()> {
        if context != self.context && self.compressor.is_some() {
            self.end_frame()?;
        }
        self.context = context;
        Ok(())
    }

    pub fn write(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            if self.input.len() == self.input_limit {
                self.end_frame()?;
            }
            let room = self.input_limit - self.input.len();
            let (now, later) = bytes.split_at(room.min(bytes.len()));
            self.input.extend_from_slice(now);
            bytes = later;
        }
        Ok(())
    }

    pub fn finish(mut self) -> io::Result<()> {
        self.encode()?;
        self.flush("last")
    }

    fn end_frame(&mut self) -> io::Result<()> {
        self.encode()?;
        if self.packet.len() >= PACKET_BYTES || self.encoded - self.flushed >= PACKET_INPUT_BYTES {
            self.flush("more")?;
        }
        Ok(())
    }

    fn encode(&mut self) -> io::Result<()> {
        if self.input.is_empty() {
            return Ok(());
        }
        self.encoded += self.input.len() as u64;
        match (&mut self.compressor, self.context, self.cache) {
            (None, ..) => (self.out)(&self.input, self.encoded)?,
            (Some(compressor), Context::Secret, _) => {
                compressor.store(&self.input, &mut self.packet);
            }
            (Some(compressor), Context::Service(_), Some(cache)) => {
                cache.compress(compressor, &self.input, &mut self.packet)?;
            }
            (Some(compressor), ..) => compressor.compress(&self.input, &mut self.packet)?,
        }
        self.input.clear();
        Ok(())
    }

    fn flush(&mut self, word: &str) -> io::Result<()> {
        if self.packet.is_empty() {
            return Ok(());
        }
        let line = format!("{} {word}\n", self.packet.len());
        self.packet.splice(..0, line.into_bytes());
        let writing = Instant::now();
        for piece in self.packet.chunks(WRITE_BYTES) {
            (self.out)(piece, self.encoded)?;
        }
        self.waited += writing.elapsed();
        if let Some(compressor) = &mut self.compressor {
            compressor.adapt(self.waited > self.started.elapsed() / 2)?;
        }
        self.packet.clear();
        self.flushed = self.encoded;
        Ok(())
    }
}
