//! Arguments of `quorate sim`.

use clap::{Args, Subcommand, ValueEnum};
use std::net::SocketAddr;
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub(crate) enum SimCommand {
    /// Serve a simulated cloud provider's HTTP API on loopback, until Ctrl-C
    Serve(SimServeArgs),
}

#[derive(Debug, Args)]
pub(crate) struct SimServeArgs {
    /// The cloud provider whose API to simulate
    #[arg(long, value_enum, value_name = "TYPE")]
    pub(crate) provider: FakeCloudVendor,
    /// Address to listen on; port 0 picks a free port
    #[arg(long, value_name = "ADDR:PORT", default_value = "127.0.0.1:0")]
    pub(crate) listen: SocketAddr,
    /// Accept only this API token [default: any token]
    #[arg(long, value_name = "T")]
    pub(crate) token: Option<String>,
    /// Speed of the simulated cloud, as a multiple of real time
    #[arg(long, value_name = "X", default_value = "1", value_parser = speed)]
    pub(crate) speed: f64,
    /// The seed for the random number generator
    #[arg(long, value_name = "S", default_value_t = 1)]
    pub(crate) seed: u64,
    /// File with faults to inject, in YAML or JSON; `/_quorate/faults` changes them while it runs
    #[arg(long, value_name = "FILE")]
    pub(crate) faults: Option<PathBuf>,
    /// Give the account a company's existing network, with NAT and one machine (aws, azure, gcp)
    #[arg(long)]
    pub(crate) existing_network: bool,
    /// Like --existing-network, and enforce the policies of the vendor's reference landing zone
    #[arg(long)]
    pub(crate) landing_zone: bool,
    /// Run a container for each simulated machine through this libvirt URI, such as `lxc:///`;
    /// requires root
    #[arg(
        long = "libvirt",
        alias = "machines",
        value_name = "URI",
        requires = "image"
    )]
    pub(crate) machines: Option<String>,
    /// The image for the containers: a directory with their root file system
    #[arg(long, value_name = "IMAGE", requires = "machines")]
    pub(crate) image: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum FakeCloudVendor {
    /// Hetzner Cloud
    Hetzner,
    /// DigitalOcean
    Digitalocean,
    /// Amazon EC2
    Aws,
    /// Google Compute Engine
    Gcp,
    /// Azure Resource Manager
    Azure,
    /// OpenStack
    Openstack,
    /// Cloudflare: zones and records
    Cloudflare,
    /// Exoscale
    Exoscale,
    /// Oracle Cloud Infrastructure
    Oci,
    /// Verda
    Verda,
    /// CloudRift
    Cloudrift,
}

#[derive(Debug, thiserror::Error)]
#[error("write a number from 0.001 to 10000")]
struct InvalidSpeed;

fn speed(text: &str) -> Result<f64, InvalidSpeed> {
    match text.parse::<f64>() {
        Ok(speed) if (0.001..=10_000.0).contains(&speed) => Ok(speed),
        Ok(_) | Err(_) => Err(InvalidSpeed),
    }
}
