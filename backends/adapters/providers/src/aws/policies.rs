//! Checks in advance whether the account allows new resources, using EC2's dry runs and the checks that a creation
//! runs.
//!
//! A dry run cannot refer to objects that do not exist yet. EC2 then uses the default VPC or the default security
//! group, so a denial that names either is reported only as a note.

use super::existing_subnets::{check_same_vpc, subnet_for};
use super::instances::{group_name, pool_of, spread_parameters};
use super::machine_types::zones_offering;
use super::obstacle::Obstacle;
use super::own_vpc::OwnVpc;
use super::query::Parameters;
use super::subnets::{Subnet, check_block_mode, zone_for};
use super::{AwsAdapter, AwsApi, PLACEMENT_GROUPS, launch, security_groups};
use crate::cloud::{
    CloudObject, DesiredObject, ExistingSubnet, LabelMap, MachineOrder, ObjectFilter, VendorApi,
};
use ipnet::Ipv4Net;
use quorate_adapter_contract::{PreflightProblem, PreflightReport, labels};
use quorate_model::call::{ApiError, ErrorClass, IdempotencyKey};
use quorate_model::resource::{Resource, ResourceSpec};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The parts of ARNs that differ between the default VPC and the cluster's own.
const NETWORK_ARNS: [&str; 3] = [":security-group/", ":subnet/", ":network-interface/"];

pub(super) async fn check(
    cloud: &AwsAdapter,
    desired: &[Arc<Resource>],
    report: &mut PreflightReport,
) -> Result<(), ApiError> {
    let mut regions = BTreeMap::<&str, Vec<&Resource>>::new();
    for resource in desired {
        if let ResourceSpec::Network { region, .. }
        | ResourceSpec::Firewall { region, .. }
        | ResourceSpec::Machine { region, .. } = &resource.spec
        {
            regions.entry(region).or_default().push(resource);
        }
    }
    for (region, resources) in regions {
        let region_check = RegionCheck::read(cloud, region).await?;
        let same_vpc = check_same_vpc(region, &region_check.firewall, region_check.vpc());
        if same_vpc.is_err() {
            record(report, region, same_vpc);
            continue;
        }
        // The machines of a pool differ only in their zones.
        let (mut pools, mut pool_zones) = (BTreeSet::new(), BTreeSet::new());
        for resource in resources {
            match &resource.spec {
                ResourceSpec::Network { cidr, .. } => {
                    record(
                        report,
                        region,
                        region_check.check_network(resource, *cidr).await,
                    );
                }
                ResourceSpec::Machine { zone, creation, .. } => {
                    let pool = pool_of(&resource.id);
                    let planned_zone = creation.zones.is_empty().then_some(zone);
                    for zone in creation.zones.iter().chain(planned_zone) {
                        if pool_zones.insert((pool, zone)) {
                            let outcome =
                                region_check.check_machine(resource, zone, pools.insert(pool));
                            record(report, region, outcome.await);
                        }
                    }
                }
                _ => record(report, region, region_check.check_firewall(resource).await),
            }
        }
    }
    Ok(())
}

fn record(report: &mut PreflightReport, region: &str, outcome: Result<(), Obstacle>) {
    match outcome {
        Ok(()) => {}
        Err(Obstacle::Found(_, problem)) => report.problems.push(problem),
        Err(Obstacle::Unchecked(error)) => {
            report.note_unchecked(&format!("all policies in {region}"), &error.detail);
        }
    }
}

/// The cluster's existing objects in one region. A missing network or firewall is an empty object.
struct RegionCheck<'a> {
    cloud: &'a AwsAdapter,
    region: &'a str,
    network: CloudObject,
    firewall: CloudObject,
    existing_subnets: Vec<ExistingSubnet>,
    /// Labels with the same keys and tags as a real request.
    labels: LabelMap,
}

impl<'a> RegionCheck<'a> {
    async fn read(cloud: &'a AwsAdapter, region: &'a str) -> Result<Self, ApiError> {
        let network = labels::network_id(cloud.owner(), region);
        let firewall = labels::firewall_id(cloud.owner(), region);
        let (mut networks, mut firewalls, existing_subnets) = tokio::try_join!(
            cloud.search(&AwsApi::NETWORKS, ObjectFilter::Id(&network)),
            cloud.search(&AwsApi::FIREWALLS, ObjectFilter::Id(&firewall)),
            cloud.existing_subnets(region),
        )?;
        let ownership = cloud.extra_ownership(region, IdempotencyKey(0));
        Ok(Self {
            cloud,
            region,
            network: networks.pop().unwrap_or_default(),
            firewall: firewalls.pop().unwrap_or_default(),
            existing_subnets,
            labels: cloud.with_tags(&AwsApi::MACHINES, ownership.to_map()),
        })
    }

    /// Returns the ID of the VPC for new machines, if the VPC exists.
    fn vpc(&self) -> Option<&str> {
        let existing = self.existing_subnets.first().map(|it| it.network.as_str());
        existing.or_else(|| self.network.body["vpcId"].as_str())
    }

