//! How far the load can grow and still fit: with all nodes, and without any one domain of a kind.
//!
//! The replica counts are multiplied and all pods are placed again. Placement is not quite monotonic, so the result is
//! a growth step (a percentage or a month) that fits, next to one that does not.

use super::{DOMAIN_KINDS, NamedLoss, named_loss, worker_domains};
use crate::design::{Design, LostParts};
use crate::placement::{LossTrial, PodPlacement, SchedulerInput};
use quorate_manifest::manifest::Workload;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// The largest growth factor that is searched, in percent.
pub const FACTOR_MAX_PERCENT: u32 = 10_000;

/// The largest number of months that is searched.
pub const MONTHS_MAX: u32 = 120;

/// The maximum number of pods to place. Kubernetes supports clusters of 150,000 pods (kubernetes.io, "Considerations
/// for large clusters").
const PODS_MAX: u64 = 150_000;

/// How far the load can grow while all pods fit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Growth {
    /// Without any one domain of this kind; none: with all nodes.
    pub without: Option<String>,
    /// In per cent of today's pods of all workloads.
    pub factor_percent: GrowthLimit,
    /// In months of the growth that workloads declare; none: no workload declares any.
    pub months: Option<GrowthLimit>,
}

/// The largest step at which everything fits, and what does not fit at the next.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Limit")]
pub enum GrowthLimit {
    /// The current load already does not fit.
    Already {
        /// The lost domain.
        without: Option<NamedLoss>,
        /// The first workload with a pod that does not fit.
        workload: String,
    },
    /// Everything fits up to this step, and not at the next.
    At {
        /// The step.
        step: u32,
        /// The domain whose loss makes the next step fail.
        without: Option<NamedLoss>,
        /// The first workload with a pod that does not fit then.
        workload: String,
    },
    /// Everything fits at this step, the largest that was tried.
    Beyond(u32),
}

/// The indices of the lost domain, if any, and of the first workload that does not fit.
type Misfit = (Option<usize>, usize);

/// Tests whether the pods fit at a growth step, and caches the placement for each step.
struct GrowthSteps<'a> {
    design: &'a Design,
    /// Returns the number of a workload's pods at a growth step.
    pods_at: &'a dyn Fn(&Workload, u32) -> u64,
    placements: BTreeMap<u32, PodPlacement>,
}

pub(super) fn growth(design: &Design) -> Vec<Growth> {
    let scaled = |workload: &Workload, percent: u32| {
        (u64::from(workload.replicas) * u64::from(percent)).div_ceil(100)
    };
    let after_months = |workload: &Workload, months: u32| {
        let rate = workload.growth.map_or(0.0, |growth| growth.fraction());
        let factor = libm::pow(1.0 + rate, f64::from(months));
        // Rounding errors must not add a pod.
        libm::ceil(f64::from(workload.replicas) * factor - 1e-9) as u64
    };
    let workloads = &design.manifest.spec.workloads;
    let grows = workloads
        .iter()
        .any(|w| w.growth.is_some_and(|growth| growth.0 > 0));
    let factors = limits(design, &scaled, 100, FACTOR_MAX_PERCENT);
    let months = grows.then(|| limits(design, &after_months, 0, MONTHS_MAX));
    let rows = factors.into_iter().enumerate();
    let rows = rows.map(|(at, (without, factor_percent))| Growth {
        without,
        factor_percent,
        months: months.as_ref().map(|months| months[at].1.clone()),
    });
    rows.collect()
}

/// Finds the growth limit between the steps `from` and `to`: first with all nodes, then for each kind of lost domain.
fn limits(
    design: &Design,
    pods_at: &dyn Fn(&Workload, u32) -> u64,
    from: u32,
    to: u32,
) -> Vec<(Option<String>, GrowthLimit)> {
    let input = SchedulerInput::of(design);
    let mut steps = GrowthSteps {
        design,
        pods_at,
        placements: BTreeMap::new(),
    };
    let to = steps.last_worth_trying(&input, from, to);
    let intact = steps.limit(&[], from, to);
    let max_step = match &intact {
        GrowthLimit::Already { .. } => from,
        GrowthLimit::At { step, .. } => step + 1,
        GrowthLimit::Beyond(step) => *step,
    };
    let mut limits = vec![(None, intact)];
    let domains = worker_domains(design, &input);
    for kind in DOMAIN_KINDS {
        let of_kind = domains.iter().copied();
        let of_kind: Vec<usize> = of_kind
            .filter(|at| design.domains[*at].kind == kind)
            .collect();
        if !of_kind.is_empty() {
            let limit = steps.limit(&of_kind, from, max_step);
            limits.push((Some(kind.word().to_owned()), limit));
        }
    }
    limits
}

