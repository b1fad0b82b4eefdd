//! Nodes and templates, with their names replaced by indexes. Binding a pod changes nothing here.

use super::divisor::Divisor;
use super::node_rules::{NodeFit, NodeRules};
use super::pod_groups::PodGroups;
use super::template::Template;
use super::tie_break::{hash_of, stride};
use crate::node::Node;
use crate::resources::ResourceList;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The resource index of CPU.
pub(super) const CPU: usize = 0;
/// The resource index of memory.
pub(super) const MEMORY: usize = 1;

#[derive(Debug, Clone)]
pub(super) struct Catalog {
    pub(super) nodes: Vec<Arc<Node>>,
    /// The hash of each node's name.
    pub(super) hashes: Vec<u64>,
    /// The index step from one node to the next when the scheduler searches the nodes; see [`stride`].
    pub(super) stride: usize,
    /// The allocatable CPU and memory of each node, prepared for fast division when scoring. `None` stands for zero.
    pub(super) sizes: Vec<[Option<Divisor>; 2]>,
    pub(super) resources: Vec<Resource>,
    pub(super) keys: Vec<TopologyKey>,
    pub(super) templates: Vec<Arc<Template>>,
    /// Whether a node satisfies a set of [`NodeRules`]. Indexed by rule set, then by node.
    pub(super) fits: Vec<Vec<NodeFit>>,
    /// The index of each distinct rule set.
    rules: BTreeMap<Arc<NodeRules>, usize>,
    pub(super) groups: PodGroups,
    /// The lowest priority of any template. A pod with this priority has nothing to preempt.
    pub(super) lowest_priority: i32,
}

#[derive(Debug, Clone)]
pub(super) struct Resource {
    pub(super) name: String,
    /// Indexed by node.
    pub(super) allocatable: Vec<u64>,
}

/// A node label whose values are topology domains.
#[derive(Debug, Clone)]
pub(super) struct TopologyKey {
    pub(super) name: String,
    /// The domain of each node, or `None` if the node does not have the label.
    pub(super) domain_of: Vec<Option<u32>>,
    /// The index of the domain for each value of the label.
    domains: BTreeMap<String, u32>,
}

impl TopologyKey {
    pub(super) fn domain_count(&self) -> usize {
        self.domains.len()
    }

    fn set_node(&mut self, id: usize, node: &Node) {
        let domain = node.labels.get(&self.name).map(|value| {
            let next = self.domains.len() as u32;
            *self.domains.entry(value.clone()).or_insert(next)
        });
        set(&mut self.domain_of, id, domain);
    }
}

impl Default for Catalog {
    fn default() -> Self {
        let resources = [ResourceList::CPU, ResourceList::MEMORY].map(|name| Resource {
            name: name.to_owned(),
            allocatable: Vec::new(),
        });
        Self {
            nodes: Vec::new(),
            hashes: Vec::new(),
            stride: 0,
            sizes: Vec::new(),
            resources: resources.into(),
            keys: Vec::new(),
            templates: Vec::new(),
            fits: Vec::new(),
            rules: BTreeMap::new(),
            groups: PodGroups::default(),
            lowest_priority: i32::MAX,
        }
    }
}

impl Catalog {
    /// Replaces a node, or adds the next one.
    pub(super) fn set_node(&mut self, id: usize, node: Arc<Node>) {
        for resource in &mut self.resources {
            let amount = node.allocatable.get(&resource.name);
            set(&mut resource.allocatable, id, amount);
        }
        for key in &mut self.keys {
            key.set_node(id, &node);
        }
        for (rules, index) in &self.rules {
            set(&mut self.fits[*index], id, rules.fit(&node));
        }
        set(&mut self.hashes, id, hash_of(&node.name));
        let size = [CPU, MEMORY].map(|it| Divisor::new(self.resources[it].allocatable[id]));
        set(&mut self.sizes, id, size);
        set(&mut self.nodes, id, node);
        self.stride = stride(self.nodes.len());
    }

    /// Keeps only the first `nodes` nodes.
    pub(super) fn truncate_nodes(&mut self, nodes: usize) {
        for resource in &mut self.resources {
            resource.allocatable.truncate(nodes);
        }
        for key in &mut self.keys {
            key.domain_of.truncate(nodes);
        }
        for fits in &mut self.fits {
            fits.truncate(nodes);
        }
        self.hashes.truncate(nodes);
        self.sizes.truncate(nodes);
        self.nodes.truncate(nodes);
        self.stride = stride(self.nodes.len());
    }

    /// Returns the index of a resource, and adds the resource if it is new.
    pub(super) fn resource(&mut self, name: &str) -> usize {
        let known = self.resources.iter().position(|it| it.name == name);
        known.unwrap_or_else(|| {
            let amounts = self.nodes.iter().map(|node| node.allocatable.get(name));
            self.resources.push(Resource {
                name: name.to_owned(),
                allocatable: amounts.collect(),
            });
            self.resources.len() - 1
        })
    }

    /// Returns the index of a topology key, and adds the key if it is new.
    pub(super) fn key(&mut self, name: &str) -> usize {
        let known = self.keys.iter().position(|it| it.name == name);
        known.unwrap_or_else(|| {
            let mut key = TopologyKey {
                name: name.to_owned(),
                domain_of: Vec::new(),
                domains: BTreeMap::new(),
            };
            for (id, node) in self.nodes.iter().enumerate() {
                key.set_node(id, node);
            }
            self.keys.push(key);
            self.keys.len() - 1
        })
    }

    /// Returns the index of a rule set, and adds the set if it is new. Most templates share their rule set.
    pub(super) fn rules(&mut self, rules: NodeRules) -> usize {
        let entry = self.rules.entry(Arc::new(rules));
        *entry.or_insert_with_key(|rules| {
            let fits = self.nodes.iter().map(|node| rules.fit(node));
            self.fits.push(fits.collect());
            self.fits.len() - 1
        })
    }
}

fn set<T>(list: &mut Vec<T>, at: usize, value: T) {
    match list.get_mut(at) {
        Some(slot) => *slot = value,
        None => list.push(value),
    }
}
