//! Designs that cannot keep their data. The failure table, the objectives, `check` and the simulated world must all
//! agree on that.

use crate::availability::{few_samples, subject};
use crate::common::table_of;
use crate::small_cluster::small_cluster;
use quorate_manifest::diagnostic::Severity;
use quorate_model::domains::DomainKind;
use quorate_planning::availability::{SubjectKind, availability, workload_losses};
use quorate_planning::data::PlanningData;
use quorate_planning::design::Design;
use quorate_planning::failures::impact::ImpactLevel;
use quorate_planning::failures::{FailureTable, LossRow};
use quorate_planning::objectives::loss_objectives;
use quorate_planning::simulated_losses::{IntactCluster, simulate_loss};
use serde_json::{Value, json};

/// A design with a control plane at each of three clouds, and its failure table.
struct Evaluated(Design, FailureTable);

fn pool(name: &str, provider: &str, role: &str, count: u32) -> Value {
    let (region, machine) = match provider {
        "aws" => ("eu-central-1", "t3.large"),
        "gcp" => ("europe-west3", "e2-standard-2"),
        _ => ("westeurope", "Standard_D4s_v5"),
    };
    json!({"name": name, "provider": provider, "region": region, "machineType": machine,
           "image": "debian-12", "count": count, "roles": [role], "disks": [{"size": "100Gi"}]})
}

fn workers(counts: &[u32]) -> Vec<Value> {
    let of = |(at, count): (&str, &u32)| pool(&format!("w-{at}"), at, "worker", *count);
    ["aws", "gcp", "az"]
        .into_iter()
        .zip(counts)
        .map(of)
        .collect()
}

fn stateful(replicas: u32, size: &str) -> Value {
    json!({"name": "db", "replicas": replicas, "requests": {"cpu": "100m", "memory": "128Mi"},
           "data": {"size": size}, "spread": {"across": "provider"}})
}

/// Two pods with data, of which one is enough.
fn one_of_two(size: &str) -> Value {
    let mut workload = stateful(2, size);
    workload["minAvailable"] = json!(1);
    workload
}

fn database(replicas: u32) -> Value {
    let mut database = stateful(replicas, "10Gi");
    database["data"]["replication"] = json!({"lag": "0s", "failover": "30s"});
    database
}

impl Evaluated {
    fn new(mut pools: Vec<Value>, storage: Value, workload: Value, resilience: Value) -> Self {
        let control = |at| pool(&format!("cp-{at}"), at, "control-plane", 1);
        pools.extend(["aws", "gcp", "az"].map(control));
        pools.extend(["aws", "gcp"].map(|at| pool(&format!("lb-{at}"), at, "load-balancer", 1)));
        let design = small_cluster(&json!({
            "kubernetes": {"version": "1.35.2", "etcd": {"heartbeat": "300ms"}},
            "providers": [{"name": "aws", "type": "aws"}, {"name": "gcp", "type": "gcp"},
                          {"name": "az", "type": "azure"}, {"name": "cf", "type": "cloudflare"}],
            "nodePools": pools, "storage": storage, "workloads": [workload],
            "loadBalancers": [{"name": "api", "pools": ["lb-aws", "lb-gcp"],
                               "roles": [{"name": "api", "kind": "api", "port": 6443}]}],
            "dns": [{"provider": "cf", "zone": "example.com", "hostname": "api", "loadBalancer": "api",
                     "healthCheck": {"interval": "10s", "threshold": 3, "timeout": "2s"}}],
            "resilience": resilience}));
        let table = table_of(&design);
        Self(design, table)
    }

    fn row(&self, kind: DomainKind, name: &str) -> &LossRow {
        let at = self.0.domain(kind, name).expect("the domain");
        self.1.row_of(&self.0.domains[at]).expect("its row")
    }

    fn met(&self) -> Vec<bool> {
        let objectives = loss_objectives(&self.0, &self.1);
        objectives.iter().map(|objective| objective.met).collect()
    }

    fn errors(&self) -> Vec<&'static str> {
        let found = quorate_validate::validate(&self.0.manifest).into_iter();
        let errors = found.filter(|finding| finding.severity == Severity::Error);
        errors.map(|finding| finding.code).collect()
    }

    fn cell(&self, lost: &str, column: usize) -> String {
        let section = self.1.section();
        let table = section.tables().next().expect("the table of losses");
        let row = table.rows.iter().find(|row| row[0].text.starts_with(lost));
        row.expect("the row")[column].text.clone()
    }

    fn assert_simulation_agrees(&self, kind: DomainKind) {
        let mut cluster = IntactCluster::with_seed(1);
        let mut claims = 0;
        for domain in self.0.domains.iter().filter(|domain| domain.kind == kind) {
            let row = self.row(kind, &domain.name);
            let loss = simulate_loss(&self.0.manifest, domain, row, &mut cluster);
            assert_eq!(loss.differences, Vec::<String>::new());
            claims += loss.claims;
        }
        assert!(claims > 0, "nothing was compared");
    }
}

