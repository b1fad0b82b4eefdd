//! How many ready pods a workload needs, according to a table of common software and the user's declarations.
//!
//! This module does not depend on where pods run, and does not evaluate failures.

mod declared;
mod pattern;
mod requirements;
mod table;

#[cfg(test)]
mod tests;

pub use declared::{Declared, Needed};
pub use pattern::Pattern;
pub use requirements::Requirements;

use crate::controller::Controller;
use crate::metadata::OwnerKind;
use crate::pod_spec::PodSpec;
use crate::service::PodDisruptionBudget;
use quorate_manifest::manifest::BudgetRule;
use quorate_manifest::time::Span;
use table::{DATA_STORES, DATABASES, STATEFUL_OWNERS, TABLE};

/// A row of the table: the pods that have one role in some software, such as Kafka's brokers.
#[derive(Debug, PartialEq, Eq)]
pub struct Software {
    /// The name of the software.
    pub name: &'static str,
    /// The word for these pods in reports, such as `controllers`.
    pub members: &'static str,
    matcher: Matcher,
    /// The row applies only in namespaces that start with this prefix.
    namespace_prefix: &'static str,
    /// If set, the row applies only to pods with, or without, a data volume.
    has_volume: Option<bool>,
    /// The label that names the software's own cluster (a Kafka cluster, say), if one can span several workloads.
    pub cluster_label: Option<&'static str>,
    /// The label by which a Service selects one member of such a cluster.
    pub member_label: Option<&'static str>,
    /// How the software shards its data, if no pod has all of it.
    pub shards: Option<Shards>,
    /// How many pods must be ready; `None` if that depends on settings that no Kubernetes object shows.
    pub needs: Option<Needed>,
    /// How long it takes to replace a lost leader. The time starts at the loss or, if the software has an `operator`,
    /// when the leader's node becomes NotReady.
    pub failover: Option<Span>,
    /// The names of the operator's Deployment, if a failover needs the operator.
    pub operator: &'static [&'static str],
    /// The labels by which the software marks a running pod's role, such as primary.
    pub role_labels: &'static [&'static str],
    /// Whether its pods may be lost without causing an outage.
    pub ephemeral: bool,
    /// Whether an operator replaces each evicted pod, although the pods have no controller.
    pub is_recreated: bool,
    /// Whether its `hostPath` volumes contain only logs.
    pub logs_to_node: bool,
    /// Whether its operator lets a drain proceed, by moving the leader away from a cordoned node or by deleting the
    /// PodDisruptionBudget.
    pub releases_budget: bool,
    /// What the row assumes about the software's settings, as a clause.
    pub assumes: Option<&'static str>,
    /// Where the behavior is documented.
    pub source: &'static str,
}

/// The placement of each shard's replicas. No object shows which pods have the same shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shards {
    /// No two replicas of a shard are in the same domain of this kind.
    pub across: ShardDomain,
    /// With at least this many domains, each shard survives the loss of one domain.
    pub redundant_from: usize,
}

/// The kind of domain that has at most one replica of a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShardDomain {
    /// A pod.
    Pod,
    /// The pods of one node.
    Node,
    /// The pods of one controller.
    Workload,
}

