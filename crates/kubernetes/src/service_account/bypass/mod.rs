//! The bypass audit of a ServiceAccount boundary, and the limits that follow from the account's permissions.
//! `gather` reads the cluster's RBAC, and `evaluate` is pure.

mod evaluate;
mod gather;
#[cfg(test)]
mod platform_tests;
#[cfg(test)]
mod tests;

pub(super) use gather::audit;
