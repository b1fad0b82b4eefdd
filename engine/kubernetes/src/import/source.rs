//! The controllers that become workloads, with their names and replicas.

use crate::controller::{Autoscaler, Controller};
use crate::metadata::{Name, OwnerKind, OwnerReference};
use crate::objects::Objects;
use quorate_manifest::manifest::{Workload, WorkloadNeed};
use quorate_placement::LabelSelector;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum length of a workload's name.
const NAME_MAX: usize = 63;

pub(super) fn postgres_kind() -> OwnerKind {
    OwnerKind::of("postgresql.cnpg.io/v1", "Cluster")
}

/// A controller that no other controller in the files manages.
pub(super) struct ImportSource<'a> {
    pub(super) kind: &'a OwnerKind,
    pub(super) name: &'a Name,
    pub(super) controller: &'a Controller,
    /// The name of its workload.
    pub(super) workload: String,
    /// The index of the `workloads` entry that extends it.
    pub(super) entry: Option<usize>,
    pub(super) is_autoscaled: bool,
    pub(super) replicas: u32,
}

impl<'a> ImportSource<'a> {
    pub(super) fn all(objects: &'a Objects, entries: &[Workload]) -> Vec<Self> {
        let top_level = objects.controllers.iter().filter(|((kind, name), it)| {
            !has_controller(objects, name, it.owner.as_ref()) && !is_referenced(objects, kind, name)
        });
        let sources = top_level.map(|((kind, name), controller)| Self {
            kind,
            name,
            controller,
            workload: String::new(),
            entry: None,
            is_autoscaled: false,
            replicas: controller.replicas,
        });
        let mut sources: Vec<_> = sources.collect();
        name_workloads(&mut sources, entries);
        for source in &mut sources {
            source.entry = entries.iter().position(|entry| {
                entry.name == source.workload
                    || (is_reserved(&entry.name) && entry.name == source.name.name)
            });
            let mut autoscalers = objects.autoscalers.iter();
            if let Some((_, it)) = autoscalers.find(|(name, it)| source.is_scaled_by(name, it)) {
                // A workload that scales to zero needs a pod as soon as it has work.
                (source.is_autoscaled, source.replicas) = (true, it.min.max(1));
            }
            if let Some(at) = source.entry.filter(|_| source.leaves_replicas_open()) {
                source.replicas = source.replicas.max(entries[at].replicas);
            }
        }
        sources
    }

    pub(super) fn is_scaled_by(&self, name: &Name, autoscaler: &Autoscaler) -> bool {
        autoscaler.target.kind == *self.kind && name.sibling(&autoscaler.target.name) == *self.name
    }

    /// Whether an entry of `workloads` may set `replicas`.
    pub(super) fn leaves_replicas_open(&self) -> bool {
        self.is_autoscaled
            || !(self.controller.has_replicas || self.is_job() || self.is_daemon_set())
    }

    pub(super) fn is_job(&self) -> bool {
        matches!(self.kind, OwnerKind::Job | OwnerKind::CronJob)
    }

    /// Whether it is a CloudNativePG Cluster.
    pub(super) fn is_postgres(&self) -> bool {
        *self.kind == postgres_kind()
    }

    pub(super) fn is_daemon_set(&self) -> bool {
        *self.kind == OwnerKind::DaemonSet
    }

    /// Whether it has pods at all times.
    pub(super) fn is_running(&self) -> bool {
        self.replicas > 0 && (!self.is_job() || self.entry.is_some())
    }

    /// Whether `selector`, which belongs to the object named `selector_owner`, matches this controller's pod template.
    pub(super) fn is_selected(
        &self,
        selector_owner: &Name,
        selector: Option<&LabelSelector>,
    ) -> bool {
        self.name.namespace == selector_owner.namespace
            && selector.is_some_and(|it| it.matches(&self.controller.pod.template.labels))
    }

    /// The kind and name, as in `Deployment shop/web`.
    pub(super) fn title(&self) -> String {
        format!("{} {}", self.kind, self.name)
    }
}

/// Whether the owner of the object with this name is a controller in the files.
pub(super) fn has_controller(
    objects: &Objects,
    name: &Name,
    owner: Option<&OwnerReference>,
) -> bool {
    owner.is_some_and(|it| {
        objects
            .controllers
            .contains_key(&(it.kind.clone(), name.sibling(&it.name)))
    })
}

/// Whether a Rollout takes its pod template from this controller.
pub(super) fn is_referenced(objects: &Objects, kind: &OwnerKind, name: &Name) -> bool {
    objects.controllers.iter().any(|((_, rollout), it)| {
        let mut targets = it.workload_ref.iter();
        targets.any(|it| it.kind == *kind && rollout.sibling(&it.name) == *name)
    })
}

/// Names each workload after its object, prefixed with the namespace and then the kind if that is needed to make it
/// unique. `api` and `etcd` are reserved for parts of the cluster. A CloudNativePG Cluster never changes another
/// workload's name, and takes the name of an entry that describes it.
fn name_workloads(sources: &mut [ImportSource<'_>], entries: &[Workload]) {
    let candidate_names = |it: &ImportSource<'_>| {
        let (Name { namespace, name }, kind) = (it.name, it.kind);
        let all = [
            name.clone(),
            format!("{namespace}-{name}"),
            format!("{kind}-{namespace}-{name}"),
        ];
        all.map(|text| {
            let label = text
                .to_lowercase()
                .replace(|c: char| !c.is_ascii_alphanumeric(), "-");
            label[..label.len().min(NAME_MAX)]
                .trim_matches('-')
                .to_owned()
        })
    };
    let mut taken_names = BTreeSet::new();
    for is_postgres in [false, true] {
        let mut name_counts = BTreeMap::<String, usize>::new();
        let counted = sources.iter().filter(|it| is_postgres || !it.is_postgres());
        for name in counted.flat_map(candidate_names) {
            *name_counts.entry(name).or_default() += 1;
        }
        for source in sources
            .iter_mut()
            .filter(|it| it.is_postgres() == is_postgres)
        {
            let [short, longer, longest] = candidate_names(source);
            let usable = [short, longer].into_iter();
            let usable = usable.filter(|name| !is_reserved(name) && !taken_names.contains(name));
            let has_entry =
                |name: &String| is_postgres && entries.iter().any(|it| it.name == *name);
            let entry_name = usable.clone().find(has_entry);
            let unique = usable.clone().find(|name| name_counts[name] == 1);
            source.workload = entry_name.or(unique).unwrap_or(longest);
            taken_names.insert(source.workload.clone());
        }
    }
}

/// Whether `name` is `api` or `etcd`, which in `needs` mean parts of the cluster and not workloads.
pub(super) fn is_reserved(name: &str) -> bool {
    !matches!(WorkloadNeed::of(name), WorkloadNeed::Workload(_))
}
