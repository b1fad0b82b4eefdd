//! Subnets, which are stored in their network but have their own paths.

use super::FakeAzure;
use super::network::check_network;
use super::refusal;
use super::resources::{in_use, last_segment, read_body};
use super::store::{NETWORK, key};
use crate::account::VendorContext;
use crate::wire::{VendorResponse, VendorResult};
use serde_json::{Value, json};

/// Returns the parent network's resource ID, from the path of a subnet or of the subnet collection.
fn network_of(path: &str) -> &str {
    let end = path.match_indices('/').nth(8);
    &path[..end.map_or(path.len(), |(at, _)| at)]
}

impl FakeAzure {
    /// Returns a network's subnets as responses show them. `path` names one subnet, or the subnet collection.
    fn subnets(&self, path: &str) -> VendorResult<Vec<Value>> {
        let network = network_of(path);
        let object = self.store.objects.get(network);
        let object = object.ok_or_else(|| refusal::missing(network))?;
        let mut rendered = self.render(object, false);
        Ok(match rendered["properties"]["subnets"].take() {
            Value::Array(subnets) => subnets,
            _ => Vec::new(),
        })
    }

    pub(super) fn list_subnets(&self, path: &str) -> VendorResult<VendorResponse> {
        self.check_group(path, false)?;
        let body = json!({"value": self.subnets(path)?});
        Ok(VendorResponse::new(200, body))
    }

    /// Handles a GET, PUT or DELETE of a subnet.
    pub(super) fn handle_subnet(
        &mut self,
        context: &VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let method = context.request.method.as_str();
        self.check_group(path, method != "GET")?;
        let mut subnets = self.subnets(path)?.into_iter();
        if method == "PUT" {
            return self.put_subnet(context, path);
        }
        let rendered = subnets.find(|subnet| key(&subnet["id"]) == path);
        let rendered = rendered.ok_or_else(|| refusal::missing(path))?;
        match method {
            "GET" => return Ok(VendorResponse::new(200, rendered)),
            "DELETE" => {}
            _ => return Err(refusal::missing(path)),
        }
        let configurations = rendered["properties"]["ipConfigurations"].as_array();
        if configurations.is_some_and(|configurations| !configurations.is_empty()) {
            return Err(in_use("InUseSubnetCannotBeDeleted"));
        }
        let network = self.store.objects.get_mut(network_of(path));
        let network = network.expect("it was found");
        if let Some(subnets) = network.body["properties"]["subnets"].as_array_mut() {
            subnets.retain(|subnet| key(&subnet["id"]) != path);
        }
        Ok(VendorResponse {
            status: 200,
            ..VendorResponse::no_content()
        })
    }

    /// Adds a subnet to a network, or changes it.
    fn put_subnet(
        &mut self,
        context: &VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let subnet = read_body(context.request)?;
        let name = last_segment(&context.request.path);
        let as_network = json!({"properties": {"subnets": [subnet]}});
        self.enforce_policies(NETWORK.name, name, &as_network)?;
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
        let rendered = body["properties"]["subnets"][subnets.len() - 1].clone();
        object.body = body;
        Ok(VendorResponse::new(201, rendered))
    }
}