    /// Dry-runs an action. `substitutes` are the ARN parts of the default objects that EC2 uses in place of objects
    /// that do not exist yet. A denial that names one of them is inconclusive.
    async fn dry_run(
        &self,
        action: &str,
        parameters: Parameters,
        substitutes: &[&str],
    ) -> Result<(), Obstacle> {
        let clients = &self.cloud.vendor().clients;
        let outcome = clients.dry_run(self.region, action, parameters).await;
        outcome.map_err(|error| {
            let is_certain = !substitutes.iter().any(|it| error.detail.contains(it));
            if error.class == ErrorClass::Policy && is_certain {
                Obstacle::policy(error.detail, PreflightProblem::POLICY_FIX)
            } else {
                Obstacle::Unchecked(error)
            }
        })
    }

    async fn check_network(&self, network: &Resource, cidr: Ipv4Net) -> Result<(), Obstacle> {
        let name = labels::object_name(&network.id);
        let vpc = Parameters::default().with("CidrBlock", cidr);
        let vpc = vpc.tagged("vpc", &name, &self.labels);
        self.dry_run("CreateVpc", vpc, &[]).await?;
        let gateway = Parameters::default().tagged("internet-gateway", &name, &self.labels);
        self.dry_run("CreateInternetGateway", gateway, &[]).await?;
        let clients = &self.cloud.vendor().clients;
        let action = "DescribeVpcBlockPublicAccessOptions";
        let response = clients
            .read(self.region, action, &Parameters::default())
            .await?;
        let mode = response["vpcBlockPublicAccessOptions"]["internetGatewayBlockMode"].as_str();
        check_block_mode(&format!("new VPCs in {}", self.region), mode)
    }

    async fn check_firewall(&self, firewall: &Resource) -> Result<(), Obstacle> {
        let Some(vpc) = self.vpc() else {
            return Ok(());
        };
        let name = labels::object_name(&firewall.id);
        let group = security_groups::create_parameters(&name, vpc, &self.labels);
        self.dry_run("CreateSecurityGroup", group, &[]).await
    }

    async fn check_machine(
        &self,
        machine: &Resource,
        zone: &str,
        is_first_of_pool: bool,
    ) -> Result<(), Obstacle> {
        let (api, name) = (self.cloud.vendor(), labels::object_name(&machine.id));
        let order = self.order(machine, &name, zone);
        let subnet = self.subnet(&order).await?;
        if !is_first_of_pool {
            return Ok(());
        }
        // Another check reports a missing image.
        let Some(image) = api.ready_image(&order).await? else {
            return Ok(());
        };
        api.check_secure_boot(&order, &image).await?;
        let group = self.firewall.body["groupId"].as_str().map(str::to_owned);
        let substitutes = match (&subnet, &group) {
            (None, _) => &NETWORK_ARNS[..],
            (Some(_), None) => &NETWORK_ARNS[..1],
            (Some(_), Some(_)) => &[],
        };
        let instance = launch::parameters(&order, &image, subnet.as_deref(), group.as_slice())?;
        self.dry_run("RunInstances", instance, substitutes).await?;
        let placement = group_name(&machine.id, self.region);
        let found = self
            .cloud
            .search(&PLACEMENT_GROUPS, ObjectFilter::Name(&placement));
        if !found.await?.is_empty() {
            return Ok(());
        }
        let placement = spread_parameters(&placement, &self.labels);
        self.dry_run("CreatePlacementGroup", placement, &[]).await
    }

    /// Checks the subnet that a machine would get, and returns its ID if it exists already.
    async fn subnet(&self, order: &MachineOrder<'_>) -> Result<Option<String>, Obstacle> {
        let api = self.cloud.vendor();
        let offering_zones = zones_offering(self.cloud, self.region, order.machine_type).await?;
        if !self.existing_subnets.is_empty() {
            let subnet = subnet_for(order, &offering_zones)?;
            if order.has_public_address {
                api.check_reachable(self.region, subnet).await?;
            }
            return Ok(Some(subnet.id.clone()));
        }
        if self.vpc().is_none() {
            return Ok(None);
        }
        let vpc = OwnVpc::verify(&api.owner, &self.network.body)?;
        let subnets: Vec<Subnet> = api.subnets(&vpc).await?;
        let zones = subnets.iter().map(|it| it.availability_zone.clone());
        let zone = zone_for(order, &offering_zones, zones.collect());
        let Some(subnet) = subnets.into_iter().find(|it| it.availability_zone == zone) else {
            return Ok(None);
        };
        subnet.check_public_access()?;
        Ok(Some(subnet.subnet_id))
    }

    fn order<'b>(
        &'b self,
        resource: &'b Resource,
        name: &'b str,
        zone: &'b str,
    ) -> MachineOrder<'b> {
        let (provider, labels) = (self.cloud.provider(), &self.labels);
        let machine = DesiredObject {
            resource,
            name,
            labels,
        };
        let order = MachineOrder::from_spec(provider, machine);
        let settings = provider.regions.get(self.region);
        let ids = settings.map_or(&[][..], |it| it.subnets_for(order.has_public_address));
        let subnets = self
            .existing_subnets
            .iter()
            .filter(|it| ids.contains(&it.id));
        MachineOrder {
            zone,
            network: self.network.clone(),
            subnets: subnets.cloned().collect(),
            firewall: self.firewall.clone(),
            ..order
        }
    }
}
