//! Mesh addresses: every node gets one, and keeps it permanently.

use super::{MeshFull, TopologyInputs};
use crate::resource::ResourceId;
use quorate_manifest::manifest::Manifest;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// Assigns each node its recorded mesh address, or else the lowest address that has never been used.
pub(super) struct AddressAllocator<'a> {
    manifest: &'a Manifest,
    recorded: &'a BTreeMap<ResourceId, Ipv4Addr>,
    taken: BTreeSet<Ipv4Addr>,
    candidates: ipnet::Ipv4AddrRange,
    /// The addresses that this allocator has newly assigned.
    pub(super) allocated: Vec<(ResourceId, Ipv4Addr)>,
}

impl<'a> AddressAllocator<'a> {
    pub(super) fn new(manifest: &'a Manifest, inputs: &'a TopologyInputs) -> Self {
        let recorded = &inputs.addresses;
        let taken = recorded.values().copied().collect();
        let candidates = manifest.spec.mesh.cidr.hosts();
        Self {
            manifest,
            recorded,
            taken,
            candidates,
            allocated: Vec::new(),
        }
    }

    pub(super) fn address(&mut self, id: &ResourceId) -> Result<Ipv4Addr, MeshFull> {
        if let Some(address) = self.recorded.get(id) {
            return Ok(*address);
        }
        let taken = &self.taken;
        let Some(address) = self.candidates.find(|address| !taken.contains(address)) else {
            let cidr = self.manifest.spec.mesh.cidr.to_string();
            return Err(MeshFull {
                cidr,
                node: id.clone(),
                fix: self.manifest.spec.full_mesh_advice(),
            });
        };
        self.allocated.push((id.clone(), address));
        Ok(address)
    }
}
