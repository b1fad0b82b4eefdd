//! Failover agents move a database's primary off a machine that they avoid (a degraded one), if the database has
//! `fastFailover`.

use super::WorldDatabases;
use crate::ids::EndpointId;
use crate::kube::SimKube;
use crate::timeline::TimelineTrack;
use crate::world::env::KubeReadEnv;
use crate::world::shared::SharedState;
use quorate_failover::{
    HealthyReplica, PeerHealth, SWITCHOVER_INTERVAL_SECONDS, switchover_target,
};
use quorate_manifest::time::Span;
use std::collections::BTreeMap;

const MIN_INTERVAL: Span = Span::from_secs(SWITCHOVER_INTERVAL_SECONDS);

impl WorldDatabases {
    /// Starts the switchovers that are due. `states` is a healthy witness's view of each machine.
    pub(in crate::world) fn hand_over(
        &mut self,
        shared: &mut SharedState,
        kube: &SimKube,
        states: &BTreeMap<EndpointId, PeerHealth>,
    ) {
        let has_state = |machine, state| states.get(&machine) == Some(&state);
        for (workload, database) in &mut self.0 {
            let is_due = database
                .operator
                .as_ref()
                .is_some_and(|it| it.fast_failover)
                && database
                    .primary_pod
                    .is_some_and(|it| has_state(it.0, PeerHealth::Avoided))
                && database
                    .handed_over_at
                    .is_none_or(|it| shared.date() >= it + MIN_INTERVAL);
            if !is_due || !database.serves() {
                continue;
            }
            let (env, model) = (KubeReadEnv { shared }, &mut database.model);
            // Every replica that is in sync has the primary's whole log, so the log positions can all be 0.
            let healthy: Vec<_> = kube
                .containers(&env, *workload)
                .filter(|it| has_state(it.machine, PeerHealth::Responds) && !it.stopping)
                .filter_map(|it| Some(it.volume? as usize).filter(|it| model.is_in_sync(*it)))
                .map(|replica| HealthyReplica {
                    replica,
                    received: 0,
                    replayed: 0,
                })
                .collect();
            let (name, instances) = (&database.name, kube.counts(*workload).desired as usize);
            match switchover_target(instances, model.synchronous_replicas(), &healthy) {
                Ok(replica) => {
                    model.switch_over(shared.now(), replica);
                    database.handed_over_at = Some(shared.date());
                    shared.note(
                        TimelineTrack::Kube,
                        format!("failover agents move the primary of {name}"),
                    );
                }
                Err(reason) => {
                    let text = format!("the primary of {name} stays on an avoided node: {reason}");
                    shared.note_once(TimelineTrack::Kube, text);
                }
            }
        }
    }
}
