//! Simulated providers and machines for the driver.
//!
//! They create a resource again for every request with a new key, so that duplicates are noticed. A
//! request is carried out even if the driver does not wait for its answer any more.

use quorate_driver::{
    Adapters, DriveError, NoopObserver, RunNews, RunResult, StopRequests, drive, observe,
};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{
    AdapterId, ApiError, Call, CallResult, ErrorClass, IdempotencyKey, MachineReport, MachineState,
    ProviderResource, Reply, Verb,
};
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::mesh::{MeshKey, links_fingerprint};
use quorate_model::random::Seed;
use quorate_model::resource::{Kind, ResourceId};
use quorate_reconcile::engine::{Mode, Task};
use quorate_reconcile::exec::{QuorumRules, RunLimits};
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::quorum::Policy;
use quorate_reconcile::seam::EngineExit;
use quorate_state::StateStore;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a machine needs until it runs.
const BUILD: Duration = Duration::from_secs(7);

/// What happens to a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallFate {
    /// Done and answered.
    Fine,
    /// Not done, and answered with this error.
    Fault(ErrorClass),
    /// Done, and never answered.
    DoneAndLost,
    /// Neither done nor answered.
    Hangs,
    /// The adapter has a bug.
    Panics,
}

type CallFates = Box<dyn FnMut(&Call, u32) -> CallFate + Send>;

struct TestResource {
    seen: ProviderResource,
    provider: String,
    ready: Duration,
    copies: u32,
}

/// What there is.
pub(crate) struct TestProviders {
    fates: CallFates,
    /// The time before the current run, and the start of that.
    base: Duration,
    epoch: Option<Instant>,
    sent: Vec<(Duration, Arc<Call>)>,
    done: BTreeSet<IdempotencyKey>,
    things: BTreeMap<ResourceId, TestResource>,
    installed: BTreeMap<ResourceId, BTreeMap<Kind, u64>>,
    keys: BTreeMap<ResourceId, MeshKey>,
    tries: BTreeMap<(ResourceId, Verb), u32>,
    /// Every call with its time.
    pub(crate) calls: Vec<(Duration, Arc<Call>)>,
    /// Calls whose futures were dropped before they answered.
    pub(crate) dropped: u32,
    /// The state file. If it is set, every change has to be in its journal before the call.
    pub(crate) announced: Option<PathBuf>,
}

pub(crate) type SharedProviders = Arc<Mutex<TestProviders>>;

/// Providers whose calls end as `fates` says, by call and number of the attempt, from 1.
pub(crate) fn world(fates: impl FnMut(&Call, u32) -> CallFate + Send + 'static) -> SharedProviders {
    Arc::new(Mutex::new(TestProviders {
        fates: Box::new(fates),
        base: Duration::ZERO,
        epoch: None,
        sent: Vec::new(),
        done: BTreeSet::new(),
        things: BTreeMap::new(),
        installed: BTreeMap::new(),
        keys: BTreeMap::new(),
        tries: BTreeMap::new(),
        calls: Vec::new(),
        dropped: 0,
        announced: None,
    }))
}

impl fmt::Debug for TestProviders {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("World")
            .field("calls", &self.calls)
            .finish_non_exhaustive()
    }
}

impl TestProviders {
    fn now(&self) -> Duration {
        let epoch = self.epoch.expect("a run has started");
        self.base + epoch.elapsed()
    }

    /// Another run starts, in its own runtime.
    fn enter(&mut self) {
        self.epoch = Some(Instant::now());
    }

    /// The run has ended. Ten seconds pass.
    fn leave(&mut self, lived: Duration) {
        self.base += lived + Duration::from_secs(10);
        self.epoch = None;
        let base = self.base;
        self.happen(base);
    }

    /// Carries out all requests that are due.
    fn happen(&mut self, now: Duration) {
        let (due, later) = self.sent.drain(..).partition(|(at, _)| *at <= now);
        self.sent = later;
        let mut due: Vec<(Duration, Arc<Call>)> = due;
        due.sort_by_key(|(at, _)| *at);
        for (at, call) in due {
            self.carry_out(at, &call);
        }
    }

