//! Adds the scheduling rules and StorageClasses that workloads need because of the design of the new cluster.

use super::groups::DATABASE_ROLE;
use super::object::retain;
use super::{ObjectKey, PortableWorkloads};
use quorate_manifest::manifest::LOCAL_CLASS;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

impl PortableWorkloads {
    /// Requires that the pods of these workloads are spread evenly over the values of a node label.
    pub fn spread(&mut self, workloads: &BTreeSet<ObjectKey>, label: &str) {
        let change = "Add the topology spread constraint that the workloads file has";
        self.change_specs(workloads, change, |spec| {
            let template = &mut spec["template"];
            let constraint = json!({
                "maxSkew": 1,
                "topologyKey": label,
                "whenUnsatisfiable": "DoNotSchedule",
                "nodeTaintsPolicy": "Honor",
                "labelSelector": {"matchLabels": template["metadata"]["labels"]},
            });
            let (pod, field) = (&mut template["spec"], "topologySpreadConstraints");
            retain(pod, field, |it| it["topologyKey"] != label);
            match &mut pod[field] {
                Value::Array(all) => all.push(constraint),
                none => *none = json!([constraint]),
            }
        });
    }

    /// Moves the databases that share their nodes with other workloads to a node group of their own. Returns whether
    /// any database was moved.
    pub fn separate_databases(&mut self) -> bool {
        let others = self.members.iter();
        let others =
            others.filter(|(key, _)| key[0] != "DaemonSet" && !self.databases.contains_key(*key));
        let shared_groups: BTreeSet<usize> = others.map(|it| *it.1).collect();
        let mut moved: BTreeSet<ObjectKey> = self.databases.keys().cloned().collect();
        moved.retain(|it| shared_groups.contains(&self.members[it]));
        let mut new_groups = BTreeMap::new();
        for key in &moved {
            let old = self.members[key];
            let new = *new_groups.entry(old).or_insert_with(|| {
                let mut group = self.groups[old].clone();
                group.labels.insert(DATABASE_ROLE.to_owned(), String::new());
                self.groups.push(group);
                self.groups.len() - 1
            });
            self.members.insert(key.clone(), new);
        }
        let change =
            "Select the nodes with large disks, by the label node-role.kubernetes.io/database";
        self.change_specs(&moved, change, |spec| {
            spec["template"]["spec"]["nodeSelector"][DATABASE_ROLE] = "".into();
        });
        !moved.is_empty()
    }

    /// Sets the StorageClass for local volumes on the databases' claims, for a cluster with a different default class.
    pub fn store_databases_locally(&mut self) {
        let databases: BTreeSet<ObjectKey> = self.databases.keys().cloned().collect();
        let change = "Use the StorageClass local-path, because they replicate their own data";
        self.change_specs(&databases, change, |spec| {
            let claims = spec.get_mut("volumeClaimTemplates");
            for claim in claims.and_then(Value::as_array_mut).into_iter().flatten() {
                claim["spec"]["storageClassName"] = LOCAL_CLASS.into();
            }
        });
    }

    fn change_specs(
        &mut self,
        workloads: &BTreeSet<ObjectKey>,
        change: &'static str,
        edit: impl Fn(&mut Value),
    ) {
        for object in &mut self.objects {
            let metadata = &object["metadata"];
            let key = [&object["kind"], &metadata["namespace"], &metadata["name"]]
                .map(|it| it.as_str().unwrap_or_default().to_owned());
            if workloads.contains(&key) {
                edit(&mut object["spec"]);
                let names = self.changes.entry(change).or_default();
                names.insert(format!("{}/{}", key[1], key[2]));
            }
        }
    }
}
