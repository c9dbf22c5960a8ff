//! The live page's filter, timeline, fixes and unclassified locks in a browser.

mod extended {
    use fencedlock_operator::Discovery;
    use fencedlock_test_servers::postgres::{Db, sqlstate};

    use super::super::*;
    use crate::{discovery, postgres::enforced};

    const FIELDS: &str =
        "['q', 'protection'].map((name) => document.forms.filter.elements[name].value)";

    #[tokio::test(flavor = "multi_thread")]
    async fn refusals_stand_in_their_term_and_the_search_finds_what_rows_show() {
        let (lab, db) = (Lab::new().await, Db::new().await);
        let _operator = enforced(&lab, &db).await;
        lab.declare("bare", "CorrectnessCritical").await;
        lab.declare("cache", "EfficiencyOnly").await;
        for (transitions, owner) in [(1, "y"), (2, "z")] {
            lab.lease("a")
                .put(
                    Some(owner),
                    Some(transitions),
                    acquired_at(transitions.into()),
                )
                .await;
            lab.until_active("a", transitions as u64 + 1, owner).await;
        }

        // The first owner and a client without a claim write during the third term.
        for client in [
            db.session_with_claim(&lab.claim(1, "x")).await,
            db.session(&db.writer).await,
        ] {
            assert_ne!(sqlstate(&client, "update t set v = 'late'").await, "ok");
        }
        let (_ui, browser) = open(&lab, &viewer(&lab));
        let terms = "[...document.querySelectorAll('.time tbody tr')].map(({ cells }) => \
            [cells[1].textContent, cells[5].textContent])";
        browser.wait_for_value(terms, json!([["x", ""], ["y", ""], ["z", "2 writes"]]));
        browser.screenshot("refusals");

        for (words, found) in [
            ("critical", &["a", "bare"][..]),
            ("public.t", &["a"]),
            ("unenforced", &["bare"]),
            ("only EFFICIENCY", &["cache"]),
            ("unenforced cache", &[]),
            ("critical", &["a", "bare"]),
        ] {
            search(&browser, words);
            wait_for_locks(&browser, found);
        }

        // A tile keeps the search, and the fields follow the URL on the way back.
        browser.click("//a[@id='count:unprotected']");
        wait_for_locks(&browser, &["bare"]);
        browser.wait_for_value(FIELDS, json!(["critical", "unprotected"]));
        search(&browser, "cache");
        wait_for_locks(&browser, &[]);
        browser.back();
        wait_for_locks(&browser, &["bare"]);
        browser.wait_for_value(FIELDS, json!(["critical", "unprotected"]));

        // A page past the end shows the last one.
        let address = browser.address();
        browser.navigate(&format!("{}?part=1", address.split_once('?').unwrap().0));
        wait_for_locks(&browser, &["a", "bare", "cache"]);

        let fix = "//div[small='Add to the spec of WriteBoundary db']//button[text()='Copy']";
        browser.click(fix);
        assert_fits_a_phone_with_large_text(&browser, "dashboard-phone");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn unclassified_locks_are_counted_listed_and_filtered_until_they_get_a_class() {
        let lab = Lab::new().await;
        let _operator = discovery::start(&lab, Discovery::All, &[&lab.namespace]).await;
        lab.lease("deploy")
            .put(Some("web-0"), Some(0), acquired_at(0))
            .await;
        discovery::until_rows(&lab, ["Lease/deploy"]).await;

        // The audit finds the Lease too. Only the operator may list the CronJob, which appears later.
        let (_ui, browser) = open(&lab, &viewer(&lab));
        wait_for_locks(&browser, &["deploy"]);
        kubectl(
            &lab,
            &[
                "create",
                "cronjob",
                "report",
                "--image=example.test/job",
                "--schedule=0 3 * * *",
            ],
        );
        kubectl(
            &lab,
            &[
                "patch",
                "cronjob",
                "report",
                "-p",
                r#"{"spec": {"concurrencyPolicy": "Forbid"}}"#,
            ],
        );
        let entries = discovery::until_rows(&lab, ["Lease/deploy", "CronJob/report"]).await;
        lab.declare("cache", "EfficiencyOnly").await;

        wait_for_locks(&browser, &["cache", "deploy", "report"]);
        browser.wait_for_all(&[
            "2 locks are unclassified, and may need protection",
            "3 locks (2 undeclared)",
            "Unclassified locks 2",
            "Give each a class",
            "CronJob/report has a lock",
            &format!(" --context envtest patch fencedlock {}", entries[1]),
        ]);
        browser.screenshot("unclassified");

        browser.click("//a[@id='count:unclassified' and b='2']");
        wait_for_locks(&browser, &["deploy", "report"]);
        search(&browser, "cronjob");
        wait_for_locks(&browser, &["report"]);
        browser.click("//a[text()='Show all']");
        wait_for_locks(&browser, &["cache", "deploy", "report"]);

        let class = r#"{"spec": {"class": "EfficiencyOnly", "purpose": "the work is done twice"}}"#;
        for entry in &entries {
            kubectl(
                &lab,
                &["patch", "fencedlock", entry, "--type=merge", "-p", class],
            );
        }
        wait_for_locks(&browser, &["cache", &entries[0], &entries[1]]);
        browser.wait_for_text("No critical lock is declared");
    }

    #[tokio::test]
    async fn the_list_of_namespaces_follows_the_cluster() {
        let lab = Lab::new().await;
        let (_ui, browser) = open(&lab, &auditor(&lab, false));
        let namespaces =
            "[...document.forms.filter.elements.namespace.options].map((option) => option.value)";
        browser.wait_for_value(namespaces, json!([""]));

        lab.declare("cache", "EfficiencyOnly").await;
        browser.wait_for_value(namespaces, json!(["", lab.namespace]));
    }
}
