//! Searches text with constant regular expressions. Their classes are ASCII, and `^` and `$` match at each line.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use regex::bytes::{Regex, RegexBuilder};

thread_local! {
    static COMPILED: RefCell<HashMap<&'static str, Option<Rc<Regex>>>> = RefCell::default();
}

fn compiled(pattern: &'static str) -> Option<Rc<Regex>> {
    let compile = || {
        let regex = RegexBuilder::new(pattern)
            .unicode(false)
            .multi_line(true)
            .build();
        debug_assert!(regex.is_ok(), "{regex:?}");
        regex.ok().map(Rc::new)
    };
    COMPILED.with_borrow_mut(|all| all.entry(pattern).or_insert_with(compile).clone())
}

pub(super) trait Search {
    fn has_match(&self, pattern: &'static str) -> bool;

    /// The first group of each match, or else the whole match.
    fn captures(&self, pattern: &'static str) -> Vec<&str>;

    fn capture(&self, pattern: &'static str) -> Option<&str> {
        self.captures(pattern).first().copied()
    }
}

impl Search for str {
    fn has_match(&self, pattern: &'static str) -> bool {
        compiled(pattern).is_some_and(|regex| regex.is_match(self.as_bytes()))
    }

    fn captures(&self, pattern: &'static str) -> Vec<&str> {
        let Some(regex) = compiled(pattern) else {
            return Vec::new();
        };
        let matches = regex.captures_iter(self.as_bytes());
        matches
            .filter_map(|groups| self.get(groups.get(1).or(groups.get(0))?.range()))
            .collect()
    }
}
