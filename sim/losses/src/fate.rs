//! What becomes of each pod of the lost nodes, and of those that their replacements preempt.

use crate::model::Model;
use crate::obstacle::{Evictions, Fate, attached_disk, doubt, obstacle};
use quorate_kubernetes::{Name, OwnerKind};
use quorate_manifest::time::Span;
use quorate_placement::{Cluster, NodeId, NodeState};
use std::collections::BTreeMap;

#[derive(Default)]
pub(crate) struct Fates {
    pub(crate) of: BTreeMap<usize, Fate>,
    /// Pods whose replacement waits, with the scheduler's reasons.
    pub(crate) waiting: Vec<(usize, String)>,
    pub(crate) stranded: Vec<Name>,
}

impl Fates {
    /// Changes the cluster as the loss does.
    pub(crate) fn of(
        model: &Model<'_>,
        cluster: &mut Cluster,
        (nodes, evictions): (&[usize], &Evictions),
        seed: u64,
    ) -> Self {
        for node in nodes {
            cluster.set_state(NodeId(*node), NodeState::Unreachable);
        }
        let (mut fates, mut created) = (Self::default(), BTreeMap::new());
        for (id, eviction) in evictions {
            if eviction.is_ok() {
                cluster.terminate(model.scheduled(*id), NodeId(model.pods[*id].node));
            }
            match (eviction, obstacle(model, *id, evictions)) {
                (_, Some(never @ Fate::Never(_))) => fates.set(*id, never),
                (Err(why), _) => fates.set(*id, Fate::Never(why.clone())),
                (Ok(at), unknown) => {
                    // A pod that an operator may create takes room, too.
                    fates.of.extend(unknown.map(|fate| (*id, fate)));
                    created.insert(*id, *at);
                }
            }
        }
        fates.place(model, cluster, &created, seed);
        for id in evictions.keys() {
            // Such a replacement gets a node, and never starts there.
            if let Some(disk) = attached_disk(model, *id).filter(|_| created.contains_key(id)) {
                let why =
                    format!("its volume {disk} stays attached until the lost Node is deleted");
                fates.set(*id, Fate::Never(why));
            }
            fates.note_volumes(model, cluster, *id);
        }
        fates
    }

    /// A worse fate stays, and so does the later of two reasons.
    fn set(&mut self, pod: usize, fate: Fate) {
        let known = self.of.entry(pod).or_insert(Fate::Back(Span::ZERO));
        if fate > *known || matches!(fate, Fate::Never(_)) {
            *known = fate;
        }
    }

    fn note_volumes(&mut self, model: &Model<'_>, cluster: &Cluster, pod: usize) {
        for claim in &model.spec(pod).claims {
            let claim = model.pods[pod].name.sibling(claim);
            let volume = model.objects.volume_of(&claim);
            let Some(affinity) = volume.and_then(|it| it.affinity.as_ref()) else {
                continue;
            };
            let left = cluster
                .nodes()
                .filter(|it| cluster.state(*it) == NodeState::Present);
            let mut left = left.map(|it| cluster.node(it));
            if !left.any(|node| affinity.matches(&node.name, &node.labels)) {
                let why = format!("no other node can reach its volume {}", claim.name);
                self.set(pod, Fate::Never(why));
                self.stranded.push(claim);
            }
        }
    }

    fn place(
        &mut self,
        model: &Model<'_>,
        cluster: &mut Cluster,
        created: &BTreeMap<usize, Span>,
        seed: u64,
    ) {
        let mut order: Vec<usize> = created.keys().copied().collect();
        let shuffled =
            |id: usize| (id as u64 ^ seed).wrapping_mul(0x9e37_79b9_7f4a_7c15 ^ seed << 1);
        order.sort_by_key(|id| (created[id], shuffled(*id)));
        let placed = cluster.schedule(order.iter().map(|id| model.scheduled(*id)), seed);
        // A pod that preempts waits until its victims have ended.
        let victims = || placed.preempted.iter().map(|(pod, node)| (pod.id, node.0));
        let mut freed = BTreeMap::new();
        for (id, node) in victims() {
            let after = freed.entry(node).or_insert(Span::ZERO);
            *after = model.spec(id).grace.max(*after);
        }
        let last = created.values().max().copied().unwrap_or(Span::ZERO);
        for (pod, node) in &placed.bound {
            let begin = created
                .get(&pod.id)
                .copied()
                .unwrap_or(last + model.spec(pod.id).grace);
            let start = model.workloads[model.pods[pod.id].workload].start;
            let fate = match cluster.state(*node) {
                NodeState::Present => {
                    Fate::Back(begin + freed.get(&node.0).copied().unwrap_or(Span::ZERO) + start)
                }
                _ => Fate::Never("its tolerations let the scheduler choose a lost node".to_owned()),
            };
            self.set(pod.id, fate);
        }
        let mut reasons = BTreeMap::new();
        for pod in placed
            .pending
            .iter()
            .filter(|it| doubt(model, it.id).is_none())
        {
            let why = reasons.entry(pod.template);
            let why = why.or_insert_with(|| cluster.explain(pod.template).to_string());
            let how = if created.contains_key(&pod.id) {
                ""
            } else {
                "it is preempted, and "
            };
            self.set(
                pod.id,
                Fate::Never(format!("{how}no node can run a replacement pod ({why})")),
            );
            self.waiting.push((pod.id, why.clone()));
        }
        for (id, _) in victims() {
            let owner = model.pods[id].object.owner.as_ref().map(|it| &it.kind);
            if !matches!(owner, Some(OwnerKind::ReplicaSet | OwnerKind::StatefulSet)) {
                self.set(
                    id,
                    Fate::Unknown("it is preempted, and may not be created again".to_owned()),
                );
            }
        }
        for id in order.into_iter().chain(victims().map(|it| it.0)) {
            if let Some(why) = doubt(model, id).or(model.blind_spot()) {
                self.set(id, Fate::Unknown(why.to_owned()));
            }
        }
    }
}
