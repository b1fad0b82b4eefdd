//! Machines: domains and their files.
//!
//! The order matters. A creation defines the domain with the "unfinished" marker (which reserves the address), creates
//! the files, starts the domain, enables autostart, and removes the marker. A deletion sets the marker, disables
//! autostart, stops the domain, and removes the files and then the definition. A domain that is running, has autostart
//! or has no marker is complete; any other is created again.

mod desired;
mod observed;
mod power;

pub(super) use desired::DesiredMachine;
pub(super) use observed::LibvirtDomain;

use super::domain::MachineSize;
use super::metadata::{LibvirtMetadata, machine_dir_name, note, owner_dir_name};
use super::network::{not_found, start_network};
use super::session::HypervisorSession;
use super::uri::{HypervisorDriver, LibvirtHost};
use super::xml::XmlElement;
use super::{LibvirtAdapter, error_while, ignore_foreign, rootfs, volumes};
use crate::host_key::HostKey;
use observed::with_metadata;
use quorate_model::call::{ApiError, CallResult, ErrorClass, IdempotencyKey, MachineState, Reply};
use quorate_model::resource::{Resource, ResourceId};
use std::path::{Path, PathBuf};

/// `VIR_DOMAIN_UNDEFINE_MANAGED_SAVE`, `_SNAPSHOTS_METADATA` and `_NVRAM`: saved state that would
/// prevent the deletion of a virtual machine. Other drivers accept no flags.
const UNDEFINE_ALL: u32 = 1 | 2 | 4;

impl LibvirtAdapter {
    pub(super) async fn create_machine(
        &self,
        resource: &Resource,
        key: IdempotencyKey,
    ) -> CallResult {
        let desired = DesiredMachine::from_resource(resource)?;
        let id = desired.id;
        let _guard = self.lock(id).await;
        let session = self.session().await?;
        let metadata = self.metadata_of(resource, key);
        let found = self.find_domain(&session, id).await?;
        if let Some(domain) = found.as_ref().filter(|domain| domain.is_complete()) {
            if domain.metadata.labels.fingerprint != metadata.labels.fingerprint {
                let message = format!("{id} exists with another spec");
                return Err(ApiError::new(ErrorClass::Exists, message));
            }
            return self.ensure_running(&session, id).await;
        }
        let mut net = self.network_of(&session, &desired).await?;
        if !net.is_active {
            start_network(&session, &mut net).await?;
        }
        let host_key = HostKey::generate();
        let previous_xml = found.as_ref().map(|domain| &domain.xml);
        let domain_spec =
            self.define_machine(&session, &desired, &net, metadata, previous_xml, &host_key);
        let domain_spec = domain_spec.await?;
        self.create_files(&session, &desired, &domain_spec, host_key)
            .await?;
        self.ensure_running(&session, id).await
    }

    pub(super) fn root_dir(&self, id: &ResourceId) -> Result<PathBuf, ApiError> {
        let roots = Path::new(&self.target()?.roots_dir);
        Ok(roots
            .join(owner_dir_name(&self.instance.owner))
            .join(machine_dir_name(id)))
    }

    /// Starts the machine unless it is running, and enables autostart.
    async fn ensure_running(&self, session: &HypervisorSession, id: &ResourceId) -> CallResult {
        let domain = self.find_domain(session, id).await?;
        let domain = domain.ok_or_else(|| not_found(id))?;
        domain.power_on(session, domain.power).await?;
        if !domain.autostarts {
            let result = session.set_autostart(&domain.handle, true).await;
            result.map_err(error_while(&format!("starting {id}")))?;
        }
        domain.mark_unfinished(session, false).await?;
        let observed = domain.resource(MachineState::Running);
        Ok(Reply::Exists(observed))
    }

    /// Updates the labels and the size (effective at the next start), and starts the machine. A different type, image
    /// or region requires a new machine.
    pub(super) async fn update_machine(
        &self,
        resource: &Resource,
        key: IdempotencyKey,
    ) -> CallResult {
        let desired = DesiredMachine::from_resource(resource)?;
        let id = desired.id;
        let _guard = self.lock(id).await;
        let session = self.session().await?;
        let Some(domain) = self.find_complete_domain(&session, id).await? else {
            return Err(not_found(id));
        };
        let immutable = [
            (note::REGION, desired.region),
            (note::IMAGE, desired.image),
            (note::MACHINE_TYPE, desired.machine_type),
        ];
        if let Some((field, _)) = immutable
            .into_iter()
            .find(|(name, value)| domain.metadata.get(name) != Some(value))
        {
            let message = format!("the {field} of {id} cannot be changed in place");
            return Err(ApiError::new(ErrorClass::Invalid, message));
        }
        let mut metadata = domain.metadata.clone();
        metadata.labels = self.metadata_of(resource, key).labels;
        let xml = resized(&domain.xml, &metadata, desired.size);
        let defined = session.define_domain(&xml.write()).await;
        defined.map_err(error_while(&format!("updating {id}")))?;
        self.ensure_running(&session, id).await?;
        Ok(Reply::Done)
    }

