//! Takes of different keys that share one commit of the counter. `tests/model/spare_epochs.rs` has the model.

use std::{cell::RefCell, collections::BTreeSet};

use fencedlock_mysql::MySql;
use fencedlock_store::{Backend, ExamineRequest, MovedBy, Recovery};
use fencedlock_test_servers::{BackendExt, mysql::*};
use fencedlock_testkit::eventually;
use futures::future::join_all;

const FLOOR: u64 = 2_000_000;
const COUNTER: &str = "fencedlock.fences f join fencedlock.guards g on g.id = f.guard";
const OF_LOCK: &str = "g.key_lock = 'team/a'";

/// Lets a test stop a take between its comparison of the ticket and its commit.
const PAUSE: (&str, &str) = (
    "set its_epoch = coalesce",
    "do get_lock('pause', 170), release_lock('pause'); set its_epoch = coalesce",
);

fn epoch(claim: &str) -> u64 {
    claim.split(['=', '@']).nth(1).unwrap().parse().unwrap()
}

async fn installed(server: &Server, defects: &[(&str, &str)]) -> MySql {
    let backend = defects
        .iter()
        .fold(server.checking("Enforce"), |backend, (original, defect)| {
            backend.with_defect(original, defect)
        });
    prove(&backend).await;
    backend
}

/// Tests the guard until it is closed, repaired and proven.
async fn restore(backend: &MySql) {
    let moved_by = MovedBy::Owners {
        floor: 0,
        newest: None,
    };
    let request = ExamineRequest {
        repair: true,
        moved_by,
        ..known()
    };
    eventually("the repair", async || {
        is_proven(&backend.report(&request).await.unwrap())
    })
    .await;
}

/// Waits until a statement has run for a second, and so is blocked.
async fn until_running(server: &Server, statement: &str) {
    let running = format!(
        "select count(*) from information_schema.processlist where id <> connection_id() and time > 0 and info like '%{statement}%'"
    );
    eventually(statement, async || server.sql(&running) == "1").await;
}

/// Takes a key while another take, for which an administrator stands in, draws that many spare epochs. Returns the
/// counter from before.
async fn take_behind_another(
    server: &Server,
    key: &str,
    spares: u64,
) -> (u64, Result<String, u16>) {
    let (mut other, mut worker) = (
        server.session("admin").await,
        server.session("worker").await,
    );
    let guard = other
        .text(&format!(
            "select g.id from fencedlock.guards g where {OF_LOCK}"
        ))
        .await;
    let lock = format!(
        "start transaction; select epoch from fencedlock.fences where guard = '{guard}' for update"
    );
    let before: u64 = other.text(&lock).await.parse().unwrap();

    let commit = async {
        until_running(server, "lock in share mode").await;
        let last = before + 1 + spares;
        for spare in before + 2..=last {
            let insert = format!(
                "replace into fencedlock.spare_epochs select g.nonce, {spare} % 64, {spare} from fencedlock.guards g where {OF_LOCK}"
            );
            other.text(&insert).await;
        }
        other
            .text(&format!(
                "update fencedlock.fences set epoch = {last} where guard = '{guard}'; commit"
            ))
            .await;
    };
    (before, tokio::join!(worker.take_checked(key), commit).0)
}

#[tokio::test]
async fn a_take_uses_only_a_spare_epoch_that_was_drawn_while_it_waited() {
    let any_spare = ("and s.epoch > issued", "and s.epoch > 0");
    for (defects, is_sound) in [(&[][..], true), (&[any_spare], false)] {
        let server = Server::new();
        installed(&server, defects).await;
        let (before, claim) = take_behind_another(&server, "first", 2).await;
        let claim = claim.unwrap();
        assert!([before + 2, before + 3].contains(&epoch(&claim)), "{claim}");
        assert_eq!(
            server.session("worker").await.write_checked(&claim).await,
            OK
        );

        let (before, claim) = take_behind_another(&server, "second", 0).await;
        assert_eq!(epoch(&claim.unwrap()) > before, is_sound);
    }
}

#[tokio::test]
async fn a_take_uses_no_spare_epoch_above_the_counter() {
    for (defects, expected) in [(&[][..], 2), (&[("and s.epoch <= drawn", "")], 1_000)] {
        let server = Server::new();
        installed(&server, defects).await;
        server.sql(&format!("insert into fencedlock.spare_epochs select g.nonce, 1000 % 64, 1000 from fencedlock.guards g where {OF_LOCK}"));
        let (before, claim) = take_behind_another(&server, "k", 0).await;
        assert_eq!((before, epoch(&claim.unwrap())), (0, expected));
    }
}

