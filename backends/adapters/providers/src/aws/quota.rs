//! Checks the vCPU quotas of each region. Service Quotas has the limits, and the account's instances show the usage.
//!
//! Unused Capacity Reservations and open Spot requests are not counted, so the usage can be too low.

use super::machine_types::NewMachine;
use super::{AwsAdapter, AwsApi};
use crate::cloud::{QuotaNeed, VendorApi};
use quorate_adapter_contract::PreflightReport;
use quorate_model::call::ApiError;
use quorate_vendor_http::http::typed_field;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Quota {
    quota_name: String,
    value: f64,
}

pub(super) async fn check(
    cloud: &AwsAdapter,
    machines: &[NewMachine<'_>],
    report: &mut PreflightReport,
) -> Result<(), ApiError> {
    let mut regions = BTreeMap::<&str, BTreeMap<&str, u64>>::new();
    for machine in machines {
        match quota_code(machine.machine_type, machine.spot).zip(machine.vcpus) {
            Some((code, vcpus)) => {
                let vcpus_by_quota = regions.entry(machine.region).or_default();
                *vcpus_by_quota.entry(code).or_default() += vcpus;
            }
            None => report.note_unchecked(
                &format!("the vCPU quota for {}", machine.machine_type),
                "Quorate does not know how this type is counted",
            ),
        }
    }
    let api = cloud.vendor();
    for (region, vcpus_by_quota) in regions {
        let instances = api.list_in(region, &AwsApi::MACHINES, &[]).await?;
        for (code, needed) in vcpus_by_quota {
            let quota = match read_quota(api, region, code).await {
                Ok(quota) => quota,
                Err(error) => {
                    report.note_unchecked(
                        &format!("the vCPU quota {code} in {region}"),
                        &error.detail,
                    );
                    continue;
                }
            };
            let usage = instances.iter().filter_map(usage);
            let need = QuotaNeed {
                region: Some(region),
                quota: &quota.quota_name,
                unit: "vCPUs",
                needed,
                used: usage.filter(|it| it.0 == code).map(|it| it.1).sum(),
                limit: quota.value as u64,
            };
            let fix = format!("request an increase of {code} in the Service Quotas console");
            report.problems.extend(need.problem(&fix));
        }
    }
    Ok(())
}

async fn read_quota(api: &AwsApi, region: &str, code: &str) -> Result<Quota, ApiError> {
    let target = "ServiceQuotasV20190624.GetServiceQuota";
    let body = json!({"ServiceCode": "ec2", "QuotaCode": code});
    let response = api
        .clients
        .read_json("servicequotas", region, target, &body);
    Ok(typed_field(&response.await?, "Quota")?)
}

/// Returns the code of the quota that an instance counts toward, and its vCPUs.
fn usage(instance: &Value) -> Option<(&'static str, u64)> {
    let state = instance["instanceState"]["name"].as_str()?;
    if !matches!(state, "pending" | "running") || instance["placement"]["tenancy"] == "host" {
        return None;
    }
    let spot = match instance["instanceLifecycle"].as_str() {
        None => false,
        Some("spot") => true,
        // Capacity Blocks, for example, have their own limits.
        Some(_) => return None,
    };
    let number = |field: &str| instance["cpuOptions"][field].as_str()?.parse::<u64>().ok();
    let code = quota_code(instance["instanceType"].as_str()?, spot)?;
    Some((code, number("coreCount")? * number("threadsPerCore")?))
}

/// Returns the code of an instance type's quota, which depends on the letters before the type's generation.
fn quota_code(machine_type: &str, spot: bool) -> Option<&'static str> {
    let mut parts = machine_type.split(|c: char| !c.is_ascii_alphabetic());
    let (on_demand_code, spot_code) = match parts.next()? {
        "a" | "c" | "d" | "h" | "i" | "im" | "is" | "m" | "r" | "t" | "z" => {
            ("L-1216C47A", Some("L-34B43A08"))
        }
        "dl" => ("L-6E869C2A", Some("L-85EED4F7")),
        "f" => ("L-74FC7D96", Some("L-88CF9481")),
        "g" | "gr" | "vt" => ("L-DB2E81BA", Some("L-3819A6DF")),
        "hpc" => ("L-F7808C92", None),
        "inf" => ("L-1945791B", Some("L-B5D1601B")),
        "p" => ("L-417A185B", Some("L-7212CCBC")),
        "trn" => ("L-2C3B7624", Some("L-6B0D517C")),
        "u" => ("L-43DA4232", None),
        "x" => ("L-7295265B", Some("L-E3A00192")),
        _ => return None,
    };
    if spot {
        spot_code
    } else {
        Some(on_demand_code)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instances_count_toward_the_quota_of_their_family_and_market() {
        for (machine_type, state, lifecycle, code) in [
            ("c7i-flex.xlarge", "running", None, Some("L-1216C47A")),
            ("c6i.xlarge", "running", Some("spot"), Some("L-34B43A08")),
            ("inf2.xlarge", "pending", None, Some("L-1945791B")),
            ("c6i.xlarge", "stopped", None, None),
            ("p5.4xlarge", "running", Some("capacity-block"), None),
            ("mac2.metal", "running", None, None),
        ] {
            let instance = json!({
                "instanceType": machine_type,
                "instanceState": {"name": state},
                "instanceLifecycle": lifecycle,
                "cpuOptions": {"coreCount": "2", "threadsPerCore": "2"},
            });
            assert_eq!(usage(&instance), code.zip(Some(4)), "{instance}");
        }
    }
}
