//! Derives firewall rules from a spec, and converts existing rules to the form that the engine compares.
//!
//! Does not know how a vendor writes a rule.

use quorate_manifest::manifest::Role;
use quorate_manifest::units::PortRange;
use quorate_model::resource::{ANYWHERE, FirewallRules, OpenPort, ResourceSpec, is_inside};
use std::collections::{BTreeMap, BTreeSet};

/// A firewall rule in a vendor-neutral form, so that desired and existing rules can be compared.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct FirewallRule {
    /// Whether the rule is for incoming traffic. Quorate creates only such rules.
    pub inbound: bool,
    /// `tcp`, `udp`, `icmp`.
    pub protocol: String,
    /// A port or a range; `None` for all ports.
    pub port: Option<String>,
    /// The CIDR blocks of the remote end.
    pub peers: BTreeSet<String>,
}

impl FirewallRule {
    /// Returns the rule's description, which users see at the vendor.
    #[must_use]
    pub fn purpose(&self) -> &'static str {
        match self.protocol.as_str() {
            "icmp" => "ping and path MTU",
            "udp" => "mesh or public",
            _ if self.port.as_deref() == Some("22") => "ssh",
            _ => "public",
        }
    }

    /// Returns the incoming traffic that a firewall's spec allows on every machine. Other incoming traffic is dropped,
    /// and all outgoing traffic is allowed.
    ///
    /// # Panics
    /// If the spec is not that of a firewall.
    #[must_use]
    pub fn for_all(spec: &ResourceSpec) -> BTreeSet<Self> {
        let ResourceSpec::Firewall {
            mesh_port,
            public_ports,
            ssh,
            ..
        } = spec
        else {
            panic!("a {} has no rules", spec.kind());
        };
        let anywhere = || BTreeSet::from(ANYWHERE.map(str::to_owned));
        let fixed = [
            ("icmp", None, anywhere()),
            ("udp", Some(PortRange::from(*mesh_port)), anywhere()),
            ("tcp", Some(PortRange::from(ssh.port)), ssh.blocks()),
        ];
        let public = public_ports
            .iter()
            .flat_map(|port| ["tcp", "udp"].map(|protocol| (protocol, Some(*port), anywhere())));
        Self::merge_by_port(fixed.into_iter().chain(public))
    }

    /// Returns the rules for ports that are open only on machines with one role.
    #[must_use]
    pub fn for_role(ports: &[OpenPort]) -> BTreeSet<Self> {
        let rules = ports.iter().map(|open| {
            (
                open.protocol.name(),
                Some(PortRange::from(open.port)),
                open.blocks(),
            )
        });
        Self::merge_by_port(rules)
    }

    /// Merges the rules into one per port, because vendors reject or merge duplicates.
    fn merge_by_port(
        rules: impl Iterator<Item = (&'static str, Option<PortRange>, BTreeSet<String>)>,
    ) -> BTreeSet<Self> {
        let mut ports = BTreeMap::<_, BTreeSet<String>>::new();
        for (protocol, port, peers) in rules {
            ports.entry((protocol, port)).or_default().extend(peers);
        }
        let rules = ports.into_iter().map(|((protocol, port), peers)| Self {
            inbound: true,
            protocol: protocol.to_owned(),
            port: port.map(|port| port.to_string()),
            peers,
        });
        rules.collect()
    }

    pub(crate) fn same_traffic(&self, other: &Self) -> bool {
        (self.inbound, &self.protocol, &self.port) == (other.inbound, &other.protocol, &other.port)
    }
}

/// Returns the desired rules without the traffic that somebody has blocked by hand. A rule that is missing from
/// `existing` is dropped, and a rule whose peers were narrowed stays narrow.
#[must_use]
pub fn without_closed(
    desired: BTreeSet<FirewallRule>,
    existing: &BTreeSet<FirewallRule>,
) -> BTreeSet<FirewallRule> {
    let still_open = desired.into_iter().filter_map(|desired| {
        let found = existing.iter().find(|rule| rule.same_traffic(&desired))?;
        let narrower = found
            .peers
            .iter()
            .all(|peer| is_inside(peer, &desired.peers));
        Some(if narrower { found.clone() } else { desired })
    });
    still_open.collect()
}

/// Adds existing rules to the set that the engine compares. `role` limits them to the machines with that role.
pub(super) fn add_observed_rules(
    observed: &mut FirewallRules,
    role: Option<Role>,
    rules: &BTreeSet<FirewallRule>,
) {
    for rule in rules {
        let mut traffic = rule.protocol.clone();
        if !rule.inbound {
            traffic.insert_str(0, "outgoing ");
        }
        if let Some(port) = &rule.port {
            traffic.push(' ');
            traffic.push_str(port);
        }
        observed.add(traffic, role, rule.peers.iter().cloned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::resource::RolePorts;

    fn open(port: u16, from: &[&str]) -> OpenPort {
        OpenPort {
            port,
            protocol: Default::default(),
            from: from.iter().map(|block| block.parse().unwrap()).collect(),
        }
    }

    fn spec(ssh: OpenPort, public: &[PortRange], balancers: &[OpenPort]) -> ResourceSpec {
        ResourceSpec::Firewall {
            region: "fra1".to_owned(),
            mesh_port: 51_820,
            public_ports: public.to_vec(),
            ssh,
            roles: vec![RolePorts {
                role: Role::LoadBalancer,
                pools: vec!["lb".to_owned()],
                ports: balancers.to_vec(),
            }],
        }
    }

    #[test]
    fn observed_rules_match_the_spec() {
        let office = ["192.0.2.0/24"];
        let [ssh, http, https] = [22_u16, 80, 443].map(PortRange::from);
        let node_ports = "30000-32767".parse().unwrap();
        let cases: [(OpenPort, &[PortRange]); 4] = [
            (OpenPort::ssh(), &[]),
            (open(2222, &office), &[http, https]),
            (open(22, &office), &[ssh]),
            (OpenPort::ssh(), &[http, node_ports]),
        ];
        for (ssh, public) in cases {
            let quic = OpenPort {
                protocol: quorate_manifest::manifest::Protocol::Udp,
                ..open(443, &[])
            };
            let balancers = [open(443, &[]), quic, open(6443, &office)];
            let spec = spec(ssh, public, &balancers);
            let mut observed = FirewallRules::default();
            add_observed_rules(&mut observed, None, &FirewallRule::for_all(&spec));
            let part = FirewallRule::for_role(&balancers);
            add_observed_rules(&mut observed, Some(Role::LoadBalancer), &part);
            assert_eq!(Some(observed), FirewallRules::of(&spec));
        }
    }

    #[test]
    fn without_closed_opens_nothing_again_and_closes_the_rest() {
        let [http, https, other] = [80_u16, 443, 8080].map(PortRange::from);
        let desired = FirewallRule::for_all(&spec(OpenPort::ssh(), &[http, https], &[]));
        assert_eq!(without_closed(desired.clone(), &desired), desired);
        // Somebody has restricted SSH, closed 80 and opened 8080.
        let theirs = spec(open(22, &["192.0.2.0/24"]), &[https, other], &[]);
        let kept = without_closed(desired, &FirewallRule::for_all(&theirs));
        let expected = spec(open(22, &["192.0.2.0/24"]), &[https], &[]);
        assert_eq!(kept, FirewallRule::for_all(&expected));
    }
}
