//! Routes methods and paths to their handlers. Paths are case-insensitive.

use super::refusal;
use super::store::{ArmOperation, ArmOutcome, kind_named};
use super::{FakeAzure, SUBSCRIPTION};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use serde_json::json;

impl FakeAzure {
    pub(super) fn route(
        &mut self,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let request = context.request;
        if request.parameter("api-version").is_none() {
            let message = "The api-version query parameter (?api-version=) is required.";
            return Err(VendorRefusal::coded(
                400,
                "MissingApiVersionParameter",
                message,
            ));
        }
        let path = request.path.to_ascii_lowercase();
        let parts: Vec<&str> = path.trim_matches('/').split('/').collect();
        let ["subscriptions", subscription, rest @ ..] = parts.as_slice() else {
            return Err(refusal::missing(&path));
        };
        if *subscription != SUBSCRIPTION {
            let message = format!("The subscription '{subscription}' could not be found.");
            return Err(VendorRefusal::coded(404, "SubscriptionNotFound", message));
        }
        match (request.method.as_str(), rest) {
            ("GET", ["locations"]) => Ok(self.list_locations()),
            ("GET", ["resourcegroups"]) => Ok(self.list_groups()),
            (_, ["resourcegroups", _]) => self.handle_group(context, &path),
            ("POST", [.., "microsoft.policyinsights", "checkpolicyrestrictions"]) => {
                self.check_restrictions(request)
            }
            ("GET", ["resourcegroups", _, "resources"]) => self.list_resources(&path),
            ("GET", ["resourcegroups", _, "providers", _, "permissions"]) => {
                self.list_permissions(&path)
            }
            ("GET", ["resourcegroups", _, "providers", namespace, kind]) => {
                self.list(context, &format!("{namespace}/{kind}"), &path)
            }
            ("GET", ["resourcegroups", .., "virtualnetworks", _, "subnets"]) => {
                self.list_subnets(&path)
            }
            (
                _,
                [
                    "resourcegroups",
                    _,
                    "providers",
                    _,
                    "virtualnetworks",
                    _,
                    "subnets",
                    _,
                ],
            ) => self.handle_subnet(context, &path),
            (_, ["resourcegroups", _, "providers", namespace, kind, _]) => {
                let kind = format!("{namespace}/{kind}");
                let arm_kind = kind_named(&kind).ok_or_else(|| refusal::missing(&path))?;
                self.handle_object(context, arm_kind, &path)
            }
            ("POST", ["resourcegroups", _, "providers", _, "virtualmachines", _, _]) => {
                self.handle_power_action(context, &path)
            }
            ("GET", ["operationresults", id]) => self.get_result(id),
            ("GET", ["providers", "microsoft.compute", rest @ ..]) => {
                self.handle_compute(context, rest, &path)
            }
            ("GET", ["providers", namespace, kind]) => {
                self.list(context, &format!("{namespace}/{kind}"), "")
            }
            (_, _) => Err(refusal::missing(&path)),
        }
    }

    fn handle_compute(
        &self,
        context: &VendorContext<'_>,
        segments: &[&str],
        path: &str,
    ) -> VendorResult<VendorResponse> {
        match segments {
            ["skus"] => Ok(self.list_skus(context)),
            ["locations", region, "publishers", image @ ..] => self.get_images(region, image),
            ["locations", _, "operations", id] => self.get_operation(id),
            ["locations", region, "usages"] => Ok(self.list_usages(region)),
            [kind] => self.list(context, &format!("microsoft.compute/{kind}"), ""),
            _ => Err(refusal::missing(path)),
        }
    }

    fn operation(&self, id: &str) -> VendorResult<&ArmOperation> {
        let found = id.parse::<u64>().ok();
        let found = found.and_then(|id| self.store.operations.get(&id));
        found.ok_or_else(|| refusal::missing(id))
    }

    /// Handles the URL in a `location` header, which returns 202 until the operation has finished.
    fn get_result(&self, id: &str) -> VendorResult<VendorResponse> {
        Ok(VendorResponse {
            status: if self.operation(id)?.is_finished {
                200
            } else {
                202
            },
            ..VendorResponse::no_content()
        })
    }

    fn get_operation(&self, id: &str) -> VendorResult<VendorResponse> {
        let operation = self.operation(id)?;
        let failed = |code: &str, message: &str| json!({"name": id, "status": "Failed", "error": {"code": code, "message": message}});
        let body = match (operation.is_finished, operation.outcome) {
            (false, _) => json!({"name": id, "status": "InProgress"}),
            (true, ArmOutcome::Failed) => failed("OSProvisioningTimedOut", "It did not start."),
            (true, ArmOutcome::Unallocated) => failed("AllocationFailed", "Allocation failed."),
            (true, _) => json!({"name": id, "status": "Succeeded"}),
        };
        Ok(VendorResponse::new(200, body))
    }
}
