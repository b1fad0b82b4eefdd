//! The interface, the public address and the disks that are created with a machine.

use super::FakeAzure;
use super::store::{ADDRESS, ArmKind, DISK, INTERFACE, key};
use crate::wire::VendorResult;
use serde_json::{Value, json};

impl FakeAzure {
    /// Creates the parts of a machine as its body describes them, and returns the keys of those that are
    /// deleted with it: a new interface first. The disks get the machine's tags, and the body gets their IDs.
    pub(super) fn add_parts(&mut self, machine: &mut Value) -> VendorResult<Vec<String>> {
        let existing = &machine["properties"]["networkProfile"]["networkInterfaces"][0];
        let mut parts = if existing.is_null() {
            self.add_interface(machine)?
        } else {
            self.take_interface(machine, existing)
        };
        let data_disks = machine["properties"]["storageProfile"]["dataDisks"].as_array();
        let places =
            (0..data_disks.map_or(0, Vec::len)).map(|at| (format!("dataDisks/{at}"), "Empty"));
        for (place, source) in std::iter::once(("osDisk".to_owned(), "FromImage")).chain(places) {
            let named = json!({"name": machine["name"], "tags": machine["tags"]});
            let mut disk = self.part(machine, &DISK, &named);
            disk["managedBy"] = machine["id"].clone();
            disk["properties"] = json!({
                "provisioningState": "Succeeded",
                "diskState": "Attached",
                "creationData": {"createOption": source},
            });
            if let Some(described) =
                machine.pointer_mut(&format!("/properties/storageProfile/{place}"))
            {
                described["managedDisk"]["id"] = disk["id"].clone();
            }
            parts.push(self.store.add(&DISK, disk));
        }
        Ok(parts)
    }

    /// Connects a machine with an interface that exists, and that stays unless the machine takes it along.
    fn take_interface(&mut self, machine: &Value, reference: &Value) -> Vec<String> {
        let interface = key(&reference["id"]);
        if let Some(interface) = self.store.objects.get_mut(&interface) {
            interface.body["properties"]["virtualMachine"] = json!({"id": machine["id"]});
        }
        let goes_along = reference["properties"]["deleteOption"] == "Delete";
        let parts = Some(interface).filter(|_| goes_along);
        parts.into_iter().collect()
    }

    /// Creates the interface that a machine describes, with a public address if it wants one.
    fn add_interface(&mut self, machine: &Value) -> VendorResult<Vec<String>> {
        let profile = &machine["properties"]["networkProfile"];
        let wanted = &profile["networkInterfaceConfigurations"][0];
        let configuration = &wanted["properties"]["ipConfigurations"][0];
        let inner = &configuration["properties"];
        let private = self.free_address(&inner["subnet"]["id"])?;
        let mut interface = self.part(machine, &INTERFACE, wanted);
        let id = format!(
            "{}/ipConfigurations/{}",
            interface["id"].as_str().unwrap_or_default(),
            configuration["name"].as_str().unwrap_or_default()
        );
        let mut parts = Vec::new();
        let mut public = Value::Null;
        let address = &inner["publicIPAddressConfiguration"];
        if !address.is_null() {
            let mut body = self.part(machine, &ADDRESS, address);
            let number = self.store.next_serial();
            body["sku"] = address["sku"].clone();
            body["properties"] = json!({
                "provisioningState": "Succeeded",
                "ipAddress": self.account.public_address(number),
                "publicIPAllocationMethod": "Static",
                "publicIPAddressVersion": "IPv4",
                "ipConfiguration": {"id": id},
            });
            public = json!({"id": body["id"]});
            parts.push(self.store.add(&ADDRESS, body));
        }
        let mut shown = json!({
            "provisioningState": "Succeeded",
            "privateIPAddress": private,
            "privateIPAllocationMethod": "Dynamic",
            "privateIPAddressVersion": "IPv4",
            "subnet": inner["subnet"],
            "primary": true,
            "applicationSecurityGroups": inner["applicationSecurityGroups"],
        });
        if !public.is_null() {
            shown["publicIPAddress"] = public;
        }
        interface["properties"] = json!({
            "provisioningState": "Succeeded",
            "primary": true,
            "virtualMachine": {"id": machine["id"]},
            "networkSecurityGroup": wanted["properties"]["networkSecurityGroup"],
            "ipConfigurations": [{"id": id, "name": configuration["name"], "properties": shown}],
        });
        parts.insert(0, self.store.add(&INTERFACE, interface));
        Ok(parts)
    }

    /// Some refusals come after the interface and the address were made, and leave them (seen by users:
    /// taskcluster, Terra).
    pub(super) fn leave_parts(&mut self, machine: &Value) -> VendorResult<()> {
        if !machine["properties"]["networkProfile"]["networkInterfaces"][0].is_null() {
            return Ok(());
        }
        for part in self.add_interface(machine)? {
            let object = self.store.objects.get_mut(&part).expect("it was added");
            if let Some(properties) = object.body["properties"].as_object_mut() {
                properties.remove("virtualMachine");
            }
        }
        Ok(())
    }

    /// What all parts have. Azure adds letters of its own to their names.
    fn part(&mut self, machine: &Value, kind: &ArmKind, wanted: &Value) -> Value {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let (name, serial) = (text(&wanted["name"]), self.store.next_serial());
        let (id, name) = (text(&machine["id"]), format!("{name}-{serial:08x}"));
        let group = id.split("/providers/").next().unwrap_or_default();
        json!({
            "id": format!("{group}/providers/{}/{name}", kind.name),
            "name": name,
            "type": kind.name,
            "location": machine["location"],
            "tags": wanted["tags"],
        })
    }
}
