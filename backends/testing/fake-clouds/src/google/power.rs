//! Stops, suspends, starts, resumes and resets instances. An instance that is not running has no public address, and
//! gets a new one when it runs again.

use super::FakeGoogle;
use super::instances::{SHORTAGE_DELAY, last_segment};
use super::operations::NewOperation;
use super::refusal;
use super::store::{ACCESS_CONFIG, GoogleOperationError, OperationEnd};
use crate::account::VendorContext;
use crate::faults::VendorFaultTarget;
use crate::wire::{VendorResponse, VendorResult};
use quorate_manifest::time::Span;
use serde_json::{Value, json};

const POWER_CHANGE_TIME: Span = Span::from_secs(20);

const METHODS: [&str; 5] = ["stop", "suspend", "start", "resume", "reset"];

impl FakeGoogle {
    pub(super) fn change_power(
        &mut self,
        context: &mut VendorContext<'_>,
        path: &str,
        method: &str,
    ) -> VendorResult<VendorResponse> {
        let operation_type = METHODS.into_iter().find(|known| *known == method);
        let operation_type =
            operation_type.ok_or_else(|| refusal::not_found(&context.request.path))?;
        if let Some(response) = self.replay_response(context.request) {
            return Ok(response);
        }
        let instance = self.idle_object(context, path)?;
        let mut body = instance.body.clone();
        let mut operation = NewOperation {
            operation_type,
            target: path,
            target_id: instance.id,
            duration: context.slowed(POWER_CHANGE_TIME),
            outcome: OperationEnd::Done,
            error: None,
        };
        match (operation_type, body["status"].as_str().unwrap_or_default()) {
            ("start" | "reset", "RUNNING") | ("stop", "TERMINATED") => {}
            ("stop", "RUNNING" | "SUSPENDED") => {
                body["status"] = json!("STOPPING");
                operation.outcome = OperationEnd::Halted("TERMINATED");
            }
            ("suspend", "RUNNING") => {
                body["status"] = json!("SUSPENDING");
                operation.outcome = OperationEnd::Halted("SUSPENDED");
            }
            ("start", "TERMINATED") | ("resume", "SUSPENDED") => {
                match self.stage_instance(context, &mut body) {
                    Ok(()) => operation.outcome = OperationEnd::Running,
                    Err(error) => {
                        (operation.duration, operation.error) = (SHORTAGE_DELAY, Some(error))
                    }
                }
            }
            (_, _) => return Err(refusal::not_ready(path)),
        }
        self.store.objects.get_mut(path).expect("it was found").body = body;
        Ok(self.start_operation(context, operation))
    }

    /// Checks quota and capacity for a halted instance, assigns its public address, and sets its status to `STAGING`.
    fn stage_instance(
        &mut self,
        context: &mut VendorContext<'_>,
        body: &mut Value,
    ) -> Result<(), GoogleOperationError> {
        let text = |field: &str| last_segment(body[field].as_str().unwrap_or_default());
        let zone = text("zone");
        let target = VendorFaultTarget {
            region: zone.rsplit_once('-').map_or(zone, |(region, _)| region),
            zone,
            machine_type: text("machineType"),
            ..context.target()
        };
        if let Some(error) = self.shortage(context, target) {
            return Err(error);
        }
        let address = self
            .account
            .public_address(self.account.creation_counts().values().sum());
        self.account.count_creation("address", text("name"));
        if let Some(access) = body.pointer_mut(ACCESS_CONFIG) {
            access["natIP"] = json!(address);
        }
        body["status"] = json!("STAGING");
        Ok(())
    }
}
