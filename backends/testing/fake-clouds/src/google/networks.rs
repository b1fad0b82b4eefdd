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
    pub(super) fn prepare_network(
        &self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<Insertion> {
        Ok(Insertion {
            body: body_of(context),
            duration: self.network_change_time(context),
            outcome: OperationEnd::Done,
            error: None,
        })
    }

    /// Validates a new subnet, whose range must not overlap another subnet of the network.
    pub(super) fn prepare_subnet(
        &self,
        context: &mut VendorContext<'_>,
        fields: &GoogleFields,
        project: &str,
        scope: &str,
    ) -> VendorResult<Insertion> {
        let mut insertion = self.prepare_network(context)?;
        let network = self.resolve_link(context.now, project, fields.text("network")?)?;
        let block = fields.cidr("ipCidrRange")?;
        if block.prefix_len() > 29 {
            return fields.reject("ipCidrRange", "must be a /29 or larger");
        }
        let has_overlap = |(_, other): (&String, &GoogleObject)| {
            let range = other.body["ipCidrRange"].as_str();
            let range = range.and_then(|range| range.parse::<Ipv4Net>().ok());
            range.is_some_and(|range| range.contains(&block) || block.contains(&range))
        };
        let overlaps = self
            .objects_in_network(&network, "subnetwork")
            .any(has_overlap);
        if overlaps {
            return fields.reject("ipCidrRange", "overlaps with another subnet of the network");
        }
        insertion.body["network"] = network;
        insertion.body["region"] = json!(link(project, scope));
        insertion.body["state"] = json!("READY");
        Ok(insertion)
    }

    pub(super) fn prepare_firewall(
        &self,
        context: &mut VendorContext<'_>,
        fields: &GoogleFields,
        project: &str,
    ) -> VendorResult<Insertion> {
        let mut insertion = self.prepare_network(context)?;
        let network = fields.maybe_text("network")?;
        let network = network.unwrap_or("global/networks/default");
        if network.contains(&format!("projects/{HOST_PROJECT}/")) != (project == HOST_PROJECT) {
            return fields.reject("network", "must be in the project of the rule");
        }
        insertion.body["network"] = self.resolve_link(context.now, project, network)?;
        check_rule(fields)?;
        let defaults = json!({
            "direction": "INGRESS",
            "priority": 1_000,
            "disabled": false,
            "sourceRanges": ["0.0.0.0/0"],
        });
        for (name, value) in defaults.as_object().into_iter().flatten() {
            if insertion.body[name].is_null() {
                insertion.body[name] = value.clone();
            }
        }
        Ok(insertion)
    }

    /// Returns the objects of one kind that refer to a network.
    pub(super) fn objects_in_network(
        &self,
        network: &Value,
        kind: &str,
    ) -> impl Iterator<Item = (&String, &GoogleObject)> {
        let all = self.store.objects.iter();
        all.filter(move |(_, it)| it.kind.singular == kind && it.body["network"] == *network)
    }
}

/// Validates a firewall rule: it must allow or deny some traffic, and its sources must be of one address family.
pub(super) fn check_rule(fields: &GoogleFields) -> VendorResult<()> {
    let entries = [fields.objects("allowed")?, fields.objects("denied")?];
    let entries: Vec<_> = entries.into_iter().flatten().collect();
    if entries.is_empty() {
        return fields.reject("allowed", "a rule must allow or deny something");
    }
    for entry in entries {
        let protocol = entry.text("IPProtocol")?;
        if !["tcp", "udp", "icmp", "esp", "ah", "sctp", "ipip", "all"].contains(&protocol) {
            return entry.reject("IPProtocol", "must be a known protocol");
        }
        let ports = entry.texts("ports")?;
        if ports.iter().any(|port| !is_port_range(port)) || protocol == "icmp" && !ports.is_empty()
        {
            return entry.reject("ports", "must be ports of tcp or udp");
        }
    }
    let ranges = fields.texts("sourceRanges")?;
    let ranges = ranges.iter().map(|range| range.parse::<IpNet>());
    let Ok(ranges) = ranges.collect::<Result<Vec<_>, _>>() else {
        return fields.reject("sourceRanges", "must be address ranges in CIDR notation");
    };
    let is_ipv6 = |range: &IpNet| matches!(range, IpNet::V6(_));
    if ranges.iter().any(is_ipv6) && !ranges.iter().all(is_ipv6) {
        fields.reject(
            "sourceRanges",
            "must not have IPv4 and IPv6 ranges together",
        )
    } else {
        Ok(())
    }
}
