//! Pattern matching for ssh_config and known_hosts.

/// Matches a lower-case `name` against comma-separated patterns, ignoring their case.
pub(super) fn names_match(patterns: &str, name: &str) -> bool {
    any_match(patterns.to_lowercase().split(','), name)
}

/// Whether `name` matches at least one pattern and no negated (`!`) pattern.
pub(super) fn any_match<'a>(patterns: impl IntoIterator<Item = &'a str>, name: &str) -> bool {
    let mut found = false;
    for pattern in patterns {
        match pattern.strip_prefix('!') {
            Some(not) if wildcard(not, name) => return false,
            Some(_) => {}
            None => found |= wildcard(pattern, name),
        }
    }
    found
}

/// Matches `*` and `?` wildcards in O(pattern × text) time.
fn wildcard(pattern: &str, text: &str) -> bool {
    if !pattern.contains(['*', '?']) {
        return pattern == text;
    }
    let text: Vec<char> = text.chars().collect();
    let mut reach = vec![false; text.len().saturating_add(1)];
    if let Some(first) = reach.first_mut() {
        *first = true;
    }
    for p in pattern.chars() {
        let mut next = vec![false; reach.len()];
        let mut before = false; // whether a shorter prefix matches
        for (at, slot) in next.iter_mut().enumerate() {
            let here = reach.get(at).copied().unwrap_or(false);
            let previous = at
                .checked_sub(1)
                .and_then(|at| Some((reach.get(at).copied()?, *text.get(at)?)));
            before |= here;
            *slot = match (p, previous) {
                ('*', _) => before,
                ('?', Some((reached, _))) => reached,
                (p, Some((reached, c))) => reached && p == c,
                (_, None) => false,
            };
        }
        reach = next;
    }
    reach.last().copied().unwrap_or(false)
}
