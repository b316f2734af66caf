//! Text output for set-aside files.

use super::line::{Line, TextStyle};
use super::phrases::{bytes, count, first_of};
use crate::cli::view::set_aside::{MachineSetAside, SetAsideView};

/// The number of files in a machine's summary.
const MAX_NAMED_FILES: usize = 3;

/// `2 files, 1.2 KiB`.
pub(crate) fn amount(files: u64, size: u64) -> String {
    let files = usize::try_from(files).unwrap_or(usize::MAX);
    format!("{}, {}", count(files, "file"), bytes(size))
}

/// The totals and the largest listed files, for `grid status`.
pub(crate) fn summary(machine: &MachineSetAside) -> String {
    let directories = machine.directories.iter();
    let files = directories.flat_map(|one| one.files.iter().map(move |file| (&one.service, file)));
    let mut files: Vec<_> = files.collect();
    files.sort_by_key(|(_, file)| std::cmp::Reverse(file.bytes));
    let named = files.iter().take(MAX_NAMED_FILES);
    let named = named.map(|(service, file)| format!("{service}/{}", file.path));
    let named = first_of(named, usize::try_from(machine.count).unwrap_or(usize::MAX));
    let listed = format!("{} ({named})", amount(machine.count, machine.bytes));
    let listed = (!machine.directories.is_empty()).then_some(listed);
    let parts: Vec<_> = listed
        .into_iter()
        .chain(machine.incomplete.clone())
        .collect();
    format!("set aside: {}", parts.join(", but "))
}

/// Each directory with its files. `root` gives a machine's root directory.
pub(crate) fn listing(view: &SetAsideView, root: impl Fn(&str) -> String) -> Vec<Line> {
    let mut lines = Vec::new();
    for (node, machine) in &view.machines {
        let root = root(node.as_str());
        for directory in &machine.directories {
            let text = format!(
                "  {}{root}/set-aside/{}/{}  {}",
                if view.removed { "deleted " } else { "" },
                directory.service,
                directory.stamp,
                amount(directory.count, directory.bytes)
            );
            lines.push(
                Line::new()
                    .look(TextStyle::Strong, node)
                    .plain(text)
                    .verbatim(),
            );
            for file in &directory.files {
                lines.push(
                    Line::of(format!("  {:>10}  {}", bytes(file.bytes), file.path)).verbatim(),
                );
            }
            let all = usize::try_from(directory.count).unwrap_or(usize::MAX);
            if let more @ 1.. = all.saturating_sub(directory.files.len()) {
                lines.push(Line::of(format!("  and {}", count(more, "more file"))));
            }
        }
    }
    lines
}
