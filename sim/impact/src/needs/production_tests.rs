//! Tests of realistic clusters on EKS, GKE and AKS. Each test first lists the weaknesses that were planted.

use super::tests::fixture::*;
use crate::LossVerdict;
use serde_json::json;

fn daemon(path: &str) -> App {
    app("apps/v1/DaemonSet", path).pod(json!({"tolerations": [{"operator": "Exists"}]}))
}

#[test]
fn eks_with_karpenter() {
    let faults = [
        "zone-b StatefulSet queue/jobs-server",
        "zone-a Deployment monitoring/grafana",
    ];
    let workers = "a1 a2 a3 a4 a5 b1 b2 b3 b4 c1 c2 c3 c4";
    let dump = Dump::new()
        .nodes("a0 b0 c0", "aws", "eks.amazonaws.com/nodegroup=system")
        .nodes(workers, "aws", "karpenter.sh/nodepool=default")
        .and(object("karpenter.sh/v1/NodePool", "default", json!({})))
        .run(daemon("kube-system/aws-node"), workers)
        .run(deployment("kube-system/karpenter"), "a0 b0")
        .run(deployment("kube-system/coredns"), "a0 c0")
        .run(deployment("kyverno/admission"), "a0 b0 c0")
        .webhook("kyverno/admission")
        .run(stateful("argocd/application-controller"), "c1")
        .cloudnative_pg("a1 b1 c1", "b0")
        .kafka("a2 b2 c2", "a3 b3 c3")
        .run(
            stateful("queue/jobs-server")
                .labels("app.kubernetes.io/component=rabbitmq")
                .disks(),
            "b1 b4 c4",
        )
        .run(
            stateful("monitoring/k8s")
                .labels("app.kubernetes.io/name=prometheus")
                .disks(),
            "a4 b4",
        )
        .run(deployment("monitoring/grafana").pod(mount("grafana")), "a5")
        .disk("monitoring/grafana", "a5")
        .run(daemon("monitoring/dcgm"), "c4")
        .service("monitoring/dcgm-exporter", "app=dcgm")
        .run(
            app("argoproj.io/v1alpha1/Rollout", "shop/web")
                .cpu(3)
                .declare("needs", "100%"),
            workers,
        )
        .budget("shop/web", "app=web", "maxUnavailable", 1)
        .run(
            app("batch/v1/Job", "shop/resize-x7").labels("scaledjob.keda.sh/name=resize"),
            "a2",
        )
        .run(
            app("v1/Pod", "ci/runner").pod(json!({"restartPolicy": "Never"})),
            "b2",
        );
    let found = dump.assess();
    expect(&found, &faults);
    assert!(found.blocked_drains.is_empty());
}

#[test]
fn regional_gke() {
    let faults = ["zone-a Deployment cms/site"];
    let filestore = json!({"driver": "filestore.csi.storage.gke.io", "volumeHandle": "modeInstance/us-east1-a/media/share"});
    let mut dump = Dump::new()
        .nodes(
            "a1 a2 a3 b1 b2 b3 c1 c2 c3",
            "gce",
            "cloud.google.com/gke-nodepool=default",
        )
        .run(deployment("kube-system/kube-dns"), "a1 b1")
        .run(stateful("gke-managed-cim/kube-state-metrics"), "c1")
        .run(deployment("istio-system/istiod"), "a2 c2")
        .webhook("istio-system/istiod")
        .run(
            stateful("db/users").labels("application=spilo").disks(),
            "a1:spilo-role=master b1:spilo-role=replica",
        )
        .service("db/users-repl", "spilo-role=replica")
        .budget(
            "db/postgres-users-pdb",
            "spilo-role=master",
            "minAvailable",
            1,
        )
        .run(deployment("cms/site").pod(mount("media")), "a3 b3 c3")
        .volume(
            "cms/media",
            json!({"accessModes": ["ReadWriteMany"], "csi": filestore}),
        );
    let eck = "elasticsearch.k8s.elastic.co";
    for zone in ["a", "b", "c"] {
        for (role, node) in [("master", 2), ("data", 3)] {
            let name = format!("logs-es-{role}-{zone}");
            let path = format!("search/{name}");
            let set =
                stateful(&path).labels(&format!("{eck}/cluster-name=logs,{eck}/node-{role}=true"));
            dump = dump
                .run(set.disks(), &format!("{zone}{node}"))
                .headless(&path, &format!("app={name}"));
        }
    }
    let found = dump
        .budget(
            "search/logs-es-default",
            &format!("{eck}/cluster-name=logs"),
            "minAvailable",
            5,
        )
        .assess();
    expect(&found, &faults);
    expect_seconds(&found, "zone-a", "db/users", 55);
    assert!(found.blocked_drains.is_empty());
}

