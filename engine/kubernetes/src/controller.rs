//! The controllers of pods, their autoscalers, and priority classes.

use crate::classification::UnknownField;
use crate::error::ReadError;
use crate::kind::Kind;
use crate::metadata::{Metadata, Name, Object, OwnerReference, Reference};
use crate::pod_spec::{PodSpec, RawPodSpec};
use crate::stream::RawObject;
use crate::volume::Claim;
use quorate_manifest::time::Span;
use quorate_placement::{LabelSelector, Labels};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A Deployment, ReplicaSet, ReplicationController, StatefulSet, DaemonSet, Job, CronJob or Argo Rollout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Controller {
    /// The line at which it starts in the input.
    pub line: usize,
    /// Whether its name ends with a random suffix.
    pub has_generated_name: bool,
    /// The controller that owns this one, such as the Deployment of a ReplicaSet.
    pub owner: Option<OwnerReference>,
    /// The number of replicas, or for a Job the number of parallel pods. It is 0 if the controller is suspended.
    pub replicas: u32,
    /// Selects its pods.
    pub selector: Option<LabelSelector>,
    /// The spec of the pods that it creates, before admission.
    pub pod: Arc<PodSpec>,
    /// A StatefulSet's claim templates, by their names.
    pub claim_templates: BTreeMap<String, Claim>,
    /// How a Job handles a pod that is being deleted.
    pub retry: JobRetry,
    /// Its labels.
    pub labels: Labels,
    /// Its modeled annotations.
    pub annotations: Labels,
    /// Whether it specifies its number of replicas.
    pub has_replicas: bool,
    /// Whether it is a StatefulSet that creates a pod only when all earlier pods are ready.
    pub is_ordered: bool,
    /// The ordinal of a StatefulSet's first pod.
    pub first_ordinal: u32,
    /// Its `minReadySeconds`.
    pub min_ready: Span,
    /// Whether its rollout strategy is `Recreate`.
    pub recreates: bool,
    /// Whether it was read from a cluster, and not from a chart.
    pub is_live: bool,
    /// The workload whose template a Rollout uses.
    pub workload_ref: Option<OwnerReference>,
    unknown_rule: Option<String>,
}

/// How a Job handles a pod that is being deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobRetry {
    /// The Job counts the pod as failed and replaces it. The number is how many more failures its backoff limit allows.
    Within(u32),
    /// The Job creates a replacement only after the pod has terminated.
    AfterTermination,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct ControllerSpec {
    #[serde(alias = "parallelism")]
    replicas: Option<u32>,
    suspend: bool,
    selector: Option<LabelSelector>,
    template: Option<Object<RawPodSpec>>,
    job_template: Option<Box<Object<ControllerSpec>>>,
    volume_claim_templates: Vec<Object<Claim>>,
    backoff_limit: Option<u32>,
    backoff_limit_per_index: Option<u32>,
    pod_replacement_policy: String,
    pod_failure_policy: Option<IgnoredAny>,
    pod_management_policy: String,
    ordinals: Ordinals,
    min_ready_seconds: u32,
    strategy: Strategy,
    workload_ref: Option<Reference>,
}

