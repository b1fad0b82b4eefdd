//! Measures the overhead of the executor: 1,005 resources whose calls take no time, with the journal on disk and in
//! memory.
//!
//! There are 201 nodes (21 with `--quick`), each with five resources that are created in sequence. Calls complete
//! immediately and in order. Each step is recorded before its call and after its response. The journal is a file of
//! JSON lines beside this program. At the end it is replayed, and compared with the state in memory.

use quorate_bench::{is_quick, median};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::AdapterLimits;
use quorate_model::call::{AdapterId, Call, CallId, MachineReport, Reply, Verb};
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::mesh::MeshKey;
use quorate_model::random::Seed;
use quorate_model::resource::{Kind, MachineAccess, Resource, ResourceId, ResourceSpec};
use quorate_reconcile::exec::{Executor, ExecutorInput, ExecutorSetup, QuorumRules, RunLimits};
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_reconcile::plan::{Plan, Step, deadline, expected_duration, reversibility};
use quorate_reconcile::quorum::Policy;
use quorate_reconcile::seam::Effect;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

/// The number of nodes and of runs.
const FULL_SIZE: (u32, usize) = (201, 5);
const QUICK_SIZE: (u32, usize) = (21, 1);
const KINDS: [(Kind, &str); 5] = [
    (Kind::Machine, ""),
    (Kind::Host, "host"),
    (Kind::Peer, "peer"),
    (Kind::Worker, "worker"),
    (Kind::LoadBalancer, "balancer"),
];

/// When journal entries are made durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SyncPolicy {
    /// Never: the journal is in memory.
    Memory,
    /// Once for all responses that arrived during the last write, before the next calls, as the engine's contract
    /// requires.
    Batched,
    /// After each entry.
    Each,
}

struct BenchJournal {
    policy: SyncPolicy,
    entries: Vec<JournalEntry>,
    file: Option<(PathBuf, File)>,
    buffer: Vec<u8>,
    dirty: bool,
    syncs: u64,
}

impl BenchJournal {
    fn new(policy: SyncPolicy) -> io::Result<Self> {
        let file = if policy == SyncPolicy::Memory {
            None
        } else {
            let path = std::env::current_exe()?.with_extension("journal");
            let file = File::create(&path)?;
            Some((path, file))
        };
        Ok(Self {
            policy,
            entries: Vec::new(),
            file,
            buffer: Vec::new(),
            dirty: false,
            syncs: 0,
        })
    }

    fn record(&mut self, entry: JournalEntry) -> io::Result<()> {
        let Some((_, file)) = &mut self.file else {
            self.entries.push(entry);
            return Ok(());
        };
        self.buffer.clear();
        serde_json::to_writer(&mut self.buffer, &entry)?;
        self.buffer.push(b'\n');
        file.write_all(&self.buffer)?;
        self.dirty = true;
        if self.policy == SyncPolicy::Each {
            self.sync()?;
        }
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        if let (true, Some((_, file))) = (std::mem::take(&mut self.dirty), &self.file) {
            file.sync_data()?;
            self.syncs += 1;
        }
        Ok(())
    }

    /// Reads the entries back, as a recovery does.
    fn recover(self) -> io::Result<Vec<JournalEntry>> {
        let Some((path, _)) = self.file else {
            return Ok(self.entries);
        };
        let read = |path: &Path| -> io::Result<Vec<JournalEntry>> {
            let lines = BufReader::new(File::open(path)?).lines();
            lines
                .map(|line| Ok(serde_json::from_str(&line?)?))
                .collect()
        };
        let entries = read(&path);
        std::fs::remove_file(&path)?;
        entries
    }
}

fn machine(node: u32) -> ResourceId {
    ResourceId::new(format!("shop/pool/{node}"))
}

fn mesh_address(node: u32) -> Ipv4Addr {
    Ipv4Addr::from(u32::from(Ipv4Addr::new(10, 64, 0, 0)) + node)
}

/// The spec of a mesh peer, the only kind of spec that the executor reads.
fn peer(node: u32) -> Arc<Resource> {
    Arc::new(Resource {
        id: machine(node).child("peer"),
        provider: "htz".to_owned(),
        spec: ResourceSpec::Peer {
            address: mesh_address(node),
            port: 51_820,
            mtu: 1_420,
            underlay: "htz/fsn1".to_owned(),
            dial_out: false,
            pods: None,
            access: MachineAccess::default(),
        },
    })
}

