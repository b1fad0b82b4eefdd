//! Collects the resources of a topology, each with its dependencies.

use crate::resource::{Resource, ResourceId, ResourceSpec};
use crate::topology::Topology;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Resources by id, each with its dependencies.
type ResourcesWithNeeds = BTreeMap<ResourceId, (Arc<Resource>, BTreeSet<ResourceId>)>;

pub(super) struct GraphBuilder<'a> {
    pub(super) topology: &'a Topology,
    resources: ResourcesWithNeeds,
}

impl<'a> GraphBuilder<'a> {
    pub(super) fn new(topology: &'a Topology) -> Self {
        Self {
            topology,
            resources: BTreeMap::new(),
        }
    }

    pub(super) fn build(mut self) -> ResourcesWithNeeds {
        self.networks();
        self.nodes();
        self.failover_agents();
        self.standbys();
        self.records();
        self.storage();
        self.addons();
        self.resources
    }

    pub(super) fn add(
        &mut self,
        id: &ResourceId,
        provider: &str,
        spec: ResourceSpec,
        needs: &[&ResourceId],
    ) {
        let resource = Resource {
            id: id.clone(),
            provider: provider.to_owned(),
            spec,
        };
        let needs = needs.iter().map(|need| (*need).clone()).collect();
        let duplicate = self
            .resources
            .insert(id.clone(), (Arc::new(resource), needs));
        assert!(duplicate.is_none(), "two resources are called {id}");
    }
}
