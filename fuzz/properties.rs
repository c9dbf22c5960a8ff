//! The properties that `make fuzz` checks of our own parsers. Each panics if an input violates it.
//!
//! This file is also a test of the root package. It runs them on the inputs in `fuzz/inputs`, which are the seeds and
//! every input that once failed.

use fencedlock_audit::{inventory::settings::parse_duration, manifests::fuzz::splitter};
use fencedlock_client::lease::redis::Password;
use fencedlock_core::{
    api::ShortDuration,
    epoch::{
        Epoch, Holder,
        claim::{claim, pgoptions},
    },
    util::text::without_password,
};
use fencedlock_postgres::connection::url;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

/// A property of a parser.
pub type Target = fn(&[u8]);

/// The targets, named like their directories in `fuzz/inputs`.
pub const TARGETS: [(&str, Target); 4] = [
    ("splitter", splitter),
    ("urls", urls),
    ("durations", durations),
    ("claims", claims),
];

/// An encoded password is read unchanged, and no password appears in an error or a report.
fn urls(input: &[u8]) {
    const SECRET: &str = "hunter2";
    let text = String::from_utf8_lossy(input);
    drop(url::parse(&text));
    drop(Password::new([0; 32]).url(&text, "team", "lock", Epoch::FIRST));

    let encoded = utf8_percent_encode(&text, NON_ALPHANUMERIC);
    let parsed = url::parse(&format!("postgresql://app:x{encoded}@db/shop"));
    let password = parsed.as_ref().map(|parsed| parsed.config.get_password());
    assert_eq!(password, Ok(Some(format!("x{text}").as_bytes())));

    let (before, after) = text.split_once('|').unwrap_or((&text, ""));
    let unencoded = format!("postgresql://app:{before}{SECRET}{after}@db/shop");
    let error = url::parse(&unencoded)
        .err()
        .map_or_default(|error| error.to_string());
    assert!(!error.contains(SECRET), "{unencoded:?}: {error}");
    assert!(
        !without_password(&unencoded).contains(SECRET),
        "{unencoded:?}"
    );
}

/// A duration is printed in a form that is read as the same value, and the audit's lenient parser agrees.
fn durations(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let lenient = parse_duration(&text);
    let Ok(duration) = text.parse::<ShortDuration>() else {
        return;
    };
    assert_eq!(duration.to_string().parse(), Ok(duration), "{text:?}");
    assert_eq!(
        lenient
            .unwrap_or_default()
            .abs_diff(duration.get())
            .as_micros(),
        0,
        "{text:?}"
    );
}

/// Any valid holder gives a claim of one line, which PostgreSQL reads from `PGOPTIONS` as one setting.
fn claims(input: &[u8]) {
    let Ok(holder) = Holder::new(String::from_utf8_lossy(input)) else {
        return;
    };
    assert!(
        holder
            .pod_name()
            .is_none_or(|pod| holder.as_str().starts_with(pod))
    );
    assert!(
        holder
            .process()
            .is_none_or(|process| holder.as_str().ends_with(process))
    );
    let claim = claim("team", "lock", Epoch::LAST, &holder);
    assert!(!claim.contains(['\n', '\r', '\0']), "{claim:?}");
    assert_eq!(
        split_options(&pgoptions("", &claim)),
        ["-c".to_owned(), format!("fencedlock.claim={claim}")]
    );
}

/// Splits at unescaped white space, as the server splits its `options` parameter.
fn split_options(options: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut characters = options.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => word.extend(characters.next()),
            ' ' | '\t'..='\r' => words.push(std::mem::take(&mut word)),
            other => word.push(other),
        }
    }
    words.push(word);
    words
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;

    #[test]
    fn kept_inputs_satisfy_the_properties() {
        for (name, target) in TARGETS {
            let directory = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join("fuzz/inputs")
                .join(name);
            let inputs: Vec<_> = fs::read_dir(directory)
                .unwrap()
                .map(|entry| entry.unwrap().path())
                .collect();
            assert!(!inputs.is_empty(), "{name}");
            for input in inputs {
                println!("{}", input.display());
                target(&fs::read(input).unwrap());
            }
        }
    }
}
