//! Reports the progress of slow hashing, whether of one large source or of many small ones.

use std::io::{self, Read};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use camino::Utf8Path;

use crate::types::file::LARGE_FILE_BYTES;
use crate::types::sync::MutexExt as _;

const FIRST_REPORT: Duration = Duration::from_secs(1);
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct HashProgress<'a> {
    pub path: &'a Utf8Path,
    /// The part of that file that is hashed.
    pub percent: u64,
    /// Includes the files that were hashed just before.
    pub total_bytes: u64,
}

type Listener = Box<dyn Fn(HashProgress<'_>) + Send + Sync>;

pub(crate) struct HashMeter {
    listener: Listener,
    period: Mutex<Period>,
}

/// A time of continuous hashing.
struct Period {
    bytes: u64,
    last_read: Instant,
    next_report: Instant,
}

impl Period {
    fn start() -> Self {
        let now = Instant::now();
        Self {
            bytes: 0,
            last_read: now,
            next_report: now + FIRST_REPORT,
        }
    }

    /// Returns the total if a report is due.
    fn add(&mut self, bytes: u64) -> Option<u64> {
        self.bytes = self.bytes.saturating_add(bytes);
        self.last_read = Instant::now();
        // With fewer bytes, the time went into other work.
        if self.last_read < self.next_report || self.bytes < LARGE_FILE_BYTES {
            return None;
        }
        self.next_report = self.last_read + REPORT_INTERVAL;
        Some(self.bytes)
    }
}

impl HashMeter {
    pub fn new(listener: impl Fn(HashProgress<'_>) + Send + Sync + 'static) -> Self {
        Self {
            listener: Box::new(listener),
            period: Mutex::new(Period::start()),
        }
    }

    /// Counts the bytes that are read from `file`, which has `size` bytes.
    pub(super) fn reader(&self, path: &Utf8Path, file: impl Read, size: u64) -> impl Read {
        let mut period = self.period.locked();
        if period.bytes == 0 || period.last_read.elapsed() > FIRST_REPORT {
            *period = Period::start();
        }
        MeteredReader {
            meter: self,
            path,
            file,
            size,
            position: 0,
        }
    }
}

struct MeteredReader<'m, 'p, R> {
    meter: &'m HashMeter,
    path: &'p Utf8Path,
    file: R,
    size: u64,
    position: u64,
}

impl<R: Read> Read for MeteredReader<'_, '_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        self.position = self.position.saturating_add(count as u64);
        let due = self.meter.period.locked().add(count as u64);
        if let Some(total_bytes) = due {
            let percent = self.position.saturating_mul(100).checked_div(self.size);
            (self.meter.listener)(HashProgress {
                path: self.path,
                percent: percent.unwrap_or(100).min(100),
                total_bytes,
            });
        }
        Ok(count)
    }
}
