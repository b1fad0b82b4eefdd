//! Checks the test's machines and DNS records, after as many as possible were created.

use crate::mesh_health;
use crate::world::RealWorld;
use quorate_hosts::LinkHealth;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::graph::{mesh_mtu, record_id};
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::ResourceId;
use quorate_reconcile::journal::JournalState;
use quorate_state::{Inventory, MachineFacts, PinSource};
use serde::Serialize;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// Tunnels need a new handshake after the reboot.
const TUNNEL_ATTEMPTS: u32 = 10;
const TUNNEL_PAUSE: Duration = Duration::from_secs(3);

/// The result of one check at one provider.
#[derive(Debug, Serialize)]
pub struct CheckResult {
    /// The name of the provider in the manifest.
    pub provider: String,
    /// The name of the check.
    pub check: &'static str,
    /// Why the check failed, or `None` if it passed.
    pub problem: Option<String>,
}

impl CheckResult {
    pub(super) fn new(
        provider: &str,
        check: &'static str,
        outcome: Result<(), impl ToString>,
    ) -> Self {
        Self {
            provider: provider.to_owned(),
            check,
            problem: outcome.err().map(|problem| problem.to_string()),
        }
    }
}

type Addresses = Vec<(ResourceId, Ipv4Addr)>;

/// Runs all checks, on different machines concurrently. The world's manifest has the user's `spec.kubernetes`.
pub(super) async fn check_all(world: Arc<RealWorld>, inventory: Inventory) -> Vec<CheckResult> {
    let entries = inventory.iter();
    let addresses: Addresses = entries
        .filter_map(|(id, it)| Some((id.clone(), it.public.or(it.private)?)))
        .collect();
    let (mut tasks, mut results) = (JoinSet::new(), Vec::new());
    for pool in &world.manifest.spec.node_pools {
        let mut machines = inventory.iter();
        let found = machines.find(|(id, facts)| id.pool() == pool.name && facts.provider.is_some());
        let created = found.map(drop).ok_or("it was not created");
        results.push(CheckResult::new(&pool.provider, "machine", created));
        if let Some((id, facts)) = found {
            let (world, addresses) = (Arc::clone(&world), addresses.clone());
            let (id, facts) = (id.clone(), facts.clone());
            tasks.spawn(async move { check_machine(&world, &id, &facts, &addresses).await });
        }
    }
    results.extend(tasks.join_all().await.into_iter().flatten());
    let peers = world.peers();
    for peer in peers.iter().filter(|_| peers.len() > 1) {
        let provider = inventory
            .get(&peer.machine)
            .and_then(|it| it.provider.as_deref());
        let outcome = check_tunnels(&world, peer, &addresses).await;
        results.push(CheckResult::new(
            provider.unwrap_or_default(),
            "tunnels",
            outcome,
        ));
    }
    let created = JournalState::replay(&world.journal).created;
    for dns in &world.manifest.spec.dns {
        let id = record_id(
            &world.manifest.metadata.name,
            &dns.provider,
            &dns.full_name(),
        );
        let written = created
            .contains(&id)
            .then_some(())
            .ok_or("it was not written");
        results.push(CheckResult::new(&dns.provider, "DNS record", written));
    }
    results
}

async fn check_machine(
    world: &RealWorld,
    id: &ResourceId,
    facts: &MachineFacts,
    addresses: &Addresses,
) -> Vec<CheckResult> {
    let provider = facts.provider.as_deref().unwrap_or_default();
    let mut results = Vec::new();
    let mut record = |check, outcome: Result<(), ApiError>| {
        let passed = outcome.is_ok();
        results.push(CheckResult::new(
            provider,
            check,
            outcome.map_err(|it| it.detail),
        ));
        passed
    };
    let machine = match world.hosts.trial_machine(id, addresses) {
        Ok(machine) => machine,
        Err(error) => return vec![CheckResult::new(provider, "login", Err(error.detail))],
    };
    if !record("login", machine.log_in().await.map(drop)) {
        return results;
    }
    if let Some(private) = facts.private {
        record("private address", machine.check_address(private).await);
    }
    let spec = &world.manifest.spec;
    if let Some(kubernetes) = &spec.kubernetes {
        if let Some(name) = world.hosts.first_host_name(&spec.egress) {
            record("resolver", machine.resolve(&name).await);
        }
        let installed = machine.install(&kubernetes.version, &spec.egress).await;
        if record("packages", installed) && !quorate_node::has_bundled_images(kubernetes) {
            record("registry", machine.pull_image().await);
        }
    }
    if record("reboot", machine.reboot().await) {
        // The logins before and after the reboot accepted only the pinned key.
        let is_from_provider = facts
            .pin
            .as_ref()
            .is_some_and(|pin| pin.source == PinSource::Provider);
        let no_key_error = || {
            ApiError::new(
                ErrorClass::Auth,
                "the provider does not report the host key that it was given",
            )
        };
        record(
            "host key",
            is_from_provider.then_some(()).ok_or_else(no_key_error),
        );
    }
    results
}

/// Why a machine's tunnels fail the check.
#[derive(Debug, thiserror::Error)]
enum TunnelError {
    #[error("{}", .0.detail)]
    NoResponse(ApiError),
    #[error("{}", mesh_health::describe_problem(.0).unwrap_or_default())]
    Broken(LinkHealth),
}

async fn check_tunnels(
    world: &RealWorld,
    from: &MeshPeer,
    addresses: &Addresses,
) -> Result<(), TunnelError> {
    let (peers, mtu) = (world.peers(), mesh_mtu(&world.manifest));
    let mut outcome = Ok(());
    for _ in 0..TUNNEL_ATTEMPTS {
        let links = world
            .hosts
            .mesh_health(&from.machine, &peers, mtu, addresses)
            .await;
        let mut links = links.map_err(TunnelError::NoResponse)?.into_iter();
        match links.find(|link| mesh_health::describe_problem(link).is_some()) {
            Some(link) => outcome = Err(TunnelError::Broken(link)),
            None => return Ok(()),
        }
        tokio::time::sleep(TUNNEL_PAUSE).await;
    }
    outcome
}
