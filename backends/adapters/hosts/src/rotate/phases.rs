//! What each phase of a rotation does with an answer, and which phase follows.

use super::{
    DEAD_MAN_TIMEOUT, HANDSHAKE_CHECKS, KEY_QUERIES, KeyChange, Rotation, RotationAction,
    RotationAnswer, RotationEnd, RotationPhase, RotationStep,
};
use quorate_model::call::{ApiError, ErrorClass};
use std::time::Duration;

impl Rotation {
    pub(super) fn made(&mut self, response: Result<RotationAnswer, ApiError>) -> Vec<RotationStep> {
        match response {
            Ok(RotationAnswer::Key(key)) => {
                assert_ne!(key, self.old, "the new key differs from the old one");
                self.new = Some(key);
                if self.announced.is_empty() {
                    return self.switch();
                }
                self.phase = RotationPhase::Announcing;
                self.peer_steps(RotationAction::Announce, Duration::ZERO)
            }
            Ok(RotationAnswer::Done | RotationAnswer::Handshake(_)) => {
                panic!("the answer to MakeKey is a key")
            }
            Err(why) => self.end(RotationEnd::Kept { why }),
        }
    }

    pub(super) fn announced(
        &mut self,
        step: &RotationStep,
        response: Result<RotationAnswer, ApiError>,
    ) -> Vec<RotationStep> {
        if let Err(error) = response {
            self.announced.remove(&step.machine);
            self.outdated.insert(step.machine.clone(), error);
        }
        if !self.open.is_empty() {
            return Vec::new();
        }
        if let Some(why) = self.outdated.values().next()
            && self.announced.is_empty()
        {
            // No peer could check the new key, so the rotation would be a risk.
            let why = why.clone();
            return self.end(RotationEnd::Kept { why });
        }
        self.switch()
    }

    fn switch(&mut self) -> Vec<RotationStep> {
        self.phase = RotationPhase::Switching;
        self.node_step(RotationAction::Switch, Duration::ZERO)
    }

    pub(super) fn switched(
        &mut self,
        response: Result<RotationAnswer, ApiError>,
    ) -> Vec<RotationStep> {
        match response {
            Ok(_) => self.move_on(),
            Err(why) if why.class == ErrorClass::Unknown => {
                self.query_key(KeyChange::Switch, 1, why, Duration::ZERO)
            }
            // The node may have switched before it failed.
            Err(why) => self.revert(why),
        }
    }

    /// Asks the node for its key, for the `asked`th time after a change without an answer.
    fn query_key(
        &mut self,
        change: KeyChange,
        asked: u32,
        why: ApiError,
        wait: Duration,
    ) -> Vec<RotationStep> {
        self.phase = RotationPhase::KeyUnknown { change, asked, why };
        self.node_step(RotationAction::QueryKey, wait)
    }

    /// A node that has the new key has made the change. One that does not answer is asked again.
    pub(super) fn key_queried(
        &mut self,
        change: KeyChange,
        asked: u32,
        why: ApiError,
        response: Result<RotationAnswer, ApiError>,
    ) -> Vec<RotationStep> {
        let has_new_key = response.map(|key| Some(key) == self.new.map(RotationAnswer::Key));
        match (has_new_key, change) {
            (Ok(true), KeyChange::Switch) => self.move_on(),
            (Ok(true), KeyChange::Confirm) => self.drop_old(),
            (Err(_), _) if asked < KEY_QUERIES => {
                let wait = match change {
                    KeyChange::Switch => Duration::from_secs(2),
                    KeyChange::Confirm => Duration::from_secs(10),
                };
                self.query_key(change, asked + 1, why, wait)
            }
            (_, KeyChange::Switch) => self.revert(why),
            (Ok(false), KeyChange::Confirm) => self.revert_peers(why),
            (Err(_), KeyChange::Confirm) => {
                let key = self.new.expect("the node has created the key");
                self.end(RotationEnd::Unknown { key, why })
            }
        }
    }

