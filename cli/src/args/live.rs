//! Commands that work with real clouds, machines and clusters.

use super::{
    AdoptArgs, ApplyArgs, BundleArgs, ClusterArgs, DestroyArgs, DnsCommand, DrillArgs, EtcdCommand,
    ForgetArgs, KubeconfigArgs, MeasureCommand, MeshCommand, ObjectsArgs, ProvidersArgs,
    RecoverArgs, RunArgs, SimCommand, SshArgs, StateCommand, StatusArgs,
};
use crate::exit::{APPLY_CODES, CHAOS_CODES, STATUS_CODES};
use clap::{Args, Subcommand};
use std::net::SocketAddr;
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub(crate) enum LiveCommand {
    /// List the types of providers and what they need, or test those of a manifest
    Providers(ProvidersArgs),
    /// Create or change a cluster to match the manifest, after showing the plan and asking
    #[command(after_help = APPLY_CODES)]
    Apply(ApplyArgs),
    /// Run as a service that keeps the cluster as the manifest describes it
    Run(RunArgs),
    /// Do the work of `run` while no other command has the state; `spec.standbys` installs this on machines
    Standby(StandbyArgs),
    /// Move users' traffic away from a provider that is half broken, and back
    #[cfg(feature = "reports")]
    #[command(subcommand)]
    Traffic(TrafficCommand),
    /// Delete everything that belongs to a cluster, even if the cluster no longer works
    #[command(after_help = APPLY_CODES)]
    Destroy(DestroyArgs),
    /// Compare the manifest with what exists
    #[command(after_help = STATUS_CODES)]
    Status(StatusArgs),
    /// Open a shell on a machine, or run a command there
    #[command(
        override_usage = "quorate ssh [OPTIONS] [FILE] <NODE> [-- <COMMAND>...]",
        after_help = "Exit codes: that of the command; 255 if it did not run"
    )]
    Ssh(SshArgs),
    /// Collect the status and the logs of all machines for a bug report, without secrets
    Bundle(BundleArgs),
    /// Print the machines as an inventory for Ansible, with their pinned host keys
    Inventory(ClusterArgs),
    /// Show, export, import or unlock the stored state of a cluster
    #[command(subcommand)]
    State(StateCommand),
    /// Rebuild the lost state of a cluster from the labels on its machines
    Adopt(AdoptArgs),
    /// Bring back a cluster of which all machines are lost, from a copy of etcd's snapshot in a bucket
    ///
    /// If it is interrupted, run the same command again: it continues where it stopped.
    #[command(after_help = APPLY_CODES)]
    Recover(RecoverArgs),
    /// Remove a permanently lost machine, or only its ssh host key, from the state
    Forget(ForgetArgs),
    /// Print the administrator's kubeconfig, or one for a person
    Kubeconfig(KubeconfigArgs),
    /// Print the Kubernetes objects for a manifest: pod placement, disruption budgets, storage
    /// classes
    ///
    /// For a workload it prints only the fields that follow from the manifest, not the whole
    /// object. Deploy the workload first, then merge the fields into it: `quorate objects FILE
    /// --only workloads | kubectl apply --server-side --namespace NS -f -`. A kubectl before 1.25
    /// also needs `--validate=false`. `quorate apply` installs storage itself; its objects are
    /// printed for review.
    Objects(ObjectsArgs),
    /// Take snapshots of etcd, and restore a cluster that has lost its quorum
    #[command(subcommand)]
    Etcd(EtcdCommand),
    /// Measure round-trip times, which plans otherwise estimate
    #[command(subcommand)]
    Measure(MeasureCommand),
    /// Run the userspace WireGuard agent, or replace the keys of the mesh
    #[command(subcommand)]
    Mesh(MeshCommand),
    /// The agent that `spec.failover` installs on machines
    #[command(subcommand)]
    Failover(FailoverCommand),
    /// Run quorate's own authoritative name server
    #[command(subcommand)]
    Dns(DnsCommand),
    /// Run a scenario on real machines, check its expectations, and undo every fault
    #[command(after_help = CHAOS_CODES)]
    Drill(DrillArgs),
    /// Run a simulated cloud, to test programs that use a cloud's API
    #[command(subcommand)]
    Sim(SimCommand),
}

#[derive(Debug, Subcommand)]
pub(crate) enum FailoverCommand {
    /// Move this machine's traffic away from lost nodes and broken paths, until the process is stopped
    Run,
    /// Take back the detours and packet rules that a stopped agent has left on this machine
    Undo,
    /// Keep the agent's ServiceAccount, role and token on a control plane node, and serve its webhook
    Identity,
}

#[derive(Debug, Args)]
pub(crate) struct StandbyArgs {
    /// The state, as `s3://BUCKET/PREFIX`; it has the last accepted manifest
    #[arg(long, value_name = "URL")]
    pub(crate) state: PathBuf,
    /// Address on which to serve /metrics, /healthz and /readyz; port 0 picks a free port
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:9467")]
    pub(crate) listen: SocketAddr,
    /// Test the access to the state, the providers and the machines, and exit
    #[arg(long)]
    pub(crate) check: bool,
}

#[cfg(feature = "reports")]
#[derive(Debug, Subcommand)]
pub(crate) enum TrafficCommand {
    /// Write `avoid: true` at a provider of the manifest, and apply that
    #[command(after_help = APPLY_CODES)]
    Avoid(TrafficArgs),
    /// Remove `avoid` from a provider of the manifest, and apply that
    #[command(after_help = APPLY_CODES)]
    Restore(TrafficArgs),
}

#[cfg(feature = "reports")]
#[derive(Debug, Args)]
pub(crate) struct TrafficArgs {
    #[command(flatten)]
    pub(crate) wanted: ClusterArgs,
    /// The provider's name in the manifest
    pub(crate) provider: String,
    /// Execute the plan without asking
    #[arg(long, short)]
    pub(crate) yes: bool,
}
