//! CEL rules that validate a single version of an object.

use fencedlock_test_servers::mysql::boundary;

use super::*;

/// A spec and the rule's expected result.
pub struct Declaration {
    pub rule: &'static Rule,
    pub accepted: bool,
    pub spec: Value,
}

impl Declaration {
    fn kind(&self) -> &'static str {
        kind(self.rule.plural)
    }
}

#[derive(Default)]
struct Table(Vec<Declaration>);

/// Finds the only rule at a path whose message contains `message_part`.
pub fn rule(plural: &str, at: &str, message_part: &str) -> &'static Rule {
    let mut found = RULES
        .iter()
        .filter(|r| r.plural == plural && r.at == at && r.message.contains(message_part));
    match (found.next(), found.next()) {
        (Some(rule), None) => rule,
        (first, _) => {
            panic!(
                "{plural} {at:?} {message_part:?}: {} rule",
                if first.is_some() {
                    "more than one"
                } else {
                    "no"
                }
            )
        }
    }
}

impl Table {
    fn accepts<const N: usize>(
        &mut self,
        rule: &'static Rule,
        base: fn() -> Value,
        edits: [(&str, Value); N],
    ) {
        self.0.push(Declaration {
            rule,
            accepted: true,
            spec: edited(base(), edits),
        });
    }

    fn refuses<const N: usize>(
        &mut self,
        rule: &'static Rule,
        base: fn() -> Value,
        edits: [(&str, Value); N],
    ) {
        self.0.push(Declaration {
            rule,
            accepted: false,
            spec: edited(base(), edits),
        });
    }

    /// Adds valid and invalid values for a rule on a string field.
    fn text(&mut self, rule: &'static Rule, base: fn() -> Value, good: &[&str], bad: &[&str]) {
        let pointer = rule
            .at
            .trim_start_matches("spec")
            .replace("[]", "0")
            .replace('.', "/");
        for text in good {
            self.accepts(rule, base, [(&pointer, json!(text))]);
        }
        for text in bad {
            self.refuses(rule, base, [(&pointer, json!(text))]);
        }
    }

    fn not_blank(&mut self, plural: &str, at: &str, base: fn() -> Value) {
        self.text(
            rule(plural, at, "blank"),
            base,
            &["x", " x\n", "ü", "\u{2003}💥"],
            &[" ", " \t\n\r", "\u{a0}\u{2003}", "\u{200b}\u{b}\u{85}"],
        );
    }

    fn subdomain(&mut self, plural: &str, at: &str, base: fn() -> Value) {
        self.text(
            rule(plural, at, "DNS subdomain"),
            base,
            &["a", "0", "a.b-c"],
            &["a.", ".a", "A", "a_b", "-a", "a-", "a..b", "ä"],
        );
    }
}

pub fn declarations() -> Vec<Declaration> {
    let mut table = Table::default();
    lock_rules(&mut table);
    boundary_rules(&mut table);
    risk_and_proof_rules(&mut table);
    connection_rules(&mut table);
    connection_tls_rules(&mut table);
    postgres_rules(&mut table);
    shared_table_rules(&mut table);
    checked_transaction_rules(&mut table);
    kubernetes_rules(&mut table);
    service_account_rules(&mut table);
    redis_rules(&mut table);
    mysql_rules(&mut table);
    external_rules(&mut table);
    table.0
}

fn lock_rules(table: &mut Table) {
    table.not_blank(LOCKS, "spec.purpose", lease_lock);
    let one = rule(LOCKS, "spec.coordinator", "exactly one");
    table.accepts(one, lease_lock, []);
    table.accepts(one, external_lock, []);
    table.refuses(one, lease_lock, [("/coordinator", json!({}))]);
    table.refuses(
        one,
        external_lock,
        [("/coordinator/lease", json!({"name": "a"}))],
    );
    table.subdomain(LOCKS, "spec.coordinator.lease.name", lease_lock);
    let label = rule(LOCKS, "spec.coordinator.lease.podNamespace", "DNS label");
    table.text(
        label,
        lease_lock,
        &["a", "0", "a-b"],
        &["a.b", "A", "-a", "a-", "a_b"],
    );
    table.not_blank(LOCKS, "spec.coordinator.external.system", external_lock);
    let key = rule(LOCKS, "spec.coordinator.external", "key requires");
    table.accepts(key, keyed_lock, []);
    table.accepts(key, keyed_lock, [("/coordinator/external/key", ABSENT)]);
    table.refuses(key, keyed_lock, [("/coordinator/external/epochs", ABSENT)]);
    table.subdomain(LOCKS, "spec.writeBoundaries.[]", lease_lock);
    table.not_blank(LOCKS, "spec.revoke.reason", lease_lock);
}

