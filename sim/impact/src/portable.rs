//! The workloads of an existing cluster, as objects that describe them in any other cluster.
//!
//! Starts from the sanitized dump, so the result has no Secrets, ConfigMaps or environment variables.

mod groups;
mod object;
mod placing;
mod related;
mod replicas;
mod selectors;
mod survived;
mod system;
mod workload;

pub use groups::{DATABASE_ROLE, GPU, NodeGroup};
pub use survived::SurvivedLosses;

use crate::cloud::is_in_cloud;
use quorate_kubernetes::{Name, Node, Objects, Unknown};
use quorate_manifest::manifest::Resources;
use quorate_manifest::time::Span;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use workload::{DumpItems, MovingWorkload};

const WITHOUT_REQUESTS: &str = "May need more room, because they lack CPU or memory requests";

/// The kind, namespace and name of an object.
pub type ObjectKey = [String; 3];

/// A replicated database: each pod stores all data, and a replica takes over from a lost primary.
#[derive(Debug, Clone)]
pub struct PortableDatabase {
    /// How long a failover takes.
    pub failover: Span,
    /// The workload that performs the failover, unless the pods do that themselves.
    pub operator: Option<ObjectKey>,
}

/// The workloads and related objects that move to another cluster.
#[derive(Debug, Clone, Default)]
pub struct PortableWorkloads {
    /// The objects for `workloadsFrom`.
    pub objects: Vec<Value>,
    /// The kinds of nodes that the workloads need. The first group has no labels, taints or GPUs.
    pub groups: Vec<NodeGroup>,
    /// For each workload, the index of its node group in `groups`.
    pub members: BTreeMap<ObjectKey, usize>,
    /// The replicated databases.
    pub databases: BTreeMap<ObjectKey, PortableDatabase>,
    /// Whether any workload that is not in `databases` has volumes.
    pub has_other_volumes: bool,
    /// The CPU and memory of all worker nodes of the old cluster.
    pub old_capacity: Resources,
    /// The number of zones in which the old cluster has nodes.
    pub old_zones: usize,
    /// The changes that were made to the user's objects and that the user must also make, each with its workloads.
    pub changes: BTreeMap<&'static str, BTreeSet<String>>,
    /// Notes on what was omitted or assumed, each with the objects that it applies to.
    pub notes: BTreeMap<&'static str, BTreeSet<String>>,
}

impl PortableWorkloads {
    /// Reads objects that have kept their [sanitized form](Objects::sanitized). With `at_maximum`,
    /// autoscaled workloads have their maximum number of replicas.
    ///
    /// # Errors
    /// If an object is nested too deeply to be parsed.
    pub fn of(objects: &Objects, at_maximum: bool) -> Result<Self, serde_json::Error> {
        let dump: Value = serde_json::from_str(&objects.sanitized())?;
        let items = DumpItems::of(&dump);
        let (staying, mut moving): (Vec<_>, Vec<_>) = MovingWorkload::all(objects, at_maximum)
            .into_iter()
            .partition(system::is_system_workload);
        let zones: BTreeSet<&str> = objects.nodes.values().filter_map(Node::zone).collect();
        let mut portable = Self {
            old_zones: zones.len(),
            old_capacity: groups::worker_capacity(objects),
            ..Self::default()
        };
        for workload in &staying {
            portable.note("Left out as parts of the old platform", &workload.name);
        }
        for idle in moving.extract_if(.., |it| it.replicas == 0) {
            portable.note("Left out because they have no replicas", &idle.name);
        }
        if objects.nodes.values().any(is_in_cloud) {
            for workload in &mut moving {
                if let Some(change) = replicas::survive_node_loss(workload) {
                    portable.record_change(change, &workload.name);
                }
            }
        }
        let keys = portable.add_workloads(objects, &items, &moving);
        let related = related::related_objects(objects, &items, &moving, &staying);
        portable.objects.extend(related);
        for (note, name) in related::notes(objects, &moving) {
            portable.note(note, name);
        }
        let mut unknown = objects.unknown();
        unknown.retain(|it| it.changes_verdict);
        unknown.extend(moving.iter().filter_map(MovingWorkload::missing_controller));
        unknown.extend(portable.add_databases(&moving, &keys));
        if !unknown.is_empty() {
            let unknown = Vec::from_iter(unknown.into_iter().map(|it| Unknown { line: 0, ..it }));
            let info = json!({"apiVersion": "dump.quorate.dev/v1", "kind": "DumpInfo", "unknown": unknown});
            portable.objects.push(info);
        }
        Ok(portable)
    }

