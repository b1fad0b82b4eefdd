//! Resource groups. A group is deleted with everything in it, and accepts no changes in the meantime.

use super::refusal;
use super::store::{ArmOutcome, GROUP};
use super::{FakeAzure, catalog, resources};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::Span;
use serde_json::{Value, json};

/// How long the deletion of a group without machines takes.
const DELETION_TIME: Span = Span::from_secs(15);

impl FakeAzure {
    pub(super) fn list_groups(&self) -> VendorResponse {
        let all = self.store.all(&GROUP).map(|group| group.body.clone());
        VendorResponse::new(200, json!({"value": all.collect::<Vec<_>>()}))
    }

    /// Lists all resources in a group, without their properties. `path` ends with `/resources`.
    pub(super) fn list_resources(&self, path: &str) -> VendorResult<VendorResponse> {
        let prefix = path.trim_end_matches("resources");
        self.check_group(prefix, false)?;
        let objects = self.store.objects.iter();
        let in_group = objects.filter(|(key, _)| key.starts_with(prefix));
        let summary = in_group.map(|(_, object)| {
            let mut summary = object.body.clone();
            if let Value::Object(fields) = &mut summary {
                fields.retain(|name, _| {
                    ["id", "name", "type", "location", "tags"].contains(&&**name)
                });
            }
            summary
        });
        Ok(VendorResponse::new(
            200,
            json!({"value": summary.collect::<Vec<_>>()}),
        ))
    }

    /// Lists the caller's permissions in a group, which allow everything.
    pub(super) fn list_permissions(&self, path: &str) -> VendorResult<VendorResponse> {
        self.check_group(path, false)?;
        let owner = json!({"actions": ["*"], "notActions": []});
        Ok(VendorResponse::new(200, json!({"value": [owner]})))
    }

    /// Refuses a request if its resource group is missing or, with `mutates`, is being deleted. `path` is the path of
    /// anything in the group.
    pub(super) fn check_group(&self, path: &str, mutates: bool) -> VendorResult<()> {
        // The group's path is the prefix `/subscriptions/s/resourcegroups/g`.
        let end = path.match_indices('/').nth(4);
        let group_path = &path[..end.map_or(path.len(), |(at, _)| at)];
        let Some(group) = self.store.objects.get(group_path) else {
            let message = format!("Resource group '{group_path}' could not be found.");
            return Err(VendorRefusal::coded(404, "ResourceGroupNotFound", message));
        };
        if mutates && group.body["properties"]["provisioningState"] == "Deleting" {
            let message = "The resource group is in deprovisioning state.";
            return Err(VendorRefusal::coded(
                409,
                "ResourceGroupBeingDeleted",
                message,
            ));
        }
        Ok(())
    }

    pub(super) fn handle_group(
        &mut self,
        context: &mut VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let method = context.request.method.as_str();
        if method == "PUT" {
            return self.put_group(context, path);
        }
        self.check_group(path, method != "GET")?;
        match method {
            "GET" => Ok(VendorResponse::new(
                200,
                self.store.objects[path].body.clone(),
            )),
            "PATCH" => {
                let body = resources::read_body(context.request)?;
                self.enforce_policies(GROUP.name, resources::last_segment(path), &body)?;
                let group = self.store.objects.get_mut(path).expect("it is open");
                group.body["tags"] = body["tags"].clone();
                Ok(VendorResponse::new(200, group.body.clone()))
            }
            "DELETE" => {
                let duration = context.slowed(DELETION_TIME);
                let operation = self.store.start_operation(
                    path,
                    context.now,
                    duration,
                    "Deleting",
                    ArmOutcome::Deleted,
                );
                let result_path = format!("operationresults/{operation}?api-version=2025-04-01");
                Ok(VendorResponse {
                    status: 202,
                    headers: self.polling_headers(context, "location", &result_path, DELETION_TIME),
                    body: None,
                })
            }
            _ => Err(refusal::missing(path)),
        }
    }

    /// Creates a group, or replaces its tags.
    fn put_group(
        &mut self,
        context: &VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let body = resources::read_body(context.request)?;
        let location = catalog::location(&body["location"]);
        let location = location.ok_or_else(|| refusal::invalid("location"))?;
        self.enforce_policies(GROUP.name, resources::last_segment(path), &body)?;
        if self.store.objects.contains_key(path) {
            self.check_group(path, true)?;
        }
        if let Some(group) = self.store.objects.get_mut(path) {
            if group.body["location"] != location {
                let message = "The resource group already exists in another location.";
                return Err(VendorRefusal::coded(
                    409,
                    "InvalidResourceGroupLocation",
                    message,
                ));
            }
            group.body["tags"] = body["tags"].clone();
            return Ok(VendorResponse::new(200, group.body.clone()));
        }
        let name = resources::last_segment(&context.request.path);
        let created = json!({
            "id": context.request.path,
            "name": name,
            "type": GROUP.name,
            "location": location,
            "tags": body["tags"],
            "properties": {"provisioningState": "Succeeded"},
        });
        self.account.count_creation(GROUP.singular, name);
        self.store.add(&GROUP, created.clone());
        Ok(VendorResponse::new(201, created))
    }
}
