//! Finds images by ID, by name, or by the parameter in which a distribution publishes its latest image.

use super::AwsApi;
use super::obstacle::Obstacle;
use super::query::Parameters;
use crate::cloud::{ImageOffer, MachineOrder};
use quorate_model::call::ApiError;
use quorate_vendor_http::http::{from_text, or_empty};
use serde::Deserialize;

/// The prefix of a Systems Manager parameter, in `RunInstances` and in manifests.
const PARAMETER_PREFIX: &str = "resolve:ssm:";

const OWNER_ALIASES: [&str; 3] = ["self", "amazon", "aws-marketplace"];

/// Returns the owners to search, and the image name. Anybody can give an image any name, so a name without an owner
/// matches only the account's own images and Amazon's.
fn owners_and_name(image: &str) -> (Vec<&str>, &str) {
    let qualified = image.split_once('/').filter(|(owner, _)| {
        let is_account = owner.len() == 12 && owner.bytes().all(|byte| byte.is_ascii_digit());
        is_account || OWNER_ALIASES.contains(owner)
    });
    match qualified {
        Some((owner, name)) => (vec![owner], name),
        None => (vec!["self", "amazon"], image),
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Image {
    pub(super) image_id: String,
    image_state: String,
    image_owner_id: Option<String>,
    boot_mode: Option<String>,
    architecture: String,
    creation_date: Option<String>,
    /// `None` if the image's root device is not a volume.
    pub(super) root_device_name: Option<String>,
    #[serde(default, deserialize_with = "or_empty")]
    block_device_mapping: Vec<Disk>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Disk {
    device_name: String,
    ebs: Option<Volume>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Volume {
    #[serde(default, deserialize_with = "from_text")]
    volume_size: u64,
}

impl Image {
    pub(super) fn is_ready(&self) -> bool {
        self.image_state == "available"
    }

    /// Returns the device names of the image's EBS volumes.
    pub(super) fn volume_devices(&self) -> impl Iterator<Item = &str> {
        let volumes = self
            .block_device_mapping
            .iter()
            .filter(|it| it.ebs.is_some());
        volumes.map(|it| it.device_name.as_str())
    }

    pub(super) fn root_gib(&self) -> u64 {
        let is_root = |disk: &&Disk| self.root_device_name.as_ref() == Some(&disk.device_name);
        let root = self.block_device_mapping.iter().find(is_root);
        root.and_then(|disk| disk.ebs.as_ref())
            .map_or(0, |it| it.volume_size)
    }
}

impl AwsApi {
    /// Returns the newest image from which a machine can be created.
    pub(super) async fn ready_image(
        &self,
        order: &MachineOrder<'_>,
    ) -> Result<Option<Image>, ApiError> {
        let images = self.images_in(order.region, order.image).await?;
        Ok(images.into_iter().find(Image::is_ready))
    }

    /// Checks an image for Secure Boot. EC2 has no launch parameter for Secure Boot: the keys are in the image's UEFI
    /// data, which only the image's owner can read.
    pub(super) async fn check_secure_boot(
        &self,
        order: &MachineOrder<'_>,
        image: &Image,
    ) -> Result<(), Obstacle> {
        if !order.secure_boot {
            return Ok(());
        }
        let refusal = |why: &str| {
            Obstacle::invalid(
                format!("`secureBoot` is set, but the image {} {why}", order.image),
                "register an AMI in this account with the boot mode `uefi` and with Secure Boot keys in its UEFI \
                 data, or remove `secureBoot`",
            )
        };
        // With `uefi-preferred`, some instance types start without UEFI.
        if image.boot_mode.as_deref() != Some("uefi") {
            return Err(refusal("does not require UEFI"));
        }
        if image.image_owner_id != Some(self.clients.account(order.region).await?) {
            return Err(refusal(
                "belongs to another account, so Quorate cannot read its UEFI data",
            ));
        }
        let attribute = Parameters::default()
            .with("ImageId", &image.image_id)
            .with("Attribute", "uefiData");
        let response = self
            .clients
            .read(order.region, "DescribeImageAttribute", &attribute);
        if response.await?["uefiData"]["value"].is_null() {
            return Err(refusal("has no UEFI data"));
        }
        Ok(())
    }

    /// Returns the matching images, newest first.
    pub(super) async fn images_in(
        &self,
        region: &str,
        image: &str,
    ) -> Result<Vec<Image>, ApiError> {
        let id = match image.strip_prefix(PARAMETER_PREFIX) {
            Some(name) => match self.clients.parameter(region, name).await? {
                Some(id) => Some(id),
                None => return Ok(Vec::new()),
            },
            None => image.starts_with("ami-").then(|| image.to_owned()),
        };
        let query = match &id {
            Some(id) => Parameters::default()
                .with("IncludeDeprecated", true)
                .filter("image-id", &[id]),
            None => {
                let (owners, name) = owners_and_name(image);
                let owners = owners.iter().enumerate();
                let query = owners.fold(Parameters::default(), |query, (at, owner)| {
                    query.with(format!("Owner.{}", at + 1), owner)
                });
                query.filter("name", &[name])
            }
        };
        let mut found: Vec<Image> = self
            .clients
            .describe(region, "DescribeImages", "imagesSet", &query)
            .await?;
        found.sort_by(|one, other| other.creation_date.cmp(&one.creation_date));
        Ok(found)
    }
}

pub(super) fn offer(image: &Image) -> ImageOffer {
    ImageOffer {
        architecture: Some(image.architecture.clone()),
        ready: image.is_ready(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_name_is_restricted_to_its_owners() {
        let canonical = "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-*";
        let (owners, name) = owners_and_name(canonical);
        assert_eq!(owners, ["099720109477"]);
        assert!(name.starts_with("ubuntu/images/"), "{name}");
        let path = "ubuntu/images/x";
        assert_eq!(owners_and_name(path), (vec!["self", "amazon"], path));
    }
}
