//! Authoritative DNS: record sets, their health checks, and their providers.
//!
//! An address stands for a load balancer. This module does not depend on resolvers and their caches: it provides the
//! published answer, and whether name servers respond. A provider's control plane (record changes) and its data plane
//! (queries) fail separately.

mod addresses;
mod health;
mod planes;
mod shared_names;
mod successors;

pub use addresses::{AddressList, MAX_ADDRESSES};

use crate::ids::{EndpointId, ListenerId, RecordId};
use crate::traffic::env::{AddressRef, TrafficEnv, TrafficEvent, TrafficNote};
use health::schedule_first_check;
use planes::{ALL_UP, DnsPlanes};
use quorate_manifest::manifest::DnsCheck;
use quorate_manifest::time::{Span, Time};
use quorate_model::dns_checks::{AddressState, record_filter};
use quorate_model::random::Seed;
use std::collections::BTreeMap;

/// What a DNS health check tests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DnsProbe {
    /// A TCP handshake with the load balancer; its backends may be down.
    Handshake,
    /// Whether the load balancer has a backend for this listener that is up. An API server must also be ready.
    LiveBackend {
        /// The listener.
        listener: ListenerId,
    },
}

/// The settings of a record set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordSettings {
    /// The DNS provider.
    pub provider: u16,
    /// How long resolvers may cache an answer.
    pub ttl: Span,
    /// The health check, if there is one.
    pub check: Option<DnsCheck>,
    /// What the health check tests.
    pub probe: DnsProbe,
    /// Whether health checks also read each load balancer's *rank*, a penalty that rises when the load balancer is
    /// avoided or has no backends. Only the healthy addresses with the lowest rank are then published.
    pub reads_rank: bool,
    /// The time from a change until all name servers return it.
    pub publish_delay: Span,
    /// Whether each load balancer has an IPv6 address besides its IPv4 address.
    pub dual_stack: bool,
}

#[derive(Debug, Clone, Copy)]
struct CheckedAddress {
    /// The load balancer that has the address.
    machine: EndpointId,
    serial: u16,
    healthy: bool,
    /// The number of consecutive check results that contradict `healthy`.
    streak: u8,
    /// The load balancer's rank (see [`RecordSettings::reads_rank`]); `None` if it is unknown.
    rank: Option<u8>,
    /// The number of consecutive checks that have reported a rank below `rank`.
    lower_streak: u8,
}

impl CheckedAddress {
    fn to_ref(self, record: RecordId) -> AddressRef {
        AddressRef {
            record,
            machine: self.machine,
            serial: self.serial,
        }
    }
}

#[derive(Debug, Clone)]
struct RecordSetState {
    settings: RecordSettings,
    addresses: Vec<CheckedAddress>,
    published: AddressList,
    publication: Publication,
    all_unhealthy: bool,
    last_serial: u16,
}

/// The state of a change that is not published yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Publication {
    None,
    Scheduled,
    /// The change waits for the provider's control plane.
    Blocked,
}

impl RecordSetState {
    /// The addresses that a real name server would return.
    fn to_publish(&self) -> AddressList {
        let state = |it: &CheckedAddress| AddressState {
            is_unhealthy: !it.healthy,
            rank: it.rank.filter(|_| self.settings.reads_rank),
        };
        let contains = record_filter(self.addresses.iter().map(state));
        let published = self.addresses.iter().filter(|it| contains(state(it)));
        AddressList::of(published.map(|address| address.machine))
    }
}

/// All zones of all providers.
#[derive(Debug, Clone)]
pub(crate) struct SimDns {
    seed: Seed,
    records: Vec<RecordSetState>,
    planes: BTreeMap<u16, DnsPlanes>,
    /// For each record set, the record set that replaces it, and since when.
    successors: BTreeMap<RecordId, (RecordId, Time)>,
    /// The record sets of each host name that several providers serve.
    shared_names: Vec<Vec<RecordId>>,
}

impl SimDns {
    pub(crate) fn new(seed: Seed) -> Self {
        Self {
            seed,
            records: Vec::new(),
            planes: BTreeMap::new(),
            successors: BTreeMap::new(),
            shared_names: Vec::new(),
        }
    }

    /// Adds a record set, which is published at once.
    pub(crate) fn add(
        &mut self,
        env: &mut impl TrafficEnv,
        settings: RecordSettings,
        machines: &[EndpointId],
    ) -> RecordId {
        let record = RecordId::at(self.records.len());
        self.records.push(RecordSetState {
            settings,
            addresses: Vec::new(),
            published: AddressList::default(),
            publication: Publication::None,
            all_unhealthy: false,
            last_serial: 0,
        });
        self.update(env, record, machines);
        self.records[usize::from(record)].published = AddressList::of(machines.iter().copied());
        record
    }

