//! Schema validation: types, required fields and size limits.

use super::*;

/// A spec at or beyond a limit. If it is invalid, `refused` holds the error's field and part of its message.
pub struct Bound {
    pub plural: &'static str,
    pub spec: Value,
    pub refused: Option<(&'static str, &'static str)>,
}

#[derive(Default)]
struct Bounds(Vec<Bound>);

impl Bounds {
    fn accepts<const N: usize>(&mut self, base: fn() -> Value, edits: [(&str, Value); N]) {
        self.push(base, edits, None);
    }

    fn refuses<const N: usize>(
        &mut self,
        base: fn() -> Value,
        edits: [(&str, Value); N],
        field: &'static str,
        expected_text: &'static str,
    ) {
        self.push(base, edits, Some((field, expected_text)));
    }

    fn push<const N: usize>(
        &mut self,
        base: fn() -> Value,
        edits: [(&str, Value); N],
        refused: Option<(&'static str, &'static str)>,
    ) {
        let plural = if base().get("class").is_some() {
            LOCKS
        } else {
            BOUNDARIES
        };
        self.0.push(Bound {
            plural,
            spec: edited(base(), edits),
            refused,
        });
    }
}

pub fn bounds() -> Vec<Bound> {
    let mut bounds = Bounds::default();
    bounds_of_names(&mut bounds);
    bounds_of_locks(&mut bounds);
    bounds_of_boundaries(&mut bounds);
    bounds_of_shared_tables(&mut bounds);
    times_and_durations(&mut bounds);
    bounds.0
}

/// A DNS subdomain of this length.
fn subdomain(length: usize) -> Value {
    let mut name = format!("{0}.{0}.{0}.", "a".repeat(63));
    name.push_str(&"b".repeat(length - name.len()));
    assert_eq!(name.len(), length);
    json!(name)
}

/// The CRD accepts the same Lease names as the API server.
fn bounds_of_names(bounds: &mut Bounds) {
    let name = "/coordinator/lease/name";
    bounds.accepts(lease_lock, [(name, json!("a"))]);
    bounds.accepts(lease_lock, [(name, json!("report.writer.example"))]);
    bounds.accepts(lease_lock, [(name, subdomain(253))]);
    bounds.refuses(
        lease_lock,
        [(name, subdomain(254))],
        "spec.coordinator.lease.name",
        "253",
    );
    bounds.refuses(
        lease_lock,
        [(name, json!(""))],
        "spec.coordinator.lease.name",
        "at least 1",
    );
    bounds.refuses(
        lease_lock,
        [(name, ABSENT)],
        "spec.coordinator.lease.name",
        "Required",
    );
    bounds.refuses(
        lease_lock,
        [(name, json!(7))],
        "spec.coordinator.lease.name",
        "must be of type string",
    );
    let namespace = "/coordinator/lease/podNamespace";
    bounds.accepts(lease_lock, [(namespace, json!("n".repeat(63)))]);
    bounds.refuses(
        lease_lock,
        [(namespace, json!("n".repeat(64)))],
        "spec.coordinator.lease.podNamespace",
        "63",
    );
}

