//! CloudRift: virtual machines with GPUs, without networks and firewalls.
//!
//! Names are not unique, and a repeated request rents a second machine. The ownership labels are encoded in one tag.
//! The API does not return a machine's data center, so that tag also stores it.
//!
//! Sources: the vendor's OpenAPI document 0.61.0, its release notes up to 0.62.0, and the client in
//! its repository `cloudrift-ai/emmy`.

mod instances;
mod login;
mod offers;
mod protocol;
mod rentals;
#[cfg(test)]
mod tests;

pub(crate) use offers::list_prices;

use crate::access::VendorAccess;
use crate::cloud::{
    ApiCollection, CloudAdapter, CloudObject, ImageOffer, LabelMap, MachineOrder, MachineTypeOffer,
    MachineView, ObjectFilter, PowerOptions, VendorApi,
};
use crate::host_key::HostKey;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use instances::{Instance, TYPE_TAG};
use offers::Offers;
use quorate_adapter_contract::{PreflightProblem, PreflightReport, ProviderInstance, labels};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::Resource;
use quorate_vendor_http::http::{ApiClient, ApiDialect, ApiTimeouts, FieldError};
use rentals::Rentals;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The adapter for a personal account or a team at CloudRift.
pub type CloudRiftAdapter = CloudAdapter<CloudRiftApi>;

/// The CloudRift-specific part of the shared adapter.
#[derive(Debug)]
pub struct CloudRiftApi {
    team: Option<String>,
    rentals: Rentals,
}

pub(crate) const ACCESS: VendorAccess = VendorAccess {
    offline_problems: |_, desired| crate::cloud::offline_problems::<CloudRiftApi>(desired),
    open: |instance, endpoint| Ok(Arc::new(CloudRiftAdapter::new(instance, endpoint)?)),
    credentials: |secret, user| Ok(secret.or_else(|| login::from_environment(user))),
    endpoint_variables: &["CLOUDRIFT_API_URL"],
};

impl VendorApi for CloudRiftApi {
    const DIALECT: ApiDialect = protocol::DIALECT;
    const ENDPOINT: &'static str = protocol::ENDPOINT;
    const ENDPOINT_FIX: &'static str = "check that the provider's `endpoint` (or CLOUDRIFT_API_URL) is CloudRift's API, \
         without /api/v1; if the API has changed, upgrade Quorate";
    const IMAGE_FIX: &'static str =
        "use the name of a virtual machine recipe from CloudRift's console, or the URL of an image";
    const UNIQUE_NAMES: bool = false;
    /// An estimate, because the vendor does not document how long a new machine can be missing from lists.
    const SETTLE: Span = Span::from_secs(60);

    const MACHINES: ApiCollection = ApiCollection::new(rentals::LIST, "instances", "instance");
    const REGIONS: ApiCollection = ApiCollection::new(offers::TYPES, "datacenters", "data center");

    fn connect(
        instance: &ProviderInstance,
        endpoint: Option<String>,
        timeouts: ApiTimeouts,
    ) -> Result<(Self, ApiClient), PreflightProblem> {
        let (api, team) = login::connect(instance, endpoint, timeouts)?;
        let vendor = Self {
            team,
            rentals: Rentals::default(),
        };
        Ok((vendor, api))
    }

    /// The team identifies the account, because without the team the same key sees none of the cluster's machines.
    async fn account(cloud: &CloudAdapter<Self>) -> Result<Option<String>, ApiError> {
        let id: String = match &cloud.vendor().team {
            Some(team) => team.clone(),
            None => protocol::read(cloud.api(), "/api/v1/auth/me", None, "id").await?,
        };
        Ok(Some(format!("account {id}")))
    }

    async fn list_objects(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        _: &[(String, String)],
    ) -> Result<Vec<Value>, ApiError> {
        if *collection == Self::REGIONS {
            return Ok(Offers::read(cloud.api()).await?.data_centers());
        }
        let Self { team, rentals, .. } = cloud.vendor();
        rentals.list(cloud.api(), team.as_deref()).await
    }

    async fn create_object(
        cloud: &CloudAdapter<Self>,
        _: &ApiCollection,
        body: &Value,
    ) -> Result<Value, ApiError> {
        let instance = cloud.vendor().rentals.rent(cloud.api(), body).await?;
        Ok(json!({ "instance": instance }))
    }

