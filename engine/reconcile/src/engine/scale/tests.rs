//! The autoscaler's decisions for clusters of a few nodes.

mod storage;

use super::shrink::IDLE_BEFORE_REMOVAL;
use super::*;
use crate::tests::{break_provider, view};
use quorate_fixtures::{manifest, with_data};
use quorate_model::call::{ApiError, BlockingBudget, BudgetCause, ClusterView, ErrorClass};
use quorate_model::call::{NodePods, PodGroup, PodsView};
use quorate_model::graph::Desired;
use quorate_model::scheduling::topology_node;
use quorate_placement::{NodeSelector, PodTemplate, ResourceList, label};
use serde_json::{Value, json};
use std::sync::Arc;

/// An autoscaler with its observation. Each node has a capacity of 3.6 cores.
struct Fixture {
    manifest: Arc<Manifest>,
    observed: Observation,
    scaling: Scaling,
    now: Time,
}

/// Creates worker pools, each at a provider of the same name, from their current size and additional fields.
fn pools(pools: &[(&str, u32, Value)]) -> Fixture {
    let mut all = vec![("cp", "cp", 1, &["control-plane"][..])];
    all.extend((pools.iter()).map(|(name, count, _)| (*name, *name, *count, &["worker"][..])));
    let mut text = json!(*manifest(&all));
    for (at, (name, _, fields)) in pools.iter().enumerate() {
        let pool = &mut text["spec"]["nodePools"][at + 1];
        assert_eq!(pool["name"], *name);
        for (key, value) in fields.as_object().unwrap() {
            pool[key] = value.clone();
        }
    }
    Fixture::of(serde_json::from_value(text).unwrap())
}

fn cores(cores: f64) -> PodTemplate {
    PodTemplate {
        requests: ResourceList::new((cores * 1e3) as u64, 0),
        ..PodTemplate::default()
    }
}

impl Fixture {
    /// All worker pools scale from 0 to 5 nodes.
    fn of(mut manifest: Manifest) -> Self {
        let topology = Topology::resolve(&Arc::new(manifest.clone()), &TopologyInputs::default());
        let topology = Arc::new(topology.unwrap());
        let mut observed = Observation::as_desired(&Desired::of(Arc::clone(&topology)));
        let nodes = topology.nodes.iter().map(|node| NodePods {
            machine: Some(node.id.clone()),
            node: Arc::new(topology_node(&manifest, node)),
            ready: true,
            stays: false,
            pods: Vec::new(),
        });
        let pods = PodsView {
            nodes: nodes.collect(),
            ..PodsView::default()
        };
        view(&mut observed).pods = Some(Box::new(pods));
        for pool in &mut manifest.spec.node_pools[1..] {
            pool.autoscale = serde_json::from_value(json!({"min": 0, "max": 5})).unwrap();
        }
        Self {
            manifest: Arc::new(manifest),
            observed,
            scaling: Scaling::default(),
            now: Time::ZERO,
        }
    }

    fn cluster(&mut self) -> &mut ClusterView {
        view(&mut self.observed)
    }

    fn pods(&mut self) -> &mut PodsView {
        self.cluster().pods.as_mut().unwrap()
    }

    fn node(&mut self, machine: &str) -> &mut NodePods {
        let mut nodes = self.pods().nodes.iter_mut();
        nodes.find(|it| it.node.name == machine).unwrap()
    }

    fn group(&mut self, count: u32, template: PodTemplate) -> PodGroup {
        self.pods().templates.push(Arc::new(template));
        PodGroup {
            workload: "shop/web".to_owned(),
            template: self.pods().templates.len() - 1,
            count,
            ..PodGroup::default()
        }
    }

    fn add_pending(&mut self, count: u32, template: PodTemplate) {
        let group = self.group(count, template);
        self.pods().pending.push(group);
    }

    fn add_running(&mut self, machine: &str, count: u32, template: PodTemplate) -> &mut PodGroup {
        let group = self.group(count, template);
        self.node(machine).pods.push(group);
        self.node(machine).pods.last_mut().unwrap()
    }

