//! Executes the steps of a key rotation on machines. The state machine in the parent module decides the steps.

use super::{
    DEAD_MAN_TIMEOUT, Rotation, RotationAction, RotationOutcome, RotationResponse, RotationStep,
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
    old_key: MeshKey,
    /// The tunnel of each peer to the node.
    tunnels: BTreeMap<ResourceId, MeshTunnel>,
    addresses: &'a [(ResourceId, Ipv4Addr)],
    dead_man_timeout: Duration,
}

impl<R: JobRunner> MachineAdapter<R> {
    /// Replaces the mesh key of `machine`. `peers` are all peers of the mesh. Takes a few seconds, or up to two minutes
    /// if the node stops responding.
    ///
    /// # Panics
    /// If the machine is not among the peers.
    pub async fn rotate(
        &self,
        machine: &ResourceId,
        peers: &[MeshPeer],
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> RotationOutcome {
        self.rotate_within(machine, peers, addresses, DEAD_MAN_TIMEOUT)
            .await
    }

    /// Like [`Self::rotate`], with a custom timeout for the dead man's switch.
    pub async fn rotate_within(
        &self,
        machine: &ResourceId,
        peers: &[MeshPeer],
        addresses: &[(ResourceId, Ipv4Addr)],
        dead_man_timeout: Duration,
    ) -> RotationOutcome {
        let table: PeerTable = peers.iter().cloned().collect();
        let own = table
            .get(machine)
            .unwrap_or_else(|| panic!("{machine} is not among the peers"));
        let others = tunnels(machine, &table)
            .into_iter()
            .map(|tunnel| tunnel.machine);
        let reverse_tunnels = others.filter_map(|peer| {
            let back = tunnels(&peer, &table)
                .into_iter()
                .find(|back| back.machine == *machine);
            Some((peer, back?))
        });
        let context = RotationContext {
            old_key: own.key,
            tunnels: reverse_tunnels.collect(),
            addresses,
            dead_man_timeout,
        };
        let peer_ids = context.tunnels.keys().cloned().collect();
        let (mut rotation, mut steps) = Rotation::start(machine, own.key, peer_ids);
        loop {
            if let Some(outcome) = rotation.outcome() {
                return outcome.clone();
            }
            assert!(!steps.is_empty(), "a running rotation has a next step");
            let mut next = Vec::new();
            let new_key = rotation.new_key();
            for (step, response) in self.run_steps(&context, new_key, steps).await {
                next.extend(rotation.handle_response(&step, response));
            }
            steps = next;
        }
    }

    /// Runs all steps at the same time.
    async fn run_steps(
        &self,
        context: &RotationContext<'_>,
        new_key: Option<MeshKey>,
        steps: Vec<RotationStep>,
    ) -> Vec<(RotationStep, Result<RotationResponse, ApiError>)> {
        let mut running: Vec<_> = steps
            .iter()
            .map(|step| Box::pin(self.run_step(context, new_key, step)))
            .collect();
        let mut responses: Vec<Option<Result<RotationResponse, ApiError>>> =
            vec![None; steps.len()];
        std::future::poll_fn(|task_context| {
            for (job, response) in running.iter_mut().zip(&mut responses) {
                if response.is_none()
                    && let std::task::Poll::Ready(ready) = job.as_mut().poll(task_context)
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
        context: &RotationContext<'_>,
        new_key: Option<MeshKey>,
        step: &RotationStep,
    ) -> Result<RotationResponse, ApiError> {
        // The state machine waits for the default timeout of the dead man's switch, so substitute this rotation's
        // timeout.
        let wait = if step.wait == DEAD_MAN_TIMEOUT {
            context.dead_man_timeout
        } else {
            step.wait
        };
        tokio::time::sleep(wait).await;
        let target = self.machine(&step.machine, context.addresses)?;
        let new_text = new_key.map(|key| key.to_string()).unwrap_or_default();
        let job = match context.tunnels.get(&step.machine) {
            Some(tunnel) => {
                let allowed: Vec<_> = tunnel.allowed.iter().map(ToString::to_string).collect();
                let endpoint = tunnel
                    .endpoint
                    .map_or("-".to_owned(), |target| target.to_string());
                MachineJob::changing("change a peer's mesh key", &[CHANGE_PEER_KEY], LIMIT)
                    .with("Q_OLD", context.old_key.to_string())
                    .with("Q_ENDPOINT", endpoint)
                    .with("Q_ALLOWED", allowed.join(","))
            }
            None => {
                let revert_script =
                    job::standalone_script(&[MESH_UP, &format!("want={new_text}"), REVERT]);
                MachineJob::changing("rotate the mesh key", &[MESH_UP, ROTATE], LIMIT)
                    .with("Q_RETURN", revert_script)
                    .with("Q_PATIENCE", context.dead_man_timeout.as_secs().to_string())
            }
        };
        let job = job
            .with("Q_DO", script_action(step.action).to_owned())
            .with("Q_NEW", new_text);
        let output = target.run(job).await?.stdout;
        let key = || {
            let mut keys = output.lines().filter_map(|line| line.strip_prefix("key "));
            let key = keys.next_back().and_then(|key| key.parse().ok());
            let message = format!("{}: the script printed no public key", step.machine);
            key.ok_or_else(|| ApiError::new(ErrorClass::Unknown, message))
        };
        Ok(match step.action {
            RotationAction::MakeKey | RotationAction::QueryKey => RotationResponse::Key(key()?),
            RotationAction::CheckHandshake => {
                RotationResponse::Handshake(output.lines().any(|line| line == "shaken"))
            }
            RotationAction::Announce
            | RotationAction::Switch
            | RotationAction::MoveAddresses
            | RotationAction::Confirm
            | RotationAction::DropOldKey
            | RotationAction::Revert
            | RotationAction::RevertPeer => RotationResponse::Done,
        })
    }
}

fn script_action(action: RotationAction) -> &'static str {
    match action {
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
