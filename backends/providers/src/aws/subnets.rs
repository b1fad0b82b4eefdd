//! The subnets of a VPC: one in each zone, and another one where that is full.

use super::AwsApi;
use super::answers::not_known_yet;
use super::listing::join_all;
use super::network::NetworkOrder;
use super::query::Parameters;
use crate::BoxFuture;
use crate::cloud::{LabelMap, MachineOrder};
use ipnet::Ipv4Net;
use quorate_engine::manifest::ProviderKind;
use quorate_engine::seam::{ApiError, ErrorClass};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// A range has eight parts for subnets: no region has more zones, and a zone whose subnet is full gets
/// another one.
const PART_BITS: u8 = 3;

impl AwsApi {
    pub(super) async fn subnets(&self, region: &str, vpc: &str) -> Result<Vec<Value>, ApiError> {
        let here = Parameters::default().filter("vpc-id", &[vpc]);
        self.clients
            .describe(region, "DescribeSubnets", "subnetSet", &here)
            .await
    }

    pub(super) async fn ensure_subnets(
        &self,
        vpc: &str,
        order: &NetworkOrder,
    ) -> Result<(), ApiError> {
        let region = order.region.as_str();
        let usable = Parameters::default()
            .filter("zone-type", &["availability-zone"])
            .filter("state", &["available"]);
        let zones = self
            .clients
            .describe(
                region,
                "DescribeAvailabilityZones",
                "availabilityZoneInfo",
                &usable,
            )
            .await?;
        let (mut subnets, labels) = (self.subnets(region, vpc).await?, order.first_labels());
        let mut missing: Vec<BoxFuture<'_, Result<Value, ApiError>>> = Vec::new();
        for zone in &zones {
            let zone = zone["zoneName"].as_str().unwrap_or_default();
            if subnets
                .iter()
                .any(|subnet| subnet["availabilityZone"] == zone)
            {
                continue;
            }
            let Some(part) = free_part(order.cidr, &subnets) else {
                break;
            };
            subnets.push(json!({"availabilityZone": zone, "cidrBlock": part}));
            let place = (region, vpc, zone);
            missing.push(Box::pin(self.create_subnet(
                place,
                part,
                &order.name,
                &labels,
            )));
        }
        let made: Result<Vec<_>, _> = join_all(missing).await.into_iter().collect();
        made.map(drop)
    }

    /// `place` is the region, the VPC and the zone.
    async fn create_subnet(
        &self,
        place: (&str, &str, &str),
        part: Ipv4Net,
        name: &str,
        labels: &LabelMap,
    ) -> Result<Value, ApiError> {
        let (region, vpc, zone) = place;
        let parameters = Parameters::default()
            .with("VpcId", vpc)
            .with("CidrBlock", part)
            .with("AvailabilityZone", zone)
            .tagged("subnet", name, labels);
        let mut answer = self
            .clients
            .change(region, "CreateSubnet", &parameters)
            .await?;
        Ok(answer["subnet"].take())
    }

    /// The subnet for a machine: in its zone, with the most free addresses. `offered` are the zones that
    /// have its type, as far as they are known.
    pub(super) async fn subnet_for(
        &self,
        order: &MachineOrder<'_>,
        offered: &BTreeSet<String>,
    ) -> Result<String, ApiError> {
        let (region, vpc) = (order.region, &order.network);
        self.complete_begun(vpc).await?;
        let subnets = self.subnets(region, &vpc.id).await?;
        let zone_of = |subnet: &Value| subnet["availabilityZone"].as_str().map(str::to_owned);
        let mut zones: BTreeSet<String> = subnets.iter().filter_map(zone_of).collect();
        zones.retain(|zone| offered.is_empty() || offered.contains(zone));
        let keeps = offered.is_empty() && order.zone != region || offered.contains(order.zone);
        let zone = match keeps {
            true => order.zone.to_owned(),
            false => order.open_zone(ProviderKind::Aws, &zones),
        };
        let free = |subnet: &&Value| {
            let count = subnet["availableIpAddressCount"].as_str();
            count.and_then(|count| count.parse().ok()).unwrap_or(0_u32)
        };
        let here = subnets
            .iter()
            .filter(|it| it["availabilityZone"] == zone.as_str());
        let best = here.max_by_key(free).filter(|subnet| free(subnet) > 0);
        if let Some(id) = best.and_then(|subnet| subnet["subnetId"].as_str()) {
            return Ok(id.to_owned());
        }
        let range = vpc
            .text("/cidrBlock")
            .and_then(|range| range.parse::<Ipv4Net>().ok());
        let Some(part) = range.and_then(|range| free_part(range, &subnets)) else {
            let detail = format!("the network {} has no addresses left for {zone}", vpc.name);
            return Err(ApiError::new(ErrorClass::Quota, detail));
        };
        let place = (region, vpc.id.as_str(), zone.as_str());
        let made = self.create_subnet(place, part, &vpc.name, &order.extra_labels);
        let made = made.await.map_err(not_known_yet)?;
        Ok(made["subnetId"].as_str().unwrap_or_default().to_owned())
    }
}

/// A part of a network's range without a subnet.
fn free_part(whole: Ipv4Net, subnets: &[Value]) -> Option<Ipv4Net> {
    let taken: Vec<Ipv4Net> = subnets
        .iter()
        .filter_map(|subnet| subnet["cidrBlock"].as_str()?.parse().ok())
        .collect();
    let meets = |part: &Ipv4Net| {
        let mut taken = taken.iter();
        taken.any(|other| other.contains(part) || part.contains(other))
    };
    whole
        .subnets(whole.prefix_len() + PART_BITS)
        .ok()?
        .find(|part| !meets(part))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_part_divides_a_range_among_zones() {
        let whole: Ipv4Net = "10.0.0.0/24".parse().unwrap();
        let mut subnets = Vec::new();
        while let Some(part) = free_part(whole, &subnets) {
            subnets.push(json!({ "cidrBlock": part }));
        }
        let ranges: Vec<_> = subnets.iter().map(|it| it["cidrBlock"].as_str()).collect();
        assert_eq!((ranges.len(), ranges[7]), (8, Some("10.0.0.224/27")));
    }
}
