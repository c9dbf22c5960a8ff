//! Splits a connection URL as libpq does, or a JDBC URL as its driver does. The driver interprets the parts.
//!
//! The driver's own URL parser differs: it treats an `@` in a parameter as the end of the password, and
//! appends the `host` and `port` parameters to the URL's servers, whereas libpq replaces them.

use std::{borrow::Cow, collections::BTreeMap};

use fencedlock_store::resolve::TlsPaths;
use percent_encoding::{percent_decode, percent_decode_str};
use thiserror::Error;
use tokio_postgres::{Config, config::TargetSessionAttrs};

/// A parsed connection URL.
pub struct ConnectionUrl {
    pub config: Config,
    /// `sslmode`, one of `SSL_MODES`. The driver supports only some of them.
    pub mode: Option<&'static str>,
    pub paths: TlsPaths,
}

/// Why a URL cannot be used. The caller prefixes the message with the URL's source. No error contains part of a
/// password, even for a malformed URL.
#[derive(Debug, PartialEq, Eq, Error)]
pub enum UrlError {
    #[error(
        "is not a connection URL: postgresql://user:password@host:5432/database?sslmode=verify-full"
    )]
    UnknownScheme,
    /// Part of a password may have been misparsed, so the message quotes no input.
    #[error(
        "cannot be parsed: percent-encode special characters in the user name and password: @ as %40, / as %2F, ? as \
         %3F, % as %25"
    )]
    NotEncoded,
    #[error("cannot be parsed: a JDBC URL takes the login as ?user=…&password=…")]
    JdbcLoginBeforeHost,
    /// It has the start of the parameter's name.
    #[error(
        "cannot be used: it has an unsupported JDBC parameter `{0}…`: remove it, or set the host in spec.connection"
    )]
    UnsupportedJdbcParameter(&'static str),
    #[error("cannot be used: sslmode {0:?} is not one of {modes}", modes = SSL_MODES.join(", "))]
    UnknownSslMode(String),
    /// The driver rejects a parameter, and may say why.
    #[error("cannot be used{}", .0.as_ref().map_or_default(|reason| format!(": {reason}")))]
    RejectedParameter(Option<String>),
    #[error(
        "names no server: add the host, or host=/run/postgresql for a socket in that directory"
    )]
    NoServer,
}

/// Every `sslmode` of libpq.
const SSL_MODES: [&str; 6] = [
    "disable",
    "allow",
    "prefer",
    "require",
    "verify-ca",
    "verify-full",
];

/// libpq parameters that the driver does not support and that affect neither the choice of server nor
/// security. `target_session_attrs` is ignored because the server must be the primary.
const IGNORED_PARAMETERS: [&str; 5] = [
    "client_encoding",
    "fallback_application_name",
    "keepalives_count",
    "sslcompression",
    "target_session_attrs",
];

/// JDBC parameters that libpq has too.
const JDBC_PARAMETERS: [&str; 10] = [
    "dbname",
    "host",
    "options",
    "password",
    "port",
    "sslcert",
    "sslkey",
    "sslmode",
    "sslrootcert",
    "user",
];

/// Lower-case prefixes of the other JDBC parameters that affect the choice of server or security.
const JDBC_UNSUPPORTED: [&str; 8] = [
    "authenticationplugin",
    "pgdbname",
    "pghost",
    "pgport",
    "requireauth",
    "service",
    "socketfactory",
    "ssl",
];

/// Parses a URL.
pub fn parse(text: &str) -> Result<ConnectionUrl, UrlError> {
    if let Some(rest) = text.strip_prefix("jdbc:postgresql://") {
        return parse_jdbc(rest);
    }

    let rest = ["postgresql://", "postgres://"]
        .iter()
        .find_map(|scheme| text.strip_prefix(scheme))
        .ok_or(UrlError::UnknownScheme)?;

    // The user information ends at the first @, unless a slash comes before it.
    let (user_info, rest) = match rest.find(['@', '/']) {
        Some(at) if rest[at..].starts_with('@') => (&rest[..at], &rest[at + 1..]),
        _ => ("", rest),
    };
    let (location, query) = rest.split_once('?').unwrap_or((rest, ""));

    // A second @ before the host or database means that the first was an unencoded part of the password.
    if location.contains('@')
        || rest
            .rsplit_once('@')
            .is_some_and(|(_, end)| end.contains(['/', '?']))
    {
        return Err(UrlError::NotEncoded);
    }

    let values = parameters(user_info, location, query)?;
    from_parameters(values).map_err(|reason| {
        if query.contains('@') {
            UrlError::NotEncoded
        } else {
            reason
        }
    })
}

