//! Describes why a workload has too few pods.

use super::{OutsideCauses, PodWatch, labels};
use quorate_world::kube::PodProgress;
use quorate_world::obstacle::Obstacle;
use quorate_world::world::SimWorld;

impl PodWatch {
    fn describe_loss(&self, world: &SimWorld) -> String {
        let (desired, needed, peak) =
            (self.last_counts.0.desired, self.needed(), self.peak_serving);
        let machines = labels(world, &self.former_machines);
        let purpose = if self.needs_majority {
            " for a majority"
        } else {
            ""
        };
        let needs = format!("it needs {needed} of its {desired} pods{purpose}");
        match (desired, needed, machines.is_empty()) {
            (1, _, true) => "its only pod has not started".to_owned(),
            (1, _, false) => format!("its only pod was on {machines}"),
            (_, _, true) => format!("{needs}, but too few have started"),
            (_, 1, false) if peak < desired => {
                format!("only {peak} of its {desired} pods ran, on {machines}")
            }
            (_, 1, false) => format!("all its {desired} pods were on {machines}"),
            (_, _, false) => format!("{needs}, but those on {machines} are gone"),
        }
    }

    pub(super) fn shortage(&self, world: &SimWorld, causes: &OutsideCauses) -> Obstacle {
        let (desired, needed) = (self.last_counts.0.desired, self.needed());
        let text = self.describe_loss(world);
        if let Some(refusal) = &causes.refusal {
            let state = if refusal.is_deadlock {
                "is down and refuses new pods, including its own"
            } else {
                "was down and has refused its new pods"
            };
            return Obstacle {
                waiting_for: format!("the webhook {} {state}", refusal.webhook),
                is_persistent: refusal.is_deadlock,
                ..self.outage(text, "replicas")
            };
        }
        let count = |progress| {
            self.pods
                .values()
                .filter(|it| it.status.progress == progress)
                .count()
        };
        let any_on_live_node = |progress| {
            let mut pods = self.pods.values();
            pods.any(|it| !it.is_lost && it.status.progress == progress)
        };
        let is_persistent = count(PodProgress::Unschedulable) as u32 > desired - needed;
        let (waiting_reason, field) = if is_persistent {
            ("no node can take a new pod", "requests")
        } else if any_on_live_node(PodProgress::AwaitsVolume) {
            ("a pod still waits for its volume", "data")
        } else if any_on_live_node(PodProgress::Starting) {
            ("a new pod is not ready yet", "replicas")
        } else if self.is_stateful && count(PodProgress::Terminating) > 0 {
            (
                "a pod is still bound to the lost node by its volume",
                "data",
            )
        } else if self.stays_without_data && count(PodProgress::Terminating) > 0 {
            (
                "a StatefulSet replaces no pod until its node is back or deleted",
                "replicas",
            )
        } else {
            ("Kubernetes has not started a new pod yet", "replicas")
        };
        let why = if is_persistent {
            self.why_pending.clone()
        } else if field == "data" {
            causes.why_volume_waits.clone()
        } else {
            None
        };
        Obstacle {
            waiting_for: match why {
                Some(why) => format!("{waiting_reason}: {why}"),
                None => waiting_reason.to_owned(),
            },
            is_persistent,
            ..self.outage(text, field)
        }
    }
}
