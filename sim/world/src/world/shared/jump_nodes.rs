//! The orchestrator's routes to private machines.
//!
//! A manifest does not describe a VPN, so a direct route exists only to a network for which the manifest has no public
//! machine.

use super::{ORCHESTRATOR, SharedState};
use crate::ids::EndpointId;
use crate::obstacle::format_names;
use quorate_manifest::time::Span;
use quorate_model::jump_nodes::{MachineSite, RouteKind, routes};
use std::net::Ipv4Addr;

impl SharedState {
    fn site(&self, endpoint: EndpointId) -> MachineSite {
        let machine = self.machine(endpoint).expect("only machines have routes");
        MachineSite {
            machine: machine.id.clone(),
            underlay: format!("{}/{}", machine.place.provider, machine.place.region),
            is_public: !self.net.endpoint(endpoint).behind_nat,
            // Simulated packets are addressed to endpoints.
            private: Some(Ipv4Addr::UNSPECIFIED),
            mesh: machine.mesh.address(&machine.id),
        }
    }

    /// The routes to a private machine, each with the machine to which the orchestrator connects.
    fn routes_to(&self, target: EndpointId) -> Vec<(RouteKind, EndpointId)> {
        let target_site = self.site(target);
        let machines = self.by_machine.values().copied();
        let public = machines.filter(|it| !self.net.endpoint(*it).behind_nat);
        let sites: Vec<_> = public.map(|it| self.site(it)).collect();
        let all = routes(&target_site, &sites).into_iter();
        all.filter_map(|route| {
            let first_hop = match &route.jump_node {
                Some(jump_node) => self.find(jump_node),
                None => {
                    Some(target).filter(|_| self.routed_networks.contains(&target_site.underlay))
                }
            };
            Some((route.kind, first_hop?))
        })
        .collect()
    }

    /// The jump node of the first working route to a private machine, or the machine itself if that route is direct.
    pub(super) fn first_hop_to(&self, target: EndpointId) -> Option<EndpointId> {
        let is_open = |from| self.net.is_open_both_ways(self.now(), from, target);
        let works = |&(kind, hop): &(RouteKind, EndpointId)| match kind {
            RouteKind::Direct => is_open(ORCHESTRATOR),
            RouteKind::PrivateNetwork => self.orchestrator_reaches(hop) && is_open(hop),
            RouteKind::Mesh => {
                self.orchestrator_reaches(hop) && self.linked(hop, target) && is_open(hop)
            }
        };
        let route = self.routes_to(target).into_iter().find(works);
        route.map(|(_, hop)| hop)
    }

    /// The delay of a packet from the orchestrator to a machine, or `None` if it does not arrive.
    pub(in crate::world) fn orchestrator_delay(&mut self, target: EndpointId) -> Option<Span> {
        let now = self.now();
        let hop = if self.net.endpoint(target).is_private() {
            self.first_hop_to(target)?
        } else {
            target
        };
        let delay = self.net.packet_delay(now, ORCHESTRATOR, hop)?;
        if hop == target {
            return Some(delay);
        }
        Some(delay + self.net.packet_delay(now, hop, target)?)
    }

    /// Describes the problem if the orchestrator cannot log in to any jump node of a private machine.
    pub(in crate::world) fn jump_node_problem(&self, target: EndpointId) -> Option<String> {
        if !self.net.endpoint(target).is_private() {
            return None;
        }
        let hops = self.routes_to(target).into_iter().map(|(_, hop)| hop);
        let hops: Vec<EndpointId> = hops.collect();
        let is_usable = |hop: &EndpointId| *hop == target || self.orchestrator_reaches(*hop);
        if hops.iter().any(is_usable) {
            return None;
        }
        let names = format_names(hops.iter().map(|it| self.label(*it)));
        Some(match hops.len() {
            0 => "its network has no jump node yet".to_owned(),
            1 => format!("its jump node {names} is unreachable"),
            _ => format!("its jump nodes {names} are unreachable"),
        })
    }
}
