//! Checks the quotas of the project and of each region for the desired machines.
//!
//! Source: "Compute Engine quotas and limits", and the metrics in the vendor's discovery document.

use super::GoogleAdapter;
use super::machines::{has_gpus, ssd_gb};
use super::requests::read;
use crate::cloud::QuotaNeed;
use quorate_adapter_contract::{PreflightProblem, PreflightReport};
use quorate_manifest::manifest::ProviderKind;
use quorate_model::call::ApiError;
use quorate_model::catalog;
use quorate_model::resource::{Resource, ResourceSpec};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The series whose cores count towards the `CPUS` quota. Each other series has its own quota, such as `N2_CPUS`, which
/// the region may not show.
const CPUS_QUOTA_SERIES: [&str; 4] = ["e2", "f1", "g1", "n1"];

/// Spot machines count towards this quota, unless its limit is zero.
const SPOT_QUOTA: &str = "PREEMPTIBLE_CPUS";

const FIX: &str = "ask for a higher quota in the Google Cloud console (IAM, Quotas)";

/// A region or a project.
#[derive(Default, Deserialize)]
struct WithQuotas {
    #[serde(default)]
    quotas: Vec<Quota>,
}

/// One quota. The API writes its integers as floating-point numbers.
#[derive(Deserialize)]
struct Quota {
    metric: String,
    limit: f64,
    usage: f64,
}

pub(super) async fn check(
    cloud: &GoogleAdapter,
    machines: &[Arc<Resource>],
    report: &mut PreflightReport,
) -> Result<(), ApiError> {
    let mut regions = BTreeMap::<&str, Vec<&ResourceSpec>>::new();
    for machine in machines {
        if let ResourceSpec::Machine { region, .. } = &machine.spec {
            regions.entry(region).or_default().push(&machine.spec);
        }
    }
    for (name, machines) in &regions {
        let region = read(cloud.api(), &format!("/regions/{name}")).await?;
        let region: WithQuotas = region.unwrap_or_default();
        report
            .problems
            .extend(problems_in(Some(name), &region.quotas, machines));
        note_unknown_cores(&region.quotas, machines, report);
    }
    let all: Vec<_> = regions.into_values().flatten().collect();
    match read(cloud.api(), "").await {
        Ok(project) => {
            let project: WithQuotas = project.unwrap_or_default();
            report
                .problems
                .extend(problems_in(None, &project.quotas, &all));
        }
        Err(error) => report.note_unchecked("the project-wide quotas", &error.detail),
    }
    Ok(())
}

/// Notes the machine types whose cores cannot be compared with a quota of the region.
fn note_unknown_cores(quotas: &[Quota], machines: &[&ResourceSpec], report: &mut PreflightReport) {
    for machine in machines {
        let ResourceSpec::Machine { machine_type, .. } = machine else {
            continue;
        };
        let what = format!("the vCPU quota for {machine_type}");
        let metric = cores_metric(machine_type, false);
        if catalog::machine(ProviderKind::Gcp, machine_type).is_none() {
            report.note_unchecked(&what, "Quorate does not know the size of this type");
        } else if quotas.iter().all(|it| it.metric != metric) {
            report.note_unchecked(&what, "the Compute Engine API does not list it");
        }
    }
}

