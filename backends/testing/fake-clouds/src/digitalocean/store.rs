//! All objects of an account.

use super::catalog::{DropletImage, DropletSize};
use crate::FakeCloudObject;
use crate::machines::{PrivateAddress, SimulatedMachine};
use ipnet::Ipv4Net;
use quorate_manifest::time::Time;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// What happens to a droplet at the end of an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DropletActionEnd {
    /// It gets this status.
    Is(DropletStatus),
    /// It is deleted.
    Gone,
    /// Nothing: the action failed.
    Failed,
}

pub(super) struct DropletAction {
    pub(super) id: u64,
    pub(super) kind: &'static str,
    pub(super) droplet: u64,
    pub(super) region: &'static str,
    pub(super) begun: Time,
    pub(super) ends: Time,
    pub(super) end: DropletActionEnd,
    pub(super) over: bool,
}

/// The vendor's states of a droplet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DropletStatus {
    New,
    Active,
    Off,
}

impl DropletStatus {
    pub(super) fn word(self) -> &'static str {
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
    pub(super) made: Time,
    /// Lists show it from this time on.
    pub(super) listed: Time,
    pub(super) status: DropletStatus,
    pub(super) size: &'static DropletSize,
    pub(super) image: &'static DropletImage,
    pub(super) region: &'static str,
    pub(super) vpc: u64,
    pub(super) private: Ipv4Addr,
    pub(super) public: Ipv4Addr,
    pub(super) tags: BTreeSet<String>,
    pub(super) user_data: Option<String>,
}

pub(super) struct Vpc {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) made: Time,
    pub(super) listed: Time,
    pub(super) description: String,
    pub(super) region: &'static str,
    pub(super) block: Ipv4Net,
    pub(super) default: bool,
}

pub(super) struct DigitalOceanFirewall {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) made: Time,
    pub(super) listed: Time,
    pub(super) inbound: Vec<Value>,
    pub(super) outbound: Vec<Value>,
    pub(super) droplets: Vec<u64>,
    pub(super) tags: BTreeSet<String>,
}

pub(super) struct DigitalOceanKey {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) listed: Time,
    pub(super) line: String,
    pub(super) fingerprint: String,
}

/// All objects by id. Ids are unique over all kinds. UUIDs are derived from them.
#[derive(Default)]
pub(super) struct DigitalOceanStore {
    ids: u64,
    pub(super) droplets: BTreeMap<u64, Droplet>,
    pub(super) vpcs: BTreeMap<u64, Vpc>,
    pub(super) firewalls: BTreeMap<u64, DigitalOceanFirewall>,
    pub(super) keys: BTreeMap<u64, DigitalOceanKey>,
    /// Each tag with its id.
    pub(super) tags: BTreeMap<String, u64>,
    pub(super) actions: BTreeMap<u64, DropletAction>,
}

/// Real accounts have large ids.
const FIRST_ID: u64 = 400_000_000;

/// The UUID for an id.
pub(super) fn uuid(id: u64) -> String {
    format!("5ca1ab1e-0000-4000-8000-{id:012x}")
}

/// The id in one of our UUIDs.
pub(super) fn of_uuid(uuid: &str) -> Option<u64> {
    let id = u64::from_str_radix(uuid.rsplit('-').next()?, 16).ok()?;
    (self::uuid(id) == uuid).then_some(id)
}

impl DigitalOceanStore {
    pub(super) fn next_id(&mut self) -> u64 {
        self.ids += 1;
        FIRST_ID + self.ids
    }

    /// An existing tag, in upper and lower case as it was created.
    pub(super) fn canonical(&self, tag: &str) -> Option<String> {
        let mut all = self.tags.keys();
        all.find(|known| known.eq_ignore_ascii_case(tag)).cloned()
    }

    /// All droplets.
    pub(super) fn machines(&self) -> Vec<SimulatedMachine> {
        let machines = self.droplets.values().map(|droplet| SimulatedMachine {
            id: droplet.id.to_string(),
            name: droplet.name.clone(),
            public: Some(droplet.public),
            nat: false,
            system_disk_gib: None,
            disks_gib: Vec::new(),
            private: vec![PrivateAddress {
                network: droplet.vpc.to_string(),
                range: self.vpcs[&droplet.vpc].block,
                address: droplet.private,
            }],
            user_data: droplet.user_data.clone().unwrap_or_default(),
        });
        machines.collect()
    }

    /// All objects, in the order of their creation.
    pub(super) fn things(&self) -> Vec<FakeCloudObject> {
        let thing = FakeCloudObject::named;
        let tagged = |tags: &BTreeSet<String>| {
            let tags = tags.iter().map(|tag| (tag.clone(), String::new()));
            tags.collect::<BTreeMap<_, _>>()
        };
        let droplets = self.droplets.values().map(|it| FakeCloudObject {
            labels: tagged(&it.tags),
            state: it.status.word().to_owned(),
            private: vec![it.private],
            user_data: it.user_data.clone(),
            ..thing("droplet", it.id, &it.name)
        });
        let mut all: Vec<FakeCloudObject> = droplets.collect();
        all.extend(self.vpcs.values().map(|it| thing("vpc", it.id, &it.name)));
        all.extend(self.firewalls.values().map(|it| FakeCloudObject {
            labels: tagged(&it.tags),
            ..thing("firewall", it.id, &it.name)
        }));
        all.extend(
            self.keys
                .values()
                .map(|it| thing("ssh_key", it.id, &it.name)),
        );
        all.extend(self.tags.iter().map(|(name, id)| thing("tag", *id, name)));
        all.sort_by_key(|thing| thing.id);
        all
    }
}
