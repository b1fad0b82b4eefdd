//! The workloads behind Services, so that `needs` can name a Service.

use super::findings::{ImportFindings, warning};
use super::source::{ImportSource, is_reserved};
use crate::metadata::{Name, OwnerKind};
use crate::service::Service;
use crate::software::is_role_label;
use quorate_manifest::manifest::Manifest;
use std::collections::BTreeMap;

/// Whether a Service selects any pod of a controller, including by labels that pods get only at run time.
pub(super) fn is_backend(source: &ImportSource<'_>, name: &Name, service: &Service) -> bool {
    let Some(selector) = service
        .selector
        .as_ref()
        .filter(|_| source.name.namespace == name.namespace)
    else {
        return false;
    };
    let is_ordinal = |text: &str| {
        let index = text
            .parse::<u32>()
            .ok()
            .and_then(|it| it.checked_sub(source.controller.first_ordinal));
        *source.kind == OwnerKind::StatefulSet && index.is_some_and(|it| it < source.replicas)
    };
    let labels = &source.controller.pod.template.labels;
    let required = selector.match_labels.iter();
    let mut static_labels = required
        .filter(|(key, _)| labels.contains_key(*key) || !is_role_label(key))
        .peekable();
    static_labels.peek().is_some()
        && static_labels.all(|(key, value)| match key.as_str() {
            "statefulset.kubernetes.io/pod-name" => value
                .rsplit_once('-')
                .is_some_and(|(set, index)| set == source.name.name && is_ordinal(index)),
            "apps.kubernetes.io/pod-index" => is_ordinal(value),
            _ => labels.get(key) == Some(value),
        })
}

/// Whether a Service selects pods that kubeadm creates, as the Services of monitoring charts do.
fn selects_kubernetes(name: &Name, service: &Service) -> bool {
    let mut labels = service.selector.iter().flat_map(|it| &it.match_labels);
    name.namespace == "kube-system"
        && labels.any(|(key, value)| match key.as_str() {
            "k8s-app" => ["kube-dns", "kube-proxy"].contains(&value.as_str()),
            "component" => value == "etcd" || value.starts_with("kube-"),
            _ => false,
        })
}

/// Resolves Service names in `needs` to workloads, and reports the Services that select no pod.
pub(super) fn resolve(
    manifest: &mut Manifest,
    sources: &[ImportSource<'_>],
    report: &mut ImportFindings<'_>,
) {
    let objects = report.objects;
    let mut backends = BTreeMap::<String, Vec<String>>::new();
    for (name, service) in objects.services.iter().filter(|it| it.1.selector.is_some()) {
        let selected = sources.iter().filter(|it| is_backend(it, name, service));
        let selected: Vec<_> = selected.map(|it| it.workload.clone()).collect();
        if selected.is_empty() && !report.is_described(name) && !selects_kubernetes(name, service) {
            let message = format!("the Service {name} does not select the pods of any workload");
            let fix = "compare its selector with the labels of the pods; if an operator creates the \
                 pods, describe them in `workloads`, under the name of the Service";
            report.add(
                service.line,
                warning("service-without-pods", message).fix(fix),
            );
        }
        backends
            .entry(name.name.clone())
            .or_default()
            .extend(selected);
    }
    for source in sources.iter().filter(|it| is_reserved(&it.name.name)) {
        let own_workload = || vec![source.workload.clone()];
        backends
            .entry(source.name.name.clone())
            .or_insert_with(own_workload);
    }
    for source in sources.iter().filter(|it| it.is_postgres()) {
        // The Services that the operator creates.
        for suffix in ["rw", "ro", "r"] {
            let service = backends.entry(format!("{}-{suffix}", source.name.name));
            service.or_default().push(source.workload.clone());
        }
    }
    let workloads = &mut manifest.spec.workloads;
    let workload_names: Vec<_> = workloads.iter().map(|it| it.name.clone()).collect();
    for need in workloads.iter_mut().flat_map(|it| &mut it.needs) {
        if let (false, Some([only])) = (
            workload_names.contains(need),
            backends.get(&**need).map(Vec::as_slice),
        ) {
            need.clone_from(only);
        }
    }
}
