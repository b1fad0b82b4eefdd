//! Mesh addresses: every node gets one, and keeps it.

use super::{MeshFull, TopologyInputs};
use crate::resource::ResourceId;
use quorate_manifest::manifest::Manifest;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// Assigns mesh addresses: the recorded one, or the lowest that was never used.
pub(super) struct AddressAllocator<'a> {
    manifest: &'a Manifest,
    fixed: &'a BTreeMap<ResourceId, Ipv4Addr>,
    used: BTreeSet<Ipv4Addr>,
    free: ipnet::Ipv4AddrRange,
    pub(super) fresh: Vec<(ResourceId, Ipv4Addr)>,
}

impl<'a> AddressAllocator<'a> {
    pub(super) fn new(manifest: &'a Manifest, inputs: &'a TopologyInputs) -> Self {
        let fixed = &inputs.addresses;
        let used = fixed.values().copied().collect();
        let free = manifest.spec.mesh.cidr.hosts();
        Self {
            manifest,
            fixed,
            used,
            free,
            fresh: Vec::new(),
        }
    }

    pub(super) fn address(&mut self, id: &ResourceId) -> Result<Ipv4Addr, MeshFull> {
        if let Some(address) = self.fixed.get(id) {
            return Ok(*address);
        }
        let used = &self.used;
        let Some(address) = self.free.find(|address| !used.contains(address)) else {
            let cidr = self.manifest.spec.mesh.cidr.to_string();
            return Err(MeshFull {
                cidr,
                node: id.clone(),
                fix: self.manifest.spec.full_mesh_advice(),
            });
        };
        self.fresh.push((id.clone(), address));
        Ok(address)
    }
}
