//! Property tests: an edit changes only its target key, in every TOML syntax.

use proptest::prelude::*;
use proptest::sample::select;
use toml::{Table, Value as Read};

use super::*;

/// Ways to write a machine's table: the opening text, a prefix for each key and, if inline, the closing text.
const ON_LINES: &[(&str, &str)] = &[
    ("[nodes.atlas] # c\n", ""),
    ("[nodes] # c\n", "atlas."),
    ("", "nodes.atlas."),
    ("", "nodes . \"atlas\" . "),
];
const IN_BRACES: &[(&str, &str, &str)] = &[
    ("nodes.atlas = {", "", "} # c\n"),
    ("[nodes] # c\natlas = {", "", "} # c\n"),
    ("nodes = {", "atlas.", "} # c\n"),
    ("nodes = { atlas = {", "", "}, b = { user = \"y\" } } # c\n"),
];
const HOLDS: &[&[&str]] = &[
    &[],
    &["hold = \"old\""],
    &["hold = { reason = \"old, # so\", until = 2026-12-01 }"],
    &["hold.reason = \"old\""],
    &["hold.reason = \"old\"", "hold.until = 2026-12-01"],
];

/// A machine's keys in random order, with `hold` in any form.
fn keys() -> impl Strategy<Value = Vec<&'static str>> {
    let others = proptest::sample::subsequence(
        vec![
            "user = \"x\"",
            "tags = [\"a\", \"}\"]",
            "limits.test = \"1s\"",
        ],
        0..=3,
    );
    let all = (others, select(HOLDS)).prop_map(|(others, hold)| [&others, hold].concat());
    all.prop_shuffle()
}

/// The comment placed above and beside a key. Comments on `hold` are distinguishable from the rest.
fn comment_for(key: &str) -> &str {
    if key.starts_with("hold") {
        "of hold"
    } else {
        "c"
    }
}

fn on_lines() -> impl Strategy<Value = String> {
    let form = (select(ON_LINES), keys(), any::<bool>());
    form.prop_map(|((head, prefix), keys, is_headed)| {
        let line = |key: &&str| format!("# {0}\n  {prefix}{key}  # {0}\n", comment_for(key));
        let text: String = keys.iter().map(line).collect();
        let hold = if is_headed && !text.contains("hold") {
            "[nodes.atlas.hold] # of hold\n# of hold\nreason = \"old\" # of hold\n"
        } else {
            ""
        };
        format!("{head}{text}\n{hold}# c\n[services.b] # c\nnode = \"atlas\"\n")
    })
}

fn in_braces() -> impl Strategy<Value = String> {
    let form = (select(IN_BRACES), keys(), any::<bool>(), any::<bool>());
    form.prop_map(|((head, prefix, end), keys, has_lines, has_last_comma)| {
        let mut text = head.to_owned();
        for (at, key) in keys.iter().enumerate() {
            let comma = if at + 1 < keys.len() || has_last_comma {
                ","
            } else {
                ""
            };
            text += &if has_lines {
                format!("\n  # {0}\n  {prefix}{key}{comma} # {0}", comment_for(key))
            } else {
                format!(" {prefix}{key}{comma}")
            };
        }
        let space = if has_lines { "\n" } else { " " };
        format!("{text}{space}{end}[services.b] # c\nnode = \"atlas\"\n")
    })
}

fn with_hold(text: &str, new: Option<&str>) -> Option<String> {
    let target = Target {
        section: "nodes",
        names: &["atlas"],
        old: &["hold"],
    };
    set(text, target, new.map(|new| ("hold", new.into())))
}

/// The parsed text with the hold replaced.
fn expected(text: &str, new: Option<&str>) -> Table {
    let mut all: Table = text.parse().unwrap();
    let atlas = all["nodes"]["atlas"].as_table_mut().unwrap();
    atlas.remove("hold");
    if let Some(new) = new {
        atlas.insert("hold".to_owned(), Read::from(new));
    }
    all
}

fn comments(text: &str) -> Vec<&str> {
    let text = text.split('\n');
    let comments = text.filter_map(|line| line.rsplit_once("# "));
    let comments = comments.map(|(_, comment)| comment.trim_end());
    comments
        .filter(|comment| ["c", "of hold"].contains(comment))
        .collect()
}

fn others(text: &str) -> Vec<&str> {
    let lines = text.split_inclusive('\n');
    lines.filter(|line| !line.contains("hold")).collect()
}

fn windows(text: &str) -> String {
    format!("\u{feff}{}", text.replace('\n', "\r\n"))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1024))]

    #[test]
    fn an_edit_changes_its_key_and_loses_no_comment(
        text in prop_oneof![on_lines(), in_braces()],
        new in select(&[None, Some("new")][..]),
    ) {
        let Some(changed) = with_hold(&text, new) else {
            prop_assert!(!text.contains("atlas.") && !text.contains("atlas]"), "{text}");
            return Ok(());
        };
        let read: Result<Table, _> = changed.parse();
        prop_assert_eq!(read.as_ref(), Ok(&expected(&text, new)), "{}\n{}", text, changed);
        prop_assert_eq!(comments(&changed), comments(&text), "{}\n{}", text, changed);
        prop_assert_eq!(with_hold(&windows(&text), new), Some(windows(&changed)));
    }

    #[test]
    fn edit_preserves_other_lines_byte_for_byte(
        text in on_lines(),
        new in select(&[None, Some("new")][..]),
        ends in proptest::collection::vec(select(&["\n", "\r\n"][..]), 30),
    ) {
        let lines = text.lines().zip(ends);
        let text: String = lines.flat_map(|(line, end)| [line, end]).collect();
        if let Some(changed) = with_hold(&text, new) {
            prop_assert_eq!(others(&changed), others(&text), "{}\n{}", text, changed);
        }
    }
}
