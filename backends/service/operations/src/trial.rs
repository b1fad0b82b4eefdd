//! `quorate providers test --create`: proves accounts with one real machine at each provider, and deletes all
//! of it.
//!
//! The machines are a cluster of their own, with a random name and a state beside the user's. So the engine
//! creates and deletes them like all others, and the user's cluster is never touched.

mod checks;
mod design;
mod result;
mod watchdog;

use super::checkup;
use crate::args::ProvidersTestArgs;
use crate::exit::Exit;
use crate::live::apply::{self, ask};
use crate::live::refuse;
use crate::live::runtime;
use crate::live::world::{self, LiveWorld, OpenedProviders};
use crate::read_manifest::read_manifest_of;
use crate::terminal;
use checks::CheckResult;
use quorate_adapter_contract::PreflightProblem;
use quorate_chaos::report::shell_word;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::{count_text, plain};
use quorate_reconcile::engine::Mode;
use quorate_state::{make_private_dir, random_u64};
use result::TrialResult;
use std::path::Path;
use std::sync::Arc;
use watchdog::Watchdog;

const COMMAND: &str = "quorate providers test";

/// Runs the test, and prints its result.
pub(super) fn run(args: &ProvidersTestArgs, as_json: bool) -> Exit {
    let manifest = match read_manifest_of(&args.wanted) {
        Ok(manifest) => manifest,
        Err(exit) => return exit,
    };
    let (name, live) = (&manifest.metadata.name, &args.wanted.live);
    let state = world::local_dir(&world::state_dir(live.state.as_deref(), name), name)
        .join("providers-test");
    let Some(trial) =
        design::trial_manifest(&manifest, &format!("test-{:08x}", random_u64() >> 32))
    else {
        return refuse("no provider of the manifest creates machines: leave out `--create`");
    };
    let trial = Trial {
        manifest: Arc::new(trial),
        of: &manifest,
        state: &state,
        agent: live.agent.as_deref(),
    };
    terminal::eprint(&trial.announcement());
    if !args.yes && !ask::confirm_in_full("Create them?") {
        terminal::eprint("Nothing was changed.\n");
        return Exit::Stopped;
    }
    // What a test has left whose computer was switched off.
    if !trial.clean_up() {
        return Exit::Failed;
    }
    let watchdog = match make_private_dir(&state).and_then(|()| Watchdog::start(&state)) {
        Ok(watchdog) => watchdog,
        Err(error) => {
            return refuse(&format!(
                "cannot prepare the deletion in {}: {error}",
                state.display()
            ));
        }
    };
    let mut result = TrialResult::default();
    let tested = trial.test(&mut result);
    result.is_clean = trial.clean_up();
    watchdog.dismiss();
    if let Err(exit) = tested {
        return exit;
    }
    let report = result.json(&trial.manifest);
    terminal::print(&if as_json {
        report.clone()
    } else {
        result.text(&trial.manifest)
    });
    let file = args.report.display();
    if let Err(error) = std::fs::write(&args.report, report) {
        return refuse(&format!("{file} cannot be written: {error}"));
    }
    terminal::eprint(&format!(
        "The result was written to {}, without credentials, for use in a bug report.\n",
        plain(&file.to_string())
    ));
    match result.has_passed() {
        true => Exit::Fine,
        false => Exit::Failed,
    }
}

fn problem_text(problem: &PreflightProblem) -> String {
    format!("{}: {}", problem.what, problem.fix)
}

struct Trial<'a> {
    manifest: Arc<Manifest>,
    /// The user's manifest.
    of: &'a Arc<Manifest>,
    state: &'a Path,
    agent: Option<&'a Path>,
}

