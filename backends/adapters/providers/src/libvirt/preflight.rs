//! Finds problems before anything is created. Changes nothing.

use super::address::{FULL_FIX, capacity};
use super::domain::{MachineSize, TYPE_FORMAT_FIX};
use super::error_class::api_error;
use super::metadata::LibvirtMetadata;
use super::network::cidr;
use super::provision::REMOTE_LXC;
use super::rpc::RpcError;
use super::session::HypervisorSession;
use super::uri::{HypervisorDriver, LibvirtHost, LibvirtUri};
use super::{LibvirtAdapter, error_while, rootfs, volumes};
use ipnet::Ipv4Net;
use quorate_adapter_contract::{PreflightProblem, labels};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::{Kind, Resource, ResourceSpec};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

fn problem(what: impl Into<String>, fix: impl Into<String>) -> PreflightProblem {
    PreflightProblem {
        what: what.into(),
        fix: fix.into(),
    }
}

fn overlap(a: &Ipv4Net, b: &Ipv4Net) -> bool {
    a.contains(b) || b.contains(a)
}

/// Returns all machines to create, each with its type and image.
fn machines(desired: &[Arc<Resource>]) -> impl Iterator<Item = (&Resource, &str, &str)> {
    desired.iter().filter_map(|resource| match &resource.spec {
        ResourceSpec::Machine {
            machine_type,
            image,
            existing: None,
            ..
        } => Some((&**resource, machine_type.as_str(), image.as_str())),
        _ => None,
    })
}

impl LibvirtAdapter {
    /// The problems that can be found without a connection.
    pub(crate) fn offline_problems(&self, desired: &[Arc<Resource>]) -> Vec<PreflightProblem> {
        let name = &self.instance.provider.name;
        let target = match &self.target {
            Ok(target) => target,
            Err(error) => {
                let what = format!("provider {name}: invalid endpoint: {error}");
                return vec![problem(what, "correct `endpoint` in the manifest")];
            }
        };
        let mut problems = type_problems(desired);
        problems.extend(capacity_problems(desired));
        if let (HypervisorDriver::Lxc, LibvirtHost::Ssh { .. }) = (target.driver, &target.host)
            && machines(desired).next().is_some()
        {
            let what = format!("provider {name} is on another host");
            problems.push(problem(what, REMOTE_LXC));
        }
        problems
    }

    pub(super) async fn preflight_problems(
        &self,
        desired: &[Arc<Resource>],
    ) -> Vec<PreflightProblem> {
        let name = &self.instance.provider.name;
        let mut problems = self.offline_problems(desired);
        let Ok(target) = &self.target else {
            return problems;
        };
        problems.extend(self.missing_key_problem(desired));
        let session = match self.session_with(target).await {
            Ok(session) => session,
            Err(error) => {
                problems.push(self.connection_problem(target, &error));
                return problems;
            }
        };
        let results = [
            self.image_problems(&session, target, desired).await,
            self.name_problems(&session, desired).await,
            self.address_problems(&session, desired).await,
        ];
        for result in results {
            match result {
                Ok(found) => problems.extend(found),
                Err(error) => problems.push(problem(
                    format!("provider {name}: {}", error.detail),
                    format!("run `virsh -c {} list --all` to see the error", target.uri),
                )),
            }
        }
        problems
    }

    fn connection_problem(&self, target: &LibvirtUri, error: &RpcError) -> PreflightProblem {
        let name = &self.instance.provider.name;
        let action = format!("provider {name}: connecting to {}", target.uri);
        if let RpcError::Connect(error) = error {
            return problem(format!("{action}: {}", error.message), error.fix.as_str());
        }
        let error = api_error(&action, error);
        let fix = match (&target.host, error.class) {
            (LibvirtHost::Ssh { host, port }, _) => format!(
                "`ssh {}{host} virsh -c {} list` must work without a prompt",
                port.map_or_else(String::new, |port| format!("-p {port} ")),
                target.uri
            ),
            (LibvirtHost::Local, ErrorClass::Auth) => {
                "grant this user access: `sudo usermod -aG libvirt $USER`, then log in again"
                    .to_owned()
            }
            (LibvirtHost::Local, _) => format!("make `virsh -c {} list` work", target.uri),
        };
        problem(error.detail, fix)
    }

    fn missing_key_problem(&self, desired: &[Arc<Resource>]) -> Option<PreflightProblem> {
        let is_missing = machines(desired).next().is_some() && self.instance.ssh_keys.is_empty();
        let name = &self.instance.provider.name;
        let what = format!("provider {name}: there is no SSH key for the machines");
        is_missing.then(|| problem(what, "add an SSH public key"))
    }

    async fn image_problems(
        &self,
        session: &HypervisorSession,
        target: &LibvirtUri,
        desired: &[Arc<Resource>],
    ) -> Result<Vec<PreflightProblem>, ApiError> {
        let images: BTreeSet<_> = machines(desired).map(|(_, _, image)| image).collect();
        let mut problems = Vec::new();
        match (target.driver, &target.host) {
            (HypervisorDriver::Test, _) | (HypervisorDriver::Lxc, LibvirtHost::Ssh { .. }) => {}
            (HypervisorDriver::Lxc, _) => {
                let fix = "`image` must be a directory with a root file system, created by debootstrap \
                     or a similar tool";
                let user = &self.instance.ssh_user;
                let check = |image: &&str| rootfs::image_problem(Path::new(image), user);
                let found = images.iter().filter_map(check);
                problems.extend(found.map(|what| problem(what, fix)));
            }
            (HypervisorDriver::Qemu, host) if !images.is_empty() => {
                let pool = match self.pool(session).await {
                    Ok(pool) => pool,
                    Err(error) => return Ok(vec![problem(error.detail, pool_fix(target))]),
                };
                for image in images {
                    if let Err(error) = volumes::find_image(session, &pool, image, host).await {
                        let fix = "`image` must be a cloud image: a volume of the pool or, if libvirt \
                             runs on this host, the absolute path of a file";
                        problems.push(problem(error.detail, fix));
                    }
                }
            }
            (HypervisorDriver::Qemu, _) => {}
        }
        Ok(problems)
    }

