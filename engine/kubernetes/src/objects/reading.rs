//! Adds the objects of an input, and records everything that is not understood.

use super::{Objects, sanitized};
use crate::autoscaling::NodePool;
use crate::classification::{Class, Filtered, class_of_kind, filter};
use crate::controller::{Autoscaler, Controller, PriorityClass};
use crate::cursor::text_at;
use crate::custom::CustomResource;
use crate::error::ReadError;
use crate::kind::Kind;
use crate::limits::{LimitRange, Quota};
use crate::metadata::{Name, Nothing, Object, OwnerKind};
use crate::node::Node;
use crate::pod::Pod;
use crate::service::{PodDisruptionBudget, Service};
use crate::stream::{RawObject, each_object};
use crate::unknown::{Unknown, UnknownReason};
use crate::volume::{Claim, PersistentVolume, StorageClass};
use crate::webhook::{ApiService, Webhook};
use serde_json::Value;
use std::hash::{DefaultHasher, Hasher};
use std::io::Read;

/// What is known about a file besides its content.
#[derive(Debug, Clone, Copy, Default)]
pub struct InputFile<'a> {
    /// Its name in messages.
    pub name: &'a str,
    /// The namespace for objects that do not name one.
    pub namespace: Option<&'a str>,
    /// The kind for objects that do not name one.
    pub kind: Option<Kind>,
}

impl Objects {
    /// Adds the objects in JSON or YAML, given as lists or as consecutive documents.
    ///
    /// # Errors
    /// The first error. The objects before it have been added.
    pub fn read(&mut self, input: &mut dyn Read) -> Result<(), ReadError> {
        self.read_after(0, &InputFile::default(), input).map(drop)
    }

    /// Like [`Self::read`], for one of several files. Line numbers continue across files: see [`Self::position`].
    ///
    /// # Errors
    /// The first error, with its line in this file.
    pub fn read_file(
        &mut self,
        file: &InputFile<'_>,
        input: &mut dyn Read,
    ) -> Result<(), ReadError> {
        let offset = self.last_line;
        self.files.push((offset, file.name.to_owned()));
        if !self.read_after(offset, file, input)? {
            self.add_unknown(Unknown::new(UnknownReason::EmptyFile, file.name, ""));
        }
        Ok(())
    }

    /// Reads an input that follows `offset` lines of other files. Returns whether it has an object or a list.
    fn read_after(
        &mut self,
        offset: usize,
        file: &InputFile<'_>,
        input: &mut dyn Read,
    ) -> Result<bool, ReadError> {
        let guess = |json: &[u8]| Kind::guess(json, file.kind);
        let result = each_object(input, &guess, &mut |raw| {
            let line = offset + raw.line;
            self.last_line = self.last_line.max(line);
            if let Some(collector) = &mut self.collector {
                collector.add(raw);
            }
            let added = match Kind::of(raw.api_version, raw.kind) {
                Some(Kind::ConfigMap) => {
                    self.add_config_map(raw, file.namespace);
                    Ok(())
                }
                Some(kind) => self.add_modeled(kind, &RawObject { line, ..*raw }, file),
                None => self.add_other(&RawObject { line, ..*raw }, file),
            };
            added.map_err(|error| error.at_line(raw.line))
        });
        // Clear the cached settings, because their text can contain credentials.
        self.last_settings = Default::default();
        self.link_rollouts();
        result
    }