/// Parses the part of a JDBC URL after its scheme. Parameters that only tune the Java driver are ignored.
fn parse_jdbc(rest: &str) -> Result<ConnectionUrl, UrlError> {
    let (location, query) = rest.split_once('?').unwrap_or((rest, ""));
    if location.contains('@') {
        return Err(UrlError::JdbcLoginBeforeHost);
    }

    let location = location.replace('+', "%20");
    let query = query.replace('+', "%20");
    let mut values = parameters("", &location, "")?;

    let mut default_mode = None;
    for parameter in query.split('&') {
        let (key, value) = parameter.split_once('=').unwrap_or((parameter, ""));
        let (key, value) = match (key, value) {
            ("ssl", _) => {
                default_mode = (!value.eq_ignore_ascii_case("false")).then_some("verify-full");
                continue;
            }
            ("sslfactory", "org.postgresql.ssl.DefaultJavaSSLFactory") => ("sslrootcert", "system"),
            ("channelBinding", _) => ("channel_binding", value),
            ("gssEncMode", _) => ("gssencmode", value),
            _ if JDBC_PARAMETERS.contains(&key) => (key, value),
            _ => {
                let key = key.to_ascii_lowercase();
                match JDBC_UNSUPPORTED
                    .into_iter()
                    .find(|prefix| key.starts_with(prefix))
                {
                    Some(prefix) => return Err(UrlError::UnsupportedJdbcParameter(prefix)),
                    None => continue,
                }
            }
        };
        values.insert(key, value.into());
    }

    if let Some(mode) = default_mode {
        values.entry("sslmode").or_insert_with(|| mode.into());
    }
    from_parameters(values)
}

/// Collects the parameters by name, still percent-encoded. Later values override earlier ones.
fn parameters<'a>(
    user_info: &'a str,
    location: &'a str,
    query: &'a str,
) -> Result<BTreeMap<&'a str, Cow<'a, str>>, UrlError> {
    let (user, password) = user_info.split_once(':').unwrap_or((user_info, ""));
    let (servers, database) = location.split_once('/').unwrap_or((location, ""));
    let (hosts, ports): (Vec<_>, Vec<_>) = servers.split(',').map(split_host_port).unzip();

    let from_authority: [(&str, Cow<'_, str>); 5] = [
        ("user", user.into()),
        ("password", password.into()),
        ("host", hosts.join(",").into()),
        ("port", ports.join(",").into()),
        ("dbname", database.into()),
    ];
    let mut values: BTreeMap<_, _> = from_authority
        .into_iter()
        .filter(|(_, value)| !value.trim_matches(',').is_empty())
        .collect();

    for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
        let (key, value) = parameter.split_once('=').ok_or(UrlError::NotEncoded)?;
        values.insert(key, value.into());
    }
    Ok(values)
}

/// Host and port of one server.
fn split_host_port(text: &str) -> (&str, &str) {
    let address = text.strip_prefix('[').and_then(|text| text.split_once(']'));
    address.map_or_else(
        || text.split_once(':').unwrap_or((text, "")),
        |(host, port)| (host, port.trim_start_matches(':')),
    )
}

