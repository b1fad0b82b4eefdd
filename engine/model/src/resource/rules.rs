//! The rules of a provider's firewall in a vendor-neutral text form, derived from a spec or reported by the provider.
//!
//! This module does not know any vendor's rule format.

use super::{OpenPort, ResourceSpec};
use ipnet::IpNet;
use quorate_manifest::manifest::{Protocol, Role};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// All IPv4 and all IPv6 addresses.
pub const ANYWHERE: [&str; 2] = ["0.0.0.0/0", "::/0"];

/// A firewall's rules by name, such as `tcp 443`, each with the source address blocks that it allows.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FirewallRules(BTreeMap<String, BTreeSet<String>>);

impl FirewallRules {
    /// Derives the rules from a spec. Returns `None` if it is not a firewall's spec.
    #[must_use]
    pub fn of(spec: &ResourceSpec) -> Option<Self> {
        let ResourceSpec::Firewall {
            mesh_port,
            public_ports,
            ssh,
            roles,
            ..
        } = spec
        else {
            return None;
        };
        let anywhere = || ANYWHERE.map(str::to_owned);
        let mut rules = Self::default();
        rules.add("icmp".to_owned(), None, anywhere());
        rules.add(format!("udp {mesh_port}"), None, anywhere());
        rules.add(format!("tcp {}", ssh.port), None, ssh.blocks());
        for port in public_ports {
            rules.add(format!("tcp {port}"), None, anywhere());
            rules.add(format!("udp {port}"), None, anywhere());
        }
        for group in roles {
            for open in &group.ports {
                let name = format!("{} {}", open.protocol.name(), open.port);
                rules.add(name, Some(group.role), open.blocks());
            }
        }
        Some(rules)
    }

    /// Parses the output of [`Self::to_text`]. Returns `None` if the text is not valid.
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok()
    }

    /// Serializes the rules for [`Self::from_text`].
    ///
    /// # Panics
    /// Never: rules are text.
    #[must_use]
    pub fn to_text(&self) -> String {
        serde_json::to_string(self).expect("rules are plain data")
    }

    /// Adds a rule for all machines, or for those with one role.
    pub fn add(
        &mut self,
        name: String,
        role: Option<Role>,
        from: impl IntoIterator<Item = String>,
    ) {
        self.0.entry(name + suffix(role)).or_default().extend(from);
    }

    /// The ports that are open for one role. Rules that no spec can express are left out.
    #[must_use]
    pub fn ports_of(&self, role: Role) -> Vec<OpenPort> {
        let open = |(name, blocks): (&String, &BTreeSet<String>)| {
            let (protocol, port) = name.strip_suffix(suffix(Some(role)))?.split_once(' ')?;
            let mut protocols = [Protocol::Tcp, Protocol::Udp].into_iter();
            let is_public = blocks.contains(ANYWHERE[0]);
            let sources = blocks.iter().filter(|_| !is_public);
            let open = OpenPort {
                port: port.parse().ok()?,
                protocol: protocols.find(|it| it.name() == protocol)?,
                from: sources.filter_map(|it| it.parse().ok()).collect(),
            };
            (is_public || !open.from.is_empty()).then_some(open)
        };
        self.0.iter().filter_map(open).collect()
    }

    /// Returns the name of each rule that differs from `other`, with a description of its sources on both sides.
    pub(crate) fn differences<'a>(
        &'a self,
        other: &'a Self,
    ) -> impl Iterator<Item = (&'a str, String, String)> {
        let names: BTreeSet<&String> = self.0.keys().chain(other.0.keys()).collect();
        let sides = names
            .into_iter()
            .map(move |name| (name, self.0.get(name), other.0.get(name)));
        sides
            .filter(|(_, own_sources, other_sources)| own_sources != other_sources)
            .map(|(name, own_sources, other_sources)| {
                (
                    name.as_str(),
                    describe_sources(own_sources),
                    describe_sources(other_sources),
                )
            })
    }

    /// Returns the names of the rules that open a TCP port on all machines and that `other` does not have.
    pub(crate) fn tcp_ports_missing_in(&self, other: &Self) -> Vec<String> {
        let is_port = |name: &str| {
            name.strip_prefix("tcp ")
                .is_some_and(|it| it.parse::<u16>().is_ok())
        };
        let names = self.0.keys();
        let missing = names.filter(|name| is_port(name) && !other.0.contains_key(*name));
        missing.cloned().collect()
    }

    /// Whether these rules allow nothing that `other` denies.
    #[must_use]
    pub fn is_within(&self, other: &Self) -> bool {
        self.0.iter().all(|(name, from)| {
            let others = other.0.get(name);
            others.is_some_and(|others| from.iter().all(|block| is_inside(block, others)))
        })
    }
}

