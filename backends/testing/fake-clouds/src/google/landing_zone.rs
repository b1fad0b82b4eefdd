//! The organization policies of a landing zone, and the company's disk encryption key.
//!
//! Google's enterprise foundation blueprint forbids external addresses and requires OS Login. Many companies also
//! require Shielded VMs. The messages are from Google users' logs, except that for OS Login, which imitates them.

use super::FakeGoogle;
use super::refusal;
use crate::wire::{VendorRefusal, VendorResult};
use serde_json::{Value, json};

const KEY: &str = "projects/company-keys/locations/europe-west3/keyRings/disks/cryptoKeys/company";

/// Checks a disk's `diskEncryptionKey`. The key must exist in the region of the zone.
pub(super) fn check_key(key: &Value, zone: &str) -> VendorResult<()> {
    let Some(name) = key["kmsKeyName"].as_str() else {
        return Ok(());
    };
    if name == KEY && zone.starts_with("europe-west3-") {
        return Ok(());
    }
    let message = format!(
        "Cloud KMS error when using key {name}: Permission 'cloudkms.cryptoKeyVersions.useToEncrypt' denied \
         on resource '{name}' (or it may not exist)."
    );
    Err(VendorRefusal::coded(400, "kmsPermissionDenied", message))
}

impl FakeGoogle {
    /// Refuses a new instance that violates constraints, and reports all violations.
    pub(super) fn check_policies(
        &self,
        project: &str,
        scope: &str,
        instance: &Value,
    ) -> VendorResult<()> {
        if !self.has_policies {
            return Ok(());
        }
        let mut violations = Vec::new();
        let mut violate = |constraint: &str, reason: &str| {
            violations.push(format!(
                "Constraint constraints/compute.{constraint} violated for project {project}.{reason}"
            ));
        };
        if !instance["networkInterfaces"][0]["accessConfigs"][0].is_null() {
            let name = instance["name"].as_str().unwrap_or_default();
            let path = format!("projects/{project}{scope}/instances/{name}");
            let reason =
                format!(" Add instance {path} to the constraint to use external IP with it.");
            violate("vmExternalIpAccess", &reason);
        }
        let is_false = |value: &Value| {
            value
                .as_str()
                .is_some_and(|it| it.eq_ignore_ascii_case("false"))
        };
        let mut metadata = instance["metadata"]["items"]
            .as_array()
            .into_iter()
            .flatten();
        if metadata.any(|it| it["key"] == "enable-oslogin" && is_false(&it["value"])) {
            violate("requireOsLogin", "");
        }
        if instance["shieldedInstanceConfig"]["enableSecureBoot"] != true {
            let reason = " Secure Boot is not enabled in the 'shielded_instance_config' field.";
            violate("requireShieldedVm", reason);
        }
        refusal::violations(&violations).map_or(Ok(()), Err)
    }

    /// Responds to `getEffectivePolicy` of the Organization Policy API.
    pub(super) fn effective_policy(&self, project: &str, segment: &str) -> VendorResult<Value> {
        let constraint = segment.strip_suffix(":getEffectivePolicy");
        let constraint = constraint.ok_or_else(|| refusal::not_found(segment))?;
        let rule = match constraint {
            "compute.requireOsLogin" | "compute.requireShieldedVm" => {
                json!({"enforce": self.has_policies})
            }
            "compute.vmExternalIpAccess" if self.has_policies => json!({"denyAll": true}),
            "compute.vmExternalIpAccess" | "gcp.restrictNonCmekServices" => {
                json!({"allowAll": true})
            }
            _ => return Err(refusal::not_found(constraint)),
        };
        let name = format!("projects/{project}/policies/{constraint}");
        Ok(json!({"name": name, "spec": {"rules": [rule]}}))
    }

    /// Returns the project. The constraint `requireOsLogin` enables OS Login in the metadata of new projects.
    pub(super) fn project(&self, name: &str) -> Value {
        let mut project = json!({"kind": "compute#project", "name": name});
        if self.has_policies {
            project["commonInstanceMetadata"] =
                json!({"items": [{"key": "enable-oslogin", "value": "true"}]});
        }
        project
    }
}
