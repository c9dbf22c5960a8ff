//! The workloads and the kinds of fence that the benchmarks of both SQL databases compare.

use super::{
    results::{Goal, Results},
    rounds::Side,
};

pub const CLIENTS: usize = 8;
pub const UPDATES: usize = 5;
pub const BULK_ROWS: usize = 1_000;

/// How a table is fenced.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Fence {
    Unguarded,
    /// The hand-written fence: each transaction reads a row with its key's epoch `FOR SHARE`.
    RowCheck,
    Checked,
    Triggers,
}

pub const FENCES: [Fence; 4] = [
    Fence::Unguarded,
    Fence::RowCheck,
    Fence::Checked,
    Fence::Triggers,
];

impl Fence {
    /// Also the name of its schema and its lock.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unguarded => "unguarded",
            Self::RowCheck => "row_check",
            Self::Checked => "checked",
            Self::Triggers => "triggers",
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Workload {
    /// A key's owner updates [`UPDATES`] rows in one transaction.
    FiveStatements,
    /// It inserts [`BULK_ROWS`] rows with one statement.
    BulkInsert,
    /// Single-row updates outside a hold.
    OtherWriter,
}

pub const WORKLOADS: [Workload; 3] = [
    Workload::FiveStatements,
    Workload::OtherWriter,
    Workload::BulkInsert,
];

impl Workload {
    const fn name(self) -> &'static str {
        match self {
            Self::FiveStatements => "five_statements",
            Self::BulkInsert => "bulk_insert",
            Self::OtherWriter => "other_writer",
        }
    }

    /// A multiple of four, so that each of the [`FENCES`] runs equally often in each position.
    pub const fn rounds(self) -> usize {
        match self {
            Self::FiveStatements => 40,
            Self::BulkInsert | Self::OtherWriter => 20,
        }
    }

    /// Records the sides of the [`FENCES`]. `goal` is that of our check relative to the hand-written one.
    pub fn record(self, server: &str, sides: &[Side; 4], goal: Goal, results: &mut Results) {
        let [unguarded, row_check, checked, _] = sides;
        for (fence, side) in FENCES.iter().zip(sides).skip(1) {
            let name = format!("{server}_{}_{}_over_unguarded", fence.name(), self.name());
            results.add_comparison(&name, side, unguarded, Goal::None);
        }
        if self == Self::FiveStatements {
            results.add_comparison(
                &format!("{server}_checked_over_row_check"),
                checked,
                row_check,
                goal,
            );
        }
    }
}
