//! All objects of an input, by their names.

use crate::controller::{Autoscaler, Controller, PriorityClass};
use crate::error::ReadError;
use crate::kind::Kind;
use crate::metadata::{Name, Nothing, Object, OwnerKind};
use crate::node::Node;
use crate::pod::Pod;
use crate::pod_spec::PodSpec;
use crate::service::{Budget, Service};
use crate::stream::{RawObject, each_object};
use crate::volume::{Claim, StorageClass, Volume};
use crate::webhook::{ApiService, Webhook};
use quorate_placement::Labels;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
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
    pub budgets: BTreeMap<Name, Budget>,
    /// HorizontalPodAutoscalers.
    pub autoscalers: BTreeMap<Name, Autoscaler>,
    /// PersistentVolumeClaims.
    pub claims: BTreeMap<Name, Claim>,
    /// PersistentVolumes.
    pub volumes: BTreeMap<String, Volume>,
    /// StorageClasses.
    pub storage_classes: BTreeMap<String, StorageClass>,
    /// PriorityClasses.
    pub priority_classes: BTreeMap<String, PriorityClass>,
    /// Webhooks, by their configuration.
    pub webhooks: BTreeMap<(Kind, String), Vec<Webhook>>,
    /// APIServices.
    pub api_services: BTreeMap<String, ApiService>,
    /// Each spec once.
    specs: BTreeSet<Arc<PodSpec>>,
}

impl Objects {
    /// Adds the objects of JSON or YAML: lists, or documents that follow each other.
    ///
    /// # Errors
    /// The first mistake. The objects before it have been added.
    pub fn read(&mut self, input: &mut dyn Read) -> Result<(), ReadError> {
        each_object(
            input,
            &mut |raw| match Kind::of(raw.api_version, raw.kind) {
                Some(kind) => self.add(kind, raw),
                None => Ok(()),
            },
        )
    }

    fn add(&mut self, kind: Kind, raw: &RawObject<'_>) -> Result<(), ReadError> {
        self.kinds.insert(kind);
        match kind {
            Kind::Node => {
                let node = Node::read(raw)?;
                self.nodes.insert(node.placement.name.clone(), node);
            }
            Kind::Pod => {
                let (name, mut pod) = Pod::read(raw)?;
                self.share(&mut pod.spec);
                self.pods.insert(name, pod);
            }
            Kind::Namespace => {
                let Object { metadata, .. }: Object<Nothing> = raw.parse()?;
                self.namespaces.insert(metadata.name, metadata.labels);
            }
            Kind::Deployment
            | Kind::ReplicaSet
            | Kind::StatefulSet
            | Kind::DaemonSet
            | Kind::Job
            | Kind::CronJob => {
                let (name, mut controller) = Controller::read(raw)?;
                self.share(&mut controller.pod);
                let kind = OwnerKind::of(raw.api_version, raw.kind);
                self.controllers.insert((kind, name), controller);
            }
            Kind::Service => self.services.extend([Service::read(raw)?]),
            Kind::PodDisruptionBudget => self.budgets.extend([Budget::read(raw)?]),
            Kind::HorizontalPodAutoscaler => self.autoscalers.extend([Autoscaler::read(raw)?]),
            Kind::PersistentVolumeClaim => self.claims.extend([Claim::read(raw)?]),
            Kind::PersistentVolume => self.volumes.extend([Volume::read(raw)?]),
            Kind::StorageClass => self.storage_classes.extend([StorageClass::read(raw)?]),
            Kind::PriorityClass => self.priority_classes.extend([PriorityClass::read(raw)?]),
            Kind::APIService => self.api_services.extend([ApiService::read(raw)?]),
            Kind::MutatingWebhookConfiguration | Kind::ValidatingWebhookConfiguration => {
                let (name, webhooks) = Webhook::read(raw)?;
                self.webhooks.insert((kind, name), webhooks);
            }
        }
        Ok(())
    }

    /// Replaces a spec by an equal one that is known.
    fn share(&mut self, spec: &mut Arc<PodSpec>) {
        match self.specs.get(spec) {
            Some(known) => *spec = Arc::clone(known),
            None => drop(self.specs.insert(Arc::clone(spec))),
        }
    }
}
