//! Security groups and placement groups, which instances refer to.

use super::FakeAws;
use super::form::{Ec2Refusal, Ec2Result, Form};
use super::permissions::{free, names_group};
use super::store::{Ec2Object, GROUP, INSTANCE, SPREAD, VPC};
use crate::account::VendorContext;
use serde_json::{Value, json};

impl FakeAws {
    pub(super) fn create_group(
        &mut self,
        context: &mut VendorContext<'_>,
        region: &str,
        form: &Form,
    ) -> Ec2Result<Value> {
        let (name, vpc) = (form.need("GroupName")?, form.need("VpcId")?);
        self.store.get(region, VPC, vpc)?;
        let same = |it: &Ec2Object| it.body["vpcId"] == vpc && it.body["groupName"] == name;
        if self.store.all(region, GROUP).any(|(_, it)| same(it)) {
            let message = format!("The security group '{name}' already exists for VPC '{vpc}'");
            return Err(Ec2Refusal::new("InvalidGroup.Duplicate", message));
        }
        let tags = form.tags("TagSpecification.1.");
        let called = tags.get("Name").cloned().unwrap_or_default();
        self.account.count("security-group", &called);
        let body = json!({
            "vpcId": vpc,
            "groupName": name,
            "groupDescription": form.need("GroupDescription")?,
            "ipPermissions": [],
            "ipPermissionsEgress": free(),
        });
        let mut group = Ec2Object::new(GROUP, region, context.now, body);
        group.tags = tags;
        let id = self.store.add(group);
        Ok(json!({"groupId": id, "return": true}))
    }

    pub(super) fn delete_group(&mut self, region: &str, id: &str) -> Ec2Result<Value> {
        self.store.get(region, GROUP, id)?;
        let names_it =
            |(other, it): (&String, &Ec2Object)| other != id && names_group(&it.body, id);
        let named = self.store.all(region, GROUP).any(names_it);
        if named || self.store.any(region, INSTANCE, "instance.group-id", id) {
            return Err(Ec2Refusal::in_use(id));
        }
        self.store.objects.remove(id);
        Ok(json!({"return": true}))
    }

    pub(super) fn create_spread(
        &mut self,
        context: &mut VendorContext<'_>,
        region: &str,
        form: &Form,
    ) -> Ec2Result<Value> {
        let name = form.need("GroupName")?;
        if self.store.any(region, SPREAD, "group-name", name) {
            let message = format!("The placement group '{name}' already exists.");
            return Err(Ec2Refusal::new("InvalidPlacementGroup.Duplicate", message));
        }
        let strategy = form.get("Strategy").unwrap_or("cluster");
        let body = json!({"groupName": name, "strategy": strategy, "state": "available"});
        let mut group = Ec2Object::new(SPREAD, region, context.now, body);
        group.tags = form.tags("TagSpecification.1.");
        let id = self.store.add(group);
        Ok(json!({"placementGroup": self.store.objects[&id].shown()}))
    }

    pub(super) fn delete_spread(&mut self, region: &str, name: &str) -> Ec2Result<Value> {
        let named = |it: &Ec2Object| it.body["groupName"] == name;
        let all = self.store.all(region, SPREAD);
        let found: Vec<String> = all
            .filter(|(_, it)| named(it))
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
