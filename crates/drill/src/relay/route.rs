//! Turns a variable of `--via` into the servers that it names, and points a worker's variable at the relay.

use std::{
    env, io,
    net::{SocketAddr, ToSocketAddrs},
};

use fencedlock_store::worker_command::WorkerCommand;

use super::{
    address::{Address, AddressError, Server, parse_server, replace_server},
    kubeconfig::{self, KubeconfigProblem},
};

/// A variable that holds an address, and the servers behind it.
#[derive(Clone, Debug)]
pub struct Route {
    variable: String,
    form: Form,
    servers: Vec<ResolvedServer>,
}

/// How the variable names its servers.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Form {
    Address,
    /// The variables of the host and of the port.
    Pair(String, String),
    /// In any grammar, because the user has named the server.
    Text(Server),
    Kubeconfig,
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
    #[error(
        "the address cannot be rewritten, because {0}. In any kind of connection string, --via NAME=HOST:PORT replaces that host and port"
    )]
    Address(#[from] AddressError),
    #[error("write NAME=HOST:PORT, such as DATABASE=localhost:1433")]
    NotAServer,
    #[error(transparent)]
    Kubeconfig(#[from] KubeconfigProblem),
    #[error("its host cannot be resolved: {0}")]
    Unresolved(io::Error),
}

impl Route {
    /// Reads a variable of this process, and resolves its hosts. `argument` is `NAME` or `NAME=HOST:PORT`.
    pub fn from_argument(argument: &str) -> Result<Self, RouteError> {
        let (variable, server) = argument
            .split_once('=')
            .map_or((argument, None), |(name, server)| (name, Some(server)));

        let is_name = |c: char| c.is_ascii_alphanumeric() || "_.-".contains(c);
        if variable.is_empty() || !variable.chars().all(is_name) {
            return Err(RouteError {
                // The argument may be the address itself, with its password.
                variable: "VARIABLE".into(),
                problem: RouteProblem::NotAName,
            });
        }

        Self::read(variable, server).map_err(|problem| RouteError {
            variable: variable.to_owned(),
            problem,
        })
    }

    fn read(variable: &str, server: Option<&str>) -> Result<Self, RouteProblem> {
        let value = env::var(variable).map_err(|_| RouteProblem::NotSet)?;

        let (form, servers) = if variable == kubeconfig::VARIABLE {
            (Form::Kubeconfig, kubeconfig::servers()?)
        } else if let Some(server) = server {
            let server = parse_server(server, None).map_err(|_| RouteProblem::NotAServer)?;
            replace_server(&value, &server, server.port)?;
            (Form::Text(server.clone()), vec![server])
        } else if let Some((host, port)) = host_and_port_variables(variable, &value) {
            let server = server_in_pair(&host, &port)?;
            (Form::Pair(host, port), vec![server])
        } else {
            (Form::Address, Address::parse(&value)?.servers)
        };

        Ok(Self {
            variable: variable.to_owned(),
            form,
            servers: servers.into_iter().map(resolve).collect::<Result<_, _>>()?,
        })
    }

    /// The name of the variable.
    pub fn variable(&self) -> &str {
        &self.variable
    }

    /// The variable's value, which may contain a password.
    pub(crate) fn value(&self) -> String {
        env::var(&self.variable).unwrap_or_default()
    }

    /// Whether the value is a URL with one of these schemes, which may also name a driver.
    pub(crate) fn has_scheme(&self, schemes: &[&str]) -> bool {
        let value = self.value();
        value
            .split_once("://")
            .is_some_and(|(scheme, _)| scheme.split([':', '+']).any(|part| schemes.contains(&part)))
    }

    /// Whether the value does not say what kind of store it leads to.
    pub(crate) fn is_bare_address(&self) -> bool {
        !self.is_kubeconfig() && !self.value().contains("://")
    }

    pub(crate) fn is_kubeconfig(&self) -> bool {
        self.form == Form::Kubeconfig
    }

    /// The first server, as `host:port`.
    pub(crate) fn first_server(&self) -> String {
        self.servers
            .first()
            .map_or_default(|server| server.name.to_string())
    }

    /// Whether two routes replace the same address.
    pub fn sets_the_variables_of(&self, other: &Self) -> bool {
        match (&self.form, &other.form) {
            (Form::Pair(..), _) => self.form == other.form,
            (Form::Text(own), Form::Text(others)) => {
                self.variable == other.variable && own == others
            }
            _ => self.variable == other.variable,
        }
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
        let mut names = self
            .servers
            .iter()
            .map(|server| &server.name)
            .filter(|_| !self.is_kubeconfig());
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
        // A Lease's grant may have added a claim or a login to the address, and another route may have replaced a server.
        let changed = command
            .variables
            .iter()
            .rfind(|(name, _)| *name == *self.variable);
        let value = changed.map_or_else(
            || self.value(),
            |(_, value)| value.to_string_lossy().into_owned(),
        );
        let port = ports.first().copied().unwrap_or_default();

        match &self.form {
            Form::Address => command.set(&self.variable, Address::parse(&value)?.through(ports)),
            Form::Text(server) => {
                command.set(&self.variable, replace_server(&value, server, port)?);
            }
            Form::Kubeconfig => kubeconfig::redirect(command, ports)?,
            Form::Pair(host_variable, port_variable) => {
                for server in &self.servers {
                    command.set(host_variable, server.name.relay_host());
                }
                command.set(port_variable, port.to_string());
            }
        }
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
                form: Form::Address,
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
