//! All objects of an account.

use super::catalog::{DropletImage, DropletSize};
use crate::FakeCloudObject;
use crate::machines::{PrivateAddress, SimulatedMachine};
use ipnet::Ipv4Net;
use quorate_manifest::time::Time;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The outcome of an action on a droplet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DropletActionEnd {
    /// The droplet gets this status.
    Status(DropletStatus),
    Deleted,
    /// The action failed, and the droplet is unchanged.
    Failed,
}

pub(super) struct DropletAction {
    pub(super) id: u64,
    pub(super) kind: &'static str,
    pub(super) droplet: u64,
    pub(super) region: &'static str,
    pub(super) started_at: Time,
    pub(super) ends_at: Time,
    pub(super) outcome: DropletActionEnd,
    pub(super) is_finished: bool,
}

/// The vendor's states of a droplet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DropletStatus {
    New,
    Active,
    Off,
}

impl DropletStatus {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Active => "active",
            Self::Off => "off",
        }
    }
}

pub(super) struct Droplet {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) created_at: Time,
    /// Lists show the droplet from this time on.
    pub(super) listed_from: Time,
    pub(super) status: DropletStatus,
    pub(super) size: &'static DropletSize,
    pub(super) image: &'static DropletImage,
    pub(super) region: &'static str,
    pub(super) vpc: u64,
    pub(super) private_ip: Ipv4Addr,
    pub(super) public_ip: Ipv4Addr,
    pub(super) tags: BTreeSet<String>,
    pub(super) user_data: Option<String>,
}

pub(super) struct Vpc {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) created_at: Time,
    pub(super) listed_from: Time,
    pub(super) description: String,
    pub(super) region: &'static str,
    pub(super) ip_range: Ipv4Net,
    pub(super) is_default: bool,
}

pub(super) struct DigitalOceanFirewall {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) created_at: Time,
    pub(super) listed_from: Time,
    pub(super) inbound: Vec<Value>,
    pub(super) outbound: Vec<Value>,
    pub(super) droplets: Vec<u64>,
    pub(super) tags: BTreeSet<String>,
}

pub(super) struct DigitalOceanKey {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) listed_from: Time,
    pub(super) public_key: String,
    pub(super) fingerprint: String,
}

/// All objects by ID. IDs are unique across all kinds, and UUIDs are derived from them.
#[derive(Default)]
pub(super) struct DigitalOceanStore {
    id_count: u64,
    pub(super) droplets: BTreeMap<u64, Droplet>,
    pub(super) vpcs: BTreeMap<u64, Vpc>,
    pub(super) firewalls: BTreeMap<u64, DigitalOceanFirewall>,
    pub(super) keys: BTreeMap<u64, DigitalOceanKey>,
    /// The ID of each tag, by name.
    pub(super) tags: BTreeMap<String, u64>,
    pub(super) actions: BTreeMap<u64, DropletAction>,
}

/// Chosen so that IDs are large, as in real accounts.
const FIRST_ID: u64 = 400_000_000;

pub(super) fn uuid(id: u64) -> String {
    format!("5ca1ab1e-0000-4000-8000-{id:012x}")
}

/// The inverse of [`uuid`].
pub(super) fn id_from_uuid(uuid: &str) -> Option<u64> {
    let id = u64::from_str_radix(uuid.rsplit('-').next()?, 16).ok()?;
    (self::uuid(id) == uuid).then_some(id)
}

impl DigitalOceanStore {
    pub(super) fn next_id(&mut self) -> u64 {
        self.id_count += 1;
        FIRST_ID + self.id_count
    }

    /// Looks up a tag case-insensitively, and returns the spelling with which it was created.
    pub(super) fn canonical_tag(&self, tag: &str) -> Option<String> {
        let mut all = self.tags.keys();
        all.find(|known| known.eq_ignore_ascii_case(tag)).cloned()
    }

    pub(super) fn machines(&self) -> Vec<SimulatedMachine> {
        let machines = self.droplets.values().map(|droplet| SimulatedMachine {
            id: droplet.id.to_string(),
            name: droplet.name.clone(),
            public: Some(droplet.public_ip),
            nat: false,
            system_disk_gib: None,
            disks_gib: Vec::new(),
            private: vec![PrivateAddress {
                network: droplet.vpc.to_string(),
                range: self.vpcs[&droplet.vpc].ip_range,
                address: droplet.private_ip,
            }],
            user_data: droplet.user_data.clone().unwrap_or_default(),
        });
        machines.collect()
    }

    /// Describes all objects for tests, in the order of their creation.
    pub(super) fn describe_objects(&self) -> Vec<FakeCloudObject> {
        let object = FakeCloudObject::named;
        let to_labels = |tags: &BTreeSet<String>| {
            let tags = tags.iter().map(|tag| (tag.clone(), String::new()));
            tags.collect::<BTreeMap<_, _>>()
        };
        let droplets = self.droplets.values().map(|it| FakeCloudObject {
            labels: to_labels(&it.tags),
            state: it.status.as_str().to_owned(),
            private: vec![it.private_ip],
            user_data: it.user_data.clone(),
            ..object("droplet", it.id, &it.name)
        });
        let mut all: Vec<FakeCloudObject> = droplets.collect();
        all.extend(self.vpcs.values().map(|it| object("vpc", it.id, &it.name)));
        all.extend(self.firewalls.values().map(|it| FakeCloudObject {
            labels: to_labels(&it.tags),
            ..object("firewall", it.id, &it.name)
        }));
        all.extend(
            self.keys
                .values()
                .map(|it| object("ssh_key", it.id, &it.name)),
        );
        all.extend(self.tags.iter().map(|(name, id)| object("tag", *id, name)));
        all.sort_by_key(|object| object.id);
        all
    }
}
