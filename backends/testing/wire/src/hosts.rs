//! The hosts of a scenario with their addresses, and the zones that name servers serve.
//!
//! The hosts are two name servers for each DNS provider, each load balancer machine that clients use, and one host for
//! each client population. Must not know sockets or time.

use crate::finding::unsupported;
use quorate_chaos::scenario::Scenario;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{
    self, Dns, DnsCheck, LbKind, LbRole, LoadBalancer, Manifest, Role,
};
use quorate_model::random::SeededRng;
use quorate_model::resource::ResourceId;
use quorate_model::topology::{Node, Topology, TopologyInputs};
use quorate_name_server::check::{CheckProtocol, HealthCheck};
use quorate_name_server::config::{DnsConfig, RecordKind, RecordSetConfig, ZoneConfig};
use quorate_world::fault::{FaultTarget, TargetCandidate};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// The number of name servers per provider. A zone has at least two (RFC 1034, section 4.1).
const NAME_SERVERS: usize = 2;

/// The maximum number of hosts. More hosts make runs too slow: turmoil checks every link on every tick.
const HOSTS_MAX: usize = 12;

/// A host that runs the name server.
#[derive(Debug, Clone)]
pub(crate) struct NameServerHost {
    /// The host's name, `provider/number`.
    pub(crate) name: String,
    pub(crate) provider: String,
    pub(crate) address: Ipv4Addr,
}

/// A host that runs a load balancer.
#[derive(Debug, Clone)]
pub(crate) struct LoadBalancerHost {
    /// The ID of its machine.
    pub(crate) id: ResourceId,
    pub(crate) address: Ipv4Addr,
    /// The indexes of its services in [`WireHosts::services`].
    pub(crate) services: Vec<usize>,
}

/// A load balancer's listener with its backends.
#[derive(Debug, Clone)]
pub(crate) struct WireService {
    /// The service's name, `balancer/listener`.
    pub(crate) name: String,
    pub(crate) port: u16,
    pub(crate) backends: Vec<ResourceId>,
}

/// A host that runs clients.
#[derive(Debug, Clone)]
pub(crate) struct ClientHost {
    pub(crate) address: Ipv4Addr,
    pub(crate) service: usize,
    /// The provider of the DNS name that clients use.
    pub(crate) provider: String,
    pub(crate) hostname: String,
}

/// The hosts of a run.
#[derive(Debug, Clone)]
pub(crate) struct WireHosts {
    pub(crate) topology: Topology,
    pub(crate) name_servers: Vec<NameServerHost>,
    /// The configuration of the name servers, by provider.
    pub(crate) dns_configs: BTreeMap<String, DnsConfig>,
    pub(crate) load_balancers: Vec<LoadBalancerHost>,
    pub(crate) services: Vec<WireService>,
    /// One host for each client population, in the scenario's order.
    pub(crate) clients: Vec<ClientHost>,
}

impl WireHosts {
    /// Builds the hosts. Rejects a scenario whose clients have no TCP listener or no DNS name, or that needs too many
    /// hosts.
    pub(crate) fn new(scenario: &Scenario, manifest: &Manifest) -> Result<Self, Box<Finding>> {
        let manifest = Arc::new(manifest.clone());
        let topology =
            Topology::resolve(&manifest, &TopologyInputs::default()).map_err(|error| {
                let at = Path::root().field("manifest");
                Box::new(unsupported(&at, error.to_string(), ""))
            })?;
        let mut hosts = Self {
            topology,
            name_servers: Vec::new(),
            dns_configs: BTreeMap::new(),
            load_balancers: Vec::new(),
            services: Vec::new(),
            clients: Vec::new(),
        };
        for (index, clients) in scenario.clients.iter().enumerate() {
            let at = Path::root().field("clients").index(index).field("through");
            let refuse = |why: &str, fix: &str| Box::new(unsupported(&at, why, fix));
            let (balancer, listener) = clients.through.split_once('/').unwrap_or_default();
            let (balancer, listener) =
                find_listener(&manifest, balancer, listener).ok_or_else(|| {
                    refuse(
                        "there is no such load balancer listener",
                        "name a `balancer/role`",
                    )
                })?;
            if listener.protocol != manifest::Protocol::Tcp {
                return Err(refuse(
                    "`--world wire` supports only TCP clients",
                    "choose a listener with protocol TCP",
                ));
            }
            let dns = manifest
                .spec
                .dns
                .iter()
                .find(|dns| dns.load_balancer == balancer.name);
            let dns = dns.ok_or_else(|| {
                refuse(
                    "the load balancer has no DNS name",
                    "give it one in `spec.dns`",
                )
            })?;
            let service = hosts.add_service(balancer, listener);
            let check = dns.health_check;
            let check = check.filter(|_| manifest.spec.checks_addresses(&dns.provider));
            hosts.add_record(dns, balancer, check);
            let number = u8::try_from(index + 1).unwrap_or(u8::MAX);
            hosts.clients.push(ClientHost {
                address: Ipv4Addr::new(203, 0, 113, number),
                service,
                provider: dns.provider.clone(),
                hostname: format!("{}.", dns.full_name()),
            });
        }
        let count = hosts.count();
        if count > HOSTS_MAX {
            let at = Path::root().field("clients");
            let message = format!(
                "the scenario needs {count} hosts, but `--world wire` supports at most \
                     {HOSTS_MAX}"
            );
            return Err(Box::new(unsupported(
                &at,
                message,
                "use fewer client groups",
            )));
        }
        Ok(hosts)
    }

