//! Finds the PodDisruptionBudgets that would block the drain of a node.

use super::error::unless_missing;
use super::pages::Pages;
use super::pod_state::{is_evictable, is_ready, is_terminating, phase};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::api::ListParams;
use kube::core::{Selector, SelectorExt as _};
use kube::{Client, ResourceExt as _};
use quorate_model::call::{ApiError, BlockingBudget, BudgetCause};
use quorate_rules::{BudgetStatus, EvictionRefusal, PodHealth, eviction_refusal};
use std::collections::{BTreeMap, BTreeSet};

/// The label of Longhorn's instance managers. Each has a budget that allows no eviction. Longhorn deletes that budget
/// when the node is cordoned, unless a last replica runs there, which the data guard reports.
const INSTANCE_MANAGER: (&str, &str) = ("longhorn.io/component", "instance-manager");
/// The label by which CloudNativePG's budget selects the primary.
const PRIMARY: (&str, &str) = ("cnpg.io/instanceRole", "primary");
/// The name prefixes of Rook's budgets. They block evictions only until Ceph is healthy again.
const ROOK_BUDGETS: [&str; 2] = ["rook-ceph-osd", "rook-ceph-mon-pdb"];

/// A PodDisruptionBudget and its parsed selector.
pub(super) struct ListedBudget {
    object: PodDisruptionBudget,
    pod_selector: Selector,
}

/// Lists all budgets of the cluster. Before 1.21, Kubernetes has no `policy/v1`, so the list is empty.
pub(super) async fn budgets(client: &Client) -> Result<Vec<ListedBudget>, ApiError> {
    let pages = Pages::new(
        client,
        "/apis/policy/v1/poddisruptionbudgets",
        ListParams::default(),
    );
    let listed = unless_missing(pages.all(|_: &mut PodDisruptionBudget| ()).await)?;
    Ok(listed
        .into_iter()
        .flatten()
        .filter_map(ListedBudget::parse)
        .collect())
}

/// A namespace and an optional label.
type BudgetKey<'a> = (Option<&'a str>, Option<(&'a String, &'a String)>);

/// Budgets by namespace and by one label that their pods must have, so that each pod is compared with few budgets.
pub(super) struct BudgetIndex<'a>(BTreeMap<BudgetKey<'a>, Vec<&'a ListedBudget>>);

impl<'a> BudgetIndex<'a> {
    pub(super) fn new(budgets: &'a [ListedBudget]) -> Self {
        let mut index = BTreeMap::<_, Vec<_>>::new();
        for budget in budgets {
            let namespace = budget.object.metadata.namespace.as_deref();
            let selector = budget.object.spec.iter().flat_map(|spec| &spec.selector);
            let labels = selector.flat_map(|it| it.match_labels.iter().flatten());
            let keys = labels.map(|label| (namespace, Some(label)));
            let rarest = keys.min_by_key(|key| index.get(key).map_or(0, Vec::len));
            index
                .entry(rarest.unwrap_or((namespace, None)))
                .or_default()
                .push(budget);
        }
        Self(index)
    }

    fn budgets_for(&self, pod: &'a Pod) -> Vec<&'a ListedBudget> {
        let namespace = pod.metadata.namespace.as_deref();
        let labels = pod.labels().iter().map(Some).chain([None]);
        let found = labels.filter_map(|label| self.0.get(&(namespace, label)));
        let found = found.flatten().copied();
        found
            .filter(|budget| budget.pod_selector.matches(pod.labels()))
            .collect()
    }
}

/// Returns the budgets that would currently block the eviction of one of `pods`, sorted.
pub(super) fn blocking_budgets(budgets: &BudgetIndex<'_>, pods: &[&Pod]) -> Vec<BlockingBudget> {
    let runs = |pod: &&&Pod| phase(pod) == "Running" && !is_terminating(pod);
    let is_protected = |pod: &&&Pod| runs(pod) && is_evictable(pod);
    let mut blocking = BTreeSet::new();
    for pod in pods.iter().filter(is_protected) {
        let matching = budgets.budgets_for(pod);
        let health = if is_ready(pod) {
            PodHealth::Ready
        } else {
            PodHealth::NotReady
        };
        let statuses: Vec<_> = matching.iter().map(|budget| budget.status()).collect();
        if let Some(refusal) = eviction_refusal(health, &statuses) {
            blocking.extend(matching.iter().map(|it| it.blocking(it.cause(refusal))));
        }
    }
    blocking.into_iter().collect()
}

impl ListedBudget {
    /// Returns `None` for a budget without a selector, which selects no pods, and for an [`INSTANCE_MANAGER`]'s budget.
    pub(super) fn parse(object: PodDisruptionBudget) -> Option<Self> {
        let selector = object.spec.as_ref()?.selector.clone()?;
        if selects(&object, INSTANCE_MANAGER) {
            return None;
        }
        let pod_selector = Selector::try_from(selector).ok()?;
        Some(Self {
            object,
            pod_selector,
        })
    }

