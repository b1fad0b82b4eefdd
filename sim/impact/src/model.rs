//! The model of a dump's cluster: its pods and their workloads, placed on the scheduler's nodes.

use crate::volume_limits::VolumeLimits;
use quorate_kubernetes::{
    Controller, Kind, Name, Node, Objects, OwnerKind, PersistentVolume, Pod, PodSpec,
};
use quorate_manifest::time::Span;
use quorate_placement::{self as placement, Cluster, LabelSelector, NodeId, NodeState, TemplateId};
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::sync::Arc;

/// The assumed startup time, excluding probe delays, if no pod of a workload shows its own.
pub(crate) const DEFAULT_START: Span = Span::from_secs(30);

/// A pod that became ready later than this after its binding is assumed to have been ready once before, so its time is
/// not a startup time.
const LONGEST_START: Span = Span::from_secs(3_600);

/// The minimum number of nodes that kube-scheduler scores for a pod. Beyond 200 nodes it scores more, which would make
/// the running time quadratic in the size of the cluster.
const SCORED_NODES: NonZeroUsize = NonZeroUsize::new(100).unwrap();

pub(crate) struct Model<'a> {
    pub(crate) objects: &'a Objects,
    pub(crate) nodes: Vec<&'a Node>,
    /// The pods that use capacity on a node, sorted by name.
    pub(crate) pods: Vec<ModelPod<'a>>,
    /// For each node, the indices of its pods.
    pub(crate) pods_on: Vec<Vec<usize>>,
    /// The spec of each template, indexed by the scheduler's template ID.
    pub(crate) specs: Vec<PodSpec>,
    /// The first pod of each template.
    pub(crate) first_pods: Vec<usize>,
    pub(crate) workloads: Vec<ModelWorkload<'a>>,
    pub(crate) volume_limits: VolumeLimits<'a>,
    /// The indices of pods, by namespace, label key and label value.
    pods_by_label: BTreeMap<(&'a str, &'a str, &'a str), Vec<usize>>,
}

pub(crate) struct ModelPod<'a> {
    pub(crate) name: &'a Name,
    pub(crate) object: &'a Pod,
    pub(crate) node: usize,
    pub(crate) template: TemplateId,
    pub(crate) workload: usize,
    /// Whether the pod is ready, on a ready node, and not being deleted.
    pub(crate) serves: bool,
    /// The controller that created the pod.
    pub(crate) controller: Option<&'a Controller>,
}

pub(crate) struct ModelWorkload<'a> {
    /// The kind and name, such as `Deployment shop/web`.
    pub(crate) title: String,
    /// The kind as it appears in `title`.
    pub(crate) kind_name: String,
    pub(crate) name: Name,
    /// `None` for a pod without a controller.
    pub(crate) kind: Option<OwnerKind>,
    pub(crate) line: usize,
    /// The workload's own object, such as its Deployment, if the dump has it.
    pub(crate) object: Option<&'a Controller>,
    pub(crate) pods: Vec<usize>,
    /// How long a new pod takes to become ready.
    pub(crate) start: Span,
}

impl<'a> Model<'a> {
    pub(crate) fn of(objects: &'a Objects) -> (Self, Cluster) {
        let mut model = Self {
            objects,
            nodes: objects.nodes.values().collect(),
            pods: Vec::new(),
            pods_on: vec![Vec::new(); objects.nodes.len()],
            specs: Vec::new(),
            first_pods: Vec::new(),
            workloads: Vec::new(),
            volume_limits: VolumeLimits::new(objects),
            pods_by_label: BTreeMap::new(),
        };
        let mut cluster = Cluster::default();
        cluster.score_at_most(SCORED_NODES);
        for node in &model.nodes {
            let id = cluster.add_node(
                model
                    .volume_limits
                    .node(node.placement.clone(), &node.placement.name),
            );
            if !node.is_ready {
                cluster.set_state(id, NodeState::Unreachable);
            }
        }
        model.add_pods(&mut cluster);
        for (id, pod) in model.pods.iter().enumerate() {
            cluster.bind(model.scheduler_pod(id), NodeId(pod.node));
            if pod.object.is_terminating {
                cluster.terminate(model.scheduler_pod(id), NodeId(pod.node));
            }
        }
        for workload in &mut model.workloads {
            workload.start = median_start(workload.pods.iter().map(|id| model.pods[*id].object));
        }
        (model, cluster)
    }

