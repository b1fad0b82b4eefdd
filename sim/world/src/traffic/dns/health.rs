//! Health checks of the addresses in a record set.

use super::{CheckedAddress, DnsProbe, RecordSettings, SimDns};
use crate::traffic::env::{AddressRef, MachineService, PathEnd, TrafficEnv, TrafficEvent};
use crate::traffic::load_balancer::LoadBalancerSet;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;

/// Schedules the first health check of an address within an interval, if the record set has checks.
pub(super) fn schedule_first_check(
    seed: Seed,
    env: &mut impl TrafficEnv,
    settings: &RecordSettings,
    at: AddressRef,
) {
    if let Some(check) = settings.check {
        let key = u64::from(at.record) << 16 | u64::from(at.serial);
        let mut stream = seed.stream_of(key, "dns-check-phase");
        let phase = Span(stream.below(check.interval.0.0));
        env.after(phase, TrafficEvent::DnsCheck(at));
    }
}

impl SimDns {
    fn current(&mut self, at: AddressRef) -> Option<(&RecordSettings, &mut CheckedAddress)> {
        let set = &mut self.records[usize::from(at.record)];
        let mut addresses = set.addresses.iter_mut();
        let address = addresses.find(|address| address.serial == at.serial)?;
        Some((&set.settings, address))
    }

    /// Begins a health check.
    pub(crate) fn check(
        &mut self,
        env: &mut impl TrafficEnv,
        load_balancers: &LoadBalancerSet,
        at: AddressRef,
    ) {
        let Some((settings, address)) = self.current(at) else {
            return;
        };
        let check = settings
            .check
            .expect("only checked records have check timers");
        let timeout = check.timeout.0;
        env.after(check.interval.0, TrafficEvent::DnsCheck(at));
        if !env.checks_record(at.record) {
            return;
        }
        let trip = env.round_trip(
            PathEnd::DnsProvider(settings.provider),
            PathEnd::Machine(at.machine),
        );
        let (ok, takes) = match trip {
            Some(trip) if trip <= timeout => {
                let listens = env.listens(at.machine, MachineService::LoadBalancer);
                let still = env.is_frozen(at.machine, MachineService::LoadBalancer);
                let ok = listens
                    && match settings.probe {
                        DnsProbe::Handshake => true,
                        DnsProbe::LiveBackend { role } => {
                            !still && load_balancers.has_live(at.machine, role)
                        }
                    };
                (ok, if ok || !still { trip } else { timeout })
            }
            Some(_) | None => (false, timeout),
        };
        if ok == address.healthy {
            // It confirms the known state and only resets the count of contradicting results, so
            // the time of the answer's way back does not matter.
            address.streak = 0;
        } else {
            env.after(takes, TrafficEvent::DnsChecked { address: at, ok });
        }
    }

    /// Handles a result that contradicts the known state of an address.
    pub(crate) fn checked(&mut self, env: &mut impl TrafficEnv, at: AddressRef, ok: bool) {
        let Some((settings, address)) = self.current(at) else {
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
        self.publish_later(env, at.record);
    }
}
