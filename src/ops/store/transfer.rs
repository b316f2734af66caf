//! Migrates stores. The caller supplies `open`, which takes the mesh lock at a location, and journals the
//! command in the store that is returned.

use crate::store::{Holder, MeshStore, StoreError, StoreLocation, StoreSummary};

#[derive(Debug)]
pub(crate) enum TransferError<E> {
    /// The error of `open`.
    Open(E),
    /// The destination has data that the source lacks.
    Occupied(StoreError),
    /// The destination is the source.
    SameLocation,
    Store(StoreError),
}

impl<E> From<StoreError> for TransferError<E> {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Exists { .. } => Self::Occupied(error),
            _ => Self::Store(error),
        }
    }
}

/// Moves the store, and returns the new one. `holder` is the identity under which `open` locks.
pub(crate) fn migrate<E>(
    from: &StoreLocation,
    to: &StoreLocation,
    holder: &Holder,
    mut open: impl FnMut(&StoreLocation) -> Result<MeshStore, E>,
) -> Result<(MeshStore, StoreSummary), TransferError<E>> {
    from.require_store()?;
    let mut source = open(from).map_err(TransferError::Open)?;
    from.check_not_moved()?;
    // The lock also recognizes another spelling of the same location.
    if to.running().as_ref() == Some(holder) {
        return Err(TransferError::SameLocation);
    }
    let mut destination = open(to).map_err(TransferError::Open)?;
    let summary = source.migrate(&mut destination)?;
    Ok((destination, summary))
}
