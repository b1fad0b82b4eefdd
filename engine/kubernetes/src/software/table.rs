//! The known software. `docs/reference/software.md` lists each row with its source.

use super::Matcher::{Key, Label, Named, Owner};
use super::{Needed, ShardDomain, Shards, Software};
use quorate_manifest::time::Span;

/// The owner kinds whose pods keep their names and their volumes when they are recreated.
pub(super) const STATEFUL_OWNERS: [&str; 2] = [
    "Cluster.postgresql.cnpg.io",
    "StrimziPodSet.core.strimzi.io",
];

/// Substrings of the names of images whose replicas do not share data without further setup.
pub(super) const DATA_STORES: &str = "activemq cassandra clickhouse cockroach consul couch \
    dragonfly elasticsearch etcd grafana influx kafka keydb mariadb memcached minio mongo \
    mosquitto mssql mysql nats neo4j opensearch percona pgvector postgis postgres prometheus \
    qdrant rabbitmq redis scylla solr timescale valkey vault zookeeper";

/// The names of database images.
pub(super) const DATABASES: &str = "cassandra clickhouse clickhouse-server cockroach couchdb etcd \
    influxdb mariadb mariadb-galera minio mongo mongodb mongodb-community-server mysql \
    mysql-server neo4j percona percona-server pgvector postgis postgres postgresql \
    postgresql-repmgr qdrant scylla spilo timescaledb timescaledb-ha";

const ONE_POD: Software = Software {
    name: "",
    members: "pods",
    matcher: Key(""),
    namespace_prefix: "",
    has_volume: None,
    cluster_label: None,
    member_label: None,
    shards: None,
    needs: Some(Needed::Pods(1)),
    failover: None,
    operator: &[],
    role_labels: &[],
    ephemeral: false,
    is_recreated: false,
    logs_to_node: false,
    releases_budget: false,
    assumes: None,
    source: "",
};

const MAJORITY: Software = Software {
    members: "members",
    needs: Some(Needed::Majority),
    ..ONE_POD
};

const EPHEMERAL: Software = Software {
    needs: None,
    ephemeral: true,
    ..ONE_POD
};

const POSTGRESQL: Software = Software {
    members: "instances",
    assumes: Some("one instance can accept writes without a synchronous standby"),
    ..ONE_POD
};

const PATRONI: Software = Software {
    name: "Patroni",
    // The defaults of `ttl` and `loop_wait`.
    failover: Some(Span::from_secs(30 + 10)),
    source: "https://github.com/patroni/patroni/blob/master/docs/dynamic_configuration.rst",
    ..POSTGRESQL
};

const KAFKA: Software = Software {
    name: "Kafka",
    cluster_label: Some("strimzi.io/cluster"),
    source: "https://kafka.apache.org/43/operations/kraft/",
    ..MAJORITY
};

const ELASTICSEARCH: Software = Software {
    name: "Elasticsearch",
    cluster_label: Some("elasticsearch.k8s.elastic.co/cluster-name"),
    needs: None,
    assumes: Some("each shard has a replica in another failure domain"),
    source: "https://github.com/elastic/cloud-on-k8s/blob/main/pkg/controller/elasticsearch/label/label.go",
    ..ONE_POD
};

const VAULT: Software = Software {
    name: "Vault",
    matcher: Named("vault"),
    failover: Some(Span::from_secs(30)),
    role_labels: &["vault-active"],
    assumes: Some("a standby takes over within 30s and a new pod unseals itself"),
    source: "https://developer.hashicorp.com/vault/docs/internals/integrated-storage",
    ..MAJORITY
};

const MONITORING: Software = Software {
    source: "https://prometheus-operator.dev/docs/platform/high-availability/",
    ..ONE_POD
};

/// Rook runs one Ceph cluster per namespace, and a Deployment for each daemon.
const CEPH: Software = Software {
    name: "Ceph",
    cluster_label: Some("app"),
    member_label: Some("ceph_daemon_id"),
    source: "https://github.com/rook/rook/blob/master/design/ceph/ceph-managed-disruptionbudgets.md",
    ..ONE_POD
};

const CEPH_AGENT: Software = Software {
    name: "Ceph",
    source: "https://github.com/rook/rook/blob/master/pkg/operator/ceph/cluster/nodedaemon/add.go",
    ..EPHEMERAL
};

const REDIS_CLUSTER: Software = Software {
    name: "Redis Cluster",
    needs: None,
    // The smallest cluster has three shards.
    shards: Some(Shards {
        across: ShardDomain::Pod,
        redundant_from: 6,
    }),
    assumes: Some("each shard has a replica if there are at least six pods"),
    source: "https://redis.io/topics/cluster-spec/",
    ..ONE_POD
};

