//! What all objects in resource groups share: lists, reads, creation and change by PUT, and deletion.

use super::refusal;
use super::store::{
    ADDRESS, ArmKind, DISK, FIREWALL, FakeArmObject, INTERFACE, MACHINE, NETWORK, key, kind_named,
};
use super::{FakeAzure, catalog};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use serde_json::{Value, json};

/// What no tag's name may have.
const WRONG_IN_TAGS: [char; 7] = ['<', '>', '%', '&', '\\', '?', '/'];

/// The JSON object in a request.
pub(super) fn read(request: &VendorRequest) -> VendorResult<Value> {
    let body = serde_json::from_slice(&request.body).ok();
    let body = body.filter(Value::is_object).ok_or_else(|| {
        let message = "The request content was invalid and could not be deserialized.";
        VendorRefusal::coded(400, "InvalidRequestContent", message)
    })?;
    let mut tags = body["tags"].as_object().into_iter().flatten();
    if let Some((name, _)) = tags.find(|(name, _)| name.contains(WRONG_IN_TAGS)) {
        let message = format!("The tag name '{name}' has reserved characters.");
        return Err(VendorRefusal::coded(
            400,
            "InvalidTagNameCharacters",
            message,
        ));
    }
    Ok(body)
}

pub(super) fn last_part(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

/// The deletion of what others use is refused.
pub(super) fn in_use(code: &str) -> VendorRefusal {
    let message = "The resource is in use and cannot be deleted.";
    VendorRefusal::coded(400, code, message)
}

/// An id as Azure writes it in lists of machines: the group in capitals.
fn with_loud_group(id: &Value) -> Value {
    let parts = id.as_str().unwrap_or_default().split('/').enumerate();
    let parts = parts.map(|(at, part)| match at {
        4 => part.to_ascii_uppercase(),
        _ => part.to_owned(),
    });
    json!(parts.collect::<Vec<_>>().join("/"))
}

impl FakeAzure {
    /// All objects of a type, or those below a path.
    pub(super) fn list(
        &self,
        context: &VendorContext<'_>,
        kind: &str,
        below: &str,
    ) -> VendorResult<VendorResponse> {
        let known = kind_named(kind).ok_or_else(|| refusal::missing(kind))?;
        if !below.is_empty() {
            self.open_group(below, false)?;
        }
        let with_states = context.request.parameter("statusOnly") == Some("true");
        let objects = self.store.objects.iter();
        let here = objects.filter(|(key, object)| object.kind == known && key.starts_with(below));
        let shown = here.map(|(_, object)| {
            let mut shown = self.show(object, with_states);
            if object.kind == &MACHINE {
                shown["id"] = with_loud_group(&shown["id"]);
            }
            (context.now, shown)
        });
        let all = self.account.listed(context, known.one, shown);
        Ok(VendorResponse::new(200, json!({ "value": all })))
    }

    /// An object with the fields that follow from others.
    pub(super) fn show(&self, object: &FakeArmObject, with_state: bool) -> Value {
        let mut shown = object.body.clone();
        if object.kind == &MACHINE && with_state {
            shown["properties"]["instanceView"] = super::machines::instance_view(object);
        }
        if object.kind == &FIREWALL {
            shown["properties"]["networkInterfaces"] = json!(self.behind(&object.body["id"]));
        }
        if object.kind == &NETWORK {
            let subnets = shown.pointer_mut("/properties/subnets");
            let subnets = subnets.and_then(Value::as_array_mut);
            for subnet in subnets.into_iter().flatten() {
                let inside = self.inside(&subnet["id"]);
                subnet["properties"]["ipConfigurations"] = json!(inside);
            }
        }
        shown
    }

    pub(super) fn on_object(
        &mut self,
        context: &mut VendorContext<'_>,
        kind: &'static ArmKind,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let method = context.request.method.as_str();
        self.open_group(path, method != "GET")?;
        let there = self.store.objects.get(path);
        if method == "PUT" {
            let if_missing = context.request.headers.get("if-none-match");
            if there.is_some() && if_missing.is_some_and(|condition| condition == "*") {
                let message = "The resource exists, and the request wants that it does not.";
                return Err(VendorRefusal::coded(412, "PreconditionFailed", message));
            }
            return self.put(context, kind, path);
        }
        let object = there.ok_or_else(|| refusal::missing(path))?;
        match method {
            "GET" => {
                let with_state = context.request.parameter("$expand") == Some("instanceView");
                Ok(VendorResponse::new(200, self.show(object, with_state)))
            }
            "PATCH" => {
                let body = read(context.request)?;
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
                    ..VendorResponse::nothing()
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
        let mut body = read(context.request)?;
        let location = catalog::location(&body["location"]);
        let location = location.ok_or_else(|| refusal::invalid("location"))?;
        let name = last_part(&context.request.path).to_owned();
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
                self.account.count(kind.one, &name);
                self.store.add(kind, body);
                201
            }
        };
        if kind == &INTERFACE {
            self.link_address(path);
        }
        let shown = self.show(&self.store.objects[path], false);
        Ok(VendorResponse::new(status, shown))
    }

    /// Refuses the deletion of what others use.
    fn check_unused(&self, object: &FakeArmObject) -> VendorResult<()> {
        let properties = &object.body["properties"];
        let refused = |code: &str| Err(in_use(code));
        let of = object.kind;
        let id = &object.body["id"];
        if of == &FIREWALL && (!self.behind(id).is_empty() || self.filters_a_subnet(id)) {
            return refused("InUseNetworkSecurityGroupCannotBeDeleted");
        }
        if of == &NETWORK {
            let subnets = properties["subnets"].as_array().into_iter().flatten();
            let mut inside = subnets.map(|subnet| self.inside(&subnet["id"]));
            if inside.any(|interfaces| !interfaces.is_empty()) {
                return refused("InUseSubnetCannotBeDeleted");
            }
        }
        if of == &INTERFACE && !properties["virtualMachine"].is_null() {
            return refused("NicInUse");
        }
        let configuration = key(&properties["ipConfiguration"]["id"]);
        let interface = configuration.split("/ipconfigurations/").next();
        let used = interface.is_some_and(|interface| self.store.objects.contains_key(interface));
        if of == &ADDRESS && used {
            return refused("PublicIPAddressCannotBeDeleted");
        }
        if of == &DISK && !object.body["managedBy"].is_null() {
            return refused("OperationNotAllowed");
        }
        Ok(())
    }
}