    fn carry_out(&mut self, at: Duration, call: &Call) {
        if !self.done.insert(call.key) {
            return;
        }
        let machine = call.target.machine();
        match (&call.adapter, call.verb) {
            (AdapterId::Provider(name), Verb::Create) => {
                let seen = self.seen(call);
                let thing = self
                    .things
                    .entry(call.target.clone())
                    .or_insert(TestResource {
                        seen,
                        provider: name.to_string(),
                        ready: at + BUILD,
                        copies: 0,
                    });
                thing.copies += 1;
            }
            (AdapterId::Provider(_), Verb::Delete) => {
                self.things.remove(&call.target);
                if call.target == machine {
                    self.installed.remove(&machine);
                    self.keys.remove(&machine);
                }
            }
            (AdapterId::Machines, Verb::Create | Verb::Update) => {
                let resource = call.resource.as_ref().expect("what to make");
                let own = resource.spec.fingerprint();
                let fingerprint = match call.kind {
                    Kind::Links => links_fingerprint(own, call.peers.fingerprint(), &machine),
                    _ => own,
                };
                if call.kind == Kind::Peer {
                    let key = MeshKey::simulated(&machine, call.key.0);
                    self.keys.entry(machine.clone()).or_insert(key);
                }
                let on = self.installed.entry(machine).or_default();
                on.insert(call.kind, fingerprint);
            }
            (AdapterId::Machines, Verb::Delete) => {
                let on = self.installed.entry(machine).or_default();
                on.remove(&call.kind);
                assert_ne!(
                    call.kind,
                    Kind::Host,
                    "machines of providers are deleted, not reset"
                );
            }
            (adapter, verb) => panic!("unexpected call of {adapter}: {verb}"),
        }
    }

    fn seen(&self, call: &Call) -> ProviderResource {
        let resource = call.resource.as_ref().expect("what to make");
        let number = self.things.len() as u8 + 1;
        let machine = call.kind == Kind::Machine;
        ProviderResource {
            id: call.target.clone(),
            kind: call.kind,
            provider_id: format!("i-{}", call.key),
            fingerprint: resource.spec.fingerprint_with(&call.addresses),
            state: MachineState::Building,
            address: machine.then(|| Ipv4Addr::new(192, 0, 2, number)),
            private: machine.then(|| Ipv4Addr::new(10, 0, 0, number)),
            powered_off: false,
            host_key: machine.then(|| format!("ssh-ed25519 {}", call.key)),
            fields: BTreeMap::new(),
        }
    }

    fn shown(&self, thing: &TestResource) -> ProviderResource {
        let mut seen = thing.seen.clone();
        if thing.ready <= self.now() {
            seen.state = MachineState::Running;
        }
        seen
    }

    fn answer(&self, call: &Call) -> CallResult {
        let machine = call.target.machine();
        Ok(match (&call.adapter, call.verb) {
            (AdapterId::Provider(name), Verb::List) => {
                let ours = self
                    .things
                    .values()
                    .filter(|thing| *thing.provider == **name);
                Reply::List(ours.map(|thing| self.shown(thing)).collect())
            }
            (AdapterId::Provider(_), Verb::Create | Verb::Await) => {
                match self.things.get(&call.target) {
                    Some(thing) => Reply::Exists(self.shown(thing)),
                    None => Reply::Absent,
                }
            }
            (AdapterId::Machines, _) if !self.things.contains_key(&machine) => {
                return Err(ApiError::new(ErrorClass::Retryable, "no route to host"));
            }
            (AdapterId::Machines, Verb::Probe) => Reply::Machine(self.view(&machine)),
            (AdapterId::Machines, Verb::Create | Verb::Update) if call.kind == Kind::Peer => {
                Reply::Machine(self.view(&machine))
            }
            (AdapterId::Provider(_) | AdapterId::Machines | AdapterId::Cluster, _) => Reply::Done,
        })
    }

    fn view(&self, machine: &ResourceId) -> MachineReport {
        let on = self.installed.get(machine);
        MachineReport {
            installed: on.map_or_else(Vec::new, |on| on.iter().map(|(k, v)| (*k, *v)).collect()),
            mesh_key: self.keys.get(machine).copied(),
            ..MachineReport::default()
        }
    }

    /// What is at providers: how many copies of each thing.
    pub(crate) fn copies(&self) -> BTreeMap<String, u32> {
        let copies = |(id, thing): (&ResourceId, &TestResource)| (id.to_string(), thing.copies);
        self.things.iter().map(copies).collect()
    }

