//! Commands that work with real clouds, machines and clusters.

use super::{
    AdoptArgs, ApplyArgs, BundleArgs, ClusterArgs, DestroyArgs, DnsCommand, DrillArgs, EtcdCommand,
    ForgetArgs, KubeconfigArgs, MeasureCommand, MeshCommand, ObjectsArgs, ProvidersArgs,
    RecoverArgs, RunArgs, SimCommand, SshArgs, StateCommand, StatusArgs, VolumeCommand,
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
    ///
    /// A step is overdue once it has taken twice its usual time and is at least a minute late. The
    /// command then shows what the step is waiting for, and its last error.
    ///
    /// Before the first change, Ctrl-C exits immediately. After that, the first Ctrl-C lets running
    /// steps finish without starting new ones, and the second exits immediately. A closed terminal
    /// or pipe counts as the first Ctrl-C. To resume, run the same command again.
    #[command(after_help = APPLY_CODES)]
    Apply(ApplyArgs),
    /// Run as a service that continuously reconciles the cluster with the manifest
    ///
    /// The service repairs the cluster, takes etcd snapshots and picks up changes to the manifest.
    /// It logs plain text to standard error. Kubernetes, the mesh, the load balancers and the
    /// failover agents keep working without it. Repairs, autoscaling, scheduled snapshots,
    /// maintenance and the service's DNS health checks stop, unless a standby takes over. Without
    /// the service, run `quorate apply` regularly to renew the certificates, which expire after a
    /// year.
    ///
    /// On SIGTERM or SIGINT, the service starts no new steps, waits for running operations and
    /// exits with code 0. On a second signal, it exits immediately with code 130, and the next run
    /// resumes the work. SIGHUP reloads the manifest.
    ///
    /// The unit that `--unit` prints allows 16 minutes for stopping, and lets the service write
    /// only to the state directory. If that directory does not exist yet, its nearest existing
    /// parent is writable. If the state is in a bucket, the current directory is writable.
    Run(RunArgs),
    /// Take over from `run` while no other command holds the state lock; `spec.standbys` installs
    /// this on machines
    Standby(StandbyArgs),
    /// Move user traffic away from a degraded provider, or migrate from another cluster
    #[cfg(feature = "reports")]
    #[command(subcommand)]
    Traffic(TrafficCommand),
    /// Delete everything that belongs to a cluster, even if the cluster no longer works
    ///
    /// The command needs only the state. To preview the deletions, run it without `--yes`: unless
    /// you answer `yes` in a terminal, it deletes nothing and exits with code 130. To destroy a
    /// protected cluster, confirm interactively or pass `--confirm`. You can interrupt and resume
    /// it like `quorate apply`.
    ///
    /// During a migration, the command refuses to delete the only writable copy of a data set. Move
    /// the data back with `quorate traffic switchover --to old`, or delete it by passing the
    /// `--confirm` code that the message shows.
    #[command(after_help = APPLY_CODES)]
    Destroy(DestroyArgs),
    /// Compare the running cluster with the manifest
    ///
    /// The command also shows when certificates expire and how many failures etcd and your data can
    /// tolerate, and tests the mesh from every machine. Unfinished operations come first, and also
    /// give exit code 2.
    ///
    /// The JSON output contains everything that `quorate plan --observed` needs. Its list
    /// `unfinished` has an object for each operation, with the fields `kind`, `unknown`, `what`,
    /// `command` (or `null`), `fix` and `blocks_changes`.
    ///
    /// The command does not wait for machines that the other machines cannot reach either, or for
    /// their provider's API, and reports what it could not read as unknown. With `--no-mesh`, it
    /// waits for the usual timeouts.
    #[command(after_help = STATUS_CODES)]
    Status(StatusArgs),
    /// Open a shell on a machine, or run a command there
    ///
    /// The command reads addresses and pinned host keys from the state, so it works without the
    /// provider's API or credentials. You can also identify a machine by its address.
    ///
    /// To copy a file, redirect the output and do not use `-t`: `quorate ssh workers/1 -- sudo cat
    /// /etc/hosts > hosts`. The command accepts no OpenSSH options. To forward a port, or to use
    /// `scp` or `rsync`, connect with the address, user and options that `quorate inventory`
    /// prints.
    #[command(
        override_usage = "quorate ssh [OPTIONS] [FILE] <NODE> [-- <COMMAND>...]",
        after_help = "Exit codes: the remote command's exit code, or 255 if it did not run"
    )]
    Ssh(SshArgs),
    /// Collect the status and the logs of all machines for a bug report
    ///
    /// The archive contains the manifest, the output of `state show` and `status`, and each
    /// machine's addresses and tunnels. It has the last 500 log lines of Quorate's systemd units,
    /// the kubelet, containerd, kubeadm and the Kubernetes system pods, but not the logs of your
    /// own pods or the audit log. `about.txt` lists anything that could not be read.
    ///
    /// Quorate redacts provider credentials and anything that has the format or name of a key,
    /// token or password. Names, addresses and secrets in other formats remain, so review the
    /// bundle before you share it.
    Bundle(BundleArgs),
    /// Print an Ansible inventory of the machines, with their pinned host keys
    ///
    /// The inventory has a group for each node role (`control_plane`, `worker`, `load_balancer`),
    /// provider (`provider_NAME`) and node pool (`pool_NAME`), and sets the variables
    /// `quorate_machine` and `quorate_mesh_address`. It is read from the state, without the
    /// provider's API or credentials. Regenerate it whenever machines change.
    Inventory(ClusterArgs),
    /// Show, export, import or unlock the stored state of a cluster
    #[command(subcommand)]
    State(StateCommand),
    /// Rebuild the lost state of a cluster from the labels on its machines
    Adopt(AdoptArgs),
    /// Recover a cluster that has lost all of its machines from an etcd backup
    ///
    /// With `spec.volumeBackups`, local volumes are restored before their pods start.
    ///
    /// If the command is interrupted, run it again to resume where it stopped.
    #[command(after_help = APPLY_CODES)]
    Recover(RecoverArgs),
    /// Back up and restore local volumes
    #[command(subcommand)]
    Volume(VolumeCommand),
    /// Remove a permanently lost machine, or only its SSH host key, from the state
    Forget(ForgetArgs),
    /// Print the admin kubeconfig, or issue a kubeconfig for a user
    ///
    /// The context is named `kubernetes-admin@CLUSTER`, or `NAME@CLUSTER` with `--user`. The
    /// administrator's user entry has the same name in every cluster, so rename it before you merge
    /// kubeconfigs.
    ///
    /// `--out` replaces an existing kubeconfig only if it looks like one that Quorate wrote, with
    /// one cluster and a client certificate.
    ///
    /// Only the certificates and the key are read from a control plane node. Addresses and names
    /// come from the manifest, so a compromised machine cannot redirect your client.
    Kubeconfig(KubeconfigArgs),
    /// Print the Kubernetes objects for a manifest: pod placement, disruption budgets, storage
    /// classes
    ///
    /// For a workload, the output contains only the fields derived from the manifest, not the whole
    /// object. Deploy the workload first, then merge the fields into it: `quorate objects FILE
    /// --only workloads | kubectl apply --server-side --namespace NS -f -`. With kubectl older than
    /// 1.25, add `--validate=false`. Storage objects are printed for review only, because `quorate
    /// apply` installs them.
    ///
    /// A workload that prefers one provider still keeps one pod at another provider.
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
    ///
    /// A scenario with `skipQuietTime` is rejected. A drill waits up to five minutes for all nodes
    /// to be Ready and for etcd to have a leader, and first reverts the faults that an earlier
    /// drill left behind.
    #[command(after_help = DRILL_CODES)]
    Drill(DrillArgs),
    /// Run a simulated cloud, to test programs that use a cloud's API
    #[command(subcommand)]
    Sim(SimCommand),
}

