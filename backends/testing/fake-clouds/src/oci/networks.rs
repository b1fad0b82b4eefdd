//! VCNs, with their components and security rules. An object cannot be deleted while another object refers to it.

use super::{GROUP, OciCall, STATE, items, no_operation, text};
use crate::json_cloud::JsonObject;
use crate::wire::{VendorRefusal, VendorResult};
use ipnet::Ipv4Net;
use quorate_manifest::time::Span;
use serde_json::{Value, json};

impl OciCall<'_, '_> {
    /// Returns an object that the request refers to, if it is ready for use.
    pub(super) fn require_available(&mut self, kind: &str, id: &str) -> VendorResult<Value> {
        let object = self.get(kind, id)?;
        match object.text(STATE) {
            "AVAILABLE" => Ok(object.body.clone()),
            state => Err(VendorRefusal::new(409, format!("The {kind} is {state}."))),
        }
    }

    pub(super) fn create_network_object(&mut self, kind: &'static str) -> VendorResult<Value> {
        self.fields.text("compartmentId")?;
        let mut body =
            self.copy_fields("displayName freeformTags vcnId cidrBlock cidrBlocks isEnabled");
        let range = |value: &Value| value.as_str()?.parse::<Ipv4Net>().ok();
        match kind {
            "vcn" => {
                let block = range(&body["cidrBlocks"][0]);
                if !block.is_some_and(|it| (16..=30).contains(&it.prefix_len())) {
                    return self.fields.reject("cidrBlocks", "must have a /16 to /30");
                }
                body["cidrBlock"] = body["cidrBlocks"][0].clone();
                if self.fields.flag("isIpv6Enabled", false)? {
                    body["ipv6CidrBlocks"] = json!(["2001:db8::/56"]);
                }
                let port = json!({"destinationPortRange": {"min": 22, "max": 22}});
                let ssh = json!({"protocol": "6", "source": "0.0.0.0/0", "tcpOptions": port});
                let list = self.add("securityList", json!({"ingressSecurityRules": [ssh]}));
                body["defaultSecurityListId"] = json!(list.id);
                let table = self.add("routeTable", json!({"routeRules": []}));
                body["defaultRouteTableId"] = json!(table.id);
            }
            "subnet" | "internetGateway" | GROUP => {
                let vcn = self.require_available("vcn", text(&body, "vcnId"))?;
                let ranges = range(&vcn["cidrBlock"]).zip(range(&body["cidrBlock"]));
                if kind == "subnet" && !ranges.is_some_and(|(vcn, subnet)| vcn.contains(&subnet)) {
                    return self.fields.reject("cidrBlock", "must be within the VCN");
                }
                let is_duplicate = |it: &JsonObject| {
                    ["vcnId", "cidrBlock"]
                        .iter()
                        .all(|name| it.body[name] == body[name])
                };
                if kind != GROUP && self.store.all(kind).any(is_duplicate) {
                    return self.fields.reject("vcnId", "already has such an object");
                }
            }
            _ => return Err(no_operation()),
        }
        // Provisioning is visible only if a fault slows it down.
        let (now, duration) = (self.context.now, self.context.slowed(Span::from_secs(1)));
        let object = self.add(kind, body);
        if duration > Span::from_secs(1) {
            object.body[STATE] = "PROVISIONING".into();
            object.pending = Some((now + duration, json!({ STATE: "AVAILABLE" })));
        }
        Ok(object.body.clone())
    }

    pub(super) fn update(&mut self, kind: &str, id: &str) -> VendorResult<Value> {
        for group in self.fields.texts("nsgIds")? {
            self.require_available(GROUP, &group)?;
        }
        for route in self.fields.objects("routeRules")? {
            self.require_available("internetGateway", route.text("networkEntityId")?)?;
        }
        let changes = self.copy_fields(
            "displayName freeformTags nsgIds routeRules ingressSecurityRules egressSecurityRules",
        );
        let object = self.get(kind, id)?;
        for (name, value) in changes.as_object().into_iter().flatten() {
            object.body[name] = value.clone();
        }
        let body = object.body.clone();
        if let Some(instance) = self
            .store
            .objects
            .iter_mut()
            .find(|it| it.hidden["vnic"]["id"] == id)
        {
            instance.hidden["vnic"] = body.clone();
        }
        Ok(body)
    }

    pub(super) fn delete(&mut self, kind: &str, id: &str) -> VendorResult<Value> {
        let body = self.get(kind, id)?.body.clone();
        let reference = body["id"].to_string();
        let mut others = self.store.objects.iter().filter(|it| it.id != id);
        if let Some(dependent) = others.find(|it| it.body.to_string().contains(&reference)) {
            return Err(VendorRefusal::new(
                409,
                format!("{} uses {id}.", dependent.id),
            ));
        }
        let ids = ["id", "defaultRouteTableId", "defaultSecurityListId"].map(|it| text(&body, it));
        self.store
            .objects
            .retain(|it| !ids.contains(&it.id.as_str()));
        Ok(Value::Null)
    }

    pub(super) fn add_rules(&mut self, id: &str) -> VendorResult<Value> {
        self.require_available(GROUP, id)?;
        for rule in self.fields.objects("securityRules")? {
            let is_inbound = rule.text("direction")? == "INGRESS";
            rule.text(if is_inbound { "source" } else { "destination" })?;
            rule.text("protocol")?;
        }
        let mut added = self.fields.list("securityRules")?.to_vec();
        if added.len() > 25 {
            return self
                .fields
                .reject("securityRules", "has more than 25 rules");
        }
        let hidden = &mut self.get(GROUP, id)?.hidden;
        for rule in &mut added {
            let number = hidden["count"].as_u64().unwrap_or(0) + 1;
            hidden["count"] = number.into();
            rule["id"] = format!("{number:06X}").into();
        }
        hidden["rules"] = [items(&hidden["rules"]), added.as_slice()].concat().into();
        Ok(json!({ "securityRules": added }))
    }

    pub(super) fn remove_rules(&mut self, id: &str) -> VendorResult<Value> {
        let ids = self.fields.required_list("securityRuleIds")?.to_vec();
        if let Some(rules) = self.get(GROUP, id)?.hidden["rules"].as_array_mut() {
            rules.retain(|rule| !ids.contains(&rule["id"]));
        }
        Ok(Value::Null)
    }
}
