//! Turns a variable of `--via` into the servers that it names, and points a worker's variable at the relay.

use std::{
    env, io,
    net::{SocketAddr, ToSocketAddrs},
};

use fencedlock_store::worker_command::WorkerCommand;

use super::address::{Address, AddressError, Server};

/// A variable that holds an address, and the servers behind it.
#[derive(Clone, Debug)]
pub struct Route {
    variable: String,
    /// The variables of the host and of the port, if the address is spread over two.
    pair: Option<(String, String)>,
    servers: Vec<ResolvedServer>,
}

/// A server's name is resolved once, so that the relay connects to the addresses that the user has confirmed.
#[derive(Clone, Debug)]
struct ResolvedServer {
    name: Server,
    addresses: Vec<SocketAddr>,
}

/// A variable that cannot be pointed at the relay.
#[derive(Debug, thiserror::Error)]
#[error("--via {variable}: {problem}")]
pub struct RouteError {
    variable: String,
    problem: RouteProblem,
}

/// What is wrong with a variable. No message repeats its value, which may contain a password.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RouteProblem {
    #[error("pass the variable's name, such as DATABASE_URL, without $")]
    NotAName,
    #[error("the variable is not set: export it with the address to which the worker connects")]
    NotSet,
    #[error("the relay needs both a host and a port: set {host} and {port}")]
    IncompletePair { host: String, port: String },
    #[error("the address cannot be rewritten, because {0}")]
    Address(#[from] AddressError),
    #[error("its host cannot be resolved: {0}")]
    Unresolved(io::Error),
}

impl Route {
    /// Reads a variable of this process, and resolves its hosts.
    pub fn from_variable(variable: &str) -> Result<Self, RouteError> {
        let is_name = |c: char| c.is_ascii_alphanumeric() || "_.-".contains(c);
        if variable.is_empty() || !variable.chars().all(is_name) {
            return Err(RouteError {
                // The argument may be the address itself, with its password.
                variable: "VARIABLE".into(),
                problem: RouteProblem::NotAName,
            });
        }

        Self::read(variable).map_err(|problem| RouteError {
            variable: variable.to_owned(),
            problem,
        })
    }

    fn read(variable: &str) -> Result<Self, RouteProblem> {
        let value = env::var(variable).map_err(|_| RouteProblem::NotSet)?;

        let pair = host_and_port_variables(variable, &value);
        let servers = match &pair {
            Some((host, port)) => vec![server_in_pair(host, port)?],
            None => Address::parse(&value)?.servers,
        };

        Ok(Self {
            variable: variable.to_owned(),
            pair,
            servers: servers.into_iter().map(resolve).collect::<Result<_, _>>()?,
        })
    }

    /// The name of the variable.
    pub fn variable(&self) -> &str {
        &self.variable
    }

    /// Whether two routes name the same variable, or the host and the port of one address.
    pub fn sets_the_variables_of(&self, other: &Self) -> bool {
        self.variable == other.variable || self.pair.is_some() && self.pair == other.pair
    }

    /// The servers that are not on this machine's loopback interface, as `host:port`.
    pub fn remote_servers(&self) -> impl Iterator<Item = String> {
        let is_remote = |address: &SocketAddr| !address.ip().to_canonical().is_loopback();
        self.servers
            .iter()
            .filter(move |server| server.addresses.iter().any(is_remote))
            .map(|server| server.name.to_string())
    }

    /// The first host that the worker knows by another name than the relay.
    pub(crate) fn renamed_host(&self) -> Option<&str> {
        let mut names = self.servers.iter().map(|server| &server.name);
        let renamed = names.find(|name| name.host != name.relay_host())?;
        Some(&renamed.host)
    }

    /// The addresses of each server.
    pub(crate) fn destinations(&self) -> impl Iterator<Item = &[SocketAddr]> {
        self.servers.iter().map(|server| &server.addresses[..])
    }

    /// Points the variable at the relay, which has one port for each server.
    pub(crate) fn redirect(
        &self,
        command: &mut WorkerCommand,
        ports: &[u16],
    ) -> Result<(), RouteProblem> {
        if let Some((host_variable, port_variable)) = &self.pair {
            for (server, port) in self.servers.iter().zip(ports) {
                command.set(host_variable, server.name.relay_host());
                command.set(port_variable, port.to_string());
            }
            return Ok(());
        }

        // A Lease's grant may have added a claim or a login to the address.
        let granted = command
            .variables
            .iter()
            .rfind(|(name, _)| *name == *self.variable);
        let value = match granted {
            Some((_, value)) => value.to_string_lossy().into_owned(),
            None => env::var(&self.variable).unwrap_or_default(),
        };

        let address = Address::parse(&value)?;
        command.set(&self.variable, address.through(ports));
        Ok(())
    }
}

/// Recognises one half of a pair such as `DB_HOST` and `DB_PORT`.
fn host_and_port_variables(variable: &str, value: &str) -> Option<(String, String)> {
    let prefix = variable
        .strip_suffix("HOST")
        .or_else(|| variable.strip_suffix("PORT"))?;
    Address::parse(value)
        .is_err()
        .then(|| (format!("{prefix}HOST"), format!("{prefix}PORT")))
}

fn server_in_pair(host_variable: &str, port_variable: &str) -> Result<Server, RouteProblem> {
    let (Ok(host), Ok(port)) = (env::var(host_variable), env::var(port_variable)) else {
        return Err(RouteProblem::IncompletePair {
            host: host_variable.to_owned(),
            port: port_variable.to_owned(),
        });
    };
    Ok(Server::new(&host, port.parse().ok())?)
}

fn resolve(name: Server) -> Result<ResolvedServer, RouteProblem> {
    let addresses = (name.host.as_str(), name.port)
        .to_socket_addrs()
        .map_err(RouteProblem::Unresolved)?
        .collect();
    Ok(ResolvedServer { name, addresses })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_addresses_are_local() {
        for (host, is_remote) in [
            ("127.0.0.1", false),
            ("127.8.0.1", false),
            ("::1", false),
            ("::ffff:127.0.0.1", false),
            ("192.0.2.1", true),
            ("0.0.0.0", true),
        ] {
            let route = Route {
                variable: "URL".into(),
                pair: None,
                servers: vec![resolve(Server::new(host, Some(1)).unwrap()).unwrap()],
            };
            assert_eq!(
                route.remote_servers().count(),
                usize::from(is_remote),
                "{host}"
            );
        }
    }
}
