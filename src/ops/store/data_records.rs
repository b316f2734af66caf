//! Edits the records of the services' data outside a push.

use crate::state::data::DataRecords;
use crate::state::deployment::DeploymentUpdate;
use crate::store::{Change, Store, StoreError};

/// Commits the records, if `update` changes them.
pub(crate) fn update_records<T>(
    store: &mut dyn Store,
    update: impl FnOnce(&mut DataRecords) -> T,
) -> Result<T, StoreError> {
    let before = store.load()?.deployments.data;
    let mut records = before.clone();
    let result = update(&mut records);
    if records != before {
        store.commit(&[Change::Deployments(DeploymentUpdate {
            data: Some(Box::new(records)),
            ..DeploymentUpdate::default()
        })])?;
    }
    Ok(result)
}
