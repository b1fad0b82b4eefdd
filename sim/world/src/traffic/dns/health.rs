//! Health checks of the addresses in a record set.

use super::{CheckedAddress, DnsProbe, RecordSettings, SimDns};
use crate::ids::EndpointId;
use crate::traffic::env::{AddressRef, MachineService, PathEnd, TrafficEnv, TrafficEvent};
use crate::traffic::load_balancer::LoadBalancerSet;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;

/// Schedules the first health check of an address within an interval, if the record set has checks.
pub(super) fn schedule_first_check(
    seed: Seed,
    env: &mut impl TrafficEnv,
    settings: &RecordSettings,
    id: AddressRef,
) {
    if let Some(check) = settings.check {
        let key = u64::from(id.record) << 16 | u64::from(id.serial);
        let mut stream = seed.stream_of(key, "dns-check-phase");
        let phase = Span(stream.below(check.interval.0.0));
        env.after(phase, TrafficEvent::DnsCheck(id));
    }
}

/// Runs a health check. Returns whether it succeeds, and how long it takes.
fn probe(
    env: &mut impl TrafficEnv,
    load_balancers: &mut LoadBalancerSet,
    (machine, probe): (EndpointId, DnsProbe),
    (rtt, timeout): (Span, Span),
) -> (bool, Span) {
    let listens = env.listens(machine, MachineService::LoadBalancer);
    let DnsProbe::LiveBackend { listener } = probe else {
        return (listens, rtt);
    };
    if env.is_frozen(machine, MachineService::LoadBalancer) {
        return (false, timeout);
    }
    let is_live = listens && load_balancers.has_ready(machine, listener);
    if !is_live || !env.is_degraded() {
        return (is_live, rtt);
    }
    // The request has to reach a backend, although the load balancer's own checks only connect to it.
    let backend = load_balancers
        .forward(machine, listener)
        .and_then(|it| it.pick(None));
    match backend.and_then(|it| env.https_request(machine, it)) {
        Some(duration) if rtt + duration <= timeout => (true, rtt + duration),
        Some(_) | None => (false, timeout),
    }
}

impl CheckedAddress {
    /// Records the rank (see [`RecordSettings::reads_rank`]) that a health check reported, and returns whether the
    /// stored rank changed. A higher rank applies at once, a lower one only after `threshold` consecutive checks.
    fn record_rank(&mut self, rank: Option<u8>, threshold: u8) -> bool {
        self.lower_streak = if rank < self.rank {
            self.lower_streak + 1
        } else {
            0
        };
        let changes = rank > self.rank || self.lower_streak >= threshold.max(1);
        if changes {
            (self.rank, self.lower_streak) = (rank, 0);
        }
        changes
    }
}

impl SimDns {
    fn find_address(&mut self, id: AddressRef) -> Option<(&RecordSettings, &mut CheckedAddress)> {
        let set = &mut self.records[usize::from(id.record)];
        let mut addresses = set.addresses.iter_mut();
        let address = addresses.find(|address| address.serial == id.serial)?;
        Some((&set.settings, address))
    }

    pub(crate) fn check(
        &mut self,
        env: &mut impl TrafficEnv,
        load_balancers: &mut LoadBalancerSet,
        id: AddressRef,
    ) {
        let Some((settings, address)) = self.find_address(id) else {
            return;
        };
        let check = settings
            .check
            .expect("only checked records have check timers");
        let timeout = check.timeout.0;
        env.after(check.interval.0, TrafficEvent::DnsCheck(id));
        if !env.checks_record(id.record) {
            return;
        }
        let rtt = env.round_trip(
            PathEnd::DnsProvider(settings.provider),
            PathEnd::Machine(id.machine),
        );
        let rtt = rtt.filter(|rtt| *rtt <= timeout);
        let (ok, duration) = rtt.map_or((false, timeout), |rtt| {
            probe(
                env,
                load_balancers,
                (id.machine, settings.probe),
                (rtt, timeout),
            )
        });
        if ok == address.healthy {
            // The result confirms the known state and only resets the count of contradicting results, so the time at
            // which it arrives does not matter.
            address.streak = 0;
        } else {
            env.after(duration, TrafficEvent::DnsChecked { address: id, ok });
        }
        if settings.reads_rank {
            let responds = rtt.is_some()
                && env.listens(id.machine, MachineService::LoadBalancer)
                && !env.is_frozen(id.machine, MachineService::LoadBalancer);
            let rank = responds.then(|| load_balancers.rank(id.machine));
            if address.record_rank(rank, check.threshold) {
                self.publish_later(env, id.record);
            }
        }
    }

    /// Handles a result that contradicts the known state of an address.
    pub(crate) fn checked(&mut self, env: &mut impl TrafficEnv, id: AddressRef, ok: bool) {
        let Some((settings, address)) = self.find_address(id) else {
            return;
        };
        let threshold = settings.check.map_or(u8::MAX, |check| check.threshold);
        if ok == address.healthy {
            return;
        }
        address.streak += 1;
        if address.streak < threshold {
            return;
        }
        address.streak = 0;
        address.healthy = ok;
        self.publish_later(env, id.record);
    }
}
