//! Names: record sets, their name servers, and the resolvers of clients.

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

    /// Adds a record set that answers at once; returns its number, from 0.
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

    /// Changes the settings of a record set, as [`Self::set_record`] changes its load balancers.
    pub fn configure_record(
        &mut self,
        env: &mut impl TrafficEnv,
        record: RecordId,
        settings: RecordSettings,
    ) {
        self.ways_changed();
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

    /// Clients of the record set `old` will use `new`, if both lead to the same load balancer.
    pub fn replace_record(&mut self, env: &impl TrafficEnv, old: RecordId, new: RecordId) {
        self.front_end.dns.replace(env, old, new);
    }

    /// Each group has the record sets of one name at several providers: resolvers ask any of them.
    pub fn share_names(&mut self, groups: Vec<Vec<RecordId>>) {
        self.front_end.dns.share_names(groups);
    }

    /// The addresses that name servers answer with now.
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

    /// Freezes the name servers of a provider, which then keep queries without an answer, or lets
    /// them run again.
    pub fn set_name_servers_frozen(&mut self, provider: u16, still: bool) {
        self.front_end.dns.set_frozen(provider, still);
    }

    /// Stops some name servers of a provider: `(stopped, all)`. They are back when the provider's
    /// name servers are frozen or run again.
    pub fn set_name_servers_down(&mut self, provider: u16, away: (u16, u16)) {
        self.front_end.dns.set_servers_down(provider, away);
    }
}
