//! Actions: what takes time with a droplet, and its result.

use super::catalog::show_region;
use super::refusal::{self, DigitalOceanFields};
use super::store::{DropletAction, DropletActionEnd, DropletStatus};
use super::{FakeDigitalOcean, listing};
use crate::account::VendorContext;
use crate::wire::{VendorResponse, VendorResult};
use quorate_manifest::time::{Span, Time};
use serde_json::{Value, json};

/// How long it takes to switch a droplet on or off.
const POWER: Span = Span::from_secs(3);

impl FakeDigitalOcean {
    /// Starts an action and returns its id.
    pub(super) fn begin(
        &mut self,
        now: Time,
        kind: &'static str,
        droplet: u64,
        lasts: Span,
        end: DropletActionEnd,
    ) -> u64 {
        let id = self.store.next_id();
        let action = DropletAction {
            id,
            kind,
            droplet,
            region: self.store.droplets[&droplet].region,
            begun: now,
            ends: now + lasts.max(Span::from_ms(1)),
            end,
            over: false,
        };
        self.store.actions.insert(id, action);
        id
    }

    /// Completes all actions that have ended by now, in order.
    pub(super) fn pass(&mut self, now: Time) {
        let actions = self.store.actions.values();
        let due = actions.filter(|action| !action.over && action.ends <= now);
        let mut due: Vec<_> = due.map(|action| (action.ends, action.id)).collect();
        due.sort_unstable();
        for (at, id) in due {
            let action = self.store.actions.get_mut(&id).expect("actions are kept");
            action.over = true;
            let (droplet, end) = (action.droplet, action.end);
            match end {
                DropletActionEnd::Is(status) => {
                    let droplet = self.store.droplets.get_mut(&droplet);
                    droplet.expect("nothing else is done to it").status = status;
                }
                DropletActionEnd::Gone => self.remove_droplet(at, droplet),
                DropletActionEnd::Failed => {}
            }
        }
    }

    /// Whether an action on the droplet is in progress.
    pub(super) fn locked(&self, droplet: u64) -> bool {
        let mut of = self.store.actions.values();
        of.any(|action| action.droplet == droplet && !action.over)
    }

    /// Refuses a request while an action is in progress.
    pub(super) fn unlocked(&self, droplet: u64) -> VendorResult<()> {
        if self.locked(droplet) {
            Err(refusal::impossible("Droplet already has a pending event."))
        } else {
            Ok(())
        }
    }

    fn show_action(&self, action: &DropletAction) -> Value {
        let status = match (action.over, action.end) {
            (false, _) => "in-progress",
            (true, DropletActionEnd::Failed) => "errored",
            (true, _) => "completed",
        };
        let calendar = self.account.calendar;
        json!({
            "id": action.id,
            "status": status,
            "type": action.kind,
            "started_at": calendar.timestamp(action.begun),
            "completed_at": action.over.then(|| calendar.timestamp(action.ends)),
            "resource_id": action.droplet,
            "resource_type": "droplet",
            "region": show_region(action.region),
            "region_slug": action.region,
        })
    }

    pub(super) fn get_action(&self, id: &str) -> VendorResult<VendorResponse> {
        let found = id.parse().ok().and_then(|id| self.store.actions.get(&id));
        let action = found.ok_or_else(refusal::not_found)?;
        Ok(VendorResponse::new(
            200,
            json!({"action": self.show_action(action)}),
        ))
    }

    /// The actions of one droplet or of all, the newest first.
    pub(super) fn list_actions(
        &self,
        context: &VendorContext<'_>,
        droplet: Option<u64>,
    ) -> VendorResult<VendorResponse> {
        let all = self.store.actions.values().rev();
        let of = all.filter(|action| droplet.is_none_or(|id| id == action.droplet));
        let shown = of.map(|action| self.show_action(action)).collect();
        listing::answer(context.request, "actions", shown)
    }

    pub(super) fn act(
        &mut self,
        context: &mut VendorContext<'_>,
        droplet: u64,
    ) -> VendorResult<VendorResponse> {
        let fields = DigitalOceanFields::read(&context.request.body)?;
        let (kind, to) = match fields.text("type")? {
            "power_on" => ("power_on", DropletStatus::Active),
            "power_off" => ("power_off", DropletStatus::Off),
            "shutdown" => ("shutdown", DropletStatus::Off),
            "reboot" => ("reboot", DropletStatus::Active),
            "power_cycle" => ("power_cycle", DropletStatus::Active),
            "rename" => ("rename", self.store.droplets[&droplet].status),
            _ => return fields.wrong("type", "is not a known action"),
        };
        self.unlocked(droplet)?;
        let already = match (kind, self.store.droplets[&droplet].status) {
            ("power_on", DropletStatus::Active) => Some("on"),
            ("power_off" | "shutdown", DropletStatus::Off) => Some("off"),
            (_, _) => None,
        };
        if let Some(state) = already {
            let message = format!("Droplet is already powered {state}.");
            return Err(refusal::impossible(message));
        }
        if kind == "rename" {
            let name = fields.text("name")?.to_owned();
            let renamed = self.store.droplets.get_mut(&droplet);
            renamed.expect("it was found").name = name;
        }
        let lasts = context.slowed(POWER);
        let id = self.begin(context.now, kind, droplet, lasts, DropletActionEnd::Is(to));
        let action = &self.store.actions[&id];
        Ok(VendorResponse::new(
            201,
            json!({"action": self.show_action(action)}),
        ))
    }
}
