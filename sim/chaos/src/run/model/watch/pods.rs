//! The pods of one workload: which work, where the others were, and what they wait for.

mod shortage;

use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::Workload;
use quorate_manifest::quorum::quorum;
use quorate_world::ids::EndpointId;
use quorate_world::kube::{
    PodId, PodProgress, PodStatus, WebhookRefusal, WorkloadCounts, WorkloadId,
};
use quorate_world::obstacle::{Obstacle, ObstacleKind, some_names, spec_path};
use quorate_world::world::SimWorld;
use std::collections::{BTreeMap, BTreeSet};

/// A pod with the true state of its machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct SeenPod {
    status: PodStatus,
    is_lost: bool,
}

impl SeenPod {
    fn works(self) -> bool {
        self.status.progress == PodProgress::Ready && !self.is_lost
    }

    /// What the timeline says of one pod and of several that have become so.
    fn change(self, worked: bool) -> Option<[&'static str; 2]> {
        Some(match self.status.progress {
            _ if self.is_lost && worked => ["is lost with", "are lost with"],
            PodProgress::Terminating if self.is_lost => ["is evicted from", "are evicted from"],
            _ if self.is_lost => return None,
            PodProgress::Unschedulable => ["waits for a node", "wait for a node"],
            PodProgress::AwaitsVolume => ["waits for its volume on", "wait for their volumes on"],
            PodProgress::Ready => ["starts to serve on", "start to serve on"],
            _ if !worked => return None,
            PodProgress::Terminating => LEAVES,
            PodProgress::Starting | PodProgress::NotReady => {
                ["is not ready on", "are not ready on"]
            }
        })
    }
}

const LEAVES: [&str; 2] = ["leaves", "leave"];

/// One workload.
#[derive(Debug)]
pub(super) struct PodWatch {
    id: WorkloadId,
    name: String,
    path: Path,
    needed: u32,
    needs_majority: bool,
    is_stateful: bool,
    stays_without_data: bool,
    /// The counts when the pods were seen, and how often they had changed.
    seen: (WorkloadCounts, usize),
    pods: BTreeMap<PodId, SeenPod>,
    working: u32,
    /// The most pods that have worked at the same time.
    most_working: u32,
    /// Some pod may change without a change of the counts.
    is_restless: bool,
    /// The machines of the pods that stopped working since it last had all.
    left: BTreeSet<EndpointId>,
    /// The machines of lost pods that the API shows as ready.
    unnoticed: BTreeSet<EndpointId>,
    /// Why the scheduler has no node for the first pod that waits for one.
    why_pending: Option<String>,
    /// The first says why the workload is down. The second says that lost pods still get requests.
    obstacles: [Option<Obstacle>; 2],
    /// The causes for which the obstacles were made. None if the pods have changed since.
    worded_for: Option<OutsideCauses>,
}

/// Causes of obstacles that can change while the pods stay the same.
#[derive(Debug, PartialEq, Eq)]
struct OutsideCauses {
    why_volume_waits: Option<String>,
    refusal: Option<WebhookRefusal>,
    lacks_primary: bool,
}

impl PodWatch {
    /// None if the workload at this index is not deployed.
    pub(super) fn of(world: &SimWorld, all: &[Workload], at: usize) -> Option<Self> {
        let workload = &all[at];
        let mut watch = Self {
            id: world.kube().workload(&workload.name)?,
            name: workload.name.clone(),
            path: spec_path("workloads").index(at),
            needed: workload.needed_pods(all),
            needs_majority: workload.quorum() == Some(workload.needed_pods(all)),
            is_stateful: workload.is_stateful(),
            stays_without_data: workload.stays_without_data(),
            seen: Default::default(),
            pods: BTreeMap::new(),
            working: 0,
            most_working: 0,
            is_restless: false,
            left: BTreeSet::new(),
            unnoticed: BTreeSet::new(),
            why_pending: None,
            obstacles: [None, None],
            worded_for: None,
        };
        watch.look(world, &BTreeSet::new(), true);
        Some(watch)
    }

