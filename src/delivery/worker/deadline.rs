//! The overall deadline of a request, from `--timeout`.

use std::io;
use std::time::Instant;

use super::Worker;
use crate::delivery::link::Link;
use crate::delivery::pool::Session;
use crate::delivery::receipt::{FailedStep, Failure};
use crate::delivery::ssh::{Forwarder, Permit};

impl Worker {
    /// The overall deadline of a request that starts now.
    pub(super) fn end(&self) -> Option<Instant> {
        self.settings.limit.map(|limit| Instant::now() + limit)
    }

    /// Names `--timeout` as the cause if the overall deadline has passed.
    pub(super) fn report_timeout(&self, failure: &mut Failure, end: Option<Instant>) {
        if let (Some(limit), Some(end)) = (self.settings.limit, end)
            && Instant::now() >= end
            && failure.service.is_none()
        {
            failure.step = FailedStep::of(failure.step.kind);
            failure.cause = format!("timed out after {} s (--timeout)", limit.as_secs());
        }
    }
}

/// A link that caps every wait at the overall deadline.
pub(super) struct DeadlineLink<'a> {
    /// Held until the machine's first output, which proves that the handshake is over.
    pub permit: Option<Permit<'a>>,
    pub link: Session,
    pub end: Option<Instant>,
    /// The output that the pool has read from a resumed session.
    pub pending: Vec<u8>,
    pub earlier_stderr: Vec<u8>,
}

impl DeadlineLink<'_> {
    fn within(&self, deadline: Instant) -> Instant {
        self.end.map_or(deadline, |end| end.min(deadline))
    }
}

impl Link for DeadlineLink<'_> {
    fn read(&mut self, buffer: &mut [u8], deadline: Instant) -> io::Result<usize> {
        if !self.pending.is_empty() {
            let count = io::Read::read(&mut self.pending.as_slice(), buffer)?;
            self.pending.drain(..count);
            return Ok(count);
        }
        let deadline = self.within(deadline);
        let count = self.link.read(buffer, deadline)?;
        if count > 0 {
            self.permit = None;
        }
        Ok(count)
    }

    fn stderr(&self) -> &[u8] {
        let all = self.link.stderr();
        all.strip_prefix(self.earlier_stderr.as_slice())
            .unwrap_or(all)
    }

    fn write(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<()> {
        let deadline = self.within(deadline);
        self.link.write(bytes, deadline)
    }

    fn write_some(&mut self, bytes: &[u8], deadline: Instant) -> io::Result<usize> {
        self.link.write_some(bytes, self.within(deadline))
    }

    fn exit_status(&mut self, deadline: Instant) -> Option<String> {
        let deadline = self.within(deadline);
        self.link.exit_status(deadline)
    }

    fn transport_failure(&mut self) -> Option<Failure> {
        self.link.transport_failure()
    }

    fn connect_failure(&mut self) -> Option<String> {
        self.link.connect_failure()
    }

    fn forwarder(&self) -> Option<Forwarder<'_>> {
        self.link.forwarder()
    }
}
