//! A simulated cluster for whole runs of an engine: machines at one provider and static hosts, with
//! a mesh. Time passes only while the engine waits.

use super::{handle, task};
use crate::engine::{Engine, Mode, Preview, Safeguards};
use crate::journal::JournalEntry;
use crate::seam::{Effect, EngineExit, Event, Notice};
use crate::tests::{provider_resource, retryable};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{
    AdapterId, ApiError, Call, CallResult, ErrorClass, MachineReport, MachineState,
    ProviderResource, Reply, Verb,
};
use quorate_model::mesh::{MeshKey, links_fingerprint};
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

pub(super) const HOSTS: [&str; 2] = ["203.0.113.11", "203.0.113.12"];

/// A manifest with this number of machines at the provider `a`, and these static hosts.
pub(super) fn manifest(machines: u32, hosts: &[&str]) -> Arc<Manifest> {
    let hosts: Vec<_> = hosts.iter().map(|at| json!({"address": at})).collect();
    let mut pools = vec![json!({
        "name": "w", "provider": "a", "region": "fsn1", "count": machines,
        "machineType": "cx33", "image": "debian-12",
    })];
    if !hosts.is_empty() {
        pools.push(json!({"name": "own", "provider": "rack", "hosts": hosts}));
    }
    let text = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {"nodePools": pools, "providers": [
            {"name": "a", "type": "hetzner"}, {"name": "rack", "type": "static"},
        ]},
    });
    Arc::new(serde_json::from_value(text).expect("a valid manifest"))
}

/// The steps that an incomplete run has left undone, each with its error.
#[track_caller]
pub(super) fn undone_steps(exit: EngineExit) -> Vec<(String, ApiError)> {
    match exit {
        EngineExit::Incomplete(undone) => undone,
        other => panic!("the run ended with {other:?}"),
    }
}

#[derive(Default)]
pub(super) struct TestCluster {
    pub(super) now: Time,
    pub(super) journal: Vec<JournalEntry>,
    pub(super) calls: Vec<Arc<Call>>,
    pub(super) notices: Vec<Notice>,
    pub(super) resources: BTreeMap<ResourceId, ProviderResource>,
    pub(super) hosts: BTreeMap<ResourceId, MachineReport>,
    pub(super) api_unreachable: bool,
    /// The provider's API is unreachable until this time.
    pub(super) unreachable_until: Time,
    pub(super) unreachable_hosts: BTreeSet<ResourceId>,
    /// Hosts that refuse the login until this time, even if they are unreachable afterwards.
    pub(super) refusing: BTreeMap<ResourceId, Time>,
    /// Hosts that cannot read their handshakes until this time.
    pub(super) without_handshakes: BTreeMap<ResourceId, Time>,
    /// No load balancer health check can run until this time. Later health checks fail.
    pub(super) without_health_checks: Time,
    /// Hosts on which no change has an effect.
    pub(super) without_effect: BTreeSet<ResourceId>,
    /// Resources that exist, but are not listed before this time.
    pub(super) late: BTreeMap<ResourceId, Time>,
    /// How long lists still show deleted resources.
    pub(super) deletion_lag: Span,
    /// How long a machine takes to respond after it is started.
    pub(super) boot: Span,
    /// The account may neither start nor restart machines.
    pub(super) denies_power_actions: bool,
    /// The provider's error for each of these calls, such as `create shop/w/1`.
    pub(super) errors: BTreeMap<String, ApiError>,
    /// The provider accepts new machines, and then terminates them because of a setting of the account.
    pub(super) terminates_new_machines: bool,
    /// The next engine is cancelled when it wakes at this time or later.
    pub(super) cancel_at: Option<Time>,
    pub(super) safeguards: Option<Safeguards>,
    /// When the most recently started machine begins to respond.
    booted_at: Time,
    /// Deleted resources, and until when they are listed.
    deleted: Vec<(ProviderResource, Time)>,
    addresses: u8,
}

impl TestCluster {
    /// A cluster to which this manifest was applied.
    pub(super) fn built(manifest: &Arc<Manifest>) -> Self {
        let mut cluster = Self::default();
        assert_eq!(cluster.apply(manifest), EngineExit::Converged);
        cluster
    }

    /// Like `built`, but with safeguards that announce removals for five minutes.
    pub(super) fn guarded(manifest: &Arc<Manifest>) -> Self {
        let mut cluster = Self {
            safeguards: Some(Safeguards {
                notice: Span::from_secs(300),
                ..Safeguards::default()
            }),
            ..Self::default()
        };
        assert_eq!(cluster.apply(manifest), EngineExit::Converged);
        cluster
    }

    pub(super) fn apply(&mut self, manifest: &Arc<Manifest>) -> EngineExit {
        self.run(manifest, Mode::Apply, None).1
    }

