//! Property tests: no input makes loading or editing panic.

use grid::testing::mesh::{Selector, set_nodes};
use grid::testing::types::ServiceName;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};

use super::folder::{Folder, GOOD};

/// Fragments used to corrupt a declaration.
const PIECES: &[&str] = &[
    "[",
    "]",
    "[[",
    "]]",
    "{",
    "}",
    "=",
    ",",
    ".",
    "\"",
    "'",
    "\"\"\"",
    "#",
    "\n",
    "\r\n",
    "\t",
    "@",
    "-",
    "0",
    "99999999999999999999",
    "1.5",
    "true",
    "2026-12-01",
    "nodes",
    "services",
    "mesh",
    "defaults",
    "secrets",
    "atlas",
    "broker",
    "billing",
    "files",
    "path",
    "provides",
    "consumes",
    "kind",
    "\u{0}",
    "\u{feff}",
    "ü",
    "\u{1f980}",
    "\\",
    "\\u00e9",
    "inf",
    "0x",
];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    #[test]
    fn arbitrary_bytes_do_not_panic(bytes in vec(any::<u8>(), 0..400)) {
        let folder = Folder::new(&[]);
        folder.write("mesh.toml", &bytes);
        if let Err(wrong) = folder.load() {
            let _ = wrong.to_string();
        }
    }

    #[test]
    fn a_corrupted_declaration_does_not_panic(
        changes in vec((any::<Index>(), 0..60_usize, vec(select(PIECES), 0..3)), 1..6),
    ) {
        let mut text = GOOD.to_owned();
        for (at, cut, pieces) in changes {
            let places: Vec<usize> = text.char_indices().map(|(at, _)| at).chain([text.len()]).collect();
            let start = at.index(places.len());
            let end = (start + cut).min(places.len() - 1);
            text.replace_range(places[start]..places[end], &pieces.concat());
            if text.is_empty() {
                text.push('x');
            }
        }
        let folder = Folder::with(&text);
        if let Err(wrong) = folder.load() {
            let lines = text.split('\n').count();
            for error in &wrong.errors {
                prop_assert!(error.at.as_ref().is_none_or(|at| (1..=lines).contains(&at.line)));
            }
            let _ = wrong.to_string();
        }
        // Editing must not panic either, and a rejected edit must leave the file unchanged.
        let service = ServiceName::new("billing").unwrap();
        let nodes = [Selector::Node("atlas".into()), Selector::Node("here".into())];
        if set_nodes(folder.path(), None, &service, &nodes).is_err() {
            prop_assert_eq!(std::fs::read_to_string(folder.path().join("mesh.toml")).unwrap(), text);
        }
    }
}
