//! The inputs of a drill that stalls a worker at its messages.

use std::{env, time::Duration};

use crate::{data::DataTest, passwords::Passwords, relay::Route, setup::Setup};

/// What to run, and where to stall it. It can contain passwords, so it has no `Debug`.
#[derive(Clone)]
pub struct Plan {
    pub setup: Setup,
    pub routes: Vec<Route>,
    pub data_test: DataTest,
    /// A further condition that must hold after each trial.
    pub invariant: Option<DataTest>,
    /// For how long the first run is watched, instead of the timeout, before the worker counts as a daemon.
    pub work: Option<Duration>,
    /// How long the second copy may wait for the first. A store may end a stalled session after a while, and some
    /// defects show only then.
    pub patience: Duration,
    pub selection: Selection,
    /// No further point is begun after this time.
    pub time_limit: Duration,
    /// Whether a failure shows the first bytes of the messages.
    pub shows_messages: bool,
}

/// The points to try. The seed orders those that are equally urgent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Selection {
    /// The message with this number, or the nearest one with the fingerprint.
    One {
        point: usize,
        fingerprint: Option<u16>,
    },
    Sample {
        seed: u64,
        count: usize,
    },
    /// Every distinct message, and then their repetitions until the time limit.
    All {
        seed: u64,
    },
}

impl Plan {
    /// The passwords in the commands, and in the variables that they get.
    pub(super) fn passwords(&self) -> Passwords {
        let setup = &self.setup;
        let tests = [&self.data_test]
            .into_iter()
            .chain(&self.invariant)
            .map(DataTest::text);
        let commands = tests
            .chain(setup.reset_commands())
            .chain(setup.expire_commands())
            .chain(setup.change_command())
            .chain(setup.successor.as_deref());

        let mut passwords = Passwords::default();
        commands.for_each(|text| passwords.add_text(text));
        passwords.add_arguments(&Vec::from_iter(
            setup
                .command
                .iter()
                .map(|argument| argument.display().to_string()),
        ));
        for (name, value) in env::vars_os() {
            passwords.add_value(&name.to_string_lossy(), &value.to_string_lossy());
        }
        passwords
    }
}
