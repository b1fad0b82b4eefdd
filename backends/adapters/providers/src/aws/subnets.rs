//! The subnets of the cluster's own VPC: one in each zone, and another in any zone whose subnet is full.

use super::AwsApi;
use super::dialect::not_found_as_busy;
use super::network::{NetworkOrder, Vpc};
use super::obstacle::Obstacle;
use super::own_vpc::OwnVpc;
use super::query::Parameters;
use crate::cloud::{LabelMap, MachineOrder};
use futures_util::future::join_all;
use ipnet::Ipv4Net;
use quorate_manifest::manifest::ProviderKind;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{FieldError, from_text, typed_field, unless_missing};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;

/// A network's range is divided into eight subnet ranges. No region has more zones than that, and a zone whose subnet
/// is full gets another range.
const SUBNET_BITS: u8 = 3;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Subnet {
    pub(super) subnet_id: String,
    pub(super) availability_zone: String,
    /// `None` for an IPv6-only subnet.
    pub(super) cidr_block: Option<Ipv4Net>,
    #[serde(rename = "availableIpAddressCount", deserialize_with = "from_text")]
    free_addresses: u32,
    block_public_access_states: Option<BlockStates>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct BlockStates {
    internet_gateway_block_mode: Option<String>,
}

impl Subnet {
    /// Checks that VPC Block Public Access lets SSH reach a public address in this subnet.
    pub(super) fn check_public_access(&self) -> Result<(), Obstacle> {
        let states = self.block_public_access_states.as_ref();
        let mode = states.and_then(|it| it.internet_gateway_block_mode.as_deref());
        check_block_mode(&format!("the subnet {}", self.subnet_id), mode)
    }
}

/// Checks the mode of VPC Block Public Access in `scope`. This setting rejects no request; it only drops packets.
pub(super) fn check_block_mode(scope: &str, mode: Option<&str>) -> Result<(), Obstacle> {
    match mode {
        None | Some("off") => Ok(()),
        Some(mode) => Err(Obstacle::policy(
            format!(
                "VPC Block Public Access is set to {mode} for {scope}, so nobody could reach a public address there"
            ),
            "ask for subnets with an `allow-bidirectional` exclusion and list them in `regions.REGION.publicSubnets` \
             of the provider, or use `regions.REGION.subnets` with `publicAddress: false` on the node pool",
        )),
    }
}

/// Returns a machine's zone. `offering_zones` offer its type (empty if unknown), and `subnet_zones` have a subnet. A
/// zone that the planner chose, not the manifest, is replaced if it does not offer the type.
pub(super) fn zone_for(
    order: &MachineOrder<'_>,
    offering_zones: &BTreeSet<String>,
    mut subnet_zones: BTreeSet<String>,
) -> String {
    if offering_zones.is_empty() && order.zone != order.region
        || offering_zones.contains(order.zone)
    {
        return order.zone.to_owned();
    }
    subnet_zones.retain(|zone| offering_zones.is_empty() || offering_zones.contains(zone));
    order.effective_zone(ProviderKind::Aws, &subnet_zones)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Zone {
    zone_name: String,
}

impl AwsApi {
    pub(super) async fn subnets<T: DeserializeOwned>(
        &self,
        vpc: &OwnVpc,
    ) -> Result<Vec<T>, ApiError> {
        let in_vpc = Parameters::default().filter("vpc-id", &[vpc.id()]);
        self.clients
            .describe(vpc.region(), "DescribeSubnets", "subnetSet", &in_vpc)
            .await
    }

    pub(super) async fn delete_subnets(&self, vpc: &OwnVpc) -> Result<(), ApiError> {
        for subnet in self.subnets::<Subnet>(vpc).await? {
            let parameters = Parameters::default().with("SubnetId", subnet.subnet_id);
            unless_missing(
                self.clients
                    .change(vpc.region(), "DeleteSubnet", &parameters)
                    .await,
            )?;
        }
        Ok(())
    }

    pub(super) async fn ensure_subnets(
        &self,
        vpc: &OwnVpc,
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
        let (subnets, labels) = (self.subnets::<Subnet>(vpc).await?, order.initial_labels());
        let mut taken = ranges(&subnets);
        let mut creations = Vec::new();
        for zone in &zones {
            let zone = zone.zone_name.as_str();
            if subnets
                .iter()
                .any(|subnet| subnet.availability_zone == zone)
            {
                continue;
            }
            let Some(range) = free_range(order.cidr, &taken) else {
                break;
            };
            taken.push(range);
            creations.push(self.create_subnet(vpc, zone, range, &order.name, &labels));
        }
        let created: Result<Vec<_>, _> = join_all(creations).await.into_iter().collect();
        created.map(drop)
    }

    async fn create_subnet(
        &self,
        vpc: &OwnVpc,
        zone: &str,
        range: Ipv4Net,
        name: &str,
        labels: &LabelMap,
    ) -> Result<Subnet, ApiError> {
        let parameters = Parameters::default()
            .with("VpcId", vpc.id())
            .with("CidrBlock", range)
            .with("AvailabilityZone", zone)
            .tagged("subnet", name, labels);
        let response = self
            .clients
            .change(vpc.region(), "CreateSubnet", &parameters)
            .await?;
        typed_field(&response, "subnet").map_err(FieldError::after_change)
    }

    /// Returns the subnet with the most free addresses in a machine's zone, and creates one if all there are full.
    /// `offering_zones` are the zones that offer the machine's type, if known.
    pub(super) async fn own_subnet_for(
        &self,
        order: &MachineOrder<'_>,
        offering_zones: &BTreeSet<String>,
    ) -> Result<Subnet, ApiError> {
        let network = &order.network;
        let vpc = OwnVpc::verify(&self.owner, &network.body)?;
        self.complete_if_interrupted(network).await?;
        let subnets: Vec<Subnet> = self.subnets(&vpc).await?;
        let taken = ranges(&subnets);
        let zones = subnets.iter().map(|it| it.availability_zone.clone());
        let zone = zone_for(order, offering_zones, zones.collect());
        let candidates = subnets
            .into_iter()
            .filter(|it| it.availability_zone == zone && it.free_addresses > 0);
        if let Some(best) = candidates.max_by_key(|subnet| subnet.free_addresses) {
            return Ok(best);
        }
        let Some(range) = free_range(network.read::<Vpc>()?.cidr_block, &taken) else {
            let detail = format!(
                "the network {} has no addresses left for {zone}",
                network.name
            );
            return Err(ApiError::new(ErrorClass::Quota, detail));
        };
        let created = self.create_subnet(&vpc, &zone, range, &network.name, &order.extra_labels);
        created.await.map_err(not_found_as_busy)
    }
}

fn ranges(subnets: &[Subnet]) -> Vec<Ipv4Net> {
    subnets
        .iter()
        .filter_map(|subnet| subnet.cidr_block)
        .collect()
}

/// Returns a subnet range of the network that overlaps none of `taken`.
fn free_range(network: Ipv4Net, taken: &[Ipv4Net]) -> Option<Ipv4Net> {
    let overlaps = |range: &Ipv4Net| {
        let mut taken = taken.iter();
        taken.any(|other| other.contains(range) || range.contains(other))
    };
    network
        .subnets(network.prefix_len() + SUBNET_BITS)
        .ok()?
        .find(|range| !overlaps(range))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_range_divides_a_network_among_zones() {
        let whole: Ipv4Net = "10.0.0.0/24".parse().unwrap();
        let mut subnets = Vec::new();
        while let Some(range) = free_range(whole, &subnets) {
            subnets.push(range);
        }
        assert_eq!(
            (subnets.len(), subnets[7].to_string()),
            (8, "10.0.0.224/27".to_owned())
        );
    }
}