fn bounds_of_locks(bounds: &mut Bounds) {
    bounds.refuses(
        lease_lock,
        [("/class", json!("Important"))],
        "spec.class",
        "\"CorrectnessCritical\", \"EfficiencyOnly\"",
    );
    bounds.refuses(
        lease_lock,
        [("/class", json!("efficiencyOnly"))],
        "spec.class",
        "Unsupported value",
    );
    bounds.refuses(
        lease_lock,
        [("/class", json!(""))],
        "spec.class",
        "Unsupported value",
    );
    bounds.refuses(
        lease_lock,
        [("/class", json!(true))],
        "spec.class",
        "must be of type string",
    );
    bounds.refuses(
        lease_lock,
        [("/coordinator", ABSENT)],
        "spec.coordinator",
        "Required",
    );
    bounds.refuses(
        lease_lock,
        [("/coordinator", json!([]))],
        "spec.coordinator",
        "must be of type object",
    );
    bounds.accepts(external_lock, [("/coordinator/external/token", ABSENT)]);
    bounds.refuses(
        external_lock,
        [("/coordinator/external/token", json!("Uuid"))],
        "spec.coordinator.external.token",
        "Unsupported",
    );
    for floor in [json!(0), json!(1_u64 << 52)] {
        bounds.accepts(lease_lock, [("/epochFloor", floor)]);
    }
    bounds.refuses(
        lease_lock,
        [("/epochFloor", json!(-1))],
        "spec.epochFloor",
        "greater than or equal to 0",
    );
    bounds.refuses(
        lease_lock,
        [("/epochFloor", json!((1_u64 << 52) + 1))],
        "spec.epochFloor",
        "less than or equal to 4503599627370496",
    );
    bounds.refuses(
        lease_lock,
        [("/epochFloor", json!(1.5))],
        "spec.epochFloor",
        "must be of type int",
    );
    bounds.refuses(
        lease_lock,
        [("/epochFloor", json!("1"))],
        "spec.epochFloor",
        "must be of type integer",
    );
    let names = |count: usize| json!((0..count).map(|n| format!("b{n}")).collect::<Vec<_>>());
    bounds.accepts(lease_lock, [("/writeBoundaries", json!([]))]);
    bounds.accepts(lease_lock, [("/writeBoundaries", names(MAX_BOUNDARIES))]);
    bounds.refuses(
        lease_lock,
        [("/writeBoundaries", names(MAX_BOUNDARIES + 1))],
        "spec.writeBoundaries",
        "at most 32 items",
    );
    bounds.refuses(
        lease_lock,
        [("/writeBoundaries", json!(["a", "b", "a"]))],
        "spec.writeBoundaries[2]",
        "Duplicate value",
    );
    bounds.refuses(
        lease_lock,
        [("/writeBoundaries", json!(["a", null]))],
        "spec.writeBoundaries[1]",
        "must be of type string",
    );
    bounds.accepts(lease_lock, [("/purpose", json!("ü".repeat(1024)))]);
    bounds.refuses(
        lease_lock,
        [("/purpose", json!("ü".repeat(1025)))],
        "spec.purpose",
        "1024",
    );
    bounds.refuses(
        lease_lock,
        [("/purpose", json!(""))],
        "spec.purpose",
        "at least 1",
    );
    bounds.accepts(lease_lock, [("/purpose", ABSENT)]);
    for (field, wrong) in [
        ("/contract", "spec.contract"),
        ("/replay", "spec.replay"),
        ("/rollout", "spec.rollout"),
    ] {
        bounds.refuses(
            lease_lock,
            [(field, json!("Never"))],
            wrong,
            "Unsupported value",
        );
    }
    bounds.refuses(
        lease_lock,
        [("/revoke/term", json!({}))],
        "spec.revoke.term.leaseUid",
        "Required",
    );
    bounds.refuses(
        lease_lock,
        [("/revoke/holder", json!("h".repeat(513)))],
        "spec.revoke.holder",
        "512",
    );
}

