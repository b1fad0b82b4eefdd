//! What the autoscaler leaves as it is.

use quorate_engine::engine::ScalingStatus;
use quorate_report::plain;

/// A line for each workload that no pool can help, and for each idle node that stays.
pub(super) fn text(status: &ScalingStatus) -> String {
    let waiting = status.waiting.iter().map(ToString::to_string);
    let kept = status.kept.iter();
    let kept = kept.map(|node| format!("{} is not removed: {}", node.machine, node.why));
    let lines = waiting.chain(kept);
    let lines = lines.map(|line| format!("Autoscaler: {}.\n", plain(&line)));
    match lines.collect::<String>() {
        lines if lines.is_empty() => lines,
        lines => lines + "\n",
    }
}
