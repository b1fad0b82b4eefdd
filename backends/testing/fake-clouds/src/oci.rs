//! A model of Oracle Cloud Infrastructure: compute, networking, block volumes, limits and DNS.
//!
//! One address serves all regions: a path is `/REGION/VERSION/...`. Faults and the log see the path without that
//! prefix, and with the action of a power request appended. Sources: the vendor's SDK for Python, and "API Errors".
//!
//! Not modelled: policies, entity tags, work requests, boot volumes, and VNICs other than the primary one.

mod catalog;
mod dns;
mod instances;
mod networks;
mod signature;

use crate::FakeCloudObject;
use crate::account::{FakeAccount, VendorContext};
use crate::cloud::ServedApi;
use crate::json_cloud::{JsonFields, JsonObject, JsonStore, JsonVendor, json_model};
use crate::machines::SimulatedMachine;
use crate::wire::{VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::Time;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(crate) const API: ServedApi = ServedApi {
    version: "",
    base: "",
    exports: |endpoint, token| {
        format!(
            "OCI_ENDPOINT={endpoint} OCI_CLI_AUTH=api_key OCI_CLI_REGION=eu-frankfurt-1 \
             OCI_CLI_TENANCY=ocid1.tenancy.oc1..lab OCI_CLI_USER=ocid1.user.oc1..lab \
             OCI_CLI_FINGERPRINT={token} OCI_CLI_KEY_CONTENT={}",
            signature::private_key()
        )
    },
    model: |settings, calendar| {
        json_model(
            settings,
            calendar,
            ProviderKind::Oci,
            Box::<FakeOci>::default(),
        )
    },
};

const STATE: &str = "lifecycleState";
const GROUP: &str = "networkSecurityGroup";

/// The kinds of objects, separated by spaces. A collection's name is its kind with an `s` appended.
const KINDS: &str = "instance vnic vnicAttachment volume volumeAttachment vcn subnet internetGateway \
    routeTable securityList networkSecurityGroup";

#[derive(Default)]
struct FakeOci {
    /// The OCID of the object that each retry token created.
    retry_tokens: BTreeMap<String, String>,
    /// Terminated instances, which lists still show.
    terminated: Vec<JsonObject>,
    dns: dns::OciZones,
}

/// One request in its region.
struct OciCall<'a, 'b> {
    store: &'a mut JsonStore,
    context: &'a mut VendorContext<'b>,
    region: &'a str,
    fields: JsonFields,
    body: Value,
}

fn text<'a>(value: &'a Value, field: &str) -> &'a str {
    value[field].as_str().unwrap_or_default()
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn no_operation() -> VendorRefusal {
    VendorRefusal::coded(404, "NotFound", "There is no such operation.")
}

impl OciCall<'_, '_> {
    fn add(&mut self, kind: &'static str, mut body: Value) -> &mut JsonObject {
        if body["compartmentId"].is_null() {
            body["compartmentId"] = self.body["compartmentId"].clone();
        }
        if body["freeformTags"].is_null() && !kind.ends_with("Attachment") {
            body["freeformTags"] = json!({});
        }
        body[STATE] = json!(if kind.ends_with("Attachment") {
            "ATTACHED"
        } else {
            "AVAILABLE"
        });
        let name = text(&body, "displayName").to_owned();
        let object = self.store.add(self.context, kind, &name, body);
        object.id = format!(
            "ocid1.{}.oc1.{}.{}",
            kind.to_lowercase(),
            self.region,
            object.number
        );
        object.body["id"] = json!(object.id);
        object
    }

    fn is_in_region(&self, id: &str) -> bool {
        id.split('.').nth(3) == Some(self.region)
    }

    fn get(&mut self, kind: &str, id: &str) -> VendorResult<&mut JsonObject> {
        let id = if self.is_in_region(id) { id } else { "" };
        self.store.get_mut(kind, id)
    }

    /// Returns a copy of these fields of the request. `names` is separated by spaces.
    fn copy_fields(&self, names: &str) -> Value {
        let fields = names
            .split(' ')
            .filter_map(|name| Some((name, self.body.get(name)?.clone())));
        fields.collect()
    }

    fn required_parameter(&self, name: &str) -> VendorResult<&str> {
        let missing =
            || VendorRefusal::coded(400, "MissingParameter", format!("{name} is missing"));
        self.context.request.parameter(name).ok_or_else(missing)
    }

