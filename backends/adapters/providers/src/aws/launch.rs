//! Builds the request that launches an instance, and explains why EC2 terminated a new instance.

use super::AwsApi;
use super::images::Image;
use super::listing::Reservation;
use super::query::Parameters;
use crate::cloud::MachineOrder;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::catalog::AWS_BOOT_GIB;
use quorate_model::resource::ResourceId;
use serde_json::Value;

/// The tag of an instance that needs no public address. EC2 does not show whether the launch asked for one.
pub(super) const PRIVATE_TAG: &str = "quorate.dev/private";

const KEY_FIX: &str = "set `regions.REGION.diskEncryptionKey` of the provider to an enabled AWS KMS key that this \
     login may use, or ask for the KMS permissions that the manual lists for the account's default EBS key";

/// Returns the `RunInstances` parameters that policies evaluate. A dry run may omit the subnet and the groups.
pub(super) fn parameters(
    order: &MachineOrder<'_>,
    image: &Image,
    subnet: Option<&str>,
    groups: &[String],
) -> Result<Parameters, ApiError> {
    let (name, mut labels) = (order.machine.name, order.machine.labels.clone());
    if !order.has_public_address {
        labels.insert(PRIVATE_TAG.to_owned(), "yes".to_owned());
    }
    let interface = |field: &str| format!("NetworkInterface.1.{field}");
    let mut parameters = Parameters::default()
        .with("ImageId", &image.image_id)
        .with("InstanceType", order.machine_type)
        .with("MinCount", 1)
        .with("MaxCount", 1)
        // Pods must not read the user data, which has the private host key.
        .with("MetadataOptions.HttpTokens", "required")
        .with("MetadataOptions.HttpPutResponseHopLimit", 1)
        // An account may enable this by default, and then EC2 refuses tag keys with a slash.
        .with("MetadataOptions.InstanceMetadataTags", "disabled")
        .with(interface("DeviceIndex"), 0)
        .with(
            interface("AssociatePublicIpAddress"),
            order.has_public_address,
        )
        .with(interface("DeleteOnTermination"), true)
        .tagged("instance", name, &labels)
        .tagged("volume", name, &order.extra_labels)
        .tagged("network-interface", name, &order.extra_labels);
    if let Some(subnet) = subnet {
        parameters = parameters.with(interface("SubnetId"), subnet);
    }
    for (number, id) in (1..).zip(groups) {
        parameters = parameters.with(interface(&format!("SecurityGroupId.{number}")), id);
    }
    for (number, (device, gib)) in (1..).zip(disks(image, order)?) {
        let field = |field: &str| format!("BlockDeviceMapping.{number}.{field}");
        parameters = parameters
            .with(field("DeviceName"), device)
            .with(field("Ebs.Encrypted"), true);
        if let Some(key) = order.disk_key {
            parameters = parameters.with(field("Ebs.KmsKeyId"), key);
        }
        if let Some(gib) = gib {
            parameters = parameters
                .with(field("Ebs.VolumeSize"), gib)
                .with(field("Ebs.VolumeType"), "gp3")
                .with(field("Ebs.DeleteOnTermination"), true);
        }
    }
    if order.spot {
        parameters = parameters
            .with("InstanceMarketOptions.MarketType", "spot")
            .tagged("spot-instances-request", name, &order.extra_labels);
    }
    Ok(parameters)
}

/// Returns the device name and the GiB of each volume. The image's own additional volumes come last, and keep their size.
fn disks(image: &Image, order: &MachineOrder<'_>) -> Result<Vec<(String, Option<u64>)>, ApiError> {
    let devices: Vec<String> = ('f'..='z').map(|it| format!("/dev/sd{it}")).collect();
    if order.disks_gib.len() > devices.len() {
        let (id, max) = (&order.machine.resource.id, devices.len());
        let detail = format!("{id}: a machine at AWS can have at most {max} `disks`");
        return Err(ApiError::new(ErrorClass::Invalid, detail));
    }
    let gib = order.system_disk_gib.unwrap_or(AWS_BOOT_GIB);
    // No disk may be smaller than its image.
    let root = image.root_device_name.clone();
    let root = root.map(|device| (device, Some(image.root_gib().max(gib))));
    let additional = devices
        .into_iter()
        .zip(order.disks_gib.iter().copied().map(Some));
    let mut volumes: Vec<_> = root.into_iter().chain(additional).collect();
    for device in image.volume_devices() {
        if volumes.iter().all(|(name, _)| name != device) {
            volumes.push((device.to_owned(), None));
        }
    }
    Ok(volumes)
}

impl AwsApi {
    /// Returns an error, once, if EC2 terminated this process's latest instance for a machine before it ever ran.
    pub(super) async fn report_failed_launch(&self, machine: &ResourceId) -> Result<(), ApiError> {
        let Some((region, id)) = self.cache.launch_of(machine) else {
            return Ok(());
        };
        let by_id = Parameters::default().filter("instance-id", &[&id]);
        let found = self
            .clients
            .describe(&region, "DescribeInstances", "reservationSet", &by_id);
        let found: Vec<Reservation> = found.await?;
        let instance = found.iter().flat_map(|it| &it.instances_set).next();
        let Some(error) = instance.and_then(|it| launch_failure(&id, it)) else {
            return Ok(());
        };
        self.cache.record_deleted(&id);
        Err(error)
    }
}

fn launch_failure(id: &str, instance: &Value) -> Option<ApiError> {
    let state = instance["instanceState"]["name"].as_str()?;
    let code = instance["stateReason"]["code"].as_str()?;
    // An instance that was shut down or reclaimed is just absent; its launch did not fail.
    let has_run = code.contains("Initiated") || code.contains("SpotInstance");
    if has_run || !matches!(state, "shutting-down" | "terminated") {
        return None;
    }
    let reason = instance["stateReason"]["message"].as_str().unwrap_or(code);
    let detail = format!("AWS terminated the instance {id} at its launch: {reason}");
    Some(match code {
        _ if code.contains("KMS") => {
            ApiError::new(ErrorClass::Policy, format!("{detail}; {KEY_FIX}"))
        }
        // EC2 has also reported an unusable encryption key with this code, but the code has other causes too.
        "Client.InternalError" => {
            ApiError::new(ErrorClass::Invalid, format!("{detail}; {KEY_FIX}"))
        }
        "Client.VolumeLimitExceeded" => ApiError::new(ErrorClass::Quota, detail),
        _ => ApiError::new(ErrorClass::Invalid, detail),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_an_instance_that_never_ran_is_a_launch_failure() {
        for (state, code, class) in [
            (
                "terminated",
                "Client.InvalidKMSKey.InvalidState",
                Some(ErrorClass::Policy),
            ),
            (
                "shutting-down",
                "Client.VolumeLimitExceeded",
                Some(ErrorClass::Quota),
            ),
            (
                "terminated",
                "Server.InternalError",
                Some(ErrorClass::Invalid),
            ),
            ("terminated", "Client.UserInitiatedShutdown", None),
            ("terminated", "Server.SpotInstanceTermination", None),
            ("pending", "pending", None),
        ] {
            let instance = json!({"instanceState": {"name": state}, "stateReason": {"code": code}});
            let found = launch_failure("i-1", &instance);
            assert_eq!(found.map(|it| it.class), class, "{code}");
        }
    }
}
