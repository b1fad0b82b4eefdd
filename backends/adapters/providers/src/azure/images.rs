//! Image names: the URN of a published image, or the ID of a custom image.

use quorate_model::call::{ApiError, ErrorClass};
use serde_json::{Value, json};

/// Returns an image's name as manifests write it: its URN, or the ID of a custom image.
pub(super) fn image_name(reference: &Value) -> Option<String> {
    let parts = ["publisher", "offer", "sku", "version"].map(|name| reference[name].as_str());
    let urn: Option<Vec<_>> = parts.into_iter().collect();
    let urn = urn.map(|parts| parts.join(":"));
    urn.or_else(|| reference["id"].as_str().map(str::to_owned))
}

/// Splits a URN into its four parts.
pub(super) fn urn(image: &str) -> Option<[&str; 4]> {
    let parts: Vec<_> = image.split(':').collect();
    let is_word = |part: &&str| {
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        part.starts_with(|c: char| c.is_ascii_alphanumeric()) && part.bytes().all(allowed)
    };
    let parts: [&str; 4] = parts.try_into().ok()?;
    parts.iter().all(is_word).then_some(parts)
}

/// Returns `image` if it is the ID of a custom image.
pub(super) fn custom_image_id(image: &str) -> Option<&str> {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"/-_.()".contains(&byte);
    (image.starts_with("/subscriptions/") && image.bytes().all(allowed)).then_some(image)
}

pub(super) fn image_reference(image: &str) -> Result<Value, ApiError> {
    if let Some([publisher, offer, sku, version]) = urn(image) {
        let reference =
            json!({"publisher": publisher, "offer": offer, "sku": sku, "version": version});
        return Ok(reference);
    }
    custom_image_id(image)
        .map(|id| json!({ "id": id }))
        .ok_or_else(|| {
            let detail = format!("image {image}: Azure has no such image");
            ApiError::new(ErrorClass::Invalid, detail)
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn images_are_urns_or_ids() {
        let debian = "Debian:debian-12:12-gen2:latest";
        let own = "/subscriptions/s/resourceGroups/g/providers/Microsoft.Compute/images/golden";
        for image in [debian, own] {
            let reference = image_reference(image).unwrap();
            assert_eq!(image_name(&reference).as_deref(), Some(image));
        }
        for wrong in ["windows-95", "a:b:c", "a:b:c:", "a:b:c:..", "/etc/passwd"] {
            assert!(image_reference(wrong).is_err(), "{wrong}");
        }
    }
}
