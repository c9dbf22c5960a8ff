//! Walks a syntax tree.
//!
//! The compiler generates the walk over all of sqlparser's node types once for each type of visitor,
//! and sqlparser's own helpers make each closure such a type. These functions share one.

use std::ops::ControlFlow;

use sqlparser::ast::{Expr, ObjectName, Visit, Visitor};

/// Calls `visit` for each expression, the outer ones first, until it breaks.
pub(super) fn visit_expressions<B>(
    tree: &impl Visit,
    mut visit: impl FnMut(&Expr) -> ControlFlow<B>,
) -> ControlFlow<B> {
    let mut found = None;
    let _ = tree.visit(&mut Callback::Expression(&mut |expression| {
        visit(expression).map_break(|value| found = Some(value))
    }));
    found.map_or(ControlFlow::Continue(()), ControlFlow::Break)
}

/// Calls `visit` for each name of a table, until it breaks.
pub(super) fn visit_relations<B>(
    tree: &impl Visit,
    mut visit: impl FnMut(&ObjectName) -> ControlFlow<B>,
) -> ControlFlow<B> {
    let mut found = None;
    let _ = tree.visit(&mut Callback::Relation(&mut |name| {
        visit(name).map_break(|value| found = Some(value))
    }));
    found.map_or(ControlFlow::Continue(()), ControlFlow::Break)
}

/// Whether any expression in `tree` satisfies the predicate.
pub(super) fn any_expression(tree: &impl Visit, predicate: impl Fn(&Expr) -> bool) -> bool {
    let found = visit_expressions(tree, |expression| {
        if predicate(expression) {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    });

    found.is_break()
}

enum Callback<'a> {
    Expression(&'a mut dyn FnMut(&Expr) -> ControlFlow<()>),
    Relation(&'a mut dyn FnMut(&ObjectName) -> ControlFlow<()>),
}

impl Visitor for Callback<'_> {
    type Break = ();

    fn pre_visit_expr(&mut self, expression: &Expr) -> ControlFlow<()> {
        match self {
            Self::Expression(visit) => visit(expression),
            Self::Relation(_) => ControlFlow::Continue(()),
        }
    }

    fn pre_visit_relation(&mut self, name: &ObjectName) -> ControlFlow<()> {
        match self {
            Self::Relation(visit) => visit(name),
            Self::Expression(_) => ControlFlow::Continue(()),
        }
    }
}
