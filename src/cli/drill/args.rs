//! The options of `fencedlock drill`.

use std::{ffi::OsString, num::NonZeroUsize, str::FromStr};

use fencedlock_core::api::ShortDuration;
use fencedlock_drill::{Expiry, Reset};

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
#[expect(clippy::struct_excessive_bools, reason = "command-line flags")]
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
    /// After the test of the lock's boundaries, drill a command against them. The lock must have no owner. Needs --via
    #[arg(long, requires_all = ["command", "lock"])]
    pub(super) real: bool,
    /// A variable with the address of a store that the command writes to. The first copy is stalled at each
    /// message that it sends there. NAME=HOST:PORT replaces that address in any kind of connection string, and
    /// KUBECONFIG relays the API server. Can be repeated
    #[arg(long, value_name = "VARIABLE", requires = "command")]
    pub(super) via: Vec<String>,
    /// Shell text that restores the data and the work before each stall, or @snapshot for the PostgreSQL and Redis
    /// databases of --via. Under a FencedLock's Lease, it runs as the owner: do not take the Lease in it. Can be repeated
    #[arg(long, value_name = "SHELL", requires = "command")]
    pub(super) reset: Vec<Reset>,
    /// Shell text that frees the lock, instead of waiting for --lease-duration, or one of @redis, @sessions, @etcd and
    /// @lease:NAMESPACE/NAME. @redis:VARIABLE chooses among several stores. It also runs after --reset. Can be repeated
    #[arg(long, value_name = "SHELL", requires = "command")]
    pub(super) expire: Vec<Expiry>,
    /// Shell text that changes the command's input while the first copy is suspended. A pass needs this or --fixed-input
    #[arg(long, value_name = "SHELL", requires = "command")]
    pub(super) change: Option<String>,
    /// State that the input of a job cannot change once the job has begun
    #[arg(long, requires = "command", conflicts_with = "change")]
    pub(super) fixed_input: bool,
    /// Shell text that fails until the work is done, and exits with 0 if the data is right
    #[arg(long, value_name = "SHELL", requires = "command")]
    pub(super) check: Option<String>,
    /// Shell text that exits with 0 whenever the data is right, also before the work
    #[arg(long, value_name = "SHELL", requires = "command")]
    pub(super) invariant: Option<String>,
    /// Instead of --check: shell text that prints the data, which the resumed copy must not change
    #[arg(
        long,
        value_name = "SHELL",
        requires = "command",
        conflicts_with = "check"
    )]
    pub(super) state: Option<String>,
    /// Shell text of another job that takes the same lock. It runs through the relay instead of the second copy
    #[arg(long, value_name = "SHELL", requires = "command")]
    pub(super) successor: Option<String>,
    /// How long to watch the first run of a command that does not exit by itself (default: --timeout). Later copies end once
    /// their work is done
    #[arg(long, value_name = "DURATION")]
    pub(super) work: Option<ShortDuration>,
    /// The time after which the command's lock has expired, unless --expire frees it
    #[arg(long, value_name = "DURATION", default_value = "15s")]
    pub(super) lease_duration: ShortDuration,
    /// How long the second copy may wait for the first copy's row locks, or a daemon for its work, before the first is
    /// resumed. Set it above the time after which your store ends a stalled session, as our guards do after 10s
    #[arg(long, value_name = "DURATION", default_value = "12s")]
    pub(super) patience: ShortDuration,
    /// Stall only at this message
    #[arg(long, value_name = "N", requires = "via", conflicts_with_all = ["sample", "seed"])]
    pub(super) point: Option<NonZeroUsize>,
    /// Finds the message of --point again if its number has shifted. A failure's report gives the value
    #[arg(long, value_name = "N", requires = "point")]
    pub(super) fingerprint: Option<u16>,
    /// Accept a sample: stall at this many messages, writes first, and at more if those do not show a takeover (default: all)
    #[arg(long, value_name = "N", requires = "via")]
    pub(super) sample: Option<NonZeroUsize>,
    /// The seed for the order of the stalls
    #[arg(long, value_name = "N", requires = "via", default_value = "0")]
    pub(super) seed: u64,
    /// The time after which no further stall begins. The drill is inconclusive if a distinct message is left
    #[arg(long, value_name = "DURATION", default_value = "10m")]
    pub(super) time_limit: ShortDuration,
    /// Show the first bytes of the messages in a failure's timeline. They can contain passwords
    #[arg(long, requires = "via")]
    pub(super) show_messages: bool,
    /// Do not ask before relaying to a host that is not a loopback address, or before a built-in form deletes what the
    /// command may not have created
    #[arg(long, short, requires = "via")]
    pub(super) yes: bool,
    /// The worker's command and its arguments, after --
    #[arg(last = true, value_name = "COMMAND")]
    pub(super) command: Vec<OsString>,
}

const LONG_HELP: &str = "\
With --via and a command, the drill needs no cluster. For each message that the command sends, it
holds that message back, suspends the command (SIGSTOP), lets its lock expire, changes its input,
runs a second copy, resumes the first, and checks the data. It then repeats that with the second copy
suspended before its own write. This damages the data of a defective worker, so use a test database.
The shell commands get the unchanged variables.

With a lock's name, the operator immediately tests each write boundary of the lock. It writes to a
canary (its own test object behind the same kind of guard) as a former owner and as the current owner.
The lock, its owner and your data are unaffected, so you can do this at any time.

With --real, two copies of a command then write to your real data. The drill holds the lock's Lease
for them; if the coordinator is external, the command must acquire the lock itself.

Exit codes:
  0  the data held in a drill that could have failed, and every enforcing boundary refused stale writes
  1  the data was damaged, a stale write was accepted, or a boundary has a problem or was not tested
  2  usage or tool error
  3  the drill of the command was inconclusive";
