//! Walks a syntax tree.
//!
//! The compiler generates the walk over all of sqlparser's node types once for each type of visitor,
//! and sqlparser's own helpers make each closure such a type. These functions share one.

use std::ops::ControlFlow;

use sqlparser::ast::{Expr, ObjectName, Visit, Visitor};

/// Calls `visit` for each expression, the outer ones first, until it breaks with a text.
pub(super) fn visit_expressions(
    tree: &impl Visit,
    mut visit: impl FnMut(&Expr) -> ControlFlow<String>,
) -> ControlFlow<String> {
    tree.visit(&mut Callback::Expression(&mut visit))
}

/// Calls `visit` for each name of a table, until it breaks with a text.
pub(super) fn visit_relations(
    tree: &impl Visit,
    mut visit: impl FnMut(&ObjectName) -> ControlFlow<String>,
) -> ControlFlow<String> {
    tree.visit(&mut Callback::Relation(&mut visit))
}

/// Whether any expression in `tree` satisfies the predicate.
pub(super) fn any_expression(tree: &impl Visit, predicate: impl Fn(&Expr) -> bool) -> bool {
    let found = visit_expressions(tree, |expression| {
        if predicate(expression) {
            ControlFlow::Break(String::new())
        } else {
            ControlFlow::Continue(())
        }
    });

    found.is_break()
}

enum Callback<'a> {
    Expression(&'a mut dyn FnMut(&Expr) -> ControlFlow<String>),
    Relation(&'a mut dyn FnMut(&ObjectName) -> ControlFlow<String>),
}

impl Visitor for Callback<'_> {
    type Break = String;

    fn pre_visit_expr(&mut self, expression: &Expr) -> ControlFlow<String> {
        match self {
            Self::Expression(visit) => visit(expression),
            Self::Relation(_) => ControlFlow::Continue(()),
        }
    }

    fn pre_visit_relation(&mut self, name: &ObjectName) -> ControlFlow<String> {
        match self {
            Self::Relation(visit) => visit(name),
            Self::Expression(_) => ControlFlow::Continue(()),
        }
    }
}