fn boundary_rules(table: &mut Table) {
    let member = rule(BOUNDARIES, "spec", "exactly the field that matches type");
    for base in [
        managed,
        conditional,
        pod_identity,
        annotation,
        redis_boundary,
        external,
    ] {
        table.accepts(member, base, []);
        table.accepts(member, base, [("/lockRef/name", json!("another"))]);
    }
    let to_kubernetes = pod_identity()["kubernetes"].clone();
    let to_external = external()["external"].clone();
    table.refuses(member, managed, [("/external", to_external.clone())]);
    table.refuses(member, managed, [("/kubernetes", to_kubernetes)]);
    table.refuses(
        member,
        managed,
        [("/redis", redis_boundary()["redis"].clone())],
    );
    table.refuses(member, managed, [("/postgres", ABSENT)]);
    table.refuses(member, redis_boundary, [("/redis", ABSENT)]);
    table.refuses(member, annotation, [("/kubernetes", ABSENT)]);
    table.refuses(member, external, [("/external", ABSENT)]);
    table.refuses(
        member,
        external,
        [("/type", json!("Kubernetes")), ("/riskAcceptance", ABSENT)],
    );

    let mode = rule(BOUNDARIES, "spec", "mode must be absent");
    for value in ["Observe", "Enforce"] {
        table.accepts(mode, managed, [("/mode", json!(value))]);
        table.accepts(mode, annotation, [("/mode", json!(value))]);
        table.refuses(mode, external, [("/mode", json!(value))]);
        table.refuses(mode, conditional, [("/mode", json!(value))]);
    }
    table.accepts(mode, managed, [("/mode", ABSENT)]);

    let needed = rule(BOUNDARIES, "spec", "writesPerEpoch is required");
    for value in ["Once", "Many", "Sequenced"] {
        table.accepts(needed, conditional, [("/writesPerEpoch", json!(value))]);
    }
    table.refuses(needed, conditional, [("/writesPerEpoch", ABSENT)]);

    let possible = rule(BOUNDARIES, "spec", "writesPerEpoch must match the guard");
    let bases: [fn() -> Value; 5] = [managed, pod_identity, redis_boundary, annotation, external];
    for (base, given) in bases
        .into_iter()
        .zip(["Many", "Many", "Many", "Sequenced", "nothing"])
    {
        for value in ["Once", "Many", "Sequenced"] {
            let edit = [("/writesPerEpoch", json!(value))];
            if given == value {
                table.accepts(possible, base, edit)
            } else {
                table.refuses(possible, base, edit)
            }
        }
    }
    table.subdomain(BOUNDARIES, "spec.lockRef.name", managed);
}

fn risk_and_proof_rules(table: &mut Table) {
    let covers = rule(BOUNDARIES, "spec", "does not apply to this type");
    table.accepts(
        covers,
        managed,
        [("/riskAcceptance", acceptance(&["WritesNotCovered"]))],
    );
    table.refuses(
        covers,
        managed,
        [("/riskAcceptance", acceptance(&["WriterNotSeen"]))],
    );
    let harmless = rule(BOUNDARIES, "spec", "harmlessWrites applies only");
    let with_harmless = || {
        edited(
            managed(),
            [(
                "/harmlessWrites",
                json!([{"target": "public.log", "reason": "a log"}]),
            )],
        )
    };
    table.accepts(harmless, with_harmless, []);
    table.refuses(
        harmless,
        external,
        [("/harmlessWrites", with_harmless()["harmlessWrites"].clone())],
    );
    table.not_blank(BOUNDARIES, "spec.harmlessWrites.[].reason", with_harmless);
    let of_postgres: &[&str] = &[
        "FailoverMayForget",
        "EpochNotBounded",
        "EpochNotBoundToHolder",
        "NobodyNotRefused",
    ];
    let of_kubernetes: &[&str] = &[
        "CreateNotFenced",
        "ScaleNotFenced",
        "WholeObjectWritersRefused",
    ];
    let names = [&["CannotEnforce"], of_postgres, of_kubernetes];
    let bases: [fn() -> Value; 3] = [external, managed, pod_identity];
    for (of, base) in bases.into_iter().enumerate() {
        table.accepts(covers, base, [("/riskAcceptance", acceptance(names[of]))]);
        for (other, names) in names.iter().enumerate() {
            for name in names.iter().filter(|_| other != of) {
                table.refuses(covers, base, [("/riskAcceptance", acceptance(&[name]))]);
            }
        }
        let mixed = [names[of][0], names[(of + 1) % 3][0]];
        table.refuses(covers, base, [("/riskAcceptance", acceptance(&mixed))]);
    }
    table.accepts(
        covers,
        redis_boundary,
        [(
            "/riskAcceptance",
            acceptance(&["CannotEnforce", "FailoverMayForget"]),
        )],
    );
    for name in ["EpochNotBounded", "CreateNotFenced"] {
        table.refuses(
            covers,
            redis_boundary,
            [("/riskAcceptance", acceptance(&[name]))],
        );
    }
    let repaired = rule(BOUNDARIES, "spec", "compensation is required");
    table.refuses(
        repaired,
        external,
        [("/riskAcceptance/compensation", ABSENT)],
    );
    table.accepts(
        repaired,
        external,
        [
            ("/riskAcceptance/compensation", ABSENT),
            ("/external/refusesBy", json!("Version")),
        ],
    );
    let mut unrepaired = acceptance(&["FailoverMayForget"]);
    unrepaired.as_object_mut().unwrap().remove("compensation");
    table.accepts(repaired, managed, [("/riskAcceptance", unrepaired)]);
    for field in ["acceptedBy", "reason", "compensation"] {
        table.not_blank(
            BOUNDARIES,
            &format!("spec.riskAcceptance.{field}"),
            external,
        );
    }

    let ends = rule(
        BOUNDARIES,
        "spec.riskAcceptance.expires",
        "before the year 9999",
    );
    table.text(
        ends,
        external,
        &["2027-03-31T00:00:00Z", "9998-12-31T23:59:59Z"],
        &["9999-01-01T00:00:00Z"],
    );

    let shortest = rule(BOUNDARIES, "spec.proof", "at least 10s");
    for good in ["10s", "10000ms", "0h10s", "1h30m"] {
        table.accepts(
            shortest,
            annotation,
            [("/proof", json!({"interval": good}))],
        );
    }
    for bad in ["9s", "9999ms", "0s", "500ms"] {
        table.refuses(shortest, annotation, [("/proof", json!({"interval": bad}))]);
    }
    let lasts = rule(BOUNDARIES, "spec.proof", "maxAge must not be shorter");
    for good in [
        json!({}),
        json!({"maxAge": "5m"}),
        json!({"interval": "1h", "maxAge": "60m"}),
        json!({"interval": "99999h"}),
    ] {
        table.accepts(lasts, annotation, [("/proof", good)]);
    }
    for bad in [
        json!({"maxAge": "299s"}),
        json!({"interval": "1h", "maxAge": "59m"}),
    ] {
        table.refuses(lasts, annotation, [("/proof", bad)]);
    }
}

