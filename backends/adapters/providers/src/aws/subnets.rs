//! The subnets of a VPC: one in each zone, and another one where that is full.

use super::AwsApi;
use super::dialect::not_known_yet;
use super::network::{NetworkOrder, Vpc};
use super::query::Parameters;
use crate::cloud::{LabelMap, MachineOrder};
use futures_util::future::join_all;
use ipnet::Ipv4Net;
use quorate_manifest::manifest::ProviderKind;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{FieldError, from_text, typed_field};
use serde::Deserialize;

use std::collections::BTreeSet;

/// A range has eight parts for subnets: no region has more zones, and a zone whose subnet is full gets
/// another one.
const PART_BITS: u8 = 3;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Subnet {
    pub(super) subnet_id: String,
    availability_zone: String,
    /// One that has only IPv6 lacks it.
    cidr_block: Option<Ipv4Net>,
    #[serde(rename = "availableIpAddressCount", deserialize_with = "from_text")]
    free: u32,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Zone {
    zone_name: String,
}

impl AwsApi {
    pub(super) async fn subnets(&self, region: &str, vpc: &str) -> Result<Vec<Subnet>, ApiError> {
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
        let zones: Vec<Zone> = self
            .clients
            .describe(
                region,
                "DescribeAvailabilityZones",
                "availabilityZoneInfo",
                &usable,
            )
            .await?;
        let (subnets, labels) = (self.subnets(region, vpc).await?, order.first_labels());
        let mut taken = ranges(&subnets);
        let mut missing = Vec::new();
        for zone in &zones {
            let zone = zone.zone_name.as_str();
            if subnets
                .iter()
                .any(|subnet| subnet.availability_zone == zone)
            {
                continue;
            }
            let Some(part) = free_part(order.cidr, &taken) else {
                break;
            };
            taken.push(part);
            missing.push(self.create_subnet(region, vpc, zone, part, &order.name, &labels));
        }
        let made: Result<Vec<_>, _> = join_all(missing).await.into_iter().collect();
        made.map(drop)
    }

    /// `place` is the region, the VPC and the zone.
    async fn create_subnet(
        &self,
        region: &str,
        vpc: &str,
        zone: &str,
        part: Ipv4Net,
        name: &str,
        labels: &LabelMap,
    ) -> Result<Subnet, ApiError> {
        let parameters = Parameters::default()
            .with("VpcId", vpc)
            .with("CidrBlock", part)
            .with("AvailabilityZone", zone)
            .tagged("subnet", name, labels);
        let response = self
            .clients
            .change(region, "CreateSubnet", &parameters)
            .await?;
        typed_field(&response, "subnet").map_err(FieldError::after_change)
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
        let mut zones: BTreeSet<String> = subnets
            .iter()
            .map(|it| it.availability_zone.clone())
            .collect();
        zones.retain(|zone| offered.is_empty() || offered.contains(zone));
        let keeps = offered.is_empty() && order.zone != region || offered.contains(order.zone);
        let zone = match keeps {
            true => order.zone.to_owned(),
            false => order.open_zone(ProviderKind::Aws, &zones),
        };
        let here = subnets
            .iter()
            .filter(|it| it.availability_zone == zone && it.free > 0);
        if let Some(best) = here.max_by_key(|subnet| subnet.free) {
            return Ok(best.subnet_id.clone());
        }
        let Some(part) = free_part(vpc.read::<Vpc>()?.cidr_block, &ranges(&subnets)) else {
            let detail = format!("the network {} has no addresses left for {zone}", vpc.name);
            return Err(ApiError::new(ErrorClass::Quota, detail));
        };
        let made = self.create_subnet(
            region,
            vpc.id.as_str(),
            zone.as_str(),
            part,
            &vpc.name,
            &order.extra_labels,
        );
        Ok(made.await.map_err(not_known_yet)?.subnet_id)
    }
}

fn ranges(subnets: &[Subnet]) -> Vec<Ipv4Net> {
    subnets
        .iter()
        .filter_map(|subnet| subnet.cidr_block)
        .collect()
}

/// A part of a network's range that is not taken.
fn free_part(whole: Ipv4Net, taken: &[Ipv4Net]) -> Option<Ipv4Net> {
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
            subnets.push(part);
        }
        assert_eq!(
            (subnets.len(), subnets[7].to_string()),
            (8, "10.0.0.224/27".to_owned())
        );
    }
}
