//! Random designs, and the invariants of their placements before and after a loss.

use super::*;
use proptest::prelude::*;
use quorate_model::random::{Seed, SeededRng};

pub(super) fn one_of<'a>(stream: &mut SeededRng, of: &[&'a str]) -> &'a str {
    of[stream.below(of.len() as u64) as usize]
}

fn any_workload(stream: &mut SeededRng, at: usize) -> Value {
    let mut workload = json!({
        "name": format!("w{at}"), "replicas": stream.below(9),
        "requests": {"cpu": format!("{}m", 100 + stream.below(20) * 100),
                     "memory": format!("{}Mi", 64 + stream.below(40) * 100)},
    });
    if stream.below(3) == 0 {
        workload["prefer"] = json!({"provider": one_of(stream, &["a", "b", "elsewhere"])});
    }
    if stream.below(2) == 0 {
        workload["spread"] = json!({
            "across": one_of(stream, &["node", "zone", "region", "provider"]),
            "maxSkew": 1 + stream.below(3),
            "whenUnsatisfiable": one_of(stream, &["DoNotSchedule", "ScheduleAnyway"]),
        });
    }
    if stream.below(3) == 0 {
        workload["data"] = json!({"size": "10Gi"});
    }
    workload
}

pub(crate) fn any_design(seed: u64, storage: &Value) -> (Design, LostParts) {
    let mut stream = Seed(seed).stream("design", "draw");
    let names = ["w0", "w1", "w2", "w3", "w4"];
    let pools = 1 + stream.below(5) as usize;
    let pools: Vec<PoolOf<'_>> = names[..pools]
        .iter()
        .map(|name| {
            let provider = one_of(&mut stream, &["a", "b", "c"]);
            let region = one_of(&mut stream, &["fsn1", "nbg1"]);
            let count = 1 + stream.below(3) as u32;
            let cores = 1 + stream.below(8) as u32;
            let effects = ["", "", "", "", "PreferNoSchedule", "NoSchedule"];
            let effect = Some(one_of(&mut stream, &effects)).filter(|effect| !effect.is_empty());
            (*name, provider, region, count, cores, effect)
        })
        .collect();
    let workloads: Vec<Value> = (0..1 + stream.below(4) as usize)
        .map(|at| any_workload(&mut stream, at))
        .collect();
    let design = design(&pools, &json!(workloads), storage);
    let workers: Vec<usize> = design.nodes_with_role(Role::Worker).collect();
    let nodes = workers.into_iter().filter(|_| stream.below(3) == 0);
    (design, lost_nodes(nodes))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]
    #[test]
    fn trial_equals_the_placement_after_a_loss(seed in any::<u64>()) {
        // Only with Longhorn do pods with volumes leave a lost node.
        let storage = json!({"engine": "longhorn", "spread": "node"});
        let (design, lost) = any_design(seed, &storage);
        let before = intact(&design);
        for (at, workload) in design.manifest.spec.workloads.iter().enumerate() {
            let here = before.nodes_of(at);
            let placed: u32 = here.values().sum();
            let tally = before.pod_counts(at);
            prop_assert_eq!(tally.running + tally.without_data, placed);
            prop_assert_eq!(tally.pending, workload.replicas - placed);
        }
        let after = before.after_loss(&lost);
        if !before.may_gain_from_a_loss() {
            let mut is_short = before.shortage_test();
            let pending = |it: &PodPlacement, at: usize| it.queue.iter().any(|pod| pod.template.0 == at);
            let mut workloads = 0..before.pods.len();
            let misses = workloads.any(|at| !pending(&before, at) && pending(&after, at));
            for again in [false, true] {
                let missed = is_short(&Vec::from_iter(lost.nodes.iter().copied()));
                prop_assert_eq!(missed, misses, "tried again: {}", again);
            }
        }
        let pods = before.pods.iter().flatten().zip(after.pods.iter().flatten());
        for (was, is) in pods {
            let stays = was.is_some_and(|node| lost.spares(node));
            prop_assert!(!stays || was == is, "nothing that runs is moved");
        }
    }
}
