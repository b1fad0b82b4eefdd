//! One run: sets up the hosts, and injects the faults of the scenario's timeline, which block links and stop hosts.

mod faults;
pub(crate) mod setup;

use crate::WARM_UP;
use crate::evidence::conclude;
use crate::hosts::WireHosts;
use crate::load_balancer::HasBackend;
use crate::log::WireLog;
use faults::WireFault;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::run::{DueFault, InjectedFault, RunEvidence, ScenarioTimeline, TimelineStep};
use quorate_chaos::scenario::Scenario;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;
use quorate_model::resource::ResourceId;
use quorate_world::timeline::TimelineTrack;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use turmoil::Sim;

pub(crate) struct WireRun<'a> {
    scenario: &'a Arc<Scenario>,
    hosts: &'a WireHosts,
    seed: Seed,
    sim: Sim<'static>,
    log: WireLog,
    /// Whether each service has a backend that is up, in the order of `hosts.services`.
    has_backend: Vec<HasBackend>,
    /// The number of active faults that affect each link, host and machine.
    held_links: BTreeMap<(IpAddr, IpAddr), u32>,
    stopped_hosts: BTreeMap<IpAddr, u32>,
    dead_machines: BTreeMap<ResourceId, u32>,
    /// Injected faults that have not ended, by the number that the timeline gave them.
    active: BTreeMap<usize, WireFault>,
}

impl WireRun<'_> {
    pub(crate) fn run(mut self) -> RunOutcome {
        self.run_until(Time::ZERO + WARM_UP);
        let mut evidence = RunEvidence {
            zero: self.now(),
            ..RunEvidence::default()
        };
        self.run_timeline(&mut evidence);
        let clients = self.scenario.clients.iter();
        let max_timeout = clients.map(|clients| clients.timeout.0).max();
        let end = self.now() + max_timeout.unwrap_or_default() + Span::from_secs(1);
        self.run_until(end);
        let simulated = Span(self.now().0);
        let log = std::mem::take(&mut *self.log.entries());
        conclude(
            self.scenario,
            self.hosts,
            self.seed,
            simulated,
            evidence,
            log,
        )
    }

    fn run_timeline(&mut self, evidence: &mut RunEvidence) {
        let scenario = Arc::clone(self.scenario);
        let mut timeline = ScenarioTimeline::new(&scenario, self.seed.0);
        while let Some(step) = timeline.next(self.now()) {
            match step {
                TimelineStep::StartPhase(phase) => {
                    let name = phase.name.clone();
                    self.log.note(self.now(), TimelineTrack::Phase, name);
                }
                TimelineStep::RunUntil(time) => self.run_until(time),
                TimelineStep::EndFault(number) => self.end_fault(number),
                TimelineStep::StartFault(due) => self.start_fault(due, &mut timeline),
                TimelineStep::MakeChange(_) | TimelineStep::CheckCondition(..) => {
                    unreachable!("such scenarios are refused before")
                }
                TimelineStep::EndPhase(phase) => evidence.phases.push(phase),
            }
        }
        evidence.injected = timeline.into_injected();
    }

    fn start_fault(&mut self, mut due: DueFault<'_>, timeline: &mut ScenarioTimeline<'_>) {
        let Some(fault) = self.plan_fault(due.fault, &mut due.rng) else {
            return;
        };
        let now = self.now();
        self.inject(&fault);
        self.log
            .note(now, TimelineTrack::Fault, fault.label.clone());
        let number = timeline.record_injected(InjectedFault {
            phase: due.phase,
            fault: due.number,
            label: fault.label.clone(),
            from: now,
            to: timeline.end_of(due.fault, now),
        });
        self.active.insert(number, fault);
    }

    fn now(&self) -> Time {
        Time(self.sim.elapsed().as_nanos() as u64)
    }

    fn run_until(&mut self, end: Time) {
        while self.now() < end {
            let stepped = self.sim.step();
            stepped.unwrap_or_else(|error| panic!("a host ended by itself: {error}"));
        }
    }
}
