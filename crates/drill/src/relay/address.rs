//! Finds the servers in a connection string, and replaces them. Pure.
//!
//! The rest of the text stays as it is. It contains passwords, so no error repeats it.

use std::{fmt, ops::Range};

/// The ports of URLs that name none, by a part of the scheme.
const DEFAULT_PORTS: &[(&str, u16)] = &[
    ("amqp", 5672),
    ("amqps", 5671),
    ("http", 80),
    ("https", 443),
    ("mariadb", 3306),
    ("mongodb", 27017),
    ("mysql", 3306),
    ("mysql2", 3306),
    ("nats", 4222),
    ("postgres", 5432),
    ("postgresql", 5432),
    ("redis", 6379),
    ("rediss", 6379),
    ("sqlserver", 1433),
    ("valkey", 6379),
];

/// A host and a TCP port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Server {
    pub(super) host: String,
    pub(super) port: u16,
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

impl Server {
    pub(super) fn new(host: &str, port: Option<u16>) -> Result<Self, AddressError> {
        if host.is_empty() || host.starts_with(['/', '%', '@']) {
            return Err(AddressError::NoTcpHost);
        }
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || ".-_:".contains(c);
        if !host.chars().all(is_allowed) {
            return Err(AddressError::Unknown);
        }

        Ok(Self {
            host: host.to_owned(),
            port: port.ok_or(AddressError::NoPort)?,
        })
    }

    /// The name by which the worker reaches the relay. Keeping `localhost` keeps a TLS certificate valid.
    pub(super) fn relay_host(&self) -> &'static str {
        if self.host == "localhost" {
            "localhost"
        } else {
            "127.0.0.1"
        }
    }
}

/// The reason why an address cannot be rewritten.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum AddressError {
    #[error(
        "it names a Unix socket or no host: use the server's TCP address, such as 127.0.0.1:5432"
    )]
    NoTcpHost,
    #[error("no valid port was found in it")]
    NoPort,
    #[error("its driver looks up the servers in DNS: name the host and port of one server instead")]
    ServiceRecord,
    #[error("a parameter overrides its host or port: name each only once, as host and port")]
    Overridden,
    #[error("it is not a URL, HOST:PORT, or a connection string with host and port")]
    Unknown,
    #[error("it has neither that text, nor that host and that port exactly once each")]
    TextMissing,
}

/// A connection string, and the places in it that name servers.
#[derive(Debug)]
pub(super) struct Address<'a> {
    text: &'a str,
    pub(super) servers: Vec<Server>,
    places: Places,
}

#[derive(Debug)]
enum Places {
    /// A list of `host:port` with commas.
    List(Range<usize>),
    /// The values of two keywords.
    Keywords {
        host: Range<usize>,
        port: Range<usize>,
    },
}

impl<'a> Address<'a> {
    pub(super) fn parse(text: &'a str) -> Result<Self, AddressError> {
        if let Some((scheme, _)) = text
            .split_once("://")
            .filter(|(scheme, _)| !scheme.contains('='))
        {
            return Self::parse_url(text, scheme);
        }

        if let Some(start) = text.rfind("tcp(").map(|at| at + "tcp(".len()) {
            // The form of Go's MySQL driver.
            let length = text[start..].find(')').ok_or(AddressError::Unknown)?;
            return Self::parse_list(text, start..start + length, Some(3306));
        }

        if text.contains('=') {
            return Self::parse_keywords(text);
        }
        Self::parse_list(text, 0..text.len(), None)
    }

    fn parse_url(text: &'a str, scheme: &str) -> Result<Self, AddressError> {
        let scheme_parts = || scheme.split([':', '+']);
        if scheme_parts().any(|part| part == "srv") {
            return Err(AddressError::ServiceRecord);
        }
        let default_port = scheme_parts().find_map(|part| {
            let (_, port) = DEFAULT_PORTS.iter().find(|(name, _)| *name == part)?;
            Some(*port)
        });

        let after_scheme = scheme.len() + "://".len();
        let rest = &text[after_scheme..];
        let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
        // SQL Server's parameters follow the port, and may contain `@`.
        let authority = if scheme.ends_with("sqlserver") {
            authority.split(';').next().unwrap_or_default()
        } else {
            authority
        };
        let start = after_scheme + authority.rfind('@').map_or(0, |at| at + 1);
        let end = after_scheme + authority.len();

        let overrides = ["host=", "hostaddr=", "port=", "socket=", "unix_socket="];
        let mut parameters = text[end..].split(['?', '&']).skip(1);
        if parameters.any(|parameter| overrides.iter().any(|name| parameter.starts_with(name))) {
            return Err(AddressError::Overridden);
        }

        Self::parse_list(text, start..end, default_port)
    }