    fn add_pods(&mut self, cluster: &mut Cluster) {
        let objects = self.objects;
        let nodes: BTreeMap<&String, usize> = objects.nodes.keys().zip(0..).collect();
        let (mut workloads, mut templates) = (BTreeMap::new(), BTreeMap::new());
        for (name, pod) in objects.pods.iter().filter(|(_, pod)| !pod.is_finished) {
            let (controller, key) = owners(objects, name, pod);
            let workload = *workloads.entry(key).or_insert_with_key(|key| {
                self.workloads
                    .push(ModelWorkload::of(objects, key, pod.line));
                self.workloads.len() - 1
            });
            let Some(node) = pod.node.as_ref().and_then(|it| nodes.get(it)).copied() else {
                continue;
            };
            let template_key = (
                Arc::as_ptr(&pod.spec),
                workload,
                self.nodes[node].is_fargate(),
            );
            let template = *templates.entry(template_key).or_insert_with(|| {
                let mut spec = objects.resolve(&pod.spec);
                spec.template.owner_selector = controller.and_then(|it| it.selector.clone());
                if self.workloads[workload].kind == Some(OwnerKind::DaemonSet) {
                    // The affinity names the pod's own node, and DaemonSet pods are never rescheduled.
                    spec.template.node_affinity = None;
                    spec.template.is_daemon = true;
                }
                let id = cluster.add_template(self.volume_limits.template(&spec));
                self.specs.push(spec);
                self.first_pods.push(self.pods.len());
                id
            });
            let id = self.pods.len();
            for (key, value) in &pod.spec.template.labels {
                let label = (&*name.namespace, &**key, &**value);
                self.pods_by_label.entry(label).or_default().push(id);
            }
            self.workloads[workload].pods.push(id);
            self.pods_on[node].push(id);
            self.pods.push(ModelPod {
                name,
                object: pod,
                node,
                template,
                workload,
                serves: pod.is_ready && !pod.is_terminating && self.nodes[node].is_ready,
                controller,
            });
        }
    }

    /// Returns the pod with this index as the scheduler identifies it.
    pub(crate) fn scheduler_pod(&self, id: usize) -> placement::Pod {
        let template = self.pods[id].template;
        placement::Pod { template, id }
    }

    pub(crate) fn spec(&self, pod: usize) -> &PodSpec {
        &self.specs[self.pods[pod].template.0]
    }

    /// Returns the bound claims of a pod, with their volumes.
    pub(crate) fn volumes(
        &self,
        pod: usize,
    ) -> impl Iterator<Item = (&String, &'a PersistentVolume)> {
        let (objects, name) = (self.objects, self.pods[pod].name);
        let claims = self.spec(pod).claims.iter();
        claims.filter_map(move |claim| Some((claim, objects.volume_of(&name.sibling(claim))?)))
    }

    /// Returns the pods of a namespace that match a selector, except those that are being deleted.
    pub(crate) fn select(&self, namespace: &str, selector: &LabelSelector) -> Vec<usize> {
        let labels = selector.match_labels.iter();
        let per_label =
            labels.map(|(key, value)| self.pods_by_label.get(&(namespace, &**key, &**value)));
        let fewest_matches = per_label
            .map(|it| it.map_or(&[][..], |it| it))
            .min_by_key(|it| it.len());
        let mut found = fewest_matches.map(<[usize]>::to_vec).unwrap_or_else(|| {
            let first = self
                .pods
                .partition_point(|it| *it.name.namespace < *namespace);
            let end = self
                .pods
                .partition_point(|it| *it.name.namespace <= *namespace);
            (first..end).collect()
        });
        found.retain(|id| {
            let pod = self.pods[*id].object;
            !pod.is_terminating && selector.matches(&pod.spec.template.labels)
        });
        found
    }

    /// Returns those of `pods` that are ready, on a ready node, and not being deleted.
    pub(crate) fn serving_pods(&self, pods: &[usize]) -> Vec<usize> {
        pods.iter()
            .copied()
            .filter(|id| self.pods[*id].serves)
            .collect()
    }

    /// Whether the dump was made with the documented command that requests all kinds. Every cluster has APIServices,
    /// and hardly any other command requests them together with webhooks.
    pub(crate) fn is_complete(&self) -> bool {
        let has = |kind| self.objects.kinds.contains(&kind);
        let webhooks = [
            Kind::MutatingWebhookConfiguration,
            Kind::ValidatingWebhookConfiguration,
        ];
        let always_there = [Kind::Namespace, Kind::PriorityClass, Kind::Service];
        has(Kind::APIService)
            && (webhooks.into_iter().any(has) || always_there.into_iter().all(has))
    }

