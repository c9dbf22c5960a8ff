//! The paths that were released under `fencedlock::page`.

pub use fencedlock_audit::page::{
    Filter, PageMode, PageMode as Shape, SCRIPT, STYLE, content_security_policy,
    content_security_policy as policy,
};

pub use super::{audit_input::write, drill::write_drill};