impl Trial<'_> {
    /// What will be created, and what that costs.
    fn announcement(&self) -> String {
        let spec = &self.manifest.spec;
        let machines = spec.node_pools.iter().map(|pool| {
            let [kind, region] =
                [&pool.machine_type, &pool.region].map(|it| it.as_deref().unwrap_or_default());
            format!("{}: {kind} in {region}", pool.provider)
        });
        let records = spec
            .dns
            .iter()
            .map(|dns| format!("{}: the DNS record {}", dns.provider, dns.full_name()));
        let lines: Vec<_> = machines
            .chain(records)
            .map(|it| format!("  {}\n", plain(&it)))
            .collect();
        let price = crate::plan::price(None, Some(&self.manifest));
        let price = price.map(|it| format!("{it} "));
        format!(
            "This creates {}, each with a network and a firewall, and deletes everything after \
             the checks:\n{}{}The test costs at most the price of one hour.\n",
            count_text(spec.node_pools.len(), "machine"),
            lines.concat(),
            price.unwrap_or_default(),
        )
    }

    /// Creates the machines and checks them. An error means that the test was stopped.
    fn test(&self, result: &mut TrialResult) -> Result<(), Exit> {
        let opened = match OpenedProviders::open(&self.manifest, None, self.agent) {
            Ok(opened) => opened,
            Err(problems) => {
                result.problems.extend(problems.iter().map(problem_text));
                return Ok(());
            }
        };
        result
            .problems
            .extend(opened.problems.iter().map(problem_text));
        for (provider, problems) in
            runtime::until_stopped(checkup::test_all(&self.manifest, opened))?
        {
            let texts: Vec<_> = problems.iter().map(problem_text).collect();
            let outcome = texts
                .is_empty()
                .then_some(())
                .ok_or_else(|| texts.join("; "));
            result
                .checks
                .push(CheckResult::new(&provider, "account", outcome));
        }
        if !result.problems.is_empty() || result.checks.iter().any(|it| it.problem.is_some()) {
            return Ok(());
        }
        let (exit, undone) = apply::unasked(
            COMMAND,
            Mode::Apply,
            &self.manifest,
            (self.state, self.agent),
        );
        result.problems.extend(undone);
        match exit {
            Exit::Stopped => return Err(exit),
            Exit::Failed if result.problems.is_empty() => result
                .problems
                .push("the test resources could not be created".to_owned()),
            _ => {}
        }
        result.checks.extend(self.check()?);
        Ok(())
    }

    fn check(&self) -> Result<Vec<CheckResult>, Exit> {
        let store = world::open_state(self.state, &self.manifest.metadata.name, COMMAND);
        let store = store.map_err(|error| refuse(&error))?;
        let inventory = store.inventory().map_err(|error| refuse(&error))?;
        let mut manifest = Manifest::clone(&self.manifest);
        manifest
            .spec
            .kubernetes
            .clone_from(&self.of.spec.kubernetes);
        let world =
            LiveWorld::open(&Arc::new(manifest), Some(&store), self.agent).map_err(|problems| {
                world::print_problems(&problems);
                Exit::Failed
            })?;
        terminal::eprint("Checking the machines.\n");
        runtime::block_on(async {
            let mut signals = runtime::signals()?;
            tokio::select! {
                _ = signals.recv() => Err(Exit::Stopped),
                results = checks::check_all(Arc::new(world), inventory) => Ok(results),
            }
        })
    }

    /// Deletes the cluster of the state, and then the state. Whether nothing is left.
    fn clean_up(&self) -> bool {
        let store = world::journal_state(self.state).map_err(world::LastManifestError::Store);
        let last = store.and_then(|store| store.as_ref().map_or(Ok(None), world::last_manifest));
        let problems = match last {
            Err(error) => vec![error.to_string()],
            Ok(None) => Vec::new(),
            Ok(Some(last)) => match apply::unasked(
                COMMAND,
                Mode::Destroy,
                &Arc::new(last),
                (self.state, self.agent),
            ) {
                (Exit::Fine, _) => Vec::new(),
                (_, undone) => undone
                    .into_iter()
                    .chain(["the deletion did not complete".to_owned()])
                    .collect(),
            },
        };
        if problems.is_empty() {
            // It may not exist.
            drop(std::fs::remove_dir_all(self.state));
            return true;
        }
        let state = shell_word(&self.state.to_string_lossy());
        world::print_problems(&[PreflightProblem {
            what: format!(
                "test machines may still exist and incur charges: {}",
                problems.join("; ")
            ),
            fix: format!("run `quorate destroy --state {state}`"),
        }]);
        false
    }
}
