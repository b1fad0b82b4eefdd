//! Arguments of `quorate dns`.

use clap::{Args, Subcommand};
use std::net::SocketAddr;
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub(crate) enum DnsCommand {
    /// Serve zones over UDP and TCP, and answer only with healthy addresses, until Ctrl-C
    Serve(DnsServeArgs),
}

#[derive(Debug, Args)]
pub(crate) struct DnsServeArgs {
    /// Address to listen on, over UDP and TCP; can be repeated
    #[arg(long, required = true, value_name = "ADDR:PORT")]
    pub(crate) listen: Vec<SocketAddr>,
    /// File with zones, records and health checks, in YAML or JSON (`quorate schema dns`); reloaded
    /// when it changes and on SIGHUP
    #[arg(long, value_name = "FILE", conflicts_with_all = ["zone", "records", "ns"])]
    pub(crate) config: Option<PathBuf>,
    /// Serve this zone without a configuration file
    #[arg(long, value_name = "ZONE", required_unless_present = "config")]
    pub(crate) zone: Option<String>,
    /// A record of the zone, such as `www A 192.0.2.1`, with an optional TTL; can be repeated
    #[arg(
        long = "record",
        value_name = "NAME TYPE VALUE [TTL]",
        requires = "zone"
    )]
    pub(crate) records: Vec<String>,
    /// A name server of the zone; can be repeated
    #[arg(long, value_name = "NAME", requires = "zone")]
    pub(crate) ns: Vec<String>,
    /// With --zone: maximum number of UDP responses per second to one network; 0 means no limit
    #[arg(long, value_name = "N", conflicts_with = "config")]
    pub(crate) rate: Option<u32>,
    /// Address on which to serve the status of zones, health checks and metrics over HTTP
    #[arg(long, value_name = "ADDR:PORT")]
    pub(crate) status: Option<SocketAddr>,
    /// Number of threads that can answer UDP queries on each address [default: the number of CPUs]
    #[arg(long = "threads", alias = "workers", value_name = "N",
          value_parser = clap::value_parser!(u16).range(1..=256))]
    pub(crate) workers: Option<u16>,
    /// Print events as JSON, one per line
    #[arg(long)]
    pub(crate) json: bool,
    /// Print a systemd unit for this command line and exit
    #[arg(long)]
    pub(crate) unit: bool,
}