/// Reports the quotas of a region, or of the whole project, that these machines would exceed. Regions and projects have
/// different metrics.
fn problems_in(
    region: Option<&str>,
    quotas: &[Quota],
    machines: &[&ResourceSpec],
) -> Vec<PreflightProblem> {
    let quota = |metric: &str| quotas.iter().find(|quota| quota.metric == metric);
    let is_granted = |metric: &str| quota(metric).is_some_and(|quota| quota.limit >= 1.0);
    let mut needs = BTreeMap::<(String, &str), u64>::new();
    for machine in machines {
        let ResourceSpec::Machine {
            machine_type,
            spot,
            system_disk_gib,
            creation,
            ..
        } = machine
        else {
            continue;
        };
        let mut need = |metric: &str, unit, count| {
            *needs.entry((metric.to_owned(), unit)).or_default() += count;
        };
        need("INSTANCES", "instances", 1);
        need(
            "IN_USE_ADDRESSES",
            "public addresses",
            (!creation.private).into(),
        );
        let disks = ssd_gb(machine_type, *system_disk_gib, &creation.disks_gib);
        need("SSD_TOTAL_GB", "GB of disks", disks);
        // A type with built-in GPUs has at least one.
        need("GPUS_ALL_REGIONS", "GPUs", has_gpus(machine_type).into());
        if let Some(gpus) = &creation.gpus {
            // `nvidia-tesla-t4` counts towards `NVIDIA_T4_GPUS`.
            let model = gpus.kind.replace("tesla-", "").replace('-', "_");
            let regular = format!("{}_GPUS", model.to_ascii_uppercase());
            let preemptible = format!("PREEMPTIBLE_{regular}");
            let metric = if *spot && is_granted(&preemptible) {
                preemptible
            } else {
                regular
            };
            need(&metric, "GPUs", gpus.count.get().into());
            need("GPUS_ALL_REGIONS", "GPUs", gpus.count.get().into());
        }
        if let Some(size) = catalog::machine(ProviderKind::Gcp, machine_type) {
            let metric = cores_metric(machine_type, *spot && is_granted(SPOT_QUOTA));
            need(&metric, "cores", size.cpu.0 / 1_000);
            if !spot {
                need("CPUS_ALL_REGIONS", "cores", size.cpu.0 / 1_000);
            }
        }
    }
    let problems = needs.into_iter().filter_map(|((metric, unit), needed)| {
        let need = QuotaNeed {
            region,
            quota: &metric,
            unit,
            needed,
            used: quota(&metric)?.usage as u64,
            limit: quota(&metric)?.limit as u64,
        };
        need.problem(FIX)
    });
    problems.collect()
}

fn cores_metric(machine_type: &str, spot: bool) -> String {
    let series = machine_type.split('-').next().unwrap_or_default();
    match series {
        _ if spot => SPOT_QUOTA.to_owned(),
        shared if CPUS_QUOTA_SERIES.contains(&shared) => "CPUS".to_owned(),
        series => format!("{}_CPUS", series.to_ascii_uppercase()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_vendor_http::http::typed;
    use serde_json::{Value, json};

    #[test]
    fn exceeded_quotas_are_named() {
        let machine = |machine_type: &str, spot: bool| ResourceSpec::Machine {
            region: "europe-west3".to_owned(),
            zone: "europe-west3".to_owned(),
            machine_type: machine_type.to_owned(),
            image: "debian".to_owned(),
            spot,
            system_disk_gib: None,
            roles: Vec::new(),
            existing: None,
            creation: Default::default(),
        };
        let mut quotas = json!([
            {"metric": "CPUS", "limit": 24.0, "usage": 20.0},
            {"metric": "PREEMPTIBLE_CPUS", "limit": 0.0, "usage": 0.0},
            {"metric": "IN_USE_ADDRESSES", "limit": 8.0, "usage": 5.0},
        ]);
        let named = |quotas: &Value, machines: &[ResourceSpec]| {
            let machines: Vec<_> = machines.iter().collect();
            let found = problems_in(
                Some("europe-west3"),
                &typed::<Vec<_>>(quotas).unwrap(),
                &machines,
            );
            let names = found.iter().filter_map(|it| it.what.split('`').nth(1));
            names.map(str::to_owned).collect::<Vec<_>>()
        };
        let small = machine("e2-standard-2", false);
        let spot = machine("e2-standard-2", true);
        let none = Vec::<String>::new();
        assert_eq!(named(&quotas, &[small.clone(), spot.clone()]), none);
        let three = [small.clone(), small.clone(), spot];
        assert_eq!(named(&quotas, &three), ["CPUS"]);
        quotas[1]["limit"] = json!(24.0);
        assert_eq!(named(&quotas, &three), none);
        // The N2 series has its own quota, which this region does not show.
        let four = vec![machine("n2-standard-2", false); 4];
        assert_eq!(named(&quotas, &four), ["IN_USE_ADDRESSES"]);
        let mut private = four;
        if let ResourceSpec::Machine { creation, .. } = &mut private[0] {
            creation.private = true;
        }
        assert_eq!(named(&quotas, &private), none);
    }
}