fn plan(nodes: u32) -> Arc<Plan> {
    let mut steps = Vec::new();
    for node in 1..=nodes {
        let machine = machine(node);
        for (nth, (kind, name)) in KINDS.into_iter().enumerate() {
            let index = steps.len() as u32;
            let at_provider = kind.at_provider();
            steps.push(Step {
                resource: if name.is_empty() {
                    machine.clone()
                } else {
                    machine.child(name)
                },
                kind,
                verb: Verb::Create,
                adapter: if at_provider {
                    AdapterId::Provider("htz".into())
                } else {
                    AdapterId::Machines
                },
                desired: (kind == Kind::Peer).then(|| peer(node)),
                reason: "absent".to_owned(),
                deviation: None,
                after: if nth == 0 {
                    Vec::new()
                } else {
                    vec![index - 1]
                },
                settled: Vec::new(),
                reversible: reversibility(Verb::Create, kind),
                expected: expected_duration(Verb::Create, kind),
                deadline: deadline(Verb::Create, kind),
                change: None,
                tolerance: None,
                until: None,
                budgets: Vec::new(),
                data: None,
            });
        }
    }
    Arc::new(Plan {
        steps,
        ..Plan::default()
    })
}

/// The default number of concurrent calls, without a rate limit.
fn limits() -> RunLimits {
    let version = EtcdVersion::for_kubernetes("1.35.2").expect("a known version");
    let policy = Policy {
        declared: 3,
        scale_down: false,
        force: false,
    };
    let limits = RunLimits::new(QuorumRules { version, policy });
    RunLimits {
        provider: AdapterLimits {
            refill: Span::ZERO,
            settle: Span::ZERO,
            ..limits.provider
        },
        ..limits
    }
}

fn reply_to(call: &Call) -> Reply {
    if call.kind != Kind::Peer {
        return Reply::Done;
    }
    Reply::Machine(MachineReport {
        mesh_key: Some(MeshKey::simulated(&call.target.machine(), 1)),
        ..MachineReport::default()
    })
}

/// Executes a plan; returns wall seconds and the number of syncs.
fn run(plan: &Arc<Plan>, nodes: u32, policy: SyncPolicy) -> io::Result<(f64, u64)> {
    let mut journal = BenchJournal::new(policy)?;
    let mut state = JournalState::default();
    let allocated = (1..=nodes).map(|node| JournalEntry::Allocated {
        machine: machine(node),
        address: mesh_address(node),
    });
    for entry in std::iter::once(JournalEntry::Initialised { uid: 1 }).chain(allocated) {
        state.apply(&entry);
        journal.record(entry)?;
    }
    journal.sync()?;
    let start = Instant::now();
    let mut executor = Executor::new(ExecutorSetup {
        plan: Arc::clone(plan),
        limits: limits(),
        addresses: BTreeMap::new(),
        seed: Seed(1),
        run: 1,
        first_call: CallId(1),
    });
    let mut now = Time::ZERO;
    let mut inputs = vec![ExecutorInput::Start];
    let mut effects = Vec::new();
    while executor.finished().is_none() {
        let mut wake_at = now;
        for input in std::mem::take(&mut inputs) {
            executor.handle(now, input, &mut state, &mut effects);
        }
        for effect in effects.drain(..) {
            match effect {
                Effect::Record(entry) => journal.record(entry)?,
                Effect::Call { id, call, .. } => inputs.push(ExecutorInput::Response {
                    call: id,
                    outcome: Ok(reply_to(&call)),
                }),
                Effect::WakeAt(at) => wake_at = at,
                Effect::Notify(_) => {}
                Effect::Done(_) => panic!("an executor does not end the engine"),
            }
        }
        // Calls start only after all earlier entries are durable. Their responses are already in `inputs`.
        journal.sync()?;
        now = now.max(wake_at) + Span::from_us(1);
        if inputs.is_empty() {
            inputs.push(ExecutorInput::Wake);
        }
    }
    journal.sync()?;
    let wall_s = start.elapsed().as_secs_f64();
    let summary = executor.finished().expect("it has ended");
    assert!(
        summary.is_complete() && summary.done as usize == plan.steps.len(),
        "not carried out: {summary}"
    );
    let syncs = journal.syncs;
    let recovered = JournalState::replay(&journal.recover()?);
    assert!(
        recovered == state,
        "the journal on disk says something else"
    );
    Ok((wall_s, syncs))
}

fn main() -> io::Result<()> {
    let quick = is_quick(std::env::args().skip(1)).map_err(io::Error::other)?;
    let (nodes, repeats) = if quick { QUICK_SIZE } else { FULL_SIZE };
    let plan = plan(nodes);
    let steps = plan.steps.len();
    println!(
        "{:<28} {:>6} {:>10} {:>11} {:>8} {:>9}",
        "journal", "steps", "wall ms", "steps/s", "syncs", "syncs/s"
    );
    for (name, policy) in [
        ("in memory", SyncPolicy::Memory),
        ("on disk, synced together", SyncPolicy::Batched),
        ("on disk, each entry synced", SyncPolicy::Each),
    ] {
        let runs: Vec<(f64, u64)> = (0..repeats)
            .map(|_| run(&plan, nodes, policy))
            .collect::<io::Result<_>>()?;
        let wall_s = median(runs.iter().map(|run| run.0).collect());
        let syncs = runs[0].1;
        println!(
            "{name:<28} {steps:>6} {:>10.2} {:>11.0} {syncs:>8} {:>9.0}",
            wall_s * 1e3,
            steps as f64 / wall_s,
            syncs as f64 / wall_s
        );
    }
    Ok(())
}