    fn add_other(&mut self, raw: &RawObject<'_>, file: &InputFile<'_>) -> Result<(), ReadError> {
        if (raw.api_version, raw.kind) == sanitized::DUMP_INFO {
            return self.add_dump_info(raw);
        }
        let kind = OwnerKind::of(raw.api_version, raw.kind);
        let (subject, display) = (kind.to_string(), display_name(raw.json));
        let unknown = match class_of_kind(raw.api_version, raw.kind) {
            Some(Class::Irrelevant(_) | Class::Modeled) => return Ok(()),
            Some(Class::Assumed(sentence)) => {
                self.assume(sentence);
                return Ok(());
            }
            Some(Class::Unknown(_)) | None => {
                self.save_for_dump(&filter(raw, "Other")?.json, false);
                Unknown::new(UnknownReason::Kind, &subject, &display)
            }
            Some(Class::Custom) => {
                let mut json = filter(raw, "CustomResource")?.json;
                set_namespace(&mut json, file);
                self.save_for_dump(&json, false);
                let (name, custom) = CustomResource::read(&raw.with_json(&json))?;
                // Count each custom resource once: a support bundle contains it both as JSON and as YAML.
                if self.custom.insert((kind, name), custom).is_some() {
                    return Ok(());
                }
                Unknown {
                    changes_verdict: false,
                    ..Unknown::new(UnknownReason::CustomResource, &subject, &display)
                }
            }
        };
        let line = raw.line;
        self.add_unknown(Unknown { line, ..unknown });
        Ok(())
    }

    fn add_modeled(
        &mut self,
        kind: Kind,
        raw: &RawObject<'_>,
        file: &InputFile<'_>,
    ) -> Result<(), ReadError> {
        let mut filtered = filter(raw, kind.name())?;
        if kind.is_namespaced() {
            set_namespace(&mut filtered.json, file);
        }
        let (raw, pod_count) = (raw.with_json(&filtered.json), self.pods.len());
        self.insert(kind, &raw, &filtered)?;
        self.kinds.insert(kind);
        let is_volume = matches!(kind, Kind::PersistentVolume | Kind::PersistentVolumeClaim);
        self.save_for_dump(raw.json, kind.belongs_to_pods() && !is_volume);
        filtered.assumptions.iter().for_each(|it| self.assume(it));
        if kind.is_optional() && !kind.belongs_to_pods() {
            return Ok(());
        }
        for field in &filtered.unknown {
            let subject = format!("{}.{}", raw.kind, field.path);
            self.add_unknown(Unknown {
                line: raw.line,
                changes_verdict: !kind.belongs_to_pods(),
                ..Unknown::new(UnknownReason::Field, &subject, &display_name(raw.json))
            });
        }
        if kind != Kind::Pod || self.pods.len() == pod_count {
            self.record_duplicate(kind, &raw);
        }
        Ok(())
    }

    /// Reports an object that was already read. Identical copies are harmless, and so are two states of a pod or a
    /// node. There are too many pods to keep their hashes, so this is called for a pod only if it is repeated.
    fn record_duplicate(&mut self, kind: Kind, raw: &RawObject<'_>) {
        let display = display_name(raw.json);
        let mut hasher = DefaultHasher::new();
        hasher.write(raw.json);
        let key = display
            .strip_prefix("default/")
            .unwrap_or(&display)
            .to_owned();
        let differs = match self.digests.insert((kind, key), hasher.finish()) {
            _ if kind == Kind::Pod => false,
            Some(earlier) => earlier != hasher.finish() && kind != Kind::Node,
            None => return,
        };
        let (subject, example) = if differs {
            (format!("{} {display}", raw.kind), "")
        } else {
            (format!("the same {}", raw.kind), display.as_str())
        };
        self.add_unknown(Unknown {
            line: raw.line,
            changes_verdict: differs,
            ..Unknown::new(UnknownReason::Duplicate, &subject, example)
        });
    }