    /// How many things are installed on machines.
    pub(crate) fn installed(&self) -> usize {
        self.installed.values().map(BTreeMap::len).sum()
    }

    /// A machine disappears without Quorate.
    pub(crate) fn lose(&mut self, machine: &str) {
        let machine = ResourceId::new(machine);
        self.things.remove(&machine).expect("it is there");
        self.installed.remove(&machine);
        self.keys.remove(&machine);
    }
}

/// Notes whether a call's future was dropped before it answered.
struct UnansweredRequest(SharedProviders, bool);

impl Drop for UnansweredRequest {
    fn drop(&mut self) {
        if !self.1 && !std::thread::panicking() {
            self.0.lock().unwrap().dropped += 1;
        }
    }
}

async fn request(world: SharedProviders, call: Arc<Call>) -> CallResult {
    let mut waits = UnansweredRequest(Arc::clone(&world), false);
    let ms = Duration::from_millis;
    let (fate, name) = {
        let mut world = world.lock().unwrap();
        let now = world.now();
        world.happen(now);
        let tries = world
            .tries
            .entry((call.target.clone(), call.verb))
            .or_default();
        *tries += 1;
        let nth = *tries;
        let fate = (world.fates)(&call, nth);
        world.calls.push((now, Arc::clone(&call)));
        let acts = matches!(fate, CallFate::Fine | CallFate::DoneAndLost);
        if acts && call.verb.mutates() {
            world.sent.push((now + ms(200), Arc::clone(&call)));
        }
        (fate, format!("{} {}", call.verb, call.target))
    };
    sleep(ms(300)).await;
    match fate {
        CallFate::Fine | CallFate::Fault(_) => {}
        CallFate::DoneAndLost | CallFate::Hangs => std::future::pending().await,
        // `resume_unwind` does not print the panic, which is intended here.
        CallFate::Panics => std::panic::resume_unwind(Box::new(format!("a bug over {name}"))),
    }
    let mut world = world.lock().unwrap();
    let now = world.now();
    world.happen(now);
    waits.1 = true;
    match fate {
        CallFate::Fault(class) => Err(ApiError::new(class, "the world says so")),
        _ => world.answer(&call),
    }
}

/// In memory if possible: these tests do not depend on a disk, and thousands of synced writes take
/// long.
pub(crate) fn tempdir() -> std::io::Result<tempfile::TempDir> {
    match tempfile::tempdir_in("/dev/shm") {
        Ok(dir) => Ok(dir),
        Err(_) => tempfile::tempdir(),
    }
}

/// Reads the file through another connection at the time of a call: its intent has to be there.
fn assert_announced(file: &Path, call: &Call) {
    let last = "SELECT entry FROM journal WHERE entry ->> '$.resource' = ?1
                ORDER BY seq DESC LIMIT 1";
    let entry: String = rusqlite::Connection::open(file)
        .unwrap()
        .query_row(last, [call.target.as_str()], |row| row.get(0))
        .unwrap();
    match serde_json::from_str(&entry).unwrap() {
        JournalEntry::Started { verb, key, .. } => assert_eq!((verb, key), (call.verb, call.key)),
        other => panic!("{} {} is not announced: {other:?}", call.verb, call.target),
    }
}

pub(crate) fn adapters(world: &SharedProviders) -> Adapters {
    let world = Arc::clone(world);
    let adapter: quorate_driver::Adapter = Arc::new(move |call| {
        let announced = world.lock().unwrap().announced.clone();
        if let Some(file) = announced.filter(|_| call.verb.mutates()) {
            assert_announced(&file, &call);
        }
        Box::pin(request(Arc::clone(&world), call))
    });
    let names: [Arc<str>; 2] = ["a".into(), "b".into()];
    Adapters {
        providers: names
            .into_iter()
            .map(|name| (name, Arc::clone(&adapter)))
            .collect(),
        machines: adapter,
        cluster: None,
    }
}

