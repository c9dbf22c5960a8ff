//! Keeps passwords out of the output that a report quotes. Pure.
//!
//! A report never repeats an address or a command. But a program may print its own, for example when it cannot connect.

use std::{cmp::Reverse, ops::Range, sync::LazyLock};

use percent_encoding::percent_decode_str;
use regex::Regex;

const MASK: &str = "…";
/// A shorter password is masked only in its place, because it would match much other text.
const MIN_LENGTH: usize = 4;

/// The name of a variable, a flag or a parameter that holds a password. `PWD` and `OLDPWD` hold folders.
const NAME: &str = r"(?:(?i:pass(?:word|wd|phrase)?|secret|token|auth)(?:[_-]\w+)?|_PWD|[Pp]wd)";

/// The places of a password in addresses and shell text. The one group that matches is the password.
static PLACES: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let value = r#"(?:'([^']+)'|"([^"$][^"]*)"|([^\s'";$][^\s'";]*))"#;
    let patterns = [
        r"(?:://|^)[^\s:/@]*:([^\s/]\S*)@".to_owned(),
        r"://[^\s:/@]*:(/\S*)@".to_owned(),
        format!(r"{NAME}\s?=\s?{value}"),
        format!(r"\s(?:-a|--[\w-]*{NAME})\s+{value}"),
        format!(r"\b(?:mysql|mariadb)\S*(?:\s+[^\s;|&]+)*?\s+-p{value}"),
        r#"\s(?:-u|--user)[\s=]['"]?[^\s:/]+:([^\s'"/][^\s'"]*)"#.to_owned(),
    ];
    Regex::new(&patterns.join("|")).ok()
});

static HOLDS_A_PASSWORD: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(&format!("^-a$|{NAME}$")).ok());

/// The passwords in the user's addresses, commands and variables.
#[derive(Clone, Default)]
pub(crate) struct Passwords(Vec<String>);

impl Passwords {
    /// Adds those in an address or in shell text.
    pub(crate) fn add_text(&mut self, text: &str) {
        for password in places(text).map(|place| &text[place]) {
            self.add(password);
            // In a URL, another parameter may follow.
            self.add(password.split('&').next().unwrap_or_default());
        }
    }

    /// Adds those of a variable, or of a flag and the argument after it.
    pub(crate) fn add_value(&mut self, name: &str, value: &str) {
        if HOLDS_A_PASSWORD
            .as_ref()
            .is_some_and(|names| names.is_match(name))
        {
            self.add(value);
        }
        self.add_text(value);
    }

    /// Adds those in the arguments of a program.
    pub(crate) fn add_arguments(&mut self, arguments: &[String]) {
        for [flag, value] in arguments
            .array_windows()
            .filter(|[flag, _]| flag.starts_with('-'))
        {
            self.add_value(flag, value);
        }
        for (name, value) in arguments
            .iter()
            .filter_map(|argument| argument.split_once('='))
        {
            self.add_value(name, value);
        }
        self.add_text(&arguments.join(" "));
    }

    fn add(&mut self, password: &str) {
        if password.len() >= MIN_LENGTH {
            self.0.extend([
                percent_decode_str(password)
                    .decode_utf8_lossy()
                    .into_owned(),
                password.to_owned(),
            ]);
            // A password may be a part of another.
            self.0.sort_by_key(|password| Reverse(password.len()));
        }
    }

    /// Masks these passwords, and any other that the text shows in its place.
    pub(crate) fn mask(&self, text: &mut String) {
        for password in &self.0 {
            *text = text.replace(password, MASK);
        }
        for place in Vec::from_iter(places(text)).into_iter().rev() {
            text.replace_range(place, MASK);
        }
    }
}

fn places(text: &str) -> impl Iterator<Item = Range<usize>> {
    let matches = PLACES
        .iter()
        .flat_map(move |places| places.captures_iter(text));
    matches.filter_map(|groups| Some(groups.iter().skip(1).flatten().next()?.range()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn masked(passwords: &Passwords, text: &str) -> String {
        let mut text = text.to_owned();
        passwords.mask(&mut text);
        text
    }

    #[test]
    fn a_password_in_an_address_or_in_shell_text_is_masked_wherever_it_is_printed() {
        for source in [
            "redis://:h%40r/se@cache/3",
            "u:h@r/se@tcp(db)/shop",
            "Server=db;Password=h@r/se;User Id=u",
            "jdbc:mysql://db/shop?password=h%40r/se&user=u",
            "host=db password='h@r/se'",
            "PGPASSWORD=h@r/se psql -c 'select 1'",
            "redis-cli -a h@r/se del lock",
            "./sync --db-password h@r/se",
            "mariadb -h db -ph@r/se shop",
            "curl -u admin:h@r/se localhost",
        ] {
            let mut passwords = Passwords::default();
            passwords.add_text(source);
            assert_eq!(
                masked(&passwords, "login with h@r/se failed"),
                "login with … failed",
                "{source}"
            );
        }
    }

    #[test]
    fn an_argument_or_a_variable_is_a_password_as_a_whole() {
        let mut passwords = Passwords::default();
        passwords.add_arguments(
            &["sync", "--password", "two words", "--pass=/k3J$x;9"].map(str::to_owned),
        );
        passwords.add_value("PGPASSWORD", "Pa$$w0rd'!");

        assert_eq!(
            masked(&passwords, "two words, /k3J$x;9, Pa$$w0rd'!"),
            "…, …, …"
        );
    }

    #[test]
    fn other_words_stay() {
        let mut passwords = Passwords::default();
        passwords.add_text(
            "redis-cli -u redis://cache:6379 -p 6379 get total; psql -p5432 password=$SECRET",
        );
        passwords.add_value("PWD", "/total");

        let output = "total 6379 5432 /total SECRET, at mysql://u:other@db";
        assert_eq!(
            masked(&passwords, output),
            "total 6379 5432 /total SECRET, at mysql://u:…@db"
        );
    }
}