const WORKLOADS: usize = 6;
const VOLUMES: usize = 7;

fn ceph(replicas: u32) -> Value {
    json!({"engine": "rook-ceph", "replicas": replicas})
}

fn survive() -> Value {
    json!({"survive": "provider", "rpo": "0s"})
}

#[test]
fn monitors_at_two_providers_have_no_quorum_without_one() {
    let evaluated = Evaluated::new(workers(&[2, 1]), ceph(2), one_of_two("10Gi"), survive());
    assert_eq!(evaluated.errors(), ["ceph-monitors-in-two-places"]);
    assert_eq!(
        evaluated.met(),
        [false, true],
        "it stops, and loses nothing"
    );
    let level = |name| evaluated.row(DomainKind::Provider, name).impact.workloads[0].level;
    assert_eq!(level("aws"), ImpactLevel::Down);
    assert_eq!(level("gcp"), ImpactLevel::Degraded);
    assert_eq!(
        evaluated.cell("provider aws", VOLUMES),
        "db: 1 of 2 replicas, 2 not writable; Ceph's monitors: 1 of 3"
    );
    evaluated.assert_simulation_agrees(DomainKind::Provider);

    let third = Evaluated::new(workers(&[2, 1, 1]), ceph(2), one_of_two("10Gi"), survive());
    assert_eq!((third.errors(), third.met()), (vec![], vec![true, true]));
}

#[test]
fn ceph_below_min_size_takes_no_writes_until_it_has_rebuilt() {
    let mut pools = workers(&[2, 1, 1]);
    pools[2]["disks"] = json!([]);
    let evaluated = Evaluated::new(
        pools,
        ceph(3),
        stateful(1, "10Gi"),
        json!({"survive": "node"}),
    );
    assert_eq!(evaluated.met(), [false]);
    let volumes = |node| &evaluated.row(DomainKind::Node, node).impact.volumes[0];
    // Only aws has another worker for the second replica.
    for (node, unwritable, until_rebuilt) in [
        ("shop/w-aws/2", 1, true),
        ("shop/w-gcp/1", 1, false),
        ("shop/w-az/1", 0, false),
    ] {
        let found = (volumes(node).unwritable, volumes(node).until_rebuilt);
        assert_eq!(found, (unwritable, until_rebuilt), "{node}");
    }
}

#[test]
fn pod_with_a_volume_moves_with_longhorn_and_not_with_ceph() {
    let mut single = stateful(1, "10Gi");
    single["prefer"] = json!({"provider": "aws"});
    for (engine, survives, text) in [
        ("longhorn", true, "db 1 of 1, 1 moved"),
        ("rook-ceph", false, "db 0 of 1, 1 stuck on lost nodes"),
    ] {
        let storage = json!({"engine": engine});
        let evaluated = Evaluated::new(workers(&[1, 1, 1]), storage, single.clone(), survive());
        assert_eq!(evaluated.met(), [survives, true], "{engine}");
        assert_eq!(evaluated.cell("provider aws", WORKLOADS), text);
        let actions = &evaluated.row(DomainKind::Provider, "aws").actions;
        let taints = actions.iter().any(|act| act.contains("out-of-service"));
        assert_eq!(taints, !survives, "{actions:?}");
        evaluated.assert_simulation_agrees(DomainKind::Provider);
    }
}

#[test]
fn database_on_local_disks_survives_with_its_other_pods() {
    let objectives = json!({"survive": "provider", "rto": "5m", "rpo": "0s"});
    let evaluated = Evaluated::new(workers(&[2, 2, 2]), Value::Null, database(3), objectives);
    assert_eq!(
        (evaluated.errors(), evaluated.met()),
        (vec![], vec![true; 3])
    );
    assert_eq!(
        evaluated.cell("provider aws", VOLUMES),
        "db: 2 of 3 volumes left"
    );
    evaluated.assert_simulation_agrees(DomainKind::Provider);

    // A replica takes over through the API.
    let mut pairs = evaluated.1.pairs.iter().map(|row| &row.impact);
    let pair = pairs.find(|it| !it.has_quorum() && it.workloads[0].failover.is_some());
    let served = &pair.expect("two members and a pod are lost").workloads[0];
    assert_eq!((served.placed, served.level), (0, ImpactLevel::Down));
    assert!(served.placed_at_best > 0, "the primary may be left");

    // Without replication, each volume has unique data.
    let plain = Evaluated::new(
        workers(&[2, 2, 2]),
        Value::Null,
        stateful(3, "10Gi"),
        survive(),
    );
    assert_eq!(plain.errors(), ["data-without-storage"]);
    assert_eq!(plain.met(), [false, false]);

    let down = |evaluated: &Evaluated| {
        let mut options = few_samples();
        options.workload_losses = workload_losses(&evaluated.0, &evaluated.1);
        let found = availability(&evaluated.0, &PlanningData::built_in(), &options);
        subject(&found, SubjectKind::Volume, "db").unavailability
    };
    assert!(down(&evaluated) > 0.0 && down(&evaluated) * 1_000.0 < down(&plain));
}

