//! Converts between Quorate's firewall rules and Compute Engine's. A Compute Engine rule has only one set of sources,
//! so one firewall consists of several rules.
//!
//! An additional main rule has the firewall's own name and its labels. It is disabled, so it allows nothing.
//!
//! A rule without a target applies to all instances of its network. In an existing network, each rule therefore
//! targets a tag that only the machines of its firewall have.
//!
//! A rule cannot mix IPv4 and IPv6 sources. The networks are IPv4-only, so a rule's IPv6 sources are only recorded in
//! its description.

use super::names::{
    described_labels, full_name, last_part, project_of, role_tag, unique_name, unique_tag,
    vendor_name,
};
use super::networks::is_own_network;
use crate::cloud::{CloudObject, DesiredObject, FirewallRule, LabelMap};
use ipnet::Ipv6Net;
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::{self, OwnershipLabels};
use quorate_model::resource::ResourceSpec;
use quorate_vendor_http::http::FieldError;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(super) const PATH: &str = "/global/firewalls";

/// A Compute Engine firewall rule. The API omits fields that are empty or false.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Rule {
    pub(super) name: String,
    #[serde(default)]
    pub(super) description: String,
    pub(super) network: String,
    direction: String,
    #[serde(default)]
    allowed: Vec<Allowed>,
    #[serde(default)]
    source_ranges: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    source_tags: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    target_tags: Vec<String>,
    #[serde(default)]
    disabled: bool,
}

#[derive(Clone, Serialize, Deserialize)]
struct Allowed {
    #[serde(rename = "IPProtocol")]
    protocol: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    ports: Vec<String>,
}

/// All rules of one firewall, in the form that the shared adapter receives.
#[derive(Serialize, Deserialize)]
pub(super) struct GoogleFirewall {
    name: String,
    network: String,
    description: String,
    /// The rule with the labels.
    pub(super) main: Rule,
    pub(super) parts: Vec<Rule>,
}

impl Rule {
    /// Returns the firewall's name, if this is its main rule.
    fn firewall_name(&self) -> Option<String> {
        let name = full_name(&described_labels(&self.description)?)?;
        let is_unique_name = |it: OwnershipLabels| self.name == unique_tag(it.owner.uid, &it.id);
        let is_main =
            self.name == vendor_name(&name) || self.ownership().is_some_and(is_unique_name);
        is_main.then_some(name)
    }

    /// The labels of its firewall, if Quorate created the rule.
    pub(super) fn ownership(&self) -> Option<OwnershipLabels> {
        OwnershipLabels::from_map(&described_labels(&self.description)?)
    }

    /// Returns the path of the rule's collection, which is in its network's project.
    pub(super) fn collection(&self) -> String {
        let project = project_of(&self.network).map(|it| format!("/projects/{it}"));
        format!("{}{PATH}", project.unwrap_or_default())
    }

    pub(super) fn path(&self) -> String {
        format!("{}/{}", self.collection(), self.name)
    }

    pub(super) fn is_equivalent(&self, other: &Self) -> bool {
        self.allowed_traffic() == other.allowed_traffic()
            && self.description == other.description
            && self.target_tags == other.target_tags
            && self.source_tags == other.source_tags
            && self.disabled == other.disabled
    }

    fn allowed_traffic(&self) -> BTreeSet<FirewallRule> {
        let ipv6_sources = self.description.split(' ');
        let ipv6_sources = ipv6_sources.filter(|word| word.parse::<Ipv6Net>().is_ok());
        let peers = self
            .source_ranges
            .iter()
            .cloned()
            .chain(ipv6_sources.map(str::to_owned));
        // Omit the firewall's own tag, because the spec does not list the cluster's own machines as a source.
        let tagged = self
            .source_tags
            .iter()
            .filter(|tag| !self.target_tags.contains(tag));
        let tagged = tagged.map(|tag| format!("tag {tag}"));
        let peers: BTreeSet<_> = peers.chain(tagged).collect();
        let mut rules = BTreeSet::new();
        for allowed in self.allowed.iter().filter(|_| !self.disabled) {
            let all_ports = allowed.ports.is_empty().then_some(None);
            let ports = allowed.ports.iter().cloned().map(Some).chain(all_ports);
            rules.extend(ports.map(|port| FirewallRule {
                inbound: self.direction != "EGRESS",
                protocol: allowed.protocol.clone(),
                port,
                peers: peers.clone(),
            }));
        }
        rules
    }
}

