//! The vendor-specific part of a cloud adapter: everything that a new cloud must implement.
//!
//! Most items translate collection names, objects and request bodies. Methods that few clouds need default to the
//! conventions of a REST API with collections. The order of requests, ownership and error handling are shared, not
//! vendor-specific.
//!
//! A vendor whose API is not a set of collections implements `list_objects`, `create_object`, `send_change` and
//! `delete_object` itself. One object of this module may then be several objects at the vendor, such as a machine with
//! its address and its interface.
//!
//! A vendor without networks and firewalls omits all items about them. Its machines get [`crate::first_boot::script`],
//! which installs a packet filter.

use super::{
    ApiChange, ApiCollection, CloudAdapter, CloudObject, DesiredObject, ExistingSubnet,
    FirewallRule, ImageOffer, LabelMap, MachineOrder, MachineTypeOffer, MachineView, ObjectFilter,
    PowerOptions, TagChange, invalid,
};
use ipnet::Ipv4Net;
use quorate_adapter_contract::{Owner, PreflightProblem, PreflightReport, ProviderInstance};
use quorate_manifest::manifest::Role;
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, Call, ProviderResource};
use quorate_model::resource::{Resource, ResourceId};
use quorate_vendor_http::http::{
    ApiClient, ApiDialect, ApiRefusal, ApiRequestLimit, ApiTimeouts, FieldError, HttpRequest,
    Named, QueryPairs, typed,
};
use serde_json::Value;
use std::collections::BTreeSet;
use std::future::Future;
use std::sync::Arc;

