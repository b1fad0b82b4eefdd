//! Renders a plan for people: the verdict, blocked resources, the impact on data, the consequences, and the steps.

use super::lists::{item, unchanged_lines};
use super::{PlanSource, ShownPlan, by_node, table};
use quorate_manifest::text::{count_text, plain};
use quorate_model::call::{CertificateReport, Verb};
use quorate_pages::terminal::Width;
use quorate_reconcile::plan::{BlockedResource, Reversibility, Step, critical_path};
use std::fmt::Write as _;

/// The maximum number of distinct reasons that one section shows without `--full`.
const REASONS_SHOWN: usize = 5;

/// Renders the plan. With `full`, the steps are shown as a table, and no list is truncated.
pub(super) fn text(shown: &ShownPlan, full: bool, width: Width) -> String {
    let plan = &shown.plan;
    let mut out = verdict(shown);
    out.push_str(&section("Blocked", &plan.blocked, full, width));
    if !plan.blocked.is_empty() {
        out.push_str(
            "  fix: resolve each cause or wait until it ends, then run the command again\n",
        );
    }
    out.push_str(&section(
        "Lost local volumes",
        &plan.lost_volumes,
        true,
        width,
    ));
    write_data_impact(&mut out, &plan.steps);
    // When output is piped, list items stay on one line for `grep`. With `--full`, these sentences do too.
    let prose_width = match width {
        Width::Unlimited if !full => Width::Columns(100),
        width => width,
    };
    for line in warnings(shown).into_iter().chain(facts(shown)) {
        out.push_str(&item(&line, 0, prose_width));
    }
    for (title, resources) in [
        (
            "Ports that were closed outside Quorate and stay closed",
            &plan.closed,
        ),
        ("Postponed maintenance", &plan.postponed),
        ("No longer in the manifest, and not deleted", &plan.kept),
    ] {
        out.push_str(&section(title, resources, full, width));
    }
    if !plan.is_empty() {
        out.push('\n');
        out.push_str(&if full {
            table::table(plan, width)
        } else {
            by_node::text(&plan.steps, width)
        });
    }
    out
}

/// Renders the first line of the plan.
fn verdict(shown: &ShownPlan) -> String {
    let plan = &shown.plan;
    let origin = match shown.source {
        PlanSource::Nothing => "nothing",
        PlanSource::Saved => "the saved observation",
        PlanSource::World => "what exists now",
    };
    let mut summary = match plan.steps.len() {
        0 if plan.blocked.is_empty() => "nothing to do".to_owned(),
        0 => "nothing can be done now".to_owned(),
        steps => format!(
            "{} in about {}",
            count_text(steps, "step"),
            critical_path(&plan.steps)
        ),
    };
    let steps = plan.steps.iter();
    let irreversible = steps.filter(|step| step.reversible == Reversibility::Irreversible);
    if let count @ 1.. = irreversible.count() {
        let _ = write!(summary, ", {count} irreversible");
    }
    if let count @ 1.. = plan.blocked.len() {
        let _ = write!(summary, ", {} blocked", count_text(count, "resource"));
    }
    let cluster = plain(&shown.cluster);
    format!("Plan for cluster {cluster}, starting from {origin}: {summary}\n")
}

/// Lists resources that the plan does not change, with the reasons. Returns an empty string if there are none.
fn section(title: &str, resources: &[BlockedResource], full: bool, width: Width) -> String {
    if resources.is_empty() {
        return String::new();
    }
    let mut lines = unchanged_lines(resources, full);
    if !full && lines.len() > REASONS_SHOWN {
        let more = count_text(lines.len() - REASONS_SHOWN, "more reason");
        lines.truncate(REASONS_SHOWN);
        lines.push(format!("and {more}; use --full"));
    }
    let items: String = lines.iter().map(|line| item(line, 2, width)).collect();
    format!("{title}:\n{items}")
}

/// Returns warnings about anything that would make `apply` fail or fall short of the manifest.
fn warnings(shown: &ShownPlan) -> Vec<String> {
    let disks = shown.disk_warnings.iter();
    let mut lines = Vec::from_iter(disks.map(|it| format!("Warning: {it}")));
    if !shown.diskless_pools.is_empty() {
        lines.push(format!(
            "This version cannot add `disks` at the providers of these node pools: {}. Longhorn \
             stores volumes on the machine's system disk; Ceph needs worker nodes with an empty \
             disk at AWS, Azure, Google Cloud, Hetzner or OpenStack, or existing hosts (type \
             static).",
            shown.diskless_pools.join(", ")
        ));
    }
    let mut steps = shown.plan.steps.iter();
    if let Some(drain) = steps.find(|step| !step.budgets.is_empty()) {
        lines.push(format!(
            "PodDisruptionBudgets block a drain, which fails after {}. Before you apply the plan, \
             make sure that each of them allows one pod to be evicted.",
            drain.deadline
        ));
    }
    lines
}

