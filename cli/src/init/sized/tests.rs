//! Tests the conversion of a dump into a manifest, its workloads and the summary.

mod platforms;
mod replicas;

use super::*;
use crate::args::{Command, CommandLine};
use crate::init::questions;
use clap::Parser as _;
use quorate_manifest::manifest::{NodePool, Role};
use serde_json::{Value, json};

/// Returns the files and the worker pools.
fn design(dump: &str, flags: &str) -> (StarterFiles, Vec<NodePool>) {
    let flags = format!("--zone example.com {flags}");
    design_at("hetzner,aws,gcp", dump, &flags)
}

fn design_at(providers: &str, dump: &str, flags: &str) -> (StarterFiles, Vec<NodePool>) {
    let line = format!("quorate init --from dump --provider {providers} {flags}");
    let Command::Init(args) = CommandLine::parse_from(line.split_whitespace()).command else {
        panic!("it is init");
    };
    let cluster = questions::cluster(&args, "shop".to_owned(), &mut |_: &str| None).unwrap();
    let mut objects = Objects::with_ties().also_sanitizing();
    objects.read(&mut dump.as_bytes()).unwrap();
    let files = size_cluster(cluster, &objects, &args).unwrap();
    assert!(files.summary.lines().count() <= 30, "{}", files.summary);
    let loaded = manifest::load(files.manifest.as_bytes(), None);
    let mut pools = loaded.manifest.unwrap().spec.node_pools;
    pools.retain(|it| it.roles == [Role::Worker]);
    (files, pools)
}

fn list(items: &[Value]) -> String {
    json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()
}

fn controller(kind: &str, name: &str, replicas: u32, requests: Value, mut pod: Value) -> Value {
    pod["containers"] = json!([{"name": name, "resources": {"requests": requests}}]);
    let template = json!({"metadata": {"labels": {"app": name}}, "spec": pod});
    let spec = json!({"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template});
    json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec})
}

fn node(name: &str, provider_id: &str) -> Value {
    let status = json!({"capacity": {"cpu": "24", "memory": "175Gi"}});
    json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": {"providerID": provider_id}, "status": status})
}

fn web(replicas: u32, pod: Value) -> Value {
    controller("Deployment", "web", replicas, json!({"cpu": "500m"}), pod)
}

fn says(files: &StarterFiles, text: &str) {
    assert!(files.summary.contains(text), "{text}\n{}", files.summary);
}

const SURVIVES: &str = "also after the loss of any one provider.";

#[test]
fn kubeadm_shop_moves_without_its_platform_and_its_secrets() {
    let (files, pools) = design(include_str!("kubeadm.yaml"), "");
    says(
        &files,
        "3 worker nodes can run the 3 pods, but 1 workload may lack pods",
    );
    says(&files, "(add a standby): shop/db.");
    says(&files, "old platform: kube-system/etcd-old.");
    assert!(pools.iter().all(|it| it.disks[0].size.0 == 15 << 30));
    let workloads = files.workloads.unwrap().1;
    for gone in ["hunter2", "etcd", "local-path", "kubernetes.io/hostname"] {
        assert!(!workloads.contains(gone), "{gone}\n{workloads}");
    }
}

#[test]
fn daemon_sets_and_autoscalers_enlarge_the_cheapest_pools() {
    let at_hetzner = |items: &[Value], flags: &str| {
        let (files, pools) = design(&list(items), flags);
        says(&files, SURVIVES);
        (
            pools[0].count.unwrap(),
            pools[0].machine_type.clone().unwrap(),
            pools.len(),
        )
    };
    let spec = json!({"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "maxReplicas": 12});
    let autoscaler = json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "web"}, "spec": spec});
    let scaled = [web(3, json!({})), autoscaler];
    let smallest = (1, "cx23".to_owned(), 2);
    assert_eq!(at_hetzner(&scaled, ""), smallest);
    assert_ne!(at_hetzner(&scaled, "--max-replicas"), smallest);
    let agent = controller("DaemonSet", "agent", 1, json!({"cpu": "2"}), json!({}));
    assert_eq!(at_hetzner(&[web(3, json!({})), agent], "").1, "cx33");
}

#[test]
fn pods_that_avoid_each_other_have_nodes_after_a_loss() {
    let term = json!({"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "web"}}});
    let pod = json!({"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}});
    let (files, pools) = design(&list(&[web(4, pod)]), "");
    says(&files, SURVIVES);
    let counts = || pools.iter().filter_map(|it| it.count);
    assert_eq!(counts().sum::<u32>() - counts().max().unwrap(), 4);
}

#[test]
fn gpus_architectures_labels_and_taints_get_their_own_pools() {
    let taint = json!({"key": "team", "value": "ml", "effect": "NoSchedule"});
    let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a", "labels": {"team": "ml"}}, "spec": {"taints": [taint]}});
    let rules = json!({"nodeName": "a", "nodeSelector": {"team": "ml"}, "tolerations": [taint]});
    let gpu = json!({"nvidia.com/gpu": "1"});
    let model = controller("ReplicaSet", "model", 1, gpu, rules);
    let owner =
        json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "model", "controller": true});
    let metadata = json!({"name": "model-1", "ownerReferences": [owner]});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": model["spec"]["template"]["spec"]});
    let arm = web(2, json!({"nodeSelector": {"kubernetes.io/arch": "arm64"}}));
    let (files, mut pools) = design(&list(&[node, pod, arm]), "");
    says(&files, SURVIVES);
    assert!(files.manifest.contains("machineType: cax11") && !files.manifest.contains("failover:"));
    pools.retain(|it| !it.extended_resources.is_empty());
    assert_eq!(pools.len(), 2);
    assert!(
        pools
            .iter()
            .all(|it| it.labels["team"] == "ml" && it.taints[0].key == "team")
    );
}

#[test]
fn workloads_that_more_nodes_do_not_help_are_named() {
    let set = controller("StatefulSet", "queue", 1, json!({"cpu": "1"}), json!({}));
    let files = design(&list(&[set]), "").0;
    says(&files, "deletes lost Nodes (add replicas): default/queue.");

    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "alone"}, "spec": {"containers": [{"name": "a"}]}});
    let files = design(&list(&[pod]), "").0;
    says(&files, "it is unknown whether");
    says(&files, "replaces the pods of default/alone is missing");

    let huge = controller("Deployment", "huge", 1, json!({"cpu": "900"}), json!({}));
    let files = design(&list(&[huge, web(2, json!({}))]), "").0;
    says(
        &files,
        "No node can run them (`quorate check` says why): default/huge.",
    );
    assert_eq!(files.exit, Exit::Failed);
}

#[test]
fn webhook_that_can_block_itself_changes_the_verdict() {
    let dump = include_str!("../../../../scenarios/dumps/shop.yaml");
    let files = design(dump, "").0;
    says(&files, "but 1 workload may lack pods");
    says(&files, "(exempt their namespace): policy/admission.");
    assert!(!files.summary.contains("--zone"));
}

#[test]
fn design_without_load_balancers_says_what_is_missing() {
    let files = design_at("hetzner,aws,gcp", &list(&[web(2, json!({}))]), "").0;
    assert!(!files.manifest.contains("resilience:"));
    says(&files, "Use --zone to add load balancers.");
}
