//! Changes of access to the store.

use schemars::JsonSchema;
use serde::Serialize;

use crate::mesh::Recipient;
use crate::store::AccessChanges;

/// The differences between the store's recipients and the declared ones.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub(crate) struct AccessView {
    /// The recipients that gain access at the next write.
    pub added: Vec<RecipientView>,
    /// The recipients that lose access at the next write.
    pub removed: Vec<RecipientView>,
    /// The declared recipients that were removed earlier and get no access without `grid store readmit`.
    pub blocked: Vec<RecipientView>,
}

/// A recipient of the store.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct RecipientView {
    /// The declared name.
    pub name: String,
    /// The age public key.
    pub key: String,
}

impl AccessView {
    /// `None` if the store has exactly the declared recipients.
    pub fn of(changes: &AccessChanges) -> Option<Self> {
        let view = |recipients: &[Recipient]| {
            let views = recipients.iter().map(|one| RecipientView {
                name: one.name.trim().to_owned(),
                key: one.key.trim().to_owned(),
            });
            views.collect()
        };
        (*changes != AccessChanges::default()).then(|| Self {
            added: view(&changes.added),
            removed: view(&changes.removed),
            blocked: view(&changes.blocked),
        })
    }
}
