//! Starting, restarting, stopping and deallocating virtual machines. A stopped machine keeps its host. A deallocated
//! machine needs a new host, and its start fails asynchronously if no host is available.
//!
//! Not modeled: dynamic public addresses, which a deallocation releases.

use super::refusal;
use super::store::{ArmOutcome, FakeArmObject};
use super::{FakeAzure, catalog};
use crate::account::VendorContext;
use crate::faults::{VendorFaultTarget, VendorFaultVerb};
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::Span;

/// How long each power action takes.
const OPERATION_TIME: Span = Span::from_secs(20);

fn is_sold_out(context: &mut VendorContext<'_>, machine: &FakeArmObject) -> bool {
    let size = &machine.body["properties"]["hardwareProfile"]["vmSize"];
    let target = VendorFaultTarget {
        region: catalog::location(&machine.body["location"]).unwrap_or_default(),
        zone: machine.body["zones"][0].as_str().unwrap_or_default(),
        machine_type: catalog::size(size).unwrap_or_default(),
        ..context.target()
    };
    let (now, faults) = (context.now, &mut context.faults);
    faults
        .trigger(now, VendorFaultVerb::StockOut, target)
        .is_some()
}

impl FakeAzure {
    /// Handles a power action. `path` is the machine's path followed by the action, in lower case.
    pub(super) fn handle_power_action(
        &mut self,
        context: &mut VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let (key, action) = path.rsplit_once('/').unwrap_or_default();
        let machine = self.store.objects.get_mut(key);
        let machine = machine.ok_or_else(|| refusal::missing(key))?;
        let is_deleting = machine.body["properties"]["provisioningState"] == "Deleting";
        let (interim_state, outcome) = match (action, machine.power.filter(|_| !is_deleting)) {
            ("start" | "restart", Some("running")) => ("running", ArmOutcome::Powered("running")),
            ("start", Some("deallocated")) if is_sold_out(context, machine) => {
                ("starting", ArmOutcome::Unallocated)
            }
            ("start", Some(_)) => ("starting", ArmOutcome::Powered("running")),
            ("poweroff", Some("starting" | "running" | "stopping" | "stopped")) => {
                ("stopping", ArmOutcome::Powered("stopped"))
            }
            ("deallocate", Some(_)) => ("deallocating", ArmOutcome::Powered("deallocated")),
            ("start" | "restart" | "poweroff" | "deallocate", _) => {
                let message =
                    format!("Operation '{action}' is not allowed on the VM in its state.");
                return Err(VendorRefusal::coded(409, "OperationNotAllowed", message));
            }
            (_, _) => return Err(refusal::missing(path)),
        };
        machine.power = Some(interim_state);
        let region = catalog::location(&machine.body["location"]).unwrap_or_default();
        let duration = context.slowed(OPERATION_TIME);
        let operation = self
            .store
            .start_operation(key, context.now, duration, "Updating", outcome);
        Ok(VendorResponse {
            status: 202,
            headers: self.operation_headers(context, region, operation),
            body: None,
        })
    }
}
