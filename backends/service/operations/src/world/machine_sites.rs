//! The networks and addresses of machines, which determine the routes to private machines.
//!
//! They come from the state and from the responses to this process's calls, so later steps of a plan can use a jump
//! node that the same plan has created.

use quorate_manifest::manifest::Manifest;
use quorate_model::call::{AdapterId, Call, CallResult, MachineState, Verb};
use quorate_model::domains::pool_network;
use quorate_model::jump_nodes::{self, MachineSite, SshRoute};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};
use quorate_state::{Inventory, MachineObservation};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub(crate) struct MachineSites {
    manifest: Arc<Manifest>,
    sites: Mutex<BTreeMap<ResourceId, KnownSite>>,
    /// The machines in the state. Their host keys come from the state only.
    stored_ids: BTreeSet<ResourceId>,
}

struct KnownSite {
    site: MachineSite,
    public: Option<Ipv4Addr>,
    /// Whether the machine was created without a public address. `public` does not show this, because a stopped public
    /// machine may have no address either.
    is_private: bool,
    /// The host key that the machine's provider has reported to this process, if the state does not know the machine.
    host_key: Option<String>,
}

impl MachineSites {
    pub(super) fn new(manifest: &Arc<Manifest>, inventory: &Inventory, peers: &PeerTable) -> Self {
        let known = peers.values().map(|peer| {
            let known = KnownSite {
                site: peer.into(),
                public: peer.public,
                is_private: jump_nodes::is_private(peer),
                host_key: None,
            };
            (peer.machine.clone(), known)
        });
        let sites = Self {
            manifest: Arc::clone(manifest),
            sites: Mutex::new(known.collect()),
            stored_ids: inventory.keys().cloned().collect(),
        };
        for (machine, facts) in inventory {
            if let Some(state) = facts.state {
                sites.record_listed(machine, state, facts.public, facts.private);
            }
        }
        sites
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ResourceId, KnownSite>> {
        self.sites.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record_listed(
        &self,
        machine: &ResourceId,
        state: MachineState,
        public: Option<Ipv4Addr>,
        private: Option<Ipv4Addr>,
    ) {
        let mut known = self.lock();
        let known = known.entry(machine.clone()).or_insert_with(|| KnownSite {
            site: MachineSite {
                machine: machine.clone(),
                underlay: self.underlay(machine),
                is_public: false,
                private,
                mesh: None,
            },
            public,
            is_private: false,
            host_key: None,
        });
        let is_private =
            known.is_private || jump_nodes::is_in_private_pool(&self.manifest, machine);
        known.is_private = is_private && public.is_none();
        known.public = public;
        known.site.private = private;
        known.site.is_public = public.is_some() && state == MachineState::Running;
    }

    /// The network of a machine that has not joined the mesh yet.
    fn underlay(&self, machine: &ResourceId) -> String {
        let mut pools = self.manifest.spec.node_pools.iter();
        let pool = pools.find(|it| it.name == machine.pool());
        pool.map_or_else(String::new, pool_network)
    }

    fn set_mesh_address(&self, machine: &ResourceId, address: Option<Ipv4Addr>) {
        if let Some(known) = self.lock().get_mut(machine) {
            known.site.mesh = address;
        }
    }

    /// Records what the response to a call says about machines.
    pub(super) fn record_response(&self, call: &Call, result: &CallResult) {
        for observation in MachineObservation::from_response(call, result) {
            match observation {
                MachineObservation::Listed(_, it) => {
                    self.record_listed(&it.id, it.state, it.address, it.private);
                    if let Some(known) = self.lock().get_mut(&it.id) {
                        known.host_key = it.host_key.filter(|_| !self.stored_ids.contains(&it.id));
                    }
                }
                MachineObservation::Responded(machine, report) if call.verb == Verb::Probe => {
                    self.set_mesh_address(&machine, report.mesh_address);
                }
                MachineObservation::Responded(..) => {}
                MachineObservation::Removed(machine) => drop(self.lock().remove(&machine)),
            }
        }
        if (&call.adapter, call.kind) == (&AdapterId::Machines, Kind::Peer)
            && result.is_ok()
            && let Some(ResourceSpec::Peer { address, .. }) =
                call.resource.as_ref().map(|it| &it.spec)
        {
            self.set_mesh_address(&call.target.machine(), Some(*address));
        }
    }

    pub(super) fn public_address(&self, machine: &ResourceId) -> Option<Ipv4Addr> {
        self.lock().get(machine)?.public
    }

    /// Returns the address of a private machine, and None for any other machine.
    pub(super) fn private_address(&self, machine: &ResourceId) -> Option<Ipv4Addr> {
        let known = self.lock();
        known.get(machine).filter(|it| it.is_private)?.site.private
    }

    /// Returns the host key that the provider reports for a private machine that the state does not know. With that
    /// key, `quorate adopt` can connect to the machine's private address directly.
    pub(super) fn reported_host_key(&self, machine: &ResourceId) -> Option<String> {
        let known = self.lock();
        let known = known.get(machine).filter(|it| it.is_private)?;
        known.host_key.clone()
    }

    /// Whether `address` is the private address of a machine that has no public address at the moment. Quorate does not
    /// connect to such an address unless the machine is a private one.
    pub(super) fn is_internal_address(&self, machine: &ResourceId, address: Ipv4Addr) -> bool {
        let known = self.lock();
        let known = known.get(machine);
        known.is_some_and(|it| it.public.is_none() && it.site.private == Some(address))
    }

    /// Returns the routes to a private machine. Other machines have none.
    pub(super) fn routes(&self, machine: &ResourceId) -> Vec<SshRoute> {
        let known = self.lock();
        let target = known.get(machine).filter(|it| it.is_private);
        target.map_or_else(Vec::new, |target| {
            jump_nodes::routes(&target.site, known.values().map(|it| &it.site))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_fixtures::manifest;
    use quorate_model::call::{IdempotencyKey, MachineReport, ProviderResource, Reply};

    fn id(pool: &str) -> ResourceId {
        ResourceId::new(format!("shop/{pool}/1"))
    }

    fn respond(sites: &MachineSites, verb: Verb, pool: &str, reply: Reply) {
        let adapter = match verb {
            Verb::Probe => AdapterId::Machines,
            _ => AdapterId::Provider("a".into()),
        };
        let call = Call {
            adapter,
            verb,
            target: id(pool),
            kind: Kind::Machine,
            resource: None,
            key: IdempotencyKey(1),
            addresses: Vec::new(),
            peers: PeerTable::default(),
            serial: None,
        };
        sites.record_response(&call, &Ok(reply));
    }

    fn show(sites: &MachineSites, pool: &str, state: MachineState, is_public: bool) {
        let machine = ProviderResource {
            id: id(pool),
            kind: Kind::Machine,
            provider_id: pool.to_owned(),
            fingerprint: 1,
            state,
            powered_off: false,
            partly_deleted: false,
            address: is_public.then_some(Ipv4Addr::new(192, 0, 2, 1)),
            private: Some(Ipv4Addr::new(10, 0, 0, 2)),
            host_key: Some(format!("key of {pool}")),
            fields: BTreeMap::new(),
        };
        respond(sites, Verb::Await, pool, Reply::Exists(machine));
    }

    #[test]
    fn routes_follow_the_machines_of_a_running_plan() {
        let mut manifest = Manifest::clone(&manifest(&[
            ("w", "a", 1, &["worker"]),
            ("near", "a", 1, &["load-balancer"]),
            ("far", "b", 1, &["load-balancer"]),
        ]));
        manifest.spec.node_pools[0].public_address = Some(false);
        let sites = MachineSites::new(
            &Arc::new(manifest),
            &Inventory::new(),
            &PeerTable::default(),
        );
        let jump_nodes = || -> Vec<_> {
            let routes = sites.routes(&id("w")).into_iter();
            routes.map(|it| it.jump_node).collect()
        };
        show(&sites, "w", MachineState::Running, false);
        show(&sites, "near", MachineState::Building, true);
        show(&sites, "far", MachineState::Running, true);
        assert_eq!(jump_nodes(), [None]);
        show(&sites, "near", MachineState::Running, true);
        assert_eq!(jump_nodes(), [Some(id("near")), None]);
        let keys = ["w", "near"].map(|it| sites.reported_host_key(&id(it)));
        assert_eq!(keys, [Some("key of w".to_owned()), None]);
        for pool in ["w", "far"] {
            let report = MachineReport {
                mesh_address: Some(Ipv4Addr::new(10, 88, 0, 2)),
                ..MachineReport::default()
            };
            respond(&sites, Verb::Probe, pool, Reply::Machine(report));
        }
        respond(&sites, Verb::Delete, "near", Reply::Done);
        assert_eq!(jump_nodes(), [Some(id("far")), None]);

        show(&sites, "far", MachineState::Stopped, false);
        assert_eq!(jump_nodes(), [None]);
        assert_eq!(sites.private_address(&id("far")), None);
        assert!(sites.routes(&id("far")).is_empty());
    }
}
