//! Detection of lost rows, and of tampering by a writer without the key.

use std::collections::BTreeMap;

use super::*;
use crate::provision::Provision;
use crate::state::sent::Machine;
use crate::store::SystemRandom;
use crate::types::{Era, StoreId};

type Table = BTreeMap<String, Vec<u8>>;

fn account(consumer: &str) -> ProvisionId {
    ProvisionId {
        provider: ServiceName::new("broker").unwrap(),
        consumer: ServiceName::new(consumer).unwrap(),
    }
}

/// A store with two accounts and two machines, and its identity.
fn store() -> (Table, Identity) {
    let identity = Identity::generate();
    let data_key = DataKey::generate(&mut SystemRandom);
    let meta = Meta {
        format: record::FORMAT,
        store: [7; 8],
        era: Era(5),
        created: jiff::Timestamp::UNIX_EPOCH,
        recipients: vec![StoredRecipient {
            name: "maria".to_owned(),
            key: identity.public(),
        }],
        all_are_named: false,
        key: Vec::new(),
        seal: Vec::new(),
    };
    let mut table: Table = new_rows(meta, &data_key).unwrap().into_iter().collect();
    let mint = |consumer| {
        Change::Provision(
            account(consumer),
            Provision::draw(false, Era(5), &mut SystemRandom),
        )
    };
    let changes = [
        mint("billing"),
        mint("mailer"),
        Change::Machine(NodeName::new("atlas").unwrap(), Machine::unknown()),
        Change::Machine(NodeName::new("borealis").unwrap(), Machine::unknown()),
    ];
    commit(&mut table, &identity, &changes);
    (table, identity)
}

fn commit(table: &mut Table, identity: &Identity, changes: &[Change]) {
    let changed = open(table, identity)
        .unwrap()
        .plan(changes, &[], &ContentLog::default())
        .unwrap();
    for (name, row) in changed {
        match row {
            Some(row) => table.insert(name, row),
            None => table.remove(&name),
        };
    }
}

fn open<'a>(table: &'a Table, identity: &Identity) -> Result<Vault<'a>, StoreError> {
    Vault::open(table, Path::new("STORE"), identity, None)
}

fn load(table: &Table, identity: &Identity) -> Result<State, StoreError> {
    open(table, identity)?.load()
}

fn why(table: &Table, identity: &Identity) -> String {
    match load(table, identity) {
        Err(StoreError::Damaged { why, .. }) => why,
        other => panic!("{other:?}"),
    }
}

#[test]
fn intact_store_loads() {
    let (table, identity) = store();
    let state = load(&table, &identity).unwrap();
    assert_eq!((state.id, state.era), (StoreId([7; 8]), Era(5)));
    assert_eq!((state.provisions.len(), state.fleet.len()), (2, 2));
    let names: Vec<_> = table.keys().map(String::as_str).collect();
    assert_eq!(
        names,
        [
            "head",
            "machine/atlas",
            "machine/borealis",
            "meta",
            "provision/broker/billing",
            "provision/broker/mailer"
        ]
    );
}

#[test]
fn missing_modified_or_swapped_row_is_corruption() {
    let (table, identity) = store();
    let mut lost = table.clone();
    lost.remove("provision/broker/mailer");
    assert_eq!(why(&lost, &identity), "found 1 of 2 provisions");
    let mut lost = table.clone();
    lost.remove("machine/atlas");
    assert_eq!(why(&lost, &identity), "found 1 of 2 machines");
    let mut lost = table.clone();
    lost.remove("head");
    assert_eq!(why(&lost, &identity), "the record head is missing");
    assert_eq!(why(&Table::new(), &identity), "the database is empty");

    let mut swapped = table.clone();
    let other = swapped["provision/broker/billing"].clone();
    swapped.insert("provision/broker/mailer".to_owned(), other);
    assert_eq!(
        why(&swapped, &identity),
        "the record provision/broker/mailer failed to decrypt"
    );

    for name in table.keys().filter(|name| *name != "meta") {
        let mut flipped = table.clone();
        if let Some(byte) = flipped.get_mut(name).unwrap().last_mut() {
            *byte ^= 1;
        }
        assert_eq!(
            why(&flipped, &identity),
            format!("the record {name} failed to decrypt")
        );
    }
}

#[test]
fn tampering_with_plaintext_meta_is_detected() {
    let (table, identity) = store();
    let text = String::from_utf8(table["meta"].clone()).unwrap();
    for (from, to) in [
        ("\"era\":5", "\"era\":6"),
        ("maria", "eve"),
        ("0707", "0708"),
    ] {
        assert!(text.contains(from));
        let mut changed = table.clone();
        changed.insert("meta".to_owned(), text.replacen(from, to, 1).into_bytes());
        assert_eq!(why(&changed, &identity), "the record meta was modified");
    }
}

#[test]
fn future_store_format_is_reported_as_unsupported() {
    let (table, identity) = store();
    let mut future = table.clone();
    let text = String::from_utf8(table["meta"].clone()).unwrap();
    let text = text.replacen("\"format\":1", "\"format\":2", 1);
    future.insert("meta".to_owned(), text.into_bytes());
    let message = load(&future, &identity).unwrap_err();
    insta::assert_snapshot!(message, @"store record meta has an unsupported format (format 2, expected 1): upgrade grid to read it");
}

#[test]
fn the_old_key_decrypts_no_rekeyed_row() {
    let (table, identity) = store();
    let vault = open(&table, &identity).unwrap();
    let recipient_changes = vault.recipient_changes(&[]);
    let rekey = vault.rekey(&recipient_changes).unwrap();
    let rekeyed: Table = table
        .iter()
        .map(|(name, row)| (name.clone(), rekey.row(name, row).unwrap()))
        .collect();
    for (name, row) in rekeyed.iter().filter(|(name, _)| *name != "meta") {
        assert!(vault.data_key.decrypt(name, row).is_err(), "{name}");
        assert_ne!(row, &table[name], "{name}");
    }
    assert_eq!(load(&rekeyed, &identity).unwrap(), vault.load().unwrap());
}

#[test]
fn changes_in_one_commit_apply_in_order() {
    let (mut table, identity) = store();
    let atlas = NodeName::new("atlas").unwrap();
    let changes = [
        Change::ForgetMachine(atlas.clone()),
        Change::Machine(atlas.clone(), Machine::unknown()),
        Change::ForgetMachine(atlas.clone()),
        Change::ForgetMachine(atlas),
        Change::Push(1),
        Change::Push(2),
    ];
    commit(&mut table, &identity, &changes);
    let state = load(&table, &identity).unwrap();
    assert_eq!((state.push, state.fleet.len()), (2, 1));
}
