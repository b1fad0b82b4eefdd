//! Reads the state of a machine from the states of its rental, its host and its virtual machine.

use super::protocol::single_machine_request;
use crate::cloud::{LabelMap, MachineView, PowerOptions, PowerRequest};
use quorate_adapter_contract::labels;
use quorate_model::call::MachineState;
use quorate_vendor_http::http::FieldError;
use serde::Deserialize;
use serde_json::Value;
use std::net::Ipv4Addr;

/// The prefix of the tag with the machine type, which the API returns only with billing data.
pub(super) const TYPE_TAG: &str = "quorate-type:";

#[derive(Deserialize)]
pub(super) struct Instance {
    status: String,
    node_status: String,
    tags: Vec<String>,
    virtual_machines: Vec<VirtualMachine>,
    host_address: Option<String>,
    /// Pairs of the machine's port and the port at the public address.
    port_mappings: Option<Vec<(u16, u16)>>,
    failure: Option<Failure>,
}

#[derive(Deserialize)]
struct VirtualMachine {
    ready: bool,
    state: String,
}

#[derive(Deserialize)]
struct Failure {
    #[serde(default)]
    user_message: String,
}

pub(super) fn labels_of(instance: &Value) -> Option<LabelMap> {
    let mut tags = instance["tags"].as_array()?.iter();
    tags.find_map(|tag| labels::decode_word(tag.as_str()?))
}

impl Instance {
    /// The power state of an active machine, or else the status of the rental.
    fn state(&self) -> &str {
        match self.virtual_machines.first() {
            Some(machine) if self.status == "Active" => &machine.state,
            _ => &self.status,
        }
    }

    /// Returns whether the public address is shared. Its standard ports then lead to somebody else's machine.
    fn shares_address(&self) -> bool {
        let mut ports = self.port_mappings.iter().flatten();
        ports.any(|(inner, outer)| inner != outer)
    }

    pub(super) fn view(&self, region: Option<String>) -> MachineView {
        let address = self
            .host_address
            .as_ref()
            .filter(|_| !self.shares_address());
        let public = address.and_then(|address| address.parse::<Ipv4Addr>().ok());
        let ready = public.is_some() && self.virtual_machines.iter().all(|it| it.ready);
        let machine_type = self.tags.iter().find_map(|tag| tag.strip_prefix(TYPE_TAG));
        MachineView {
            state: match self.state() {
                "Running" | "Blocked" if ready => MachineState::Running,
                "Shutdown" | "Shutoff" | "Crashed" | "Paused" | "PMSuspended" => {
                    MachineState::Stopped
                }
                // Only a rental that was never active is `Failed`.
                "Failed" | "Deactivating" => MachineState::Error,
                _ => MachineState::Building,
            },
            // The last report of an unreachable host may be out of date.
            powered_off: self.state() == "Shutoff" && self.node_status == "Ready",
            deleting: self.status == "Deactivating",
            public,
            private: None,
            region,
            machine_type: machine_type.map(str::to_owned),
            image: None,
        }
    }

    pub(super) fn power(&self, id: &str) -> Result<PowerOptions, FieldError> {
        let request = |permission: &'static str| {
            single_machine_request(permission, id).map(|change| PowerRequest { change, permission })
        };
        Ok(match self.state() {
            "Running" | "Blocked" => PowerOptions::On(request("instances/reset")?),
            "Shutoff" | "Crashed" => PowerOptions::Off(request("instances/start")?),
            "Paused" => PowerOptions::Off(request("instances/resume")?),
            "Initializing" => PowerOptions::Starting,
            "Failed" => PowerOptions::Blocked("CloudRift failed to create it"),
            other => PowerOptions::Changing(other.to_owned()),
        })
    }

    /// Returns a warning if the machine cannot become a node.
    pub(super) fn warning(&self, name: &str) -> Option<String> {
        if let Some(Failure { user_message }) = &self.failure {
            return Some(format!("CloudRift failed to create {name}: {user_message}"));
        }
        self.shares_address().then(|| {
            format!(
                "{name} is billed, but cannot be used because CloudRift gave it a shared public \
                 address. Move its node pool to another region."
            )
        })
    }
}
