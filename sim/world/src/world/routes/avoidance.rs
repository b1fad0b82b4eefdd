//! The witnesses' reactions to degraded machines, which traffic avoids, and to the end of an outage.

use crate::failover::SimAvoidance;
use crate::ids::EndpointId;
use crate::kube::{ApiCaller, KubeEnv};
use crate::timeline::TimelineTrack;
use crate::world::SimWorld;
use crate::world::env::WorldKubeEnv;
use crate::world::etcd_handover::EtcdHandover;

impl SimWorld {
    /// Moves the etcd leader, endpoints and primaries off avoided machines. Returns whether a healthy witness can write
    /// to the API.
    pub(super) fn apply_avoidance(&mut self) -> bool {
        let witnesses = self.failover.witnesses().filter(|it| self.shared.runs(*it));
        let healthy = witnesses.filter(|it| !self.failover.avoidance(*it).machines.contains(it));
        let healthy: Vec<EndpointId> = healthy.collect();
        self.move_etcd_leader(&healthy);
        let env = &mut WorldKubeEnv {
            shared: &mut self.shared,
            etcd: self.etcd.as_ref(),
        };
        let mut witnesses = healthy.into_iter();
        let Some(writer) = witnesses.find(|it| env.api_writable(ApiCaller::ControlPlane(*it)))
        else {
            self.respread.next_step_at = None;
            return false;
        };
        let avoidance = self.failover.avoidance(writer);
        let draining = avoidance
            .provider
            .as_deref()
            .filter(|_| avoidance.is_draining);
        self.kube.avoid_degraded(env, &avoidance.machines, draining);
        if !avoidance.machines.is_empty() {
            self.databases
                .hand_over(env.shared, &self.kube, &self.failover.states(writer));
        }
        let duties = env.shared.machine(writer).map(|it| &it.duties);
        let is_calm = avoidance.machines.is_empty()
            && !self.failover.has_lost_peers(writer)
            && duties.is_some_and(|it| it.evicts.is_some() && it.avoided.is_empty());
        if self.respread.advance_timer(env.shared.now(), is_calm) {
            self.respread.step(&mut self.kube, env);
        }
        true
    }

    fn move_etcd_leader(&mut self, witnesses: &[EndpointId]) {
        let witness = witnesses
            .iter()
            .find(|it| !self.failover.avoidance(**it).machines.is_empty());
        match witness.zip(self.etcd.as_mut()) {
            Some((witness, etcd)) => {
                self.etcd_handover
                    .step(&mut self.shared, etcd, &self.failover.states(*witness))
            }
            None => self.etcd_handover = EtcdHandover::default(),
        }
    }

    /// Notes in the timeline which machines traffic has started or stopped to avoid since `before`.
    pub(super) fn note_avoidance(&mut self, before: &SimAvoidance) {
        let after = self.failover.agreed();
        for (verb, with, without) in [("returns to", before, after), ("avoids", after, before)] {
            let provider = with
                .provider
                .as_deref()
                .filter(|_| with.provider != without.provider);
            let machines = with.machines.difference(&without.machines);
            let machines = machines.filter(|it| Some(self.shared.provider_of(**it)) != provider);
            let mut names = Vec::from_iter(provider.map(|it| format!("provider {it}")));
            names.extend(machines.map(|it| self.shared.label(*it).to_owned()));
            if !names.is_empty() {
                self.shared.note(
                    TimelineTrack::Entry,
                    format!("traffic {verb} {}", names.join(", ")),
                );
            }
        }
    }
}
