//! Tells when a statement runs, from the lines that enclose it by their indentation.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use super::code::{Language, SourceFile};
use crate::init::pattern::Search as _;

/// The amount of a line that is examined, from its end.
const LINE_BYTES: usize = 400;
const MAX_DEPTH: usize = 64;

/// The text before the brace of a function's body.
const SIGNATURE: &str = r"(?x)
    (?: \b(?:function|func|fn|fun)\b.* | \A\s*(?:[\w<>\[\],]+\s+)*[\w\#$]+(?:<.*>)?\(.* | \A\s*(?:[)}].*)? )
    \) (?: :\s*\w[^(){};=]* | \s*->.* | [\w.*\[\]\ ]* ) \z";
const CONTROL: &str =
    r"\A[\s}]*(?:if|else|elseif|for|foreach|while|switch|catch|with|match|using|class)\b";
/// The text before the body of a function that is the configuration, or that is called at once.
const RUNS_AT_START: &str = r"(?x)
    (?: export\ default | module\.exports\s*= | registerAs\((?:[^,]*,)? | defineConfig\( | useFactory:
      | \.(?:map|flatMap|forEach|filter|reduce|find|some|every|then)\( | (?:\A|[^\w)\]>])\(
      | (?i:config|settings|env)\w*\s*(?:(?::[^=]*)?=|:)? )
    \s* (?:async\s*)? (?:function\b[^(]*)? (?: \([^()]*\)[^()]* | \w+\s* ) \z
    | default_factory\s*=\s*lambda\s*\z";
const REQUEST_HANDLER: &str = r"\(\s*(?:req|request|props|ctx|event)\b";
const ELIXIR_PRODUCTION: &str = r"(?x) \A (?:
    if\ \(?(?:config_env|Mix\.env)(?:\(\))?\ (?: ===?\ :prod | !==?\ :(?:dev|test) | in\ \[[^\]]*:prod\b[^\]]*\] )
    | unless\ \(?(?:config_env|Mix\.env)(?:\(\))?\ (?: ===?\ :(?:dev|test) | in\ \[(?::(?:dev|test),?\ ?)+\] )
    ) \)?\ do \z";

/// Follows a file line by line.
pub(super) struct Scope<'a> {
    file: &'a SourceFile,
    /// The lines that enclose the current one, each with its indentation.
    parents: Vec<(usize, &'a str)>,
    current: Option<(usize, &'a str)>,
    /// The functions that unindented lines call.
    called: OnceCell<BTreeSet<&'a str>>,
}

impl<'a> Scope<'a> {
    pub fn new(file: &'a SourceFile) -> Self {
        Self {
            file,
            parents: Vec::new(),
            current: None,
            called: OnceCell::new(),
        }
    }

    pub fn advance(&mut self, line: &'a str) {
        let text = line.trim();
        if text.is_empty() {
            return;
        }
        let indentation = line.len() - line.trim_start().len();
        let previous = self.current.replace((indentation, text));
        if self.parents.len() < MAX_DEPTH {
            self.parents.extend(previous);
        }
        // The end of a signature or a condition continues its first line.
        let limit = indentation + usize::from(text.starts_with(')'));
        self.parents.retain(|(outer, _)| *outer < limit);
    }

    /// Whether the code after `before` runs in production whenever its file is loaded.
    pub fn runs_on_load(&self, before: &str) -> bool {
        let is_elixir = self.file.is_elixir();
        let is_conditional = |line: &str| {
            if !is_elixir {
                opens_block(line)
            } else if line.has_match(ELIXIR_PRODUCTION) {
                false
            } else {
                opens_block(line) || line.has_match(r"\b(?:if|unless|case|cond|with)\b")
            }
        };
        let is_alternative = is_elixir && last_line(before).has_match(r"\b(?:if|unless)\b|&&|\|\|");
        !is_alternative
            && !self.parents.iter().any(|(_, line)| is_conditional(line))
            && self
                .signatures(before)
                .iter()
                .all(|signature| self.runs_at_start(signature))
    }

    pub fn is_in_function(&self, before: &str) -> bool {
        !self.signatures(before).is_empty()
    }

    /// Whether `name` is a parameter of an enclosing function.
    pub fn is_parameter(&self, before: &str, name: &str) -> bool {
        let signatures = self.signatures(before);
        let mut lists = signatures
            .iter()
            .filter_map(|signature| signature.split_once('('));
        lists.any(|(_, list)| {
            until(list, &[])
                .split(',')
                .any(|parameter| parameter.trim() == name)
        })
    }

    /// The text before the body of each function that is open at the end of `before`.
    fn signatures(&self, before: &str) -> Vec<String> {
        let (mut signatures, mut call) = (Vec::new(), "");
        let parents = self.parents.iter().map(|(_, line)| (*line, true));
        for (line, is_parent) in parents.chain([(last_line(before), false)]) {
            let line = line
                .get(line.ceil_char_boundary(line.len().saturating_sub(LINE_BYTES))..)
                .unwrap_or(line);
            let open = open_functions(self.file, line, is_parent);
            signatures.extend(open.iter().map(|signature| format!("{call}{signature}")));
            call = if line.ends_with(['(', ',', '=']) {
                line
            } else {
                ""
            };
        }
        signatures
    }

    fn runs_at_start(&self, signature: &str) -> bool {
        let called = || {
            let lines = self.file.code.lines();
            let statements = lines
                .filter(|line| !line.starts_with([' ', '\t']))
                .filter(|line| !line.has_match(r"\b(?:def|function) \w+\("));
            statements
                .flat_map(|line| line.captures(r"(\w+)\("))
                .collect()
        };
        let name = signature.capture(
            r"(?:\b(?:def|function) |\b)(\w+)(?: = (?:async |lambda\b[^:]*\z)?)?(?:\([^()]*\)[^()]*)?\z",
        );
        (signature.has_match(RUNS_AT_START) && !signature.has_match(REQUEST_HANDLER))
            || name.is_some_and(|name| self.called.get_or_init(called).contains(name))
    }
}

fn last_line(text: &str) -> &str {
    text.rsplit('\n').next().unwrap_or(text).trim_start()
}

/// The text before each body that starts in `line` and does not end there.
fn open_functions<'a>(file: &SourceFile, line: &'a str, is_parent: bool) -> Vec<&'a str> {
    let open = |token: &'static str, ends: &[char], is_function: fn(&str, &str) -> bool| {
        let splits = line
            .match_indices(token)
            .filter_map(|(at, _)| Some((line.get(..at)?, line.get(at + token.len()..)?)));
        let open = splits.filter(|(head, body)| {
            until(body, ends).len() == body.len() && is_function(head, body)
        });
        open.map(|(head, _)| head).collect::<Vec<_>>()
    };
    let braces = || {
        open("{", &[], |head, _| {
            head.has_match(SIGNATURE) && !head.has_match(CONTROL)
        })
    };
    let is_definition = line.has_match(r"\A(?:async )?defp? ");
    match file.language {
        Language::Python | Language::Ruby | Language::Shell if is_definition && is_parent => {
            vec![line]
        }
        Language::Python => [
            open(":", &[','], |head, _| head.has_match(r"\blambda\b[^:]*\z")),
            open(":", &[], |head, _| {
                head.has_match(r"\A(?:async )?def .*\)(?: *->[^:]*)?\z")
            }),
        ]
        .concat(),
        Language::Ruby | Language::Shell if is_definition => vec![line],
        Language::Ruby => {
            let is_lambda =
                |head: &str, _: &str| head.has_match(r"(?:-> *(?:\(.*\))?|\blambda|\bproc) *\z");
            [open("{", &[], is_lambda), open(" do", &[], is_lambda)].concat()
        }
        Language::Shell => Vec::new(),
        // An arrow before an assignment is a type.
        Language::JavaScript => [
            braces(),
            open("=>", &[',', ';'], |_, body| {
                !body.has_match(r"\A[\w\s<>\[\]|.]* = ")
            }),
        ]
        .concat(),
        Language::Php | Language::CFamily => braces(),
    }
}

fn opens_block(line: &str) -> bool {
    let keyword = line
        .trim_start_matches(['}', ' '])
        .split(|c| !is_word(c))
        .next()
        .unwrap_or_default();
    [
        "if", "elif", "elsif", "else", "unless", "when", "case", "try", "except", "def", "async",
    ]
    .contains(&keyword)
        || line.contains("function")
        || line.ends_with("=> {")
        || line.ends_with(") {")
}

pub(super) fn is_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// The text before the first of `ends` outside brackets, or before the enclosing bracket closes.
pub(super) fn until<'a>(text: &'a str, ends: &[char]) -> &'a str {
    let mut depth = 0;
    let is_end = |c| {
        depth += i32::from("([{".contains(c)) - i32::from(")]}".contains(c));
        depth < 0 || (depth == 0 && ends.contains(&c))
    };
    text.split(is_end).next().unwrap_or(text)
}
