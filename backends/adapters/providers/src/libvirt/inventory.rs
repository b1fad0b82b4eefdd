//! Lists this cluster's resources, whether complete or not, and the owners of all Quorate resources on the host.

use super::firewall::LibvirtFirewall;
use super::machine::LibvirtDomain;
use super::metadata::{LibvirtMetadata, id_from_dir_name, owner_dir_name};
use super::network::LibvirtNetwork;
use super::session::HypervisorSession;
use super::uri::HypervisorDriver;
use super::xml::XmlElement;
use super::{LibvirtAdapter, error_while, rootfs, volumes};
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::observed::leftover;
use quorate_model::call::{ApiError, CallResult, MachineState, ProviderResource, Reply};
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeSet;
use std::path::Path;

const LISTING: &str = "listing resources";

impl LibvirtAdapter {
    /// Returns the names of all domains whose XML matches, including those of other owners.
    pub(super) async fn domains_where(
        &self,
        session: &HypervisorSession,
        predicate: impl Fn(&XmlElement) -> bool,
    ) -> Result<Vec<String>, ApiError> {
        let all = self.domain_documents(session).await?;
        let matching = all.into_iter().filter(|(_, xml)| predicate(xml));
        Ok(matching.map(|(name, _)| name).collect())
    }

    /// Returns the name and XML of every domain.
    pub(super) async fn domain_documents(
        &self,
        session: &HypervisorSession,
    ) -> Result<Vec<(String, XmlElement)>, ApiError> {
        let mut documents = Vec::new();
        for handle in session.domains().await.map_err(error_while(LISTING))? {
            let xml = session.domain_xml(&handle).await;
            if let Some(xml) = xml.map_err(error_while(LISTING))? {
                documents.push((handle.name, xml));
            }
        }
        Ok(documents)
    }

    pub(super) async fn list(&self) -> CallResult {
        let session = self.session().await?;
        let mut list = self.list_networks(&session).await?;
        let machines = self.list_machines(&session).await?;
        let domain_ids: BTreeSet<_> = machines.iter().map(|it| it.id.clone()).collect();
        list.extend(machines);
        // Files without a domain are listed as a failed machine, so that they are deleted.
        for (id, path) in self.machine_files(&session).await? {
            if !domain_ids.contains(&id) {
                list.push(leftover(&id, Kind::Machine, path));
            }
        }
        list.sort_by(|a, b| a.id.cmp(&b.id));
        list.dedup_by(|a, b| a.id == b.id);
        Ok(Reply::List(list))
    }

    /// Returns the XML of a network or a domain with its metadata, if the object belongs to this cluster.
    fn with_our_metadata(&self, xml: Option<XmlElement>) -> Option<(XmlElement, LibvirtMetadata)> {
        let xml = xml?;
        let metadata = LibvirtMetadata::from_element(&xml)?;
        (metadata.labels.owner == self.instance.owner).then_some((xml, metadata))
    }

    /// Lists networks and firewalls.
    async fn list_networks(
        &self,
        session: &HypervisorSession,
    ) -> Result<Vec<ProviderResource>, ApiError> {
        let mut list = Vec::new();
        for firewall in self.all_filters(session).await? {
            if firewall.metadata.labels.owner == self.instance.owner {
                list.push(firewall.to_resource());
            }
        }
        for handle in session.networks().await.map_err(error_while(LISTING))? {
            let xml = session.network_xml(&handle).await;
            let xml = xml.map_err(error_while(LISTING))?;
            let Some((xml, metadata)) = self.with_our_metadata(xml) else {
                continue;
            };
            if metadata.labels.kind == Kind::Firewall {
                list.push(LibvirtFirewall::from_network(handle, metadata).to_resource());
                continue;
            }
            let active = session.is_network_active(&handle).await;
            let net = LibvirtNetwork {
                is_active: active.map_err(error_while(LISTING))?,
                handle,
                metadata,
                xml,
            };
            list.push(net.to_resource());
        }
        Ok(list)
    }

    async fn all_filters(
        &self,
        session: &HypervisorSession,
    ) -> Result<Vec<LibvirtFirewall>, ApiError> {
        let mut firewalls = Vec::new();
        let filters = session.filters().await.map_err(error_while(LISTING))?;
        for handle in filters.into_iter().flatten() {
            let xml = session.filter_xml(&handle).await;
            let xml = xml.map_err(error_while(LISTING))?;
            firewalls.extend(xml.and_then(|xml| LibvirtFirewall::from_filter(handle, &xml)));
        }
        Ok(firewalls)
    }

    async fn list_machines(
        &self,
        session: &HypervisorSession,
    ) -> Result<Vec<ProviderResource>, ApiError> {
        let mut list = Vec::new();
        for handle in session.domains().await.map_err(error_while(LISTING))? {
            let xml = session.domain_xml(&handle).await;
            let xml = xml.map_err(error_while(LISTING))?;
            let Some((xml, metadata)) = self.with_our_metadata(xml) else {
                continue;
            };
            let domain = LibvirtDomain::observe(session, handle, xml, metadata).await?;
            let state = if domain.is_complete() {
                domain.state()
            } else {
                MachineState::Error
            };
            list.push(domain.resource(state));
        }
        Ok(list)
    }

    /// Lists the files of our machines, as machine IDs with paths. Most of these machines also have a domain.
    async fn machine_files(
        &self,
        session: &HypervisorSession,
    ) -> Result<Vec<(ResourceId, String)>, ApiError> {
        let target = self.target()?;
        let prefix = owner_dir_name(&self.instance.owner);
        match target.driver {
            HypervisorDriver::Lxc => {
                let dir = Path::new(&target.roots_dir).join(prefix);
                rootfs::list_machines(&dir)
            }
            HypervisorDriver::Qemu => {
                let pool = session.pool(&target.pool).await;
                let Some(pool) = pool.map_err(error_while(LISTING))? else {
                    return Ok(Vec::new());
                };
                let pool_volumes = session.volumes(&pool).await;
                let pool_volumes = pool_volumes.map_err(error_while(LISTING))?;
                let ours = pool_volumes.into_iter().filter_map(|volume| {
                    let machine = volumes::machine_dir_of(&prefix, &volume.name)?;
                    Some((id_from_dir_name(machine), volume.key))
                });
                Ok(ours.collect())
            }
            HypervisorDriver::Test => Ok(Vec::new()),
        }
    }

    pub(super) async fn all_owners(&self) -> Result<Vec<Owner>, ApiError> {
        let session = self.session().await?;
        let owner_of = |xml: &XmlElement| Some(LibvirtMetadata::from_element(xml)?.labels.owner);
        let mut owners = BTreeSet::new();
        for firewall in self.all_filters(&session).await? {
            owners.insert(firewall.metadata.labels.owner);
        }
        for handle in session.networks().await.map_err(error_while(LISTING))? {
            let xml = session.network_xml(&handle).await;
            let xml = xml.map_err(error_while(LISTING))?;
            owners.extend(xml.as_ref().and_then(owner_of));
        }
        for (_, xml) in self.domain_documents(&session).await? {
            owners.extend(owner_of(&xml));
        }
        Ok(owners.into_iter().collect())
    }
}