    fn move_on(&mut self) -> Vec<RotationStep> {
        if self.announced.is_empty() {
            return self.confirm();
        }
        self.phase = RotationPhase::Moving;
        self.error = None;
        self.peer_steps(RotationAction::MoveAddresses, Duration::ZERO)
    }

    pub(super) fn moved(
        &mut self,
        response: Result<RotationAnswer, ApiError>,
    ) -> Vec<RotationStep> {
        if let Err(error) = response {
            self.error.get_or_insert(error);
        }
        if !self.open.is_empty() {
            return Vec::new();
        }
        match self.error.take() {
            Some(why) => self.revert(why),
            None => {
                self.phase = RotationPhase::Checking { asked: 1 };
                self.peer_steps(RotationAction::CheckHandshake, Duration::ZERO)
            }
        }
    }

    pub(super) fn checked(
        &mut self,
        step: &RotationStep,
        asked: u32,
        response: Result<RotationAnswer, ApiError>,
    ) -> Vec<RotationStep> {
        if response != Ok(RotationAnswer::Handshake(true)) {
            let message = format!("{}: no handshake with the new key", step.machine);
            let why = response
                .err()
                .unwrap_or_else(|| ApiError::new(ErrorClass::Retryable, message));
            self.error.get_or_insert(why);
        }
        if !self.open.is_empty() {
            return Vec::new();
        }
        match self.error.take() {
            None => self.confirm(),
            Some(_) if asked < HANDSHAKE_CHECKS => {
                self.phase = RotationPhase::Checking { asked: asked + 1 };
                self.peer_steps(RotationAction::CheckHandshake, Duration::from_secs(1))
            }
            Some(why) => self.revert(why),
        }
    }

    fn confirm(&mut self) -> Vec<RotationStep> {
        self.phase = RotationPhase::Confirming;
        self.node_step(RotationAction::Confirm, Duration::ZERO)
    }

    pub(super) fn confirmed(
        &mut self,
        response: Result<RotationAnswer, ApiError>,
    ) -> Vec<RotationStep> {
        match response {
            Ok(_) => self.drop_old(),
            Err(why) => {
                // The node has confirmed, or the dead man's switch restores the old key: ask after
                // that.
                self.query_key(KeyChange::Confirm, 1, why, DEAD_MAN_TIMEOUT)
            }
        }
    }

    fn drop_old(&mut self) -> Vec<RotationStep> {
        self.phase = RotationPhase::Dropping;
        if self.announced.is_empty() {
            return self.rotated();
        }
        self.peer_steps(RotationAction::DropOldKey, Duration::ZERO)
    }

    pub(super) fn dropped(
        &mut self,
        step: &RotationStep,
        response: Result<RotationAnswer, ApiError>,
    ) -> Vec<RotationStep> {
        if let Err(error) = response {
            self.outdated.insert(step.machine.clone(), error);
        }
        if self.open.is_empty() {
            self.rotated()
        } else {
            Vec::new()
        }
    }

    fn rotated(&mut self) -> Vec<RotationStep> {
        let key = self.new.expect("the node has created the key");
        let behind = std::mem::take(&mut self.outdated).into_iter().collect();
        self.end(RotationEnd::Rotated { key, behind })
    }

    fn revert(&mut self, why: ApiError) -> Vec<RotationStep> {
        self.phase = RotationPhase::Reverting { why };
        self.node_step(RotationAction::Revert, Duration::ZERO)
    }

    pub(super) fn revert_peers(&mut self, why: ApiError) -> Vec<RotationStep> {
        if self.announced.is_empty() {
            return self.end(RotationEnd::Kept { why });
        }
        self.phase = RotationPhase::RevertingPeers { why };
        self.peer_steps(RotationAction::RevertPeer, Duration::ZERO)
    }

    pub(super) fn end_when_peers_reverted(&mut self, why: ApiError) -> Vec<RotationStep> {
        if self.open.is_empty() {
            self.end(RotationEnd::Kept { why })
        } else {
            Vec::new()
        }
    }
}
