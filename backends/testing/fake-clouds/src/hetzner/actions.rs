//! Actions: what takes time, and what it changes at its end.

use super::refusal;
use super::store::{ActionSubject, HetznerAction, HetznerEffect, HetznerEvent, HetznerStatus};
use super::{FakeHetzner, VendorContext, listing};
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::{Span, Time};
use serde_json::{Value, json};

impl FakeHetzner {
    /// Starts an action that ends after `lasts`, and returns its id.
    pub(super) fn begin(
        &mut self,
        now: Time,
        command: &'static str,
        on: &[ActionSubject],
        lasts: Span,
        effect: HetznerEffect,
    ) -> u64 {
        let id = self.store.next_id();
        let end = now + lasts.max(Span::from_ms(1));
        let error = match effect {
            HetznerEffect::Failed { .. } => Some(("action_failed", "Action failed")),
            HetznerEffect::Nothing
            | HetznerEffect::Created { .. }
            | HetznerEffect::Power { .. }
            | HetznerEffect::Attached { .. }
            | HetznerEffect::Detached { .. }
            | HetznerEffect::Filtered { .. }
            | HetznerEffect::Deleted { .. } => None,
        };
        let action = HetznerAction {
            id,
            command,
            begun: now,
            end,
            over: false,
            error,
            on: on.to_vec(),
            effect,
        };
        self.store.actions.insert(id, action);
        self.store.due.insert((end, id), HetznerEvent::End(id));
        id
    }

    /// Starts an action that takes about a second.
    pub(super) fn begin_short(
        &mut self,
        context: &mut VendorContext<'_>,
        command: &'static str,
        on: &[ActionSubject],
        effect: HetznerEffect,
    ) -> u64 {
        let lasts = context.slowed(Span::from_secs(1));
        self.begin(context.now, command, on, lasts, effect)
    }

    /// Carries out everything that is due by now, in order.
    pub(super) fn pass(&mut self, now: Time) {
        while let Some(entry) = self.store.due.first_entry().filter(|e| e.key().0 <= now) {
            let at = entry.key().0;
            match entry.remove() {
                HetznerEvent::End(id) => {
                    let action = self.store.actions.get_mut(&id).expect("actions are kept");
                    assert!(
                        !action.over && action.end == at,
                        "an action ends once, in time"
                    );
                    action.over = true;
                    let effect = action.effect;
                    self.take_effect(at, effect);
                }
                HetznerEvent::Down { server, turn } => {
                    self.turn_to(server, turn, HetznerStatus::Off)
                }
            }
        }
    }

    fn turn_to(&mut self, server: u64, turn: u32, to: HetznerStatus) {
        let server = self.store.servers.get_mut(&server);
        if let Some(server) = server.filter(|server| server.turn == turn) {
            server.status = to;
        }
    }

    fn take_effect(&mut self, at: Time, effect: HetznerEffect) {
        match effect {
            HetznerEffect::Nothing => {}
            HetznerEffect::Created { server, starts } => {
                let server = self.store.servers.get_mut(&server).expect("it was locked");
                assert_eq!(
                    server.status,
                    HetznerStatus::Initializing,
                    "it is made once"
                );
                server.status = if starts {
                    HetznerStatus::Starting
                } else {
                    HetznerStatus::Off
                };
            }
            HetznerEffect::Failed { server } => {
                let server = self.store.servers.get_mut(&server).expect("it was locked");
                server.status = HetznerStatus::Unknown;
            }
            HetznerEffect::Power { server, turn, to } => self.turn_to(server, turn, to),
            HetznerEffect::Attached { server, network } => {
                let server = self.store.servers.get_mut(&server);
                let nets = server.into_iter().flat_map(|server| &mut server.nets);
                for net in nets.filter(|net| net.network == network) {
                    net.done = true;
                }
            }
            HetznerEffect::Detached { server, network } => {
                if let Some(server) = self.store.servers.get_mut(&server) {
                    server.nets.retain(|net| net.network != network);
                }
            }
            HetznerEffect::Filtered { server, firewall } => {
                if let Some(firewall) = self.store.firewalls.get_mut(&firewall) {
                    firewall.pending.retain(|pending| *pending != server);
                }
            }
            HetznerEffect::Deleted { server } => self.remove_server(at, server),
        }
    }

