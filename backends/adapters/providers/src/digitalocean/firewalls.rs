//! Converts firewall rules to DigitalOcean's requests, and its responses to rules.

use super::DigitalOceanAdapter;
use super::tags::TAGS;
use crate::cloud::{CloudObject, DesiredObject, FirewallRule};
use quorate_adapter_contract::labels;
use quorate_model::call::ApiError;
use quorate_vendor_http::http::{FieldError, or_empty};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The protocols to allow for outgoing traffic, because a firewall drops all traffic that it does not list.
const PROTOCOLS: [&str; 3] = ["icmp", "tcp", "udp"];

const ANYWHERE: [&str; 2] = ["0.0.0.0/0", "::/0"];

const ALL_PORTS: &str = "0";

/// A firewall, whose lists may be null.
#[derive(Deserialize)]
pub(super) struct Firewall {
    #[serde(deserialize_with = "or_empty")]
    inbound_rules: Vec<Rule>,
    #[serde(deserialize_with = "or_empty")]
    outbound_rules: Vec<Rule>,
    #[serde(deserialize_with = "or_empty")]
    pub(super) tags: Vec<String>,
}

#[derive(Deserialize)]
struct Rule {
    protocol: String,
    /// `None` for ICMP.
    ports: Option<String>,
    /// The peers by kind: addresses, tags or droplets.
    #[serde(alias = "destinations")]
    sources: BTreeMap<String, Option<Vec<Value>>>,
}

/// The rules of an existing firewall.
pub(super) fn rules(firewall: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
    let firewall: Firewall = firewall.read()?;
    let mut rules: BTreeSet<_> = firewall
        .inbound_rules
        .iter()
        .map(|it| rule(it, true))
        .collect();
    let outbound: BTreeSet<_> = firewall
        .outbound_rules
        .iter()
        .map(|it| rule(it, false))
        .collect();
    let allow_all = PROTOCOLS.map(|protocol| rule_for_all_ports(false, protocol));
    if outbound != BTreeSet::from(allow_all) {
        // Quorate allows all outgoing traffic, so any other rules are reported as a difference.
        rules.extend(outbound);
    }
    Ok(rules)
}

fn rule_for_all_ports(inbound: bool, protocol: &str) -> FirewallRule {
    FirewallRule {
        inbound,
        protocol: protocol.to_owned(),
        port: None,
        peers: ANYWHERE.map(str::to_owned).into(),
    }
}

fn rule(api_rule: &Rule, inbound: bool) -> FirewallRule {
    let peers = api_rule.sources.iter().flat_map(|(kind, members)| {
        members
            .iter()
            .flatten()
            .map(move |peer| match (kind.as_str(), peer.as_str()) {
                ("addresses", Some(address)) => address.to_owned(),
                _ => format!("{kind} {peer}"),
            })
    });
    FirewallRule {
        peers: peers.collect(),
        port: api_rule.ports.clone().filter(|ports| ports != ALL_PORTS),
        ..rule_for_all_ports(inbound, &api_rule.protocol)
    }
}

/// Returns the request for the whole firewall, which applies to `tags` and to one more tag that holds its labels.
pub(super) async fn firewall_request(
    cloud: &DigitalOceanAdapter,
    desired: DesiredObject<'_>,
    rules: &BTreeSet<FirewallRule>,
    mut tags: Vec<String>,
) -> Result<Value, ApiError> {
    tags.push(labels::encode_word(desired.labels));
    for tag in tags.iter().filter(|tag| labels::decode_word(tag).is_some()) {
        // The API refuses unknown tags.
        cloud
            .ensure_extra(&TAGS, tag, &json!({"name": tag}))
            .await?;
    }
    let ports = |rule: &FirewallRule| rule.port.clone().unwrap_or_else(|| ALL_PORTS.to_owned());
    let inbound = rules.iter().map(|rule| {
        let sources = json!({"addresses": rule.peers});
        json!({"protocol": rule.protocol, "ports": ports(rule), "sources": sources})
    });
    let outbound = PROTOCOLS.map(|protocol| {
        let destinations = json!({"addresses": ANYWHERE});
        json!({"protocol": protocol, "ports": ALL_PORTS, "destinations": destinations})
    });
    Ok(json!({
        "name": desired.name,
        "tags": tags,
        "inbound_rules": inbound.collect::<Vec<_>>(),
        "outbound_rules": outbound,
    }))
}
