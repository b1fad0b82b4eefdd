//! The notes that accompany the results: what is missing from the dump, and what is assumed.

use crate::behavior::FARGATE_START;
use crate::cloud::{GROUP_START, KARPENTER_START, is_in_cloud, is_karpenter_node};
use crate::domain::spans_providers;
use crate::evaluator::Evaluator;
use crate::model::{DEFAULT_START, Model};
use crate::options::LossOptions;
use crate::result::{LossResult, LostNodes, NotUnderstood};
use quorate_kubernetes::{Kind, Node, ServiceResolver};
use quorate_manifest::text::count_text;
use std::collections::BTreeSet;

/// Lists the first `limit` names and counts the rest: `a, b and 3 more`.
pub(crate) fn short_list<'a>(
    names: impl ExactSizeIterator<Item = &'a str>,
    limit: usize,
) -> String {
    let more = names.len().saturating_sub(limit);
    let text = names.take(limit).collect::<Vec<_>>().join(", ");
    if more == 0 {
        text
    } else {
        format!("{text} and {more} more")
    }
}

pub(crate) fn unknowns(model: &Model<'_>) -> Vec<NotUnderstood> {
    let from_parser = model.objects.unknown().into_iter().map(|it| NotUnderstood {
        why: it.to_string(),
        subject: it.subject,
        line: it.line,
        changes_verdict: it.changes_verdict,
    });
    let missing_namespaces = model.has_one_namespace().then(|| {
        let why = match model.objects.pods.keys().next() {
            Some(pod) => format!("The dump has only the pods of the namespace {}, so the rest of the cluster is unknown", pod.namespace),
            None => "The dump has no pods".to_owned(),
        };
        NotUnderstood::decisive("other namespaces".to_owned(), why)
    });
    let running = model.objects.pods.values().filter(|it| !it.is_finished);
    let nodes = running.filter_map(|it| it.node.as_ref());
    let on_missing_nodes = nodes
        .filter(|it| !model.objects.nodes.contains_key(*it))
        .count();
    let on_missing_nodes = (on_missing_nodes > 0).then(|| NotUnderstood {
        subject: "pods on other nodes".to_owned(),
        why: format!(
            "Skipped {} on nodes that are not in the dump",
            count_text(on_missing_nodes, "pod")
        ),
        line: 0,
        changes_verdict: false,
    });
    from_parser
        .chain(missing_namespaces)
        .chain(on_missing_nodes)
        .collect()
}

pub(crate) fn cautions(
    model: &Model<'_>,
    down_already: &[String],
    losses: &[LossResult],
) -> Vec<String> {
    let mut warnings = Vec::new();
    let (objects, command) = (model.objects, Kind::dump_command());
    let missing = Kind::ALL
        .iter()
        .filter(|it| !it.is_optional() && !objects.kinds.contains(it));
    let missing: Vec<&str> = missing.map(|it| it.resource()).collect();
    // If the complete dump command was used, a kind is missing only because the cluster has no such object.
    if !missing.is_empty() && !model.is_complete() {
        let missing = missing.join(", ");
        warnings.push(format!(
            "The dump has no {missing}. If the cluster has some, use: {command}"
        ));
    }
    if !down_already.is_empty() {
        let names = short_list(down_already.iter().map(String::as_str), 5);
        warnings.push(format!(
            "Skipped because they already have no ready pod: {names}."
        ));
    }
    if objects.serves(Kind::HTTPRoute) && !objects.kinds.contains(&Kind::HTTPRoute) {
        warnings.push("The cluster has the Gateway API, but the dump has no HTTPRoutes. To judge their hosts, also pass the output of `kubectl get gateways.gateway.networking.k8s.io,httproutes -A -o json`.".to_owned());
    }
    warnings.extend(about_zones(model));
    warnings.extend(about_providers(model));
    warnings.extend(about_unready_nodes(model));
    let pools = model
        .nodes
        .iter()
        .filter(|it| is_karpenter_node(it))
        .filter_map(|it| it.pool());
    let pools: BTreeSet<&str> = pools
        .filter(|it| !objects.node_pools.contains_key(*it))
        .collect();
    if !pools.is_empty() && losses.iter().any(|it| it.added_nodes > 0) {
        warnings.push(format!(
            "It is unknown whether Karpenter may add nodes, because the dump lacks these NodePools: {}. Save the dump and the output of `kubectl get nodepools.karpenter.sh -o json` in one directory, and pass that directory.",
            short_list(pools.into_iter(), 3)
        ));
    }
    warnings
}

fn about_zones(model: &Model<'_>) -> Option<String> {
    let ready = || model.nodes.iter().filter(|it| it.is_ready);
    let zones: BTreeSet<&str> = ready().filter_map(|it| it.zone()).collect();
    let in_fault_domains = ready().filter(|it| it.is_in_fault_domain()).count();
    let unlabeled = ready().filter(|it| it.zone().is_none()).count();
    let first = zones.first()?;
    if in_fault_domains > 0 {
        let nodes = count_text(in_fault_domains, "node");
        Some(format!(
            "The zone label of {nodes} is an Azure fault domain. Such nodes can all be in the same zone."
        ))
    } else if unlabeled > 0 {
        let nodes = count_text(unlabeled, "node");
        Some(format!(
            "The zone label is missing on {nodes}. Such nodes are assumed to survive the loss of any zone."
        ))
    } else if zones.len() == 1 && spans_providers(ready().copied()) {
        Some(format!(
            "All providers use the zone name {first}. With `--survive provider`, the verdict covers the loss of each provider."
        ))
    } else {
        (zones.len() == 1).then(|| format!("All ready nodes are in the zone {first}. If that zone is lost, every workload is down."))
    }
}

