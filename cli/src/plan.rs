//! `quorate plan`: shows the steps that lead from the actual state to the state that the manifest describes.

mod by_node;
mod consequences;
pub(crate) mod disks;
mod dot;
mod json;
pub(crate) mod lists;
#[cfg(test)]
mod sample;
mod source;
mod table;
mod text;

pub(crate) use consequences::price;
pub(crate) use source::PlanInput;

use crate::args::PlanArgs as Args;
use crate::exit::Exit;
use crate::read_manifest::read_manifest_and_warnings;
use crate::terminal;
use consequences::Consequences;
use quorate_manifest::manifest::{Manifest, NodePool};
use quorate_manifest::text::plain;
use quorate_manifest::time::Span;
use quorate_model::call::{CertificateReport, Verb};
use quorate_model::observation::Observation;
use quorate_model::resource::Kind;
use quorate_model::timing::EtcdTiming;
use quorate_reconcile::plan::{Plan, critical_path};
use source::PlanSource;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A plan with the information that is shown beside its steps.
struct ShownPlan {
    cluster: String,
    /// etcd's heartbeat interval and election timeout, if the manifest has Kubernetes.
    timing: Option<EtcdTiming>,
    source: PlanSource,
    plan: Plan,
    consequences: Consequences,
    /// The certificates of the control plane nodes, if they were observed.
    certificates: Option<CertificateReport>,
    /// The pools whose new machines will not get the disks that the manifest declares.
    diskless_pools: Vec<String>,
    /// Warnings about disks that are missing from existing machines, or that have outlived their machines.
    disk_warnings: Vec<String>,
    /// The unfinished operations as JSON, if the real world was observed. Their text is printed before the plan.
    unfinished: Option<serde_json::Value>,
}

/// Totals of all steps.
struct PlanTotals {
    /// In the order of [`Verb`].
    by_verb: BTreeMap<Verb, usize>,
    /// The duration of the longest chain of dependent steps.
    critical_path: Span,
    /// The duration of all steps if they ran in sequence.
    sequential: Span,
}

impl PlanTotals {
    fn of(plan: &Plan) -> Self {
        let mut by_verb = BTreeMap::new();
        for step in &plan.steps {
            *by_verb.entry(step.verb).or_insert(0) += 1;
        }
        Self {
            by_verb,
            critical_path: critical_path(&plan.steps),
            sequential: plan
                .steps
                .iter()
                .fold(Span::ZERO, |sum, step| sum + step.expected),
        }
    }
}

/// Prints a plan that starts from an empty world or from a saved observation.
pub(crate) fn run(args: &Args) -> Exit {
    run_with(args, source::offline)
}

/// Prints the plan that `make_plan` builds from the manifest.
pub(crate) fn run_with(
    args: &Args,
    make_plan: fn(&Args, &Arc<Manifest>) -> Result<PlanInput, Exit>,
) -> Exit {
    let (cluster, data) = (args.cluster.as_deref(), args.live.data.as_deref());
    // Warnings are printed when they are dropped: after the plan, or after the error.
    let (manifest, _warnings) = match read_manifest_and_warnings(&args.file, cluster, data) {
        Ok(read) => read,
        Err(exit) => return exit,
    };
    let shown = match make_plan(args, &manifest).and_then(checked) {
        Ok(shown) => shown,
        Err(exit) => return exit,
    };
    terminal::print(&match (args.json, args.dot) {
        (true, _) => json::json(&shown),
        (false, true) => dot::dot(&shown),
        (false, false) => text::text(&shown, args.full, terminal::list_width()),
    });
    if shown.plan.is_empty() {
        Exit::Fine
    } else {
        Exit::Changes
    }
}

impl ShownPlan {
    /// `former` contains the manifests of earlier runs, newest first.
    fn new(
        manifest: &Arc<Manifest>,
        former: &[Arc<Manifest>],
        source: PlanSource,
        mut plan: Plan,
        observed: &Observation,
    ) -> Self {
        Self {
            cluster: manifest.metadata.name.clone(),
            timing: timing(manifest),
            source,
            consequences: Consequences::explain(&mut plan, manifest, former, observed),
            diskless_pools: unsupported_disks(manifest, source, &plan),
            disk_warnings: disks::warnings(manifest, observed),
            unfinished: None,
            certificates: observed.certificates(),
            plan,
        }
    }
}

/// Renders the plan for the real world as text, for use by other commands.
pub(crate) fn plan_text(
    manifest: &Arc<Manifest>,
    former: &[Arc<Manifest>],
    plan: Plan,
    observed: &Observation,
    full: bool,
) -> String {
    let shown = ShownPlan::new(manifest, former, PlanSource::World, plan, observed);
    text::text(&shown, full, terminal::list_width())
}

fn timing(manifest: &Manifest) -> Option<EtcdTiming> {
    let has_etcd = manifest.spec.kubernetes.is_some();
    has_etcd.then(|| EtcdTiming::of(manifest))
}

/// Returns the plan, or prints the problems that the plan check found and fails.
fn checked(PlanInput { shown, problems }: PlanInput) -> Result<ShownPlan, Exit> {
    if !problems.is_empty() {
        let exit = report_error("the plan failed its independent check:");
        for problem in &problems {
            terminal::eprint(&format!("  {}\n", plain(&problem.to_string())));
        }
        return Err(exit);
    }
    Ok(shown)
}

/// Returns the pools whose new machines will be missing their disks, because their provider's adapter creates none.
/// Simulated providers need no adapter.
fn unsupported_disks(manifest: &Manifest, source: PlanSource, plan: &Plan) -> Vec<String> {
    let has_new_machines = |pool: &NodePool| {
        let mut steps = plan.steps.iter();
        steps.any(|step| {
            let creates_machine = step.verb == Verb::Create && step.kind == Kind::Machine;
            creates_machine && step.resource.pool() == pool.name
        })
    };
    let adds_disks = |pool: &NodePool| {
        let mut providers = manifest.spec.providers.iter();
        providers.any(|provider| provider.name == pool.provider && provider.kind.adds_disks())
    };
    let pools = manifest.spec.node_pools.iter();
    pools
        .filter(|pool| !adds_disks(pool))
        .filter(|pool| {
            source == PlanSource::World && !pool.disks.is_empty() && has_new_machines(pool)
        })
        .map(|pool| pool.name.clone())
        .collect()
}

fn report_error(text: &str) -> Exit {
    terminal::error(text);
    Exit::Failed
}
