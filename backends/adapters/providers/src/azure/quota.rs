//! Whether a subscription may have the wanted machines: their cores, and their zones.

use super::{AzureAdapter, arm};
use crate::cloud::QuotaNeed;
use quorate_adapter_contract::{PreflightProblem, PreflightReport};
use quorate_model::call::ApiError;
use quorate_model::catalog::normal_name;
use quorate_model::resource::{Resource, ResourceSpec};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The names of the quotas for cores of all types: of usual machines, and of spot machines.
const CORES: [&str; 2] = ["cores", "lowPriorityCores"];

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Usage {
    name: UsageName,
    limit: u64,
    current_value: u64,
}

#[derive(Deserialize)]
struct UsageName {
    value: String,
}

/// Reports regions in which new machines need more cores than are left, or have no zone.
pub(super) async fn check(
    cloud: &AzureAdapter,
    machines: &[Arc<Resource>],
    report: &mut PreflightReport,
) -> Result<(), ApiError> {
    let closed = machines.iter().filter_map(|it| closed_zones(cloud, it));
    report.problems.extend(closed);
    for (region, quotas) in cores(cloud, machines) {
        let usages = format!("Microsoft.Compute/locations/{region}/usages");
        let usages = cloud.vendor().all(&usages);
        let found: Vec<Usage> = arm::list(cloud.api(), &usages, &[]).await?;
        for (quota, needed) in &quotas {
            let Some(usage) = found
                .iter()
                .find(|it| it.name.value.eq_ignore_ascii_case(quota))
            else {
                report.unchecked(
                    &format!("the quota `{quota}` in {region}"),
                    "Azure does not list it",
                );
                continue;
            };
            let need = QuotaNeed {
                region: Some(&region),
                quota,
                unit: "cores",
                needed: *needed,
                used: usage.current_value,
                limit: usage.limit,
            };
            report
                .problems
                .extend(need.problem("ask for a higher quota in the Azure portal (Quotas)"));
        }
    }
    Ok(())
}

/// The cores of machines by region and quota. Each family of types has a quota of its own, which does not count
/// spot machines.
fn cores(
    cloud: &AzureAdapter,
    machines: &[Arc<Resource>],
) -> BTreeMap<String, BTreeMap<String, u64>> {
    let mut all = BTreeMap::<_, BTreeMap<_, _>>::new();
    for resource in machines {
        if let ResourceSpec::Machine {
            region,
            machine_type,
            spot,
            ..
        } = &resource.spec
            && let Some(known) = cloud.vendor().types.get(region, machine_type)
            && let Some(cores) = known.cores
        {
            let of_region = all.entry(normal_name(region)).or_default();
            let family = known.family.filter(|_| !spot);
            for quota in family
                .into_iter()
                .chain([CORES[usize::from(*spot)].to_owned()])
            {
                *of_region.entry(quota).or_insert(0) += cores;
            }
        }
    }
    all
}

/// A machine that is to be in a zone, while all are closed to each type that it may have. It is not created without
/// one, because plans and reports count on its zone.
fn closed_zones(cloud: &AzureAdapter, machine: &Resource) -> Option<PreflightProblem> {
    let ResourceSpec::Machine {
        region,
        zone,
        machine_type,
        creation,
        ..
    } = &machine.spec
    else {
        return None;
    };
    let mut types = creation.further_types.iter().chain([machine_type]);
    let is_closed = |name: &String| {
        cloud
            .vendor()
            .types
            .get(region, name)
            .is_some_and(|it| it.zones_closed)
    };
    (zone != region && types.all(is_closed)).then(|| PreflightProblem {
        what: format!(
            "machine type {machine_type}: all zones of {region} are restricted for this \
             subscription"
        ),
        fix: format!(
            "choose another type or region, or write `zone: {region}` for machines without a zone"
        ),
    })
}