    /// Returns the requested page of the entries that match the query parameters named in `filters` (space-separated).
    fn page(&self, mut entries: Vec<Value>, filters: &str) -> VendorResponse {
        let request = self.context.request;
        for name in filters.split(' ') {
            entries.retain(|it| {
                request
                    .parameter(name)
                    .is_none_or(|value| it[name] == value)
            });
        }
        let number = |name| request.parameter(name)?.parse::<usize>().ok();
        // Small pages force clients to follow the `opc-next-page` header.
        let (start, size) = (
            number("page").unwrap_or(0),
            number("limit").unwrap_or(25).clamp(1, 25),
        );
        let page = entries.iter().skip(start).take(size).cloned();
        let mut response = VendorResponse::new(200, page.collect());
        if entries.len().saturating_sub(start) > size {
            response
                .headers
                .push(("opc-next-page", (start + size).to_string()));
        }
        response
    }
}

impl FakeOci {
    fn create(&mut self, call: &mut OciCall<'_, '_>, kind: &'static str) -> VendorResult<Value> {
        let token = call.context.request.headers.get("opc-retry-token").cloned();
        if let Some(id) = token
            .as_ref()
            .and_then(|token| self.retry_tokens.get(token))
        {
            let message = "The token's object was deleted.";
            let invalidated = VendorRefusal::coded(409, "InvalidatedRetryToken", message);
            let object = call.get(kind, id).map_err(|_| invalidated)?;
            return Ok(object.body.clone());
        }
        let tags = call.body["freeformTags"]
            .as_object()
            .cloned()
            .unwrap_or_default();
        let is_valid = |(key, value): (&String, &Value)| {
            !key.contains(['.', ' ']) && value.as_str().is_some_and(|it| it.len() <= 256)
        };
        if tags.len() > 10 || !tags.iter().all(is_valid) {
            return call.fields.reject("freeformTags", "are not valid");
        }
        let created = match kind {
            "instance" => call.launch()?,
            "volume" => call.create_volume(call.body.clone())?,
            "volumeAttachment" => call.attach_volume()?,
            _ => call.create_network_object(kind)?,
        };
        self.retry_tokens
            .extend(token.map(|token| (token, text(&created, "id").to_owned())));
        Ok(created)
    }

    fn route_objects(
        &mut self,
        call: &mut OciCall<'_, '_>,
        kind: &'static str,
        rest: &[&str],
    ) -> VendorResult<VendorResponse> {
        let request = call.context.request;
        let body = match (request.method.as_str(), kind, rest) {
            ("GET", _, []) => {
                call.required_parameter("compartmentId")?;
                let all = self
                    .terminated
                    .iter()
                    .chain(call.store.listed(call.context.now, kind));
                let in_region = all.filter(|it| it.kind == kind && call.is_in_region(&it.id));
                let filters = "compartmentId displayName lifecycleState vcnId instanceId";
                return Ok(call.page(in_region.map(|it| it.body.clone()).collect(), filters));
            }
            ("GET", _, [id]) => match self.terminated.iter().find(|it| it.id == *id) {
                Some(instance) => instance.body.clone(),
                None => call.get(kind, id)?.body.clone(),
            },
            ("GET", GROUP, [id, "securityRules"]) => {
                let rules = items(&call.get(kind, id)?.hidden["rules"]).to_vec();
                return Ok(call.page(rules, "direction"));
            }
            ("POST", _, []) => self.create(call, kind)?,
            ("POST", "instance", [id, action]) => call.change_power(id, action)?,
            ("POST", GROUP, [id, "actions", "addSecurityRules"]) => call.add_rules(id)?,
            ("POST", GROUP, [id, "actions", "removeSecurityRules"]) => call.remove_rules(id)?,
            ("PUT", _, [id]) => call.update(kind, id)?,
            ("DELETE", "instance", [id]) => call.terminate(id)?,
            ("DELETE", _, [id]) => call.delete(kind, id)?,
            _ => return Err(no_operation()),
        };
        Ok(match body {
            Value::Null => VendorResponse::no_content(),
            body => VendorResponse::new(200, body),
        })
    }
}

impl JsonVendor for FakeOci {
    fn token(&self, account: &FakeAccount, now: Time, request: &VendorRequest) -> Option<String> {
        if request.path == catalog::PRICES_PATH {
            Some(account.token.as_deref().unwrap_or("anonymous").to_owned())
        } else {
            signature::token(account, now, request)
        }
    }

    fn path_of(&self, request: &VendorRequest) -> Option<String> {
        let parts: Vec<&str> = request
            .path
            .split('/')
            .filter(|it| !it.is_empty())
            .collect();
        let version = match *parts.get(2)? {
            "zones" => "20180115",
            "services" => "20190729",
            _ => "20160918",
        };
        let is_power_request = request.method == "POST" && matches!(parts[2..], ["instances", _]);
        let action = request.parameter("action").filter(|_| is_power_request);
        let rest = parts[2..].iter().copied().chain(action);
        (parts[1] == version).then(|| format!("/{}", Vec::from_iter(rest).join("/")))
    }