#[derive(Debug, Args)]
pub(crate) struct StandbyArgs {
    /// The state location, as `s3://BUCKET/PREFIX`; the state contains the last accepted manifest
    #[arg(long, value_name = "DIR")]
    pub(crate) state: PathBuf,
    /// Address on which to serve /metrics, /healthz and /readyz; port 0 picks a free port
    #[arg(long, value_name = "ADDR:PORT", default_value = "127.0.0.1:9467")]
    pub(crate) listen: SocketAddr,
    /// Test access to the state, the providers and the machines, and exit
    #[arg(long)]
    pub(crate) check: bool,
}

#[cfg(feature = "reports")]
#[derive(Debug, Subcommand)]
pub(crate) enum TrafficCommand {
    /// Set `avoid: true` on a provider in the manifest, and apply the change
    ///
    /// The field is written to the manifest itself, never to a file that it extends.
    #[command(after_help = APPLY_CODES)]
    Avoid(TrafficArgs),
    /// Remove `avoid` from a provider in the manifest, and apply the change
    #[command(after_help = APPLY_CODES)]
    Restore(TrafficArgs),
    /// Move a share of the traffic from the old cluster to this one, data first
    ///
    /// A shift starts only if every load balancer responds. It returns to 0% if a listener has no
    /// healthy backend in the new cluster, or if a load balancer stops responding, but it keeps the
    /// share if the old cluster is unhealthy too, or if no load balancer responds. A lower share is
    /// set in one step.
    ///
    /// Until a shift to 0% has drained the new cluster and found the old one healthy, a listener
    /// without a healthy backend in the old cluster still uses the new one. The share outlasts the
    /// removal of `oldCluster`.
    #[command(after_help = APPLY_CODES)]
    Shift(ShiftArgs),
    /// Make the data sets writable in the old or the new cluster, without moving traffic
    ///
    /// Ctrl-C takes effect only while writes are not paused. If you reverse an unfinished
    /// switchover before the promotion, the source is reopened; later, the switchover is completed
    /// and then reversed. After an interruption, the next switchover first waits for
    /// `commandTimeout`.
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