fn bounds_of_boundaries(bounds: &mut Bounds) {
    bounds.refuses(managed, [("/lockRef", ABSENT)], "spec.lockRef", "Required");
    bounds.refuses(managed, [("/type", ABSENT)], "spec.type", "Required");
    bounds.refuses(
        managed,
        [("/type", json!("Teapot"))],
        "spec.type",
        "Unsupported value",
    );
    bounds.refuses(
        managed,
        [("/mode", json!("Off"))],
        "spec.mode",
        "Unsupported value",
    );
    bounds.refuses(
        managed,
        [("/lockRef/name", subdomain(254))],
        "spec.lockRef.name",
        "253",
    );
    bounds.refuses(
        managed,
        [("/postgres/tables", json!([]))],
        "spec.postgres.tables",
        "at least 1 items",
    );
    let table = json!({"schema": "public", "name": "t"});
    let tables = |count: usize| {
        json!(
            (0..count)
                .map(|n| json!({"schema": "public", "name": format!("t{n}")}))
                .collect::<Vec<_>>()
        )
    };
    bounds.accepts(managed, [("/postgres/tables", tables(64))]);
    bounds.refuses(
        managed,
        [("/postgres/tables", tables(65))],
        "spec.postgres.tables",
        "at most 64 items",
    );
    bounds.accepts(
        managed,
        [(
            "/postgres/tables",
            json!([table, {"schema": "private", "name": "t"}]),
        )],
    );
    bounds.refuses(
        managed,
        [("/postgres/tables", json!([table, table]))],
        "spec.postgres.tables[1]",
        "Duplicate value",
    );
    let twice = |reason: &str, other: &str, key: &str| {
        json!([
            {key: "x", "reason": reason},
            {key: "x", "reason": other},
        ])
    };
    bounds.refuses(
        managed,
        [("/postgres/exemptRoles", twice("a", "b", "role"))],
        "spec.postgres.exemptRoles[1]",
        "Duplicate value",
    );
    bounds.refuses(
        managed,
        [("/postgres/writerRoles", json!(["a", "a"]))],
        "spec.postgres.writerRoles[1]",
        "Duplicate value",
    );
    bounds.refuses(
        managed,
        [("/postgres/writerRoles", json!([""]))],
        "spec.postgres.writerRoles[0]",
        "at least 1",
    );
    for (number, expected_text) in [
        (0, "greater than or equal to 1"),
        (65, "less than or equal to 64"),
        (-1, "greater than or equal to 1"),
    ] {
        let key = "/postgres/conditionalUpdate/parameters/key";
        bounds.refuses(
            conditional,
            [(key, json!(number))],
            "spec.postgres.conditionalUpdate.parameters.key",
            expected_text,
        );
    }
    let statement = "/postgres/conditionalUpdate/statement";
    bounds.refuses(
        conditional,
        [(statement, json!("x".repeat(8193)))],
        "spec.postgres.conditionalUpdate.statement",
        "8192",
    );
    bounds.refuses(
        redis_boundary,
        [("/redis/keys", json!([]))],
        "spec.redis.keys",
        "at least 1 items",
    );
    bounds.refuses(
        redis_boundary,
        [("/redis/keys", json!(["a:*", "a:*"]))],
        "spec.redis.keys[1]",
        "Duplicate value",
    );
    bounds.refuses(
        redis_boundary,
        [("/redis/exemptUsers", twice("a", "b", "user"))],
        "spec.redis.exemptUsers[1]",
        "Duplicate value",
    );
    bounds.refuses(
        pod_identity,
        [("/kubernetes/targets", json!([]))],
        "spec.kubernetes.targets",
        "at least 1 items",
    );
    bounds.refuses(
        pod_identity,
        [("/kubernetes/claim", ABSENT)],
        "spec.kubernetes.claim",
        "Required",
    );
    let names = "/kubernetes/targets/0/names";
    bounds.refuses(
        pod_identity,
        [(names, json!([]))],
        "spec.kubernetes.targets[0].names",
        "at least 1 items",
    );
    bounds.refuses(
        pod_identity,
        [(names, json!(["a", "a"]))],
        "spec.kubernetes.targets[0].names[1]",
        "Duplicate value",
    );
    bounds.refuses(
        pod_identity,
        [("/kubernetes/containers", json!(["a", "a"]))],
        "spec.kubernetes.containers[1]",
        "Duplicate value",
    );
    for (list, second) in [
        ("statusWriters", "spec.kubernetes.statusWriters[1]"),
        ("exemptions", "spec.kubernetes.exemptions[1]"),
    ] {
        bounds.refuses(
            pod_identity,
            [(&format!("/kubernetes/{list}"), twice("a", "b", "user"))],
            second,
            "Duplicate value",
        );
    }
    let covers = "/riskAcceptance/covers";
    bounds.refuses(
        external,
        [(covers, json!([]))],
        "spec.riskAcceptance.covers",
        "at least 1 items",
    );
    bounds.refuses(
        external,
        [(covers, json!(["CannotEnforce", "CannotEnforce"]))],
        "spec.riskAcceptance.covers[1]",
        "Duplicate value",
    );
    bounds.refuses(
        external,
        [(covers, json!(["Everything"]))],
        "spec.riskAcceptance.covers[0]",
        "Unsupported value",
    );
    bounds.refuses(
        external,
        [("/riskAcceptance/expires", ABSENT)],
        "spec.riskAcceptance.expires",
        "Required",
    );
    bounds.refuses(
        external,
        [("/riskAcceptance/acceptedBy", ABSENT)],
        "spec.riskAcceptance.acceptedBy",
        "Required",
    );
}

