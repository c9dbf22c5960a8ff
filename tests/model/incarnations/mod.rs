//! Models of a SQL guard whose server is restarted, promoted or restored (docs/development/design.md, Incarnations).
//!
//! There is one model for each kind of lock. Writes do not change the state; the properties check, in every state, whose
//! writes the guard would admit.

mod keys;
mod lease;
mod server;
mod tokens;
