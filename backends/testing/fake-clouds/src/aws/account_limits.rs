//! An account's vCPU quotas and its plan (free or paid), as the Service Quotas and Free Tier APIs show them.

use super::FakeAws;
use super::catalog::is_free_tier;
use super::form::{Ec2Refusal, Ec2Result};
use serde_json::{Value, json};

impl FakeAws {
    /// Returns a vCPU quota. The simulation limits the number of machines, and reports two vCPUs for each.
    pub(super) fn service_quota(&self, body: &[u8]) -> Ec2Result<Value> {
        let body: Value = serde_json::from_slice(body).unwrap_or_default();
        let code = body["QuotaCode"].as_str();
        let name = match code.filter(|_| body["ServiceCode"] == "ec2") {
            Some("L-1216C47A") => {
                "Running On-Demand Standard (A, C, D, H, I, M, R, T, Z) instances"
            }
            Some("L-34B43A08") => "All Standard (A, C, D, H, I, M, R, T, Z) Spot Instance Requests",
            Some("L-DB2E81BA") => "Running On-Demand G and VT instances",
            Some("L-3819A6DF") => "All G and VT Spot Instance Requests",
            _ => return Err(Ec2Refusal::new("NoSuchResourceException", "")),
        };
        let value = 2.0 * f64::from(self.account.quota.unwrap_or(u32::MAX));
        Ok(json!({"Quota": {"QuotaCode": code, "QuotaName": name, "Value": value}}))
    }

    pub(super) fn plan_state(&self) -> Value {
        let plan = if self.free_plan { "FREE" } else { "PAID" };
        json!({"accountId": "123456789012", "accountPlanType": plan, "accountPlanStatus": "ACTIVE"})
    }

    /// Refuses an instance type that the account's plan does not allow. The message is from AWS users' logs.
    pub(super) fn check_plan(&self, machine_type: &str) -> Ec2Result<()> {
        if self.free_plan && !is_free_tier(machine_type) {
            let message = "The specified instance type is not eligible for Free Tier.";
            return Err(Ec2Refusal::new("InvalidParameterCombination", message));
        }
        Ok(())
    }
}
