//! The boundary for Redis and Valkey keys.
//!
//! The guard is one ACL user per grant. Only the worker that published the password hash can log in as that
//! user, and the server refuses the users of earlier grants. Start with [`Redis`].
//!
//! | modules | purpose |
//! |---|---|
//! | `backend`, `examine`, `poll` | the backend, its proof and its poller |
//! | `diagnosis` | the list of all that is wrong, which changes nothing |
//! | `template` | the definition of the guard |
//! | `shared_state` | the state that all boundaries share |
//! | `factory` | [`RedisStore`], which the registry lists |
//! | `connection` | connect to the primary |
//! | `guard` | install and read the guard, and move its fence |
//! | `audit` | audit privileges and durability |
//! | `proof` | probe the guard |
//! | `monitor` | detect changes between proofs |
//! | `manual_guard`, `worker` | serve `fencedlock guard` and `fencedlock run` |
//!
//! No other store and nothing of the operator may come in.

mod audit;
pub mod backend;
mod connection;
mod diagnosis;
mod examine;
mod factory;
mod guard;
pub mod manual_guard;
mod monitor;
mod poll;
mod proof;
mod shared_state;
mod template;
pub mod worker;

pub use backend::{Redis, RedisBoundaryRef};
pub use diagnosis::catalogue;
pub use factory::RedisStore;
pub use shared_state::SharedState;
pub use template::{OPERATOR, Template};
