//! Machines: domains and their files.
//!
//! The order matters. Creation: definition with the mark "unfinished" (which reserves the address),
//! files, start, autostart, definition without the mark. Deletion: the mark, autostart off, stop, files,
//! definition. A domain that runs, has autostart or lacks the mark is complete; the creation of any
//! other starts again.

mod desired;
mod observed;
mod power;

pub(super) use desired::DesiredMachine;
pub(super) use observed::LibvirtDomain;

use super::domain::MachineSize;
use super::metadata::{LibvirtMetadata, machine_folder, note, owner_folder};
use super::network::{not_found, start_network};
use super::session::HypervisorSession;
use super::uri::{HypervisorDriver, LibvirtHost};
use super::xml::XmlElement;
use super::{LibvirtAdapter, error_while, rootfs, volumes};
use crate::host_key::HostKey;
use observed::with_record;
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
        let wanted = DesiredMachine::of(resource)?;
        let id = wanted.id;
        let turn = self.lock_for(id);
        let _held = turn.lock().await;
        let session = self.session().await?;
        let record = self.record_of(resource, key);
        let found = self.find_domain(&session, id).await?;
        if let Some(domain) = found.as_ref().filter(|domain| domain.is_complete()) {
            if domain.record.labels.fingerprint != record.labels.fingerprint {
                let message = format!("{id} exists with another spec");
                return Err(ApiError::new(ErrorClass::Exists, message));
            }
            return self.ensure_running(&session, id).await;
        }
        let mut net = self.network_of(&session, &wanted).await?;
        if !net.active {
            start_network(&session, &mut net).await?;
        }
        let host_key = HostKey::generate();
        let kept = found.as_ref().map(|domain| &domain.xml);
        let blueprint = self.define(&session, &wanted, &net, record, kept, &host_key);
        let blueprint = blueprint.await?;
        self.make_files(&session, &wanted, &blueprint, host_key)
            .await?;
        self.ensure_running(&session, id).await
    }

    pub(super) fn root_folder(&self, id: &ResourceId) -> Result<PathBuf, ApiError> {
        let roots = Path::new(&self.target()?.roots);
        Ok(roots
            .join(owner_folder(&self.instance.owner))
            .join(machine_folder(id)))
    }

    /// Starts the machine if it does not run, and has libvirt start it with the host.
    async fn ensure_running(&self, session: &HypervisorSession, id: &ResourceId) -> CallResult {
        let domain = self.find_domain(session, id).await?;
        let domain = domain.ok_or_else(|| not_found(id))?;
        domain.switch_on(session, domain.power).await?;
        if !domain.autostarts {
            let kept = session.set_autostart(&domain.named, true).await;
            kept.map_err(error_while(&format!("starting {id}")))?;
        }
        domain.mark_unfinished(session, false).await?;
        let shown = domain.resource(MachineState::Running);
        Ok(Reply::Exists(shown))
    }

    /// Changes the labels, the size (from the next start on), and starts the machine. Another type,
    /// image or region needs another machine.
    pub(super) async fn update_machine(
        &self,
        resource: &Resource,
        key: IdempotencyKey,
    ) -> CallResult {
        let wanted = DesiredMachine::of(resource)?;
        let id = wanted.id;
        let turn = self.lock_for(id);
        let _held = turn.lock().await;
        let session = self.session().await?;
        let Some(domain) = self.find_complete_domain(&session, id).await? else {
            return Err(not_found(id));
        };
        let same = [
            (note::REGION, wanted.region),
            (note::IMAGE, wanted.image),
            (note::MACHINE_TYPE, wanted.machine_type),
        ];
        if let Some((what, _)) = same
            .into_iter()
            .find(|(name, value)| domain.record.get(name) != Some(value))
        {
            let message = format!("the {what} of {id} cannot be changed in place");
            return Err(ApiError::new(ErrorClass::Invalid, message));
        }
        let mut record = domain.record.clone();
        record.labels = self.record_of(resource, key).labels;
        let xml = resized(&domain.xml, &record, wanted.size);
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
        let turn = self.lock_for(id);
        let _held = turn.lock().await;
        let session = self.session().await?;
        let doing = format!("deleting {id}");
        let found = self.ignore_foreign(self.find_domain(&session, id).await)?;
        if let Some(domain) = &found {
            // A host whose disk is full cannot store the mark, and needs the deletion most.
            match domain.mark_unfinished(&session, true).await {
                Err(error) if error.class != ErrorClass::Quota => return Err(error),
                Ok(()) | Err(_) => {}
            }
            // From here on the domain counts as incomplete, so an interrupted deletion is repeated.
            let marked = session.set_autostart(&domain.named, false).await;
            marked.map_err(error_while(&doing))?;
            let stopped = session.destroy_domain(&domain.named).await;
            stopped.map_err(error_while(&doing))?;
        }
        let target = self.target()?;
        match (target.driver, &target.place) {
            (HypervisorDriver::Lxc, LibvirtHost::Local) => {
                rootfs::remove(&self.root_folder(id)?).await?
            }
            (HypervisorDriver::Qemu, _) => {
                let pool = session
                    .pool(&target.pool)
                    .await
                    .map_err(error_while(&doing))?;
                if let Some(pool) = pool {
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
            let gone = session.undefine_domain(&domain.named, flags).await;
            gone.map_err(error_while(&doing))?;
        }
        Ok(Reply::Done)
    }
}

/// The domain's XML with other metadata and another size.
fn resized(domain: &XmlElement, record: &LibvirtMetadata, size: MachineSize) -> XmlElement {
    let mut domain = with_record(domain, record);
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
    use quorate_adapter_contract::labels;

    #[test]
    fn resized_changes_only_size_and_metadata() {
        let domain = XmlElement::parse(
            "<domain type='test'><name>x</name><metadata/><memory unit='MiB'>9</memory>\
             <currentMemory unit='MiB'>9</currentMemory><vcpu>7</vcpu><devices/></domain>",
        )
        .unwrap();
        let record = LibvirtMetadata::new(labels::OwnershipLabels {
            owner: quorate_adapter_contract::Owner {
                cluster: "shop".to_owned(),
                uid: 1,
                provider: "a".to_owned(),
            },
            id: ResourceId::new("shop/w/1"),
            kind: quorate_model::resource::Kind::Machine,
            fingerprint: 5,
            key: IdempotencyKey(6),
        });
        let after = resized(&domain, &record, MachineSize::parse("2x1GiB").unwrap());
        assert_eq!(LibvirtMetadata::from_element(&after), Some(record));
        assert_eq!(after.at("memory").unwrap().text, "1048576");
        assert_eq!(after.at("memory").unwrap().get("unit"), Some("KiB"));
        assert_eq!(after.at("currentMemory").unwrap().text, "1048576");
        assert_eq!(after.at("vcpu").unwrap().text, "2");
        assert_eq!(after.at("name"), domain.at("name"));
        assert_eq!(after.at("devices"), domain.at("devices"));
    }
}
