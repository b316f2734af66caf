//! Tests a server's conditional writes before a command depends on them.

use bytes::Bytes;

use super::bucket::Swap;
use super::client::Client;
use super::error::S3Error;
use crate::store::{BackendError, StoreError};

/// The target of the short test. Its contents do not matter.
const PROBE: &str = "@probe";

/// The short test for an existing store, which may have been copied from another server. Usually takes one request.
pub(super) fn confirm_conditional_writes(client: &Client) -> Result<(), StoreError> {
    // MinIO accepts If-Match on a missing key, so the first write may create the object.
    for _ in 0..2 {
        let is_rejected = client.bucket.rejects_wrong_etag(PROBE);
        if is_rejected.map_err(|failure| client.error(failure))? {
            return Ok(());
        }
    }
    let _ = client.bucket.delete(&[PROBE.to_owned()]);
    require_conditional_writes(client)
}

/// The full test, which also selects the form of `If-Match` that the server enforces.
pub(super) fn require_conditional_writes(client: &Client) -> Result<(), StoreError> {
    let mut probe = Probe {
        client,
        name: format!("{PROBE}-{:016x}", rand::random::<u64>()),
        etag: String::new(),
    };
    let probed = probe.run();
    // Also tests the permission that garbage collection needs.
    let deleted = match &probed {
        Err(error) if !is_unsuitable(error) => Ok(()),
        _ => client.bucket.delete(&[probe.name]),
    };
    probed?;
    deleted.map_err(|failure| client.error(failure))
}

fn is_unsuitable(error: &StoreError) -> bool {
    matches!(
        error.backend(),
        Some(BackendError::S3(S3Error::Unsuitable(_)))
    )
}

struct Probe<'a> {
    client: &'a Client,
    name: String,
    /// From the last write that took effect.
    etag: String,
}

impl Probe<'_> {
    fn run(&mut self) -> Result<(), StoreError> {
        self.write(None, true)?;
        self.write(None, false)?;
        match self.test_if_match(true) {
            // Ceph compares the header with the ETag without its quotes.
            Err(error) if is_unsuitable(&error) => self
                .test_if_match(false)
                .map_err(|other| if is_unsuitable(&other) { error } else { other })?,
            result => result?,
        }
        // Checks the headers that lock expiry needs.
        let object = self.client.bucket.get(&self.name);
        let object = object.map_err(|failure| self.client.error(failure))?;
        let object = object.ok_or_else(|| self.unsuitable("lost a written object".to_owned()))?;
        self.client.parse(object).map(drop)
    }

    fn test_if_match(&mut self, is_quoted: bool) -> Result<(), StoreError> {
        self.client.bucket.set_etag_quoting(is_quoted);
        let etag = self.etag.clone();
        self.write(Some(&etag), true)?;
        self.write(Some(&etag), false)
    }

    fn write(&mut self, expected: Option<&str>, should_succeed: bool) -> Result<(), StoreError> {
        let (client, header) = (
            self.client,
            expected.map_or("If-None-Match", |_| "If-Match"),
        );
        let body = Bytes::from(rand::random::<u64>().to_string());
        let fault = match client.bucket.swap(&self.name, &body, expected) {
            Ok(Swap::Done(etag)) => {
                self.etag = etag;
                (!should_succeed).then(|| format!("ignores {header} on writes"))
            }
            Ok(Swap::Conflict(_)) => should_succeed.then(|| format!("rejects a valid {header}")),
            Err(failure) if failure.is_bad_request() => {
                // The condition is the cause only if a write without it succeeds.
                let plain = client.bucket.put(&self.name, body);
                self.etag = plain.map_err(|e| client.error(e))?.unwrap_or_default();
                Some(format!("rejects a write with {header} ({failure})"))
            }
            Err(failure) => return Err(client.error(failure)),
        };
        fault.map_or(Ok(()), |fault| Err(self.unsuitable(fault)))
    }

    fn unsuitable(&self, fault: String) -> StoreError {
        S3Error::Unsuitable(fault).at(self.client.path())
    }
}
