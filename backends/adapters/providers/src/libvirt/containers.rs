//! Containers with addresses that the caller chooses: the machines of a simulated cloud.
//!
//! Public addresses are in one network, which the host routes. Each private network is a bridge on which the host has
//! no address, so two clouds may use the same range. Behind 1:1 NAT, a machine has only its private address, and a
//! router in a network namespace translates it (`networks.sh`). Machines without a public address share one outbound
//! address of that router. A cloud's own firewall is not simulated, but the machines' packet filters are real.
//!
//! All names of libvirt objects share one prefix. When a [`ContainerHost`] is opened, any object with this prefix is
//! left over from an earlier process, and is removed.

mod boot;
mod document;

use super::domain::{gateway, mac};
use super::error_class::disk_error;
use super::error_while;
use super::rootfs::{self, RootfsFiles};
use super::session::HypervisorSession;
use super::uri::{HypervisorDriver, LibvirtHost, LibvirtUri};
use crate::first_boot::FirstBoot;
use crate::host_key::HostKey;
use document::{bridge, domain_document, network_document};
use ipnet::Ipv4Net;
use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::manifest::ProviderKind;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::random::hash_name;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

const NETWORKS_SCRIPT: &str = include_str!("containers/networks.sh");

/// An address in a private network.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContainerInterface {
    /// An arbitrary name that identifies the network.
    pub network: String,
    /// The network's range. Its first address is the gateway.
    pub range: Ipv4Net,
    /// The machine's address.
    pub address: Ipv4Addr,
}

/// A container to start.
#[derive(Debug, Clone)]
pub struct ContainerOrder {
    /// An ID that is unique among the host's containers.
    pub id: String,
    /// The host name.
    pub name: String,
    /// The public address, if it has one.
    pub public: Option<Ipv4Addr>,
    /// Whether the public address is translated by the first private network, instead of being on an interface.
    pub nat: bool,
    /// Its private networks.
    pub private: Vec<ContainerInterface>,
    /// A script for the first boot, or a cloud-init configuration, of which the user, the keys and `runcmd` apply.
    pub user_data: String,
    /// The provider whose image the container imitates, if that differs from a plain distribution.
    pub image_of: Option<ProviderKind>,
}

impl ContainerOrder {
    /// Whether the machine has to configure its private interfaces itself.
    fn uses_dhcp(&self) -> bool {
        self.image_of == Some(ProviderKind::Exoscale)
    }
}

/// Starts containers on this computer.
pub struct ContainerHost {
    target: LibvirtUri,
    image: PathBuf,
    prefix: String,
    /// The range of the public addresses.
    range: Ipv4Net,
    /// The private networks that have an outbound address.
    outbound_networks: Mutex<Vec<String>>,
}

impl ContainerHost {
    /// Opens libvirt at `endpoint` (`lxc:///`) and creates the network for the public addresses in `range`. Containers
    /// are copies of the directory `image`. Every name starts with `prefix`.
    ///
    /// # Errors
    /// libvirt or the image cannot be used.
    pub async fn open(
        endpoint: &str,
        image: &Path,
        prefix: &str,
        range: Ipv4Net,
    ) -> Result<Self, PreflightProblem> {
        let uri_fix = "write it like `lxc:///`: machines are containers on this computer";
        let target = LibvirtUri::parse(endpoint)
            .map_err(|bad| PreflightProblem::new(bad.to_string(), uri_fix))?;
        if (target.driver, &target.host) != (HypervisorDriver::Lxc, &LibvirtHost::Local) {
            return Err(PreflightProblem::new(
                format!("`{endpoint}` has no local containers"),
                uri_fix,
            ));
        }
        if let Some(what) = rootfs::image_problem(image, "root") {
            let fix = "specify a directory with the root file system of a Linux distribution";
            return Err(PreflightProblem::new(what, fix));
        }
        let host = Self {
            target,
            image: image.to_owned(),
            prefix: prefix.to_owned(),
            range,
            outbound_networks: Mutex::default(),
        };
        let ready = async {
            host.clear().await?;
            let session = host.session().await?;
            host.ensure_network(&session, &host.prefix, Some(range))
                .await?;
            host.run_networks_script(&["out", &host.prefix, &range.to_string()])
                .await
        };
        let fix = "run as root on a host with libvirt's LXC driver, iproute2 and nftables";
        let ready = ready.await;
        match ready {
            Ok(()) => Ok(host),
            Err(error) => Err(PreflightProblem::new(error.detail, fix)),
        }
    }

