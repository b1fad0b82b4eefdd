//! How a machine is reached over ssh: address, port, user and key.

use quorate_model::jump_nodes::RouteKind;
use quorate_model::resource::ResourceId;
use std::fmt;
use std::net::Ipv4Addr;
use std::path::PathBuf;

/// How a machine is reached over ssh.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SshDestination {
    /// An address, a host name, or an alias from the user's ssh configuration.
    pub address: String,
    /// The TCP port. Defaults to the user's ssh configuration, or else 22.
    pub port: Option<u16>,
    /// The remote user. Users other than root need `sudo` without a password. Defaults to the user's ssh configuration,
    /// or else the local user name.
    pub user: Option<String>,
    /// The private key.
    pub key: SshIdentity,
}

impl fmt::Display for SshDestination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(user) = &self.user {
            write!(f, "{user}@")?;
        }
        f.write_str(&self.address)?;
        match self.port {
            Some(port) => write!(f, ":{port}"),
            None => Ok(()),
        }
    }
}

/// The private key for a login.
#[derive(Clone, PartialEq, Eq)]
pub enum SshIdentity {
    /// Any key that `ssh` finds by itself: the agent, hardware keys and configured files.
    Agent,
    /// A file. A key with a passphrase has to be in the agent.
    File(PathBuf),
    /// The text of a private key. It is written to a temporary file only while a connection is being opened.
    Text(String),
}

impl fmt::Debug for SshIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Agent => f.write_str("Agent"),
            Self::File(path) => write!(f, "File({})", path.display()),
            Self::Text(_) => f.write_str("Text(..)"),
        }
    }
}

/// A public machine through which a private one is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JumpNode {
    /// The jump node's machine, whose host key applies to this hop.
    pub machine: ResourceId,
    /// The jump node's address, port, user and key.
    pub destination: SshDestination,
}

/// A route to a private machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MachineRoute {
    /// The network of the last hop.
    pub kind: RouteKind,
    /// The jump node, or `None` for the direct route.
    pub jump_node: Option<JumpNode>,
    /// The address of the private machine on this route.
    pub address: Ipv4Addr,
}

impl fmt::Display for MachineRoute {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.jump_node {
            Some(jump_node) => write!(f, "through {} to {}", jump_node.machine, self.address),
            None => f.write_str("directly"),
        }
    }
}

/// Resolves machines to SSH destinations.
pub trait SshDestinations: Send + Sync {
    /// Returns the SSH destination of a machine, or `None` if it is unknown. `addresses` come from the call.
    fn destination(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Option<SshDestination>;

    /// Returns the routes to a private machine in order of preference. Other machines have no routes.
    fn routes(&self, _: &ResourceId) -> Vec<MachineRoute> {
        Vec::new()
    }
}

impl<F> SshDestinations for F
where
    F: Fn(&ResourceId, &[(ResourceId, Ipv4Addr)]) -> Option<SshDestination> + Send + Sync,
{
    fn destination(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Option<SshDestination> {
        self(machine, addresses)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_hides_the_private_key() {
        let destination = SshDestination {
            address: "192.0.2.1".to_owned(),
            port: Some(2222),
            user: Some("admin".to_owned()),
            key: SshIdentity::Text("-----BEGIN".to_owned()),
        };
        assert!(!format!("{destination:?}").contains("BEGIN"));
        assert_eq!(destination.to_string(), "admin@192.0.2.1:2222");
    }
}
