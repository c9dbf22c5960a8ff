//! CEL transition rules, which compare an object with its previous version.

use super::*;

/// A change of an existing object.
pub enum Write {
    /// A merge patch of the declaration.
    Spec(Value),
    /// A merge patch of the status.
    Status(Value),
    /// A JSON patch through the status subresource.
    StatusOperation(Value),
    /// A PUT of the status subresource; `None` leaves the status out.
    ReplaceStatus(Option<Value>),
    /// A PUT of the object with this status; `None` leaves it out.
    Replace(Option<Value>),
}

/// An update that every rule in `rules` must accept, or that all of them must refuse.
pub struct Step {
    pub description: &'static str,
    pub rules: Vec<&'static Rule>,
    pub accepted: bool,
    pub write: Write,
}

/// A sequence of updates to one object.
pub struct Scenario {
    pub plural: &'static str,
    pub spec: Value,
    pub steps: Vec<Step>,
}

impl Scenario {
    fn new(plural: &'static str, spec: Value) -> Self {
        Self {
            plural,
            spec,
            steps: Vec::new(),
        }
    }

    fn accepts(mut self, rules: &[&'static Rule], description: &'static str, write: Write) -> Self {
        self.steps.push(Step {
            description,
            rules: rules.to_vec(),
            accepted: true,
            write,
        });
        self
    }

    fn refuses(mut self, rules: &[&'static Rule], description: &'static str, write: Write) -> Self {
        self.steps.push(Step {
            description,
            rules: rules.to_vec(),
            accepted: false,
            write,
        });
        self
    }

    async fn run(self) {
        let lab = Lab::new().await;
        let Self {
            plural,
            spec,
            steps,
        } = self;
        create(&lab, plural, "a", &spec).await;
        for step in steps {
            let result = write(&lab, plural, step.write).await;
            match result {
                Err(refusal) if step.accepted => {
                    panic!("{} must be accepted: {refusal:#?}", step.description)
                }
                Ok(_) if step.accepted => {}
                result => assert_refused_by(&result, &step.rules, step.description),
            }
        }
    }
}

pub async fn write(lab: &Lab, plural: &str, change: Write) -> ApiResult {
    const MERGE: &str = "application/merge-patch+json";
    let url = format!("{}/a", collection(lab, plural));
    let status_url = format!("{url}/status");
    let with_status = async |status: Option<Value>| {
        let mut object = read(lab, plural, "a").await;
        let fields = object.as_object_mut().unwrap();
        fields.remove("status");
        fields.extend(status.map(|status| ("status".to_owned(), status)));
        object
    };
    match change {
        Write::Spec(patch) => send(&lab.admin, "PATCH", &url, MERGE, &json!({"spec": patch})).await,
        Write::Status(patch) => {
            send(
                &lab.admin,
                "PATCH",
                &status_url,
                MERGE,
                &json!({"status": patch}),
            )
            .await
        }
        Write::StatusOperation(patch) => {
            send(
                &lab.admin,
                "PATCH",
                &status_url,
                "application/json-patch+json",
                &json!([patch]),
            )
            .await
        }
        Write::ReplaceStatus(status) => {
            send(
                &lab.admin,
                "PUT",
                &status_url,
                "application/json",
                &with_status(status).await,
            )
            .await
        }
        Write::Replace(status) => {
            send(
                &lab.admin,
                "PUT",
                &url,
                "application/json",
                &with_status(status).await,
            )
            .await
        }
    }
}

pub fn grant(epoch: u64, holder: &str, state: &str) -> Value {
    json!({
        "epoch": epoch,
        "holder": holder,
        "state": state,
        "since": "2026-12-01T00:00:00Z",
        "term": {"leaseUid": "1-2-3"},
    })
}

/// A status with an epoch and a grant of it.
pub fn granted(epoch: u64, holder: &str, state: &str) -> Value {
    json!({"epoch": epoch, "grant": grant(epoch, holder, state)})
}

fn never_decreases() -> &'static Rule {
    rule(LOCKS, "", "never decreases")
}

fn newest() -> &'static Rule {
    rule(LOCKS, "", "status.grant.epoch must equal")
}