    fn route(
        &mut self,
        store: &mut JsonStore,
        context: &mut VendorContext<'_>,
    ) -> VendorResult<VendorResponse> {
        let request = context.request;
        if request.path == catalog::PRICES_PATH {
            return Ok(VendorResponse::new(200, catalog::prices()));
        }
        let region = request
            .headers
            .get(":path")
            .and_then(|it| it.split('/').nth(1));
        let mut call = OciCall {
            store,
            context,
            region: region.unwrap_or_default(),
            fields: JsonFields::read(&request.body)?,
            body: serde_json::from_slice(&request.body).unwrap_or_default(),
        };
        let parts: Vec<&str> = request.path.split('/').skip(1).collect();
        let collection = parts.first().and_then(|it| it.strip_suffix('s'));
        match KINDS.split(' ').find(|kind| Some(*kind) == collection) {
            Some(kind) => self.route_objects(&mut call, kind, &parts[1..]),
            None if collection == Some("zone") => self.dns.route(&call, &parts[1..]),
            None if request.method == "GET" => call.catalog(&parts),
            None => Err(no_operation()),
        }
    }

    fn error_body(&self, refusal: &VendorRefusal) -> Value {
        let default_code = match refusal.status {
            400 => "InvalidParameter",
            401 => "NotAuthenticated",
            403 => "NotAuthorized",
            404 => "NotAuthorizedOrNotFound",
            409 => "IncorrectState",
            429 => "TooManyRequests",
            503 => "ServiceUnavailable",
            _ => "InternalError",
        };
        json!({"code": refusal.code.as_deref().unwrap_or(default_code), "message": refusal.message})
    }

    /// Describes an object. The labels of an instance include its network security groups.
    fn describe(&self, object: &JsonObject) -> Option<FakeCloudObject> {
        let mut description = object.describe(STATE, "freeformTags");
        let vnic = &object.hidden["vnic"];
        let groups = items(&vnic["nsgIds"]).iter().filter_map(Value::as_str);
        description
            .labels
            .extend(groups.map(|id| (id.to_owned(), String::new())));
        description.private = Vec::from_iter(text(vnic, "privateIp").parse().ok());
        Some(description)
    }

    fn machines(&self, store: &JsonStore) -> Vec<SimulatedMachine> {
        let machines = store.all("instance").filter_map(|instance| {
            let (hidden, description) = (&instance.hidden, self.describe(instance)?);
            let subnet = store
                .get("subnet", text(&hidden["vnic"], "subnetId"))
                .ok()?;
            let disks = items(&hidden["volumes"])
                .iter()
                .filter_map(|it| it["sizeInGBs"].as_u64());
            let (public, range) = (&hidden["vnic"]["publicIp"], &subnet.body["cidrBlock"]);
            let network = subnet.number.to_string();
            Some(SimulatedMachine {
                system_disk_gib: instance.body["sourceDetails"]["bootVolumeSizeInGBs"].as_u64(),
                ..SimulatedMachine::behind_nat(
                    description,
                    public,
                    &network,
                    range,
                    disks.collect(),
                )
            })
        });
        machines.collect()
    }

    fn on_deleted(&mut self, store: &mut JsonStore, instance: &JsonObject) {
        let hidden = &instance.hidden;
        let mut parts = vec![&hidden["vnic"]["id"]];
        if hidden["delete_volumes"] == true {
            parts.extend(items(&hidden["volumes"]).iter().map(|it| &it["id"]));
        }
        store
            .objects
            .retain(|it| it.text("instanceId") != instance.id && !parts.contains(&&it.body["id"]));
        let mut record = instance.clone();
        record.body[STATE] = "TERMINATED".into();
        self.terminated.push(record);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_path_of_a_power_request_gets_the_action() {
        for (method, path, expected) in [
            ("POST", "/instances/a", "/instances/a/STOP"),
            ("GET", "/instances/a", "/instances/a"),
            ("POST", "/instances", "/instances"),
            ("POST", "/volumes/a", "/volumes/a"),
        ] {
            let request = VendorRequest {
                method: method.to_owned(),
                path: format!("/eu-frankfurt-1/20160918{path}"),
                query: vec![("action".to_owned(), "STOP".to_owned())],
                headers: BTreeMap::new(),
                body: Vec::new(),
            };
            let found = FakeOci::default().path_of(&request);
            assert_eq!(found.as_deref(), Some(expected), "{method} {path}");
        }
    }
}
