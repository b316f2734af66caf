//! Formats the output of `grid diff`. Unlike other output, it keeps tabs and trailing spaces and is never wrapped.

use std::fmt::Write as _;

use super::line::{TextStyle, clean};
use super::redact;
use crate::cli::view::diff::MachineDiff;
use crate::ops::diff::{Attributes, Withheld};

pub(crate) fn format(machine: &MachineDiff) -> String {
    let mut text = String::new();
    let mut print = |style: TextStyle, line: &str| {
        let parts: Vec<String> = line.replace('\r', "^M").split('\t').map(clean).collect();
        let style = style.style();
        let _ = writeln!(text, "{style}{}{style:#}", parts.join("\t"));
    };
    for file in &machine.files {
        let name = format!("{}/{}", machine.node, file.path.trim_start_matches('/'));
        let change = match (&file.old, &file.new) {
            (None, Some(new)) => format!(" (added, {})", attributes(new)),
            (Some(_), None) => " (removed)".to_owned(),
            (Some(old), Some(new)) if old != new => {
                format!(" ({} -> {})", attributes(old), attributes(new))
            }
            _ => String::new(),
        };
        print(
            TextStyle::Strong,
            &format!("diff {} {}{change}", machine.node, file.path),
        );
        if let Some(withheld) = file.withheld {
            print(
                TextStyle::Faint,
                &format!("not shown: {}", reason(withheld)),
            );
        }
        if file.hunks.is_empty() {
            continue;
        }
        for (marker, prefix, side) in [("---", "a", &file.old), ("+++", "b", &file.new)] {
            let header = match side {
                Some(_) => format!("{marker} {prefix}/{name}"),
                None => format!("{marker} /dev/null"),
            };
            print(TextStyle::Strong, &header);
        }
        for line in redact::keys(&file.hunks).split_terminator('\n') {
            let style = match line.chars().next() {
                Some('+') => TextStyle::Good,
                Some('-') => TextStyle::Bad,
                Some('@') => TextStyle::Faint,
                _ => TextStyle::Plain,
            };
            print(style, line);
        }
    }
    text
}

fn attributes(file: &Attributes) -> String {
    let mode = file.mode.as_deref().unwrap_or("symbolic link");
    match &file.owner {
        Some(owner) => format!("{mode} {owner}"),
        None => mode.to_owned(),
    }
}

const fn reason(withheld: Withheld) -> &'static str {
    match withheld {
        Withheld::Secret => "the file is private or has secrets that cannot be masked",
        Withheld::OnlySecrets => "only secret values differ",
        Withheld::Binary => "binary file",
        Withheld::TooLarge => "larger than 64 KiB",
        Withheld::NotAFile => "not a regular file",
        Withheld::BehindLink => "a parent directory is a symbolic link that is not safe to follow",
        Withheld::NotRead => "more than 100 files differ, or the file changed while it was read",
        Withheld::NotRecorded => {
            "the store has no masked copy of the sent file; the next push records one"
        }
    }
}