    async fn delete_object(
        cloud: &CloudAdapter<Self>,
        _: &ApiCollection,
        object: &CloudObject,
    ) -> Result<Value, ApiError> {
        // Wait until the machine is listed, because the API also reports success for an ID that it does not find.
        if object.body["status"] == rentals::UNLISTED {
            let detail = format!("CloudRift does not list {} yet", object.name);
            return Err(ApiError::new(ErrorClass::Busy, detail));
        }
        let change = protocol::single_machine_request("instances/terminate", &object.id)?;
        Self::send_change(cloud, &change).await
    }

    fn labels_of(body: &Value) -> LabelMap {
        instances::labels_of(body).unwrap_or_default()
    }

    fn machine(machine: &CloudObject) -> Result<MachineView, FieldError> {
        let region = machine.all_labels.get(labels::REGION).cloned();
        Ok(machine.read::<Instance>()?.view(region))
    }

    fn power(machine: &CloudObject) -> Result<PowerOptions, FieldError> {
        machine.read::<Instance>()?.power(&machine.id)
    }

    async fn warnings(cloud: &CloudAdapter<Self>) -> Result<Vec<String>, ApiError> {
        let mut warnings = Vec::new();
        for machine in cloud.search(&Self::MACHINES, ObjectFilter::Ours).await? {
            warnings.extend(machine.read::<Instance>()?.warning(&machine.name));
        }
        Ok(warnings)
    }

    async fn machine_types(
        cloud: &CloudAdapter<Self>,
        machines: &[Arc<Resource>],
    ) -> Result<Vec<MachineTypeOffer>, ApiError> {
        Ok(Offers::read(cloud.api()).await?.machine_types(machines))
    }

    async fn check_quotas(
        cloud: &CloudAdapter<Self>,
        machines: &[Arc<Resource>],
        report: &mut PreflightReport,
    ) -> Result<(), ApiError> {
        let offers = Offers::read(cloud.api()).await?;
        report.problems.extend(offers.address_problems(machines));
        Ok(())
    }

    async fn images(
        cloud: &CloudAdapter<Self>,
        image: &str,
        _: &BTreeSet<String>,
    ) -> Result<Vec<ImageOffer>, ApiError> {
        let found = offers::image(cloud.api(), image).await?;
        Ok(Vec::from_iter(found.map(|_| ImageOffer::READY)))
    }

    async fn machine_body(
        cloud: &CloudAdapter<Self>,
        order: &MachineOrder<'_>,
    ) -> Result<Value, ApiError> {
        let catalog = Offers::read(cloud.api()).await?;
        catalog.require_public_address(order.machine_type, order.region)?;
        let Some(image) = offers::image(cloud.api(), order.image).await? else {
            let detail = format!(
                "CloudRift has no image {}; {}",
                order.image,
                Self::IMAGE_FIX
            );
            return Err(ApiError::new(ErrorClass::Invalid, detail));
        };
        let mut label_map = order.machine.labels.clone();
        label_map.insert(labels::REGION.to_owned(), order.region.to_owned());
        let selector = json!({"instance_type": order.machine_type, "datacenters": [order.region]});
        Ok(json!({
            "name": order.machine.name,
            "tags": [labels::encode_word(&label_map), format!("{TYPE_TAG}{}", order.machine_type)],
            "team_id": cloud.vendor().team,
            "selector": {"ByInstanceTypeAndLocation": selector},
            "with_public_ip": true,
            "config": {"VirtualMachine": {
                "image_url": image.image_url,
                "cloudinit_url": image.cloudinit_url,
                "cloudinit_commands": boot_command(order.user_data.reveal()),
                // Without a key, the vendor's own user would get a password. Give it a key whose private part is
                // discarded, because Quorate does not manage that user's keys later.
                "ssh_key": {"PublicKeys": [HostKey::generate().public]},
            }},
        }))
    }
}

/// Converts a script to a boot command. The vendor inserts the command into a YAML document, so the command is one line
/// without quotes or colons.
fn boot_command(script: &str) -> String {
    let (encoded, file) = (STANDARD.encode(script), "/root/quorate-first-boot");
    format!("echo {encoded} | base64 -d > {file} && sh {file}; rm -f {file}")
}
