//! Whether a project may have the wanted machines. Nova counts instances, cores and memory.

use super::OpenStackAdapter;
use super::services::{Services, services};
use crate::PreflightProblem;
use crate::cloud::QuotaNeed;
use quorate_engine::resource::{Resource, ResourceSpec};
use quorate_engine::seam::ApiError;
use serde_json::Value;
use std::sync::Arc;

/// The quotas' names, with what they count, their fields in Nova's answer, and the field of a flavor.
const QUOTAS: [(&str, &str, [&str; 2], Option<&str>); 3] = [
    (
        "instances",
        "instances",
        ["maxTotalInstances", "totalInstancesUsed"],
        None,
    ),
    (
        "cores",
        "cores",
        ["maxTotalCores", "totalCoresUsed"],
        Some("vcpus"),
    ),
    (
        "ram",
        "MiB of memory",
        ["maxTotalRAMSize", "totalRAMUsed"],
        Some("ram"),
    ),
];

pub(super) async fn problems(
    cloud: &OpenStackAdapter,
    machines: &[Arc<Resource>],
) -> Result<Vec<PreflightProblem>, ApiError> {
    if machines.is_empty() {
        return Ok(Vec::new());
    }
    let Services {
        compute, region, ..
    } = services(cloud).await?;
    let flavors: Vec<Value> = compute.list("/flavors/detail", &[], "flavors").await?;
    let limits = compute.get("/limits", &[]).await?;
    let limits = &limits["limits"]["absolute"];
    let wanted = machines.iter().filter_map(|machine| match &machine.spec {
        ResourceSpec::Machine { machine_type, .. } => Some(machine_type.as_str()),
        _ => None,
    });
    // Another check reports an unknown type.
    let wanted = wanted.filter_map(|name| flavors.iter().find(|flavor| flavor["name"] == name));
    let wanted: Vec<_> = wanted.collect();
    let problems = QUOTAS
        .iter()
        .filter_map(|(quota, unit, fields, of_flavor)| {
            let size = |flavor: &&Value| of_flavor.map_or(Some(1), |field| flavor[field].as_u64());
            // Without a limit the number is -1.
            let [limit, used] = fields.map(|field| limits[field].as_u64());
            let need = QuotaNeed {
                region: Some(region),
                quota,
                unit,
                needed: wanted.iter().filter_map(size).sum(),
                used: used?,
                limit: limit?,
            };
            need.problem("ask the cloud's operator for a higher quota")
        });
    Ok(problems.collect())
}
