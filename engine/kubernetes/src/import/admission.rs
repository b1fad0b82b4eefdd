//! Obstacles to creating a pod: webhooks, ResourceQuotas and the manifest's Pod Security Standard.

use super::findings::{ImportFindings, warning};
use super::source::ImportSource;
use super::unknown::not_understood;
use crate::objects::Objects;
use crate::webhook::Webhook;
use quorate_manifest::manifest::{Manifest, WorkloadWebhook};

/// An admission webhook for pods or nodes that runs in the cluster and fails closed (`failurePolicy: Fail`).
pub(super) struct ClusterWebhook<'a> {
    webhook: &'a Webhook,
    /// The names of the workloads that serve it.
    pub(super) backends: Vec<String>,
}

impl<'a> ClusterWebhook<'a> {
    pub(super) fn all(objects: &'a Objects, sources: &[ImportSource<'_>]) -> Vec<Self> {
        let all = objects.webhooks.values().flatten();
        let failing_closed = all
            .filter(|it| it.scope.fails_closed && (it.scope.admits_pods || it.scope.admits_nodes));
        let resolved = failing_closed.filter_map(|webhook| {
            let name = webhook.service.as_ref()?;
            let selector = match objects.services.get(name) {
                // A Service without a selector points outside the cluster.
                Some(service) => Some(service.selector.as_ref()?),
                None => None,
            };
            let serving = sources
                .iter()
                .filter(|it| it.is_running() && it.is_selected(name, selector));
            let backends = serving.map(|it| it.workload.clone()).collect();
            Some(Self { webhook, backends })
        });
        resolved.collect()
    }

    /// Whether an outage of this webhook keeps `source` from creating pods, or `None` if that is unknown.
    fn blocks(&self, objects: &Objects, source: &ImportSource<'_>) -> Option<bool> {
        let pod = &source.controller.pod.template;
        let scope = &self.webhook.scope;
        scope.blocks_pod(&pod.labels, |it| {
            objects.selects_namespace(it, &pod.namespace)
        })
    }

    /// The dependency of `source` on this webhook, if `source` is known to be unable to create pods while the webhook
    /// is down.
    pub(super) fn of_source(
        &self,
        objects: &Objects,
        source: &ImportSource<'_>,
    ) -> Option<WorkloadWebhook> {
        let is_needed = !self.backends.is_empty() && self.blocks(objects, source) == Some(true);
        is_needed.then(|| WorkloadWebhook {
            name: self.webhook.name.clone(),
            backends: self.backends.clone(),
        })
    }

    /// Reports the webhook if some of its effects are not simulated.
    pub(super) fn validate(
        &self,
        manifest: &Manifest,
        sources: &[ImportSource<'_>],
        report: &mut ImportFindings<'_>,
    ) {
        let running = sources.iter().filter(|it| it.is_running());
        let blocked: Vec<_> = running.map(|it| self.blocks(report.objects, it)).collect();
        let has_unknown_labels = manifest.spec.workloads.iter().any(|it| it.object.is_none());
        let accept_fix = "check this by hand, and accept it in the baseline of `quorate chaos`";
        let (why, fix) = if self.webhook.scope.admits_nodes {
            ("it also admits changes of nodes", accept_fix)
        } else if !has_unknown_labels && blocked.iter().all(|it| *it == Some(false)) {
            return;
        } else if self.backends.is_empty() {
            (
                "no workload in the files serves it",
                "add its Service and its workload to the files",
            )
        } else if blocked.contains(&None) && self.webhook.scope.has_conditions {
            ("it has `matchConditions`", accept_fix)
        } else if blocked.contains(&None) {
            (
                "it selects namespaces whose labels are unknown",
                "add the Namespace objects to the files",
            )
        } else if has_unknown_labels {
            (
                "the labels of workloads without an object are unknown",
                accept_fix,
            )
        } else {
            return;
        };
        let name = &self.webhook.name;
        let message = format!(
            "an outage of the webhook {name} may block more pods than are simulated: {why}"
        );
        report.add_unknown(
            format!("webhook/{name}"),
            self.webhook.line,
            not_understood(message, fix),
        );
    }
}

/// Reports the ResourceQuotas that do not admit all pods of their namespace.
pub(super) fn quotas(manifest: &Manifest, report: &mut ImportFindings<'_>) {
    let objects = report.objects;
    for (name, quota) in &objects.quotas {
        let requested = |resource: &str| {
            let amounts = manifest.spec.workloads.iter().filter_map(|it| {
                let pod = &it.object.as_ref()?.pod;
                let per_pod = if resource == "pods" {
                    1
                } else {
                    pod.requests.get(resource)
                };
                (pod.namespace == name.namespace)
                    .then(|| per_pod.saturating_mul(it.replicas.into()))
            });
            amounts.fold(0, u64::saturating_add)
        };
        if let Some((resource, _)) = quota
            .hard
            .0
            .iter()
            .find(|(resource, hard)| requested(resource) > **hard)
        {
            let message = format!(
                "the workloads request more {resource} than the ResourceQuota {name} allows, so it may reject pods"
            );
            let finding = not_understood(message, "raise the quota, or lower the requests");
            report.add_unknown(format!("quota/{name}"), quota.line, finding);
        }
    }
}

pub(super) fn pod_security(
    manifest: &Manifest,
    source: &ImportSource<'_>,
    report: &mut ImportFindings<'_>,
) {
    let kubernetes = manifest.spec.kubernetes.as_ref();
    let Some(security) = kubernetes.and_then(|it| it.api_server.pod_security.as_ref()) else {
        return;
    };
    let namespace = &source.name.namespace;
    let is_exempt = security.exempt_namespaces.contains(namespace)
        || manifest.spec.own_namespaces().contains(&namespace.as_str());
    let violation = report
        .objects
        .pod_security_violation(&source.controller.pod, security.enforce);
    if let Some((level, setting)) = violation.filter(|_| !is_exempt) {
        let (level, title) = (format!("{level:?}").to_lowercase(), source.title());
        let message = format!(
            "the Pod Security Standard `{level}` rejects every pod of the {title} because of {setting}"
        );
        let finding = warning("pod-security-violated", message)
            .why("existing pods keep running, but no pod can be created or replaced")
            .fix(format!("add `{namespace}` to kubernetes.apiServer.podSecurity.exemptNamespaces, or change the pod template"));
        report.add_unknown(
            format!("pod-security/{title}"),
            source.controller.line,
            finding,
        );
    }
}