fn once() -> &'static Rule {
    rule(LOCKS, "", "granted once")
}

fn no_jump() -> &'static Rule {
    rule(LOCKS, "", "must not jump")
}

pub fn scenarios() -> Vec<Scenario> {
    vec![
        an_epoch_is_granted_once(),
        an_ownerless_epoch_is_never_granted(),
        an_epoch_never_decreases(),
        an_epoch_does_not_jump(),
        a_first_epoch_is_small(),
        a_class_is_never_removed(),
        lock_reference_is_immutable(),
        type_is_immutable(),
        transactions_precede_removal_of_tables("postgres", managed()),
        transactions_precede_removal_of_tables("mysql", in_mysql()),
        a_wildcard_precedes_removal_of_transactions(),
        account_name_is_immutable(),
    ]
}

fn an_epoch_is_granted_once() -> Scenario {
    Scenario::new(LOCKS, lease_lock())
        .refuses(
            &[newest()],
            "a grant without an epoch",
            Write::Status(json!({"grant": grant(41, "a", "Pending")})),
        )
        .accepts(
            &[newest(), once(), no_jump()],
            "the first grant",
            Write::Status(granted(41, "a", "Pending")),
        )
        .accepts(
            &[newest(), once()],
            "the same grant again",
            Write::Status(granted(41, "a", "Pending")),
        )
        .accepts(
            &[newest(), once()],
            "Pending becomes Active",
            Write::Status(json!({"grant": {"state": "Active"}})),
        )
        .refuses(
            &[once()],
            "Active goes back to Pending",
            Write::Status(json!({"grant": {"state": "Pending"}})),
        )
        .refuses(
            &[once()],
            "the same epoch for another holder",
            Write::Status(json!({"grant": {"holder": "b"}})),
        )
        .refuses(
            &[newest(), once()],
            "a lowered grant",
            Write::Status(json!({"grant": {"epoch": 40}})),
        )
        .refuses(
            &[newest()],
            "a grant above the epoch",
            Write::Status(json!({"grant": grant(42, "b", "Pending")})),
        )
        .refuses(
            &[newest()],
            "the epoch moves on and the old grant stays",
            Write::Status(json!({"epoch": 42})),
        )
        .accepts(
            &[never_decreases()],
            "a release",
            Write::Status(json!({"grant": null})),
        )
        .refuses(
            &[once()],
            "the epoch granted a second time",
            Write::Status(json!({"grant": grant(41, "a", "Pending")})),
        )
        .refuses(
            &[once()],
            "the epoch granted a second time, as Active",
            Write::Status(json!({"grant": grant(41, "a", "Active")})),
        )
        .accepts(
            &[newest(), once(), never_decreases()],
            "the next epoch",
            Write::Status(granted(42, "b", "Pending")),
        )
        .accepts(
            &[newest(), once()],
            "a takeover without a release",
            Write::Status(granted(43, "c", "Active")),
        )
        .accepts(
            &[never_decreases()],
            "an epoch without a holder",
            Write::Status(json!({"epoch": 44, "grant": null})),
        )
        .refuses(
            &[once()],
            "granting an epoch that had no holder",
            Write::Status(json!({"grant": grant(44, "c", "Pending")})),
        )
        .accepts(
            &[once()],
            "the same holder with a new epoch",
            Write::Status(granted(45, "c", "Pending")),
        )
}

