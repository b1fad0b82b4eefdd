//! Decides from the reports of witnesses and relay nodes whether an unreachable machine is lost.

use super::{AgentReport, FailoverAgent, GONE_AFTER, PeerHealth};
use crate::ballot::Symptom;
use crate::path::UNREACHABLE_AFTER;
use std::cell::OnceCell;
use std::net::Ipv4Addr;

/// The reports of witnesses and relay nodes, each with its age. The cell caches the two lists, so that they are
/// collected only once for all unreachable machines.
pub(super) type Reports<'a> = OnceCell<[Vec<&'a (AgentReport, u32)>; 2]>;

impl FailoverAgent {
    /// Returns the agent's assessment of a machine.
    #[must_use]
    pub fn state_of(&self, machine: Ipv4Addr) -> PeerHealth {
        self.with_avoidance(machine, self.reachability(machine, &Reports::new()))
    }

    /// The machines that are lost or gone.
    pub fn lost(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.lost_states().map(|(machine, _)| machine)
    }

    /// The machines that are lost or gone, each with its state.
    pub fn lost_states(&self) -> impl Iterator<Item = (Ipv4Addr, PeerHealth)> {
        let reports = Reports::new();
        let unreachable = self.peers.iter().filter(|(_, it)| it.path.is_unreachable());
        unreachable.filter_map(move |(machine, peer)| {
            let state = self.agreed_state(*machine, peer.path.unreachable_for(), &reports);
            let state = self.with_avoidance(*machine, state);
            state.is_lost().then_some((*machine, state))
        })
    }

    fn with_avoidance(&self, machine: Ipv4Addr, state: PeerHealth) -> PeerHealth {
        match (state, self.avoidance.machines.get(&machine)) {
            // Heavy packet loss often leaves several pings in a row without a reply, although the machine is running.
            (PeerHealth::Lost, Some(Symptom::Loss)) => PeerHealth::Avoided,
            (state, symptom) => state.avoided_if(symptom.is_some()),
        }
    }

    /// Returns the state of a machine, ignoring whether traffic avoids it.
    pub(super) fn reachability<'a>(
        &'a self,
        machine: Ipv4Addr,
        reports: &Reports<'a>,
    ) -> PeerHealth {
        match self.peers.get(&machine) {
            Some(peer) if peer.path.is_unreachable() => {
                self.agreed_state(machine, peer.path.unreachable_for(), reports)
            }
            Some(peer) if !peer.path.is_overdue() => PeerHealth::Responds,
            None if machine == self.settings.address => PeerHealth::Responds,
            Some(_) | None => PeerHealth::Unknown,
        }
    }

    /// Returns the state of a machine that has not replied to this agent for `unreachable_for` ticks.
    fn agreed_state<'a>(
        &'a self,
        machine: Ipv4Addr,
        unreachable_for: u32,
        reports: &Reports<'a>,
    ) -> PeerHealth {
        let [from_witnesses, from_relays] = reports.get_or_init(|| {
            [&self.settings.witnesses, &self.settings.relay_nodes].map(|senders| {
                let peers = senders.iter().filter_map(|it| self.peers.get(it));
                peers.filter_map(|it| it.report.as_ref()).collect()
            })
        });
        // A report from before this agent's last reply describes an earlier outage.
        let if_current = |it: &&'a (AgentReport, u32)| (it.1 <= unreachable_for).then_some(&it.0);
        let witness_reports = from_witnesses.iter().filter_map(if_current);
        let durations = witness_reports.filter_map(|it| it.unreachable.get(&machine).copied());
        let (mut lost_votes, mut gone_votes) = (0, 0);
        for ticks in durations.chain(self.is_witness().then_some(unreachable_for)) {
            lost_votes += usize::from(ticks >= UNREACHABLE_AFTER);
            gone_votes += usize::from(ticks >= GONE_AFTER);
        }
        let majority = self.settings.majority();
        let mut current_reports = from_witnesses
            .iter()
            .chain(from_relays)
            .filter_map(if_current);
        if gone_votes >= majority && !current_reports.any(|it| it.reaches.contains(&machine)) {
            PeerHealth::Gone
        } else if lost_votes >= majority {
            PeerHealth::Lost
        } else {
            PeerHealth::Unknown
        }
    }
}