    /// Reports names that other owners' objects already have.
    async fn name_problems(
        &self,
        session: &HypervisorSession,
        desired: &[Arc<Resource>],
    ) -> Result<Vec<PreflightProblem>, ApiError> {
        let mut problems = Vec::new();
        for resource in desired {
            let id = &resource.id;
            let found = match resource.spec.kind() {
                Kind::Network => self.find_network(session, id).await.map(drop),
                Kind::Firewall => self.find_firewall(session, id).await.map(drop),
                Kind::Machine => self.find_domain(session, id).await.map(drop),
                Kind::Host
                | Kind::Peer
                | Kind::Links
                | Kind::EtcdMember
                | Kind::ControlPlane
                | Kind::Worker
                | Kind::LoadBalancer
                | Kind::ApiProxy
                | Kind::FailoverAgent
                | Kind::Standby
                | Kind::RecordSet
                | Kind::Addon
                | Kind::StoragePool
                | Kind::ClusterDns
                | Kind::StorageNode => Ok(()),
            };
            match found {
                Ok(()) => {}
                Err(error) if error.class == ErrorClass::Exists => {
                    let fix = format!(
                        "rename or delete {}, or rename the cluster; Quorate never changes it",
                        labels::object_name(id)
                    );
                    problems.push(problem(format!("{id}: {}", error.detail), fix));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(problems)
    }

    /// Reports address ranges that overlap with other networks of the host.
    async fn address_problems(
        &self,
        session: &HypervisorSession,
        desired: &[Arc<Resource>],
    ) -> Result<Vec<PreflightProblem>, ApiError> {
        let mut desired_cidrs = BTreeMap::new();
        for resource in desired {
            if let ResourceSpec::Network { cidr, .. } = &resource.spec {
                desired_cidrs.insert(resource.id.clone(), cidr.trunc());
            }
        }
        let mut problems = Vec::new();
        let action = "listing networks";
        let networks = session.networks().await.map_err(error_while(action))?;
        for handle in networks {
            let xml = session.network_xml(&handle).await;
            let Some(xml) = xml.map_err(error_while(action))? else {
                continue;
            };
            let metadata = LibvirtMetadata::from_element(&xml);
            let Some(other_cidr) = cidr(&xml) else {
                continue;
            };
            for (id, our_cidr) in &desired_cidrs {
                let is_same = metadata
                    .as_ref()
                    .is_some_and(|metadata| metadata.belongs_to(&self.instance.owner, id));
                if !is_same && overlap(our_cidr, &other_cidr) {
                    let what = format!(
                        "{id}: its addresses {our_cidr} overlap with those of the network {} ({other_cidr})",
                        handle.name
                    );
                    problems.push(problem(what, "give the provider another `networkCidr`"));
                }
            }
        }
        Ok(problems)
    }
}

/// Returns the advice for creating a storage pool. libvirt rejects a second pool in the default pool's directory.
fn pool_fix(LibvirtUri { uri, pool, .. }: &LibvirtUri) -> String {
    let dir = if pool == "default" { "" } else { pool };
    format!(
        "create it on the libvirt host: `virsh -c {uri} 'pool-define-as {pool} dir --target \
         /var/lib/libvirt/images/{dir}; pool-build {pool}; pool-start {pool}; pool-autostart \
         {pool}'`, or select another pool with `?pool=`"
    )
}

/// Reports machine types that are not a valid size.
fn type_problems(desired: &[Arc<Resource>]) -> Vec<PreflightProblem> {
    let invalid = machines(desired).filter(|(_, name, _)| MachineSize::parse(name).is_none());
    let invalid: BTreeMap<_, _> = invalid
        .map(|(machine, name, _)| (name, &machine.id))
        .collect();
    let invalid = invalid.into_iter();
    invalid
        .map(|(name, id)| {
            let what = format!("{id}: `{name}` is not a machine type");
            problem(what, TYPE_FORMAT_FIX)
        })
        .collect()
}

/// Reports regions with more machines than addresses.
fn capacity_problems(desired: &[Arc<Resource>]) -> Vec<PreflightProblem> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for resource in desired {
        if let ResourceSpec::Machine {
            region,
            existing: None,
            ..
        } = &resource.spec
        {
            *counts.entry(region).or_default() += 1;
        }
    }
    let problems = desired.iter().filter_map(|resource| {
        let ResourceSpec::Network { region, cidr } = &resource.spec else {
            return None;
        };
        let count = counts.get(region.as_str()).copied().unwrap_or_default();
        (count > capacity(*cidr)).then(|| {
            let what = format!(
                "{}: {cidr} has addresses for {} of {count} machines",
                resource.id,
                capacity(*cidr)
            );
            problem(what, FULL_FIX)
        })
    });
    problems.collect()
}