/// Describes the consequences of the steps, and the state of the cluster before they run.
fn facts(shown: &ShownPlan) -> Vec<String> {
    let plan = &shown.plan;
    let mut lines: Vec<String> = Vec::new();
    if !plan.is_empty() {
        lines.extend(shown.consequences.sentences());
        lines.extend(plan.tolerance.map(|it| format!("etcd now: {it}")));
        let data = plan.data_tolerance.as_ref();
        lines.extend(data.map(|it| format!("Data now: {}", it.describe())));
        let timing = shown.timing.as_ref().filter(|it| !it.is_default());
        lines.extend(timing.map(|it| format!("etcd has {}", it.reason())));
    }
    if let Some(expiry) = shown.certificates.and_then(certificate_expiry) {
        lines.push(format!(
            "The first control plane certificate expires on {expiry}."
        ));
    }
    lines
}

/// Returns the time at which the first certificate expires.
#[cfg(any(feature = "live", feature = "reports"))]
fn certificate_expiry(certificates: CertificateReport) -> Option<String> {
    let ms = certificates.expires_s.saturating_mul(1_000);
    Some(crate::calendar::format_minute(ms))
}

/// A build without the calendar module cannot format the time.
#[cfg(not(any(feature = "live", feature = "reports")))]
fn certificate_expiry(_: CertificateReport) -> Option<String> {
    None
}

/// Lists every claim that `spec.volumes` allows the plan to destroy or interrupt, however long the plan is.
fn write_data_impact(out: &mut String, steps: &[Step]) {
    let effects = || {
        steps
            .iter()
            .filter_map(|step| Some((step, step.data.as_ref()?)))
    };
    let lost = effects().map(|(step, data)| (step, &data.lost));
    // The steps that remove a machine list the same claims as its drain.
    let drains = effects().filter(|(step, _)| step.verb == Verb::Drain);
    let interrupted = drains.map(|(step, data)| (step, &data.interrupted));
    for (title, mut affected) in [
        (
            "These PersistentVolumeClaims LOSE THEIR DATA",
            lost.collect::<Vec<_>>(),
        ),
        (
            "These PersistentVolumeClaims are temporarily not writable",
            interrupted.collect(),
        ),
    ] {
        affected.retain(|(_, claims)| !claims.is_empty());
        if !affected.is_empty() {
            let _ = writeln!(out, "{title}, as spec.volumes allows:");
        }
        for (step, claims) in affected {
            let _ = writeln!(
                out,
                "  {}: {}",
                plain(&step.title()),
                plain(&claims.join(", "))
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;
    use quorate_model::resource::ResourceId;

    #[test]
    fn verdict_comes_first_and_each_reason_is_printed_once() {
        let mut shown = sample::with_data();
        let blocked = |number: usize| {
            let resource = ResourceId::new(format!("shop/a/{number}"));
            BlockedResource::new(resource, format!("cause {}", number.saturating_sub(6)))
        };
        shown.plan.blocked = (1..=12).map(blocked).collect();
        let short = text(&shown, false, Width::Unlimited);
        let lines: Vec<_> = short.lines().collect();
        assert!(lines[0].contains(": 2 steps in about "), "{short}");
        assert!(
            lines[0].ends_with(", 1 irreversible, 12 resources blocked"),
            "{short}"
        );
        assert_eq!(
            lines[2],
            "  shop/a/1, shop/a/2, shop/a/3, shop/a/4 and 2 more: cause 0"
        );
        assert_eq!(lines[7], "  and 2 more reasons; use --full");
        assert!(short.contains("delete machine (irreversible)"), "{short}");
        let full = text(&shown, true, Width::Unlimited);
        assert_eq!(full.matches("shop/a/").count(), 12, "{full}");
    }

    #[test]
    fn budgets_that_block_a_drain_are_named() {
        let drained = sample::with_blocked_drain();
        let named = format!("its pods move away; {}", drained.plan.steps[0].budgets[0]);
        for full in [false, true] {
            let with = text(&drained, full, Width::Unlimited);
            assert!(
                with.contains(&named) && with.contains("default/db"),
                "{with}"
            );
            assert!(
                with.contains("block a drain, which fails after 15"),
                "{with}"
            );
            let without = text(&sample::planned(), full, Width::Unlimited);
            assert!(!without.contains("PodDisruptionBudget"), "{without}");
        }
    }

    #[test]
    fn data_and_the_claims_that_lose_them_are_shown() {
        let shown = sample::with_data();
        let now = shown.plan.data_tolerance.as_ref().unwrap().describe();
        let now = format!("Data now: {now}");
        for (full, after) in [(false, "data afterward"), (true, "data after it")] {
            let text = text(&shown, full, Width::Unlimited);
            for expected in [
                now.as_str(),
                after,
                "2/3, tolerates 1",
                "LOSE THEIR DATA, as spec.volumes allows:\n  delete shop/w/1: shop/cache\n",
            ] {
                let joined = |text: &str| text.replace("\n  ", " ");
                assert!(joined(&text).contains(&joined(expected)), "{text}");
            }
            assert!(!text.contains("not writable"), "{text}");
        }
    }

    #[test]
    fn empty_plan_is_reported() {
        assert_eq!(
            text(&sample::with_steps(0), false, Width::Unlimited),
            "Plan for cluster shop, starting from nothing: nothing to do\n"
        );
    }
}
