//! Tests a server's conditional writes before a store depends on them.

use bytes::Bytes;

use super::bucket::Swap;
use super::client::Client;
use super::error::S3Error;
use crate::store::{BackendError, StoreError};

pub(super) fn require_conditional_writes(client: &Client) -> Result<(), StoreError> {
    let name = format!("@probe-{:016x}", rand::random::<u64>());
    let probed = probe(client, &name);
    // Also tests the permission that garbage collection needs.
    let deleted = match &probed {
        Err(error) if !is_unsuitable(error) => Ok(()),
        _ => client.bucket.delete(&[name]),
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

fn probe(client: &Client, name: &str) -> Result<(), StoreError> {
    let unsuitable = |fault: String| S3Error::Unsuitable(fault).at(client.path());
    let write = |body: &'static str, expected: Option<&str>, should_succeed: bool| {
        let header = expected.map_or("If-None-Match", |_| "If-Match");
        match client.bucket.swap(name, &Bytes::from(body), expected) {
            Ok(Swap::Done(etag)) if should_succeed => Ok(etag),
            Ok(Swap::Conflict(_)) if !should_succeed => Ok(String::new()),
            Ok(Swap::Done(_)) => Err(unsuitable(format!("ignores {header} on writes"))),
            Ok(Swap::Conflict(_)) => Err(unsuitable(format!("rejects a valid {header}"))),
            Err(failure) => match (failure.status(), S3Error::from(failure)) {
                (Some(400 | 405 | 501), S3Error::Request(cause)) => Err(unsuitable(format!(
                    "rejects a write with {header} ({cause})"
                ))),
                (_, error) => Err(error.at(client.path())),
            },
        }
    };
    let first = write("1", None, true)?;
    write("2", None, false)?;
    write("3", Some(&first), true)?;
    write("4", Some(&first), false)?;
    // Checks the headers that lock expiry needs.
    let object = client.bucket.get(name).map_err(|e| client.error(e))?;
    let object = object.ok_or_else(|| unsuitable("lost a written object".to_owned()))?;
    client.parse(object).map(drop)
}
