//! Checks for instance types that an account on the AWS Free plan cannot launch.
//!
//! Source: `GetAccountPlanState` of the Free Tier API, in the AWS SDKs.

use super::AwsAdapter;
use super::dialect::FREE_PLAN_FIX;
use super::machine_types::NewMachine;
use quorate_adapter_contract::{PreflightProblem, PreflightReport};
use quorate_vendor_http::http::unless_missing;
use serde_json::json;

/// Credentials for regions with these prefixes are not valid at the Free Tier API.
const OTHER_PARTITIONS: [&str; 3] = ["cn-", "eusc-", "us-gov-"];

pub(super) async fn check(
    cloud: &AwsAdapter,
    machines: &[NewMachine<'_>],
    report: &mut PreflightReport,
) {
    let has_plans = |region: &str| !OTHER_PARTITIONS.iter().any(|it| region.starts_with(it));
    // This restriction is only known to apply to On-Demand Instances.
    let paid_types = machines
        .iter()
        .filter(|it| it.needs_paid_plan && !it.spot && has_plans(it.region));
    let paid_types: Vec<_> = paid_types.map(|it| it.machine_type).collect();
    if paid_types.is_empty() {
        return;
    }
    let (target, body) = ("AWSFreeTierService.GetAccountPlanState", json!({}));
    let clients = &cloud.vendor().clients;
    let state = clients.read_json("freetier", "us-east-1", target, &body);
    // Accounts that predate the plans have no plan state.
    match unless_missing(state.await) {
        Ok(Some(state)) if state["accountPlanType"] == "FREE" => {
            report
                .problems
                .extend(paid_types.iter().map(|name| PreflightProblem {
                    what: format!("machine type {name}: the account's Free plan does not allow it"),
                    fix: FREE_PLAN_FIX.to_owned(),
                }));
        }
        Ok(_) => {}
        Err(error) => {
            report.note_unchecked("whether the account is on the Free plan", &error.detail)
        }
    }
}
