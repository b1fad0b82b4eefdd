//! A member's ticks: campaigns, heartbeats, and a leader's check of its quorum.

use super::election::CampaignReason;
use super::{RaftMember, RaftRole};
use crate::etcd::log::EntryTree;
use crate::etcd::message::RaftMessage;

impl RaftMember {
    /// Counts one tick.
    pub fn tick(&mut self, entries: &mut EntryTree, out: &mut Vec<RaftMessage>) {
        self.election_elapsed += 1;
        if self.role == RaftRole::Leader {
            self.tick_leader(out);
        } else if self.election_elapsed >= self.timeout && self.is_promotable() {
            self.election_elapsed = 0;
            self.campaign(
                CampaignReason::by_timeout(self.settings.pre_vote),
                entries,
                out,
            );
        }
    }

    /// Skips up to `ticks` ticks, but never the tick that starts a campaign.
    pub fn advance(&mut self, ticks: u32) {
        if self.role != RaftRole::Leader {
            self.election_elapsed = (self.election_elapsed + ticks).min(self.timeout - 1);
        }
    }

    /// Skips ticks that have no effect: the member must not be the leader, and no skipped tick may start a campaign.
    ///
    /// # Panics
    /// If a tick would have had an effect: see [`Self::ticks_to_campaign`].
    pub fn skip_ticks(&mut self, ticks: u32) {
        let elapsed = self.election_elapsed.saturating_add(ticks);
        let is_quiet =
            self.role != RaftRole::Leader && (elapsed < self.timeout || !self.is_promotable());
        assert!(
            ticks == 0 || is_quiet,
            "a tick that matters was passed over"
        );
        self.election_elapsed = elapsed;
    }

    fn tick_leader(&mut self, out: &mut Vec<RaftMessage>) {
        self.heartbeat_elapsed += 1;
        if self.election_elapsed >= self.settings.timers.election {
            self.election_elapsed = 0;
            if self.settings.check_quorum && !self.quorum_was_active() {
                self.become_follower(self.term, None);
                return;
            }
            self.transferee = None;
        }
        if self.heartbeat_elapsed >= self.settings.timers.heartbeat {
            self.heartbeat_elapsed = 0;
            self.broadcast_heartbeat(out);
        }
    }
}
