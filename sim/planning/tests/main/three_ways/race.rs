//! The race in a zone that loses most of its nodes, but not all.
//!
//! Nodes that fail together become NotReady when their own Leases expire. Kubernetes taints a node that it detects
//! early, because the zone still looks healthy, and evicts its pods. A real control plane does the same
//! (`docs/testing/methods.md`). The evaluator gives each workload the worse outcome.

use quorate_manifest::time::Time;
use quorate_model::scheduling::pod_template;
use quorate_planning::design::Design;
use quorate_rules::ZoneHealth;
use quorate_world::kube::KubeSettings;

/// The outcome of the race in one simulated run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Race {
    /// Evictions in the zone do not stop.
    None,
    /// Evictions stopped before the first taint.
    NoTaint,
    /// A node was tainted before evictions stopped.
    EarlyTaint,
}

impl Race {
    /// `detected` has the times at which the domain's nodes, which are all in one zone, became NotReady.
    pub(super) fn of(design: &Design, domain: usize, detected: &[Time]) -> Self {
        let (all, lost) = (design.nodes(), design.lost(&[domain]).nodes);
        assert_eq!(detected.len(), lost.len(), "each lost node is noticed");
        let zone = &all[*lost.first().expect("a node")].zone;
        let nodes = all.iter().filter(|it| it.zone == *zone).count();
        let timers = KubeSettings::of(&design.manifest).timers;
        let evicts = |not_ready| {
            ZoneHealth { nodes, not_ready }
                .taint_interval(&timers)
                .is_some()
        };
        if evicts(lost.len()) {
            Self::None
        } else if evicts(detected.partition_point(|at| *at == detected[0])) {
            Self::EarlyTaint
        } else {
            Self::NoTaint
        }
    }
}

/// Whether the domain has a pod that, once evicted, would preempt a pod of this workload.
pub(super) fn is_outranked(pinned: &Design, domain: usize, workload: usize) -> bool {
    let (all, lost) = (&pinned.manifest.spec.workloads, pinned.lost(&[domain]));
    let priority = |at: usize| pod_template(&pinned.manifest, &all[at]).priority;
    let fills_a_node = |at: usize| all[at].requests.cpu.0 > 2_000;
    let mut pods = pinned.kept_volumes.pods.iter();
    fills_a_node(workload)
        && pods.any(|((at, _), node)| {
            lost.nodes.contains(node) && fills_a_node(*at) && priority(*at) > priority(workload)
        })
}
