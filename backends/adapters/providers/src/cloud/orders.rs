//! What a vendor gets to create: an object with its name and labels, and for a machine all that it refers to.

use super::api_object::LabelMap;
use super::offered_zones::open_zone;
use super::{CloudObject, ExistingSubnet};
use quorate_adapter_contract::Secret;
use quorate_adapter_contract::labels::role_firewall;
use quorate_manifest::manifest::{Provider, ProviderKind, Role};
use quorate_model::resource::{Resource, ResourceId, ResourceSpec};
use std::collections::BTreeSet;

/// An object to create, or to update to.
#[derive(Debug, Clone, Copy)]
pub struct DesiredObject<'a> {
    /// What the engine wants.
    pub resource: &'a Resource,
    /// Its name at the vendor.
    pub name: &'a str,
    /// All labels that it will have.
    pub labels: &'a LabelMap,
}

/// A machine to create, with everything that it refers to.
#[derive(Debug)]
pub struct MachineOrder<'a> {
    /// Name and labels.
    pub machine: DesiredObject<'a>,
    /// The vendor's region.
    pub region: &'a str,
    /// The vendor's zone.
    pub zone: &'a str,
    /// The vendor's machine type.
    pub machine_type: &'a str,
    /// The vendor's image, by name or id.
    pub image: &'a str,
    /// The vendor may take it back at any time.
    pub spot: bool,
    /// The size of its boot disk in GiB, if that is not the default.
    pub system_disk_gib: Option<u64>,
    /// The sizes of its additional disks, in GiB. They are deleted with it.
    pub disks_gib: &'a [u64],
    /// The customer's key for all its disks.
    pub disk_key: Option<&'a str>,
    /// It uses Secure Boot.
    pub secure_boot: bool,
    /// It gets a public address.
    pub has_public_address: bool,
    /// Its private network; an empty object if the vendor has none, or if there are `subnets`.
    pub network: CloudObject,
    /// The existing subnets among which it gets one; empty if it is in Quorate's own network.
    pub subnets: Vec<ExistingSubnet>,
    /// Its firewall; an empty object if the vendor has none.
    pub firewall: CloudObject,
    /// The ssh keys that may log in.
    pub keys: Vec<CloudObject>,
    /// Labels for extras that are created with the machine.
    pub extra_labels: LabelMap,
    /// The configuration for cloud-init, or a shell script if the vendor has no networks.
    pub user_data: Secret,
}

impl<'a> MachineOrder<'a> {
    /// Returns the order as far as the manifest determines it. It has no network, subnet, firewall or secret yet.
    pub(crate) fn of(provider: &'a Provider, machine: DesiredObject<'a>) -> Self {
        let ResourceSpec::Machine {
            region,
            zone,
            machine_type,
            image,
            spot,
            system_disk_gib,
            creation,
            ..
        } = &machine.resource.spec
        else {
            panic!("{} is a machine", machine.resource.id);
        };
        let settings = provider.regions.get(region);
        Self {
            machine,
            region,
            zone,
            machine_type,
            image,
            spot: *spot,
            system_disk_gib: *system_disk_gib,
            disks_gib: &creation.disks_gib,
            disk_key: settings.and_then(|it| it.disk_encryption_key.as_deref()),
            secure_boot: creation.secure_boot,
            has_public_address: !creation.private,
            network: CloudObject::default(),
            subnets: Vec::new(),
            firewall: CloudObject::default(),
            keys: Vec::new(),
            extra_labels: machine.labels.clone(),
            user_data: Secret::new(""),
        }
    }

    /// Whether its zone is one of a list in the manifest, and not that of its spec.
    pub(crate) fn has_listed_zone(&self) -> bool {
        let spec = &self.machine.resource.spec;
        matches!(spec, ResourceSpec::Machine { zone, .. } if zone != self.zone)
    }

    /// Its zone; or one of those that are `open` to it, if only the plan has chosen the zone.
    pub(crate) fn open_zone(&self, kind: ProviderKind, open: &BTreeSet<String>) -> String {
        if self.has_listed_zone() {
            self.zone.to_owned()
        } else {
            open_zone(kind, self.machine.resource, open)
        }
    }

    /// The firewalls for the machine's roles beside that of its region, whether or not they exist.
    pub(crate) fn role_firewalls(&self) -> Vec<ResourceId> {
        let spec = &self.machine.resource.spec;
        let (ResourceSpec::Machine { roles, .. }, Some(region)) = (spec, &self.firewall.ownership)
        else {
            return Vec::new();
        };
        let roles = roles.iter().filter(|role| **role != Role::Worker);
        let firewalls = roles.map(|role| role_firewall(&region.id, *role));
        firewalls.collect()
    }
}
