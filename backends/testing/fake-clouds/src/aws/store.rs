//! All objects of an account, each stored as responses show it, with its tags.
//!
//! Independent of the API's actions.

use super::form::{Ec2Refusal, Ec2Result, Form};
use crate::FakeCloudObject;
use crate::account::nth_address;
use crate::machines::SimulatedMachine;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ipnet::Ipv4Net;
use quorate_manifest::time::{Span, Time};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// How long terminated instances are still listed.
const TERMINATED_RETENTION: Span = Span::from_secs(3_600);

/// A kind of object: its resource type in tag specifications, the prefix of its IDs, and the field with its ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Ec2Kind(
    pub(super) &'static str,
    pub(super) &'static str,
    pub(super) &'static str,
);

pub(super) const GATEWAY: Ec2Kind = Ec2Kind("internet-gateway", "igw", "internetGatewayId");
pub(super) const GROUP: Ec2Kind = Ec2Kind("security-group", "sg", "groupId");
pub(super) const INSTANCE: Ec2Kind = Ec2Kind("instance", "i", "instanceId");
pub(super) const ROUTES: Ec2Kind = Ec2Kind("route-table", "rtb", "routeTableId");
pub(super) const PLACEMENT_GROUP: Ec2Kind = Ec2Kind("placement-group", "pg", "groupId");
pub(super) const SUBNET: Ec2Kind = Ec2Kind("subnet", "subnet", "subnetId");
pub(super) const VPC: Ec2Kind = Ec2Kind("vpc", "vpc", "vpcId");

pub(super) struct Ec2Object {
    pub(super) kind: Ec2Kind,
    serial: u64,
    pub(super) region: String,
    /// The time from which lists show the object.
    pub(super) listed_at: Time,
    pub(super) tags: BTreeMap<String, String>,
    /// The object's fields, as responses show them.
    pub(super) body: Value,
    /// An instance's next state transition: its time and the new state.
    pub(super) next_state: Option<(Time, &'static str)>,
    pub(super) user_data: Option<String>,
    /// The additional volumes of an instance that are deleted with it.
    pub(super) disks_gib: Vec<u64>,
    pub(super) system_disk_gib: Option<u64>,
    pub(super) public_ip: Option<Ipv4Addr>,
    /// The tags of an instance's volumes, network interface and Spot request, by the ID of each.
    pub(super) part_tags: BTreeMap<String, BTreeMap<String, String>>,
    /// Whether the object belongs to the company's network.
    pub(super) is_foreign: bool,
}

impl Ec2Object {
    pub(super) fn new(kind: Ec2Kind, region: &str, listed_at: Time, body: Value) -> Self {
        Self {
            kind,
            serial: 0,
            region: region.to_owned(),
            listed_at,
            tags: BTreeMap::new(),
            body,
            next_state: None,
            user_data: None,
            disks_gib: Vec::new(),
            system_disk_gib: None,
            public_ip: None,
            part_tags: BTreeMap::new(),
            is_foreign: false,
        }
    }

    pub(super) fn to_json(&self) -> Value {
        let tags = self.tags.iter();
        let tags = tags.map(|(key, value)| json!({"key": key, "value": value}));
        let mut body = self.body.clone();
        body["tagSet"] = tags.collect();
        body
    }

    pub(super) fn state(&self) -> &str {
        let state = &self.body["instanceState"]["name"];
        state.as_str().unwrap_or_default()
    }

    pub(super) fn set_state(&mut self, state: &'static str) {
        let code = match state {
            "pending" => 0,
            "running" => 16,
            "shutting-down" => 32,
            "stopping" => 64,
            "stopped" => 80,
            _ => 48,
        };
        self.body["instanceState"] = json!({"code": code, "name": state});
        match state {
            "running" => self.body["ipAddress"] = json!(self.public_ip),
            "stopped" => self.body["ipAddress"] = Value::Null,
            "terminated" => {
                for field in ["ipAddress", "privateIpAddress", "subnetId", "vpcId"] {
                    self.body[field] = Value::Null;
                }
                self.body["groupSet"] = json!([]);
                self.part_tags.clear();
            }
            _ => {}
        }
    }

    fn is_terminated(&self) -> bool {
        self.state() == "terminated"
    }

