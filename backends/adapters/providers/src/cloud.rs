//! The adapter that all clouds with an HTTP API share. It finds resources by their ownership labels, creates each one
//! exactly once, leaves other owners' resources alone, updates resources to their specs, starts and restarts machines,
//! and deletes resources in the right order.
//!
//! Each vendor implements [`VendorApi`], which defines names, request bodies and their meaning. Requests follow the
//! conventions of a REST API with collections, unless the vendor overrides `list_objects`, `create_object`,
//! `send_change` and `delete_object`. This module knows no vendor and does not retry: a call makes one request, or the
//! few that its response needs.
//!
//! # Regional extras
//!
//! Machines need objects that the engine does not know: SSH keys (a machine without one may get a password by email),
//! and at some vendors placement groups or tags. These extras are found or created when a machine is created. They
//! carry the labels of their region's network, and are deleted just before it. If somebody deleted the network by hand,
//! the remaining extras are listed in its place, so that a cleanup finds them. An SSH key that the account already has
//! is reused. In a region with existing subnets, Quorate has no network, so the extras belong to the firewall instead.

mod account_check;
mod api_object;
mod choices;
mod collections;
mod convert;
mod create;
mod date;
mod delete;
mod existing_subnets;
mod firewall_rule;
mod machine_reads;
mod machine_view;
mod observe;
mod offered_zones;
mod offline_check;
mod orders;
mod power;
mod preflight;
mod quota_need;
mod region_extras;
mod rest;
mod role_firewalls;
mod single_rules;
mod tags;
mod update;
mod vendor;
pub(crate) mod volumes;

pub use api_object::{CloudObject, ExistingSubnet, LabelMap, TagChange};
pub use collections::{ApiChange, ApiCollection, ObjectFilter};
pub use create::is_final_creation_error;
pub use date::is_past;
pub use firewall_rule::{FirewallRule, without_closed};
pub use machine_view::{ImageOffer, MachineTypeOffer, MachineView, PowerOptions, PowerRequest};
pub(crate) use offered_zones::region_zone_type;
pub use offered_zones::{OfferedZones, has_planned_zone};
pub(crate) use offline_check::offline_problems;
pub use orders::{DesiredObject, MachineOrder};
pub use quota_need::QuotaNeed;
pub(crate) use region_extras::plain_key;
pub use vendor::VendorApi;

use choices::SoldOutChoices;
use machine_reads::MachineReads;
use offered_zones::number_in_pool;
use quorate_adapter_contract::labels::{KEY, OwnershipLabels};
use quorate_adapter_contract::{
    BoxFuture, Owner, PreflightProblem, PreflightReport, ProviderAdapter, ProviderInstance,
};
use quorate_manifest::manifest::Provider;
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterLimits, ApiError, Call, CallResult, ErrorClass, Verb};
use quorate_model::resource::{Kind, Resource};
use quorate_vendor_http::http::{ApiClient, ApiTimeouts, unless_missing};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use tokio::sync::RwLock;

/// The interval between polls of a machine. Polls are cheap, because many machines share one list request.
const POLL_INTERVAL: Span = Span::from_secs(2);

/// The adapter for one cloud account.
pub struct CloudAdapter<V> {
    instance: ProviderInstance,
    api: ApiClient,
    vendor: V,
    reads: MachineReads,
    zones: OfferedZones,
    sold_out: SoldOutChoices,
    /// Some vendors replace all labels of a machine at once, so a tag change could undo a role change. Updates of
    /// single machines share this lock, and role changes take it exclusively.
    machine_labels_lock: RwLock<()>,
}

impl<V> fmt::Debug for CloudAdapter<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { instance, api, .. } = self;
        write!(f, "Cloud({:?} for {:?})", api, instance.owner)
    }
}

impl<V: VendorApi> CloudAdapter<V> {
    /// Opens the adapter. The manifest's endpoint overrides `endpoint`, which overrides the vendor's default.
    ///
    /// # Errors
    /// The token is missing or malformed, or the endpoint is not a URL.
    pub fn new(
        instance: ProviderInstance,
        endpoint: Option<String>,
    ) -> Result<Self, PreflightProblem> {
        Self::with_timeouts(instance, endpoint, ApiTimeouts::default())
    }

    /// Like [`Self::new`], but with custom timeouts.
    ///
    /// # Errors
    /// See [`Self::new`].
    pub fn with_timeouts(
        instance: ProviderInstance,
        endpoint: Option<String>,
        timeouts: ApiTimeouts,
    ) -> Result<Self, PreflightProblem> {
        let endpoint = instance.provider.endpoint.clone().or(endpoint);
        let (vendor, api) = V::connect(&instance, endpoint, timeouts)?;
        Ok(Self {
            instance,
            api: api.with_rate_limit(V::rate_limit),
            vendor,
            reads: MachineReads::default(),
            zones: OfferedZones::default(),
            sold_out: SoldOutChoices::default(),
            machine_labels_lock: RwLock::new(()),
        })
    }

    /// Returns the client, for vendor-specific requests.
    #[must_use]
    pub fn api(&self) -> &ApiClient {
        &self.api
    }

    /// Returns the vendor-specific state, such as additional clients and project names.
    #[must_use]
    pub fn vendor(&self) -> &V {
        &self.vendor
    }

