//! `quorate chaos`: runs a campaign (scenarios, the standard suite of a manifest, or a search) with many seeds, and
//! writes a summary and reports.

mod findings;
mod gated;
mod kubernetes;
mod merge;
mod output;
mod review;
mod seeds;
mod source;

use crate::args::ChaosArgs;
use crate::campaign::{self, jobs, progress_bar};
use crate::exit::Exit;
use crate::gate::Gate;
use crate::input::CheckedInput;
use crate::prepare::{ChaosFiles, prepare};
use crate::scenario_world::RunnableScenario;
use crate::shrink;
use crate::suite;
use crate::swarm;
#[cfg(feature = "reports")]
use crate::terminal;
use gated::GatedCampaign;
use output::CampaignReports;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::results::ChaosCampaign;
use quorate_manifest::text::plain;
use review::Review;
use source::CampaignSource;

/// Runs scenarios, and reports which expectations passed.
pub(crate) fn run(args: &ChaosArgs) -> Exit {
    if let Some(dir) = &args.write {
        return suite::write(args, dir);
    }
    if let Some(image) = &args.shards.kubernetes {
        return kubernetes::print_job(args, image);
    }
    match try_run(args) {
        Ok(exit) | Err(exit) => exit,
    }
}

fn try_run(args: &ChaosArgs) -> Result<Exit, Exit> {
    #[cfg(feature = "reports")]
    if args.write_advice.is_some() && args.files.len() > 1 {
        terminal::error("`--write-advice` takes one manifest");
        return Err(Exit::Usage);
    }
    #[cfg(feature = "reports")]
    crate::advised_file::check_copy_is_new(args.write_advice.as_deref())?;
    let baseline = Gate::open(&args.gate)?;
    let (source, files) = load_source(args)?;
    let review = Review::new(args, &source, &files)?;
    let mut reports = CampaignReports::open(args, &source, &review)?;
    let mut campaign = match &source {
        CampaignSource::Scenarios(scenarios) => run_campaign(args, scenarios),
        CampaignSource::Search(runs, manifests, corpus) => ChaosCampaign {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            shard: args.shards.shard,
            suites: swarm::search(args, *runs, manifests, corpus),
        },
        CampaignSource::Shards(merged) => merged.clone(),
    };
    // A shard writes no shrunk scenarios; the command that merges the reports does.
    if campaign.shard.is_none() {
        shrink::write_files(args, &mut campaign);
    }
    let gated = GatedCampaign::new(args, &baseline, campaign)?;
    reports.write(args, &gated)?;
    #[cfg(feature = "reports")]
    if let (true, CampaignSource::Scenarios(scenarios)) = (args.advice, &source) {
        reports.print(&suite::advice(args, scenarios, &files, &gated.campaign)?);
    }
    Ok(gated.exit())
}

/// Determines the runs to execute, and returns them with the checked input files.
fn load_source(args: &ChaosArgs) -> Result<(CampaignSource, Vec<CheckedInput>), Exit> {
    let refuse = |checked: Vec<CheckedInput>| review::refuse(args, &checked);
    if args.shards.merge {
        let merged = merge::read(&args.files)?;
        let files = match args.sarif {
            Some(_) => merge::files(&merged, args.cluster.as_deref()).map_err(refuse)?,
            None => Vec::new(),
        };
        return Ok((CampaignSource::Shards(merged), files));
    }
    if let Some(runs) = args.search.swarm {
        let (manifests, checked) = swarm::read_manifests(args).map_err(refuse)?;
        let corpus = swarm::read_corpus(args.search.corpus.as_deref())?;
        return Ok((CampaignSource::Search(runs, manifests, corpus), checked));
    }
    let files = ChaosFiles {
        files: &args.files,
        data_dir: args.data.as_deref(),
        world: args.world,
        cluster: args.cluster.as_deref(),
        failures: &args.failures,
    };
    let (scenarios, checked) = prepare(&files).map_err(refuse)?;
    Ok((CampaignSource::Scenarios(scenarios), checked))
}

fn run_campaign(args: &ChaosArgs, scenarios: &[RunnableScenario]) -> ChaosCampaign {
    let seeds = seeds::seeds(args, scenarios);
    let bar = progress_bar(args, 0);
    let progress = |run: &RunOutcome, planned: usize| {
        bar.set_length(planned as u64);
        bar.set_message(plain(&run.scenario));
        bar.inc(1);
    };
    let mut suites = campaign::run_scenarios(scenarios, &seeds, jobs(args), &progress);
    #[cfg(feature = "reports")]
    {
        let runs = suites
            .iter_mut()
            .map(|it| it.runs.iter_mut().chain(&mut it.detailed_runs));
        suite::compare_with_tables(scenarios.iter().zip(runs));
    }
    bar.finish_and_clear();
    for (scenario, suite) in scenarios.iter().zip(&mut suites) {
        for run in &mut suite.runs {
            run.diagnosis.left_out.clone_from(&scenario.omitted);
        }
    }
    if args.search.shrink.is_some() {
        for (scenario, runs) in scenarios.iter().zip(&mut suites) {
            runs.shrunk = shrink::shrink_scenario(args, scenario, &runs.runs);
        }
    }
    ChaosCampaign {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        shard: args.shards.shard,
        suites,
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::args::{Command, CommandLine};
    use crate::campaign::tests::prepared;
    use clap::Parser as _;
    use quorate_chaos::outcome::Verdict;

    pub(crate) fn args(line: &str) -> ChaosArgs {
        match CommandLine::parse_from(line.split(' ')).command {
            Command::Chaos(args) => *args,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_campaign_runs_every_scenario() {
        let scenarios = [
            prepared(crate::campaign::tests::run),
            prepared(crate::campaign::tests::run),
        ];
        let campaign = run_campaign(&args("quorate chaos a --jobs 2"), &scenarios);
        let runs: Vec<usize> = campaign
            .suites
            .iter()
            .map(|suite| suite.runs.len())
            .collect();
        assert_eq!(runs, [10, 10]);
        assert_eq!(campaign.verdict(), Verdict::FailSlo);
        assert_eq!(campaign.version, env!("CARGO_PKG_VERSION"));
    }
}
