//! The control plane, if the dump shows it: its timers and rate limits, and whether it survives a loss.

use crate::domain::LossDomain;
use crate::evaluator::{CauseKind, RateLimit, RateLimits};
use crate::model::Model;
use crate::result::{Hit, NotUnderstood};
use quorate_manifest::quorum::quorum;
use quorate_manifest::time::Span;
use quorate_rules::Timers;

/// The name under which a [`Hit`] (an outage) reports the control plane.
pub(crate) const CONTROL_PLANE: &str = "the control plane";

/// The name for hits that stop only the control plane's controllers.
pub(crate) const CONTROLLER_MANAGER: &str = "the controller manager";

/// Whether a hit's subject is the control plane or its controller manager. No pod is replaced while either is down.
pub(crate) fn is_control_plane(subject: &str) -> bool {
    [CONTROL_PLANE, CONTROLLER_MANAGER].contains(&subject)
}

/// The labels of etcd's pods in kubeadm and in kOps.
const ETCD_LABELS: [(&str, &str); 2] = [("component", "etcd"), ("k8s-app", "etcd-manager-main")];

pub(crate) struct ControlPlane {
    /// The nodes with API servers.
    pub(crate) servers: Vec<usize>,
    /// The nodes with etcd members, each with whether its member is healthy.
    members: Vec<(usize, bool)>,
}

impl ControlPlane {
    pub(crate) fn of(model: &Model<'_>) -> Self {
        let node_ids = || 0..model.nodes.len();
        let member = |node: usize| {
            let mut pods = model.pods_on[node].iter().map(|id| &model.pods[*id]);
            let pod = pods.find(|pod| {
                let labels = &pod.object.spec.template.labels;
                let has_label =
                    |(key, value): &(&str, &str)| labels.get(*key).is_some_and(|it| it == value);
                pod.name.namespace == "kube-system" && ETCD_LABELS.iter().any(has_label)
            });
            let by_role = model.nodes[node]
                .has_role("etcd")
                .then_some(model.nodes[node].is_ready);
            Some((node, pod.map(|pod| pod.serves).or(by_role)?))
        };
        Self {
            servers: node_ids()
                .filter(|id| model.nodes[*id].is_control_plane())
                .collect(),
            members: node_ids().filter_map(member).collect(),
        }
    }

    /// Returns the hit on the control plane after a loss, if any. During such an outage no pod is replaced, unless the
    /// kind of its cause is `Unknown`.
    pub(crate) fn hit(&self, model: &Model<'_>, lost: &LossDomain<'_>) -> Option<Hit> {
        let mut nodes = self
            .servers
            .iter()
            .chain(self.members.iter().map(|it| &it.0));
        let line = model.nodes[*nodes.find(|id| lost.has(**id))?].line;
        let survives = |id: &&usize| !lost.has(**id) && model.nodes[**id].is_ready;
        let (servers, members) = (
            self.servers.iter().filter(survives).count(),
            self.members.len(),
        );
        let voters = self
            .members
            .iter()
            .filter(|(id, works)| *works && !lost.has(*id))
            .count();
        let (kind, cause) = if members > 0 && voters < quorum(members) {
            let needed = quorum(members);
            let cause = format!(
                "etcd keeps {voters} of {members} members, but needs {needed} for a quorum"
            );
            (CauseKind::ControlPlane, cause)
        } else if servers == 0 && !self.servers.is_empty() {
            (CauseKind::ControlPlane, "no API server is left".to_owned())
        } else if members == 0 && servers < quorum(self.servers.len()) {
            let cause =
                "no majority of the control plane nodes is left, and the dump does not show etcd";
            (CauseKind::Unknown, cause.to_owned())
        } else {
            return None;
        };
        Some(Hit::persistent(CONTROL_PLANE.to_owned(), line, kind, cause))
    }
}

/// Returns the timers (the version's defaults, overridden by control plane flags) and the invalid flags.
pub(crate) fn timers(model: &Model<'_>) -> (Timers, Vec<NotUnderstood>) {
    let minor = model.nodes.iter().filter_map(|node| node.minor).max();
    let mut timers = Timers::of_minor(minor.unwrap_or(u32::MAX));
    let invalid = Timers::FLAGS.into_iter().filter_map(|flag| {
        let error = timers.set(flag, model.objects.flag(flag)?).err()?;
        Some(invalid_flag(flag, &error))
    });
    let invalid = invalid.collect();
    (timers, invalid)
}

/// Returns the rate limits (the defaults, overridden by control plane flags) and the invalid flags.
pub(crate) fn rate_limits(model: &Model<'_>) -> (RateLimits, Vec<NotUnderstood>) {
    let (mut limits, mut invalid) = (RateLimits::default(), Vec::new());
    for (component, limit) in [
        ("kube-controller-manager", &mut limits.controller),
        ("kube-scheduler", &mut limits.scheduler),
    ] {
        let mut pods = model.objects.pods.iter();
        let pod = pods.find(|(name, pod)| name.name.starts_with(component) && !pod.is_finished);
        for (flag, value) in pod.into_iter().flat_map(|it| &it.1.flags) {
            if set_limit(limit, flag, value).is_none() {
                let error =
                    format!("`{flag}` of {component} must be a number, but it is `{value}`");
                invalid.push(invalid_flag(flag, &error));
            }
        }
    }
    (limits, invalid)
}

/// Applies a rate limit flag, and ignores other flags. Returns `None` if the value is invalid.
fn set_limit(limit: &mut RateLimit, flag: &str, value: &str) -> Option<()> {
    /// A lower rate could make sums of times overflow.
    const LOWEST_QPS: f64 = 0.01;
    match flag {
        "kube-api-qps" => {
            let qps = value.parse::<f64>().ok().filter(|it| !it.is_nan())?;
            // As in client-go, a negative rate turns the limit off, and zero means 5 per second.
            limit.interval = if qps < 0.0 {
                Span::ZERO
            } else if qps > 0.0 {
                Span((1e9 / qps.max(LOWEST_QPS)).round() as u64)
            } else {
                Span::from_ms(200)
            };
        }
        "kube-api-burst" => limit.burst = value.parse().ok()?,
        _ => {}
    }
    Some(())
}

fn invalid_flag(flag: &str, error: &str) -> NotUnderstood {
    let why = format!("A flag of the control plane cannot be evaluated: {error}");
    NotUnderstood::decisive(format!("--{flag}"), why)
}