    /// Whether the dump seems to have been made without `--all-namespaces`. A new cluster has pods only in
    /// `kube-system`, but it also has a Service in `default`.
    pub(crate) fn has_one_namespace(&self) -> bool {
        let Some(first) = self.objects.pods.keys().next() else {
            return true;
        };
        let in_namespace = |name: &Name| name.namespace == first.namespace;
        let is_new = first.namespace == "kube-system"
            && self.is_complete()
            && !self.objects.services.keys().all(in_namespace);
        self.objects.pods.keys().all(in_namespace) && !is_new
    }

    /// Returns why the dump cannot show whether any new pod starts, regardless of the pod's own rules.
    pub(crate) fn blind_spot(&self) -> Option<&'static str> {
        let has = |kind| self.objects.kinds.contains(&kind);
        let has_webhooks = self.is_complete()
            || has(Kind::MutatingWebhookConfiguration) && has(Kind::ValidatingWebhookConfiguration);
        if self.has_one_namespace() {
            Some("the dump has the pods of one namespace only, so the free capacity is unknown")
        } else if !has_webhooks {
            Some(
                "the dump lacks webhook configurations, and a lost webhook can refuse new pods; if the cluster has none, pass `--no-webhooks`",
            )
        } else {
            None
        }
    }
}

impl ModelPod<'_> {
    pub(crate) fn owner_kind(&self) -> Option<&OwnerKind> {
        self.object.owner.as_ref().map(|owner| &owner.kind)
    }
}

pub(crate) type WorkloadKey = (Option<OwnerKind>, Name);

/// Returns a pod's controller and its workload, which is the Deployment for a pod of one of its ReplicaSets.
#[must_use]
pub fn owners<'a>(
    objects: &'a Objects,
    name: &Name,
    pod: &Pod,
) -> (Option<&'a Controller>, WorkloadKey) {
    let Some(owner) = &pod.owner else {
        return (None, (None, name.clone()));
    };
    let key = (owner.kind.clone(), name.sibling(&owner.name));
    let controller = objects.controllers.get(&key);
    let hash = pod.spec.template.labels.get("pod-template-hash");
    let deployment = hash.and_then(|hash| owner.name.strip_suffix(hash)?.strip_suffix('-'));
    let top = match (
        &owner.kind,
        controller.and_then(|it| it.owner.as_ref()),
        deployment,
    ) {
        (OwnerKind::Node, ..) => (Some(OwnerKind::Node), name.clone()),
        (OwnerKind::ReplicaSet, Some(top), _) => (Some(top.kind.clone()), name.sibling(&top.name)),
        (OwnerKind::ReplicaSet, None, Some(top)) => {
            (Some(OwnerKind::Deployment), name.sibling(top))
        }
        _ => (Some(key.0), key.1),
    };
    (controller, top)
}

impl<'a> ModelWorkload<'a> {
    fn of(objects: &'a Objects, (kind, name): &WorkloadKey, line: usize) -> Self {
        let object = kind
            .clone()
            .and_then(|kind| objects.controllers.get(&(kind, name.clone())));
        let kind_name = match kind {
            None | Some(OwnerKind::Node) => "Pod".to_owned(),
            Some(kind) => kind.to_string(),
        };
        Self {
            title: format!("{kind_name} {name}"),
            kind_name,
            name: name.clone(),
            kind: kind.clone(),
            line: object.map_or(line, |it| it.line),
            object,
            pods: Vec::new(),
            start: DEFAULT_START,
        }
    }
}

/// Returns the median of the startup times that the pods show.
fn median_start<'a>(pods: impl Iterator<Item = &'a Pod> + Clone) -> Span {
    let times = pods.clone().filter_map(|pod| pod.startup_time);
    let mut times: Vec<Span> = times.filter(|it| *it <= LONGEST_START).collect();
    times.sort_unstable();
    let delay = pods
        .map(|pod| pod.spec.probe_delay)
        .max()
        .unwrap_or(Span::ZERO);
    times
        .get(times.len() / 2)
        .copied()
        .unwrap_or(DEFAULT_START + delay)
}
