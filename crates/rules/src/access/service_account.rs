//! The limits and coverage of a ServiceAccount boundary (docs/development/design.md, Controllers). The operator and the
//! offline audit share these rules.

use fencedlock_core::{
    api::{Coverage, LimitName, NameList, WriteBoundarySpec, WriteException},
    util::text::shorten,
};

use crate::coverage::qualified_resource;

/// The entry of `status.coverage.guarded` for effects that an External boundary of the lock accounts for. The
/// operator reads it back after a restart, so the text must not change.
pub const DELEGATED_EFFECTS: &str = "effects outside the API server (External boundary)";

/// Whether a proof of the boundary establishes a contract. `Ignore` and `FormerOwners` rule that out.
pub fn gives_contract(spec: &WriteBoundarySpec) -> bool {
    spec.account_settings()
        .is_none_or(|account| account.declared_limits().is_empty())
}

/// The limits that follow from the spec and from the controller's known `effects` outside the API server,
/// each with its detail.
pub fn limits(
    spec: &WriteBoundarySpec,
    effects: &[String],
    has_external_boundary: bool,
) -> Vec<(LimitName, String)> {
    let Some(account) = spec.account_settings() else {
        return Vec::new();
    };

    let mut limits: Vec<_> = account
        .declared_limits()
        .into_iter()
        .map(|limit| (limit, declared_limit_detail(limit)))
        .collect();

    if !effects.is_empty() && !has_external_boundary {
        let detail = format!(
            "{}. Admission cannot refuse that: add a WriteBoundary of type External to the lock, or accept \
             the limit in spec.riskAcceptance",
            shorten(effects.join("; ").trim_end_matches('.'), 280)
        );
        limits.push((LimitName::ExternalEffectsNotFenced, detail));
    }

    limits
}

/// The cause and remedy of a limit that the spec itself chooses.
fn declared_limit_detail(limit: LimitName) -> String {
    let cause = if limit == LimitName::FailsOpen {
        "at every failover, a former owner can write until the operator has recorded it, and without limit while \
             no operator runs: set spec.serviceAccount.refuse to AllButOwner"
    } else {
        "a former owner's request in flight may still be stored: set spec.serviceAccount.inFlight to \
             Drain"
    };

    format!("{cause}, or accept the limit in spec.riskAcceptance")
}

/// The coverage of the boundary. It guards every API write of the account, so no permissions are read.
pub fn coverage(
    spec: &WriteBoundarySpec,
    pod_namespace: &str,
    has_delegated_effects: bool,
) -> Option<Coverage> {
    let account = spec.account_settings()?;

    let guarded = ["all API writes"]
        .into_iter()
        .chain(has_delegated_effects.then_some(DELEGATED_EFFECTS));
    let exempt = account
        .exempt_subjects
        .iter()
        .filter_map(|exempt| exempt.user.clone().or_else(|| exempt.group.clone()));

    Some(Coverage {
        scope: "Kubernetes API".to_owned(),
        writers: vec![format!("{pod_namespace}/{}", account.name)],
        not_checked: None,
        guarded: NameList::new(guarded.map(str::to_owned)),
        guarded_by_other_locks: None,
        harmless: NameList::new(account.exceptions.iter().flat_map(excepted_targets)),
        uncovered: None,
        awaiting_proof: None,
        exempt: NameList::new(exempt),
    })
}

/// Formats the objects of an exception as `RESOURCE[.GROUP][/SUBRESOURCE]:[NAMESPACE/]NAME`.
pub fn excepted_targets(exception: &WriteException) -> Vec<String> {
    let WriteException {
        group,
        resource,
        namespace,
        names,
        ..
    } = exception;

    let (plural, subresource) = resource.split_at(resource.find('/').unwrap_or(resource.len()));
    let resource = qualified_resource(group, plural);
    let namespace = namespace
        .as_ref()
        .map_or_else(String::new, |namespace| format!("{namespace}/"));

    let names = names
        .iter()
        .map(String::as_str)
        .chain(names.is_empty().then_some("*"));
    names
        .map(|name| format!("{resource}{subresource}:{namespace}{name}"))
        .collect()
}
