//! `quorate chaos` and `quorate report` for an existing cluster.

mod output;
mod source;

#[cfg(feature = "reports")]
pub(crate) use source::{is_running, refuse_dump_flags};

#[cfg(feature = "reports")]
use crate::args::ReportArgs;
use crate::args::{ChaosArgs, ExistingArgs, ScenarioWorld};
use crate::exit::Exit;
use crate::gate::Gate;
use crate::printing::report_text;
use crate::terminal;
use output::{VERSION, export_metrics, html, json, sarif_report, write};
use quorate_impact::{
    Assessment, Check, ImpactReport, LossOptions, LossVerdict, PageUse, assess, fixes, page,
    summary,
};
use source::{Source, read, refuse};
use std::ops::RangeInclusive;

/// The default number of seeds per failure. A seed determines the scheduler's choices.
const SEEDS: u64 = 5;

/// Evaluates the failures of a dump. Returns `None` if the files are not a dump.
pub(crate) fn chaos(args: &ChaosArgs) -> Option<Exit> {
    let input = read(&args.files, &args.existing, Exit::Invalid).transpose()?;
    let exit = input.and_then(|source| evaluate(args, &source));
    Some(exit.unwrap_or_else(|exit| exit))
}

fn evaluate(args: &ChaosArgs, source: &Source) -> Result<Exit, Exit> {
    let (search, shards) = (&args.search, &args.shards);
    refuse_flags(&[
        #[cfg(feature = "reports")]
        ("--advice", args.advice),
        #[cfg(feature = "reports")]
        ("--base", args.base.is_some()),
        #[cfg(feature = "reports")]
        ("--currency", args.terms.currency.is_some()),
        #[cfg(feature = "reports")]
        ("--waive-egress", !args.terms.waive_egress.is_empty()),
        ("--write", args.write.is_some()),
        ("--cluster", args.cluster.is_some()),
        ("--world", args.world != ScenarioWorld::Model),
        ("--data", args.data.is_some()),
        ("--swarm", search.swarm.is_some()),
        ("--shrink", search.shrink.is_some()),
        ("--shard", shards.shard.is_some()),
        ("--merge", shards.merge),
        ("--job-image", shards.kubernetes.is_some()),
    ])?;
    let seeds = args
        .seed
        .map_or(1..=args.seeds.unwrap_or(SEEDS), |seed| seed..=seed);
    let mut gate = Gate::open(&args.gate)?;
    let options = LossOptions {
        only: args.failures.clone(),
        ..loss_options(&args.existing, source, seeds)
    };
    let assessment = assess_source(source, &options)?;
    let mut check = Check {
        fail_on_unknown: args.gate.fail_on_unknown,
        ..Check::default()
    };
    let is_complete = args.failures.is_empty() && args.existing.namespaces.is_empty();
    gate.stable_subjects.clone_from(&assessment.stable_subjects);
    check.baseline = gate.compare(&check.findings(&assessment), is_complete)?;
    let fixes = fixes(&source.objects, &options, &assessment);
    let report = ImpactReport::checked(&assessment, &source.name, &fixes, check);
    let full_page = page(&report, VERSION, PageUse::Terminal);
    write(
        &report_text(&summary(&report), &full_page, args.full),
        &args.existing,
        &[
            (&args.json, &|| json(&report, None)),
            (&args.junit, &|| quorate_impact::junit(&report)),
            (&args.html, &|| html(&report)),
            (&args.md, &|| quorate_impact::comment(&report)),
            (&args.sarif, &|| sarif_report(&report, &source.objects)),
        ],
    )?;
    export_metrics(&report, &args.existing)?;
    Ok(exit_for(report.verdict()))
}

/// Reports on a dump. Returns `None` if the files are not a dump.
#[cfg(feature = "reports")]
pub(crate) fn report(args: &ReportArgs) -> Option<Exit> {
    let input = read(&args.files, &args.existing, Exit::Failed).transpose()?;
    let exit = input.and_then(|source| describe(args, &source));
    Some(exit.unwrap_or_else(|exit| exit))
}

