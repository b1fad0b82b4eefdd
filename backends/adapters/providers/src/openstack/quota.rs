//! Checks the desired machines against the project's Nova quotas for instances, cores and memory.

use super::OpenStackAdapter;
use super::machines::flavors;
use super::services::{Services, services};
use crate::cloud::QuotaNeed;
use quorate_adapter_contract::PreflightProblem;
use quorate_model::call::ApiError;
use quorate_model::resource::{Resource, ResourceSpec};
use serde::Deserialize;
use std::sync::Arc;

#[derive(Deserialize)]
struct Limits {
    absolute: Absolute,
}

/// Nova's absolute limits and their usage. A maximum of -1 means unlimited.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Absolute {
    max_total_instances: i64,
    total_instances_used: i64,
    max_total_cores: i64,
    total_cores_used: i64,
    #[serde(rename = "maxTotalRAMSize")]
    max_total_ram: i64,
    #[serde(rename = "totalRAMUsed")]
    total_ram_used: i64,
}

pub(super) async fn problems(
    cloud: &OpenStackAdapter,
    machines: &[Arc<Resource>],
) -> Result<Vec<PreflightProblem>, ApiError> {
    let Services {
        compute, region, ..
    } = services(cloud).await?;
    let flavors = flavors(cloud).await?;
    let Limits { absolute: it } = compute.get_as("/limits", &[], Some("limits")).await?;
    let desired = machines.iter().filter_map(|machine| match &machine.spec {
        ResourceSpec::Machine { machine_type, .. } => Some(machine_type.as_str()),
        _ => None,
    });
    // Another check reports an unknown type.
    let desired = desired.filter_map(|name| flavors.iter().find(|flavor| flavor.name == name));
    let desired: Vec<_> = desired.collect();
    let cores = desired.iter().map(|it| it.vcpus);
    let ram = desired.iter().map(|it| it.ram);
    let quotas = [
        (
            "instances",
            "instances",
            desired.len() as u64,
            it.total_instances_used,
            it.max_total_instances,
        ),
        (
            "cores",
            "cores",
            cores.sum(),
            it.total_cores_used,
            it.max_total_cores,
        ),
        (
            "ram",
            "MiB of memory",
            ram.sum(),
            it.total_ram_used,
            it.max_total_ram,
        ),
    ];
    let problems = quotas
        .into_iter()
        .filter_map(|(quota, unit, needed, used, limit)| {
            let need = QuotaNeed {
                region: Some(region),
                quota,
                unit,
                needed,
                used: used.try_into().ok()?,
                limit: limit.try_into().ok()?,
            };
            need.problem("ask the cloud's operator for a higher quota")
        });
    Ok(problems.collect())
}
