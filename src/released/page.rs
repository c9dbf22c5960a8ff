//! The paths that were released under `fencedlock::page`.

pub use fencedlock_audit::page::{
    Filter, PageMode, PageMode as Shape, SCRIPT, STYLE, content_security_policy,
    content_security_policy as policy, write,
};

pub use super::drill::write_drill;
