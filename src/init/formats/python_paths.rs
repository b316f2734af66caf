//! Evaluates the paths that Python settings build from `__file__`, with `os.path` or `pathlib`.

use std::cell::Cell;

use super::code::SourceFile;
use super::dockerfile::resolve;
use crate::init::pattern::Search as _;

/// Stands for the project's directory. Its depth tells a parent of the project from an absolute path.
const ROOT: &str = "/\0/\0/\0/\0";
const MAX_STEPS: usize = 200;
const MAX_EXPRESSION_BYTES: usize = 1000;

/// The value of `name` in the first module that assigns it: an absolute path, or one relative to the project.
pub(super) fn evaluate(name: &str, modules: &[SourceFile]) -> Option<String> {
    let evaluator = Evaluator {
        modules,
        steps: Cell::new(MAX_STEPS),
    };
    let path = resolve(ROOT, &evaluator.variable(name, modules.first()?)?);
    let path = path
        .strip_prefix(ROOT)
        .map_or(path.as_str(), |rest| rest.trim_start_matches('/'));
    path.has_match(r"\A[\w./-]+\z").then(|| path.to_owned())
}

struct Evaluator<'a> {
    modules: &'a [SourceFile],
    steps: Cell<usize>,
}

impl Evaluator<'_> {
    /// `None` if the module assigns different values, as in the branches of a condition.
    fn variable(&self, name: &str, user: &SourceFile) -> Option<String> {
        for module in std::iter::once(user).chain(self.modules) {
            let mut values =
                assignments(name, &module.code).map(|text| self.expression(text, module));
            if let Some(first) = values.next() {
                return first.filter(|first| values.all(|other| other.as_ref() == Some(first)));
            }
        }
        (name == "BASE_DIR").then(|| ROOT.to_owned())
    }

    fn expression(&self, text: &str, module: &SourceFile) -> Option<String> {
        self.steps.set(self.steps.get().checked_sub(1)?);
        let text = text.trim();
        let (terms, parts) = (split(text, '+'), split(text, '/'));
        if terms.len() > 1 {
            terms
                .iter()
                .map(|term| self.expression(term, module))
                .collect()
        } else if parts.len() > 1 {
            self.join(&parts, module)
        } else if let Some(literal) = text.capture(r#"\A['"]([^'"]*)['"]\z"#) {
            Some(literal.to_owned())
        } else if text == "__file__" {
            Some(format!("{ROOT}/{}", module.path))
        } else if text.has_match(r"\A\w+\z") {
            self.variable(text, module)
        } else if let Some(inner) =
            text.capture(r"(?s)\A(.*)\.(?:resolve|absolute|as_posix)\([\w=]*\)\z")
        {
            self.expression(inner, module)
        } else if let Some(inner) = text.capture(r"(?s)\A(.*)\.parent(?:s\[\d\])?\z") {
            let index: usize = text.capture(r"(\d)\]\z").unwrap_or("0").parse().ok()?;
            Some(self.expression(inner, module)? + &"/..".repeat(index + 1))
        } else {
            self.call(text, module)
        }
    }

    fn call(&self, text: &str, module: &SourceFile) -> Option<String> {
        let (function, arguments) = text.strip_suffix(')')?.split_once('(')?;
        let arguments = split(arguments.trim().trim_end_matches(','), ',');
        match function
            .trim_start_matches("os.")
            .trim_start_matches("path.")
        {
            "" | "str" | "Path" | "pathlib.Path" | "join" | "abspath" | "realpath" | "normpath" => {
                self.join(&arguments, module)
            }
            "dirname" => Some(self.join(&arguments, module)? + "/.."),
            _ => None,
        }
    }

    fn join(&self, parts: &[&str], module: &SourceFile) -> Option<String> {
        parts.iter().try_fold(String::new(), |path, part| {
            let part = self.expression(part, module)?;
            Some(if path.is_empty() || part.starts_with('/') {
                part
            } else {
                format!("{path}/{part}")
            })
        })
    }
}

/// The expressions that `code` assigns to `name`.
pub(super) fn assignments<'a>(name: &str, code: &'a str) -> impl Iterator<Item = &'a str> {
    code.match_indices(name).filter_map(move |(start, name)| {
        let before = code.get(..start)?.trim_end_matches([' ', '\t']);
        if !before.is_empty() && !before.ends_with('\n') {
            return None;
        }
        let after =
            code.get(start + name.len()..code.floor_char_boundary(start + MAX_EXPRESSION_BYTES))?;
        split(after.capture(r"(?s)\A *(?::[\w .]+)?=(.*)")?, '\n')
            .first()
            .copied()
    })
}

/// Splits outside brackets and strings.
fn split(text: &str, separator: char) -> Vec<&str> {
    let (mut depth, mut quote) = (0, None);
    let is_separator = |c: char| {
        match (quote, c) {
            (Some(open), _) if open == c => quote = None,
            (None, '"' | '\'') => quote = Some(c),
            (None, '(' | '[') => depth += 1,
            (None, ')' | ']') => depth -= 1,
            _ => {}
        }
        c == separator && depth == 0 && quote.is_none()
    };
    text.split(is_separator).collect()
}
