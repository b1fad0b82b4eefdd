//! Security groups: converts firewall rules to Neutron's requests, and its responses to firewall rules.

use super::creation::{create_dependent, find_unfinished, retry_if_unknown};
use super::ownership::{dependent_description, description_labels};
use super::responses::Port;
use super::services::{Services, services};
use super::{OpenStackAdapter, OpenStackApi};
use crate::cloud::{ApiChange, CloudObject, DesiredObject, FirewallRule, VendorApi};
use ipnet::IpNet;
use quorate_adapter_contract::labels::{self, region_of};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{FieldError, unless_missing};
use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

const FAMILIES: [(&str, &str); 2] = [("IPv4", "0.0.0.0/0"), ("IPv6", "::/0")];

#[derive(Deserialize)]
struct Group {
    id: String,
    description: String,
    security_group_rules: Vec<Rule>,
}

/// A security group to create.
#[derive(Serialize, Deserialize)]
pub(super) struct NewGroup {
    name: String,
    description: String,
    /// The description that marks the group as unfinished until its creation completes.
    dependent_description: String,
    rules: BTreeSet<NormalizedRule>,
}

/// A rule as Neutron returns it. A null field matches everything.
#[derive(Deserialize)]
struct Rule {
    id: Option<String>,
    direction: String,
    ethertype: String,
    protocol: Option<String>,
    port_range_min: Option<u64>,
    port_range_max: Option<u64>,
    remote_group_id: Option<String>,
    remote_ip_prefix: Option<String>,
}

/// A rule in a normalized form, in which desired rules can be compared with Neutron's.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct NormalizedRule {
    inbound: bool,
    /// Empty for all protocols.
    protocol: String,
    /// The first and the last port.
    ports: Option<(u64, u64)>,
    /// A CIDR block, or the ID of another group.
    peer: String,
}

impl NormalizedRule {
    fn read(rule: &Rule) -> Self {
        let family = FAMILIES.iter().find(|(name, _)| rule.ethertype == *name);
        let anywhere = family.map_or("", |(_, all)| *all);
        let group = rule
            .remote_group_id
            .as_ref()
            .map(|id| format!("group {id}"));
        let block = || to_cidr(rule.remote_ip_prefix.as_deref().unwrap_or(anywhere));
        let protocol = match rule.protocol.as_deref().unwrap_or_default() {
            "icmpv6" | "ipv6-icmp" | "58" | "1" => "icmp",
            "6" => "tcp",
            "17" => "udp",
            other => other,
        };
        Self {
            inbound: rule.direction == "ingress",
            protocol: protocol.to_owned(),
            ports: rule.port_range_min.zip(rule.port_range_max),
            peer: group.unwrap_or_else(block),
        }
    }

    fn all_egress() -> [Self; 2] {
        FAMILIES.map(|(_, all)| Self {
            inbound: false,
            protocol: String::new(),
            ports: None,
            peer: all.to_owned(),
        })
    }

    /// Returns one rule for each peer of `rules`, plus the rules that allow all egress traffic.
    fn desired(rules: &BTreeSet<FirewallRule>) -> BTreeSet<Self> {
        let per_peer = rules.iter().flat_map(|rule| {
            let port = rule.port.as_deref();
            let ports = port.map(|port| port.split_once('-').unwrap_or((port, port)));
            let ports = ports.and_then(|(low, high)| Some((low.parse().ok()?, high.parse().ok()?)));
            rule.peers.iter().map(move |peer| Self {
                inbound: rule.inbound,
                protocol: rule.protocol.clone(),
                ports,
                peer: to_cidr(peer),
            })
        });
        per_peer.chain(Self::all_egress()).collect()
    }

    fn request(&self, group_id: &str) -> Value {
        let is_v6 = self.peer.contains(':');
        let protocol = match self.protocol.as_str() {
            "" => None,
            "icmp" if is_v6 => Some("ipv6-icmp"),
            other => Some(other),
        };
        let mut rule = json!({
            "security_group_id": group_id,
            "direction": if self.inbound { "ingress" } else { "egress" },
            "ethertype": FAMILIES[usize::from(is_v6)].0,
            "protocol": protocol,
            "remote_ip_prefix": self.peer,
        });
        if let Some((first, last)) = self.ports {
            rule["port_range_min"] = json!(first);
            rule["port_range_max"] = json!(last);
        }
        rule
    }
}