fn an_ownerless_epoch_is_never_granted() -> Scenario {
    let alone = rule(LOCKS, "", "status.revoked.epoch must equal");
    let fresh = rule(LOCKS, "", "a revocation needs an unused epoch");
    let revoked = |epoch: u64, state: &str| {
        let term = &grant(epoch, "a", state)["term"];
        json!({"epoch": epoch, "holder": "a", "state": state, "reason": "it loops", "term": term})
    };
    let revokes = |epoch: u64, state: &str| {
        Write::Status(json!({"epoch": epoch, "grant": null, "revoked": revoked(epoch, state)}))
    };
    Scenario::new(LOCKS, lease_lock())
        .accepts(
            &[newest(), once()],
            "a grant",
            Write::Status(granted(41, "a", "Active")),
        )
        .refuses(
            &[alone, fresh],
            "a revocation under the epoch of the grant",
            Write::Status(json!({"revoked": revoked(41, "Pending")})),
        )
        .refuses(
            &[fresh],
            "a revocation that reuses the grant's epoch",
            revokes(41, "Pending"),
        )
        .accepts(
            &[alone, fresh],
            "a revocation with the next epoch",
            revokes(42, "Pending"),
        )
        .accepts(
            &[alone, fresh],
            "Pending becomes Active",
            Write::Status(json!({"revoked": {"state": "Active"}})),
        )
        .refuses(
            &[fresh],
            "Active goes back to Pending",
            Write::Status(json!({"revoked": {"state": "Pending"}})),
        )
        .refuses(
            &[alone],
            "the epoch moves on and the revocation stays",
            Write::Status(json!({"epoch": 43})),
        )
        .refuses(
            &[alone, newest(), once()],
            "a grant beside the revocation",
            Write::Status(json!({"grant": grant(41, "a", "Active")})),
        )
        .refuses(
            &[once()],
            "granting an epoch that had no holder",
            Write::Status(json!({"revoked": null, "grant": grant(42, "a", "Pending")})),
        )
        .accepts(&[alone, once()], "a grant with the next epoch", {
            let mut next = granted(43, "b", "Pending");
            next["revoked"] = Value::Null;
            Write::Status(next)
        })
}

fn an_epoch_never_decreases() -> Scenario {
    let empty = json!({"op": "replace", "path": "/status", "value": {}});
    let nothing = json!({"op": "remove", "path": "/status"});
    let dropped = json!({"op": "remove", "path": "/status/epoch"});
    let down = &[never_decreases()];
    Scenario::new(LOCKS, lease_lock())
        .accepts(down, "the first epoch", Write::Status(json!({"epoch": 41})))
        .accepts(
            down,
            "the same epoch",
            Write::Status(json!({"epoch": 41, "verdict": "Unproven"})),
        )
        .refuses(
            down,
            "the previous epoch",
            Write::Status(json!({"epoch": 40})),
        )
        .refuses(
            down,
            "a dropped epoch, by merge",
            Write::Status(json!({"epoch": null})),
        )
        .refuses(
            down,
            "a dropped epoch, by JSON patch",
            Write::StatusOperation(dropped),
        )
        .refuses(
            down,
            "a status replaced by an empty one",
            Write::StatusOperation(empty),
        )
        .refuses(down, "a removed status", Write::StatusOperation(nothing))
        .refuses(
            down,
            "a status merged with null",
            Write::Status(Value::Null),
        )
        .refuses(
            down,
            "a PUT of an empty status",
            Write::ReplaceStatus(Some(json!({}))),
        )
        .refuses(down, "a PUT without a status", Write::ReplaceStatus(None))
        .accepts(
            down,
            "a PUT of the declaration, which cannot reach the status",
            Write::Replace(None),
        )
        .accepts(
            down,
            "the same PUT with a lower epoch",
            Write::Replace(Some(json!({"epoch": 1}))),
        )
        .refuses(
            down,
            "the previous epoch, after those PUTs",
            Write::Status(json!({"epoch": 40})),
        )
        .accepts(
            down,
            "a PUT of a status with the next epoch",
            Write::ReplaceStatus(Some(granted(42, "b", "Active"))),
        )
        .refuses(
            &[never_decreases(), once()],
            "a grant of the previous epoch",
            Write::Status(granted(41, "b", "Active")),
        )
}

