//! Helpers that truncate, escape and format text for display.

use k8s_openapi::jiff::Timestamp;

/// Truncates a time to whole seconds, the precision of `metav1.Time`.
pub fn truncate_to_seconds(time: Timestamp) -> Timestamp {
    Timestamp::from_second(time.as_second()).unwrap_or(time)
}

/// Truncates a string to at most `max` bytes at a character boundary, and marks the truncation with `…`.
pub fn shorten(text: &str, max: usize) -> String {
    if text.len() <= max {
        return text.to_owned();
    }
    let end = text.floor_char_boundary(max.saturating_sub('…'.len_utf8()));
    format!("{}…", &text[..end])
}

/// Escapes control characters, line separators and bidirectional marks, so that untrusted text from an object
/// stays on one line and cannot spoof other output.
pub fn printable(text: &str) -> String {
    let needs_escape = |c: char| {
        c.is_control()
            || matches!(c, '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}')
            || matches!(
                c,
                '\u{2066}'..='\u{2069}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}'
            )
    };

    // Most text needs no change, and its bytes show that sooner than its characters.
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return text.to_owned();
    }

    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if needs_escape(c) {
            escaped.extend(c.escape_unicode());
        } else {
            escaped.push(c);
        }
    }

    escaped
}

/// Quotes a value for YAML, and escapes the characters that YAML does not allow.
pub fn yaml_quoted(value: &str) -> String {
    let json = serde_json::Value::from(value).to_string();
    let escape = |c: char| match printable(c.encode_utf8(&mut [0; 4])) {
        text if text.chars().eq([c]) => text,
        _ => format!("\\u{:04x}", u32::from(c)),
    };
    json.chars().map(escape).collect()
}

/// Removes the credentials from a URL that appears in a report.
pub fn without_password(text: &str) -> String {
    let address = text
        .split_once("://")
        .and_then(|(scheme, rest)| Some((scheme, rest.rsplit_once('@')?.1)));
    address.map_or_else(
        || text.to_owned(),
        |(scheme, host)| format!("{scheme}://{host}"),
    )
}

/// Whether a text is a valid name for a namespace.
pub fn is_dns_label(text: &str) -> bool {
    text.len() <= 63 && is_dns_subdomain(text) && !text.contains('.')
}

/// Whether a text is a valid name for a custom resource.
pub fn is_dns_subdomain(text: &str) -> bool {
    let is_part = |part: &str| {
        !part.is_empty()
            && part.trim_matches('-') == part
            && part
                .bytes()
                .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-')
    };
    text.len() <= 253 && text.split('.').all(is_part)
}

/// A name without case and separators: `job-store-type`, `jobStoreType` and `JOB_STORE_TYPE` become equal.
pub fn normalized(name: &str) -> String {
    name.chars()
        .filter(char::is_ascii_alphanumeric)
        .map(|c| c.to_ascii_lowercase())
        .collect()
}

/// Truncates and quotes a holder identity for display.
pub fn quote_holder(holder: &str) -> String {
    format!("{:?}", shorten(holder, 80))
}

/// Appends a sentence to a message, which ends without a full stop or with a question mark.
pub fn with_sentence(message: &str, sentence: &str) -> String {
    format!(
        "{message}{} {sentence}",
        if message.ends_with('?') { "" } else { "." }
    )
}

/// Formats a suffix such as ` (and 2 more)`. Empty if `count` is 0.
pub fn and_more(count: usize) -> String {
    if count == 0 {
        String::new()
    } else {
        format!(" (and {count} more)")
    }
}

/// Formats a suffix such as ` (the first of 3)`, for things that all have the same remedy. Empty for a single one.
pub fn first_of(count: usize) -> String {
    if count > 1 {
        format!(" (the first of {count})")
    } else {
        String::new()
    }
}