impl OpenPort {
    /// Returns the source address blocks to which the port is open.
    #[must_use]
    pub fn blocks(&self) -> BTreeSet<String> {
        if self.from.is_empty() {
            ANYWHERE.map(str::to_owned).into()
        } else {
            self.from.iter().map(ToString::to_string).collect()
        }
    }
}

/// Whether one of `others` contains `block`, which may be a single address.
#[must_use]
pub fn is_inside(block: &str, others: &BTreeSet<String>) -> bool {
    let Some(network) = parse_block(block) else {
        return others.contains(block);
    };
    let mut others = others.iter().filter_map(|other| parse_block(other));
    others.any(|other| other.contains(&network))
}

/// Returns the suffix of the name of a rule that applies only to `role`.
fn suffix(role: Option<Role>) -> &'static str {
    match role {
        None => "",
        Some(Role::ControlPlane) => " of control planes",
        Some(Role::Worker) => " of workers",
        Some(Role::LoadBalancer) => " of load balancers",
    }
}

fn parse_block(text: &str) -> Option<IpNet> {
    let address = || text.parse::<IpAddr>().map(IpNet::from);
    text.parse().or_else(|_| address()).ok()
}

fn describe_sources(from: Option<&BTreeSet<String>>) -> String {
    match from {
        None => "closed".to_owned(),
        Some(from) if ANYWHERE.iter().all(|all| from.contains(*all)) => "open to all".to_owned(),
        Some(from) => {
            let from: Vec<_> = from.iter().map(String::as_str).collect();
            format!("open to {}", from.join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resource::RolePorts;

    /// A rule's name and its new source blocks; `None` removes the rule.
    type Change<'a> = (&'a str, Option<&'a [&'a str]>);

    fn rules(changes: &[Change<'_>]) -> FirewallRules {
        let spec = ResourceSpec::Firewall {
            region: "fsn1".to_owned(),
            mesh_port: 51_820,
            public_ports: Vec::new(),
            ssh: OpenPort {
                port: 2222,
                protocol: Default::default(),
                from: vec!["192.0.2.0/24".parse().unwrap()],
            },
            roles: vec![RolePorts {
                role: Role::LoadBalancer,
                pools: vec!["lb".to_owned()],
                ports: vec![OpenPort {
                    port: 443,
                    protocol: Default::default(),
                    from: Vec::new(),
                }],
            }],
        };
        let mut rules = FirewallRules::of(&spec).unwrap();
        for (name, from) in changes {
            match from {
                None => drop(rules.0.remove(*name).unwrap()),
                Some(from) => {
                    let from = from.iter().map(|block| (*block).to_owned());
                    rules.0.insert((*name).to_owned(), from.collect());
                }
            }
        }
        rules
    }

    #[test]
    fn closed_and_narrower_rules_are_within_the_others() {
        let desired = rules(&[]);
        assert_eq!(
            FirewallRules::from_text(&desired.to_text()),
            Some(desired.clone())
        );
        let https = "tcp 443 of load balancers";
        let cases: [(&[Change<'_>], bool); 8] = [
            (&[], true),
            (&[("icmp", None), (https, None)], true),
            (&[(https, Some(&["198.51.100.0/24"]))], true),
            (&[("tcp 2222", Some(&["192.0.2.128/25"]))], true),
            (&[("tcp 2222", Some(&["192.0.2.7"]))], true),
            (&[("tcp 2222", Some(&["192.0.0.0/16"]))], false),
            (&[("tcp 2222", Some(&ANYWHERE))], false),
            (&[("tcp 443", Some(&ANYWHERE)), ("icmp", None)], false),
        ];
        for (changes, within) in cases {
            assert_eq!(rules(changes).is_within(&desired), within, "{changes:?}");
        }
        let seen = rules(&[(https, None)]);
        let found: Vec<_> = desired.differences(&seen).collect();
        let (open, closed) = ("open to all".to_owned(), "closed".to_owned());
        assert_eq!(found, [(https, open, closed)]);
    }
}
