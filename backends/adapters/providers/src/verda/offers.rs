//! Instance types with their availability and prices, and images.

use super::VerdaAdapter;
use super::api::{self, Amount, DIALECT};
use super::volumes::VOLUME_TYPE;
use crate::cloud::{ImageOffer, MachineTypeOffer};
use crate::prices::{ListedPrices, PriceQuery, to_problem};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_model::call::ApiError;
use quorate_model::resource::{Resource, ResourceSpec};
use quorate_vendor_http::http::ApiClient;
use serde::Deserialize;
use std::sync::Arc;

const TYPES: &str = "/instance-types";

#[derive(Deserialize)]
struct InstanceType {
    instance_type: String,
    price_per_hour: Amount,
    spot_price: Option<Amount>,
}

#[derive(Deserialize)]
struct Availability {
    location_code: String,
    availabilities: Vec<String>,
}

#[derive(Deserialize)]
struct Image {
    id: String,
    image_type: String,
}

#[derive(Deserialize)]
struct VolumeType {
    #[serde(rename = "type")]
    name: String,
    price: VolumePrice,
}

#[derive(Deserialize)]
struct VolumePrice {
    price_per_month_per_gb: Amount,
    currency: String,
}

async fn availability(client: &ApiClient, is_spot: &str) -> Result<Vec<Availability>, ApiError> {
    let query = [("is_spot", is_spot)];
    api::list(client, "/instance-availability", &query).await
}

/// Returns each type with its available locations. In a location where a spot machine needs the type, the spot
/// availability is used instead of the on-demand availability.
pub(super) async fn machine_types(
    client: &ApiClient,
    machines: &[Arc<Resource>],
) -> Result<Vec<MachineTypeOffer>, ApiError> {
    let (types, on_demand, spot) = tokio::try_join!(
        api::list::<InstanceType>(client, TYPES, &[]),
        availability(client, "false"),
        availability(client, "true"),
    )?;
    let offer = |offered: InstanceType| {
        let name = offered.instance_type;
        let needs_spot = |location: &Availability| {
            machines.iter().any(|machine| {
                matches!(&machine.spec, ResourceSpec::Machine { spot: true, machine_type, region, .. }
                    if *machine_type == name && *region == location.location_code)
            })
        };
        let locations = on_demand.iter().filter(|it| !needs_spot(it));
        let locations = locations.chain(spot.iter().filter(|it| needs_spot(it)));
        let locations = locations.filter(|it| it.availabilities.contains(&name));
        let regions = Some(locations.map(|it| it.location_code.clone()).collect());
        MachineTypeOffer {
            name,
            architecture: None,
            regions,
        }
    };
    Ok(types.into_iter().map(offer).collect())
}

pub(super) async fn images(client: &ApiClient, image: &str) -> Result<Vec<ImageOffer>, ApiError> {
    let all: Vec<Image> = api::list(client, "/images", &[]).await?;
    let found = all
        .iter()
        .filter(|it| it.image_type == image || it.id == image);
    let offers = found.map(|_| ImageOffer::READY);
    Ok(offers.collect())
}

/// Returns the general list prices. Location-specific prices are not read.
pub(crate) async fn list_prices(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    price_query: &PriceQuery,
) -> Result<ListedPrices, PreflightProblem> {
    let cloud = VerdaAdapter::new(instance.clone(), endpoint)?;
    let (client, query) = (cloud.api(), [("currency", "usd")]);
    let responses = tokio::try_join!(
        api::list::<InstanceType>(client, TYPES, &query),
        api::list::<VolumeType>(client, "/volume-types", &[]),
    );
    let (types, volumes) = responses.map_err(to_problem(instance, DIALECT.token_fix))?;
    let mut price_list = ListedPrices::new("Verda API");
    for item in &price_query.machines {
        let mut all = types.iter();
        if let Some(found) =
            all.find(|it| it.instance_type.eq_ignore_ascii_case(&item.machine_type))
        {
            let spot = found.spot_price.map(|price| price.0);
            price_list.add_machine(item, Some(found.price_per_hour.0), spot);
        }
    }
    let mut all = volumes.iter();
    let disk =
        all.find(|it| it.name == VOLUME_TYPE && it.price.currency.eq_ignore_ascii_case("usd"));
    for item in &price_query.disks {
        price_list.add_disk(item, disk.map(|it| it.price.price_per_month_per_gb.0));
    }
    Ok(price_list)
}