    /// Adds a service and its load balancers, unless it already exists. Returns its index.
    fn add_service(&mut self, balancer: &LoadBalancer, listener: &LbRole) -> usize {
        let name = format!("{}/{}", balancer.name, listener.name);
        if let Some(known) = self.services.iter().position(|known| known.name == name) {
            return known;
        }
        let index = self.services.len();
        let is_backend = |node: &&Node| {
            let pool = self.topology.pool_name(node);
            let is_chosen = listener.target_pools.iter().any(|target| target == pool);
            let has_role = match listener.kind {
                LbKind::Api => node.has_role(Role::ControlPlane),
                LbKind::Ingress => node.has_role(Role::Worker),
            };
            if listener.target_pools.is_empty() {
                has_role
            } else {
                is_chosen
            }
        };
        let backends = self.topology.nodes.iter().filter(is_backend);
        self.services.push(WireService {
            name,
            port: listener.port,
            backends: backends.map(|node| node.id.clone()).collect(),
        });
        let machines: Vec<ResourceId> = self
            .topology
            .load_balancer_nodes(balancer)
            .map(|node| node.id.clone())
            .collect();
        for id in machines {
            match self.load_balancers.iter_mut().find(|known| known.id == id) {
                Some(known) => known.services.push(index),
                None => {
                    let octet = u8::try_from(self.load_balancers.len() + 1).unwrap_or(u8::MAX);
                    self.load_balancers.push(LoadBalancerHost {
                        id,
                        address: Ipv4Addr::new(198, 51, 100, octet),
                        services: vec![index],
                    });
                }
            }
        }
        index
    }

    /// Adds a DNS record to its zone, unless it already exists.
    fn add_record(&mut self, dns: &Dns, balancer: &LoadBalancer, check: Option<DnsCheck>) {
        let host_of = |node: &Node| self.load_balancers.iter().find(|known| known.id == node.id);
        let balancer_hosts = self
            .topology
            .load_balancer_nodes(balancer)
            .filter_map(host_of);
        let values: Vec<String> = balancer_hosts
            .map(|known| known.address.to_string())
            .collect();
        let port = balancer.listeners.first().map(|role| role.port);
        let check = check.zip(port).map(|(settings, port)| HealthCheck {
            interval: settings.interval,
            timeout: settings.timeout,
            threshold: settings.threshold,
            ..HealthCheck::new(CheckProtocol::Tcp, port)
        });
        if !self.dns_configs.contains_key(&dns.provider) {
            for number in 1..=NAME_SERVERS {
                let octet = u8::try_from(self.name_servers.len() + 1).unwrap_or(u8::MAX);
                self.name_servers.push(NameServerHost {
                    name: format!("{}/{number}", dns.provider),
                    provider: dns.provider.clone(),
                    address: Ipv4Addr::new(192, 0, 2, octet),
                });
            }
        }
        let config = self.dns_configs.entry(dns.provider.clone()).or_default();
        let record = RecordSetConfig {
            name: dns.hostname.clone(),
            kind: RecordKind::A,
            ttl: Some(dns.ttl),
            values,
            check,
            labels: BTreeMap::new(),
        };
        let zone = match config.zones.iter().position(|zone| zone.zone == dns.zone) {
            Some(known) => &mut config.zones[known],
            None => {
                let zone = dns.zone.clone();
                config.zones.push(ZoneConfig {
                    zone,
                    ..ZoneConfig::default()
                });
                config.zones.last_mut().expect("it was just added")
            }
        };
        if !zone.records.iter().any(|known| known.name == record.name) {
            zone.records.push(record);
        }
    }

    /// Returns the [`label`] of each load balancer machine, by the target of its health check.
    pub(crate) fn check_labels(&self) -> BTreeMap<String, String> {
        let mut labels = BTreeMap::new();
        for balancer in &self.load_balancers {
            for service in &self.services {
                let target = format!("tcp://{}:{}", balancer.address, service.port);
                labels.insert(target, label(&balancer.id).to_owned());
            }
        }
        labels
    }

    pub(crate) fn count(&self) -> usize {
        self.name_servers.len() + self.load_balancers.len() + self.clients.len()
    }

    /// Returns the machines that a fault's target selects, in the order of their IDs.
    pub(crate) fn pick_machines(&self, target: &FaultTarget, rng: &mut SeededRng) -> Vec<&Node> {
        let pools = &self.topology.manifest.spec.node_pools;
        let matches = |node: &&Node| {
            target.matches(&TargetCandidate {
                provider: &node.provider,
                region: &node.region,
                zone: &node.zone,
                pool: &pools[node.pool].name,
                name: label(&node.id),
                roles: &node.roles,
                labels: &pools[node.pool].labels,
            })
        };
        let matching = self.topology.nodes.iter().filter(matches).collect();
        target.pick.pick(matching, |_| false, rng)
    }

    /// Returns the name servers of the target's provider that the target selects.
    pub(crate) fn pick_name_servers(
        &self,
        target: &FaultTarget,
        rng: &mut SeededRng,
    ) -> Vec<&NameServerHost> {
        let is_match =
            |server: &&NameServerHost| Some(&server.provider) == target.provider.as_ref();
        let matching = self.name_servers.iter().filter(is_match).collect();
        target.pick.pick(matching, |_| false, rng)
    }
}

fn find_listener<'a>(
    manifest: &'a Manifest,
    balancer: &str,
    listener: &str,
) -> Option<(&'a LoadBalancer, &'a LbRole)> {
    let balancers = &manifest.spec.load_balancers;
    let balancer = balancers.iter().find(|known| known.name == balancer)?;
    let listener = balancer
        .listeners
        .iter()
        .find(|known| known.name == listener)?;
    Some((balancer, listener))
}

/// Returns a machine's label, `pool/number`.
pub(crate) fn label(machine: &ResourceId) -> &str {
    let text = machine.as_str();
    text.split_once('/').map_or(text, |(_, rest)| rest)
}