    fn topology(&self) -> Topology {
        let inputs = TopologyInputs {
            existing: &self.observed.history.prepared | &self.scaling.ordered(),
            retired: self.scaling.retired(),
            sizes: self.scaling.sizes(),
            ..TopologyInputs::default()
        };
        Topology::resolve(&self.manifest, &inputs).unwrap()
    }

    fn desired(&self) -> Desired {
        Desired::of(Arc::new(self.topology()))
    }

    /// Observes once more after `span`, and returns the IDs of the desired workers without the cluster's name.
    fn after(&mut self, span: Span) -> Vec<String> {
        self.now += span;
        self.scaling
            .observe(self.now, &self.observed, &self.manifest);
        self.scaling
            .adjust(self.now, &self.observed, &self.desired());
        let topology = self.topology();
        let workers = topology.with_role(Role::Worker);
        workers.map(|it| it.id.as_str()[5..].to_owned()).collect()
    }

    fn round(&mut self) -> Vec<String> {
        self.after(Span::from_secs(30))
    }

    fn after_idling(&mut self) -> Vec<String> {
        self.round();
        self.after(IDLE_BEFORE_REMOVAL)
    }

    fn why_waiting(&self) -> &str {
        &self.scaling.status().waiting[0].why
    }

    /// Turns an ordered machine into a ready node, as the manifest describes it.
    fn join(&mut self, machine: &str) {
        let (id, topology) = (ResourceId::new(machine), self.topology());
        let node = topology_node(&self.manifest, topology.node(&id).unwrap());
        self.pods().nodes.push(NodePods {
            machine: Some(id.clone()),
            node: Arc::new(node),
            ready: true,
            stays: false,
            pods: Vec::new(),
        });
        let mut view = self.cluster().nodes[0].clone();
        (view.machine, view.control_plane) = (id.clone(), false);
        self.cluster().nodes.push(view);
        self.observed.history.prepared.insert(id);
    }
}

fn tainted() -> Value {
    json!({"taints": [{"key": "gpu", "effect": "NoSchedule"}]})
}

#[test]
fn pool_in_which_pods_fit_grows_by_what_they_need_once() {
    let mut it = pools(&[("gpu", 0, tainted()), ("w", 0, json!({}))]);
    it.add_pending(7, cores(1.0));
    it.add_pending(3, cores(0.5));
    assert_eq!(it.round(), ["w/1", "w/2", "w/3"]);
    assert_eq!(it.round(), ["w/1", "w/2", "w/3"], "they are on their way");
    assert_eq!(it.scaling.status().waiting, []);
}

#[test]
fn pod_that_fits_nowhere_buys_nothing_and_is_named() {
    let mut it = pools(&[("gpu", 0, tainted()), ("w", 0, json!({}))]);
    let mut misspelt = cores(1.0);
    misspelt.node_selector.insert("dsik".into(), "ssd".into());
    it.add_pending(2, misspelt);
    assert_eq!(it.round(), [""; 0]);
    assert_eq!(
        it.scaling.status().waiting[0].to_string(),
        "no node pool can scale up for 2 pods of shop/web: a new node of gpu has the taint gpu; \
         a new node of w is excluded by its node selector or affinity"
    );
    assert_eq!(
        it.scaling.adjust(it.now, &it.observed, &it.desired()).len(),
        0,
        "said once"
    );
}

#[test]
fn pods_of_the_lowest_priority_or_with_unknown_rules_buy_nothing() {
    let mut it = pools(&[("w", 0, json!({}))]);
    let mut expendable = cores(1.0);
    expendable.priority = -11;
    it.add_pending(1, expendable);
    it.add_pending(1, cores(1.0));
    it.pods().pending[1].unknown_rule = Some("it has resource claims".to_owned());
    assert_eq!(it.round(), [""; 0]);
    assert_eq!(it.scaling.status().waiting.len(), 2);
}

#[test]
fn next_pool_takes_what_exceeds_the_capacity_of_the_first() {
    let mut it = pools(&[("a", 0, json!({})), ("b", 0, json!({}))]);
    it.add_pending(11, cores(3.0));
    assert_eq!(it.round().len(), 10);
    assert_eq!(
        it.why_waiting(),
        "a is at its maximum of 5; b is at its maximum of 5"
    );
}

