//! Parses a machine's spec for libvirt.

use crate::libvirt::domain::{MachineSize, TYPE_FORMAT_FIX};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::{Resource, ResourceId, ResourceSpec};

pub(in crate::libvirt) struct DesiredMachine<'a> {
    pub(in crate::libvirt) id: &'a ResourceId,
    pub(in crate::libvirt) region: &'a str,
    pub(in crate::libvirt) machine_type: &'a str,
    pub(in crate::libvirt) image: &'a str,
    pub(in crate::libvirt) size: MachineSize,
    pub(in crate::libvirt) system_disk_gib: Option<u64>,
}

impl<'a> DesiredMachine<'a> {
    pub(in crate::libvirt) fn from_resource(resource: &'a Resource) -> Result<Self, ApiError> {
        let ResourceSpec::Machine {
            region,
            machine_type,
            image,
            existing,
            system_disk_gib,
            ..
        } = &resource.spec
        else {
            panic!("{} is a machine", resource.id);
        };
        let id = &resource.id;
        let invalid = |message: String| Err(ApiError::new(ErrorClass::Invalid, message));
        if existing.is_some() {
            return invalid(format!(
                "{id} is an existing machine, and libvirt only creates new ones"
            ));
        }
        let Some(size) = MachineSize::parse(machine_type) else {
            return invalid(format!(
                "{id}: `{machine_type}` is not a machine type: {TYPE_FORMAT_FIX}"
            ));
        };
        Ok(Self {
            id,
            region,
            machine_type,
            image,
            size,
            system_disk_gib: *system_disk_gib,
        })
    }

    /// Returns the ID of the network or firewall in the machine's region.
    pub(in crate::libvirt) fn regional_id(&self, kind: &str, provider: &str) -> ResourceId {
        let cluster = self.id.as_str().split('/').next().unwrap_or_default();
        ResourceId::new(format!("{cluster}/{kind}.{provider}/{}", self.region))
    }
}
