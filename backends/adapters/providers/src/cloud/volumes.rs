//! Volumes, which are the additional disks of servers at vendors with [`VendorApi::SEPARATE_DISKS`].
//!
//! Volumes are created before their server, so that its first boot finds them, and deleted after it. Only the call that
//! deletes a server deletes its volumes. Any other volume may hold data whose loss no plan has shown, so it is listed
//! with its network, and blocks that network's deletion until the user deletes the volume or removes its label. Volumes
//! without the cluster's labels, such as a CSI driver's, are never changed.

use super::{
    ApiChange, ApiCollection, CloudAdapter, CloudObject, LabelMap, MachineOrder, ObjectFilter,
    VendorApi,
};
use quorate_adapter_contract::labels::{self, OwnershipLabels};
use quorate_model::call::{ApiError, Call, ErrorClass, ProviderResource, Verb};
use quorate_model::random::hash_name;
use quorate_model::resource::{Kind, ResourceId};
use quorate_vendor_http::http::{FieldError, typed_field, unless_missing};
use serde_json::{Value, json};

/// The label that names the server of a volume.
const MACHINE_LABEL: &str = "quorate.dev/machine";

/// The label with the idempotency key of the call that deletes a volume and its server.
const DELETION_LABEL: &str = "quorate.dev/deletion";

/// A volume as the API shows it.
pub(crate) struct VolumeView {
    /// The size in GiB. Only warnings use it.
    pub(crate) gib: Option<u64>,
    /// The ID of the server to which it is attached.
    pub(crate) server: Option<String>,
    /// Whether its server's creation can proceed. Lists do not need this field, so an error is deferred until its use.
    pub(crate) is_ready: Result<bool, FieldError>,
    /// Whether a user has protected it from deletion. Only a deletion needs this field.
    pub(crate) is_protected: Result<bool, FieldError>,
}

impl VolumeView {
    fn is_attached_to(&self, server: &str) -> bool {
        self.server.as_deref() == Some(server)
    }
}

/// The volume operations of a vendor's API. [`Self::VOLUMES`] must be one of its [`VendorApi::REGION_EXTRAS`].
pub(crate) trait VolumeApi: VendorApi {
    const VOLUMES: ApiCollection;
    /// The field that names the region of a new volume.
    const REGION_FIELD: &'static str;

    fn volume(object: &CloudObject) -> Result<VolumeView, FieldError>;

    /// Returns the path of a volume, for [`VendorApi::send_change`].
    fn volume_path(volume: &CloudObject) -> String;

    /// Reads an object by its ID, in the same region as `volume`. Returns `None` if it does not exist.
    fn read_in_same_region(
        cloud: &CloudAdapter<Self>,
        volume: &CloudObject,
        collection: &ApiCollection,
        id: &str,
    ) -> impl Future<Output = Result<Option<Value>, ApiError>> + Send;
}

/// Returns a name of at most 64 characters. A repeated call gets the same name, but a later server with the same name
/// gets a different one, so it never inherits data.
fn volume_name(order: &MachineOrder<'_>, index: usize) -> String {
    let (key, gib) = (&order.extra_labels[labels::KEY], order.disks_gib[index]);
    let hash = hash_name(&format!("{key} {} {index} {gib}", order.region));
    format!("{:.47}-{hash:016x}", order.machine.name)
}

fn busy(detail: String) -> ApiError {
    ApiError::new(ErrorClass::Busy, detail)
}

/// Finds or creates the empty volumes of a new server, and returns them once all are available.
pub(crate) async fn ensure<V: VolumeApi>(
    cloud: &CloudAdapter<V>,
    order: &MachineOrder<'_>,
) -> Result<Vec<CloudObject>, ApiError> {
    let server = order.machine.name;
    let not_ready = || busy(format!("the volumes of {server} are not available yet"));
    let mut label_map = order.extra_labels.clone();
    label_map.insert(MACHINE_LABEL.to_owned(), server.to_owned());
    let mut volumes = Vec::new();
    for (index, gib) in order.disks_gib.iter().enumerate() {
        let name = volume_name(order, index);
        let mut body = json!({"name": name, "size": gib, "labels": label_map});
        body[V::REGION_FIELD] = json!(order.region);
        match cloud.ensure_extra(&V::VOLUMES, &name, &body).await {
            // An earlier attempt created the volume, and lists do not show it yet.
            Err(error) if error.class == ErrorClass::Exists => return Err(not_ready()),
            outcome => volumes.push(outcome?),
        }
    }
    for volume in &volumes {
        if !V::volume(volume)?.is_ready? {
            return Err(not_ready());
        }
    }
    Ok(volumes)
}

