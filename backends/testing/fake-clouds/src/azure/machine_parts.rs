//! A machine's parts: the interface, the public address and the disks that are created with the machine.

use super::FakeAzure;
use super::store::{ADDRESS, ArmKind, DISK, INTERFACE, key};
use crate::wire::VendorResult;
use serde_json::{Value, json};

impl FakeAzure {
    /// Creates the parts that a machine's body describes. Returns the keys of those that are deleted with the machine,
    /// starting with a new interface. The disks get the machine's tags, and the body gets their IDs.
    pub(super) fn add_parts(&mut self, machine: &mut Value) -> VendorResult<Vec<String>> {
        let existing = &machine["properties"]["networkProfile"]["networkInterfaces"][0];
        let mut parts = if existing.is_null() {
            self.add_interface(machine)?
        } else {
            self.attach_interface(machine, existing)
        };
        let data_disks = machine["properties"]["storageProfile"]["dataDisks"].as_array();
        let data_paths = (0..data_disks.map_or(0, Vec::len))
            .map(|index| (format!("dataDisks/{index}"), "Empty"));
        for (path, source) in std::iter::once(("osDisk".to_owned(), "FromImage")).chain(data_paths)
        {
            let spec = json!({"name": machine["name"], "tags": machine["tags"]});
            let mut disk = self.part_body(machine, &DISK, &spec);
            disk["managedBy"] = machine["id"].clone();
            disk["properties"] = json!({
                "provisioningState": "Succeeded",
                "diskState": "Attached",
                "creationData": {"createOption": source},
            });
            if let Some(disk_spec) =
                machine.pointer_mut(&format!("/properties/storageProfile/{path}"))
            {
                disk_spec["managedDisk"]["id"] = disk["id"].clone();
            }
            parts.push(self.store.add(&DISK, disk));
        }
        Ok(parts)
    }

    /// Attaches an existing interface to a machine. Returns its key if it is to be deleted with the machine.
    fn attach_interface(&mut self, machine: &Value, reference: &Value) -> Vec<String> {
        let interface = key(&reference["id"]);
        if let Some(interface) = self.store.objects.get_mut(&interface) {
            interface.body["properties"]["virtualMachine"] = json!({"id": machine["id"]});
        }
        let is_deleted_with_machine = reference["properties"]["deleteOption"] == "Delete";
        let parts = Some(interface).filter(|_| is_deleted_with_machine);
        parts.into_iter().collect()
    }

    /// Creates the interface that a machine describes, with a public address if one is requested.
    fn add_interface(&mut self, machine: &Value) -> VendorResult<Vec<String>> {
        let profile = &machine["properties"]["networkProfile"];
        let spec = &profile["networkInterfaceConfigurations"][0];
        let configuration = &spec["properties"]["ipConfigurations"][0];
        let ip_spec = &configuration["properties"];
        let private_ip = self.free_address(&ip_spec["subnet"]["id"])?;
        let mut interface = self.part_body(machine, &INTERFACE, spec);
        let id = format!(
            "{}/ipConfigurations/{}",
            interface["id"].as_str().unwrap_or_default(),
            configuration["name"].as_str().unwrap_or_default()
        );
        let mut parts = Vec::new();
        let mut public_ref = Value::Null;
        let address = &ip_spec["publicIPAddressConfiguration"];
        if !address.is_null() {
            let mut body = self.part_body(machine, &ADDRESS, address);
            let serial = self.store.next_serial();
            body["sku"] = address["sku"].clone();
            body["properties"] = json!({
                "provisioningState": "Succeeded",
                "ipAddress": self.account.public_address(serial),
                "publicIPAllocationMethod": "Static",
                "publicIPAddressVersion": "IPv4",
                "ipConfiguration": {"id": id},
            });
            public_ref = json!({"id": body["id"]});
            parts.push(self.store.add(&ADDRESS, body));
        }
        let mut properties = json!({
            "provisioningState": "Succeeded",
            "privateIPAddress": private_ip,
            "privateIPAllocationMethod": "Dynamic",
            "privateIPAddressVersion": "IPv4",
            "subnet": ip_spec["subnet"],
            "primary": true,
            "applicationSecurityGroups": ip_spec["applicationSecurityGroups"],
        });
        if !public_ref.is_null() {
            properties["publicIPAddress"] = public_ref;
        }
        interface["properties"] = json!({
            "provisioningState": "Succeeded",
            "primary": true,
            "virtualMachine": {"id": machine["id"]},
            "networkSecurityGroup": spec["properties"]["networkSecurityGroup"],
            "ipConfigurations": [{"id": id, "name": configuration["name"], "properties": properties}],
        });
        parts.insert(0, self.store.add(&INTERFACE, interface));
        Ok(parts)
    }

    /// Creates the interface and the address without a machine. Azure leaves them behind after some errors, as users of
    /// Taskcluster and Terra report.
    pub(super) fn leak_parts(&mut self, machine: &Value) -> VendorResult<()> {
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

    /// Returns the fields that all parts have. Azure appends a suffix to each part's name.
    fn part_body(&mut self, machine: &Value, kind: &ArmKind, spec: &Value) -> Value {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let (name, serial) = (text(&spec["name"]), self.store.next_serial());
        let (id, name) = (text(&machine["id"]), format!("{name}-{serial:08x}"));
        let group = id.split("/providers/").next().unwrap_or_default();
        json!({
            "id": format!("{group}/providers/{}/{name}", kind.name),
            "name": name,
            "type": kind.name,
            "location": machine["location"],
            "tags": spec["tags"],
        })
    }
}