    /// Starts a container that does not exist yet.
    ///
    /// # Errors
    /// Its files cannot be created, or libvirt rejects it.
    pub async fn start(&self, order: &ContainerOrder) -> Result<(), ApiError> {
        let session = self.session().await?;
        for net in &order.private {
            self.ensure_network(&session, &self.private_network_name(net), None)
                .await?;
            if order.uses_dhcp() {
                self.add_lease(net).await?;
            }
        }
        let root = self.root(&order.id);
        // Without our user data, nobody can log in, just as in a real cloud.
        let boot = FirstBoot::read(&order.user_data).unwrap_or_else(|| FirstBoot {
            user: boot::default_user(order.image_of).to_owned(),
            authorized_keys: Vec::new(),
            host_key: HostKey::generate(),
        });
        let files = RootfsFiles {
            hostname: order.name.clone(),
            user: boot.user,
            keys: boot.authorized_keys,
            host_key: boot.host_key,
            nameserver: gateway(self.range),
        };
        rootfs::create(&root, &self.image, &files).await?;
        if let (true, Some(net)) = (order.nat, order.private.first()) {
            self.add_nat(order.public, net).await?;
        }
        let action = format!("starting {}", order.name);
        let added = boot::add_files(&root, order.image_of, &order.user_data);
        added.map_err(|error| disk_error(&action, &error))?;
        let init = rootfs::init_program(&self.image);
        let init =
            init.ok_or_else(|| ApiError::new(ErrorClass::Invalid, "the image has no init"))?;
        let document = domain_document(self, order, &root, &init);
        let domain = session.define_domain(&document.write()).await;
        let domain = domain.map_err(error_while(&action))?;
        let started = session.start_domain(&domain).await;
        started.map_err(error_while(&action))
    }

    /// Stops a container and deletes its files. A missing container is not an error.
    ///
    /// # Errors
    /// libvirt refuses it, or files remain.
    pub async fn stop(&self, id: &str) -> Result<(), ApiError> {
        let session = self.session().await?;
        self.remove_domain(&session, &self.prefixed(id)).await?;
        rootfs::remove(&self.root(id)).await
    }

    /// Removes all containers and networks.
    ///
    /// # Errors
    /// A container, network or file cannot be removed.
    pub async fn clear(&self) -> Result<(), ApiError> {
        let session = self.session().await?;
        let action = error_while("listing leftover resources");
        let is_ours = |name: &str| {
            let rest = name.strip_prefix(&self.prefix);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
        };
        for domain in session.domains().await.map_err(&action)? {
            if is_ours(&domain.name) {
                self.remove_domain(&session, &domain.name).await?;
            }
        }
        self.run_networks_script(&["end", &self.prefix]).await?;
        for net in session.networks().await.map_err(&action)? {
            if is_ours(&net.name) {
                let action = format!("removing the network {}", net.name);
                let stopped = session.destroy_network(&net).await;
                stopped.map_err(error_while(&action))?;
                let gone = session.undefine_network(&net).await;
                gone.map_err(error_while(&action))?;
            }
        }
        rootfs::remove(&Path::new(&self.target.roots_dir).join(&self.prefix)).await
    }

    async fn session(&self) -> Result<HypervisorSession, ApiError> {
        let opened = HypervisorSession::open(&self.target, "ssh").await;
        opened.map_err(error_while(&format!("connecting to {}", self.target.uri)))
    }