fn connection_rules(table: &mut Table) {
    let one = rule(BOUNDARIES, "spec", "either their own connection");
    let host = || ("/connection", json!({"secretName": "db", "host": "db"}));
    for (base, url) in [
        (managed as fn() -> Value, "/postgres/connection"),
        (redis_boundary, "/redis/connection"),
        (external, "/external/ledger/connection"),
    ] {
        table.accepts(one, base, [(url, ABSENT), host()]);
        table.refuses(one, base, [(url, ABSENT)]);
        table.refuses(one, base, [host()]);
    }
    table.refuses(one, annotation, [host()]);
    table.refuses(one, external, [("/external/ledger", ABSENT), host()]);

    let redis = rule(BOUNDARIES, "spec", "a Redis connection");
    let with = |pointer, value| [("/redis/connection", ABSENT), host(), (pointer, value)];
    table.accepts(
        redis,
        redis_boundary,
        with("/connection/tls", json!({"mode": "Disable"})),
    );
    table.refuses(
        redis,
        redis_boundary,
        with("/connection/tls", json!({"mode": "Require"})),
    );
    table.refuses(
        redis,
        redis_boundary,
        with("/connection/database", json!("1")),
    );
    table.refuses(
        redis,
        redis_boundary,
        with("/connection/databaseKey", json!("db")),
    );

    let connection = |message| rule(BOUNDARIES, "spec.connection", message);
    let no_host = || ("/connection/host", ABSENT);
    let key = |pointer| (pointer, json!("k"));
    let address = connection("exactly one of urlKey");
    table.refuses(address, separate_keys, [no_host()]);
    for field in ["/connection/urlKey", "/connection/hostKey"] {
        table.accepts(address, separate_keys, [no_host(), key(field)]);
        table.refuses(address, separate_keys, [key(field)]);
    }
    let port = connection("port and portKey");
    for field in [
        ("/connection/port", json!(5432)),
        key("/connection/portKey"),
    ] {
        table.accepts(port, separate_keys, [field.clone()]);
        table.refuses(
            port,
            separate_keys,
            [no_host(), key("/connection/urlKey"), field],
        );
    }
    table.refuses(
        port,
        separate_keys,
        [
            ("/connection/port", json!(5432)),
            key("/connection/portKey"),
        ],
    );
    let excludes = connection("excludes userKey");
    table.accepts(excludes, separate_keys, [key("/connection/database")]);
    table.refuses(excludes, separate_keys, [key("/connection/user")]);
    table.refuses(
        excludes,
        separate_keys,
        [key("/connection/database"), key("/connection/databaseKey")],
    );
    let differs = connection("passwordKey must differ");
    let password = |pointer| (pointer, json!("password"));
    table.accepts(differs, separate_keys, []);
    table.refuses(differs, separate_keys, [password("/connection/userKey")]);
    table.refuses(
        differs,
        separate_keys,
        [password("/connection/databaseKey")],
    );
    table.refuses(
        differs,
        separate_keys,
        [no_host(), password("/connection/hostKey")],
    );
    let differs = connection("urlKey must differ");
    let url = |pointer| (pointer, json!("uri"));
    table.accepts(
        differs,
        separate_keys,
        [no_host(), url("/connection/urlKey")],
    );
    for pointer in ["/connection/userKey", "/connection/databaseKey"] {
        table.refuses(
            differs,
            separate_keys,
            [no_host(), url("/connection/urlKey"), url(pointer)],
        );
    }
    table.subdomain(BOUNDARIES, "spec.connection.secretName", separate_keys);
    table.text(
        rule(BOUNDARIES, "spec.connection.host", "DNS name or IP"),
        separate_keys,
        &["db", "db.shop.svc", "10.0.0.1", "fd00::1"],
        &["db:5432", "/run/postgresql", "a,b", "postgresql://db"],
    );
}

