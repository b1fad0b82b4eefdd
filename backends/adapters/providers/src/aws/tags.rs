//! Changes the tags of an object, and of the parts that were created for it.

use super::listing::{CommonFields, labels_of};
use super::own_vpc::OwnVpc;
use super::query::Parameters;
use super::{AwsApi, PLACEMENT_GROUPS};
use crate::cloud::{ApiCollection, CloudObject, TagChange, VendorApi};
use quorate_adapter_contract::labels::UID;
use quorate_model::call::{ApiError, ErrorClass};
use serde_json::Value;

impl AwsApi {
    pub(super) async fn retag_with_parts(
        &self,
        collection: &ApiCollection,
        object: &CloudObject,
        change: &TagChange,
    ) -> Result<(), ApiError> {
        let CommonFields { mut id, region, .. } = object.read()?;
        let mut parts = Vec::new();
        match *collection {
            Self::MACHINES => parts = parts_of_instance(object)?,
            Self::NETWORKS => parts = self.parts_of_vpc(object).await?,
            // Tag requests need a placement group's ID, whereas all other requests use its name.
            PLACEMENT_GROUPS => id = object.field("groupId")?,
            _ => {}
        }
        self.retag(&region, &parts, change).await?;
        self.retag(&region, &[id], change).await
    }

    pub(super) async fn retag(
        &self,
        region: &str,
        ids: &[String],
        change: &TagChange,
    ) -> Result<(), ApiError> {
        if ids.is_empty() {
            return Ok(());
        }
        let mut resources = Parameters::default();
        for (number, id) in (1..).zip(ids) {
            resources = resources.with(format!("ResourceId.{number}"), id);
        }
        // Without any key, this action would delete all tags.
        if !change.remove.is_empty() {
            let mut keys = resources.clone();
            for (number, key) in (1..).zip(&change.remove) {
                keys = keys.with(format!("Tag.{number}.Key"), key);
            }
            self.clients.change(region, "DeleteTags", &keys).await?;
        }
        if !change.set.is_empty() {
            let tags = resources.tags("", &change.set);
            self.clients.change(region, "CreateTags", &tags).await?;
        }
        Ok(())
    }

    /// Returns the IDs of the main route table and of the subnets that Quorate has created.
    async fn parts_of_vpc(&self, object: &CloudObject) -> Result<Vec<String>, ApiError> {
        let vpc = OwnVpc::verify(&self.owner, &object.body)?;
        let mut subnets: Vec<Value> = self.subnets(&vpc).await?;
        subnets.retain(|it| labels_of(it).get(UID) == object.all_labels.get(UID));
        let ids = subnets.iter().filter_map(|it| it["subnetId"].as_str());
        let mut parts: Vec<String> = ids.map(str::to_owned).collect();
        parts.push(self.main_route_table(&vpc).await?.route_table_id);
        Ok(parts)
    }
}

/// Returns the IDs of the volumes and interfaces that are deleted with an instance, and of its Spot request. Volumes
/// that a CSI driver has attached outlive the instance, so they are excluded.
fn parts_of_instance(instance: &CloudObject) -> Result<Vec<String>, ApiError> {
    let body = &instance.body;
    if body["instanceState"]["name"] == "pending" && body["blockDeviceMapping"].is_null() {
        let detail = format!("AWS does not list the volumes of {} yet", instance.name);
        return Err(ApiError::new(ErrorClass::Busy, detail));
    }
    let items = |list: &str| body[list].as_array().into_iter().flatten();
    let volumes = items("blockDeviceMapping")
        .filter(|it| it["ebs"]["deleteOnTermination"] == "true")
        .map(|it| &it["ebs"]["volumeId"]);
    let interfaces = items("networkInterfaceSet")
        .filter(|it| it["attachment"]["deviceIndex"] == "0")
        .map(|it| &it["networkInterfaceId"]);
    let ids = volumes
        .chain(interfaces)
        .chain([&body["spotInstanceRequestId"]]);
    Ok(ids.filter_map(Value::as_str).map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn volumes_and_interfaces_of_other_programs_are_no_parts_of_an_instance() {
        let volume = |id: &str, deleted: &str| json!({"ebs": {"volumeId": id, "deleteOnTermination": deleted}});
        let interface = |id: &str, index: &str| json!({"networkInterfaceId": id, "attachment": {"deviceIndex": index}});
        let instance = CloudObject {
            body: json!({
                "blockDeviceMapping": [volume("vol-root", "true"), volume("vol-csi", "false")],
                "networkInterfaceSet": [interface("eni-cni", "1"), interface("eni-first", "0")],
            }),
            ..CloudObject::default()
        };
        assert_eq!(
            parts_of_instance(&instance).unwrap(),
            ["vol-root", "eni-first"]
        );
    }
}