    /// Returns lines of the timeline for what has changed.
    pub(super) fn look(
        &mut self,
        world: &SimWorld,
        lost: &BTreeSet<EndpointId>,
        is_other_loss: bool,
    ) -> Vec<String> {
        let kube = world.kube();
        let seen = (kube.counts(self.id), kube.series(self.id).len());
        let is_alike = std::mem::replace(&mut self.seen, seen) == seen && !is_other_loss;
        if is_alike && !self.is_restless {
            return Vec::new();
        }
        let pods = kube.pod_statuses(self.id).map(|status| {
            let is_lost = status.machine.is_some_and(|it| lost.contains(&it));
            (status.pod, SeenPod { status, is_lost })
        });
        let before = std::mem::replace(&mut self.pods, pods.collect());
        let why_pending = self.pods.keys().find_map(|pod| kube.why_pending(*pod));
        if is_alike && self.pods == before && why_pending == self.why_pending {
            return Vec::new();
        }
        (self.why_pending, self.worded_for) = (why_pending, None);
        let all = || self.pods.values();
        self.working = all().filter(|pod| pod.works()).count() as u32;
        self.is_restless = all().any(|pod| {
            let progress = pod.status.progress;
            !pod.is_lost && matches!(progress, PodProgress::Starting | PodProgress::AwaitsVolume)
        });
        let unnoticed =
            all().filter(|pod| pod.is_lost && pod.status.progress == PodProgress::Ready);
        self.unnoticed = unnoticed.filter_map(|pod| pod.status.machine).collect();
        let stopped = before
            .iter()
            .filter(|(id, pod)| pod.works() && !self.pods.get(id).is_some_and(|now| now.works()));
        self.left
            .extend(stopped.filter_map(|(_, pod)| pod.status.machine));
        self.most_working = self.most_working.max(self.working).min(seen.0.desired);
        if self.working >= seen.0.desired {
            self.left.clear();
        }
        self.lines(world, &before)
    }

    fn lines(&self, world: &SimWorld, before: &BTreeMap<PodId, SeenPod>) -> Vec<String> {
        let mut changes: BTreeMap<[&str; 2], Vec<Option<EndpointId>>> = BTreeMap::new();
        for (id, pod) in self
            .pods
            .iter()
            .filter(|(id, pod)| before.get(id) != Some(pod))
        {
            if let Some(change) = pod.change(before.get(id).is_some_and(|it| it.works())) {
                changes.entry(change).or_default().push(pod.status.machine);
            }
        }
        for (_, gone) in before
            .iter()
            .filter(|(id, pod)| pod.works() && !self.pods.contains_key(id))
        {
            changes.entry(LEAVES).or_default().push(gone.status.machine);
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
            let (working, desired) = (self.working, self.seen.0.desired);
            format!(
                "{}: {} ({working} of {desired} serve)",
                self.name,
                what.trim_end()
            )
        };
        changes.into_iter().map(line).collect()
    }

    fn needed(&self) -> u32 {
        let desired = self.seen.0.desired;
        let needed = if self.needs_majority {
            quorum(desired)
        } else {
            self.needed
        };
        needed.min(desired)
    }

    pub(super) fn lacks_pods_with_data(&self) -> bool {
        self.is_stateful && self.working < self.needed()
    }

    /// What was in the way at [`Self::find_obstacles`].
    pub(super) fn obstacles(&self) -> impl Iterator<Item = &Obstacle> {
        self.obstacles.iter().flatten()
    }

    pub(super) fn find_obstacles(&mut self, world: &SimWorld) {
        let is_short = self.working < self.needed();
        let causes = OutsideCauses {
            why_volume_waits: (is_short && self.is_stateful)
                .then(|| world.why_volume_waits(&self.name))
                .flatten(),
            refusal: is_short
                .then(|| world.kube().webhook_refusal(self.id))
                .flatten(),
            lacks_primary: !is_short && self.needed() > 0 && world.lacks_primary(self.id),
        };
        if self.worded_for.as_ref() == Some(&causes) {
            return;
        }
        let down = if is_short {
            Some(self.shortage(world, &causes))
        } else {
            causes.lacks_primary.then(|| Obstacle {
                wait: "no replica has taken over".to_owned(),
                ..self.down("its primary is gone".to_owned(), "data")
            })
        };
        let unnoticed = (!self.unnoticed.is_empty()).then(|| {
            let text = format!(
                "its pods on {} are lost, and receive requests until Kubernetes notices the loss",
                labels(world, &self.unnoticed)
            );
            Obstacle::new(
                ObstacleKind::LostPods(self.name.clone()),
                text,
                spec_path("kubernetes"),
            )
        });
        (self.obstacles, self.worded_for) = ([down, unnoticed], Some(causes));
    }

    fn down(&self, text: String, field: &str) -> Obstacle {
        Obstacle::new(
            ObstacleKind::Pods(self.name.clone()),
            text,
            self.path.field(field),
        )
    }
}

fn labels(world: &SimWorld, machines: &BTreeSet<EndpointId>) -> String {
    let labels: BTreeSet<&str> = machines.iter().map(|it| world.machine_label(*it)).collect();
    some_names(labels)
}