fn bounds_of_shared_tables(bounds: &mut Bounds) {
    let table = json!({"schema": "public", "name": "t"});
    for (pointer, value, field, expected_text) in [
        (
            "/postgres/sharedTables",
            json!([]),
            "spec.postgres.sharedTables",
            "at least 1 items",
        ),
        (
            "/postgres/sharedTables",
            json!([table, table]),
            "spec.postgres.sharedTables[1]",
            "Duplicate value",
        ),
        (
            "/postgres/sharedWith",
            json!(["a", "a"]),
            "spec.postgres.sharedWith[1]",
            "Duplicate value",
        ),
        (
            "/postgres/sharedTables/1/except",
            json!(["a", "a"]),
            "spec.postgres.sharedTables[1].except[1]",
            "Duplicate value",
        ),
        (
            "/postgres/keyRetention",
            json!("7d"),
            "spec.postgres.keyRetention",
            "should match",
        ),
    ] {
        bounds.refuses(shared, [(pointer, value)], field, expected_text);
    }
}

fn times_and_durations(bounds: &mut Bounds) {
    for good in ["0s", "10s", "1h30m", "1h1m1s1ms", "99999h", "00500ms"] {
        bounds.accepts(managed, [("/postgres/patience", json!(good))]);
    }
    for bad in [
        "",
        "5",
        "m",
        "-5m",
        "+5m",
        "1.5h",
        "5 m",
        "5d",
        "100000s",
        "1h1m1s1ms1s",
        "5M",
        "1µs",
        "5m\n",
        "PT5M",
    ] {
        bounds.refuses(
            managed,
            [("/postgres/patience", json!(bad))],
            "spec.postgres.patience",
            "should match",
        );
    }
    bounds.refuses(
        managed,
        [("/postgres/patience", json!(10))],
        "spec.postgres.patience",
        "must be of type string",
    );
    bounds.refuses(
        managed,
        [("/proof/interval", json!("often"))],
        "spec.proof.interval",
        "should match",
    );
    bounds.refuses(
        managed,
        [("/proof/maxAge", json!("15"))],
        "spec.proof.maxAge",
        "should match",
    );
    bounds.refuses(
        external,
        [("/external/idempotencyKey/ttl", json!("1d"))],
        "spec.external.idempotencyKey.ttl",
        "should match",
    );
    for good in [
        "2027-03-31T00:00:00Z",
        "2027-03-31T00:00:00.123456Z",
        "2027-03-31T02:00:00+02:00",
        "2028-02-29T00:00:00Z",
    ] {
        bounds.accepts(external, [("/riskAcceptance/expires", json!(good))]);
    }
    let never = [("/riskAcceptance/expires", json!("9999-12-31T23:59:59Z"))];
    bounds.refuses(
        external,
        never,
        "spec.riskAcceptance.expires",
        "before the year 9999",
    );
    for bad in [
        "",
        "soon",
        "2027-03-31",
        "2027-03-31 00:00:00Z",
        "2027-03-31T00:00Z",
        "2027-03-31T00:00:00",
        "2027-02-29T00:00:00Z",
        "2027-03-31T24:00:00Z",
        "2027-03-31T23:59:60Z",
        "2027-03-31T00:00:00+0200",
        "2027-03-31T00:00:00Z[UTC]",
        "20270331T000000Z",
    ] {
        bounds.refuses(
            external,
            [("/riskAcceptance/expires", json!(bad))],
            "spec.riskAcceptance.expires",
            "must be of type date-time",
        );
    }
}