fn connection_tls_rules(table: &mut Table) {
    table.subdomain(
        BOUNDARIES,
        "spec.connection.tls.caSecretKeyRef.name",
        separate_keys,
    );
    table.subdomain(
        BOUNDARIES,
        "spec.connection.tls.clientSecretName",
        separate_keys,
    );
    let ca = json!({"name": "ca", "key": "ca.crt"});
    for (message, good, bad) in [
        (
            "publicRoots requires",
            json!({"publicRoots": true}),
            json!({"publicRoots": true, "mode": "VerifyCA"}),
        ),
        (
            "publicRoots requires",
            json!({"publicRoots": false, "caSecretKeyRef": ca}),
            json!({"publicRoots": true, "caSecretKeyRef": ca}),
        ),
        (
            "caSecretKeyRef requires",
            json!({"caSecretKeyRef": ca, "mode": "VerifyCA"}),
            json!({"caSecretKeyRef": ca, "mode": "Require"}),
        ),
        (
            "clientSecretName must be absent",
            json!({"clientSecretName": "c", "mode": "Require"}),
            json!({"clientSecretName": "c", "mode": "Disable"}),
        ),
    ] {
        let rule = rule(BOUNDARIES, "spec.connection.tls", message);
        table.accepts(rule, separate_keys, [("/connection/tls", good)]);
        table.refuses(rule, separate_keys, [("/connection/tls", bad)]);
    }
}

fn postgres_rules(table: &mut Table) {
    table.subdomain(
        BOUNDARIES,
        "spec.postgres.connection.secretKeyRef.name",
        managed,
    );
    let key = rule(
        BOUNDARIES,
        "spec.postgres.connection.secretKeyRef.key",
        "Secret's key",
    );
    table.text(
        key,
        managed,
        &["url", "a.b-C_0"],
        &["a b", "a/b", "ü", "a\n"],
    );
    let together = rule(
        BOUNDARIES,
        "spec.postgres.conditionalUpdate",
        "must be set together",
    );
    let column = "/postgres/conditionalUpdate/holderColumn";
    let holder = "/postgres/conditionalUpdate/parameters/holder";
    table.accepts(together, conditional, []);
    table.accepts(
        together,
        conditional,
        [(column, json!("owner")), (holder, json!(4))],
    );
    table.refuses(together, conditional, [(column, json!("owner"))]);
    table.refuses(together, conditional, [(holder, json!(4))]);
    let own = rule(
        BOUNDARIES,
        "spec.postgres.conditionalUpdate.parameters",
        "a different position",
    );
    table.accepts(
        own,
        conditional,
        [("/postgres/conditionalUpdate/parameters/key", json!(64))],
    );
    for (field, number) in [("key", 2), ("payload", 3), ("epoch", 1)] {
        table.refuses(
            own,
            conditional,
            [(
                &format!("/postgres/conditionalUpdate/parameters/{field}"),
                json!(number),
            )],
        );
    }
    for number in 1..=3 {
        table.refuses(
            own,
            conditional,
            [(column, json!("owner")), (holder, json!(number))],
        );
    }
    table.not_blank(
        BOUNDARIES,
        "spec.postgres.conditionalUpdate.statement",
        conditional,
    );
    table.not_blank(BOUNDARIES, "spec.postgres.exemptRoles.[].reason", managed);
    table.not_blank(
        BOUNDARIES,
        "spec.postgres.exemptFunctions.[].reason",
        managed,
    );
    let signature = rule(
        BOUNDARIES,
        "spec.postgres.exemptFunctions.[].function",
        "argument types",
    );
    table.text(
        signature,
        managed,
        &["a.f()", "a.\"F g\"(text,b.t[])"],
        &["f(text)", "a.f"],
    );
}