    pub(super) fn destroy(&mut self, manifest: &Arc<Manifest>) -> EngineExit {
        self.run(manifest, Mode::Destroy, None).1
    }

    /// Returns an engine that has observed the cluster.
    pub(super) fn observe(&mut self, manifest: &Arc<Manifest>) -> Engine {
        self.run(manifest, Mode::Observe, None).0
    }

    /// Observes the cluster, and previews a run in this mode.
    pub(super) fn preview(&mut self, manifest: &Arc<Manifest>, mode: Mode) -> Preview {
        self.observe(manifest).preview(mode).expect("there is room")
    }

    /// Discards the journal, and adopts the cluster with this salt for its idempotency keys.
    pub(super) fn adopt(&mut self, manifest: &Arc<Manifest>, salt: u64) {
        self.journal = vec![JournalEntry::Initialised { uid: 7 }];
        let engine = self.observe(manifest);
        self.journal.extend(engine.adopted_entries(Some(salt)));
    }

    /// Runs a service for the given number of seconds, and returns its mutating calls.
    pub(super) fn run_service(&mut self, manifest: &Arc<Manifest>, seconds: u64) -> Vec<String> {
        self.cancel_at = Some(self.now + Span::from_secs(seconds));
        let interval = Span::from_secs(30);
        self.run(manifest, Mode::Keep { interval }, None);
        self.mutations()
    }

    /// Runs a new engine on the journal until it exits.
    pub(super) fn run(
        &mut self,
        manifest: &Arc<Manifest>,
        mode: Mode,
        approved: Option<u64>,
    ) -> (Engine, EngineExit) {
        self.calls.clear();
        self.notices.clear();
        let task = crate::engine::Task {
            approved,
            safeguards: self.safeguards.clone(),
            ..task(Arc::clone(manifest), mode)
        };
        let mut engine = Engine::new(task, &self.journal);
        let mut events = vec![Event::Start];
        let mut wakes = BTreeSet::new();
        for _ in 0..5_000 {
            let event = events.pop().unwrap_or_else(|| {
                let at = wakes.pop_first().expect("it waits for something");
                self.now = self.now.max(at);
                let cancelled = self.cancel_at.take_if(|at| *at <= self.now);
                cancelled.map_or(Event::Wake, |_| Event::Cancel)
            });
            for effect in handle(&mut engine, self.now, event) {
                match effect {
                    Effect::Record(entry) => self.journal.push(entry),
                    Effect::Call { id, call, .. } => {
                        let outcome = self.respond(&call);
                        self.calls.push(call);
                        events.push(Event::Response { call: id, outcome });
                    }
                    Effect::WakeAt(at) => {
                        wakes.insert(at);
                    }
                    Effect::Notify(notice) => self.notices.push(notice),
                    Effect::Done(exit) => return (engine, exit),
                }
            }
        }
        panic!("the engine does not end");
    }

    pub(super) fn mutations(&self) -> Vec<String> {
        let calls = self.calls.iter().filter(|call| call.verb.mutates());
        calls
            .map(|call| format!("{} {}", call.verb, call.target))
            .collect()
    }

    fn respond(&mut self, call: &Call) -> CallResult {
        match &call.adapter {
            AdapterId::Provider(_) if self.api_unreachable || self.now < self.unreachable_until => {
                Err(ApiError::new(ErrorClass::Auth, "no such token"))
            }
            AdapterId::Provider(_) => self.at_provider(call),
            AdapterId::Machines if (call.verb, call.kind) == (Verb::Read, Kind::LoadBalancer) => {
                if self.now < self.without_health_checks {
                    return Err(retryable("too many open files"));
                }
                Ok(Reply::Absent)
            }
            AdapterId::Machines if self.refusing.get(&call.target.machine()) > Some(&self.now) => {
                Err(ApiError::new(ErrorClass::Auth, "the login is refused"))
            }
            AdapterId::Machines if !self.is_reachable(&call.target.machine()) => {
                Err(retryable("no route to host"))
            }
            AdapterId::Machines
                if call.verb == Verb::Read
                    && self.without_handshakes.get(&call.target.machine()) > Some(&self.now) =>
            {
                Err(ApiError::new(ErrorClass::Invalid, "wg: permission denied"))
            }
            AdapterId::Machines if self.without_effect.contains(&call.target.machine()) => {
                let before = self.hosts.clone();
                let reply = self.on_host(call);
                self.hosts = before;
                Ok(reply)
            }
            AdapterId::Machines => Ok(self.on_host(call)),
            AdapterId::Cluster => panic!("there is no cluster here"),
        }
    }

    fn is_reachable(&self, machine: &ResourceId) -> bool {
        let listed = self.resources.get(machine);
        let is_stopped = listed.is_some_and(|listed| listed.state == MachineState::Stopped);
        !self.unreachable_hosts.contains(machine) && !is_stopped && self.booted_at <= self.now
    }

