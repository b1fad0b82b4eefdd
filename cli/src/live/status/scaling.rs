//! Reports why the autoscaler does not add or remove nodes.

use quorate_reconcile::engine::ScalingStatus;

/// Returns a line for each workload that no node pool can run, and for each idle node that is not removed.
pub(super) fn lines(status: &ScalingStatus) -> Vec<String> {
    let waiting = status.waiting.iter().map(ToString::to_string);
    let kept = status.kept.iter();
    let kept = kept.map(|node| format!("{} is not removed: {}", node.machine, node.why));
    let lines = waiting.chain(kept);
    lines.map(|line| format!("Autoscaler: {line}.")).collect()
}
