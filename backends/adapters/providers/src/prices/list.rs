//! A price query, and the price list that a vendor returns for it.

use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{ApiClient, ApiDialect, ApiTimeouts, SecretsInBody};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A machine type in a region.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct MachineItem {
    /// The region's name in the vendor's API.
    pub region: String,
    /// The machine type.
    pub machine_type: String,
}

/// A type of disk in a region.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DiskItem {
    /// The region's name in the vendor's API.
    pub region: String,
    /// The disk type, as [`quorate_model::catalog::billed_disk_type`] returns it.
    pub disk_type: Option<String>,
}

/// The items whose prices are requested from a vendor.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PriceQuery {
    /// The machine types, priced with Linux.
    pub machines: BTreeSet<MachineItem>,
    /// The disk types.
    pub disks: BTreeSet<DiskItem>,
}

/// The price of a machine.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct MachineRate {
    /// The on-demand price.
    pub price: f64,
    /// The current spot price.
    pub spot: Option<f64>,
}

/// A vendor's response to a price query. Items that the vendor does not list are missing.
#[derive(Debug, Clone, PartialEq)]
pub struct ListedPrices {
    /// The name of the API.
    pub source: &'static str,
    /// The ISO 4217 currency code.
    pub currency: String,
    /// The unit of machine prices: `hour` or `month`.
    pub machine_unit: &'static str,
    /// The unit of disk prices: `GB-month`, `GiB-month`, or `month` for a whole disk.
    pub disk_unit: &'static str,
    /// The machine prices.
    pub machines: BTreeMap<MachineItem, MachineRate>,
    /// The disk prices.
    pub disks: BTreeMap<DiskItem, f64>,
}

impl ListedPrices {
    /// Creates an empty list in US dollars, per hour for machines and per GiB-month for disks.
    pub(crate) fn new(source: &'static str) -> Self {
        Self {
            source,
            currency: "USD".to_owned(),
            machine_unit: "hour",
            disk_unit: "GiB-month",
            machines: BTreeMap::new(),
            disks: BTreeMap::new(),
        }
    }

    /// Adds the price of a machine, if there is one. Vendors list 0 for types that they do not sell yet.
    pub(crate) fn add_machine(
        &mut self,
        item: &MachineItem,
        price: Option<f64>,
        spot: Option<f64>,
    ) {
        let is_valid = |price: &f64| price.is_finite() && *price > 0.0;
        if let Some(price) = price.filter(is_valid) {
            let spot = spot.filter(is_valid);
            self.machines
                .insert(item.clone(), MachineRate { price, spot });
        }
    }

    /// Adds the price of a disk, if it is positive.
    pub(crate) fn add_disk(&mut self, item: &DiskItem, price: Option<f64>) {
        let price = price.filter(|price| price.is_finite() && *price > 0.0);
        self.disks.extend(price.map(|price| (item.clone(), price)));
    }
}

/// Returns a client without credentials for the price list at `public_url`. A plain HTTP `endpoint` belongs to a
/// simulated cloud and replaces `public_url`, so that no request leaves the simulation.
pub(crate) fn public_client(
    endpoint: Option<&str>,
    public_url: &str,
    dialect: ApiDialect,
) -> Result<ApiClient, PreflightProblem> {
    let simulated = endpoint.filter(|it| it.starts_with("http://"));
    let (url, anonymous) = (simulated.unwrap_or(public_url), SecretsInBody(Vec::new()));
    ApiClient::authorized(url, Arc::new(anonymous), dialect, ApiTimeouts::default())
}

/// Turns a failed request into a problem. `access_fix` says how to get access to the price API.
pub(crate) fn to_problem(
    instance: &ProviderInstance,
    access_fix: &'static str,
) -> impl Fn(ApiError) -> PreflightProblem {
    move |error| PreflightProblem {
        what: format!("{}: {}", instance.provider.name, error.detail),
        fix: match error.class {
            ErrorClass::Auth => access_fix,
            ErrorClass::Invalid => "add its prices to your price tables by hand",
            _ => PreflightProblem::NO_RESPONSE_FIX,
        }
        .to_owned(),
    }
}
