//! Reports PodDisruptionBudgets that block every drain.

use super::replication::CLOUDNATIVE_PG;
use super::view::ManifestView;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::Workload;
use quorate_manifest::text::count_text;
use quorate_rules::{BudgetStatus, EvictionRefusal, PodHealth, design_budgets, eviction_refusal};

const WHY_BLOCKED: &str =
    "no pod may be evicted, so drains, upgrades and replacements of nodes get stuck";

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let budgets = design_budgets(&view.spec.workloads);
    for (index, (path, workload)) in view.workloads().enumerate() {
        let own_budgets: Vec<_> = budgets
            .iter()
            .filter(|it| it.workloads.contains(&index))
            .collect();
        let statuses: Vec<BudgetStatus> = own_budgets
            .iter()
            .map(|it| it.status(it.expected))
            .collect();
        let path = path.field("minAvailable");
        let refusal = eviction_refusal(PodHealth::Ready, &statuses);
        if workload.object.is_none() {
            found.extend(min_available_finding(&path, workload, refusal.is_some()));
        } else if refusal == Some(EvictionRefusal::Overlap) {
            let names: Vec<&str> = own_budgets
                .iter()
                .map(|it| it.budget.name.as_str())
                .collect();
            let message = format!(
                "the pods of `{}` match several PodDisruptionBudgets: {}",
                workload.name,
                names.join(", ")
            );
            found.push(
                Finding::warning("budget-blocks-drains", &path, message)
                    .why(WHY_BLOCKED)
                    .fix("change their selectors so that each pod matches only one"),
            );
        } else if let (Some(_), [only]) = (refusal, own_budgets.as_slice())
            && only.workloads[0] == index
        {
            let (name, rule) = (&only.budget.name, only.budget.rule);
            let pods = count_text(only.expected, "pod");
            let message = format!(
                "the PodDisruptionBudget {name} has `{rule}` for {pods}, so all must keep running"
            );
            found.push(
                Finding::warning("budget-blocks-drains", &path, message)
                    .why(WHY_BLOCKED)
                    .fix(if workload.is_object(CLOUDNATIVE_PG) {
                        "set `instances` to 2 or more, or `enablePDB: false`"
                    } else {
                        "set `maxUnavailable: 1` in its place"
                    }),
            );
        }
    }
}

fn min_available_finding(path: &Path, workload: &Workload, blocks_drains: bool) -> Option<Finding> {
    let minimum = workload.min_available.filter(|minimum| *minimum > 0)?;
    let (name, replicas) = (&workload.name, workload.replicas);
    if minimum > replicas {
        let pods = count_text(replicas as usize, "pod");
        let message = format!("`{name}` has {pods}, and `minAvailable` is {minimum}");
        return Some(
            Finding::error("budget-exceeds-replicas", path, message)
                .why("this PodDisruptionBudget can never be met, so no node could be drained")
                .fix(format!(
                    "set minAvailable to less than {replicas}, or raise replicas"
                )),
        );
    }
    blocks_drains.then(|| {
        let message = format!("`{name}` must keep all of its pods running");
        Finding::warning("budget-blocks-drains", path, message)
            .why(WHY_BLOCKED)
            .fix(format!(
                "set minAvailable to {}, or raise replicas",
                minimum - 1
            ))
    })
}