    fn at_provider(&mut self, call: &Call) -> CallResult {
        if let Some(error) = self.errors.get(&format!("{} {}", call.verb, call.target)) {
            return Err(error.clone());
        }
        let has_failed = |it: &ProviderResource| it.state == MachineState::Error;
        let is_terminated = self.terminates_new_machines
            && self.resources.get(&call.target).is_some_and(has_failed);
        let is_listed = |id: &ResourceId| self.late.get(id).is_none_or(|at| *at <= self.now);
        match call.verb {
            Verb::List => {
                let listed = self.resources.iter().filter(|(id, _)| is_listed(id));
                let listed = listed.map(|(_, observed)| observed);
                let deleted = self.deleted.iter().filter(|(_, until)| self.now < *until);
                let deleted = deleted.map(|(observed, _)| observed);
                Ok(Reply::List(listed.chain(deleted).cloned().collect()))
            }
            Verb::Await if is_terminated => {
                Err(ApiError::new(ErrorClass::Policy, "the key is disabled"))
            }
            Verb::Await => Ok(match self.resources.get(&call.target) {
                Some(observed) if is_listed(&call.target) => Reply::Exists(observed.clone()),
                Some(_) | None => Reply::Absent,
            }),
            Verb::Delete => {
                self.hosts.remove(&call.target);
                match self.resources.remove(&call.target) {
                    Some(deleted) => {
                        self.deleted.push((deleted, self.now + self.deletion_lag));
                        Ok(Reply::Done)
                    }
                    None => Err(ApiError::new(ErrorClass::NotFound, "no such resource")),
                }
            }
            Verb::Update if call.kind == Kind::Machine => {
                let machine = self.resources.get_mut(&call.target).expect("it is listed");
                machine.fields.remove(ProviderResource::OUTDATED_TAGS);
                Ok(Reply::Done)
            }
            Verb::Create | Verb::Update => Ok(Reply::Exists(self.create(call))),
            Verb::Start | Verb::Restart if self.denies_power_actions => {
                Err(ApiError::new(ErrorClass::Auth, "no such permission"))
            }
            Verb::Start | Verb::Restart => {
                let machine = self.resources.get_mut(&call.target).expect("it is listed");
                (machine.state, self.booted_at) = (MachineState::Running, self.now + self.boot);
                Ok(Reply::Done)
            }
            other => panic!("no provider does that: {other}"),
        }
    }

    fn create(&mut self, call: &Call) -> ProviderResource {
        let spec = &call.resource.as_ref().expect("a spec").spec;
        let ports_field = match spec {
            ResourceSpec::Firewall { public_ports, .. } => Some(json!(public_ports).to_string()),
            _ => None,
        };
        self.addresses += 1;
        let machine = call.kind == Kind::Machine;
        let is_private = spec.creation().is_some_and(|it| it.private);
        let observed = ProviderResource {
            provider_id: call.key.to_string(),
            fingerprint: spec.fingerprint(),
            state: if machine && self.terminates_new_machines {
                MachineState::Error
            } else {
                MachineState::Running
            },
            address: (machine && !is_private).then(|| Ipv4Addr::new(198, 51, 100, self.addresses)),
            private: machine.then(|| Ipv4Addr::new(10, 0, 0, self.addresses)),
            fields: BTreeMap::from_iter(ports_field.map(|it| ("public_ports".to_owned(), it))),
            ..provider_resource(call.target.clone(), call.kind)
        };
        self.resources.insert(call.target.clone(), observed.clone());
        observed
    }

    fn on_host(&mut self, call: &Call) -> Reply {
        let machine = call.target.machine();
        let view = self.hosts.entry(machine.clone()).or_default();
        view.serial = call.serial.map(Box::new).or(view.serial.take());
        match call.verb {
            Verb::Probe => Reply::Machine(view.clone()),
            Verb::Read => Reply::Handshakes(Vec::new()),
            Verb::Delete => {
                *view = MachineReport::default();
                Reply::Done
            }
            Verb::Create | Verb::Update => {
                let spec = &call.resource.as_ref().expect("a spec").spec;
                let fingerprint = match call.kind {
                    Kind::Links => {
                        let table = call.peers.fingerprint();
                        links_fingerprint(spec.fingerprint(), table, &machine)
                    }
                    _ => spec.fingerprint(),
                };
                view.installed.retain(|(kind, _)| *kind != call.kind);
                view.installed.push((call.kind, fingerprint));
                view.installed.sort_unstable();
                if call.kind != Kind::Peer {
                    return Reply::Done;
                }
                let fresh = MeshKey::simulated(&machine, call.key.0);
                view.mesh_key.get_or_insert(fresh);
                if let ResourceSpec::Peer { address, .. } = spec {
                    view.mesh_address = Some(*address);
                }
                Reply::Machine(view.clone())
            }
            other => panic!("no host does that: {other}"),
        }
    }
}
