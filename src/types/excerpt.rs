//! Chooses the lines of a failed command's output that are most likely to have its cause.
//!
//! Lines are kept or dropped whole, so that redacted text stays redacted.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use regex::Regex;

/// The length of a failure's output, including the marks of its gaps.
pub(crate) const MAX_LINES: usize = 25;
/// The mark of a gap. The receiver prints it too.
const GAP: &str = "[lines omitted]";
/// The last lines, which come before any error.
const TAIL_LINES: usize = 3;
/// A message that has this many variants is routine, like a line of an access log.
pub(crate) const ROUTINE_VARIANTS: usize = 3;

/// The forms in which runtimes, compilers, loggers and test runners report an error.
static ERROR: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let forms = [
        r"[A-Za-z](Error|Exception)(:|\)|$| \[| \()",
        r"(^|[^\w.-])(Error|Exception|Failure)(:| \[| in )",
        r"(^|: |\] |\[)(?i:error|fatal|fatal error|panic|emerg|crit)(: \w|: \W\w|\]|\[)",
        r"\b(ERROR|FATAL|PANIC|SEVERE|CRITICAL|FAIL|FAILED)\b",
        r#"(level|severity)"?[:=] ?"?(error|fatal|panic|critical)"#,
        r"^\s*(not ok |Caused by|\[cause\]|✖)|panicked at",
    ];
    Regex::new(&forms.join("|")).ok()
});
/// Words that errors share with harmless lines.
static COMPLAINT: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let words = "error|fail(ed|ure|s)?|fatal|abort(ed|ing)?|can(no|')t|could( no|n')t|unable|denied|refused|\
                 not (found|set|defined)|no such|undefined|unknown|invalid|missing|required|timed out|killed|fault";
    Regex::new(&format!(r"(?i)\b({words})\b")).ok()
});
/// Passed tests and warnings, whose text may have any word.
static HARMLESS: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"^\s*(ok |# Subtest|✔|✓|PASS|--- PASS)|( ok|PASSED.*)$|\b(warning|note): ").ok()
});
/// Dates, times of day, and seconds or milliseconds since 1970.
static TIME: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"\d{4}[-/]\d\d[-/]\d\d|\d\d?:\d\d:\d\d([.,]\d+)?|\b1\d{9}(\d{3}|\.\d+)?\b").ok()
});

fn matches(pattern: &Option<Regex>, line: &str) -> bool {
    pattern
        .as_ref()
        .is_some_and(|pattern| pattern.is_match(line))
}

/// Whether the line has the form of an error message.
pub(crate) fn is_error(line: &str) -> bool {
    matches(&ERROR, line) && !matches(&HARMLESS, line)
}

/// Whether the line has a word that errors often have.
pub(crate) fn is_complaint(line: &str) -> bool {
    matches(&COMPLAINT, line) && !matches(&HARMLESS, line)
}

/// The line without its times, in which the copies of a logged message differ.
pub(crate) fn without_times(line: &str) -> Cow<'_, str> {
    TIME.as_ref()
        .map_or(line.into(), |time| time.replace_all(line, ""))
}

/// The line that introduces the output of `source` among other output. An excerpt keeps it.
pub(crate) fn heading(source: &str) -> String {
    format!("[{source}:]")
}

/// At most `limit` lines, in their order: the first and last errors, the lines around them, and the tail.
pub(crate) fn excerpt(lines: &[String], limit: usize) -> Vec<String> {
    excerpt_with_tail(lines, limit, 1)
}

/// Like [`excerpt`], but the last `tail` lines come before any error.
pub(crate) fn excerpt_with_tail(lines: &[String], limit: usize, tail: usize) -> Vec<String> {
    if lines.len() <= limit {
        return lines.to_vec();
    }
    let mut kept = BTreeSet::new();
    for index in by_importance(lines, tail) {
        if kept.insert(index) && length(&kept) > limit {
            kept.remove(&index);
        }
    }
    let mut shown = Vec::new();
    for (index, line) in lines.iter().enumerate() {
        let line = if kept.contains(&index) { line } else { GAP };
        if line != GAP || shown.last().is_none_or(|last| last != GAP) {
            shown.push(line.to_owned());
        }
    }
    shown
}