#[test]
fn daemons_take_their_part_of_a_new_node() {
    let mut it = pools(&[("w", 0, json!({}))]);
    let daemon = it.group(0, cores(1.0).of_daemon_set());
    it.pods().daemons.push(daemon.template);
    it.add_pending(3, cores(1.0));
    assert_eq!(it.round(), ["w/1", "w/2"]);
}

#[test]
fn new_machine_is_in_the_zone_of_the_volume() {
    let mut manifest = with_data(None, &[("w", 0)]);
    manifest.spec.node_pools[1].region = Some("eu-central-1".to_owned());
    manifest.spec.node_pools[1].machine_type = Some("m6i.xlarge".to_owned());
    let mut it = Fixture::of(manifest);
    let mut with_volume = cores(3.0);
    with_volume.volume_affinity = vec![NodeSelector::label(label::ZONE, "eu-central-1c")];
    it.add_pending(2, with_volume);
    assert_eq!(it.round(), ["w/3", "w/6"]);
}

#[test]
fn gpus_are_bought_only_for_pods_that_request_them_or_fit_nowhere_else() {
    let gpus = json!({"extendedResources": {"nvidia.com/gpu": 1}});
    let mut it = pools(&[("gpu", 0, gpus), ("w", 0, json!({}))]);
    it.add_pending(1, cores(3.0));
    let mut trains = cores(1.0);
    trains.requests = trains.requests.with("nvidia.com/gpu", 1);
    it.add_pending(2, trains);
    assert_eq!(it.round(), ["gpu/1", "gpu/2", "w/1"]);
}

#[test]
fn pool_whose_nodes_never_get_their_gpus_does_not_grow_again() {
    let gpus = json!({"extendedResources": {"nvidia.com/gpu": 1}});
    let mut it = pools(&[("gpu", 0, gpus)]);
    let mut trains = cores(1.0);
    trains.requests = trains.requests.with("nvidia.com/gpu", 1);
    it.add_pending(1, trains);
    assert_eq!(it.round(), ["gpu/1"]);
    it.join("shop/gpu/1");
    let node = Arc::make_mut(&mut it.node("shop/gpu/1").node);
    node.allocatable.0.remove("nvidia.com/gpu");
    assert_eq!(it.round(), ["gpu/1"], "its driver may still come");
    assert_eq!(it.after(JOIN_TIMEOUT), ["gpu/1"]);
    assert_eq!(it.why_waiting(), "a new node of gpu lacks nvidia.com/gpu");
    assert_eq!(it.after_idling(), [""; 0]);
    assert_eq!(it.round(), [""; 0], "what it has learned stays");
}

#[test]
fn label_that_was_set_by_hand_on_one_node_buys_one_machine_at_most() {
    let mut it = pools(&[("w", 1, json!({}))]);
    let node = Arc::make_mut(&mut it.node("shop/w/1").node);
    node.labels.insert("disk".into(), "ssd".into());
    it.add_running("shop/w/1", 1, cores(3.0)).stays = Some("it has no controller".to_owned());
    let mut picky = cores(3.0);
    picky.node_selector.insert("disk".into(), "ssd".into());
    it.add_pending(1, picky);
    assert_eq!(it.round(), ["w/1", "w/2"]);
    it.join("shop/w/2");
    assert_eq!(it.round(), ["w/1", "w/2"]);
    assert_eq!(it.after(JOIN_TIMEOUT), ["w/1", "w/2"]);
    assert_eq!(it.after_idling(), ["w/1"]);
    assert_eq!(it.round(), ["w/1"]);
}

#[test]
fn pool_of_an_unknown_type_gets_one_machine_to_show_its_size() {
    let mut it = pools(&[("w", 0, json!({"machineType": "brand-new"}))]);
    it.add_pending(3, cores(6.0));
    assert_eq!(it.round(), ["w/1"]);
    assert_eq!(it.round(), ["w/1"]);
    it.join("shop/w/1");
    let node = Arc::make_mut(&mut it.node("shop/w/1").node);
    node.allocatable.0.insert("cpu".into(), 16_000);
    assert_eq!(it.round(), ["w/1", "w/2"]);
}

