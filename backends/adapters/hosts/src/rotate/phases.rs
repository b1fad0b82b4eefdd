//! How each phase of a rotation handles a response, and which phase follows.

use super::{
    DEAD_MAN_TIMEOUT, HANDSHAKE_CHECKS, KEY_QUERIES, KeyChange, Rotation, RotationAction,
    RotationOutcome, RotationPhase, RotationResponse, RotationStep,
};
use quorate_model::call::{ApiError, ErrorClass};
use std::time::Duration;

impl Rotation {
    pub(super) fn on_key_created(
        &mut self,
        response: Result<RotationResponse, ApiError>,
    ) -> Vec<RotationStep> {
        match response {
            Ok(RotationResponse::Key(key)) => {
                assert_ne!(key, self.old_key, "the new key differs from the old one");
                self.new_key = Some(key);
                if self.announced.is_empty() {
                    return self.switch();
                }
                self.phase = RotationPhase::Announcing;
                self.peer_steps(RotationAction::Announce, Duration::ZERO)
            }
            Ok(RotationResponse::Done | RotationResponse::Handshake(_)) => {
                panic!("the answer to MakeKey is a key")
            }
            Err(why) => self.finish(RotationOutcome::Kept { why }),
        }
    }

    pub(super) fn on_announced(
        &mut self,
        step: &RotationStep,
        response: Result<RotationResponse, ApiError>,
    ) -> Vec<RotationStep> {
        if let Err(error) = response {
            self.announced.remove(&step.machine);
            self.outdated_peers.insert(step.machine.clone(), error);
        }
        if !self.pending.is_empty() {
            return Vec::new();
        }
        if let Some(why) = self.outdated_peers.values().next()
            && self.announced.is_empty()
        {
            // No peer could verify the new key, so switching to it would be unsafe.
            let why = why.clone();
            return self.finish(RotationOutcome::Kept { why });
        }
        self.switch()
    }

    fn switch(&mut self) -> Vec<RotationStep> {
        self.phase = RotationPhase::Switching;
        self.node_step(RotationAction::Switch, Duration::ZERO)
    }

    pub(super) fn on_switched(
        &mut self,
        response: Result<RotationResponse, ApiError>,
    ) -> Vec<RotationStep> {
        match response {
            Ok(_) => self.move_addresses(),
            Err(why) if why.class == ErrorClass::Unknown => {
                self.query_key(KeyChange::Switch, 1, why, Duration::ZERO)
            }
            // The node may have switched before it failed.
            Err(why) => self.revert(why),
        }
    }

    /// Queries the node's key after a change that got no response.
    fn query_key(
        &mut self,
        change: KeyChange,
        attempt: u32,
        why: ApiError,
        wait: Duration,
    ) -> Vec<RotationStep> {
        self.phase = RotationPhase::KeyUnknown {
            change,
            attempt,
            why,
        };
        self.node_step(RotationAction::QueryKey, wait)
    }

    /// Handles the response to a key query. If the node has the new key, the change succeeded. A node that does not
    /// respond is queried again.
    pub(super) fn on_key_queried(
        &mut self,
        change: KeyChange,
        attempt: u32,
        why: ApiError,
        response: Result<RotationResponse, ApiError>,
    ) -> Vec<RotationStep> {
        let has_new_key = response.map(|key| Some(key) == self.new_key.map(RotationResponse::Key));
        match (has_new_key, change) {
            (Ok(true), KeyChange::Switch) => self.move_addresses(),
            (Ok(true), KeyChange::Confirm) => self.drop_old(),
            (Err(_), _) if attempt < KEY_QUERIES => {
                let wait = match change {
                    KeyChange::Switch => Duration::from_secs(2),
                    KeyChange::Confirm => Duration::from_secs(10),
                };
                self.query_key(change, attempt + 1, why, wait)
            }
            (_, KeyChange::Switch) => self.revert(why),
            (Ok(false), KeyChange::Confirm) => self.revert_peers(why),
            (Err(_), KeyChange::Confirm) => {
                let key = self.new_key.expect("the node has created the key");
                self.finish(RotationOutcome::Unknown { key, why })
            }
        }
    }

