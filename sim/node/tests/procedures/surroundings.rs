//! A stub of the rest of the cluster for one node: it accepts every request immediately, and records the actions.

use quorate_manifest::time::{Span, Time};
use quorate_node::{ApiRoute, ClusterRequest, Component, KubeadmCommand, NodeStep, paths};
use quorate_node_model::{ClusterObjects, NodeEffect, NodeEnv, NodeMembership, PodEnd, SimNode};
use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

/// The time from the start of a process until it is ready.
const START: Span = Span::from_secs(1);

#[derive(Clone)]
pub(crate) struct Surroundings {
    objects: ClusterObjects,
    pub(crate) now: Time,
    /// Whether API servers on other machines respond.
    pub(crate) has_other_servers: bool,
    /// Whether the node's certificates have expired.
    pub(crate) has_expired: bool,
    /// The image of another etcd member.
    pub(crate) other_etcd: Option<&'static str>,
    /// Deployments, each with the restart marker of its template and that of its pod.
    pub(crate) workloads: BTreeMap<String, [String; 2]>,
    /// Whether the pods of Deployments fail to roll out.
    pub(crate) is_stuck: bool,
    /// When the pod of a Kubernetes operator was created, if there is one.
    pub(crate) operator_pod: Option<&'static str>,
    /// The labels and annotations that requests have set on the node.
    pub(crate) node_patches: Vec<String>,
    pub(crate) kubelet_hangs: bool,
    pub(crate) is_registered: bool,
    pub(crate) actions: Vec<String>,
    /// The safety rules that were violated.
    pub(crate) violations: Vec<&'static str>,
    pub(crate) is_aside: bool,
    pub(crate) reboots: bool,
    /// The start time of each of the node's pods.
    pub(crate) started: BTreeMap<Component, Time>,
    membership: NodeMembership,
}

impl Default for Surroundings {
    fn default() -> Self {
        Self {
            objects: ClusterObjects::default(),
            now: Time::ZERO + Span::from_secs(1_800_000_000),
            has_other_servers: false,
            has_expired: false,
            other_etcd: None,
            workloads: BTreeMap::new(),
            is_stuck: false,
            operator_pod: None,
            node_patches: Vec::new(),
            kubelet_hangs: false,
            is_registered: false,
            actions: Vec::new(),
            violations: Vec::new(),
            is_aside: false,
            reboots: false,
            started: BTreeMap::new(),
            membership: NodeMembership::Outside,
        }
    }
}

impl Deref for Surroundings {
    type Target = ClusterObjects;

    fn deref(&self) -> &ClusterObjects {
        &self.objects
    }
}

impl DerefMut for Surroundings {
    fn deref_mut(&mut self) -> &mut ClusterObjects {
        &mut self.objects
    }
}

impl Surroundings {
    /// The same cluster, as seen by a machine that has not joined.
    pub(crate) fn for_another_machine(&self) -> Self {
        Self {
            objects: self.objects.clone(),
            has_other_servers: true,
            ..Self::default()
        }
    }

    pub(crate) fn note_step(&mut self, step: &NodeStep, node: &SimNode) {
        let action = match step {
            NodeStep::Kubeadm(run) if run.command.changes_node() => {
                if run.command == KubeadmCommand::Reset
                    && node.read(paths::PROGRESS_MARKER) == "init done\n"
                {
                    self.violations.push("a cluster is reset");
                }
                format!("kubeadm {}", run.arguments.join(" "))
            }
            NodeStep::RestartKubelet { .. } => "restart the kubelet".to_owned(),
            NodeStep::Api(_, ClusterRequest::RestartKubeProxy) => "restart kube-proxy".to_owned(),
            NodeStep::Api(_, ClusterRequest::RewriteSecrets) => "rewrite Secrets".to_owned(),
            NodeStep::Api(_, ClusterRequest::Patch(object, patch))
                if object.resource == "nodes" =>
            {
                return self.node_patches.push(patch.to_string());
            }
            _ => return,
        };
        self.actions.push(action);
    }

