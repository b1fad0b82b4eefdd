//! How to log in to machines: to static hosts as the manifest says, to others at the address that
//! their provider lists, and to private machines through jump nodes.

use super::credentials::ssh_identity;
use super::machine_sites::MachineSites;
use quorate_adapter_contract::PreflightProblem;
use quorate_hosts::{
    HostKeyStore, JumpNode, MachineRoute, SshDestination, SshDestinations, SshIdentity,
    keys_known_to_user,
};
use quorate_manifest::manifest::Manifest;
use quorate_model::jump_nodes::SshRoute;
use quorate_model::resource::ResourceId;
use quorate_model::topology::static_hosts;
use quorate_state::{Inventory, PinnedKeys};
use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// Finds the SSH destination of each machine.
pub(super) fn destinations(
    manifest: &Manifest,
    former: &[Manifest],
    inventory: &Inventory,
    sites: &Arc<MachineSites>,
    problems: &mut Vec<PreflightProblem>,
) -> Arc<dyn SshDestinations> {
    let ssh = &manifest.spec.ssh;
    let default_login = SshDestination {
        address: String::new(),
        port: Some(ssh.port),
        user: Some(ssh.user.clone()),
        key: key_or_problem(ssh_identity(ssh.credentials.as_ref(), "spec.ssh"), problems),
    };
    let mut static_hosts_by_id = static_destinations(manifest, problems);
    // Hosts that were removed from the manifest still have to be reset. They are only in former manifests, of which the
    // newest wins.
    for former_manifest in former {
        for (machine, destination) in static_destinations(former_manifest, &mut Vec::new()) {
            static_hosts_by_id.entry(machine).or_insert(destination);
        }
    }
    let public_addresses = inventory
        .iter()
        .filter_map(|(id, machine)| Some((id.clone(), machine.public?)))
        .collect();
    Arc::new(ClusterDestinations {
        default_login,
        static_hosts_by_id,
        public_addresses,
        sites: Arc::clone(sites),
    })
}

struct ClusterDestinations {
    /// The login of machines that Quorate creates, without an address.
    default_login: SshDestination,
    static_hosts_by_id: BTreeMap<ResourceId, SshDestination>,
    /// The public addresses in the state.
    public_addresses: BTreeMap<ResourceId, Ipv4Addr>,
    sites: Arc<MachineSites>,
}

impl ClusterDestinations {
    fn destination_at(
        &self,
        machine: &ResourceId,
        address: Option<Ipv4Addr>,
    ) -> Option<SshDestination> {
        if let Some(destination) = self.static_hosts_by_id.get(machine) {
            return Some(destination.clone());
        }
        Some(SshDestination {
            address: address?.to_string(),
            ..self.default_login.clone()
        })
    }

    fn with_login(&self, route: SshRoute) -> Option<MachineRoute> {
        let jump_node = match route.jump_node {
            Some(machine) => Some(JumpNode {
                destination: self.destination_at(&machine, self.sites.public_address(&machine))?,
                machine,
            }),
            None => None,
        };
        Some(MachineRoute {
            kind: route.kind,
            jump_node,
            address: route.address,
        })
    }
}