    /// Sets the addresses of a record set. Name servers return them after the publish delay.
    pub(crate) fn set(
        &mut self,
        env: &mut impl TrafficEnv,
        record: RecordId,
        machines: &[EndpointId],
    ) {
        self.update(env, record, machines);
        self.publish_later(env, record);
    }

    /// Changes the settings of a record set. If its health checks have changed, they restart.
    pub(crate) fn configure(
        &mut self,
        env: &mut impl TrafficEnv,
        record: RecordId,
        settings: RecordSettings,
    ) {
        let seed = self.seed;
        let set = &mut self.records[usize::from(record)];
        let same_checks = set.settings.check == settings.check;
        set.settings = settings;
        if same_checks {
            return;
        }
        for address in &mut set.addresses {
            set.last_serial = set.last_serial.wrapping_add(1);
            *address = CheckedAddress {
                serial: set.last_serial,
                // Without checks, every address is published.
                healthy: address.healthy || settings.check.is_none(),
                streak: 0,
                ..*address
            };
            schedule_first_check(seed, env, &settings, address.to_ref(record));
        }
    }

    fn update(&mut self, env: &mut impl TrafficEnv, record: RecordId, machines: &[EndpointId]) {
        let seed = self.seed;
        let set = &mut self.records[usize::from(record)];
        set.addresses
            .retain(|address| machines.contains(&address.machine));
        for &machine in machines {
            if set
                .addresses
                .iter()
                .any(|address| address.machine == machine)
            {
                continue;
            }
            set.last_serial = set.last_serial.wrapping_add(1);
            let address = CheckedAddress {
                machine,
                serial: set.last_serial,
                healthy: true,
                rank: None,
                lower_streak: 0,
                streak: 0,
            };
            schedule_first_check(seed, env, &set.settings, address.to_ref(record));
            set.addresses.push(address);
        }
    }

    fn publish_later(&mut self, env: &mut impl TrafficEnv, record: RecordId) {
        let set = &mut self.records[usize::from(record)];
        if set.publication == Publication::None {
            set.publication = Publication::Scheduled;
            let delay = set.settings.publish_delay;
            env.after(delay, TrafficEvent::DnsPublish { record });
        }
    }

    /// Publishes a change after its delay. If the control plane is down, the change waits for it.
    pub(crate) fn publish(&mut self, env: &mut impl TrafficEnv, record: RecordId) {
        let set = &mut self.records[usize::from(record)];
        assert!(
            set.publication == Publication::Scheduled,
            "a publication without a change"
        );
        let planes = self.planes.get(&set.settings.provider);
        if !planes.unwrap_or(&ALL_UP).control_up {
            set.publication = Publication::Blocked;
            return;
        }
        set.publication = Publication::None;
        let old = set.published;
        let new = set.to_publish();
        set.published = new;
        let all_unhealthy = set.addresses.iter().all(|address| !address.healthy);
        if all_unhealthy && !set.all_unhealthy && !new.is_empty() {
            env.note(TrafficNote::AllAddressesUnhealthy { record });
        }
        set.all_unhealthy = all_unhealthy;
        for &machine in old.machines() {
            if !new.machines().contains(&machine) {
                env.note(TrafficNote::AddressLeft { record, machine });
            }
        }
        for &machine in new.machines() {
            if !old.machines().contains(&machine) {
                env.note(TrafficNote::AddressEntered { record, machine });
            }
        }
    }

    /// Whether the name servers of the record's provider respond to queries.
    pub(crate) fn responds(&self, record: RecordId) -> bool {
        let provider = self.records[usize::from(record)].settings.provider;
        self.planes.get(&provider).unwrap_or(&ALL_UP).data_up
    }

    /// The answer of the name servers, and its TTL.
    pub(crate) fn published(&self, record: RecordId) -> (AddressList, Span) {
        let set = &self.records[usize::from(record)];
        (set.published, set.settings.ttl)
    }

    /// Whether the host name also has IPv6 addresses.
    pub(crate) fn is_dual_stack(&self, record: RecordId) -> bool {
        self.records[usize::from(record)].settings.dual_stack
    }

    pub(crate) fn provider(&self, record: RecordId) -> u16 {
        self.records[usize::from(record)].settings.provider
    }
}