#[cfg(feature = "reports")]
fn describe(args: &ReportArgs, source: &Source) -> Result<Exit, Exit> {
    refuse_flags(&[
        ("--change", args.change),
        ("--advice", args.advice),
        ("--simulate", args.simulate),
        ("--waive-egress", !args.terms.waive_egress.is_empty()),
        ("--cluster", args.cluster.is_some()),
    ])?;
    let data = crate::data::load_with(args.data.as_deref(), &args.terms)?;
    let price = quorate_planning::existing::ExistingPrice::of(&source.objects, &data);
    let options = report_options(args, source);
    let assessment = assess_source(source, &options)?;
    let check = Check {
        fail_on_unknown: args.fail_on_unknown,
        ..Check::default()
    };
    let fixes = fixes(&source.objects, &options, &assessment);
    let mut report = ImpactReport::checked(&assessment, &source.name, &fixes, check);
    report.cost = Some(price.sentence());
    let page = |purpose| {
        let mut page = page(&report, VERSION, purpose);
        page.sections.push(price.section());
        page
    };
    let text = match args.section.as_deref() {
        None => report_text(&summary(&report), &page(PageUse::Terminal), args.full),
        Some(id) => crate::printing::section_text(&page(PageUse::Terminal), id)?,
    };
    if let Some(dir) = &args.csv {
        let mut sheets = quorate_pages::csv(&page(PageUse::Sheets)).into_iter();
        let written = std::fs::create_dir_all(dir).and_then(|()| {
            sheets.try_for_each(|(name, text)| std::fs::write(dir.join(name), text))
        });
        written.map_err(|error| crate::printing::unwritable(dir, &error))?;
    }
    write(
        &text,
        &args.existing,
        &[
            (&args.json, &|| {
                json(&report, Some(serde_json::json!(price)))
            }),
            (&args.html, &|| {
                quorate_pages::html_with_opening(
                    &page(PageUse::Web),
                    &quorate_impact::opening(&report),
                )
            }),
            (&args.md, &|| quorate_pages::markdown(&page(PageUse::Web))),
        ],
    )?;
    export_metrics(&report, &args.existing)?;
    // As with a manifest, a report fails only on objectives that the user has set.
    Ok(
        if args.existing.objective_flag().is_some() || args.fail_on_unknown {
            exit_for(report.verdict())
        } else {
            Exit::Fine
        },
    )
}

/// An evaluated dump: one column of a report that compares several files.
#[cfg(feature = "reports")]
pub(crate) struct Dump {
    pub(crate) name: String,
    pub(crate) objects: quorate_kubernetes::Objects,
    pub(crate) assessment: Assessment,
}

/// Reads and evaluates one file of a comparison. Returns `None` if the file is not a dump.
#[cfg(feature = "reports")]
pub(crate) fn compared_dump(
    file: &std::path::Path,
    args: &ReportArgs,
) -> Result<Option<Dump>, Exit> {
    let collector = if args.is_move {
        quorate_kubernetes::Objects::with_ties()
    } else {
        quorate_kubernetes::Objects::default()
    };
    let Some((name, objects)) = crate::input::dump(&[file.to_owned()], collector) else {
        return Ok(None);
    };
    let objects = objects.map_err(|error| refuse(error, Exit::Failed))?;
    let source = source::prepare(name, objects, &args.existing, Exit::Failed)?;
    let assessment = assess_source(&source, &report_options(args, &source))?;
    let Source { name, objects, .. } = source;
    Ok(Some(Dump {
        name,
        objects,
        assessment,
    }))
}

#[cfg(feature = "reports")]
fn report_options(args: &ReportArgs, source: &Source) -> LossOptions {
    loss_options(
        &args.existing,
        source,
        args.seed..=args.seed.saturating_add(SEEDS - 1),
    )
}

/// Fails with a usage error for the first flag that is set. `flags` are those that do not apply to a kubectl dump.
pub(crate) fn refuse_flags(flags: &[(&str, bool)]) -> Result<(), Exit> {
    let Some((flag, _)) = flags.iter().find(|(_, is_given)| *is_given) else {
        return Ok(());
    };
    terminal::error(&format!(
        "`{flag}` needs a manifest with providers and node pools; it does not apply to a kubectl \
         dump"
    ));
    Err(Exit::Usage)
}

fn loss_options(args: &ExistingArgs, source: &Source, seeds: RangeInclusive<u64>) -> LossOptions {
    let defaults = LossOptions::default();
    LossOptions {
        survive: args.survive.clone(),
        rto: args.rto.map_or(defaults.rto, |rto| rto.0),
        seeds,
        ignored: args.ignore.clone(),
        requirements: source.requirements.clone(),
        lost_nodes: args.lost_nodes,
        min_available: args.min_available,
        strict_budgets: args.strict_budgets,
        ..defaults
    }
}

/// Evaluates the failures of the cluster. Fails if `--failure` names a failure that does not exist.
fn assess_source(source: &Source, options: &LossOptions) -> Result<Assessment, Exit> {
    let mut assessment = assess(&source.objects, options);
    let is_known = |name: &&String| assessment.losses.iter().any(|loss| loss.name == **name);
    if let Some(name) = options.only.iter().find(|name| !is_known(name)) {
        let names = "node-NAME, zone-NAME, region-NAME, provider-NAME, pool-NAME, spot-nodes or upgrade-POOL";
        return Err(refuse(
            format!("there is no failure `{name}`: use {names}"),
            Exit::Invalid,
        ));
    }
    source.changes.add_to(&mut assessment);
    Ok(assessment)
}

fn exit_for(verdict: LossVerdict) -> Exit {
    match verdict {
        LossVerdict::Survives => Exit::Fine,
        LossVerdict::Unknown => Exit::Invalid,
        LossVerdict::DoesNotSurvive => Exit::Failed,
    }
}
