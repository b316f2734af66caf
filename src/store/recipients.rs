//! Decides the store's recipients: the declared ones, the store's creator and the current writer.
//!
//! - The creator is an implicit recipient. Once the creator's key has been declared, it is treated like any other and
//!   is removed when no longer declared.
//! - An undeclared writer remains a recipient until another operator writes, so operators cannot lock themselves out.
//!
//! A removed recipient can still decrypt old copies of the store. The new data key only protects the store from then
//! on.

use super::record::{Meta, SealedFor};
use crate::mesh::Recipient;

/// The recipients that the next write keeps, adds and removes.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Due {
    pub recipients: Vec<SealedFor>,
    /// See [`Meta::all_are_named`].
    pub all_are_named: bool,
    pub taken_out: Vec<SealedFor>,
    /// Whether the writer remains a recipient only because it is the writer.
    pub writer_is_not_named: bool,
}

impl Due {
    /// Compares the recipients in `meta` with `declared`. `writer` is the current operator's public key.
    pub fn of(meta: &Meta, writer: &str, declared: &[Recipient]) -> Self {
        let named = |key: &str| declared.iter().find(|named| named.key.trim() == key);
        let maker = meta.recipients.first().filter(|_| !meta.all_are_named);
        let maker = maker.map(|maker| maker.key.as_str());
        let stays = |known: &&SealedFor| {
            let key = known.key.as_str();
            named(key).is_some() || maker == Some(key) || writer == key
        };
        let (stay, taken_out): (Vec<&SealedFor>, Vec<&SealedFor>) =
            meta.recipients.iter().partition(stays);
        let mut recipients: Vec<SealedFor> = stay
            .into_iter()
            .map(|known| SealedFor {
                name: named(&known.key)
                    .map_or(&known.name, |named| &named.name)
                    .clone(),
                key: known.key.clone(),
            })
            .collect();
        add(&mut recipients, declared);
        Self {
            recipients,
            all_are_named: meta.all_are_named || maker.is_some_and(|maker| named(maker).is_some()),
            taken_out: taken_out.into_iter().cloned().collect(),
            writer_is_not_named: maker != Some(writer) && named(writer).is_none(),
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
        added.recipients.extend(self.taken_out.iter().cloned());
        (added.all_are_named != meta.all_are_named || differs(&added.recipients, &meta.recipients))
            .then_some(added)
    }
}

/// Appends the recipients in `more`, skipping duplicate keys.
pub(super) fn add(recipients: &mut Vec<SealedFor>, more: &[Recipient]) {
    for recipient in more {
        let key = recipient.key.trim();
        if !recipients.iter().any(|known| known.key == key) {
            recipients.push(SealedFor {
                name: recipient.name.clone(),
                key: key.to_owned(),
            });
        }
    }
}

/// Compares names and keys, ignoring order. Only the creator's position matters, and that never changes.
fn differs(some: &[SealedFor], others: &[SealedFor]) -> bool {
    some.len() != others.len() || !some.iter().all(|one| others.contains(one))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::words::Era;

    fn meta(recipients: &[&str], all_are_named: bool) -> Meta {
        let recipients = recipients.iter().map(|name| SealedFor {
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

    fn due(meta: &Meta, writer: &str, names: &[&str]) -> (String, String, bool, bool) {
        let due = Due::of(meta, &format!("key-of-{writer}"), &declared(names));
        let told = |all: &[SealedFor]| {
            let names: Vec<&str> = all.iter().map(|one| one.name.as_str()).collect();
            names.join(" ")
        };
        (
            told(&due.recipients),
            told(&due.taken_out),
            due.all_are_named,
            due.writer_is_not_named,
        )
    }

    fn is(in_it: &str, out: &str, all: bool, not_named: bool) -> (String, String, bool, bool) {
        (in_it.to_owned(), out.to_owned(), all, not_named)
    }

    #[test]
    fn who_made_the_store_stays_without_being_named_whoever_writes() {
        let meta = meta(&["maria", "otto", "carol"], false);
        let left = due(&meta, "maria", &["otto"]);
        assert_eq!(left, is("maria otto", "carol", false, false));
        let left = due(&meta, "otto", &["otto"]);
        assert_eq!(left, is("maria otto", "carol", false, false));
    }

    #[test]
    fn who_made_the_store_and_was_named_once_is_out_once_named_no_more() {
        let before = meta(&["maria", "otto"], false);
        let named = due(&before, "maria", &["otto", "maria"]);
        assert_eq!(named, is("maria otto", "", true, false));
        let named = meta(&["maria", "otto"], true);
        let left = due(&named, "otto", &["otto"]);
        assert_eq!(left, is("otto", "maria", true, false));
    }

    #[test]
    fn a_writer_who_is_named_no_more_stays_until_somebody_else_writes() {
        let meta = meta(&["maria", "carol"], false);
        assert_eq!(due(&meta, "carol", &[]), is("maria carol", "", false, true));
        assert_eq!(due(&meta, "maria", &[]), is("maria", "carol", false, false));
    }

    #[test]
    fn nothing_is_due_where_the_store_is_as_declared_in_whatever_order() {
        let meta = meta(&["maria", "otto", "carol"], false);
        let names = declared(&["carol", "otto"]);
        let as_declared = Due::of(&meta, "key-of-maria", &names);
        assert!(as_declared.taken_out.is_empty());
        assert_eq!(as_declared.added_to(&meta), None);
        let one_more = Due::of(&meta, "key-of-maria", &declared(&["eve"]));
        let added = one_more.added_to(&meta).unwrap();
        let names: Vec<&str> = added.recipients.iter().map(|r| r.name.as_str()).collect();
        assert_eq!(names, ["maria", "eve", "otto", "carol"]);
    }

    #[test]
    fn somebody_who_has_another_name_now_is_told_by_it() {
        let meta = meta(&["maria", "otto"], false);
        let renamed = [Recipient {
            name: "ci".to_owned(),
            key: "key-of-otto".to_owned(),
        }];
        let due = Due::of(&meta, "key-of-maria", &renamed);
        assert_eq!(due.added_to(&meta).unwrap().recipients[1].name, "ci");
    }
}
