//! Finds the operands in which the engine would accept an undefined value, as in `ports[typo] | default(80)` or
//! `"a" in [typo]`. minijinja has no hook for operators, so [`super::guards`] inserts a filter after each.

use std::collections::BTreeMap;

use minijinja::machinery::ast::{BinOpKind, Call, CallArg, CompareOpKind, Expr, Macro, Stmt};
use minijinja::machinery::parse;
use minijinja::syntax::SyntaxConfig;

/// The check that an operand needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Check {
    /// The value itself must be defined.
    Defined,
    /// So must every value inside it.
    Complete,
    /// As for the right side of `in`.
    Searched,
}

/// The offset at which each operand ends, with its check. Empty on a syntax error, which compiling reports.
pub(super) fn find(source: &str) -> Vec<(usize, Check)> {
    let Ok(template) = parse(source, "", SyntaxConfig::default()) else {
        return Vec::new();
    };
    let mut finder = Finder::default();
    finder.statement(&template);
    let mut found = finder.found;
    found.retain(|(_, check)| finder.builds_containers || *check == Check::Defined);
    found
}

#[derive(Default)]
struct Finder<'t, 'a> {
    found: Vec<(usize, Check)>,
    /// Whether the template can put an undefined value in a list or map. Those in the context have none.
    builds_containers: bool,
    macros: BTreeMap<&'a str, &'t Macro<'a>>,
}

