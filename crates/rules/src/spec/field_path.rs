//! The position of a value in a spec. It becomes text only for an error, because nearly all fields are valid.

use std::fmt;

use fencedlock_core::util::text::shorten;

/// The longest part of a user's field name that a message repeats.
const MAX_NAME: usize = 64;

/// A path such as `spec.postgres.tables[0].name`.
#[derive(Clone, Copy)]
pub(super) enum FieldPath<'a> {
    Spec,
    Field(&'a Self, &'a str),
    Item(&'a Self, usize),
}

impl fmt::Display for FieldPath<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Spec => f.write_str("spec"),
            Self::Field(parent, name) => write!(f, "{parent}.{}", shorten(name, MAX_NAME)),
            Self::Item(parent, index) => write!(f, "{parent}[{index}]"),
        }
    }
}