fn about_providers(model: &Model<'_>) -> Option<String> {
    let ready = || model.nodes.iter().filter(|it| it.is_ready);
    let unlabeled = ready().filter(|it| it.provider().is_none()).count();
    (1..ready().count()).contains(&unlabeled).then(|| {
        let nodes = count_text(unlabeled, "node");
        format!("The provider label is missing on {nodes}. Such nodes are assumed to survive the loss of any provider.")
    })
}

fn about_unready_nodes(model: &Model<'_>) -> Option<String> {
    let describe = |node: &&Node| match node.zone() {
        Some(zone) => format!("{} (zone {zone})", node.placement.name),
        None => node.placement.name.clone(),
    };
    let nodes: Vec<String> = model
        .nodes
        .iter()
        .filter(|it| !it.is_ready)
        .map(describe)
        .collect();
    let names = short_list(nodes.iter().map(String::as_str), 3);
    (!nodes.is_empty())
        .then(|| format!("These nodes are not ready, and count as lost in every failure: {names}."))
}

pub(crate) fn assumptions(
    model: &Model<'_>,
    evaluator: &Evaluator,
    options: &LossOptions,
    is_managed: bool,
) -> Vec<String> {
    let (detection, toleration) = (
        evaluator.timers.detection_time(),
        evaluator.timers.toleration,
    );
    let mut notes = about_cloud(model, evaluator, options);
    notes.extend([
        format!(
            "Kubernetes uses its default timeouts and API rate limits, unless the dump shows other \
             flags. It detects a lost node after {detection}; until then, Services still send \
             requests to its pods."
        ),
        format!(
            "Any lost node may be the last in its zone to be tainted. Its pods are then evicted \
             when their toleration expires, by default after {toleration}."
        ),
        format!(
            "A new pod needs the median startup time of its workload's pods. If the dump does \
             not show that time, it needs {DEFAULT_START} plus the initial delay of its probes."
        ),
        "Load, and CronJobs between their runs, are not evaluated. A workload needs no Service that only a Secret or its image names."
            .to_owned(),
    ]);
    notes.extend(about_optional_kinds(model));
    notes.extend(about_shared_volumes(model));
    notes.extend(is_managed.then(|| {
        "The dump shows no control plane nodes, so the control plane is assumed to survive every failure.".to_owned()
    }));
    notes
}

fn about_optional_kinds(model: &Model<'_>) -> Vec<String> {
    let objects = model.objects;
    let has_drivers = objects.volumes.values().any(|it| it.driver.is_some());
    let kinds = [
        (
            Kind::Ingress,
            true,
            "Ingresses, so their host names get no verdict",
        ),
        (
            Kind::ConfigMap,
            true,
            "ConfigMaps, so the calls that they configure are unknown",
        ),
        (
            Kind::CSINode,
            has_drivers,
            "CSINodes, so each node is assumed to attach any number of volumes",
        ),
    ];
    let missing = kinds
        .into_iter()
        .filter(|it| it.1 && !objects.kinds.contains(&it.0));
    missing
        .map(|it| format!("The dump has no {}.", it.2))
        .collect()
}

fn about_cloud(model: &Model<'_>, evaluator: &Evaluator, options: &LossOptions) -> Vec<String> {
    let any = |is_match: fn(&Node) -> bool| model.nodes.iter().any(|it| is_match(it));
    let nodes = if options
        .lost_nodes
        .map_or(any(is_in_cloud), |it| it == LostNodes::Deleted)
    {
        "Lost machines are gone, and the cloud deletes their Node objects. To judge machines that \
         hang or are cut off, use `--lost-nodes kept`."
    } else {
        "Lost nodes become unreachable at once, and nothing deletes their Node objects. If \
         something does, use `--lost-nodes deleted`."
    };
    let growth = if evaluator.pools.is_empty() && !any(Node::is_fargate) {
        "The dump shows no autoscaler, so no nodes are added.".to_owned()
    } else {
        format!(
            "The cloud has capacity outside the lost failure domain. A new node is ready after \
             {KARPENTER_START} with Karpenter, {FARGATE_START} on Fargate and {GROUP_START} in a node group."
        )
    };
    let upgrade = any(|node| node.pool().is_some()).then(|| {
        "An upgrade adds an equal node before it drains an old one. Only a PodDisruptionBudget \
         makes the next drain wait until the evicted pods are ready."
            .to_owned()
    });
    [nodes.to_owned(), growth]
        .into_iter()
        .chain(upgrade)
        .collect()
}

fn about_shared_volumes(model: &Model<'_>) -> Option<String> {
    let resolver = ServiceResolver::new(model.objects);
    let names = model.first_pods.iter().flat_map(|id| {
        let (name, spec) = (model.pods[*id].name, model.spec(*id));
        let is_outside = |host: Option<&String>| {
            host.and_then(|it| resolver.resolve(it, &name.namespace))
                .is_none()
        };
        let claims = model
            .volumes(*id)
            .filter(|it| it.1.is_location_assumed && is_outside(it.1.server.as_ref()));
        let server = |volume: &String| {
            spec.nfs_servers
                .iter()
                .find(|it| it.0 == *volume)
                .map(|it| &it.1)
        };
        let inline = spec
            .shared_volumes
            .iter()
            .filter(|it| is_outside(server(it)));
        let names = claims.map(|it| it.0).chain(inline);
        Vec::from_iter(names.map(|it| name.sibling(it).to_string()))
    });
    let names: BTreeSet<String> = names.collect();
    let text = short_list(names.iter().map(String::as_str), 5);
    (!names.is_empty()).then(|| format!("The dump does not show where these shared volumes are, so they are assumed to survive: {text}."))
}
