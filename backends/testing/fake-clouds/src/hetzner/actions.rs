//! Actions: asynchronous work, and its effects when it finishes.

use super::refusal;
use super::store::{ActionSubject, HetznerAction, HetznerEffect, HetznerEvent, HetznerStatus};
use super::{FakeHetzner, VendorContext, listing};
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::time::{Span, Time};
use serde_json::{Value, json};

impl FakeHetzner {
    /// Starts an action on the resources `subjects` that finishes after `duration`, and returns its ID.
    pub(super) fn start_action(
        &mut self,
        now: Time,
        command: &'static str,
        subjects: &[ActionSubject],
        duration: Span,
        effect: HetznerEffect,
    ) -> u64 {
        let id = self.store.next_id();
        let ends_at = now + duration.max(Span::from_ms(1));
        let error = match effect {
            HetznerEffect::Failed { .. } => Some(("action_failed", "Action failed")),
            HetznerEffect::Nothing
            | HetznerEffect::Created { .. }
            | HetznerEffect::Power { .. }
            | HetznerEffect::Attached { .. }
            | HetznerEffect::Detached { .. }
            | HetznerEffect::FirewallChanged { .. }
            | HetznerEffect::Deleted { .. } => None,
        };
        let action = HetznerAction {
            id,
            command,
            started_at: now,
            ends_at,
            is_finished: false,
            error,
            subjects: subjects.to_vec(),
            effect,
        };
        self.store.actions.insert(id, action);
        self.store
            .events
            .insert((ends_at, id), HetznerEvent::ActionFinished(id));
        id
    }

    /// Starts an action that takes about a second.
    pub(super) fn start_short_action(
        &mut self,
        context: &mut VendorContext<'_>,
        command: &'static str,
        subjects: &[ActionSubject],
        effect: HetznerEffect,
    ) -> u64 {
        let duration = context.slowed(Span::from_secs(1));
        self.start_action(context.now, command, subjects, duration, effect)
    }

    /// Processes all events that are due, in order.
    pub(super) fn process_due_events(&mut self, now: Time) {
        while let Some(entry) = self.store.events.first_entry().filter(|e| e.key().0 <= now) {
            let at = entry.key().0;
            match entry.remove() {
                HetznerEvent::ActionFinished(id) => {
                    let action = self.store.actions.get_mut(&id).expect("actions are kept");
                    assert!(
                        !action.is_finished && action.ends_at == at,
                        "an action ends once, in time"
                    );
                    action.is_finished = true;
                    let effect = action.effect;
                    self.apply_effect(at, effect);
                }
                HetznerEvent::ShutDown { server, generation } => {
                    self.set_power_status(server, generation, HetznerStatus::Off)
                }
            }
        }
    }

    fn set_power_status(&mut self, server: u64, generation: u32, status: HetznerStatus) {
        let server = self.store.servers.get_mut(&server);
        if let Some(server) = server.filter(|server| server.generation == generation) {
            server.status = status;
        }
    }

    fn apply_effect(&mut self, at: Time, effect: HetznerEffect) {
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
            HetznerEffect::Power {
                server,
                generation,
                status,
            } => self.set_power_status(server, generation, status),
            HetznerEffect::Attached { server, network } => {
                let server = self.store.servers.get_mut(&server);
                let nets = server.into_iter().flat_map(|server| &mut server.nets);
                for net in nets.filter(|net| net.network == network) {
                    net.is_complete = true;
                }
            }
            HetznerEffect::Detached { server, network } => {
                if let Some(server) = self.store.servers.get_mut(&server) {
                    server.nets.retain(|net| net.network != network);
                }
            }
            HetznerEffect::FirewallChanged { server, firewall } => {
                if let Some(firewall) = self.store.firewalls.get_mut(&firewall) {
                    firewall.pending.retain(|pending| *pending != server);
                }
            }
            HetznerEffect::Deleted { server } => self.remove_server(at, server),
        }
    }

    /// Returns whether a running action locks the object. Firewall actions lock nothing.
    pub(super) fn is_locked(&self, subject: ActionSubject) -> bool {
        self.store.actions.values().rev().any(|action| {
            let locks = !matches!(action.effect, HetznerEffect::FirewallChanged { .. });
            !action.is_finished && locks && action.subjects.contains(&subject)
        })
    }

    /// Refuses a request while the server is locked.
    pub(super) fn check_unlocked(&self, server: u64) -> VendorResult<()> {
        if self.is_locked(("server", server)) {
            Err(refusal::locked("server"))
        } else {
            Ok(())
        }
    }

    pub(super) fn action_json(&self, now: Time, id: u64) -> Value {
        let action = &self.store.actions[&id];
        let status = match (action.is_finished, action.error) {
            (false, _) => "running",
            (true, None) => "success",
            (true, Some(_)) => "error",
        };
        let duration_ns = action.ends_at.since(action.started_at).0.max(1);
        let progress = if action.is_finished {
            100
        } else {
            now.since(action.started_at).0.saturating_mul(100) / duration_ns
        };
        let error = action.error.filter(|_| action.is_finished);
        let subjects = action.subjects.iter();
        json!({
            "id": action.id,
            "command": action.command,
            "status": status,
            "progress": progress.min(100),
            "started": self.account.calendar.timestamp(action.started_at),
            "finished": action.is_finished.then(|| self.account.calendar.timestamp(action.ends_at)),
            "resources": subjects.map(|(kind, id)| json!({"id": id, "type": kind})).collect::<Vec<_>>(),
            "error": error.map(|(code, message)| json!({"code": code, "message": message})),
        })
    }

    /// Returns a 201 response with one action.
    pub(super) fn action_response(&self, context: &VendorContext<'_>, id: u64) -> VendorResponse {
        VendorResponse::new(201, json!({"action": self.action_json(context.now, id)}))
    }

    pub(super) fn get_action(
        &self,
        context: &VendorContext<'_>,
        id: u64,
        subject: Option<ActionSubject>,
    ) -> VendorResult<VendorResponse> {
        let found = self.store.actions.get(&id);
        match found
            .filter(|action| subject.is_none_or(|subject| action.subjects.contains(&subject)))
        {
            Some(_) => Ok(VendorResponse::new(
                200,
                json!({"action": self.action_json(context.now, id)}),
            )),
            None => Err(refusal::not_found("action", id)),
        }
    }

    /// Handles `GET /actions?id=1&id=2`. Unknown IDs are omitted.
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
        let existing = ids
            .into_iter()
            .filter(|id| self.store.actions.contains_key(id));
        let all: Vec<Value> = existing
            .map(|id| self.action_json(context.now, id))
            .collect();
        Ok(VendorResponse::new(200, json!({"actions": all})))
    }

    /// Lists the actions of one object, or of all objects of a kind.
    pub(super) fn list_actions(
        &self,
        context: &VendorContext<'_>,
        kind: &str,
        object_id: Option<u64>,
    ) -> VendorResult<VendorResponse> {
        let is_relevant = |action: &&HetznerAction| {
            let mut subjects = action.subjects.iter();
            subjects.any(|(subject_kind, subject_id)| {
                *subject_kind == kind && object_id.is_none_or(|object_id| object_id == *subject_id)
            })
        };
        let all = self.store.actions.values().filter(is_relevant);
        let all = all.map(|action| self.action_json(context.now, action.id));
        listing::respond(context.request, "actions", &["id", "status"], all.collect())
    }
}