/// Whether a former owner could enter again while a take that has waited for its key waits for the counter.
async fn is_key_released(defects: &[(&str, &str)]) -> bool {
    let server = Server::new();
    installed(&server, defects).await;
    let (mut owner, mut successor) = (
        server.session("worker").await,
        server.session("worker").await,
    );
    let claim = owner.take_checked("k").await.unwrap();
    assert_eq!(owner.begin_checked(&claim).await, OK);

    let mut other = server.session("admin").await;
    let guard = other
        .text(&format!(
            "select g.id from fencedlock.guards g where {OF_LOCK}"
        ))
        .await;
    other.text(&format!("start transaction; select epoch from fencedlock.fences where guard = '{guard}' for update")).await;
    let observe = async {
        until_running(
            &server,
            "from fencedlock.key_fences k where k.id%for update",
        )
        .await;
        owner.text("commit").await;
        until_running(&server, "from fencedlock.fences f where f.guard").await;
        let free = format!(
            "select count(*) from fencedlock.key_fences where claim = '{claim}' for update skip locked"
        );
        let is_free = other.text(&free).await == "1";
        other.text("rollback").await;
        is_free
    };
    let (taken, is_free) = tokio::join!(successor.take_checked("k"), observe);
    taken.unwrap();
    is_free
}

#[tokio::test]
async fn a_take_keeps_a_key_that_it_has_waited_for() {
    assert!(!is_key_released(&[]).await);
    assert!(is_key_released(&[("slot for update skip locked", "slot for update")]).await);
}

/// The result of a write under the claim of a take with a spare epoch, which commits after a whole recovery.
async fn write_after_recovery(defects: &[(&str, &str)]) -> u16 {
    let server = Server::new();
    let backend = installed(&server, defects).await;
    let mut pause = server.session("admin").await;
    pause.text("do get_lock('pause', 0)").await;

    let recover = async {
        until_running(&server, "get_lock").await;
        assert_eq!(backend.recover(FLOOR).await, Ok(Recovery::Done));
        pause.text("do release_lock('pause')").await;
    };
    let ((_, claim), ()) = tokio::join!(take_behind_another(&server, "k", 1), recover);

    let mut worker = server.session("worker").await;
    let result = match claim {
        Ok(claim) => worker.write_checked(&claim).await,
        Err(number) => number,
    };
    assert!(epoch(&worker.take_checked("k").await.unwrap()) > FLOOR);
    result
}

#[tokio::test]
async fn a_take_that_a_recovery_has_overtaken_gets_no_claim() {
    let floor_is_read_once = ("if (ticket >= lowest) is not true", "if false");
    assert_eq!(write_after_recovery(&[PAUSE]).await, STALE_TICKET);
    assert_eq!(write_after_recovery(&[PAUSE, floor_is_read_once]).await, OK);
}

/// A take that wrote spare epochs meanwhile could deadlock with the removal.
#[tokio::test]
async fn a_removal_locks_the_counter_while_it_deletes_the_spare_epochs() {
    let server = Server::new();
    installed(&server, &[]).await;
    let guard = server.sql(&format!(
        "select g.id from fencedlock.guards g where {OF_LOCK}"
    ));
    let nonce = server.sql(&format!(
        "select g.nonce from fencedlock.guards g where {OF_LOCK}"
    ));
    server.sql(&format!(
        "insert into fencedlock.spare_epochs values ('{nonce}', 0, 0), ('{nonce}', 63, 0)"
    ));

    // This stops the deletion after the first seat. The command gives up after a second, so it is repeated.
    let seat =
        |number| format!("fencedlock.spare_epochs where nonce = '{nonce}' and seat = {number}");
    let mut blocker = server.session("admin").await;
    blocker
        .text(&format!(
            "start transaction; select epoch from {} for update",
            seat(63)
        ))
        .await;
    let url = server.url("admin");
    let remove = move || Server::guard_command(&url, &["remove", "db", "-n", "team"]);
    let removal = tokio::task::spawn_blocking(move || (0..100).any(|_| remove().is_ok()));

    let counter = format!("fencedlock.fences where guard = '{guard}'");
    let free_rows = format!(
        "start transaction; select count(*) into @counters from {counter} for update skip locked; select count(*) into \
         @seats from {} for update skip locked; commit; select concat('seats: ', @seats, ', counters: ', @counters)",
        seat(0)
    );
    let observed = eventually("the deletion of the first seat", async || {
        Some(server.sql(&free_rows)).filter(|free| free.starts_with("seats: 0"))
    })
    .await;
    blocker.text("rollback").await;

    assert!(removal.await.unwrap());
    assert_eq!(observed, "seats: 0, counters: 0");
    assert_eq!(
        server.sql(&format!(
            "select count(*) from fencedlock.spare_epochs where nonce = '{nonce}'"
        )),
        "0"
    );
}

#[tokio::test]
async fn a_removal_does_not_wait_for_the_spare_epochs_of_another_guard() {
    let server = Server::new();
    installed(&server, &[]).await;
    let other = "z".repeat(36);
    server.sql(&format!(
        "insert into fencedlock.spare_epochs select g.nonce, 1, 1 from fencedlock.guards g where {OF_LOCK}; insert into \
         fencedlock.spare_epochs values ('{other}', 0, 0), ('{other}', 5, 0)"
    ));

    let mut take = server.session("admin").await;
    take.text(&format!(
        "start transaction; update fencedlock.spare_epochs set epoch = 5 where nonce = '{other}' and seat = 5"
    ))
    .await;
    Server::guard_command(&server.url("admin"), &["remove", "db", "-n", "team"]).unwrap();

    assert_eq!(
        server.sql("select count(*) from fencedlock.spare_epochs"),
        "2"
    );
}

