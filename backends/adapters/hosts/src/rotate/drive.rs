//! Carries out the steps of a key rotation on machines. The state machine above decides the steps.

use super::{
    DEAD_MAN_TIMEOUT, Rotation, RotationAction, RotationAnswer, RotationEnd, RotationStep,
};
use crate::job::{self, JobRunner};
use crate::scripts::MESH_UP;
use crate::{LIMIT, MachineAdapter, MachineJob};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::mesh::{MeshKey, MeshPeer, MeshTunnel, PeerTable, tunnels};
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

const ROTATE: &str = include_str!("../../scripts/rotate_key.sh");
const REVERT: &str = include_str!("../../scripts/revert_key.sh");
const CHANGE_PEER_KEY: &str = include_str!("../../scripts/change_peer_key.sh");

/// Data for the steps of one rotation.
struct RotationContext<'a> {
    old: MeshKey,
    /// The tunnel of each peer to the node.
    tunnels: BTreeMap<ResourceId, MeshTunnel>,
    addresses: &'a [(ResourceId, Ipv4Addr)],
    dead_man: Duration,
}

impl<R: JobRunner> MachineAdapter<R> {
    /// Replaces the mesh key of `machine`. `peers` are all peers of the mesh. Takes a few seconds,
    /// or up to two minutes if the node stops answering.
    ///
    /// # Panics
    /// If the machine is not among the peers.
    pub async fn rotate(
        &self,
        machine: &ResourceId,
        peers: &[MeshPeer],
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> RotationEnd {
        self.rotate_within(machine, peers, addresses, DEAD_MAN_TIMEOUT)
            .await
    }

    /// As [`Self::rotate`], with another timeout for the dead man's switch.
    pub async fn rotate_within(
        &self,
        machine: &ResourceId,
        peers: &[MeshPeer],
        addresses: &[(ResourceId, Ipv4Addr)],
        dead_man: Duration,
    ) -> RotationEnd {
        let table: PeerTable = peers.iter().cloned().collect();
        let own = table
            .get(machine)
            .unwrap_or_else(|| panic!("{machine} is not among the peers"));
        let others = tunnels(machine, &table)
            .into_iter()
            .map(|tunnel| tunnel.machine);
        let seen = others.filter_map(|peer| {
            let back = tunnels(&peer, &table)
                .into_iter()
                .find(|back| back.machine == *machine);
            Some((peer, back?))
        });
        let around = RotationContext {
            old: own.key,
            tunnels: seen.collect(),
            addresses,
            dead_man,
        };
        let told = around.tunnels.keys().cloned().collect();
        let (mut rotation, mut steps) = Rotation::begin(machine, own.key, told);
        loop {
            if let Some(ending) = rotation.end_state() {
                return ending.clone();
            }
            assert!(!steps.is_empty(), "a running rotation has a next step");
            let mut next = Vec::new();
            let new = rotation.new_key();
            for (step, response) in self.run_steps(&around, new, steps).await {
                next.extend(rotation.handle_answer(&step, response));
            }
            steps = next;
        }
    }

    /// Runs all steps at the same time.
    async fn run_steps(
        &self,
        around: &RotationContext<'_>,
        new: Option<MeshKey>,
        steps: Vec<RotationStep>,
    ) -> Vec<(RotationStep, Result<RotationAnswer, ApiError>)> {
        let mut running: Vec<_> = steps
            .iter()
            .map(|step| Box::pin(self.run_step(around, new, step)))
            .collect();
        let mut responses: Vec<Option<Result<RotationAnswer, ApiError>>> = vec![None; steps.len()];
        std::future::poll_fn(|waker| {
            for (job, response) in running.iter_mut().zip(&mut responses) {
                if response.is_none()
                    && let std::task::Poll::Ready(ready) = job.as_mut().poll(waker)
                {
                    *response = Some(ready);
                }
            }
            if responses.iter().all(Option::is_some) {
                std::task::Poll::Ready(())
            } else {
                std::task::Poll::Pending
            }
        })
        .await;
        drop(running);
        let responses = responses
            .into_iter()
            .map(|response| response.expect("all are ready"));
        steps.into_iter().zip(responses).collect()
    }

    async fn run_step(
        &self,
        around: &RotationContext<'_>,
        new: Option<MeshKey>,
        step: &RotationStep,
    ) -> Result<RotationAnswer, ApiError> {
        // This rotation may have another timeout for the dead man's switch.
        let wait = if step.wait == DEAD_MAN_TIMEOUT {
            around.dead_man
        } else {
            step.wait
        };
        tokio::time::sleep(wait).await;
        let at = self.machine(&step.machine, around.addresses)?;
        let new_text = new.map(|key| key.to_string()).unwrap_or_default();
        let job = match around.tunnels.get(&step.machine) {
            Some(tunnel) => {
                let allowed: Vec<_> = tunnel.allowed.iter().map(ToString::to_string).collect();
                let endpoint = tunnel.endpoint.map_or("-".to_owned(), |at| at.to_string());
                MachineJob::changing("change a peer's mesh key", &[CHANGE_PEER_KEY], LIMIT)
                    .with("Q_OLD", around.old.to_string())
                    .with("Q_ENDPOINT", endpoint)
                    .with("Q_ALLOWED", allowed.join(","))
            }
            None => {
                let back = job::standalone_script(&[MESH_UP, &format!("want={new_text}"), REVERT]);
                MachineJob::changing("rotate the mesh key", &[MESH_UP, ROTATE], LIMIT)
                    .with("Q_RETURN", back)
                    .with("Q_PATIENCE", around.dead_man.as_secs().to_string())
            }
        };
        let job = job
            .with("Q_DO", script_word(step.action).to_owned())
            .with("Q_NEW", new_text);
        let output = at.run(job).await?.stdout;
        let key = || {
            let mut keys = output.lines().filter_map(|line| line.strip_prefix("key "));
            let key = keys.next_back().and_then(|key| key.parse().ok());
            let message = format!("{}: the script printed no public key", step.machine);
            key.ok_or_else(|| ApiError::new(ErrorClass::Unknown, message))
        };
        Ok(match step.action {
            RotationAction::MakeKey | RotationAction::QueryKey => RotationAnswer::Key(key()?),
            RotationAction::CheckHandshake => {
                RotationAnswer::Handshake(output.lines().any(|line| line == "shaken"))
            }
            RotationAction::Announce
            | RotationAction::Switch
            | RotationAction::MoveAddresses
            | RotationAction::Confirm
            | RotationAction::DropOldKey
            | RotationAction::Revert
            | RotationAction::RevertPeer => RotationAnswer::Done,
        })
    }
}

/// The name of an action in the scripts.
fn script_word(act: RotationAction) -> &'static str {
    match act {
        RotationAction::MakeKey => "make",
        RotationAction::Announce => "announce",
        RotationAction::Switch => "switch",
        RotationAction::MoveAddresses => "move",
        RotationAction::CheckHandshake => "check",
        RotationAction::Confirm => "confirm",
        RotationAction::DropOldKey => "drop",
        RotationAction::Revert => "return",
        RotationAction::RevertPeer => "back",
        RotationAction::QueryKey => "ask",
    }
}