/// The selector of a ReplicationController is a plain map of labels.
#[derive(Deserialize, Default)]
#[serde(default)]
struct ReplicationSpec {
    selector: Labels,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Ordinals {
    start: u32,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Strategy {
    r#type: String,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct ControllerStatus {
    observed_generation: Option<IgnoredAny>,
    failed: u32,
}

impl ControllerSpec {
    /// Sets a ReplicationController's selector, which defaults to the labels of its pod template. Dumps that earlier
    /// releases saved have neither a selector nor a template.
    fn complete_replication_controller(&mut self, raw: &RawObject<'_>) -> Result<(), ReadError> {
        let object: Object<ReplicationSpec> = raw.parse()?;
        let template = self.template.get_or_insert_default();
        let labels = [&object.spec.selector, &template.metadata.labels];
        let labels = labels.into_iter().find(|it| !it.is_empty());
        self.selector = labels.cloned().map(LabelSelector::of);
        Ok(())
    }
}

impl Controller {
    /// Describes the controller's first field that makes the verdict unknown. Its running pods may not have that field:
    /// scheduling gates, for example, are removed before a pod runs.
    #[must_use]
    pub fn unknown_rule(&self) -> Option<&str> {
        self.unknown_rule.as_deref()
    }

    pub(crate) fn read(
        raw: &RawObject<'_>,
        unknown: &[UnknownField],
    ) -> Result<(Name, Self), ReadError> {
        let object: Object<ControllerSpec, ControllerStatus> = raw.parse()?;
        let (name, is_suspended) = (object.metadata.name(), object.spec.suspend);
        let mut spec = match object.spec.job_template {
            Some(job) if raw.kind == Kind::CronJob.name() => job.spec,
            _ => object.spec,
        };
        if raw.kind == Kind::ReplicationController.name() {
            spec.complete_replication_controller(raw)?;
        }
        let retry = if spec.pod_failure_policy.is_some() || spec.pod_replacement_policy == "Failed"
        {
            JobRetry::AfterTermination
        } else {
            let limit = spec.backoff_limit_per_index.or(spec.backoff_limit);
            JobRetry::Within(limit.unwrap_or(6).saturating_sub(object.status.failed))
        };
        let workload_ref = spec.workload_ref.as_ref().map(Reference::workload);
        let referenced = || workload_ref.as_ref().map(|_| Object::default());
        let Some(template) = spec.template.or_else(referenced) else {
            return Err(ReadError::Object {
                line: raw.line,
                object: format!("{} {}", raw.kind, name.name),
                what: "it has no pod template".to_owned(),
            });
        };
        let mut pod = template.spec.into_spec(&name.namespace, template.metadata);
        // The pod has no verdict until the template that `workloadRef` names is read and replaces this one.
        let missing = workload_ref
            .iter()
            .map(|it| format!("the {} {} with its template is missing", it.kind, it.name));
        pod.unknown_rules
            .extend(unknown.iter().map(|it| it.rule(raw.kind)).chain(missing));
        let claims = spec.volume_claim_templates.into_iter();
        let controller = Self {
            line: raw.line,
            has_generated_name: object.metadata.has_generated_name(),
            owner: object.metadata.owner(),
            replicas: spec.replicas.unwrap_or(1) * u32::from(!is_suspended),
            selector: spec.selector,
            pod: Arc::new(pod),
            claim_templates: claims
                .map(|claim| (claim.metadata.name, claim.spec))
                .collect(),
            retry,
            is_live: object.metadata.is_stored() || object.status.observed_generation.is_some(),
            labels: object.metadata.labels,
            annotations: object.metadata.annotations,
            has_replicas: spec.replicas.is_some(),
            is_ordered: raw.kind == Kind::StatefulSet.name()
                && spec.pod_management_policy != "Parallel",
            first_ordinal: spec.ordinals.start,
            min_ready: Span::from_secs(spec.min_ready_seconds.into()),
            recreates: spec.strategy.r#type == "Recreate",
            workload_ref,
            unknown_rule: unknown.first().map(|it| it.rule(raw.kind)),
        };
        Ok((name, controller))
    }
}

/// A HorizontalPodAutoscaler.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Autoscaler {
    /// The line at which it starts in the input.
    pub line: usize,
    /// The workload that it scales.
    pub target: OwnerReference,
    /// The minimum number of replicas.
    pub min: u32,
    /// The maximum number of replicas.
    pub max: u32,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct AutoscalerSpec {
    scale_target_ref: Reference,
    min_replicas: Option<u32>,
    max_replicas: u32,
    min_replica_count: u32,
    max_replica_count: Option<u32>,
}

impl Autoscaler {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(Name, Self), ReadError> {
        let Object { metadata, spec, .. }: Object<AutoscalerSpec> = raw.parse()?;
        let autoscaler = Self {
            line: raw.line,
            target: spec.scale_target_ref.workload(),
            min: spec.min_replicas.unwrap_or(1),
            max: spec.max_replicas,
        };
        Ok((metadata.name(), autoscaler))
    }

    /// Reads a KEDA ScaledObject, under the name of the autoscaler that KEDA creates for it.
    pub(crate) fn read_scaled_object(raw: &RawObject<'_>) -> Result<(Name, Self), ReadError> {
        let Object { metadata, spec, .. }: Object<AutoscalerSpec> = raw.parse()?;
        let autoscaler = Self {
            line: raw.line,
            target: spec.scale_target_ref.workload(),
            min: spec.min_replica_count,
            max: spec.max_replica_count.unwrap_or(100),
        };
        let name = format!("keda-hpa-{}", metadata.name);
        Ok((metadata.name().sibling(&name), autoscaler))
    }
}

/// A PriorityClass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PriorityClass {
    /// The priority of its pods.
    pub value: i32,
    /// Whether it applies to pods without a class.
    pub is_default: bool,
    /// Whether its `preemptionPolicy` is `Never`.
    pub never_preempts: bool,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct RawPriorityClass {
    metadata: Metadata,
    value: i32,
    global_default: bool,
    preemption_policy: String,
}

impl PriorityClass {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(String, Self), ReadError> {
        let raw: RawPriorityClass = raw.parse()?;
        let class = Self {
            value: raw.value,
            is_default: raw.global_default,
            never_preempts: raw.preemption_policy == "Never",
        };
        Ok((raw.metadata.name, class))
    }
}
