//! The available machine types and their zones. Zone names differ between accounts, so they must be read from AWS.

use super::AwsAdapter;
use super::query::Parameters;
use crate::cloud::MachineTypeOffer;
use quorate_adapter_contract::PreflightReport;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::{Resource, ResourceSpec};
use quorate_vendor_http::http::from_text;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct InstanceType {
    instance_type: String,
    processor_info: Processor,
    v_cpu_info: Option<VcpuInfo>,
    free_tier_eligible: Option<String>,
}

#[derive(Deserialize)]
struct VcpuInfo {
    #[serde(rename = "defaultVCpus", deserialize_with = "from_text")]
    count: u64,
}

/// A machine that is to be created, with the properties of its instance type.
pub(super) struct NewMachine<'a> {
    pub(super) region: &'a str,
    pub(super) machine_type: &'a str,
    pub(super) spot: bool,
    pub(super) vcpus: Option<u64>,
    pub(super) needs_paid_plan: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Processor {
    supported_architectures: Vec<String>,
}

#[derive(Deserialize)]
struct Offering {
    location: String,
}

/// Returns the desired machine types, and a few more for error messages to suggest. Queries only the desired regions.
pub(super) async fn machine_types(
    cloud: &AwsAdapter,
    desired: &[Arc<Resource>],
) -> Result<Vec<MachineTypeOffer>, ApiError> {
    let mut regions = BTreeMap::<&str, BTreeSet<&str>>::new();
    for resource in desired {
        if let ResourceSpec::Machine {
            region,
            machine_type,
            ..
        } = &resource.spec
        {
            let types = regions.entry(region).or_default();
            types.extend([machine_type.as_str(), "t3.*", "m7i.*"]);
            // This call caches the zones.
            zones_offering(cloud, region, machine_type).await?;
        }
    }
    let mut offers = BTreeMap::<String, MachineTypeOffer>::new();
    for (region, types) in regions {
        let types: Vec<&str> = types.into_iter().collect();
        let found = describe(cloud, region, &types).await?;
        for type_offer in found.into_iter().map(offer) {
            let merged = offers.entry(type_offer.name.clone()).or_insert(type_offer);
            merged
                .regions
                .get_or_insert_default()
                .push(region.to_owned());
        }
    }
    Ok(offers.into_values().collect())
}

async fn describe(
    cloud: &AwsAdapter,
    region: &str,
    types: &[&str],
) -> Result<Vec<InstanceType>, ApiError> {
    let query = Parameters::default().filter("instance-type", types);
    let (action, clients) = ("DescribeInstanceTypes", &cloud.vendor().clients);
    clients
        .describe(region, action, "instanceTypeSet", &query)
        .await
}

/// Looks up the type of each machine. Unknown types are omitted, because another check reports them.
pub(super) async fn describe_machines<'a>(
    cloud: &AwsAdapter,
    machines: &'a [Arc<Resource>],
    report: &mut PreflightReport,
) -> Result<Vec<NewMachine<'a>>, ApiError> {
    let mut spot_flags = BTreeMap::<(&str, &str), Vec<bool>>::new();
    for machine in machines {
        if let ResourceSpec::Machine {
            region,
            machine_type,
            spot,
            ..
        } = &machine.spec
        {
            spot_flags
                .entry((region, machine_type))
                .or_default()
                .push(*spot);
        }
    }
    let mut new_machines = Vec::new();
    for ((region, machine_type), spots) in spot_flags {
        let Some(found) = describe(cloud, region, &[machine_type]).await?.pop() else {
            continue;
        };
        if zones_offering(cloud, region, machine_type)
            .await?
            .is_empty()
        {
            let reason = "AWS lists none; this requires ec2:DescribeInstanceTypeOfferings";
            report.note_unchecked(&format!("the zones that offer {machine_type}"), reason);
        }
        new_machines.extend(spots.into_iter().map(|spot| NewMachine {
            region,
            machine_type,
            spot,
            vcpus: found.v_cpu_info.as_ref().map(|it| it.count),
            needs_paid_plan: found.free_tier_eligible.as_deref() == Some("false"),
        }));
    }
    Ok(new_machines)
}

pub(super) fn offer(instance_type: InstanceType) -> MachineTypeOffer {
    let mut architectures = instance_type
        .processor_info
        .supported_architectures
        .into_iter();
    MachineTypeOffer {
        name: instance_type.instance_type,
        // Some types also support 32-bit programs.
        architecture: architectures.find(|name| name != "i386"),
        regions: None,
    }
}

/// Returns the zones of a region that offer a machine type. Empty if the credentials may not query them, as with the
/// IAM policy of an earlier release.
pub(super) async fn zones_offering(
    cloud: &AwsAdapter,
    region: &str,
    machine_type: &str,
) -> Result<BTreeSet<String>, ApiError> {
    if let Some(cached) = cloud.offered_zones().get(region, machine_type) {
        return Ok(cached);
    }
    let query = Parameters::default()
        .with("LocationType", "availability-zone")
        .filter("instance-type", &[machine_type]);
    let (action, field) = ("DescribeInstanceTypeOfferings", "instanceTypeOfferingSet");
    let clients = &cloud.vendor().clients;
    let found = match clients.describe(region, action, field, &query).await {
        Err(error) if matches!(error.class, ErrorClass::Auth | ErrorClass::Policy) => Vec::new(),
        found => found?,
    };
    let zones: BTreeSet<String> = found.into_iter().map(|it: Offering| it.location).collect();
    let copy = zones.clone();
    cloud.offered_zones().record(region, machine_type, copy);
    Ok(zones)
}