/// Assembles a firewall from its rules. Returns `None` if the main rule is missing.
pub(super) fn firewall_of(rules: &[Rule]) -> Option<Value> {
    let (name, main) = rules
        .iter()
        .find_map(|rule| Some((rule.firewall_name()?, rule)))?;
    let parts = rules.iter().filter(|rule| rule.name != main.name);
    Some(json!(GoogleFirewall {
        name,
        network: last_part(&main.network).to_owned(),
        description: main.description.clone(),
        main: main.clone(),
        parts: parts.cloned().collect(),
    }))
}

/// Returns the traffic that an existing firewall allows.
pub(super) fn rules(firewall: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
    let parts = firewall.read::<GoogleFirewall>()?.parts;
    Ok(parts.iter().flat_map(Rule::allowed_traffic).collect())
}

/// Converts a firewall to Compute Engine rules, with the main rule last.
pub(super) fn vendor_rules(
    owner: &Owner,
    desired: DesiredObject<'_>,
    network: &str,
    rules: &BTreeSet<FirewallRule>,
) -> Vec<Rule> {
    let encoded = encode_unfinished(desired.labels);
    let id = &desired.resource.id;
    let (base_name, own_tag) = if is_own_network(owner, region(desired), network) {
        (desired.name.to_owned(), None)
    } else {
        (unique_name(owner.uid, id), Some(unique_tag(owner.uid, id)))
    };
    let role = labels::role_of_firewall(id).map(|(_, role)| role_tag(role));
    let tag = own_tag.clone().or(role);
    let main = Rule {
        name: vendor_name(&base_name),
        description: labels::encode_word(desired.labels),
        network: network.to_owned(),
        direction: "INGRESS".to_owned(),
        allowed: vec![Allowed {
            protocol: "icmp".to_owned(),
            ports: Vec::new(),
        }],
        source_ranges: vec!["0.0.0.0/0".to_owned()],
        source_tags: Vec::new(),
        target_tags: Vec::from_iter(own_tag.clone()),
        disabled: true,
    };
    let to_vendor_rule = |rule: &FirewallRule| {
        let (ipv6, ipv4): (Vec<&str>, Vec<&str>) = rule
            .peers
            .iter()
            .map(String::as_str)
            .partition(|peer| peer.contains(':'));
        let port = rule.port.as_deref();
        let name = [Some(base_name.as_str()), Some(rule.protocol.as_str()), port];
        let name: Vec<_> = name.into_iter().flatten().collect();
        let ipv6_note = if ipv4.is_empty() {
            String::new()
        } else {
            ipv6.iter().map(|peer| format!(" {peer}")).collect()
        };
        // A rule without sources would allow traffic from everywhere.
        let sources = if ipv4.is_empty() { ipv6 } else { ipv4 };
        Rule {
            name: vendor_name(&name.join("-")),
            description: format!("{encoded} {}{ipv6_note}", rule.purpose()),
            allowed: vec![Allowed {
                protocol: rule.protocol.clone(),
                ports: Vec::from_iter(rule.port.clone()),
            }],
            source_ranges: sources.into_iter().map(str::to_owned).collect(),
            // A jump node connects from its private address, which `firewall.ssh` need not list.
            source_tags: Vec::from_iter(own_tag.clone().filter(|_| is_ssh(desired, rule))),
            target_tags: Vec::from_iter(tag.clone()),
            disabled: false,
            ..main.clone()
        }
    };
    let mut converted: Vec<Rule> = rules.iter().map(to_vendor_rule).collect();
    converted.push(main);
    converted
}

fn is_ssh(desired: DesiredObject<'_>, rule: &FirewallRule) -> bool {
    let ResourceSpec::Firewall { ssh, .. } = &desired.resource.spec else {
        return false;
    };
    rule.protocol == "tcp" && rule.port == Some(ssh.port.to_string())
}

pub(super) fn region(desired: DesiredObject<'_>) -> &str {
    match &desired.resource.spec {
        ResourceSpec::Firewall { region, .. } => region,
        other => panic!("a {} is no firewall", other.kind()),
    }
}

/// Encodes labels with fingerprint 0, which marks an object as incomplete.
pub(super) fn encode_unfinished(label_map: &LabelMap) -> String {
    let mut label_map = label_map.clone();
    label_map.insert(labels::FINGERPRINT.to_owned(), format!("{:016x}", 0));
    labels::encode_word(&label_map)
}
