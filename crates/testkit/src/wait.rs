//! Polls for a condition, with one timeout for all tests.

use std::{
    fmt::Debug,
    panic::Location,
    time::{Duration, Instant},
};

/// The longest wait for an expected event. Only a failing test reaches it.
pub const TIMEOUT: Duration = Duration::from_mins(3);

/// The result of one poll: `bool`, `Option`, or a `Result` whose last error is printed on a timeout.
pub trait PollResult {
    type Value;

    fn into_result(self) -> Result<Self::Value, String>;
}

impl PollResult for bool {
    type Value = ();

    fn into_result(self) -> Result<(), String> {
        self.then_some(()).into_result()
    }
}

impl<T> PollResult for Option<T> {
    type Value = T;

    fn into_result(self) -> Result<T, String> {
        self.ok_or_else(String::new)
    }
}

impl<T, E: Debug> PollResult for Result<T, E> {
    type Value = T;

    fn into_result(self) -> Result<T, String> {
        self.map_err(|state| format!("; last state: {state:#?}"))
    }
}

/// Polls until `check` succeeds, and returns its value. Panics after [`TIMEOUT`].
#[track_caller]
pub fn eventually<R: PollResult>(
    description: &str,
    mut check: impl AsyncFnMut() -> R,
) -> impl Future<Output = R::Value> {
    let wait = Wait::start(description);
    async move {
        loop {
            let state = match check().await.into_result() {
                Ok(value) => return value,
                Err(state) => state,
            };
            tokio::time::sleep(wait.next_delay(&state)).await;
        }
    }
}

/// [`eventually`] for synchronous code.
#[track_caller]
pub fn eventually_blocking<R: PollResult>(
    description: &str,
    mut check: impl FnMut() -> R,
) -> R::Value {
    let wait = Wait::start(description);
    loop {
        match check().into_result() {
            Ok(value) => return value,
            Err(state) => std::thread::sleep(wait.next_delay(&state)),
        }
    }
}

struct Wait<'a> {
    description: &'a str,
    caller: &'static Location<'static>,
    started: Instant,
}

impl<'a> Wait<'a> {
    #[track_caller]
    fn start(description: &'a str) -> Self {
        Self {
            description,
            caller: Location::caller(),
            started: Instant::now(),
        }
    }

    /// The delay grows with the elapsed time, so short waits end promptly and long ones use little CPU.
    fn next_delay(&self, state: &str) -> Duration {
        let elapsed = self.started.elapsed();
        assert!(
            elapsed < TIMEOUT,
            "{}: timed out waiting for {}{state}",
            self.caller,
            self.description
        );
        (elapsed / 10).clamp(Duration::from_millis(10), Duration::from_millis(250))
    }
}