/// Normalizes a CIDR block or a single address to CIDR notation.
fn to_cidr(text: &str) -> String {
    let address = || text.parse::<IpAddr>().map(IpNet::from);
    let block = text.parse::<IpNet>().or_else(|_| address());
    block.map_or_else(|_| text.to_owned(), |block| block.to_string())
}

/// Returns a group's rules, each with its ID.
fn existing_rules(group: &Group) -> Result<BTreeMap<NormalizedRule, &str>, FieldError> {
    let rules = group.security_group_rules.iter().map(|rule| {
        let id = rule
            .id
            .as_deref()
            .ok_or_else(|| FieldError::missing("id").within("security_group_rules"));
        Ok((NormalizedRule::read(rule), id?))
    });
    rules.collect()
}

pub(super) fn rules(group: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
    let group = group.read()?;
    let existing = existing_rules(&group)?;
    // Quorate allows all egress traffic. If the group does not, its egress rules are reported as a difference.
    let egress_is_open = NormalizedRule::all_egress()
        .iter()
        .all(|rule| existing.contains_key(rule));
    let mut merged = BTreeMap::<_, BTreeSet<String>>::new();
    for rule in existing
        .into_keys()
        .filter(|rule| rule.inbound || !egress_is_open)
    {
        let key = (rule.inbound, rule.protocol, rule.ports);
        merged.entry(key).or_default().insert(rule.peer);
    }
    let rules = merged
        .into_iter()
        .map(|((inbound, protocol, ports), peers)| FirewallRule {
            inbound,
            protocol: if protocol.is_empty() {
                "all".to_owned()
            } else {
                protocol
            },
            port: ports.map(|(first, last)| {
                if first == last {
                    first.to_string()
                } else {
                    format!("{first}-{last}")
                }
            }),
            peers,
        });
    Ok(rules.collect())
}

pub(super) fn body(
    cloud: &OpenStackAdapter,
    desired: DesiredObject<'_>,
    rules: &BTreeSet<FirewallRule>,
) -> Value {
    let rules = NormalizedRule::desired(rules);
    let region = region_of(&desired.resource.id);
    json!(NewGroup {
        name: desired.name.to_owned(),
        description: labels::encode_word(desired.labels),
        dependent_description: dependent_description(cloud.owner(), region),
        rules,
    })
}

/// Creates a group with its rules. The final labels are set last.
pub(super) async fn create(cloud: &OpenStackAdapter, new: &NewGroup) -> Result<Value, ApiError> {
    let Services { network: api, .. } = services(cloud).await?;
    let collection = &OpenStackApi::FIREWALLS;
    let label_map = description_labels(&new.description);
    let group: Group =
        match find_unfinished(api, collection, cloud.owner(), &new.name, &label_map).await? {
            Some(group) => group,
            None => {
                let fields = json!({"name": new.name, "description": new.dependent_description});
                create_dependent(api, collection, fields).await?
            }
        };
    let id = &group.id;
    if let Some(change) = missing_rules_change(id, &new.rules, &existing_rules(&group)?) {
        let ApiChange { method, path, body } = change;
        retry_if_unknown(api.change(method, &path, Some(&body)).await)?;
    }
    let update = json!({"security_group": {"description": new.description}});
    let path = format!("{}/{id}", collection.path);
    api.change(Method::PUT, &path, Some(&update)).await
}

/// Returns one atomic request that creates the missing rules, if there are any.
fn missing_rules_change(
    group_id: &str,
    desired: &BTreeSet<NormalizedRule>,
    existing: &BTreeMap<NormalizedRule, &str>,
) -> Option<ApiChange> {
    let missing = desired.iter().filter(|rule| !existing.contains_key(*rule));
    let missing: Vec<_> = missing.map(|rule| rule.request(group_id)).collect();
    let path = "/security-group-rules".to_owned();
    (!missing.is_empty()).then(|| ApiChange::post(path, json!({ "security_group_rules": missing })))
}

