//! Shapes, their availability domains, and their service limits.
//!
//! The machine type of a flexible shape includes its vCPUs and its memory: `VM.Standard.E4.Flex 2/8`.

use super::OciAdapter;
use crate::cloud::{MachineTypeOffer, QuotaNeed, region_zone_type};
use quorate_adapter_contract::PreflightReport;
use quorate_model::call::ErrorClass;
use quorate_model::resource::Resource;
use quorate_vendor_http::http::{ApiResult, FieldError, Named, typed, typed_field};
use serde::Deserialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const QUOTA_FIX: &str = "request a higher service limit or compartment quota in the OCI Console";

#[derive(Clone, Deserialize)]
pub(super) struct Shape {
    #[serde(rename = "shape")]
    pub(super) name: String,
    #[serde(skip)]
    pub(super) domains: BTreeSet<String>,
    ocpus: Option<f64>,
    #[serde(rename = "quotaNames")]
    quotas: Option<Vec<String>>,
}

fn vcpus_per_ocpu(shape: &str) -> u32 {
    if shape.contains(".A1.") { 1 } else { 2 }
}

/// Returns the shape, the OCPUs and the GB of memory of a flexible machine type.
pub(super) fn parse_flexible(machine_type: &str) -> Option<(&str, u32, u32)> {
    let (shape, size) = machine_type.split_once(' ')?;
    let (vcpus, memory) = size.split_once('/')?;
    let threads = vcpus_per_ocpu(shape);
    let ocpus = vcpus.parse::<u32>().ok()? / threads;
    let memory: u32 = memory.parse().ok()?;
    let is_exact = size == format!("{}/{memory}", ocpus * threads);
    (is_exact && ocpus > 0 && shape.ends_with("Flex")).then_some((shape, ocpus, memory))
}

pub(super) fn type_of(instance: &Value) -> Result<String, FieldError> {
    let shape: String = typed_field(instance, "shape")?;
    if !shape.ends_with("Flex") {
        return Ok(shape);
    }
    let size = |field| typed_field::<f64>(&instance["shapeConfig"], field);
    let vcpus = size("ocpus")? * f64::from(vcpus_per_ocpu(&shape));
    Ok(format!("{shape} {vcpus}/{}", size("memoryInGBs")?))
}

/// Returns the shape of a machine type, if the region offers it.
pub(super) async fn find(
    cloud: &OciAdapter,
    region: &str,
    machine_type: &str,
) -> ApiResult<Option<Shape>> {
    let name = parse_flexible(machine_type).map_or(machine_type, |(shape, ..)| shape);
    let cached = || cloud.oci_cache().shapes.get(region)?.get(name).cloned();
    if cached().is_none() {
        let identity = cloud.vendor().account.service("identity", region)?;
        let mut shapes = BTreeMap::new();
        for domain in identity.list("/availabilityDomains", &[]).await? {
            let domain = typed::<Named>(&domain)?.name;
            let query = [("availabilityDomain", domain.as_str())];
            for shape in cloud.iaas(region)?.list("/shapes", &query).await? {
                let shape: Shape = typed(&shape)?;
                let shape = shapes.entry(shape.name.clone()).or_insert(shape);
                shape.domains.insert(domain.clone());
            }
        }
        cloud.oci_cache().shapes.insert(region.to_owned(), shapes);
    }
    Ok(cached().filter(|_| !machine_type.ends_with("Flex")))
}

pub(super) async fn offers(
    cloud: &OciAdapter,
    machines: &[Arc<Resource>],
) -> ApiResult<Vec<MachineTypeOffer>> {
    let placements: BTreeSet<_> = machines.iter().map(|it| region_zone_type(it)).collect();
    let mut offered = BTreeMap::<String, BTreeSet<String>>::new();
    for [region, _, requested] in placements {
        let mut offer = |name| offered.entry(name).or_default().insert(region.to_owned());
        if let Some(shape) = find(cloud, region, requested).await? {
            cloud
                .offered_zones()
                .record(region, requested, shape.domains);
            offer(requested.to_owned());
        }
        for name in cloud.oci_cache().shapes[region].keys() {
            // Error messages list the offers, so append an example that shows how to write a size.
            let size = if name.ends_with("Flex") { " 2/8" } else { "" };
            offer(format!("{name}{size}"));
        }
    }
    let offers = offered.into_iter().map(|(name, regions)| MachineTypeOffer {
        name,
        architecture: None,
        regions: Some(Vec::from_iter(regions)),
    });
    Ok(offers.collect())
}

/// Checks the limits for cores and memory. Machines without a zone share the limits of all domains.
pub(super) async fn check_quotas(
    cloud: &OciAdapter,
    machines: &[Arc<Resource>],
    report: &mut PreflightReport,
) -> ApiResult<()> {
    let mut demand = BTreeMap::<_, u64>::new();
    for machine in machines {
        let [region, zone, machine_type] = region_zone_type(machine);
        let Some(mut shape) = find(cloud, region, machine_type).await? else {
            continue;
        };
        if shape.domains.contains(zone) {
            shape.domains.retain(|domain| domain == zone);
        }
        let fixed = ("", shape.ocpus.unwrap_or_default() as u32, 0);
        let (_, ocpus, memory) = parse_flexible(machine_type).unwrap_or(fixed);
        for quota in shape.quotas.unwrap_or_default() {
            let (unit, per_machine) = match quota.rsplit('-').nth(1) {
                Some("core") => ("OCPUs", ocpus),
                Some("memory") => ("GB of memory", memory),
                _ => continue,
            };
            let key = (region, quota, unit, shape.domains.clone());
            *demand.entry(key).or_default() += u64::from(per_machine);
        }
    }
    'quotas: for ((region, quota, unit, domains), needed) in demand {
        let limits = cloud.vendor().account.service("limits", region)?;
        let path = format!("/services/compute/limits/{quota}/resourceAvailability");
        let (mut used, mut available) = (0, 0);
        for domain in &domains {
            let compartment = ("compartmentId", limits.compartment.as_str());
            let query = [compartment, ("availabilityDomain", domain.as_str())];
            let usage = match limits.api.get(&path, &query).await {
                Err(error) if error.class == ErrorClass::Retryable => return Err(error),
                usage => usage.unwrap_or_default(),
            };
            let Some(remaining) = usage["available"].as_u64() else {
                let reason = "OCI does not show it; this requires `read resource-availability`";
                report.note_unchecked(&format!("the limit `{quota}` in {region}"), reason);
                continue 'quotas;
            };
            used += usage["used"].as_u64().unwrap_or_default();
            available += remaining;
        }
        let need = QuotaNeed {
            region: Some(region),
            quota: &quota,
            unit,
            needed,
            used,
            limit: used + available,
        };
        report.problems.extend(need.problem(QUOTA_FIX));
    }
    Ok(())
}