    /// The number of workloads that have no CPU request or no memory request.
    #[must_use]
    pub fn without_requests(&self) -> usize {
        self.notes.get(WITHOUT_REQUESTS).map_or(0, BTreeSet::len)
    }

    /// Adds an object for each workload, and returns their keys.
    fn add_workloads(
        &mut self,
        objects: &Objects,
        items: &DumpItems<'_>,
        workloads: &[MovingWorkload<'_>],
    ) -> Vec<ObjectKey> {
        let mut keys = Vec::new();
        let nodes = groups::OldNodes::of(objects, workloads);
        self.groups.push(nodes.default_group());
        for workload in workloads {
            let (name, kind) = (&workload.name, workload.new_kind());
            let mut spec = object::workload_spec(objects, items, workload);
            if selectors::remove_old_node_rules(workload, &mut spec["template"]["spec"]) {
                self.record_change("Stop selecting node labels of the old platform", name);
            }
            let mut group = nodes.default_group();
            if kind != "DaemonSet" {
                group = nodes.group_of(workload);
                if nodes.needs_architecture(workload) {
                    spec["template"]["spec"]["nodeSelector"][quorate_placement::label::ARCH] =
                        group.architecture().into();
                    self.note("Assumed to select their current CPU architecture", name);
                }
            }
            if workload.has_claims() && object::remove_tolerations(&mut spec["template"]["spec"]) {
                self.note(
                    "Assumed to drop their tolerations, because volumes need untainted nodes",
                    name,
                );
            }
            self.note_assumptions(workload, &group);
            let existing = self.groups.iter().position(|it| *it == group);
            let index = existing.unwrap_or(self.groups.len());
            self.groups.extend(existing.is_none().then_some(group));
            // Two old objects of different kinds can have the same name. If they get the same new kind, rename one.
            let mut key = [kind.to_owned(), name.namespace.clone(), name.name.clone()];
            while self.members.contains_key(&key) {
                key[2].push_str("-2");
            }
            let metadata = object::metadata(workload, &key[2]);
            self.objects.push(
                json!({"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": spec}),
            );
            self.members.insert(key.clone(), index);
            keys.push(key);
        }
        keys
    }

    fn note_assumptions(&mut self, workload: &MovingWorkload<'_>, group: &NodeGroup) {
        let has_no_requests = matches!(workload::requests(workload.spec), (0, _) | (_, 0));
        for (applies, note) in [
            (group.has_gpus, "Assumed to run on any NVIDIA GPU"),
            (
                workload.can_grow,
                "Sized for their current replicas (see --max-replicas)",
            ),
            (workload.is_task(), "Counted as if they ran all the time"),
            (has_no_requests, WITHOUT_REQUESTS),
        ] {
            if applies {
                self.note(note, &workload.name);
            }
        }
    }

    /// Records the databases, and returns the operators that are missing.
    fn add_databases(
        &mut self,
        workloads: &[MovingWorkload<'_>],
        keys: &[ObjectKey],
    ) -> Vec<Unknown> {
        let mut missing = Vec::new();
        for (workload, key) in workloads.iter().zip(keys) {
            let Some(software) = replicas::database_software(workload) else {
                self.has_other_volumes |= workload.has_claims();
                continue;
            };
            let operator = replicas::operator(workload, software, workloads).unwrap_or_else(|it| {
                missing.push(it);
                None
            });
            let database = PortableDatabase {
                failover: software.failover.unwrap_or(Span::ZERO),
                operator: operator.map(|at| keys[at].clone()),
            };
            self.databases.insert(key.clone(), database);
        }
        missing
    }

    fn record_change(&mut self, change: &'static str, name: &Name) {
        self.changes
            .entry(change)
            .or_default()
            .insert(name.to_string());
    }

    fn note(&mut self, note: &'static str, name: &Name) {
        self.notes.entry(note).or_default().insert(name.to_string());
    }
}
