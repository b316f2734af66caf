//! Inserts checks into a template's source: of [operands](super::operands), and of the values accumulated in a namespace.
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
use super::operands::{self, Check};
use super::undefined::{defined, fully_defined, searchable};

/// A guard closes the `set` tag and takes over its closing delimiter, which preserves whitespace control.
const GUARD_START: &str = " %}{#_within_limits#}{% if ";
const GUARD_END: &str = " is _within_limits %}{% endif ";

/// The start of the filter that follows an operand. A letter for the check completes the name.
const OPERAND: &str = "|_operand_";

/// Items inspected in each list or map. Inspecting all would make appending in a loop quadratic.
const SAMPLE: usize = 8;

/// Adds the test and the filters that guards call.
pub(crate) fn register(engine: &mut Environment<'_>) {
    for check in [Check::Defined, Check::Complete, Check::Searched] {
        let name = operand_guard(check).replace(['|', ' '], "");
        engine.add_filter(name, move |state: &State<'_, '_>, value: &Value| {
            let checked = match check {
                Check::Defined => defined(state, value),
                Check::Complete => fully_defined(state, value),
                Check::Searched => searchable(state, value),
            };
            checked.map(|()| value.clone())
        });
    }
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

/// Ends with a space, since a keyword may follow the operand directly.
fn operand_guard(check: Check) -> String {
    let letter = match check {
        Check::Defined => 'd',
        Check::Complete => 'c',
        Check::Searched => 's',
    };
    format!("{OPERAND}{letter} ")
}

/// Returns `source` with its guards.
pub(super) fn insert(source: &str) -> Cow<'_, str> {
    let operands = operands::find(source).into_iter();
    let mut guards: Vec<(usize, String)> = operands
        .map(|(end, check)| (end, operand_guard(check)))
        .collect();
    let mut tokens = tokens(source);
    while tokens.any(|(token, _)| matches!(token, Token::BlockStart)) {
        if matches!(tokens.next(), Some((Token::Ident("set"), _)))
            && let Some((targets, end)) = assignment(&mut tokens)
        {
            let targets = targets.split(',').filter(|target| target.contains('.'));
            guards.extend(targets.map(|target| (end, [GUARD_START, target, GUARD_END].concat())));
        }
    }
    if guards.is_empty() {
        return Cow::Borrowed(source);
    }
    guards.sort_by_key(|(at, _)| *at);
    let (mut guarded, mut copied) = (String::new(), 0);
    for (at, guard) in guards {
        guarded.extend([source.get(copied..at).unwrap_or(""), &guard]);
        copied = at;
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

/// Returns a guarded source as it was written, and the place of `range` in it.
pub(super) fn remove(guarded: &str, range: &Range<usize>) -> (String, Range<usize>) {
    let operands = guarded
        .match_indices(OPERAND)
        .map(|(at, _)| at..at + OPERAND.len() + "d ".len());
    let assignments = guarded
        .match_indices(GUARD_START)
        .filter_map(|(at, _)| Some(at..at + guarded.get(at..)?.find(GUARD_END)? + GUARD_END.len()));
    let mut guards: Vec<Range<usize>> = operands.chain(assignments).collect();
    guards.sort_by_key(|guard| guard.start);
    let (mut source, mut copied) = (String::new(), 0);
    for guard in &guards {
        source.push_str(guarded.get(copied..guard.start).unwrap_or(""));
        copied = guard.end;
    }
    source.push_str(guarded.get(copied..).unwrap_or(""));
    let original = |offset: usize| {
        let before = guards
            .iter()
            .map(|guard| guard.end.min(offset).saturating_sub(guard.start));
        offset.saturating_sub(before.sum())
    };
    (source, original(range.start)..original(range.end))
}