    fn status(&self) -> BudgetStatus {
        // The controller has not counted the pods yet.
        let Some(status) = &self.object.status else {
            return BudgetStatus::default();
        };
        let count = |pods: i32| usize::try_from(pods).unwrap_or(0);
        let spec = self.object.spec.as_ref();
        let policy = spec.and_then(|spec| spec.unhealthy_pod_eviction_policy.as_deref());
        BudgetStatus {
            expected: count(status.expected_pods),
            healthy: count(status.current_healthy),
            needed: count(status.desired_healthy),
            allowed: count(status.disruptions_allowed),
            always_evicts_unhealthy: policy == Some("AlwaysAllow"),
        }
    }

    fn cause(&self, refusal: EvictionRefusal) -> BudgetCause {
        let name = self.object.name_any();
        let is_temporary = ROOK_BUDGETS.iter().any(|prefix| name.starts_with(prefix));
        match refusal {
            EvictionRefusal::Never if is_temporary => BudgetCause::Unhealthy,
            EvictionRefusal::Never if selects(&self.object, PRIMARY) => BudgetCause::Primary,
            EvictionRefusal::Never => BudgetCause::Never,
            EvictionRefusal::Unhealthy => BudgetCause::Unhealthy,
            EvictionRefusal::Overlap => BudgetCause::Overlap,
        }
    }

    fn blocking(&self, cause: BudgetCause) -> BlockingBudget {
        let meta = &self.object.metadata;
        let [namespace, name] = [&meta.namespace, &meta.name].map(|part| part.as_deref());
        BlockingBudget {
            name: format!(
                "{}/{}",
                namespace.unwrap_or_default(),
                name.unwrap_or_default()
            ),
            cause,
        }
    }
}

/// Whether the pods of a budget must have this label.
fn selects(budget: &PodDisruptionBudget, (key, value): (&str, &str)) -> bool {
    let selector = budget.spec.iter().flat_map(|spec| &spec.selector);
    let mut labels = selector.flat_map(|it| &it.match_labels);
    labels.any(|all| all.get(key).is_some_and(|it| it == value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::serve_api;
    use quorate_fake_cluster::{control_plane, manifest};
    use quorate_manifest::manifest::Manifest;
    use serde_json::{Value, json};
    use std::net::Ipv4Addr;

    fn pod(labels: Value, ready: &str) -> Pod {
        let pod = json!({
            "metadata": {"name": "p", "namespace": "default", "labels": labels},
            "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": ready}]},
        });
        serde_json::from_value(pod).unwrap()
    }

    /// A budget for the pods of `app`. Its status has these counts: allowed disruptions, healthy pods, required pods
    /// and total pods.
    fn object(app: &str, [allowed, healthy, needed, all]: [u32; 4]) -> Value {
        json!({
            "metadata": {"name": format!("{app}-{all}"), "namespace": "default"},
            "spec": {"selector": {"matchLabels": {"app": app}}},
            "status": {"disruptionsAllowed": allowed, "currentHealthy": healthy,
                "desiredHealthy": needed, "expectedPods": all},
        })
    }

