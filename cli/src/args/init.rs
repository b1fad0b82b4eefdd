//! Arguments of `quorate init`.

use super::DEFAULT_MANIFEST;
use clap::{ArgGroup, Args, ValueEnum};
use quorate_manifest::units::Money;
use std::path::PathBuf;

// The provider types for a starter manifest's machines: those that `quorate apply` supports, except OpenStack, where
// each installation has its own names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum StarterProvider {
    Hetzner,
    Digitalocean,
    Libvirt,
    #[value(alias = "bare-metal")]
    Static,
    Aws,
    Gcp,
    Azure,
    Exoscale,
    Oci,
    Verda,
    Cloudrift,
}

// The provider that hosts the DNS zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum StarterDns {
    Cloudflare,
    Hetzner,
    Digitalocean,
    Aws,
    Gcp,
    Azure,
    Exoscale,
    Oci,
}

// The size of each machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum StarterSize {
    Small,
    Medium,
    Large,
}

#[derive(Debug, Args)]
#[command(group(
    ArgGroup::new("existing")
        .args(["from", "kubeconfig", "context"])
        .multiple(true)
        .conflicts_with("workers")
))]
pub(crate) struct InitArgs {
    /// The file to write, which must not exist yet; `-` writes to stdout
    #[arg(value_name = "FILE", default_value = DEFAULT_MANIFEST)]
    pub(crate) file: PathBuf,
    /// Name of the cluster [default: derived from the file name]
    #[arg(long, value_name = "NAME")]
    pub(crate) name: Option<String>,
    /// The providers that host the machines; comma-separated or repeated. `static` (or `bare-metal`)
    /// means existing hosts
    #[arg(
        long = "provider",
        value_name = "TYPE",
        value_enum,
        value_delimiter = ',',
        ignore_case = true
    )]
    pub(crate) providers: Vec<StarterProvider>,
    /// The regions to use, one or more for each cloud provider
    #[arg(long = "region", value_name = "NAME", value_delimiter = ',')]
    pub(crate) regions: Vec<String>,
    /// The address of an existing host, for the `static` provider; repeat for each host
    #[arg(long = "host", value_name = "ADDRESS", value_delimiter = ',')]
    pub(crate) hosts: Vec<String>,
    /// The monthly price of one existing host or libvirt machine, including traffic, such as
    /// `45.90EUR` [default: an assumption, which the manifest labels]
    #[arg(long, value_name = "PRICE")]
    pub(crate) host_price: Option<Money>,
    /// A DNS zone that you own, such as example.com; the load balancers get the hostname
    /// CLUSTER.ZONE
    #[arg(long, value_name = "ZONE")]
    pub(crate) zone: Option<String>,
    /// The DNS provider that hosts the zone [default: cloudflare]
    #[arg(long, value_name = "TYPE", value_enum, ignore_case = true)]
    pub(crate) dns_provider: Option<StarterDns>,
    /// The cloud image for libvirt virtual machines: a volume in the `default` storage pool, or a
    /// file
    #[arg(long, value_name = "IMAGE")]
    pub(crate) image: Option<String>,
    /// Number of control plane nodes
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=7))]
    pub(crate) control_planes: Option<u32>,
    /// Number of worker nodes to create, in addition to existing hosts
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100))]
    pub(crate) workers: Option<u32>,
    /// Number of load balancers to create; with 0, clients connect directly to the control plane
    /// nodes [default: 2 with a zone, otherwise 0]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(0..=7))]
    pub(crate) load_balancers: Option<u32>,
    /// The Kubernetes version [default: the newest version that has passed the lab tests]
    #[arg(long, value_name = "VERSION")]
    pub(crate) kubernetes: Option<String>,
    /// The SSH user on the machines that Quorate creates; a non-root user gets sudo [default: root]
    #[arg(long, value_name = "NAME")]
    pub(crate) ssh_user: Option<String>,
    /// The libvirt connection URI [default: qemu:///system]
    #[arg(long, value_name = "URI")]
    pub(crate) libvirt: Option<String>,
    /// Minimum machine size: 2 CPUs and 4 GiB (small), 4 CPUs and 8 GiB (medium), or 8 CPUs and 16
    /// GiB (large)
    #[arg(long, value_enum)]
    pub(crate) size: Option<StarterSize>,
    /// Size the worker pools for the workloads in this kubectl dump; `--size` then applies only to
    /// control plane nodes
    #[arg(long, value_name = "DUMP", conflicts_with_all = ["kubeconfig", "context"])]
    pub(crate) from: Vec<PathBuf>,
    /// Size the worker pools for the cluster in this kubeconfig; changes nothing in it
    #[arg(long, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// Size the worker pools for the cluster of this context
    #[arg(long, value_name = "NAME")]
    pub(crate) context: Option<String>,
    /// Size for the maximum replicas of each autoscaled workload [default: the current replicas]
    #[arg(long, requires = "existing")]
    pub(crate) max_replicas: bool,
    /// Show every workload that needs attention, and every tie to the old cloud
    #[arg(long, requires = "existing")]
    pub(crate) full: bool,
}

impl InitArgs {
    /// Whether the workloads of an existing cluster determine the worker pools.
    pub(crate) fn sizes_from_cluster(&self) -> bool {
        !self.from.is_empty() || self.kubeconfig.is_some() || self.context.is_some()
    }
}