    fn insert(
        &mut self,
        kind: Kind,
        raw: &RawObject<'_>,
        filtered: &Filtered,
    ) -> Result<(), ReadError> {
        let unknown = &filtered.unknown;
        match kind {
            Kind::Node => {
                let node = Node::read(raw)?;
                self.nodes.insert(node.placement.name.clone(), node);
            }
            Kind::Pod => {
                let (name, mut pod) = Pod::read(raw, unknown)?;
                self.intern_spec(&mut pod.spec, &filtered.settings);
                self.pods.insert(name, pod);
            }
            Kind::Namespace => {
                let Object { metadata, .. }: Object<Nothing> = raw.parse()?;
                self.namespaces.insert(metadata.name, metadata.labels);
            }
            Kind::Deployment
            | Kind::ReplicaSet
            | Kind::ReplicationController
            | Kind::StatefulSet
            | Kind::DaemonSet
            | Kind::Job
            | Kind::CronJob
            | Kind::Rollout => {
                let (name, mut controller) = Controller::read(raw, unknown)?;
                self.intern_spec(&mut controller.pod, &filtered.settings);
                let kind = OwnerKind::of(raw.api_version, raw.kind);
                self.controllers.insert((kind, name), controller);
            }
            Kind::Service => self.services.extend([Service::read(raw)?]),
            Kind::PodDisruptionBudget => self.budgets.extend([PodDisruptionBudget::read(raw)?]),
            Kind::HorizontalPodAutoscaler => self.autoscalers.extend([Autoscaler::read(raw)?]),
            Kind::ScaledObject => {
                let (name, autoscaler) = Autoscaler::read_scaled_object(raw)?;
                self.autoscalers.entry(name).or_insert(autoscaler);
            }
            Kind::PersistentVolumeClaim => self.claims.extend([Claim::read(raw, unknown)?]),
            Kind::PersistentVolume => self.volumes.extend([PersistentVolume::read(raw, unknown)?]),
            Kind::StorageClass => self.storage_classes.extend([StorageClass::read(raw)?]),
            Kind::PriorityClass => self.priority_classes.extend([PriorityClass::read(raw)?]),
            Kind::LimitRange => self.limit_ranges.extend([LimitRange::read(raw)?]),
            Kind::ResourceQuota => self.quotas.extend([Quota::read(raw)?]),
            Kind::NodePool => self.node_pools.extend([NodePool::read(raw)?]),
            Kind::APIService => self.api_services.extend([ApiService::read(raw)?]),
            Kind::MutatingWebhookConfiguration | Kind::ValidatingWebhookConfiguration => {
                let (name, webhooks) = Webhook::read(raw)?;
                self.webhooks.insert((kind, name), webhooks);
            }
            Kind::CSINode => self.add_csi_node(raw),
            Kind::ConfigMap => unreachable!("a ConfigMap is never filtered or saved"),
            Kind::Ingress | Kind::IngressClass | Kind::Gateway | Kind::HTTPRoute => {
                self.insert_optional(kind, raw);
            }
        }
        Ok(())
    }

    /// Gives each Rollout with a `workloadRef` the template of that workload.
    pub(super) fn link_rollouts(&mut self) {
        let first_rollout = (OwnerKind::rollout(), Name::first_in(""));
        let linked = self
            .controllers
            .range(first_rollout..)
            .filter_map(|(key, rollout)| {
                let target = rollout.workload_ref.as_ref()?;
                let target = (target.kind.clone(), key.1.sibling(&target.name));
                let (target, mut rollout) = (self.controllers.get(&target)?, rollout.clone());
                rollout.pod.clone_from(&target.pod);
                rollout.selector = rollout.selector.or_else(|| target.selector.clone());
                Some((key.clone(), rollout))
            });
        let linked: Vec<_> = linked.collect();
        self.controllers.extend(linked);
    }
}

/// `shop/web`, or `web` for an object without a namespace.
fn display_name(json: &[u8]) -> String {
    let text = |field| text_at(json, &["metadata", field]);
    let name = text("name").or_else(|| text("generateName"));
    let parts: Vec<String> = text("namespace").into_iter().chain(name).collect();
    parts.join("/")
}

fn set_namespace(json: &mut Vec<u8>, file: &InputFile<'_>) {
    if let Some(namespace) = file.namespace
        && text_at(json, &["metadata", "namespace"]).is_none()
        && let Ok(mut object) = serde_json::from_slice::<Value>(json)
        && let Some(Value::Object(metadata)) = object.get_mut("metadata")
    {
        metadata.insert("namespace".to_owned(), namespace.into());
        *json = object.to_string().into_bytes();
    }
}