    /// Whether an action locks the object. Actions of firewalls lock nothing.
    pub(super) fn locked(&self, on: ActionSubject) -> bool {
        self.store.actions.values().rev().any(|action| {
            let locks = !matches!(action.effect, HetznerEffect::Filtered { .. });
            !action.over && locks && action.on.contains(&on)
        })
    }

    /// Refuses a request while the server is locked.
    pub(super) fn unlocked(&self, server: u64) -> VendorResult<()> {
        if self.locked(("server", server)) {
            Err(refusal::locked("server"))
        } else {
            Ok(())
        }
    }

    pub(super) fn show_action(&self, now: Time, id: u64) -> Value {
        let action = &self.store.actions[&id];
        let status = match (action.over, action.error) {
            (false, _) => "running",
            (true, None) => "success",
            (true, Some(_)) => "error",
        };
        let whole = action.end.since(action.begun).0.max(1);
        let progress = if action.over {
            100
        } else {
            now.since(action.begun).0.saturating_mul(100) / whole
        };
        let error = action.error.filter(|_| action.over);
        let on = action.on.iter();
        json!({
            "id": action.id,
            "command": action.command,
            "status": status,
            "progress": progress.min(100),
            "started": self.account.calendar.timestamp(action.begun),
            "finished": action.over.then(|| self.account.calendar.timestamp(action.end)),
            "resources": on.map(|(kind, id)| json!({"id": id, "type": kind})).collect::<Vec<_>>(),
            "error": error.map(|(code, message)| json!({"code": code, "message": message})),
        })
    }

    /// A 201 with one action.
    pub(super) fn one_action(&self, context: &VendorContext<'_>, id: u64) -> VendorResponse {
        VendorResponse::new(201, json!({"action": self.show_action(context.now, id)}))
    }

    pub(super) fn get_action(
        &self,
        context: &VendorContext<'_>,
        id: u64,
        on: Option<ActionSubject>,
    ) -> VendorResult<VendorResponse> {
        let found = self.store.actions.get(&id);
        match found.filter(|action| on.is_none_or(|on| action.on.contains(&on))) {
            Some(_) => Ok(VendorResponse::new(
                200,
                json!({"action": self.show_action(context.now, id)}),
            )),
            None => Err(refusal::not_found("action", id)),
        }
    }

    /// `GET /actions?id=1&id=2`: ids that do not exist are left out.
    pub(super) fn get_actions(&self, context: &VendorContext<'_>) -> VendorResult<VendorResponse> {
        let ids = context.request.parameters("id").map(str::parse::<u64>);
        let Ok(ids) = ids.collect::<Result<Vec<_>, _>>() else {
            return Err(refusal::invalid("id", "must be an integer"));
        };
        if ids.is_empty() {
            // The vendor removed the list of all actions on 2025-01-30.
            let why = "listing all actions is no longer possible";
            return Err(VendorRefusal::coded(410, "deprecated_api_endpoint", why));
        }
        let there = ids
            .into_iter()
            .filter(|id| self.store.actions.contains_key(id));
        let all: Vec<Value> = there.map(|id| self.show_action(context.now, id)).collect();
        Ok(VendorResponse::new(200, json!({"actions": all})))
    }

    /// The actions of one object, or of all objects of a kind.
    pub(super) fn list_actions(
        &self,
        context: &VendorContext<'_>,
        kind: &str,
        id: Option<u64>,
    ) -> VendorResult<VendorResponse> {
        let about = |action: &&HetznerAction| {
            let mut on = action.on.iter();
            on.any(|(k, of)| *k == kind && id.is_none_or(|id| id == *of))
        };
        let all = self.store.actions.values().filter(about);
        let all = all.map(|action| self.show_action(context.now, action.id));
        listing::answer(context.request, "actions", &["id", "status"], all.collect())
    }
}
