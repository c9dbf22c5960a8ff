//! The hidden paths that were released under `fencedlock::ledger`.

pub mod condition {
    pub use fencedlock_rules::ledger::{
        LedgerFacts as Facts, LedgerFacts, LedgerState, LedgerState as Seen, UNKNOWN_AFTER,
        is_fenced, reconciled, unknown_after as patience, unknown_after,
    };
}

pub mod read {
    pub use fencedlock_postgres::ledger::read::{
        Operation, OperationFilter, OperationFilter as Which,
    };
    pub use fencedlock_rules::ledger::Counts;

    pub use crate::released::postgres::Reader;
}