impl SshDestinations for ClusterDestinations {
    fn destination(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Option<SshDestination> {
        let from_call = addresses.iter().find(|(id, _)| id == machine);
        let from_call = from_call.map(|(_, address)| *address);
        let from_call = from_call.filter(|it| !self.sites.is_internal_address(machine, *it));
        let stored = self.public_addresses.get(machine).copied();
        self.destination_at(
            machine,
            self.sites.private_address(machine).or(from_call).or(stored),
        )
    }

    fn routes(&self, machine: &ResourceId) -> Vec<MachineRoute> {
        let routes = self.sites.routes(machine).into_iter();
        routes.filter_map(|it| self.with_login(it)).collect()
    }
}

fn static_destinations(
    manifest: &Manifest,
    problems: &mut Vec<PreflightProblem>,
) -> BTreeMap<ResourceId, SshDestination> {
    let mut destinations = BTreeMap::new();
    for (machine, pool, host) in static_hosts(manifest) {
        let mut providers = manifest.spec.providers.iter();
        let provider = providers.find(|provider| provider.name == pool.provider);
        let provider_credentials = provider.and_then(|provider| provider.credentials.as_ref());
        let credentials = host.credentials.as_ref().or(provider_credentials);
        let credentials = credentials.or(manifest.spec.ssh.credentials.as_ref());
        let destination = SshDestination {
            address: host.address.clone(),
            port: Some(host.ssh_port),
            user: Some(host.ssh_user.clone()),
            key: key_or_problem(ssh_identity(credentials, &host.address), problems),
        };
        destinations.insert(machine, destination);
    }
    destinations
}

fn key_or_problem(
    key: Result<SshIdentity, PreflightProblem>,
    problems: &mut Vec<PreflightProblem>,
) -> SshIdentity {
    key.unwrap_or_else(|problem| {
        if !problems.contains(&problem) {
            problems.push(problem);
        }
        SshIdentity::Agent
    })
}

/// The host keys in the manifest and in the state.
pub(super) struct StoredHostKeys {
    pins: PinnedKeys,
    /// The static hosts, with the keys that the manifest gives them.
    static_host_keys: BTreeMap<ResourceId, Option<String>>,
    sites: Arc<MachineSites>,
}

impl StoredHostKeys {
    /// Collects the keys of all machines. Removed hosts appear only in former manifests.
    pub(super) fn new(
        pins: PinnedKeys,
        manifest: &Manifest,
        former: &[Manifest],
        sites: Arc<MachineSites>,
    ) -> Self {
        let mut static_host_keys = BTreeMap::new();
        for manifest in std::iter::once(manifest).chain(former) {
            for (machine, _, host) in static_hosts(manifest) {
                static_host_keys
                    .entry(machine)
                    .or_insert_with(|| host.host_key.clone());
            }
        }
        Self {
            pins,
            static_host_keys,
            sites,
        }
    }
}

impl HostKeyStore for StoredHostKeys {
    fn get(&self, machine: &ResourceId) -> Option<String> {
        let from_manifest = self.static_host_keys.get(machine).cloned().flatten();
        from_manifest.or_else(|| self.pins.get(machine).map(|pin| pin.key))
    }

    fn put(&self, machine: &ResourceId, key: &str) -> io::Result<()> {
        self.pins.trust(machine, key).map_err(io::Error::other)
    }

    /// Uses the user's known hosts only for static hosts, to which the user may have logged in before. The address of
    /// any other machine may have belonged to someone else's machine.
    fn known_keys(&self, machine: &ResourceId, destination: &SshDestination) -> Vec<String> {
        if self.static_host_keys.contains_key(machine) {
            keys_known_to_user(destination)
        } else {
            self.sites.reported_host_key(machine).into_iter().collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest::load;

    #[test]
    fn host_key_of_the_manifest_precedes_the_pinned_one() {
        let text = r#"
apiVersion: quorate.dev/v1
kind: Cluster
metadata: {name: shop}
spec:
  providers: [{name: own, type: static}]
  nodePools:
    - name: w
      provider: own
      roles: [worker]
      hosts:
        - {address: 192.0.2.1, hostKey: ssh-ed25519 AAAA}
        - {address: 192.0.2.2}
"#;
        let manifest = Arc::new(load(text.as_bytes(), None).manifest.unwrap());
        let sites = MachineSites::new(&manifest, &Inventory::new(), &Default::default());
        let keys = StoredHostKeys::new(PinnedKeys::default(), &manifest, &[], Arc::new(sites));
        let machine = |number: u32| ResourceId::new(format!("shop/w/{number}"));
        for number in 1..=3 {
            keys.put(&machine(number), "ssh-ed25519 BBBB").unwrap();
        }
        assert_eq!(keys.get(&machine(1)).as_deref(), Some("ssh-ed25519 AAAA"));
        assert_eq!(keys.get(&machine(2)).as_deref(), Some("ssh-ed25519 BBBB"));
        let elsewhere = SshDestination {
            address: "192.0.2.3".to_owned(),
            port: None,
            user: None,
            key: SshIdentity::Agent,
        };
        assert_eq!(keys.known_keys(&machine(3), &elsewhere), [""; 0]);
    }
}
