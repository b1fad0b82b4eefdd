//! `quorate providers test --create`: tests accounts by creating one real machine at each provider, and then deletes
//! everything that it created.
//!
//! The machines form a separate cluster, with a random name and a state beside the user's. The engine therefore creates
//! and deletes them like any other machines, and never touches the user's cluster.

mod checks;
mod design;
mod watchdog;

pub use checks::CheckResult;

use crate::context::ClusterContext;
use crate::error::OperationError;
use crate::former_manifests::{LastManifestError, last_manifest};
use crate::world::{OpenedProviders, RealWorld};
use crate::{provider_check, runtime, state};
use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::manifest::Manifest;
use quorate_reconcile::engine::Mode;
use quorate_state::{make_private_dir, random_u64};
use std::sync::Arc;
use watchdog::Watchdog;

/// The command name that is recorded in the test cluster's state.
pub const COMMAND: &str = "quorate providers test";

fn problem_text(problem: &PreflightProblem) -> String {
    format!("{}: {}", problem.what, problem.fix)
}

/// The results of a test.
#[derive(Default)]
pub struct TrialResult {
    /// The checks that have run.
    pub checks: Vec<CheckResult>,
    /// Failed steps, and problems that are not specific to one provider.
    pub problems: Vec<String>,
    /// Whether all resources of the test were deleted.
    pub is_clean: bool,
}

impl TrialResult {
    /// Whether all checks have passed and everything was deleted.
    pub fn has_passed(&self) -> bool {
        self.is_clean
            && self.problems.is_empty()
            && self.checks.iter().all(|it| it.problem.is_none())
    }
}

/// The commands that create and delete the cluster of a test.
pub trait TrialSteps {
    /// Applies or destroys a manifest without prompting. Also returns the steps that failed.
    fn execute(
        &self,
        mode: Mode,
        manifest: &Arc<Manifest>,
    ) -> (Result<(), OperationError>, Vec<String>);

    /// The command line with which the user can delete the cluster.
    fn destroy_command(&self) -> String;
}

/// A test with one real machine at each provider.
pub struct ProviderTrial<'a> {
    /// The cluster of the test.
    pub cluster: ClusterContext,
    user_manifest: &'a Manifest,
}

impl<'a> ProviderTrial<'a> {
    /// Designs the test for the user's cluster. Returns `None` if no provider creates machines.
    pub fn new(user_cluster: &'a ClusterContext) -> Option<Self> {
        let state_location = state::local_dir(&user_cluster.state_location, user_cluster.name())
            .join("providers-test");
        let name = format!("test-{:08x}", random_u64() >> 32);
        let cluster = ClusterContext {
            manifest: Arc::new(design::trial_manifest(&user_cluster.manifest, &name)?),
            state_location,
            agent: user_cluster.agent.clone(),
            messages: user_cluster.messages,
        };
        Some(Self {
            cluster,
            user_manifest: &user_cluster.manifest,
        })
    }

    /// Creates the machines, checks them and deletes them.
    pub fn run(&self, steps: &impl TrialSteps) -> Result<TrialResult, OperationError> {
        // Delete the leftovers of an earlier test whose computer was switched off.
        if !self.clean_up(steps) {
            return Err(OperationError::Reported);
        }
        let state_dir = &self.cluster.state_location;
        let watchdog = make_private_dir(state_dir).and_then(|()| Watchdog::start(state_dir));
        let watchdog = watchdog.map_err(|error| {
            let text = format!(
                "cannot prepare the deletion in {}: {error}",
                state_dir.display()
            );
            OperationError::Failed(text.into())
        })?;
        let mut result = TrialResult::default();
        let outcome = self.test(steps, &mut result);
        let outcome = outcome.map_err(|error| error.report(self.cluster.messages));
        result.is_clean = self.clean_up(steps);
        // A hangup also stops the deletion, and nobody would see the advice to repeat it. In that case the watchdog
        // keeps running, and deletes the cluster after this process exits.
        if result.is_clean || !quorate_driver::has_hung_up() {
            watchdog.dismiss();
        }
        outcome.map(|()| result)
    }

    /// Creates the machines and checks them. An error means that the test was stopped.
    fn test(
        &self,
        steps: &impl TrialSteps,
        result: &mut TrialResult,
    ) -> Result<(), OperationError> {
        let opened = match OpenedProviders::open(
            &self.cluster.manifest,
            None,
            self.cluster.agent.as_deref(),
        ) {
            Ok(opened) => opened,
            Err(problems) => {
                result.problems.extend(problems.iter().map(problem_text));
                return Ok(());
            }
        };
        result
            .problems
            .extend(opened.problems.iter().map(problem_text));
        for (provider, report) in runtime::until_stopped(
            self.cluster.messages,
            provider_check::test_all(&self.cluster.manifest, opened),
        )? {
            let texts: Vec<_> = report.problems.iter().map(problem_text).collect();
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
        let (applied, failed_steps) = steps.execute(Mode::Apply, &self.cluster.manifest);
        result.problems.extend(failed_steps);
        match applied {
            Err(OperationError::Stopped) => return applied,
            Err(_) if result.problems.is_empty() => result
                .problems
                .push("the test resources could not be created".to_owned()),
            _ => {}
        }
        result.checks.extend(self.check()?);
        Ok(())
    }

    fn check(&self) -> Result<Vec<CheckResult>, OperationError> {
        let store = self.cluster.lock_state(COMMAND)?;
        let inventory = store.inventory()?;
        let mut manifest = Manifest::clone(&self.cluster.manifest);
        manifest
            .spec
            .kubernetes
            .clone_from(&self.user_manifest.spec.kubernetes);
        let world = RealWorld::open(
            &Arc::new(manifest),
            Some(&store),
            self.cluster.agent.as_deref(),
        )
        .map_err(OperationError::Problems)?;
        self.cluster.messages.write("Checking the machines.\n");
        runtime::block_on(async {
            let mut signals = runtime::signals()?;
            tokio::select! {
                _ = signals.recv() => Err(OperationError::Stopped),
                results = checks::check_all(Arc::new(world), inventory) => Ok(results),
            }
        })
    }

    /// Destroys the test cluster, and then deletes its state. Returns whether nothing is left.
    fn clean_up(&self, steps: &impl TrialSteps) -> bool {
        let store =
            state::read_state(&self.cluster.state_location).map_err(LastManifestError::Store);
        let last = store.and_then(|store| store.as_ref().map_or(Ok(None), last_manifest));
        let problems = match last {
            Err(error) => vec![error.to_string()],
            Ok(None) => Vec::new(),
            Ok(Some(last)) => match steps.execute(Mode::Destroy, &Arc::new(last)) {
                (Ok(()), _) => Vec::new(),
                (_, failed_steps) => failed_steps
                    .into_iter()
                    .chain(["the deletion did not complete".to_owned()])
                    .collect(),
            },
        };
        if problems.is_empty() {
            // The directory may not exist.
            drop(std::fs::remove_dir_all(&self.cluster.state_location));
            return true;
        }
        self.cluster.messages.problems(&[PreflightProblem {
            what: format!(
                "test machines may still exist and incur charges: {}",
                problems.join("; ")
            ),
            fix: format!("run `{}`", steps.destroy_command()),
        }]);
        false
    }
}
