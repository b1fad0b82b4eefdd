//! The settings that all name servers of a zone share: the NS records, the servers' own addresses, and the peers (the
//! servers whose health check results are combined).

use hickory_proto::rr::Name;
use quorate_manifest::manifest::NameServer;
use quorate_name_server::config::{
    DnsConfig, RecordKind, RecordSetConfig, name_in_zone, parse_fqdn,
};
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The label of a name server's address record in its own zone.
const NAME_SERVER_LABEL: &str = "quorate.dev/name-server";

/// The records for the name servers that the manifest lists. If the manifest lists none, the user maintains these
/// records.
#[derive(Debug, Default)]
pub(super) struct ApexRecords {
    names: Vec<String>,
    addresses: Vec<RecordSetConfig>,
    peers: Vec<SocketAddr>,
}

impl ApexRecords {
    pub(super) fn new(servers: &[NameServer]) -> Self {
        let address = |server: &NameServer| {
            Some(RecordSetConfig {
                name: format!("{}.", server.name),
                kind: RecordKind::A,
                ttl: None,
                values: vec![server.address?.to_string()],
                check: None,
                labels: BTreeMap::from([(NAME_SERVER_LABEL.to_owned(), "yes".to_owned())]),
            })
        };
        Self {
            names: servers.iter().map(|server| server.name.clone()).collect(),
            addresses: servers.iter().filter_map(address).collect(),
            peers: servers.iter().filter_map(|server| server.status).collect(),
        }
    }

    /// Writes the NS records, the servers' addresses and the peers into the zone `origin` of a file.
    pub(super) fn write(&self, file: &mut DnsConfig, origin: &Name) {
        if self.names.is_empty() {
            return;
        }
        if !self.peers.is_empty() {
            file.peers.clone_from(&self.peers);
        }
        let mut zones = file.zones.iter_mut();
        let Some(zone) = zones.find(|zone| parse_fqdn(&zone.zone).as_ref() == Some(origin)) else {
            return;
        };
        zone.name_servers.clone_from(&self.names);
        let is_in_zone = |record: &&RecordSetConfig| {
            parse_fqdn(&record.name).is_some_and(|name| origin.zone_of(&name))
        };
        let desired: Vec<_> = self.addresses.iter().filter(is_in_zone).collect();
        let is_labeled = |record: &RecordSetConfig| record.labels.contains_key(NAME_SERVER_LABEL);
        zone.records
            .retain(|record| !is_labeled(record) || desired.contains(&record));
        for record in desired {
            let name = name_in_zone(&record.name, origin);
            let is_same = |existing: &RecordSetConfig| {
                existing.kind == RecordKind::A && name_in_zone(&existing.name, origin) == name
            };
            if !zone.records.iter().any(is_same) {
                zone.records.push(record.clone());
            }
        }
    }

    /// Returns whether a zone of a file already has exactly these records.
    pub(super) fn is_written(&self, file: &DnsConfig, origin: &Name) -> bool {
        let mut desired = file.clone();
        self.write(&mut desired, origin);
        desired == *file
    }
}
