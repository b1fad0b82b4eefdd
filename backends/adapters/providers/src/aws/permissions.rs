//! Converts between firewall rules and the permissions of a security group.
//!
//! This module sends no requests. A new group allows all outgoing traffic.

use super::listing::CommonFields;
use super::query::{Parameters, change};
use crate::cloud::{ApiChange, FirewallRule};
use quorate_vendor_http::http::{FieldError, from_text, or_empty, typed};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// A protocol and port range that is allowed for one peer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Permission {
    /// `tcp`, `udp`, `icmp`, `icmpv6`, or `-1` for all.
    protocol: String,
    /// First and last port; `-1` and `-1` for all.
    ports: (i64, i64),
    /// A CIDR block, or another security group.
    peer: String,
}

pub(super) type Permissions = BTreeSet<Permission>;

/// The default of a new group, which allows all outgoing traffic.
fn default_egress() -> Permissions {
    BTreeSet::from([Permission {
        protocol: "-1".to_owned(),
        ports: (-1, -1),
        peer: "0.0.0.0/0".to_owned(),
    }])
}

/// A placeholder for the permission's own group, whose ID is unknown until the group is created.
const SAME_GROUP: &str = "self";

/// Returns the permission with which a jump node reaches the SSH port of a private machine.
pub(super) fn from_same_group(port: u16) -> Permission {
    Permission {
        protocol: "tcp".to_owned(),
        ports: (port.into(), port.into()),
        peer: SAME_GROUP.to_owned(),
    }
}

/// Returns the permissions for the inbound rules.
pub(super) fn permissions_of(rules: &BTreeSet<FirewallRule>) -> Permissions {
    let mut permissions = Permissions::new();
    for rule in rules.iter().filter(|rule| rule.inbound) {
        let ports = rule.port.as_deref().map(|port| {
            let (first, last) = port.split_once('-').unwrap_or((port, port));
            (first.parse().unwrap_or(-1), last.parse().unwrap_or(-1))
        });
        for peer in &rule.peers {
            let protocol = match rule.protocol.as_str() {
                "icmp" if peer.contains(':') => "icmpv6",
                other => other,
            };
            permissions.insert(Permission {
                protocol: protocol.to_owned(),
                ports: ports.unwrap_or((-1, -1)),
                peer: peer.clone(),
            });
        }
    }
    permissions
}

#[derive(Deserialize)]
struct Group {
    #[serde(rename = "ipPermissions", deserialize_with = "or_empty")]
    incoming: Vec<Entry>,
    #[serde(rename = "ipPermissionsEgress", deserialize_with = "or_empty")]
    outgoing: Vec<Entry>,
}

/// A protocol and port range with all its peers. An entry for all protocols has no ports.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Entry {
    ip_protocol: String,
    #[serde(default = "all_ports", deserialize_with = "from_text")]
    from_port: i64,
    #[serde(default = "all_ports", deserialize_with = "from_text")]
    to_port: i64,
    ip_ranges: Option<Vec<Peer>>,
    ipv6_ranges: Option<Vec<Peer>>,
    groups: Option<Vec<Peer>>,
    prefix_list_ids: Option<Vec<Peer>>,
}

#[derive(Deserialize)]
struct Peer {
    #[serde(
        rename = "cidrIp",
        alias = "cidrIpv6",
        alias = "groupId",
        alias = "prefixListId"
    )]
    name: String,
}

fn all_ports() -> i64 {
    -1
}

fn flatten_entries(entries: Vec<Entry>) -> Permissions {
    let mut permissions = Permissions::new();
    for entry in entries {
        let lists = [
            entry.ip_ranges,
            entry.ipv6_ranges,
            entry.groups,
            entry.prefix_list_ids,
        ];
        permissions.extend(
            lists
                .into_iter()
                .flatten()
                .flatten()
                .map(|peer| Permission {
                    protocol: entry.ip_protocol.clone(),
                    ports: (entry.from_port, entry.to_port),
                    peer: peer.name,
                }),
        );
    }
    permissions
}

pub(super) fn rules(group: &Value) -> Result<BTreeSet<FirewallRule>, FieldError> {
    let id = &group["id"];
    let group: Group = typed(group)?;
    let mut merged = BTreeMap::<_, BTreeSet<String>>::new();
    // No spec has the permission of `from_same_group`, so it must not be shown as a difference.
    let is_for_jump_nodes =
        |it: &Permission| *id == it.peer && it.protocol == "tcp" && it.ports.0 == it.ports.1;
    let incoming = flatten_entries(group.incoming).into_iter();
    let incoming = incoming.filter(|it| !is_for_jump_nodes(it));
    let incoming = incoming.map(|it| (true, it));
    let mut outgoing = flatten_entries(group.outgoing);
    if outgoing == default_egress() {
        // Only egress rules other than the default are reported as a difference.
        outgoing.clear();
    }
    let outgoing = outgoing.into_iter().map(|it| (false, it));
    for (inbound, it) in incoming.chain(outgoing) {
        let protocol = match it.protocol.as_str() {
            "icmpv6" => "icmp".to_owned(),
            "-1" => "all".to_owned(),
            _ => it.protocol,
        };
        let port = match it.ports {
            (-1, _) => None,
            (first, last) if first == last => Some(first.to_string()),
            (first, last) => Some(format!("{first}-{last}")),
        };
        let peers = merged.entry((inbound, protocol, port)).or_default();
        peers.insert(it.peer);
    }
    let rules = merged.into_iter();
    let rules = rules.map(|((inbound, protocol, port), peers)| FirewallRule {
        inbound,
        protocol,
        port,
        peers,
    });
    Ok(rules.collect())
}