#[tokio::test]
async fn every_bound_holds_and_the_answer_names_the_field() {
    let lab = Lab::new().await;
    for Bound {
        plural,
        spec,
        refused,
    } in bounds()
    {
        match (dry_run(&lab, plural, &spec).await, refused) {
            (Ok(_), None) => {}
            (Err(refusal), Some((field, expected_text))) => {
                let named = refusal
                    .causes
                    .iter()
                    .any(|(at, text)| at == field && text.contains(expected_text));
                assert!(
                    named,
                    "{field} must be refused with {expected_text:?} in {spec}: {refusal:#?}"
                );
            }
            (result, expected) => panic!("wanted {expected:?}, got {result:#?} for {spec}"),
        }
    }
}

/// An absent class is refused, whatever else is declared; it never means efficiency-only.
#[tokio::test]
async fn an_absent_class_is_refused() {
    let lab = Lab::new().await;
    let null = json!({"class": null, "coordinator": {"lease": {"name": "a"}}});
    for spec in [
        edited(lease_lock(), [("/class", ABSENT)]),
        edited(external_lock(), [("/class", ABSENT)]),
        null,
    ] {
        let refusal = dry_run(&lab, LOCKS, &spec).await.unwrap_err();
        assert!(
            refusal.causes.contains(&(
                "spec.class".into(),
                "Required value: choose CorrectnessCritical or EfficiencyOnly".into()
            )),
            "{refusal:#?}"
        );
    }
}

/// Nulls are pruned before validation, so `lease: null` does not count as a coordinator, alone or beside
/// `external`.
#[tokio::test]
async fn a_null_is_an_absent_field() {
    let lab = Lab::new().await;
    let coordinator =
        |coordinator: Value| json!({"class": "EfficiencyOnly", "coordinator": coordinator});
    let exactly_one = [rule(LOCKS, "spec.coordinator", "exactly one")];
    let none = dry_run(&lab, LOCKS, &coordinator(json!({"lease": null}))).await;
    assert_refused_by(&none, &exactly_one, "lease: null");
    let both = coordinator(
        json!({"lease": {"name": "a"}, "external": {"system": "Redlock", "token": "None"}}),
    );
    assert_refused_by(
        &dry_run(&lab, LOCKS, &both).await,
        &exactly_one,
        "two coordinators",
    );
    let beside =
        coordinator(json!({"lease": null, "external": {"system": "Redlock", "token": "None"}}));
    let stored = dry_run(&lab, LOCKS, &beside).await.unwrap();
    assert_eq!(
        stored["spec"]["coordinator"],
        json!({"external": {"system": "Redlock", "token": "None"}})
    );
    // A null field with a default gets that default.
    let defaulted = json!({
        "class": "EfficiencyOnly",
        "coordinator": {"lease": {"name": "a"}},
        "contract": null,
        "epochFloor": null,
    });
    let stored = dry_run(&lab, LOCKS, &defaulted).await.unwrap();
    assert_eq!(
        (&stored["spec"]["contract"], &stored["spec"]["epochFloor"]),
        (&json!("AfterActivation"), &json!(0))
    );
}

