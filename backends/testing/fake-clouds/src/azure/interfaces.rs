//! Standalone network interfaces and public IP addresses, which outlive the machine that uses them.

use super::FakeAzure;
use super::refusal;
use super::store::key;
use crate::wire::VendorResult;
use serde_json::{Value, json};

impl FakeAzure {
    /// Assigns an interface a private address in its subnet. An existing interface keeps its address and its machine.
    pub(super) fn complete_interface(&self, body: &mut Value) -> VendorResult<()> {
        self.check_reference(&body["properties"]["networkSecurityGroup"])?;
        let id = body["id"].clone();
        let old = self.store.find(&id).map(|it| &it.body["properties"]);
        if let Some(machine) = old.and_then(|old| old.get("virtualMachine")) {
            body["properties"]["virtualMachine"] = machine.clone();
        }
        let configuration = body.pointer_mut("/properties/ipConfigurations/0");
        let missing = || refusal::invalid("ipConfigurations");
        let configuration = configuration.ok_or_else(missing)?;
        let name = configuration["name"].as_str().unwrap_or_default();
        let configuration_id = format!(
            "{}/ipConfigurations/{name}",
            id.as_str().unwrap_or_default()
        );
        configuration["id"] = json!(configuration_id);
        let properties = &mut configuration["properties"];
        self.check_references(&properties["applicationSecurityGroups"])?;
        self.check_reference(&properties["publicIPAddress"])?;
        properties["primary"] = json!(true);
        properties["provisioningState"] = json!("Succeeded");
        let subnet = properties["subnet"]["id"].clone();
        let old = old.map(|old| &old["ipConfigurations"][0]["properties"]);
        if let Some(old) = old.filter(|old| key(&old["subnet"]["id"]) == key(&subnet)) {
            properties["privateIPAddress"] = old["privateIPAddress"].clone();
        } else if properties["privateIPAllocationMethod"] != "Static" {
            properties["privateIPAddress"] = json!(self.free_address(&subnet)?);
            properties["privateIPAllocationMethod"] = json!("Dynamic");
        }
        Ok(())
    }

    /// Assigns an IP address to a public IP resource. An existing resource keeps its address and its interface.
    pub(super) fn complete_address(&mut self, path: &str, body: &mut Value) {
        let old = self.store.objects.get(path);
        let old = old.map(|address| address.body["properties"].clone());
        let old = old.unwrap_or_default();
        body["properties"]["ipAddress"] = match &old["ipAddress"] {
            Value::Null => {
                let serial = self.store.next_serial();
                json!(self.account.public_address(serial))
            }
            address => address.clone(),
        };
        if let Some(configuration) = old.get("ipConfiguration") {
            body["properties"]["ipConfiguration"] = configuration.clone();
        }
    }

    /// Records in a public IP resource which interface uses it.
    pub(super) fn link_address(&mut self, interface: &str) {
        let interface = &self.store.objects[interface].body;
        let configuration = &interface["properties"]["ipConfigurations"][0];
        let address = key(&configuration["properties"]["publicIPAddress"]["id"]);
        let reference = json!({"id": configuration["id"]});
        if let Some(address) = self.store.objects.get_mut(&address) {
            address.body["properties"]["ipConfiguration"] = reference;
        }
    }
}
