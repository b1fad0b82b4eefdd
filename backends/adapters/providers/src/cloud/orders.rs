//! The input for a vendor's creations: an object with its name and labels, and everything that a new machine refers to.

use super::api_object::LabelMap;
use super::offered_zones::choose_zone;
use super::{CloudObject, ExistingSubnet};
use quorate_adapter_contract::Secret;
use quorate_adapter_contract::labels::role_firewall;
use quorate_manifest::manifest::{Provider, ProviderKind, Role};
use quorate_model::resource::{Resource, ResourceId, ResourceSpec};
use std::collections::BTreeSet;

/// The desired state of an object that is to be created or updated.
#[derive(Debug, Clone, Copy)]
pub struct DesiredObject<'a> {
    /// The resource that the engine requests.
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
    /// Whether the vendor may reclaim the machine at any time.
    pub spot: bool,
    /// The size of its boot disk in GiB, if that is not the default.
    pub system_disk_gib: Option<u64>,
    /// The sizes of its additional disks, in GiB. They are deleted with it.
    pub disks_gib: &'a [u64],
    /// The customer-managed encryption key for all its disks.
    pub disk_key: Option<&'a str>,
    /// Whether it uses Secure Boot.
    pub secure_boot: bool,
    /// Whether it gets a public address.
    pub has_public_address: bool,
    /// Its private network; an empty object if the vendor has none, or if there are `subnets`.
    pub network: CloudObject,
    /// The existing subnets that it may use; empty if it is in Quorate's own network.
    pub subnets: Vec<ExistingSubnet>,
    /// Its firewall; an empty object if the vendor has none.
    pub firewall: CloudObject,
    /// The SSH keys that may log in.
    pub keys: Vec<CloudObject>,
    /// The labels for auxiliary objects, such as placement groups, that are created with the machine.
    pub extra_labels: LabelMap,
    /// The configuration for cloud-init, or a shell script if the vendor has no networks.
    pub user_data: Secret,
}

impl<'a> MachineOrder<'a> {
    /// Returns the part of the order that the manifest determines. It has no network, subnet, firewall or secret yet.
    pub(crate) fn from_spec(provider: &'a Provider, machine: DesiredObject<'a>) -> Self {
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

    /// Returns whether the zone comes from a list in the manifest, and differs from the spec's zone.
    pub(crate) fn has_listed_zone(&self) -> bool {
        let spec = &self.machine.resource.spec;
        matches!(spec, ResourceSpec::Machine { zone, .. } if zone != self.zone)
    }

    /// Returns the order's zone. If the planner chose it, not the manifest, an `available` zone may replace it.
    pub(crate) fn effective_zone(
        &self,
        kind: ProviderKind,
        available: &BTreeSet<String>,
    ) -> String {
        if self.has_listed_zone() {
            self.zone.to_owned()
        } else {
            choose_zone(kind, self.machine.resource, available)
        }
    }

    /// Returns the IDs of the firewalls for the machine's roles, whether or not they exist.
    pub(crate) fn role_firewalls(&self) -> Vec<ResourceId> {
        let spec = &self.machine.resource.spec;
        let (ResourceSpec::Machine { roles, .. }, Some(ownership)) =
            (spec, &self.firewall.ownership)
        else {
            return Vec::new();
        };
        let roles = roles.iter().filter(|role| **role != Role::Worker);
        let firewalls = roles.map(|role| role_firewall(&ownership.id, *role));
        firewalls.collect()
    }
}
