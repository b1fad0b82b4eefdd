//! The workloads of an existing cluster, as objects that describe them in any other cluster.
//!
//! Starts from the sanitized dump, so the result has no Secrets, ConfigMaps or environment variables.

mod groups;
mod object;
mod related;
mod system;
mod workload;

pub use groups::{GPU, NodeGroup};

use quorate_kubernetes::{Name, Objects, Unknown};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use workload::{DumpItems, MovingWorkload};

/// What moves to another cluster.
#[derive(Debug, Default)]
pub struct PortableWorkloads {
    /// The objects for `workloadsFrom`.
    pub objects: Vec<Value>,
    /// The kinds of nodes that the workloads need. The first one has no labels, taints or GPUs.
    pub groups: Vec<NodeGroup>,
    /// The index of each workload's group, by the kind, namespace and name of its object.
    pub members: BTreeMap<[String; 3], usize>,
    /// What was left out or assumed, with the objects that this applies to.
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
        let mut portable = Self::default();
        for workload in &staying {
            portable.note("Left out as parts of the old platform", &workload.name);
        }
        for idle in moving.extract_if(.., |it| it.replicas == 0) {
            portable.note("Left out because they have no replicas", &idle.name);
        }
        portable.add_workloads(objects, &items, &moving);
        let related = related::related_objects(objects, &items, &moving, &staying);
        portable.objects.extend(related);
        for (note, name) in related::remarks(objects, &moving) {
            portable.note(note, name);
        }
        let mut unknown = objects.unknown();
        unknown.retain(|it| it.changes_verdict);
        unknown.extend(moving.iter().filter_map(MovingWorkload::missing_controller));
        if !unknown.is_empty() {
            let unknown = Vec::from_iter(unknown.into_iter().map(|it| Unknown { line: 0, ..it }));
            let info = json!({"apiVersion": "dump.quorate.dev/v1", "kind": "DumpInfo", "unknown": unknown});
            portable.objects.push(info);
        }
        Ok(portable)
    }

    fn add_workloads(
        &mut self,
        objects: &Objects,
        items: &DumpItems<'_>,
        all: &[MovingWorkload<'_>],
    ) {
        let nodes = groups::OldNodes::of(objects, all);
        self.groups.push(nodes.general());
        for workload in all {
            let (name, kind) = (&workload.name, workload.new_kind());
            let mut spec = object::workload_spec(objects, items, workload);
            let mut group = nodes.general();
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
            if group.has_gpus {
                self.note("Assumed to run on any NVIDIA GPU", name);
            }
            if workload.can_grow {
                self.note(
                    "Sized for their current replicas (see --max-replicas)",
                    name,
                );
            }
            if workload.is_task() {
                self.note("Counted as if they ran all the time", name);
            }
            if matches!(workload::requests(workload.spec), (0, _) | (_, 0)) {
                self.note(
                    "May need more room, because they lack CPU or memory requests",
                    name,
                );
            }
            let known = self.groups.iter().position(|it| *it == group);
            let index = known.unwrap_or(self.groups.len());
            self.groups.extend(known.is_none().then_some(group));
            // Objects of different kinds can have the same name, and may now have the same kind.
            let mut key = [kind.to_owned(), name.namespace.clone(), name.name.clone()];
            while self.members.contains_key(&key) {
                key[2].push_str("-2");
            }
            let metadata = object::metadata(workload, &key[2]);
            self.objects.push(
                json!({"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": spec}),
            );
            self.members.insert(key, index);
        }
    }

    fn note(&mut self, note: &'static str, name: &Name) {
        self.notes.entry(note).or_default().insert(name.to_string());
    }
}
