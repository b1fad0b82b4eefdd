//! Security rules, and the application security groups that limit some rules to the machines with one role.
//!
//! An interface has only one network security group, so role-specific rules are in the region's group. Deny rules of
//! other programs are kept.

use super::arm::{self, ArmObject, group_of};
use super::isolation::{OTHER_MACHINES, OWN_MACHINES, VIRTUAL_NETWORK};
use super::{AzureAdapter, tags};
use crate::cloud::{CloudObject, DesiredObject, FirewallRule, LabelMap, without_closed};
use quorate_manifest::manifest::Role;
use quorate_model::call::ApiError;
use quorate_model::resource::{ANYWHERE, ResourceSpec, RolePorts};
use quorate_vendor_http::http::{FieldError, Identified, typed};
use reqwest::Method;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The roles that can have their own ports, with the names of their application security groups.
const ROLE_GROUPS: [(Role, &str); 2] = [
    (Role::ControlPlane, "control-planes"),
    (Role::LoadBalancer, "load-balancers"),
];

const ANY_PROTOCOL: &str = "any protocol";

/// Lower numbers are evaluated first. Azure accepts 100 to 4096; numbers below this one are left to other programs.
const FIRST_PRIORITY: u64 = 1_000;

/// The description of an ICMP rule that is limited to the SSH sources, and replaces the spec's rule for all addresses.
/// An ICMP rule must have the port `*`, and the management port policy of Azure landing zones denies that port from the
/// internet for every protocol.
const LIMITED_ICMP: &str = "ping from the sources of SSH";

/// The rules of a role, or of all machines if the role is `None`.
pub(super) type RoleRules = (Option<Role>, BTreeSet<FirewallRule>);

/// Returns the ID of a role's application security group, given the ID of another object in the region. Returns `None`
/// if the role has no ports of its own.
pub(super) fn role_group(sibling_id: &str, role: Role) -> Option<String> {
    let (_, name) = ROLE_GROUPS.iter().find(|(other, _)| *other == role)?;
    let group = group_of(sibling_id);
    Some(format!(
        "{group}/providers/microsoft.network/applicationsecuritygroups/{name}"
    ))
}

/// Creates an application security group, unless it exists.
pub(super) async fn ensure_role_group(
    cloud: &AzureAdapter,
    id: &str,
    region: &str,
    labels: &LabelMap,
) -> Result<(), ApiError> {
    if arm::read::<Value>(cloud.api(), id, &[]).await?.is_some() {
        return Ok(());
    }
    let body = json!({"location": region, "tags": tags::write(labels)});
    let result = arm::change(cloud.api(), Method::PUT, id, &body, &[]).await;
    result.map(drop)
}

fn spec(desired: DesiredObject<'_>) -> (&str, &[RolePorts]) {
    match &desired.resource.spec {
        ResourceSpec::Firewall { region, roles, .. } => (region.as_str(), roles.as_slice()),
        other => panic!("a {} has no rules", other.kind()),
    }
}

/// Returns the addresses from which a desired firewall allows SSH.
pub(super) fn ssh_sources(desired: DesiredObject<'_>) -> BTreeSet<String> {
    match &desired.resource.spec {
        ResourceSpec::Firewall { ssh, .. } => ssh.blocks(),
        other => panic!("a {} has no rules", other.kind()),
    }
}

pub(super) fn region(desired: DesiredObject<'_>) -> &str {
    spec(desired).0
}

