//! The words in what a worker sends. They show what kind of work it does, without a parser for any protocol. Pure.

use std::collections::HashSet;

use super::tls::{is_encrypted, record_lengths};

/// How much of each piece of data is searched for words, and how many are kept.
const SEARCHED_BYTES: usize = 4_096;
const MAX_WORDS: usize = 100_000;

/// Commands and methods that change data. They only decide which messages are tried first.
const WRITES: [&str; 30] = [
    "alter", "append", "begin", "call", "commit", "copy", "create", "del", "delete", "drop",
    "eval", "evalsha", "exec", "hset", "incr", "incrby", "insert", "lpush", "merge", "patch",
    "post", "publish", "put", "replace", "rpush", "sadd", "set", "update", "xadd", "zadd",
];

/// The words that a copy has sent. Under TLS, the lengths of the records stand in for them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Vocabulary(HashSet<u64>);

impl Vocabulary {
    pub(super) fn add(&mut self, route: usize, data: &[u8]) {
        if self.0.len() < MAX_WORDS {
            self.0
                .extend(hashes(route, &data[..data.len().min(SEARCHED_BYTES)]));
        }
    }

    /// What two runs have in common. That leaves out random words.
    pub(crate) fn shared_with(&self, other: &Self) -> Self {
        Self(&self.0 & &other.0)
    }

    pub(crate) fn without(&self, other: &Self) -> Self {
        Self(&self.0 - &other.0)
    }

    pub(crate) fn covers(&self, other: &Self) -> bool {
        self.0.is_superset(&other.0)
    }

    pub(crate) fn has_a_word_of(&self, route: usize, preview: &[u8]) -> bool {
        hashes(route, preview)
            .iter()
            .any(|word| self.0.contains(word))
    }

    /// Whether the beginning of a message has a word that this lacks. Its last word may be cut off.
    pub(crate) fn lacks_a_word_of(&self, route: usize, preview: &[u8]) -> bool {
        let end = preview
            .iter()
            .rposition(|byte| !byte.is_ascii_alphanumeric())
            .unwrap_or_default();
        hashes(route, &preview[..end])
            .iter()
            .any(|word| !self.0.contains(word))
    }
}

fn hashes(route: usize, data: &[u8]) -> Vec<u64> {
    if !is_encrypted(data) {
        return words(data).map(|word| hash(route, word)).collect();
    }

    record_lengths(data)
        .map(|length| hash(route, &length.to_le_bytes()))
        .collect()
}

/// The tokens that are likely to be the same in each run: at least three letters that are not a hexadecimal number.
pub(super) fn words(data: &[u8]) -> impl Iterator<Item = &[u8]> {
    let is_word = |token: &&[u8]| {
        token.len() >= 3
            && token.iter().all(u8::is_ascii_alphabetic)
            && !token.iter().all(u8::is_ascii_hexdigit)
    };
    let data = if is_encrypted(data) { &[] } else { data };
    data.split(|byte| !byte.is_ascii_alphanumeric())
        .filter(is_word)
}

pub(super) fn looks_like_a_write(data: &[u8]) -> bool {
    words(data).any(|word| {
        WRITES
            .iter()
            .any(|write| word.eq_ignore_ascii_case(write.as_bytes()))
    })
}

/// FNV-1a, which is the same in every build.
pub(super) fn hash(route: usize, bytes: &[u8]) -> u64 {
    route
        .to_le_bytes()
        .iter()
        .chain(bytes)
        .fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
            (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vocabulary(pieces: &[&[u8]]) -> Vocabulary {
        let mut vocabulary = Vocabulary::default();
        for piece in pieces {
            vocabulary.add(0, piece);
        }
        vocabulary
    }

    #[test]
    fn it_does_not_matter_whether_messages_arrive_together() {
        let (one, two) = (
            b"\x17\x03\x03\x00\x03abc".as_slice(),
            b"\x17\x03\x03\x00\x04wxyz".as_slice(),
        );

        for [one, two] in [[one, two], [b"get paid\n", b"incr total 7\n"]] {
            let apart = vocabulary(&[one, two]);
            assert!(vocabulary(&[&[one, two].concat()]).covers(&apart));
            assert!(!vocabulary(&[one]).covers(&apart));
        }
    }
}
