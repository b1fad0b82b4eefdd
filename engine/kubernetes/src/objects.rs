//! All objects of an input, by their names.

mod calls;
mod cloud_ties;
mod missing;
mod optional;
mod reading;
mod sanitized;
#[cfg(test)]
mod tests;

pub use calls::{Call, ServiceResolver};
pub use reading::InputFile;

use crate::autoscaling::NodePool;
use crate::controller::{Autoscaler, Controller, PriorityClass};
use crate::custom::CustomResource;
use crate::kind::Kind;
use crate::limits::{LimitRange, Quota};
use crate::metadata::{Name, OwnerKind};
use crate::node::Node;
use crate::pod::Pod;
use crate::pod_spec::PodSpec;
use crate::route::{Gateway, IngressClass, Route};
use crate::service::{PodDisruptionBudget, Service};
use crate::settings::{ConfigMap, Settings};
use crate::ties::Collector;
use crate::unknown::{Unknown, UnknownReason};
use crate::volume::{Claim, PersistentVolume, StorageClass};
use crate::webhook::{ApiService, Webhook};
use quorate_placement::Labels;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Objects of Kubernetes. Of two with the same name, the later one counts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Objects {
    /// The kinds that the input has, or that are known to have no object.
    pub kinds: BTreeSet<Kind>,
    /// Nodes.
    pub nodes: BTreeMap<String, Node>,
    /// Pods.
    pub pods: BTreeMap<Name, Pod>,
    /// The labels of namespaces.
    pub namespaces: BTreeMap<String, Labels>,
    /// The controllers of pods.
    pub controllers: BTreeMap<(OwnerKind, Name), Controller>,
    /// Services.
    pub services: BTreeMap<Name, Service>,
    /// PodDisruptionBudgets.
    pub budgets: BTreeMap<Name, PodDisruptionBudget>,
    /// HorizontalPodAutoscalers, including those that KEDA creates for its ScaledObjects.
    pub autoscalers: BTreeMap<Name, Autoscaler>,
    /// PersistentVolumeClaims.
    pub claims: BTreeMap<Name, Claim>,
    /// PersistentVolumes.
    pub volumes: BTreeMap<String, PersistentVolume>,
    /// StorageClasses.
    pub storage_classes: BTreeMap<String, StorageClass>,
    /// PriorityClasses.
    pub priority_classes: BTreeMap<String, PriorityClass>,
    /// Webhooks, by their configuration.
    pub webhooks: BTreeMap<(Kind, String), Vec<Webhook>>,
    /// APIServices.
    pub api_services: BTreeMap<String, ApiService>,
    /// ResourceQuotas.
    pub quotas: BTreeMap<Name, Quota>,
    /// Karpenter's NodePools.
    pub node_pools: BTreeMap<String, NodePool>,
    /// The maximum size of each node group in the Cluster Autoscaler's status.
    pub node_groups: BTreeMap<String, usize>,
    /// The custom resources that are not evaluated.
    pub custom: BTreeMap<(OwnerKind, Name), CustomResource>,
    /// Ingresses and HTTPRoutes.
    pub routes: BTreeMap<(Kind, Name), Route>,
    /// IngressClasses.
    pub ingress_classes: BTreeMap<String, IngressClass>,
    /// Gateways.
    pub gateways: BTreeMap<Name, Gateway>,
    /// By node and CSI driver, the most volumes that can be attached.
    pub volume_limits: BTreeMap<String, BTreeMap<String, u64>>,
    /// What has to be true of the kinds and fields in the input that are not evaluated, in sentences.
    pub assumptions: BTreeSet<String>,
    pub(crate) config_maps: BTreeMap<Name, ConfigMap>,
    pub(crate) limit_ranges: BTreeMap<Name, LimitRange>,
    unknown: BTreeMap<(UnknownReason, String), Unknown>,
    /// The hashes of objects, to tell a copy from a different object with the same name.
    digests: BTreeMap<(Kind, String), u64>,
    /// Each file, with the number of lines before it.
    files: Vec<(usize, String)>,
    /// The line of the last object.
    last_line: usize,
    /// The items of the sanitized dump, if one is wanted, each with the spec of its pods.
    kept: Option<Vec<(String, Option<Arc<PodSpec>>)>>,
    /// The search for ties to the cloud, if one is wanted.
    collector: Option<Box<Collector>>,
    /// Each spec once.
    specs: BTreeSet<Arc<PodSpec>>,
    /// The pods of a workload follow each other, so this spares most searches.
    last_spec: Arc<PodSpec>,
    /// The same for settings, with their text.
    last_settings: (Vec<u8>, Arc<Settings>),
}

impl Objects {
    /// All that is not understood, beginning with what changes the verdict.
    #[must_use]
    pub fn unknown(&self) -> Vec<Unknown> {
        let mut all: Vec<Unknown> = self.unknown.values().cloned().collect();
        all.extend(self.unknown_owners().chain(self.missing_shared_volumes()));
        all.sort_by_key(|it| !it.changes_verdict);
        all
    }

