//! Observes the pods of one workload: which are serving, where the others were, and what they are waiting for.

mod shortage;

use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::Workload;
use quorate_manifest::quorum::quorum;
use quorate_world::ids::EndpointId;
use quorate_world::kube::{
    PodId, PodProgress, PodStatus, WebhookRefusal, WorkloadCounts, WorkloadId,
};
use quorate_world::obstacle::{Obstacle, ObstacleKind, format_names, spec_path};
use quorate_world::world::SimWorld;
use std::collections::{BTreeMap, BTreeSet};

/// A pod's status in Kubernetes, and whether its machine is lost, which Kubernetes may not have noticed yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ObservedPod {
    status: PodStatus,
    is_lost: bool,
}

impl ObservedPod {
    fn is_serving(self) -> bool {
        self.status.progress == PodProgress::Ready && !self.is_lost
    }

    /// The timeline's wording, in singular and plural, for a pod that has entered this state.
    fn change_wording(self, was_serving: bool) -> Option<[&'static str; 2]> {
        Some(match self.status.progress {
            _ if self.is_lost && was_serving => ["is lost with", "are lost with"],
            PodProgress::Terminating if self.is_lost => ["is evicted from", "are evicted from"],
            _ if self.is_lost => return None,
            PodProgress::Unschedulable => ["waits for a node", "wait for a node"],
            PodProgress::AwaitsVolume => ["waits for its volume on", "wait for their volumes on"],
            PodProgress::Ready => ["starts to serve on", "start to serve on"],
            _ if !was_serving => return None,
            PodProgress::Terminating => LEAVE_WORDING,
            PodProgress::Starting | PodProgress::NotReady => {
                ["is not ready on", "are not ready on"]
            }
        })
    }
}

const LEAVE_WORDING: [&str; 2] = ["leaves", "leave"];

/// The observed pods of one workload.
#[derive(Debug)]
pub(super) struct PodWatch {
    id: WorkloadId,
    name: String,
    /// The path of the workload in the manifest.
    path: Path,
    needed_pods: u32,
    needs_majority: bool,
    is_stateful: bool,
    /// Whether this is a StatefulSet without volumes. Kubernetes does not replace its pods on a lost node.
    stays_without_data: bool,
    /// The workload's counts at the last observation, and how often they had changed.
    last_counts: (WorkloadCounts, usize),
    pods: BTreeMap<PodId, ObservedPod>,
    /// The number of pods that are ready on a machine that is not lost.
    serving: u32,
    /// The highest value of `serving` so far, capped at the desired number of pods.
    peak_serving: u32,
    /// Whether some pod is starting or awaits its volume, so it may change its state without a change of the counts.
    has_transient_pods: bool,
    /// The machines of the pods that stopped serving since the workload last had all its pods.
    former_machines: BTreeSet<EndpointId>,
    /// The machines of lost pods that the API still reports as ready.
    undetected_losses: BTreeSet<EndpointId>,
    /// Why the scheduler has no node for the first pending pod.
    why_pending: Option<String>,
    /// The first obstacle says why the workload is down. The second says that lost pods still get requests.
    obstacles: [Option<Obstacle>; 2],
    /// The causes from which `obstacles` was built, or `None` if the pods have changed since.
    cached_causes: Option<OutsideCauses>,
}

/// Causes of obstacles that can change while the pods stay the same.
#[derive(Debug, PartialEq, Eq)]
struct OutsideCauses {
    why_volume_waits: Option<String>,
    refusal: Option<WebhookRefusal>,
    lacks_primary: bool,
}

impl PodWatch {
    /// Returns `None` if the workload at this index is not deployed.
    pub(super) fn of(world: &SimWorld, workloads: &[Workload], at: usize) -> Option<Self> {
        let workload = &workloads[at];
        let mut watch = Self {
            id: world.kube().workload(&workload.name)?,
            name: workload.name.clone(),
            path: spec_path("workloads").index(at),
            needed_pods: workload.needed_pods(workloads),
            needs_majority: workload.quorum() == Some(workload.needed_pods(workloads)),
            is_stateful: workload.is_stateful(),
            stays_without_data: workload.is_stateful_set_without_data(),
            last_counts: Default::default(),
            pods: BTreeMap::new(),
            serving: 0,
            peak_serving: 0,
            has_transient_pods: false,
            former_machines: BTreeSet::new(),
            undetected_losses: BTreeSet::new(),
            why_pending: None,
            obstacles: [None, None],
            cached_causes: None,
        };
        watch.observe(world, &BTreeSet::new(), true);
        Some(watch)
    }

