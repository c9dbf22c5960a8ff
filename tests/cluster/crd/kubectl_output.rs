//! CRD defaults and kubectl output.

use super::*;

#[tokio::test]
async fn minimal_lock_is_accepted_and_waits_for_an_operator() {
    let lab = Lab::new().await;
    let spec = json!({
        "class": "CorrectnessCritical",
        "purpose": "two would double",
        "coordinator": {"lease": {"name": "a"}},
    });
    let pending = json!({"conditions": [{
        "type": "Ready",
        "status": "Unknown",
        "reason": "Pending",
        "message": "Waiting for the operator: is it installed and running?",
        "lastTransitionTime": "1970-01-01T00:00:00Z",
    }]});
    create(&lab, LOCKS, "a", &spec).await;
    let lock = read(&lab, LOCKS, "a").await;
    assert_eq!(lock["status"], pending);
    assert_eq!(
        lock["spec"],
        json!({
            "class": "CorrectnessCritical",
            "purpose": "two would double",
            "coordinator": {"lease": {"name": "a", "identity": "Auto"}},
            "contract": "AfterActivation",
            "epochFloor": 0,
            "rollout": "Report",
        })
    );
    // A status supplied on creation is ignored.
    let mut with_status = object(LOCKS, "b", &spec);
    with_status["status"] = granted(7, "b", "Active");
    let stored = send(
        &lab.admin,
        "POST",
        &collection(&lab, LOCKS),
        "application/json",
        &with_status,
    )
    .await
    .unwrap();
    assert_eq!(stored["status"], pending);

    let minimal = edited(
        annotation(),
        [
            ("/kubernetes/targets/0/selector", ABSENT),
            ("/kubernetes/targets/0/names", json!(["web"])),
        ],
    );
    create(&lab, BOUNDARIES, "a", &minimal).await;
    let boundary = read(&lab, BOUNDARIES, "a").await;
    assert_eq!(boundary["status"], pending);
    let target = json!({"group": "", "resource": "configmaps", "names": ["web"]});
    assert_eq!(
        boundary["spec"]["kubernetes"],
        json!({"claim": "Annotation", "targets": [target], "reacquire": "NewProcess"})
    );
    let fields: BTreeSet<_> = boundary["spec"]
        .as_object()
        .unwrap()
        .keys()
        .map(String::as_str)
        .collect();
    assert_eq!(
        fields,
        BTreeSet::from(["lockRef", "type", "kubernetes"]),
        "mode, writesPerEpoch and proof have defaults per type, not here"
    );
}

fn table(output: &str) -> Vec<Vec<&str>> {
    output
        .lines()
        .map(|line| line.split_whitespace().collect())
        .collect()
}

#[tokio::test]
async fn kubectl_shows_the_expected_columns() {
    let lab = Lab::new().await;
    let kubectl = |args: &[&str]| {
        lab.plane
            .kubectl(&[args, &["-n", &lab.namespace]].concat(), "")
    };
    let resources = kubectl(&[
        "api-resources",
        "--api-group=fencedlock.dev",
        "--no-headers",
    ]);
    assert_eq!(
        table(&resources),
        [
            [
                "fencedlocks",
                "fl",
                "fencedlock.dev/v1alpha1",
                "true",
                "FencedLock"
            ],
            [
                "writeboundaries",
                "wb",
                "fencedlock.dev/v1alpha1",
                "true",
                "WriteBoundary"
            ]
        ]
    );
    create(&lab, LOCKS, "a", &lease_lock()).await;
    create(&lab, BOUNDARIES, "a", &managed()).await;

    let locks = kubectl(&["get", "fl"]);
    let wide = kubectl(&["get", "fl", "-o", "wide"]);
    let columns = [
        "NAME", "CLASS", "VERDICT", "FENCED", "EPOCH", "REASON", "HOLDER", "GRANT", "PROVEN", "AGE",
    ];
    assert_eq!(table(&locks)[0], [&columns[..6], &["AGE"]].concat());
    assert_eq!(
        table(&wide)[0],
        [
            &columns[..],
            &[
                "BOUNDARIES",
                "SINCE",
                "WAITS",
                "FOR",
                "VALID",
                "UNTIL",
                "WORKLOAD",
                "MESSAGE"
            ]
        ]
        .concat()
    );
    assert_eq!(table(&locks)[1][..2], ["a", "CorrectnessCritical"]);
    assert_eq!(
        table(&locks)[1].len(),
        3,
        "blank but for the age before the first status: {locks}"
    );

    let boundaries = kubectl(&["get", "wb"]);
    let wide = kubectl(&["get", "wb", "-o", "wide"]);
    let columns = [
        "NAME", "LOCK", "TYPE", "MODE", "VERDICT", "FENCE", "REASON", "PROVEN", "AGE",
    ];
    assert_eq!(table(&boundaries)[0], columns);
    assert_eq!(
        table(&wide)[0],
        [&columns[..], &["CONTRACT", "MESSAGE"]].concat()
    );
    assert_eq!(
        table(&boundaries)[1][..4],
        ["a", "report-writer", "Postgres", "Enforce"]
    );
    assert_eq!(table(&boundaries)[1].len(), 5, "{boundaries}");

    let names = kubectl(&["get", "fencing", "-o", "name"]);
    assert_eq!(
        names.lines().collect::<Vec<_>>(),
        [
            "fencedlock.fencedlock.dev/a",
            "writeboundary.fencedlock.dev/a"
        ]
    );
}