impl GrowthSteps<'_> {
    fn pods(&self, step: u32) -> Vec<u64> {
        let workloads = self.design.manifest.spec.workloads.iter();
        workloads
            .map(|workload| {
                // A DaemonSet does not grow with the load.
                if workload.is_daemon_set() {
                    workload.replicas.into()
                } else {
                    (self.pods_at)(workload, step)
                }
            })
            .collect()
    }

    /// The last step worth trying. Beyond it, the total requests exceed the capacity, or there are too many pods to
    /// place.
    fn last_worth_trying(&self, input: &SchedulerInput, from: u32, to: u32) -> u32 {
        let total = input.nodes.iter().filter(|node| node.is_usable);
        let total = total.fold((0u128, 0u128), |sum, node| {
            let free = node.allocatable;
            (sum.0 + u128::from(free.0), sum.1 + u128::from(free.1))
        });
        let exceeds_capacity = |step: u32| {
            let mut requested = (0u128, 0u128, 0u64);
            for (request, pods) in input.requests.iter().zip(self.pods(step)) {
                requested.0 += u128::from(request.pod.0) * u128::from(pods);
                requested.1 += u128::from(request.pod.1) * u128::from(pods);
                requested.2 = requested.2.saturating_add(pods);
            }
            requested.0 > total.0 || requested.1 > total.1 || requested.2 > PODS_MAX
        };
        let (mut low, mut high) = (from, to);
        while low < high {
            let middle = low + (high - low) / 2;
            if exceeds_capacity(middle) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        high
    }

    /// Finds the largest step that fits without any one of `domains`, or with all nodes if `domains` is empty.
    fn limit(&mut self, domains: &[usize], from: u32, to: u32) -> GrowthLimit {
        let mut order = domains.to_vec();
        let Some(misfit) = self.find_misfit(&mut order, to) else {
            return GrowthLimit::Beyond(to);
        };
        let (mut last_fitting, mut first_failing) = (None, (to, misfit));
        if to > from {
            match self.find_misfit(&mut order, from) {
                Some(misfit) => first_failing = (from, misfit),
                None => last_fitting = Some(from),
            }
        }
        while let Some(low) = last_fitting.filter(|low| low + 1 < first_failing.0) {
            let middle = low + (first_failing.0 - low) / 2;
            match self.find_misfit(&mut order, middle) {
                Some(misfit) => first_failing = (middle, misfit),
                None => last_fitting = Some(middle),
            }
        }
        let (domain, workload) = first_failing.1;
        let without = domain.map(|domain| named_loss(self.design, domain));
        let workload = self.design.manifest.spec.workloads[workload].name.clone();
        match last_fitting {
            Some(step) => GrowthLimit::At {
                step,
                without,
                workload,
            },
            None => GrowthLimit::Already { without, workload },
        }
    }

    /// Returns what does not fit at a step. Moves the failing domain to the front of `order`, because it will probably
    /// fail again.
    fn find_misfit(&mut self, order: &mut [usize], step: u32) -> Option<Misfit> {
        let pods = self.pods(step);
        let design = self.design;
        let intact = self.placements.entry(step).or_insert_with(|| {
            let input = SchedulerInput::with_pod_counts(design, &pods);
            PodPlacement::scheduled_without_volumes(input, &LostParts::default())
        });
        if let Some(workload) = first_pending(intact) {
            return Some((None, workload));
        }
        if order.is_empty() {
            return None;
        }
        let mut trial = LossTrial::new(intact);
        for at in 0..order.len() {
            let domain = order[at];
            if let Some(workload) = trial.first_pending_workload(&design.domains[domain].nodes) {
                order[..=at].rotate_right(1);
                return Some((Some(domain), workload));
            }
        }
        None
    }
}

fn first_pending(placement: &PodPlacement) -> Option<usize> {
    let pods = placement.pods.iter();
    let mut has_pending = pods.map(|pods| pods.iter().any(Option::is_none));
    has_pending.position(|has_pending| has_pending)
}