    fn parse_list(
        text: &'a str,
        place: Range<usize>,
        default_port: Option<u16>,
    ) -> Result<Self, AddressError> {
        let servers = text[place.clone()]
            .split(',')
            .map(|server| parse_server(server, default_port))
            .collect::<Result<_, _>>()?;

        Ok(Self {
            text,
            servers,
            places: Places::List(place),
        })
    }

    /// Parses the forms of libpq, ADO.NET and PDO.
    fn parse_keywords(text: &'a str) -> Result<Self, AddressError> {
        if value_of(text, &["hostaddr"]).is_some() {
            return Err(AddressError::Overridden);
        }

        let host = value_of(text, &["host", "server"]).ok_or(AddressError::Unknown)?;
        let Some(port) = value_of(text, &["port"]) else {
            return Self::parse_list(text, host, None);
        };

        let server = Server::new(&text[host.clone()], text[port.clone()].parse().ok())?;
        Ok(Self {
            text,
            servers: vec![server],
            places: Places::Keywords { host, port },
        })
    }

    /// The connection string with each server replaced by the relay at the corresponding port.
    pub(super) fn through(&self, ports: &[u16]) -> String {
        let relays = self.servers.iter().zip(ports);
        let mut replacements = match &self.places {
            Places::List(place) => {
                let list: Vec<_> = relays
                    .map(|(server, port)| format!("{}:{port}", server.relay_host()))
                    .collect();
                vec![(place, list.join(","))]
            }
            Places::Keywords { host, port } => relays
                .flat_map(|(server, number)| {
                    [
                        (host, server.relay_host().to_owned()),
                        (port, number.to_string()),
                    ]
                })
                .collect(),
        };

        // From the end, so that the earlier places stay valid.
        replacements.sort_by_key(|(place, _)| place.start);
        let mut text = self.text.to_owned();
        for (place, replacement) in replacements.into_iter().rev() {
            text.replace_range(place.clone(), &replacement);
        }
        text
    }
}

pub(super) fn parse_server(text: &str, default_port: Option<u16>) -> Result<Server, AddressError> {
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if !text.ends_with(']') => (host, port.parse().ok()),
        _ => (text, default_port),
    };
    Server::new(host.trim_start_matches('[').trim_end_matches(']'), port)
}

/// Replaces a server that the user has named, in a text of any grammar. The host and the port may stand apart.
pub(super) fn replace_server(
    text: &str,
    server: &Server,
    port: u16,
) -> Result<String, AddressError> {
    let (host, port) = (server.relay_host(), port.to_string());

    let whole = places_of(text, &server.to_string());
    let mut replacements: Vec<_> = whole
        .into_iter()
        .map(|place| (place, format!("{host}:{port}")))
        .collect();
    if replacements.is_empty() {
        let (hosts, ports) = (
            places_of(text, &server.host),
            places_of(text, &server.port.to_string()),
        );
        let ([host_place], [port_place]) = (&hosts[..], &ports[..]) else {
            return Err(AddressError::TextMissing);
        };
        replacements = vec![
            (host_place.clone(), host.to_owned()),
            (port_place.clone(), port),
        ];
    }

    // From the end, so that the earlier places stay valid.
    replacements.sort_by_key(|(place, _)| place.start);
    let mut text = text.to_owned();
    for (place, replacement) in replacements.into_iter().rev() {
        text.replace_range(place, &replacement);
    }
    Ok(text)
}

/// The places of `part` at which it is not a piece of a longer name or number.
fn places_of(text: &str, part: &str) -> Vec<Range<usize>> {
    let is_in_name = |c: char| c.is_alphanumeric() || ".-_".contains(c);

    text.match_indices(part)
        .map(|(start, _)| start..start + part.len())
        .filter(|place| {
            !text[..place.start].ends_with(is_in_name) && !text[place.end..].starts_with(is_in_name)
        })
        .collect()
}