fn parameters(group_id: &str, permissions: &Permissions) -> Parameters {
    let mut form = Parameters::default().with("GroupId", group_id);
    for (at, it) in permissions.iter().enumerate() {
        let entry = format!("IpPermissions.{}", at + 1);
        let (list, name) = match it.peer.as_str() {
            peer if peer.starts_with("sg-") => ("Groups", "GroupId"),
            peer if peer.starts_with("pl-") => ("PrefixListIds", "PrefixListId"),
            peer if peer.contains(':') => ("Ipv6Ranges", "CidrIpv6"),
            _ => ("IpRanges", "CidrIp"),
        };
        form = form
            .with(format!("{entry}.IpProtocol"), &it.protocol)
            .with(format!("{entry}.{list}.1.{name}"), &it.peer);
        if it.protocol != "-1" {
            form = form
                .with(format!("{entry}.FromPort"), it.ports.0)
                .with(format!("{entry}.ToPort"), it.ports.1);
        }
    }
    form
}

/// Returns the changes that give a group these permissions. Permissions are added before others are revoked.
pub(super) fn rule_changes(
    group: &Value,
    desired: &Permissions,
) -> Result<Vec<ApiChange>, FieldError> {
    let CommonFields { id, region, .. } = typed(group)?;
    let group: Group = typed(group)?;
    let with_id = |mut it: Permission| {
        if it.peer == SAME_GROUP {
            it.peer.clone_from(&id);
        }
        it
    };
    let desired: Permissions = desired.iter().cloned().map(with_id).collect();
    let directions = [
        ("Ingress", flatten_entries(group.incoming), desired),
        ("Egress", flatten_entries(group.outgoing), default_egress()),
    ];
    let (mut authorizations, mut revocations) = (Vec::new(), Vec::new());
    for (direction, existing, desired) in directions {
        let missing: Permissions = desired.difference(&existing).cloned().collect();
        let surplus: Permissions = existing.difference(&desired).cloned().collect();
        let parts = [
            (&mut authorizations, "Authorize", missing),
            (&mut revocations, "Revoke", surplus),
        ];
        for (changes, verb, part) in parts {
            if !part.is_empty() {
                let action = format!("{verb}SecurityGroup{direction}");
                changes.push(change(&action, &region, &parameters(&id, &part)));
            }
        }
    }
    authorizations.extend(revocations);
    Ok(authorizations)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::resource::{OpenPort, ResourceSpec};
    use serde_json::json;

    #[test]
    fn rules_and_permissions_round_trip() {
        let desired = FirewallRule::for_all(&ResourceSpec::Firewall {
            region: "eu-central-1".to_owned(),
            mesh_port: 51_820,
            public_ports: vec![443_u16.into(), "30000-32767".parse().unwrap()],
            ssh: OpenPort::ssh(),
            roles: Vec::new(),
        });
        let entries = permissions_of(&desired);
        let entries = entries.iter().map(|it| {
            let (list, name) = if it.peer.contains(':') {
                ("ipv6Ranges", "cidrIpv6")
            } else {
                ("ipRanges", "cidrIp")
            };
            let (first, last) = (it.ports.0.to_string(), it.ports.1.to_string());
            json!({"ipProtocol": it.protocol, "fromPort": first, "toPort": last,
                (list): [{(name): it.peer}]})
        });
        let egress = json!([{"ipProtocol": "-1", "ipRanges": [{"cidrIp": "0.0.0.0/0"}]}]);
        let entries: Vec<_> = entries.collect();
        let mut group = json!({"id": "g", "name": "g", "region": "r", "ipPermissions": entries, "ipPermissionsEgress": egress});
        assert_eq!(rules(&group).unwrap(), desired);
        assert_eq!(rule_changes(&group, &permissions_of(&desired)).unwrap(), []);
        // Somebody has forbidden outgoing traffic.
        group["ipPermissionsEgress"] = Value::Null;
        let opened = rule_changes(&group, &permissions_of(&desired)).unwrap();
        assert_eq!(opened.len(), 1);
        assert_eq!(opened[0].path, "AuthorizeSecurityGroupEgress");
        group.as_object_mut().unwrap().remove("ipPermissions");
        let error = rules(&group).unwrap_err();
        assert_eq!(error.to_string(), "missing field `ipPermissions`");
    }
}