/// Joins the first names of a list of `total`, as far as they fit into `max_bytes`. A list that is not complete
/// ends in `… (7 in total)`.
pub fn examples(names: &[impl AsRef<str>], total: usize, max_bytes: usize) -> String {
    let mut bytes = 0;
    let fits = |(index, name): &(usize, &str)| {
        bytes += name.len() + ", ".len();
        *index == 0 || bytes <= max_bytes
    };

    let listed: Vec<_> = names
        .iter()
        .map(AsRef::as_ref)
        .enumerate()
        .take_while(fits)
        .map(|(_, name)| name)
        .collect();

    let rest = if listed.len() < total {
        format!(", … ({total} in total)")
    } else {
        String::new()
    };
    listed.join(", ") + &rest
}

/// Quotes a string as a single shell word.
pub fn shell_quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:,".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// Formats a count with its noun: `1 lock`, `2 locks`.
pub fn plural(count: usize, noun: &str) -> String {
    if count == 1 {
        format!("1 {noun}")
    } else {
        format!("{count} {noun}s")
    }
}

/// An age as kubectl writes it: `42s`, `5m`, `3h`, `8d`. A time in the future is `0s`.
pub fn age(then: Timestamp, now: Timestamp) -> String {
    let seconds = now.duration_since(then).as_secs().max(0);
    match seconds {
        0..=119 => format!("{seconds}s"),
        120..=7_199 => format!("{}m", seconds / 60),
        7_200..=172_799 => format!("{}h", seconds / 3_600),
        _ => format!("{}d", seconds / 86_400),
    }
}

/// Formats a duration with its unit, to about three digits.
pub fn format_micros(microseconds: u64) -> String {
    match microseconds {
        0..1_000 => format!("{microseconds} µs"),
        1_000..1_000_000 => format!("{}.{} ms", microseconds / 1_000, microseconds % 1_000 / 100),
        _ => format!(
            "{}.{:02} s",
            microseconds / 1_000_000,
            microseconds % 1_000_000 / 10_000
        ),
    }
}

/// Splits a shell script into words and operators, so that `migrate; serve` has the word `migrate`. The value of
/// an option, such as a JDBC URL, may contain operators.
pub fn shell_words(script: &str) -> impl Iterator<Item = &str> {
    const OPERATORS: [char; 3] = [';', '&', '|'];
    script.split_whitespace().flat_map(|mut rest| {
        std::iter::from_fn(move || {
            let end = if rest.starts_with(OPERATORS) {
                rest.len() - rest.trim_start_matches(OPERATORS).len()
            } else if rest.contains('=') {
                rest.trim_end_matches(OPERATORS).len()
            } else {
                rest.find(OPERATORS).unwrap_or(rest.len())
            };

            let word;
            (word, rest) = rest.split_at(end);
            let word = word.trim_start_matches('(');
            (end > 0).then(|| {
                if word.contains('(') {
                    word
                } else {
                    word.trim_end_matches(')')
                }
            })
        })
    })
}

/// Formats an error with its sources.
pub fn error_chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(inner) = cause {
        let cause_text = inner.to_string();
        if !text.contains(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        cause = inner.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shell_operators_end_a_word() {
        let words: Vec<_> =
            shell_words("(cd a&&migrate);serve --url=a;b&c --id=$(POD); b|c").collect();
        assert_eq!(words[..4], ["cd", "a", "&&", "migrate"]);
        assert_eq!(
            words[4..],
            [
                ";",
                "serve",
                "--url=a;b&c",
                "--id=$(POD)",
                ";",
                "b",
                "|",
                "c"
            ]
        );
    }

    #[test]
    fn yaml_quoting_escapes_forbidden_characters() {
        assert_eq!(yaml_quoted("é\"\n\u{9b}\u{fffe}"), r#""é\"\n\u009b\ufffe""#);
    }

    #[test]
    fn durations_are_formatted_with_units() {
        let formatted = [0, 999, 1_000, 12_345, 999_999, 1_000_000, 61_234_567].map(format_micros);
        assert_eq!(
            formatted,
            [
                "0 µs", "999 µs", "1.0 ms", "12.3 ms", "999.9 ms", "1.00 s", "61.23 s"
            ]
        );
    }
}
