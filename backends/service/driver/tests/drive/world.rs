//! Simulated providers and machines for the driver.
//!
//! They create a resource again for every request with a new key, so that tests notice duplicates. A request is
//! executed even if the driver no longer waits for its response.

use quorate_driver::{
    Adapters, DriveError, NoopObserver, RunEvent, RunResult, StopRequests, drive, observe,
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

/// The time from a machine's creation until it is running.
const BOOT_TIME: Duration = Duration::from_secs(7);

/// How the simulated world handles a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallBehavior {
    /// The call is executed and gets a response.
    Fine,
    /// The call is not executed, and fails with this error.
    Fault(ErrorClass),
    /// The call is executed, but its response is lost.
    DoneAndLost,
    /// The call is not executed and gets no response.
    Hangs,
    /// The adapter has a bug.
    Panics,
}

type CallBehaviors = Box<dyn FnMut(&Call, u32) -> CallBehavior + Send>;

struct TestResource {
    seen: ProviderResource,
    provider: String,
    ready: Duration,
    instances: u32,
}

/// The state of the simulated providers and machines.
pub(crate) struct TestProviders {
    behaviors: CallBehaviors,
    /// The simulated time before the current run. `epoch` is when the current run started.
    base: Duration,
    epoch: Option<Instant>,
    sent: Vec<(Duration, Arc<Call>)>,
    done: BTreeSet<IdempotencyKey>,
    resources: BTreeMap<ResourceId, TestResource>,
    installed: BTreeMap<ResourceId, BTreeMap<Kind, u64>>,
    keys: BTreeMap<ResourceId, MeshKey>,
    tries: BTreeMap<(ResourceId, Verb), u32>,
    /// Every call with its time.
    pub(crate) calls: Vec<(Duration, Arc<Call>)>,
    /// The number of calls whose futures were dropped before they responded.
    pub(crate) dropped: u32,
    /// The state file. If it is set, every mutating call must already be in its journal.
    pub(crate) announced: Option<PathBuf>,
}

pub(crate) type SharedProviders = Arc<Mutex<TestProviders>>;

/// Creates providers whose behavior is a function of the call and the number of its attempt, counted from 1.
pub(crate) fn world(
    behaviors: impl FnMut(&Call, u32) -> CallBehavior + Send + 'static,
) -> SharedProviders {
    Arc::new(Mutex::new(TestProviders {
        behaviors: Box::new(behaviors),
        base: Duration::ZERO,
        epoch: None,
        sent: Vec::new(),
        done: BTreeSet::new(),
        resources: BTreeMap::new(),
        installed: BTreeMap::new(),
        keys: BTreeMap::new(),
        tries: BTreeMap::new(),
        calls: Vec::new(),
        dropped: 0,
        announced: None,
    }))
}