/// The number of lines and gaps, if the last line is kept.
fn length(kept: &BTreeSet<usize>) -> usize {
    let follows_gap = |index: &&usize| {
        index
            .checked_sub(1)
            .is_some_and(|previous| !kept.contains(&previous))
    };
    kept.len() + kept.iter().filter(follows_gap).count()
}

/// The indexes of the lines, with repeats.
fn by_importance(lines: &[String], tail: usize) -> Vec<usize> {
    let mut variants = BTreeMap::<String, BTreeSet<&str>>::new();
    for line in lines {
        variants.entry(shape(line)).or_default().insert(line);
    }
    // Indented lines are mostly frames and quoted source code.
    let stands_out = |line: &str| {
        let variants = variants.get(&shape(line)).map_or(0, BTreeSet::len);
        line.starts_with(|c: char| !c.is_whitespace())
            && line != GAP
            && variants < ROUTINE_VARIANTS
            && !matches(&HARMLESS, line)
    };
    let errors = distinct(lines, is_error);
    let complaints = distinct(lines, |line| {
        stands_out(line) && is_complaint(line) && !is_error(line)
    });
    let unusual = distinct(lines, stands_out);
    let headings = distinct(lines, |line| line.starts_with('[') && line.ends_with(":]"));
    let from_end = || (0..lines.len()).rev();

    let mut order: Vec<_> = from_end().take(tail).collect();
    // The line before a heading ends another output.
    order.extend((headings.iter().take(4)).flat_map(|at| [*at, at.saturating_sub(1)]));
    order.extend(from_both_ends(&errors).take(2));
    order.extend(from_end().take(TAIL_LINES));
    order.extend(from_both_ends(&errors).take(6));
    order.extend(from_both_ends(&other_errors(lines, &errors)).take(2));
    order.extend(from_both_ends(&complaints).take(2));
    order.extend(unusual.first());
    if let Some(&first) = errors.first().or(complaints.first()).or(unusual.first()) {
        order.extend([first + 1, first + 2, first + 3, first.saturating_sub(1)]);
    }
    order.extend(errors.last().map(|last| last + 1));
    order.extend(from_both_ends(&complaints).take(4));
    order.extend(from_end().take(MAX_LINES));
    order.retain(|index| *index < lines.len());
    order
}

/// The line without its numbers.
fn shape(line: &str) -> String {
    line.replace(|c: char| c.is_ascii_digit(), "")
}

/// The indexes of the matching lines: the first of each shape, unless the tail has that very line.
fn distinct(lines: &[String], is_wanted: impl Fn(&str) -> bool) -> Vec<usize> {
    let tail_start = lines.len().saturating_sub(TAIL_LINES);
    let tail = lines.get(tail_start..).unwrap_or_default();
    let mut shapes = BTreeSet::new();
    let found = lines.iter().enumerate().filter(|(index, line)| {
        (*index >= tail_start || !tail.contains(line))
            && is_wanted(line)
            && shapes.insert(shape(line))
    });
    found.map(|(index, _)| index).collect()
}

/// The indexes of the errors that differ from those at `known`, if only in a number such as a port.
fn other_errors(lines: &[String], known: &[usize]) -> Vec<usize> {
    let mut shapes = BTreeMap::<_, BTreeMap<_, _>>::new();
    for (index, line) in lines.iter().enumerate().filter(|(_, line)| is_error(line)) {
        let variants = shapes.entry(shape(line)).or_default();
        let first = variants.entry(without_times(line)).or_insert(index);
        if known.binary_search(&index).is_ok() {
            *first = index;
        }
    }
    // With more variants, the number is a counter or an ID.
    shapes.retain(|_, variants| variants.len() <= ROUTINE_VARIANTS);
    let mut found: Vec<_> = shapes
        .into_values()
        .flat_map(BTreeMap::into_values)
        .collect();
    found.retain(|index| known.binary_search(index).is_err());
    found.sort_unstable();
    found
}

/// The first, the last, the second, and so on.
fn from_both_ends(indexes: &[usize]) -> impl Iterator<Item = usize> {
    let pairs = indexes.iter().zip(indexes.iter().rev());
    pairs.flat_map(|(first, last)| [*first, *last])
}