    /// Returns timeline entries for the changes since the last observation.
    pub(super) fn observe(
        &mut self,
        world: &SimWorld,
        lost: &BTreeSet<EndpointId>,
        has_loss_changed: bool,
    ) -> Vec<String> {
        let kube = world.kube();
        let counts = (kube.counts(self.id), kube.series(self.id).len());
        let is_unchanged =
            std::mem::replace(&mut self.last_counts, counts) == counts && !has_loss_changed;
        if is_unchanged && !self.has_transient_pods {
            return Vec::new();
        }
        let pods = kube.pod_statuses(self.id).map(|status| {
            let is_lost = status.machine.is_some_and(|it| lost.contains(&it));
            (status.pod, ObservedPod { status, is_lost })
        });
        let previous = std::mem::replace(&mut self.pods, pods.collect());
        let why_pending = self.pods.keys().find_map(|pod| kube.why_pending(*pod));
        if is_unchanged && self.pods == previous && why_pending == self.why_pending {
            return Vec::new();
        }
        (self.why_pending, self.cached_causes) = (why_pending, None);
        let all = || self.pods.values();
        self.serving = all().filter(|pod| pod.is_serving()).count() as u32;
        self.has_transient_pods = all().any(|pod| {
            let progress = pod.status.progress;
            !pod.is_lost && matches!(progress, PodProgress::Starting | PodProgress::AwaitsVolume)
        });
        let reported_ready =
            all().filter(|pod| pod.is_lost && pod.status.progress == PodProgress::Ready);
        self.undetected_losses = reported_ready
            .filter_map(|pod| pod.status.machine)
            .collect();
        let stopped = previous.iter().filter(|(id, pod)| {
            pod.is_serving() && !self.pods.get(id).is_some_and(|now| now.is_serving())
        });
        self.former_machines
            .extend(stopped.filter_map(|(_, pod)| pod.status.machine));
        self.peak_serving = self.peak_serving.max(self.serving).min(counts.0.desired);
        if self.serving >= counts.0.desired {
            self.former_machines.clear();
        }
        self.describe_changes(world, &previous)
    }

    fn describe_changes(
        &self,
        world: &SimWorld,
        previous: &BTreeMap<PodId, ObservedPod>,
    ) -> Vec<String> {
        let mut changes: BTreeMap<[&str; 2], Vec<Option<EndpointId>>> = BTreeMap::new();
        for (id, pod) in self
            .pods
            .iter()
            .filter(|(id, pod)| previous.get(id) != Some(pod))
        {
            if let Some(change) =
                pod.change_wording(previous.get(id).is_some_and(|it| it.is_serving()))
            {
                changes.entry(change).or_default().push(pod.status.machine);
            }
        }
        for (_, gone) in previous
            .iter()
            .filter(|(id, pod)| pod.is_serving() && !self.pods.contains_key(id))
        {
            changes
                .entry(LEAVE_WORDING)
                .or_default()
                .push(gone.status.machine);
        }
        let line = |([one, several], machines): ([&str; 2], Vec<Option<EndpointId>>)| {
            let pods = match machines.len() {
                1 => format!("a pod {one}"),
                count => format!("{count} pods {several}"),
            };
            let what = format!(
                "{pods} {}",
                labels(world, &machines.into_iter().flatten().collect())
            );
            let (working, desired) = (self.serving, self.last_counts.0.desired);
            format!(
                "{}: {} ({working} of {desired} serve)",
                self.name,
                what.trim_end()
            )
        };
        changes.into_iter().map(line).collect()
    }

    fn needed(&self) -> u32 {
        let desired = self.last_counts.0.desired;
        let needed = if self.needs_majority {
            quorum(desired)
        } else {
            self.needed_pods
        };
        needed.min(desired)
    }

    pub(super) fn is_data_unavailable(&self) -> bool {
        self.is_stateful && self.serving < self.needed()
    }

    /// The obstacles that [`Self::find_obstacles`] last found.
    pub(super) fn obstacles(&self) -> impl Iterator<Item = &Obstacle> {
        self.obstacles.iter().flatten()
    }

    pub(super) fn find_obstacles(&mut self, world: &SimWorld) {
        let is_short = self.serving < self.needed();
        let causes = OutsideCauses {
            why_volume_waits: (is_short && self.is_stateful)
                .then(|| world.why_volume_waits(&self.name))
                .flatten(),
            refusal: is_short
                .then(|| world.kube().webhook_refusal(self.id))
                .flatten(),
            lacks_primary: !is_short && self.needed() > 0 && world.lacks_primary(self.id),
        };
        if self.cached_causes.as_ref() == Some(&causes) {
            return;
        }
        let down = if is_short {
            Some(self.shortage(world, &causes))
        } else {
            causes.lacks_primary.then(|| Obstacle {
                waiting_for: "no replica has taken over".to_owned(),
                ..self.outage("its primary is gone".to_owned(), "data")
            })
        };
        let lost_pods = (!self.undetected_losses.is_empty()).then(|| {
            let text = format!(
                "its pods on {} are lost, and receive requests until Kubernetes notices the loss",
                labels(world, &self.undetected_losses)
            );
            Obstacle::new(
                ObstacleKind::LostPods(self.name.clone()),
                text,
                spec_path("kubernetes"),
            )
        });
        (self.obstacles, self.cached_causes) = ([down, lost_pods], Some(causes));
    }

    fn outage(&self, text: String, field: &str) -> Obstacle {
        Obstacle::new(
            ObstacleKind::Pods(self.name.clone()),
            text,
            self.path.field(field),
        )
    }
}

fn labels(world: &SimWorld, machines: &BTreeSet<EndpointId>) -> String {
    let labels: BTreeSet<&str> = machines.iter().map(|it| world.machine_label(*it)).collect();
    format_names(labels)
}
