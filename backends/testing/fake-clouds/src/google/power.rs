//! Stops, suspends, starts, resumes and resets instances. One that does not run has no public address, and
//! gets another one when it runs again.

use super::FakeGoogle;
use super::instances::{SHORTAGE, last};
use super::operations::NewOperation;
use super::refusal;
use super::store::{ACCESS_CONFIG, GoogleOperationError, OperationEnd};
use crate::account::VendorContext;
use crate::faults::VendorFaultTarget;
use crate::wire::{VendorResponse, VendorResult};
use quorate_manifest::time::Span;
use serde_json::{Value, json};

/// How long each of these operations takes.
const POWER: Span = Span::from_secs(20);

const METHODS: [&str; 5] = ["stop", "suspend", "start", "resume", "reset"];

impl FakeGoogle {
    pub(super) fn switch(
        &mut self,
        context: &mut VendorContext<'_>,
        path: &str,
        method: &str,
    ) -> VendorResult<VendorResponse> {
        let work = METHODS.into_iter().find(|known| *known == method);
        let work = work.ok_or_else(|| refusal::not_found(&context.request.path))?;
        if let Some(response) = self.repeated(context.request) {
            return Ok(response);
        }
        let instance = self.idle(context, path)?;
        let mut body = instance.body.clone();
        let mut operation = NewOperation {
            work,
            target: path,
            target_id: instance.id,
            lasts: context.slowed(POWER),
            end: OperationEnd::Done,
            error: None,
        };
        match (work, body["status"].as_str().unwrap_or_default()) {
            ("start" | "reset", "RUNNING") | ("stop", "TERMINATED") => {}
            ("stop", "RUNNING" | "SUSPENDED") => {
                body["status"] = json!("STOPPING");
                operation.end = OperationEnd::Halted("TERMINATED");
            }
            ("suspend", "RUNNING") => {
                body["status"] = json!("SUSPENDING");
                operation.end = OperationEnd::Halted("SUSPENDED");
            }
            ("start", "TERMINATED") | ("resume", "SUSPENDED") => {
                match self.find_room(context, &mut body) {
                    Ok(()) => operation.end = OperationEnd::Running,
                    Err(error) => (operation.lasts, operation.error) = (SHORTAGE, Some(error)),
                }
            }
            (_, _) => return Err(refusal::not_ready(path)),
        }
        self.store.objects.get_mut(path).expect("it was found").body = body;
        Ok(self.begin(context, operation))
    }

    /// Lets an instance that does not run begin its start.
    fn find_room(
        &mut self,
        context: &mut VendorContext<'_>,
        body: &mut Value,
    ) -> Result<(), GoogleOperationError> {
        let text = |field: &str| last(body[field].as_str().unwrap_or_default());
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
            .public_address(self.account.made().values().sum());
        self.account.count("address", text("name"));
        if let Some(access) = body.pointer_mut(ACCESS_CONFIG) {
            access["natIP"] = json!(address);
        }
        body["status"] = json!("STAGING");
        Ok(())
    }
}