fn shared_table_rules(table: &mut Table) {
    let postgres = |message| rule(BOUNDARIES, "spec.postgres", message);
    let one = postgres("exactly one of tables and sharedTables");
    table.accepts(one, managed, []);
    table.accepts(one, shared, []);
    table.refuses(one, managed, [("/postgres/tables", ABSENT)]);
    table.refuses(
        one,
        shared,
        [("/postgres/tables", managed()["postgres"]["tables"].clone())],
    );
    let roles = postgres("sharedWith requires");
    table.accepts(roles, shared, [("/postgres/sharedWith", ABSENT)]);
    table.refuses(roles, managed, [("/postgres/sharedWith", json!(["web"]))]);
    table.refuses(
        roles,
        conditional,
        [("/postgres/sharedWith", json!(["web"]))],
    );
    let statement = postgres("absent with conditionalUpdate");
    let tables = conditional()["postgres"]["tables"].clone();
    table.accepts(statement, conditional, []);
    table.refuses(
        statement,
        conditional,
        [
            ("/postgres/tables", ABSENT),
            ("/postgres/sharedTables", tables),
        ],
    );
    let policy = rule(BOUNDARIES, "spec", "deletionPolicy applies only");
    for base in [managed, service_account] {
        table.accepts(policy, base, [("/deletionPolicy", json!("Open"))]);
    }
    for base in [conditional, pod_identity, redis_boundary, external] {
        table.refuses(policy, base, [("/deletionPolicy", json!("Open"))]);
    }
    let claims = rule(BOUNDARIES, "spec", "expectClaimsEvery requires");
    table.accepts(claims, shared, [("/expectClaimsEvery", json!("25h"))]);
    table.refuses(claims, managed, [("/expectClaimsEvery", json!("25h"))]);
    table.text(
        rule(BOUNDARIES, "spec.expectClaimsEvery", "at least"),
        shared,
        &["1m", "750h"],
        &["59s"],
    );
    let members = postgres("each role in exemptMembersOf");
    let exempt = (
        "/postgres/exemptRoles",
        json!([{"role": "dba", "reason": "runs the database"}]),
    );
    table.accepts(
        members,
        managed,
        [
            exempt.clone(),
            ("/postgres/exemptMembersOf", json!(["dba"])),
        ],
    );
    table.refuses(
        members,
        managed,
        [
            exempt,
            ("/postgres/exemptMembersOf", json!(["dba", "other"])),
        ],
    );
    table.refuses(
        members,
        managed,
        [
            ("/postgres/exemptRoles", ABSENT),
            ("/postgres/exemptMembersOf", json!(["dba"])),
        ],
    );
    let retention = postgres("keyRetention must be at least");
    for good in ["1m", "60000ms", "720h"] {
        table.accepts(retention, shared, [("/postgres/keyRetention", json!(good))]);
    }
    for bad in ["59s", "0s"] {
        table.refuses(retention, shared, [("/postgres/keyRetention", json!(bad))]);
    }
    let entry = |message| rule(BOUNDARIES, "spec.postgres.sharedTables.[]", message);
    let only = |entry: Value| [("/postgres/sharedTables", json!([entry]))];
    let except = entry("except requires");
    table.accepts(
        except,
        shared,
        only(json!({"schema": "s", "name": "*", "except": ["locks"]})),
    );
    table.refuses(
        except,
        shared,
        only(json!({"schema": "s", "name": "t", "except": ["locks"]})),
    );
    let column = entry("keyColumn must be absent");
    table.accepts(
        column,
        shared,
        only(json!({"schema": "s", "name": "t", "keyColumn": "id"})),
    );
    table.refuses(
        column,
        shared,
        only(json!({"schema": "s", "name": "*", "keyColumn": "id"})),
    );
    let covers = rule(BOUNDARIES, "spec", "does not apply to this type");
    table.accepts(
        covers,
        shared,
        [("/riskAcceptance", acceptance(&["UnclaimedWritesPass"]))],
    );
    table.refuses(
        covers,
        shared,
        [("/riskAcceptance", acceptance(&["NoClaimSeen"]))],
    );
    table.refuses(
        covers,
        pod_identity,
        [("/riskAcceptance", acceptance(&["UnclaimedWritesPass"]))],
    );
}

fn checked_transaction_rules(table: &mut Table) {
    let in_mysql: fn() -> Value =
        || boundary("Enforce", json!({"tables": null, "transactions": {}}))["spec"].take();
    let claims = rule(BOUNDARIES, "spec", "expectClaimsEvery requires");
    let daily = || ("/expectClaimsEvery", json!("25h"));
    for (store, base) in [("postgres", checked as fn() -> Value), ("mysql", in_mysql)] {
        let of_store = |message| rule(BOUNDARIES, &format!("spec.{store}"), message);
        let [tables, shared_tables, shared_with, transactions] =
            ["tables", "sharedTables", "sharedWith", "transactions"]
                .map(|field| format!("/{store}/{field}"));
        let list = |pointer| (pointer, json!([{"schema": "s", "name": "t"}]));
        let one = of_store("exactly one of tables and sharedTables");
        table.accepts(one, base, []);
        table.accepts(one, base, [list(tables.as_str())]);
        table.accepts(one, base, [list(&shared_tables)]);
        table.refuses(one, base, [list(&tables), list(&shared_tables)]);
        table.refuses(one, base, [(&transactions, ABSENT)]);
        table.refuses(
            of_store("sharedWith requires"),
            base,
            [(&shared_with, json!(["web"]))],
        );
        table.accepts(claims, base, [daily()]);
        table.accepts(
            claims,
            base,
            [
                daily(),
                list(&shared_tables),
                (&shared_with, json!(["web"])),
            ],
        );
        table.refuses(claims, base, [daily(), list(&shared_tables)]);
        table.refuses(claims, base, [daily(), list(&tables)]);
    }
    let transactions = || [("/postgres/transactions", json!({}))];
    for (message, other) in [
        ("excludes conditionalUpdate", conditional as fn() -> Value),
        ("excludes keyColumn", shared),
    ] {
        let excludes = rule(BOUNDARIES, "spec.postgres", message);
        table.accepts(excludes, other, []);
        table.refuses(excludes, other, transactions());
    }
}