/// Returns a spec's role-specific rules, followed by its rules for all machines.
pub(super) fn desired_rules(
    desired: DesiredObject<'_>,
    common_rules: &BTreeSet<FirewallRule>,
    existing: Option<(&CloudObject, &SecurityGroup)>,
) -> Vec<RoleRules> {
    // If the firewall already has this spec's fingerprint, a missing port was closed by hand, and stays closed.
    let same_spec = existing.filter(|(firewall, _)| {
        let labels = firewall.ownership.as_ref();
        labels.is_some_and(|labels| labels.fingerprint == desired.resource.spec.fingerprint())
    });
    let by_role = spec(desired).1.iter().map(|part| {
        let rules = FirewallRule::for_role(&part.ports);
        let rules = match same_spec {
            Some((_, group)) => without_closed(rules, &read(group, Some(part.role))),
            None => rules,
        };
        (Some(part.role), rules)
    });
    let mut by_role: Vec<_> = by_role.filter(|(_, rules)| !rules.is_empty()).collect();
    by_role.sort();
    by_role.push((None, common_rules.clone()));
    by_role
}

/// Returns the rules of an existing firewall, in the order of [`desired_rules`].
pub(super) fn read_all(firewall: &SecurityGroup) -> Vec<RoleRules> {
    let mut rules = read_role_rules(firewall);
    rules.push((None, read(firewall, None)));
    rules
}

/// Returns the role-specific rules of an existing firewall, ordered by role.
pub(super) fn read_role_rules(firewall: &SecurityGroup) -> Vec<RoleRules> {
    let roles = ROLE_GROUPS.iter().map(|(role, _)| Some(*role));
    let all = roles.map(|role| (role, read(firewall, role)));
    all.filter(|(_, rules)| !rules.is_empty()).collect()
}

/// A network security group.
pub(super) struct SecurityGroup {
    /// Each rule with its raw JSON, which is needed to write back the rules of other programs.
    rules: Vec<(Rule, Value)>,
    pub(super) has_interfaces: bool,
}

impl SecurityGroup {
    pub(super) fn read(firewall: &Value) -> Result<Self, FieldError> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Properties {
            security_rules: Vec<Value>,
            #[serde(default)]
            network_interfaces: Vec<IgnoredAny>,
        }
        let properties = typed::<ArmObject<Properties>>(firewall)?.properties;
        let rules = properties.security_rules.into_iter();
        let rules = rules.map(|raw| Ok((typed::<ArmObject<Rule>>(&raw)?.properties, raw)));
        Ok(Self {
            rules: rules.collect::<Result<_, FieldError>>()?,
            has_interfaces: !properties.network_interfaces.is_empty(),
        })
    }

    /// Returns all rules in the format of a request.
    pub(super) fn rule_bodies(&self) -> Vec<Value> {
        let rules = self.rules.iter().map(|(_, raw)| raw);
        rules
            .map(|it| json!({"name": it["name"], "properties": it["properties"]}))
            .collect()
    }

    /// Returns only the rules that allow traffic.
    pub(super) fn allowing_rules(&self) -> Vec<Value> {
        let mut rules = self.rule_bodies();
        rules.retain(|rule| rule["properties"]["access"] == "Allow");
        rules
    }

    fn has_rule(&self, name: &str, access: &str) -> bool {
        self.rules
            .iter()
            .any(|(rule, raw)| raw["name"] == name && rule.access == access)
    }

    /// Returns whether the group has the rules of [`super::isolation`].
    pub(super) fn is_isolated(&self) -> bool {
        self.has_rule(OWN_MACHINES, "Allow") || self.has_rule(OTHER_MACHINES, "Deny")
    }
}

/// A security rule. The port and the source are each either a single value or a list.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Rule {
    access: String,
    direction: String,
    protocol: String,
    priority: u64,
    destination_port_range: Option<String>,
    #[serde(default)]
    destination_port_ranges: Vec<String>,
    source_address_prefix: Option<String>,
    #[serde(default)]
    source_address_prefixes: Vec<String>,
    #[serde(default)]
    destination_application_security_groups: Vec<Identified>,
}