fn from_parameters(mut values: BTreeMap<&str, Cow<'_, str>>) -> Result<ConnectionUrl, UrlError> {
    let mut take = |key| values.remove(key).map(|value| decode(&value)).transpose();
    let mode = take("sslmode")?;
    let paths = TlsPaths {
        authorities: take("sslrootcert")?,
        certificate: take("sslcert")?,
        key: take("sslkey")?,
    };

    // libpq also accepts JDBC's `ssl=true`.
    let mode = mode.or(take("ssl")?
        .filter(|ssl| ssl == "true")
        .map(|_| "require".to_owned()));
    let mode = mode.map(|mode| known_ssl_mode(&mode)).transpose()?;

    let password = values.remove("password");
    values.retain(|key, value| {
        !IGNORED_PARAMETERS.contains(key) && (*key != "gssencmode" || value == "require")
    });

    let mut pairs = Vec::new();
    for (key, value) in values {
        if !key.chars().all(|c| c.is_ascii_lowercase() || c == '_') {
            return Err(UrlError::NotEncoded);
        }
        pairs.push(format!(
            "{key}='{}'",
            decode(&value)?.replace('\\', "\\\\").replace('\'', "\\'")
        ));
    }

    let mut config: Config = pairs
        .join(" ")
        .parse()
        .map_err(|error: tokio_postgres::Error| {
            UrlError::RejectedParameter(std::error::Error::source(&error).map(ToString::to_string))
        })?;
    if let Some(password) = password {
        config.password(percent_decode(password.as_bytes()).collect::<Vec<u8>>());
    }

    let servers = config.get_hosts().len().max(config.get_hostaddrs().len());
    if servers == 0 {
        return Err(UrlError::NoServer);
    }
    if servers > 1 {
        config.target_session_attrs(TargetSessionAttrs::ReadWrite);
    }

    Ok(ConnectionUrl {
        config,
        mode,
        paths,
    })
}

/// Looks up an `sslmode` in [`SSL_MODES`].
fn known_ssl_mode(mode: &str) -> Result<&'static str, UrlError> {
    let known = SSL_MODES.into_iter().find(|known| *known == mode);
    known.ok_or_else(|| UrlError::UnknownSslMode(mode.to_owned()))
}

