//! The operations that all objects in resource groups share: list, read, create or change by PUT, and delete.

use super::refusal;
use super::store::{
    ADDRESS, ArmKind, DISK, FIREWALL, FakeArmObject, INTERFACE, MACHINE, NETWORK, key, kind_named,
};
use super::{FakeAzure, catalog};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use serde_json::{Value, json};

/// The characters that a tag name may not contain.
const RESERVED_TAG_CHARS: [char; 7] = ['<', '>', '%', '&', '\\', '?', '/'];

/// Parses a request's body as a JSON object, and validates its tag names.
pub(super) fn read_body(request: &VendorRequest) -> VendorResult<Value> {
    let body = serde_json::from_slice(&request.body).ok();
    let body = body.filter(Value::is_object).ok_or_else(|| {
        let message = "The request content was invalid and could not be deserialized.";
        VendorRefusal::coded(400, "InvalidRequestContent", message)
    })?;
    let mut tags = body["tags"].as_object().into_iter().flatten();
    if let Some((name, _)) = tags.find(|(name, _)| name.contains(RESERVED_TAG_CHARS)) {
        let message = format!("The tag name '{name}' has reserved characters.");
        return Err(VendorRefusal::coded(
            400,
            "InvalidTagNameCharacters",
            message,
        ));
    }
    Ok(body)
}