fn an_epoch_does_not_jump() -> Scenario {
    const STEP: u64 = 1 << 40;
    const FLOOR: u64 = 1 << 52;
    let jump = &[no_jump()];
    let floor = |floor: u64| Write::Spec(json!({"epochFloor": floor}));
    let epoch = |epoch: u64| Write::Status(json!({"epoch": epoch}));
    Scenario::new(LOCKS, lease_lock())
        .accepts(jump, "an epoch", epoch(41))
        .refuses(jump, "a jump to the last epoch", epoch((1 << 53) - 1))
        .refuses(jump, "a jump by more than 2^40", epoch(41 + STEP + 1))
        .accepts(jump, "a jump by 2^40", epoch(41 + STEP))
        .accepts(jump, "a floor set by a user", floor(FLOOR))
        .refuses(jump, "a jump to the floor itself", epoch(FLOOR))
        .refuses(jump, "a jump to floor + 2", epoch(FLOOR + 2))
        .accepts(jump, "a jump to floor + 1", epoch(FLOOR + 1))
        .accepts(
            &[never_decreases()],
            "a floor that is lowered again changes nothing",
            floor(0),
        )
        .accepts(jump, "the following epoch", epoch(FLOOR + 2))
}

fn a_first_epoch_is_small() -> Scenario {
    const STEP: u64 = 1 << 40;
    let epoch = |epoch: u64| Write::Status(json!({"epoch": epoch}));
    Scenario::new(LOCKS, lease_lock())
        .refuses(&[no_jump()], "a first epoch above 2^40", epoch(STEP + 1))
        .accepts(&[no_jump()], "a first epoch of 2^40", epoch(STEP))
}

fn a_class_is_never_removed() -> Scenario {
    let kept = rule(LOCKS, "spec", "cannot be removed");
    let discovered = json!({"discovered": "Lease/a", "coordinator": {"lease": {"name": "a"}}});

    Scenario::new(LOCKS, discovered)
        .accepts(
            &[kept],
            "a purpose alone",
            Write::Spec(json!({"purpose": "p"})),
        )
        .accepts(
            &[kept],
            "the first class",
            Write::Spec(json!({"class": "EfficiencyOnly"})),
        )
        .refuses(&[kept], "no class", Write::Spec(json!({"class": null})))
}

fn lock_reference_is_immutable() -> Scenario {
    let immutable = &[rule(BOUNDARIES, "spec.lockRef", "immutable")];
    Scenario::new(BOUNDARIES, managed())
        .accepts(
            immutable,
            "a change of something else",
            Write::Spec(json!({"mode": "Observe", "lockRef": {"name": "report-writer"}})),
        )
        .refuses(
            immutable,
            "another lock",
            Write::Spec(json!({"lockRef": {"name": "another"}})),
        )
}

fn account_name_is_immutable() -> Scenario {
    let immutable = &[rule(BOUNDARIES, "spec.serviceAccount.name", "immutable")];
    Scenario::new(BOUNDARIES, service_account())
        .accepts(
            immutable,
            "another setting",
            Write::Spec(json!({
                "serviceAccount": {"inFlight": "Ignore"},
            })),
        )
        .refuses(
            immutable,
            "another account",
            Write::Spec(json!({"serviceAccount": {"name": "another"}})),
        )
}

fn type_is_immutable() -> Scenario {
    let immutable = &[rule(BOUNDARIES, "spec.type", "immutable")];
    let others = json!({
        "type": "Kubernetes",
        "external": null,
        "riskAcceptance": null,
        "kubernetes": annotation()["kubernetes"],
    });
    Scenario::new(BOUNDARIES, external())
        .accepts(
            immutable,
            "a change of something else",
            Write::Spec(json!({"external": {"receiver": "mail"}})),
        )
        .refuses(
            immutable,
            "another type with its member",
            Write::Spec(others),
        )
}