    fn budget(app: &str, counts: [u32; 4]) -> ListedBudget {
        let object = serde_json::from_value(object(app, counts)).unwrap();
        ListedBudget::parse(object).expect("it has a selector")
    }

    fn causes(budgets: &[ListedBudget], pod: &Pod) -> Vec<BudgetCause> {
        let found = blocking_budgets(&BudgetIndex::new(budgets), &[pod, pod]);
        found.into_iter().map(|budget| budget.cause).collect()
    }

    #[test]
    fn budget_blocks_a_drain_as_the_api_server_does() {
        use BudgetCause::{Never, Overlap, Unhealthy};
        let db = pod(json!({"app": "db"}), "True");
        let broken = pod(json!({"app": "db"}), "False");
        for (counts, ready, unready) in [
            ([1, 3, 2, 3], None, None),
            ([0, 3, 3, 3], Some(Never), None),
            ([0, 1, 1, 1], Some(Never), None),
            ([0, 2, 2, 3], Some(Unhealthy), None),
            ([0, 1, 2, 3], Some(Unhealthy), Some(Unhealthy)),
            ([0, 2, 3, 3], Some(Never), Some(Never)),
        ] {
            let budgets = [budget("db", counts), budget("web", [0, 1, 1, 1])];
            assert_eq!(causes(&budgets, &db), Vec::from_iter(ready), "{counts:?}");
            assert_eq!(causes(&budgets, &broken), Vec::from_iter(unready));
        }
        let two = [budget("db", [1, 2, 1, 2]), budget("db", [1, 3, 2, 3])];
        assert_eq!(causes(&two, &db), [Overlap; 2]);
        let named = blocking_budgets(&BudgetIndex::new(&two), &[&db]);
        assert_eq!(named[0].name, "default/db-2");

        let elsewhere = json!({"metadata": {"namespace": "kube-system"}});
        let mut elsewhere: Pod = serde_json::from_value(elsewhere).unwrap();
        elsewhere.metadata.labels.clone_from(&db.metadata.labels);
        elsewhere.status.clone_from(&db.status);
        assert_eq!(causes(&two, &elsewhere), []);
    }

    #[test]
    fn budgets_of_the_storage_do_not_block_for_ever() {
        let blocking = |name: &str, labels: Value| {
            let mut object = object("any", [0, 1, 1, 1]);
            object["metadata"]["name"] = json!(name);
            object["spec"]["selector"]["matchLabels"] = labels.clone();
            let budgets =
                Vec::from_iter(ListedBudget::parse(serde_json::from_value(object).unwrap()));
            causes(&budgets, &pod(labels, "True"))
        };
        let manager = json!({"longhorn.io/component": "instance-manager"});
        assert_eq!(blocking("instance-manager-1f", manager), []);
        let zone = json!({"topology-location-zone": "a"});
        assert_eq!(
            blocking("rook-ceph-osd-zone-a", zone),
            [BudgetCause::Unhealthy]
        );
        let monitors = blocking("rook-ceph-mon-pdb", json!({"app": "rook-ceph-mon"}));
        assert_eq!(monitors, [BudgetCause::Unhealthy]);
        let primary = blocking("db-primary", json!({"cnpg.io/instanceRole": "primary"}));
        assert_eq!(primary, [BudgetCause::Primary]);
    }

    #[tokio::test]
    async fn budgets_come_from_all_namespaces() {
        let (api, access) = serve_api(Manifest::clone(&manifest())).await;
        let addresses = [(control_plane(1), Ipv4Addr::new(192, 0, 2, 1))];
        let client = access.api(&addresses).await.unwrap();
        assert_eq!(budgets(&client).await.unwrap().len(), 0);
        let path = "/apis/policy/v1/namespaces/default/poddisruptionbudgets/db-1";
        api.put(path, object("db", [0, 1, 1, 1]));
        let found = budgets(&client).await.unwrap();
        let db = pod(json!({"app": "db"}), "True");
        assert_eq!(causes(&found, &db), [BudgetCause::Never]);
    }
}
