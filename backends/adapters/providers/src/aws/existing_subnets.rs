//! Reads the subnets of a VPC that Quorate did not create, and checks that a machine can work in them.
//!
//! This module changes nothing. Zone names differ between accounts, but AWS shows a shared subnet with the zone name of
//! the calling account.

use super::AwsApi;
use super::listing::labels_of;
use super::obstacle::Obstacle;
use super::query::Parameters;
use super::subnets::{Subnet, zone_for};
use crate::cloud::{CloudObject, ExistingSubnet, MachineOrder};
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{typed, typed_field};
use serde_json::Value;
use std::collections::BTreeSet;

impl AwsApi {
    async fn subnet_by_id(&self, region: &str, id: &str) -> Result<Option<Value>, ApiError> {
        let by_id = Parameters::default().filter("subnet-id", &[id]);
        let found = self
            .clients
            .describe(region, "DescribeSubnets", "subnetSet", &by_id);
        Ok(found.await?.pop())
    }

    pub(super) async fn existing_subnet(
        &self,
        region: &str,
        id: &str,
    ) -> Result<Option<ExistingSubnet>, ApiError> {
        let Some(body) = self.subnet_by_id(region, id).await? else {
            return Ok(None);
        };
        let unusable = |why: &str| {
            let detail = format!("the subnet {id} {why}: remove it from `regions.{region}`");
            ApiError::new(ErrorClass::Invalid, detail)
        };
        let labels = OwnershipLabels::from_map(&labels_of(&body));
        if labels.is_some_and(|it| it.owner == self.owner) {
            return Err(unusable(
                "is in this cluster's own VPC, which Quorate deletes",
            ));
        }
        let subnet: Subnet = typed(&body)?;
        let cidr = subnet.cidr_block;
        Ok(Some(ExistingSubnet {
            cidr: cidr.ok_or_else(|| unusable("has no IPv4 addresses"))?,
            id: subnet.subnet_id,
            network: typed_field(&body, "vpcId")?,
            zone: Some(subnet.availability_zone),
        }))
    }

    /// Checks that the internet can reach a public address in this subnet.
    pub(super) async fn check_reachable(
        &self,
        region: &str,
        subnet: &ExistingSubnet,
    ) -> Result<(), Obstacle> {
        let id = subnet.id.as_str();
        let fix = format!(
            "list public subnets in `regions.{region}.publicSubnets`, or set `publicAddress: false` on the node pool"
        );
        let in_vpc = Parameters::default().filter("vpc-id", &[&subnet.network]);
        let tables = self
            .clients
            .describe(region, "DescribeRouteTables", "routeTableSet", &in_vpc);
        let tables: Vec<Value> = tables.await?;
        if route_table_of(&tables, id).is_some_and(is_private) {
            let what = format!(
                "the subnet {id} has no route to an internet gateway, so public addresses do not work there"
            );
            return Err(Obstacle::invalid(what, fix));
        }
        match self.subnet_by_id(region, id).await? {
            Some(body) => typed::<Subnet>(&body)
                .map_err(ApiError::from)?
                .check_public_access(),
            None => Ok(()),
        }
    }
}

fn entries<'a>(object: &'a Value, list: &str) -> &'a [Value] {
    object[list].as_array().map_or(&[], Vec::as_slice)
}

/// Returns the route table of a subnet, or the VPC's main table if the subnet has none.
fn route_table_of<'a>(tables: &'a [Value], subnet: &str) -> Option<&'a Value> {
    let associated_by = |field: &str, value: &str| {
        let fits = |it: &Value| it[field] == value;
        tables
            .iter()
            .find(|table| entries(table, "associationSet").iter().any(fits))
    };
    associated_by("subnetId", subnet).or_else(|| associated_by("main", "true"))
}

/// Returns whether no route can lead to an internet gateway. A route to a firewall endpoint or an interface might.
fn is_private(table: &Value) -> bool {
    let may_be_public = |route: &Value| {
        let gateway = route["gatewayId"].as_str().unwrap_or_default();
        // The routes of gateway endpoints, such as that of Amazon S3, have a prefix list as their destination.
        let is_endpoint = gateway.starts_with("vpce-") && route["destinationCidrBlock"].is_string();
        gateway.starts_with("igw-") || is_endpoint || route["networkInterfaceId"].is_string()
    };
    !entries(table, "routeSet").iter().any(may_be_public)
}

/// Returns the existing subnet in a machine's zone, because `quorate check` has assumed that zone.
pub(super) fn subnet_for<'a>(
    order: &'a MachineOrder<'_>,
    offering_zones: &BTreeSet<String>,
) -> Result<&'a ExistingSubnet, Obstacle> {
    let subnets = &order.subnets;
    let zones: BTreeSet<String> = subnets.iter().filter_map(|it| it.zone.clone()).collect();
    let zone = zone_for(order, offering_zones, zones.clone());
    let found = subnets.iter().find(|it| it.zone.as_ref() == Some(&zone));
    found.ok_or_else(|| {
        let (region, zones) = (order.region, Vec::from_iter(zones).join(", "));
        let kind = if order.has_public_address { "with" } else { "without" };
        Obstacle::invalid(
            format!("`regions.{region}` has no subnet in the zone {zone} for machines {kind} a public address"),
            format!("list a subnet in that zone, or limit the node pool's `zone` or `zones` to {zones}"),
        )
    })
}

/// Checks that a region's firewall is in the VPC of its new machines. `vpc` is `None` if that VPC is yet to be created.
pub(super) fn check_same_vpc(
    region: &str,
    firewall: &CloudObject,
    vpc: Option<&str>,
) -> Result<(), Obstacle> {
    match firewall.body["vpcId"].as_str() {
        Some(current) if Some(current) != vpc => Err(Obstacle::invalid(
            format!(
                "the cluster's security groups in {region} are in the VPC {current}, but new machines would be in {}",
                vpc.unwrap_or("a new VPC")
            ),
            format!(
                "restore the previous `regions.{region}` of the provider; to use another VPC, add a second provider \
                 and move the node pools to it"
            ),
        )),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn subnet_is_private_unless_one_of_its_routes_can_reach_an_internet_gateway() {
        let anywhere =
            |target: &str, id: &str| json!({"destinationCidrBlock": "0.0.0.0/0", (target): id});
        let storage = json!({"destinationPrefixListId": "pl-1", "gatewayId": "vpce-1"});
        let table = |association: Value, route: Value| json!({"associationSet": [association], "routeSet": [route]});
        let tables = [
            table(json!({"main": "true"}), anywhere("gatewayId", "igw-1")),
            table(
                json!({"subnetId": "nat"}),
                anywhere("natGatewayId", "nat-1"),
            ),
            table(
                json!({"subnetId": "inspected"}),
                anywhere("gatewayId", "vpce-2"),
            ),
            table(json!({"subnetId": "isolated"}), storage),
        ];
        for (subnet, expected) in [
            ("other", false),
            ("nat", true),
            ("inspected", false),
            ("isolated", true),
        ] {
            let found = route_table_of(&tables, subnet).map(is_private);
            assert_eq!(found, Some(expected), "{subnet}");
        }
    }
}
