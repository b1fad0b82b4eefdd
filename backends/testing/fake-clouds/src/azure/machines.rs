//! Virtual machines: validation, creation with all parts, and deletion.

use super::refusal;
use super::store::{ArmOutcome, FakeArmObject, MACHINE};
use super::{FakeAzure, catalog};
use crate::account::{MachineShortage, VendorContext};
use crate::faults::VendorFaultTarget;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_manifest::time::Span;
use serde_json::{Value, json};

/// The quota for cores in each region. The value is typical of new subscriptions.
const CORE_QUOTA: u32 = 100;

/// The maximum size of custom data.
const CUSTOM_DATA_BYTES: usize = 64 * 1024;

/// How long a client should wait before it polls an operation again.
const POLL_INTERVAL: Span = Span::from_secs(10);

/// Some of the names that an administrator account may not have.
const RESERVED_USERS: [&str; 4] = ["admin", "administrator", "root", "test"];

/// Decodes the user data in a machine's `osProfile`.
fn custom_data(profile: &Value) -> VendorResult<Option<String>> {
    let Some(data) = profile["customData"].as_str() else {
        return Ok(None);
    };
    let data = STANDARD.decode(data).ok();
    let data = data.filter(|data| data.len() <= CUSTOM_DATA_BYTES);
    let data = data.and_then(|data| String::from_utf8(data).ok());
    let data = data.ok_or_else(|| refusal::invalid("osProfile.customData"))?;
    Ok(Some(data))
}

/// Returns a machine's instance view: its state, which only some responses include.
pub(super) fn instance_view(machine: &FakeArmObject) -> Value {
    let state = &machine.body["properties"]["provisioningState"];
    let state_name = state.as_str().unwrap_or_default().to_ascii_lowercase();
    let mut statuses =
        vec![json!({"code": format!("ProvisioningState/{state_name}"), "level": "Info"})];
    if let Some(power) = machine.power {
        statuses.push(json!({"code": format!("PowerState/{power}"), "level": "Info"}));
    }
    json!({ "statuses": statuses })
}

impl FakeAzure {
    pub(super) fn create_machine(
        &mut self,
        context: &mut VendorContext<'_>,
        mut body: Value,
    ) -> VendorResult<VendorResponse> {
        let user_data = self.check_machine(&body)?;
        let size = catalog::size(&body["properties"]["hardwareProfile"]["vmSize"]);
        let region = catalog::location(&body["location"]);
        let zone = body["zones"][0].as_str().unwrap_or_default().to_owned();
        let target = VendorFaultTarget {
            region: region.unwrap_or_default(),
            zone: &zone,
            machine_type: size.ok_or_else(|| refusal::invalid("vmSize"))?,
            ..context.target()
        };
        self.check_availability(context, target, &body)?;
        let parts = self.add_parts(&mut body)?;
        let name = body["name"].as_str().unwrap_or_default().to_owned();
        self.account.count_creation(MACHINE.singular, &name);
        let profile = &mut body["properties"]["networkProfile"];
        if profile["networkInterfaces"][0].is_null() {
            let interface = &self.store.objects[&parts[0]].body["id"];
            let properties = json!({"primary": true, "deleteOption": "Delete"});
            profile["networkInterfaces"] = json!([{"id": interface, "properties": properties}]);
        }
        if let Some(profile) = body["properties"]["osProfile"].as_object_mut() {
            profile.remove("customData");
        }
        let key = self.store.add(&MACHINE, body);
        let machine = self.store.objects.get_mut(&key).expect("it was added");
        (machine.parts, machine.user_data) = (parts, user_data);
        let (duration, succeeds) =
            self.account
                .build_time(context, target, MACHINE.singular, &name);
        let outcome = if succeeds {
            ArmOutcome::Powered("running")
        } else {
            ArmOutcome::Failed
        };
        let operation =
            self.store
                .start_operation(&key, context.now, duration, "Creating", outcome);
        let mut response = VendorResponse::new(201, self.store.objects[&key].body.clone());
        response.headers = self.operation_headers(context, target.region, operation);
        Ok(response)
    }

    /// Validates a machine's body, and returns its user data.
    fn check_machine(&self, body: &Value) -> VendorResult<Option<String>> {
        let properties = &body["properties"];
        if !catalog::has_image(&properties["storageProfile"]["imageReference"]) {
            let message = "The platform image is not available.";
            return Err(VendorRefusal::coded(404, "PlatformImageNotFound", message));
        }
        let profile = &properties["osProfile"];
        let user = profile["adminUsername"].as_str().unwrap_or_default();
        if user.is_empty() || RESERVED_USERS.contains(&user) {
            return Err(refusal::invalid("osProfile.adminUsername"));
        }
        let linux = &profile["linuxConfiguration"];
        let has_no_key = linux["ssh"]["publicKeys"][0]["keyData"].is_null();
        if linux["disablePasswordAuthentication"] != true || has_no_key {
            return Err(refusal::invalid("linuxConfiguration.ssh.publicKeys"));
        }
        let storage = &properties["storageProfile"];
        let disks = storage["dataDisks"].as_array().into_iter().flatten();
        for disk in disks.chain([&storage["osDisk"]]) {
            self.check_reference(&disk["managedDisk"]["diskEncryptionSet"])?;
        }
        self.check_network_profile(&properties["networkProfile"])?;
        custom_data(profile)
    }

