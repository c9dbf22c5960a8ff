//! Passes the claim to a worker's connections, through PGOPTIONS and the URLs in its arguments and
//! environment. Some drivers ignore PGOPTIONS, and libpq does if the URL has an `options` parameter, so that
//! parameter must carry the claim.

use std::{env, ffi::OsString};

use fencedlock_core::epoch::claim::pgoptions;
use fencedlock_store::worker_command::{ClaimDelivery, WorkerCommand};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

const JDBC: &str = "jdbc:postgresql://";
/// The schemes of libpq, which asyncpg and postgres.js use too.
const PLAIN: [&str; 2] = ["postgresql://", "postgres://"];
/// The schemes that SQLAlchemy and Django pass on to libpq.
const WRAPPED: [&str; 3] = [
    "postgresql+psycopg://",
    "postgresql+psycopg2://",
    "postgis://",
];
/// The setting that carries the claim. A URL that already sets it is left unchanged.
const SETTING: &str = "fencedlock.claim";

/// Makes the command's connections send the claim.
pub fn add_claim(command: &mut WorkerCommand, claim: &str, delivery: ClaimDelivery) {
    if delivery == ClaimDelivery::Omitted {
        return;
    }

    let inherited = env::var("PGOPTIONS").unwrap_or_default();
    let rewrite = |text: &OsString| {
        with_claim(text.to_str()?, claim, &inherited, delivery).map(OsString::from)
    };
    for argument in command.arguments.iter_mut().skip(1) {
        if let Some(rewritten) = rewrite(argument) {
            *argument = rewritten;
        }
    }

    command
        .variables
        .extend(env::vars_os().filter_map(|(name, value)| Some((name, rewrite(&value)?))));
    command.set("PGOPTIONS", pgoptions(&inherited, claim));
}

/// A database URL that is a whole argument or variable, alone or after `--flag=`.
struct Url<'a> {
    scheme: &'static str,
    /// The text after the scheme.
    rest: &'a str,
}

impl<'a> Url<'a> {
    fn find(text: &'a str) -> Option<Self> {
        let (start, scheme) = schemes()
            .filter_map(|scheme| Some((text.find(scheme)?, scheme)))
            .min()?;
        let is_alone = (start == 0 || text[..start].ends_with('='))
            && !text.contains(char::is_whitespace)
            && !text.contains(SETTING);
        is_alone.then(|| Self {
            scheme,
            rest: &text[start + scheme.len()..],
        })
    }

    /// The text that follows the value of the last `options` parameter, if there is one.
    fn after_options(&self) -> Option<&'a str> {
        let is_parameter = |at: &usize| self.rest[..*at].ends_with(['?', '&']);
        let options = &self.rest[self
            .rest
            .rmatch_indices("options=")
            .map(|(at, _)| at)
            .find(is_parameter)?..];
        Some(&options[options.find('&').unwrap_or(options.len())..])
    }

    /// Whether the URL names a database. The application may append one otherwise.
    fn is_complete(&self) -> bool {
        self.rest.contains('?')
            || self
                .rest
                .split_once('/')
                .is_some_and(|(_, database)| !database.is_empty())
    }
}

fn schemes() -> impl Iterator<Item = &'static str> {
    [JDBC].into_iter().chain(PLAIN).chain(WRAPPED)
}

/// Adds the claim to a URL's `options`. `None` if `text` is not a URL that needs it. `inherited` is the
/// previous PGOPTIONS.
fn with_claim(text: &str, claim: &str, inherited: &str, delivery: ClaimDelivery) -> Option<String> {
    let url = Url::find(text)?;
    let encoded =
        |existing| utf8_percent_encode(&pgoptions(existing, claim), NON_ALPHANUMERIC).to_string();
    if let Some(after) = url.after_options() {
        return Some(format!(
            "{}%20{}{after}",
            &text[..text.len() - after.len()],
            encoded("")
        ));
    }

    let options = match url.scheme {
        _ if delivery != ClaimDelivery::AllUrls => return None,
        JDBC => encoded(""),
        // The new parameter hides PGOPTIONS from libpq.
        scheme if PLAIN.contains(&scheme) => encoded(inherited),
        _ => return None,
    };

    let separator = match url.rest.split_once('?') {
        None => "?",
        Some((_, query)) if query.is_empty() || query.ends_with('&') => "",
        Some(_) => "&",
    };
    url.is_complete()
        .then(|| format!("{text}{separator}options={options}"))
}

/// Whether the text has a connection string that ignores PGOPTIONS and cannot be rewritten: a URL inside
/// longer text, or libpq's `key=value` format.
fn overrides_claim(text: &str) -> bool {
    let has = |key: &str| {
        text.match_indices(key).any(|(at, _)| {
            at == 0 || text[..at].ends_with(|c: char| "?&'\"".contains(c) || c.is_whitespace())
        })
    };

    let is_database =
        schemes().any(|scheme| text.contains(scheme)) || has("dbname=") || has("host=");
    let ignores_pgoptions = text.contains(JDBC) || is_database && has("options=");
    ignores_pgoptions && !text.contains(SETTING) && Url::find(text).is_none()
}

