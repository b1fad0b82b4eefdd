//! The controllers of pods, their autoscalers, and priority classes.

use crate::error::ReadError;
use crate::kind::Kind;
use crate::metadata::{Metadata, Name, Object, Owner, Reference};
use crate::pod_spec::{PodSpec, RawPodSpec};
use crate::stream::RawObject;
use crate::volume::Claim;
use quorate_placement::LabelSelector;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A Deployment, ReplicaSet, StatefulSet, DaemonSet, Job or CronJob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Controller {
    /// Where it begins in the input.
    pub line: usize,
    /// Its own controller.
    pub owner: Option<Owner>,
    /// Its replicas; of a Job, the pods that run at once. A suspended one has none.
    pub replicas: u32,
    /// Selects its pods.
    pub selector: Option<LabelSelector>,
    /// The pods that it creates, before admission.
    pub pod: Arc<PodSpec>,
    /// A StatefulSet's claim templates, by their names.
    pub claim_templates: BTreeMap<String, Claim>,
    /// What a Job does about a pod that is being deleted.
    pub retry: JobRetry,
}

/// What a Job does about a pod that is being deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobRetry {
    /// It counts the pod as failed, and creates another one if no more than so many have failed
    /// from now on.
    Within(u32),
    /// It waits until the pod has ended.
    AfterEnd,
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
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct ControllerStatus {
    failed: u32,
}

impl Controller {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(Name, Self), ReadError> {
        let object: Object<ControllerSpec, ControllerStatus> = raw.parse()?;
        let (name, is_suspended) = (object.metadata.name(), object.spec.suspend);
        let spec = match object.spec.job_template {
            Some(job) if raw.kind == Kind::CronJob.name() => job.spec,
            _ => object.spec,
        };
        let retry = if spec.pod_failure_policy.is_some() || spec.pod_replacement_policy == "Failed"
        {
            JobRetry::AfterEnd
        } else {
            let limit = spec.backoff_limit_per_index.or(spec.backoff_limit);
            JobRetry::Within(limit.unwrap_or(6).saturating_sub(object.status.failed))
        };
        let Some(template) = spec.template else {
            return Err(ReadError::Object {
                line: raw.line,
                object: format!("{} {}", raw.kind, name.name),
                what: "it has no pod template".to_owned(),
            });
        };
        let pod = template.spec;
        let claims = spec.volume_claim_templates.into_iter();
        let controller = Self {
            line: raw.line,
            owner: object.metadata.owner(),
            replicas: spec.replicas.unwrap_or(1) * u32::from(!is_suspended),
            selector: spec.selector,
            pod: Arc::new(pod.into_spec(&name.namespace, template.metadata.labels)),
            claim_templates: claims
                .map(|claim| (claim.metadata.name, claim.spec))
                .collect(),
            retry,
        };
        Ok((name, controller))
    }
}

/// A HorizontalPodAutoscaler.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Autoscaler {
    /// What it scales.
    pub target: Owner,
    /// The fewest replicas.
    pub min: u32,
    /// The most replicas.
    pub max: u32,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct AutoscalerSpec {
    scale_target_ref: Reference,
    min_replicas: Option<u32>,
    max_replicas: u32,
}

impl Autoscaler {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(Name, Self), ReadError> {
        let Object { metadata, spec, .. }: Object<AutoscalerSpec> = raw.parse()?;
        let autoscaler = Self {
            target: spec.scale_target_ref.owner(),
            min: spec.min_replicas.unwrap_or(1),
            max: spec.max_replicas,
        };
        Ok((metadata.name(), autoscaler))
    }
}

/// A PriorityClass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PriorityClass {
    /// The priority of its pods.
    pub value: i32,
    /// It is that of pods without a class.
    pub is_default: bool,
    /// Its `preemptionPolicy` is `Never`.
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
