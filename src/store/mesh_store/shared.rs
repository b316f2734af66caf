//! Opens a store on etcd or S3 by its URL.

use std::collections::BTreeMap;
use std::time::Duration;

use super::MeshStore;
use crate::mesh::Recipient;
use crate::store::{BackendError, Holder, Identity, LockError, StoreError, StoreLocation};
use crate::types::{EtcdUrl, StoreUrl};

impl MeshStore {
    /// Like [`Self::open_reading`], for the store at an `etcd://` or `etcds://` URL. Credentials come from the
    /// `GRID_ETCD_*` environment variables.
    ///
    /// # Errors
    /// Fails if the URL or a variable is invalid.
    pub fn open_reading_etcd(
        url: &str,
        identity: Identity,
        holder: Holder,
    ) -> Result<Self, StoreError> {
        Ok(Self::reading(etcd_location(url)?, identity, holder))
    }

    /// Like [`Self::open_or_create`], for a store on etcd. Waits up to `wait` for the mesh lock.
    ///
    /// # Errors
    /// Fails like [`Self::open_reading_etcd`] or [`Store::load`](crate::store::Store::load), or with
    /// [`StoreError::Busy`] if the lock is held.
    pub fn open_or_create_etcd(
        url: &str,
        identity: Identity,
        holder: Holder,
        declared: &[Recipient],
        wait: Duration,
    ) -> Result<Self, StoreError> {
        Self::open_or_create_at(&etcd_location(url)?, identity, holder, declared, wait)
    }

    /// Like [`Self::open_reading`], for the store at an `s3://` URL. The `AWS_*` and `GRID_S3_*` settings come from
    /// `variables`, such as `std::env::vars().collect()`.
    ///
    /// # Errors
    /// Fails if the URL or a variable is invalid.
    pub fn open_reading_s3(
        url: &str,
        variables: &BTreeMap<String, String>,
        identity: Identity,
        holder: Holder,
    ) -> Result<Self, StoreError> {
        Ok(Self::reading(
            s3_location(url, variables)?,
            identity,
            holder,
        ))
    }

    /// Like [`Self::open_or_create`], for a store on S3. Waits up to `wait` for the mesh lock.
    ///
    /// # Errors
    /// Fails like [`Self::open_reading_s3`] or [`Store::load`](crate::store::Store::load), or with
    /// [`StoreError::Busy`] if the lock is held.
    pub fn open_or_create_s3(
        url: &str,
        variables: &BTreeMap<String, String>,
        identity: Identity,
        holder: Holder,
        declared: &[Recipient],
        wait: Duration,
    ) -> Result<Self, StoreError> {
        let location = s3_location(url, variables)?;
        Self::open_or_create_at(&location, identity, holder, declared, wait)
    }

    fn open_or_create_at(
        location: &StoreLocation,
        identity: Identity,
        holder: Holder,
        declared: &[Recipient],
        wait: Duration,
    ) -> Result<Self, StoreError> {
        let now = holder.since;
        let lock = location.lock(holder, wait).map_err(|error| match error {
            LockError::Held { holder } => StoreError::Busy {
                path: location.path().to_owned(),
                holder,
                seconds: wait.as_secs(),
            },
            other => other.io_or(|why| BackendError::Other(why).at(location.path())),
        })?;
        Self::under(lock, identity, declared).created_if_missing(now)
    }
}

fn invalid_url(why: impl ToString) -> StoreError {
    StoreError::io("failed to parse", "the store URL")(std::io::Error::other(why.to_string()))
}

fn etcd_location(url: &str) -> Result<StoreLocation, StoreError> {
    StoreLocation::etcd(&url.parse::<EtcdUrl>().map_err(invalid_url)?)
}

fn s3_location(
    url: &str,
    variables: &BTreeMap<String, String>,
) -> Result<StoreLocation, StoreError> {
    match url.parse::<StoreUrl>().map_err(invalid_url)? {
        StoreUrl::S3(url) => {
            StoreLocation::s3(&url, &|name| variables.get(name).cloned(), Duration::ZERO)
        }
        StoreUrl::Etcd(_) => Err(invalid_url("expected s3://BUCKET/PREFIX")),
    }
}