/// Returns the rules with which a firewall allows traffic to the machines with `role`, or to all machines.
pub(super) fn read(firewall: &SecurityGroup, role: Option<Role>) -> BTreeSet<FirewallRule> {
    let mut merged = BTreeMap::<_, BTreeSet<String>>::new();
    if role.is_none() && firewall.is_isolated() && !firewall.has_rule(OTHER_MACHINES, "Deny") {
        // Azure's default rule applies again.
        let peers = BTreeSet::from([VIRTUAL_NETWORK.to_owned()]);
        merged.insert((true, ANY_PROTOCOL.to_owned(), None), peers);
    }
    for (rule, raw) in &firewall.rules {
        let is_internal = raw["name"] == OWN_MACHINES
            && raw["properties"]["sourceApplicationSecurityGroups"][0].is_object();
        if rule.access != "Allow" || role_of(rule) != role || is_internal {
            continue;
        }
        let ports = rule
            .destination_port_ranges
            .iter()
            .chain(&rule.destination_port_range);
        let ports: Vec<_> = ports.filter(|port| !port.is_empty()).cloned().collect();
        let port = Some(ports.join(",")).filter(|ports| !ports.is_empty() && ports != "*");
        let traffic = (rule.direction == "Inbound", protocol(rule), port);
        let peers = merged.entry(traffic).or_default();
        match rule.source_address_prefix.as_deref() {
            None | Some("") => {}
            Some("*") => peers.extend(ANYWHERE.map(str::to_owned)),
            Some(one) => peers.extend([one.to_owned()]),
        }
        peers.extend(rule.source_address_prefixes.iter().cloned());
        if rule.protocol == "Icmp" && raw["properties"]["description"] == LIMITED_ICMP {
            peers.clear();
            peers.extend(ANYWHERE.map(str::to_owned));
        }
    }
    let rules = merged.into_iter();
    let rules = rules.map(|((inbound, protocol, port), peers)| FirewallRule {
        inbound,
        protocol,
        port,
        peers,
    });
    rules.collect()
}

fn protocol(rule: &Rule) -> String {
    match rule.protocol.as_str() {
        "*" => ANY_PROTOCOL.to_owned(),
        name => name.to_ascii_lowercase(),
    }
}

fn role_of(rule: &Rule) -> Option<Role> {
    let id = &rule.destination_application_security_groups.first()?.id;
    let name = id.rsplit('/').next()?;
    let mut groups = ROLE_GROUPS.iter();
    let found = groups.find(|(_, groups)| groups.eq_ignore_ascii_case(name));
    found.map(|(role, _)| *role)
}

/// Returns the `securityRules` field of the firewall with this ID. `existing` is its current state.
pub(super) fn write(
    id: &str,
    all_rules: &[RoleRules],
    ssh_sources: &BTreeSet<String>,
    existing: Option<&SecurityGroup>,
) -> Vec<Value> {
    let existing = existing.into_iter().flat_map(|group| &group.rules);
    let denials = existing.filter(|(rule, _)| rule.access == "Deny");
    let (taken, mut bodies): (BTreeSet<u64>, Vec<Value>) = denials
        .map(|(rule, raw)| (rule.priority, raw.clone()))
        .unzip();
    let mut priorities = (FIRST_PRIORITY..).filter(|priority| !taken.contains(priority));
    // The machines have no IPv6 addresses.
    let ipv4 = ssh_sources.iter().filter(|it| !it.contains(':'));
    let icmp_sources: BTreeSet<_> = ipv4.cloned().collect();
    let limits_icmp = !is_anywhere(ssh_sources) && !icmp_sources.is_empty();
    for (role, rules) in all_rules {
        for rule in rules {
            let (peers, description) =
                if limits_icmp && rule.protocol == "icmp" && is_anywhere(&rule.peers) {
                    (&icmp_sources, LIMITED_ICMP)
                } else {
                    (&rule.peers, rule.purpose())
                };
            for mut body in sources(peers) {
                let priority = priorities.next().expect("numbers have no end");
                let port = rule.port.as_deref();
                body["description"] = json!(description);
                body["protocol"] = json!(api_protocol(&rule.protocol));
                body["sourcePortRange"] = json!("*");
                body["destinationPortRange"] = json!(port.unwrap_or("*"));
                match role.and_then(|role| role_group(id, role)) {
                    Some(group) => {
                        body["destinationApplicationSecurityGroups"] = json!([{ "id": group }]);
                    }
                    None => body["destinationAddressPrefix"] = json!("*"),
                }
                body["access"] = json!("Allow");
                body["direction"] = json!(if rule.inbound { "Inbound" } else { "Outbound" });
                body["priority"] = json!(priority);
                let port = port.unwrap_or("all");
                let name = format!("{}-{port}-{priority}", rule.protocol);
                bodies.push(json!({"name": name, "properties": body}));
            }
        }
    }
    bodies
}