pub(super) static TABLE: &[Software] = &[
    Software {
        name: "CloudNativePG",
        matcher: Label("cnpg.io/podRole", "instance"),
        // Measured in the lab, from the moment at which the primary's pod was not ready.
        failover: Some(Span::from_secs(42)),
        operator: &["cloudnative-pg", "cnpg-controller-manager"],
        role_labels: &["cnpg.io/instanceRole"],
        releases_budget: true,
        source: "https://github.com/cloudnative-pg/cloudnative-pg/blob/main/docs/src/failover.md",
        ..POSTGRESQL
    },
    // Zalando's operator. The sources are its files pkg/util/config/config.go and pkg/controller/node.go.
    Software {
        matcher: Label("application", "spilo"),
        role_labels: &["spilo-role"],
        releases_budget: true,
        ..PATRONI
    },
    // Crunchy Data's operator, which has a StatefulSet for each instance.
    Software {
        matcher: Key("postgres-operator.crunchydata.com/patroni"),
        cluster_label: Some("postgres-operator.crunchydata.com/cluster"),
        role_labels: &["postgres-operator.crunchydata.com/role"],
        ..PATRONI
    },
    Software {
        members: "controllers",
        matcher: Label("strimzi.io/controller-role", "true"),
        ..KAFKA
    },
    Software {
        members: "brokers",
        matcher: Label("strimzi.io/broker-role", "true"),
        needs: None,
        assumes: Some("each partition keeps `min.insync.replicas` while most brokers run"),
        ..KAFKA
    },
    Software {
        members: "master-eligible nodes",
        matcher: Label("elasticsearch.k8s.elastic.co/node-master", "true"),
        needs: Some(Needed::Majority),
        source: "https://elastic.co/docs/deploy-manage/distributed-architecture/discovery-cluster-formation/modules-discovery-voting",
        ..ELASTICSEARCH
    },
    Software {
        members: "data nodes",
        matcher: Label("elasticsearch.k8s.elastic.co/node-data", "true"),
        ..ELASTICSEARCH
    },
    Software {
        members: "hot data nodes",
        matcher: Label("elasticsearch.k8s.elastic.co/node-data_hot", "true"),
        ..ELASTICSEARCH
    },
    Software {
        members: "warm data nodes",
        matcher: Label("elasticsearch.k8s.elastic.co/node-data_warm", "true"),
        ..ELASTICSEARCH
    },
    // OpenShift's operator, which has a Deployment for each data node.
    Software {
        members: "master-eligible nodes",
        matcher: Label("es-node-master", "true"),
        cluster_label: Some("cluster-name"),
        needs: Some(Needed::Majority),
        source: "https://elastic.co/docs/deploy-manage/distributed-architecture/discovery-cluster-formation/modules-discovery-voting",
        ..ELASTICSEARCH
    },
    Software {
        members: "data nodes",
        matcher: Label("es-node-data", "true"),
        cluster_label: Some("cluster-name"),
        source: "https://elastic.co/docs/deploy-manage/distributed-architecture/discovery-cluster-formation/modules-discovery-voting",
        ..ELASTICSEARCH
    },
    Software {
        members: "monitors",
        matcher: Label("app", "rook-ceph-mon"),
        needs: Some(Needed::Majority),
        ..CEPH
    },
    Software {
        members: "OSDs",
        matcher: Label("app", "rook-ceph-osd"),
        needs: None,
        shards: Some(Shards {
            across: ShardDomain::Node,
            redundant_from: 3,
        }),
        assumes: Some("each pool survives the loss of one node if at least three nodes have OSDs"),
        ..CEPH
    },
    Software {
        members: "managers",
        matcher: Label("app", "rook-ceph-mgr"),
        role_labels: &["mgr_role"],
        logs_to_node: true,
        ..CEPH
    },
    Software {
        members: "metadata servers",
        matcher: Label("app", "rook-ceph-mds"),
        cluster_label: Some("rook_file_system"),
        // Rook runs a standby for each active server.
        needs: Some(Needed::Percent(50)),
        logs_to_node: true,
        ..CEPH
    },
    Software {
        matcher: Label("app", "rook-ceph-rgw"),
        cluster_label: None,
        logs_to_node: true,
        ..CEPH
    },
    Software {
        matcher: Label("app", "rook-ceph-crashcollector"),
        ..CEPH_AGENT
    },
    Software {
        matcher: Label("app", "rook-ceph-exporter"),
        ..CEPH_AGENT
    },
    // Mimir, Loki and Cortex, which have a StatefulSet for each zone.
    Software {
        name: "RolloutGroup",
        matcher: Key("rollout-group"),
        cluster_label: Some("rollout-group"),
        member_label: Some("zone"),
        needs: None,
        shards: Some(Shards {
            across: ShardDomain::Workload,
            redundant_from: 3,
        }),
        assumes: Some("zone-aware replication is enabled"),
        source: "https://grafana.com/docs/mimir/latest/configure/configure-zone-aware-replication",
        ..ONE_POD
    },
    Software {
        matcher: Named("redis-cluster"),
        ..REDIS_CLUSTER
    },
    Software {
        matcher: Named("valkey-cluster"),
        ..REDIS_CLUSTER
    },
    Software {
        name: "Qdrant",
        matcher: Named("qdrant"),
        needs: None,
        // By default, a shard has no replica.
        shards: Some(Shards {
            across: ShardDomain::Pod,
            redundant_from: usize::MAX,
        }),
        source: "https://github.com/qdrant/qdrant/issues/4357",
        ..ONE_POD
    },
    Software {
        name: "RabbitMQ",
        matcher: Named("rabbitmq"),
        assumes: Some("its queues are quorum queues with a replica on each member"),
        source: "https://www.rabbitmq.com/docs/quorum-queues#leader-election",
        ..MAJORITY
    },
    Software {
        name: "ZooKeeper",
        matcher: Named("zookeeper"),
        source: "https://zookeeper.apache.org/doc/current/zookeeperAdmin.html",
        ..MAJORITY
    },
    Software {
        name: "etcd",
        matcher: Named("etcd"),
        source: "https://etcd.io/docs/v3.5/faq/",
        ..MAJORITY
    },
    Software {
        has_volume: Some(true),
        ..VAULT
    },
    Software {
        has_volume: Some(false),
        needs: Some(Needed::Pods(1)),
        source: "https://github.com/hashicorp/vault-helm/blob/main/templates/_helpers.tpl",
        ..VAULT
    },
    Software {
        name: "Redis Sentinel",
        matcher: Named("sentinel"),
        // `down-after-milliseconds` in Bitnami's chart. The chart redis-ha has 10 s.
        failover: Some(Span::from_secs(60)),
        role_labels: &["isMaster"],
        source: "https://redis.io/topics/sentinel",
        ..MAJORITY
    },
    Software {
        name: "NATS JetStream",
        matcher: Named("nats"),
        has_volume: Some(true),
        assumes: Some("each stream has a replica on each member"),
        source: "https://docs.nats.io/jetstream/clustering",
        ..MAJORITY
    },
    Software {
        name: "Prometheus",
        matcher: Label("app.kubernetes.io/name", "prometheus"),
        ..MONITORING
    },
    Software {
        name: "Alertmanager",
        matcher: Named("alertmanager"),
        ..MONITORING
    },
    Software {
        name: "Argo Rollouts",
        needs: None,
        matcher: Key("rollouts-pod-template-hash"),
        role_labels: &["rollouts-pod-template-hash"],
        source: "https://github.com/argoproj/argo-rollouts/blob/master/pkg/apis/rollouts/v1alpha1/types.go",
        ..ONE_POD
    },
    Software {
        name: "OpenShift",
        needs: None,
        matcher: Owner("DeploymentConfig.apps.openshift.io"),
        source: "https://github.com/openshift/openshift-docs/blob/main/modules/deployments-deploymentconfigs.adoc",
        ..ONE_POD
    },
    // OpenShift's budgets count these guard pods, because a drain does not evict static pods.
    Software {
        name: "OpenShift",
        matcher: Label("app", "guard"),
        namespace_prefix: "openshift-",
        is_recreated: true,
        source: "https://github.com/openshift/library-go/blob/master/pkg/operator/staticpod/controller/guard/manifests/guard-pod.yaml",
        ..EPHEMERAL
    },
    Software {
        name: "Operator Lifecycle Manager",
        matcher: Key("olm.catalogSource"),
        is_recreated: true,
        assumes: Some("it replaces an evicted catalog pod, as releases since May 2024 do"),
        source: "https://github.com/operator-framework/operator-lifecycle-manager/issues/3208",
        ..ONE_POD
    },
    Software {
        name: "Longhorn",
        matcher: Label("longhorn.io/component", "instance-manager"),
        releases_budget: true,
        assumes: Some("no drained node has the last healthy replica of a volume"),
        source: "https://github.com/longhorn/longhorn-manager/blob/master/types/setting.go",
        ..EPHEMERAL
    },
    Software {
        name: "KEDA",
        matcher: Key("scaledjob.keda.sh/name"),
        source: "https://github.com/kedacore/keda/blob/main/pkg/scaling/executor/scale_jobs.go",
        ..EPHEMERAL
    },
];
