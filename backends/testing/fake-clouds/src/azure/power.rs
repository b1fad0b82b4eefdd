//! Starts, restarts, stops and deallocations of virtual machines. A stopped machine keeps its host; a
//! deallocated one needs a new one, and its start fails later if there is none.
//!
//! Missing: dynamic public addresses, which a deallocation releases.

use super::refusal;
use super::store::{ArmEnd, FakeArmObject};
use super::{FakeAzure, catalog};
use crate::account::VendorContext;
use crate::faults::{VendorFaultTarget, VendorFaultVerb};
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::Span;

/// How long each of these operations takes.
const POWER: Span = Span::from_secs(20);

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
        .strikes(now, VendorFaultVerb::StockOut, target)
        .is_some()
}

impl FakeAzure {
    /// `path` is that of a machine and an action, in lower case.
    pub(super) fn switch(
        &mut self,
        context: &mut VendorContext<'_>,
        path: &str,
    ) -> VendorResult<VendorResponse> {
        let (key, action) = path.rsplit_once('/').unwrap_or_default();
        let machine = self.store.objects.get_mut(key);
        let machine = machine.ok_or_else(|| refusal::missing(key))?;
        let deleting = machine.body["properties"]["provisioningState"] == "Deleting";
        let (meanwhile, end) = match (action, machine.power.filter(|_| !deleting)) {
            ("start" | "restart", Some("running")) => ("running", ArmEnd::Powered("running")),
            ("start", Some("deallocated")) if is_sold_out(context, machine) => {
                ("starting", ArmEnd::Unallocated)
            }
            ("start", Some(_)) => ("starting", ArmEnd::Powered("running")),
            ("poweroff", Some("starting" | "running" | "stopping" | "stopped")) => {
                ("stopping", ArmEnd::Powered("stopped"))
            }
            ("deallocate", Some(_)) => ("deallocating", ArmEnd::Powered("deallocated")),
            ("start" | "restart" | "poweroff" | "deallocate", _) => {
                let message =
                    format!("Operation '{action}' is not allowed on the VM in its state.");
                return Err(VendorRefusal::coded(409, "OperationNotAllowed", message));
            }
            (_, _) => return Err(refusal::missing(path)),
        };
        machine.power = Some(meanwhile);
        let region = catalog::location(&machine.body["location"]).unwrap_or_default();
        let lasts = context.slowed(POWER);
        let operation = self.store.begin(key, context.now, lasts, "Updating", end);
        Ok(VendorResponse {
            status: 202,
            headers: self.operation_headers(context, region, operation),
            body: None,
        })
    }
}