#[tokio::test]
async fn an_unknown_field_is_an_error_under_strict_validation_and_is_dropped_otherwise() {
    let lab = Lab::new().await;
    let unknown_fields = [
        ("/kubernetes/targets/0/nmaes", json!(["x"])),
        ("/writePerEpoch", json!("Many")),
    ];
    let refusal = dry_run(&lab, BOUNDARIES, &edited(pod_identity(), unknown_fields))
        .await
        .unwrap_err();
    for field in ["spec.kubernetes.targets[0].nmaes", "spec.writePerEpoch"] {
        assert!(
            refusal
                .message
                .contains(&format!("unknown field \"{field}\"")),
            "{refusal:#?}"
        );
    }
    let spec = edited(lease_lock(), [("/coordinator/lease/nmae", json!("x"))]);
    let refusal = dry_run(&lab, LOCKS, &spec).await.unwrap_err();
    assert!(
        refusal
            .message
            .contains("unknown field \"spec.coordinator.lease.nmae\""),
        "{refusal:#?}"
    );
    let manifest = object(LOCKS, "a", &spec).to_string();
    let namespace = ["-n", lab.namespace.as_str()];
    let (applied, output) = lab
        .plane
        .try_kubectl(&[&["apply", "-f", "-"], &namespace[..]].concat(), &manifest);
    assert!(
        !applied && output.contains("unknown field"),
        "kubectl is strict by default: {output}"
    );
    lab.plane.kubectl(
        &[&["apply", "-f", "-", "--validate=ignore"], &namespace[..]].concat(),
        &manifest,
    );
    let stored = read(&lab, LOCKS, "a").await;
    assert_eq!(
        stored["spec"]["coordinator"]["lease"].get("nmae"),
        None,
        "not stored"
    );
}

#[tokio::test]
async fn an_epoch_and_its_grant_are_bounded_in_the_status() {
    let lab = Lab::new().await;
    create(&lab, LOCKS, "a", &lease_lock()).await;
    let grant_of = |edit: (&str, Value)| edited(granted(41, "a", "Pending"), [edit]);
    // Before Kubernetes 1.31, the API server omits the `status.` prefix.
    let is_at = |at: &str, field: &str| {
        at == field || (minor() < 31 && Some(at) == field.strip_prefix("status."))
    };
    for (status, field, expected_text) in [
        (
            json!({"epoch": 0}),
            "status.epoch",
            "greater than or equal to 1",
        ),
        (
            json!({"epoch": 1_u64 << 53}),
            "status.epoch",
            "less than or equal to 9007199254740991",
        ),
        (
            grant_of(("/grant/holder", json!(""))),
            "status.grant.holder",
            "at least 1",
        ),
        (
            grant_of(("/grant/holder", json!("h".repeat(513)))),
            "status.grant.holder",
            "512",
        ),
        (
            grant_of(("/grant/state", json!("Waiting"))),
            "status.grant.state",
            "Unsupported value",
        ),
        (
            grant_of(("/grant/term", ABSENT)),
            "status.grant.term",
            "Required",
        ),
        (
            json!({"verdict": "Fine"}),
            "status.verdict",
            "Unsupported value",
        ),
        (
            json!({"conditions": [{"type": "Ready"}]}),
            "status.conditions[0].status",
            "Required",
        ),
    ] {
        let refusal = write(&lab, LOCKS, Write::Status(status.clone()))
            .await
            .unwrap_err();
        let named = refusal
            .causes
            .iter()
            .any(|(at, text)| is_at(at, field) && text.contains(expected_text));
        assert!(
            named,
            "{field} must be refused with {expected_text:?} in {status}: {refusal:#?}"
        );
    }
    let condition = json!({
        "type": "Ready",
        "status": "True",
        "reason": "Evaluated",
        "message": "",
        "lastTransitionTime": "2026-12-01T00:00:00Z",
    });
    let twice = write(
        &lab,
        LOCKS,
        Write::Status(json!({"conditions": [condition, condition]})),
    )
    .await
    .unwrap_err();
    assert!(
        twice
            .causes
            .iter()
            .any(|(at, text)| is_at(at, "status.conditions[1]") && text.contains("Duplicate value")),
        "{twice:#?}"
    );
}