fn kubernetes_rules(table: &mut Table) {
    let one = rule(
        BOUNDARIES,
        "spec.kubernetes.targets.[]",
        "exactly one of names and selector",
    );
    table.accepts(one, pod_identity, []);
    table.accepts(one, annotation, []);
    table.refuses(
        one,
        pod_identity,
        [("/kubernetes/targets/0/selector", json!("app=web"))],
    );
    table.refuses(
        one,
        annotation,
        [("/kubernetes/targets/0/selector", ABSENT)],
    );
    let selects = rule(
        BOUNDARIES,
        "spec.kubernetes.targets.[].selector",
        "must name a label",
    );
    for selector in [
        "app",
        "app=web",
        "app==web",
        "a.b/c=web,!x",
        "!x,app=web",
        "tier!=test,app in (a, b)",
        "x notin (a,b),app",
        "app in (a,b)",
    ] {
        table.accepts(
            selects,
            annotation,
            [("/kubernetes/targets/0/selector", json!(selector))],
        );
    }
    for selector in [
        "!app",
        "app!=web",
        "app notin (a,b)",
        "app notin (a,b,c)",
        "!a,!b",
        "a!=b,c notin (d,e,f)",
        " ",
    ] {
        table.refuses(
            selects,
            annotation,
            [("/kubernetes/targets/0/selector", json!(selector))],
        );
    }
    let no_leases = rule(
        BOUNDARIES,
        "spec.kubernetes.targets.[]",
        "Leases cannot be targets",
    );
    table.accepts(
        no_leases,
        pod_identity,
        [("/kubernetes/targets/0/group", json!(""))],
    );
    table.accepts(
        no_leases,
        pod_identity,
        [("/kubernetes/targets/0/group", ABSENT)],
    );
    table.refuses(
        no_leases,
        pod_identity,
        [("/kubernetes/targets/0/group", json!("coordination.k8s.io"))],
    );
    let group = rule(
        BOUNDARIES,
        "spec.kubernetes.targets.[].group",
        "must be empty",
    );
    table.accepts(
        group,
        pod_identity,
        [("/kubernetes/targets/0/group", json!(""))],
    );
    table.accepts(
        group,
        pod_identity,
        [("/kubernetes/targets/0/group", json!("batch.example"))],
    );
    table.refuses(
        group,
        pod_identity,
        [("/kubernetes/targets/0/group", json!("A B"))],
    );
    table.subdomain(
        BOUNDARIES,
        "spec.kubernetes.targets.[].resource",
        pod_identity,
    );
    table.not_blank(
        BOUNDARIES,
        "spec.kubernetes.targets.[].names.[]",
        pod_identity,
    );
    let subject = rule(
        BOUNDARIES,
        "spec.kubernetes.exemptSubjects.[]",
        "exactly one of user and group",
    );
    table.accepts(subject, pod_identity, []);
    table.accepts(
        subject,
        pod_identity,
        [(
            "/kubernetes/exemptSubjects/0",
            json!({"user": "ann", "reason": "on call"}),
        )],
    );
    table.refuses(
        subject,
        pod_identity,
        [("/kubernetes/exemptSubjects/0/group", ABSENT)],
    );
    table.refuses(
        subject,
        pod_identity,
        [("/kubernetes/exemptSubjects/0/user", json!("ann"))],
    );
    for list in ["statusWriters", "exemptSubjects", "exemptions"] {
        table.not_blank(
            BOUNDARIES,
            &format!("spec.kubernetes.{list}.[].reason"),
            pod_identity,
        );
    }
}