#[test]
fn machine_that_is_sold_out_or_never_joins_is_given_up_for_the_next_pool() {
    let mut it = pools(&[("a", 0, json!({})), ("b", 0, json!({}))]);
    it.add_pending(1, cores(1.0));
    assert_eq!(it.round(), ["a/1"]);
    let sold_out = ApiError::new(ErrorClass::Capacity, "sold out");
    let summary = PlanSummary {
        failed: vec![("create shop/a/1".to_owned(), sold_out)],
        ..PlanSummary::default()
    };
    it.scaling.plan_ended(it.now, &summary);
    assert_eq!(it.round(), ["b/1"]);
    it.observed
        .history
        .created
        .insert(ResourceId::new("shop/b/1"));
    it.scaling.plan_ended(it.now, &PlanSummary::default());
    assert_eq!(it.round(), ["b/1"]);
    assert_eq!(it.after(JOIN_TIMEOUT), ["a/1"]);
}

#[test]
fn unreachable_provider_keeps_its_machines_and_gets_no_more() {
    let mut it = pools(&[("a", 2, json!({})), ("b", 0, json!({}))]);
    break_provider(&mut it.observed, "a");
    it.add_pending(3, cores(3.0));
    assert_eq!(it.round(), ["a/1", "a/2", "b/1"]);
}

#[test]
fn idle_node_is_removed_only_if_each_of_its_pods_fits_elsewhere() {
    let mut it = pools(&[("w", 3, json!({}))]);
    for machine in ["shop/w/1", "shop/w/2"] {
        it.add_running(machine, 1, cores(2.4));
    }
    it.add_running("shop/w/3", 1, cores(1.5));
    assert_eq!(
        it.after_idling().len(),
        3,
        "2.4 cores are free, but in halves"
    );
    assert_eq!(
        it.scaling.status().kept[2].why,
        "a pod of shop/web fits nowhere else: 2 nodes lack CPU, 1 has the taint \
         node-role.kubernetes.io/control-plane"
    );
    it.node("shop/w/3").pods.clear();
    it.add_running("shop/w/3", 2, cores(0.75));
    it.add_running("shop/w/3", 1, cores(2.0).of_daemon_set());
    assert_eq!(it.round().len(), 3, "it has not been idle for long");
    assert_eq!(it.after(IDLE_BEFORE_REMOVAL), ["w/1", "w/2"]);
}

#[test]
fn capacity_for_the_pods_of_a_lost_node_is_kept() {
    let mut it = pools(&[("w", 2, json!({}))]);
    it.add_running("shop/w/1", 1, cores(1.0));
    it.node("shop/w/1").ready = false;
    it.cluster().nodes[1].ready = false;
    assert_eq!(it.after_idling().len(), 2);
}

#[test]
fn pods_budgets_and_annotations_keep_a_node() {
    let keeps: [fn(&mut Fixture); 4] = [
        |it| it.add_running("shop/w/1", 1, cores(0.1)).stays = Some("it has no controller".into()),
        |it| it.add_running("shop/w/1", 1, cores(0.1)).unknown_rule = Some("it has gates".into()),
        |it| it.node("shop/w/1").stays = true,
        |it| {
            let (name, cause) = ("shop/web".to_owned(), BudgetCause::Never);
            let node = &mut it.cluster().nodes[1];
            node.budgets.push(BlockingBudget { name, cause });
        },
    ];
    for keep in keeps {
        let mut it = pools(&[("w", 2, json!({}))]);
        keep(&mut it);
        // An unschedulable pod does not prevent the removal of other nodes.
        it.add_pending(1, cores(100.0));
        assert_eq!(it.after_idling(), ["w/1"]);
        assert_eq!(it.after_idling(), ["w/1"]);
    }
}

#[test]
fn pool_shrinks_by_a_node_without_replicas_and_never_by_one_with_a_local_volume() {
    let retired = |manifest| {
        let mut it = Fixture::of(manifest);
        it.after_idling();
        it.scaling.retired()
    };
    assert_eq!(
        retired(with_data(Some("longhorn"), &[("w", 4)])),
        [ResourceId::new("shop/w/4")].into()
    );
    let mut local = with_data(None, &[("w", 3)]);
    local.spec.workloads[0].replicas = 3;
    assert_eq!(retired(local), [].into());
}
