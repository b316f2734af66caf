//! "Did you mean" suggestions.

use std::collections::BTreeSet;

/// The closest match for `input`, if any. A name matches if `input` abbreviates its words, or if up to a third of the
/// characters (but not all of them) differ.
pub fn nearest<'a>(input: &str, names: impl Iterator<Item = &'a str>) -> Option<String> {
    let length = input.chars().count();
    names
        .filter_map(|name| {
            if is_abbreviated(input, name) {
                return Some((0, name));
            }
            let other = name.chars().count();
            let max_distance = 1.max(length.max(other) / 3).min(length.saturating_sub(1));
            if length.abs_diff(other) > max_distance {
                return None; // skip the expensive edit distance
            }
            let distance = strsim::damerau_levenshtein(input, name);
            (distance <= max_distance).then_some((distance, name))
        })
        .min()
        .map(|(_, name)| name.to_owned())
}

/// Whether `short` joins a prefix of every word of a multi-word name, as `vhost` does for `virtual-host`.
fn is_abbreviated(short: &str, name: &str) -> bool {
    let mut words = name.split(['-', '_']).peekable();
    let mut ends = BTreeSet::from([0]); // offsets in `short` at which the prefixes so far can end
    let first = words.next();
    if words.peek().is_none() {
        return false;
    }
    for word in first.into_iter().chain(words) {
        let prefixes = ends.iter().flat_map(|&start| {
            let rest = short.get(start..).unwrap_or("");
            let common = word.chars().zip(rest.chars());
            let common = common.take_while(|(one, other)| one == other);
            common.scan(start, |end, (letter, _)| {
                *end = end.saturating_add(letter.len_utf8());
                Some(*end)
            })
        });
        ends = prefixes.collect();
    }
    ends.contains(&short.len())
}

#[cfg(test)]
mod tests {
    use super::nearest;

    #[test]
    fn abbreviation_match_beats_edit_distance() {
        let names = || ["host", "virtual-host", "password"].into_iter();
        assert_eq!(nearest("vhost", names()), Some("virtual-host".into()));
        assert_eq!(nearest("virtualhost", names()), Some("virtual-host".into()));
        assert_eq!(nearest("hosts", names()), Some("host".into()));
        // An abbreviation must cover every word.
        assert_eq!(nearest("virt", names()), None);
    }

    #[test]
    fn only_similar_names_are_suggested() {
        let names = ["atlas", "borealis"];
        assert_eq!(nearest("atals", names.into_iter()), Some("atlas".into()));
        assert_eq!(nearest("zeus", names.into_iter()), None);
        assert_eq!(nearest("z", ["y"].into_iter()), None);
    }
}
