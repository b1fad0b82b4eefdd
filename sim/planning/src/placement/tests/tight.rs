//! Compares the packing search with brute force.

use super::loops::one_of;
use super::*;
use proptest::prelude::*;
use quorate_model::random::Seed;

/// Whether all pods fit on the remaining nodes if each may be anywhere. `steps` limits the search,
/// see [`SEARCH_STEPS`].
fn can_pack(design: &Design, lost: &LostParts, steps: u64) -> SearchResult {
    let site = SchedulerInput::of(design);
    let empty = PodPlacement::empty(site, lost);
    packing::search(empty.free_capacity(), steps)
}

/// Tries every pod on every node.
fn brute_force(site: &SchedulerInput, capacity: FreeCapacity<'_>) -> bool {
    let asks = site.requests.iter().enumerate();
    let pods: Vec<usize> = asks
        .flat_map(|(at, ask)| (0..ask.replicas).map(move |_| at))
        .collect();
    let mut on = vec![0usize; pods.len()];
    loop {
        if is_valid_assignment(site, capacity, &pods, &on) {
            return true;
        }
        let Some(turn) = on.iter().position(|node| node + 1 < site.nodes.len()) else {
            return false;
        };
        on[turn] += 1;
        on[..turn].fill(0);
    }
}

fn is_valid_assignment(
    site: &SchedulerInput,
    capacity: FreeCapacity<'_>,
    pods: &[usize],
    on: &[usize],
) -> bool {
    let mut free: Vec<_> = (0..site.nodes.len()).map(|at| capacity.free(at)).collect();
    let mut counts = vec![vec![0u32; site.nodes.len()]; site.requests.len()];
    for (workload, node) in pods.iter().zip(on) {
        let pod = site.requests[*workload].pod;
        let left = free[*node]
            .0
            .checked_sub(pod.0)
            .zip(free[*node].1.checked_sub(pod.1));
        let Some(left) = left.filter(|_| capacity.is_schedulable(*node)) else {
            return false;
        };
        free[*node] = left;
        counts[*workload][*node] += 1;
    }
    site.requests.iter().zip(&counts).all(|(ask, counts)| {
        let Some(spread) = ask.strict_spread else {
            return true;
        };
        let mut places = BTreeMap::<usize, u32>::new();
        let nodes = site.nodes.iter().enumerate();
        for (at, node) in nodes.filter(|(at, _)| capacity.is_schedulable(*at)) {
            let domain = node.labels[spread.across as usize];
            *places.entry(domain).or_default() += counts[at];
        }
        let most = places.values().max().copied().unwrap_or(0);
        let fewest = places.values().min().copied().unwrap_or(0);
        most - fewest <= spread.max_skew
    })
}

fn small(seed: u64) -> (Design, LostParts) {
    let mut stream = Seed(seed).stream("small", "draw");
    let names = ["w0", "w1"];
    let pools = 1 + stream.below(2) as usize;
    let pools: Vec<PoolOf<'_>> = names[..pools]
        .iter()
        .map(|name| {
            let provider = one_of(&mut stream, &["a", "b"]);
            let count = 1 + stream.below(2) as u32;
            let cores = 2 + stream.below(3) as u32;
            (*name, provider, "fsn1", count, cores, None)
        })
        .collect();
    let workloads: Vec<Value> = (0..1 + stream.below(3))
        .map(|at| {
            let mut workload = json!({
                "name": format!("w{at}"), "replicas": 1 + stream.below(2),
                "requests": {"cpu": format!("{}m", 200 * (1 + stream.below(14))),
                             "memory": format!("{}Mi", 512 * (1 + stream.below(20)))},
            });
            if stream.below(3) == 0 {
                let across = one_of(&mut stream, &["node", "provider"]);
                workload["spread"] = json!({"across": across});
            }
            workload
        })
        .collect();
    let design = design(&pools, &json!(workloads), &Value::Null);
    let workers: Vec<usize> = design.nodes_with_role(Role::Worker).collect();
    let nodes = workers.into_iter().filter(|_| stream.below(5) == 0);
    (design, lost_nodes(nodes))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(600))]
    #[test]
    fn packing_search_equals_brute_force(seed in any::<u64>()) {
        let (design, lost) = small(seed);
        let empty = PodPlacement::empty(SchedulerInput::of(&design), &lost);
        let expected = if brute_force(&empty.input, empty.free_capacity()) {
            SearchResult::Yes
        } else {
            SearchResult::No
        };
        prop_assert_eq!(can_pack(&design, &lost, SEARCH_STEPS), expected);
        let placed = PodPlacement::scheduled(&design, &lost);
        let packing = placed.packing();
        match expected {
            SearchResult::Yes => prop_assert!(matches!(packing, PackingResult::Yes | PackingResult::OnlyMoved(_))),
            SearchResult::No | SearchResult::Unknown => prop_assert!(matches!(packing, PackingResult::No(1..))),
        }
    }
}

#[test]
fn packing_tells_only_moved_from_no() {
    // Small pods are placed first, on both nodes. Then no node has capacity for the large pod.
    let pools = [("w", "a", "fsn1", 2, 4, None)];
    let workloads = |large: &str| {
        json!([
            {"name": "small", "replicas": 2, "requests": {"cpu": "1"}},
            {"name": "large", "replicas": 1, "requests": {"cpu": large}},
        ])
    };
    for (large, expected) in [
        ("2600m", PackingResult::Yes),
        ("3600m", PackingResult::OnlyMoved(1)),
        ("3700m", PackingResult::No(1)),
    ] {
        let design = design(&pools, &workloads(large), &Value::Null);
        let placed = intact(&design);
        assert_eq!(placed.packing(), expected, "{large}");
    }
    let design = design(&pools, &workloads("3600m"), &Value::Null);
    assert_eq!(
        can_pack(&design, &LostParts::default(), 3),
        SearchResult::Unknown
    );
}
