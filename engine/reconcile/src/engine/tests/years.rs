//! A service that runs for many years in a world where nothing happens, except that certificates expire after one year,
//! and CAs after ten.

use super::{handle, task};
use crate::engine::preview::reconstruct_journal;
use crate::engine::{Engine, Mode};
use crate::journal::JournalEntry;
use crate::seam::{Effect, Event};
use crate::tests::{built, view};
use quorate_fixtures::manifest;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{
    AdapterId, CaReport, CaRotationStage, Call, CertificateAge, CertificateHash, CertificateReport,
    ClusterCa, ClusterView, Reply, Verb,
};
use quorate_model::observation::Observation;
use quorate_model::resource::{CaRotationStep, ResourceId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const DAY: Span = Span::from_secs(86_400);
const YEAR: Span = Span::from_secs(365 * 86_400);

struct AgingWorld {
    now: Time,
    observed: Observation,
    /// When the certificates of each control plane node were issued.
    issued: BTreeMap<ResourceId, Time>,
    renewals: BTreeMap<ResourceId, u32>,
    /// When each set of CAs was issued.
    cas: Vec<Time>,
    /// The number of the newest CA set that each node has, and the node's rotation stage.
    stages: BTreeMap<ResourceId, (usize, CaRotationStage)>,
    /// The CAs that the engine has pinned.
    pinned: Vec<ClusterCa>,
}

impl AgingWorld {
    fn run(&mut self, engine: &mut Engine, until: Time) {
        let mut events = vec![Event::Start];
        let mut wakes = BTreeSet::new();
        while self.now < until {
            let event = events.pop().unwrap_or_else(|| {
                let at = wakes.pop_first().expect("it waits for something");
                self.now = self.now.max(at);
                Event::Wake
            });
            for effect in handle(engine, self.now, event) {
                match effect {
                    Effect::Call { id, call, .. } => events.push(Event::Response {
                        call: id,
                        outcome: Ok(self.respond(&call)),
                    }),
                    Effect::WakeAt(at) => {
                        wakes.insert(at);
                    }
                    Effect::Record(JournalEntry::CaPinned { ca }) => self.pinned.push(ca),
                    Effect::Record(_) | Effect::Notify(_) => {}
                    Effect::Done(exit) => panic!("a service does not end: {exit:?}"),
                }
            }
        }
    }

    fn respond(&mut self, call: &Call) -> Reply {
        let machine = call.target.machine();
        match (&call.adapter, call.verb) {
            (AdapterId::Provider(name), Verb::List) => {
                Reply::List(self.observed.providers[&**name].clone().unwrap())
            }
            (AdapterId::Machines, Verb::Probe) => {
                let mut report = self.observed.machines[&machine].clone().unwrap();
                report.certificates = self.certificates(&machine);
                report.cas = self.ca_report(&machine);
                Reply::Machine(report)
            }
            (AdapterId::Cluster, Verb::Read) => Reply::Cluster(self.cluster()),
            (AdapterId::Cluster, Verb::MoveLeader) => Reply::Done,
            (AdapterId::Cluster, Verb::Update) => {
                if let Some(step) = call.target.ca_rotation_step() {
                    self.apply_step(&machine, step);
                } else {
                    assert!(call.target.is_certificates(), "{}", call.target);
                    self.issued.insert(machine.clone(), self.now);
                    *self.renewals.entry(machine).or_default() += 1;
                }
                Reply::Done
            }
            (_, verb) => panic!("{verb} {} changes what is as desired", call.target),
        }
    }

    fn certificates(&self, machine: &ResourceId) -> Option<CertificateReport> {
        let issued = *self.issued.get(machine)?;
        let seconds = |at: Time| at.since(Time::ZERO).as_secs();
        let (issued, ends) = (seconds(issued), seconds(issued + YEAR));
        let report = CertificateReport::new(issued, ends, seconds(self.now));
        assert_ne!(report.age, CertificateAge::Expired, "{machine}");
        Some(report)
    }
}

fn nodes() -> Arc<Manifest> {
    manifest(&[
        ("cp", "a", 3, &["control-plane"]),
        ("w", "b", 1, &["worker"]),
    ])
}

/// A cluster in its desired state, without certificates.
fn aging_world() -> AgingWorld {
    AgingWorld {
        now: Time::ZERO,
        observed: built(&nodes()),
        issued: BTreeMap::new(),
        renewals: BTreeMap::new(),
        cas: vec![Time::ZERO],
        stages: BTreeMap::new(),
        pinned: Vec::new(),
    }
}

/// An engine that runs as a service for this cluster.
fn service(world: &AgingWorld) -> Engine {
    let interval = DAY.times(5);
    let mut engine = Engine::new(task(nodes(), Mode::Keep { interval }), &[]);
    engine.journal = reconstruct_journal(&world.observed);
    engine
}

/// The hashes of a set of CAs.
fn hashes(set: usize) -> ClusterCa {
    ClusterCa {
        kubernetes: CertificateHash([set as u8; 32]),
        etcd: CertificateHash([100 + set as u8; 32]),
    }
}

impl AgingWorld {
    fn ca_report(&self, machine: &ResourceId) -> Option<CaReport> {
        let (set, stage) = *self.stages.get(machine)?;
        let seconds = |at: Time| at.since(Time::ZERO).as_secs();
        let (issued, now) = (self.cas[set], seconds(self.now));
        let all = CertificateReport::new(seconds(issued), seconds(issued + YEAR.times(10)), now);
        assert_ne!(all.age, CertificateAge::Expired, "{machine}");
        Some(CaReport::new(seconds(issued), all, stage, (None, now)))
    }

    /// The cluster, as the first control plane node reports it.
    fn cluster(&self) -> ClusterView {
        let mut view = self.observed.cluster().unwrap().clone();
        let shown = self.stages.get(&ResourceId::new("shop/cp/1"));
        if let Some((set, stage)) = shown.copied() {
            let alone = stage == CaRotationStage::Alone;
            view.ca = Some(hashes(if alone { set } else { set - 1 }).into());
            view.next_ca = (!alone).then(|| Box::new(hashes(set)));
        }
        view
    }

    fn apply_step(&mut self, machine: &ResourceId, step: CaRotationStep) {
        if step == CaRotationStep::Make {
            self.cas.push(self.now);
        }
        let newest = self.cas.len() - 1;
        let (needed, stage) = match step {
            CaRotationStep::Make => (None, CaRotationStage::Known),
            CaRotationStep::Trust => (None, CaRotationStage::Trusted),
            CaRotationStep::Use => (Some(CaRotationStage::Trusted), CaRotationStage::Used),
            CaRotationStep::Forget => (Some(CaRotationStage::Used), CaRotationStage::Alone),
        };
        for (other, (set, stage)) in &self.stages {
            let reached = (*set == newest).then_some(*stage);
            assert!(
                reached >= needed,
                "{step:?} cuts {other} off from {machine}"
            );
        }
        self.stages.insert(machine.clone(), (newest, stage));
    }
}

#[test]
fn cas_are_replaced_in_time_for_thirty_years() {
    let mut world = aging_world();
    let nodes = ["shop/cp/1", "shop/cp/2", "shop/cp/3", "shop/w/1"].map(ResourceId::new);
    world.stages = nodes.map(|id| (id, (0, CaRotationStage::Alone))).into();
    let mut engine = service(&world);
    world.run(&mut engine, Time::ZERO + YEAR.times(30));
    // The CAs are replaced each time two thirds of their ten years have passed.
    assert_eq!(world.pinned, [0, 1, 2, 3, 4].map(hashes));
    assert_eq!(engine.journal.next_ca, None);
}

#[test]
fn no_certificate_expires_in_ten_years_of_a_service() {
    let mut world = aging_world();
    let control_planes = (1..=3).map(|number| ResourceId::new(format!("shop/cp/{number}")));
    world.issued = control_planes.map(|id| (id, Time::ZERO)).collect();
    let ca = hashes(7);
    view(&mut world.observed).ca = Some(ca.into());
    let mut engine = service(&world);
    world.run(&mut engine, Time::ZERO + YEAR.times(10));
    // One renewal every eight months.
    let counts: Vec<_> = world.renewals.values().copied().collect();
    assert_eq!(counts, [14; 3]);
    assert_eq!(world.pinned, [ca], "its authorities are recorded once");
}
