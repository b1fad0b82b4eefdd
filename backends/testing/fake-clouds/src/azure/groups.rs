//! Resource groups. A group is deleted with everything in it, and takes nothing new meanwhile.

use super::refusal;
use super::store::{ArmEnd, GROUP};
use super::{FakeAzure, catalog, resources};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::Span;
use serde_json::{Value, json};

/// How long the deletion of a group without machines takes.
const DELETION: Span = Span::from_secs(15);

impl FakeAzure {
    pub(super) fn list_groups(&self) -> VendorResponse {
        let all = self.store.all(&GROUP).map(|group| group.body.clone());
        VendorResponse::new(200, json!({"value": all.collect::<Vec<_>>()}))
    }

    /// Everything in a group, without properties. `path` ends with `/resources`.
    pub(super) fn list_resources(&self, path: &str) -> VendorResult<VendorResponse> {
        let inside = path.trim_end_matches("resources");
        self.open_group(inside, false)?;
        let objects = self.store.objects.iter();
        let here = objects.filter(|(key, _)| key.starts_with(inside));
        let shown = here.map(|(_, object)| {
            let mut shown = object.body.clone();
            if let Value::Object(fields) = &mut shown {
                fields.retain(|name, _| {
                    ["id", "name", "type", "location", "tags"].contains(&&**name)
                });
            }
            shown
        });
        Ok(VendorResponse::new(
            200,
            json!({"value": shown.collect::<Vec<_>>()}),
        ))
    }

    /// What the caller may do in a group: everything.
    pub(super) fn list_permissions(&self, path: &str) -> VendorResult<VendorResponse> {
        self.open_group(path, false)?;
        let owner = json!({"actions": ["*"], "notActions": []});
        Ok(VendorResponse::new(200, json!({"value": [owner]})))
    }

    /// Refuses a request for something in a group that is missing, or that is being deleted if it is to
    /// `change`. `path` is that of anything in the group.
    pub(super) fn open_group(&self, path: &str, change: bool) -> VendorResult<()> {
        // `/subscriptions/s/resourcegroups/g`, and then the rest.
        let end = path.match_indices('/').nth(4);
        let name = &path[..end.map_or(path.len(), |(at, _)| at)];
        let Some(group) = self.store.objects.get(name) else {
            let message = format!("Resource group '{name}' could not be found.");
            return Err(VendorRefusal::coded(404, "ResourceGroupNotFound", message));
        };
        if change && group.body["properties"]["provisioningState"] == "Deleting" {
            let message = "The resource group is in deprovisioning state.";
            return Err(VendorRefusal::coded(
                409,
                "ResourceGroupBeingDeleted",
                message,
            ));
        }
        Ok(())
    }

    pub(super) fn on_group(
        &mut self,
        context: &mut VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let method = context.request.method.as_str();
        if method == "PUT" {
            return self.put_group(context, path);
        }
        self.open_group(path, method != "GET")?;
        match method {
            "GET" => Ok(VendorResponse::new(
                200,
                self.store.objects[path].body.clone(),
            )),
            "PATCH" => {
                let body = resources::read(context.request)?;
                self.enforce_policies(GROUP.name, resources::last_part(path), &body)?;
                let group = self.store.objects.get_mut(path).expect("it is open");
                group.body["tags"] = body["tags"].clone();
                Ok(VendorResponse::new(200, group.body.clone()))
            }
            "DELETE" => {
                let lasts = context.slowed(DELETION);
                let operation =
                    self.store
                        .begin(path, context.now, lasts, "Deleting", ArmEnd::Gone);
                let result = format!("operationresults/{operation}?api-version=2025-04-01");
                Ok(VendorResponse {
                    status: 202,
                    headers: self.progress(context, "location", &result, DELETION),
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
        let body = resources::read(context.request)?;
        let location = catalog::location(&body["location"]);
        let location = location.ok_or_else(|| refusal::invalid("location"))?;
        self.enforce_policies(GROUP.name, resources::last_part(path), &body)?;
        if self.store.objects.contains_key(path) {
            self.open_group(path, true)?;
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
        let name = resources::last_part(&context.request.path);
        let shown = json!({
            "id": context.request.path,
            "name": name,
            "type": GROUP.name,
            "location": location,
            "tags": body["tags"],
            "properties": {"provisioningState": "Succeeded"},
        });
        self.account.count(GROUP.one, name);
        self.store.add(&GROUP, shown.clone());
        Ok(VendorResponse::new(201, shown))
    }
}