fn in_mysql() -> Value {
    fencedlock_test_servers::mysql::boundary("Enforce", json!({}))["spec"].take()
}

fn transactions_precede_removal_of_tables(store: &str, spec: Value) -> Scenario {
    let order = &[rule(
        BOUNDARIES,
        &format!("spec.{store}"),
        "first add transactions",
    )];
    Scenario::new(BOUNDARIES, spec)
        .refuses(
            order,
            "both at once",
            Write::Spec(json!({store: {"tables": null, "transactions": {}}})),
        )
        .accepts(
            order,
            "adding transactions",
            Write::Spec(json!({store: {"transactions": {}}})),
        )
        .accepts(
            order,
            "removing the tables",
            Write::Spec(json!({store: {"tables": null}})),
        )
}

#[tokio::test]
async fn tables_are_removed_only_after_transactions_were_added() {
    transactions_precede_removal_of_tables("postgres", managed())
        .run()
        .await;
    transactions_precede_removal_of_tables("mysql", in_mysql())
        .run()
        .await;
}

fn a_wildcard_precedes_removal_of_transactions() -> Scenario {
    let order = &[rule(BOUNDARIES, "spec.postgres", "first add sharedTables")];
    let change = |name: Option<&str>, transactions: Value| {
        let tables = name.map(|name| json!([{"schema": "public", "name": name}]));
        Write::Spec(
            json!({"postgres": {"tables": null, "sharedTables": tables, "transactions": transactions}}),
        )
    };
    let other_schema = json!({"postgres": {"sharedTables": [{"schema": "other", "name": "*"}], "transactions": null}});
    let mut spec = managed();
    spec["postgres"]["transactions"] = json!({});

    Scenario::new(BOUNDARIES, spec)
        .accepts(order, "no tables", change(None, json!({})))
        .refuses(order, "both at once", change(Some("*"), Value::Null))
        .accepts(order, "a named table", change(Some("report"), Value::Null))
        .accepts(order, "adding the wildcard", change(Some("*"), json!({})))
        .refuses(order, "another schema at once", Write::Spec(other_schema))
        .accepts(
            order,
            "removing transactions",
            change(Some("*"), Value::Null),
        )
}

#[tokio::test]
async fn transactions_are_removed_only_after_a_wildcard_was_added() {
    a_wildcard_precedes_removal_of_transactions().run().await;
}

#[tokio::test]
async fn an_epoch_is_granted_once_to_one_holder_and_active_stays_active() {
    an_epoch_is_granted_once().run().await;
}

#[tokio::test]
async fn epoch_without_a_holder_cannot_be_granted_later() {
    an_ownerless_epoch_is_never_granted().run().await;
}

#[tokio::test]
async fn an_epoch_never_decreases_also_not_by_dropping_it_or_the_status() {
    an_epoch_never_decreases().run().await;
}

#[tokio::test]
async fn an_epoch_does_not_jump_except_to_what_a_person_set() {
    an_epoch_does_not_jump().run().await;
    a_first_epoch_is_small().run().await;
}

#[tokio::test]
async fn boundary_lock_type_and_account_are_immutable() {
    lock_reference_is_immutable().run().await;
    type_is_immutable().run().await;
    account_name_is_immutable().run().await;
}

#[tokio::test]
async fn a_discovered_lock_keeps_the_class_that_it_got() {
    a_class_is_never_removed().run().await;
}

#[tokio::test]
async fn a_locks_class_and_coordinator_may_change() {
    Scenario::new(LOCKS, external_lock())
        .accepts(
            &[],
            "from Redlock to a Lease",
            Write::Spec(json!({"coordinator": {"external": null, "lease": {"name": "a"}}})),
        )
        .accepts(
            &[],
            "to another Lease",
            Write::Spec(json!({"coordinator": {"lease": {"name": "b"}}})),
        )
        .accepts(
            &[],
            "to efficiency-only",
            Write::Spec(json!({"class": "EfficiencyOnly"})),
        )
        .run()
        .await;
}
