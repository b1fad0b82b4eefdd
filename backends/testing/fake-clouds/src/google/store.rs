//! All objects and operations of a project.

use crate::FakeCloudObject;
use crate::machines::SimulatedMachine;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::hash_name;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The host project of the company's Shared VPC.
pub(super) const HOST_PROJECT: &str = "company-network";

/// The path prefix of the host project's objects in the store.
pub(super) const HOST_PATH: &str = "/projects/company-network";

/// The JSON pointer to the part of an instance that has its public address.
pub(super) const ACCESS_CONFIG: &str = "/networkInterfaces/0/accessConfigs/0";

/// A collection of objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct GoogleKind {
    /// The collection's name in paths and lists.
    pub(super) plural: &'static str,
    pub(super) singular: &'static str,
    /// The path segment for the scope of its objects: `global`, `regions` or `zones`.
    pub(super) scope_type: &'static str,
}

pub(super) const KINDS: [GoogleKind; 5] = [
    kind("networks", "network", "global"),
    kind("firewalls", "firewall", "global"),
    kind("subnetworks", "subnetwork", "regions"),
    kind("routers", "router", "regions"),
    kind("instances", "instance", "zones"),
];

const fn kind(
    plural: &'static str,
    singular: &'static str,
    scope_type: &'static str,
) -> GoogleKind {
    GoogleKind {
        plural,
        singular,
        scope_type,
    }
}

pub(super) struct GoogleObject {
    pub(super) id: u64,
    pub(super) kind: GoogleKind,
    /// The object as responses show it.
    pub(super) body: Value,
    /// Lists show the object from this time on.
    pub(super) listed_from: Time,
    /// Until this time an operation is changing the object, and other changes are refused.
    pub(super) busy_until: Time,
}

impl GoogleObject {
    /// Returns whether the company created the object before the first request.
    pub(super) fn is_foreign(&self) -> bool {
        self.id < FIRST_ID
    }
}

/// The change that an operation makes when it finishes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OperationEnd {
    /// No further change.
    Done,
    /// The instance's status becomes `RUNNING`.
    Running,
    /// The instance has this status, and no public address.
    Halted(&'static str),
    /// The object is deleted; lists still show it for this long.
    Deleted(Span),
}

/// Why an operation fails.
#[derive(Debug, Clone)]
pub(super) struct GoogleOperationError {
    pub(super) status: u16,
    pub(super) code: String,
    pub(super) message: String,
}

pub(super) struct GoogleOperation {
    pub(super) id: u64,
    /// The operation's scope, such as `/global` or `/zones/europe-west3-a`.
    pub(super) scope: String,
    /// For example `insert` or `delete`.
    pub(super) operation_type: &'static str,
    /// The path of the object that the operation changes.
    pub(super) target: String,
    pub(super) target_id: u64,
    pub(super) started_at: Time,
    pub(super) ends_at: Time,
    pub(super) outcome: OperationEnd,
    pub(super) error: Option<GoogleOperationError>,
    pub(super) is_finished: bool,
}

/// Objects by their path within the project. In the host project, paths start with [`HOST_PATH`].
#[derive(Default)]
pub(super) struct GoogleStore {
    id_count: u64,
    pub(super) objects: BTreeMap<String, GoogleObject>,
    pub(super) operations: BTreeMap<u64, GoogleOperation>,
    pub(super) operation_by_request: BTreeMap<String, u64>,
}

/// Chosen so that IDs have as many digits as real ones.
const FIRST_ID: u64 = 4_000_000_000_000_000_000;

impl GoogleStore {
    pub(super) fn next_id(&mut self) -> u64 {
        self.id_count += 1;
        FIRST_ID + self.id_count
    }

    /// Describes all objects that requests have created, in the order of their creation.
    pub(super) fn describe_objects(&self) -> Vec<FakeCloudObject> {
        let created = self.objects.values().filter(|it| !it.is_foreign());
        let mut all: Vec<_> = created.map(describe).collect();
        all.sort_by_key(|object| object.id);
        all
    }

    /// Returns all instances, each with its subnet as its private network.
    pub(super) fn machines(&self) -> Vec<SimulatedMachine> {
        let instances = self.objects.values();
        let instances = instances.filter(|it| it.kind.singular == "instance" && !it.is_foreign());
        let machines = instances.map(|it| {
            let interface = &it.body["networkInterfaces"][0];
            let subnet = store_path(interface["subnetwork"].as_str().unwrap_or_default());
            let range = self.objects.get(&subnet).map(|it| &it.body["ipCidrRange"]);
            let range = range.unwrap_or(&Value::Null);
            let public = &interface["accessConfigs"][0]["natIP"];
            let disks = it.body["disks"].as_array().into_iter().flatten().skip(1);
            let disks = disks.filter(|disk| disk["autoDelete"] == true);
            let sizes = disks.filter_map(|disk| disk["initializeParams"]["diskSizeGb"].as_str());
            let sizes = sizes.filter_map(|size| size.parse().ok()).collect();
            let boot_size = it.body["disks"][0]["initializeParams"]["diskSizeGb"].as_str();
            SimulatedMachine {
                system_disk_gib: boot_size.and_then(|size| size.parse().ok()),
                ..SimulatedMachine::behind_nat(describe(it), public, &subnet, range, sizes)
            }
        });
        machines.collect()
    }
}

/// Returns the fingerprint of labels or network tags, which changes whenever they do.
pub(super) fn fingerprint(value: &Value) -> Value {
    json!(format!("{:016x}", hash_name(&value.to_string())))
}

fn describe(object: &GoogleObject) -> FakeCloudObject {
    let body = &object.body;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let labels = body["labels"].as_object().into_iter().flatten();
    let labels = labels.map(|(name, value)| (name.clone(), text(value)));
    let tags = body["tags"]["items"].as_array().into_iter().flatten();
    let tags = tags.map(|tag| (text(tag), String::new()));
    let private = body["networkInterfaces"][0]["networkIP"].as_str();
    let metadata = body["metadata"]["items"].as_array().into_iter().flatten();
    let mut metadata = metadata.filter(|entry| entry["key"] == "user-data");
    FakeCloudObject {
        kind: object.kind.singular.to_owned(),
        id: object.id,
        name: text(&body["name"]),
        labels: labels.chain(tags).collect(),
        state: text(&body["status"]),
        private: private.and_then(|it| it.parse().ok()).into_iter().collect(),
        user_data: metadata.next().map(|entry| text(&entry["value"])),
    }
}

/// Converts a full or partial link to a path in the store.
pub(super) fn store_path(link: &str) -> String {
    if let Some((_, path)) = link.split_once(&format!("projects/{HOST_PROJECT}/")) {
        return format!("{HOST_PATH}/{path}");
    }
    let rest = link.split_once("projects/").map(|(_, rest)| rest);
    let rest = rest.and_then(|rest| rest.split_once('/').map(|(_, path)| path));
    format!("/{}", rest.unwrap_or(link))
}
