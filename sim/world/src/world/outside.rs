//! Whether a write from outside the cluster would succeed now. It requires a DNS name that resolves, a load balancer,
//! an API server that serves, and an etcd leader that a quorum follows.
//!
//! The query changes no state and draws no random numbers, so it may be called at any time.

use super::api_servers::api_responds;
use super::monitor::WorldMonitor;
use super::shared::{ORCHESTRATOR, ProcessState};
use super::view::WorldView;
use crate::fault::FaultProcess;
use crate::ids::{EndpointId, ListenerId};
use quorate_manifest::manifest::{LbKind, LoadBalancer};

impl WorldView<'_> {
    /// Whether a write from outside would succeed now. `is_dns_down` tells whether a provider's name servers are
    /// unresponsive.
    pub(super) fn is_writable_from_outside(
        &self,
        monitor: &WorldMonitor,
        is_dns_down: impl Fn(&str) -> bool,
    ) -> bool {
        let leader = monitor.leader().last();
        if leader.is_none_or(|(_, leader)| leader.is_none()) {
            return false;
        }
        let load_balancers = self.manifest.spec.load_balancers.iter();
        let forwards = load_balancers.flat_map(|load_balancer| {
            let listeners = load_balancer.listeners.iter();
            let api = listeners.filter(|listener| listener.kind == LbKind::Api);
            api.map(move |listener| {
                (
                    load_balancer,
                    format!("{}/{}", load_balancer.name, listener.name),
                )
            })
        });
        let mut forwards = forwards.peekable();
        if forwards.peek().is_none() {
            // Clients use the addresses of the API servers.
            return self.reaches_api(ORCHESTRATOR);
        }
        forwards.any(|(load_balancer, listener)| {
            let listener = self.listeners.find(&listener);
            let mut entries = self.entry_nodes(load_balancer, &is_dns_down).into_iter();
            listener
                .is_some_and(|listener| entries.any(|entry| self.forwards_writes(entry, listener)))
        })
    }

    /// The load balancer nodes whose addresses clients get: those in its DNS records or, without a record, its first
    /// node.
    fn entry_nodes(
        &self,
        load_balancer: &LoadBalancer,
        is_dns_down: &impl Fn(&str) -> bool,
    ) -> Vec<EndpointId> {
        let records = self.manifest.spec.dns.iter();
        let mut records = records
            .filter(|dns| dns.load_balancer == load_balancer.name)
            .peekable();
        if records.peek().is_none() {
            return self.first_node_of(load_balancer).into_iter().collect();
        }
        let resolving = records.filter(|dns| !is_dns_down(&dns.provider));
        resolving
            .filter_map(|dns| self.record_of(dns))
            .flat_map(|record| self.traffic.published(record))
            .collect()
    }

    /// Whether a load balancer accepts a connection from outside, and forwards it to an API server that serves writes.
    fn forwards_writes(&self, entry: EndpointId, listener: ListenerId) -> bool {
        let process = self.shared.process_state(entry, FaultProcess::Haproxy);
        self.shared.reaches(ORCHESTRATOR, entry)
            && process == ProcessState::Running
            && self.traffic.has_live_backend(entry, listener)
            && self.reaches_api(entry)
    }

    /// Whether `from` can reach an API server that serves writes.
    fn reaches_api(&self, from: EndpointId) -> bool {
        let etcd = self.etcd;
        let mut servers = self.shared.api_servers();
        servers.any(|server| api_responds(etcd, self.shared, from, server))
    }
}