fn service_account_rules(table: &mut Table) {
    let base = service_account;
    table.subdomain(BOUNDARIES, "spec.serviceAccount.name", base);
    let exception = |field, message| {
        rule(
            BOUNDARIES,
            &format!("spec.serviceAccount.exceptions.[].{field}"),
            message,
        )
    };
    table.text(
        exception("group", "must be empty"),
        base,
        &["", "cert-manager.io"],
        &["*", "a/b"],
    );
    table.text(
        exception("resource", "wildcards"),
        base,
        &["pods", "pods/status"],
        &["*", "pods/*", "Pods", "a/b/c", "a:b"],
    );
    table.text(
        exception("namespace", "DNS label"),
        base,
        &["a-b"],
        &["*", "a.b", "a:b"],
    );
    for list in ["exceptions", "exemptSubjects"] {
        table.not_blank(
            BOUNDARIES,
            &format!("spec.serviceAccount.{list}.[].reason"),
            base,
        );
    }
    let subject = rule(
        BOUNDARIES,
        "spec.serviceAccount.exemptSubjects.[]",
        "exactly one",
    );
    table.accepts(subject, base, []);
    table.refuses(
        subject,
        base,
        [("/serviceAccount/exemptSubjects/0/group", ABSENT)],
    );
    table.refuses(
        subject,
        base,
        [("/serviceAccount/exemptSubjects/0/user", json!("ann"))],
    );
    let member = rule(BOUNDARIES, "spec", "the field that matches type");
    table.refuses(member, base, [("/serviceAccount", ABSENT)]);
    table.refuses(member, managed, [("/serviceAccount", json!({"name": "a"}))]);
    let writes = rule(BOUNDARIES, "spec", "writesPerEpoch must match the guard");
    table.accepts(writes, base, [("/writesPerEpoch", json!("Many"))]);
    table.refuses(writes, base, [("/writesPerEpoch", json!("Once"))]);
    let covers = rule(BOUNDARIES, "spec", "does not apply to this type");
    for limit in [
        "InFlightNotFenced",
        "FailsOpen",
        "OtherIdentitiesNotFenced",
        "ExternalEffectsNotFenced",
    ] {
        table.accepts(covers, base, [("/riskAcceptance", acceptance(&[limit]))]);
        table.refuses(
            covers,
            pod_identity,
            [("/riskAcceptance", acceptance(&[limit]))],
        );
    }
    table.refuses(
        covers,
        base,
        [("/riskAcceptance", acceptance(&["CreateNotFenced"]))],
    );
}

fn redis_rules(table: &mut Table) {
    table.subdomain(
        BOUNDARIES,
        "spec.redis.connection.secretKeyRef.name",
        redis_boundary,
    );
    let blanks = rule(BOUNDARIES, "spec.redis.keys.[]", "whitespace");
    table.text(
        blanks,
        redis_boundary,
        &["report:*", "{report}:*", "ü"],
        &["report: *", "report:\t", "report\u{a0}x"],
    );
    let own = rule(BOUNDARIES, "spec.redis.keys.[]", "literal prefix");
    table.text(
        own,
        redis_boundary,
        &["fence", "f:*", "fencedlocks:*", "report:[ab]*"],
        &["*", "?eport", "[r]eport", "fenced*", "fencedlock:x", "\\r"],
    );
    table.not_blank(
        BOUNDARIES,
        "spec.redis.exemptUsers.[].reason",
        redis_boundary,
    );
}

fn mysql_rules(table: &mut Table) {
    let exclusive: fn() -> Value = || boundary("Enforce", json!({}))["spec"].take();
    let shared: fn() -> Value =
        || fencedlock_test_servers::mysql::shared("Enforce", "t")["spec"].take();
    let tables = |entry: Value| json!([entry]);
    for (at, message, base, pointer, value) in [
        ("spec", "matches type", exclusive, "/mysql", ABSENT),
        (
            "spec",
            "does not apply to this type",
            exclusive,
            "/riskAcceptance",
            acceptance(&["CannotEnforce"]),
        ),
        (
            "spec.mysql",
            "exactly one of",
            exclusive,
            "/mysql/tables",
            ABSENT,
        ),
        (
            "spec.mysql",
            "sharedWith requires",
            exclusive,
            "/mysql/sharedWith",
            json!(["web"]),
        ),
        (
            "spec.mysql",
            "keyRetention",
            shared,
            "/mysql/keyRetention",
            json!("59s"),
        ),
        (
            "spec.mysql.tables.[]",
            "requires sharedTables",
            exclusive,
            "/mysql/tables/0/name",
            json!("*"),
        ),
        (
            "spec.mysql.sharedTables.[]",
            "except",
            shared,
            "/mysql/sharedTables",
            tables(json!({"schema": "s", "name": "t", "except": ["u"]})),
        ),
        (
            "spec.mysql.sharedTables.[]",
            "keyColumn",
            shared,
            "/mysql/sharedTables",
            tables(json!({"schema": "s", "name": "t", "keyColumn": "id"})),
        ),
    ] {
        table.accepts(rule(BOUNDARIES, at, message), base, []);
        table.refuses(rule(BOUNDARIES, at, message), base, [(pointer, value)]);
    }
    let covers = rule(BOUNDARIES, "spec", "does not apply to this type");
    let all = acceptance(&[
        "FailoverMayForget",
        "UnclaimedWritesPass",
        "WritesNotCovered",
    ]);
    table.accepts(covers, exclusive, [("/riskAcceptance", all)]);
    let with_mode = |mode: &str| {
        [
            ("/mysql/connection", ABSENT),
            (
                "/connection",
                json!({"secretName": "s", "urlKey": "url", "tls": {"mode": mode}}),
            ),
        ]
    };
    let verification = rule(BOUNDARIES, "spec", "MySQL does not support");
    table.accepts(verification, exclusive, with_mode("VerifyFull"));
    table.refuses(verification, exclusive, with_mode("VerifyCA"));
    table.refuses(
        rule(BOUNDARIES, "spec", "need either their own"),
        exclusive,
        [("/mysql/connection", ABSENT)],
    );
    table.subdomain(
        BOUNDARIES,
        "spec.mysql.connection.secretKeyRef.name",
        exclusive,
    );
    table.not_blank(BOUNDARIES, "spec.mysql.exemptUsers.[].reason", exclusive);
}