/// Creates providers that execute every call and respond to it.
pub(crate) fn healthy_world() -> SharedProviders {
    world(|_, _| CallBehavior::Fine)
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

    /// Starts another run, which has its own runtime.
    fn start_run(&mut self) {
        self.epoch = Some(Instant::now());
    }

    /// Finishes a run that took `duration`. Ten more seconds pass.
    fn finish_run(&mut self, duration: Duration) {
        self.base += duration + Duration::from_secs(10);
        self.epoch = None;
        let base = self.base;
        self.execute_due(base);
    }

    fn execute_due(&mut self, now: Duration) {
        let (due, later) = self.sent.drain(..).partition(|(at, _)| *at <= now);
        self.sent = later;
        let mut due: Vec<(Duration, Arc<Call>)> = due;
        due.sort_by_key(|(at, _)| *at);
        for (at, call) in due {
            self.execute(at, &call);
        }
    }

    fn execute(&mut self, at: Duration, call: &Call) {
        if !self.done.insert(call.key) {
            return;
        }
        let machine = call.target.machine();
        match (&call.adapter, call.verb) {
            (AdapterId::Provider(name), Verb::Create) => {
                let seen = self.new_resource(call);
                let item = self
                    .resources
                    .entry(call.target.clone())
                    .or_insert(TestResource {
                        seen,
                        provider: name.to_string(),
                        ready: at + BOOT_TIME,
                        instances: 0,
                    });
                item.instances += 1;
            }
            (AdapterId::Provider(_), Verb::Delete) => {
                self.resources.remove(&call.target);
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

    fn new_resource(&self, call: &Call) -> ProviderResource {
        let resource = call.resource.as_ref().expect("what to make");
        let number = self.resources.len() as u8 + 1;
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
            partly_deleted: false,
            host_key: machine.then(|| format!("ssh-ed25519 {}", call.key)),
            fields: BTreeMap::new(),
        }
    }

    fn current_state(&self, item: &TestResource) -> ProviderResource {
        let mut seen = item.seen.clone();
        if item.ready <= self.now() {
            seen.state = MachineState::Running;
        }
        seen
    }

    fn respond(&self, call: &Call) -> CallResult {
        let machine = call.target.machine();
        Ok(match (&call.adapter, call.verb) {
            (AdapterId::Provider(name), Verb::List) => {
                let ours = self
                    .resources
                    .values()
                    .filter(|item| *item.provider == **name);
                Reply::List(ours.map(|item| self.current_state(item)).collect())
            }
            (AdapterId::Provider(_), Verb::Create | Verb::Await) => {
                match self.resources.get(&call.target) {
                    Some(item) => Reply::Exists(self.current_state(item)),
                    None => Reply::Absent,
                }
            }
            (AdapterId::Machines, _) if !self.resources.contains_key(&machine) => {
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

    /// The number of times that each existing provider resource was created.
    pub(crate) fn creation_counts(&self) -> BTreeMap<String, u32> {
        let instances = |(id, item): (&ResourceId, &TestResource)| (id.to_string(), item.instances);
        self.resources.iter().map(instances).collect()
    }

    /// The number of resources that are installed on machines.
    pub(crate) fn installed(&self) -> usize {
        self.installed.values().map(BTreeMap::len).sum()
    }

    /// Deletes a machine behind Quorate's back.
    pub(crate) fn lose(&mut self, machine: &str) {
        let machine = ResourceId::new(machine);
        self.resources.remove(&machine).expect("it is there");
        self.installed.remove(&machine);
        self.keys.remove(&machine);
    }
}

/// Counts a call whose future is dropped before it has responded.
struct PendingRequest(SharedProviders, bool);

impl Drop for PendingRequest {
    fn drop(&mut self) {
        if !self.1 && !std::thread::panicking() {
            self.0.lock().unwrap().dropped += 1;
        }
    }
}

async fn request(world: SharedProviders, call: Arc<Call>) -> CallResult {
    let mut pending = PendingRequest(Arc::clone(&world), false);
    let ms = Duration::from_millis;
    let (behavior, name) = {
        let mut world = world.lock().unwrap();
        let now = world.now();
        world.execute_due(now);
        let tries = world
            .tries
            .entry((call.target.clone(), call.verb))
            .or_default();
        *tries += 1;
        let nth = *tries;
        let behavior = (world.behaviors)(&call, nth);
        world.calls.push((now, Arc::clone(&call)));
        let acts = matches!(behavior, CallBehavior::Fine | CallBehavior::DoneAndLost);
        if acts && call.verb.mutates() {
            world.sent.push((now + ms(200), Arc::clone(&call)));
        }
        (behavior, format!("{} {}", call.verb, call.target))
    };
    sleep(ms(300)).await;
    match behavior {
        CallBehavior::Fine | CallBehavior::Fault(_) => {}
        CallBehavior::DoneAndLost | CallBehavior::Hangs => std::future::pending().await,
        // `resume_unwind` does not print the panic, which is intended here.
        CallBehavior::Panics => std::panic::resume_unwind(Box::new(format!("a bug over {name}"))),
    }
    let mut world = world.lock().unwrap();
    let now = world.now();
    world.execute_due(now);
    pending.1 = true;
    match behavior {
        CallBehavior::Fault(class) => Err(ApiError::new(class, "the world says so")),
        _ => world.respond(&call),
    }
}

/// Creates a directory in memory if possible: these tests do not depend on a disk, and thousands of synced writes are
/// slow.
pub(crate) fn tempdir() -> tempfile::TempDir {
    let in_memory = tempfile::tempdir_in("/dev/shm");
    in_memory.or_else(|_| tempfile::tempdir()).unwrap()
}

/// Opens the state in `dir` without its lock.
pub(crate) fn read_state(dir: &Path) -> StateStore {
    StateStore::open_read_only(dir).unwrap()
}

/// Asserts, through a second connection to the state file, that the journal recorded the call before it was made.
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
        approved: None,
        safeguards: None,
    }
}

fn paused_runtime() -> tokio::runtime::Runtime {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_time().start_paused(true).build().unwrap()
}

/// The panic that killed the driver.
pub(crate) type DriverPanic = Box<dyn std::any::Any + Send>;

/// Runs the driver in its own runtime with virtual time. A panic of `observer` kills the driver at
/// this point: the runtime is dropped with all its tasks.
pub(crate) fn run_driver(
    dir: &Path,
    world: &SharedProviders,
    mode: Mode,
    observer: impl FnMut(Time, RunEvent<'_>) + Send,
    signals: Option<StopRequests>,
) -> Result<Result<EngineExit, DriveError>, DriverPanic> {
    let task = task(manifest(), mode);
    run_task(dir, world, "quorate test", task, observer, signals)
}

/// Like `run_driver`, for any command and task.
pub(crate) fn run_task(
    dir: &Path,
    world: &SharedProviders,
    command: &str,
    task: Task,
    mut observer: impl FnMut(Time, RunEvent<'_>) + Send,
    signals: Option<StopRequests>,
) -> Result<Result<EngineExit, DriveError>, DriverPanic> {
    let attempt = || {
        paused_runtime().block_on(async {
            world.lock().unwrap().start_run();
            let mut store = StateStore::open(dir, "shop", command).expect("a state");
            let mut signals = signals.unwrap_or_else(|| tokio::sync::mpsc::unbounded_channel().1);
            let mut observe = |now, event: RunEvent<'_>| observer(now, event);
            let adapters = adapters(world);
            let work = drive(task, &mut store, &adapters, &mut observe, &mut signals);
            let work = tokio::time::timeout(Duration::from_secs(36_000), work);
            let ended = work.await.expect("it ends in ten hours");
            ended.map(|ended| ended.exit)
        })
    };
    let ended = std::panic::catch_unwind(std::panic::AssertUnwindSafe(attempt));
    let mut world = world.lock().unwrap();
    world.finish_run(Duration::from_secs(3_600));
    ended
}

/// Observes the world without a state.
pub(crate) fn observe_world(world: &SharedProviders, journal: &[JournalEntry]) -> RunResult {
    paused_runtime().block_on(async {
        world.lock().unwrap().start_run();
        let task = task(manifest(), Mode::Apply);
        let adapters = adapters(world);
        let mut quiet = NoopObserver;
        let work = observe(task, journal, &adapters, &mut quiet);
        work.await.expect("an observation")
    })
}

/// Like `run_driver`, for a run that finishes by itself.
pub(crate) fn run(
    dir: &Path,
    world: &SharedProviders,
    mode: Mode,
) -> Result<EngineExit, DriveError> {
    run_driver(dir, world, mode, |_, _| {}, None)
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Asserts that an apply converges, and that everything in the manifest then exists exactly once.
#[track_caller]
pub(crate) fn assert_apply_completes(dir: &Path, world: &SharedProviders) {
    assert_eq!(run(dir, world, Mode::Apply).unwrap(), EngineExit::Converged);
    assert_complete(world);
}

/// Checks that everything in the manifest exists exactly once.
pub(crate) fn assert_complete(world: &SharedProviders) {
    let world = world.lock().unwrap();
    let instances = world.creation_counts();
    for (id, count) in &instances {
        assert_eq!(*count, 1, "{id} exists once");
    }
    for machine in ["shop/left/1", "shop/left/2", "shop/right/1", "shop/right/2"] {
        assert!(
            instances.contains_key(machine),
            "{machine} exists: {instances:?}"
        );
    }
    assert_eq!(
        instances.len(),
        8,
        "four machines, two networks, two firewalls: {instances:?}"
    );
    assert_eq!(world.installed(), 12, "a host, a peer and links on each");
}