    fn move_addresses(&mut self) -> Vec<RotationStep> {
        if self.announced.is_empty() {
            return self.confirm();
        }
        self.phase = RotationPhase::Moving;
        self.error = None;
        self.peer_steps(RotationAction::MoveAddresses, Duration::ZERO)
    }

    pub(super) fn on_moved(
        &mut self,
        response: Result<RotationResponse, ApiError>,
    ) -> Vec<RotationStep> {
        if let Err(error) = response {
            self.error.get_or_insert(error);
        }
        if !self.pending.is_empty() {
            return Vec::new();
        }
        match self.error.take() {
            Some(why) => self.revert(why),
            None => {
                self.phase = RotationPhase::Checking { attempt: 1 };
                self.peer_steps(RotationAction::CheckHandshake, Duration::ZERO)
            }
        }
    }

    pub(super) fn on_checked(
        &mut self,
        step: &RotationStep,
        attempt: u32,
        response: Result<RotationResponse, ApiError>,
    ) -> Vec<RotationStep> {
        if response != Ok(RotationResponse::Handshake(true)) {
            let message = format!("{}: no handshake with the new key", step.machine);
            let why = response
                .err()
                .unwrap_or_else(|| ApiError::new(ErrorClass::Retryable, message));
            self.error.get_or_insert(why);
        }
        if !self.pending.is_empty() {
            return Vec::new();
        }
        match self.error.take() {
            None => self.confirm(),
            Some(_) if attempt < HANDSHAKE_CHECKS => {
                self.phase = RotationPhase::Checking {
                    attempt: attempt + 1,
                };
                self.peer_steps(RotationAction::CheckHandshake, Duration::from_secs(1))
            }
            Some(why) => self.revert(why),
        }
    }

    fn confirm(&mut self) -> Vec<RotationStep> {
        self.phase = RotationPhase::Confirming;
        self.node_step(RotationAction::Confirm, Duration::ZERO)
    }

    pub(super) fn on_confirmed(
        &mut self,
        response: Result<RotationResponse, ApiError>,
    ) -> Vec<RotationStep> {
        match response {
            Ok(_) => self.drop_old(),
            Err(why) => {
                // Either the node has confirmed, or the dead man's switch will restore the old key. Query the key after
                // that timeout.
                self.query_key(KeyChange::Confirm, 1, why, DEAD_MAN_TIMEOUT)
            }
        }
    }

    fn drop_old(&mut self) -> Vec<RotationStep> {
        self.phase = RotationPhase::Dropping;
        if self.announced.is_empty() {
            return self.finish_rotated();
        }
        self.peer_steps(RotationAction::DropOldKey, Duration::ZERO)
    }

    pub(super) fn on_dropped(
        &mut self,
        step: &RotationStep,
        response: Result<RotationResponse, ApiError>,
    ) -> Vec<RotationStep> {
        if let Err(error) = response {
            self.outdated_peers.insert(step.machine.clone(), error);
        }
        if self.pending.is_empty() {
            self.finish_rotated()
        } else {
            Vec::new()
        }
    }

    fn finish_rotated(&mut self) -> Vec<RotationStep> {
        let key = self.new_key.expect("the node has created the key");
        let outdated_peers = std::mem::take(&mut self.outdated_peers)
            .into_iter()
            .collect();
        self.finish(RotationOutcome::Rotated {
            key,
            outdated_peers,
        })
    }

    fn revert(&mut self, why: ApiError) -> Vec<RotationStep> {
        self.phase = RotationPhase::Reverting { why };
        self.node_step(RotationAction::Revert, Duration::ZERO)
    }

    pub(super) fn revert_peers(&mut self, why: ApiError) -> Vec<RotationStep> {
        if self.announced.is_empty() {
            return self.finish(RotationOutcome::Kept { why });
        }
        self.phase = RotationPhase::RevertingPeers { why };
        self.peer_steps(RotationAction::RevertPeer, Duration::ZERO)
    }

    pub(super) fn on_peer_reverted(&mut self, why: ApiError) -> Vec<RotationStep> {
        if self.pending.is_empty() {
            self.finish(RotationOutcome::Kept { why })
        } else {
            Vec::new()
        }
    }
}
