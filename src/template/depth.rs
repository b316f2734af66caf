//! Bounds the depth of a template's syntax tree before it is parsed.
//!
//! minijinja limits nested brackets and blocks, but not chains of operators or `elif` branches. Each link of a chain adds a level
//! to the tree, which is compiled and dropped recursively.

use std::ops::Range;

use minijinja::machinery::{Token, tokenize};
use minijinja::syntax::SyntaxConfig;

use super::limits::{Limit, MAX_CHAIN};

/// The token at which a chain became too long.
#[derive(Debug, thiserror::Error)]
#[error("{limit}")]
pub(crate) struct TooDeep {
    limit: Limit,
    pub line: usize,
    pub range: Range<usize>,
}

/// The tokens of a template with their byte ranges, up to the first error, which the parser reports.
pub(super) fn tokens(source: &str) -> impl Iterator<Item = (Token<'_>, Range<usize>)> {
    tokenize(source, false, SyntaxConfig::default())
        .map_while(Result::ok)
        .map(|(token, span)| (token, span.start_offset as usize..span.end_offset as usize))
}

/// Checks that `source` can be parsed without overflowing the stack.
pub(crate) fn check(source: &str) -> Result<(), TooDeep> {
    if source.len() <= MAX_CHAIN {
        return Ok(());
    }
    let mut expression = Expression::default();
    let mut branches = 0;
    let mut outer_branches = Vec::new();
    let mut is_keyword = false;
    for (token, range) in tokens(source) {
        match token {
            Token::Ident("if") if is_keyword => outer_branches.push(branches),
            Token::Ident("elif") if is_keyword => branches += 1,
            Token::Ident("endif") if is_keyword => branches = outer_branches.pop().unwrap_or(0),
            _ => expression.read(&token),
        }
        is_keyword = matches!(token, Token::BlockStart);
        let limit = if branches > MAX_CHAIN {
            Limit::Branches
        } else if expression.depth() > MAX_CHAIN {
            Limit::Operators
        } else {
            continue;
        };
        let line = source
            .get(..range.start)
            .unwrap_or("")
            .matches('\n')
            .count()
            + 1;
        return Err(TooDeep { limit, line, range });
    }
    Ok(())
}

/// An upper bound on the depth of the expression in one tag.
#[derive(Default)]
struct Expression {
    current: Group,
    enclosing: Vec<Group>,
}

/// The comma-separated items within one pair of brackets. Items are siblings, so a long list is not deep.
#[derive(Default)]
struct Group {
    /// Operators in the enclosing groups.
    outer: usize,
    /// Operators in the current item.
    operators: usize,
    /// Depth of the deepest group within the current item.
    inner: usize,
    /// Depth of the deepest earlier item.
    earlier: usize,
}

impl Group {
    fn depth(&self) -> usize {
        self.earlier.max(self.operators + self.inner)
    }
}

impl Expression {
    fn depth(&self) -> usize {
        self.current.outer + self.current.depth()
    }

    fn read(&mut self, token: &Token<'_>) {
        let group = &mut self.current;
        match token {
            Token::VariableEnd | Token::BlockEnd => *self = Self::default(),
            Token::ParenOpen | Token::BracketOpen | Token::BraceOpen => {
                group.operators += 1;
                let opened = Group {
                    outer: group.outer + group.operators,
                    ..Group::default()
                };
                self.enclosing.push(std::mem::replace(group, opened));
            }
            Token::ParenClose | Token::BracketClose | Token::BraceClose => {
                let depth = group.depth();
                *group = self.enclosing.pop().unwrap_or_default();
                group.inner = group.inner.max(depth);
            }
            Token::Comma => {
                group.earlier = group.depth();
                (group.operators, group.inner) = (0, 0);
            }
            // Comparisons are absent: a chain of them is one node.
            Token::Plus
            | Token::Minus
            | Token::Mul
            | Token::Div
            | Token::FloorDiv
            | Token::Pow
            | Token::Mod
            | Token::Dot
            | Token::Tilde
            | Token::Pipe
            | Token::Ident("and" | "or" | "not" | "if" | "is") => group.operators += 1,
            _ => {}
        }
    }
}