pub(super) fn last_segment(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

/// Returns the error for deleting an object that others use.
pub(super) fn in_use(code: &str) -> VendorRefusal {
    let message = "The resource is in use and cannot be deleted.";
    VendorRefusal::coded(400, code, message)
}

/// Returns an ID as Azure writes it in lists of machines, with the resource group in upper case.
fn with_uppercase_group(id: &Value) -> Value {
    let parts = id.as_str().unwrap_or_default().split('/').enumerate();
    let parts = parts.map(|(index, part)| match index {
        4 => part.to_ascii_uppercase(),
        _ => part.to_owned(),
    });
    json!(parts.collect::<Vec<_>>().join("/"))
}

impl FakeAzure {
    /// Lists the objects of a type whose path starts with `prefix`, which may be empty.
    pub(super) fn list(
        &self,
        context: &VendorContext<'_>,
        type_name: &str,
        prefix: &str,
    ) -> VendorResult<VendorResponse> {
        let arm_kind = kind_named(type_name).ok_or_else(|| refusal::missing(type_name))?;
        if !prefix.is_empty() {
            self.check_group(prefix, false)?;
        }
        let with_state = context.request.parameter("statusOnly") == Some("true");
        let objects = self.store.objects.iter();
        let matching =
            objects.filter(|(key, object)| object.kind == arm_kind && key.starts_with(prefix));
        let rendered = matching.map(|(_, object)| {
            let mut rendered = self.render(object, with_state);
            if object.kind == &MACHINE {
                rendered["id"] = with_uppercase_group(&rendered["id"]);
            }
            (context.now, rendered)
        });
        let all = self.account.listed(context, arm_kind.singular, rendered);
        Ok(VendorResponse::new(200, json!({ "value": all })))
    }

    /// Renders an object, including the fields that are derived from other objects.
    pub(super) fn render(&self, object: &FakeArmObject, with_state: bool) -> Value {
        let mut rendered = object.body.clone();
        if object.kind == &MACHINE && with_state {
            rendered["properties"]["instanceView"] = super::machines::instance_view(object);
        }
        if object.kind == &FIREWALL {
            rendered["properties"]["networkInterfaces"] =
                json!(self.interfaces_using(&object.body["id"]));
        }
        if object.kind == &NETWORK {
            let subnets = rendered.pointer_mut("/properties/subnets");
            let subnets = subnets.and_then(Value::as_array_mut);
            for subnet in subnets.into_iter().flatten() {
                let configurations = self.ip_configurations_in(&subnet["id"]);
                subnet["properties"]["ipConfigurations"] = json!(configurations);
            }
        }
        rendered
    }

    pub(super) fn handle_object(
        &mut self,
        context: &mut VendorContext<'_>,
        kind: &'static ArmKind,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let method = context.request.method.as_str();
        self.check_group(path, method != "GET")?;
        let existing = self.store.objects.get(path);
        if method == "PUT" {
            let if_none_match = context.request.headers.get("if-none-match");
            if existing.is_some() && if_none_match.is_some_and(|condition| condition == "*") {
                let message = "The resource exists, and the request wants that it does not.";
                return Err(VendorRefusal::coded(412, "PreconditionFailed", message));
            }
            return self.put(context, kind, path);
        }
        let object = existing.ok_or_else(|| refusal::missing(path))?;
        match method {
            "GET" => {
                let with_state = context.request.parameter("$expand") == Some("instanceView");
                Ok(VendorResponse::new(200, self.render(object, with_state)))
            }
            "PATCH" => {
                let body = read_body(context.request)?;
                let object = self.store.objects.get_mut(path).expect("it was found");
                object.body["tags"] = body["tags"].clone();
                Ok(VendorResponse::new(200, object.body.clone()))
            }
            "DELETE" if kind == &MACHINE => self.delete_machine(context, path),
            "DELETE" => {
                self.check_unused(object)?;
                self.store.remove(path);
                Ok(VendorResponse {
                    status: 200,
                    ..VendorResponse::no_content()
                })
            }
            _ => Err(refusal::missing(path)),
        }
    }

    fn put(
        &mut self,
        context: &mut VendorContext<'_>,
        kind: &'static ArmKind,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let mut body = read_body(context.request)?;
        let location = catalog::location(&body["location"]);
        let location = location.ok_or_else(|| refusal::invalid("location"))?;
        let name = last_segment(&context.request.path).to_owned();
        self.enforce_policies(kind.name, &name, &body)?;
        body["id"] = json!(context.request.path);
        body["name"] = json!(name);
        body["type"] = json!(kind.name);
        body["location"] = json!(location);
        if let Some(object) = self.store.objects.get(path) {
            if kind == &MACHINE {
                return self.repeat_machine(path, &body);
            }
            if object.body["location"] != location {
                let message = "The resource already exists in another location.";
                return Err(VendorRefusal::coded(
                    409,
                    "InvalidResourceLocation",
                    message,
                ));
            }
        }
        if kind == &MACHINE {
            return self.create_machine(context, body);
        }
        self.check_network_object(kind, &mut body)?;
        if kind == &ADDRESS {
            self.complete_address(path, &mut body);
        }
        body["properties"]["provisioningState"] = json!("Succeeded");
        let status = match self.store.objects.get_mut(path) {
            Some(object) => {
                object.body = body;
                200
            }
            None => {
                self.account.count_creation(kind.singular, &name);
                self.store.add(kind, body);
                201
            }
        };
        if kind == &INTERFACE {
            self.link_address(path);
        }
        let rendered = self.render(&self.store.objects[path], false);
        Ok(VendorResponse::new(status, rendered))
    }

    /// Refuses to delete an object that others use.
    fn check_unused(&self, object: &FakeArmObject) -> VendorResult<()> {
        let properties = &object.body["properties"];
        let refuse = |code: &str| Err(in_use(code));
        let kind = object.kind;
        let id = &object.body["id"];
        if kind == &FIREWALL
            && (!self.interfaces_using(id).is_empty() || self.is_used_by_subnet(id))
        {
            return refuse("InUseNetworkSecurityGroupCannotBeDeleted");
        }
        if kind == &NETWORK {
            let subnets = properties["subnets"].as_array().into_iter().flatten();
            let mut configurations = subnets.map(|subnet| self.ip_configurations_in(&subnet["id"]));
            if configurations.any(|interfaces| !interfaces.is_empty()) {
                return refuse("InUseSubnetCannotBeDeleted");
            }
        }
        if kind == &INTERFACE && !properties["virtualMachine"].is_null() {
            return refuse("NicInUse");
        }
        let configuration = key(&properties["ipConfiguration"]["id"]);
        let interface = configuration.split("/ipconfigurations/").next();
        let is_used = interface.is_some_and(|interface| self.store.objects.contains_key(interface));
        if kind == &ADDRESS && is_used {
            return refuse("PublicIPAddressCannotBeDeleted");
        }
        if kind == &DISK && !object.body["managedBy"].is_null() {
            return refuse("OperationNotAllowed");
        }
        Ok(())
    }
}
