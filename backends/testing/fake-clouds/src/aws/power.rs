//! Stopping, starting and rebooting instances. A stopped instance has no public address, and gets a new one when it
//! starts.

use super::FakeAws;
use super::form::{Ec2Refusal, Ec2Result, Form};
use super::store::INSTANCE;
use crate::account::VendorContext;
use crate::faults::VendorFaultTarget;
use quorate_manifest::time::Span;
use serde_json::{Value, json};

/// How long an instance is `stopping` or `pending`.
const TRANSITION_TIME: Span = Span::from_secs(20);

fn wrong_state(id: &str, participle: &str) -> Ec2Refusal {
    let message =
        format!("The instance '{id}' is not in a state from which it can be {participle}.");
    Ec2Refusal::new("IncorrectInstanceState", message)
}

impl FakeAws {
    pub(super) fn stop_instances(
        &mut self,
        context: &mut VendorContext<'_>,
        region: &str,
        form: &Form,
    ) -> Ec2Result<Value> {
        let mut changes = Vec::new();
        for id in form.list("InstanceId") {
            let instance = self.store.get(region, INSTANCE, id)?;
            if instance.body["instanceLifecycle"] == "spot" {
                let message = format!("The one-time Spot Instance '{id}' cannot be stopped.");
                return Err(Ec2Refusal::new("UnsupportedOperation", message));
            }
            let states = match instance.state() {
                "running" => Some(["stopping", "stopped"]),
                "stopping" | "stopped" => None,
                _ => return Err(wrong_state(id, "stopped")),
            };
            changes.push(self.change_state(context, id, states));
        }
        Ok(json!({ "instancesSet": changes }))
    }

    pub(super) fn start_instances(
        &mut self,
        context: &mut VendorContext<'_>,
        region: &str,
        form: &Form,
    ) -> Ec2Result<Value> {
        let mut changes = Vec::new();
        for id in form.list("InstanceId") {
            let instance = self.store.get(region, INSTANCE, id)?;
            let states = match instance.state() {
                "stopped" => Some(["pending", "running"]),
                "pending" | "running" => None,
                _ => return Err(wrong_state(id, "started")),
            };
            if states.is_some() {
                let zone = &instance.body["placement"]["availabilityZone"];
                let target = VendorFaultTarget {
                    region,
                    zone: zone.as_str().unwrap_or_default(),
                    machine_type: instance.body["instanceType"].as_str().unwrap_or_default(),
                    ..context.target()
                };
                self.check_capacity(context, target)?;
                self.store.renew_public_address(id);
            }
            changes.push(self.change_state(context, id, states));
        }
        Ok(json!({ "instancesSet": changes }))
    }

    /// Checks that the instances can be rebooted. Their state does not change, because the API does not show a reboot.
    pub(super) fn reboot_instances(&self, region: &str, form: &Form) -> Ec2Result<Value> {
        for id in form.list("InstanceId") {
            let state = self.store.get(region, INSTANCE, id)?.state();
            if matches!(state, "stopping" | "stopped") {
                let message = format!("Cannot reboot instance {id} while it is {state}.");
                return Err(Ec2Refusal::new("IncorrectState", message));
            }
        }
        Ok(json!({"return": true}))
    }

    /// Starts a state transition, if `states` has an interim and a final state. Returns the instance's response entry.
    fn change_state(
        &mut self,
        context: &mut VendorContext<'_>,
        id: &str,
        states: Option<[&'static str; 2]>,
    ) -> Value {
        let instance = self.store.objects.get_mut(id).expect("it was found");
        let previous = instance.body["instanceState"].clone();
        if let Some([interim_state, final_state]) = states {
            instance.set_state(interim_state);
            instance.next_state =
                Some((context.now + context.slowed(TRANSITION_TIME), final_state));
        }
        let current = &instance.body["instanceState"];
        json!({"instanceId": id, "currentState": current, "previousState": previous})
    }
}