fn external_rules(table: &mut Table) {
    table.not_blank(BOUNDARIES, "spec.external.receiver", external);
    let template = "spec.external.idempotencyKey.template";
    let names_work_item = rule(BOUNDARIES, template, "must name the work item");
    table.text(
        names_work_item,
        external,
        &["{workItem}", "{namespace}/{lock}/{workItem}"],
        &["fixed", "{lock}", "workItem"],
    );
    let allowed = rule(BOUNDARIES, template, "placeholders are");
    table.text(
        allowed,
        external,
        &["charge-{workItem}-{workItem}"],
        &[
            "{workItem}{na{lock}mespace}",
            "{workItem}-{epoch}",
            "{workItem}{holder}",
            "{workItem}{",
            "}{workItem}",
            "{{workItem}}",
            "{workItem}{Lock}",
            "{workItem}{ lock }",
        ],
    );
    table.subdomain(
        BOUNDARIES,
        "spec.external.ledger.connection.secretKeyRef.name",
        external,
    );
}

/// The field path that the API server reports for a rule, using the first item of each list.
pub fn field(rule: &Rule) -> String {
    if rule.at.is_empty() {
        "<nil>".into()
    } else {
        rule.at.replace(".[]", "[0]")
    }
}

/// Asserts that exactly these rules refused the request, each with its message and field.
pub fn assert_refused_by(result: &ApiResult, rules: &[&Rule], what: &str) {
    let Err(refusal) = result else {
        panic!("accepted, and {rules:?} must refuse {what}")
    };
    let matches = |(at, text): &(String, String), rule: &Rule| {
        *at == field(rule) && text.ends_with(rule.message)
    };
    assert!(
        refusal.causes.len() == rules.len()
            && rules
                .iter()
                .all(|rule| refusal.causes.iter().any(|cause| matches(cause, rule))),
        "{what} must be refused by {rules:#?}: {refusal:#?}"
    );
    for rule in rules {
        assert!(
            refusal.message.contains(rule.message) && refusal.message.contains(&field(rule)),
            "{what}: {}",
            refusal.message
        );
    }
}

#[tokio::test]
async fn each_rule_accepts_valid_specs_and_refuses_invalid_ones() {
    let lab = Lab::new().await;
    for case in declarations() {
        let what = format!("{} {}", case.kind(), case.spec);
        let result = dry_run(&lab, case.rule.plural, &case.spec).await;
        match result {
            Err(refusal) if case.accepted => {
                panic!("{:?} must accept {what}: {refusal:#?}", case.rule)
            }
            Ok(_) if case.accepted => {}
            result => assert_refused_by(&result, &[case.rule], &what),
        }
    }
}

#[tokio::test]
async fn the_base_objects_are_accepted_and_readable_as_our_types() {
    let lab = Lab::new().await;
    for (name, spec) in [
        ("lease", lease_lock()),
        ("external", external_lock()),
        ("keyed", keyed_lock()),
    ] {
        lab.declare_spec(name, spec).await;
    }
    let boundaries = [
        managed(),
        shared(),
        checked(),
        conditional(),
        pod_identity(),
        redis_boundary(),
        annotation(),
        service_account(),
        external(),
    ];
    for (index, spec) in boundaries.into_iter().enumerate() {
        lab.declare_boundary(&format!("b{index}"), spec).await;
    }
}

#[test]
fn every_rule_has_an_accepted_and_a_refused_object() {
    let declarations = declarations();
    let scenarios = scenarios();
    let transition_cases = scenarios
        .iter()
        .flat_map(|s| &s.steps)
        .flat_map(|step| step.rules.iter().map(|rule| (*rule, step.accepted)));
    let results: Vec<_> = declarations
        .iter()
        .map(|d| (d.rule, d.accepted))
        .chain(transition_cases)
        .collect();
    let missing: Vec<_> = RULES
        .iter()
        .flat_map(|rule| [(rule, true), (rule, false)])
        .filter(|(rule, accepted)| {
            !results
                .iter()
                .any(|(of, result)| std::ptr::eq(*of, *rule) && result == accepted)
        })
        .map(|(rule, accepted)| {
            let result = if accepted { "accepted" } else { "refused" };
            format!(
                "no {result} object for {} {:?}: {}",
                rule.plural, rule.at, rule.message
            )
        })
        .collect();
    assert!(missing.is_empty(), "{missing:#?}");
}
