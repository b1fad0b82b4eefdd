//! VPC networks, their subnets and their firewall rules.

use super::FakeGoogle;
use super::catalog::link;
use super::insert::{Insertion, body_of};
use super::refusal::GoogleFields;
use super::store::{GoogleObject, HOST_PROJECT, OperationEnd};
use crate::account::VendorContext;
use crate::fields::is_port_range;
use crate::wire::VendorResult;
use ipnet::{IpNet, Ipv4Net};
use serde_json::{Value, json};

impl FakeGoogle {
    pub(super) fn network(&self, context: &mut VendorContext<'_>) -> VendorResult<Insertion> {
        Ok(Insertion {
            body: body_of(context),
            lasts: self.network_work(context),
            end: OperationEnd::Done,
            error: None,
        })
    }

    /// A private range that no other subnet of the network has.
    pub(super) fn subnet(
        &self,
        context: &mut VendorContext<'_>,
        fields: &GoogleFields,
        project: &str,
        place: &str,
    ) -> VendorResult<Insertion> {
        let mut new = self.network(context)?;
        let network = self.referred(context.now, project, fields.text("network")?)?;
        let block = fields.block("ipCidrRange")?;
        if block.prefix_len() > 29 {
            return fields.wrong("ipCidrRange", "must be a /29 or larger");
        }
        let meets = |(_, other): (&String, &GoogleObject)| {
            let range = other.body["ipCidrRange"].as_str();
            let range = range.and_then(|range| range.parse::<Ipv4Net>().ok());
            range.is_some_and(|range| range.contains(&block) || block.contains(&range))
        };
        let overlaps = self.of_network(&network, "subnetwork").any(meets);
        if overlaps {
            return fields.wrong("ipCidrRange", "overlaps with another subnet of the network");
        }
        new.body["network"] = network;
        new.body["region"] = json!(link(project, place));
        new.body["state"] = json!("READY");
        Ok(new)
    }

    pub(super) fn firewall(
        &self,
        context: &mut VendorContext<'_>,
        fields: &GoogleFields,
        project: &str,
    ) -> VendorResult<Insertion> {
        let mut new = self.network(context)?;
        let network = fields.maybe_text("network")?;
        let network = network.unwrap_or("global/networks/default");
        if network.contains(&format!("projects/{HOST_PROJECT}/")) != (project == HOST_PROJECT) {
            return fields.wrong("network", "must be in the project of the rule");
        }
        new.body["network"] = self.referred(context.now, project, network)?;
        check_rule(fields)?;
        let defaults = json!({
            "direction": "INGRESS",
            "priority": 1_000,
            "disabled": false,
            "sourceRanges": ["0.0.0.0/0"],
        });
        for (name, value) in defaults.as_object().into_iter().flatten() {
            if new.body[name].is_null() {
                new.body[name] = value.clone();
            }
        }
        Ok(new)
    }

    /// The objects of one kind that refer to a network.
    pub(super) fn of_network(
        &self,
        network: &Value,
        kind: &str,
    ) -> impl Iterator<Item = (&String, &GoogleObject)> {
        let all = self.store.objects.iter();
        all.filter(move |(_, it)| it.kind.one == kind && it.body["network"] == *network)
    }
}

/// A rule allows or denies something, from sources of one family.
pub(super) fn check_rule(fields: &GoogleFields) -> VendorResult<()> {
    let parts = [fields.objects("allowed")?, fields.objects("denied")?];
    let parts: Vec<_> = parts.into_iter().flatten().collect();
    if parts.is_empty() {
        return fields.wrong("allowed", "a rule must allow or deny something");
    }
    for part in parts {
        let protocol = part.text("IPProtocol")?;
        if !["tcp", "udp", "icmp", "esp", "ah", "sctp", "ipip", "all"].contains(&protocol) {
            return part.wrong("IPProtocol", "must be a known protocol");
        }
        let ports = part.texts("ports")?;
        if ports.iter().any(|port| !is_port_range(port)) || protocol == "icmp" && !ports.is_empty()
        {
            return part.wrong("ports", "must be ports of tcp or udp");
        }
    }
    let ranges = fields.texts("sourceRanges")?;
    let ranges = ranges.iter().map(|range| range.parse::<IpNet>());
    let Ok(ranges) = ranges.collect::<Result<Vec<_>, _>>() else {
        return fields.wrong("sourceRanges", "must be address ranges in CIDR notation");
    };
    let sixth = |range: &IpNet| matches!(range, IpNet::V6(_));
    if ranges.iter().any(sixth) && !ranges.iter().all(sixth) {
        fields.wrong(
            "sourceRanges",
            "must not have IPv4 and IPv6 ranges together",
        )
    } else {
        Ok(())
    }
}
