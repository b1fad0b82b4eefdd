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

/// A set of Kubernetes objects. If two have the same name, the later one wins.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Objects {
    /// The kinds that the input contains, or that are known to have no objects.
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
    /// The maximum number of attachable volumes, by node and CSI driver.
    pub volume_limits: BTreeMap<String, BTreeMap<String, u64>>,
    /// The assumptions about the kinds and fields in the input that are not evaluated, as sentences.
    pub assumptions: BTreeSet<String>,
    pub(crate) config_maps: BTreeMap<Name, ConfigMap>,
    pub(crate) limit_ranges: BTreeMap<Name, LimitRange>,
    unknown: BTreeMap<(UnknownReason, String), Unknown>,
    /// The hashes of objects, to tell a copy from a different object with the same name.
    digests: BTreeMap<(Kind, String), u64>,
    /// For each file, the total number of lines in earlier files, and its name.
    files: Vec<(usize, String)>,
    /// The line of the last object.
    last_line: usize,
    /// The items of the sanitized dump, if one was requested, each with the spec of its pods.
    sanitized_items: Option<Vec<(String, Option<Arc<PodSpec>>)>>,
    /// Collects the objects' dependencies on their cloud ([`Self::ties`]), if that was requested.
    collector: Option<Box<Collector>>,
    /// The distinct pod specs, which equal pods share.
    specs: BTreeSet<Arc<PodSpec>>,
    /// The last spec. The pods of a workload are consecutive, so this cache avoids most lookups.
    last_spec: Arc<PodSpec>,
    /// The last pod's [`Settings`] with their JSON text, cached for the same reason.
    last_settings: (Vec<u8>, Arc<Settings>),
}

impl Objects {
    /// Everything that is not understood, starting with the items that change the verdict.
    #[must_use]
    pub fn unknown(&self) -> Vec<Unknown> {
        let mut all: Vec<Unknown> = self.unknown.values().cloned().collect();
        all.extend(self.unknown_owners().chain(self.missing_shared_volumes()));
        all.sort_by_key(|it| !it.changes_verdict);
        all
    }

    /// Records an item that is not understood, or increases its count if it is already recorded.
    pub fn add_unknown(&mut self, unknown: Unknown) {
        let key = (unknown.reason, unknown.subject.clone());
        let Unknown {
            count,
            changes_verdict,
            ..
        } = unknown;
        let entry = self.unknown.entry(key).or_insert(Unknown {
            count: 0,
            ..unknown
        });
        entry.count = entry.count.saturating_add(count);
        entry.changes_verdict |= changes_verdict;
    }

    /// Records that the objects of a kind could not be listed. Missing Rollouts and ScaledObjects do not change the
    /// verdict, because their effect is visible in the pods. Optional kinds are not recorded, because the verdict
    /// itself states which of them are missing.
    pub fn record_denied(&mut self, kind: Kind) {
        if kind.is_optional() {
            return;
        }
        self.add_unknown(Unknown {
            changes_verdict: !matches!(kind, Kind::Rollout | Kind::ScaledObject),
            ..Unknown::new(UnknownReason::DeniedList, kind.resource(), "")
        });
    }

    /// Records that only these namespaces were listed, unless the list is empty.
    pub fn limit_to_namespaces(&mut self, namespaces: &[String]) {
        if !namespaces.is_empty() {
            let cause = format!("the listing is limited to {}", namespaces.join(", "));
            self.add_unknown(Unknown::new(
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

    /// Converts an object's `line`, which counts across all files of [`Self::read_file`], to its file and line there.
    #[must_use]
    pub fn position(&self, line: usize) -> Option<(&str, usize)> {
        let started = self.files.partition_point(|(offset, _)| *offset < line);
        let (offset, name) = self.files[..started].last()?;
        Some((name, line - offset))
    }

    /// The value of a flag in the first pod that has it: see [`Pod::flags`].
    #[must_use]
    pub fn flag(&self, name: &str) -> Option<&str> {
        let mut running = self.pods.values().filter(|pod| !pod.is_finished);
        running
            .find_map(|pod| pod.flags.get(name))
            .map(String::as_str)
    }

    /// Returns an empty set whose line numbers continue after those of `self`, so that [`Self::position`] still works
    /// after [`Self::merge`].
    #[must_use]
    pub fn continuation(&self) -> Self {
        Self {
            last_line: self.last_line,
            ..Self::default()
        }
    }

    /// Applies other objects on top of these. This does not mark the list of any kind as complete.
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
            .extend(files.filter(|(offset, _)| *offset >= self.last_line));
        self.last_line = self.last_line.max(later.last_line);
        later
            .unknown
            .into_values()
            .for_each(|it| self.add_unknown(it));
        self.link_rollouts();
    }

    fn assume(&mut self, sentence: &str) {
        if !self.assumptions.contains(sentence) {
            self.assumptions.insert(sentence.to_owned());
        }
    }

    /// Parses `settings` into the spec, and then deduplicates the spec: equal specs share one allocation.
    fn intern_spec(&mut self, spec: &mut Arc<PodSpec>, settings: &[u8]) {
        if self.last_settings.0 != settings {
            self.last_settings = (settings.to_vec(), Arc::new(Settings::read(settings)));
        }
        Arc::make_mut(spec).settings = Arc::clone(&self.last_settings.1);
        let last = Some(&self.last_spec).filter(|last| **last == *spec);
        match last.or_else(|| self.specs.get(spec)) {
            Some(shared) => *spec = Arc::clone(shared),
            None => drop(self.specs.insert(Arc::clone(spec))),
        }
        self.last_spec = Arc::clone(spec);
    }
}
