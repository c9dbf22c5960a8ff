//! Whether two patterns of Redis' ACLs can match the same key.

/// One part of a pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PatternPart {
    /// Zero or more bytes.
    Any,
    /// One byte. A bracket class is treated as any byte, which errs toward reporting an overlap.
    One,
    Byte(u8),
}

fn parts(pattern: &str) -> Vec<PatternPart> {
    let mut parts = Vec::new();
    let mut bytes = pattern.bytes();
    while let Some(byte) = bytes.next() {
        parts.push(match byte {
            b'*' => PatternPart::Any,
            b'?' => PatternPart::One,
            b'[' => {
                // An escaped bracket does not end it.
                while let Some(inside) = bytes.next().filter(|byte| *byte != b']') {
                    if inside == b'\\' {
                        bytes.next();
                    }
                }
                PatternPart::One
            }
            b'\\' => PatternPart::Byte(bytes.next().unwrap_or(b'\\')),
            byte => PatternPart::Byte(byte),
        });
    }
    parts
}

/// Whether some key matches both.
pub(crate) fn overlap(left: &str, right: &str) -> bool {
    // Each poll compares the patterns of all locks, and most differ in their literal beginnings.
    let is_literal = |byte: &u8| !b"*?[\\".contains(byte);
    if left
        .bytes()
        .take_while(is_literal)
        .zip(right.bytes().take_while(is_literal))
        .any(|(a, b)| a != b)
    {
        return false;
    }

    let left = parts(left);
    let right = parts(right);

    // Work backwards, recording whether each pair of suffixes can match the same text.
    let mut after = vec![false; right.len() + 1];
    for i in (0..=left.len()).rev() {
        let mut current = vec![false; right.len() + 1];
        for j in (0..=right.len()).rev() {
            current[j] = match (left.get(i), right.get(j)) {
                (None, None) => true,
                (Some(PatternPart::Any), _) => after[j] || j < right.len() && current[j + 1],
                (_, Some(PatternPart::Any)) => current[j + 1] || i < left.len() && after[j],
                (None, _) | (_, None) => false,
                (Some(PatternPart::Byte(a)), Some(PatternPart::Byte(b))) => a == b && after[j + 1],
                _ => after[j + 1],
            };
        }
        after = current;
    }

    after[0]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_overlap_where_a_key_matches_both() {
        for (left, right, expected) in [
            ("ledger:*", "*", true),
            ("ledger:*", "ledger:2026:*", true),
            ("ledger:*", "queue:*", false),
            ("ledger:*", "led*", true),
            ("ledger:*", "*:x", true),
            ("a*b", "*c", false),
            ("a?", "a", false),
            ("a?", "ab", true),
            ("a[xy]c", "abc", true),
            (r"a\*", "ab", false),
            (r"a\*", "a*", true),
            ("", "*", true),
            ("a", "", false),
            ("ab*", "a*c*d", true),
        ] {
            assert_eq!(
                (overlap(left, right), overlap(right, left)),
                (expected, expected),
                "{left} {right}"
            );
        }
    }
}
