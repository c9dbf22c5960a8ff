//! Renders a lock's problems and their fixes.

use fencedlock_catalog::findings::object::{FindingExemption, ObjectId};
use fencedlock_core::{
    api::{Fix, Problem},
    util::text::age,
};
use fencedlock_rules::spec::typos;
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::{
    findings::copyable_command,
    html::{isolated, text, utc},
    protection::is_expected,
    view::LockView,
};
use crate::next_step;

pub(super) fn render(view: &LockView<'_>, now: Timestamp) -> Markup {
    let LockView {
        lock,
        finding,
        problems,
        ..
    } = view;
    let starts_with_fix = problems
        .first()
        .is_some_and(|problem| problem.fix.is_some());

    // A fix lists only the fields to add. Building a patch from them needs the current object, so a
    // command does it.
    let mut fixes = problems.iter().filter_map(|problem| problem.fix.as_ref());
    let needs_patch = fixes
        .any(|fix| fix.spec.is_some() || fix.json_patch.is_some() || fix.helm_values.is_some());

    html! {
        (list(&lock.id, problems, now))
        @if let Some(finding) = finding {
            @match &finding.excused {
                Some(FindingExemption::Suppressed { reason, until }) => {
                    p.why { "Suppressed until " (utc(*until)) ": " (isolated(reason)) }
                }
                Some(FindingExemption::Known) => { p.why { "Listed in the baseline." } }
                None => {}
            }
            @if !starts_with_fix {
                (labelled("Next step", &copyable_command(&next_step::command(finding, Some(lock.judged.reason)))))
            }
        }
        @if needs_patch {
            (labelled("Print the patches", &copyable_command(&next_step::fixes(&lock.id, &lock.place))))
        }
    }
}

/// Renders the problems of the FencedLock `lock` and its boundaries.
pub(super) fn list(lock: &ObjectId, problems: &[Problem], now: Timestamp) -> Markup {
    html! {
        @if !problems.is_empty() { ul.problems { @for problem in problems { (item(lock, problem, problems, now)) } } }
    }
}

fn item(lock: &ObjectId, problem: &Problem, all: &[Problem], now: Timestamp) -> Markup {
    let has_guess = all
        .iter()
        .any(|other| other.boundary == problem.boundary && typos::is_guess(other));
    let object = problem.boundary.as_ref().map_or_else(
        || format!("FencedLock {}", lock.name),
        |boundary| format!("WriteBoundary {boundary}"),
    );

    html! {
        li class=[problem.reason().is_some_and(is_expected).then_some("expected")] {
            b { (text(&problem.reason)) }
            @if let Some(boundary) = &problem.boundary { " at " (isolated(boundary)) }
            @if let Some(at) = &problem.checked_at { " " small { "checked " (age(at.0, now)) " ago" } }
            p dir="auto" { (text(&problem.message)) }
            @if let Some(fix) = &problem.fix { (describe(fix, &object, has_guess)) }
        }
    }
}

/// Renders a fix. If it needs a decision, each line has a prefix that disables it. `has_guess` says whether its
/// `object` has a guessed name.
fn describe(fix: &Fix, object: &str, has_guess: bool) -> Markup {
    let depends_on_names = fix.sql.is_some() || fix.spec.is_some() || fix.json_patch.is_some();
    let assumes_guess = has_guess && depends_on_names && !fix.accepts_risk;
    let caution = fix
        .caution
        .as_deref()
        .or_else(|| assumes_guess.then_some(typos::ASSUMES_GUESS));

    let needs_edit = fix.accepts_risk || caution.is_some();
    let has_placeholder = fix
        .spec
        .as_ref()
        .is_some_and(|spec| spec.contains("\"TODO"));
    let disabled = |prefix: &'static str| if needs_edit { prefix } else { "" };

    let scripts = [
        ("Run this SQL", "-- ", &fix.sql),
        ("Run", "echo Skipped || ", &fix.command),
    ];

    let spec_label = if fix.caution.is_some() && fix.sql.is_some() {
        "Or accept the risk, and add to the spec"
    } else {
        "Add to the spec"
    };
    let changes = [
        (format!("{spec_label} of {object}"), &fix.spec),
        (
            format!("Apply this JSON Patch to {object}"),
            &fix.json_patch,
        ),
        ("Add to the Helm values".to_owned(), &fix.helm_values),
    ];

    html! {
        @if needs_edit {
            p.risk {
                @if let Some(caution) = caution {
                    "Check first: " (isolated(caution))
                } @else {
                    "This fix accepts a risk instead of removing it."
                }
                " If you agree, remove the prefix that disables each line"
                @if has_placeholder { ", and replace every TODO" }
                "."
            }
        }
        @for (label, prefix, script) in scripts {
            @if let Some(script) = script { (labelled(label, &copyable_script(disabled(prefix), script))) }
        }
        @for (label, change) in changes {
            @if let Some(change) = change {
                (labelled(&label, &copyable_script(disabled("# "), change)))
            }
        }
    }
}

/// Renders several lines with one copy button.
fn copyable_script(prefix: &str, script: &str) -> Markup {
    let script = script
        .lines()
        .map(|line| text(format_args!("{prefix}{line}")))
        .collect::<Vec<_>>()
        .join("\n");
    html! {
        p.next { code { (script) } " " button.copy type="button" aria-label={ "Copy " (script) } { "Copy" } }
    }
}

pub(super) fn labelled(label: &str, content: &Markup) -> Markup {
    html! { div.step { small { (text(label)) } " " (content) } }
}