/// Returns the requests that update a group. Rules are added before any are removed.
pub(super) fn changes(
    group: &CloudObject,
    desired: DesiredObject<'_>,
    rules: &BTreeSet<FirewallRule>,
) -> Result<Vec<ApiChange>, FieldError> {
    let group: Group = group.read()?;
    let (rules, existing) = (NormalizedRule::desired(rules), existing_rules(&group)?);
    let mut changes: Vec<_> = missing_rules_change(&group.id, &rules, &existing)
        .into_iter()
        .collect();
    let surplus = existing.iter().filter(|(rule, _)| !rules.contains(*rule));
    changes.extend(surplus.map(|(_, id)| ApiChange::delete(format!("/security-group-rules/{id}"))));
    let description = labels::encode_word(desired.labels);
    if group.description != description {
        let path = format!("/security-groups/{}", group.id);
        let body = json!({"security_group": {"description": description}});
        changes.push(ApiChange::put(path, body));
    }
    Ok(changes)
}

/// Deletes a group. If ports still use it, it is removed from them first.
pub(super) async fn delete(cloud: &OpenStackAdapter, id: &str) -> Result<Value, ApiError> {
    let Services { network: api, .. } = services(cloud).await?;
    let path = format!("/security-groups/{id}");
    let deleted = api.change(Method::DELETE, &path, None).await;
    if !matches!(&deleted, Err(error) if error.class == ErrorClass::Busy) {
        return deleted;
    }
    let ports: Vec<Port> = api.list("/ports", &[], "ports").await?;
    for port in ports {
        let others: Vec<_> = port
            .security_groups
            .iter()
            .filter(|group| *group != id)
            .collect();
        if others.len() < port.security_groups.len() {
            let update = json!({"port": {"security_groups": others}});
            let path = format!("/ports/{}", port.id);
            unless_missing(api.change(Method::PUT, &path, Some(&update)).await)?;
        }
    }
    api.change(Method::DELETE, &path, None).await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses the rules of a Neutron group that has these entries.
    fn rules_of(entries: &[Value]) -> BTreeSet<FirewallRule> {
        let mut entries = entries.to_vec();
        entries
            .iter_mut()
            .for_each(|entry| entry["id"] = json!("r"));
        let body =
            json!({"id": "g", "name": "g", "description": "", "security_group_rules": entries});
        rules(&CloudObject::parse::<OpenStackApi>(body).unwrap()).unwrap()
    }

    fn rule(protocol: &str, port: Option<&str>, peers: &[&str]) -> FirewallRule {
        FirewallRule {
            inbound: true,
            protocol: protocol.to_owned(),
            port: port.map(str::to_owned),
            peers: peers.iter().map(|peer| (*peer).to_owned()).collect(),
        }
    }

    #[test]
    fn rules_survive_a_round_trip() {
        let desired = BTreeSet::from([
            rule("icmp", None, &["0.0.0.0/0", "::/0"]),
            rule("tcp", Some("22"), &["192.0.2.1/32"]),
            rule("udp", Some("30000-32767"), &["0.0.0.0/0", "::/0"]),
        ]);
        let requests = NormalizedRule::desired(&desired);
        let requests: Vec<_> = requests.iter().map(|rule| rule.request("g")).collect();
        assert_eq!(rules_of(&requests), desired);
        assert_eq!(requests.len(), 7, "with two for outgoing traffic");
    }

    /// Neutron omits fields that match everything, and some releases give protocols as numbers.
    #[test]
    fn rules_reads_neutrons_normalized_form() {
        let any = |family: &str| json!({"direction": "egress", "ethertype": family});
        let ping = json!({"direction": "ingress", "ethertype": "IPv6", "protocol": "58"});
        let both = [any("IPv4"), any("IPv6"), ping.clone()];
        assert_eq!(
            rules_of(&both),
            BTreeSet::from([rule("icmp", None, &["::/0"])])
        );
        let mut outgoing = rule("all", None, &["0.0.0.0/0"]);
        outgoing.inbound = false;
        let closed = rules_of(&[any("IPv4"), ping]);
        assert!(closed.contains(&outgoing), "{closed:?}");
    }
}