    /// Adds something that is not understood, or counts it if it is known.
    pub fn note(&mut self, unknown: Unknown) {
        let key = (unknown.reason, unknown.subject.clone());
        let Unknown {
            count,
            changes_verdict,
            ..
        } = unknown;
        let known = self.unknown.entry(key).or_insert(Unknown {
            count: 0,
            ..unknown
        });
        known.count = known.count.saturating_add(count);
        known.changes_verdict |= changes_verdict;
    }

    /// Notes that the objects of a kind could not be listed. Pods show the effect of Rollouts and
    /// ScaledObjects, so the verdict does not depend on those. A verdict states which optional kinds it lacks.
    pub fn deny(&mut self, kind: Kind) {
        if kind.is_optional() {
            return;
        }
        self.note(Unknown {
            changes_verdict: !matches!(kind, Kind::Rollout | Kind::ScaledObject),
            ..Unknown::new(UnknownReason::DeniedList, kind.resource(), "")
        });
    }

    /// Notes that only these namespaces were listed, if there are any.
    pub fn limit_to_namespaces(&mut self, namespaces: &[String]) {
        if !namespaces.is_empty() {
            let cause = format!("the listing is limited to {}", namespaces.join(", "));
            self.note(Unknown::new(
                UnknownReason::DeniedList,
                "the pods of other namespaces",
                &cause,
            ));
        }
    }

    /// Whether the APIServices show that the cluster has the API of a kind.
    #[must_use]
    pub fn serves(&self, kind: Kind) -> bool {
        let version = kind.api_version().rsplit('/').next().unwrap_or_default();
        self.api_services
            .contains_key(&format!("{version}.{}", kind.group()))
    }

    /// The file of an object that [`Self::read_file`] has added, and its line in that file.
    #[must_use]
    pub fn place(&self, line: usize) -> Option<(&str, usize)> {
        let begun = self.files.partition_point(|(before, _)| *before < line);
        let (before, name) = self.files[..begun].last()?;
        Some((name, line - before))
    }

    /// The value of a flag in the first pod that has it: see [`Pod::flags`].
    #[must_use]
    pub fn flag(&self, name: &str) -> Option<&str> {
        let mut running = self.pods.values().filter(|pod| !pod.has_ended);
        running
            .find_map(|pod| pod.flags.get(name))
            .map(String::as_str)
    }

    /// No objects yet. Lines count on after those of `self`, so that [`Self::place`] still works
    /// after [`Self::merge`].
    #[must_use]
    pub fn continued(&self) -> Self {
        Self {
            last_line: self.last_line,
            ..Self::default()
        }
    }

    /// Applies other objects on top of these. That does not make the list of any kind complete.
    pub fn merge(&mut self, later: Self) {
        self.nodes.extend(later.nodes);
        self.pods.extend(later.pods);
        self.namespaces.extend(later.namespaces);
        self.controllers.extend(later.controllers);
        self.services.extend(later.services);
        self.budgets.extend(later.budgets);
        self.autoscalers.extend(later.autoscalers);
        self.claims.extend(later.claims);
        self.volumes.extend(later.volumes);
        self.storage_classes.extend(later.storage_classes);
        self.priority_classes.extend(later.priority_classes);
        self.webhooks.extend(later.webhooks);
        self.api_services.extend(later.api_services);
        self.quotas.extend(later.quotas);
        self.limit_ranges.extend(later.limit_ranges);
        self.node_pools.extend(later.node_pools);
        self.node_groups.extend(later.node_groups);
        self.custom.extend(later.custom);
        self.routes.extend(later.routes);
        self.ingress_classes.extend(later.ingress_classes);
        self.gateways.extend(later.gateways);
        self.volume_limits.extend(later.volume_limits);
        self.assumptions.extend(later.assumptions);
        self.config_maps.extend(later.config_maps);
        let files = later.files.into_iter();
        self.files
            .extend(files.filter(|(before, _)| *before >= self.last_line));
        self.last_line = self.last_line.max(later.last_line);
        later.unknown.into_values().for_each(|it| self.note(it));
        self.link_rollouts();
    }

    fn assume(&mut self, sentence: &str) {
        if !self.assumptions.contains(sentence) {
            self.assumptions.insert(sentence.to_owned());
        }
    }

    /// Completes a spec with its settings, and replaces it by an equal one that is known.
    fn share(&mut self, spec: &mut Arc<PodSpec>, settings: &[u8]) {
        if self.last_settings.0 != settings {
            self.last_settings = (settings.to_vec(), Arc::new(Settings::read(settings)));
        }
        Arc::make_mut(spec).settings = Arc::clone(&self.last_settings.1);
        let last = Some(&self.last_spec).filter(|last| **last == *spec);
        match last.or_else(|| self.specs.get(spec)) {
            Some(known) => *spec = Arc::clone(known),
            None => drop(self.specs.insert(Arc::clone(spec))),
        }
        self.last_spec = Arc::clone(spec);
    }
}