impl<'t, 'a> Finder<'t, 'a> {
    fn statements(&mut self, statements: &'t [Stmt<'a>]) {
        statements.iter().for_each(|it| self.statement(it));
    }

    fn expressions(&mut self, expressions: impl IntoIterator<Item = &'t Expr<'a>>) {
        expressions.into_iter().for_each(|it| self.expression(it));
    }

    fn statement(&mut self, statement: &'t Stmt<'a>) {
        match statement {
            Stmt::Template(it) => self.statements(&it.children),
            Stmt::EmitExpr(it) => self.expression(&it.expr),
            Stmt::ForLoop(it) => {
                self.expressions([&it.iter].into_iter().chain(&it.filter_expr));
                self.statements(&it.body);
                self.statements(&it.else_body);
            }
            Stmt::IfCond(it) => {
                self.expression(&it.expr);
                self.statements(&it.true_body);
                self.statements(&it.false_body);
            }
            Stmt::WithBlock(it) => {
                self.expressions(it.assignments.iter().map(|(_, value)| value));
                self.statements(&it.body);
            }
            Stmt::Set(it) => self.expression(&it.expr),
            Stmt::SetBlock(it) => self.statements(&it.body),
            Stmt::AutoEscape(it) => self.statements(&it.body),
            Stmt::FilterBlock(it) => self.statements(&it.body),
            Stmt::Block(it) => self.statements(&it.body),
            Stmt::Macro(it) => {
                self.macros.insert(it.name, it);
                self.statements(&it.body);
            }
            Stmt::CallBlock(it) => {
                self.call(&it.call);
                self.statements(&it.macro_decl.body);
            }
            Stmt::Do(it) => self.call(&it.call),
            _ => {}
        }
    }

    fn expression(&mut self, expression: &'t Expr<'a>) {
        match expression {
            Expr::Var(_) | Expr::Const(_) => {}
            Expr::Slice(it) => {
                self.expression(&it.expr);
                for bound in [&it.start, &it.stop, &it.step].into_iter().flatten() {
                    self.operand(bound, Check::Defined);
                }
            }
            Expr::UnaryOp(it) => self.expression(&it.expr),
            Expr::BinOp(it) => match it.op {
                BinOpKind::In => {
                    self.operand(&it.left, Check::Complete);
                    self.operand(&it.right, Check::Searched);
                }
                BinOpKind::Concat
                | BinOpKind::Eq
                | BinOpKind::Ne
                | BinOpKind::Lt
                | BinOpKind::Lte
                | BinOpKind::Gt
                | BinOpKind::Gte => {
                    self.operand(&it.left, Check::Complete);
                    self.operand(&it.right, Check::Complete);
                }
                _ => self.expressions([&it.left, &it.right]),
            },
            Expr::Compare(it) => {
                self.operand(&it.expr, Check::Complete);
                for right in &it.ops {
                    let check = match right.op {
                        CompareOpKind::In | CompareOpKind::NotIn => Check::Searched,
                        _ => Check::Complete,
                    };
                    self.operand(&right.expr, check);
                }
            }
            Expr::IfExpr(it) => {
                self.expressions([&it.test_expr, &it.true_expr]);
                self.expressions(&it.false_expr);
            }
            Expr::Filter(it) => {
                self.builds_containers |= it.name == "map";
                self.expressions(it.expr.iter().chain(it.args.iter().map(value_of)));
            }
            Expr::Test(it) => {
                self.expression(&it.expr);
                self.expressions(it.args.iter().map(value_of));
            }
            Expr::GetAttr(it) => self.expression(&it.expr),
            Expr::GetItem(it) => {
                self.expression(&it.expr);
                self.operand(&it.subscript_expr, Check::Defined);
            }
            Expr::Call(it) => self.call(it),
            Expr::List(it) => self.container(&it.items),
            Expr::Tuple(it) => self.container(&it.items),
            Expr::Map(it) => {
                for key in &it.keys {
                    self.operand(key, Check::Defined);
                }
                self.container(&it.values);
            }
        }
    }

    fn container(&mut self, items: &'t [Expr<'a>]) {
        self.builds_containers |= items.iter().any(|item| !matches!(item, Expr::Const(_)));
        self.expressions(items);
    }

    /// The engine replaces an undefined argument of a macro with the parameter's default.
    fn call(&mut self, call: &'t Call<'a>) {
        self.expression(&call.expr);
        let name = name_of(&call.expr);
        self.builds_containers |= name == Some("dict");
        let called = name.and_then(|name| self.macros.get(name).copied());
        let parameters = called.map_or(&[][..], |called| &called.args);
        let required = parameters.len() - called.map_or(0, |called| called.defaults.len());
        for (at, argument) in call.args.iter().enumerate() {
            let at = match argument {
                CallArg::Pos(_) => Some(at),
                CallArg::Kwarg(key, _) => parameters.iter().position(|it| name_of(it) == Some(key)),
                _ => None,
            };
            match at.is_some_and(|at| (required..parameters.len()).contains(&at)) {
                true => self.operand(value_of(argument), Check::Defined),
                false => self.expression(value_of(argument)),
            }
        }
    }

    fn operand(&mut self, operand: &'t Expr<'a>, check: Check) {
        self.expression(operand);
        self.mark(operand, check);
    }

    /// A filter binds more tightly than an operator, so a compound operand is checked in its parts.
    fn mark(&mut self, operand: &Expr<'_>, check: Check) {
        match operand {
            Expr::BinOp(it) if matches!(it.op, BinOpKind::Add) && check != Check::Defined => {
                self.mark(&it.left, check);
                self.mark(&it.right, check);
            }
            Expr::BinOp(it) if matches!(it.op, BinOpKind::ScOr | BinOpKind::ScAnd) => {
                self.mark(&it.right, check);
            }
            Expr::IfExpr(it) => {
                self.mark(&it.true_expr, check);
                it.false_expr.iter().for_each(|it| self.mark(it, check));
            }
            // A filter is charged for the length of a string, which would triple the cost of `ns.text ~ more`.
            Expr::GetAttr(_) if check == Check::Complete => {}
            // Without parentheses, a filter would apply to the last item.
            Expr::Tuple(it) => it.items.iter().for_each(|it| self.mark(it, Check::Defined)),
            Expr::List(it) if it.as_const().is_some() => {}
            Expr::Const(_)
            | Expr::BinOp(_)
            | Expr::Compare(_)
            | Expr::UnaryOp(_)
            | Expr::Test(_) => {}
            _ => self.found.push((operand.span().end_offset as usize, check)),
        }
    }
}

fn name_of<'a>(expression: &Expr<'a>) -> Option<&'a str> {
    match expression {
        Expr::Var(variable) => Some(variable.id),
        _ => None,
    }
}

fn value_of<'t, 'a>(argument: &'t CallArg<'a>) -> &'t Expr<'a> {
    match argument {
        CallArg::Pos(value)
        | CallArg::Kwarg(_, value)
        | CallArg::PosSplat(value)
        | CallArg::KwargSplat(value) => value,
    }
}