    /// Checks that a machine refers to an unused interface, or describes a new one.
    fn check_network_profile(&self, profile: &Value) -> VendorResult<()> {
        let existing = &profile["networkInterfaces"][0]["id"];
        if !existing.is_null() {
            let interface = self.store.find(existing);
            let interface = interface.ok_or_else(|| refusal::invalid_reference(existing))?;
            let message = "The network interface is used by another machine.";
            return if interface.body["properties"]["virtualMachine"].is_null() {
                Ok(())
            } else {
                Err(VendorRefusal::coded(400, "NicInUse", message))
            };
        }
        let interface = &profile["networkInterfaceConfigurations"][0]["properties"];
        if profile["networkApiVersion"].is_null() || interface.is_null() {
            return Err(refusal::invalid("networkProfile"));
        }
        self.check_reference(&interface["networkSecurityGroup"])?;
        let configuration = &interface["ipConfigurations"][0]["properties"];
        self.check_references(&configuration["applicationSecurityGroups"])
    }

    /// Handles a PUT for an existing machine. Repeating the same request changes nothing but the tags.
    pub(super) fn repeat_machine(
        &mut self,
        path: &str,
        body: &Value,
    ) -> VendorResult<VendorResponse> {
        let user_data = custom_data(&body["properties"]["osProfile"])?;
        let size = |body: &Value| catalog::size(&body["properties"]["hardwareProfile"]["vmSize"]);
        let machine = self.store.objects.get_mut(path).expect("it was found");
        let changed_field = if size(body) == size(&machine.body) {
            (user_data != machine.user_data).then_some("osProfile.customData")
        } else {
            Some("hardwareProfile.vmSize")
        };
        if let Some(field) = changed_field {
            let message = format!("Changing property '{field}' is not allowed.");
            return Err(VendorRefusal::coded(
                409,
                "PropertyChangeNotAllowed",
                message,
            ));
        }
        machine.body["tags"] = body["tags"].clone();
        Ok(VendorResponse::new(200, machine.body.clone()))
    }

    pub(super) fn operation_headers(
        &self,
        context: &VendorContext<'_>,
        region: &str,
        operation: u64,
    ) -> Vec<(&'static str, String)> {
        let path = format!(
            "providers/Microsoft.Compute/locations/{region}/operations/{operation}\
             ?api-version=2026-04-01"
        );
        self.polling_headers(context, "azure-asyncoperation", &path, POLL_INTERVAL)
    }

    /// Returns the total number of cores of the machines in a region.
    fn used_cores(&self, region: &str) -> u32 {
        let machines = self.store.all(&MACHINE);
        let in_region = machines.filter(|machine| machine.body["location"] == region);
        let sizes = in_region.map(|it| &it.body["properties"]["hardwareProfile"]["vmSize"]);
        sizes.map(catalog::cores).sum()
    }

    pub(super) fn list_usages(&self, region: &str) -> VendorResponse {
        let usage = |name: &str, used: u32| {
            json!({"name": {"value": name, "localizedValue": name}, "unit": "Count",
                "currentValue": used, "limit": CORE_QUOTA})
        };
        let all = [
            usage("cores", self.used_cores(region)),
            usage("lowPriorityCores", 0),
        ];
        VendorResponse::new(200, json!({ "value": all }))
    }

    /// Refuses a valid request if the size is restricted, the quota is reached or the region has no capacity.
    fn check_availability(
        &mut self,
        context: &mut VendorContext<'_>,
        target: VendorFaultTarget<'_>,
        body: &Value,
    ) -> VendorResult<()> {
        if !catalog::is_allowed(target.machine_type, target.region, target.zone) {
            let message = "The requested size is not available in this zone for this subscription.";
            return Err(VendorRefusal::coded(409, "SkuNotAvailable", message));
        }
        let machine_count = self.store.all(&MACHINE).count() as u32;
        let cores = catalog::cores(&body["properties"]["hardwareProfile"]["vmSize"]);
        let shortage = if self.used_cores(target.region) + cores > CORE_QUOTA {
            Some(MachineShortage::Quota)
        } else {
            self.account.shortage(context, target, machine_count)
        };
        match shortage {
            None => Ok(()),
            Some(MachineShortage::Quota) => {
                let message = "Operation could not be completed as it results in exceeding approved \
                    Total Regional Cores quota.";
                Err(VendorRefusal::coded(409, "OperationNotAllowed", message))
            }
            Some(MachineShortage::SoldOut(code)) => {
                self.leak_parts(body)?;
                let code = code.as_deref().unwrap_or("SkuNotAvailable");
                let message = "The requested size is currently not available in this location.";
                Err(VendorRefusal::coded(409, code, message))
            }
        }
    }

    pub(super) fn delete_machine(
        &mut self,
        context: &mut VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let machine = &self.store.objects[path];
        let region = catalog::location(&machine.body["location"]).unwrap_or_default();
        let is_deleting = machine.body["properties"]["provisioningState"] == "Deleting";
        let operation = match machine.operation.filter(|_| is_deleting) {
            Some(operation) => operation,
            None => {
                let name = machine.body["name"].as_str().unwrap_or_default();
                let duration = self.account.deletion_time(context, MACHINE.singular, name);
                self.store.start_operation(
                    path,
                    context.now,
                    duration,
                    "Deleting",
                    ArmOutcome::Deleted,
                )
            }
        };
        Ok(VendorResponse {
            status: 202,
            headers: self.operation_headers(context, region, operation),
            body: None,
        })
    }
}