    /// Returns the cache of the zones that offer each machine type. Only some vendors fill it.
    #[must_use]
    pub fn offered_zones(&self) -> &OfferedZones {
        &self.zones
    }

    /// The regions in which the cluster may have machines; empty if none is known.
    pub(crate) fn regions(&self) -> &BTreeSet<String> {
        &self.instance.regions
    }

    /// The provider's entry in the manifest.
    pub(crate) fn provider(&self) -> &Provider {
        &self.instance.provider
    }

    /// The owner of everything that is created.
    #[must_use]
    pub fn owner(&self) -> &Owner {
        &self.instance.owner
    }

    /// Returns an object's ownership labels if it belongs to this cluster and this provider instance. Two instances may
    /// use the same account.
    pub(crate) fn our_labels<'a>(&self, object: &'a CloudObject) -> Option<&'a OwnershipLabels> {
        let labels = object.ownership.as_ref();
        labels.filter(|labels| labels.owner == self.instance.owner)
    }

    fn ownership(&self, call: &Call, resource: &Resource) -> OwnershipLabels {
        OwnershipLabels {
            owner: self.instance.owner.clone(),
            id: resource.id.clone(),
            kind: resource.spec.kind(),
            fingerprint: resource.spec.fingerprint_with(&call.addresses),
            key: call.key,
        }
    }

    fn new_labels(&self, call: &Call, resource: &Resource) -> LabelMap {
        let labels = self.ownership(call, resource);
        self.with_tags(&collection_of::<V>(labels.kind), labels.to_map())
    }

    /// Returns the labels for an update. All tags and the creation's idempotency key are kept.
    fn updated_labels(&self, call: &Call, resource: &Resource, object: &CloudObject) -> LabelMap {
        let mut ownership = self.ownership(call, resource).to_map();
        ownership.remove(KEY);
        let mut label_map = object.all_labels.clone();
        label_map.extend(ownership);
        label_map
    }

    /// Reads one object by its own path; `None` if it does not exist.
    pub(crate) async fn get_one<T: DeserializeOwned>(
        &self,
        path: &str,
        field: &str,
    ) -> Result<Option<T>, ApiError> {
        unless_missing(self.api.get_as(path, &[], Some(field)).await)
    }

    pub(crate) async fn send_change(&self, change: &ApiChange) -> Result<(), ApiError> {
        let response = V::send_change(self, change).await?;
        self.check_actions(&response)
    }

    /// Checks for failed actions: a successful response may contain an action that has already failed.
    fn check_actions(&self, response: &Value) -> Result<(), ApiError> {
        match V::failed_action(response) {
            Some((action, why)) => {
                let context = format!("{}: {action} failed", V::DIALECT.vendor);
                Err(self.api.action_error(&why, &context))
            }
            None => Ok(()),
        }
    }

    async fn execute(&self, call: &Call) -> CallResult {
        let (id, kind) = (&call.target, call.kind);
        let is_supported = matches!(kind, Kind::Network | Kind::Firewall | Kind::Machine);
        match call.verb {
            Verb::List => self.list().await,
            Verb::Await if is_supported => self.read(kind, id).await,
            Verb::Create if is_supported => self.create(call).await,
            Verb::Update if is_supported => self.update(call).await,
            Verb::Delete if is_supported => self.delete(call).await,
            Verb::Start | Verb::Restart if kind == Kind::Machine => {
                self.start_or_restart(call.verb, id).await
            }
            verb => {
                let vendor = V::DIALECT.vendor;
                Err(invalid(format!(
                    "the adapter for {vendor} cannot {verb} a {kind}"
                )))
            }
        }
    }
}

impl<V: VendorApi> ProviderAdapter for CloudAdapter<V> {
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult> {
        Box::pin(self.execute(call))
    }

    fn preflight<'a>(&'a self, desired: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        Box::pin(self.preflight_report(desired))
    }

    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
        Box::pin(self.all_owners())
    }

    fn account(&self) -> BoxFuture<'_, Result<Option<String>, ApiError>> {
        Box::pin(V::account(self))
    }

    fn warnings(&self) -> BoxFuture<'_, Result<Vec<String>, ApiError>> {
        Box::pin(V::warnings(self))
    }

    /// Calls need no rate limit, because each of their requests is rate-limited itself.
    fn limit(&self) -> Option<AdapterLimits> {
        Some(AdapterLimits {
            in_flight: V::IN_FLIGHT,
            burst: 1,
            refill: Span::ZERO,
            settle: V::SETTLE,
            poll: Some(POLL_INTERVAL),
        })
    }
}

fn collection_of<V: VendorApi>(kind: Kind) -> ApiCollection {
    match kind {
        Kind::Machine => V::MACHINES,
        Kind::Network => V::NETWORKS,
        Kind::Firewall => V::FIREWALLS,
        other => panic!("a cloud has no {other}"),
    }
}

/// Returns whether the vendor has private networks and firewalls.
#[must_use]
pub fn has_networks<V: VendorApi>() -> bool {
    V::NETWORKS != ApiCollection::NONE
}

fn invalid(detail: String) -> ApiError {
    ApiError::new(ErrorClass::Invalid, detail)
}
