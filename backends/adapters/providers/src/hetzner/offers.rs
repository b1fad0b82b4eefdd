//! The server types and images that Hetzner offers.

use super::HetznerAdapter;
use crate::cloud::{ImageOffer, MachineTypeOffer, is_past};
use quorate_model::call::ApiError;
use serde::Deserialize;

#[derive(Deserialize)]
pub(super) struct ServerType {
    name: String,
    architecture: String,
    /// Missing in older responses, in which case the type's availability is unknown.
    #[serde(default)]
    locations: Vec<TypeAtLocation>,
}

#[derive(Deserialize)]
struct TypeAtLocation {
    name: String,
    /// Missing in responses from before April 2026.
    available: Option<bool>,
    deprecation: Option<Deprecation>,
}

#[derive(Deserialize)]
struct Deprecation {
    unavailable_after: String,
}

#[derive(Deserialize)]
pub(super) struct Image {
    architecture: String,
    status: String,
}

pub(super) fn machine_type(server_type: ServerType) -> MachineTypeOffer {
    let available = server_type.locations.iter().filter(|offer| {
        let is_discontinued = offer
            .deprecation
            .as_ref()
            .is_some_and(|it| is_past(&it.unavailable_after));
        offer.available != Some(false) && !is_discontinued
    });
    let available = available.map(|offer| offer.name.clone());
    MachineTypeOffer {
        regions: (!server_type.locations.is_empty()).then(|| available.collect()),
        name: server_type.name,
        architecture: Some(server_type.architecture),
    }
}

/// Finds images by name, or a snapshot by its ID, because snapshots have no name.
pub(super) async fn images(
    cloud: &HetznerAdapter,
    image: &str,
) -> Result<Vec<ImageOffer>, ApiError> {
    let found: Vec<Image> = if image.bytes().all(|byte| byte.is_ascii_digit()) {
        let found = cloud.get_one(&format!("/images/{image}"), "image").await?;
        found.into_iter().collect()
    } else {
        let query = [("name", image), ("include_deprecated", "true")];
        cloud.api().list("/images", &query, "images").await?
    };
    Ok(found.into_iter().map(image_offer).collect())
}

pub(super) fn image_offer(image: Image) -> ImageOffer {
    ImageOffer {
        ready: image.status != "unavailable",
        architecture: Some(image.architecture),
    }
}