/// Four machines at two providers, without Kubernetes.
pub(crate) fn manifest() -> Arc<Manifest> {
    let pool = |name: &str, provider: &str| {
        json!({"name": name, "provider": provider, "region": "fsn1", "count": 2,
               "machineType": "cx33", "image": "debian-12"})
    };
    let credentials = json!({"env": "QLIVE_TOKEN"});
    let text = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {
            "providers": [
                {"name": "a", "type": "hetzner", "credentials": credentials},
                {"name": "b", "type": "hetzner", "credentials": credentials},
            ],
            "nodePools": [pool("left", "a"), pool("right", "b")],
        }
    });
    Arc::new(serde_json::from_value(text).expect("a valid manifest"))
}

pub(crate) fn task(manifest: Arc<Manifest>, mode: Mode) -> Task {
    let policy = Policy {
        declared: 0,
        scale_down: false,
        force: false,
    };
    Task {
        manifest,
        mode,
        repair_timeout: Span::from_secs(300),
        limits: RunLimits::new(QuorumRules {
            version: EtcdVersion::NEWEST,
            policy,
        }),
        seed: Seed(11),
        uid: 7,
        agreed: None,
        safeguards: None,
    }
}

/// The panic that killed the driver.
pub(crate) type DriverPanic = Box<dyn std::any::Any + Send>;

/// Runs the driver in its own runtime with virtual time. A panic of `observer` kills the driver at
/// this point: the runtime is dropped with all its tasks.
pub(crate) fn run_driver(
    dir: &Path,
    world: &SharedProviders,
    mode: Mode,
    observer: impl FnMut(Time, RunNews<'_>) + Send,
    signals: Option<StopRequests>,
) -> Result<Result<EngineExit, DriveError>, DriverPanic> {
    let task = task(manifest(), mode);
    run_task(dir, world, "quorate test", task, observer, signals)
}

/// As `run_driver`, for any command and task.
pub(crate) fn run_task(
    dir: &Path,
    world: &SharedProviders,
    command: &str,
    task: Task,
    mut observer: impl FnMut(Time, RunNews<'_>) + Send,
    signals: Option<StopRequests>,
) -> Result<Result<EngineExit, DriveError>, DriverPanic> {
    let attempt = || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .expect("a runtime");
        runtime.block_on(async {
            world.lock().unwrap().enter();
            let mut store = StateStore::open(dir, "shop", command).expect("a state");
            let mut signals = signals.unwrap_or_else(|| tokio::sync::mpsc::unbounded_channel().1);
            let mut observe = |now, news: RunNews<'_>| observer(now, news);
            let adapters = adapters(world);
            let work = drive(task, &mut store, &adapters, &mut observe, &mut signals);
            let work = tokio::time::timeout(Duration::from_secs(36_000), work);
            let ended = work.await.expect("it ends in ten hours");
            ended.map(|ended| ended.ending)
        })
    };
    let ended = std::panic::catch_unwind(std::panic::AssertUnwindSafe(attempt));
    let mut world = world.lock().unwrap();
    world.leave(Duration::from_secs(3_600));
    ended
}

/// Observes the world without a state.
pub(crate) fn observe_world(world: &SharedProviders, journal: &[JournalEntry]) -> RunResult {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime");
    runtime.block_on(async {
        world.lock().unwrap().enter();
        let task = task(manifest(), Mode::Apply);
        let adapters = adapters(world);
        let mut quiet = NoopObserver;
        let work = observe(task, journal, &adapters, &mut quiet);
        work.await.expect("an observation")
    })
}

/// As `run_driver`, for a run that ends by itself.
pub(crate) fn run(
    dir: &Path,
    world: &SharedProviders,
    mode: Mode,
) -> Result<EngineExit, DriveError> {
    run_driver(dir, world, mode, |_, _| {}, None)
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Checks that everything in the manifest exists exactly once.
pub(crate) fn assert_complete(world: &SharedProviders) {
    let world = world.lock().unwrap();
    let copies = world.copies();
    for (id, count) in &copies {
        assert_eq!(*count, 1, "{id} exists once");
    }
    for machine in ["shop/left/1", "shop/left/2", "shop/right/1", "shop/right/2"] {
        assert!(copies.contains_key(machine), "{machine} exists: {copies:?}");
    }
    assert_eq!(
        copies.len(),
        8,
        "four machines, two networks, two firewalls: {copies:?}"
    );
    assert_eq!(world.installed(), 12, "a host, a peer and links on each");
}