fn is_jdbc_without_options(text: &str) -> bool {
    Url::find(text).is_some_and(|url| url.scheme == JDBC && url.after_options().is_none())
}

/// Warns of each argument and variable that would connect the command to a database without the claim.
pub fn warnings(command: &[OsString], delivery: ClaimDelivery) -> Vec<String> {
    if delivery == ClaimDelivery::Omitted {
        return Vec::new();
    }

    let arguments = command
        .iter()
        .enumerate()
        .skip(1)
        .map(|(index, text)| (format!("argument {index} of the command"), text.clone()));
    let variables =
        env::vars_os().map(|(name, text)| (format!("variable {}", name.display()), text));
    let sources = arguments.chain(variables);
    sources
        .filter_map(|(source, text)| warning(&source, text.to_str()?, delivery))
        .collect()
}

/// The warning for one argument or variable, which `source` names, if it would connect without the claim.
fn warning(source: &str, text: &str, delivery: ClaimDelivery) -> Option<String> {
    if overrides_claim(text) {
        Some(format!(
            "{source} names a database with options, or for JDBC. PGOPTIONS is then ignored, so the claim is \
                 missing. Add -c fencedlock.claim=$FENCEDLOCK_CLAIM to its options, or pass the database as a \
                 separate URL"
        ))
    } else {
        (delivery == ClaimDelivery::Standard && is_jdbc_without_options(text)).then(|| {
                format!(
                    "{source} is a JDBC URL, and JDBC ignores PGOPTIONS. Pass --claim-in-urls, or --no-pgoptions \
                     if the application sets the claim itself"
                )
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENCODED: &str = "%2Dc%20fencedlock%2Eclaim%3Dn%2Fl%3D7%40a%5C%20b";

    /// `{}` stands for the encoded claim.
    fn assert_rewritten(delivery: ClaimDelivery, cases: &[(&str, Option<&str>)]) {
        for (text, expected) in cases {
            let expected = expected.map(|expected| expected.replace("{}", ENCODED));
            assert_eq!(
                with_claim(text, "n/l=7@a b", "-cx", delivery),
                expected,
                "{text}"
            );
            assert!(!overrides_claim(text), "{text}");
        }
    }

    #[test]
    fn claim_is_added_to_existing_options() {
        assert_rewritten(
            ClaimDelivery::Standard,
            &[
                (
                    "postgres://u:p@h/d?options=-c%20a%3Db",
                    Some("postgres://u:p@h/d?options=-c%20a%3Db%20{}"),
                ),
                (
                    "--dbname=postgresql://h/d?options=-ca%3Db&sslmode=require",
                    Some("--dbname=postgresql://h/d?options=-ca%3Db%20{}&sslmode=require"),
                ),
                (
                    "postgresql+psycopg://h/d?options=x",
                    Some("postgresql+psycopg://h/d?options=x%20{}"),
                ),
                ("jdbc:postgresql://h/d", None),
                (
                    "jdbc:postgresql://h/d?options=x&a=b",
                    Some("jdbc:postgresql://h/d?options=x%20{}&a=b"),
                ),
                ("postgres://h/d?application_name=options=", None),
                ("postgres://h/d", None),
                ("mysql://h/d?options=x", None),
                ("postgres://h/d?options=-c%20fencedlock.claim%3Dx", None),
            ],
        );
    }

    #[test]
    fn plain_urls_get_the_inherited_options_and_the_claim_on_request() {
        assert_rewritten(
            ClaimDelivery::AllUrls,
            &[
                ("postgres://h/d", Some("postgres://h/d?options=%2Dcx%20{}")),
                (
                    "postgresql://h/d?",
                    Some("postgresql://h/d?options=%2Dcx%20{}"),
                ),
                (
                    "postgresql://h?dbname=d",
                    Some("postgresql://h?dbname=d&options=%2Dcx%20{}"),
                ),
                (
                    "jdbc:postgresql://h/d",
                    Some("jdbc:postgresql://h/d?options={}"),
                ),
                (
                    "-Durl=jdbc:postgresql://h/d?ssl=true",
                    Some("-Durl=jdbc:postgresql://h/d?ssl=true&options={}"),
                ),
                ("postgresql://h:5432/", None),
                // SQLAlchemy would pass it to asyncpg as an unknown argument.
                ("postgresql+asyncpg://h/d", None),
                ("r2dbc:postgresql://h/d", None),
            ],
        );
    }

    #[test]
    fn connection_strings_that_cannot_be_rewritten_are_detected() {
        for text in [
            "psql 'postgres://h/d?options=-ca%3Db' -f x",
            "host=h options='-c a=b'",
            "dbname=d options=-ca=b",
            "postgres://h/d?options=-c a=b",
            "-Xmx1g -Durl=jdbc:postgresql://h/d",
        ] {
            assert!(overrides_claim(text), "{text}");
            assert_eq!(
                with_claim(text, "c", "", ClaimDelivery::AllUrls),
                None,
                "{text}"
            );
        }
        for text in [
            "host=h dbname=d",
            "--options=x",
            "options=x",
            "host=h options='-c fencedlock.claim=x'",
            "JAVA_OPTS=-Dhost=h --options=x",
        ] {
            assert!(!overrides_claim(text), "{text}");
        }
    }
}
