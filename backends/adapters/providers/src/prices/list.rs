//! The prices that a vendor is asked for, and the list that it returns.

use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{ApiClient, ApiDialect, ApiTimeouts, SecretsInBody};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A machine type in a region.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct MachineItem {
    /// The region, by its name in the API.
    pub region: String,
    /// The type.
    pub machine_type: String,
}

/// A type of disk in a region.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DiskItem {
    /// The region, by its name in the API.
    pub region: String,
    /// As [`quorate_model::catalog::billed_disk_type`] names it.
    pub disk_type: Option<String>,
}

/// What a vendor is asked for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PriceQuestion {
    /// Machines with Linux.
    pub machines: BTreeSet<MachineItem>,
    /// Disks.
    pub disks: BTreeSet<DiskItem>,
}

/// The price of a machine.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct MachineRate {
    /// On demand.
    pub price: f64,
    /// As a spot machine, now.
    pub spot: Option<f64>,
}

/// A vendor's answer. It lacks what the vendor does not list.
#[derive(Debug, Clone, PartialEq)]
pub struct ListedPrices {
    /// The name of the API.
    pub source: &'static str,
    /// The currency, by ISO 4217.
    pub currency: String,
    /// What prices of machines are for: `hour` or `month`.
    pub machines_per: &'static str,
    /// What prices of disks are for: `GB-month`, `GiB-month`, or `month` for a whole disk.
    pub disks_per: &'static str,
    /// Machines.
    pub machines: BTreeMap<MachineItem, MachineRate>,
    /// Disks.
    pub disks: BTreeMap<DiskItem, f64>,
}

impl ListedPrices {
    /// No price yet, in dollars for an hour and for a GiB in a month.
    pub(crate) fn of(source: &'static str) -> Self {
        Self {
            source,
            currency: "USD".to_owned(),
            machines_per: "hour",
            disks_per: "GiB-month",
            machines: BTreeMap::new(),
            disks: BTreeMap::new(),
        }
    }

    /// Adds the price of a machine, if there is one. Vendors list 0 for what they do not sell yet.
    pub(crate) fn add_machine(
        &mut self,
        item: &MachineItem,
        price: Option<f64>,
        spot: Option<f64>,
    ) {
        let real = |price: &f64| price.is_finite() && *price > 0.0;
        if let Some(price) = price.filter(real) {
            let spot = spot.filter(real);
            self.machines
                .insert(item.clone(), MachineRate { price, spot });
        }
    }

    /// The same for a disk.
    pub(crate) fn add_disk(&mut self, item: &DiskItem, price: Option<f64>) {
        let price = price.filter(|price| price.is_finite() && *price > 0.0);
        self.disks.extend(price.map(|price| (item.clone(), price)));
    }
}

/// Returns a client without credentials for the price list at `public_url`. A provider's `endpoint` with plain HTTP
/// is a simulated cloud, which replaces that URL: a rehearsal sends no request elsewhere.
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
pub(crate) fn failed(
    instance: &ProviderInstance,
    access_fix: &'static str,
) -> impl Fn(ApiError) -> PreflightProblem {
    move |error| PreflightProblem {
        what: format!("{}: {}", instance.provider.name, error.detail),
        fix: match error.class {
            ErrorClass::Auth => access_fix,
            ErrorClass::Invalid => "add its prices to your price tables by hand",
            _ => PreflightProblem::NO_ANSWER_FIX,
        }
        .to_owned(),
    }
}