    /// The output of a request about workloads or other members.
    pub(crate) fn respond(&mut self, request: &ClusterRequest) -> Option<String> {
        let lines = |kind: &str, at: usize, more: &str| {
            let all = self.workloads.iter();
            let lines =
                all.map(|(name, marks)| format!("{kind} shop {name} {}{more}\n", marks[at]));
            lines.collect::<Vec<_>>().concat()
        };
        match request {
            ClusterRequest::ListEtcdImages => {
                Some(format!("r/etcd:3.5.24-0\n{}\n", self.other_etcd?))
            }
            ClusterRequest::ListWorkloads => Some(lines("Deployment", 0, "")),
            ClusterRequest::ListPods => {
                let old = " Running 2020-01-01T00:00:00Z";
                let owned = self
                    .operator_pod
                    .map(|at| format!("Cluster db pg-1  Running {at}\n"));
                let others = format!("Node kube-system etcd {old}\n shop bare {old}\n");
                Some(lines("ReplicaSet", 1, old) + &others + &owned.unwrap_or_default())
            }
            ClusterRequest::Patch(object, patch) => {
                let mark = &patch["spec"]["template"]["metadata"]["annotations"];
                let mark = mark["quorate.dev/authorities"].as_str()?.to_owned();
                let marks = self.workloads.get_mut(&object.name)?;
                marks[..if self.is_stuck { 1 } else { 2 }].fill(mark);
                self.actions.push(format!("restart {}", object.name));
                Some(String::new())
            }
            _ => None,
        }
    }

    fn on_pod_stopped(&mut self, component: Component, end: PodEnd) {
        self.started.remove(&component);
        if end == PodEnd::Replaced {
            self.actions.push(format!("restart {}", component.name()));
            if component == Component::Etcd && !self.is_aside {
                self.violations
                    .push("etcd restarts while clients use its API server");
            }
        }
    }
}

impl NodeEnv for Surroundings {
    fn now(&self) -> Time {
        self.now
    }

    fn date(&self) -> Time {
        self.now
    }

    fn duration(&mut self, usual: Span) -> Span {
        usual
    }

    fn objects(&self) -> &ClusterObjects {
        &self.objects
    }

    fn objects_mut(&mut self) -> &mut ClusterObjects {
        &mut self.objects
    }

    fn kubelet_runs(&self) -> bool {
        !self.kubelet_hangs
    }

    fn etcd_runs(&self) -> bool {
        self.started.contains_key(&Component::Etcd)
    }

    fn is_ready(&self, component: Component) -> bool {
        let started = self.started.get(&component);
        started.is_some_and(|at| *at + START <= self.now)
    }

    fn refuses(&self, settings: &str) -> bool {
        settings == "bad" || settings.contains("=bad")
    }

    fn reaches_api(&self, route: ApiRoute) -> bool {
        let pods = [Component::Etcd, Component::ApiServer];
        let serves = pods.iter().all(|it| self.is_ready(*it)) && !self.has_expired;
        serves || route != ApiRoute::Local && self.has_other_servers
    }

    fn membership(&self) -> NodeMembership {
        self.membership
    }

    fn are_members_healthy(&self) -> bool {
        true
    }

    fn node_is_ready(&self) -> Option<bool> {
        self.is_registered.then_some(true)
    }

    fn new_ca_name(&self) -> String {
        if self.has_other_servers { "NEW" } else { "OLD" }.to_owned()
    }

    fn emit(&mut self, effect: NodeEffect) {
        match effect {
            NodeEffect::FoundsCluster { .. } => {
                (self.objects, self.membership) =
                    (ClusterObjects::default(), NodeMembership::Voter);
            }
            NodeEffect::PodStarts(component) => drop(self.started.insert(component, self.now)),
            NodeEffect::PodEnds(component, end) => self.on_pod_stopped(component, end),
            NodeEffect::Registers => self.is_registered = true,
            NodeEffect::Aside(is_aside) => {
                self.is_aside = is_aside;
                let action = if is_aside { "set aside" } else { "take back" };
                self.actions.push(action.to_owned());
            }
            NodeEffect::IssuesCertificates => self.has_expired = false,
            NodeEffect::AddsLearner => self.membership = NodeMembership::Learner,
            NodeEffect::PromotesLearner if self.etcd_runs() => {
                self.membership = NodeMembership::Voter
            }
            // Quorate has already removed the learner.
            NodeEffect::Resets => self.membership = NodeMembership::Outside,
            NodeEffect::Reboots => self.reboots = true,
            NodeEffect::PromotesLearner
            | NodeEffect::OpensRestoredData
            | NodeEffect::OrdersEtcdRestart
            | NodeEffect::KubeletUpgrades { .. } => {}
        }
    }
}
