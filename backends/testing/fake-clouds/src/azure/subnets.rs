//! Subnets: parts of their network that have paths of their own.

use super::FakeAzure;
use super::network::check_network;
use super::refusal;
use super::resources::{in_use, last_part, read};
use super::store::{NETWORK, key};
use crate::account::VendorContext;
use crate::wire::{VendorResponse, VendorResult};
use serde_json::{Value, json};

/// The path of the network in that of its subnets, or of one of them.
fn network_of(path: &str) -> &str {
    let end = path.match_indices('/').nth(8);
    &path[..end.map_or(path.len(), |(at, _)| at)]
}

impl FakeAzure {
    /// The subnets of a network, as answers show them. `path` is that of one of them, or of all.
    fn subnets(&self, path: &str) -> VendorResult<Vec<Value>> {
        let network = network_of(path);
        let object = self.store.objects.get(network);
        let object = object.ok_or_else(|| refusal::missing(network))?;
        let mut shown = self.show(object, false);
        Ok(match shown["properties"]["subnets"].take() {
            Value::Array(subnets) => subnets,
            _ => Vec::new(),
        })
    }

    pub(super) fn list_subnets(&self, path: &str) -> VendorResult<VendorResponse> {
        self.open_group(path, false)?;
        let body = json!({"value": self.subnets(path)?});
        Ok(VendorResponse::new(200, body))
    }

    /// Shows a subnet, deletes it, or adds it to its network.
    pub(super) fn on_subnet(
        &mut self,
        context: &VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let method = context.request.method.as_str();
        self.open_group(path, method != "GET")?;
        let mut subnets = self.subnets(path)?.into_iter();
        if method == "PUT" {
            return self.put_subnet(context, path);
        }
        let shown = subnets.find(|subnet| key(&subnet["id"]) == path);
        let shown = shown.ok_or_else(|| refusal::missing(path))?;
        match method {
            "GET" => return Ok(VendorResponse::new(200, shown)),
            "DELETE" => {}
            _ => return Err(refusal::missing(path)),
        }
        let inside = shown["properties"]["ipConfigurations"].as_array();
        if inside.is_some_and(|inside| !inside.is_empty()) {
            return Err(in_use("InUseSubnetCannotBeDeleted"));
        }
        let network = self.store.objects.get_mut(network_of(path));
        let network = network.expect("it was found");
        if let Some(subnets) = network.body["properties"]["subnets"].as_array_mut() {
            subnets.retain(|subnet| key(&subnet["id"]) != path);
        }
        Ok(VendorResponse {
            status: 200,
            ..VendorResponse::nothing()
        })
    }

    /// Adds a subnet to a network, or changes it.
    fn put_subnet(
        &mut self,
        context: &VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let subnet = read(context.request)?;
        let name = last_part(&context.request.path);
        let alone = json!({"properties": {"subnets": [subnet]}});
        self.enforce_policies(NETWORK.name, name, &alone)?;
        self.check_reference(&subnet["properties"]["networkSecurityGroup"])?;
        let object = self.store.objects.get_mut(network_of(path));
        let object = object.expect("it was found");
        let mut body = object.body.clone();
        let subnets = body["properties"]["subnets"].as_array();
        let mut subnets = subnets.cloned().unwrap_or_default();
        subnets.retain(|other| other["name"] != name);
        subnets.push(json!({"name": name, "properties": subnet["properties"]}));
        body["properties"]["subnets"] = json!(subnets);
        check_network(&mut body)?;
        let shown = body["properties"]["subnets"][subnets.len() - 1].clone();
        object.body = body;
        Ok(VendorResponse::new(201, shown))
    }
}