#[tokio::test]
async fn kubectl_columns_show_lock_and_boundary_status() {
    let lab = Lab::new().await;
    create(&lab, LOCKS, "a", &lease_lock()).await;
    let mut status = granted(42, "worker-b_5f2c", "Active");
    let owner =
        json!({"holder": "worker-b_5f2c", "grant": "Active", "since": "2020-01-01T00:00:00Z"});
    let problems = json!([{"reason": "StoreUnreachable", "message": "first"}, {"reason": "R", "message": "second"}]);
    let summary = json!({
        "verdict": "Enforced",
        "fenced": "Yes",
        "reason": "AllBoundariesProven",
        "boundarySummary": "1/1",
        "provenAt": "2020-01-01T00:00:00Z",
        "owner": owner,
        "holderName": "worker-b",
        "validUntil": "2020-01-01T00:15:00Z",
        "problems": problems,
    });
    status
        .as_object_mut()
        .unwrap()
        .extend(summary.as_object().unwrap().clone());
    write(&lab, LOCKS, Write::Status(status)).await.unwrap();
    let output = lab.plane.kubectl(
        &[
            "get",
            "fl",
            "a",
            "-o",
            "wide",
            "--no-headers",
            "-n",
            &lab.namespace,
        ],
        "",
    );
    let row = &table(&output)[0];
    assert_eq!(
        row[..8],
        [
            "a",
            "CorrectnessCritical",
            "Enforced",
            "Yes",
            "42",
            "StoreUnreachable",
            "worker-b",
            "Active"
        ]
    );
    assert!(
        row[8].contains('y'),
        "PROVEN shows the proof's age: {output}"
    );
    assert_eq!(
        [row[10], row[12], row[13]],
        ["1/1", "2020-01-01T00:15:00Z", "first"],
        "{output}"
    );

    create(&lab, BOUNDARIES, "a", &managed()).await;
    let proof = json!({"provenAt": "2020-01-01T00:00:00Z", "server": "s", "guard": "sha256:0"});
    let status = json!({
        "verdict": "Proven",
        "reason": "AllProbesPassed",
        "contract": "AfterActivation",
        "fence": {"epoch": 42},
        "proof": proof,
        "problems": problems,
    });
    write(&lab, BOUNDARIES, Write::Status(status))
        .await
        .unwrap();
    let output = lab.plane.kubectl(
        &[
            "get",
            "wb",
            "a",
            "-o",
            "wide",
            "--no-headers",
            "-n",
            &lab.namespace,
        ],
        "",
    );
    let row = &table(&output)[0];
    assert_eq!(
        row[..6],
        ["a", "report-writer", "Postgres", "Enforce", "Proven", "42"]
    );
    assert!(row[7].contains('y'), "{output}");
    assert_eq!(
        [row[6], row[9], row[10]],
        ["StoreUnreachable", "AfterActivation", "first"]
    );
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn critical_locks_can_be_listed_alone_and_the_class_explains_itself() {
        let lab = Lab::new().await;
        create(&lab, LOCKS, "critical", &lease_lock()).await;
        create(
            &lab,
            LOCKS,
            "efficient",
            &edited(lease_lock(), [("/class", json!("EfficiencyOnly"))]),
        )
        .await;
        // Field selectors for custom resources require Kubernetes 1.31.
        let classes = [
            ("CorrectnessCritical", "critical"),
            ("EfficiencyOnly", "efficient"),
        ];
        for (class, name) in classes.into_iter().filter(|_| minor() >= 31) {
            let selector = format!("spec.class={class}");
            let listed = lab.plane.kubectl(
                &[
                    "get",
                    "fl",
                    "-o",
                    "name",
                    "-n",
                    &lab.namespace,
                    "--field-selector",
                    &selector,
                ],
                "",
            );
            assert_eq!(listed.trim(), format!("fencedlock.fencedlock.dev/{name}"));
        }
        for (field_path, texts) in [
            ("writeboundary.spec.mode", &["`Observe`, the default"][..]),
            (
                "fencedlock.spec",
                &[
                    "There is no default, and it cannot be removed",
                    "if they would only duplicate work",
                    "At most 2^52",
                ][..],
            ),
            (
                "fencedlock.spec.class",
                &[
                    "FIELD: class <string>",
                    "ENUM: CorrectnessCritical EfficiencyOnly",
                    "if they would only duplicate work",
                ],
            ),
            (
                "wb.spec.lockRef.name",
                &["The FencedLock's name, in the same namespace."],
            ),
        ] {
            let explained = lab
                .plane
                .kubectl(&["explain", field_path], "")
                .split_whitespace()
                .collect::<Vec<_>>()
                .join(" ");
            for text in texts {
                assert!(explained.contains(text), "{text} in {explained}");
            }
        }
    }
}
