//! Commands that act outside this process: on clouds, machines, sockets and the state.
//!
//! Their logic is in the crates under `backends/service`; these modules pass arguments and print.
//! A build without the feature `live` leaves them out, and compiles much faster.

mod adopt;
pub(crate) mod agents;
mod apply;
mod bundle;
mod cluster;
mod dns;
mod drill;
pub(crate) mod existing;
mod export_objects;
mod forget;
mod inventory;
mod measure;
mod mesh;
#[cfg(feature = "reports")]
mod migration;
pub(crate) mod plan;
#[cfg(feature = "reports")]
pub(crate) mod prices;
mod private_file;
mod providers;
mod recover;
mod replay_runs;
mod restore;
mod run;
mod sim_serve;
mod ssh;
mod state;
mod status;
mod systemd_unit;
#[cfg(feature = "reports")]
mod traffic;
mod unfinished;
mod unready_nodes;
mod volume;

pub(crate) use replay_runs::replay_runs;

use crate::args::{
    ClusterArgs, DnsCommand, EtcdCommand, LiveArgs, LiveCommand, MeasureCommand, SimCommand,
};
use crate::exit::Exit;
use crate::read_manifest::read_manifest_of;
use crate::terminal;
use quorate_manifest::manifest::Manifest;
use quorate_operations::state::state_dir;
use quorate_operations::{ClusterContext, Messages, OperationError, runtime};
use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;

/// Sends progress and error messages from `quorate-operations` to the standard error.
pub(crate) const STDERR: Messages = Messages(terminal::eprint);

/// Runs a live command.
pub(crate) fn run(command: &LiveCommand) -> Exit {
    terminal::defer_write_failures(quorate_driver::hang_up);
    match command {
        LiveCommand::Providers(args) => providers::run(args),
        LiveCommand::Apply(args) => apply::apply(args),
        LiveCommand::Run(args) => run::run(args),
        LiveCommand::Standby(args) => run::standby(args),
        #[cfg(feature = "reports")]
        LiveCommand::Traffic(command) => traffic::run(command),
        LiveCommand::Destroy(args) => apply::destroy(args),
        LiveCommand::Status(args) => status::run(args),
        LiveCommand::Ssh(args) => ssh::run(args),
        LiveCommand::Bundle(args) => bundle::run(args),
        LiveCommand::Inventory(args) => inventory::run(args),
        LiveCommand::State(command) => state::run(command),
        LiveCommand::Adopt(args) => adopt::run(args),
        LiveCommand::Recover(args) => recover::run(args),
        LiveCommand::Volume(command) => volume::run(command),
        LiveCommand::Forget(args) => forget::run(args),
        LiveCommand::Mesh(command) => mesh::run(command),
        LiveCommand::Failover(command) => agents::report_exit(command.run()),
        LiveCommand::Kubeconfig(args) => cluster::kubeconfig(args),
        LiveCommand::Objects(args) => export_objects::run(args),
        LiveCommand::Etcd(EtcdCommand::Snapshot(args)) => cluster::snapshot(args),
        LiveCommand::Etcd(EtcdCommand::Snapshots(args)) => cluster::snapshots(args),
        LiveCommand::Etcd(EtcdCommand::Restore(args)) => restore::run(args),
        LiveCommand::Measure(MeasureCommand::Rtt(args)) => measure::run_rtt(args),
        LiveCommand::Drill(args) => drill::run(args),
        LiveCommand::Dns(DnsCommand::Serve(args)) => dns::serve(args),
        LiveCommand::Sim(SimCommand::Serve(args)) => sim_serve::run(args),
    }
}

/// Prints why a command cannot run, and returns its exit code.
fn refuse(why: &(impl Display + ?Sized)) -> Exit {
    terminal::error(why);
    Exit::Failed
}

/// Prints an operation's error, unless it was already reported, and returns the exit code.
pub(crate) fn fail(error: impl Into<OperationError>) -> Exit {
    match error.into().report(STDERR) {
        OperationError::Stopped => Exit::Stopped,
        _ => Exit::Failed,
    }
}

fn exit_of(result: Result<(), Exit>) -> Exit {
    result.err().unwrap_or(Exit::Fine)
}

/// Converts the exit code of a command that ran as a step of an operation into a result.
fn result_of(exit: Exit) -> Result<(), OperationError> {
    match exit {
        Exit::Fine => Ok(()),
        Exit::Stopped => Err(OperationError::Stopped),
        _ => Err(OperationError::Reported),
    }
}

/// Runs read-only work until it finishes or the user stops it.
fn until_stopped<T>(work: impl Future<Output = T>) -> Result<T, Exit> {
    runtime::until_stopped(STDERR, work).map_err(fail)
}

/// Reads the manifest, and returns the cluster that the command line names.
fn read_context(args: &ClusterArgs) -> Result<ClusterContext, Exit> {
    Ok(context_of(&read_manifest_of(args)?, &args.live))
}

/// Returns the cluster context for a manifest that was already read.
pub(crate) fn context_of(manifest: &Arc<Manifest>, args: &LiveArgs) -> ClusterContext {
    context_at(manifest, args.state.as_deref(), args.agent.as_deref())
}

fn context_at(
    manifest: &Arc<Manifest>,
    state: Option<&Path>,
    agent: Option<&Path>,
) -> ClusterContext {
    ClusterContext {
        manifest: Arc::clone(manifest),
        state_location: state_dir(state, &manifest.metadata.name),
        agent: agent.map(Path::to_owned),
        messages: STDERR,
    }
}