#[test]
fn gke_autopilot() {
    let faults = [];
    let nodes = "gk3-a1 gk3-a2 gk3-a3 gk3-b1 gk3-b2 gk3-b3 gk3-c1 gk3-c2 gk3-c3";
    let packed =
        |app: App| app.pod(json!({"schedulerName": "gke.io/optimize-utilization-scheduler"}));
    let dump = Dump::new()
        .nodes(nodes, "gce", "cloud.google.com/gke-nodepool=pool-2")
        .run(packed(deployment("kube-system/kube-dns")), "gk3-a1 gk3-b1")
        .run(
            packed(stateful("gke-managed-cim/kube-state-metrics")),
            "gk3-c1",
        )
        .run(packed(deployment("shop/web")).cpu(3), nodes)
        .run(packed(deployment("shop/mailer")).cpu(1), "gk3-a2")
        .run(
            packed(deployment("spare/pause"))
                .cpu(1)
                .pod(json!({"priority": -10})),
            "gk3-b2",
        )
        .run(packed(stateful("bus/nats")).disks(), "gk3-a3 gk3-b3 gk3-c3");
    expect(&dump.assess(), &faults);
}

#[test]
fn aks() {
    let faults = ["zone-a StatefulSet cache/redis-node"];
    let redis = json!({"containers": [{"name": "redis"}, {"name": "sentinel"}]});
    let dump = Dump::new()
        .nodes("a0 b0 c0", "azure", "kubernetes.azure.com/agentpool=system")
        .nodes(
            "a1 a2 b1 b2 c1",
            "azure",
            "kubernetes.azure.com/agentpool=user",
        )
        .run(deployment("kube-system/coredns"), "a0 b0")
        .run(deployment("keda/keda-operator"), "c0")
        .run(deployment("ingress/nginx"), "a1 b1")
        .run(
            stateful("cache/redis-node").pod(redis).disks(),
            "a1:isMaster=true a2 b1",
        )
        .service("cache/redis-master", "isMaster=true")
        .run(
            stateful("vault/vault").disks(),
            "a2:vault-active=false b2:vault-active=true c1:vault-active=false",
        )
        .service("vault/vault-active", "vault-active=true")
        .budget("vault/vault", "app=vault", "maxUnavailable", 1)
        .run(stateful("solr/zookeeper").disks(), "a1 b1 c1")
        .run(stateful("apisix/etcd").disks(), "a2 b2 c1");
    let found = dump.assess();
    expect(&found, &faults);
    expect_seconds(&found, "node-a1", "redis-node", 60);
}

#[test]
fn shards_without_replicas_are_unknown_until_a_need_is_declared() {
    let verdict = |app: App| small().run(app.disks(), "a1 b1 c1").assess().verdict;
    let qdrant = || stateful("search/qdrant");
    assert_eq!(verdict(qdrant()), LossVerdict::Unknown);
    let declared = qdrant().declare("needs", "2");
    assert_eq!(verdict(declared), LossVerdict::Survives);
}

#[test]
fn etcd_of_kops_loses_its_quorum_with_a_zone() {
    let etcd = app("v1/Node", "kube-system/etcd").labels("k8s-app=etcd-manager-main");
    expect(
        &small().run(etcd, "a1 a2 b1").assess(),
        &["zone-a the control plane"],
    );
}

#[test]
fn node_without_a_provider_among_others_gets_a_caution() {
    let dump = small().nodes("d1", "", "quorate.dev/provider=hetzner");
    let cautions = dump.run(deployment("shop/web"), "a1").assess().cautions;
    assert!(
        cautions
            .concat()
            .contains("provider label is missing on 4 nodes"),
        "{cautions:?}"
    );
}
