//! `quorate drill`: runs a scenario on real machines, evaluates it like a simulated run, and undoes every fault.
//!
//! Before it injects the first fault, the drill checks that it is allowed to use the machines: they must belong to
//! Quorate's test lab or be listed in the file that the user names.

mod error;
mod output;
mod undo;

use crate::args::{DrillArgs as Args, DrillPermission};
use crate::exit::Exit;
use crate::input::measured_data::MeasuredData;
use crate::input::{self, CheckedInput, ScenarioInput};
use crate::live::{context_of, refuse};
use crate::read_manifest::read_manifest;
use crate::{diagnostics, terminal};
use error::DrillError;
use quorate_drill::series::{
    self, AllowedMachines, DrillResults, PreparedDrill, SeriesEnd, SeriesError, SeriesSettings,
};
use quorate_operations::runtime;
use std::path::Path;
use std::sync::Arc;
use undo::undo_only;

/// Runs a drill, or undoes the faults that an earlier drill left behind.
pub(crate) fn run(args: &Args) -> Exit {
    let result = match (&args.file, args.undo) {
        (Some(file), false) => run_drills(args, file),
        (_, true) => undo_only(args),
        (None, false) => unreachable!("the command line asks for a scenario, or for --undo"),
    };
    result.unwrap_or_else(|error| match error {
        DrillError::Reported => Exit::Failed,
        error => refuse(&error),
    })
}

fn read_scenario(args: &Args, file: &Path) -> Result<ScenarioInput, DrillError> {
    let print = |checked: Vec<CheckedInput>| {
        terminal::eprint(&diagnostics::render(&checked, terminal::stderr_coloured()));
        DrillError::Reported
    };
    let dir = args.live.data.as_deref();
    let data = MeasuredData::read(dir).map_err(|bad| print(vec![bad]))?;
    let mut input = input::scenario(file, &data).map_err(print)?;
    let manifest = file.with_file_name(&input.document.value.manifest);
    quorate_operations::secrets::set_manifest_file(&manifest, &[]);
    if let Some(other) = &args.manifest {
        let other = read_manifest(other, None, dir).map_err(|_| DrillError::Reported)?;
        let path = input.document.value.manifest.clone();
        input.manifests.insert(path, (*other).clone());
    }
    Ok(input)
}

fn run_drills(args: &Args, file: &Path) -> Result<Exit, DrillError> {
    let input = read_scenario(args, file)?;
    series::check_scenario(&input.document.value)?;
    let reports = output::DrillReportFiles::open(args)?;
    let manifest = Arc::new(input.manifests[&input.document.value.manifest].clone());
    let context = context_of(&manifest, &args.live);
    let drill = PreparedDrill::open(&context).map_err(DrillError::report)?;
    let runtime = runtime::runtime();
    let results = runtime.block_on(run_all(args, &input, &drill))?;
    let mut exit = Exit::Stopped;
    if !results.runs.is_empty() {
        let predicted = output::predict(
            &input,
            results.etcd_version.as_deref(),
            &results.round_trips,
            args,
        );
        exit = reports.write(&input, results.runs, &predicted)?;
    }
    match results.end {
        SeriesEnd::Complete => Ok(exit),
        SeriesEnd::Stopped => Ok(Exit::Stopped),
        SeriesEnd::Failed(error) => Err(error.into()),
    }
}

async fn run_all(
    args: &Args,
    input: &ScenarioInput,
    drill: &PreparedDrill,
) -> Result<DrillResults, DrillError> {
    let signals = runtime::command_signals().map_err(DrillError::Signals)?;
    let named_machines = || match &args.yes_i_mean {
        Some(file) => input::text(file).map_err(|error| SeriesError::NamedMachines(error.into())),
        None => Ok(String::new()),
    };
    let settings = SeriesSettings {
        allowed: match args.on {
            DrillPermission::Lab => AllowedMachines::Lab,
            DrillPermission::Real => AllowedMachines::Named,
        },
        named_machines: &named_machines,
        kubeconfig: args.kubeconfig.as_deref(),
        dns_pids: &args.dns_pid,
        repeat: args.repeat,
        seed: args.seed,
        warm_up_s: args.settle,
    };
    Ok(series::run_all(&settings, &input.document.value, drill, signals).await?)
}
