//! The limits on volumes attached to a node. The scheduler model treats them as one resource per CSI driver.

use quorate_kubernetes::{Name, Objects, PodSpec};
use quorate_placement::{Node, PodTemplate};
use std::collections::BTreeSet;

/// More than any node can attach, but small enough to be summed over all nodes.
const UNLIMITED: u64 = 1 << 20;

pub(crate) struct VolumeLimits<'a> {
    objects: &'a Objects,
    /// The drivers that have a limit on any node.
    drivers: BTreeSet<&'a String>,
}

fn resource(driver: &str) -> String {
    format!("room for another volume of {driver}")
}

impl<'a> VolumeLimits<'a> {
    pub(crate) fn new(objects: &'a Objects) -> Self {
        let drivers = objects.volume_limits.values().flat_map(|it| it.keys());
        Self {
            objects,
            drivers: drivers.collect(),
        }
    }

    /// Returns `node` with the volume limits of the node named `source`.
    pub(crate) fn node(&self, mut node: Node, source: &str) -> Node {
        let limits = self.objects.volume_limits.get(source);
        for driver in &self.drivers {
            let limit = limits
                .and_then(|it| it.get(*driver))
                .map_or(UNLIMITED, |it| UNLIMITED.min(*it));
            node.allocatable.0.insert(resource(driver), limit);
        }
        node
    }

    /// Returns the pod's template with its volumes as requests. Omits shared volumes, which count only once per node.
    pub(crate) fn template(&self, spec: &PodSpec) -> PodTemplate {
        let mut template = spec.template.clone();
        for claim in &spec.claims {
            let claim = Name {
                namespace: spec.template.namespace.clone(),
                name: claim.clone(),
            };
            let volume = self.objects.volume_of(&claim).filter(|it| !it.is_shared);
            if let Some(driver) = volume
                .and_then(|it| it.driver.as_ref())
                .filter(|it| self.drivers.contains(it))
            {
                *template.requests.0.entry(resource(driver)).or_default() += 1;
            }
        }
        template
    }
}