    pub(super) async fn read_machine(&self, id: &ResourceId) -> CallResult {
        let session = self.session().await?;
        Ok(match self.find_complete_domain(&session, id).await? {
            Some(domain) => Reply::Exists(domain.resource(domain.state())),
            None => Reply::Absent,
        })
    }

    pub(super) async fn delete_machine(&self, id: &ResourceId) -> CallResult {
        let _guard = self.lock(id).await;
        let session = self.session().await?;
        let action = format!("deleting {id}");
        let found = ignore_foreign(self.find_domain(&session, id).await)?;
        if let Some(domain) = &found {
            // A host whose disk is full cannot store the marker, but must still be able to delete the machine.
            match domain.mark_unfinished(&session, true).await {
                Err(error) if error.class != ErrorClass::Quota => return Err(error),
                Ok(()) | Err(_) => {}
            }
            // From here on the domain counts as incomplete, so an interrupted deletion is repeated.
            let result = session.set_autostart(&domain.handle, false).await;
            result.map_err(error_while(&action))?;
            let stopped = session.destroy_domain(&domain.handle).await;
            stopped.map_err(error_while(&action))?;
        }
        let target = self.target()?;
        match (target.driver, &target.host) {
            (HypervisorDriver::Lxc, LibvirtHost::Local) => {
                rootfs::remove(&self.root_dir(id)?).await?
            }
            (HypervisorDriver::Qemu, _) => {
                let pool = session.pool(&target.pool).await;
                if let Some(pool) = pool.map_err(error_while(&action))? {
                    let (disk, seed) = volumes::names(&self.instance.owner, id);
                    volumes::remove(&session, &pool, &disk, &seed).await?;
                }
            }
            (HypervisorDriver::Test, _) | (HypervisorDriver::Lxc, LibvirtHost::Ssh { .. }) => {}
        }
        if let Some(domain) = &found {
            let flags = match target.driver {
                HypervisorDriver::Qemu => UNDEFINE_ALL,
                HypervisorDriver::Lxc | HypervisorDriver::Test => 0,
            };
            let gone = session.undefine_domain(&domain.handle, flags).await;
            gone.map_err(error_while(&action))?;
        }
        Ok(Reply::Done)
    }
}

/// Returns the domain's XML with the given metadata and size.
fn resized(domain: &XmlElement, metadata: &LibvirtMetadata, size: MachineSize) -> XmlElement {
    let mut domain = with_metadata(domain, metadata);
    for child in &mut domain.children {
        match child.name.as_str() {
            "memory" | "currentMemory" => {
                child.attributes = vec![("unit".to_owned(), "KiB".to_owned())];
                child.text = size.memory_kib.to_string();
            }
            "vcpu" => child.text = size.vcpus.to_string(),
            _ => {}
        }
    }
    domain
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::libvirt::tests::sample_metadata;
    use quorate_model::resource::Kind;

    #[test]
    fn resized_changes_only_size_and_metadata() {
        let domain = XmlElement::parse(
            "<domain type='test'><name>x</name><metadata/><memory unit='MiB'>9</memory>\
             <currentMemory unit='MiB'>9</currentMemory><vcpu>7</vcpu><devices/></domain>",
        )
        .unwrap();
        let metadata = sample_metadata("shop/w/1", Kind::Machine);
        let after = resized(&domain, &metadata, MachineSize::parse("2x1GiB").unwrap());
        assert_eq!(LibvirtMetadata::from_element(&after), Some(metadata));
        assert_eq!(after.at("memory").unwrap().text, "1048576");
        assert_eq!(after.at("memory").unwrap().get("unit"), Some("KiB"));
        assert_eq!(after.at("currentMemory").unwrap().text, "1048576");
        assert_eq!(after.at("vcpu").unwrap().text, "2");
        assert_eq!(after.at("name"), domain.at("name"));
        assert_eq!(after.at("devices"), domain.at("devices"));
    }
}