fn decode(text: &str) -> Result<String, UrlError> {
    percent_decode_str(text)
        .decode_utf8()
        .map(Cow::into_owned)
        .map_err(|_| UrlError::NotEncoded)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use tokio_postgres::config::Host;

    use super::*;

    fn hosts(url: &ConnectionUrl) -> Vec<String> {
        let name = |host: &Host| match host {
            Host::Tcp(name) => name.clone(),
            Host::Unix(path) => path.display().to_string(),
        };
        url.config.get_hosts().iter().map(name).collect()
    }

    /// psql 15 parses each of these URLs in the same way, except for the JDBC URL.
    #[test]
    fn a_url_is_read_as_libpq_reads_it() {
        for (text, user, password, servers, ports, database) in [
            (
                "postgresql://us%40er:p%2Bs+s@db:6432/app",
                "us@er",
                "p+s+s",
                &["db"][..],
                &[6432][..],
                "app",
            ),
            (
                "postgres://u:p#s?s@db/app",
                "u",
                "p#s?s",
                &["db"],
                &[],
                "app",
            ),
            (
                "postgresql://u:p:w@a:1,b,[::1]:3/app",
                "u",
                "p:w",
                &["a", "b", "::1"],
                &[1, 5432, 3],
                "app",
            ),
            (
                "postgresql://u:p@/app?host=/run/postgresql&port=5433",
                "u",
                "p",
                &["/run/postgresql"],
                &[5433],
                "app",
            ),
            (
                "postgresql://u:p@%2Frun%2Fpostgresql/app",
                "u",
                "p",
                &["/run/postgresql"],
                &[],
                "app",
            ),
            (
                "jdbc:postgresql://a:1,b:2/app?password=p%2B+@/s&user=u&currentSchema=x",
                "u",
                "p+ @/s",
                &["a", "b"],
                &[1, 2],
                "app",
            ),
            (
                "postgresql://u:p@a,b/app?port=6432",
                "u",
                "p",
                &["a", "b"],
                &[6432],
                "app",
            ),
            (
                "postgresql://a/app?host=b,c&user=me@team&password=x@y",
                "me@team",
                "x@y",
                &["b", "c"],
                &[],
                "app",
            ),
        ] {
            let url = parse(text).unwrap_or_else(|reason| panic!("{text}: {reason}"));
            let config = &url.config;
            assert_eq!(
                (config.get_user(), config.get_password()),
                (Some(user), Some(password.as_bytes())),
                "{text}"
            );
            assert_eq!(
                (hosts(&url), config.get_ports(), config.get_dbname()),
                (
                    servers.iter().map(|s| (*s).to_owned()).collect(),
                    ports,
                    Some(database)
                ),
                "{text}"
            );
        }
        let url = parse(
            "postgresql://u@h/d?sslmode=verify-ca&sslrootcert=%2Fa%20b&options=-c%20x.y%3D1&\
                target_session_attrs=primary",
        )
        .unwrap();
        assert_eq!(
            (
                url.mode,
                url.paths.authorities.as_deref(),
                url.config.get_options()
            ),
            (Some("verify-ca"), Some("/a b"), Some("-c x.y=1"))
        );
    }

    #[test]
    fn a_jdbc_url_keeps_its_tls_level() {
        for (query, mode, authorities) in [
            ("", None, None),
            ("ssl=false", None, None),
            ("ssl", Some("verify-full"), None),
            ("sslmode=require&ssl=true", Some("require"), None),
            (
                "ssl=true&sslfactory=org.postgresql.ssl.DefaultJavaSSLFactory",
                Some("verify-full"),
                Some("system"),
            ),
        ] {
            let url = parse(&format!("jdbc:postgresql://db/app?{query}")).unwrap();
            assert_eq!(
                (url.mode, url.paths.authorities.as_deref()),
                (mode, authorities),
                "{query}"
            );
        }
    }

    #[test]
    fn errors_name_the_invalid_part_of_a_url() {
        for (text, expected) in [
            ("hunter2", "is not a connection URL"),
            ("mysql://app:hunter2@db/app", "is not a connection URL"),
            ("postgresql://app:hunter2@db:hunter2/app", "`port`"),
            ("postgresql://app:hunter2@db/app?nonsense=1", "`nonsense`"),
            (
                "postgresql://app:hunter2@db/app?sslmode=nonsense",
                "verify-full",
            ),
            ("postgresql://app:hunter2@/app", "names no server"),
            ("jdbc:postgresql://app:hunter2@db/app", "?user="),
            (
                "jdbc:postgresql://db/app?password=hunter2&sslMode=verify-full",
                "parameter `ssl…`",
            ),
            (
                "jdbc:postgresql://db/app?password=hunter2&socketFactory=a.B",
                "parameter `socketfactory…`",
            ),
            ("postgresql://app:hun@ter2@db/app", "%40"),
            ("postgresql://app:p@ss/w#rd@db/app", "percent-encode"),
            ("postgresql://app:hun/ter2@db/app", "%2F"),
        ] {
            let reason = parse(text)
                .err()
                .unwrap_or_else(|| panic!("{text}"))
                .to_string();
            assert!(
                reason.contains(expected) && !reason.contains("hun") && !reason.contains("ss/"),
                "{text}: {reason}"
            );
        }
    }

    proptest! {
        /// Any password is either parsed as the password, or the URL is refused before any lookup, with an
        /// error that reveals no part of it.
        #[test]
        fn a_password_is_never_misparsed_or_revealed(
            password in "[QXZ79@/#?:%+ =&]{1,12}",
            end in "(:5432)?(/ledger)?([?]sslmode=require)?",
        ) {
            match parse(&format!("postgresql://app:{password}@db.example{end}")) {
                Ok(url) => {
                    prop_assert_eq!(hosts(&url), ["db.example"]);
                    let decoded: Vec<u8> = percent_decode_str(&password).collect();
                    prop_assert_eq!(url.config.get_password().unwrap_or_default(), decoded);
                }
                Err(error) => {
                    let reason = error.to_string();
                    prop_assert!(password.contains(['@', '/']), "libpq would accept it: {}", reason);
                    let pieces: Vec<char> = password.chars().collect();
                    for piece in pieces.windows(3).map(|piece| piece.iter().collect::<String>()) {
                        let is_revealed = piece.contains(char::is_alphanumeric) && reason.contains(&piece);
                        prop_assert!(!is_revealed, "{:?} of the password is in: {}", piece, reason);
                    }
                }
            }
        }
    }
}