fn is_anywhere(peers: &BTreeSet<String>) -> bool {
    ANYWHERE.iter().all(|all| peers.contains(*all))
}

fn api_protocol(name: &str) -> &'static str {
    match name {
        "tcp" => "Tcp",
        "udp" => "Udp",
        "icmp" => "Icmp",
        _ => "*",
    }
}

/// Returns the source fields for `peers`, one value per rule. A rule cannot mix IPv4 and IPv6 blocks.
fn sources(peers: &BTreeSet<String>) -> Vec<Value> {
    if is_anywhere(peers) {
        return vec![json!({"sourceAddressPrefix": "*"})];
    }
    let (ipv6, ipv4): (Vec<_>, Vec<_>) = peers.iter().partition(|peer| peer.contains(':'));
    let families = [ipv4, ipv6].into_iter();
    let fields = families.filter_map(|blocks| match blocks.as_slice() {
        [] => None,
        [one] => Some(json!({ "sourceAddressPrefix": one })),
        many => Some(json!({ "sourceAddressPrefixes": many })),
    });
    fields.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIREWALL: &str =
        "/s/resourcegroups/g/providers/microsoft.network/networksecuritygroups/f";

    fn rule(protocol: &str, port: Option<&str>, peers: &[&str]) -> FirewallRule {
        FirewallRule {
            inbound: true,
            protocol: protocol.to_owned(),
            port: port.map(str::to_owned),
            peers: peers.iter().map(|peer| (*peer).to_owned()).collect(),
        }
    }

    #[test]
    fn rules_are_read_as_they_were_written() {
        let office = ["192.0.2.0/24", "198.51.100.0/24", "2001:db8::/32"];
        let everywhere = BTreeSet::from([
            rule("icmp", None, &ANYWHERE),
            rule("udp", Some("51820"), &["0.0.0.0/0"]),
            rule("tcp", Some("22"), &office),
            rule("tcp", Some("30000-32767"), &ANYWHERE),
        ]);
        let balancers = BTreeSet::from([rule("tcp", Some("443"), &ANYWHERE)]);
        let role = Some(Role::LoadBalancer);
        let all = [(None, everywhere.clone()), (role, balancers.clone())];
        let denial = json!({"name": "theirs", "properties":
            {"access": "Deny", "direction": "Inbound", "priority": 1_001, "protocol": "*"}});
        let old = json!({"properties": {"securityRules": [denial.clone()]}});
        let old = SecurityGroup::read(&old).unwrap();
        let written = write(
            FIREWALL,
            &all,
            &office.map(str::to_owned).into(),
            Some(&old),
        );
        let icmp = &written[1]["properties"];
        assert_eq!(icmp["protocol"], "Icmp");
        assert_eq!(icmp["sourceAddressPrefixes"], json!(office[..2]));
        assert_eq!(written[0], denial);
        let numbers: BTreeSet<_> = written
            .iter()
            .map(|rule| rule["properties"]["priority"].as_u64())
            .collect();
        // SSH needs two rules: one for each address family.
        assert_eq!((numbers.len(), written.len()), (7, 7));
        let firewall = json!({"properties": {"securityRules": written}});
        let firewall = SecurityGroup::read(&firewall).unwrap();
        assert_eq!(read(&firewall, None), everywhere);
        assert_eq!(read_role_rules(&firewall), [(role, balancers)]);
    }
}
