//! Finds objects that the input refers to, but does not contain.

use super::Objects;
use crate::metadata::{Name, OwnerKind};
use crate::software::recognize;
use crate::unknown::{Unknown, UnknownReason};
use crate::volume::Claim;
use std::collections::{BTreeMap, BTreeSet};

impl Objects {
    /// Reports shared claims whose volume is missing from the input. `unknown_rules` is not enough here, because it
    /// matters only for pods that must be rescheduled, and the loss of a shared volume also stops pods on healthy
    /// nodes.
    pub(super) fn missing_shared_volumes(&self) -> Option<Unknown> {
        let (mut first_nodes, mut shared) = (BTreeMap::new(), BTreeSet::new());
        for (name, pod) in self.pods.iter().filter(|(_, pod)| pod.is_ready) {
            let claims = pod.spec.claims.iter().map(|claim| name.sibling(claim));
            for claim in claims.filter(|it| self.volume_of(it).is_none()) {
                let first = *first_nodes.entry(claim.clone()).or_insert(&pod.node);
                if *first != pod.node || self.claims.get(&claim).is_some_and(Claim::is_shared) {
                    shared.insert(claim);
                }
            }
        }
        let (subject, first) = ("the volume of a shared claim", shared.first()?.to_string());
        Some(Unknown {
            count: shared.len(),
            ..Unknown::new(UnknownReason::Missing, subject, &first)
        })
    }

    /// One entry for each custom kind that controls workloads, unless the workloads run known software.
    pub(super) fn unknown_owners(&self) -> impl Iterator<Item = Unknown> {
        let running = self.pods.iter().filter(|(_, pod)| !pod.is_finished);
        let pods = running.map(|(name, it)| (name, &it.owner, &it.spec, it.line));
        let controllers = self.controllers.iter();
        let controllers = controllers.map(|((_, name), it)| (name, &it.owner, &it.pod, it.line));
        let mut owners = BTreeMap::<&String, BTreeMap<Name, usize>>::new();
        let rollout = OwnerKind::rollout();
        for (name, owner, spec, line) in pods.chain(controllers) {
            if let Some(owner) = owner
                && let OwnerKind::Other(kind) = &owner.kind
                && kind.contains('.')
                && owner.kind != rollout
                && recognize(Some(&owner.kind), spec).next().is_none()
            {
                let names = owners.entry(kind).or_default();
                names.entry(name.sibling(&owner.name)).or_insert(line);
            }
        }
        let reason = UnknownReason::CustomResource;
        owners.retain(|kind, _| !self.unknown.contains_key(&(reason, String::clone(kind))));
        owners.into_iter().filter_map(move |(kind, names)| {
            let (first, line) = names.first_key_value()?;
            Some(Unknown {
                count: names.len(),
                line: *line,
                changes_verdict: false,
                ..Unknown::new(reason, kind, &first.to_string())
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_volume_changes_the_verdict_once_two_nodes_mount_it() {
        let mut objects = Objects::default();
        for (node, is_unknown) in [("a", false), ("b", true)] {
            let pod = serde_json::json!({
                "apiVersion": "v1", "kind": "Pod", "metadata": {"name": node},
                "spec": {"nodeName": node, "volumes": [{"persistentVolumeClaim": {"claimName": "c"}}]},
                "status": {"conditions": [{"type": "Ready", "status": "True"}]},
            });
            objects.read(&mut pod.to_string().as_bytes()).unwrap();
            assert_eq!(
                objects.unknown().iter().any(|it| it.changes_verdict),
                is_unknown
            );
        }
    }
}
