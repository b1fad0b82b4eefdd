//! Commands that work with real clouds, machines and clusters.

use super::{
    AdoptArgs, ApplyArgs, BundleArgs, ClusterArgs, DestroyArgs, DnsCommand, DrillArgs, EtcdCommand,
    ForgetArgs, KubeconfigArgs, MeasureCommand, MeshCommand, ObjectsArgs, ProvidersArgs,
    RecoverArgs, RunArgs, SimCommand, SshArgs, StateCommand, StatusArgs,
};
#[cfg(feature = "reports")]
use super::{ShiftArgs, SwitchoverArgs, TrafficStatusArgs};
use crate::exit::{APPLY_CODES, DRILL_CODES, STATUS_CODES};
use clap::{Args, Subcommand};
use quorate_agent::FailoverCommand;
use std::net::SocketAddr;
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub(crate) enum LiveCommand {
    /// List the provider types and their requirements, or test a manifest's providers
    Providers(ProvidersArgs),
    /// Create or update a cluster to match the manifest, after you confirm the plan
    #[command(after_help = APPLY_CODES)]
    Apply(ApplyArgs),
    /// Run as a service that continuously reconciles the cluster with the manifest
    Run(RunArgs),
    /// Take over from `run` while no other command holds the state lock; `spec.standbys` installs
    /// this on machines
    Standby(StandbyArgs),
    /// Move user traffic away from a degraded provider, or migrate from another cluster
    #[cfg(feature = "reports")]
    #[command(subcommand)]
    Traffic(TrafficCommand),
    /// Delete everything that belongs to a cluster, even if the cluster no longer works
    #[command(after_help = APPLY_CODES)]
    Destroy(DestroyArgs),
    /// Compare the running cluster with the manifest
    #[command(after_help = STATUS_CODES)]
    Status(StatusArgs),
    /// Open a shell on a machine, or run a command there
    #[command(
        override_usage = "quorate ssh [OPTIONS] [FILE] <NODE> [-- <COMMAND>...]",
        after_help = "Exit codes: the remote command's exit code, or 255 if it did not run"
    )]
    Ssh(SshArgs),
    /// Collect the status and the logs of all machines for a bug report
    Bundle(BundleArgs),
    /// Print an Ansible inventory of the machines, with their pinned host keys
    Inventory(ClusterArgs),
    /// Show, export, import or unlock the stored state of a cluster
    #[command(subcommand)]
    State(StateCommand),
    /// Rebuild the lost state of a cluster from the labels on its machines
    Adopt(AdoptArgs),
    /// Recover a cluster that has lost all of its machines from an etcd backup
    ///
    /// If the command is interrupted, run it again to resume where it stopped.
    #[command(after_help = APPLY_CODES)]
    Recover(RecoverArgs),
    /// Remove a permanently lost machine, or only its SSH host key, from the state
    Forget(ForgetArgs),
    /// Print the admin kubeconfig, or issue a kubeconfig for a user
    Kubeconfig(KubeconfigArgs),
    /// Print the Kubernetes objects for a manifest: pod placement, disruption budgets, storage
    /// classes
    ///
    /// For a workload, the output contains only the fields derived from the manifest, not the whole
    /// object. Deploy the workload first, then merge the fields into it: `quorate objects FILE
    /// --only workloads | kubectl apply --server-side --namespace NS -f -`. With kubectl older than
    /// 1.25, add `--validate=false`. Storage objects are printed for review only, because `quorate
    /// apply` installs them.
    Objects(ObjectsArgs),
    /// Take etcd snapshots, or restore a cluster that has lost quorum
    #[command(subcommand)]
    Etcd(EtcdCommand),
    /// Measure round-trip times, which plans otherwise estimate
    #[command(subcommand)]
    Measure(MeasureCommand),
    /// Run the userspace WireGuard agent, or rotate the mesh keys
    #[command(subcommand)]
    Mesh(MeshCommand),
    /// Run the failover agent, which `spec.failover` installs on machines
    #[command(subcommand)]
    Failover(FailoverCommand),
    /// Run the built-in authoritative name server
    #[command(subcommand)]
    Dns(DnsCommand),
    /// Run a scenario on real machines, check its expectations, and undo every fault
    #[command(after_help = DRILL_CODES)]
    Drill(DrillArgs),
    /// Run a simulated cloud, to test programs that use a cloud's API
    #[command(subcommand)]
    Sim(SimCommand),
}

#[derive(Debug, Args)]
pub(crate) struct StandbyArgs {
    /// The state location, as `s3://BUCKET/PREFIX`; the state contains the last accepted manifest
    #[arg(long, value_name = "URL")]
    pub(crate) state: PathBuf,
    /// Address on which to serve /metrics, /healthz and /readyz; port 0 picks a free port
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:9467")]
    pub(crate) listen: SocketAddr,
    /// Test access to the state, the providers and the machines, and exit
    #[arg(long)]
    pub(crate) check: bool,
}

#[cfg(feature = "reports")]
#[derive(Debug, Subcommand)]
pub(crate) enum TrafficCommand {
    /// Set `avoid: true` on a provider in the manifest, and apply the change
    #[command(after_help = APPLY_CODES)]
    Avoid(TrafficArgs),
    /// Remove `avoid` from a provider in the manifest, and apply the change
    #[command(after_help = APPLY_CODES)]
    Restore(TrafficArgs),
    /// Move a share of the traffic from the old cluster to this one, data first
    #[command(after_help = APPLY_CODES)]
    Shift(ShiftArgs),
    /// Make the data sets writable in the old or the new cluster, without moving traffic
    #[command(after_help = APPLY_CODES)]
    Switchover(SwitchoverArgs),
    /// Show the share, the open connections and the writable side of each data set
    #[command(after_help = "Exit codes: 0 no problems, 1 cannot start, 2 there are problems")]
    Status(TrafficStatusArgs),
}

#[cfg(feature = "reports")]
#[derive(Debug, Args)]
pub(crate) struct TrafficArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// The provider's name in the manifest
    pub(crate) provider: String,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
}
