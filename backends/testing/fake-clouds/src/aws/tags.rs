//! Tags, including those of the volumes, interfaces and Spot requests that exist only as parts of an instance.

use super::FakeAws;
use super::form::{Ec2Refusal, Ec2Result, Form};
use super::store::Ec2Object;
use serde_json::{Value, json};

impl FakeAws {
    /// Adds the request's tags if `should_add` is true, and deletes them otherwise.
    pub(super) fn retag(
        &mut self,
        region: &str,
        form: &Form,
        should_add: bool,
    ) -> Ec2Result<Value> {
        let requested = form.tags("");
        if requested.keys().any(|key| key.starts_with("aws:")) {
            let message = "Tag keys starting with 'aws:' are reserved for internal use";
            return Err(Ec2Refusal::new("InvalidParameterValue", message));
        }
        for id in form.list("ResourceId") {
            let objects = self.store.objects.iter_mut();
            let mut in_region = objects.filter(|(_, it)| it.region == region);
            let found = in_region.find_map(|(object_id, it)| {
                if object_id == id {
                    Some(&mut it.tags)
                } else {
                    it.part_tags.get_mut(id)
                }
            });
            let Some(tags) = found else {
                let message = format!("The ID '{id}' is not valid");
                return Err(Ec2Refusal::new("InvalidID", message));
            };
            if should_add {
                tags.extend(requested.clone());
            } else {
                // A request without keys deletes all of the user's tags.
                tags.retain(|key, _| {
                    key.starts_with("aws:") || !requested.is_empty() && !requested.contains_key(key)
                });
            }
        }
        Ok(json!({"return": true}))
    }

    /// Returns all tags in a region.
    pub(super) fn all_tags(&self, region: &str) -> Vec<Value> {
        let mut all = Vec::new();
        for (id, object) in self.store.objects.iter().filter(|it| it.1.region == region) {
            for (id, tags) in object.part_tags.iter().chain([(id, &object.tags)]) {
                let pairs = tags.iter();
                all.extend(
                    pairs.map(|(key, value)| json!({"resourceId": id, "key": key, "value": value})),
                );
            }
        }
        all
    }
}

/// Gives a new instance its volumes, its interface and its Spot request, each with the tags of its type.
pub(super) fn add_parts(instance: &mut Ec2Object, id: &str, form: &Form) {
    let digits = &id[id.len() - 15..];
    let mut add = |prefix: &str, number: usize, kind: &str| {
        let id = format!("{prefix}-{number:02x}{digits}");
        instance.part_tags.insert(id.clone(), form.tags_of(kind));
        id
    };
    let deleted = form.volume_fields("Ebs.DeleteOnTermination");
    let volumes: Vec<Value> = (0..)
        .zip(deleted)
        .map(|(number, deleted)| {
            json!({"ebs": {"volumeId": add("vol", number, "volume"), "deleteOnTermination": deleted != Some("false")}})
        })
        .collect();
    let interface = add("eni", 0, "network-interface");
    let market = form.get("InstanceMarketOptions.MarketType");
    let spot_request = market.map(|_| add("sir", 0, "spot-instances-request"));
    instance.body["blockDeviceMapping"] = json!(volumes);
    instance.body["networkInterfaceSet"] =
        json!([{"networkInterfaceId": interface, "attachment": {"deviceIndex": 0}}]);
    instance.body["spotInstanceRequestId"] = json!(spot_request);
}
