//! `quorate providers test --create`: lists the test machines, asks for confirmation, and prints the result.

mod result;

use crate::args::ProvidersTestArgs;
use crate::exit::Exit;
use crate::live::apply::{self, ask};
use crate::live::{context_at, fail, read_context, refuse, result_of};
use crate::terminal;
use quorate_chaos::results::shell_word;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::{count_text, plain};
use quorate_operations::trial::{self, ProviderTrial, TrialSteps};
use quorate_operations::{ClusterContext, OperationError};
use quorate_reconcile::engine::Mode;
use std::sync::Arc;

/// Runs the test, and prints its result.
pub(crate) fn run(args: &ProvidersTestArgs, as_json: bool) -> Exit {
    let Ok(context) = read_context(&args.wanted) else {
        return Exit::Failed;
    };
    let Some(trial) = ProviderTrial::new(&context) else {
        return refuse("no provider of the manifest creates machines: leave out `--create`");
    };
    let manifest = &trial.cluster.manifest;
    terminal::eprint(&announcement(manifest));
    if !args.yes && !ask::confirm_irreversible("Create them?") {
        terminal::eprint("Nothing was changed.\n");
        return Exit::Stopped;
    }
    let result = match trial.run(&TerminalSteps(&trial.cluster)) {
        Ok(result) => result,
        Err(error) => return fail(error),
    };
    let report = result::to_json(&result, manifest);
    terminal::print(&if as_json {
        report.clone()
    } else {
        result::text(&result, manifest)
    });
    let file = args.report.display();
    if let Err(error) = std::fs::write(&args.report, report) {
        return refuse(&format!("{file} cannot be written: {error}"));
    }
    terminal::eprint(&format!(
        "The result was written to {}, without credentials, for use in a bug report.\n",
        plain(&file.to_string())
    ));
    if result.has_passed() {
        Exit::Fine
    } else {
        Exit::Failed
    }
}

/// Describes the resources that the test will create, and their cost.
fn announcement(manifest: &Arc<Manifest>) -> String {
    let spec = &manifest.spec;
    let machines = spec.node_pools.iter().map(|pool| {
        let [machine_type, region] =
            [&pool.machine_type, &pool.region].map(|it| it.as_deref().unwrap_or_default());
        format!("{}: {machine_type} in {region}", pool.provider)
    });
    let records = spec
        .dns
        .iter()
        .map(|dns| format!("{}: the DNS record {}", dns.provider, dns.full_name()));
    let lines: Vec<_> = machines
        .chain(records)
        .map(|it| format!("  {}\n", plain(&it)))
        .collect();
    let price = crate::plan::price(None, Some(manifest));
    let price = price.map(|it| format!("{it} "));
    format!(
        "This creates {}, each with a network and a firewall, and deletes everything after \
             the checks:\n{}{}The test costs at most the price of one hour.\n",
        count_text(spec.node_pools.len(), "machine"),
        lines.concat(),
        price.unwrap_or_default(),
    )
}

/// Runs `apply` and `destroy` for the test cluster, and shows their progress in the terminal.
struct TerminalSteps<'a>(&'a ClusterContext);

impl TrialSteps for TerminalSteps<'_> {
    fn execute(
        &self,
        mode: Mode,
        manifest: &Arc<Manifest>,
    ) -> (Result<(), OperationError>, Vec<String>) {
        let context = context_at(
            manifest,
            Some(&self.0.state_location),
            self.0.agent.as_deref(),
        );
        let (exit, failed_steps) = apply::run_temporary(trial::COMMAND, mode, context);
        (result_of(exit), failed_steps)
    }

    fn destroy_command(&self) -> String {
        format!(
            "quorate destroy --state {}",
            shell_word(&self.0.state_location.to_string_lossy())
        )
    }
}
