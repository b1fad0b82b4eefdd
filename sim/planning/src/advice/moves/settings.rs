//! Changes that need no additional machines: DNS records, storage, and the pods of workloads.

use super::{ChangedPart, ManifestChange, add, replace};
use quorate_manifest::manifest::{Domain, LbKind, Manifest, StorageEngine};
use quorate_manifest::text::count_text;
use serde_json::json;

/// Speeds up DNS failover: adds a health check, lowers its failure threshold, or halves the TTL.
pub(super) fn dns_names(manifest: &Manifest, moves: &mut Vec<ManifestChange>) {
    for (at, dns) in manifest.spec.dns.iter().enumerate() {
        let name = dns.full_name();
        let path = format!("/spec/dns/{at}");
        let check = json!({"interval": "10s", "threshold": 3, "timeout": "2s"});
        match dns.health_check {
            _ if !manifest.spec.checks_addresses(&dns.provider) => {}
            None => moves.push(ManifestChange::new(
                ChangedPart::setting(
                    format!("health check of {name}"),
                    format!("{name} gets a health check"),
                ),
                vec![add(format!("{path}/healthCheck"), check)],
            )),
            Some(check) if check.threshold > 1 => {
                let threshold = check.threshold - 1;
                let failures = count_text(usize::from(threshold), "failure");
                moves.push(ManifestChange::new(
                    ChangedPart::setting(
                        format!("threshold of {name}"),
                        format!("{name} drops an address after {failures}"),
                    ),
                    vec![replace(
                        format!("{path}/healthCheck/threshold"),
                        json!(threshold),
                    )],
                ));
            }
            Some(_) => {}
        }
        let seconds = dns.ttl.0.0 / 1_000_000_000;
        if seconds > 30 {
            let ttl = format!("{}s", seconds / 2);
            let text = format!("{name} gets a TTL of {ttl}");
            moves.push(ManifestChange::new(
                ChangedPart::setting(format!("TTL of {name}"), text),
                vec![add(format!("{path}/ttl"), json!(ttl))],
            ));
        }
    }
}

/// Adds replicated storage, adds a volume replica, or spreads the replicas over providers.
pub(super) fn storage(manifest: &Manifest, moves: &mut Vec<ManifestChange>) {
    let has_volumes = manifest
        .spec
        .workloads
        .iter()
        .any(|workload| workload.data.is_some_and(|it| !it.local));
    let Some(storage) = &manifest.spec.storage else {
        if has_volumes {
            let value =
                json!({"engine": StorageEngine::Longhorn, "replicas": 3, "spread": "provider"});
            let text = "volumes get three replicas, each at a different provider";
            moves.push(ManifestChange::new(
                ChangedPart::setting("storage", text),
                vec![add("/spec/storage", value)],
            ));
        }
        return;
    };
    if storage.replicas < 3 {
        let replicas = storage.replicas + 1;
        moves.push(ManifestChange::new(
            ChangedPart::setting(
                "replicas of volumes",
                format!("volumes get {replicas} replicas"),
            ),
            vec![add("/spec/storage/replicas", json!(replicas))],
        ));
    }
    if storage.spread < Domain::Provider {
        moves.push(ManifestChange::new(
            ChangedPart::setting("spread of volumes", "replicas are spread over providers"),
            vec![add("/spec/storage/spread", json!(Domain::Provider))],
        ));
    }
}

/// Gives a workload a second pod, or spreads its pods over providers.
pub(super) fn workloads(manifest: &Manifest, moves: &mut Vec<ManifestChange>) {
    let mut second_pods = Vec::new();
    for (at, workload) in manifest.spec.workloads.iter().enumerate() {
        let path = format!("/spec/workloads/{at}");
        let object = workload.object.as_ref();
        let has_replicas = object.is_none() || workload.is_object("Deployment");
        if !(has_replicas || workload.is_object("StatefulSet"))
            || workload.unknown_verdict().is_some()
        {
            continue;
        }
        // A second pod with data would have an empty volume of its own.
        let has_fixed_replicas =
            workload.is_stateful() || object.is_some_and(|it| it.is_autoscaled);
        if workload.replicas == 1 && has_replicas && !has_fixed_replicas {
            let second_pod = add(format!("{path}/replicas"), json!(2));
            second_pods.push(second_pod.clone());
            moves.push(ManifestChange::new(
                ChangedPart::setting(
                    format!("pods of {}", workload.name),
                    format!("{} gets a second pod", workload.name),
                ),
                vec![second_pod],
            ));
        }
        let has_ingress = manifest.spec.load_balancers.iter().any(|balancer| {
            balancer
                .listeners
                .iter()
                .any(|role| role.kind == LbKind::Ingress)
        });
        if workload.spread.is_none() && workload.replicas > 1 && has_ingress {
            let value = json!({"across": "provider", "whenUnsatisfiable": "ScheduleAnyway"});
            moves.push(ManifestChange::new(
                ChangedPart::setting(
                    format!("spread of {}", workload.name),
                    format!("pods of {} are spread over providers", workload.name),
                ),
                vec![add(format!("{path}/spread"), value)],
            ));
        }
    }
    // Also offer all second pods as one change: while any workload has a single pod, a failure may still cause an
    // outage.
    if second_pods.len() > 1 {
        let count = second_pods.len();
        let text = format!("{count} workloads with a single pod get a second one");
        let part = ChangedPart::setting("pods of several workloads", text);
        moves.push(ManifestChange::new(part, second_pods));
    }
}