    fn prefixed(&self, id: &str) -> String {
        format!("{}-{id}", self.prefix)
    }

    fn root(&self, id: &str) -> PathBuf {
        Path::new(&self.target.roots_dir)
            .join(&self.prefix)
            .join(id)
    }

    /// Returns libvirt's name for a private network.
    fn private_network_name(&self, net: &ContainerInterface) -> String {
        self.prefixed(&format!("net-{:016x}", hash_name(&net.network)))
    }

    /// Creates a network unless it exists. This host routes the range `routed`. Without a range, the network is only a
    /// switch.
    async fn ensure_network(
        &self,
        session: &HypervisorSession,
        name: &str,
        routed: Option<Ipv4Net>,
    ) -> Result<(), ApiError> {
        let action = format!("creating the network {name}");
        let existing = session.network(name).await.map_err(error_while(&action))?;
        if existing.is_some() {
            return Ok(());
        }
        let document = network_document(name, routed).write();
        let defined = session.define_network(&document).await;
        let defined = defined.map_err(error_while(&action))?;
        let started = session.start_network(&defined).await;
        started.map_err(error_while(&action))
    }

    async fn remove_domain(&self, session: &HypervisorSession, name: &str) -> Result<(), ApiError> {
        let action = format!("removing {name}");
        let found = session.domain(name).await.map_err(error_while(&action))?;
        let Some(domain) = found else {
            return Ok(());
        };
        // Retry, because libvirt gives up if the processes are slow to exit, or if a pod's cgroup disappears meanwhile.
        let mut stopped = Ok(());
        for _ in 0..5 {
            stopped = session.destroy_domain(&domain).await;
            if stopped.is_ok() {
                break;
            }
        }
        stopped.map_err(error_while(&action))?;
        let gone = session.undefine_domain(&domain, 0).await;
        gone.map_err(error_while(&action))
    }

    /// Returns the address that the private machines of a network share. It is at the end of the public range.
    fn outbound_address(&self, net: &ContainerInterface) -> Ipv4Addr {
        let networks = self.outbound_networks.lock();
        let mut networks = networks.unwrap_or_else(PoisonError::into_inner);
        if !networks.contains(&net.network) {
            networks.push(net.network.clone());
        }
        let index = networks.iter().take_while(|it| **it != net.network).count();
        Ipv4Addr::from(u32::from(self.range.broadcast()) - 1 - index as u32)
    }

    /// Maps a public address to a machine in a private network. Without an address, the machine gets only outbound NAT.
    async fn add_nat(
        &self,
        public: Option<Ipv4Addr>,
        net: &ContainerInterface,
    ) -> Result<(), ApiError> {
        let (verb, public) = match public {
            Some(public) => ("nat", public),
            None => ("snat", self.outbound_address(net)),
        };
        let name = self.private_network_name(net);
        let router_address = format!("{}/{}", gateway(net.range), net.range.prefix_len());
        self.run_networks_script(&[
            verb,
            &self.prefix,
            &name,
            &bridge(&self.prefix),
            &bridge(&name),
            &gateway(self.range).to_string(),
            &router_address,
            &public.to_string(),
            &net.address.to_string(),
        ])
        .await
    }

    /// Offers a machine its private address by DHCP.
    async fn add_lease(&self, net: &ContainerInterface) -> Result<(), ApiError> {
        let name = self.private_network_name(net);
        let server = format!("{}/{}", gateway(net.range), net.range.prefix_len());
        let lease = format!("{},{}", mac(net.address), net.address);
        self.run_networks_script(&["dhcp", &self.prefix, &name, &bridge(&name), &server, &lease])
            .await
    }

    async fn run_networks_script(&self, arguments: &[&str]) -> Result<(), ApiError> {
        let script = ["-c", NETWORKS_SCRIPT, "networks.sh"];
        let words = script.iter().chain(arguments);
        let words: Vec<&Path> = words.map(|word| Path::new(*word)).collect();
        rootfs::run("sh", &words, "setting up the networks of machines").await
    }
}
