//! Keeps passwords out of the output that a report quotes. Pure.
//!
//! A report never repeats an address or a command. But a program may print its own, for example when it cannot connect.

use std::{cmp::Reverse, ops::Range, sync::LazyLock};

use percent_encoding::percent_decode_str;
use regex::Regex;

const MASK: &str = "…";
/// A shorter password is masked only in its place, because it would match much other text.
const MIN_LENGTH: usize = 4;

/// The places of a password in addresses and commands. The one group that matches is the password.
static PLACES: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let value = r#"(?:'([^']+)'|"([^"$]+)"|([^\s'";&$]+))"#;
    let patterns = [
        r"(?:://|^)[^\s:/@]*:([^\s/]+)@".to_owned(),
        format!(r"(?i:password|passwd|pwd|secret|token|_auth)\w*\s?=\s?{value}"),
        format!(r"(?:\s-a|\s--pass|\s--password|\s--token)\s+{value}"),
        format!(r"\b(?:mysql|mariadb)\S*(?:\s+[^\s;|&]+)*?\s+-p{value}"),
        r#"\s(?:-u|--user)[\s=]['"]?[^\s:/]+:([^\s'"/][^\s'"]*)"#.to_owned(),
    ];
    Regex::new(&patterns.join("|")).ok()
});

/// The passwords in the user's addresses, commands and variables.
#[derive(Clone, Default)]
pub(crate) struct Passwords(Vec<String>);

impl Passwords {
    /// Finds them in addresses, in commands, and in variables that are written as `NAME=VALUE`.
    pub(crate) fn find(texts: impl IntoIterator<Item = String>) -> Self {
        let mut found = Vec::new();
        for text in texts {
            for password in places(&text)
                .map(|place| &text[place])
                .filter(|password| password.len() >= MIN_LENGTH)
            {
                found.push(
                    percent_decode_str(password)
                        .decode_utf8_lossy()
                        .into_owned(),
                );
                found.push(password.to_owned());
            }
        }

        // A password may be a part of another.
        found.sort_by_key(|password| Reverse(password.len()));
        Self(found)
    }

    /// Masks these passwords, and any other that the text shows in its place.
    pub(crate) fn mask(&self, text: &mut String) {
        for place in Vec::from_iter(places(text)).into_iter().rev() {
            text.replace_range(place, MASK);
        }
        for password in &self.0 {
            *text = text.replace(password, MASK);
        }
    }
}

fn places(text: &str) -> impl Iterator<Item = Range<usize>> {
    let matches = PLACES
        .iter()
        .flat_map(move |places| places.captures_iter(text));
    matches
        .filter_map(|groups| groups.iter().skip(1).flatten().next())
        // The variables PWD and OLDPWD hold folders.
        .filter(|password| !password.as_str().starts_with('/'))
        .map(|password| password.range())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_masked_wherever_it_is_printed() {
        for source in [
            "redis://:h%40rse@cache/3",
            "u:h@rse@tcp(db)/shop",
            "Server=db;Password=h@rse;User Id=u",
            "host=db password='h@rse'",
            "PGPASSWORD=h@rse psql -c 'select 1'",
            "redis-cli -a h@rse del lock",
            "mariadb -h db -ph@rse shop",
            "curl -u admin:h@rse localhost",
        ] {
            let mut output = "login with h@rse failed".to_owned();
            Passwords::find([source.to_owned()]).mask(&mut output);
            assert_eq!(output, "login with … failed", "{source}");
        }
    }

    #[test]
    fn other_words_stay() {
        let sources = [
            "redis-cli -u redis://cache:6379 -p 6379 get total",
            "PWD=/total",
            "psql -p5432 password=$SECRET",
        ];
        let mut output = "total 6379 5432 /total, at mysql://u:other@db".to_owned();
        Passwords::find(sources.map(str::to_owned)).mask(&mut output);

        assert_eq!(output, "total 6379 5432 /total, at mysql://u:…@db");
    }
}