/// How the pods of a row are recognized.
#[derive(Debug, PartialEq, Eq)]
enum Matcher {
    /// A label with this value.
    Label(&'static str, &'static str),
    /// A label with any value.
    Key(&'static str),
    /// A stateful workload with this name in a container, in its first image or in a recommended label.
    Named(&'static str),
    /// An owner of this kind.
    Owner(&'static str),
}

impl Matcher {
    fn matches(&self, owner: Option<&OwnerKind>, pod: &PodSpec) -> bool {
        let labels = &pod.template.labels;
        let has = |key: &str, value: &str| labels.get(key).is_some_and(|it| it == value);
        match *self {
            Self::Label(key, value) => has(key, value),
            Self::Key(key) => labels.contains_key(key),
            Self::Owner(kind) => matches!(owner, Some(OwnerKind::Other(it)) if it == kind),
            Self::Named(name) => {
                owner.is_some_and(is_stateful)
                    && (has("app.kubernetes.io/name", name)
                        || has("app.kubernetes.io/component", name)
                        || pod.containers.iter().any(|it| it.name == name)
                        || image_names(pod).next() == Some(name))
            }
        }
    }
}

impl Software {
    /// Whether the Deployment with this name and pod template is the software's operator.
    #[must_use]
    pub fn is_operator(&self, name: &str, pod: &PodSpec) -> bool {
        let label = pod.template.labels.get("app.kubernetes.io/name");
        self.operator.contains(&name)
            || label.is_some_and(|it| self.operator.contains(&it.as_str()))
    }

    /// Whether the labels of a pod mark it as the leader.
    #[must_use]
    pub fn is_leader(&self, pod: &PodSpec) -> bool {
        let keys = self.role_labels.iter();
        let mut roles = keys.filter_map(|key| pod.template.labels.get(*key));
        roles.any(|role| matches!(role.as_str(), "primary" | "master" | "true"))
    }
}

/// The names of a pod's images, without registry, tag and digest.
pub fn image_names(pod: &PodSpec) -> impl Iterator<Item = &str> {
    let containers = pod.containers.iter();
    containers.filter_map(|it| it.image.rsplit('/').next()?.split([':', '@']).next())
}

/// The rows that match a pod, one for each of its roles. `owner` is the kind of its workload.
pub fn recognize(
    owner: Option<&OwnerKind>,
    pod: &PodSpec,
) -> impl Iterator<Item = &'static Software> {
    // Vault's chart keeps the audit log in a separate volume, which does not count as a data volume.
    let has_volume = pod.claims.iter().any(|it| !it.starts_with("audit"));
    // Backup and setup Jobs often have the labels of the software that they work on.
    let is_job = matches!(owner, Some(OwnerKind::Job | OwnerKind::CronJob));
    TABLE.iter().filter(move |row| {
        (row.ephemeral || !is_job)
            && pod.template.namespace.starts_with(row.namespace_prefix)
            && row.has_volume.is_none_or(|it| it == has_volume)
            && row.matcher.matches(owner, pod)
    })
}

/// A controller's requirements: from its annotations, then those of its template, and then the table.
#[must_use]
pub fn requirements_of(kind: &OwnerKind, controller: &Controller) -> Declared {
    let mut pod = PodSpec::clone(&controller.pod);
    pod.claims
        .extend(controller.claim_templates.keys().cloned());
    let mut declared = Declared::of(&controller.annotations).or(&Declared::of(&pod.annotations));
    declared.ephemeral = declared
        .ephemeral
        .or(is_ephemeral(Some(kind), &pod).then_some(true));
    for row in recognize(Some(kind), &pod) {
        declared.needs = declared.needs.or(row.needs);
        declared.failover = declared.failover.or(row.failover);
    }
    declared
}

/// Whether a pod is meant to disappear: according to the table, as a one-time task without a controller, or as a
/// placeholder that reserves capacity until it is preempted.
#[must_use]
pub fn is_ephemeral(owner: Option<&OwnerKind>, pod: &PodSpec) -> bool {
    let is_task = owner.is_none() && pod.runs_once && pod.claims.is_empty();
    let is_placeholder = pod.template.priority < 0 && image_names(pod).next() == Some("pause");
    is_task || is_placeholder || recognize(owner, pod).any(|row| row.ephemeral)
}

/// Whether a pod appears to run a database, a cache or a queue, even if it has no volume.
#[must_use]
pub fn is_data_store(pod: &PodSpec) -> bool {
    let containers = pod.containers.iter().map(|it| it.name.as_str());
    let mut names = image_names(pod).chain(containers);
    names.any(|name| DATA_STORES.split(' ').any(|store| name.contains(store)))
}

/// Whether a pod's main image is a database, as opposed to a cache or a database tool.
#[must_use]
pub fn is_database(pod: &PodSpec) -> bool {
    // A service mesh can put its proxy first.
    let main_image = image_names(pod).find(|it| !matches!(*it, "proxy" | "proxyv2"));
    let is_version = |text: &str| text.starts_with(|it: char| it.is_ascii_digit());
    // Red Hat's images have the version in the name: `postgresql-15`.
    let is_version_or_empty =
        |rest: &str| rest.is_empty() || rest.strip_prefix('-').is_some_and(is_version);
    // MongoDB's router uses the database's image, but has no data.
    pod.containers.iter().all(|it| it.name != "mongos")
        && DATABASES.split(' ').any(|name| {
            main_image
                .and_then(|it| it.strip_prefix(name))
                .is_some_and(is_version_or_empty)
        })
}

/// Whether a pod has a volume that outlives the pod.
#[must_use]
pub fn has_persistent_volume(pod: &PodSpec) -> bool {
    let named = [&pod.claims, &pod.shared_volumes, &pod.host_paths];
    pod.inline_disk.is_some() || named.iter().any(|it| !it.is_empty())
}

/// Whether the pods of a workload of this kind may have identities, as in a StatefulSet.
#[must_use]
pub fn is_stateful(kind: &OwnerKind) -> bool {
    matches!(kind, OwnerKind::StatefulSet | OwnerKind::Other(_)) && *kind != OwnerKind::rollout()
}

/// Whether known software sets this label on running pods, so that no template has it.
#[must_use]
pub fn is_role_label(key: &str) -> bool {
    TABLE.iter().any(|row| row.role_labels.contains(&key))
}

/// Whether an operator recreates a pod only when the old one is gone, as a StatefulSet does.
#[must_use]
pub fn replaces_like_stateful_set(owner: &OwnerKind) -> bool {
    matches!(owner, OwnerKind::Other(kind) if STATEFUL_OWNERS.contains(&kind.as_str()))
}

/// Whether a budget also states how many pods are needed during a failure, instead of only pacing drains.
///
/// `workloads` has the [`requirements_of`] the selected workloads. Unless a declaration or `is_strict` says otherwise,
/// this is true only of a user-written `minAvailable` for one workload without known `needs` or `failover`.
#[must_use]
pub fn is_requirement(
    budget: &PodDisruptionBudget,
    workloads: &[Declared],
    is_strict: bool,
) -> bool {
    let by_workloads = workloads.iter().filter_map(|it| it.budget_required).max();
    let declared = Declared::of(&budget.annotations)
        .budget_required
        .or(by_workloads);
    let is_user_minimum = matches!(budget.rule, BudgetRule::MinAvailable(_))
        && budget.owner.is_none()
        && matches!(workloads, [only] if only.needs.is_none() && only.failover.is_none());
    let is_persistent = workloads.iter().any(|it| it.ephemeral != Some(true));
    declared.unwrap_or(is_persistent && (is_strict || is_user_minimum))
}
