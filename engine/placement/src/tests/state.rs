//! Trials, and the questions of the autoscaler.

use super::*;

#[test]
fn trial_takes_everything_back() {
    let mut cluster = cluster(&["a1", "b1"]);
    let mut web = app("web", 2);
    web.owner_selector = of_app("web");
    let web = put(&mut cluster, web, &[0, 0, 1]);
    let before = format!("{cluster:?}");
    let pending = cluster.trial(|cluster| {
        cluster.set_state(NodeId(0), NodeState::Unreachable);
        cluster.terminate(web[0], NodeId(0));
        cluster.trial(|inner| inner.unbind(web[2], NodeId(1)));
        cluster.unbind(web[1], NodeId(0));
        let cordoned = Node {
            unschedulable: true,
            ..node("a1")
        };
        cluster.update_node(NodeId(0), cordoned);
        cluster.schedule(web[..2].to_vec(), 1).pending.len()
    });
    assert_eq!(pending, 1);
    assert_eq!(format!("{cluster:?}"), before);
}

#[test]
fn pods_move_away_only_if_all_of_them_fit() {
    let mut cluster = cluster(&["a1", "a2", "a3"]);
    let web = put(&mut cluster, app("web", 2), &[0, 0, 1]);
    put(&mut cluster, app("other", 3), &[2]);
    let refused = cluster.move_pods_away(NodeId(0), &web[..2], 1);
    assert_eq!(refused.map_err(|(pod, _)| pod), Err(web[1]));
    assert_eq!(loads(&cluster), [2, 1, 1]);
    cluster.add_node(node("a4"));
    assert_eq!(cluster.move_pods_away(NodeId(0), &web[..2], 1), Ok(()));
    assert_eq!(loads(&cluster).iter().sum::<usize>(), 4);
    assert_eq!(cluster.state(NodeId(0)), NodeState::Deleted);
}

#[test]
fn sample_of_a_large_cluster_does_not_miss_the_only_node() {
    for size in [1, 2, 101, 360, 1_000] {
        let mut cluster = cluster_of((0..size).map(|at| node(&format!("a{at}"))));
        let scheduled = deploy(&mut cluster, app("whole", 4), size + 1);
        assert_eq!((scheduled.bound.len(), scheduled.pending.len()), (size, 1));
    }
}
