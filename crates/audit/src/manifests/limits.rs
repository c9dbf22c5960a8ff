//! The limits on input, which bound the audit's time and memory. `docs/audit.md` lists them.

use fencedlock_core::util::yaml::{ALIAS_NODES, DEPTH, NODES};

/// The maximum size of a manifest file. Standard input is streamed and has no such limit.
pub(super) const FILE_BYTES: u64 = 256 << 20;
/// The maximum size of a document. The items of a List count separately.
pub(crate) const DOCUMENT_BYTES: usize = 32 << 20;
/// Describes an exceeded size limit.
pub(crate) fn too_large(what: &str, bytes: u64) -> String {
    format!(
        "the {what} exceeds the limit of {} MiB: split it, or exclude it with --exclude",
        bytes >> 20
    )
}

pub(super) fn too_many_nodes() -> String {
    format!(
        "the document exceeds the limit of {NODES} keys and values: split it, or exclude it with --exclude"
    )
}

pub(super) fn too_deep() -> String {
    format!(
        "the document exceeds the limit of {DEPTH} levels of nesting: exclude it with --exclude"
    )
}

pub(super) fn too_many_aliases() -> String {
    format!(
        "the document's aliases exceed the limit of {ALIAS_NODES} copied values: use fewer, or exclude it \
         with --exclude"
    )
}
