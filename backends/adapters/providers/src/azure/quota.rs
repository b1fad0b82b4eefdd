//! Checks the subscription's core quotas and zone restrictions for the desired machines.

use super::{AzureAdapter, arm};
use crate::cloud::QuotaNeed;
use quorate_adapter_contract::{PreflightProblem, PreflightReport};
use quorate_model::call::ApiError;
use quorate_model::catalog::normalize_name;
use quorate_model::resource::{Resource, ResourceSpec};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The names of the core quotas that cover all types: for regular machines, and for spot machines.
const TOTAL_CORE_QUOTAS: [&str; 2] = ["cores", "lowPriorityCores"];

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

/// Reports regions in which new machines need more cores than remain, or have no usable zone.
pub(super) async fn check(
    cloud: &AzureAdapter,
    machines: &[Arc<Resource>],
    report: &mut PreflightReport,
) -> Result<(), ApiError> {
    let restricted = machines
        .iter()
        .filter_map(|it| restricted_zones_problem(cloud, it));
    report.problems.extend(restricted);
    for (region, quotas) in cores_by_quota(cloud, machines) {
        let path = format!("Microsoft.Compute/locations/{region}/usages");
        let path = cloud.vendor().collection_path(&path);
        let usages: Vec<Usage> = arm::list(cloud.api(), &path, &[]).await?;
        for (quota, needed) in &quotas {
            let Some(usage) = usages
                .iter()
                .find(|it| it.name.value.eq_ignore_ascii_case(quota))
            else {
                report.note_unchecked(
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

/// Sums the machines' cores by region and quota. Each family of types has its own quota, which excludes spot machines.
fn cores_by_quota(
    cloud: &AzureAdapter,
    machines: &[Arc<Resource>],
) -> BTreeMap<String, BTreeMap<String, u64>> {
    let mut totals = BTreeMap::<_, BTreeMap<_, _>>::new();
    for resource in machines {
        if let ResourceSpec::Machine {
            region,
            machine_type,
            spot,
            ..
        } = &resource.spec
            && let Some(facts) = cloud.vendor().types.get(region, machine_type)
            && let Some(cores) = facts.cores
        {
            let of_region = totals.entry(normalize_name(region)).or_default();
            let family = facts.family.filter(|_| !spot);
            for quota in family
                .into_iter()
                .chain([TOTAL_CORE_QUOTAS[usize::from(*spot)].to_owned()])
            {
                *of_region.entry(quota).or_insert(0) += cores;
            }
        }
    }
    totals
}

/// Reports a machine that needs a zone, if all zones are restricted for each of its types. The machine cannot be
/// created without a zone instead, because plans and reports rely on its zone.
fn restricted_zones_problem(cloud: &AzureAdapter, machine: &Resource) -> Option<PreflightProblem> {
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
    let is_restricted = |name: &String| {
        cloud
            .vendor()
            .types
            .get(region, name)
            .is_some_and(|it| it.all_zones_restricted)
    };
    (zone != region && types.all(is_restricted)).then(|| PreflightProblem {
        what: format!(
            "machine type {machine_type}: all zones of {region} are restricted for this \
             subscription"
        ),
        fix: format!(
            "choose another type or region, or write `zone: {region}` for machines without a zone"
        ),
    })
}
