//! The DNS interface of the traffic model: record sets, their name servers, and the resolvers of clients.

use super::SimTraffic;
use super::dns::RecordSettings;
use super::env::TrafficEnv;
use super::resolver::ResolverSettings;
use crate::ids::{EndpointId, RecordId};

impl SimTraffic {
    /// Adds a group of resolvers with cold caches; returns its number, from 0.
    pub fn add_resolvers(&mut self, settings: ResolverSettings) -> u16 {
        self.front_end.resolvers.add(self.seed, settings)
    }

    /// Adds a record set that is published at once; returns its number, from 0.
    ///
    /// # Panics
    /// If there are more than [`MAX_ADDRESSES`](super::dns::MAX_ADDRESSES) addresses.
    pub fn add_record(
        &mut self,
        env: &mut impl TrafficEnv,
        settings: RecordSettings,
        machines: &[EndpointId],
    ) -> RecordId {
        self.front_end.dns.add(env, settings, machines)
    }

    /// Changes the settings of a record set. To change its load balancers, use [`Self::set_record`].
    pub fn configure_record(
        &mut self,
        env: &mut impl TrafficEnv,
        record: RecordId,
        settings: RecordSettings,
    ) {
        self.paths_changed();
        self.front_end.dns.configure(env, record, settings);
    }

    /// Sets the load balancers of a record set. The change takes effect after the publish delay,
    /// and only while the provider's control plane is up. New addresses count as healthy.
    ///
    /// # Panics
    /// If there are more than [`MAX_ADDRESSES`](super::dns::MAX_ADDRESSES) addresses.
    pub fn set_record(
        &mut self,
        env: &mut impl TrafficEnv,
        record: RecordId,
        machines: &[EndpointId],
    ) {
        self.front_end.dns.set(env, record, machines);
    }

    /// Makes the clients of the record set `old` switch to `new`, if both lead to the same load balancer.
    pub fn replace_record(&mut self, env: &impl TrafficEnv, old: RecordId, new: RecordId) {
        self.front_end.dns.replace(env, old, new);
    }

    /// Sets the shared host names. Each group has the record sets of one name at several providers.
    pub fn share_names(&mut self, groups: Vec<Vec<RecordId>>) {
        self.front_end.dns.share_names(groups);
    }

    /// The addresses that name servers currently return.
    #[must_use]
    pub fn published(&self, record: RecordId) -> Vec<EndpointId> {
        self.front_end.dns.published(record).0.machines().to_vec()
    }

    /// Sets the state of a DNS provider: its `control` plane changes records, its `data` plane
    /// answers queries.
    pub fn set_dns_planes(
        &mut self,
        env: &mut impl TrafficEnv,
        provider: u16,
        control: bool,
        data: bool,
    ) {
        self.front_end.dns.set_planes(env, provider, control, data);
    }

    /// Freezes or unfreezes the name servers of a provider. Frozen name servers accept queries but do not respond.
    pub fn set_name_servers_frozen(&mut self, provider: u16, is_frozen: bool) {
        self.front_end.dns.set_frozen(provider, is_frozen);
    }

    /// Stops some name servers of a provider; `counts` is `(stopped, total)`. The next call of
    /// [`Self::set_name_servers_frozen`] starts them again.
    pub fn set_name_servers_down(&mut self, provider: u16, counts: (u16, u16)) {
        self.front_end.dns.set_servers_down(provider, counts);
    }
}