/// The place of the value in the first `name=value` that has one of the names.
fn value_of(text: &str, names: &[&str]) -> Option<Range<usize>> {
    let mut start = 0;
    for pair in text.split([' ', ';']) {
        if let Some((key, _)) = pair.split_once('=') {
            // PDO's first key follows the driver's name.
            let name = key.rsplit(':').next().unwrap_or(key);
            if names.iter().any(|known| known.eq_ignore_ascii_case(name)) {
                return Some(start + key.len() + 1..start + pair.len());
            }
        }
        start += pair.len() + 1;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_servers_are_replaced() {
        for (text, servers, rewritten) in [
            (
                "postgresql://u:p%40@db/shop?sslmode=require",
                "db:5432",
                "postgresql://u:p%40@127.0.0.1:1/shop?sslmode=require",
            ),
            (
                "postgresql+psycopg://u:a@b;c@localhost:6432",
                "localhost:6432",
                "postgresql+psycopg://u:a@b;c@localhost:1",
            ),
            (
                "jdbc:mysql://[::1]/shop?password=a@b",
                "[::1]:3306",
                "jdbc:mysql://127.0.0.1:1/shop?password=a@b",
            ),
            (
                "jdbc:sqlserver://db;password=a@b",
                "db:1433",
                "jdbc:sqlserver://127.0.0.1:1;password=a@b",
            ),
            (
                "mongodb://a,b:7/?w=1",
                "a:27017 b:7",
                "mongodb://127.0.0.1:1,127.0.0.1:2/?w=1",
            ),
            (
                "redis://:secret@cache/3",
                "cache:6379",
                "redis://:secret@127.0.0.1:1/3",
            ),
            ("a:9092,b:9093", "a:9092 b:9093", "127.0.0.1:1,127.0.0.1:2"),
            (
                "u:p@tcp(db)/shop?parseTime=true",
                "db:3306",
                "u:p@tcp(127.0.0.1:1)/shop?parseTime=true",
            ),
            (
                "port=5433 host=db password=a://b",
                "db:5433",
                "port=1 host=127.0.0.1 password=a://b",
            ),
            (
                "Server=db;Port=3307;User Id=u",
                "db:3307",
                "Server=127.0.0.1;Port=1;User Id=u",
            ),
            (
                "Host=db:5433;Database=d",
                "db:5433",
                "Host=127.0.0.1:1;Database=d",
            ),
            (
                "pgsql:host=db;port=5432",
                "db:5432",
                "pgsql:host=127.0.0.1;port=1",
            ),
        ] {
            let address = Address::parse(text).unwrap();
            let found: Vec<_> = address.servers.iter().map(Server::to_string).collect();
            assert_eq!(found.join(" "), servers, "{text}");
            assert_eq!(address.through(&[1, 2]), rewritten);
        }
    }

    #[test]
    fn a_named_server_is_replaced_in_any_grammar() {
        let server = parse_server("db:1433", None).unwrap();

        for (text, rewritten) in [
            (
                "Server=tcp:db,1433;Initial Catalog=dbs",
                Some("Server=tcp:127.0.0.1,7;Initial Catalog=dbs"),
            ),
            (
                "jdbc:oracle:thin:@//db:1433/db",
                Some("jdbc:oracle:thin:@//127.0.0.1:7/db"),
            ),
            ("port='1433' host='db'", Some("port='7' host='127.0.0.1'")),
            (
                "http://db:1433,http://db:14330,my-db:1433",
                Some("http://127.0.0.1:7,http://db:14330,my-db:1433"),
            ),
            ("host=db dbname=db port=1433", None),
            ("host=db", None),
        ] {
            assert_eq!(
                replace_server(text, &server, 7).ok().as_deref(),
                rewritten,
                "{text}"
            );
        }
    }

    #[test]
    fn an_address_that_cannot_be_relayed_has_a_reason() {
        for (text, error) in [
            ("", AddressError::NoTcpHost),
            ("postgresql:///shop", AddressError::NoTcpHost),
            (
                "postgresql://%2Frun%2Fpostgresql/shop",
                AddressError::NoTcpHost,
            ),
            ("host=/run/postgresql port=5432", AddressError::NoTcpHost),
            ("sqlite:///shop.db", AddressError::NoTcpHost),
            ("postgresql://a/shop?host=b", AddressError::Overridden),
            ("host=a hostaddr=127.0.0.2 port=1", AddressError::Overridden),
            ("mongodb+srv://cluster.example", AddressError::ServiceRecord),
            ("etcd://a", AddressError::NoPort),
            ("redis://a:99999", AddressError::NoPort),
            ("host=db dbname=shop", AddressError::NoPort),
            ("service=shop", AddressError::Unknown),
            ("{\"host\": \"é\"}", AddressError::Unknown),
        ] {
            assert_eq!(Address::parse(text).unwrap_err(), error, "{text}");
        }
    }
}
