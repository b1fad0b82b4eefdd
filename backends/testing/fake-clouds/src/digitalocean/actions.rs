//! Actions: the asynchronous operations on a droplet, and their results.

use super::catalog::region_json;
use super::refusal::{self, DigitalOceanFields};
use super::store::{DropletAction, DropletActionEnd, DropletStatus};
use super::{FakeDigitalOcean, listing};
use crate::account::VendorContext;
use crate::wire::{VendorResponse, VendorResult};
use quorate_manifest::time::{Span, Time};
use serde_json::{Value, json};

/// How long it takes to power a droplet on or off.
const POWER_TIME: Span = Span::from_secs(3);

impl FakeDigitalOcean {
    /// Starts an action and returns its ID.
    pub(super) fn start_action(
        &mut self,
        now: Time,
        kind: &'static str,
        droplet: u64,
        duration: Span,
        outcome: DropletActionEnd,
    ) -> u64 {
        let id = self.store.next_id();
        let action = DropletAction {
            id,
            kind,
            droplet,
            region: self.store.droplets[&droplet].region,
            started_at: now,
            ends_at: now + duration.max(Span::from_ms(1)),
            outcome,
            is_finished: false,
        };
        self.store.actions.insert(id, action);
        id
    }

    /// Completes all actions that are due, in the order of their finish times.
    pub(super) fn complete_due_actions(&mut self, now: Time) {
        let actions = self.store.actions.values();
        let due = actions.filter(|action| !action.is_finished && action.ends_at <= now);
        let mut due: Vec<_> = due.map(|action| (action.ends_at, action.id)).collect();
        due.sort_unstable();
        for (at, id) in due {
            let action = self.store.actions.get_mut(&id).expect("actions are kept");
            action.is_finished = true;
            let (droplet, outcome) = (action.droplet, action.outcome);
            match outcome {
                DropletActionEnd::Status(status) => {
                    let droplet = self.store.droplets.get_mut(&droplet);
                    droplet.expect("nothing else is done to it").status = status;
                }
                DropletActionEnd::Deleted => self.remove_droplet(at, droplet),
                DropletActionEnd::Failed => {}
            }
        }
    }

    /// Returns whether an action on the droplet is in progress.
    pub(super) fn is_locked(&self, droplet: u64) -> bool {
        let mut actions = self.store.actions.values();
        actions.any(|action| action.droplet == droplet && !action.is_finished)
    }

    /// Refuses a request while an action on the droplet is in progress.
    pub(super) fn check_unlocked(&self, droplet: u64) -> VendorResult<()> {
        if self.is_locked(droplet) {
            Err(refusal::unprocessable(
                "Droplet already has a pending event.",
            ))
        } else {
            Ok(())
        }
    }

    fn action_json(&self, action: &DropletAction) -> Value {
        let status = match (action.is_finished, action.outcome) {
            (false, _) => "in-progress",
            (true, DropletActionEnd::Failed) => "errored",
            (true, _) => "completed",
        };
        let calendar = self.account.calendar;
        json!({
            "id": action.id,
            "status": status,
            "type": action.kind,
            "started_at": calendar.timestamp(action.started_at),
            "completed_at": action.is_finished.then(|| calendar.timestamp(action.ends_at)),
            "resource_id": action.droplet,
            "resource_type": "droplet",
            "region": region_json(action.region),
            "region_slug": action.region,
        })
    }

    pub(super) fn get_action(&self, id: &str) -> VendorResult<VendorResponse> {
        let found = id.parse().ok().and_then(|id| self.store.actions.get(&id));
        let action = found.ok_or_else(refusal::not_found)?;
        Ok(VendorResponse::new(
            200,
            json!({"action": self.action_json(action)}),
        ))
    }

    /// Lists the actions of one droplet or of all droplets, newest first.
    pub(super) fn list_actions(
        &self,
        context: &VendorContext<'_>,
        droplet: Option<u64>,
    ) -> VendorResult<VendorResponse> {
        let all = self.store.actions.values().rev();
        let selected = all.filter(|action| droplet.is_none_or(|id| id == action.droplet));
        let entries = selected.map(|action| self.action_json(action)).collect();
        listing::respond(context.request, "actions", entries)
    }

    pub(super) fn handle_action(
        &mut self,
        context: &mut VendorContext<'_>,
        droplet: u64,
    ) -> VendorResult<VendorResponse> {
        let fields = DigitalOceanFields::read(&context.request.body)?;
        let (kind, new_status) = match fields.text("type")? {
            "power_on" => ("power_on", DropletStatus::Active),
            "power_off" => ("power_off", DropletStatus::Off),
            "shutdown" => ("shutdown", DropletStatus::Off),
            "reboot" => ("reboot", DropletStatus::Active),
            "power_cycle" => ("power_cycle", DropletStatus::Active),
            "rename" => ("rename", self.store.droplets[&droplet].status),
            _ => return fields.reject("type", "is not a known action"),
        };
        self.check_unlocked(droplet)?;
        let redundant_state = match (kind, self.store.droplets[&droplet].status) {
            ("power_on", DropletStatus::Active) => Some("on"),
            ("power_off" | "shutdown", DropletStatus::Off) => Some("off"),
            (_, _) => None,
        };
        if let Some(state) = redundant_state {
            let message = format!("Droplet is already powered {state}.");
            return Err(refusal::unprocessable(message));
        }
        if kind == "rename" {
            let name = fields.text("name")?.to_owned();
            let renamed = self.store.droplets.get_mut(&droplet);
            renamed.expect("it was found").name = name;
        }
        let duration = context.slowed(POWER_TIME);
        let id = self.start_action(
            context.now,
            kind,
            droplet,
            duration,
            DropletActionEnd::Status(new_status),
        );
        let action = &self.store.actions[&id];
        Ok(VendorResponse::new(
            201,
            json!({"action": self.action_json(action)}),
        ))
    }
}
