//! Compares new machines with the project's effective organization policies, before anything is created.
//!
//! Compute Engine has no dry run, so this covers only four common constraints. A creation reports the others.
//! Source: `projects.policies.getEffectivePolicy` of the Organization Policy API v2.

use super::GoogleAdapter;
use super::names::vendor_name;
use quorate_adapter_contract::{PreflightProblem, PreflightReport, ProviderInstance, labels};
use quorate_manifest::manifest::Provider;
use quorate_model::call::ApiError;
use quorate_model::resource::{Resource, ResourceSpec};
use quorate_vendor_http::google::{DIALECT, account_with_scopes, constraint_fix, host};
use quorate_vendor_http::http::{ApiClient, ApiDialect, ApiTimeouts};
use serde::Deserialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const ENDPOINT: &str = "https://orgpolicy.googleapis.com";

const SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";

const ACCESS_FIX: &str =
    "enable orgpolicy.googleapis.com, and grant the permission orgpolicy.policy.get";

/// Returns a client for the policies of the provider's project. A simulated cloud serves them at its own endpoint.
pub(super) fn client(
    instance: &ProviderInstance,
    endpoint: Option<&str>,
    timeouts: ApiTimeouts,
) -> Result<ApiClient, PreflightProblem> {
    let account = account_with_scopes(instance, endpoint, timeouts, SCOPE)?;
    let simulated = endpoint.filter(|it| !it.contains(".googleapis.com"));
    let root = simulated.map_or(ENDPOINT, host);
    let base = format!("{root}/v2/projects/{}", account.project);
    let dialect = ApiDialect {
        token_fix: ACCESS_FIX,
        ..DIALECT
    };
    ApiClient::authorized(&base, account.authorization, dialect, timeouts)
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Policy {
    spec: PolicySpec,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PolicySpec {
    rules: Vec<PolicyRule>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PolicyRule {
    enforce: bool,
    allow_all: bool,
    deny_all: bool,
    values: PolicyValues,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PolicyValues {
    allowed_values: Vec<String>,
    denied_values: Vec<String>,
}

impl Policy {
    /// Returns whether the policy denies `value`, which is matched as a suffix of the listed values, because an
    /// instance's zone is not known before its creation.
    fn denies(&self, value: &str) -> bool {
        let rules = &self.spec.rules;
        let is_listed = |values: &[String]| values.iter().any(|it| it.ends_with(value));
        let denies =
            |it: &PolicyRule| it.enforce || it.deny_all || is_listed(&it.values.denied_values);
        let allows = |it: &PolicyRule| it.allow_all || is_listed(&it.values.allowed_values);
        let has_allow_list = rules.iter().any(|it| !it.values.allowed_values.is_empty());
        rules.iter().any(denies) || has_allow_list && !rules.iter().any(allows)
    }
}

/// Returns the constraints that could deny a machine, each with the value that it would check.
fn constraints_of(provider: &Provider, machine: &Resource) -> Vec<(&'static str, String)> {
    let ResourceSpec::Machine {
        region, creation, ..
    } = &machine.spec
    else {
        return Vec::new();
    };
    let settings = provider.regions.get(region);
    let has_key = settings.is_some_and(|it| it.disk_encryption_key.is_some());
    let instance = format!(
        "/instances/{}",
        vendor_name(&labels::object_name(&machine.id))
    );
    let constraints = [
        (
            creation.private,
            "compute.vmExternalIpAccess",
            instance.as_str(),
        ),
        (provider.os_login, "compute.requireOsLogin", ""),
        (creation.secure_boot, "compute.requireShieldedVm", ""),
        (
            has_key,
            "gcp.restrictNonCmekServices",
            "compute.googleapis.com",
        ),
    ];
    let unsatisfied = constraints
        .into_iter()
        .filter(|(is_satisfied, ..)| !is_satisfied);
    unsatisfied
        .map(|(_, name, value)| (name, value.to_owned()))
        .collect()
}

pub(super) async fn check(
    cloud: &GoogleAdapter,
    desired: &[Arc<Resource>],
    report: &mut PreflightReport,
) -> Result<(), ApiError> {
    let provider = cloud.provider();
    if provider.os_login {
        match cloud.api().get("", &[]).await {
            Ok(project) => report
                .problems
                .extend(login_problem(&provider.name, &project)),
            Err(error) => report.note_unchecked("the project's OS Login settings", &error.detail),
        }
    }
    let mut constraints = BTreeMap::<&str, Vec<(&str, String)>>::new();
    for machine in desired {
        let pool = machine.id.as_str().split('/').nth(1).unwrap_or_default();
        for (name, value) in constraints_of(provider, machine) {
            constraints.entry(name).or_default().push((pool, value));
        }
    }
    for (name, machines) in constraints {
        let path = format!("/policies/{name}:getEffectivePolicy");
        let policy: Policy = cloud
            .vendor()
            .policy_client
            .get_as(&path, &[], None)
            .await?;
        let denied = machines.iter().filter(|(_, value)| policy.denies(value));
        let pools: BTreeSet<_> = denied.map(|(pool, _)| *pool).collect();
        report
            .problems
            .extend(pools.iter().map(|pool| PreflightProblem {
            what: format!(
                "node pool {pool}: the organization policy constraints/{name} denies its machines"
            ),
            fix: constraint_fix(name).to_owned(),
        }));
    }
    Ok(())
}

/// Reports OS Login settings that would block SSH logins. OS Login adds Google accounts to sshd, and the keys from
/// cloud-init keep working. However, its two-factor authentication also applies to local users.
fn login_problem(provider: &str, project: &Value) -> Option<PreflightProblem> {
    let entries = project["commonInstanceMetadata"]["items"].as_array()?;
    let is_on = |key: &str| {
        let entry = entries.iter().find(|it| it["key"] == key);
        let value = entry
            .and_then(|it| it["value"].as_str())
            .unwrap_or_default();
        ["true", "t", "1"].contains(&value.to_ascii_lowercase().as_str())
    };
    (is_on("enable-oslogin") && is_on("enable-oslogin-2fa")).then(|| PreflightProblem {
        what: format!(
            "provider {provider}: the project requires two-factor authentication for OS Login, so Quorate \
             could not log in to new machines"
        ),
        fix: "ask to remove `enable-oslogin-2fa` from the project's metadata, or ask for an exemption from \
              constraints/compute.requireOsLogin and remove `osLogin`"
            .to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn policy_denies_only_what_its_rules_exclude() {
        let listed = ["projects/lab/zones/europe-west3-a/instances/shop-lb-1"];
        let cases = [
            (json!([]), [false, false]),
            (json!([{"enforce": false}]), [false, false]),
            (json!([{"allowAll": true}]), [false, false]),
            (json!([{"enforce": true}]), [true, true]),
            (json!([{"denyAll": true}]), [true, true]),
            (
                json!([{"values": {"allowedValues": listed}}]),
                [false, true],
            ),
            (json!([{"values": {"deniedValues": listed}}]), [true, false]),
        ];
        for (rules, expected) in cases {
            let policy: Policy = serde_json::from_value(json!({"spec": {"rules": rules}})).unwrap();
            let machines = ["/instances/shop-lb-1", "/instances/shop-lb-10"];
            assert_eq!(machines.map(|it| policy.denies(it)), expected, "{rules}");
        }
    }

    #[test]
    fn only_two_factor_authentication_prevents_a_login() {
        for (login, second_factor, expected) in [
            ("TRUE", "TRUE", true),
            ("true", "FALSE", false),
            ("", "1", false),
        ] {
            let items = json!([
                {"key": "enable-oslogin", "value": login},
                {"key": "enable-oslogin-2fa", "value": second_factor},
            ]);
            let project = json!({"commonInstanceMetadata": {"items": items}});
            assert_eq!(
                login_problem("gcp", &project).is_some(),
                expected,
                "{items}"
            );
        }
    }
}
