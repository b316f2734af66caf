//! Decides the store's recipients: the declared ones, the store's creator and the current writer.
//!
//! - The creator is an implicit recipient. Once the creator's key has been declared, it is treated like any other and
//!   is removed when no longer declared.
//! - An undeclared writer remains a recipient until another operator writes, so operators cannot lock themselves out.
//!
//! A removed recipient can still decrypt old copies of the store. The new data key only protects the store from then
//! on.

use super::record::{Meta, StoredRecipient};
use crate::mesh::Recipient;

/// The recipients that the next write keeps, adds and removes.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RecipientChanges {
    pub recipients: Vec<StoredRecipient>,
    /// See [`Meta::all_are_named`].
    pub all_are_named: bool,
    pub removed: Vec<StoredRecipient>,
    /// Whether the writer remains a recipient only because it is the writer.
    pub writer_is_undeclared: bool,
}

impl RecipientChanges {
    /// Compares the recipients in `meta` with `declared`. `writer` is the current operator's public key.
    pub fn of(meta: &Meta, writer: &str, declared: &[Recipient]) -> Self {
        let named = |key: &str| declared.iter().find(|named| named.key.trim() == key);
        let creator = meta.recipients.first().filter(|_| !meta.all_are_named);
        let creator = creator.map(|creator| creator.key.as_str());
        let stays = |known: &&StoredRecipient| {
            let key = known.key.as_str();
            named(key).is_some() || creator == Some(key) || writer == key
        };
        let (stay, removed): (Vec<&StoredRecipient>, Vec<&StoredRecipient>) =
            meta.recipients.iter().partition(stays);
        let mut recipients: Vec<StoredRecipient> = stay
            .into_iter()
            .map(|known| StoredRecipient {
                name: named(&known.key)
                    .map_or(&known.name, |named| &named.name)
                    .clone(),
                key: known.key.clone(),
            })
            .collect();
        add(&mut recipients, declared);
        Self {
            recipients,
            all_are_named: meta.all_are_named
                || creator.is_some_and(|creator| named(creator).is_some()),
            removed: removed.into_iter().cloned().collect(),
            writer_is_undeclared: creator != Some(writer) && named(writer).is_none(),
        }
    }

    /// Applies additions and removals. Removals also require a new data key.
    pub fn applied_to(&self, meta: &Meta) -> Meta {
        Meta {
            recipients: self.recipients.clone(),
            all_are_named: self.all_are_named,
            ..meta.clone()
        }
    }

    /// Applies everything except removals, so the data key can stay. Returns `None` if nothing changes.
    pub fn added_to(&self, meta: &Meta) -> Option<Meta> {
        let mut added = self.applied_to(meta);
        added.recipients.extend(self.removed.iter().cloned());
        (added.all_are_named != meta.all_are_named || differs(&added.recipients, &meta.recipients))
            .then_some(added)
    }
}

/// Appends the recipients in `more`, skipping duplicate keys.
pub(super) fn add(recipients: &mut Vec<StoredRecipient>, more: &[Recipient]) {
    for recipient in more {
        let key = recipient.key.trim();
        if !recipients.iter().any(|known| known.key == key) {
            recipients.push(StoredRecipient {
                name: recipient.name.clone(),
                key: key.to_owned(),
            });
        }
    }
}

/// Compares names and keys, ignoring order. Only the creator's position matters, and that never changes.
fn differs(some: &[StoredRecipient], others: &[StoredRecipient]) -> bool {
    some.len() != others.len() || !some.iter().all(|one| others.contains(one))
}

pub(super) fn to_recipients(stored: &[StoredRecipient]) -> Vec<Recipient> {
    let recipient = |one: &StoredRecipient| Recipient {
        name: one.name.clone(),
        key: one.key.clone(),
    };
    stored.iter().map(recipient).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Era;

    fn meta(recipients: &[&str], all_are_named: bool) -> Meta {
        let recipients = recipients.iter().map(|name| StoredRecipient {
            name: (*name).to_owned(),
            key: format!("key-of-{name}"),
        });
        Meta {
            format: 1,
            store: [7; 8],
            era: Era(1),
            created: jiff::Timestamp::UNIX_EPOCH,
            recipients: recipients.collect(),
            all_are_named,
            key: vec![1],
            seal: vec![2],
        }
    }

    fn declared(names: &[&str]) -> Vec<Recipient> {
        let named = names.iter().map(|name| Recipient {
            name: (*name).to_owned(),
            key: format!(" key-of-{name} "),
        });
        named.collect()
    }

    fn recipient_changes(
        meta: &Meta,
        writer: &str,
        names: &[&str],
    ) -> (String, String, bool, bool) {
        let changes = RecipientChanges::of(meta, &format!("key-of-{writer}"), &declared(names));
        let joined = |all: &[StoredRecipient]| {
            let names: Vec<&str> = all.iter().map(|one| one.name.as_str()).collect();
            names.join(" ")
        };
        (
            joined(&changes.recipients),
            joined(&changes.removed),
            changes.all_are_named,
            changes.writer_is_undeclared,
        )
    }

    fn is(in_it: &str, out: &str, all: bool, not_named: bool) -> (String, String, bool, bool) {
        (in_it.to_owned(), out.to_owned(), all, not_named)
    }

    #[test]
    fn the_creator_is_an_implicit_recipient() {
        let meta = meta(&["maria", "otto", "carol"], false);
        let left = recipient_changes(&meta, "maria", &["otto"]);
        assert_eq!(left, is("maria otto", "carol", false, false));
        let left = recipient_changes(&meta, "otto", &["otto"]);
        assert_eq!(left, is("maria otto", "carol", false, false));
    }

    #[test]
    fn declared_creator_can_be_removed() {
        let before = meta(&["maria", "otto"], false);
        let named = recipient_changes(&before, "maria", &["otto", "maria"]);
        assert_eq!(named, is("maria otto", "", true, false));
        let named = meta(&["maria", "otto"], true);
        let left = recipient_changes(&named, "otto", &["otto"]);
        assert_eq!(left, is("otto", "maria", true, false));
    }

    #[test]
    fn an_undeclared_writer_stays_until_another_operator_writes() {
        let meta = meta(&["maria", "carol"], false);
        assert_eq!(
            recipient_changes(&meta, "carol", &[]),
            is("maria carol", "", false, true)
        );
        assert_eq!(
            recipient_changes(&meta, "maria", &[]),
            is("maria", "carol", false, false)
        );
    }

    #[test]
    fn recipient_order_is_not_a_change() {
        let meta = meta(&["maria", "otto", "carol"], false);
        let names = declared(&["carol", "otto"]);
        let as_declared = RecipientChanges::of(&meta, "key-of-maria", &names);
        assert!(as_declared.removed.is_empty());
        assert_eq!(as_declared.added_to(&meta), None);
        let one_more = RecipientChanges::of(&meta, "key-of-maria", &declared(&["eve"]));
        let added = one_more.added_to(&meta).unwrap();
        let names: Vec<&str> = added.recipients.iter().map(|r| r.name.as_str()).collect();
        assert_eq!(names, ["maria", "eve", "otto", "carol"]);
    }

    #[test]
    fn a_renamed_recipient_gets_the_new_name() {
        let meta = meta(&["maria", "otto"], false);
        let renamed = [Recipient {
            name: "ci".to_owned(),
            key: "key-of-otto".to_owned(),
        }];
        let changes = RecipientChanges::of(&meta, "key-of-maria", &renamed);
        assert_eq!(changes.added_to(&meta).unwrap().recipients[1].name, "ci");
    }
}
