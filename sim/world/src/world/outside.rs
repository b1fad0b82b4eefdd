//! Whether a write from outside would succeed now, by the state of the world: a name that resolves, a
//! load balancer, an API server that serves, and a leader of etcd that a quorum follows.
//!
//! Changes nothing and draws nothing, so it may be asked at any time.

use super::api_servers::api_answers;
use super::monitor::WorldMonitor;
use super::shared::{ORCHESTRATOR, ProcessState};
use super::view::WorldView;
use crate::fault::FaultProcess;
use crate::ids::{EndpointId, ListenerId};
use quorate_manifest::manifest::{LbKind, LoadBalancer};

impl WorldView<'_> {
    /// Whether a write from outside would succeed now. `is_silent` tells whether the name servers of a
    /// provider answer nobody.
    pub(super) fn is_writable_from_outside(
        &self,
        monitor: &WorldMonitor,
        is_silent: impl Fn(&str) -> bool,
    ) -> bool {
        let leader = monitor.leader().last();
        if leader.is_none_or(|(_, leader)| leader.is_none()) {
            return false;
        }
        let load_balancers = self.manifest.spec.load_balancers.iter();
        let forwards = load_balancers.flat_map(|load_balancer| {
            let roles = load_balancer.roles.iter();
            let api = roles.filter(|role| role.kind == LbKind::Api);
            api.map(move |role| {
                (
                    load_balancer,
                    format!("{}/{}", load_balancer.name, role.name),
                )
            })
        });
        let mut forwards = forwards.peekable();
        if forwards.peek().is_none() {
            // Clients use the addresses of the API servers.
            return self.reaches_api(ORCHESTRATOR);
        }
        forwards.any(|(load_balancer, role)| {
            let role = self.roles.find(&role);
            let mut entries = self.known_entries(load_balancer, &is_silent).into_iter();
            role.is_some_and(|role| entries.any(|entry| self.forwards_writes(entry, role)))
        })
    }

    /// The nodes of a load balancer whose addresses clients get: those of its names, or without a name
    /// its first one.
    fn known_entries(
        &self,
        load_balancer: &LoadBalancer,
        is_silent: &impl Fn(&str) -> bool,
    ) -> Vec<EndpointId> {
        let names = self.manifest.spec.dns.iter();
        let mut names = names
            .filter(|dns| dns.load_balancer == load_balancer.name)
            .peekable();
        if names.peek().is_none() {
            return self.first_node_of(load_balancer).into_iter().collect();
        }
        let answered = names.filter(|dns| !is_silent(&dns.provider));
        answered
            .filter_map(|dns| self.record_of(dns))
            .flat_map(|record| self.traffic.published(record))
            .collect()
    }

    /// Whether a load balancer takes a connection from outside, and leads it to an API server that
    /// answers writes.
    fn forwards_writes(&self, entry: EndpointId, role: ListenerId) -> bool {
        let process = self.shared.process_state(entry, FaultProcess::Haproxy);
        self.shared.reaches(ORCHESTRATOR, entry)
            && process == ProcessState::Running
            && self.traffic.has_live_backend(entry, role)
            && self.reaches_api(entry)
    }

    /// Whether an API server that answers writes can be reached from here.
    fn reaches_api(&self, from: EndpointId) -> bool {
        let etcd = self.etcd;
        let mut servers = self.shared.api_servers();
        servers.any(|server| api_answers(etcd, self.shared, from, server))
    }
}
