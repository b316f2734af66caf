//! Bounds the values that a template accumulates in a namespace.
//!
//! `{% set ns.name = … %}` is the only way to carry a value from one loop iteration to the next. The step budget misses some of
//! that growth: lists are concatenated lazily, and deep nesting is cheap to build but overflows the stack when dropped. minijinja
//! has no hook for assignments, so a check is inserted into the source after each one. It prints nothing and adds no line.

use std::borrow::Cow;
use std::ops::Range;

use minijinja::machinery::Token;
use minijinja::value::ValueKind;
use minijinja::{Environment, Error, State, Value};

use super::depth::tokens;
use super::limits::{Limit, MAX_BYTES, MAX_ITEMS, MAX_VALUE_DEPTH};

/// A guard closes the `set` tag and takes over its closing delimiter, which preserves whitespace control.
const GUARD_START: &str = " %}{#_within_limits#}{% if ";
const GUARD_END: &str = " is _within_limits %}{% endif ";

/// Items inspected in each list or map. Inspecting all would make appending in a loop quadratic.
const SAMPLE: usize = 8;

/// Adds the test that guards call.
pub(crate) fn register(engine: &mut Environment<'_>) {
    engine.add_test(
        "_within_limits",
        |state: &mut State<'_, '_>, value: &Value| check(state, value, 0).map(|()| true),
    );
}

fn check(state: &State<'_, '_>, value: &Value, depth: usize) -> Result<(), Error> {
    if value.as_str().is_some_and(|text| text.len() > MAX_BYTES) {
        return Err(Limit::StringSize.into());
    }
    let Some(object) = value.as_object() else {
        return Ok(());
    };
    if depth >= MAX_VALUE_DEPTH {
        return Err(Limit::ValueDepth.into());
    }
    if value.len().is_some_and(|items| items > MAX_ITEMS) {
        return Err(Limit::Items.into());
    }
    state.consume_fuel(SAMPLE as u64)?;
    for item in object.try_iter().into_iter().flatten().take(SAMPLE) {
        check(state, &item, depth + 1)?;
        if value.kind() == ValueKind::Map
            && let Some(entry) = object.get_value(&item)
        {
            check(state, &entry, depth + 1)?;
        }
    }
    Ok(())
}

/// Returns `source` with a guard after each assignment to a namespace.
pub(super) fn insert(source: &str) -> Cow<'_, str> {
    if !source.contains("set") {
        return Cow::Borrowed(source);
    }
    let mut guarded = String::new();
    let mut copied = 0;
    let mut tokens = tokens(source);
    while tokens.any(|(token, _)| matches!(token, Token::BlockStart)) {
        if !matches!(tokens.next(), Some((Token::Ident("set"), _))) {
            continue;
        }
        let Some((targets, end)) = assignment(&mut tokens) else {
            continue;
        };
        guarded.push_str(source.get(copied..end).unwrap_or(""));
        copied = end;
        for target in targets.split(',').filter(|target| target.contains('.')) {
            guarded.extend([GUARD_START, target, GUARD_END]);
        }
    }
    guarded.push_str(source.get(copied..).unwrap_or(""));
    Cow::Owned(guarded)
}

/// Reads the rest of a `set` tag: its comma-separated targets, and the offset at which its expression ends.
fn assignment<'a>(
    tokens: &mut impl Iterator<Item = (Token<'a>, Range<usize>)>,
) -> Option<(String, usize)> {
    let mut targets = String::new();
    loop {
        match tokens.next()?.0 {
            Token::Ident(name) => targets.push_str(name),
            Token::Dot => targets.push('.'),
            Token::Comma | Token::ParenOpen | Token::ParenClose => targets.push(','),
            Token::Assign => break,
            _ => return None,
        }
    }
    let mut end = None;
    loop {
        match tokens.next()? {
            (Token::BlockEnd, _) => return Some((targets, end?)),
            (_, range) => end = Some(range.end),
        }
    }
}

/// Maps a byte range of a guarded source to the source as written.
pub(crate) fn original_range(guarded: &str, range: &Range<usize>) -> Range<usize> {
    let original = |offset: usize| {
        let guards = guarded
            .get(..offset)
            .unwrap_or("")
            .split(GUARD_START)
            .skip(1);
        let inserted: usize = guards
            .filter_map(|rest| rest.find(GUARD_END))
            .map(|target| GUARD_START.len() + target + GUARD_END.len())
            .sum();
        offset.saturating_sub(inserted)
    };
    original(range.start)..original(range.end)
}
