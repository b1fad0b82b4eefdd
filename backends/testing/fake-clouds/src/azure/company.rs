//! A company's existing resources in the subscription: a network with NAT and a machine, and a disk encryption set.
//!
//! They are ordinary objects, which requests can change and delete.

use super::SUBSCRIPTION;
use super::store::{
    ArmKind, ArmStore, DISK_KEY, FIREWALL, GROUP, INTERFACE, KEY_GROUP, MACHINE, NAT, NETWORK,
    NETWORK_GROUP, belongs_to_company,
};
use serde_json::{Value, json};

fn resource_id(group: &str, kind: &ArmKind, name: &str) -> String {
    let group = format!("/subscriptions/{SUBSCRIPTION}/resourceGroups/{group}");
    if kind == &GROUP {
        return group;
    }
    format!("{group}/providers/{}/{name}", kind.name)
}

impl ArmStore {
    fn add_for_company(
        &mut self,
        group: &str,
        kind: &'static ArmKind,
        name: &str,
        mut properties: Value,
    ) -> String {
        properties["provisioningState"] = json!("Succeeded");
        let body = json!({
            "id": resource_id(group, kind, name),
            "name": name,
            "type": kind.name,
            "location": "swedencentral",
            "tags": {"cost-center": "platform"},
            "properties": properties,
        });
        self.add(kind, body)
    }

    pub(super) fn add_encryption_set(&mut self) {
        self.add_for_company(KEY_GROUP, &GROUP, KEY_GROUP, json!({}));
        let properties = json!({"encryptionType": "EncryptionAtRestWithCustomerKey"});
        self.add_for_company(KEY_GROUP, &DISK_KEY, "company", properties);
    }

    pub(super) fn add_company_network(&mut self) {
        let reference =
            |kind: &ArmKind, name: &str| json!({"id": resource_id(NETWORK_GROUP, kind, name)});
        let subnet = format!(
            "{}/subnets/nodes",
            resource_id(NETWORK_GROUP, &NETWORK, "company")
        );
        let subnet_body = json!({"id": subnet, "name": "nodes", "properties": {
            "provisioningState": "Succeeded",
            "addressPrefix": "10.40.1.0/24",
            "defaultOutboundAccess": false,
            "natGateway": reference(&NAT, "company"),
            "networkSecurityGroup": reference(&FIREWALL, "company"),
        }});
        let network = json!({"addressSpace": {"addressPrefixes": ["10.40.0.0/16"]}, "subnets": [subnet_body]});
        let configuration = json!({
            "id": format!("{}/ipConfigurations/main", resource_id(NETWORK_GROUP, &INTERFACE, "intranet")),
            "name": "main",
            "properties": {"primary": true, "privateIPAddress": "10.40.1.4", "subnet": {"id": subnet}},
        });
        let interface = json!({"virtualMachine": reference(&MACHINE, "intranet"), "ipConfigurations": [configuration]});
        let machine = json!({
            "hardwareProfile": {"vmSize": "Standard_B2s"},
            "networkProfile": {"networkInterfaces": [reference(&INTERFACE, "intranet")]},
        });
        for (kind, name, properties) in [
            (&GROUP, NETWORK_GROUP, json!({})),
            (&NAT, "company", json!({"subnets": [{"id": subnet}]})),
            (&FIREWALL, "company", json!({"securityRules": []})),
            (&NETWORK, "company", network),
            (&INTERFACE, "intranet", interface),
        ] {
            self.add_for_company(NETWORK_GROUP, kind, name, properties);
        }
        let machine = self.add_for_company(NETWORK_GROUP, &MACHINE, "intranet", machine);
        self.objects.get_mut(&machine).expect("it was added").power = Some("running");
    }

    /// Returns the state of all objects in the company's resource groups, or null if there are none.
    pub(super) fn company_objects(&self) -> Value {
        let mut state = Value::Null;
        for (key, object) in self
            .objects
            .iter()
            .filter(|(key, _)| belongs_to_company(key))
        {
            state[key] = json!({"body": object.body, "power": object.power});
        }
        state
    }
}
