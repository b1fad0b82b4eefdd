//! The spec of a pod, or of a controller's template, in the scheduler's terms.

mod affinity;
mod containers;
mod volumes;

pub(crate) use containers::ContainerStatus;

use crate::quantity::Quantities;
use affinity::{Affinity, RawSpread, RawToleration};
use containers::{Container, Resources};
use quorate_manifest::time::Span;
use quorate_placement::{LabelSelector, Labels, PodTemplate};
use serde::Deserialize;
use serde::de::IgnoredAny;
use volumes::PodVolume;

/// The rules of a pod.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct PodSpec {
    /// What the scheduler knows of it without other objects.
    pub template: PodTemplate,
    /// The claims that it mounts.
    pub claims: Vec<String>,
    /// The storage class of each volume that is made for it and ends with it; none for the default.
    pub ephemeral_classes: Vec<Option<String>>,
    /// The name of a volume in the spec itself that only one node can attach.
    pub inline_disk: Option<String>,
    /// The node that a template names, so that no scheduler is asked.
    pub pinned_node: Option<String>,
    /// Its `terminationGracePeriodSeconds`.
    pub grace: Span,
    /// How long its probes wait before they first ask.
    pub probe_delay: Span,
    /// Rules that the scheduler does not know, as in "it has scheduling gates".
    pub unknown_rules: Vec<String>,
    /// Its priority class, if admission has not put the value into the spec yet.
    pub(crate) unresolved_priority: Option<Option<String>>,
    /// Each `namespaceSelector` that is not empty, by the number of its term.
    pub(crate) namespace_selectors: Vec<(usize, LabelSelector)>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RawPodSpec {
    pub(crate) node_name: Option<String>,
    containers: Vec<Container>,
    init_containers: Vec<Container>,
    resources: Resources,
    overhead: Quantities,
    host_network: bool,
    node_selector: Labels,
    affinity: Affinity,
    tolerations: Vec<RawToleration>,
    topology_spread_constraints: Vec<RawSpread>,
    priority: Option<i32>,
    priority_class_name: Option<String>,
    preemption_policy: String,
    volumes: Vec<PodVolume>,
    termination_grace_period_seconds: Option<i32>,
    scheduler_name: String,
    runtime_class_name: Option<String>,
    scheduling_gates: Vec<IgnoredAny>,
    resource_claims: Vec<IgnoredAny>,
    workload_ref: Option<IgnoredAny>,
    scheduling_group: Option<IgnoredAny>,
}

impl RawPodSpec {
    pub(crate) fn into_spec(self, namespace: &str, labels: Labels) -> PodSpec {
        let tolerations = self.tolerations.iter().filter_map(RawToleration::known);
        let mut spec = PodSpec {
            template: PodTemplate {
                namespace: namespace.to_owned(),
                labels,
                requests: self.requests().into_list(),
                host_ports: self.host_ports(),
                tolerations: tolerations.collect(),
                priority: self.priority.unwrap_or(0),
                never_preempts: self.preemption_policy == "Never",
                ..PodTemplate::default()
            },
            grace: seconds(self.termination_grace_period_seconds.unwrap_or(30)),
            probe_delay: self.probe_delay(),
            unknown_rules: self.unknown_rules(),
            unresolved_priority: self.priority.is_none().then_some(self.priority_class_name),
            pinned_node: self.node_name.filter(|node| !node.is_empty()),
            ..PodSpec::default()
        };
        spec.template.node_selector = self.node_selector;
        let spread = self.topology_spread_constraints.into_iter();
        spec.template.spread = spread.map(RawSpread::into_constraint).collect();
        self.affinity.put_into(&mut spec);
        for volume in self.volumes {
            volume.put_into(&mut spec);
        }
        spec
    }

    fn unknown_rules(&self) -> Vec<String> {
        let mut rules = Vec::new();
        if !matches!(self.scheduler_name.as_str(), "" | "default-scheduler") {
            rules.push(format!("it uses the scheduler {}", self.scheduler_name));
        }
        // Admission, which also sets the priority, adds the overhead and the nodes of the class.
        if let (Some(class), None) = (&self.runtime_class_name, self.priority) {
            rules.push(format!("it uses the RuntimeClass {class}"));
        }
        let is_in_group = self.workload_ref.is_some() || self.scheduling_group.is_some();
        let compares = self.tolerations.iter().any(|one| one.known().is_none());
        let others = [
            (!self.scheduling_gates.is_empty(), "it has scheduling gates"),
            (!self.resource_claims.is_empty(), "it has resource claims"),
            (is_in_group, "it is scheduled in a group"),
            (compares, "it has a toleration that compares numbers"),
        ];
        let others = others.into_iter().filter(|(applies, _)| *applies);
        rules.extend(others.map(|(_, rule)| rule.to_owned()));
        rules
    }
}

fn seconds(seconds: i32) -> Span {
    Span::from_secs(u64::try_from(seconds).unwrap_or(0))
}
