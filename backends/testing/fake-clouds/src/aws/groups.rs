//! Security groups and placement groups, which instances refer to.

use super::FakeAws;
use super::form::{Ec2Refusal, Ec2Result, Form};
use super::permissions::{default_egress, references_group};
use super::store::{Ec2Object, GROUP, INSTANCE, PLACEMENT_GROUP, VPC};
use crate::account::VendorContext;
use serde_json::{Value, json};

impl FakeAws {
    pub(super) fn create_group(
        &mut self,
        context: &mut VendorContext<'_>,
        region: &str,
        form: &Form,
    ) -> Ec2Result<Value> {
        let (name, vpc) = (form.require("GroupName")?, form.require("VpcId")?);
        self.store.get(region, VPC, vpc)?;
        let is_duplicate = |it: &Ec2Object| it.body["vpcId"] == vpc && it.body["groupName"] == name;
        if self
            .store
            .all(region, GROUP)
            .any(|(_, it)| is_duplicate(it))
        {
            let message = format!("The security group '{name}' already exists for VPC '{vpc}'");
            return Err(Ec2Refusal::new("InvalidGroup.Duplicate", message));
        }
        let tags = form.tags("TagSpecification.1.");
        let name_tag = tags.get("Name").cloned().unwrap_or_default();
        self.account.count_creation("security-group", &name_tag);
        let body = json!({
            "vpcId": vpc,
            "groupName": name,
            "groupDescription": form.require("GroupDescription")?,
            "ipPermissions": [],
            "ipPermissionsEgress": default_egress(),
        });
        let mut group = Ec2Object::new(GROUP, region, context.now, body);
        group.tags = tags;
        let id = self.store.add(group);
        Ok(json!({"groupId": id, "return": true}))
    }

    pub(super) fn delete_group(&mut self, region: &str, id: &str) -> Ec2Result<Value> {
        self.store.get(region, GROUP, id)?;
        let refers_to_group =
            |(other, it): (&String, &Ec2Object)| other != id && references_group(&it.body, id);
        let is_referenced = self.store.all(region, GROUP).any(refers_to_group);
        if is_referenced || self.store.any(region, INSTANCE, "instance.group-id", id) {
            return Err(Ec2Refusal::in_use(id));
        }
        self.store.objects.remove(id);
        Ok(json!({"return": true}))
    }

    pub(super) fn create_placement_group(
        &mut self,
        context: &mut VendorContext<'_>,
        region: &str,
        form: &Form,
    ) -> Ec2Result<Value> {
        let name = form.require("GroupName")?;
        if self.store.any(region, PLACEMENT_GROUP, "group-name", name) {
            let message = format!("The placement group '{name}' already exists.");
            return Err(Ec2Refusal::new("InvalidPlacementGroup.Duplicate", message));
        }
        let strategy = form.get("Strategy").unwrap_or("cluster");
        let body = json!({"groupName": name, "strategy": strategy, "state": "available"});
        let mut group = Ec2Object::new(PLACEMENT_GROUP, region, context.now, body);
        group.tags = form.tags("TagSpecification.1.");
        let id = self.store.add(group);
        Ok(json!({"placementGroup": self.store.objects[&id].to_json()}))
    }

    pub(super) fn delete_placement_group(&mut self, region: &str, name: &str) -> Ec2Result<Value> {
        let has_name = |it: &Ec2Object| it.body["groupName"] == name;
        let all = self.store.all(region, PLACEMENT_GROUP);
        let found: Vec<String> = all
            .filter(|(_, it)| has_name(it))
            .map(|(id, _)| id.clone())
            .collect();
        let Some(id) = found.first() else {
            let message = format!("The Placement Group '{name}' is unknown.");
            return Err(Ec2Refusal::new("InvalidPlacementGroup.Unknown", message));
        };
        if self
            .store
            .any(region, INSTANCE, "placement-group-name", name)
        {
            let message = format!("The placement group {name} is in use and may not be deleted.");
            return Err(Ec2Refusal::new("InvalidPlacementGroup.InUse", message));
        }
        self.store.objects.remove(id);
        Ok(json!({"return": true}))
    }
}
