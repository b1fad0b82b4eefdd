//! CloudRift's catalog: data centers, machine types with their prices, and images.

use super::login;
use super::protocol::{DIALECT, read, read_data};
use crate::cloud::MachineTypeOffer;
use crate::prices::{ListedPrices, PriceQuery, to_problem};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::{Resource, ResourceSpec};
use quorate_vendor_http::http::{ApiClient, ApiTimeouts, typed, typed_field};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(super) const TYPES: &str = "/api/v1/instance-types/list";

#[derive(Deserialize)]
struct InstanceType {
    variants: Vec<Variant>,
}

/// A part of a host that can be rented. Manifests call it a machine type.
#[derive(Deserialize)]
struct Variant {
    name: String,
    /// The hourly price in US cents.
    cost_per_hour: f64,
    nodes_per_dc: BTreeMap<String, u32>,
    available_nodes_per_dc: BTreeMap<String, u32>,
    ip_availability_per_dc: BTreeMap<String, Addresses>,
}

#[derive(Deserialize)]
struct Addresses {
    public_ips: bool,
}

impl Variant {
    fn has_public_address(&self, region: &str) -> bool {
        let addresses = self.ip_availability_per_dc.get(region);
        addresses.is_some_and(|it| it.public_ips)
    }
}

/// The variants that can be rented as virtual machines.
pub(super) struct Offers(Vec<Variant>);

impl Offers {
    pub(super) async fn read(api: &ApiClient) -> Result<Self, ApiError> {
        let data = json!({"selector": {"ByServiceAndLocation": {"services": ["vm"]}}});
        let types: Vec<InstanceType> = read(api, TYPES, Some(&data), "instance_types").await?;
        Ok(Self(types.into_iter().flat_map(|it| it.variants).collect()))
    }

    fn variant(&self, name: &str) -> Option<&Variant> {
        self.0.iter().find(|it| it.name == name)
    }

    pub(super) fn data_centers(&self) -> Vec<Value> {
        let names: BTreeSet<_> = self
            .0
            .iter()
            .flat_map(|it| it.nodes_per_dc.keys())
            .collect();
        names.iter().map(|name| json!({ "name": name })).collect()
    }

    /// Returns the data centers where some variant has a dedicated public address (`true`), or has none (`false`).
    fn regions(&self, is_dedicated: bool) -> BTreeSet<&str> {
        let all = self.0.iter().flat_map(|it| &it.ip_availability_per_dc);
        let matching = all.filter(|(_, it)| it.public_ips == is_dedicated);
        matching.map(|(name, _)| name.as_str()).collect()
    }

    /// Returns those regions of `machines` that offer only shared addresses.
    fn shared_regions(&self, machines: &[Arc<Resource>]) -> BTreeSet<&str> {
        let mut shared = &self.regions(false) - &self.regions(true);
        shared.retain(|name| {
            let mut specs = machines.iter().map(|it| &it.spec);
            specs.any(|it| matches!(it, ResourceSpec::Machine { region, .. } if region == name))
        });
        shared
    }

    pub(super) fn machine_types(&self, machines: &[Arc<Resource>]) -> Vec<MachineTypeOffer> {
        // `address_problems` reports these regions, so their types are not also reported as sold out.
        let reported = self.shared_regions(machines);
        let offer = |variant: &Variant| {
            let available = variant
                .available_nodes_per_dc
                .iter()
                .filter(|(name, free)| {
                    **free > 0
                        && (variant.has_public_address(name) || reported.contains(name.as_str()))
                });
            MachineTypeOffer {
                name: variant.name.clone(),
                architecture: None,
                regions: Some(available.map(|(name, _)| name.clone()).collect()),
            }
        };
        self.0.iter().map(offer).collect()
    }

    pub(super) fn address_problems(&self, machines: &[Arc<Resource>]) -> Vec<PreflightProblem> {
        let alternatives = Vec::from_iter(self.regions(true)).join(", ");
        let problem = |region: &str| PreflightProblem {
            what: format!(
                "region {region}: CloudRift offers no dedicated public address there, and \
                 Quorate cannot use machines that share an address"
            ),
            fix: if alternatives.is_empty() {
                "try again later, because no data center has one now".to_owned()
            } else {
                format!("use one of {alternatives}")
            },
        };
        self.shared_regions(machines)
            .into_iter()
            .map(problem)
            .collect()
    }

    /// Fails unless the type has a dedicated address in the region. Addresses can run out after the preflight check.
    pub(super) fn require_public_address(
        &self,
        machine_type: &str,
        region: &str,
    ) -> Result<(), ApiError> {
        match self.variant(machine_type) {
            Some(variant) if variant.has_public_address(region) => Ok(()),
            Some(_) => Err(ApiError::new(
                ErrorClass::Capacity,
                format!(
                    "CloudRift offers no {machine_type} with a dedicated public address in {region}"
                ),
            )),
            None => Err(ApiError::new(
                ErrorClass::Invalid,
                format!("CloudRift has no machine type {machine_type}"),
            )),
        }
    }
}

#[derive(Deserialize)]
pub(super) struct Image {
    pub(super) image_url: String,
    pub(super) cloudinit_url: Option<String>,
}

#[derive(Deserialize)]
struct RecipeGroup {
    recipes: Vec<Recipe>,
}

#[derive(Deserialize)]
struct Recipe {
    name: String,
    details: Value,
}

/// Finds an image by its URL, or by the name of a recipe for virtual machines.
pub(super) async fn image(api: &ApiClient, name: &str) -> Result<Option<Image>, ApiError> {
    if name.starts_with("https://") || name.starts_with("http://") {
        return Ok(Some(Image {
            image_url: name.to_owned(),
            cloudinit_url: None,
        }));
    }
    let data = read_data(api, "/api/v1/recipes/list", None).await?;
    let groups: Vec<RecipeGroup> = typed_field(&data, "groups")?;
    let others: Vec<Recipe> = typed_field(&data, "other_recipes")?;
    let recipes = groups.iter().flat_map(|it| &it.recipes).chain(&others);
    let mut named = recipes.filter(|it| it.name.eq_ignore_ascii_case(name));
    let details = named.find_map(|it| it.details.get("VirtualMachine"));
    Ok(details.map(typed::<Image>).transpose()?)
}

pub(crate) async fn list_prices(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    query: &PriceQuery,
) -> Result<ListedPrices, PreflightProblem> {
    let (api, _) = login::connect(instance, endpoint, ApiTimeouts::default())?;
    let offers = Offers::read(&api).await;
    let offers = offers.map_err(to_problem(instance, DIALECT.token_fix))?;
    let mut prices = ListedPrices::new("CloudRift API");
    for item in &query.machines {
        let variant = offers.variant(&item.machine_type);
        prices.add_machine(item, variant.map(|it| it.cost_per_hour / 100.0), None);
    }
    Ok(prices)
}