/// Eight workers with a key each take and write, while commits are slow.
struct Traffic<'a> {
    server: &'a Server,
    claims: RefCell<Vec<String>>,
}

impl<'a> Traffic<'a> {
    fn new(server: &'a Server) -> Self {
        server.sql(&slow_commits(5_000));
        Self {
            server,
            claims: RefCell::default(),
        }
    }

    /// Runs during `event`, and for some takes before and after it. Returns the errors of takes and writes.
    async fn during(&self, event: impl Future<Output = ()>) -> BTreeSet<u16> {
        let more_takes = async || {
            let enough = self.claims.borrow().len() + 50;
            eventually("more takes", async || self.claims.borrow().len() >= enough).await;
        };
        let (is_done, errors) = (RefCell::new(false), RefCell::new(BTreeSet::new()));
        let events = async {
            more_takes().await;
            event.await;
            more_takes().await;
            is_done.replace(true);
        };
        let work = async |key: usize| {
            let mut worker = self.server.session("worker").await;
            while !*is_done.borrow() {
                let result = self.take_and_write(&mut worker, key).await;
                errors
                    .borrow_mut()
                    .extend(Some(result).filter(|result| *result != OK));
            }
        };
        tokio::join!(events, join_all((0..8).map(work)));
        errors.into_inner()
    }

    async fn take_and_write(&self, worker: &mut Session, key: usize) -> u16 {
        match worker.take_checked(&key.to_string()).await {
            Ok(claim) => {
                self.claims.borrow_mut().push(claim.clone());
                worker.write_checked(&claim).await
            }
            Err(number) => number,
        }
    }

    /// A removed guard issues the epoch 0.
    fn repeated_epochs(&self) -> usize {
        let claims = self.claims.borrow();
        let epochs: Vec<_> = claims
            .iter()
            .map(|claim| epoch(claim))
            .filter(|epoch| *epoch > 0)
            .collect();
        epochs.len() - BTreeSet::from_iter(&epochs).len()
    }
}

#[tokio::test]
async fn concurrent_takes_get_distinct_epochs_through_recovery_opening_and_removal() {
    let server = Server::new();
    let backend = installed(&server, &[]).await;
    let traffic = Traffic::new(&server);

    assert_eq!(traffic.during(async {}).await, BTreeSet::new());
    assert_ne!(
        server.sql("select count(*) from fencedlock.spare_epochs where epoch = 0"),
        "0",
        "a spare epoch was used"
    );
    assert_eq!(
        traffic
            .during(async { backend.open().await.unwrap() })
            .await,
        BTreeSet::new()
    );
    restore(&backend).await;

    let refusals = BTreeSet::from([STALE_TICKET, NOT_OWNER]);
    let recover = async { assert_eq!(backend.recover(FLOOR).await, Ok(Recovery::Done)) };
    let errors = traffic.during(recover).await;
    assert!(errors.is_subset(&refusals), "{errors:?}");

    // A take that has found its key before the removal is refused, and its library begins again.
    let url = server.url("admin");
    let remove = move || Server::guard_command(&url, &["remove", "db", "-n", "team"]).unwrap();
    let removal = async { drop(tokio::task::spawn_blocking(remove).await.unwrap()) };
    let errors = traffic.during(removal).await;
    assert!(
        errors.is_subset(&BTreeSet::from([STALE_TICKET])),
        "{errors:?}"
    );

    prove(&backend).await;
    assert_eq!(traffic.during(async {}).await, BTreeSet::new());
    assert_eq!(traffic.repeated_epochs(), 0);
    let counter: u64 = server
        .sql(&format!("select f.epoch from {COUNTER} where {OF_LOCK}"))
        .parse()
        .unwrap();
    assert!(
        traffic
            .claims
            .borrow()
            .iter()
            .all(|claim| epoch(claim) <= counter)
    );
}

#[tokio::test]
async fn epochs_repeat_if_the_counter_omits_the_spare_ones() {
    let server = Server::new();
    installed(
        &server,
        &[("set f.epoch = issued", "set f.epoch = its_epoch")],
    )
    .await;
    let traffic = Traffic::new(&server);
    eventually("a repeated epoch", async || {
        traffic.during(async {}).await;
        traffic.repeated_epochs() > 0
    })
    .await;
}

#[tokio::test]
async fn a_missing_table_of_spare_epochs_voids_the_proof_until_it_is_repaired() {
    let server = Server::new();
    let backend = installed(&server, &[]).await;

    server.sql("drop table fencedlock.spare_epochs");
    assert!(examine(&backend).await.voids_proof);
    restore(&backend).await;
}