    /// Returns whether the object matches all filters of a request.
    fn matches_filters(&self, filters: &[(&str, Vec<&str>)]) -> Ec2Result<bool> {
        for (name, patterns) in filters {
            let values: Vec<String> = match name.strip_prefix("tag:") {
                Some(key) => self.tags.get(key).cloned().into_iter().collect(),
                None if *name == "tag-key" => self.tags.keys().cloned().collect(),
                None => filter_values(name, &self.body)?,
            };
            if !values.iter().any(|value| matches_any(value, patterns)) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Returns whether a value matches any pattern. A trailing `*` matches any suffix.
fn matches_any(value: &str, patterns: &[&str]) -> bool {
    patterns
        .iter()
        .any(|pattern| match pattern.strip_suffix('*') {
            Some(prefix) => value.starts_with(prefix),
            None => value == *pattern,
        })
}

/// Returns the values of an object that the filter `name` compares.
pub(super) fn filter_values(name: &str, body: &Value) -> Ec2Result<Vec<String>> {
    let path = match name {
        "association.main" => "associationSet/main",
        "client-token" => "clientToken",
        "group-id" => "groupId",
        "group-name" => "groupName",
        "image-id" => "imageId",
        "instance-id" => "instanceId",
        "instance-state-name" => "instanceState/name",
        "instance-type" => "instanceType",
        "instance.group-id" => "groupSet/groupId",
        "name" => "name",
        "placement-group-name" => "placement/groupName",
        "state" if !body["zoneState"].is_null() => "zoneState",
        "state" => "state",
        "subnet-id" => "subnetId",
        "vpc-id" => "vpcId",
        "zone-type" => "zoneType",
        _ => {
            let message = format!("The filter '{name}' is invalid");
            return Err(Ec2Refusal::new("InvalidParameterValue", message));
        }
    };
    let mut found = vec![body];
    for part in path.split('/') {
        let parts = found.into_iter().flat_map(|value| match value {
            Value::Array(items) => items.iter().map(|item| &item[part]).collect::<Vec<_>>(),
            value => vec![&value[part]],
        });
        found = parts.collect();
    }
    let texts = found.into_iter().filter_map(|value| match value {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    });
    Ok(texts.collect())
}

/// Applies a request's filters to a static list, such as one from the catalog.
pub(super) fn select(all: Vec<Value>, form: &Form) -> Ec2Result<Vec<Value>> {
    let mut found = Vec::new();
    'all: for value in all {
        for (name, patterns) in form.filters() {
            let values = filter_values(name, &value)?;
            if !values.iter().any(|value| matches_any(value, &patterns)) {
                continue 'all;
            }
        }
        found.push(value);
    }
    Ok(found)
}

/// The objects by ID, and the first request that used each client token.
pub(super) struct Ec2Store {
    last_serial: u64,
    public_range: Ipv4Net,
    pub(super) objects: BTreeMap<String, Ec2Object>,
    /// By region and client token: the request's parameters, and the ID of the instance.
    pub(super) tokens: BTreeMap<(String, String), (BTreeMap<String, String>, String)>,
}

impl Ec2Store {
    pub(super) fn new(public_range: Ipv4Net) -> Self {
        Self {
            last_serial: 0,
            public_range,
            objects: BTreeMap::new(),
            tokens: BTreeMap::new(),
        }
    }

    /// Adds an object and returns its new ID.
    pub(super) fn add(&mut self, mut object: Ec2Object) -> String {
        self.last_serial += 1;
        object.serial = self.last_serial;
        object.public_ip = Some(nth_address(self.public_range, self.last_serial));
        let id = format!("{}-{:017x}", object.kind.1, self.last_serial);
        object.body[object.kind.2] = json!(id);
        self.objects.insert(id.clone(), object);
        id
    }

    /// Replaces the public address of an instance with a new one.
    pub(super) fn renew_public_address(&mut self, id: &str) {
        self.last_serial += 1;
        let instance = self.objects.get_mut(id).expect("it was found");
        let address = nth_address(self.public_range, self.last_serial);
        instance.public_ip = instance.public_ip.and(Some(address));
    }

    /// Returns an object by its ID, even before lists show it.
    pub(super) fn get(&self, region: &str, kind: Ec2Kind, id: &str) -> Ec2Result<&Ec2Object> {
        let found = self.objects.get(id);
        let found =
            found.filter(|it| it.region == region && it.kind == kind && !it.is_terminated());
        found.ok_or_else(|| {
            let code = match kind {
                GROUP => "InvalidGroup.NotFound",
                GATEWAY => "InvalidInternetGatewayID.NotFound",
                INSTANCE => "InvalidInstanceID.NotFound",
                ROUTES => "InvalidRouteTableID.NotFound",
                SUBNET => "InvalidSubnetID.NotFound",
                _ => "InvalidVpcID.NotFound",
            };
            Ec2Refusal::new(code, format!("The {} ID '{id}' does not exist", kind.0))
        })
    }

    /// Returns all existing objects of a kind in a region.
    pub(super) fn all<'a>(
        &'a self,
        region: &str,
        kind: Ec2Kind,
    ) -> impl Iterator<Item = (&'a String, &'a Ec2Object)> {
        let all = self.objects.iter();
        all.filter(move |(_, it)| it.region == region && it.kind == kind && !it.is_terminated())
    }

    /// Returns whether any object of a kind has this value for the named filter.
    pub(super) fn any(&self, region: &str, kind: Ec2Kind, filter: &str, value: &str) -> bool {
        self.all(region, kind).any(|(_, it)| {
            let found = filter_values(filter, &it.body);
            found.is_ok_and(|found| found.iter().any(|it| it == value))
        })
    }

    /// Returns the objects that a list request shows at `now`.
    pub(super) fn list(
        &self,
        now: Time,
        region: &str,
        kind: Ec2Kind,
        form: &Form,
    ) -> Ec2Result<Vec<Value>> {
        let filters = form.filters();
        let (first, rest) = kind.2.split_at(1);
        let ids = form.list(&format!("{}{rest}", first.to_ascii_uppercase()));
        let exists = |id: &str| {
            let object = self.objects.get(id);
            object.is_some_and(|it| it.region == region && it.kind == kind)
        };
        for id in ids.iter().filter(|id| !exists(id)) {
            self.get(region, kind, id)?;
        }
        let mut found = Vec::new();
        for (id, object) in &self.objects {
            let is_listed =
                object.region == region && object.kind == kind && object.listed_at <= now;
            let is_requested = ids.is_empty() || ids.contains(&id.as_str());
            if is_listed && is_requested && object.matches_filters(&filters)? {
                found.push(object.to_json());
            }
        }
        Ok(found)
    }

    /// Applies the state transitions that are due.
    pub(super) fn advance(&mut self, now: Time) {
        for object in self.objects.values_mut() {
            while let Some((at, state)) = object.next_state.filter(|(at, _)| *at <= now) {
                object.next_state = None;
                object.set_state(state);
                if state == "terminated" {
                    object.next_state = Some((at + TERMINATED_RETENTION, "gone"));
                }
            }
        }
        self.objects.retain(|_, object| object.state() != "gone");
    }

    /// Returns all existing objects, in the order of their creation.
    pub(super) fn cloud_objects(&self) -> Vec<FakeCloudObject> {
        let existing = self
            .objects
            .values()
            .filter(|it| !it.is_terminated() && !it.is_foreign);
        let mut all: Vec<_> = existing.map(cloud_object).collect();
        all.sort_by_key(|object| object.id);
        all
    }

    /// Returns the existing instances. All subnets of a VPC can reach each other.
    pub(super) fn machines(&self) -> Vec<SimulatedMachine> {
        let instances = self.objects.values();
        let instances =
            instances.filter(|it| it.kind == INSTANCE && !it.is_terminated() && !it.is_foreign);
        let machines = instances.map(|it| {
            let vpc = it.body["vpcId"].as_str().unwrap_or_default();
            let range = self.objects.get(vpc).map(|vpc| &vpc.body["cidrBlock"]);
            let mut machine = SimulatedMachine::behind_nat(
                cloud_object(it),
                &json!(it.public_ip),
                vpc,
                range.unwrap_or(&Value::Null),
                it.disks_gib.clone(),
            );
            machine.system_disk_gib = it.system_disk_gib;
            machine
        });
        machines.collect()
    }
}

fn cloud_object(object: &Ec2Object) -> FakeCloudObject {
    let mut labels = object.tags.clone();
    let private = object.body["privateIpAddress"].as_str();
    let user_data = object.user_data.as_ref();
    let user_data = user_data.and_then(|user_data| STANDARD.decode(user_data).ok());
    FakeCloudObject {
        kind: object.kind.0.to_owned(),
        id: object.serial,
        name: labels.remove("Name").unwrap_or_default(),
        labels,
        state: object.state().to_owned(),
        private: private.and_then(|it| it.parse().ok()).into_iter().collect(),
        user_data: user_data.and_then(|user_data| String::from_utf8(user_data).ok()),
    }
}
