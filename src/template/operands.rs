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
        statements
            .iter()
            .for_each(|statement| self.statement(statement));
    }

    fn expressions(&mut self, expressions: impl IntoIterator<Item = &'t Expr<'a>>) {
        expressions
            .into_iter()
            .for_each(|expression| self.expression(expression));
    }

    fn statement(&mut self, statement: &'t Stmt<'a>) {
        match statement {
            Stmt::Template(node) => self.statements(&node.children),
            Stmt::EmitExpr(node) => self.expression(&node.expr),
            Stmt::ForLoop(node) => {
                self.expressions([&node.iter].into_iter().chain(&node.filter_expr));
                self.statements(&node.body);
                self.statements(&node.else_body);
            }
            Stmt::IfCond(node) => {
                self.expression(&node.expr);
                self.statements(&node.true_body);
                self.statements(&node.false_body);
            }
            Stmt::WithBlock(node) => {
                self.expressions(node.assignments.iter().map(|(_, value)| value));
                self.statements(&node.body);
            }
            Stmt::Set(node) => self.expression(&node.expr),
            Stmt::SetBlock(node) => self.statements(&node.body),
            Stmt::AutoEscape(node) => self.statements(&node.body),
            Stmt::FilterBlock(node) => self.statements(&node.body),
            Stmt::Block(node) => self.statements(&node.body),
            Stmt::Macro(node) => {
                self.macros.insert(node.name, node);
                self.statements(&node.body);
            }
            Stmt::CallBlock(node) => {
                self.call(&node.call);
                self.statements(&node.macro_decl.body);
            }
            Stmt::Do(node) => self.call(&node.call),
            _ => {}
        }
    }

    fn expression(&mut self, expression: &'t Expr<'a>) {
        match expression {
            Expr::Var(_) | Expr::Const(_) => {}
            Expr::Slice(node) => {
                self.expression(&node.expr);
                for bound in [&node.start, &node.stop, &node.step].into_iter().flatten() {
                    self.operand(bound, Check::Defined);
                }
            }
            Expr::UnaryOp(node) => self.expression(&node.expr),
            Expr::BinOp(node) => match node.op {
                BinOpKind::In => {
                    self.operand(&node.left, Check::Complete);
                    self.operand(&node.right, Check::Searched);
                }
                BinOpKind::Concat
                | BinOpKind::Eq
                | BinOpKind::Ne
                | BinOpKind::Lt
                | BinOpKind::Lte
                | BinOpKind::Gt
                | BinOpKind::Gte => {
                    self.operand(&node.left, Check::Complete);
                    self.operand(&node.right, Check::Complete);
                }
                _ => self.expressions([&node.left, &node.right]),
            },
            Expr::Compare(node) => {
                self.operand(&node.expr, Check::Complete);
                for right in &node.ops {
                    let check = match right.op {
                        CompareOpKind::In | CompareOpKind::NotIn => Check::Searched,
                        _ => Check::Complete,
                    };
                    self.operand(&right.expr, check);
                }
            }
            Expr::IfExpr(node) => {
                self.expressions([&node.test_expr, &node.true_expr]);
                self.expressions(&node.false_expr);
            }
            Expr::Filter(node) => {
                self.builds_containers |= node.name == "map";
                self.expressions(node.expr.iter().chain(node.args.iter().map(value_of)));
            }
            Expr::Test(node) => {
                self.expression(&node.expr);
                self.expressions(node.args.iter().map(value_of));
            }
            Expr::GetAttr(node) => self.expression(&node.expr),
            Expr::GetItem(node) => {
                self.expression(&node.expr);
                self.operand(&node.subscript_expr, Check::Defined);
            }
            Expr::Call(node) => self.call(node),
            Expr::List(node) => self.container(&node.items),
            Expr::Tuple(node) => self.container(&node.items),
            Expr::Map(node) => {
                for key in &node.keys {
                    self.operand(key, Check::Defined);
                }
                self.container(&node.values);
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
                CallArg::Kwarg(key, _) => parameters
                    .iter()
                    .position(|parameter| name_of(parameter) == Some(key)),
                _ => None,
            };
            if at.is_some_and(|at| (required..parameters.len()).contains(&at)) {
                self.operand(value_of(argument), Check::Defined)
            } else {
                self.expression(value_of(argument))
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
            Expr::BinOp(node) if matches!(node.op, BinOpKind::Add) && check != Check::Defined => {
                self.mark(&node.left, check);
                self.mark(&node.right, check);
            }
            Expr::BinOp(node) if matches!(node.op, BinOpKind::ScOr | BinOpKind::ScAnd) => {
                self.mark(&node.right, check);
            }
            Expr::IfExpr(node) => {
                self.mark(&node.true_expr, check);
                node.false_expr
                    .iter()
                    .for_each(|otherwise| self.mark(otherwise, check));
            }
            // A filter is charged for the length of a string, which would triple the cost of `ns.text ~ more`.
            Expr::GetAttr(_) if check == Check::Complete => {}
            // Without parentheses, a filter would apply to the last item.
            Expr::Tuple(node) => node
                .items
                .iter()
                .for_each(|item| self.mark(item, Check::Defined)),
            Expr::List(node) if node.as_const().is_some() => {}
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
