//! Who may write, as far as specs and RBAC rules show it.

pub mod rbac;
pub mod service_account;
pub mod shared_writer;