/// The API of one vendor.
#[expect(
    clippy::missing_errors_doc,
    reason = "a `FieldError` always means the same"
)]
pub trait VendorApi: Sized + Send + Sync + 'static {
    /// How the API reports errors and paginates lists.
    const DIALECT: ApiDialect;
    /// The default endpoint, for [`quorate_vendor_http::http::token_client`].
    const ENDPOINT: &'static str;
    /// The advice for an endpoint at which a different service responds.
    const ENDPOINT_FIX: &'static str;
    /// The advice for finding a valid image.
    const IMAGE_FIX: &'static str;
    /// The maximum number of concurrent calls. Most of them wait for the rate limit, or for a machine to start.
    const IN_FLIGHT: u32 = 50;
    /// The largest page size; empty if requests do not set one.
    const PER_PAGE: &'static str = "";
    /// The time after which a search is certain to find a new object.
    const SETTLE: Span = Span::from_secs(10);
    /// A shell script that adapts the vendor's images at the first boot.
    const BOOT_SCRIPT: Option<&'static str> = None;
    /// Whether the API rejects a second object with the same name, for every kind. If not, the adapter searches for the
    /// name before it creates an object.
    const UNIQUE_NAMES: bool;

    /// The maximum number of machines in one network.
    const MACHINES_PER_NETWORK: usize = usize::MAX;

    /// The maximum number of rules in one firewall, if each source of a port needs its own rule.
    const RULES_PER_FIREWALL: usize = usize::MAX;

    /// Whether creating a machine requires the permission to list machine types.
    const CREATION_READS_TYPES: bool = true;

    /// Whether the vendor offers spot machines.
    const SPOT: bool = false;

    /// Whether additional disks are separate objects, which the vendor does not delete with their machine.
    /// [`Self::machine_body`] creates them, and [`Self::delete_disks`] deletes them.
    const SEPARATE_DISKS: bool = false;

    /// Whether role-specific ports are in separate firewalls. If not, they are in the region's firewall:
    /// `firewall_body` and `firewall_changes` take them from the spec, and [`Self::role_rules`] reads them back.
    const ROLE_FIREWALLS: bool = true;

    /// Machines.
    const MACHINES: ApiCollection;
    /// Private networks.
    const NETWORKS: ApiCollection = ApiCollection::NONE;
    /// Firewalls.
    const FIREWALLS: ApiCollection = ApiCollection::NONE;
    /// The account's public SSH keys. If machines do not refer to any, only the first boot installs the keys.
    const KEYS: ApiCollection = ApiCollection::NONE;
    /// Extras: auxiliary objects that machines need in a region, including SSH keys. They are created on demand and
    /// deleted with the region's network.
    const REGION_EXTRAS: &'static [ApiCollection] = &[];
    /// Regions, in the order in which messages list them.
    const REGIONS: ApiCollection;

    /// Validates the credentials without sending a request, and creates the API client. Most vendors need only
    /// [`quorate_vendor_http::http::token_client`]. `endpoint` comes from the manifest or the environment.
    ///
    /// # Errors
    /// Credentials are missing or malformed, or the endpoint is not a URL.
    fn connect(
        instance: &ProviderInstance,
        endpoint: Option<String>,
        timeouts: ApiTimeouts,
    ) -> Result<(Self, ApiClient), PreflightProblem>;

    /// Returns the vendor's rate limit for a request, or `None` if none is known. Requests wait for the limit.
    fn rate_limit<'a>(_request: &HttpRequest<'a>) -> Option<ApiRequestLimit<'a>> {
        None
    }

    /// See [`quorate_adapter_contract::ProviderAdapter::account`].
    fn account(
        _cloud: &CloudAdapter<Self>,
    ) -> impl Future<Output = Result<Option<String>, ApiError>> + Send {
        std::future::ready(Ok(None))
    }

    /// See [`quorate_adapter_contract::ProviderAdapter::warnings`].
    fn warnings(
        _cloud: &CloudAdapter<Self>,
    ) -> impl Future<Output = Result<Vec<String>, ApiError>> + Send {
        std::future::ready(Ok(Vec::new()))
    }

    /// Removes anything that was needed only to create a machine. It is called when a wait finds the machine running,
    /// and never for a list.
    fn after_start(
        _cloud: &CloudAdapter<Self>,
        _machine: &CloudObject,
    ) -> impl Future<Output = Result<(), ApiError>> + Send {
        std::future::ready(Ok(()))
    }

    /// Fails with the reason if the vendor accepted a new machine and then terminated it. It is called when a read
    /// finds the machine absent or failed, and never for a list.
    fn check_launch(
        _cloud: &CloudAdapter<Self>,
        _machine: &ResourceId,
    ) -> impl Future<Output = Result<(), ApiError>> + Send {
        std::future::ready(Ok(()))
    }

    /// Lists the objects of a collection that match a query; the caller filters out any others. Each object has a
    /// `name`, and an `id` if that differs from the name.
    fn list_objects(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        query: &[(String, String)],
    ) -> impl Future<Output = Result<Vec<Value>, ApiError>> + Send {
        cloud.list_by_get(collection, query)
    }

    /// Creates an object from the result of `network_body`, `firewall_body`, `machine_body` or `key_body`, and returns
    /// it in the field `collection.singular`. If the creation takes several requests, a retry continues where the
    /// previous attempt stopped.
    fn create_object(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        body: &Value,
    ) -> impl Future<Output = Result<Value, ApiError>> + Send {
        cloud.create_by_post(collection, body)
    }

    /// Whether a repeated creation has to call [`Self::create_object`] again for this existing object.
    fn resumes_creation(_object: &CloudObject) -> bool {
        false
    }

    /// Whether a machine is missing parts that only a repeated creation adds. A read reports such a machine as absent,
    /// but lists show it.
    fn is_unfinished(_machine: &CloudObject) -> bool {
        false
    }

    /// Executes a change that one of this vendor's other methods has returned.
    fn send_change(
        cloud: &CloudAdapter<Self>,
        change: &ApiChange,
    ) -> impl Future<Output = Result<Value, ApiError>> + Send {
        cloud.change_as_written(change)
    }

    /// Deletes an object and the parts that were created only for it. Fails with `NotFound` if the object itself is
    /// missing. A missing part is not an error: see [`quorate_vendor_http::http::unless_missing`].
    fn delete_object(
        cloud: &CloudAdapter<Self>,
        collection: &ApiCollection,
        object: &CloudObject,
    ) -> impl Future<Output = Result<Value, ApiError>> + Send {
        cloud.delete_by_id(collection, object)
    }

    /// Adds the [`Self::SEPARATE_DISKS`] among the regional extras to the fields of listed resources.
    ///
    /// # Errors
    /// A disk lacks a required field.
    fn add_disk_fields(
        _extras: &[(ApiCollection, CloudObject)],
        _resources: &mut [ProviderResource],
    ) -> Result<(), FieldError> {
        Ok(())
    }

    /// Marks the [`Self::SEPARATE_DISKS`] of a machine that this call is about to delete, so that a retry can still
    /// find them when the machine is gone.
    fn mark_disks(
        _cloud: &CloudAdapter<Self>,
        _machine: &CloudObject,
        _call: &Call,
    ) -> impl Future<Output = Result<(), ApiError>> + Send {
        std::future::ready(Ok(()))
    }

    /// Deletes the [`Self::SEPARATE_DISKS`] that this call has marked, or created for a machine that failed.
    fn delete_disks(
        _cloud: &CloudAdapter<Self>,
        _call: &Call,
    ) -> impl Future<Output = Result<(), ApiError>> + Send {
        std::future::ready(Ok(()))
    }

    /// Returns the offered machine types, at least for the regions of `machines`, which are known to exist. If offers
    /// differ between zones, records them in [`CloudAdapter::offered_zones`].
    fn machine_types(
        cloud: &CloudAdapter<Self>,
        machines: &[Arc<Resource>],
    ) -> impl Future<Output = Result<Vec<MachineTypeOffer>, ApiError>> + Send;

    /// Reports the quotas that these new `machines` would exceed. See [`super::QuotaNeed`]. An error is reported as a
    /// note. The default is for APIs that do not show quotas.
    fn check_quotas(
        _cloud: &CloudAdapter<Self>,
        _machines: &[Arc<Resource>],
        _report: &mut PreflightReport,
    ) -> impl Future<Output = Result<(), ApiError>> + Send {
        std::future::ready(Ok(()))
    }

    /// Checks whether the vendor's policies and account settings allow these new resources, without creating them. An
    /// error is reported as a note. The default is for APIs without a dry run.
    fn check_policies(
        _cloud: &CloudAdapter<Self>,
        _desired: &[Arc<Resource>],
        _report: &mut PreflightReport,
    ) -> impl Future<Output = Result<(), ApiError>> + Send {
        std::future::ready(Ok(()))
    }

    /// Reads a subnet by the ID that the manifest gives. Returns `None` if it does not exist in this region.
    fn read_subnet(
        _cloud: &CloudAdapter<Self>,
        _region: &str,
        _id: &str,
    ) -> impl Future<Output = Result<Option<ExistingSubnet>, ApiError>> + Send {
        std::future::ready(Err(unsupported::<Self>("existing subnets")))
    }

    /// Whether objects of this collection get the manifest's tags. Requires [`Self::change_tags`].
    #[must_use]
    fn has_tags(_collection: &ApiCollection) -> bool {
        false
    }

    /// Changes the tags of the parts that were created only for this object, such as a machine's disks and interfaces,
    /// and then the tags of the object itself.
    fn change_tags(
        _cloud: &CloudAdapter<Self>,
        _collection: &ApiCollection,
        _object: &CloudObject,
        _change: &TagChange,
    ) -> impl Future<Output = Result<(), ApiError>> + Send {
        std::future::ready(Err(unsupported::<Self>("tags")))
    }

    /// Returns the queries for a search, the most precise first. Each is used only if the previous ones found nothing.
    /// They may match too much, because the results are filtered again.
    fn queries(
        _collection: &ApiCollection,
        _owner: &Owner,
        _filter: ObjectFilter<'_>,
    ) -> Vec<QueryPairs> {
        vec![Vec::new()]
    }

    /// The labels of an object, wherever the vendor stores them.
    fn labels_of(body: &Value) -> LabelMap;

    /// Checks that a listed object has the fields for its labels, rules and machines, because a missing field would be
    /// mistaken for an empty one. Vendors that omit empty fields have nothing to check.
    fn check_listed(_collection: &ApiCollection, _object: &CloudObject) -> Result<(), FieldError> {
        Ok(())
    }

    /// Reads a machine.
    fn machine(machine: &CloudObject) -> Result<MachineView, FieldError>;

    /// Returns how a machine can be started or reset in its current state. Not called while it is being deleted.
    fn power(machine: &CloudObject) -> Result<PowerOptions, FieldError>;

    /// The address range of a network, which never changes.
    fn network_cidr(_network: &CloudObject) -> Result<String, FieldError> {
        Err(FieldError::missing("cidr"))
    }

    /// The range from which machines get their addresses.
    fn machine_cidr(network: &CloudObject) -> Result<String, FieldError> {
        Self::network_cidr(network)
    }

    /// Returns the rules of a firewall that apply to all its machines.
    fn rules(_firewall: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
        Err(FieldError::missing("rules"))
    }

    /// Returns a firewall's role-specific rules, for vendors without [`Self::ROLE_FIREWALLS`].
    fn role_rules(
        _firewall: &CloudObject,
    ) -> Result<Vec<(Role, BTreeSet<FirewallRule>)>, FieldError> {
        Ok(Vec::new())
    }

    /// The name of a region.
    fn region(body: &Value) -> Result<String, FieldError> {
        Ok(typed::<Named>(body)?.name)
    }

    /// Returns the images with this name or ID. If images are regional, the image must exist in all `regions`.
    fn images(
        cloud: &CloudAdapter<Self>,
        image: &str,
        regions: &BTreeSet<String>,
    ) -> impl Future<Output = Result<Vec<ImageOffer>, ApiError>> + Send;

    /// Returns why a network cannot use this private range, given the ranges of the account's other networks.
    fn cidr_problem(_cidr: Ipv4Net, _others: &[Ipv4Net]) -> Option<String> {
        None
    }

    /// Whether an image may be usable, based only on its name. [`Self::images`] never finds an unsupported image.
    #[must_use]
    fn supports_image(_image: &str) -> bool {
        true
    }

    /// The body of a request that creates an ssh key, for vendors with [`Self::KEYS`].
    fn key_body(_name: &str, _public_key: &str, _label_map: &LabelMap) -> Value {
        Value::Null
    }

    /// The body of a request that creates a network.
    fn network_body(
        _cloud: &CloudAdapter<Self>,
        _desired: DesiredObject<'_>,
        _region: &str,
        _cidr: Ipv4Net,
    ) -> impl Future<Output = Result<Value, ApiError>> + Send {
        std::future::ready(Err(unsupported::<Self>("networks")))
    }

    /// The body of a request that creates a firewall.
    fn firewall_body(
        _cloud: &CloudAdapter<Self>,
        _desired: DesiredObject<'_>,
        _rules: &BTreeSet<FirewallRule>,
    ) -> impl Future<Output = Result<Value, ApiError>> + Send {
        std::future::ready(Err(unsupported::<Self>("firewalls")))
    }

    /// The body of a request that creates a machine.
    fn machine_body(
        cloud: &CloudAdapter<Self>,
        order: &MachineOrder<'_>,
    ) -> impl Future<Output = Result<Value, ApiError>> + Send;

    /// Returns the requests that update a network, with its labels last. Empty if it is up to date.
    fn network_changes(
        _cloud: &CloudAdapter<Self>,
        _network: &CloudObject,
        _desired: DesiredObject<'_>,
        _region: &str,
        _cidr: Ipv4Net,
    ) -> impl Future<Output = Result<Vec<ApiChange>, ApiError>> + Send {
        std::future::ready(Err(unsupported::<Self>("networks")))
    }

    /// Returns the requests that update a firewall, with its labels last. Empty if it is up to date.
    fn firewall_changes(
        _cloud: &CloudAdapter<Self>,
        _firewall: &CloudObject,
        _desired: DesiredObject<'_>,
        _rules: &BTreeSet<FirewallRule>,
    ) -> impl Future<Output = Result<Vec<ApiChange>, ApiError>> + Send {
        std::future::ready(Err(unsupported::<Self>("firewalls")))
    }

    /// Returns the request that attaches a role's firewall to a machine or detaches it, or `None` if nothing needs to
    /// change.
    fn role_change(
        _owner: &Owner,
        _machine: &CloudObject,
        _firewall: &ResourceId,
        _is_member: bool,
    ) -> Result<Option<ApiChange>, FieldError> {
        Ok(None)
    }

    /// Whether a network or firewall still has machines.
    fn in_use(
        _cloud: &CloudAdapter<Self>,
        _collection: &ApiCollection,
        _object: &CloudObject,
    ) -> impl Future<Output = Result<bool, ApiError>> + Send {
        std::future::ready(Err(unsupported::<Self>("networks")))
    }

    /// The requests that must come before the deletion of a firewall.
    fn detach_firewall(_firewall: &CloudObject) -> Result<Vec<ApiChange>, FieldError> {
        Ok(Vec::new())
    }

    /// Returns the failed action in a successful response, and why it failed.
    fn failed_action(_response: &Value) -> Option<(String, ApiRefusal)> {
        None
    }
}

fn unsupported<V: VendorApi>(what: &str) -> ApiError {
    invalid(format!("{} has no {what}", V::DIALECT.vendor))
}
