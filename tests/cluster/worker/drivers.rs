//! Real PostgreSQL drivers under `fencedlock run`, against an enforcing guard.

use std::path::Path;

use fencedlock_lab::Lab;
use fencedlock_test_servers::postgres::Db;

use super::run_to_end;
use crate::postgres::guarded;

const JAVA: &str = "java -XX:TieredStopAtLevel=1 -cp \"$DRIVERS/classes:$DRIVERS/lib/*\" Write";
const NODE: &str = "node $DRIVERS/write.mjs";
const PYTHON: &str = "$DRIVERS/python/bin/python $DRIVERS/write.py";

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn each_driver_sends_the_claim_as_documented() {
        let drivers = concat!(env!("CARGO_MANIFEST_DIR"), "/.cache/clients/drivers");
        assert!(
            Path::new(drivers).exists(),
            "run hack/setup/build-clients.sh drivers"
        );
        let lab = Lab::new().await;
        let db = Db::new().await;
        let _operator = guarded(&lab, &db, "Enforce").await;
        lab.until("a", "the boundary to be enrolled", |status| {
            !status.boundaries.is_empty()
        })
        .await;
        let Db {
            port, name, writer, ..
        } = &db;
        let url = format!("postgresql://{writer}:{writer}@127.0.0.1:{port}/{name}");
        let jdbc =
            format!("jdbc:postgresql://127.0.0.1:{port}/{name}?user={writer}&password={writer}");
        let path = std::env::var("PATH").unwrap();
        let env = [
            ("DRIVERS", drivers),
            ("PATH", &path),
            ("DATABASE_URL", &url),
            ("JDBC_URL", &jdbc),
        ];
        let psql = "psql -Xq $DATABASE_URL -c 'update t set v = v' && echo psql ok";
        let in_transaction = "psql -Xq $DATABASE_URL -c \"set local fencedlock.claim = '$FENCEDLOCK_CLAIM'; \
                              update t set v = v\" && echo transaction ok";
        for (index, (flags, script, expected)) in [
            (
                &[][..],
                format!("{JAVA}; {NODE}; {PYTHON} asyncpg sqlalchemy-asyncpg pg8000 django"),
                "jdbc FL001,hikari FL001,postgres.js FL001,asyncpg FL001,sqlalchemy-asyncpg ok,pg8000 ok,django ok",
            ),
            (
                &["--claim-in-urls"],
                format!("{JAVA}; {NODE}; {PYTHON} asyncpg; {psql}"),
                "jdbc ok,hikari ok,postgres.js ok,asyncpg ok,psql ok",
            ),
            (
                &["--no-pgoptions"],
                format!("echo ${{PGOPTIONS-unset}}; {in_transaction}"),
                "unset,transaction ok",
            ),
        ]
        .into_iter()
        .enumerate()
        {
            // Each of these characters needs escaping on its way to the server.
            let identity = format!("w {index}+\\&%");
            let outcome = run_to_end(&lab, &[flags, &["--identity", &identity]].concat(), &script, &env);
            assert_eq!(outcome.stdout.lines().collect::<Vec<_>>().join(","), expected, "{outcome:?}");
            assert_eq!(outcome.stderr.contains("JDBC_URL is a JDBC URL"), flags.is_empty(), "{outcome:?}");
        }
    }
}