/// Adds each machine's volume sizes to its fields. Volumes that no machine uses are added to their network's fields.
pub(crate) fn add_fields<V: VolumeApi>(
    extras: &[(ApiCollection, CloudObject)],
    resources: &mut [ProviderResource],
) -> Result<(), FieldError> {
    let mut unclaimed = Vec::new();
    for (_, object) in extras
        .iter()
        .filter(|(collection, _)| *collection == V::VOLUMES)
    {
        unclaimed.push((object, V::volume(object)?));
    }
    for machine in resources.iter_mut().filter(|it| it.kind == Kind::Machine) {
        let is_own = |volume: &VolumeView| volume.is_attached_to(&machine.provider_id);
        let own = unclaimed.iter().filter(|(_, volume)| is_own(volume));
        let sizes: Option<Vec<u64>> = own.map(|(_, volume)| volume.gib).collect();
        unclaimed.retain(|(_, volume)| !is_own(volume));
        let field = ProviderResource::DISKS.to_owned();
        machine
            .fields
            .extend(sizes.map(|it| (field, json!(it).to_string())));
    }
    for network in resources.iter_mut().filter(|it| it.kind == Kind::Network) {
        let is_in_network = |it: &OwnershipLabels| it.id == network.id;
        let names: Vec<String> = unclaimed
            .iter()
            .filter(|(object, _)| object.ownership.as_ref().is_some_and(is_in_network))
            .map(|(object, volume)| match volume.gib {
                Some(gib) => format!("{} ({gib} GiB)", object.name),
                None => object.name.clone(),
            })
            .collect();
        if !names.is_empty() {
            let field = ProviderResource::KEPT_DISKS.to_owned();
            network.fields.insert(field, names.join(", "));
        }
    }
    Ok(())
}

fn deletion_label(call: &Call) -> String {
    format!("{:016x}", call.key.0)
}

/// Marks the volumes that were created with a server and are still attached to it.
pub(crate) async fn mark<V: VolumeApi>(
    cloud: &CloudAdapter<V>,
    server: &CloudObject,
    call: &Call,
) -> Result<(), ApiError> {
    for object in cloud.search(&V::VOLUMES, ObjectFilter::Ours).await? {
        let is_own = object.all_labels.get(labels::KEY) == server.all_labels.get(labels::KEY);
        if is_own && V::volume(&object)?.is_attached_to(&server.id) {
            let mut label_map = object.all_labels.clone();
            label_map.insert(DELETION_LABEL.to_owned(), deletion_label(call));
            let change = ApiChange::put(V::volume_path(&object), json!({"labels": label_map}));
            unless_missing(cloud.send_change(&change).await)?;
        }
    }
    Ok(())
}

/// Deletes the volumes that a call has created or marked, except those that a user has protected or
/// moved to another server.
pub(crate) async fn delete<V: VolumeApi>(
    cloud: &CloudAdapter<V>,
    call: &Call,
) -> Result<(), ApiError> {
    let machine = &call.target;
    let name = labels::object_name(machine);
    for object in cloud.search(&V::VOLUMES, ObjectFilter::Ours).await? {
        let is_selected = match call.verb {
            Verb::Create => object.ownership.as_ref().map(|it| it.key) == Some(call.key),
            _ => object.all_labels.get(DELETION_LABEL) == Some(&deletion_label(call)),
        };
        if object.all_labels.get(MACHINE_LABEL) != Some(&name) || !is_selected {
            continue;
        }
        let volume = V::volume(&object)?;
        if let Some(server) = volume.server {
            if !is_another_server(cloud, &object, &server, machine).await? {
                return Err(busy(format!("the volumes of {name} are not detached yet")));
            }
        } else if !volume.is_protected? {
            let change = ApiChange::delete(V::volume_path(&object));
            unless_missing(cloud.send_change(&change).await)?;
        }
    }
    Ok(())
}

/// Returns whether a server exists and is not `machine`.
async fn is_another_server<V: VolumeApi>(
    cloud: &CloudAdapter<V>,
    volume: &CloudObject,
    server_id: &str,
    machine: &ResourceId,
) -> Result<bool, ApiError> {
    let Some(found) = V::read_in_same_region(cloud, volume, &V::MACHINES, server_id).await? else {
        return Ok(false);
    };
    let label_map: LabelMap = typed_field(&found, "labels")?;
    let is_machine = |it: OwnershipLabels| it.owner == *cloud.owner() && it.id == *machine;
    Ok(!OwnershipLabels::from_map(&label_map).is_some_and(is_machine))
}

/// Fails if a volume still exists, so that it is not deleted with its network. Lists may still show a deleted volume.
pub(crate) async fn check_gone<V: VolumeApi>(
    cloud: &CloudAdapter<V>,
    object: &CloudObject,
) -> Result<(), ApiError> {
    let found = V::read_in_same_region(cloud, object, &V::VOLUMES, &object.id).await?;
    if found.is_none() {
        return Ok(());
    }
    let detail = format!(
        "the volume {} has outlived its server and may hold data: delete it, or remove its \
         label {} to keep it, and run again",
        object.name,
        labels::UID
    );
    Err(ApiError::new(ErrorClass::Invalid, detail))
}
