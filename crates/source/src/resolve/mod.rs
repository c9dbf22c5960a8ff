//! Turns the matches of all files into lock sites. A call inside a helper is replaced by the helper's callers,
//! which can be helpers again.
//!
//! Start with [`resolve()`] in `steps`. Each step works on the table of calls in `resolver`: `matches` fills it,
//! `follow` adds the callers of helpers, `unconfirmed` and `constructors` describe what may be a lock, and `select`
//! chooses the calls to report. `configuration` applies the project's `wrappers` and `notLocks`.

mod configuration;
mod constructors;
mod follow;
mod matches;
mod resolver;
mod select;
mod steps;
mod unconfirmed;

pub use steps::resolve;
