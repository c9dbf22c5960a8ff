//! Lists everything that a database lacks for its guard. An examination stops at the first such error.

use fencedlock_core::api::{Problem, ProblemExt, conditions::reason};
use fencedlock_rules::finding::Findings;
use fencedlock_store::{MovedBy, StoreError, scheduler::Work};
use tokio::time::Instant;

use super::{audit::GuardAudit, backend::Postgres};
use crate::{audit::declared_roles, guard, guard::install};

impl Postgres {
    /// Reads the missing roles, tables and privileges, and the bypasses that the guard has or would have.
    pub(super) async fn run_diagnosis(&self) -> Result<Vec<Problem>, StoreError> {
        let since = Instant::now();
        let (session, _turn) = self.database.session(Work::Read, since).await?;
        let record = guard::read_record(session.reader(), &self.names).await?;
        let template = self.template(&session, self.epochs(MovedBy::Unknown, record.as_ref()));
        let installed = guard::read(session.reader(), &template).await?;

        let mut problems = declared_roles::problems(&session, &self.spec).await?;
        let missing = installed.missing.iter();
        problems
            .extend(missing.map(|missing| Problem::new(reason::TABLE_MISSING, missing.error.to_string())));
        if installed.differences(&template, &self.declaration).is_incomplete {
            problems.extend(install::privilege_problems(&session, &installed).await?);
        }
        let facts = self.database.facts(&session, since).await?;
        let declared = (&self.spec, self.additions.postgres.exempt_members_of.as_slice());
        let audit = GuardAudit::read_for_any_roles(&session, &facts, &template, declared, &installed).await?;
        problems.extend(audit.results(&self.spec).collect::<Findings>().problems());
        self.database.pool.release(session);
        Ok(problems)
    }
}
