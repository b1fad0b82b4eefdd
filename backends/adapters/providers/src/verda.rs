//! Verda, a GPU cloud. Its instances have a public address, and neither a network nor a firewall.
//!
//! Host names are not unique and there is no idempotency key, so the adapter searches before it creates. The labels of
//! an instance are packed into one string, which is split over two tags. Startup scripts, SSH keys and the volumes of a
//! new instance take no tags, so their names identify their owner.
//!
//! Sources: the vendor's SDKs for Go and Python, its CLI, and its cluster autoscaler.

mod account;
mod api;
mod boot;
mod instances;
mod login;
mod offers;
mod volumes;

pub(crate) use offers::list_prices;

use crate::access::VendorAccess;
use crate::cloud::{
    ApiChange, ApiCollection, CloudAdapter, CloudObject, ImageOffer, LabelMap, MachineOrder,
    MachineTypeOffer, MachineView, PowerOptions, VendorApi, plain_key,
};
use crate::host_key::HostKey;
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::{ApiError, Call};
use quorate_model::resource::Resource;
use quorate_vendor_http::http::{
    ApiClient, ApiDialect, ApiRequestLimit, ApiTimeouts, FieldError, HttpRequest, typed_field,
};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::RwLock;

/// The adapter for a Verda project.
pub type VerdaAdapter = CloudAdapter<VerdaApi>;

/// The Verda-specific part of the shared cloud adapter.
#[derive(Debug)]
pub struct VerdaApi {
    /// The public key that the vendor installs. It lets the user inspect a failed first boot.
    ssh_key: String,
    /// Creations take the read lock. The cleanup takes the write lock, because the scripts and keys of a creation in
    /// progress look unused.
    creation_lock: RwLock<()>,
}

pub(crate) const ACCESS: VendorAccess = VendorAccess {
    offline_problems: |_, desired| crate::cloud::offline_problems::<VerdaApi>(desired),
    open: |instance, endpoint| Ok(Arc::new(VerdaAdapter::new(instance, endpoint)?)),
    credentials: login::find_credentials,
    endpoint_variables: &["VERDA_BASE_URL"],
};

impl VendorApi for VerdaApi {
    const DIALECT: ApiDialect = api::DIALECT;
    const ENDPOINT: &'static str = api::ENDPOINT;
    const ENDPOINT_FIX: &'static str = "check that the provider's `endpoint` (or VERDA_BASE_URL) is Verda's API, \
         with its version at the end";
    const IMAGE_FIX: &'static str = "use an image type that `verda images` shows, or its ID";
    const UNIQUE_NAMES: bool = false;
    const SPOT: bool = true;

    const MACHINES: ApiCollection = ApiCollection::new(api::INSTANCES, "instances", "instance");
    const REGIONS: ApiCollection = ApiCollection::new("/locations", "locations", "location");

    fn connect(
        instance: &ProviderInstance,
        endpoint: Option<String>,
        timeouts: ApiTimeouts,
    ) -> Result<(Self, ApiClient), PreflightProblem> {
        let ssh_key = instance.ssh_keys.iter().find_map(|line| plain_key(line));
        let vendor = Self {
            // If the API accepts none of the user's keys, use a throwaway key.
            ssh_key: ssh_key.unwrap_or_else(|| HostKey::generate().public),
            creation_lock: RwLock::new(()),
        };
        Ok((vendor, login::client(instance, endpoint, timeouts)?))
    }

    fn rate_limit<'a>(request: &HttpRequest<'a>) -> Option<ApiRequestLimit<'a>> {
        Some(api::rate_limit(request))
    }

    async fn warnings(cloud: &VerdaAdapter) -> Result<Vec<String>, ApiError> {
        account::warnings(cloud).await
    }

    async fn list_objects(
        cloud: &VerdaAdapter,
        collection: &ApiCollection,
        _: &[(String, String)],
    ) -> Result<Vec<Value>, ApiError> {
        if *collection == Self::MACHINES {
            instances::list(cloud).await
        } else {
            api::list(cloud.api(), collection.path, &[]).await
        }
    }

    async fn machine_body(
        cloud: &VerdaAdapter,
        order: &MachineOrder<'_>,
    ) -> Result<Value, ApiError> {
        Ok(instances::request(cloud.owner(), order))
    }

    async fn create_object(
        cloud: &VerdaAdapter,
        _: &ApiCollection,
        body: &Value,
    ) -> Result<Value, ApiError> {
        instances::create(cloud, body).await
    }

    async fn after_start(cloud: &VerdaAdapter, machine: &CloudObject) -> Result<(), ApiError> {
        boot::remove_scripts(cloud, &machine.name).await
    }

    async fn send_change(cloud: &VerdaAdapter, change: &ApiChange) -> Result<Value, ApiError> {
        instances::send_action(cloud, &change.body).await
    }

    async fn delete_object(
        cloud: &VerdaAdapter,
        _: &ApiCollection,
        machine: &CloudObject,
    ) -> Result<Value, ApiError> {
        instances::delete(cloud, machine).await
    }

    /// The volumes are deleted with their instance, so only scripts and keys are left.
    async fn delete_disks(cloud: &VerdaAdapter, call: &Call) -> Result<(), ApiError> {
        boot::remove_unused(cloud, &call.target).await
    }

    fn labels_of(body: &Value) -> LabelMap {
        instances::labels_of(body)
    }

    fn check_listed(_: &ApiCollection, machine: &CloudObject) -> Result<(), FieldError> {
        // Without the ID, a deletion would find nothing and report success.
        machine.field::<&str>("id")?;
        instances::tags(&machine.body).map(drop)
    }

    fn machine(machine: &CloudObject) -> Result<MachineView, FieldError> {
        instances::view(machine)
    }

    fn power(machine: &CloudObject) -> Result<PowerOptions, FieldError> {
        instances::power(machine)
    }

    fn region(body: &Value) -> Result<String, FieldError> {
        typed_field(body, "code")
    }

    async fn machine_types(
        cloud: &VerdaAdapter,
        machines: &[Arc<Resource>],
    ) -> Result<Vec<MachineTypeOffer>, ApiError> {
        offers::machine_types(cloud.api(), machines).await
    }

    async fn images(
        cloud: &VerdaAdapter,
        image: &str,
        _: &BTreeSet<String>,
    ) -> Result<Vec<ImageOffer>, ApiError> {
        offers::images(cloud.api(), image).await
    }
}
