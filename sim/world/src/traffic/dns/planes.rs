//! The state of each DNS provider: its control plane, which changes records, and its data plane (the name servers).

use super::{Publication, SimDns};
use crate::ids::RecordId;
use crate::traffic::env::TrafficEnv;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DnsPlanes {
    pub(super) control_up: bool,
    pub(super) data_up: bool,
    /// Whether the name servers are frozen: they accept queries but do not respond.
    frozen: bool,
    /// The number of name servers that are down, and the total number.
    servers_down: (u16, u16),
}

pub(super) const ALL_UP: DnsPlanes = DnsPlanes {
    control_up: true,
    data_up: true,
    frozen: false,
    servers_down: (0, 1),
};

impl SimDns {
    pub(crate) fn set_frozen(&mut self, provider: u16, is_frozen: bool) {
        let planes = self.planes.entry(provider).or_insert(ALL_UP);
        planes.frozen = is_frozen;
        planes.servers_down = ALL_UP.servers_down;
    }

    /// Stops some name servers of a provider; `counts` is `(stopped, total)`. The next call of `set_frozen` starts them
    /// again.
    pub(crate) fn set_servers_down(&mut self, provider: u16, counts: (u16, u16)) {
        self.planes.entry(provider).or_insert(ALL_UP).servers_down = counts;
    }

    /// Whether the name server that gets query number `query` is down.
    pub(crate) fn is_next_server_down(&self, record: RecordId, query: u16) -> bool {
        let planes = self.planes.get(&self.provider(record)).unwrap_or(&ALL_UP);
        query % planes.servers_down.1 < planes.servers_down.0
    }

    pub(crate) fn is_frozen(&self, record: RecordId) -> bool {
        let set = &self.records[usize::from(record)];
        self.planes
            .get(&set.settings.provider)
            .is_some_and(|planes| planes.frozen)
    }

    pub(crate) fn set_planes(
        &mut self,
        env: &mut impl TrafficEnv,
        provider: u16,
        control: bool,
        data: bool,
    ) {
        let planes = self.planes.entry(provider).or_insert(ALL_UP);
        let had_control = planes.control_up;
        (planes.control_up, planes.data_up) = (control, data);
        if control && !had_control {
            for record in 0..self.records.len() {
                let set = &mut self.records[record];
                let is_blocked = set.publication == Publication::Blocked;
                if is_blocked && set.settings.provider == provider {
                    set.publication = Publication::None;
                    self.publish_later(env, RecordId::at(record));
                }
            }
        }
    }
}
