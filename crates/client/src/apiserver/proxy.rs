//! Selects and parses the proxy for a server, by the rules that kubectl inherits from Go's `net/http`.

use std::net::IpAddr;

use http::Uri;
use ipnet::IpNet;
use percent_encoding::percent_decode_str;

/// A proxy URL that cannot be used. The message omits the URL, which may contain a password.
#[derive(Debug, thiserror::Error)]
#[error(
    "the proxy in proxy-url, HTTPS_PROXY or HTTP_PROXY is invalid: use an http://, https:// or socks5:// URL"
)]
pub(super) struct InvalidProxy;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    Http,
    Https,
    Socks5,
}

pub(super) struct Proxy {
    pub(super) protocol: Protocol,
    /// Scheme, host and port, without the login.
    pub(super) address: Uri,
    /// User name and password.
    pub(super) login: Option<(String, String)>,
}

impl Proxy {
    pub(super) fn parse(url: &Uri) -> Result<Self, InvalidProxy> {
        let (scheme, authority) = url.scheme_str().zip(url.authority()).ok_or(InvalidProxy)?;
        let (protocol, default_port) = match scheme {
            "http" => (Protocol::Http, 80),
            "https" => (Protocol::Https, 443),
            "socks5" | "socks5h" => (Protocol::Socks5, 1080),
            _ => return Err(InvalidProxy),
        };

        let decode = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let login = authority.as_str().rsplit_once('@').map(|(login, _)| {
            let (user, password) = login.split_once(':').unwrap_or((login, ""));
            (decode(user), decode(password))
        });

        let address = format!(
            "{scheme}://{}:{}",
            authority.host(),
            authority.port_u16().unwrap_or(default_port)
        );
        Ok(Self {
            protocol,
            address: address.parse().map_err(|_| InvalidProxy)?,
            login,
        })
    }
}

/// The proxy that `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` select for a server.
pub(super) fn from_environment(server: &Uri) -> Result<Option<Uri>, InvalidProxy> {
    select(server, |name| std::env::var(name).ok())
}

fn select(
    server: &Uri,
    environment: impl Fn(&str) -> Option<String>,
) -> Result<Option<Uri>, InvalidProxy> {
    let variable = |name: &str| {
        [name, &name.to_lowercase()]
            .into_iter()
            .filter_map(&environment)
            .find(|value| !value.is_empty())
    };

    let (name, default_port) = if server.scheme_str() == Some("http") {
        ("HTTP_PROXY", 80)
    } else {
        ("HTTPS_PROXY", 443)
    };
    let Some(proxy) = variable(name) else {
        return Ok(None);
    };

    let host = server.host().unwrap_or_default().to_lowercase();
    let port = server.port_u16().unwrap_or(default_port);
    let is_loopback = host == "localhost" || ip_address(&host).is_some_and(|ip| ip.is_loopback());
    let no_proxy = variable("NO_PROXY").unwrap_or_default().to_lowercase();
    if is_loopback
        || no_proxy
            .split(',')
            .any(|entry| excludes(entry.trim(), &host, port))
    {
        return Ok(None);
    }

    let url = if proxy.contains("://") {
        proxy
    } else {
        format!("http://{proxy}")
    };
    url.parse().map(Some).map_err(|_| InvalidProxy)
}

/// Whether one entry of `NO_PROXY` matches a server. hyper-util's matcher follows curl, which has neither
/// ports nor `*.domain`.
fn excludes(entry: &str, host: &str, port: u16) -> bool {
    if entry == "*" {
        return true;
    }
    if let Ok(network) = entry.parse::<IpNet>() {
        return ip_address(host).is_some_and(|ip| network.contains(&ip));
    }

    let name = match entry
        .rsplit_once(':')
        .filter(|_| ip_address(entry).is_none())
    {
        Some((name, entry_port)) if entry_port.parse() == Ok(port) => name,
        Some(_) => return false,
        None => entry,
    };

    if let Some(ip) = ip_address(host) {
        return ip_address(name) == Some(ip);
    }
    match name.strip_prefix("*.").or_else(|| name.strip_prefix('.')) {
        Some(domain) => host.ends_with(&format!(".{domain}")),
        None => !name.is_empty() && (host == name || host.ends_with(&format!(".{name}"))),
    }
}

fn ip_address(host: &str) -> Option<IpAddr> {
    host.trim_matches(['[', ']']).parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_proxy_is_matched_against_the_server() {
        for (server, no_proxy, is_proxied) in [
            ("https://api.example", "", true),
            ("https://api.example", "proxy.example", true),
            ("https://api.example", "other, API.example", false),
            ("https://api.example", "*", false),
            ("https://api.example", "example", false),
            ("https://api.example", "*.example", false),
            ("https://api.example", ".api.example", true),
            ("https://api.example", "pi.example", true),
            ("https://api.example", "api.example:443", false),
            ("https://api.example:6443", "api.example:443", true),
            ("https://192.0.2.1", "192.0.2.0/24", false),
            ("https://192.0.2.1", "192.0.2.128/25,<local>", true),
            ("https://[2001:db8::1]", "2001:db8::1", false),
            ("https://[2001:db8::1]:6443", "[2001:db8::1]:6443", false),
            ("https://localhost", "", false),
            ("https://127.0.0.1", "", false),
            ("http://api.example", "", false),
        ] {
            let environment = |name: &str| match name {
                "https_proxy" => Some("proxy.example:3128".to_owned()),
                "NO_PROXY" => Some(no_proxy.to_owned()),
                _ => None,
            };
            let expected = is_proxied.then(|| Uri::from_static("http://proxy.example:3128"));
            assert_eq!(
                select(&server.parse().unwrap(), environment).unwrap(),
                expected,
                "{server} with {no_proxy:?}"
            );
        }
    }
}
