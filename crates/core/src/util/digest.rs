//! SHA-256 helpers. Backends use hashes to recognise installed or observed state, and baselines to identify
//! unreadable documents. Password hashes are shown in place of passwords.

use sha2::{Digest, Sha256};

/// The hex-encoded SHA-256 of a sequence of length-prefixed strings.
pub fn hash<'a>(texts: impl IntoIterator<Item = &'a str>) -> String {
    let mut digest = Sha256::new();
    for text in texts {
        digest.update(text.len().to_be_bytes());
        digest.update(text.as_bytes());
    }
    hex(&digest.finalize())
}

/// The hex-encoded SHA-256 of one string, without a length prefix.
pub fn sha256(text: &str) -> String {
    hex(&Sha256::digest(text))
}

/// Encodes bytes as lower-case hexadecimal.
pub fn hex(bytes: &[u8]) -> String {
    let digit = |nibble: u8| char::from_digit(u32::from(nibble), 16).unwrap_or_default();
    bytes
        .iter()
        .flat_map(|byte| [digit(byte >> 4), digit(byte & 15)])
        .collect()
}