#[test]
fn local_database_beside_replicated_storage_has_one_replica_on_each_system_disk() {
    for storage in [json!({"engine": "longhorn"}), ceph(3)] {
        let evaluated = |size: &str| {
            let mut local = database(3);
            local["data"]["local"] = json!(true);
            local["data"]["size"] = json!(size);
            let mut pools = workers(&[1, 1, 1]);
            for pool in &mut pools {
                pool["disks"] = json!([{"size": "15Gi"}]);
            }
            Evaluated::new(pools, storage.clone(), local, survive())
        };
        // The system disks have 40, 50 and 30 GiB.
        let fitting = evaluated("20Gi");
        assert_eq!((fitting.errors(), fitting.met()), (vec![], vec![true; 2]));
        let left = &fitting.row(DomainKind::Provider, "aws").impact.volumes[0];
        assert_eq!((left.replicas, left.gone, left.data_lost), (1, 1, false));
        fitting.assert_simulation_agrees(DomainKind::Provider);
        assert_eq!(evaluated("35Gi").1.intact.volumes[0].without_capacity, 1);
    }
}

#[test]
fn loss_of_all_spot_machines_counts_for_lost_data_only() {
    let evaluated = |spot_pools: usize| {
        let mut pools = workers(&[1, 1, 1]);
        for pool in &mut pools[..spot_pools] {
            pool["spot"] = json!(true);
        }
        let storage = json!({"engine": "longhorn"});
        Evaluated::new(pools, storage, stateful(2, "10Gi"), survive())
    };
    let all = evaluated(3);
    assert_eq!(all.errors(), ["storage-on-spot"]);
    assert_eq!(all.met(), [true, false]);
    let lost = "spot pools w-aws, w-az and w-gcp";
    assert_eq!(all.cell(lost, VOLUMES), "db: 0 of 3 replicas, 2 lost");
    all.assert_simulation_agrees(DomainKind::Spot);
    let found = availability(&all.0, &PlanningData::built_in(), &few_samples());
    assert!(found.rates.iter().any(|rate| rate.name == "spot.outages"));

    let some = evaluated(2);
    assert_eq!((some.errors(), some.met()), (vec![], vec![true, true]));
    let domains = evaluated(0).0.domains;
    assert!(domains.iter().all(|it| it.kind != DomainKind::Spot));
}

#[test]
fn volumes_that_fit_no_disk_meet_no_objective() {
    // Each of three workers has 100Gi.
    let longhorn = json!({"engine": "longhorn"});
    for (storage, size, without_capacity, fewest) in [
        (&longhorn, "50Gi", 0, 3),
        (&longhorn, "51Gi", 1, 0),
        (&longhorn, "101Gi", 2, 0),
        (&ceph(3), "50Gi", 0, 3),
        (&ceph(3), "51Gi", 2, 0),
        (&Value::Null, "101Gi", 2, 0),
    ] {
        let workload = one_of_two(size);
        let evaluated = Evaluated::new(workers(&[1, 1, 1]), storage.clone(), workload, survive());
        let whole = &evaluated.1.intact.volumes[0];
        let found = (whole.without_capacity, whole.fewest, whole.gone);
        assert_eq!(found, (without_capacity, fewest, 0), "{storage} {size}");
        let fits = without_capacity == 0;
        assert_eq!(evaluated.met(), [fits, fits], "{storage} {size}");
        let never_works = evaluated
            .1
            .lead_text()
            .starts_with("Down even without a loss");
        assert_eq!(never_works, !fits, "{storage} {size}");
        let found = quorate_validate::validate(&evaluated.0.manifest);
        let reported = found.iter().any(|it| it.code.starts_with("volume"));
        assert_eq!(reported, !fits, "{storage} {size}");
    }
}
