//! Server types and images on offer.

use super::HetznerAdapter;
use crate::cloud::{ImageOffer, MachineTypeOffer, is_past};
use quorate_model::call::ApiError;
use serde::Deserialize;

#[derive(Deserialize)]
pub(super) struct ServerType {
    name: String,
    architecture: String,
    /// Missing in older answers. Where the type is on sale is then not known.
    #[serde(default)]
    locations: Vec<TypeAtLocation>,
}

#[derive(Deserialize)]
struct TypeAtLocation {
    name: String,
    /// Missing in answers from before April 2026.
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

pub(super) fn machine_type(shown: ServerType) -> MachineTypeOffer {
    let open = shown.locations.iter().filter(|offer| {
        let has_ended = offer
            .deprecation
            .as_ref()
            .is_some_and(|it| is_past(&it.unavailable_after));
        offer.available != Some(false) && !has_ended
    });
    let open = open.map(|offer| offer.name.clone());
    MachineTypeOffer {
        regions: (!shown.locations.is_empty()).then(|| open.collect()),
        name: shown.name,
        architecture: Some(shown.architecture),
    }
}

/// A snapshot has no name: manifests give its id.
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
    Ok(found.into_iter().map(image_of).collect())
}

pub(super) fn image_of(image: Image) -> ImageOffer {
    ImageOffer {
        ready: image.status != "unavailable",
        architecture: Some(image.architecture),
    }
}
