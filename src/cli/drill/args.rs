//! The options of `fencedlock drill`.

use std::{ffi::OsString, num::NonZeroUsize, str::FromStr};

use fencedlock_core::api::ShortDuration;

use crate::cli::{
    output::Output,
    support::{cluster, object_name::parse_lock},
};

/// An output format of the drill report.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Format {
    Text,
    Json,
    Html,
}

#[derive(Debug, thiserror::Error)]
#[error("{0:?} is not one of text, json, html")]
pub(crate) struct UnknownFormat(String);

impl FromStr for Format {
    type Err = UnknownFormat;

    fn from_str(text: &str) -> Result<Self, UnknownFormat> {
        match text {
            "text" => Ok(Self::Text),
            "json" => Ok(Self::Json),
            "html" => Ok(Self::Html),
            other => Err(UnknownFormat(other.to_owned())),
        }
    }
}

#[derive(Debug, clap::Args)]
#[command(after_long_help = LONG_HELP)]
pub(crate) struct Args {
    /// The name of the FencedLock. Omit it to drill a command without a cluster
    #[arg(value_parser = parse_lock, required_unless_present = "command")]
    pub(super) lock: Option<String>,
    #[command(flatten)]
    pub(super) cluster: cluster::ClusterArgs,
    /// Timeout for the operator's proof of each boundary, not counting a ServiceAccount boundary's
    /// drain. With a command, also for each run of it and of the shell commands
    #[arg(long, value_name = "DURATION", default_value = "1m")]
    pub(super) timeout: ShortDuration,
    /// Output format and optional file (default: standard output)
    ///
    /// [possible values: text, json, html]
    #[arg(long, short, value_name = "FORMAT[=FILE]", default_value = "text")]
    pub(super) output: Output<Format>,
    /// Also run two copies of a command that compete for the lock: the first is suspended, loses the lock to
    /// the second, and is resumed. The lock must have no owner
    #[arg(long, requires_all = ["command", "lock"])]
    pub(super) real: bool,
    /// A variable with the address of a store that the command writes to. The first copy is stalled at each
    /// message that it sends there. Can be repeated
    #[arg(long, value_name = "VARIABLE", requires = "command")]
    pub(super) via: Vec<String>,
    /// Shell text that restores the data and the work before each stall. Under a FencedLock's Lease, it runs as
    /// the owner, with the claim and the Redis login that the worker gets: do not take the Lease in it
    #[arg(long, value_name = "SHELL", requires = "command")]
    pub(super) reset: Option<String>,
    /// Shell text that frees the lock, instead of waiting for --lease-duration. With --via, it also runs after
    /// --reset
    #[arg(long, value_name = "SHELL", requires = "command")]
    pub(super) expire: Option<String>,
    /// Shell text that exits with 0 if the data is right. It should fail until the work is done
    #[arg(long, value_name = "SHELL", requires = "command")]
    pub(super) check: Option<String>,
    /// Instead of --check: shell text that prints the data, which the resumed copy must not change
    #[arg(
        long,
        value_name = "SHELL",
        requires = "command",
        conflicts_with = "check"
    )]
    pub(super) state: Option<String>,
    /// The time that the copies run at each step, for a command that does not exit by itself (default without
    /// --via: 5s)
    #[arg(long, value_name = "DURATION")]
    pub(super) work: Option<ShortDuration>,
    /// The time after which the command's lock has expired. For a lock with a Lease: the time that the second
    /// copy waits for a renewal
    #[arg(long, value_name = "DURATION", default_value = "15s")]
    pub(super) lease_duration: ShortDuration,
    /// With --via: how long the second copy may wait for the first copy's row locks, before the first is
    /// resumed. Set it above the time after which your store ends a stalled session, as our guards do after 10s
    #[arg(long, value_name = "DURATION", default_value = "12s")]
    pub(super) patience: ShortDuration,
    /// Stall only at this message
    #[arg(long, value_name = "N", requires = "via", conflicts_with_all = ["sample", "seed"])]
    pub(super) point: Option<NonZeroUsize>,
    /// Finds the message of --point again if its number has shifted. A failure's report gives the value
    #[arg(long, value_name = "N", requires = "point")]
    pub(super) fingerprint: Option<u16>,
    /// Stall at this many messages, which the seed chooses, and at more if those do not show a takeover (default: all)
    #[arg(long, value_name = "N", requires = "via")]
    pub(super) sample: Option<NonZeroUsize>,
    /// The seed for the order of the stalls (default: random)
    #[arg(long, value_name = "N", requires = "via")]
    pub(super) seed: Option<u64>,
    /// With --via: the time after which the sample ends
    #[arg(long, value_name = "DURATION", default_value = "10m")]
    pub(super) time_limit: ShortDuration,
    /// Show the first bytes of the messages in a failure's timeline. They can contain passwords
    #[arg(long, requires = "via")]
    pub(super) show_messages: bool,
    /// Do not ask before relaying to a host that is not a loopback address
    #[arg(long, short, requires = "via")]
    pub(super) yes: bool,
    /// The worker's command and its arguments, after --
    #[arg(last = true, value_name = "COMMAND")]
    pub(super) command: Vec<OsString>,
}

const LONG_HELP: &str = "\
With --via and a command, the drill needs no cluster. For each message that the command sends, it
holds that message back, suspends the command (SIGSTOP), lets its lock expire, runs a second copy,
resumes the first, and checks the data. This damages the data of a defective worker, so use a test
database. The shell commands get the unchanged variables.

With a lock's name, the operator immediately tests each write boundary of the lock. It writes to a
canary (its own test object behind the same kind of guard) as a former owner and as the current owner.
The lock, its owner and your data are unaffected, so you can do this at any time.

With --real, two copies of a command then write to your real data. The drill holds the lock's Lease
for them; if the coordinator is external, the command must acquire the lock itself. Without --via, the
first copy is stalled once, after --work, and the output of both goes to standard error.

Exit codes:
  0  the data held at every tried point, and every enforcing boundary refused stale writes
  1  the data was damaged, a stale write was accepted, a problem is unresolved, or a test was inconclusive
  2  usage or tool error";
