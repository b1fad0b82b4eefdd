//! The requests and limits of a pod, calculated from those of its containers.

use crate::quantity::Quantities;
use quorate_placement::ResourceList;
use serde::Deserialize;

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(default)]
pub(crate) struct Resources {
    pub(crate) requests: Quantities,
    pub(crate) limits: Quantities,
}

/// How long a container runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ContainerLifetime {
    /// The container exits before the next one starts.
    Init,
    /// The container runs as long as the pod.
    Pod,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PodResources {
    /// The containers, in the order in which they start.
    pub(crate) containers: Vec<(ContainerLifetime, Resources)>,
    /// The pod-level resources, which override those of the containers.
    pub(super) pod_level: Resources,
    pub(super) overhead: Quantities,
}

impl PodResources {
    /// The resources that the scheduler reserves.
    pub(crate) fn requests(&self) -> ResourceList {
        self.peak(|it| &it.requests).into_list()
    }

    pub(crate) fn total(&self) -> Resources {
        Resources {
            requests: self.peak(|it| &it.requests),
            limits: self.peak(|it| &it.limits),
        }
    }

    /// The peak amount of each resource. `part` selects the requests or the limits.
    fn peak(&self, part: fn(&Resources) -> &Quantities) -> Quantities {
        let parts = self
            .containers
            .iter()
            .map(|(lifetime, it)| (*lifetime, part(it)));
        let names = parts
            .clone()
            .flat_map(|(_, it)| it.iter().map(|(name, _)| name));
        let running = Quantities::from_names(names, |name| {
            peak_of_containers(
                parts
                    .clone()
                    .map(|(lifetime, it)| (lifetime, it.get(name).unwrap_or(0))),
            )
        });
        let mut peak = part(&self.pod_level).clone();
        peak.fill_from(&running);
        peak.fill_from(&self.pod_level.limits);
        peak.add(&self.overhead);
        peak
    }
}

/// The peak amount of one resource that a pod's containers need. `amounts` must be in the order in which the containers
/// start, because an init container runs alongside the sidecars that start before it
/// (<https://kubernetes.io/docs/concepts/workloads/pods/init-containers/#resource-sharing-within-containers>).
#[must_use]
pub fn peak_of_containers(amounts: impl Iterator<Item = (ContainerLifetime, u128)>) -> u128 {
    let (mut running, mut peak) = (0_u128, 0_u128);
    for (lifetime, amount) in amounts {
        let total = running.saturating_add(amount);
        peak = peak.max(total);
        if lifetime == ContainerLifetime::Pod {
            running = total;
        }
    }
    peak
}
