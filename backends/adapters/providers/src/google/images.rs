//! Images by name or family, as manifests write them.

use super::GoogleAdapter;
use super::requests::read;
use crate::cloud::ImageOffer;
use quorate_model::call::ApiError;
use serde::Deserialize;

/// The projects with the vendor's public images, by the prefix of the image name.
const PUBLIC_PROJECTS: [(&str, &str); 2] =
    [("debian-", DEBIAN_PROJECT), ("ubuntu-", "ubuntu-os-cloud")];

/// According to their maintainers, this project's images have no cloud-init, so no key would be installed.
const DEBIAN_PROJECT: &str = "debian-cloud";

/// Returns an image's path, relative to the API or to the provider's project. A plain name refers to a public image or
/// family, or to an image of the project.
pub(super) fn image_path(image: &str) -> String {
    if let Some((_, path)) = image.split_once("/compute/v1/") {
        return path.to_owned();
    }
    if image.contains('/') {
        return match image.strip_prefix("family/") {
            Some(family) => format!("global/images/family/{family}"),
            None => image.to_owned(),
        };
    }
    let public = PUBLIC_PROJECTS
        .iter()
        .find(|(prefix, _)| image.starts_with(prefix));
    let Some((_, project)) = public else {
        return format!("global/images/{image}");
    };
    // An image's name ends with its date, and a second build of that day adds a letter: `-v20250502a`.
    let version = image.rsplit_once("-v").map(|(_, version)| version);
    let date = version.map(|it| it.trim_end_matches(|last: char| last.is_ascii_lowercase()));
    let is_image = date.is_some_and(|it| it.parse::<u64>().is_ok());
    let family = if is_image { "" } else { "family/" };
    format!("projects/{project}/global/images/{family}{image}")
}

pub(super) fn is_supported(image: &str) -> bool {
    !image_path(image).starts_with(&format!("projects/{DEBIAN_PROJECT}/"))
}

pub(super) async fn images(
    cloud: &GoogleAdapter,
    image: &str,
) -> Result<Vec<ImageOffer>, ApiError> {
    if !is_supported(image) {
        return Ok(Vec::new());
    }
    let path = image_path(image);
    let path = if path.starts_with("projects/") {
        format!("/{path}")
    } else {
        format!("/projects/{}/{path}", cloud.vendor().project)
    };
    let found = read(&cloud.vendor().root_client, &path).await?;
    Ok(found.into_iter().map(offer).collect())
}

#[derive(Deserialize)]
struct Image {
    status: String,
    architecture: Option<String>,
    deprecated: Option<Deprecation>,
}

#[derive(Deserialize)]
struct Deprecation {
    state: Option<String>,
}

fn offer(image: Image) -> ImageOffer {
    let state = image.deprecated.and_then(|it| it.state);
    ImageOffer {
        architecture: image
            .architecture
            .filter(|it| it != "ARCHITECTURE_UNSPECIFIED"),
        ready: image.status == "READY" && !matches!(state.as_deref(), Some("OBSOLETE" | "DELETED")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_path_reads_all_forms() {
        let family = "projects/debian-cloud/global/images/family/debian-12";
        let cases = [
            ("debian-12", family),
            (family, family),
            (
                "https://www.googleapis.com/compute/v1/projects/p/global/images/mine",
                "projects/p/global/images/mine",
            ),
            (
                "ubuntu-2404-noble-amd64-v20261110",
                "projects/ubuntu-os-cloud/global/images/ubuntu-2404-noble-amd64-v20261110",
            ),
            (
                "ubuntu-2404-noble-amd64-v20250502a",
                "projects/ubuntu-os-cloud/global/images/ubuntu-2404-noble-amd64-v20250502a",
            ),
            (
                "ubuntu-2404-vanilla",
                "projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-vanilla",
            ),
            ("mine", "global/images/mine"),
            ("family/mine", "global/images/family/mine"),
        ];
        for (image, path) in cases {
            assert_eq!(image_path(image), path, "{image}");
        }
    }
}
