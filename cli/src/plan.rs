//! `quorate plan`: shows the steps that change what exists into what the manifest describes.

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
    /// The timing of etcd, if the manifest has Kubernetes.
    timing: Option<EtcdTiming>,
    source: PlanSource,
    plan: Plan,
    consequences: Consequences,
    /// The certificates of the control planes, if they were observed.
    certificates: Option<CertificateReport>,
    /// Pools whose new machines do not get the disks of the manifest.
    diskless: Vec<String>,
    /// Disks that existing machines lack, or that have outlived their machines.
    disk_warnings: Vec<String>,
    /// The unfinished operations as JSON, if the real world was observed. Their text is printed before the plan.
    unfinished: Option<serde_json::Value>,
}

/// Totals of all steps.
struct PlanTotals {
    /// In the order of [`Verb`].
    by_verb: BTreeMap<Verb, usize>,
    /// The longest chain of steps that wait for each other.
    critical_path: Span,
    /// The duration of all steps, one after the other.
    sum: Span,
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
            sum: plan
                .steps
                .iter()
                .fold(Span::ZERO, |sum, step| sum + step.expected),
        }
    }
}

/// Prints a plan from nothing or from a saved observation.
pub(crate) fn run(args: &Args) -> Exit {
    run_with(args, source::offline)
}

/// Prints the plan that a function makes from the manifest.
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
    let planned = match make_plan(args, &manifest).and_then(checked) {
        Ok(planned) => planned,
        Err(exit) => return exit,
    };
    terminal::print(&match (args.json, args.dot) {
        (true, _) => json::json(&planned),
        (false, true) => dot::dot(&planned),
        (false, false) => text::text(&planned, args.full, terminal::list_width()),
    });
    if planned.plan.is_empty() {
        Exit::Fine
    } else {
        Exit::Changes
    }
}

impl ShownPlan {
    /// `former` are the manifests of earlier runs, the newest first.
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
            diskless: unsupported_disks(manifest, source, &plan),
            disk_warnings: disks::warnings(manifest, observed),
            unfinished: None,
            certificates: observed.certificates(),
            plan,
        }
    }
}

/// The plan for the real world as text, for other commands.
pub(crate) fn plan_text(
    manifest: &Arc<Manifest>,
    former: &[Arc<Manifest>],
    plan: Plan,
    observed: &Observation,
    full: bool,
) -> String {
    let planned = ShownPlan::new(manifest, former, PlanSource::World, plan, observed);
    text::text(&planned, full, terminal::list_width())
}

fn timing(manifest: &Manifest) -> Option<EtcdTiming> {
    let has_etcd = manifest.spec.kubernetes.is_some();
    has_etcd.then(|| EtcdTiming::of(manifest))
}

/// Ends the command if the plan check has found problems.
fn checked(PlanInput { shown, problems }: PlanInput) -> Result<ShownPlan, Exit> {
    if !problems.is_empty() {
        let exit = refused("the plan failed its independent check:");
        for problem in &problems {
            terminal::eprint(&format!("  {}\n", plain(&problem.to_string())));
        }
        return Err(exit);
    }
    Ok(shown)
}

/// Pools whose new machines lack their disks, because the adapter of their provider creates none. Simulated
/// providers need none.
fn unsupported_disks(manifest: &Manifest, source: PlanSource, plan: &Plan) -> Vec<String> {
    let made = |pool: &NodePool| {
        let mut steps = plan.steps.iter();
        steps.any(|step| {
            let machine = step.verb == Verb::Create && step.kind == Kind::Machine;
            machine && step.resource.pool() == pool.name
        })
    };
    let adds_disks = |pool: &NodePool| {
        let mut providers = manifest.spec.providers.iter();
        providers.any(|provider| provider.name == pool.provider && provider.kind.adds_disks())
    };
    let pools = manifest.spec.node_pools.iter();
    pools
        .filter(|pool| !adds_disks(pool))
        .filter(|pool| source == PlanSource::World && !pool.disks.is_empty() && made(pool))
        .map(|pool| pool.name.clone())
        .collect()
}

fn refused(text: &str) -> Exit {
    terminal::error(text);
    Exit::Failed
}
